//! Types with which the simulated disk reports its operations to the simulator: how an operation changed a file or folder, and
//! when the operation reaches the page cache or the disk.

use ottla_core::disk::FileName;
use ottla_core::ids::{DiskId, LogId};

/// A change of a file or folder, for the checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskChange {
    /// Bytes from `position` to `end` are readable.
    Appended {
        /// The file.
        file: FileName,
        /// Its length after.
        end: u64,
    },
    /// Bytes up to `end` are durable.
    Synced {
        /// The file.
        file: FileName,
        /// The durable length.
        end: u64,
    },
    /// A repair has written other bytes than the file had before its damage, or has moved its end.
    Rewritten {
        /// The file. It may be gone.
        file: FileName,
    },
    /// The file was truncated.
    Cut {
        /// The file.
        file: FileName,
        /// Its length after.
        end: u64,
    },
    /// The file was deleted.
    Removed {
        /// The file.
        file: FileName,
    },
    /// A file got another name and replaced the one that had it.
    Renamed {
        /// Its name before.
        from: FileName,
        /// Its name.
        to: FileName,
    },
    /// The folder of a log was created.
    LogMade {
        /// The log.
        log_id: LogId,
    },
    /// The folder of a log was deleted with all its files.
    LogRemoved {
        /// The log.
        log_id: LogId,
    },
}

/// The next stage of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskEvent {
    /// Its time.
    pub at: u64,
    /// The operation.
    pub id: DiskId,
    /// Whether this stage reaches the page cache. Otherwise it reaches the disk, or is the only stage.
    pub is_written: bool,
}
