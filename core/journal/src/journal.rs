//! [`Journal`]: decides for each disk operation of a data folder whether it takes the journal, goes to its file, or waits.
//!
//! Invariants:
//! - The journal has only bytes that belong in their segment. An operation that truncates, deletes, renames or overwrites a
//!   segment waits until checkpoints have trimmed all entries of that segment. So a replay can undo nothing.
//! - The first append to a segment skips the journal. So a replay creates no file.
//! - A tail is written before any operation that needs its bytes in the file.
//! - No append waits for space in the journal. It goes to its segment instead, with an fsync of its own.

use crate::frame::{Entry, Frame, encoded_length, length_of};
use crate::generations::{GROWTH, Generations};
use crate::tails::Tails;
use crate::traffic::Traffic;
use crate::{Chore, Host, Rules};
use bytes::Bytes;
use ottla_base::disk::{DiskAction, DiskOp, FileName};
use ottla_base::ids::LogId;
use ottla_base::mutant::Mutant;
use ottla_base::sorted::{SortedMap, SortedSet};

/// One call writes so many tails, so that requests do not wait for all of them.
const TAILS_AT_ONCE: usize = 16;
/// The time between two attempts to write a tail to a full volume.
const RETRY_US: u64 = 100_000;

/// The journal of one data folder. It has no files until many partitions get appends.
#[derive(Debug)]
pub struct Journal {
    rules: Rules,
    generations: Option<Generations>,
    chore: Option<Chore>,
    traffic: Traffic,
    tails: Tails,
    /// The logs whose tails are to be written now. A checkpoint waits for them.
    due_tails: Vec<LogId>,
    /// The waiting operations of each log, in their order.
    held: SortedMap<LogId, Vec<DiskOp>>,
    /// Deletions that wait. They hold up nothing else.
    removals: Vec<DiskOp>,
    /// Logs whose appends skip the journal.
    excluded: SortedSet<LogId>,
    spare_bytes: u64,
    /// Whether an append would have taken the journal, if it had files.
    is_wanted: bool,
    now_us: u64,
    period_end_us: u64,
    checkpoint_at_us: Option<u64>,
    /// When the waiting operations and tails get their next attempt.
    retry_at_us: Option<u64>,
    /// Whether the last attempt to write a tail found the volume full.
    is_stuck: bool,
}

impl Journal {
    /// A journal for a folder that has none. It passes all operations on until [`Journal::set_spare_bytes`].
    #[must_use]
    pub fn new(rules: Rules) -> Journal {
        Journal {
            rules,
            generations: None,
            chore: None,
            traffic: Traffic::default(),
            tails: Tails::default(),
            due_tails: Vec::new(),
            held: SortedMap::new(),
            removals: Vec::new(),
            excluded: SortedSet::new(),
            spare_bytes: 0,
            is_wanted: false,
            now_us: 0,
            period_end_us: 0,
            checkpoint_at_us: None,
            retry_at_us: None,
            is_stuck: false,
        }
    }

    /// Sets the free space beyond the volume's reserve. With little or none, the journal empties and deletes itself. So a host
    /// passes 0 while the format level allows no journal, and when the broker stops.
    pub fn set_spare_bytes(&mut self, spare_bytes: u64) {
        self.spare_bytes = spare_bytes;
    }

    fn is_closing(&self) -> bool {
        self.spare_bytes < 2 * self.rules.file_bytes_min as u64
    }

    /// Whether the folder has no journal, and no operation waits.
    #[must_use]
    pub fn is_gone(&self) -> bool {
        self.generations.is_none() && self.chore.is_none() && self.held.is_empty() && self.removals.is_empty()
    }

    /// Whether a tail waits for space on the volume.
    #[must_use]
    pub fn is_stuck(&self) -> bool {
        self.is_stuck
    }

    /// Whether a frame is not durable yet.
    #[must_use]
    pub fn is_writing(&self) -> bool {
        self.generations.as_ref().is_some_and(Generations::is_writing)
    }

    /// Whether a checkpoint is between two chores. If not, the end of a frame needs no [`Journal::attend`].
    #[must_use]
    pub fn is_between_chores(&self) -> bool {
        self.chore.is_none() && self.generations.as_ref().is_some_and(Generations::has_checkpoint)
    }

