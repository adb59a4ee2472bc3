//! Describes disk I/O as plain data: the broker's files, the operations that the broker requests, and their completions.
//!
//! This module does no I/O and knows no paths. The *host* (the server or simulator) maps a [`FileName`] to a path in its data
//! folder and keeps these promises:
//! - It performs appends to one file in the order in which the core issued them. All other operations may run in any order and in
//!   parallel. So the core waits for a completion before it issues an operation that must come later.
//! - A [`DiskAction::Append`] completes twice. `Written` means that the bytes are in the page cache: they are readable and
//!   survive `kill -9`. `Durable` means that they are fsynced, with the directory entry if the file is new. All other operations
//!   complete once, with `Durable` or `Read`.
//! - A host may make an append to a segment durable in a journal, which it replays before a start (`core/journal`). It may then
//!   leave out `Written` if a client waits for `Durable`, and complete the append before an earlier one.
//! - An append is at the end of the file: `position` equals its length. The host may assert that. It may also keep zeros
//!   beyond the end of a log's newest segment. It removes them durably before it reports an append to the next one as durable.
//! - Before a broker starts, the host fsyncs all files and folders, so that no record is lost after recovery has deleted files
//!   because of it. Where recovery asks for it, the host reads from the disk itself, because an fsync also succeeds on bytes that
//!   an earlier fsync failed to write.
//! - If the volume is full, an append or a new folder waits in a [`Backlog`] until there is room. The host removes what it has
//!   written of it. A [`RoomWatch`] tells the broker how much space is left, so that the broker stops to append before that.
//! - The host reports a failed operation once and performs no further ones. The core then stops. The broker never retries an
//!   fsync: after a failure, the next one may succeed without writing the bytes.
//! - If a data folder other than the first one fails, the host first reports its logs with [`FolderNews::Offline`]. Then it
//!   completes each of their open and later operations, usually with `Abandoned`. It still performs `RemoveLog`.

mod backlog;
mod folders;
mod names;
mod read_bytes;
mod room;

pub use backlog::Backlog;
pub use folders::{Folder, FolderNews, FolderOrder, FolderRules, Volume};
pub use read_bytes::ReadBytes;
pub use room::{RoomReport, RoomWatch, Space};

use crate::ids::{DiskId, Index, LogId, Offset};
use bytes::Bytes;

/// A file of a broker's data folder.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum FileName {
    /// A file of the meta log, by number. It has terms, votes, members and open truncations of all logs. Path `meta/<number, 10
    /// digits>.meta`.
    Meta(u32),
    /// A segment: Kafka v2 batches, one after the other. Path `<label>.<log>/<base offset, 20 digits>.<base index, 16 hex
    /// digits>.log`.
    Segment {
        /// The log that this is part of.
        log_id: LogId,
        /// Offset of the first record, or of the next one if the segment has none.
        base_offset: Offset,
        /// Raft index of the first batch; batch k of the file has index `base_index + k`.
        base_index: Index,
    },
    /// Producer state of a log as of the entry `index`. Path `<label>.<log>/<index, 16 hex digits>.producers`. In the
    /// controller's log the file has the cluster's state, and the name ends with `.state`.
    Producers {
        /// The log.
        log_id: LogId,
        /// The last entry that the state includes.
        index: Index,
    },
    /// The index of a complete segment or an archived file. Startup reads it instead of the file. Path like that of the segment,
    /// with `.idx` for `.log`. The index of a segment up to a recovery point has that entry in place of the base index.
    Index {
        /// The log.
        log_id: LogId,
        /// The segment's base offset.
        base_offset: Offset,
        /// The segment's base index.
        base_index: Index,
    },
    /// A file of a log's archive: Kafka v2 batches, one after the other, with gaps in their offsets. Path `<label>.<log>/<base
    /// offset, 20 digits>.<index of the Compact entry, 16 hex digits>.archive.log`, or with `.<pass>.draft` at the end.
    Archive {
        /// The log.
        log_id: LogId,
        /// Offset of the first record.
        base_offset: Offset,
        /// The Compact entry that made the file.
        made_by: Index,
        /// 0, or the number of an earlier pass of a compaction that is not complete. 255 for a copy from another broker.
        pass: u8,
    },
    /// A segment that is being copied from another broker and does not belong to the log yet. Path like that of the segment, with
    /// `.copy` for `.log`.
    Copy {
        /// The log that the segment will belong to.
        log_id: LogId,
        /// The segment's base offset.
        base_offset: Offset,
        /// The segment's base index.
        base_index: Index,
    },
}

impl FileName {
    /// The offset and the index in the name of a segment or an archived file.
    #[doc(hidden)]
    pub fn numbers(self) -> Option<(Offset, Index)> {
        match self {
            FileName::Segment { base_offset, base_index, .. }
            | FileName::Copy { base_offset, base_index, .. }
            | FileName::Archive { base_offset, made_by: base_index, .. } => Some((base_offset, base_index)),
            FileName::Meta(_) | FileName::Producers { .. } | FileName::Index { .. } => None,
        }
    }

