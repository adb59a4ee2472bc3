//! Generates the clients without idempotence, the idempotent producers and the transactions of a simulation from its seed.

use super::{Author, Changes, SECOND, first_clients, millis, partition};
use crate::dice::Draw;
use crate::plan::topics::{ONCE, TRANSACTIONAL};
use ottla_plan::{Acks, ClientKind, Fate, OperationKind, Setting, Topic, Which};

/// The mix of requests of a seed.
#[derive(Clone, Copy)]
struct Habits {
    /// A client pauses before so many percent of its operations.
    pause_percent: u64,
    pause_us_max: u64,
    produce_percent: u64,
    /// The rest are requests for offsets.
    fetch_percent: u64,
    /// Shares of acks=0 and acks=1 among Produce.
    acks_none_percent: u64,
    acks_leader_percent: u64,
    records_max: u64,
    bytes_max: u64,
    /// Whether clients use fetch sessions, and ask more about offsets.
    is_modern: bool,
}

impl Habits {
    fn of(dice: &mut Draw) -> Habits {
        let produce_percent = dice.between(30, 70);
        Habits {
            pause_percent: dice.between(40, 80),
            pause_us_max: dice.log_between(400_000, 2 * SECOND),
            produce_percent,
            fetch_percent: (85 - produce_percent).min(dice.between(20, 60)),
            acks_none_percent: dice.below(2) * dice.between(1, 20),
            acks_leader_percent: dice.below(2) * dice.between(1, 40),
            records_max: dice.log_between(1, 12),
            bytes_max: dice.log_between(16, 1500),
            is_modern: dice.chance(3, 4),
        }
    }

    /// The time until a client's next operation.
    fn gap_us(&self, dice: &mut Draw) -> u64 {
        let gap_us_max = if dice.chance(self.pause_percent, 100) { self.pause_us_max } else { 10_000 };
        dice.between(1_000, gap_us_max)
    }

    fn produce(&self, dice: &mut Draw, (topic, partition): (String, i32), batches: u64) -> OperationKind {
        let (records, bytes) = (dice.between(1, self.records_max), dice.between(8, self.bytes_max));
        OperationKind::Produce { topic, partition, acks: Acks::All, batches, records, bytes, others: 0, retries: 0 }
    }

    fn request(&self, dice: &mut Draw, (topic, partition): (String, i32)) -> OperationKind {
        let (choice, has_others) = (dice.below(100), dice.chance(1, 3));
        if choice < self.produce_percent {
            let batches = *dice.pick(&[1, 1, 1, 1, 2, 3]);
            let mut produce = self.produce(dice, (topic, partition), batches);
            if let OperationKind::Produce { acks, others, retries, .. } = &mut produce {
                *acks = match dice.below(100) {
                    share if share < self.acks_none_percent => Acks::None,
                    share if share < self.acks_none_percent + self.acks_leader_percent => Acks::Leader,
                    _ => Acks::All,
                };
                (*others, *retries) = (2 * u64::from(has_others), *dice.pick(&[0, 0, 1, 2]));
            }
            return produce;
        }
        if choice < self.produce_percent + self.fetch_percent {
            let (bytes, rewinds) = (dice.between(100, 20_000), dice.chance(1, 20));
            return OperationKind::Fetch { topic, partition, bytes, others: has_others.into(), rewinds };
        }
        let which = match dice.below(if self.is_modern { 18 } else { 8 }) {
            0..6 => Which::Latest,
            6 => Which::FirstOfTimes,
            7 => Which::Earliest,
            8..11 => Which::Newest,
            11 => Which::EarliestLocal,
            12 => Which::LatestTiered,
            13 => Which::EarliestPendingUpload,
            _ => return OperationKind::EpochEnd { topic, partition, back: dice.below(4) },
        };
        OperationKind::ListOffsets { topic, partition, which }
    }
}

