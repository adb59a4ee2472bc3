//! The part of ListOffsets that concerns tiered storage.
//!
//! A search for a time begins in the remote segments. A search for the newest record ends there, so it also sees the records that
//! left the local log meanwhile. Neither reads an object whose timestamps can't match.

use super::{Found, ListOffsetsJob, Lookup, Newest, Readable, State, View, Wanted};
use crate::config::TierSettings;
use crate::ids::Offset;
use crate::log::{RecordRun, Stretch, TimedRecord};
use crate::protocol::ErrorCode;
use crate::remote::Unread;

impl ListOffsetsJob {
    /// Whether [`ListOffsetsJob::advance`] has stopped at an object that is not in memory.
    pub(crate) fn awaits_object(&self) -> bool {
        self.awaits_object
    }

    /// Makes the partitions time out that need a further object.
    pub(crate) fn stop_waiting(&mut self) {
        self.is_late = true;
    }

    /// The next remote batches to search. Without them, the look-up waits, fails, or goes on elsewhere.
    pub(super) fn read_remote(&mut self, view: &View<'_>, log: Readable<'_>, lookup: Lookup) -> Option<RecordRun> {
        let (reader, now, tier, from) = (view.partitions.remote(), view.now.monotonic, log.partition.remote(), lookup.from);
        let read = match lookup.wanted {
            Wanted::AtOrAfter(_) | Wanted::Newest(_) if !log.raft.is_serving() => Err(Unread::Failed(self.not_now)),
            Wanted::AtOrAfter(time) => reader.read_at_time(now, tier, from, time),
            Wanted::Newest(Newest { found, .. }) => {
                // Of two records with the same time, the first one wins.
                let to_beat = |found: TimedRecord| found.timestamp.saturating_add((found.offset < from).into());
                reader.read_newest(now, tier, from, found.map_or(0, to_beat))
            }
        };
        match (read, lookup.wanted) {
            (Ok(run), _) => return Some(run),
            (Err(Unread::Loading), _) if self.is_late => self.found(Found::failed(ErrorCode::RequestTimedOut)),
            (Err(Unread::Loading), _) => self.awaits_object = true,
            (Err(Unread::Failed(error)), _) => self.found(Found::failed(error)),
            // The record may be in a segment that the list has lost.
            (Err(Unread::Passed), _) if tier.log.gap_or_end(from) < log.raft.log().log_start() => {
                self.found(Found::failed(ErrorCode::CorruptMessage));
            }
            (Err(Unread::Passed), Wanted::Newest(_)) => self.passed(log, lookup, lookup.end),
            (Err(Unread::Passed), Wanted::AtOrAfter(time)) => {
                self.passed(log, lookup, log.raft.log().first_batch_at_time(time, lookup.end).unwrap_or(lookup.end));
            }
        }
        None
    }
}

impl Lookup {
    /// The first offset of the part of the log that this look-up reads.
    pub(super) fn start_in(self, log: Readable<'_>) -> Offset {
        let is_local = matches!(self.wanted, Wanted::Newest(Newest { is_remote: false, .. }));
        if is_local { log.raft.log().log_start() } else { log.start() }
    }
}

impl Newest {
    /// The next state when the local log has no newer record.
    pub(super) fn after_local(self, log: Readable<'_>) -> State {
        let Some(from) = log.remote_start().filter(|_| !self.is_remote) else { return State::Found(Found::record(self.found)) };
        let (wanted, end) = (Wanted::Newest(Newest { stretch: None, is_remote: true, ..self }), log.raft.log().log_start());
        State::Looking(Lookup { log_id: log.raft.id(), wanted, from, end, stretch: Stretch::default() })
    }
}

impl Readable<'_> {
    pub(super) fn start(self) -> Offset {
        self.partition.log_start(self.raft)
    }

    /// The log start offset, if only the store has that record.
    pub(super) fn remote_start(self) -> Option<Offset> {
        Some(self.start()).filter(|start| *start < self.raft.log().log_start())
    }

    pub(super) fn earliest_remote(self) -> Option<Found> {
        let epoch = self.partition.remote().log.segments.first()?.epoch_first;
        Some(Found { offset: self.remote_start()?, epoch, ..Found::NOTHING })
    }

    /// The last offset in the store (KIP-1005).
    pub(super) fn latest_tiered(self) -> Found {
        let last = self.partition.remote().log.segments.last();
        last.map_or(Found::NOTHING, |last| Found { offset: Offset(last.end.0 - 1), epoch: last.epoch_last, ..Found::NOTHING })
    }

    /// The first offset of the next upload (KIP-1023).
    pub(super) fn earliest_pending_upload(self, view: &View<'_>) -> Found {
        let topic = view.cluster.topic_by_id(self.partition.topic).filter(|topic| TierSettings::is_enabled_in(&topic.configs));
        topic.map_or(Found::NOTHING, |_| self.local(self.partition.remote().log.end().max(self.raft.log().log_start())))
    }
}
