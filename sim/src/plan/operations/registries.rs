//! Generates the schema registries of a simulation: two or three clients that write to `_schemas` at about the same time.
//!
//! The generator adds them to a complete plan, so they change no draw of its other lines. Under all its faults, most clusters
//! would accept no write before the healing. So most of these plans keep only a share of their faults and operations. They get
//! some more crashes instead, each soon after the registries begin to write.

use super::{Author, SECOND, millis};
use crate::dice::Draw;
use ottla_core::security::SCHEMAS_TOPIC;
use ottla_plan::{ClientKind, CrashKind, Fault, FaultKind, OperationKind, Setting, Topic};

/// One of so many ordinary seeds has registries.
const ODDS: u64 = 16;
const SUBJECTS: [&str; 3] = ["a", "b", "c"];

impl Author<'_> {
    pub(super) fn registries(&mut self) {
        let mut dice = self.dice(21);
        if dice.below(ODDS) != 0 || self.plan.brokers() < 3 {
            return;
        }
        let kept_percent = *dice.pick(&[5, 10, 10, 20, 20, 40, 100]);
        self.plan.faults.retain(|_| dice.chance(kept_percent, 100));
        self.plan.operations.retain(|_| dice.chance(kept_percent, 100));
        self.schemas_topic(&mut dice);
        let timeout_us = millis(&mut dice, 100, 2_000);
        let clients: Vec<usize> = (0..dice.between(2, 3)).map(|_| self.client(ClientKind::Registry { timeout_us })).collect();
        let (spread_us, subjects) = (millis(&mut dice, 1, 30), &SUBJECTS[..=dice.index(SUBJECTS.len())]);
        let (mut schemas, mut subject, mut has_deleted) = (0, subjects[0], false);
        let times = self.times(&mut dice, 3 * SECOND / 2);
        for &at in &times {
            // A registry that reads a compacted log does not see the highest id if that was deleted permanently.
            let rereads_percent = if std::mem::take(&mut has_deleted) { 60 } else { 10 };
            schemas += 1;
            for &client in &clients {
                if dice.chance(rereads_percent, 100) {
                    self.operation(at, client, OperationKind::Reread {}, &mut dice);
                }
                // The same new schema as another registry, a new one of its own, or an old one.
                schemas += dice.below(2);
                let schema = if dice.chance(1, 4) { dice.between(1, schemas) } else { schemas };
                subject = *dice.pick(subjects);
                let register = OperationKind::Register { subject: subject.into(), schema };
                self.operation(at + dice.below(spread_us), client, register, &mut dice);
            }
            if dice.chance(1, 3) {
                has_deleted = true;
                let deleters = if dice.chance(1, 4) { &clients[..] } else { &clients[clients.len() - 1..] };
                self.deletions(&mut dice, at + spread_us, deleters, subject);
            }
        }
        for _ in 0..dice.between(2, 4).min(times.len() as u64) {
            let at = *dice.pick(&times);
            self.crash(&mut dice, at);
        }
    }

    /// The real topic keeps its tombstones for a day, and so does this one. Brokers compact it much sooner.
    fn schemas_topic(&mut self, dice: &mut Draw) {
        self.plan.configs.remove("log.cleaner.enable");
        self.config("log.cleaner.backoff.ms", dice.log_between(100, 1_000));
        self.config("log.cleaner.dedupe.buffer.size", 3_000);
        let mut topic = Topic::new(SCHEMAS_TOPIC, 1, 3);
        let mut config = |name: &str, value: &str| topic.configs.push((name.into(), value.into()));
        config("cleanup.policy", "compact");
        config("min.cleanable.dirty.ratio", "0");
        config("min.compaction.lag.ms", "0");
        config("segment.ms", &dice.log_between(10, 1_000).to_string());
        if dice.chance(1, 8) {
            // The condition must survive when the broker decompresses a batch.
            config("compression.type", "uncompressed");
        }
        self.plan.topics.push(topic);
    }

    /// Each of the clients deletes softly, and then mostly deletes permanently.
    fn deletions(&mut self, dice: &mut Draw, at: u64, clients: &[usize], subject: &str) {
        let (is_whole, version) = (dice.chance(1, 3), if dice.chance(1, 4) { dice.between(1, 3) } else { 0 });
        let steps: &[bool] = if dice.chance(3, 4) { &[false, true] } else { &[false] };
        for (&client, &is_permanent) in clients.iter().flat_map(|client| steps.iter().map(move |step| (client, step))) {
            let subject = subject.to_string();
            let kind = if is_whole {
                OperationKind::DeleteSubject { subject, is_permanent }
            } else {
                OperationKind::DeleteVersion { subject, version, is_permanent }
            };
            self.operation(at, client, kind, dice);
        }
    }

    /// A broker dies about when the appends that begin at `at` are on their way.
    fn crash(&mut self, dice: &mut Draw, at: u64) {
        let append_us = 4 * self.plan.get(Setting::NetDelayMax) + 2 * self.plan.get(Setting::DiskSyncMax);
        let (at, node) = (at + dice.below(append_us), dice.index(self.plan.brokers()));
        let (kind, down_us) = (*dice.pick(&[CrashKind::Kill, CrashKind::PowerCut]), millis(dice, 1, 1_000));
        if at < self.plan.heal_at {
            self.plan.faults.push(Fault { at, kind: FaultKind::Crash { node, kind, down_us } });
        }
    }
}
