//! Reads ranges of the state a bounded piece at a time.

use std::collections::VecDeque;
use std::ops::Range;

use super::key::Key;
use super::{StateError, StateRead};
use crate::limits::{PAGE_BYTES_MAX, PAGE_ENTRIES_MAX};

/// The keys that are still to read, in this order.
pub type Ranges = VecDeque<Range<Key>>;

/// A copy of some entries, so that its reader can change the state.
#[derive(Default)]
pub struct Page {
    bytes: Vec<u8>,
    /// For each entry: the start of its key, the start of its value, and its end.
    bounds: Vec<[usize; 3]>,
}

impl Page {
    /// Reads the first entries of `ranges`, and shortens the ranges by them.
    pub fn read(state: &mut dyn StateRead, ranges: &mut Ranges, entries_max: usize) -> Result<Self, StateError> {
        let mut page = Self::default();
        let has_room = |page: &Self| page.len() < entries_max && page.bytes.len() < PAGE_BYTES_MAX;
        for _ in 0..PAGE_ENTRIES_MAX {
            let Some(range) = ranges.front_mut() else { break };
            if range.start < range.end {
                state.scan(&range.start, &range.end, &mut |key, value| {
                    page.push(key, value);
                    has_room(&page)
                })?;
            }
            if let Some((last, _)) = page.entries().next_back().filter(|_| !has_room(&page)) {
                range.start = Key([last, &[0]].concat());
                break;
            }
            ranges.pop_front();
        }
        Ok(page)
    }

    pub fn len(&self) -> usize {
        self.bounds.len()
    }

    pub fn size_bytes(&self) -> usize {
        self.bytes.len()
    }

    pub fn is_empty(&self) -> bool {
        self.bounds.is_empty()
    }

    pub fn entries(&self) -> impl DoubleEndedIterator<Item = (&[u8], &[u8])> {
        self.bounds.iter().map(|&[key, value, end]| (&self.bytes[key..value], &self.bytes[value..end]))
    }

    fn push(&mut self, key: &[u8], value: &[u8]) {
        let start = self.bytes.len();
        self.bytes.reserve(key.len() + value.len());
        self.bytes.extend_from_slice(key);
        self.bytes.extend_from_slice(value);
        self.bounds.push([start, start + key.len(), self.bytes.len()]);
    }
}
