//! [`Rules`]: the sizes and times that bound a journal.

use crate::BLOCK;
use ottla_base::mutant::Mutant;

/// The limits of one journal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Rules {
    /// Each of the two files begins with this size, a multiple of [`BLOCK`].
    pub file_bytes_min: usize,
    /// A file that fills up grows to this size, a multiple of [`BLOCK`].
    pub file_bytes_max: usize,
    /// Bytes of entries that may wait for the journal's next writes. Further appends go to their segments alone.
    pub queued_bytes_max: usize,
    /// An append of this size gets its own fsync, which costs less than writing it twice.
    pub large_bytes: usize,
    /// Appends skip the journal after so many in a row went to at most two partitions. With `u32::MAX`, they never do.
    pub calm_appends: u32,
    /// Small appends wait in memory for their segment only if the journal has taken so many appends within `tail_us_max`.
    pub busy_appends: u32,
    /// A segment gets the waiting appends when they have this size. An append of an eighth of it does not wait.
    pub piece_bytes: usize,
    /// About the longest time for which an append waits for its segment.
    pub tail_us_max: u64,
    /// A checkpoint begins at the latest when the oldest entry has this age.
    pub checkpoint_us: u64,
    /// The deliberate bug.
    pub mutant: Mutant,
}

impl Rules {
    /// The smallest value for [`Rules::with_size`].
    pub const BYTES_MIN: usize = 16 * BLOCK;
    /// The largest one. A start reads the whole journal into memory.
    pub const BYTES_MAX: usize = 1 << 30;

    /// The rules of a real broker, whose two files together have at most `bytes`.
    #[must_use]
    pub fn with_size(bytes: usize) -> Rules {
        let file_bytes_max = bytes.clamp(Rules::BYTES_MIN, Rules::BYTES_MAX) / 2 / BLOCK * BLOCK;
        Rules {
            file_bytes_min: file_bytes_max.min(2 << 20),
            file_bytes_max,
            queued_bytes_max: 32 << 20,
            large_bytes: 128 << 10,
            calm_appends: 32,
            busy_appends: 5_000,
            piece_bytes: 32 << 10,
            tail_us_max: 1_000_000,
            checkpoint_us: 15_000_000,
            mutant: Mutant::None,
        }
    }

    /// Whether an append gets its own fsync although it is below `large_bytes`. While many bytes wait for the journal, the disk's
    /// bandwidth counts for more than its fsyncs.
    pub(crate) fn is_large_behind(&self, queued_bytes: usize, length: usize) -> bool {
        queued_bytes / 8 >= self.large_bytes && length >= self.large_bytes / 8 * 3
    }

    /// Whether an append joins an fsync that its segment gets anyway. A smaller one costs less in a tail.
    pub(crate) fn may_join_fsync(&self, length: usize) -> bool {
        length >= self.piece_bytes / 8
    }

    /// The most bytes that wait in memory for their segments, beside a journal file of this size.
    #[must_use]
    pub fn tail_bytes_max(file_bytes: usize) -> usize {
        file_bytes / 8
    }
}