    /// Keeps a log out of the journal, because the host is about to move or delete it. True once the segments alone have all of it.
    pub fn exclude(&mut self, log_id: LogId) -> bool {
        self.excluded.insert(log_id);
        let has_entries = self.generations.as_ref().is_some_and(|generations| generations.has_log(log_id));
        if has_entries {
            self.hurry();
        }
        let is_removing = self.removals.iter().any(|removal| removal.action.log_id() == Some(log_id));
        !has_entries && !is_removing && !self.held.contains_key(&log_id)
    }

    /// Ends [`Journal::exclude`].
    pub fn include(&mut self, log_id: LogId) {
        self.excluded.remove(&log_id);
    }

    /// Takes an operation. After those of a round, the host calls [`Journal::attend`] and [`Journal::next_frame`].
    pub fn submit(&mut self, operation: DiskOp, host: &mut dyn Host) {
        let Some(log_id) = operation.action.log_id().filter(|log_id| *log_id != LogId::CONTROLLER) else {
            return host.perform(operation);
        };
        let is_removal = matches!(operation.action, DiskAction::Remove { .. });
        if !is_removal && let Some(held) = self.held.get_mut(&log_id) {
            return held.push(operation);
        }
        let Some(operation) = self.append(log_id, operation, host) else { return };
        if self.would_undo(&operation.action) {
            self.hurry();
        } else if !self.needs_tail(log_id, &operation.action) || self.write_tail(log_id, host) {
            return host.perform(operation);
        }
        if is_removal { &mut self.removals } else { self.held.entry(log_id).or_default() }.push(operation);
    }

    /// Gives the operation back, unless it is an append that takes the journal.
    fn append(&mut self, log_id: LogId, operation: DiskOp, host: &mut dyn Host) -> Option<DiskOp> {
        let DiskAction::Append { file: file @ FileName::Segment { .. }, position, ref data, is_awaited, is_cold: false } =
            operation.action
        else {
            return Some(operation);
        };
        let length = length_of(data);
        if !(1..self.rules.large_bytes).contains(&length) || !self.traffic.note(log_id, &self.rules) {
            return Some(operation);
        }
        self.is_wanted = true;
        let bytes = encoded_length(file, position, length);
        if self.is_better_alone(file, length, host) {
            if self.rules.mutant.is(Mutant::SingleWriteOvertakesTail) {
                host.perform(operation);
                return None;
            }
            return Some(operation);
        }
        if position == 0 || self.excluded.contains(&log_id) || host.is_behind(log_id) || !self.make_space(bytes, host) {
            return Some(operation);
        }
        // An answer to acks=1 promises that the records survive `kill -9`, so they can't wait in memory.
        if !(is_awaited && self.keep_in_tail(log_id, (file, position), data, host)) {
            if !self.write_tail(log_id, host) {
                return Some(operation);
            }
            if !host.write(file, position, data) {
                self.close_on_full_volume(host);
                return Some(operation);
            }
            host.report_written(operation.id);
        }
        let DiskOp { id, action: DiskAction::Append { data, .. } } = operation else { unreachable!("it has matched above") };
        let generations = self.generations.as_mut().expect("they have space");
        generations.push(log_id, Entry { id, file, position, data }, bytes, is_awaited);
        self.checkpoint_at_us.get_or_insert(self.now_us + self.rules.checkpoint_us);
        None
    }

    /// Whether an append should be written only once.
    fn is_better_alone(&self, file: FileName, length: usize, host: &dyn Host) -> bool {
        let queued_bytes = self.generations.as_ref().map_or(0, Generations::queued_bytes);
        self.rules.is_large_behind(queued_bytes, length) && host.has_spare_fsyncs()
            || self.rules.may_join_fsync(length) && host.will_sync(file)
    }

    /// Whether the journal can take an entry of this size, if need be in its other file.
    fn make_space(&mut self, bytes: usize, host: &mut dyn Host) -> bool {
        let Some(generations) = self.generations.as_ref().filter(|_| !self.is_closing()) else { return false };
        let fits = |journal: &Journal| journal.generations.as_ref().is_some_and(|generations| generations.fits(bytes));
        let has_space = generations.queued_bytes() + bytes <= self.rules.queued_bytes_max
            && (fits(self) || self.begin_checkpoint() && fits(self));
        if !has_space {
            host.count_overflow();
        }
        has_space
    }

