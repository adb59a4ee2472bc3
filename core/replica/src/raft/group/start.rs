//! Moves the log start offset: the leader decides, every replica records the decision, and then deletes segments.
//!
//! A replica moves its log start offset in these steps, and a crash between any two of them is safe:
//! 1. Raft commits the leader's entry with the new offset.
//! 2. If segments will be deleted, the replica writes the producer state to a separate file, because that state must outlive
//!    them.
//! 3. The broker records the new start in its file of Raft state (the meta log).
//! 4. Consumers see the new start, and the broker deletes the files. The next startup deletes files that a crash left behind.
//!
//! A compaction replaces old segments with the same crash-safe steps that move the log start offset (see `compacting`). In that
//! case, the record in the meta log also lists the compacted files.
//!
//! When a segment is complete and committed, the replica also writes the segment's index and the producer state to files. At
//! startup, the broker reads those instead of the segment. That segment may contain entries that move the log start offset, which
//! startup would then miss. So the replica writes the files only after it has durably recorded the new log start offset.
//!
//! In the controller's log, each replica deletes old segments on its own, without a decision of the leader. Whenever a segment is
//! complete, the replica writes a snapshot of the cluster's metadata to a file. Then it deletes all segments before the complete
//! one. The complete segment stays, so that a follower that is a little behind needs no snapshot.
//!
//! The leader deletes old segments even if a follower still lacks their entries. Such a follower catches up from a snapshot.
//!
//! Source: KIP-107 (DeleteRecords). A replica keeps the producer state of deleted segments in a separate file, as Kafka does in
//! its `.snapshot` files (KAFKA-7190).

use super::{LogEvent, RaftGroup, Round};
use crate::disk::FileName;
use crate::ids::{DiskId, Index, LogId, Offset};
use crate::log::{Archive, LogStart, MetaRecord, Piece, StartCommand};
use crate::mutant::Mutant;
use bytes::Bytes;

/// A new log start that waits for the producer state on disk.
#[derive(Debug)]
pub(super) struct StartDue {
    start: LogStart,
    /// Entries up to here are committed and durable. Segments after them stay.
    commit: Index,
    producers: Due,
    /// The piece of a compaction that comes with it.
    piece: Option<Piece>,
}

/// A new log start whose record is not durable yet.
#[derive(Debug)]
pub(super) struct Starting {
    /// Round of the meta log.
    recorded: u64,
    pub start: LogStart,
    /// The piece of a compaction that comes with it.
    piece: Option<Piece>,
}

#[derive(Debug)]
enum Due {
    /// The group has to ask for it.
    Wanted,
    /// The producer state as of this entry.
    Known(Index, Bytes),
    /// Being written.
    Writing(Index, DiskId),
    /// Written. `None` if there is none.
    Written(Option<Index>),
}

impl RaftGroup {
    /// The last entry that raft and the disk no longer need.
    pub(super) fn spare(&self) -> Index {
        Index(self.node.applied()).min(self.pipeline.durable())
    }

    /// Leader only: whether a log start entry with this offset would move the start, or free segments that had to stay before.
    #[must_use]
    pub fn is_start_news(&self, offset: Offset) -> bool {
        let (now, planned) = (self.log().start(), self.log().plan_start(offset, self.spare()));
        planned.offset > now.offset || planned.base_offset > now.base_offset
    }

    /// The log start offset once all entries of the log have taken effect.
    #[doc(hidden)]
    pub fn proposed_start(&self) -> Offset {
        let recorded = self.start_due.iter().map(|due| due.start).chain(self.starting.back().map(|starting| starting.start));
        let appended = self.starts.iter().map(|(_, command)| command.offset);
        recorded.map(|start| start.offset).chain(appended).fold(self.log().log_start(), Offset::max)
    }

    #[doc(hidden)]
    pub fn has_uncommitted_commands(&self) -> bool {
        !self.commands.is_empty()
    }

    /// Whether no log start is being recorded.
    pub(super) fn is_start_settled(&self) -> bool {
        self.start_due.is_none() && self.starting.is_empty()
    }

    /// Whether a log start is being recorded that deletes the active segment (see `early_start`).
    pub(super) fn is_emptying(&self) -> bool {
        let newest = self.start_due.as_ref().map(|due| &due.start).or(self.starting.back().map(|starting| &starting.start));
        newest.is_some_and(|start| start.index > self.log().last_index())
    }

