//! Tests of dead letters whose records are in batches that unpack to many megabytes.

use super::letters::{copying, letters, noise};
use super::*;
use crate::config::share::DEAD_LETTER_COPY;
use crate::limits::{DEAD_LETTER_SOURCE_BYTES_MAX, REQUEST_BYTES_MAX};
use crate::record::Codec;

/// Writes a compressed batch with these values to a partition.
fn put(queue: &mut Queue, partition: i32, values: &[&[u8]]) {
    let mut batch = BatchBuilder::new().codec(Codec::Zstd);
    values.iter().for_each(|value| batch.push(queue.rig.now.wall.0, None, Some(value)));
    let answer = queue.rig.ask(&to("jobs", -1, &[(partition, Some(batch.build().freeze()))]), 9);
    assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
}

/// Rejects the offsets from 0 to `last`.
fn reject(queue: &mut Queue, partition_index: i32, last: i64) {
    assert!(!queue.fetch("a", 99).is_empty());
    let mut request = queue.verdict("a", (0, last), Reject);
    request.topics[0].partitions.swap(0, partition_index.unsigned_abs() as usize);
    request.topics[0].partitions.iter_mut().zip(0..).for_each(|(one, index)| one.partition_index = index);
    assert!(queue.ask(&request).responses[0].partitions.iter().all(|one| one.acknowledge_error_code == 0));
}

#[test]
fn a_letter_that_no_log_can_hold_waits_with_its_cause() {
    let mut queue = copying(Queue::new(&[]), &[("max.message.bytes", "1000000000")]);
    put(&mut queue, 0, &[&vec![0; REQUEST_BYTES_MAX]]);
    reject(&mut queue, 0, 0);
    queue.rig.advance(2_000);
    assert!(queue.describe().contains("No topic takes so many"), "{}", queue.describe());
    assert_eq!(queue.set(DEAD_LETTER_COPY, "false"), 0);
    queue.rig.advance(1_100);
    assert_eq!(letters(&mut queue).len(), 1);
}

#[test]
fn a_letter_that_is_too_large_is_unpacked_once() {
    let mut queue = copying(Queue::new(&[]), &[("max.message.bytes", "1000")]);
    put(&mut queue, 0, &[&[noise(5_000), vec![0; DEAD_LETTER_SOURCE_BYTES_MAX]].concat()]);
    reject(&mut queue, 0, 0);
    queue.rig.advance(100);
    let turn = queue.rig.broker.sharing.unpacking.turn_of(&queue.key());
    assert!(turn > queue.rig.now.monotonic);
    queue.rig.advance(40_000);
    assert_eq!(queue.rig.broker.sharing.unpacking.turn_of(&queue.key()), turn);
    assert!(queue.describe().contains("The letter of offset 0 has"));
}

#[test]
fn partitions_take_turns_to_unpack() {
    let mut queue = copying(Queue::with(2, &[], &[]), &[]);
    let large = vec![b'x'; DEAD_LETTER_SOURCE_BYTES_MAX + 1];
    for (partition, batches) in [(0, 6), (1, 1)] {
        (0..batches).for_each(|_| put(&mut queue, partition, &[&large]));
        reject(&mut queue, partition, batches - 1);
    }
    queue.rig.advance(5_000);
    let place = letters(&mut queue).iter().position(|letter| letter.contains("partition=1"));
    assert!(place.is_some_and(|place| place <= 2), "{place:?}");
}

#[test]
fn a_letter_that_is_too_large_goes_on_when_compaction_has_removed_its_record() {
    let compacted = [("cleanup.policy", "compact"), ("segment.ms", "1000"), ("min.cleanable.dirty.ratio", "0")];
    let mut queue = copying(Queue::with(1, &compacted, &[]), &[("max.message.bytes", "1000")]);
    let mut batch = BatchBuilder::new();
    batch.push(queue.rig.now.wall.0, Some(b"key"), Some(&noise(5_000)));
    queue.append(batch, 0);
    reject(&mut queue, 0, 0);
    queue.rig.advance(2_000);
    assert!(queue.describe().contains("The letter of offset 0 has"), "{}", queue.describe());
    for _ in 0..3 {
        queue.produce(1);
        queue.rig.advance(2_000);
    }
    queue.rig.advance(60_000);
    let letters = letters(&mut queue);
    assert!(letters.len() == 1 && letters[0].ends_with("The record is no longer in its topic."), "{letters:?}");
}
