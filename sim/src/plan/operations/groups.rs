//! Generates three consumer groups for a simulation: one with the classic protocol, one with the consumer protocol (KIP-848), and
//! one that only commits offsets.
//!
//! In a simulation, `__consumer_offsets` has two partitions at most, because each partition adds replicas to simulate.

use super::Author;
use crate::cast::possible_streams_groups;
use crate::dice::Draw;
use crate::plan::topics::{COMPACTED, ONCE, TRANSACTIONAL};
use ottla_plan::{ClientKind, OperationKind, Setting, Sharing};

impl Author<'_> {
    pub(super) fn groups(&mut self) {
        let mut dice = self.dice(4);
        self.config("offsets.topic.num.partitions", dice.between(1, 2));
        self.config("offsets.retention.check.interval.ms", dice.log_between(500, 5_000));
        self.config("group.consumer.assignment.interval.ms", dice.below(1_000));
        if dice.chance(1, 2) {
            self.config("group.initial.rebalance.delay.ms", dice.between(50, 500));
        }
        if dice.chance(1, 4) {
            // Steps of the wall clock then expire offsets.
            self.config("offsets.retention.minutes", 1);
        }
        let (classic, members) = (*dice.pick(&[Sharing::Eager, Sharing::Cooperative]), dice.between(2, 3));
        self.group(&mut dice, "classic", classic, members);
        self.group(&mut dice, "alone", Sharing::Alone, 1);
        self.group(&mut dice, "assigned", Sharing::Assigned, 2);
        for setting in [Setting::MembersMigrate, Setting::MembersUseRegex] {
            if dice.chance(1, 4) {
                self.plan.settings.entry(setting).or_insert(1);
            }
        }
    }

    /// Makes the group of the consumer protocol a streams group, in some seeds. With a third member, one process has two threads.
    pub(super) fn streams(&mut self) {
        let mut dice = self.dice(40);
        let Some(name) = possible_streams_groups(self.plan).pop().filter(|_| dice.chance(1, 2)) else { return };
        let mut kinds = self.plan.clients.iter().map(|client| client.kind.clone());
        let found = kinds.find(|kind| matches!(kind, ClientKind::Member { group, .. } if *group == name));
        let Some(kind @ ClientKind::Member { session_us, .. }) = found else { return };
        self.plan.set(Setting::MembersRunStreams, 1);
        let client = self.client(kind);
        self.member(&mut dice, client, session_us, true);
    }

    fn group(&mut self, dice: &mut Draw, name: &str, sharing: Sharing, members: u64) {
        let names = || self.plan.topics.iter().map(|topic| topic.name.clone());
        let plain: Vec<String> = names().filter(|name| ![ONCE, COMPACTED, TRANSACTIONAL].contains(&name.as_str())).collect();
        let chosen = plain.get(dice.index(plain.len())).cloned();
        let has_once = dice.chance(1, 2);
        let topics: Vec<String> = names().filter(|name| has_once && name == ONCE).chain(chosen).collect();
        if topics.is_empty() {
            return;
        }
        // The name decides on the partition of the group's offsets.
        let group = format!("{name}-{}", dice.below(100));
        let session_us = 1_000 * dice.between(500, 2_000);
        let rebalance_us = session_us + 1_000 * dice.below(2_000);
        let statics = if sharing == Sharing::Alone { 0 } else { dice.below(3) };
        for number in 0..members {
            let (group, topics, is_static) = (group.clone(), topics.clone(), number < statics);
            let client = self.client(ClientKind::Member { group, topics, sharing, is_static, session_us, rebalance_us });
            self.member(dice, client, session_us, sharing != Sharing::Alone);
        }
    }

    /// A member polls and commits. Now and then it crashes, leaves, or pauses for longer than its session.
    fn member(&mut self, dice: &mut Draw, client: usize, session_us: u64, has_others: bool) {
        let mut at = self.ready_at + dice.below(session_us);
        self.operation(at, client, OperationKind::Join {}, dice);
        while at < self.plan.heal_at {
            at += dice.between(session_us / 4, session_us * 3 / 2);
            let kind = match dice.below(30) {
                0..2 => OperationKind::Crash {},
                2..4 => OperationKind::Leave {},
                4..6 => OperationKind::Pause { us: dice.between(session_us, 3 * session_us) / 1_000 * 1_000 },
                6..9 if has_others => OperationKind::CommitStale {},
                _ => OperationKind::Poll {},
            };
            self.operation(at, client, kind.clone(), dice);
            if let OperationKind::Pause { us } = kind {
                at += us;
            } else if let OperationKind::Crash {} | OperationKind::Leave {} = kind {
                at += dice.between(1_000, 2 * session_us);
                self.operation(at, client, OperationKind::Join {}, dice);
            } else {
                if kind == (OperationKind::Poll {}) && dice.chance(1, 2) {
                    self.operation(at, client, OperationKind::Commit {}, dice);
                }
                continue;
            }
            if has_others && dice.chance(2, 3) {
                self.operation(at, client, OperationKind::CommitStale {}, dice);
            }
        }
    }
}
