//! [`Pending`]: the changes that the store does not have yet. [`Overlay`] shows the engine both as one state.

use crate::changelog::{CHECKPOINT_KEY, Checkpoint};
use crate::gaps::Gaps;
use crate::sort_key::SortKey;
use crate::store::{Progress, Store};
use ottla_sql_engine::{State, StateError, StateRead};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

/// The memory of a map's entry beside its bytes: its share of a half-full node, and the rounding of allocations.
pub(crate) const ENTRY_BYTES: usize = 128;

/// The last value of each changed key. An empty one stands for a deletion; the engine has no empty values.
#[derive(Default, Debug)]
pub(crate) struct Pending {
    entries: BTreeMap<SortKey, Box<[u8]>>,
    /// The store changes only in [`Pending::save`], which forgets these.
    gaps: Gaps,
    bytes: usize,
}

impl Pending {
    pub(crate) fn set(&mut self, key: &[u8], value: &[u8]) {
        self.bytes += value.len();
        match self.entries.entry(SortKey::new(key)) {
            Entry::Occupied(entry) if entry.get().len() == value.len() => {
                entry.into_mut().copy_from_slice(value);
                self.bytes -= value.len();
            }
            Entry::Occupied(mut entry) => self.bytes -= entry.insert(value.into()).len(),
            Entry::Vacant(entry) => {
                entry.insert(value.into());
                self.bytes += key.len() + ENTRY_BYTES;
            }
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub(crate) fn changes(&self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        self.entries.iter().map(|(key, value)| (key.bytes(), Some(&**value).filter(|value| !value.is_empty())))
    }

    /// Moves the changes to the store, atomically with their checkpoint.
    pub(crate) fn save(&mut self, store: &mut dyn Store, checkpoint: Checkpoint, progress: Progress) -> Result<(), StateError> {
        self.set(CHECKPOINT_KEY, &checkpoint.encode());
        store.apply(&mut std::mem::take(self).changes(), progress)
    }
}

/// The state within a transaction.
pub(crate) struct Overlay<'a> {
    pub(crate) pending: &'a mut Pending,
    pub(crate) store: &'a mut dyn StateRead,
}

impl StateRead for Overlay<'_> {
    fn get(&mut self, key: &[u8], value: &mut Vec<u8>) -> Result<bool, StateError> {
        let Some(changed) = self.pending.entries.get(&SortKey::new(key)) else { return self.store.get(key, value) };
        value.clear();
        value.extend_from_slice(changed);
        Ok(!changed.is_empty())
    }

    fn scan(&mut self, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> bool) -> Result<(), StateError> {
        let changes = self.pending.entries.range(SortKey::new(from)..);
        let mut changes = changes.map(|(key, value)| (key.bytes(), &**value)).take_while(|(key, _)| *key < to).peekable();
        let mut wants_more = true;
        let mut offer = |key: &[u8], value: &[u8]| {
            wants_more = wants_more && (value.is_empty() || visit(key, value));
            wants_more
        };
        self.pending.gaps.scan(self.store, from, to, &mut |key, stored| {
            std::iter::from_fn(|| changes.next_if(|(changed, _)| *changed < key)).all(|(key, value)| offer(key, value))
                && offer(key, changes.next_if(|(changed, _)| *changed == key).map_or(stored, |(_, value)| value))
        })?;
        changes.all(|(key, value)| offer(key, value));
        Ok(())
    }
}

impl State for Overlay<'_> {
    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), StateError> {
        self.pending.set(key, value);
        Ok(())
    }

    fn delete(&mut self, key: &[u8]) -> Result<(), StateError> {
        self.put(key, &[])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_base::random::Random;
    use ottla_sql_engine::MemoryState;

    fn scan(state: &mut dyn StateRead, from: u8, count: u8) -> Vec<Vec<u8>> {
        let mut found = Vec::new();
        let mut visit = |key: &[u8], value: &[u8]| {
            found.push([key, value].concat());
            found.len() < count.into()
        };
        state.scan(&[from], &[from + 12], &mut visit).unwrap();
        found
    }

    #[test]
    fn changes_over_a_store_read_like_one_map() {
        for seed in 0..100 {
            let (mut random, mut store) = (Random::stream(seed, 0), MemoryState::default());
            let mut draw = || u8::try_from(random.below(16)).unwrap();
            (0..draw()).for_each(|_| store.put(&[draw()], &[draw()]).unwrap());
            let mut model = store.clone();
            let mut overlay = Overlay { pending: &mut Pending::default(), store: &mut store };
            for _ in 0..20 {
                let [key, size, from, count] = [(); 4].map(|()| draw());
                let [found, expected] = [&mut overlay as &mut dyn State, &mut model].map(|state| {
                    if size < 6 { state.delete(&[key]) } else { state.put(&[key], &vec![key; size.into()]) }.unwrap();
                    let mut value = vec![0];
                    (state.get(&[from], &mut value).unwrap().then_some(value), scan(state, from, count))
                });
                assert_eq!(found, expected, "seed {seed}");
            }
            let sizes = overlay.pending.changes().map(|(key, value)| key.len() + value.map_or(0, <[u8]>::len) + ENTRY_BYTES);
            assert_eq!(overlay.pending.bytes(), sizes.sum::<usize>());
        }
    }
}
