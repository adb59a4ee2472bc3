//! Hands the partitions of a full disk to followers that have space and all records. They can take writes again if a majority of
//! their replicas has space.
//!
//! A leader hands over only to a follower that has said that it has space, so leadership stays where it is while all are full.
//!
//! Source: `core/decisions/2026-12-29-a-full-disk-harms-only-writes-to-it.md`.

use super::Broker;
use crate::disk::Folder;
use crate::ids::{BrokerId, LogId};
use crate::mutant::Mutant;
use crate::sorted::SortedSet;
use crate::time::{Instant, Now};

/// Milliseconds between two looks. A partition is handed over at the second one that finds its disk full, because the estimate of
/// the free space can be too low until the next measurement.
const LOOK_MS: u64 = 500;
/// One look hands over at most so many partitions.
const HAND_OVERS_MAX: usize = 500;

/// The partitions that this broker led on a full disk at its last look.
#[derive(Debug, Default)]
pub(super) struct FullLeaders {
    logs: SortedSet<LogId>,
    look_at: Instant,
}

impl Broker {
    /// Hands over the partitions of full disks, if it is time.
    pub(super) fn relieve_full_disks(&mut self, now: Now) {
        if now.monotonic < self.full_leaders.look_at || self.config.mutant.is(Mutant::FullLeaderStays) {
            return;
        }
        let (replicas, before) = (&self.local.replicas, core::mem::take(&mut self.full_leaders.logs));
        let logs: SortedSet<LogId> = replicas.led_without_space().collect();
        let successor = |log_id: &LogId| {
            let mut fit = replicas.roomy_followers(*log_id);
            fit.retain(|follower| self.stays(now, *follower) && !self.has_only_full_disks(*follower));
            // The choice depends on the log, which spreads the load.
            let place = usize::try_from(log_id.0.checked_rem(fit.len() as u64)?).ok()?;
            Some((*log_id, fit[place]))
        };
        let moves: Vec<_> =
            logs.iter().filter(|log_id| before.contains(log_id)).filter_map(successor).take(HAND_OVERS_MAX).collect();
        self.full_leaders = FullLeaders { logs, look_at: now.monotonic.plus_ms(LOOK_MS) };
        for (log_id, to) in moves {
            self.local.replicas.transfer_leadership(log_id, to);
        }
    }

    /// The paths of the data folders that take no records.
    pub(super) fn full_folders<'a>(&self, folders: &'a [Folder]) -> impl Iterator<Item = &'a str> {
        let has_full_log = |folder: &Folder| folder.logs.iter().flatten().any(|log_id| self.local.full_logs.contains(log_id));
        let full = folders.iter().filter(move |folder| !folder.is_offline && (self.local.is_disk_full || has_full_log(folder)));
        full.map(|folder| folder.path.as_str())
    }

    /// Whether a broker has told the controller that it is full. The leader of a sleeping partition does not hear that.
    pub(super) fn has_only_full_disks(&self, broker: BrokerId) -> bool {
        self.cluster().profile(broker).is_some_and(|profile| profile.is_full)
    }
}
