//! Maps a group id or a transactional id to a partition of `__consumer_offsets` or `__transaction_state`. The leader of that
//! partition is the coordinator.
//!
//! Ottla chooses the same partition as Kafka does, so Kafka's tools find the records of a group or transaction there.
//!
//! Source: Kafka `GroupCoordinatorService.partitionFor`, `TransactionStateManager.partitionFor`.

/// The partition of a key among so many: the absolute value of the key's hash in Java, modulo the number of partitions.
#[must_use]
pub fn partition_for(key: &str, partitions: i32) -> i32 {
    let hash = key.encode_utf16().fold(0i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
    // Kafka takes 0 for the one hash without an absolute value.
    hash.checked_abs().unwrap_or(0) % partitions.max(1)
}

#[cfg(test)]
mod tests {
    use super::partition_for;

    /// Partitions that a real Kafka chose, and the hash without an absolute value.
    #[test]
    fn a_key_has_the_partition_that_kafka_gives_it() {
        let expected = [("", 0), ("g1", 42), ("polygenelubricants", 0), ("a", 47), ("ä", 28), ("😀", 49)];
        for (key, partition) in expected {
            assert_eq!(partition_for(key, 50), partition, "{key}");
        }
    }
}
