//! Tests the rules for idempotent and transactional producers case by case. The comments name the cases in `tests/golden`, which
//! has Kafka's recorded answers. Random sequences of events are compared with a model that forgets nothing.

use super::*;
use crate::random::Random;

const RULES: ProducerRules = ProducerRules { expiration_ms: 1_000_000, producers_max: 100, mutant: Mutant::None };

/// A batch that is not in the log yet.
fn batch(producer_id: i64, epoch: i16, first: i32, count: i32) -> ProducerEntry {
    let batch = ProducedBatch {
        index: Index(0),
        base_offset: Offset(0),
        sequence_first: first,
        sequence_last: sequence_plus(first, count - 1),
        timestamp_ms: 5_000,
    };
    ProducerEntry { producer_id, epoch, batch, kind: EntryKind::Plain }
}

/// The coordinator decided the end at `time_ms`.
fn marker(producer_id: i64, epoch: i16, coordinator_epoch: i32, time_ms: i64) -> ProducerEntry {
    let mut marker = batch(producer_id, epoch, -1, 1);
    marker.batch.timestamp_ms = time_ms;
    ProducerEntry { kind: EntryKind::End { coordinator_epoch, is_commit: true }, ..marker }
}

/// Number of records.
fn count(entry: &ProducerEntry) -> i64 {
    let (first, last) = (i64::from(entry.batch.sequence_first), i64::from(entry.batch.sequence_last));
    (last - first).rem_euclid(1 << 31) + 1
}

/// A log: what is judged new is appended.
struct Log {
    producers: Producers,
    index: u64,
    offset: i64,
}

impl Log {
    fn new() -> Log {
        Log { producers: Producers::new(RULES), index: 1, offset: 0 }
    }

    /// The offset told, or the error's code.
    fn put(&mut self, producer: i64, epoch: i16, first: i32, count: i32) -> Result<i64, i16> {
        self.put_from(Source::Client, batch(producer, epoch, first, count))
    }

    /// The same, in a transaction.
    fn put_in_transaction(&mut self, producer: i64, epoch: i16, first: i32) -> Result<i64, i16> {
        self.put_from(Source::Client, ProducerEntry { kind: EntryKind::Transactional, ..batch(producer, epoch, first, 1) })
    }

    /// A coordinator's marker.
    fn end(&mut self, producer: i64, epoch: i16, coordinator_epoch: i32, time_ms: i64) -> Result<i64, i16> {
        self.put_from(Source::Coordinator, marker(producer, epoch, coordinator_epoch, time_ms))
    }

    fn put_from(&mut self, source: Source, mut entry: ProducerEntry) -> Result<i64, i16> {
        match self.producers.judge(&entry, source, Mutant::None) {
            Verdict::New => {
                self.index += 1;
                (entry.batch.index, entry.batch.base_offset) = (Index(self.index), Offset(self.offset));
                self.offset += count(&entry);
                self.producers.append(entry);
                Ok(entry.batch.base_offset.0)
            }
            Verdict::Repeated(first_time) => Ok(first_time.base_offset.0),
            Verdict::Refused(error) => Err(error.code()),
        }
    }
}

