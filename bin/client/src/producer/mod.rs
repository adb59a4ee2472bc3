//! [`Producer`]: writes records to the partitions of a topic.
//!
//! The producer collects one batch per partition until a batch is full or the caller flushes. Then it sends all batches to the
//! leaders and waits for the acknowledgements. With acks=all it is idempotent (KIP-98): batches carry a producer id and sequence
//! numbers, so that the broker recognises a batch that arrives a second time.

mod partitioner;
mod transaction;

pub use partitioner::partition_of;

use crate::datetime::now_ms;
use crate::{Client, Failure, Target};
use ottla_core::log::sequence_plus;
use ottla_core::protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_core::protocol::messages::produce::{ProduceRequest, request, response};
use ottla_core::protocol::{Bytes, ErrorCode, Text};
use ottla_core::record::{BatchBuilder, Codec, Draft};
use std::borrow::BorrowMut;
use std::collections::BTreeMap;
use transaction::Transaction;

/// A batch with this many bytes of records is full. Brokers accept 1 MiB by default.
const BATCH_BYTES: usize = 512 * 1024;

/// Which replicas must have a record before the leader acknowledges it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, clap::ValueEnum)]
pub enum Acks {
    /// The producer does not wait for an acknowledgement.
    #[value(name = "0")]
    None,
    /// The leader acknowledges a record without waiting for the followers.
    #[value(name = "1")]
    Leader,
    /// The leader acknowledges a record after a majority of the partition's voting replicas has fsynced it.
    #[value(name = "all", alias = "-1")]
    All,
}

/// What a producer writes to, and how.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The topic.
    pub topic: String,
    /// The partition of all records, which must exist. Without it, the key chooses the partition.
    pub partition: Option<i32>,
    /// When a record counts as written.
    pub acks: Acks,
    /// Maximum number of records in a batch.
    pub batch_records: u32,
    /// The compression of the batches.
    pub codec: Codec,
}

/// The acknowledged records of a partition.
#[derive(Default, Debug)]
pub struct Written {
    /// How many.
    pub records: i64,
    /// The offset of the first one, if the broker said so.
    pub offset_first: Option<i64>,
    /// That of the last one.
    pub offset_last: Option<i64>,
}

/// A producer of one topic. It owns its client, or borrows it.
pub struct Producer<C = Client> {
    settings: Settings,
    client: C,
    partitions: i32,
    leaders: BTreeMap<i32, i32>,
    /// Producer id and epoch.
    identity: Option<(i64, i16)>,
    transaction: Option<Transaction>,
    sequences: BTreeMap<i32, i32>,
    batches: BTreeMap<i32, BatchBuilder>,
    /// The partition of records without a key until the next flush.
    sticky: i32,
    written: BTreeMap<i32, Written>,
}

impl Producer {
    /// A producer for records in transactions. A transaction that takes longer than `timeout_ms` is aborted.
    pub fn start_transactional(client: Client, settings: Settings, id: &str, timeout_ms: i32) -> Result<Producer, Failure> {
        let mut producer = Producer::new(client, settings)?;
        let transaction = Transaction::start(&mut producer.client, id, timeout_ms)?;
        producer.identity = Some(transaction.identity());
        producer.transaction = Some(transaction);
        Ok(producer)
    }

    /// Commits the transaction with all records so far.
    pub fn commit(&mut self) -> Result<(), Failure> {
        self.flush()?;
        self.end(true)
    }

    /// Aborts the transaction.
    pub fn abort(&mut self) -> Result<(), Failure> {
        self.batches.clear();
        self.end(false)
    }

    fn end(&mut self, is_commit: bool) -> Result<(), Failure> {
        let Some(transaction) = &mut self.transaction else { return Ok(()) };
        if transaction.end(&mut self.client, is_commit)? {
            self.sequences.clear();
            self.identity = Some(transaction.identity());
        }
        Ok(())
    }
}

impl<C: BorrowMut<Client>> Producer<C> {
    /// A producer without transactions. The topic must exist.
    pub fn start(client: C, settings: Settings) -> Result<Self, Failure> {
        let mut producer = Producer::new(client, settings)?;
        if producer.settings.acks == Acks::All {
            producer.identity = identity(producer.client.borrow_mut())?;
        }
        Ok(producer)
    }

