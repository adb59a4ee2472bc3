//! Schedules the events of the disks' journals, and hands their effects to the checks.

use super::Cluster;
use super::event::Event;
use crate::disk::DiskEvent;
use crate::report::FailureKind;

impl Cluster {
    /// Call this after each operation, event and crash of a disk.
    pub(super) fn attend_journal(&mut self, node: usize) {
        let (news, life) = (self.nodes[node].disk.take_journal_news(), self.nodes[node].life);
        if let Some(what) = news.breach {
            let what = format!("A journal changes nothing that the broker reads or recovers, but that of broker {node} {what}.");
            self.fail(FailureKind::Safety, "journal", what);
        }
        for DiskEvent { at, id, is_written } in news.events {
            self.schedule(at, Event::Disk { node, life, id, is_written });
        }
        news.changes.into_iter().for_each(|change| self.disk_changed(node, change));
        self.counters.journal_frames += news.frames;
        self.counters.journal_checkpoints += news.checkpoints;
        self.counters.journal_replays += news.replays;
        self.counters.journal_torn += news.torn;
        self.counters.journal_refused += news.refused;
    }
}
