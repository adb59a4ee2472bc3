//! Tests of the stored forms of tiered storage, and of the cache's bounds.

use super::cache::Cache;
use super::index::{ObjectRow, RemoteIndex};
use super::layout::checksum;
use super::*;
use crate::ids::{ClusterBirth, Index, LeaderEpoch, LogId, Offset, Term};
use crate::limits::{REMOTE_CACHE_BYTES_MAX, REMOTE_FLAWS_MAX, REMOTE_LOADS_MAX, REMOTE_OBJECTS_CACHED_MAX, REMOTE_SEGMENTS_MAX};
use crate::log::{AbortedTransaction, ProducerRules, ProducerTable, RemoteCommand, RemoteLog, RemoteSegment, SegmentId};
use crate::log::{decode_producers, encode_producers, test_batch};
use crate::mutant::Mutant;
use crate::time::Instant;

const NOW: Instant = Instant(0);
const SEGMENT: &str = "0100000000000000 0200000000000000 0300000000000000 0400000000000000 0500000000000000 0600000000000000 \
                       07000000 08000000 09000000 0a00000000000000";

fn segment(base: i64, end: i64) -> RemoteSegment {
    let (id, end) = (SegmentId { base: Offset(base), term: Term(3), nonce: 4 }, Offset(end));
    let (epoch_first, epoch_last) = (LeaderEpoch(7), LeaderEpoch(8));
    RemoteSegment { id, end, bytes: 5, max_timestamp: 6, epoch_first, epoch_last, index_length: 9, index_checksum: 10 }
}

fn add(base: i64, end: i64) -> RemoteCommand {
    RemoteCommand::Add(segment(base, end), Index(11))
}

#[track_caller]
fn assert_bytes(bytes: &[u8], hex: &str) {
    assert_eq!(bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat(), hex.replace(' ', ""));
}

#[test]
fn entries_and_the_list_keep_their_bytes() {
    for (command, hex) in [
        (add(1, 2), format!("520100 0b00000000000000 {SEGMENT}")),
        (RemoteCommand::Start(Offset(1)), "520101 0100000000000000".into()),
        (RemoteCommand::Clear(Offset(1)), "520102 0100000000000000".into()),
        (RemoteCommand::Forget(Offset(1)), "520103 0100000000000000".into()),
        (RemoteCommand::GiveUp(Offset(1), Offset(2)), "520104 0100000000000000 0200000000000000".into()),
    ] {
        let bytes = command.encode();
        assert_bytes(&bytes, &hex);
        assert_eq!(RemoteCommand::decode(&bytes), Some(command));
        assert!((0..bytes.len()).all(|length| RemoteCommand::decode(&bytes[..length]).is_none()));
    }
    let rules = ProducerRules { expiration_ms: 1, producers_max: 10, mutant: Mutant::None };
    let mut table = ProducerTable::new(rules);
    table.apply_remote(Index(12), add(1, 2));
    let bytes = encode_producers(&table);
    assert_bytes(
        &bytes[bytes.len() - 98..],
        &format!("52 5d000000 01 0c00000000000000 0b00000000000000 0000000000000000 {SEGMENT}"),
    );
    assert_eq!(decode_producers(bytes, rules), Some(table));
}

#[test]
fn ranges_that_are_given_up_merge_are_stored_and_end_with_their_records() {
    let (mut log, lose) = (RemoteLog::EMPTY.clone(), |first, end| RemoteCommand::GiveUp(Offset(first), Offset(end)));
    let commands = [add(0, 20), lose(8, 9), lose(2, 3), lose(12, 14), lose(3, 4), lose(7, 13)];
    (1..).zip(commands).for_each(|(index, command)| log.apply(Index(index), command));
    assert_eq!(log.given_up, [Offset(2)..Offset(4), Offset(7)..Offset(14)]);
    let ranges = "02000000 0200000000000000 0400000000000000 0700000000000000 0e00000000000000";
    assert_bytes(&log.encode()[..61], &format!("02 0600000000000000 0b00000000000000 0000000000000000 {ranges}"));
    assert_eq!(RemoteLog::decode(&log.encode()).as_ref(), Some(&log));
    log.apply(Index(7), RemoteCommand::Start(Offset(14)));
    assert_eq!(log.encode()[0], 1);
}

#[test]
fn a_partition_gives_up_no_range_beyond_its_limit() {
    let (mut log, end) = (RemoteLog::EMPTY.clone(), 2 * i64::try_from(REMOTE_FLAWS_MAX).unwrap());
    let losses = (0..=end).step_by(2).map(|first| RemoteCommand::GiveUp(Offset(first), Offset(first + 1)));
    (1..).zip([add(0, end + 1)].into_iter().chain(losses)).for_each(|(index, command)| log.apply(Index(index), command));
    assert_eq!((log.given_up.len(), log.may_give_up(), log.given_up_at(Offset(end))), (REMOTE_FLAWS_MAX, false, None));
    assert_eq!(RemoteLog::decode(&log.encode()), Some(log));
}