    fn new(mut client: C, settings: Settings) -> Result<Self, Failure> {
        let partitions = client.borrow_mut().persist(|client| client.partitions(&settings.topic))?;
        Ok(Producer {
            client,
            partitions: i32::try_from(partitions.len()).expect("partition numbers are i32"),
            leaders: leaders(&partitions),
            identity: None,
            transaction: None,
            sequences: BTreeMap::new(),
            batches: BTreeMap::new(),
            sticky: 0,
            written: BTreeMap::new(),
            settings,
        })
    }

    /// The acknowledged records of each partition.
    pub fn written(&self) -> &BTreeMap<i32, Written> {
        &self.written
    }

    /// Adds a record with the present time.
    pub fn add(&mut self, record: &Draft<'_>) -> Result<(), Failure> {
        let partition = self.settings.partition.unwrap_or_else(|| match record.key {
            Some(key) => partition_of(key, self.partitions),
            None => self.sticky,
        });
        self.add_to(partition, record)
    }

    /// The same, for a partition that the topic has.
    pub fn add_to(&mut self, partition: i32, record: &Draft<'_>) -> Result<(), Failure> {
        let (identity, codec, is_transactional) = (self.identity, self.settings.codec, self.transaction.is_some());
        let sequence = self.sequences.get(&partition).copied().unwrap_or(0);
        let batch = self.batches.entry(partition).or_insert_with(|| match identity {
            Some((id, epoch)) if is_transactional => BatchBuilder::new().codec(codec).in_transaction(id, epoch, sequence),
            Some((id, epoch)) => BatchBuilder::new().codec(codec).producer(id, epoch, sequence),
            None => BatchBuilder::new().codec(codec),
        });
        batch.add(&Draft { timestamp: now_ms(), ..*record });
        let is_full = batch.count().unsigned_abs() >= self.settings.batch_records || batch.body_bytes() >= BATCH_BYTES;
        if is_full { self.flush() } else { Ok(()) }
    }

    /// Sends the collected batches and waits for the acknowledgements.
    pub fn flush(&mut self) -> Result<(), Failure> {
        let collected = std::mem::take(&mut self.batches);
        if collected.is_empty() {
            return Ok(());
        }
        self.sticky = (self.sticky + 1) % self.partitions.max(1);
        let mut waiting: BTreeMap<i32, (Bytes, i32)> =
            collected.iter().map(|(partition, batch)| (*partition, (batch.build().freeze(), batch.count()))).collect();
        let Producer { settings, client, leaders: known, written, transaction, .. } = self;
        let client: &mut Client = client.borrow_mut();
        if let Some(transaction) = transaction {
            transaction.add(client, &settings.topic, collected.keys().copied())?;
        }
        let transactional_id = transaction.as_ref().map(Transaction::id);
        client.persist(|client| {
            let result = send(client, settings, &transactional_id, known, &mut waiting, written);
            if result.is_err() {
                // The next attempt goes to the leaders of that moment.
                *known = leaders(&client.partitions(&settings.topic)?);
            }
            result
        })?;
        for (partition, batch) in &collected {
            let sequence = self.sequences.entry(*partition).or_insert(0);
            *sequence = sequence_plus(*sequence, batch.count());
        }
        Ok(())
    }
}