/// Every golden case twice: all committed at once, and nothing ever committed.
#[test]
fn verdicts_are_kafkas_whether_committed_or_not() {
    for is_committed in [true, false] {
        let mut log = Log::new();
        let mut put = |producer, epoch, first, count| {
            let answer = log.put(producer, epoch, first, count);
            if is_committed {
                log.producers.commit(Index(log.index));
            }
            log.producers.check(Index(log.index));
            answer
        };
        assert_eq!(put(1, 0, 0, 2), Ok(0), "idem-seq-0");
        assert_eq!(put(1, 0, 0, 2), Ok(0), "idem-duplicate");
        assert_eq!(put(1, 0, 5, 1), Err(45), "idem-gap");
        assert_eq!(put(1, 0, 1, 2), Err(45), "idem-overlap");
        for n in 0..6 {
            assert_eq!(put(1, 0, 2 + n, 1), Ok(2 + i64::from(n)), "idem-next-{n}");
        }
        assert_eq!(put(1, 0, 3, 1), Ok(3), "idem-old-duplicate-kept");
        assert_eq!(put(1, 0, 2, 1), Err(45), "idem-old-duplicate-gone");
        assert_eq!(put(1, 0, 7, 2), Err(45), "idem-duplicate-other-size");
        assert_eq!(put(1, 1, 3, 1), Err(45), "idem-epoch-1-seq-3");
        assert_eq!(put(1, 1, 0, 1), Ok(8), "idem-epoch-1");
        assert_eq!(put(1, 0, 8, 1), Err(47), "idem-old-epoch");
        assert_eq!(put(1, 0, 7, 1), Err(47), "idem-old-epoch-duplicate");
        assert_eq!(put(1, 3, 0, 1), Ok(9), "idem-epoch-3");
        assert_eq!(put(987_654_321, 0, 7, 1), Ok(10), "idem-unknown-pid-seq-7");
        assert_eq!(put(987_654_321, 0, 8, 1), Ok(11), "idem-unknown-pid-next");
        assert_eq!(put(987_654_321, 0, 20, 1), Err(45), "idem-unknown-pid-gap");
        assert_eq!(put(1, -1, 0, 1), Err(47), "idem-no-epoch");
        assert_eq!(put(2, 0, i32::MAX - 1, 2), Ok(12), "idem-wrap-setup");
        assert_eq!(put(2, 0, 0, 1), Ok(14), "idem-wrap-next");
        assert_eq!(put(2, 0, 1, 1), Ok(15), "idem-wrap-next-1");
        assert_eq!(put(3, 0, i32::MAX - 1, 3), Ok(16));
        assert_eq!(put(3, 0, i32::MAX - 1, 3), Ok(16), "repeated across the border");
        assert_eq!(put(3, 0, 1, 1), Ok(19), "0 was the last");
    }
}

#[test]
fn a_truncation_brings_back_what_was_before() {
    let mut log = Log::new();
    assert_eq!(log.put(1, 0, 0, 1), Ok(0));
    log.producers.commit(Index(2));
    assert_eq!((log.put(1, 0, 1, 1), log.put(2, 0, 0, 1), log.put(1, 1, 0, 1)), (Ok(1), Ok(2), Ok(3)));
    log.producers.truncate(Index(5));
    log.producers.check(Index(log.index));
    assert_eq!(log.put(1, 0, 1, 1), Ok(1), "the newer epoch is gone");
    log.producers.truncate(Index(3));
    log.producers.check(Index(log.index));
    assert_eq!(log.put(1, 0, 2, 1), Err(45));
    assert_eq!(log.put(2, 0, 5, 1), Ok(4), "nobody knows producer 2");
}

