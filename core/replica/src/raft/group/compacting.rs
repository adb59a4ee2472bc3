//! Compacts this replica's log when the leader requests it with a Compact entry in that log.
//!
//! Every replica compacts its own files. It handles the leader's Compact entries in the order of the log, each when it is
//! committed and on this replica's disk:
//! 1. The replica compacts a few files, a *piece* of the log, in small steps (`log/compaction.rs`). Consumers and followers
//!    still use the old files. At most [`APPENDS_MAX`] of these writes wait for an fsync, because the fsync of a client's records
//!    may have to wait for them.
//! 2. When all new files are durable, the module `start` switches to them, with one record in the broker's file of Raft state
//!    (the meta log). Then it deletes the old files, and the next piece begins.
//!
//! After a crash, the broker deletes the result of an unfinished piece at startup. Then it goes on with that piece.
//!
//! A replica does not compact while it copies its leader's log. The copy already has the leader's compacted files, and a local
//! compaction would write files with the same names. The names would collide because each contains the Raft index of the entry
//! with which the leader requested the compaction.

use super::{LogEvent, RaftGroup, Round};
use crate::disk::{DiskAction, FileName};
use crate::ids::{BrokerId, DiskId, Index};
use crate::log::{ArchiveAppend, CompactEntry, Compaction, CompactionNeeds, CompactionStep, Piece, Until};
use crate::mutant::Mutant;
use crate::output::Output;
use crate::raft::cleaner::Pause;
use crate::raft::disk_queue::Owner;
use crate::raft::on_demand::Empty;
use crate::random::keyed;
use crate::sorted::SortedSet;
use crate::time::Instant;
use bytes::Bytes;
use std::collections::VecDeque;

/// Appends of a compaction that are on their way to the disk, about 1 MiB together.
const APPENDS_MAX: usize = 16;
/// Milliseconds after which a compaction may begin again that lacked space, or that met damage.
const PAUSE_MS: u64 = 10_000;
const DAMAGE_PAUSE_MS: u64 = 1_000;
/// Milliseconds for which a compaction waits for free space, and between two looks. The host reports deleted files with a delay.
const ROOM_WAIT_MS: u64 = 3_000;
const ROOM_LOOK_MS: u64 = 20;
/// A compaction leaves producers a quarter of what it replaces at once, and at most so many bytes, above the reserve.
const MARGIN_BYTES_MAX: u64 = 64 << 20;

/// Where a compaction is.
#[derive(Debug)]
enum Place {
    /// Here, ready for its next step.
    Here(Box<Compaction>),
    /// Here, until a read is complete.
    OnDisk(DiskId, Box<Compaction>),
    /// Beside the core, computing.
    Away,
    /// Ended early. The host deletes what the last piece wrote.
    Undoing,
}

/// How far the present piece is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Writing,
    /// It waits for its record in the meta log.
    Recording,
    /// It is part of the log. The host deletes the old files.
    Shown,
}

/// A compaction in progress.
#[derive(Debug)]
struct Job {
    number: u64,
    place: Place,
    stage: Stage,
    /// Files that it still needs. Retention does not delete them.
    sources: Vec<FileName>,
    /// Writes and deletions that are not durable.
    writes: SortedSet<DiskId>,
    /// The operation that it has completed or still performs: when it began, and its size.
    since: Instant,
    bytes: u64,
    /// When its next step may begin.
    next_at: Option<Instant>,
    /// The most bytes that it has to replace at once.
    bytes_at_once: u64,
    /// Since when it waits for free space.
    short_since: Option<Instant>,
    has_begun: bool,
    is_abandoned: bool,
}

/// The compactions of one group.
#[derive(Debug, Default)]
pub(super) struct Compacting {
    /// Compact entries that the replica has not handled yet.
    commands: VecDeque<(Index, CompactEntry)>,
    job: Option<Box<Job>>,
    /// A piece that is durable but not recorded.
    result: Option<Box<Piece>>,
    /// Reads before this operation may use files that a piece has replaced.
    replaced_at: u64,
}

impl Empty for Compacting {
    const EMPTY: &Compacting = &Compacting { commands: VecDeque::new(), job: None, result: None, replaced_at: 0 };

    fn is_empty(&self) -> bool {
        matches!(self, Compacting { commands, job: None, result: None, replaced_at: 0 } if commands.is_empty())
    }
}

impl Compacting {
    pub(super) fn new(commands: VecDeque<(Index, CompactEntry)>) -> Compacting {
        Compacting { commands, ..Compacting::default() }
    }

    pub(super) fn appended(&mut self, index: Index, payload: &[u8]) {
        let entry = CompactEntry::parse(payload).expect("it was parsed where it came in");
        self.commands.push_back((index, entry));
    }