    /// Forgets log starts that are being recorded. Returns the files of archives that do not become part of the log.
    pub(super) fn forget_starts(&mut self) -> Vec<FileName> {
        let due = self.start_due.take().and_then(|due| due.piece);
        let pieces = due.into_iter().chain(self.starting.drain(..).filter_map(|starting| starting.piece));
        pieces.flat_map(|piece| piece.new_files(self.id)).collect()
    }

    /// The files that the archive has once all recorded starts are shown.
    pub(super) fn recorded_archive(&self) -> Archive {
        let mut archive = self.log().archive().outline();
        for Starting { start, piece, .. } in &self.starting {
            if let Some(piece) = piece {
                archive.replace(piece.outline());
            }
            archive.shorten(start.offset, start.base_offset);
        }
        archive
    }

    pub(super) fn start_appended(&mut self, index: Index, payload: &[u8], round: &Round<'_>) {
        let command = StartCommand::parse(payload).expect("it was parsed where it came in");
        if round.config.mutant.is(Mutant::StartBeforeCommit) {
            let start = self.log().plan_start(command.offset, Index(0));
            self.log_mut().set_start(start);
        }
        self.starts.push_back((index, command));
    }

    /// Writes the index of the next complete segment or recovery point, so that the next startup need not read those entries. They
    /// must be committed and durable, and the meta log must have their log start entries. The controller's commands are read at
    /// every start.
    pub(super) fn write_index(&mut self, round: &mut Round<'_>) {
        if !self.is_start_settled() || self.truncations != self.truncations_closed || self.side_files.is_index_under_way() {
            return;
        }
        if self.log().is_bridged() {
            return;
        }
        let with_chains = round.meta.state().level >= crate::raft::HEALING_LEVEL;
        let (durable, is_controller) = (self.pipeline.durable(), self.id == LogId::CONTROLLER);
        let is_recorded = |last: Index| {
            self.starts.front().is_none_or(|(index, _)| *index > last) && self.compacting.is_done_until(last) && last <= durable
        };
        let is_due = self.log().index_due().is_some_and(|last| is_recorded(last) && !is_controller);
        let is_point_due =
            self.log().recovery_point_due().is_some_and(|last| is_recorded(last) && self.producers_file >= Some(last));
        let mut index =
            self.log_mut().write_archive_index(with_chains).or_else(|| if is_due { self.log_mut().write_index() } else { None });
        let mut outdated = self.log_mut().take_outdated_recovery_point();
        if is_point_due
            && index.is_none()
            && let Some((file, data, replaced)) = self.log_mut().write_recovery_point()
        {
            (index, outdated) = (Some((file, data)), outdated.or(replaced));
        }
        if let Some((file, data)) = index {
            let id = self.side_files.write_index(file, data, self.id, round.disk, round.out);
            // Counts as a read, so that the pipeline does not delete the file while it is written.
            self.pipeline.read_started(id);
        }
        self.pipeline.remove(outdated.into_iter().collect(), round.disk);
    }

    /// Decides and records the new start, from log start entries that are committed and durable on this broker.
    pub(super) fn decide_start(&mut self, round: &mut Round<'_>) {
        if self.copies.is_installing() || self.is_hollow() {
            return;
        }
        if self.start_due.is_none() {
            self.plan_start();
            let unused = core::mem::take(&mut self.unused);
            self.pipeline.remove(unused, round.disk);
        }
        let Some(due) = &mut self.start_due else { return };
        if let Due::Known(index, bytes) = &mut due.producers {
            let (index, bytes) = (*index, core::mem::take(bytes));
            due.producers = match self.side_files.write_producers(index, bytes, self.id, round.disk, round.out) {
                Some(id) => Due::Writing(index, id),
                None => Due::Written(Some(index)),
            };
        }
        if let Due::Writing(index, id) = due.producers
            && !self.side_files.is_under_way(id)
        {
            due.producers = Due::Written(Some(index));
        }
        // The file includes these entries, so they must be durable before the file is recorded.
        let durable = self.pipeline.durable();
        if let Due::Written(file) = due.producers
            && file.is_none_or(|index| index <= durable)
        {
            let commit = due.commit.max(file.unwrap_or(due.commit));
            let (start, piece) = (due.start, due.piece.take());
            self.start_due = None;
            self.producers_file = file;
            self.record_start(start, piece, commit, round);
        }
    }

