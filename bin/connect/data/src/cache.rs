//! [`Cache`]: remembers the work on a schema, within a limit.

use crate::limits::{CACHED_SCHEMA_BYTES_MAX, CACHED_SCHEMAS_MAX};
use crate::{DataError, Schema};
use std::collections::BTreeMap;
use std::ops::Bound;

/// A map that forgets all when it is full. It always has the newest entry.
#[derive(Clone)]
pub struct Cache<T> {
    entries: BTreeMap<Vec<u8>, T>,
    bytes: usize,
}

impl<T> Default for Cache<T> {
    fn default() -> Self {
        Cache { entries: BTreeMap::new(), bytes: 0 }
    }
}

impl<T> Cache<T> {
    pub fn get(&self, key: &[u8]) -> Option<&T> {
        self.entries.get(key)
    }

    /// The entry with whose key `text` starts, and the key's length. No key may start with another.
    pub fn at_start_of(&self, text: &[u8]) -> Option<(&T, usize)> {
        let (key, value) = self.entries.range::<[u8], _>((Bound::Unbounded, Bound::Included(text))).next_back()?;
        text.starts_with(key).then_some((value, key.len()))
    }

    /// Adds an entry that counts as so many bytes.
    pub fn insert(&mut self, key: &[u8], value: T, bytes: usize) {
        if self.entries.len() == CACHED_SCHEMAS_MAX || self.bytes + bytes > CACHED_SCHEMA_BYTES_MAX {
            *self = Cache::default();
        }
        self.bytes += bytes;
        self.entries.insert(key.to_vec(), value);
    }
}

impl Cache<Schema> {
    /// The schema that `derive` makes for this one.
    pub fn derived(&mut self, from: &Schema, derive: &dyn Fn() -> Result<Schema, DataError>) -> Result<Schema, DataError> {
        if let Some(known) = self.get(from.json()) {
            return Ok(known.clone());
        }
        let schema = derive()?;
        schema.check_names()?;
        self.insert(from.json(), schema.clone(), from.json().len());
        Ok(schema)
    }
}