    /// The log lost the entry `from` and all later ones.
    pub(super) fn truncated(&mut self, from: Index) {
        while self.commands.back().is_some_and(|(index, _)| *index >= from) {
            self.commands.pop_back();
        }
    }

    /// Whether the replica has handled all Compact entries up to `last`.
    pub(super) fn is_done_until(&self, last: Index) -> bool {
        self.commands.front().is_none_or(|(index, _)| *index > last)
    }

    /// Whether a compaction reads this file.
    pub(super) fn uses(&self, file: &FileName) -> bool {
        self.job.as_ref().is_some_and(|job| job.sources.contains(file))
    }

    /// Whether the group needs a visit though nothing happened: it waits for its turn, or between two pieces.
    pub(super) fn is_due(&self) -> bool {
        self.job.as_ref().map_or(!self.commands.is_empty(), |job| job.stage != Stage::Writing)
    }
}

impl RaftGroup {
    /// Whether a Compact entry in the log is not handled yet.
    #[must_use]
    pub fn is_compacting(&self) -> bool {
        self.compacting.job.is_some() || !self.compacting.commands.is_empty() || !self.is_start_settled()
    }

    /// Whether the replica is going to write more files for the Compact entry at `index`.
    pub(crate) fn will_compact(&self, index: Index) -> bool {
        self.compacting.commands.iter().any(|(other, _)| *other == index) && !self.log().is_damaged()
    }

    /// Leader only: whether a follower copies a snapshot.
    #[doc(hidden)]
    pub fn is_copied_by(&self, follower: BrokerId) -> bool {
        !self.lending.is_idle() && self.pending_snapshot(follower.peer()).is_some()
    }

    /// Continues the compaction until it has to wait.
    pub(super) fn go_on_compacting(&mut self, round: &mut Round<'_>) {
        if self.copies.is_installing() || self.compacting.commands.is_empty() {
            return;
        }
        if self.compacting.job.is_none() {
            self.begin_compacting(round);
        }
        while self.compaction_step(round) {}
    }

    /// Bytes above the reserve on the log's volume.
    fn room_to_compact(&self, round: &Round<'_>) -> u64 {
        if round.cleaner.is_disk_full() { 0 } else { round.disk.room.free_bytes(self.id) }
    }

    /// Whether files that the log no longer has are still being read or deleted.
    fn has_old_files(&self) -> bool {
        self.pipeline.has_removals() || self.pipeline.has_reads_before(DiskId(self.compacting.replaced_at))
    }

    /// Begins with the next Compact entry that is committed and durable here.
    fn begin_compacting(&mut self, round: &mut Round<'_>) {
        let (last, now) = (self.shown_commit.min(self.spare()), round.now.monotonic);
        if self.log().is_damaged() {
            return;
        }
        // A log start that is being recorded may move the live part.
        if self.compacting.result.is_some() || !self.is_start_settled() || self.has_old_files() || self.copies.is_copying() {
            return;
        }
        while let Some((index, mut entry)) = self.compacting.commands.front().copied().filter(|(index, _)| *index <= last) {
            if entry.command.until == Until::Nothing {
                self.compacting.commands.pop_front();
                continue;
            }
            let is_finalized = round.meta.state().level >= crate::raft::HEALING_LEVEL;
            if is_finalized && entry.pieces.is_none() {
                round.cleaner.finalized(self.id);
            }
            // Planning takes time and memory, so only the group that has its turn does it.
            let free_bytes = self.room_to_compact(round);
            if !round.cleaner.begin(self.id, now, free_bytes) {
                return;
            }
            if round.config.mutant.is(Mutant::TombstonesByOwnClock) {
                entry.command.now_ms = round.now.wall.0;
            }
            let needs = CompactionNeeds {
                // A compaction of an earlier replica may still come back from the host. It has read a file, so its number is lower.
                number: round.disk.next_id().0,
                table_bytes_max: round.cleaner.limits.table_bytes_max,
                salt: keyed(round.config.seed, &[self.id.0, index.0, now.0]),
                is_finalized,
                mutant: round.config.mutant,
            };
            let Some(mut compaction) = self.log().plan_compaction(index, entry, needs) else {
                self.compacting.commands.pop_front();
                round.cleaner.end(self.id);
                continue;
            };
            compaction.begin_piece(self.log().archive(), self.log().log_start(), free_bytes);
            self.compacting.job = Some(Box::new(Job {
                number: needs.number,
                sources: compaction.uses(),
                bytes_at_once: compaction.bytes_at_once(),
                writes: SortedSet::new(),
                place: Place::Here(Box::new(compaction)),
                stage: Stage::Writing,
                since: now,
                bytes: 0,
                next_at: None,
                short_since: None,
                has_begun: false,
                is_abandoned: false,
            }));
            return;
        }
    }