    /// The log whose folder has it.
    #[must_use]
    pub fn log_id(self) -> Option<LogId> {
        match self {
            FileName::Meta(_) => None,
            FileName::Segment { log_id, .. }
            | FileName::Producers { log_id, .. }
            | FileName::Index { log_id, .. }
            | FileName::Archive { log_id, .. }
            | FileName::Copy { log_id, .. } => Some(log_id),
        }
    }
}

/// An operation for the disk.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DiskOp {
    /// Identifies the operation in its completions.
    pub id: DiskId,
    /// The work to do.
    pub action: DiskAction,
}

/// The work to do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DiskAction {
    /// Creates the folder of a log. Durable, with the entry in its parent folder. Does nothing if the folder exists.
    CreateLog {
        /// The log.
        log_id: LogId,
        /// First part of the folder's name, for people only, such as `orders-0`. Letters, digits, `.`, `_`, `-`.
        label: String,
    },
    /// Deletes a log's folder with all files. Does nothing if there is none.
    RemoveLog {
        /// The log.
        log_id: LogId,
    },
    /// Writes `data` at the end of `file`. Creates the file if `position` is 0.
    Append {
        /// The file.
        file: FileName,
        /// Length of the file before the append.
        position: u64,
        /// The bytes. The host should write them with one vectored write.
        data: Vec<Bytes>,
        /// Whether a client waits until the bytes are durable. If not, the host may delay the fsync by a few milliseconds to
        /// share it with others.
        is_awaited: bool,
        /// Whether the bytes are a copy of old records, which no consumer is about to read. Once they are durable, the host may
        /// drop the file from the page cache, so that a move does not displace the recent records of other partitions.
        is_cold: bool,
    },
    /// Reads exactly `length` bytes at `position`. Fewer bytes are a failure.
    Read {
        /// The file.
        file: FileName,
        /// Bytes from the start of the file.
        position: u64,
        /// Number of bytes.
        length: u32,
        /// Whether the bytes are for a replica that catches up. The host need not add them to the page cache.
        is_cold: bool,
    },
    /// Reads `length` bytes at `position` from the disk itself, to look for damage. Returns zeros for bytes that are missing, and
    /// any wrong bytes for those that are unreadable.
    Inspect {
        /// The file.
        file: FileName,
        /// Bytes from the start of the file.
        position: u64,
        /// Number of bytes.
        length: u32,
    },
    /// Writes over damaged bytes. Durable. Makes the file longer if it has lost its end, and creates it if it is missing.
    Overwrite {
        /// The file.
        file: FileName,
        /// Bytes from the start of the file.
        position: u64,
        /// The right bytes.
        data: Bytes,
    },
    /// Truncates `file` to `length` bytes. Durable.
    Truncate {
        /// The file.
        file: FileName,
        /// Bytes to keep.
        length: u64,
    },
    /// Deletes files. Durable. Ignores missing files.
    Remove {
        /// The files.
        files: Vec<FileName>,
    },
    /// Renames files of one log. Replaces a file that has the new name. Durable. Ignores missing files.
    Rename {
        /// Present and future names.
        files: Vec<(FileName, FileName)>,
    },
}

impl DiskAction {
    /// The most bytes that the work adds to a file.
    #[must_use]
    pub fn appended_bytes(&self) -> u64 {
        if let DiskAction::Overwrite { data, .. } = self {
            return data.len() as u64;
        }
        let DiskAction::Append { data, .. } = self else { return 0 };
        data.iter().map(|part| part.len() as u64).sum()
    }

    /// The log that the work belongs to. `None` for the meta log.
    #[must_use]
    pub fn log_id(&self) -> Option<LogId> {
        match self {
            DiskAction::CreateLog { log_id, .. } | DiskAction::RemoveLog { log_id } => Some(*log_id),
            DiskAction::Append { file, .. } | DiskAction::Read { file, .. } | DiskAction::Truncate { file, .. } => file.log_id(),
            DiskAction::Inspect { file, .. } | DiskAction::Overwrite { file, .. } => file.log_id(),
            DiskAction::Remove { files } => files.first()?.log_id(),
            DiskAction::Rename { files } => files.first()?.0.log_id(),
        }
    }
}

/// A completion of an operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DiskDone {
    /// The operation.
    pub id: DiskId,
    /// What has been reached.
    pub stage: DiskStage,
}

/// A stage of an operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DiskStage {
    /// An append is in the page cache.
    Written,
    /// The operation survives a power cut.
    Durable,
    /// The bytes of a read.
    Read(ReadBytes),
    /// The operation failed, described in one sentence. The broker stops.
    Failed(String),
    /// The log is offline or removed. The host may have performed any part of the operation.
    Abandoned,
}

/// The files that the host finds at startup, with their lengths. `files` has every file of the data folder. A log folder without
/// files appears only in [`Inventory::logs`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Inventory {
    /// Logs that have a folder, ascending.
    pub logs: Vec<LogId>,
    /// Files and lengths, ascending by name.
    pub files: Vec<(FileName, u64)>,
    /// Logs whose data folder has failed. `logs` lists them too, but `files` has none of their files.
    pub offline: Vec<LogId>,
    /// Logs whose data folder the operator has given up. `logs` lists them too. `CreateLog` gives them an empty folder.
    pub lost: Vec<LogId>,
}