    fn plan_start(&mut self) {
        let last = self.shown_commit.min(self.spare());
        if self.id == LogId::CONTROLLER {
            return self.plan_snapshot(last);
        }
        let mut decided: Option<Offset> = None;
        while let Some((_, command)) = self.starts.pop_front_if(|(index, _)| *index <= last) {
            decided = decided.max(Some(command.offset));
        }
        let before = self.starting.back().map_or(self.log().start(), |starting| starting.start);
        let mut start = match decided {
            None => before,
            Some(offset) if self.may_empty(offset, last) => self.log().start_at_end(),
            Some(offset) => match self.log().plan_start(offset.max(before.offset), last) {
                start if start.index < before.index => LogStart { offset: start.offset, ..before },
                start => start,
            },
        };
        let piece = self.take_piece();
        // Retention may have moved the live part further.
        if let Some(live) =
            piece.as_ref().and_then(|piece| self.log().start_at(piece.live?)).filter(|live| live.index > start.index)
        {
            start = LogStart { offset: start.offset, ..live };
        }
        let end = self.log().recovery_point_due().filter(|point| *point <= last).unwrap_or_else(|| self.log().sealed_end());
        let is_index_due = end <= last && end > self.producers_file.unwrap_or(before.index) || self.lacks_producers();
        if start == before && piece.is_none() && !is_index_due {
            return;
        }
        let is_wanted = start.index > before.index || is_index_due;
        let producers = if is_wanted { Due::Wanted } else { Due::Written(self.producers_file) };
        if matches!(producers, Due::Wanted) {
            self.ask_producers();
        }
        // Segments after the entry that decided the start may go too, if they have no records.
        self.start_due = Some(Box::new(StartDue { start, commit: last, producers, piece }));
    }

    /// Plans the start of the controller's log: its last complete segment, once a snapshot includes all of it. Behind that
    /// segment if the segment is large.
    fn plan_snapshot(&mut self, last: Index) {
        let end = self.log().sealed_end();
        if end > last || end <= self.producers_file.unwrap_or(Index::BIRTH) && !self.lacks_producers() {
            return;
        }
        let first = if self.log().is_sealed_large() { Index(end.0 + 1) } else { end };
        if first > last {
            // A log starts with a committed entry.
            return;
        }
        let start = self.log().plan_start(self.log().log_start(), first);
        self.ask_producers();
        self.start_due = Some(Box::new(StartDue { start, commit: last, producers: Due::Wanted, piece: None }));
    }

    /// The last entry of the snapshot that the meta log has on disk.
    pub(crate) fn snapshot_recorded(&self) -> Option<Index> {
        self.producers_file.filter(|_| self.starting.is_empty())
    }

    /// Takes the producer state as of the last reported commit.
    pub(super) fn start_producers(&mut self, bytes: Bytes) {
        let index = self.shown_commit;
        if let Some(due) = self.start_due.as_mut().filter(|due| matches!(due.producers, Due::Wanted)) {
            due.producers = Due::Known(index, bytes);
        }
    }

    fn record_start(&mut self, start: LogStart, piece: Option<Piece>, commit: Index, round: &mut Round<'_>) {
        let mut archive = self.recorded_archive();
        if let Some(piece) = &piece {
            archive.replace(piece.outline());
        }
        let list = self.log().archive_list(&start, &archive);
        let record = MetaRecord::Started { log_id: self.id, start, commit, producers: self.producers_file, archive: list };
        let recorded = round.meta.record(&record);
        round.waiting.push_back((recorded, self.id));
        self.starting.push_back(Starting { recorded, start, piece });
    }

    /// Shows starts that are recorded durably, and deletes files.
    pub(super) fn show_starts(&mut self, round: &mut Round<'_>) {
        let durable = round.meta.round_durable();
        while let Some(Starting { start, piece, .. }) = self.starting.pop_front_if(|starting| starting.recorded <= durable) {
            let is_moved = start != self.log().start();
            let mut files = piece.map(|piece| self.show_piece(piece, round)).unwrap_or_default();
            files.extend(self.log_mut().set_start(start));
            let mut files = self.keep_used(files);
            // A later start may be about to record one of these files.
            if self.starting.is_empty() && self.start_due.is_none() {
                files.extend(self.side_files.forget_producers(self.producers_file, self.shown_commit, self.id));
            }
            self.pipeline.remove(files, round.disk);
            if is_moved {
                self.events.push(LogEvent::LogStart(start.offset));
            }
        }
    }
}