#[test]
fn the_index_and_the_names_keep_their_form() {
    let row =
        ObjectRow { base: Offset(5), end: Offset(7), max_timestamp: -1, length: 9, checksum: checksum(&["123456789".into()]) };
    let aborted = AbortedTransaction { producer_id: 1, first: Offset(2), marker: Offset(3), stable: Offset(4) };
    let index = RemoteIndex { objects: vec![row], aborted: vec![aborted] };
    let hex = "01 01000000 0500000000000000 0700000000000000 ffffffffffffffff 09000000 8898790a86148bae \
               0100000000000000 0200000000000000 0300000000000000 0400000000000000";
    assert_bytes(&index.encode(), hex);
    assert_eq!(RemoteIndex::decode(&index.encode()), Some(index));
    // The tests of `ottla-store` have the same name for these bytes.
    let name = "00000000000000000001-3-0000000000000004/00000000000000000005-00000000000000000007-ae8b14860a799888.log";
    assert_eq!(ObjectKey::of_batches(LogId(2), &segment(1, 7), &row).name(), name);
    assert_eq!(partition_folder(ClusterBirth(255), "a.b-0", LogId(17)), "tiered/00000000000000ff/a.b-0.17");
    assert_eq!(["a.b-0.17", "a-0.+17", "a-0", "../a.17"].map(log_of_folder), [Some(LogId(17)), None, None, None]);
    assert_eq!([&name[..39], "1-3-4"].map(segment_of_folder), [Some(segment(1, 2).id), None]);
}

#[test]
fn the_list_ignores_repeated_entries_overtaken_uploads_and_segments_beyond_its_limit() {
    let mut log = RemoteLog::EMPTY.clone();
    let commands = [add(0, 5), RemoteCommand::Clear(Offset(0)), add(0, 4), RemoteCommand::Start(Offset(6)), add(4, 8), add(6, 9)];
    for _ in 0..2 {
        (1..).zip(commands).for_each(|(index, command)| log.apply(Index(index), command));
        log.apply(Index(2), commands[1]);
        assert_eq!(log.segments, [segment(6, 9)]);
    }
    (9..).take(REMOTE_SEGMENTS_MAX).for_each(|base: i64| log.apply(Index(base.unsigned_abs()), add(base, base + 1)));
    assert!(log.is_full() && log.segments.len() == REMOTE_SEGMENTS_MAX);
}

fn key(log: usize, length: u64, checksum: u64) -> ObjectKey {
    let row = ObjectRow { base: Offset(0), end: Offset(1), max_timestamp: 0, length: length.try_into().unwrap(), checksum };
    ObjectKey::of_batches(LogId(log as u64), &segment(0, 1), &row)
}

#[test]
fn loads_are_bounded_in_number_and_in_bytes() {
    for (length, loads) in [(1, REMOTE_LOADS_MAX), (REMOTE_CACHE_BYTES_MAX / 3, 3), (REMOTE_CACHE_BYTES_MAX + 1, 1)] {
        let mut cache = Cache::default();
        (0..=REMOTE_OBJECTS_CACHED_MAX)
            .for_each(|log| assert_eq!(cache.get(NOW, key(log, length, 0)).err(), Some(Unread::Loading)));
        assert_eq!(cache.queued(), REMOTE_OBJECTS_CACHED_MAX);
        assert_eq!(core::iter::from_fn(|| cache.next_load(NOW)).count(), loads);
    }
}

#[test]
fn an_object_makes_room_only_after_its_reader_is_done_or_gone() {
    let mut batch = test_batch(1, 39, -1, 0);
    crate::record::patch_offset_and_epoch(&mut batch, Offset(0), LeaderEpoch(0));
    let batch = batch.freeze();
    let keys = [0, 1, 2].map(|log| key(log, 100, checksum(core::slice::from_ref(&batch))));
    let mut cache = Cache::default();
    cache.bytes_max = 150;
    keys.iter().for_each(|key| drop(cache.get(NOW, *key)));
    let load = |cache: &mut Cache, now| {
        let key = cache.next_load(now)?;
        (cache.loaded(now, key, StoreResult::object(batch.clone()), Mutant::None) == Finding::Good).then_some(key)
    };
    assert_eq!([load(&mut cache, NOW), load(&mut cache, NOW)], [Some(keys[0]), None]);
    cache.release(keys[0]);
    assert_eq!([load(&mut cache, NOW), load(&mut cache, NOW)], [Some(keys[1]), None]);
    assert_eq!(load(&mut cache, NOW.plus_ms(20_000)), Some(keys[2]));
    cache.expire(NOW.plus_ms(60_000));
    assert_eq!(cache.bytes(), 0);
}

#[test]
fn a_segment_without_records_does_not_stop_retention() {
    let mut log = RemoteLog::EMPTY.clone();
    log.segments = vec![RemoteSegment { bytes: 0, max_timestamp: -1, ..segment(0, 3) }, segment(3, 5)];
    assert_eq!([1_000, 1].map(|ms| log.expired(100, ms, 0, Offset(0))), [Offset(0), Offset(5)]);
}

#[test]
fn only_an_imported_remote_segment_without_timestamps_expires_with_the_next_one() {
    let mut log = RemoteLog::EMPTY.clone();
    log.segments = vec![RemoteSegment { max_timestamp: -1, ..segment(0, 3) }, segment(3, 5)];
    let starts = [(1, 0), (1, 3), (1_000, 3)].map(|(ms, imported)| log.expired(100, ms, 0, Offset(imported)));
    assert_eq!(starts, [0, 5, 0].map(Offset));
}

#[test]
fn the_indexes_of_many_partitions_leave_entries_for_batches() {
    let mut cache = Cache::default();
    (0..REMOTE_OBJECTS_CACHED_MAX).for_each(|log| drop(cache.get(NOW, ObjectKey::of_index(LogId(log as u64), &segment(0, 1)))));
    drop(cache.get(NOW, key(0, 1, 0)));
    assert_eq!(cache.queued(), REMOTE_OBJECTS_CACHED_MAX / 2 + 1);
}
