//! [`SortKey`]: bytes as the key of a map. A short key needs no allocation, and most comparisons read only words in the map's node.

use std::cmp::Ordering;

pub(crate) const INLINE_BYTES: usize = 31;

/// Has the order of its bytes.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct SortKey {
    /// The first bytes, padded with zeros, and then their count.
    head: [u8; INLINE_BYTES + 1],
    /// All bytes, if they don't fit the head.
    whole: Option<Box<[u8]>>,
}

impl SortKey {
    #[inline]
    pub(crate) fn new(bytes: &[u8]) -> SortKey {
        let (mut head, count) = ([0; INLINE_BYTES + 1], bytes.len().min(INLINE_BYTES));
        head[..count].copy_from_slice(&bytes[..count]);
        head[INLINE_BYTES] = u8::try_from(count).expect("a head is short");
        SortKey { head, whole: (count < bytes.len()).then(|| bytes.into()) }
    }

    #[inline]
    pub(crate) fn bytes(&self) -> &[u8] {
        self.whole.as_deref().unwrap_or(&self.head[..self.head[INLINE_BYTES].into()])
    }
}

impl Ord for SortKey {
    #[inline]
    fn cmp(&self, other: &SortKey) -> Ordering {
        for (own, other) in self.head.as_chunks().0.iter().zip(other.head.as_chunks().0) {
            let (own, other) = (u64::from_be_bytes(*own), u64::from_be_bytes(*other));
            if own != other {
                return own.cmp(&other);
            }
        }
        self.whole.cmp(&other.whole)
    }
}

impl PartialOrd for SortKey {
    #[inline]
    fn partial_cmp(&self, other: &SortKey) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_have_the_order_of_their_bytes() {
        let ends: [&[u8]; 4] = [&[], &[1], &[1, 0], &[255]];
        let keys = Vec::from_iter((0..INLINE_BYTES + 3).flat_map(|zeros| ends.map(|end| [&vec![0; zeros][..], end].concat())));
        for one in &keys {
            assert_eq!(SortKey::new(one).bytes(), one);
            assert!(keys.iter().all(|other| SortKey::new(one).cmp(&SortKey::new(other)) == one.cmp(other)), "{one:?}");
        }
    }
}