    fn keep_in_tail(&mut self, log_id: LogId, place: (FileName, u64), data: &[Bytes], host: &mut dyn Host) -> bool {
        let (length, piece_bytes) = (length_of(data), self.rules.piece_bytes);
        let bytes_max = self.generations.as_ref().map_or(0, |generations| Rules::tail_bytes_max(generations.file_bytes()));
        let add = |tails: &mut Tails| tails.bytes() + length <= bytes_max && tails.add(log_id, place, data, piece_bytes);
        let may_wait = length < piece_bytes / 8 && !self.is_stuck && self.traffic.is_busy(&self.rules);
        may_wait && (add(&mut self.tails) || self.write_tail(log_id, host) && !self.is_closing() && add(&mut self.tails))
    }

    fn write_tail(&mut self, log_id: LogId, host: &mut dyn Host) -> bool {
        self.tails.write(log_id, host) || self.close_on_full_volume(host)
    }

    /// Gives the host's last space to the tails: one that stays holds up the checkpoint, and so the deletion of any topic with
    /// entries. Returns whether all are written.
    fn close_on_full_volume(&mut self, host: &mut dyn Host) -> bool {
        self.spare_bytes = 0;
        self.is_stuck = self.is_stuck || !self.tails.logs().into_iter().all(|log_id| self.tails.write(log_id, host));
        if self.is_stuck {
            self.retry_at_us.get_or_insert(self.now_us + RETRY_US);
        }
        !self.is_stuck
    }

    /// Whether a replay of the present entries would undo the operation.
    fn would_undo(&self, action: &DiskAction) -> bool {
        let (Some(generations), mutant) = (&self.generations, self.rules.mutant) else { return false };
        match action {
            DiskAction::Truncate { file, .. } => generations.has_file(*file) && !mutant.is(Mutant::ReplayUndoesTruncation),
            DiskAction::RemoveLog { log_id } => generations.has_log(*log_id) && !mutant.is(Mutant::ReplayRevivesDeletedLog),
            DiskAction::Overwrite { file, .. } => generations.has_file(*file),
            DiskAction::Remove { files } => files.iter().any(|file| generations.has_file(*file)),
            DiskAction::Rename { files } => {
                files.iter().any(|(from, to)| generations.has_file(*from) || generations.has_file(*to))
            }
            DiskAction::CreateLog { .. } | DiskAction::Append { .. } | DiskAction::Read { .. } | DiskAction::Inspect { .. } => {
                false
            }
        }
    }

    fn needs_tail(&self, log_id: LogId, action: &DiskAction) -> bool {
        match action {
            DiskAction::Read { file, position, length, .. } | DiskAction::Inspect { file, position, length } => {
                self.tails.lacks(log_id, *file, position + u64::from(*length)) && !self.rules.mutant.is(Mutant::ReadOvertakesTail)
            }
            DiskAction::Append { file, .. } => matches!(file, FileName::Segment { .. }),
            DiskAction::Truncate { .. } | DiskAction::RemoveLog { .. } => true,
            DiskAction::CreateLog { .. }
            | DiskAction::Overwrite { .. }
            | DiskAction::Remove { .. }
            | DiskAction::Rename { .. } => false,
        }
    }

    /// Asks for a checkpoint, if the active generation has entries.
    fn hurry(&mut self) {
        self.checkpoint_at_us = self.checkpoint_at_us.map(|_| 0);
    }

    fn begin_checkpoint(&mut self) -> bool {
        let has_begun = self.generations.as_mut().is_some_and(Generations::switch);
        if has_begun {
            self.checkpoint_at_us = None;
            if !self.rules.mutant.is(Mutant::CheckpointSkipsTails) {
                self.due_tails = self.tails.logs();
            }
        }
        has_begun
    }

