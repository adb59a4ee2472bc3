//! [`Host`]: the I/O that a journal asks for.

use crate::Header;
use bytes::Bytes;
use ottla_base::disk::{DiskOp, FileName};
use ottla_base::ids::{DiskId, LogId};
use std::ops::Range;

/// The files of one data folder. After a failure, a host completes no frame and no chore.
pub trait Host {
    /// Performs and reports an operation as if there were no journal.
    fn perform(&mut self, operation: DiskOp);
    /// Whether an append to this log that went to [`Host::perform`] is not in the page cache yet.
    fn is_behind(&self, log_id: LogId) -> bool;
    /// Whether this segment waits for an fsync that has not begun, and would also cover a further append.
    fn will_sync(&self, _file: FileName) -> bool {
        false
    }
    /// Whether so few files wait for an fsync that a further one would get its own soon.
    fn has_spare_fsyncs(&self) -> bool {
        true
    }
    /// Appends to a segment in the page cache, at once and without an fsync. False if the volume is full. The host then frees
    /// the space that it has kept for the tails, and the journal writes them before any other append can take it.
    fn write(&mut self, file: FileName, position: u64, data: &[Bytes]) -> bool;
    /// Reports an append as written.
    fn report_written(&mut self, id: DiskId);
    /// Counts an append for which the journal has no space.
    fn count_overflow(&mut self) {}
    /// Begins a chore. Only one runs at a time.
    fn begin(&mut self, chore: Chore);
}

/// Slow work. The host calls [`crate::Journal::chore_done`] when it is durable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Chore {
    /// Creates both files, each with its header and then blank. A crash leaves both or none.
    Create([Header; 2]),
    /// Fsyncs segments.
    Sync {
        /// The segments.
        files: Vec<FileName>,
        /// About so many of their bytes are not durable.
        bytes: usize,
    },
    /// Makes a file longer.
    Grow {
        /// 0 or 1.
        file: usize,
        /// The bytes to write as blank.
        range: Range<usize>,
    },
    /// Writes a new header, which empties its file.
    Trim(Header),
    /// Deletes both files. A crash leaves both or none.
    Delete,
}
