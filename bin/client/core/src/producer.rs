//! [`Producer`]: writes records to any partitions of any topics, with one request in flight to each of their leaders.
//!
//! A partition has one batch in flight, so retries keep the order. With acks=all, the producer is idempotent (KIP-98): batches
//! carry a producer id and sequence numbers, so that the broker recognises a batch that arrives a second time.
//!
//! After a failure, the producer can't know what the brokers have. It repeats that failure until the caller aborts. So a
//! transaction can't commit without a record or an offset that the producer has accepted.

use crate::call::Call;
use crate::leaders::Leaders;
use crate::offsets::{Committer, Positions};
use crate::produce::{self, Acks};
use crate::transaction::{Identity, NO_IDENTITY, Transaction, Transactional};
use crate::{Backoff, Exchange, Failure, RequestId, Target, TopicPartition};
use ottla_base::limits::{PARTITIONS_PER_REQUEST_MAX, REQUEST_BYTES_MAX};
use ottla_base::protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_base::protocol::messages::produce::ProduceRequest;
use ottla_base::protocol::{ApiKey, Bytes, ErrorCode, Text};
use ottla_base::record::{BatchBuilder, Codec, Draft};
use ottla_base::sequence::sequence_plus;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::task::{Poll, ready};

/// A batch with this many bytes of records is full. Brokers accept 1 MiB by default.
const BATCH_BYTES: usize = 512 * 1024;
/// A producer that holds so many bytes of unacknowledged records takes no more.
pub const BUFFER_BYTES_MAX: usize = 32 * 1024 * 1024;

/// How a producer writes. By default: idempotently, without compression or transactions.
#[derive(Clone, Debug)]
pub struct Settings {
    /// When a record counts as written. Transactions always use [`Acks::All`].
    pub acks: Acks,
    /// Maximum number of records in a batch.
    pub batch_records: u32,
    /// The compression of the batches.
    pub codec: Codec,
    /// With this, every record belongs to a transaction.
    pub transactional: Option<Transactional>,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings { acks: Acks::All, batch_records: u32::MAX, codec: Codec::None, transactional: None }
    }
}

/// The acknowledged records of a partition, also those of aborted transactions.
#[derive(Default, Debug)]
pub struct Written {
    /// How many.
    pub records: i64,
    /// The offset of the first one, if the broker said so.
    pub offset_first: Option<i64>,
    /// That of the last one.
    pub offset_last: Option<i64>,
}

/// A producer. A transaction begins with the first record or offset after the last commit or abort.
#[derive(Debug)]
pub struct Producer {
    settings: Settings,
    phase: Phase,
    failure: Option<Failure>,
    /// Whether `identity` is good for further batches.
    is_started: bool,
    identity: Identity,
    any_broker: Call,
    transaction: Option<Transaction>,
    leaders: Leaders,
    topic_lookup: Backoff,
    /// The partitions with unacknowledged records.
    queues: BTreeMap<TopicPartition, Queue>,
    queued_bytes: usize,
    buffer_bytes_max: usize,
    sequences: BTreeMap<TopicPartition, i32>,
    in_flight: BTreeMap<i32, (RequestId, Vec<TopicPartition>)>,
    written: BTreeMap<TopicPartition, Written>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    Writing,
    Committing,
    Aborting,
}

#[derive(Debug, Default)]
struct Queue {
    /// The oldest batch, from its first attempt on. A retry must send the same bytes.
    sent: Option<Sent>,
    unsent: VecDeque<BatchBuilder>,
    is_in_flight: bool,
    backoff: Backoff,
}

#[derive(Debug)]
struct Sent {
    batch: Bytes,
    records: i32,
    queued_bytes: usize,
}