/// Sends all waiting batches once, and removes each acknowledged batch from `waiting`. Asks all leaders before it returns a failure.
fn send(
    client: &mut Client,
    settings: &Settings,
    transactional_id: &Option<Text>,
    leaders: &BTreeMap<i32, i32>,
    waiting: &mut BTreeMap<i32, (Bytes, i32)>,
    written: &mut BTreeMap<i32, Written>,
) -> Result<(), Failure> {
    let mut by_leader: BTreeMap<i32, Vec<request::PartitionData>> = BTreeMap::new();
    let mut failure = None;
    for (partition, (batch, _)) in waiting.iter() {
        match leaders.get(partition) {
            Some(leader) => by_leader
                .entry(*leader)
                .or_default()
                .push(request::PartitionData { index: *partition, records: Some(batch.clone().into()) }),
            None => {
                let about = format!("partition {partition} of topic {}", settings.topic);
                failure = Some(Failure::Told { code: ErrorCode::LeaderNotAvailable, message: None, about });
            }
        }
    }
    for (leader, partition_data) in by_leader {
        let numbers: Vec<i32> = partition_data.iter().map(|data| data.index).collect();
        let request = ProduceRequest {
            transactional_id: transactional_id.clone(),
            acks: match settings.acks {
                Acks::None => 0,
                Acks::Leader => 1,
                Acks::All => -1,
            },
            timeout_ms: i32::try_from(client.patience().as_millis()).unwrap_or(i32::MAX),
            topic_data: vec![request::TopicData {
                name: Text::from(settings.topic.as_str()),
                partition_data,
                ..Default::default()
            }],
        };
        let outcome = if settings.acks == Acks::None {
            client.tell(Target::Broker(leader), &request).map(|()| numbers.into_iter().map(|number| (number, None)).collect())
        } else {
            client.ask(Target::Broker(leader), &request).map(|answer| {
                Client::note_throttle(answer.throttle_time_ms);
                let all = answer.responses.into_iter().flat_map(|topic| topic.partition_responses);
                all.map(|partition| (partition.index, Some(partition))).collect()
            })
        };
        let answers: Vec<(i32, Option<response::PartitionResponses>)> = match outcome {
            Ok(answers) => answers,
            Err(other) => {
                failure = Some(other);
                continue;
            }
        };
        for (partition, answer) in answers {
            match judge(settings, partition, answer.as_ref()) {
                Ok(offset) => note(waiting, written, partition, offset),
                Err(other) => failure = Some(other),
            }
        }
    }
    match failure {
        Some(failure) => Err(failure),
        None if waiting.is_empty() => Ok(()),
        None => Err(Failure::Nonsense(format!("the answer leaves out partitions of topic {}", settings.topic))),
    }
}

/// The offset of the first record, if the answer has one.
fn judge(settings: &Settings, partition: i32, answer: Option<&response::PartitionResponses>) -> Result<Option<i64>, Failure> {
    let Some(answer) = answer else { return Ok(None) };
    if answer.error_code == ErrorCode::DuplicateSequenceNumber.code() {
        // An earlier attempt wrote this batch; the broker no longer knows its offset.
        return Ok(None);
    }
    let about = || format!("partition {partition} of topic {}", settings.topic);
    Failure::check(answer.error_code, answer.error_message.as_ref(), about)?;
    Ok((answer.base_offset >= 0).then_some(answer.base_offset))
}

fn note(waiting: &mut BTreeMap<i32, (Bytes, i32)>, written: &mut BTreeMap<i32, Written>, partition: i32, offset: Option<i64>) {
    let Some((_, count)) = waiting.remove(&partition) else { return };
    let entry = written.entry(partition).or_default();
    entry.records += i64::from(count);
    entry.offset_first = entry.offset_first.or(offset);
    entry.offset_last = offset.map(|first| first + i64::from(count) - 1).or(entry.offset_last);
}

fn identity(client: &mut Client) -> Result<Option<(i64, i16)>, Failure> {
    if !client.persist(|client| client.speaks::<InitProducerIdRequest>(Target::Any))? {
        return Ok(None);
    }
    let request = InitProducerIdRequest { transactional_id: None, transaction_timeout_ms: i32::MAX, ..Default::default() };
    let answer = client.persist(|client| {
        let answer = client.ask(Target::Any, &request)?;
        Failure::check(answer.error_code, None, || "a producer id".to_owned())?;
        Ok(answer)
    })?;
    Ok(Some((answer.producer_id, answer.producer_epoch)))
}

fn leaders(partitions: &[ottla_core::protocol::messages::metadata::response::Partitions]) -> BTreeMap<i32, i32> {
    let led = partitions.iter().filter(|partition| partition.leader_id >= 0);
    led.map(|partition| (partition.partition_index, partition.leader_id)).collect()
}
