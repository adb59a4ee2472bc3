//! Keeps old records out of the page cache while a broker copies them to a new replica, for example in a partition reassignment.
//!
//! When a replica moves, brokers read and write gigabytes of old records that they will not need again soon. In the page cache,
//! these records would displace the recent records of other partitions, and producers would wait for free pages. So the broker
//! advises the kernel not to cache them. A system that does not support this advice caches them as usual.

use bytes::Bytes;
use std::fs::File;

/// A file leaves the cache once in so many bytes: the call delays the file's next fsync.
pub const STEP_BYTES: u64 = 32 * 1024 * 1024;

/// Whether an append is the one of its step.
pub fn is_due(position: u64, length: u64) -> bool {
    position / STEP_BYTES != (position + length) / STEP_BYTES
}

/// Reads exactly `length` bytes, and leaves the cache as it was. `None`: read as usual, which also reports errors.
#[cfg(target_os = "linux")]
pub fn read(file: &File, position: u64, length: u32) -> Option<Bytes> {
    use rustix::io::{ReadWriteFlags, preadv2};
    /// Since Linux 6.14.
    const RWF_DONTCACHE: ReadWriteFlags = ReadWriteFlags::from_bits_retain(0x80);
    let mut data = vec![0; usize::try_from(length).ok()?];
    let count = preadv2(file, &mut [std::io::IoSliceMut::new(&mut data)], position, RWF_DONTCACHE).ok()?;
    (count == data.len()).then(|| data.into())
}

/// Drops the durable pages of a file from the cache.
#[cfg(target_os = "linux")]
pub fn drop_pages(file: &File) {
    rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed).ok();
}

#[cfg(not(target_os = "linux"))]
pub fn read(_: &File, _: u64, _: u32) -> Option<Bytes> {
    None
}

#[cfg(not(target_os = "linux"))]
pub fn drop_pages(_: &File) {}
