//! The state of a query: one ordered map from bytes to bytes. The engine does not know where that map lives.
//!
//! `key` draws the entries, and `codec` draws the values in them. No key begins with `0xFF`, and no value is empty.

pub(crate) mod codec;
pub(crate) mod key;
pub(crate) mod page;

use std::collections::BTreeMap;
use std::ops::Bound;

pub use crate::failure::StateError;

/// Reads the state of one query.
pub trait StateRead {
    /// Returns whether the key exists. If so, its value replaces the content of `value`.
    fn get(&mut self, key: &[u8], value: &mut Vec<u8>) -> Result<bool, StateError>;

    /// Visits the entries with `from ≤ key < to` in ascending order, until `visit` returns false. `from < to` always holds.
    fn scan(&mut self, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> bool) -> Result<(), StateError>;
}

/// Changes the state of one query. Reads see the changes at once.
pub trait State: StateRead {
    /// Adds or replaces an entry.
    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), StateError>;

    /// Removes an entry, if it exists.
    fn delete(&mut self, key: &[u8]) -> Result<(), StateError>;
}

/// State in memory, for push queries and tests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemoryState {
    entries: BTreeMap<Vec<u8>, Vec<u8>>,
    bytes: usize,
}

impl MemoryState {
    /// The size of all keys and values.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether the state has no entry.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}

impl StateRead for MemoryState {
    fn get(&mut self, key: &[u8], value: &mut Vec<u8>) -> Result<bool, StateError> {
        Ok(self.entries.get(key).inspect(|found| value.clone_from(found)).is_some())
    }

    fn scan(&mut self, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> bool) -> Result<(), StateError> {
        self.entries.range::<[u8], _>((Bound::Included(from), Bound::Excluded(to))).all(|(key, value)| visit(key, value));
        Ok(())
    }
}

impl State for MemoryState {
    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), StateError> {
        self.bytes += key.len() + value.len();
        self.bytes -= self.entries.insert(key.to_vec(), value.to_vec()).map_or(0, |old| key.len() + old.len());
        Ok(())
    }

    fn delete(&mut self, key: &[u8]) -> Result<(), StateError> {
        self.bytes -= self.entries.remove(key).map_or(0, |old| key.len() + old.len());
        Ok(())
    }
}
