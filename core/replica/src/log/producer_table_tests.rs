//! Tests when producer ids expire, and which aborted transactions a consumer gets in its Fetch response.

use super::*;
use crate::limits::{PRODUCERS_KEPT, PRODUCERS_PER_PARTITION_MAX};
use crate::log::ProducedBatch;
use crate::random::Random;

const DAY: i64 = 86_400_000;

fn table(producers_max: usize) -> ProducerTable {
    ProducerTable::new(ProducerRules { expiration_ms: DAY, producers_max, mutant: Mutant::None })
}

fn entry(producer_id: i64, index: u64, timestamp_ms: i64, kind: EntryKind) -> ProducerEntry {
    let base_offset = Offset(i64::try_from(index).expect("small"));
    let batch = ProducedBatch { index: Index(index), base_offset, timestamp_ms, ..ProducedBatch::default() };
    ProducerEntry { producer_id, epoch: 0, batch, kind }
}

const COMMIT: EntryKind = EntryKind::End { coordinator_epoch: 0, is_commit: true };
const ABORT: EntryKind = EntryKind::End { coordinator_epoch: 0, is_commit: false };

fn write(table: &mut ProducerTable, producer: i64, index: u64, timestamp_ms: i64) {
    table.apply(&entry(producer, index, timestamp_ms, EntryKind::Plain));
}

/// The id of the first producer of [`crowd`].
const CROWD: i64 = 1000;

/// Many other producers write, from `index` on.
fn crowd(table: &mut ProducerTable, index: u64) {
    (CROWD..).zip(index..).take(PRODUCERS_KEPT).for_each(|(id, index)| write(table, id, index, -1));
}

fn known(table: &ProducerTable) -> Vec<i64> {
    table.iter().map(|(id, _)| id).filter(|id| *id < CROWD).collect()
}

#[test]
fn old_timestamps_expire_no_producer() {
    let known_with = |mutant| {
        let mut table = ProducerTable::new(ProducerRules { expiration_ms: DAY, producers_max: 100, mutant });
        write(&mut table, 1, 2, 50 * DAY);
        write(&mut table, 2, 3, 3 * DAY);
        write(&mut table, 3, 4, -1);
        crowd(&mut table, 5);
        write(&mut table, 1, 100, 50 * DAY + DAY / 2);
        known(&table)
    };
    assert_eq!(known_with(Mutant::None), [1, 2, 3]);
    if cfg!(feature = "mutants") {
        assert_eq!(known_with(Mutant::ProducersExpireByTheirData), [1], "the test catches deliberate bug 19");
    }
}

#[test]
fn all_producers_outlive_any_jump_of_the_timestamps() {
    let mut table = table(100);
    write(&mut table, 1, 2, DAY);
    crowd(&mut table, 3);
    write(&mut table, CROWD + 1, 100, 900 * DAY);
    assert_eq!((known(&table), table.iter().count()), (vec![1], PRODUCERS_KEPT + 1));
}

#[test]
fn at_the_bound_the_producers_that_wrote_longest_ago_expire() {
    let mut table = table(32);
    for id in 0..32 {
        write(&mut table, id, 2 + u64::try_from(id).expect("small"), DAY);
    }
    write(&mut table, 0, 50, DAY);
    write(&mut table, 99, 51, DAY);
    assert_eq!(table.iter().count(), 31, "two producers expired, and one is new");
    assert!(table.get(0).is_some() && table.get(1).is_none() && table.get(2).is_none() && table.get(3).is_some());
}

#[test]
fn a_partition_keeps_its_bound() {
    let mut table = table(PRODUCERS_PER_PARTITION_MAX);
    let bound = i64::try_from(PRODUCERS_PER_PARTITION_MAX).expect("few");
    for id in 0..=bound {
        write(&mut table, id, 2 + u64::try_from(id).expect("small"), DAY);
    }
    let kept = table.iter().count();
    assert!((PRODUCERS_PER_PARTITION_MAX / 2..=PRODUCERS_PER_PARTITION_MAX).contains(&kept), "{kept}");
    assert!(table.get(0).is_none() && table.get(bound).is_some());
}