impl Producer {
    /// A producer that has sent nothing.
    pub fn new(mut settings: Settings) -> Producer {
        if settings.transactional.is_some() {
            settings.acks = Acks::All;
        }
        Producer {
            transaction: settings.transactional.clone().map(Transaction::new),
            settings,
            phase: Phase::Writing,
            failure: None,
            is_started: false,
            identity: NO_IDENTITY,
            any_broker: Call::default(),
            leaders: Leaders::default(),
            topic_lookup: Backoff::default(),
            queues: BTreeMap::new(),
            queued_bytes: 0,
            buffer_bytes_max: BUFFER_BYTES_MAX,
            sequences: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            written: BTreeMap::new(),
        }
    }

    /// The same producer with another limit than [`BUFFER_BYTES_MAX`].
    pub fn with_buffer_bytes(self, buffer_bytes_max: usize) -> Producer {
        Producer { buffer_bytes_max, ..self }
    }

    /// Forgets all records, requests and failures. The next start ends the open transaction, as that of a new producer does.
    /// But it names the present epoch, so it fails if a successor has the transactional id (KIP-360).
    pub fn restart(&mut self) {
        let fresh = Producer::new(self.settings.clone()).with_buffer_bytes(self.buffer_bytes_max);
        *self = Producer { identity: self.identity, ..fresh };
    }

    /// The bytes of the records that wait for their acknowledgement.
    pub fn queued_bytes(&self) -> usize {
        self.queued_bytes
    }

    /// The acknowledged records of each partition.
    pub fn written(&self) -> &BTreeMap<TopicPartition, Written> {
        &self.written
    }

    /// Whether no record waits for its acknowledgement.
    pub fn is_flushed(&self) -> bool {
        self.queues.is_empty()
    }

    /// Queues a record. Returns true if it is time to flush, because a batch or the buffer is full.
    ///
    /// Refuses the record during a commit or an abort, and beyond [`BUFFER_BYTES_MAX`]. Also refuses one that fits in no request.
    /// The transaction can still commit without a refused record.
    pub fn add(&mut self, at: TopicPartition, record: &Draft<'_>) -> Result<bool, Failure> {
        self.check_writing()?;
        let headers = record.headers.iter().flat_map(|(key, value)| [Some(*key), *value]);
        let bytes: usize = headers.chain([record.key, record.value]).map(|part| part.map_or(0, <[u8]>::len)).sum();
        if bytes > REQUEST_BYTES_MAX {
            return Err(Failure::of(ErrorCode::MessageTooLarge, at));
        }
        if self.queued_bytes >= self.buffer_bytes_max {
            return Err(Failure::Misuse("the producer's buffer is full; flush it first"));
        }
        let has_room = |batch: &BatchBuilder, more: usize| {
            batch.count().unsigned_abs() < self.settings.batch_records && batch.body_bytes() + more < BATCH_BYTES
        };
        let unsent = &mut self.queues.entry(at).or_default().unsent;
        let open = unsent.pop_back_if(|batch| has_room(batch, bytes));
        let mut batch = open.unwrap_or_else(|| BatchBuilder::new().codec(self.settings.codec));
        self.queued_bytes -= batch.body_bytes();
        batch.add(record);
        self.queued_bytes += batch.body_bytes();
        let is_full = !unsent.is_empty() || !has_room(&batch, 0) || self.queued_bytes >= self.buffer_bytes_max;
        unsent.push_back(batch);
        Ok(is_full)
    }

    /// Makes a group's offsets part of the transaction: they count if and only if it commits.
    pub fn add_offsets(&mut self, group: &str, committer: Committer<'_>, offsets: &Positions) -> Result<(), Failure> {
        self.check_writing()?;
        self.transaction()?.add_offsets(group, committer, offsets);
        Ok(())
    }

    /// The number of partitions of a topic, if the producer knows it.
    pub fn partition_count(&self, topic: &str) -> Option<i32> {
        self.leaders.partition_count(topic).ok()
    }

