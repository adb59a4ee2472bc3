//! The records of `__transaction_state`, as Kafka 4.3 writes them, so that its tools can read that topic.
//!
//! ```text
//! key:   type i16 = 0, transactional id
//! value: version i16 = 1, then the fields of `TransactionLogValue`; none for a tombstone
//! ```
//!
//! The coordinator also reads version 0 of these records. Ottla adds two tagged fields, which Kafka skips. `last_producer_epoch`
//! lets a client repeat InitProducerId after the coordinator has moved. `log_ids` has Ottla's unique id of each partition in the
//! transaction. With it, a broker can distinguish a deleted partition from a new one that is not in its metadata yet.

use super::transaction::{State, Transaction};
use super::{NamedPartition, Producer, TransactionVersion};
use crate::coordinator::CoordinatorRecord;
use crate::ids::LogId;
use crate::protocol::messages::stored::transaction_log_key::TransactionLogKey;
use crate::protocol::messages::stored::transaction_log_value::{TransactionLogValue, TransactionPartitions};
use crate::protocol::{Bytes, Reader, Text, Writer};
use crate::sorted::SortedMap;

/// The type of the key.
const TRANSACTION_LOG: i16 = 0;
/// The version in which values are written.
const VALUE_VERSION: i16 = 1;

/// The record of a transactional id; without a state it is a tombstone.
#[must_use]
pub fn encode(id: &Text, transaction: Option<&Transaction>) -> CoordinatorRecord {
    let key = TransactionLogKey { transactional_id: id.clone() };
    CoordinatorRecord {
        key: Writer::versioned(TRANSACTION_LOG, |writer| key.encode(writer, 0)).to_vec(),
        value: transaction.map(|transaction| {
            let value = to_value(transaction);
            Writer::versioned(VALUE_VERSION, |writer| value.encode(writer, VALUE_VERSION)).to_vec()
        }),
    }
}

/// Reads a record. `None` if this version of Ottla does not know it.
#[must_use]
pub fn decode(record: &CoordinatorRecord) -> Option<(Text, Option<Transaction>)> {
    let (TRANSACTION_LOG, mut key) = read_version(&record.key)? else { return None };
    let id = TransactionLogKey::decode(&mut key, 0).ok()?.transactional_id;
    let Some(value) = &record.value else { return Some((id, None)) };
    let (version @ 0..=VALUE_VERSION, mut value) = read_version(value)? else { return None };
    let transaction = from_value(TransactionLogValue::decode(&mut value, version).ok()?)?;
    Some((id, Some(transaction)))
}

fn read_version(bytes: &[u8]) -> Option<(i16, Reader)> {
    Reader::versioned(Bytes::copy_from_slice(bytes)).ok()
}

fn to_value(transaction: &Transaction) -> TransactionLogValue {
    let state = State::ALL.iter().position(|state| *state == transaction.state).expect("all states are listed");
    TransactionLogValue {
        producer_id: transaction.producer.id,
        producer_epoch: transaction.producer.epoch,
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_status: i8::try_from(state).expect("a few"),
        transaction_partitions: (transaction.state != State::Empty).then(|| by_topic(&transaction.partitions)),
        transaction_last_update_timestamp_ms: transaction.updated_ms,
        transaction_start_timestamp_ms: transaction.started_ms,
        previous_producer_id: transaction.previous_producer_id,
        next_producer_id: transaction.next_producer_id,
        client_transaction_version: transaction.version.0,
        last_producer_epoch: transaction.last_epoch,
        ..TransactionLogValue::default()
    }
}

fn by_topic(partitions: &SortedMap<NamedPartition, Option<LogId>>) -> Vec<TransactionPartitions> {
    let mut topics: Vec<TransactionPartitions> = Vec::new();
    for ((topic, number), log_id) in partitions {
        if topics.last().is_none_or(|last| last.topic != *topic) {
            topics.push(TransactionPartitions { topic: topic.clone(), ..TransactionPartitions::default() });
        }
        let last = topics.last_mut().expect("it has one");
        last.partition_ids.push(*number);
        // The controller's log is no partition, so its number stands for none.
        last.log_ids.push(i64::try_from(log_id.unwrap_or(LogId::CONTROLLER).0).unwrap_or(0));
    }
    for topic in &mut topics {
        if topic.log_ids.iter().all(|log_id| *log_id == 0) {
            topic.log_ids.clear();
        }
    }
    topics
}

