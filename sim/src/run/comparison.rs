//! Checks that the scrubbers compare replicas. This phase runs after all other checks, in tests with the setting `end.swap`.
//!
//! First all brokers scrub the cluster as the faults have left it, and must see no difference. Then one replica gets a batch of
//! another partition, and may restart with it. Another replica may get a flipped bit in the same batch, while a third one is slow.
//! All brokers scrub again. Until then, clients would get the foreign batch, so this is no fault for the time in which they run.

use super::{RECOVERY_US, Run};
use crate::check::room::replicas;
use crate::dice::{Stream, draw};
use crate::disk::CrashKind;
use crate::report::FailureKind;
use ottla_core::broker::Broker;
use ottla_core::ids::LogId;

/// The first level at which replicas compare their batches.
const LEVEL: u16 = 6;
/// After so many microseconds, a comparison no longer waits for an answer.
const SILENCE_US: u64 = 3_000_000;

impl Run {
    /// Runs the phase, if the plan asks for it.
    pub(super) fn swap_batch(&mut self) {
        let is_finalized =
            |run: &Run| run.brokers().filter(|broker| broker.cluster().level() >= LEVEL).count() == run.cluster.shape.brokers;
        if !self.swaps || self.is_cut_short() || !is_finalized(self) {
            return;
        }
        self.wait_until(RECOVERY_US, Run::is_whole);
        let differences = |run: &Run| run.brokers().map(Broker::differences_seen).sum::<u64>();
        let before = differences(self);
        let has_ended = self.scrub_all();
        self.wait_until(RECOVERY_US, &has_ended);
        if !self.is_cut_short() && (differences(self) > before || !has_ended(self)) {
            let what = "A scrub of equal replicas ends and sees no difference, but this one does not.";
            return self.cluster.fail(FailureKind::Safety, "comparison", what.into());
        }

        let mut dice = draw(self.cluster.seed, Stream::Checks, &[0, 9]);
        let entry = |log_id: LogId| Some((log_id, self.cluster.common_entry(log_id, &mut dice)?));
        let entries: Vec<_> = self.plain_logs().into_iter().filter_map(entry).collect();
        let Some(&(log_id, index)) = entries.get(dice.index(entries.len())).filter(|_| !self.is_cut_short()) else { return };
        let mut others = self.cluster.holders(log_id);
        let victim = others.remove(dice.index(others.len()));
        let (restarts, flipped) = (dice.chance(1, 2), (others.len() > 1 && dice.chance(1, 2)).then(|| others.remove(0)));
        let what = format!("entry {index} of log {log_id} on broker {victim} becomes a batch of another partition");
        self.cluster.trace.fault(self.cluster.now, Some(victim), what);
        self.cluster.swap_entry(victim, log_id, index);
        // After a restart, a replica no longer has the batch in memory.
        for node in restarts.then_some(victim).into_iter().chain(flipped) {
            self.cluster.crash(node, CrashKind::Kill, Some(1_000));
            let is_back =
                |run: &Run| replicas(&run.cluster, log_id).any(|(other, raft)| other == node && raft.leader().is_some());
            self.wait_until(RECOVERY_US, is_back);
        }
        if let Some(node) = flipped {
            self.cluster.flip_entry(node, log_id, index);
            // The foreign batch may be the first answer for a while, and for longer than a repair waits.
            let pause_us = dice.log_between(1_000, 3_000_000);
            self.cluster.pause(others[0], pause_us + if dice.chance(1, 8) { SILENCE_US } else { 0 });
        }
        let has_ended = self.scrub_all();

        let damage = |run: &Run, node: usize| run.cluster.broker(node)?.damage().find(|it| it.log_id == log_id);
        // A replica with the right batch may only report that there is no majority.
        let accused = |run: &Run| others.iter().copied().find(|node| damage(run, *node).is_some_and(|it| it.refusal.is_none()));
        let is_tie = |run: &Run, node: usize| damage(run, node).is_some_and(|it| it.is_lost && it.refusal.is_some());
        let may_tie = restarts && flipped.is_none() && others.len() == 1;
        let is_settled = |run: &Run| {
            has_ended(run) && (run.cluster.damage_left().is_none() || may_tie && is_tie(run, victim) && is_tie(run, others[0]))
        };
        self.wait_until(RECOVERY_US, |run| accused(run).is_some() || is_settled(run));
        if self.is_cut_short() {
            return;
        }
        if let Some(node) = accused(self) {
            let what = format!("Only a majority overrules a replica, but broker {node} doubts its whole log {log_id}.");
            self.cluster.fail(FailureKind::Safety, "comparison", what);
        } else if !is_settled(self) {
            let damage = self.cluster.damage_left().unwrap_or_else(|| "a scrub has not ended".into());
            self.cluster.fail(FailureKind::Liveness, "comparison", format!("A scrub finds a foreign batch, but {damage}."));
        }
    }

    fn brokers(&self) -> impl Iterator<Item = &Broker> {
        (0..self.cluster.shape.brokers).filter_map(|node| self.cluster.broker(node))
    }

    /// Has all brokers scrub. Returns a test for the end of these passes.
    fn scrub_all(&mut self) -> impl Fn(&Run) -> bool + use<> {
        let passes: Vec<u64> =
            (0..self.cluster.shape.brokers).filter_map(|node| Some(self.cluster.broker_mut(node)?.scrub_now())).collect();
        move |run: &Run| {
            let has_ended = |(broker, pass): (&Broker, &u64)| {
                let totals = broker.healing_totals();
                totals.scrubbed.is_some_and(|it| it.number >= *pass) && totals.uncompared() == 0
            };
            run.brokers().zip(&passes).all(has_ended)
        }
    }

    /// The partitions with several replicas whose records no compaction or upload reads.
    fn plain_logs(&self) -> Vec<LogId> {
        let topics = self.shared.topics.iter().filter(|topic| !topic.is_tiered() && !topic.is_retiered);
        let plain = topics.filter(|topic| topic.configs.iter().all(|(name, _)| name != "cleanup.policy"));
        let labels = plain.flat_map(|topic| (0..topic.partitions).map(|number| format!("{}-{number}", topic.name)));
        labels.filter_map(|label| self.cluster.log_of(&label)).filter(|log_id| self.cluster.holders(*log_id).len() > 1).collect()
    }
}
