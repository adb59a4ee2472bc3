//! [`Gaps`]: ranges in which the store has no key. They hold until the store's next change.
//!
//! Joins and sessions scan for each record, mostly for a key or a time that is newer than the last commit.

use crate::sort_key::{INLINE_BYTES, SortKey};
use ottla_sql_engine::{StateError, StateRead};
use std::collections::BTreeMap;

/// With so many gaps, which take about 12 KiB, the map starts again.
const GAPS_MAX: usize = 64;
/// The end of the engine's keys.
const KEYS_END: &[u8] = &[0xFF];

/// The start of each gap, by its exclusive end.
#[derive(Default, Debug)]
pub(crate) struct Gaps(BTreeMap<SortKey, SortKey>);

impl Gaps {
    /// As [`StateRead::scan`], but leaves out the store if the range lies in a gap.
    pub(crate) fn scan(
        &mut self,
        store: &mut dyn StateRead,
        from: &[u8],
        to: &[u8],
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), StateError> {
        if from.len() > INLINE_BYTES || to > KEYS_END {
            return store.scan(from, to, visit);
        }
        let start = SortKey::new(from);
        if self.0.range(SortKey::new(to)..).next().is_some_and(|(_, known)| *known <= start) {
            return Ok(());
        }
        let (mut end, mut is_empty) = (SortKey::new(KEYS_END), true);
        store.scan(from, KEYS_END, &mut |key, value| {
            if key >= to {
                end = SortKey::new(&key[..key.len().min(INLINE_BYTES)]);
                return false;
            }
            is_empty = false;
            visit(key, value)
        })?;
        if is_empty {
            if self.0.len() == GAPS_MAX {
                self.0.clear();
            }
            self.0.insert(end, start);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_base::random::Random;
    use ottla_sql_engine::{MemoryState, State};

    #[test]
    fn gaps_hide_no_key() {
        let (mut random, mut store, mut gaps) = (Random::stream(1, 0), MemoryState::default(), Gaps::default());
        let key = |number: u64, length: u64| Vec::from_iter(number.to_be_bytes().into_iter().chain((0..length).map(|_| 0)));
        (0..300).for_each(|_| store.put(&key(random.below(1000), random.below(30)), b"x").unwrap());
        for _ in 0..5000 {
            let first = random.below(1100);
            let (from, to) = (key(first, random.below(30)), key(first + 1 + random.below(3), random.below(30)));
            let (mut found, mut expected) = (BTreeMap::new(), BTreeMap::new());
            gaps.scan(&mut store, &from, &to, &mut |key, value| found.insert(key.to_vec(), value.to_vec()).is_none()).unwrap();
            store.scan(&from, &to, &mut |key, value| expected.insert(key.to_vec(), value.to_vec()).is_none()).unwrap();
            assert_eq!(found, expected);
            assert!(gaps.0.len() <= GAPS_MAX);
        }
    }
}
