//! Keeps old records out of the page cache while a broker copies them to a new replica, for example in a partition reassignment.
//!
//! When a replica moves, brokers read and write gigabytes of old records that they will not need again soon. In the page cache,
//! these records would displace the recent records of other partitions, and producers would wait for free pages. So the broker
//! advises the kernel not to cache them. A system that does not support this advice caches them as usual.

pub use crate::platform::{drop_pages, read_uncached as read};

/// A file leaves the cache once in so many bytes: the call delays the file's next fsync.
pub const STEP_BYTES: u64 = 32 * 1024 * 1024;

/// Whether an append is the one of its step.
pub fn is_due(position: u64, length: u64) -> bool {
    position / STEP_BYTES != (position + length) / STEP_BYTES
}
