//! After the faults end and before a client writes again, all replicas must become equal.
//!
//! A leader must notice that a follower lacks records even if no client writes. To check that, the simulator holds back all
//! clients until every log is the same on all its replicas. If the test has the setting `end.forget`, the simulator provokes such
//! a lack: one broker crashes, and its disk loses its newest entries although they were fsynced. The replicas must then become
//! equal once more.

use super::{RECOVERY_US, Run, Waiting};
use crate::action::Outcome;
use crate::report::FailureKind;
use ottla_core::disk::FileName;
use ottla_core::ids::Index;

/// Microseconds between two comparisons.
const LOOK_US: u64 = 50_000;
/// The replicas stay equal for so many microseconds before a disk loses entries. By then, no acknowledgement of them is on its
/// way: the leader would believe one that arrives after the loss.
const SETTLED_US: u64 = 2_000_000;
/// Maximum number of entries that a disk loses from each log.
const FORGOTTEN_MAX: u64 = 5;

/// The phase in which no client writes.
#[derive(Debug)]
pub(super) struct Quiet {
    /// Waiting clients, each with the result that it gets when the phase is over.
    held: Vec<(usize, Outcome)>,
    /// When the replicas must be equal.
    until: u64,
    /// Whether a disk still has to lose entries.
    forgets: bool,
    /// When the replicas became equal.
    equal_at: Option<u64>,
    /// The bytes of all segments at the last look before the loss.
    bytes: u64,
    /// The end of the controller's log at the healing.
    metadata_end: Index,
}

impl Run {
    /// The faults are over. From now on, clients wait.
    pub(super) fn begin_quiet(&mut self) {
        let forgets = self.forgetting.is_some();
        self.quiet = Some(Quiet {
            held: Vec::new(),
            until: self.cluster.now + RECOVERY_US,
            forgets,
            equal_at: None,
            bytes: 0,
            metadata_end: self.metadata_end(),
        });
        self.cluster.wake_at(self.cluster.now + LOOK_US, super::QUIET_TOKEN);
    }

    /// Makes a client wait during this phase. Otherwise returns its outcome.
    pub(super) fn hold(&mut self, id: usize, outcome: Outcome) -> Option<Outcome> {
        let Some(quiet) = &mut self.quiet else { return Some(outcome) };
        quiet.held.push((id, outcome));
        self.hosts[id].waiting = Waiting::Nothing;
        None
    }

    fn segment_bytes(&self) -> u64 {
        let files = (0..self.cluster.shape.brokers).flat_map(|node| self.cluster.disk(node).inventory().files);
        files.filter(|(file, _)| matches!(file, FileName::Segment { .. })).map(|(_, length)| length).sum()
    }

    /// Compares the replicas.
    pub(super) fn look_at_quiet(&mut self) {
        let now = self.cluster.now;
        if self.look_at_small_disks(self.quiet.as_ref().map_or(Index(0), |quiet| quiet.metadata_end)) {
            self.quiet.iter_mut().for_each(|quiet| quiet.until = now + RECOVERY_US);
            return self.cluster.wake_at(now + LOOK_US, super::QUIET_TOKEN);
        }
        let difference = self.difference().or_else(|| self.unknown_leader()).or_else(|| self.unfinished_archive());
        // A disk may forget only entries that the others can read.
        let is_early = difference.is_none() && self.forgetting.is_some() && !self.cluster.scrub_until_clean();
        let difference = if is_early { self.cluster.damage_left() } else { difference };
        let is_near = |quiet: &Quiet| quiet.forgets && quiet.equal_at.is_some_and(|at| now + LOOK_US >= at + SETTLED_US);
        let bytes = self.quiet.as_ref().is_some_and(is_near).then(|| self.segment_bytes());
        let Some(quiet) = &mut self.quiet else { return };
        // Coordinators also write without a client, and all replicas may have such an entry before its acknowledgement arrives.
        let has_grown = bytes.is_some_and(|bytes| bytes != std::mem::replace(&mut quiet.bytes, bytes));
        if let Some(difference) = difference {
            quiet.equal_at = None;
            if now >= quiet.until {
                let seconds = RECOVERY_US / 1_000_000;
                let what = format!(
                    "Replicas are byte-equal {seconds} s after the last fault, even if no client writes, but {difference}."
                );
                self.cluster.fail(FailureKind::Liveness, "quiet replicas", what);
            }
        } else if quiet.forgets && (now < *quiet.equal_at.get_or_insert(now) + SETTLED_US || has_grown) {
            // Wait.
        } else if let Some((node, down_us)) = self.forgetting.take() {
            quiet.forgets = false;
            quiet.until = now + RECOVERY_US;
            self.cluster.crash_forgetting(node, FORGOTTEN_MAX, Some(down_us));
        } else {
            let held = self.quiet.take().map(|quiet| quiet.held).unwrap_or_default();
            self.cluster.wake_at(now + RECOVERY_US, super::END_TOKEN);
            for (id, outcome) in held {
                self.drive(id, outcome);
            }
            return;
        }
        self.cluster.wake_at(now + LOOK_US, super::QUIET_TOKEN);
    }
}
