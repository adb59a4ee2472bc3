//! Generates a share group of two or three members, on a topic that other clients write to.
//!
//! The generator adds them to a complete plan, so they change no draw of its other lines. A delivery needs a leader and a
//! coordinator at once, which is rare under all faults. So a third of these plans keep only some of their faults, and lose a few
//! leaders instead, while a further producer keeps the members busy.

use super::{Author, SECOND, millis, partition};
use crate::dice::Draw;
use crate::plan::topics::{ONCE, TRANSACTIONAL};
use ottla_core::security::SCHEMAS_TOPIC;
use ottla_plan::{Acks, ClientKind, CrashKind, Fault, FaultKind, OperationKind, Setting, Topic};

impl Author<'_> {
    pub(super) fn workers(&mut self) {
        let mut dice = self.dice(220);
        let loses_disk = self.plan.faults.iter().any(|fault| fault.kind.is_loss());
        let is_mortal = |name: &str| {
            self.plan.operations.iter().any(|it| matches!(&it.kind, OperationKind::RecreateTopic { topic } if topic == name))
        };
        let lasts =
            |topic: &&Topic| topic.name != SCHEMAS_TOPIC && !is_mortal(&topic.name) && (topic.replicas > 1 || !loses_disk);
        let topics: Vec<&Topic> = self.plan.topics.iter().filter(lasts).collect();
        if !dice.chance(2, 5) || topics.is_empty() || self.plan.is(Setting::Outdated) {
            return;
        }
        // The topics with compaction and transactions are the last ones.
        let topic = topics[dice.index(topics.len()).max(dice.index(topics.len()))].clone();
        // A slow cluster has no time for many small deliveries after the faults.
        let is_slow = self.plan.get(Setting::NetDelayMax) > SECOND / 40;
        let kind = ClientKind::Share {
            group: format!("share-{}", dice.below(100)),
            topic: topic.name.clone(),
            lock_us: millis(&mut dice, 1_000, 2_000),
            limit: *dice.pick(if is_slow { &[2, 10][..] } else { &[2, 3, 5, 10] }),
            locks: if is_slow || dice.chance(1, 2) { 2_000 } else { 100 },
            reads_committed: dice.chance(2, 3),
        };
        for _ in 0..dice.between(2, 3) {
            let (client, mut at) = (self.client(kind.clone()), self.ready_at);
            while at < self.plan.heal_at {
                let us = millis(&mut dice, 1_000, 4_000);
                self.operation(at, client, OperationKind::Work { us }, &mut dice);
                at += us + millis(&mut dice, 50, 2_000);
            }
        }
        if dice.chance(1, 3) {
            self.focus_on_workers(&mut dice, &topic);
        }
    }

    fn focus_on_workers(&mut self, dice: &mut Draw, topic: &Topic) {
        let had_faults = !self.plan.faults.is_empty();
        self.plan.faults.retain(|_| dice.chance(1, 8));
        for _ in 0..if had_faults { dice.between(1, 4) } else { 0 } {
            let (at, pick, us) =
                (dice.between(self.plan.heal_at / 3, self.plan.heal_at - 1), dice.below(0xffff), millis(dice, 100, 2_000));
            let kind = match dice.below(3) {
                0 => FaultKind::CrashLeader { pick, kind: CrashKind::PowerCut, down_us: us },
                1 => FaultKind::PauseLeader { pick, us },
                _ => FaultKind::IsolateLeader { pick, us },
            };
            self.plan.faults.push(Fault { at, kind });
        }
        if [ONCE, TRANSACTIONAL].contains(&topic.name.as_str()) {
            return;
        }
        let client = self.client(ClientKind::Plain { timeout_us: SECOND / 2, has_sessions: false, has_epochs_by_name: false });
        for at in self.times(dice, SECOND / 2) {
            let ((topic, partition), records) = (partition(dice, topic), dice.between(1, 12));
            let produce = OperationKind::Produce {
                topic,
                partition,
                acks: Acks::All,
                batches: 1,
                records,
                bytes: 8,
                others: 0,
                retries: 0,
            };
            self.operation(at, client, produce, dice);
        }
    }
}
