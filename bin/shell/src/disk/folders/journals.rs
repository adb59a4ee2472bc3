//! Starts the journals of all data folders when the format level allows them, and keeps logs out of them that move or go away.

use super::Folders;
use crate::disk::{FileDisk, MarkFormat};
use ottla_core::controller::JOURNAL_LEVEL;
use ottla_core::ids::LogId;
use ottla_journal::Rules;
use std::time::Duration;

/// A graceful stop waits so long for the checkpoints. The records are durable without them, so a slow disk is no failure.
pub(super) const STOP_PATIENCE: Duration = Duration::from_millis(ottla_net::limits::STOP_SYNC_MS_MAX / 2);

impl Folders {
    /// Gives each folder a journal of at most `bytes` (`ottla.journal.bytes`). With 0, they get none.
    #[must_use]
    pub fn with_journals(mut self, bytes: usize, mark: MarkFormat) -> Folders {
        self.journal_rules = (bytes > 0).then(|| (Rules::with_size(bytes), mark));
        self
    }

    pub(super) fn set_level(&mut self, level: u16) {
        let Some((rules, mark)) = self.journal_rules.take_if(|_| level >= JOURNAL_LEVEL) else { return };
        let first = self.places[0].spec.root.clone();
        for disk in self.disks_mut() {
            let first = first.clone();
            disk.tell(move |disk| {
                let started = disk.start_journal(rules, move || mark(&first));
                started.unwrap_or_else(|error| disk.report.broke(format!("its journal can't start: {error}")));
            });
        }
        // An answer from before says nothing about these journals.
        self.exclusions.clear();
        // A move that began without a journal has not excluded its log, and its copy would lack the tail.
        if let Some(log_id) = self.moves.copying() {
            self.exclude(log_id);
        }
        self.measure();
    }

    /// Keeps a log out of its folder's journal. True once its segments alone have all of it.
    pub(super) fn exclude(&mut self, log_id: LogId) -> bool {
        let Some(disk) = self.place_of(log_id).and_then(|place| self.places[place].disk.as_mut()) else { return true };
        let has_left =
            move |disk: &mut FileDisk| disk.with_journal(|journal| journal.exclude(log_id)).unwrap_or(true).then_some(());
        disk.poll(self.exclusions.entry(log_id).or_default(), has_left).is_some()
    }

    /// Ends [`Folders::exclude`].
    pub(super) fn include(&mut self, log_id: LogId) {
        if self.exclusions.remove(&log_id).is_some() {
            self.disks_mut().for_each(|disk| disk.tell(move |disk| _ = disk.with_journal(|journal| journal.include(log_id))));
        }
    }
}

impl FileDisk {
    /// Whether operations or tails wait for free space.
    pub(super) fn waits_for_room(&self) -> bool {
        !self.backlog.is_empty() || self.is_journal_stuck
    }

    /// Whether a graceful stop may end. A journal that can't be emptied in time stays for the next start.
    pub(super) fn is_at_rest(&self, waited: Duration) -> bool {
        let is_late = waited >= STOP_PATIENCE;
        let is_settled =
            self.with_journal(|journal| journal.is_gone() || (is_late || journal.is_stuck()) && !journal.is_writing());
        (is_settled.unwrap_or(true) || self.report.has_failed()) && self.flusher.is_idle()
    }
}
