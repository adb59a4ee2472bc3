//! Compacts this replica's log when the leader requests it with a Compact entry in that log.
//!
//! Every replica compacts its own files. It handles the leader's Compact entries in the order of the log, each when it is
//! committed and on this replica's disk:
//! 1. The replica reads the log and writes the compacted files in small steps (`log/compaction.rs`). Consumers and followers
//!    still use the old files. At most [`APPENDS_MAX`] of these writes wait for an fsync, because the fsync of a client's records
//!    may have to wait for them.
//! 2. When all new files are durable, the module `start` switches to them, with one record in the broker's file of Raft state
//!    (the meta log). Then it deletes the old files.
//!
//! If the broker crashes before it has switched to the new files, it deletes them at startup. Then it runs the compaction again.
//!
//! A replica does not compact while it copies its leader's log. The copy already has the leader's compacted files, and a local
//! compaction would write files with the same names. The names would collide because each contains the Raft index of the entry
//! with which the leader requested the compaction.

use super::{LogEvent, RaftGroup, Round};
use crate::disk::{DiskAction, FileName};
use crate::error::Fatal;
use crate::ids::{DiskId, Index};
use crate::log::{Archive, CompactCommand, Compaction, CompactionNeeds, CompactionStep, LogStart, Piece, Until};
use crate::mutant::Mutant;
use crate::output::Output;
use crate::raft::disk_queue::Owner;
use crate::random::keyed;
use crate::sorted::SortedMap;
use crate::time::Instant;
use bytes::Bytes;
use std::collections::VecDeque;

/// Appends of a compaction that are on their way to the disk, about 1 MiB together.
const APPENDS_MAX: usize = 16;

/// Where a compaction is.
#[derive(Debug)]
enum Place {
    /// Here, ready for its next step.
    Here(Box<Compaction>),
    /// Here, until a disk operation is complete.
    OnDisk(DiskId, Box<Compaction>),
    /// Beside the core, computing.
    Away,
    /// Ended early. The host deletes its files.
    Removing(DiskId),
    /// Ended.
    Over,
}

/// A compaction in progress.
#[derive(Debug)]
struct Job {
    number: u64,
    place: Place,
    /// Files that it reads. They stay until it ends.
    sources: Vec<FileName>,
    /// Appends that are not durable.
    appends: SortedMap<DiskId, FileName>,
    /// A step that reads or deletes a file of the pass before, and waits for the appends to it.
    held: Option<CompactionStep>,
    /// The operation that it has completed or still performs: when it began, and its size.
    since: Instant,
    bytes: u64,
    /// When its next step may begin.
    next_at: Option<Instant>,
    is_abandoned: bool,
}

/// A new archive, durable but not recorded.
#[derive(Debug)]
pub(super) struct Compacted {
    pub until: Index,
    pub archive: Archive,
}

/// The compactions of one group.
#[derive(Debug, Default)]
pub(super) struct Compacting {
    /// Compact entries that the replica has not handled yet.
    commands: VecDeque<(Index, CompactCommand)>,
    job: Option<Box<Job>>,
    result: Option<Box<Compacted>>,
    numbers: u64,
}

impl Compacting {
    pub(super) fn new(commands: VecDeque<(Index, CompactCommand)>, since: u64) -> Compacting {
        // A compaction of an earlier replica on this broker may still come back from the host, so the numbers differ.
        Compacting { commands, numbers: since << 32, ..Compacting::default() }
    }

    pub(super) fn appended(&mut self, index: Index, payload: &[u8]) {
        let command = CompactCommand::parse(payload).expect("it was parsed where it came in");
        self.commands.push_back((index, command));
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

    /// The new archive that is ready to be recorded.
    pub(super) fn take_result(&mut self) -> Option<Compacted> {
        let result = *self.result.take()?;
        self.commands.pop_front();
        Some(result)
    }

    /// Whether the group needs a visit though nothing happened: it waits for its turn.
    pub(super) fn is_due(&self) -> bool {
        self.job.is_none() && !self.commands.is_empty()
    }
}

impl RaftGroup {
    /// Whether a Compact entry in the log is not handled yet.
    #[must_use]
    pub fn is_compacting(&self) -> bool {
        self.compacting.job.is_some() || !self.compacting.commands.is_empty() || !self.is_start_settled()
    }