impl Author<'_> {
    /// The plain and the idempotent clients. The first one is always plain, and also changes topics.
    pub(super) fn producers(&mut self, changes: &Changes) {
        let mut dice = self.dice(1);
        let habits = Habits::of(&mut dice);
        let (timeout_us, idempotent) = (millis(&mut dice, 300, 3_000), dice.index(3));
        let has_epochs_by_name = self.plan.is(Setting::RaftPreVote) && dice.chance(1, 2);
        let created_at = self.change_topics(changes);
        let once = self.numbered_topic(ONCE, &mut dice);
        for number in 0..first_clients(self.plan.seed) {
            if let Some(topic) = once.as_ref().filter(|_| (1..=idempotent).contains(&number)) {
                self.idempotent(&mut dice, &habits, timeout_us, topic);
                continue;
            }
            let client = self.client(ClientKind::Plain { timeout_us, has_sessions: habits.is_modern, has_epochs_by_name });
            let mut at = self.ready_at + habits.gap_us(&mut dice);
            while at < self.plan.heal_at {
                let topic = dice.index(created_at.len());
                if at >= created_at[topic] {
                    let place = partition(&mut dice, &self.plan.topics[topic]);
                    self.operation(at, client, habits.request(&mut dice, place), &mut dice);
                }
                at += habits.gap_us(&mut dice);
            }
        }
    }

    /// Makes client 0 create some topics late, recreate others and delete records. Returns when each topic is created.
    fn change_topics(&mut self, changes: &Changes) -> Vec<u64> {
        let mut dice = self.dice(2);
        let (ready_at, heal_at) = (self.ready_at, self.plan.heal_at);
        let mut created_at = Vec::new();
        for topic in self.plan.topics.clone() {
            let name = || topic.name.clone();
            let mut from = 0;
            if changes.late.contains(&topic.name) {
                from = dice.between(ready_at, heal_at * 2 / 3);
                self.operation(from, 0, OperationKind::CreateTopic { topic: name() }, &mut dice);
            }
            created_at.push(from);
            let from = from.max(ready_at) + SECOND / 2;
            for _ in 0..u64::from(changes.mortal.contains(&topic.name)) * dice.between(1, 2) {
                self.operation(dice.between(from, heal_at), 0, OperationKind::RecreateTopic { topic: name() }, &mut dice);
            }
            for _ in 0..u64::from(changes.shortened.contains(&topic.name)) * dice.between(1, 4) {
                let (topic, partition) = partition(&mut dice, &topic);
                let percent = if dice.chance(1, 2) { 100 } else { dice.between(1, 110) };
                self.operation(
                    dice.between(from, heal_at),
                    0,
                    OperationKind::DeleteRecords { topic, partition, percent },
                    &mut dice,
                );
            }
        }
        created_at
    }

    /// The drawn topic with this name. A plan with topics of its own has none: then any that bears producers with sequences.
    fn numbered_topic(&self, name: &str, dice: &mut Draw) -> Option<Topic> {
        let loses_disk = self.plan.faults.iter().any(|fault| fault.kind.is_loss());
        let is_compacted = |topic: &Topic| topic.configs.iter().any(|(name, _)| name == "cleanup.policy");
        let fits = |topic: &&Topic| (topic.replicas > 1 || !loses_disk) && (name != ONCE || !is_compacted(topic));
        let is_drawn = self.plan.topics.iter().any(|topic| topic.name == ONCE);
        let topics: Vec<&Topic> = self.plan.topics.iter().filter(fits).filter(|topic| topic.name == name || !is_drawn).collect();
        topics.get(dice.index(topics.len())).copied().cloned()
    }

    fn idempotent(&mut self, dice: &mut Draw, habits: &Habits, timeout_us: u64, topic: &Topic) {
        let sequence = dice.below(2) * (u64::from(i32::MAX.unsigned_abs()) - dice.below(40));
        let client = self.client(ClientKind::Idempotent { timeout_us, sequence });
        let place = partition(dice, topic);
        let mut at = self.ready_at + habits.gap_us(dice);
        while at < self.plan.heal_at {
            let (topic, partition) = place.clone();
            let kind = match dice.below(20) {
                0..2 => OperationKind::NewEpoch { topic, partition },
                2..5 => OperationKind::Resend { topic, partition },
                5 => OperationKind::SkipSequence { topic, partition },
                _ => {
                    let batches = *dice.pick(&[1, 1, 2, 2, 3, 4, 5, 5, 7]);
                    habits.produce(dice, (topic, partition), batches)
                }
            };
            self.operation(at, client, kind, dice);
            at += habits.gap_us(dice);
        }
    }

    /// Transactional producers and a consumer of their records, if the plan has their topic. Some producers share their id.
    pub(super) fn transactions(&mut self) {
        let mut dice = self.dice(3);
        let Some(topic) = self.numbered_topic(TRANSACTIONAL, &mut dice) else { return };
        let (ids, timeout_us, gap_us_max) = (dice.between(1, 2), millis(&mut dice, 300, 2_000), millis(&mut dice, 600, 1_800));
        for number in 0..ids + dice.below(2) {
            let has_old_protocol = !crate::cast::has_late_requests(self.plan) && dice.chance(1, 2);
            let client =
                self.client(ClientKind::Transactional { id: format!("tx-{}", number % ids), timeout_us, has_old_protocol });
            // Transactions come in bursts, because the cluster is healthy only for short times.
            let starts = self.times(&mut dice, gap_us_max).into_iter();
            let times: Vec<u64> = starts.flat_map(|at| std::iter::repeat_n(at, 1 + dice.index(4))).collect();
            for at in times {
                let fate = match dice.below(20) {
                    0..10 => Fate::Commit,
                    10..16 => Fate::Abort,
                    16..18 => Fate::Crash,
                    _ => Fate::TimeOut,
                };
                let (others, has_offset) = (dice.below(topic.partitions), !has_old_protocol && dice.chance(1, 2));
                let (batches, records, bytes) = (dice.between(1, 3), dice.between(1, 3), dice.between(8, 200));
                let (topic, partition) = partition(&mut dice, &topic);
                let kind = OperationKind::Transaction { topic, partition, others, batches, records, bytes, has_offset, fate };
                self.operation(at, client, kind, &mut dice);
            }
        }
        let client = self.client(ClientKind::ReadCommitted {});
        let mut at = self.ready_at;
        while at < self.plan.heal_at {
            let us = millis(&mut dice, 2_000, 6_000);
            self.operation(at, client, OperationKind::Consume { topic: topic.name.clone(), us }, &mut dice);
            at += us;
        }
    }
}