#[test]
fn a_producer_with_an_open_transaction_stays() {
    let mut table = table(80);
    table.apply(&entry(7, 2, DAY, EntryKind::Transactional));
    for id in 100..200 {
        write(&mut table, id, u64::try_from(id).expect("small"), DAY);
    }
    crowd(&mut table, 200);
    write(&mut table, 1, 300, 9 * DAY);
    table.expire(|id, _| id != 1);
    table.check();
    assert_eq!(known(&table), [1, 7]);
    table.apply(&entry(7, 301, 99 * DAY, COMMIT));
    assert_eq!(table.time_ms(), 9 * DAY, "a marker does not move the time");
    table.expire(|id, _| id != 1);
    assert_eq!(known(&table), [1]);
}

#[test]
fn half_of_the_producers_may_have_a_transaction_open() {
    let mut table = table(8);
    for id in 0..4 {
        assert!(table.has_room(0));
        assert!(!table.has_room(4 - usize::try_from(id).expect("small")));
        table.apply(&entry(id, 2 + u64::try_from(id).expect("small"), 0, EntryKind::Transactional));
    }
    assert!(!table.has_room(0));
    table.apply(&entry(2, 9, 0, COMMIT));
    assert!(table.has_room(0));
}

#[test]
fn no_transaction_begins_when_too_many_aborted_ones_are_remembered() {
    let mut table = table(100);
    let mut index = 2;
    while table.has_room(0) {
        table.apply(&entry(1, index, 0, EntryKind::Transactional));
        table.apply(&entry(1, index + 1, 0, ABORT));
        index += 2;
    }
    assert_eq!(table.aborted().len(), ABORTED_TRANSACTIONS_MAX);
    table.forget_aborted_before(Offset(4));
    assert!(table.has_room(0), "retention makes room");
}

/// Compares with all transactions of a random log, looked at one by one.
#[test]
fn consumers_learn_the_aborted_transactions_of_what_they_read() {
    let mut told = 0;
    for seed in 0..50 {
        let mut random = Random::stream(seed, 5);
        let mut table = table(100);
        let mut open: SortedMap<i64, Offset> = SortedMap::new();
        let mut all: Vec<(i64, Offset, Offset)> = Vec::new();
        for index in 2..200 {
            let producer = i64::try_from(random.below(5)).expect("small");
            let offset = Offset(i64::try_from(index).expect("small"));
            let kind = match random.below(4) {
                0 => ABORT,
                1 => COMMIT,
                _ => EntryKind::Transactional,
            };
            table.apply(&entry(producer, index, 0, kind));
            if kind == EntryKind::Transactional {
                open.entry(producer).or_insert(offset);
            } else {
                let first = open.remove(&producer);
                all.extend(first.filter(|_| kind == ABORT).map(|first| (producer, first, offset)));
            }
            table.check();
            assert_eq!(table.open_from(), open.values().min().copied());
        }
        let stable = table.open_from().unwrap_or(Offset(200));
        for from in (0..200).step_by(7) {
            for end in (from + 1..=stable.0).step_by(5) {
                let (from, end) = (Offset(from), Offset(end));
                let expected: Vec<_> = all.iter().filter(|(_, first, marker)| *marker >= from && *first < end).copied().collect();
                let found: Vec<_> = table.aborted_within(from, end).map(|a| (a.producer_id, a.first, a.marker)).collect();
                assert_eq!(found, expected, "seed {seed}: {from:?} to {end:?}");
                told += found.len();
            }
        }
        table.forget_aborted_before(Offset(100));
        assert!(table.aborted().all(|aborted| aborted.marker >= Offset(100)));
    }
    assert!(told > 1000, "{told}");
}