    /// Begins the next piece, once the last one has freed its space.
    fn begin_piece(&mut self, round: &mut Round<'_>) {
        if self.compacting.job.as_ref().is_none_or(|job| job.stage != Stage::Shown) || self.has_old_files() {
            return;
        }
        let (free_bytes, log) = (self.room_to_compact(round), self.node.log());
        let Some(job) = &mut self.compacting.job else { return };
        let Place::Here(compaction) = &mut job.place else { return };
        compaction.begin_piece(log.archive(), log.log_start(), free_bytes);
        (job.stage, job.sources, job.bytes_at_once) = (Stage::Writing, compaction.uses(), compaction.bytes_at_once());
    }

    /// Whether the volume has space for the next step. If not, the compaction waits for a while, and then stops.
    fn has_room_to_compact(&mut self, round: &mut Round<'_>) -> bool {
        let (free_bytes, now) = (self.room_to_compact(round), round.now.monotonic);
        let Some(job) = &mut self.compacting.job else { return false };
        let Place::Here(compaction) = &job.place else { return false };
        let (result, queued) = compaction.piece_bytes();
        // A piece frees nothing while a follower copies its files.
        if result == 0 && !self.lending.is_idle() && free_bytes / 2 < compaction.bytes_left() {
            self.abandon_compaction(PAUSE_MS, round);
            return false;
        }
        let margin = (job.bytes_at_once / 4).clamp(1, MARGIN_BYTES_MAX);
        if free_bytes >= queued + margin || compaction.is_piece_written() {
            (job.short_since, job.has_begun) = (None, true);
            return true;
        }
        if job.has_begun && free_bytes > 0 && now < job.short_since.get_or_insert(now).plus_ms(ROOM_WAIT_MS) {
            round.cleaner.wake(now.plus_ms(ROOM_LOOK_MS));
            return false;
        }
        // The result may be much smaller than the files, so twice the space is worth another try.
        let needed_bytes = job.bytes_at_once.max(result) + margin;
        let pause_ms = if round.config.mutant.is(Mutant::CompactionRestsLong) { 600_000 } else { PAUSE_MS };
        let until = if job.has_begun { now.plus_ms(pause_ms) } else { now };
        round.cleaner.pause(
            self.id,
            Pause { until, free_bytes_min: needed_bytes.min(2 * result + margin), ends_at_finalize: !compaction.has_pieces() },
        );
        self.events.push(LogEvent::CompactionWithoutRoom { needed_bytes, free_bytes: free_bytes + result - queued });
        job.is_abandoned = true;
        false
    }

    /// Ends the compaction, and deletes what its unfinished piece has written. It goes on with that piece after a pause.
    pub(super) fn abandon_compaction(&mut self, pause_ms: u64, round: &mut Round<'_>) {
        if let Some(job) = &mut self.compacting.job {
            job.is_abandoned = true;
            round.cleaner.pause(
                self.id,
                Pause { until: round.now.monotonic.plus_ms(pause_ms), free_bytes_min: 0, ends_at_finalize: false },
            );
        }
    }

    /// Ends an abandoned compaction, once its operations are complete. False if it has to wait.
    fn undo_piece(&mut self, round: &mut Round<'_>) -> bool {
        let Some(job) = self.compacting.job.as_mut().filter(|job| job.writes.is_empty()) else { return false };
        match &job.place {
            Place::Here(compaction) => {
                for action in compaction.undo() {
                    job.writes.insert(round.disk.issue(Owner::Copy(self.id), action, round.out));
                }
                job.place = Place::Undoing;
                true
            }
            Place::Undoing => self.end_compacting(round),
            Place::OnDisk(..) | Place::Away => false,
        }
    }