/// `txn-produce-*` and `txn2-*`: the marker has the epoch of the records, and sequences go on.
#[test]
fn a_transaction_of_protocol_version_1() {
    for is_committed in [true, false] {
        let mut log = Log::new();
        let settle = |log: &mut Log| {
            if is_committed {
                log.producers.commit(Index(log.index));
            }
            log.producers.check(Index(log.index));
        };
        assert_eq!(log.put_in_transaction(1, 2, 0), Ok(0), "txn-produce-ok");
        settle(&mut log);
        assert!(log.producers.has_open_transaction(1, 2) && !log.producers.has_open_transaction(1, 1));
        assert_eq!(log.put_in_transaction(1, 2, 0), Ok(0), "txn-produce-duplicate");
        assert_eq!(log.put(1, 2, 1, 1), Err(48), "txn-produce-plain-batch");
        assert_eq!(log.put_in_transaction(1, 1, 1), Err(47), "txn-produce-wrong-epoch");
        assert_eq!(log.producers.unstable_from(), Some(Offset(0)));
        assert_eq!(log.end(1, 2, 7, 10), Ok(1), "txn-end-commit");
        settle(&mut log);
        assert_eq!(log.end(1, 2, 7, 10), Ok(1), "a repeated marker is not written again");
        assert_eq!(log.end(1, 2, 6, 10), Err(52), "by an earlier coordinator");
        assert_eq!(log.end(1, 1, 7, 10), Err(47), "for an earlier epoch");
        assert!(!log.producers.has_open_transaction(1, 2));
        assert_eq!(log.put_in_transaction(1, 2, 0), Ok(0), "late, and written before");
        assert_eq!(log.put_in_transaction(1, 2, 1), Ok(2), "txn2-produce");
        assert_eq!(log.end(1, 2, 7, 10), Ok(1), "the marker of the transaction before comes again");
        assert!(log.producers.has_open_transaction(1, 2), "and does not end this one");
        assert_eq!(log.end(1, 2, 7, 20), Ok(3), "txn2-abort");
        settle(&mut log);
        assert_eq!(log.producers.unstable_from(), if is_committed { None } else { Some(Offset(0)) });
    }
}

/// `tv2-*`: the marker has the next epoch.
#[test]
fn a_transaction_of_protocol_version_2() {
    let mut log = Log::new();
    assert_eq!(log.put_in_transaction(1, 4, 0), Ok(0), "tv2-produce-v12");
    assert_eq!(log.end(1, 5, 0, 10), Ok(1), "tv2-commit");
    assert_eq!(log.put_in_transaction(1, 4, 1), Err(47), "tv2-produce-old-epoch");
    assert_eq!(log.put_in_transaction(1, 5, 7), Err(45), "tv2-produce-seq-7-new");
    assert_eq!(log.put_in_transaction(1, 5, 0), Ok(2), "tv2-produce-next");
    assert_eq!(log.put_in_transaction(1, 5, 5), Err(45), "tv2-produce-gap");
    assert_eq!(log.end(1, 5, 0, 10), Ok(1), "the marker of the transaction before comes again");
    assert!(log.producers.has_open_transaction(1, 5), "and does not end this one");
    if cfg!(feature = "mutants") {
        let verdict = log.producers.judge(&marker(1, 5, 0, 10), Source::Coordinator, Mutant::LateMarkerEndsNext);
        assert_eq!(verdict, Verdict::New, "this test can fail");
    }
    assert_eq!(log.put_from(Source::Client, marker(1, 5, 0, 0)), Ok(3), "an administrator ends it");
    assert_eq!(log.end(1, 6, 0, 20), Ok(4));
    log.producers.check(Index(log.index));
}

/// The coordinator aborted its transaction, and it got the epoch of that marker.
#[test]
fn a_producer_of_protocol_version_1_goes_on_with_the_epoch_that_fenced_it() {
    let mut log = Log::new();
    assert_eq!(log.put_in_transaction(1, 4, 0), Ok(0));
    assert_eq!(log.end(1, 5, 0, 10), Ok(1));
    assert_eq!(log.put_in_transaction(1, 5, 0), Ok(2));
    assert_eq!(log.end(1, 5, 0, 20), Ok(3), "a marker of its own");
}

#[test]
fn a_marker_refuses_late_batches_also_of_a_producer_that_is_unknown_here() {
    let mut log = Log::new();
    assert_eq!(log.end(1, 5, 0, 10), Ok(0));
    assert_eq!(log.put_in_transaction(1, 4, 0), Err(47));
    assert_eq!(log.put_in_transaction(1, 5, 0), Ok(1));
    assert_eq!(log.end(1, 5, 0, 20), Ok(2), "its first transaction here, by transaction version 0");
}

