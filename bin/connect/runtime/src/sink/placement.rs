//! Makes sure that each key stays in one partition, for a sink in which a key's last record wins.
//!
//! The brokers don't tell whether a topic has grown, and the keys don't fit into memory. But while one function of the key gives
//! the partition of every record, no key is in two. So a sink only remembers which of the usual partitioners have missed a record.

use super::checkpoint::{Place, key_of};
use super::delivery::Delivery;
use super::inputs::Original;
use crate::options::CUSTOM_PARTITIONER;
use crate::partitions::describe;
use crate::{Error, Result};
use ottla_client_core::{TopicPartition, partition_of};

/// Checkpoints store a bit for each, so the order must stay.
const PARTITIONERS: [fn(&[u8], i32) -> i32; 7] = [
    partition_of,
    // Kafka Streams and SQL leave out the one or two times at the end of a window's key.
    |key, count| partition_of(&key[..key.len().saturating_sub(8)], count),
    |key, count| partition_of(&key[..key.len().saturating_sub(16)], count),
    // The default of librdkafka.
    |key, count| (crc_fast::crc32_iso_hdlc(key) % count.cast_unsigned()).cast_signed(),
    // Clients in Go drop the sign in different ways.
    |key, count| (fnv1a(key).cast_signed() % count).abs(),
    |key, count| (fnv1a(key).cast_signed() & i32::MAX) % count,
    |key, count| (fnv1a(key) % count.cast_unsigned()).cast_signed(),
];
const ALL: u8 = (1 << PARTITIONERS.len()) - 1;

fn fnv1a(key: &[u8]) -> u32 {
    key.iter().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193))
}

/// Fails unless a partitioner explains this record and all earlier ones of its topic. `place` is its key in the checkpoint.
pub(super) async fn check(delivery: &mut Delivery<'_>, place: &str, Original { at, offset, raw }: &Original) -> Result<()> {
    let Delivery { io, job, topics, position, .. } = delivery;
    let topic = topics.get(&at.topic).filter(|topic| topic.partitions > 1 && job.checks_placement);
    let (Some(topic), Some(key), Some(&Place { missed: before, .. })) = (topic, &raw.key, position.places.get(place)) else {
        return Ok(());
    };
    let misses = |index: &usize| before & (1 << index) == 0 && PARTITIONERS[*index](key, topic.partitions) != at.partition;
    let missed = (0..PARTITIONERS.len()).filter(misses).fold(before, |bits, index| bits | (1 << index));
    if missed == before {
        return Ok(());
    }
    if describe(io, vec![at.topic.clone()]).await?.get(&at.topic) != Some(topic) {
        return Err(Error::Outage(format!("topic {} has changed", at.topic)));
    }
    let places = (0..topic.partitions).filter_map(|number| position.places.get(&key_of(&TopicPartition::new(&at.topic, number))));
    if places.fold(missed, |bits, place| bits | place.missed) == ALL {
        return Err(Error::Fatal(format!(
            "the key at offset {offset} of {at} may also be in another partition, so an older record could win: usually the \
             producers have different partitioners, so set partitioner=murmur2_random in kcat and other clients of librdkafka; if \
             each key has always been in one partition, set {CUSTOM_PARTITIONER}=true to go on; if keys have moved, as when a topic \
             gets more partitions, create and fill it again, empty the target and run `ottla connect reset {}`",
            io.names().connector
        )));
    }
    position.places.entry(place.to_owned()).and_modify(|place| place.missed = missed);
    Ok(())
}
