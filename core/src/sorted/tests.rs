//! Tests that the sorted map answers as `BTreeMap` does, while it grows to many runs and shrinks to none.
#![allow(clippy::disallowed_types, reason = "the standard library's map is the model")]

use super::runs::RUN_MAX;
use super::{SortedMap, SortedSet};
use crate::random::Random;
use core::ops::Bound;
use std::collections::{BTreeMap, BTreeSet};

const KEYS: u64 = 12 * RUN_MAX as u64;

fn check_runs(map: &SortedMap<u64, u64>) {
    let lengths: Vec<usize> = (0..=map.0.earlier().len()).map(|number| map.0.run(number).len()).collect();
    assert!(lengths.iter().all(|length| (1..=RUN_MAX).contains(length)) || lengths == [0], "{lengths:?}");
    assert!(lengths.windows(2).all(|pair| pair[0] + pair[1] > RUN_MAX / 2), "{lengths:?}");
    assert_eq!(lengths.iter().sum::<usize>(), map.len());
}

/// Takes from both ends at random.
fn check_walk<T: PartialEq + core::fmt::Debug>(
    random: &mut Random,
    mut walk: impl DoubleEndedIterator<Item = T>,
    model: impl Iterator<Item = T>,
) {
    let mut model = model.collect::<Vec<T>>().into_iter();
    for _ in 0..=model.len() {
        assert_eq!(walk.size_hint(), model.size_hint());
        if random.below(2) == 0 {
            assert_eq!(walk.next(), model.next());
        } else {
            assert_eq!(walk.next_back(), model.next_back());
        }
    }
}

fn check_walks(random: &mut Random, map: &mut SortedMap<u64, u64>, model: &mut BTreeMap<u64, u64>) {
    let mut bound = || {
        let key = random.below(KEYS);
        [Bound::Included(key), Bound::Excluded(key), Bound::Unbounded][usize::try_from(random.below(3)).unwrap()]
    };
    let bounds = (bound(), bound());
    check_walk(random, map.range(bounds), model.iter().filter(|(key, _)| core::ops::RangeBounds::contains(&bounds, *key)));
    match random.below(8) {
        0 => check_walk(random, map.iter(), model.iter()),
        1 => check_walk(random, map.iter_mut(), model.iter_mut()),
        2 => check_walk(random, map.clone().into_iter(), model.clone().into_iter()),
        3 => assert_eq!(format!("{map:?}"), format!("{model:?}")),
        4 => check_walk(random, map.values_mut(), model.values_mut()),
        5 => check_walk(random, map.clone().into_values(), model.clone().into_values()),
        _ => assert_eq!((map.keys().last(), map.values().last()), (model.keys().last(), model.values().last())),
    }
}

#[test]
fn a_sorted_map_answers_as_a_b_tree_does() {
    let (mut random, mut map, mut model) = (Random::stream(1, 0), SortedMap::new(), BTreeMap::new());
    let (mut runs_max, mut emptied) = (0, 0);
    for step in 0..24_000 {
        // The map grows and shrinks in turns, at random keys and in ascending order.
        let (grows, is_ascending) = (step / 1500 % 2 == 0, step / 3000 % 2 == 0);
        let key = if is_ascending { step % KEYS } else { random.below(KEYS) };
        match (random.below(10), grows) {
            (0..=4, true) => assert_eq!(map.insert(key, step), model.insert(key, step)),
            (5..=8, true) => assert_eq!(
                map.entry(key).and_modify(|value| *value += 1).or_insert(step),
                model.entry(key).and_modify(|value| *value += 1).or_insert(step)
            ),
            (0..=2, false) => assert_eq!(map.pop_first(), model.pop_first()),
            (3..=4, false) if step / 6000 % 2 == 0 => {
                let last = model.pop_last();
                assert_eq!(last.and_then(|(key, _)| map.remove(&key)), last.map(|(_, value)| value));
            }
            _ => assert_eq!(map.remove(&key), model.remove(&key)),
        }
        if step % 701 == 0 {
            let (gap, mut asked) = (key..key + 3 * RUN_MAX as u64, Vec::new());
            let keeps = |key: &u64| !gap.contains(key) && key.is_multiple_of(3);
            map.retain(|key, _| (asked.push(*key), keeps(key)).1);
            assert!(asked.iter().eq(model.keys()));
            model.retain(|key, _| keeps(key));
        }
        let other = random.below(KEYS);
        assert_eq!(map.get_mut(&other), model.get_mut(&other));
        assert_eq!((map.get_key_value(&key), map.contains_key(&other)), (model.get_key_value(&key), model.contains_key(&other)));
        assert_eq!((map.first_key_value(), map.last_key_value()), (model.first_key_value(), model.last_key_value()));
        assert_eq!((map.len(), map.is_empty()), (model.len(), model.is_empty()));
        check_runs(&map);
        if step % 16 == 0 {
            check_walks(&mut random, &mut map, &mut model);
        }
        (runs_max, emptied) = (runs_max.max(map.0.earlier().len()), emptied + u32::from(map.is_empty()));
    }
    assert!(runs_max > 10 && emptied > 10, "the map had at most {runs_max} runs, and was empty {emptied} times");
}

#[test]
fn maps_with_the_same_pairs_are_equal_wherever_they_have_split() {
    let pairs = || (0..KEYS + 5).map(|key| (key, key));
    let (up, mut down): (SortedMap<_, _>, SortedMap<_, _>) = (pairs().collect(), pairs().rev().collect());
    assert!(up == down && up.0.run(0) != down.0.run(0));
    assert!(up.0.earlier().iter().all(|run| run.capacity() == run.len()), "ascending keys waste no memory");
    assert!(SortedMap::from([(1, 0), (2, 0)]).cmp(&SortedMap::from([(3, 0)])).is_lt(), "the keys decide, not their number");
    down.insert(7, 8);
    assert!(up != down && up < down && down.cmp(&up).is_gt());
    assert_ne!(up, pairs().take(9).collect());
    assert_eq!(SortedMap::from([(1, 'a'), (1, 'b')])[&1], 'b', "the later value of a key wins");
}

#[test]
fn a_sorted_set_answers_as_a_b_tree_does() {
    let elements = |factor: u64| (0..KEYS).map(move |n| n * factor % 500);
    let (mut set, other): (SortedSet<u64>, SortedSet<u64>) = (elements(7).collect(), elements(10).collect());
    let (mut model, other_model): (BTreeSet<u64>, BTreeSet<u64>) = (elements(7).collect(), elements(10).collect());
    assert!(set.difference(&other).eq(model.difference(&other_model)));
    for element in [3, 3, 900] {
        assert_eq!((set.remove(&element), set.insert(element + 1)), (model.remove(&element), model.insert(element + 1)));
    }
    assert_eq!((set.pop_first(), set.first()), (model.pop_first(), model.first()));
    set.retain(|element| element % 3 == 0);
    model.retain(|element| element % 3 == 0);
    assert!(set.clone().into_iter().eq(model.clone()));
    assert_eq!(format!("{set:?}"), format!("{model:?}"));
    set.clear();
    assert_eq!((set.len(), set.first()), (0, None));
}
