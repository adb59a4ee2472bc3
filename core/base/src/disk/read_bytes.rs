//! [`ReadBytes`]: carries the bytes of a disk read to the log, and tells it which CRCs are already checked.

use bytes::Bytes;

/// The bytes of one read.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ReadBytes {
    data: Bytes,
    /// Each whole batch within so many bytes from the start has the right CRC.
    checked: usize,
}

impl From<Bytes> for ReadBytes {
    fn from(data: Bytes) -> ReadBytes {
        ReadBytes { data, checked: 0 }
    }
}

impl ReadBytes {
    /// Only the log's `CheckedBlock` may call this.
    #[doc(hidden)]
    pub fn with_checked(data: Bytes, checked: usize) -> ReadBytes {
        ReadBytes { data, checked }
    }

    /// The bytes.
    #[must_use]
    pub fn data(&self) -> &Bytes {
        &self.data
    }

    /// Whether the CRC of the batch that ends at `end` is known to be right.
    #[doc(hidden)]
    pub fn is_checked_until(&self, end: usize) -> bool {
        end <= self.checked
    }
}