fn from_value(value: TransactionLogValue) -> Option<Transaction> {
    let state = *State::ALL.get(usize::try_from(value.transaction_status).ok()?)?;
    let mut partitions = SortedMap::new();
    for topic in value.transaction_partitions.into_iter().flatten() {
        let log_ids = topic.log_ids.into_iter().chain(core::iter::repeat(0));
        for (number, log_id) in topic.partition_ids.into_iter().zip(log_ids) {
            let log_id = u64::try_from(log_id).ok().filter(|log_id| *log_id != 0).map(LogId);
            partitions.insert((topic.topic.clone(), number), log_id);
        }
    }
    if !(state == State::Ongoing || state.is_ending()) {
        partitions.clear();
    }
    Some(Transaction {
        state,
        producer: Producer { id: value.producer_id, epoch: value.producer_epoch },
        last_epoch: value.last_producer_epoch,
        previous_producer_id: value.previous_producer_id,
        next_producer_id: value.next_producer_id,
        timeout_ms: value.transaction_timeout_ms,
        partitions,
        started_ms: value.transaction_start_timestamp_ms,
        updated_ms: value.transaction_last_update_timestamp_ms,
        version: TransactionVersion(value.client_transaction_version),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{BatchHeader, Records};

    /// The records that a real Kafka 4.3.1 wrote to `__transaction_state`.
    fn kafkas_records() -> Vec<CoordinatorRecord> {
        let mut rest = &include_bytes!("../../../../../tests/golden/records/transaction_state.log")[..];
        let mut records = Vec::new();
        while let Ok(header) = BatchHeader::parse(rest) {
            let batch;
            (batch, rest) = rest.split_at(header.total_len());
            records.extend(Records::new(&batch[BatchHeader::SIZE..], header.record_count).map(|record| {
                let record = record.expect("Kafka wrote it");
                let key = record.key.expect("each record has a key").to_vec();
                CoordinatorRecord { key, value: record.value.map(<[u8]>::to_vec) }
            }));
        }
        assert!(rest.is_empty(), "{} bytes left", rest.len());
        records
    }

    /// Kafka lists topics in the order of their hashes, so only the records of one topic are equal byte for byte.
    #[test]
    fn records_are_kafkas_own() {
        let records = kafkas_records();
        assert!(records.len() > 10, "{} records", records.len());
        let mut equal = 0;
        for record in &records {
            let (id, transaction) = decode(record).unwrap_or_else(|| panic!("{record:?}"));
            let encoded = encode(&id, transaction.as_ref());
            assert_eq!(decode(&encoded), Some((id, transaction)));
            assert_eq!(encoded.value.as_ref().map(Vec::len), record.value.as_ref().map(Vec::len));
            equal += usize::from(encoded == *record);
        }
        assert_eq!(records.len() - equal, 2, "those with two topics");
    }

    #[test]
    fn a_record_of_version_0_is_read() {
        let (id, transaction) = decode(&kafkas_records()[1]).expect("it is Kafka's");
        let transaction = transaction.expect("it is no tombstone");
        let old = Writer::versioned(0, |writer| to_value(&transaction).encode(writer, 0)).to_vec();
        let read = decode(&CoordinatorRecord { value: Some(old), ..encode(&id, None) }).and_then(|(_, read)| read);
        assert_eq!(read, Some(Transaction { previous_producer_id: -1, version: TransactionVersion::V0, ..transaction }));
    }

    #[test]
    fn records_of_other_programs_are_skipped() {
        for key in [&b""[..], b"k", &[0, 99, 1], &[0, 0, 0, 200]] {
            assert_eq!(decode(&CoordinatorRecord { key: key.to_vec(), value: None }), None);
        }
        let record = encode(&"a".into(), None);
        for value in [&b""[..], &[0, 2, 1], &[0, 1, 1]] {
            assert_eq!(decode(&CoordinatorRecord { value: Some(value.to_vec()), ..record.clone() }), None);
        }
    }
}