    /// The same, but asks a broker if necessary. Fails if the topic does not exist.
    pub fn poll_partition_count(&mut self, exchange: &mut Exchange, topic: &str) -> Poll<Result<i32, Failure>> {
        let mut count = self.leaders.partition_count(topic);
        if count.is_err() {
            if !self.topic_lookup.is_due(exchange) {
                return Poll::Pending;
            }
            let refreshed = ready!(self.leaders.poll_refresh(exchange, [Text::from(topic)].iter()));
            count = refreshed.and_then(|()| self.leaders.partition_count(topic));
        }
        self.topic_lookup.settle(exchange, count).map_or(Poll::Pending, Poll::Ready)
    }

    /// Gets a producer id. With a transactional id, this fences earlier producers and ends the transaction that they left.
    /// The other methods do this first if it is necessary.
    pub fn poll_start(&mut self, exchange: &mut Exchange) -> Poll<Result<(), Failure>> {
        if self.is_started || self.settings.acks != Acks::All {
            return Poll::Ready(Ok(()));
        }
        let identity = if let Some(transaction) = &mut self.transaction {
            ready!(transaction.poll_start(exchange, self.identity))?
        } else {
            let request =
                InitProducerIdRequest { transactional_id: None, transaction_timeout_ms: i32::MAX, ..Default::default() };
            let result = ready!(self.any_broker.poll(exchange, i16::MAX, request, |response| {
                Failure::check(response.error_code, None, || "a producer id".to_owned())?;
                Ok((response.producer_id, response.producer_epoch))
            }));
            if matches!(result, Err(Failure::Unspoken { .. })) { NO_IDENTITY } else { result? }
        };
        self.set_identity(identity);
        self.is_started = true;
        Poll::Ready(Ok(()))
    }

