//! [`LogMap`]: finds the value of a log without a search, for the maps that each batch passes.
//!
//! The controller gives out log ids in a row, so their low bits serve as an index.

use crate::ids::LogId;
use crate::sorted::{SortedMap, SortedSet};

/// It behaves like a [`SortedMap`].
#[derive(Debug)]
pub struct LogMap<V> {
    ids: SortedSet<LogId>,
    /// Their number is a power of two, and at least twice that of the logs.
    slots: Vec<Option<(LogId, V)>>,
    /// The logs whose slots were taken.
    others: SortedMap<LogId, V>,
}

impl<V> Default for LogMap<V> {
    fn default() -> Self {
        LogMap { ids: SortedSet::new(), slots: vec![None], others: SortedMap::new() }
    }
}

impl<V> LogMap<V> {
    #[expect(clippy::cast_possible_truncation, reason = "only the low bits count")]
    fn slot_of(&self, id: LogId) -> usize {
        id.0 as usize & (self.slots.len() - 1)
    }

    pub fn get(&self, id: &LogId) -> Option<&V> {
        match &self.slots[self.slot_of(*id)] {
            Some((own, value)) if own == id => Some(value),
            Some(_) | None => self.others.get(id),
        }
    }

    pub fn get_mut(&mut self, id: &LogId) -> Option<&mut V> {
        let slot = self.slot_of(*id);
        match &mut self.slots[slot] {
            Some((own, value)) if own == id => Some(value),
            Some(_) | None => self.others.get_mut(id),
        }
    }

    pub fn contains_key(&self, id: &LogId) -> bool {
        self.get(id).is_some()
    }

    pub fn get_or_insert_with(&mut self, id: LogId, value: impl FnOnce() -> V) -> &mut V {
        if !self.contains_key(&id) {
            self.insert(id, value());
        }
        self.get_mut(&id).expect("it was inserted")
    }

    pub fn insert(&mut self, id: LogId, value: V) -> Option<V> {
        if let Some(present) = self.get_mut(&id) {
            return Some(core::mem::replace(present, value));
        }
        self.ids.insert(id);
        if 2 * self.ids.len() > self.slots.len() {
            let doubled = (0..2 * self.slots.len()).map(|_| None).collect();
            let (slots, others) = (core::mem::replace(&mut self.slots, doubled), core::mem::take(&mut self.others));
            slots.into_iter().flatten().chain(others).for_each(|(id, value)| self.place(id, value));
        }
        self.place(id, value);
        None
    }

    fn place(&mut self, id: LogId, value: V) {
        let slot = self.slot_of(id);
        match &mut self.slots[slot] {
            free @ None => *free = Some((id, value)),
            Some(_) => _ = self.others.insert(id, value),
        }
    }

    pub fn remove(&mut self, id: &LogId) -> Option<V> {
        let slot = self.slot_of(*id);
        let value = self.slots[slot].take_if(|(own, _)| own == id).map(|(_, value)| value).or_else(|| self.others.remove(id))?;
        self.ids.remove(id);
        Some(value)
    }

    pub fn keys(&self) -> impl ExactSizeIterator<Item = &LogId> {
        self.ids.iter()
    }

    pub fn iter(&self) -> impl Iterator<Item = (&LogId, &V)> {
        self.ids.iter().map(|id| (id, &self[id]))
    }

    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    /// It has to sort, so it is for rare events.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (&LogId, &mut V)> {
        let mut all: Vec<_> = self.slots.iter_mut().flatten().map(|(id, value)| (&*id, value)).chain(&mut self.others).collect();
        all.sort_by_key(|(id, _)| **id);
        all.into_iter()
    }
}

impl<V> core::ops::Index<&LogId> for LogMap<V> {
    type Output = V;

    fn index(&self, id: &LogId) -> &V {
        self.get(id).expect("the map has this log")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::keyed_below;

    #[test]
    fn it_behaves_like_a_sorted_map_when_ids_share_slots() {
        let (mut map, mut model) = (LogMap::default(), SortedMap::new());
        for step in 0..3_000 {
            let id = LogId(keyed_below(step, &[1], 20) << (4 * keyed_below(step, &[2], 4)));
            match keyed_below(step, &[3], 4) {
                0 => assert_eq!(map.insert(id, step), model.insert(id, step)),
                1 => assert_eq!(map.get_or_insert_with(id, || step), model.entry(id).or_insert(step)),
                2 => assert_eq!(map.remove(&id), model.remove(&id)),
                _ => assert_eq!(map.get(&id), model.get(&id)),
            }
            assert!(map.iter().eq(&model) && map.iter_mut().eq(&mut model));
        }
        assert!(!map.others.is_empty());
    }
}