    /// Does what is due. The host calls it after each round, frame and chore, and at the returned time.
    pub fn attend(&mut self, now_us: u64, host: &mut dyn Host) -> Option<u64> {
        self.now_us = now_us;
        if self.retry_at_us.take_if(|at| *at <= now_us).is_some() {
            self.is_stuck = false;
            let waiting =
                std::mem::take(&mut self.removals).into_iter().chain(std::mem::take(&mut self.held).into_values().flatten());
            waiting.for_each(|operation| self.submit(operation, host));
        }
        if self.checkpoint_at_us.is_some_and(|at| at <= now_us || self.is_closing()) {
            self.begin_checkpoint();
        }
        self.write_due_tails(host);
        if self.chore.is_none() && self.due_tails.is_empty() {
            self.chore = self.next_chore();
            self.chore.iter().for_each(|chore| host.begin(chore.clone()));
        }
        if now_us >= self.period_end_us && self.due_tails.is_empty() {
            self.period_end_us = now_us + self.rules.tail_us_max;
            self.traffic.end_period();
            self.due_tails = self.tails.logs();
        }
        if !self.due_tails.is_empty() && !self.is_stuck {
            return Some(now_us);
        }
        let period_end = (self.tails.bytes() > 0).then_some(self.period_end_us);
        [self.retry_at_us, self.checkpoint_at_us, period_end].into_iter().flatten().filter(|at| *at > now_us).min()
    }

    fn write_due_tails(&mut self, host: &mut dyn Host) {
        // On a volume that fills up, the tails must get the last space.
        if self.is_closing() && !self.is_stuck && self.tails.bytes() > 0 {
            self.due_tails = self.tails.logs();
        }
        for _ in 0..if self.is_closing() { self.due_tails.len() } else { TAILS_AT_ONCE } {
            match self.due_tails.last().copied() {
                Some(log_id) if !self.is_stuck && self.write_tail(log_id, host) => self.due_tails.pop(),
                Some(_) | None => return,
            };
        }
    }

    fn next_chore(&mut self) -> Option<Chore> {
        let is_closing = self.is_closing();
        if self.generations.take_if(|generations| is_closing && generations.is_empty()).is_some() {
            return Some(Chore::Delete);
        }
        let may_create = std::mem::take(&mut self.is_wanted) && self.spare_bytes >= (GROWTH * self.rules.file_bytes_min) as u64;
        // Growth can take a second, and a log that is held serves nobody meanwhile.
        let growth_bytes = if self.held.is_empty() { self.spare_bytes } else { 0 };
        match &self.generations {
            Some(generations) => generations.next_chore(&self.rules, growth_bytes),
            None => may_create.then(|| Chore::Create(Generations::first_headers(&self.rules))),
        }
    }

    /// The chore is complete.
    pub fn chore_done(&mut self) {
        match (self.chore.take(), &mut self.generations) {
            (Some(Chore::Create(headers)), _) => self.generations = Some(Generations::new(headers)),
            (Some(Chore::Sync { .. }), Some(generations)) => generations.synced(),
            (Some(Chore::Grow { range, .. }), Some(generations)) => generations.grown(Some(range.end)),
            (Some(Chore::Trim(header)), Some(generations)) => {
                generations.trimmed(header);
                self.retry_at_us = Some(0);
            }
            (Some(Chore::Delete), _) => {}
            (chore, _) => unreachable!("{chore:?} was not running"),
        }
    }

    /// The volume had no space to create or grow a file, and the host has undone the attempt.
    pub fn chore_refused(&mut self) {
        (self.chore, self.spare_bytes) = (None, 0);
        self.generations.iter_mut().for_each(|generations| generations.grown(None));
    }

    /// Whether a client waits for the next frame. If none does, the host may let it grow for a moment. `None` if there is no frame.
    #[must_use]
    pub fn is_awaited(&self) -> Option<bool> {
        self.generations.as_ref()?.is_awaited()
    }

    /// The next frame to write and fsync. `None` until [`Journal::frame_done`].
    pub fn next_frame(&mut self) -> Option<Frame> {
        self.generations.as_mut()?.next_frame()
    }

    /// The frame is durable.
    pub fn frame_done(&mut self) {
        self.generations.iter_mut().for_each(Generations::frame_done);
    }
}