    /// Performs the next step. False if the compaction has to wait, or there is none.
    fn compaction_step(&mut self, round: &mut Round<'_>) -> bool {
        let now = round.now.monotonic;
        self.begin_piece(round);
        let is_writing = self.compacting.job.as_ref().is_some_and(|job| job.stage == Stage::Writing && !job.is_abandoned);
        let may_go_on = is_writing && self.has_room_to_compact(round);
        let Some(job) = &mut self.compacting.job else { return false };
        if job.is_abandoned {
            return self.undo_piece(round);
        }
        let Place::Here(compaction) = &mut job.place else { return false };
        let must_be_durable = compaction.is_piece_written() && !round.config.mutant.is(Mutant::PassReadsEarly);
        if !may_go_on || job.writes.len() >= if must_be_durable { 1 } else { APPENDS_MAX } {
            return false;
        }
        let next_at = *job.next_at.get_or_insert_with(|| round.cleaner.next_at(job.since, now, job.bytes));
        if now < next_at {
            round.cleaner.wake(next_at);
            return false;
        }
        (job.since, job.bytes, job.next_at) = (now, 0, None);
        match compaction.poll() {
            CompactionStep::Read { file, position, length } => {
                job.bytes = u64::from(length);
                let id = round.disk.issue(
                    Owner::Copy(self.id),
                    DiskAction::Read { file, position, length, is_cold: false },
                    round.out,
                );
                if let Place::Here(compaction) = core::mem::replace(&mut job.place, Place::Away) {
                    job.place = Place::OnDisk(id, compaction);
                }
            }
            CompactionStep::Append(ArchiveAppend { file, position, data, bytes }) => {
                job.bytes = bytes;
                let action = DiskAction::Append { file, position, data, is_awaited: false, is_cold: false };
                job.writes.insert(round.disk.issue(Owner::Copy(self.id), action, round.out));
            }
            CompactionStep::Work => {
                if let Place::Here(compaction) = core::mem::replace(&mut job.place, Place::Away) {
                    round.out.push(Output::Compact(compaction));
                }
            }
            CompactionStep::Replace(piece) => {
                let mut sources = core::mem::replace(&mut job.sources, compaction.uses());
                if round.config.mutant.is(Mutant::CompactedSegmentsGoEarly) {
                    sources.retain(|file| matches!(file, FileName::Segment { .. }) && !job.sources.contains(file));
                    self.pipeline.remove(sources, round.disk);
                }
                job.stage = Stage::Recording;
                if piece.is_last() {
                    let (bytes_before, bytes_after) = compaction.bytes();
                    self.events.push(LogEvent::Compacted { bytes_before, bytes_after });
                    self.end_compacting(round);
                }
                self.compacting.result = Some(Box::new(piece));
            }
            CompactionStep::Nothing => {
                self.compacting.commands.pop_front();
                self.end_compacting(round);
            }
            CompactionStep::Damaged(file) => {
                self.found_damage(file, 0..u64::MAX);
                self.abandon_compaction(DAMAGE_PAUSE_MS, round);
            }
        }
        true
    }

    fn end_compacting(&mut self, round: &mut Round<'_>) -> bool {
        self.compacting.job = None;
        round.cleaner.end(self.id);
        false
    }

    /// Ends the compaction, because a copy is about to replace the log. Returns whether none is left.
    pub(super) fn stop_compacting(&mut self, round: &mut Round<'_>) -> bool {
        self.abandon_compaction(0, round);
        round.cleaner.resume(self.id);
        while self.undo_piece(round) {}
        self.compacting.job.is_none()
    }

    /// A copy replaces the log. Returns the files of a piece that no longer becomes part of it.
    pub(super) fn forget_compactions(&mut self, commands: VecDeque<(Index, CompactEntry)>) -> Vec<FileName> {
        self.compacting.commands = commands;
        self.compacting.result.take().map(|piece| piece.new_files(self.id)).unwrap_or_default()
    }

    /// The piece that is ready to be recorded. If retention has overtaken it, the compaction begins again with what is left.
    pub(super) fn take_piece(&mut self) -> Option<Piece> {
        // Looks first, because a mutable borrow allocates.
        self.compacting.result.as_ref()?;
        let piece = *self.compacting.result.take()?;
        if !piece.fits(&self.recorded_archive()) {
            self.unused.extend(piece.new_files(self.id));
            self.compacting.job.iter_mut().for_each(|job| job.is_abandoned = true);
            return None;
        }
        if piece.is_last() {
            self.compacting.commands.pop_front();
        }
        Some(piece)
    }

    /// Puts a piece whose record is durable into the log. Returns the archived files that it replaces.
    pub(super) fn show_piece(&mut self, piece: Piece, round: &Round<'_>) -> Vec<FileName> {
        // Reads that began before the last piece are complete, so none returns aborted records from there.
        self.events.push(LogEvent::WithoutAborted(self.log().live_offset()));
        self.compacting.replaced_at = round.disk.next_id().0;
        self.compacting.job.iter_mut().for_each(|job| job.stage = Stage::Shown);
        self.log_mut().replace(piece)
    }

    /// A disk operation of the compaction is complete. `read` has the bytes of a read.
    pub(super) fn compaction_op_done(&mut self, id: DiskId, read: Option<Bytes>) {
        let Some(job) = &mut self.compacting.job else { return };
        job.writes.remove(&id);
        job.place = match core::mem::replace(&mut job.place, Place::Away) {
            Place::OnDisk(awaited, mut compaction) if awaited == id => {
                if let Some(data) = read {
                    compaction.read_done(data);
                }
                Place::Here(compaction)
            }
            place @ (Place::Here(_) | Place::OnDisk(..) | Place::Away | Place::Undoing) => place,
        };
    }

    /// The host has computed a step.
    pub(crate) fn computed(&mut self, compaction: Box<Compaction>) {
        if let Some(job) = self.compacting.job.as_mut().filter(|job| job.number == compaction.number()) {
            job.place = Place::Here(compaction);
        }
    }
}