#[test]
fn coordinators_number_no_batches() {
    let mut log = Log::new();
    let offsets = |epoch| ProducerEntry { kind: EntryKind::Transactional, ..batch(1, epoch, 0, 1) };
    assert_eq!(log.put_from(Source::Coordinator, offsets(3)), Ok(0));
    assert_eq!(log.put_from(Source::Coordinator, offsets(3)), Ok(1));
    assert_eq!(log.put_from(Source::Coordinator, offsets(2)), Err(47));
}

#[test]
fn without_room_no_transaction_begins_and_open_ones_go_on() {
    let mut log = Log::new();
    let most = i64::try_from(RULES.producers_max / 2).expect("few");
    for producer in 0..most {
        assert_eq!(log.put_in_transaction(producer, 0, 0), Ok(producer));
        log.producers.commit(Index(log.index / 2));
    }
    assert_eq!(log.put_in_transaction(most, 0, 0), Err(44));
    assert_eq!(log.put(most, 0, 0, 1), Ok(most), "outside of transactions");
    assert_eq!(log.put_in_transaction(3, 0, 1), Ok(most + 1));
    assert_eq!(log.end(3, 0, 0, 10), Ok(most + 2));
    log.producers.commit(Index(log.index));
    assert_eq!(log.put_in_transaction(most, 0, 1), Ok(most + 3));
}

/// What is remembered of uncommitted and committed transactions, against a look at the whole log.
#[test]
fn any_sequence_of_transactions_commits_and_truncations_is_remembered_as_the_log_says() {
    let mut repeated = 0;
    for seed in 0..200 {
        let mut random = Random::stream(seed, 78);
        let mut producers = Producers::new(RULES);
        let (mut log, mut commit, mut index) = (Vec::<ProducerEntry>::new(), 1, 1);
        for _ in 0..200 {
            match random.below(8) {
                0 => {
                    commit = random.between(commit, index);
                    producers.commit(Index(commit));
                }
                1 => {
                    let from = random.between(commit + 1, index + 1);
                    producers.truncate(Index(from));
                    log.retain(|entry| entry.batch.index.0 < from);
                    index = from - 1;
                }
                dice => {
                    let producer = i64::try_from(random.below(3)).expect("small");
                    let epoch = producers.status(producer).map_or(0, |status| status.epoch);
                    let mut entry = match dice {
                        2..4 => {
                            let time_ms = i64::try_from(index).expect("small");
                            marker(producer, epoch + i16::from(random.chance(1, 2)), 0, time_ms)
                        }
                        _ => ProducerEntry { kind: EntryKind::Transactional, ..batch(producer, epoch, 0, 1) },
                    };
                    let verdict = producers.judge(&entry, Source::Coordinator, Mutant::None);
                    if verdict == Verdict::New {
                        index += 1;
                        entry.batch.index = Index(index);
                        entry.batch.base_offset = Offset(i64::try_from(index).expect("small"));
                        producers.append(entry);
                        log.push(entry);
                    } else {
                        assert!(matches!(verdict, Verdict::Repeated(_)), "{verdict:?}");
                        repeated += 1;
                    }
                }
            }
            producers.check(Index(index));
            for producer in 0..3 {
                let begun = log.iter().rev().filter(|entry| entry.producer_id == producer);
                let of_open = begun.take_while(|entry| entry.kind == EntryKind::Transactional);
                let first = of_open.last().map(|entry| entry.batch.base_offset);
                assert_eq!(producers.status(producer).and_then(|status| status.open_from), first, "seed {seed}: {log:?}");
            }
        }
        let mut rebuilt = ProducerTable::new(RULES);
        log.iter().filter(|entry| entry.batch.index.0 <= commit).for_each(|entry| rebuilt.apply(entry));
        assert_eq!(*producers.committed(), rebuilt, "seed {seed}: what is kept is what the log says");
    }
    assert!(repeated > 100, "{repeated}");
}