    /// Continues the compaction until it has to wait.
    pub(super) fn go_on_compacting(&mut self, round: &mut Round<'_>) {
        if self.copies.is_installing() {
            return;
        }
        if self.compacting.job.is_none() {
            self.begin_compacting(round);
        }
        while self.compaction_step(round) {}
    }

    /// Begins with the next Compact entry that is committed and durable here.
    fn begin_compacting(&mut self, round: &mut Round<'_>) {
        let last = self.shown_commit.min(self.spare());
        // A log start that is being recorded may move the live part. A read of files from before the last compaction may be open.
        let is_settled = self.is_start_settled() && !self.pipeline.has_removals();
        if self.compacting.result.is_some() || !is_settled || self.copies.is_copying() {
            return;
        }
        while let Some((index, mut command)) = self.compacting.commands.front().copied().filter(|(index, _)| *index <= last) {
            if command.until == Until::Nothing {
                self.compacting.commands.pop_front();
                continue;
            }
            // Planning takes time and memory, so only the group that has its turn does it.
            if !round.cleaner.begin(self.id, round.now.monotonic) {
                return;
            }
            if round.config.mutant.is(Mutant::TombstonesByOwnClock) {
                command.now_ms = round.now.wall.0;
            }
            let needs = CompactionNeeds {
                number: self.compacting.numbers + 1,
                table_bytes_max: round.cleaner.limits.table_bytes_max,
                salt: keyed(round.config.seed, &[self.id.0, index.0, round.now.monotonic.0]),
                mutant: round.config.mutant,
            };
            let Some(compaction) = self.log().plan_compaction(index, command, needs) else {
                self.compacting.commands.pop_front();
                round.cleaner.end(self.id);
                continue;
            };
            self.compacting.numbers += 1;
            self.compacting.job = Some(Box::new(Job {
                number: needs.number,
                sources: compaction.reads(),
                held: None,
                appends: SortedMap::new(),
                place: Place::Here(Box::new(compaction)),
                since: round.now.monotonic,
                bytes: 0,
                next_at: None,
                is_abandoned: false,
            }));
            return;
        }
    }

    /// Performs the next step. False if the compaction has to wait, or there is none.
    fn compaction_step(&mut self, round: &mut Round<'_>) -> bool {
        let now = round.now.monotonic;
        let Some(job) = &mut self.compacting.job else { return false };
        let compaction = match &mut job.place {
            Place::Here(compaction) => compaction,
            Place::Over => return self.end_compacting(round),
            Place::OnDisk(..) | Place::Away | Place::Removing(_) => return false,
        };
        job.is_abandoned |= round.cleaner.is_out_of_room(now, round.config.mutant);
        let is_last = job.is_abandoned || compaction.is_over();
        if job.appends.len() >= if is_last { 1 } else { APPENDS_MAX } {
            return false;
        }
        if job.is_abandoned {
            let mut files = compaction.made();
            if let Some(CompactionStep::Remove(earlier)) = job.held.take() {
                files.extend(earlier);
            }
            if files.is_empty() {
                return self.end_compacting(round);
            }
            job.place = Place::Removing(round.disk.issue(Owner::Copy(self.id), DiskAction::Remove { files }, round.out));
            return false;
        }
        let next_at = *job.next_at.get_or_insert_with(|| round.cleaner.next_at(job.since, now, job.bytes));
        if now < next_at {
            round.cleaner.wake(next_at);
            return false;
        }
        (job.since, job.bytes, job.next_at) = (now, 0, None);
        let step = job.held.take().unwrap_or_else(|| compaction.poll());
        let is_used = |open: &FileName| {
            matches!(&step, CompactionStep::Read { file, .. } if file == open)
                || matches!(&step, CompactionStep::Remove(files) if files.contains(open))
        };
        if job.appends.values().any(is_used) && !round.config.mutant.is(Mutant::PassReadsEarly) {
            job.held = Some(step);
            return false;
        }
        let action = match step {
            CompactionStep::Read { file, position, length } => {
                job.bytes = u64::from(length);
                DiskAction::Read { file, position, length, is_cold: false }
            }
            CompactionStep::Append(piece) => {
                job.bytes = piece.data.iter().map(|data| data.len() as u64).sum();
                let Piece { file, position, data, .. } = piece;
                let action = DiskAction::Append { file, position, data, is_awaited: false, is_cold: false };
                job.appends.insert(round.disk.issue(Owner::Copy(self.id), action, round.out), file);
                return true;
            }
            CompactionStep::Remove(files) => DiskAction::Remove { files },
            CompactionStep::Work => {
                if let Place::Here(compaction) = core::mem::replace(&mut job.place, Place::Away) {
                    round.out.push(Output::Compact(compaction));
                }
                return false;
            }
            CompactionStep::Done(files) => {
                let archive = Archive { files, is_hidden: false };
                let compacted = Compacted { until: compaction.until(), archive };
                let (bytes_before, bytes_after) = (compaction.bytes(), compacted.archive.bytes());
                self.events.push(LogEvent::Compacted { bytes_before, bytes_after });
                if round.config.mutant.is(Mutant::CompactedSegmentsGoEarly) {
                    self.pipeline.remove(job.sources.clone(), round.disk);
                }
                self.compacting.result = Some(Box::new(compacted));
                return self.end_compacting(round);
            }
            CompactionStep::Nothing => {
                self.compacting.commands.pop_front();
                return self.end_compacting(round);
            }
            CompactionStep::Damaged(what) => {
                round.out.push(Output::Halt(Fatal::Corrupt(what)));
                return self.end_compacting(round);
            }
        };
        let id = round.disk.issue(Owner::Copy(self.id), action, round.out);
        if let Place::Here(compaction) = core::mem::replace(&mut job.place, Place::Away) {
            job.place = Place::OnDisk(id, compaction);
        }
        false
    }

