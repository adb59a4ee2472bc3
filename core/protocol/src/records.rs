//! [`Records`]: the records field of a message. On the wire it is one byte string. In memory it may consist of several slices.
//!
//! The records of a request are one slice of the received bytes. The records of a Fetch response may come from several places
//! of a log. The broker keeps them as separate slices, so that it serves a fetch without copying records.

use super::Bytes;

/// Record batches, one after the other. The codec does not look into them.
#[derive(Clone, Debug)]
pub struct Records(Slices);

#[derive(Clone, Debug)]
enum Slices {
    One(Bytes),
    Many(Vec<Bytes>),
}

impl Records {
    /// Size of all slices.
    #[must_use]
    pub fn len(&self) -> usize {
        self.slices().iter().map(Bytes::len).sum()
    }

    /// Whether there are no bytes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.slices().iter().all(Bytes::is_empty)
    }

    /// The slices in order. There is at least one, which may be empty.
    #[must_use]
    pub fn slices(&self) -> &[Bytes] {
        match &self.0 {
            Slices::One(one) => core::slice::from_ref(one),
            Slices::Many(many) => many,
        }
    }

    /// All bytes in one slice. Copies them if there are several slices.
    #[must_use]
    pub fn into_bytes(self) -> Bytes {
        match self.0 {
            Slices::One(one) => one,
            Slices::Many(many) => many.concat().into(),
        }
    }
}

impl Default for Records {
    fn default() -> Records {
        Records(Slices::One(Bytes::new()))
    }
}

impl From<Bytes> for Records {
    fn from(one: Bytes) -> Records {
        Records(Slices::One(one))
    }
}

impl From<Vec<Bytes>> for Records {
    fn from(mut slices: Vec<Bytes>) -> Records {
        match slices.len() {
            0 => Records::default(),
            1 => Records(Slices::One(slices.remove(0))),
            _ => Records(Slices::Many(slices)),
        }
    }
}

/// Compares the bytes, however they are split.
impl PartialEq for Records {
    fn eq(&self, other: &Records) -> bool {
        self.len() == other.len() && self.slices().iter().flatten().eq(other.slices().iter().flatten())
    }
}

impl Eq for Records {}
