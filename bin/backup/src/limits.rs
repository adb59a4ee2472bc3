//! The limits of `ottla backup` and `ottla adopt`.

/// Bytes of records that one Fetch request asks for. A thread holds about six times as much, or so many larger batches.
pub const FETCH_BYTES_MAX: i32 = 4 * 1024 * 1024;

/// Threads that copy partitions. The commands refuse a higher `--parallel`.
pub const THREADS_MAX: i64 = 64;

/// Bytes of the manifest of a backup: about 30 TB of records. The command refuses to write a larger one; back up fewer topics at once.
pub const MANIFEST_BYTES_MAX: u64 = 512 * 1024 * 1024;

/// Attempts of a backup to find one moment for all its partitions and groups. Then it fails, and the next run reuses its objects.
pub const CUT_ATTEMPTS_MAX: u32 = 12;

/// Keys of a compacted partition that `ottla adopt verify` watches at once for a missed tombstone, about 60 bytes each. It warns
/// of further ones, and still compares their records.
pub const WATCHED_KEYS_MAX: usize = 2_000_000;

/// Gaps of one partition in a backup. The last one reaches to the end of the partition.
pub const GAPS_MAX: usize = 100;