/// The last batches of each producer over the whole log, judged the slow way.
fn model(log: &[ProducerEntry], entry: &ProducerEntry) -> Verdict {
    let of: Vec<_> = log.iter().filter(|known| known.producer_id == entry.producer_id).collect();
    let Some(newest) = of.last() else { return Verdict::New };
    if entry.epoch < newest.epoch {
        return Verdict::Refused(ErrorCode::InvalidProducerEpoch);
    }
    let last = i64::from(newest.batch.sequence_first) + count(newest) - 1;
    let expected = if entry.epoch > newest.epoch { 0 } else { (last + 1) % (1 << 31) };
    let repeated = of.iter().rev().take(5).find(|known| {
        (known.epoch, known.batch.sequence_first, count(known)) == (entry.epoch, entry.batch.sequence_first, count(entry))
    });
    match repeated {
        Some(known) => Verdict::Repeated(known.batch),
        None if i64::from(entry.batch.sequence_first) == expected => Verdict::New,
        None => Verdict::Refused(ErrorCode::OutOfOrderSequenceNumber),
    }
}

#[test]
fn any_sequence_of_appends_commits_and_truncations_gives_the_models_verdicts() {
    let mut seen = [0; 3];
    for seed in 0..300 {
        let mut random = Random::stream(seed, 77);
        let mut producers = Producers::new(RULES);
        let (mut log, mut commit, mut index) = (Vec::<ProducerEntry>::new(), Index(1), 1);
        for _ in 0..200 {
            match random.below(10) {
                0 => {
                    commit = Index(random.between(commit.0, index));
                    producers.commit(commit);
                }
                1 => {
                    let from = Index(random.between(commit.0 + 1, index + 1));
                    producers.truncate(from);
                    log.retain(|entry| entry.batch.index < from);
                    index = from.0 - 1;
                }
                _ => {
                    let producer = i64::try_from(random.below(3)).expect("small");
                    let known = log.iter().rev().find(|known| known.producer_id == producer);
                    let (epoch, next) =
                        known.map_or((0, i32::MAX - 5), |known| (known.epoch, sequence_plus(known.batch.sequence_last, 1)));
                    let epoch = if random.chance(1, 10) { i16::try_from(random.below(4)).expect("small") } else { epoch };
                    let back = i32::try_from(if random.chance(1, 2) { 0 } else { random.below(9) }).expect("small");
                    let first = if random.chance(1, 10) { 0 } else { next.checked_sub(back).filter(|n| *n >= 0).unwrap_or(next) };
                    let count = i32::try_from(random.between(1, 2)).expect("small");
                    let mut entry = batch(producer, epoch, first, count);
                    let verdict = producers.judge(&entry, Source::Client, Mutant::None);
                    assert_eq!(verdict, model(&log, &entry), "seed {seed}: {entry:?} after {log:?}");
                    seen[match verdict {
                        Verdict::New => 0,
                        Verdict::Repeated(_) => 1,
                        Verdict::Refused(_) => 2,
                    }] += 1;
                    if verdict == Verdict::New {
                        index += 1;
                        entry.batch.index = Index(index);
                        entry.batch.base_offset = Offset(i64::try_from(index * 10).expect("small"));
                        producers.append(entry);
                        log.push(entry);
                    } else if random.chance(1, 5) {
                        // Entries without a producer.
                        index += 1;
                    }
                }
            }
            producers.check(Index(index));
        }
        let mut rebuilt = ProducerTable::new(RULES);
        log.iter().filter(|entry| entry.batch.index <= commit).for_each(|entry| rebuilt.apply(entry));
        assert_eq!(*producers.committed(), rebuilt, "seed {seed}: what is kept is what the log says");
    }
    assert!(seen.iter().all(|count| *count > 1000), "{seen:?}");
}

#[test]
fn freeing_memory_keeps_the_batches_that_are_not_committed() {
    let mut log = Log::new();
    assert_eq!(log.put(1, 0, 0, 2), Ok(0));
    log.producers.rest();
    assert_eq!(log.put(1, 0, 0, 2), Ok(0), "a repeated batch is not appended again");
}
