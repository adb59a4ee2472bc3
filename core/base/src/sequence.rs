//! Counts the sequence numbers of an idempotent producer, for the producer and for the log.

/// The sequence that lies `delta` (0 or more) after `sequence`. 0 follows 2147483647.
#[must_use]
pub fn sequence_plus(sequence: i32, delta: i32) -> i32 {
    let sum = i64::from(sequence) + i64::from(delta);
    i32::try_from(sum % (i64::from(i32::MAX) + 1)).expect("the remainder is in the range of sequences")
}
