//! Speed and error rates of a simulated disk.

/// Speed and error rates of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSettings {
    /// Microseconds until a write is in the page cache, lower bound.
    pub write_us_min: u64,
    /// Upper bound.
    pub write_us_max: u64,
    /// Microseconds of a sync, lower bound.
    pub sync_us_min: u64,
    /// Upper bound.
    pub sync_us_max: u64,
    /// Operations out of a million that stall.
    pub stall_ppm: u64,
    /// Longest stall.
    pub stall_us_max: u64,
    /// Fsyncs out of a million that fail.
    pub sync_failure_ppm: u64,
    /// Failed fsyncs out of a million after which the machine loses power.
    pub failure_cut_ppm: u64,
    /// Ranges out of a million, of those with a failed fsync, that a crash or a start evicts from the page cache.
    pub eviction_ppm: u64,
    /// Whether a crash may leave zeros beyond the end of a segment.
    pub preallocates: bool,
    /// The size of the journal, or 0 for none.
    pub journal_bytes: u64,
}

impl DiskSettings {
    /// A disk without faults.
    #[must_use]
    pub fn calm() -> DiskSettings {
        DiskSettings {
            write_us_min: 10,
            write_us_max: 50,
            sync_us_min: 100,
            sync_us_max: 800,
            stall_ppm: 0,
            stall_us_max: 0,
            sync_failure_ppm: 0,
            failure_cut_ppm: 0,
            eviction_ppm: 0,
            preallocates: false,
            journal_bytes: 0,
        }
    }
}
