//! [`JournalCounts`]: the metrics of all journals of the process.

use std::sync::atomic::AtomicU64;

/// Events since the start.
#[derive(Debug)]
pub struct JournalCounts {
    /// Appends that a journal has made durable.
    pub appends: AtomicU64,
    /// Appends that got their own fsync, because the journal was full.
    pub overflows: AtomicU64,
    /// Complete checkpoints.
    pub checkpoints: AtomicU64,
}

/// The sums over all data folders.
pub static JOURNAL_COUNTS: JournalCounts =
    JournalCounts { appends: AtomicU64::new(0), overflows: AtomicU64::new(0), checkpoints: AtomicU64::new(0) };
