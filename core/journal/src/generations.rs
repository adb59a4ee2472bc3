//! [`Generations`]: the two files of a journal. One takes frames, while a checkpoint makes the other one unnecessary.
//!
//! A checkpoint has these steps, each after the one before is complete:
//! 1. The *active* generation becomes the *closed* one, and new entries go to the other file.
//! 2. All tails are written, and so are the last frames of the closed generation.
//! 3. Its segments are fsynced.
//! 4. Its file grows, if it was full and may grow.
//! 5. Its file is trimmed: the header gets the next generation but one.

use crate::frame::{Entry, Frame, padded};
use crate::sector::{BLOCK, FIRST_GENERATION, Header};
use crate::{Chore, Rules};
use ottla_base::disk::FileName;
use ottla_base::ids::LogId;
use ottla_base::log_map::LogMap;
use ottla_base::mutant::Mutant;
use ottla_base::sorted::SortedSet;
use std::collections::VecDeque;

/// A frame with so many bytes of entries takes no more. This bounds the host's buffer.
const FRAME_BYTES: usize = 2 << 20;
/// A full file grows by this factor. It does so only if the volume has that many times its new size to spare.
pub(crate) const GROWTH: usize = 8;

/// One filling of a file.
#[derive(Debug)]
struct Generation {
    header: Header,
    /// The end of its last frame.
    end: usize,
    /// The segments with an entry in it.
    files: SortedSet<FileName>,
    /// The last of them for each log. Most appends find theirs here, which is cheaper.
    newest: LogMap<FileName>,
}

impl Generation {
    fn new(header: Header) -> Generation {
        Generation { header, end: BLOCK, files: SortedSet::new(), newest: LogMap::default() }
    }
}

/// The next step for the file that is not active.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Step {
    Free,
    Sync,
    Grow,
    Trim,
}

/// The files, and the frames on their way to them.
#[derive(Debug)]
pub(crate) struct Generations {
    active: Generation,
    other: Generation,
    step: Step,
    queue: VecDeque<Frame>,
    queued_bytes: usize,
    /// The generation of the frame that the host is writing.
    writing: Option<u64>,
}

impl Generations {
    pub fn first_headers(rules: &Rules) -> [Header; 2] {
        [FIRST_GENERATION, FIRST_GENERATION + 1].map(|generation| Header { generation, bytes: rules.file_bytes_min })
    }

    pub fn new(headers: [Header; 2]) -> Generations {
        let [active, other] = headers.map(Generation::new);
        Generations { active, other, step: Step::Free, queue: VecDeque::new(), queued_bytes: 0, writing: None }
    }

    pub fn file_bytes(&self) -> usize {
        self.active.header.bytes
    }

    pub fn has_checkpoint(&self) -> bool {
        self.step != Step::Free
    }

    pub fn is_empty(&self) -> bool {
        self.step == Step::Free && self.active.files.is_empty()
    }

    /// Whether a replay would write to this file.
    pub fn has_file(&self, file: FileName) -> bool {
        self.active.files.contains(&file) || self.other.files.contains(&file)
    }

    /// Whether a replay would write to this log.
    pub fn has_log(&self, log_id: LogId) -> bool {
        self.active.newest.contains_key(&log_id) || self.other.newest.contains_key(&log_id)
    }

    pub fn queued_bytes(&self) -> usize {
        self.queued_bytes
    }

    fn open_frame(&self) -> Option<&Frame> {
        self.queue.back().filter(|frame| frame.generation == self.active.header.generation && frame.payload_bytes < FRAME_BYTES)
    }

    /// Whether the active file has space for an entry of this size.
    pub fn fits(&self, bytes: usize) -> bool {
        let (start, before) = self.open_frame().map_or((self.active.end, 0), |frame| (frame.position, frame.payload_bytes));
        start + padded(before + bytes) <= self.active.header.bytes
    }

    /// Queues an entry that fits.
    pub fn push(&mut self, log_id: LogId, entry: Entry, bytes: usize, is_awaited: bool) {
        if self.open_frame().is_none() {
            let (generation, position) = (self.active.header.generation, self.active.end);
            self.queue.push_back(Frame { generation, position, entries: Vec::new(), payload_bytes: 0, is_awaited });
        }
        if self.active.newest.insert(log_id, entry.file) != Some(entry.file) {
            self.active.files.insert(entry.file);
        }
        let frame = self.queue.back_mut().expect("there is an open frame");
        frame.entries.push(entry);
        frame.payload_bytes += bytes;
        frame.is_awaited |= is_awaited;
        self.queued_bytes += bytes;
        self.active.end = frame.position + frame.bytes();
        assert!(self.active.end <= self.active.header.bytes, "the caller has seen that the entry fits");
    }

    /// `None` if no frame waits.
    pub fn is_awaited(&self) -> Option<bool> {
        self.queue.front().map(|frame| frame.is_awaited || self.queue.len() > 1)
    }

    pub fn is_writing(&self) -> bool {
        self.writing.is_some() || !self.queue.is_empty()
    }

    pub fn next_frame(&mut self) -> Option<Frame> {
        let frame = self.queue.pop_front_if(|_| self.writing.is_none())?;
        self.queued_bytes -= frame.payload_bytes;
        self.writing = Some(frame.generation);
        Some(frame)
    }

    pub fn frame_done(&mut self) {
        self.writing = None;
    }

    /// Step 1. False if the last checkpoint is not complete, or if there are no entries.
    pub fn switch(&mut self) -> bool {
        let may_switch = self.step == Step::Free && !self.active.files.is_empty();
        if may_switch {
            std::mem::swap(&mut self.active, &mut self.other);
            self.step = Step::Sync;
        }
        may_switch
    }

    /// The next step of the checkpoint, once the tails are written.
    pub fn next_chore(&self, rules: &Rules, spare_bytes: u64) -> Option<Chore> {
        let Header { generation, bytes } = self.other.header;
        if self.writing == Some(generation) || self.queue.front().is_some_and(|frame| frame.generation == generation) {
            return None;
        }
        let grown = (bytes * GROWTH).min(rules.file_bytes_max);
        let may_grow = grown > bytes && 2 * self.other.end > bytes && spare_bytes >= (GROWTH * grown) as u64;
        match self.step {
            Step::Free => None,
            Step::Sync if !rules.mutant.is(Mutant::JournalTrimmedBeforeSync) => {
                let mut files: Vec<FileName> = self.other.files.iter().copied().collect();
                if rules.mutant.is(Mutant::CheckpointSkipsFirstSegment) {
                    files.remove(0);
                }
                Some(Chore::Sync { files, bytes: self.other.end })
            }
            Step::Grow if may_grow => Some(Chore::Grow { file: self.other.header.file(), range: bytes..grown }),
            Step::Sync | Step::Grow | Step::Trim => Some(Chore::Trim(Header { generation: generation + 2, bytes })),
        }
    }

    pub fn synced(&mut self) {
        self.step = Step::Grow;
    }

    /// `None` if the volume had no space.
    pub fn grown(&mut self, bytes: Option<usize>) {
        self.other.header.bytes = bytes.unwrap_or(self.other.header.bytes);
        self.step = Step::Trim;
    }

    pub fn trimmed(&mut self, header: Header) {
        (self.other, self.step) = (Generation::new(header), Step::Free);
    }
}