    fn end_compacting(&mut self, round: &mut Round<'_>) -> bool {
        self.compacting.job = None;
        round.cleaner.end(self.id);
        false
    }

    /// Ends the compaction, because a copy is about to replace the log. Returns whether none is left.
    pub(super) fn stop_compacting(&mut self, round: &mut Round<'_>) -> bool {
        if let Some(job) = &mut self.compacting.job {
            job.is_abandoned = true;
            while self.compaction_step(round) {}
        }
        self.compacting.job.is_none()
    }

    /// A copy replaces the log. Returns the files of archives that no longer become part of it.
    pub(super) fn forget_compactions(&mut self, commands: VecDeque<(Index, CompactCommand)>) -> Vec<FileName> {
        let result = self.compacting.result.take().map(|compacted| compacted.archive);
        self.compacting.commands = commands;
        result.into_iter().flat_map(|archive| Archive::names(&archive.files, self.id)).collect()
    }

    /// The start of the live part after a compaction. `None` if retention has deleted the records meanwhile.
    pub(super) fn start_after(&self, compacted: &Compacted, start: &LogStart) -> Option<LogStart> {
        let live = self.log().start_at(compacted.until).filter(|live| live.index > start.index)?;
        Some(LogStart { offset: start.offset, ..live })
    }

    /// A disk operation of the compaction is complete. `read` has the bytes of a read.
    pub(super) fn compaction_op_done(&mut self, id: DiskId, read: Option<Bytes>) {
        let Some(job) = &mut self.compacting.job else { return };
        if job.appends.remove(&id).is_some() {
            return;
        }
        job.place = match core::mem::replace(&mut job.place, Place::Away) {
            Place::OnDisk(awaited, mut compaction) if awaited == id => {
                if let Some(data) = read {
                    compaction.read_done(data);
                }
                Place::Here(compaction)
            }
            Place::Removing(awaited) if awaited == id => Place::Over,
            place @ (Place::Here(_) | Place::OnDisk(..) | Place::Away | Place::Removing(_) | Place::Over) => place,
        };
    }

    /// The host has computed a step.
    pub(crate) fn computed(&mut self, compaction: Box<Compaction>) {
        if let Some(job) = self.compacting.job.as_mut().filter(|job| job.number == compaction.number()) {
            job.place = Place::Here(compaction);
        }
    }
}