    /// A group's committed offsets, after earlier producers with this transactional id can no longer change them.
    pub fn poll_committed(
        &mut self,
        exchange: &mut Exchange,
        group: &str,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Poll<Result<Positions, Failure>> {
        self.check_writing()?;
        ready!(self.poll_start(exchange))?;
        self.transaction()?.poll_committed(exchange, group, Some(partitions))
    }

    /// Sends the transaction's offsets, and then reads those that they will replace. Later commits of others outweigh them, so a
    /// caller that aborts at an unexpected result overwrites none.
    #[doc(hidden)]
    pub fn poll_replaced(&mut self, exchange: &mut Exchange, group: &str) -> Poll<Result<Positions, Failure>> {
        self.check_writing()?;
        ready!(self.poll_start(exchange))?;
        let identity = self.identity;
        ready!(self.transaction()?.poll_offsets(exchange, identity))?;
        self.transaction()?.poll_committed(exchange, group, None)
    }

    /// Sends the queued records. Ready when all are acknowledged. The caller may add more in the meantime.
    pub fn poll_flush(&mut self, exchange: &mut Exchange) -> Poll<Result<(), Failure>> {
        self.receive(exchange);
        if self.failure.is_none()
            && !self.queues.is_empty()
            && let Poll::Ready(Err(failure)) = self.poll_send(exchange)
        {
            self.failure = Some(failure);
        }
        match &self.failure {
            // The other leaders' answers still count for `written`.
            Some(failure) if self.in_flight.is_empty() => Poll::Ready(Err(failure.clone())),
            None if self.queues.is_empty() => Poll::Ready(Ok(())),
            Some(_) | None => Poll::Pending,
        }
    }

    /// Flushes, and commits the transaction if there is one.
    ///
    /// After a failure, the transaction may have committed or not. Start a new producer, and read its group's offsets.
    pub fn poll_commit(&mut self, exchange: &mut Exchange) -> Poll<Result<(), Failure>> {
        if self.phase == Phase::Aborting {
            return Poll::Ready(self.check_writing());
        }
        self.phase = Phase::Committing;
        ready!(self.poll_flush(exchange))?;
        let result = ready!(self.poll_end(exchange, true));
        self.failure = result.clone().err();
        Poll::Ready(result)
    }

    /// Drops the queued records, and aborts the transaction if there is one. After that, a failed producer can write again.
    pub fn poll_abort(&mut self, exchange: &mut Exchange) -> Poll<Result<(), Failure>> {
        if std::mem::replace(&mut self.phase, Phase::Aborting) != Phase::Aborting {
            (self.queues, self.queued_bytes) = (BTreeMap::new(), 0);
            self.transaction.iter_mut().for_each(|transaction| transaction.cancel(exchange));
        }
        self.receive(exchange);
        if !self.in_flight.is_empty() {
            return Poll::Pending;
        }
        let result = ready!(self.poll_end(exchange, false));
        self.failure = result.clone().err();
        // The brokers may have a dropped batch or not, so sequence numbers must begin again, with another epoch or id.
        // That epoch also fences the cancelled requests.
        self.is_started &= self.transaction.as_ref().is_some_and(Transaction::is_version_2);
        Poll::Ready(result)
    }

    fn poll_end(&mut self, exchange: &mut Exchange, is_commit: bool) -> Poll<Result<(), Failure>> {
        if is_commit {
            ready!(self.poll_start(exchange))?;
        }
        if let Some(transaction) = &mut self.transaction {
            ready!(transaction.poll_offsets(exchange, self.identity))?;
            let next = ready!(transaction.poll_end(exchange, self.identity, is_commit))?;
            // The next transaction gets the new epoch, so that a refusal does not hide this one's result.
            self.is_started &= !transaction.take_strays();
            self.set_identity(next);
        }
        self.phase = Phase::Writing;
        Poll::Ready(Ok(()))
    }

    fn set_identity(&mut self, identity: Identity) {
        if std::mem::replace(&mut self.identity, identity) != identity {
            self.sequences.clear();
        }
    }

    fn transaction(&mut self) -> Result<&mut Transaction, Failure> {
        self.transaction.as_mut().ok_or(Failure::Misuse("the producer has no transactional id"))
    }

    fn check_writing(&self) -> Result<(), Failure> {
        match &self.failure {
            Some(failure) => Err(failure.clone()),
            None if self.phase == Phase::Writing => Ok(()),
            None => Err(Failure::Misuse("the producer has not finished its commit or abort")),
        }
    }

    /// Sends a request to each leader that has none.
    fn poll_send(&mut self, exchange: &mut Exchange) -> Poll<Result<(), Failure>> {
        ready!(self.poll_start(exchange))?;
        if let Some(transaction) = &mut self.transaction {
            ready!(transaction.poll_add(exchange, self.identity, self.queues.keys()))?;
        }
        for (leader, mut partitions) in self.due_by_leader(exchange)? {
            partitions.truncate(PARTITIONS_PER_REQUEST_MAX);
            let batches: Vec<_> = partitions.iter().filter_map(|at| Some((at, self.next_batch(at)?))).collect();
            let timeout_ms = i32::try_from(exchange.patience().as_millis()).unwrap_or(i32::MAX);
            let transactional_id = self.transaction.as_ref().map(|transaction| transaction.settings.id.clone());
            let request = ProduceRequest { transactional_id, ..produce::request(batches, self.settings.acks, timeout_ms) };
            let outgoing = exchange.send(Target::Broker(leader), request);
            outgoing.has_response = self.settings.acks != Acks::None;
            if let Some(transaction) = &self.transaction {
                outgoing.versions.1 = outgoing.versions.1.min(transaction.version_max(ApiKey::Produce));
            }
            self.in_flight.insert(leader, (outgoing.id, partitions));
        }
        Poll::Ready(Ok(()))
    }

    /// The partitions that can send a batch now. Asks for the leaders of those that lack one.
    fn due_by_leader(&mut self, exchange: &mut Exchange) -> Result<BTreeMap<i32, Vec<TopicPartition>>, Failure> {
        let mut due: Vec<_> = self.queues.iter_mut().collect();
        due.retain_mut(|(_, queue)| !queue.is_in_flight && queue.backoff.is_due(exchange));
        let mut refreshed = Poll::Pending;
        if due.iter().any(|(at, _)| self.leaders.leader(at).is_err()) {
            refreshed = self.leaders.poll_refresh(exchange, due.iter().map(|(at, _)| &at.topic));
        }
        let mut by_leader: BTreeMap<i32, Vec<TopicPartition>> = BTreeMap::new();
        for (at, queue) in due {
            match (self.leaders.partition_count(&at.topic).and_then(|_| self.leaders.leader(at)), &refreshed) {
                (Ok(leader), _) if !self.in_flight.contains_key(&leader) => by_leader.entry(leader).or_default().push(at.clone()),
                (Err(failure), Poll::Ready(refreshed)) => {
                    queue.backoff.settle(exchange, refreshed.clone().and(Err(failure))).unwrap_or(Ok(()))?;
                }
                (Ok(_), _) | (Err(_), Poll::Pending) => {}
            }
        }
        Ok(by_leader)
    }

    fn next_batch(&mut self, at: &TopicPartition) -> Option<Bytes> {
        let queue = self.queues.get_mut(at)?;
        if queue.sent.is_none() {
            let ((id, epoch), sequence) = (self.identity, self.sequences.entry(at.clone()).or_default());
            let batch = match queue.unsent.pop_front()? {
                batch if self.transaction.is_some() => batch.in_transaction(id, epoch, *sequence),
                batch if self.identity != NO_IDENTITY => batch.producer(id, epoch, *sequence),
                batch => batch,
            };
            *sequence = sequence_plus(*sequence, batch.count());
            queue.sent = Some(Sent { batch: batch.build().freeze(), records: batch.count(), queued_bytes: batch.body_bytes() });
        }
        queue.is_in_flight = true;
        queue.sent.as_ref().map(|sent| sent.batch.clone())
    }

    fn receive(&mut self, exchange: &mut Exchange) {
        for (leader, (id, partitions)) in std::mem::take(&mut self.in_flight) {
            let polled = if self.settings.acks == Acks::None {
                exchange.poll_frame(id).map_ok(|_| partitions.iter().map(|at| (at.clone(), Ok(None))).collect())
            } else {
                exchange.poll::<ProduceRequest>(id).map_ok(|response| {
                    exchange.note_throttle(response.throttle_time_ms);
                    produce::read(response)
                })
            };
            let Poll::Ready(mut results) = polled else {
                self.in_flight.insert(leader, (id, partitions));
                continue;
            };
            for at in partitions {
                let result = match &mut results {
                    Ok(results) => results.remove(&at).unwrap_or_else(|| Err(Failure::unmentioned(&at))),
                    Err(failure) => Err(failure.clone()),
                };
                self.settle(exchange, at, result);
            }
        }
    }

    fn settle(&mut self, exchange: &mut Exchange, at: TopicPartition, result: Result<Option<i64>, Failure>) {
        let Some(queue) = self.queues.get_mut(&at) else { return };
        queue.is_in_flight = false;
        // An earlier attempt wrote this batch; the broker no longer knows its offset.
        let result =
            result.or_else(|failure| if failure.is(ErrorCode::DuplicateSequenceNumber) { Ok(None) } else { Err(failure) });
        if result.is_err() {
            self.leaders.forget(&at);
        }
        match queue.backoff.settle(exchange, result) {
            None => {}
            Some(Err(failure)) => self.failure = self.failure.take().or(Some(failure)),
            Some(Ok(offset)) => {
                let sent = queue.sent.take().expect("a batch stays until it is acknowledged");
                if queue.unsent.is_empty() {
                    self.queues.remove(&at);
                }
                self.queued_bytes -= sent.queued_bytes;
                let (written, records) = (self.written.entry(at).or_default(), i64::from(sent.records));
                written.records += records;
                written.offset_first = written.offset_first.or(offset);
                written.offset_last = offset.map(|first| first.saturating_add(records - 1)).or(written.offset_last);
            }
        }
    }
}
