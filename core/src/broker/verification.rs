//! Holds the requests of transactional producers until the coordinator has confirmed their transactions (KIP-890). Requests
//! outside of transactions never wait here.
//!
//! A leader appends records of a transaction only if the coordinator knows that the partition is part of it. As soon as the
//! transaction is open in the partition, the leader accepts its further records without asking the coordinator.
//! `api::verification` has the rules.
//!
//! A producer's requests for one partition stay in order while the leader verifies their transaction with the coordinator. The
//! leader asks only about the first request, and the others wait behind it. If the first request is refused, the leader refuses
//! the others too, because the client sends all of them again.
//!
//! A leader holds a transactional producer's request until the coordinator confirms that the partition is part of the
//! transaction. That confirmation ends with the transaction. So after the leader appends a producer's transaction marker, it asks
//! the coordinator again about that producer's waiting requests.
//!
//! Invariants: each partition queues the requests that wait for the verification of a transaction, in the order of their arrival.
//! For each request, the leader awaits at most one answer from the transaction coordinator. The batches of all waiting requests
//! take at most [`HELD_BATCHES_BYTES_MAX`], unless only one request waits.
//!
//! Source: Kafka `ReplicaManager.maybeSendPartitionsToTransactionCoordinator`, `VerificationStateEntry`.

use super::Broker;
use crate::api::txn_offset_commit;
use crate::api::verification::{Claim, is_passing, refused_offsets};
use crate::api::{CoordinatorJob, ReplyTo};
use crate::coordinator::Producer;
use crate::coordinator::group::Client;
use crate::ids::{ConnectionId, LogId};
use crate::limits::HELD_BATCHES_BYTES_MAX;
use crate::log::{EntryKind, ProducedBatch, ProducerEntry};
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::partition::{Source, Verdict};
use crate::protocol::messages::produce::ProduceRequest;
use crate::protocol::{Bytes, ErrorCode};
use crate::record::{BatchFault, CheckedBatch};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now};
use std::collections::VecDeque;

/// Milliseconds after which a question has failed. A message between brokers can be lost.
const ANSWER_MS: u64 = 2_000;

/// Milliseconds before the first repetition of a question. Each further pause is twice as long.
const PAUSE_MS: u64 = 1;

/// A request that writes to partitions in a transaction.
#[derive(Debug)]
pub(super) enum Writes {
    /// Produce.
    Batches { client_id: Option<Bytes>, request: ProduceRequest, batches: Vec<Result<CheckedBatch, BatchFault>> },
    /// TxnOffsetCommit.
    Offsets { client: Client, job: Box<CoordinatorJob> },
}

impl Writes {
    fn bytes(&self) -> usize {
        match self {
            Writes::Batches { batches, .. } => batches.iter().flatten().map(|batch| batch.bytes.len()).sum(),
            Writes::Offsets { .. } => 0,
        }
    }
}

/// Whether the leader may append to a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Place {
    /// The leader has not asked the coordinator yet.
    Unknown,
    /// A question is under way.
    Asked,
    /// The coordinator has confirmed the partition.
    Confirmed,
    /// It has not.
    Refused(ErrorCode),
}

#[derive(Debug)]
struct Held {
    reply: ReplyTo,
    writes: Writes,
    claim: Claim,
    places: SortedMap<LogId, Place>,
    /// The question under way.
    question: Option<u64>,
    /// When the question fails, or the next one may be asked. `None`: the request may go on.
    until: Option<Instant>,
    /// After this, an error that could pass is final.
    patience: Instant,
    pause_ms: u64,
}

/// Requests that wait for a transaction's coordinator.
#[derive(Debug, Default)]
pub(crate) struct Verification {
    /// The number given last, to a request or a question.
    number: u64,
    held: SortedMap<u64, Held>,
    /// Held requests of a producer for a log.
    queues: SortedMap<(LogId, i64), VecDeque<u64>>,
    /// The request of each question without an answer.
    questions: SortedMap<u64, u64>,
    deadlines: SortedSet<(Instant, u64)>,
    /// Requests that may go on in this round.
    woken: SortedSet<u64>,
    bytes: usize,
}

impl Verification {
    /// The numbers of its questions name the shard, so that the answers find it.
    pub(super) fn of_shard(shard: u8) -> Verification {
        Verification { number: u64::from(shard) << super::shards::SHARD_BIT, ..Verification::default() }
    }

    /// When the next question fails or is repeated.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(at, _)| *at)
    }

    /// Whether a request may go on.
    pub(super) fn has_news(&self) -> bool {
        !self.woken.is_empty()
    }

    /// A marker of this producer is appended to the log: confirmations from before are void.
    pub(super) fn transaction_ended(&mut self, log_id: LogId, producer_id: i64) {
        for number in self.queues.get(&(log_id, producer_id)).into_iter().flatten() {
            let held = self.held.get_mut(number).expect("a queue has held requests only");
            held.places.insert(log_id, Place::Unknown);
        }
    }

    /// The coordinator here has completed a transaction of this producer, and accepts the next one. Ends the pauses of requests that
    /// asked too early.
    pub(super) fn transaction_completed(&mut self, producer_id: i64) {
        let is_pausing = |held: &Held| held.question.is_none() && held.until.is_some() && held.claim.producer.id == producer_id;
        let pausing: Vec<u64> = self.held.iter().filter(|(_, held)| is_pausing(held)).map(|(number, _)| *number).collect();
        for number in pausing {
            self.go_on(number);
        }
    }

    /// The leadership of a log changed. Who waits for it need not wait longer, if this broker leads no more. If it leads again, another
    /// leader may have appended markers meanwhile, so confirmations from before are void.
    pub(super) fn leadership_changed(&mut self, log_id: LogId) {
        let of_log = self.queues.range((log_id, i64::MIN)..=(log_id, i64::MAX)).flat_map(|(_, queue)| queue).copied();
        let of_log: Vec<u64> = of_log.collect();
        for number in of_log {
            self.go_on(number);
            let place = self.held.get_mut(&number).and_then(|held| held.places.get_mut(&log_id));
            if let Some(place @ Place::Confirmed) = place {
                *place = Place::Unknown;
            }
        }
    }

    /// The client disconnected: drops its requests.
    pub(super) fn drop_connection(&mut self, connection: ConnectionId) {
        let of_connection = self.held.iter().filter(|(_, held)| held.reply.connection == connection).map(|(number, _)| *number);
        let of_connection: Vec<u64> = of_connection.collect();
        for number in of_connection {
            self.remove(number);
        }
    }

    /// The relations of the module doc.
    ///
    /// # Panics
    /// When one is broken.
    pub(crate) fn check_invariants(&self) {
        let places: usize = self.held.values().map(|held| held.places.len()).sum();
        assert_eq!(places, self.queues.values().map(VecDeque::len).sum(), "queues and held requests disagree");
        for ((log_id, producer_id), queue) in &self.queues {
            assert!(
                !queue.is_empty() && queue.iter().is_sorted(),
                "the queue of {log_id:?} and producer {producer_id}: {queue:?}"
            );
            assert!(queue.iter().all(|number| self.held[number].places.contains_key(log_id)), "{log_id:?} has a strange request");
        }
        let bytes: usize = self.held.values().map(|held| held.writes.bytes()).sum();
        assert_eq!(bytes, self.bytes, "the bytes of held batches");
        assert!(bytes <= HELD_BATCHES_BYTES_MAX || self.held.len() == 1, "I16: {bytes} bytes are held");
        assert_eq!(self.held.values().filter(|held| held.until.is_some()).count(), self.deadlines.len(), "deadlines");
        assert_eq!(self.held.values().filter(|held| held.question.is_some()).count(), self.questions.len(), "questions");
    }

    fn is_free(&self, log_id: LogId, producer_id: i64) -> bool {
        self.queues.is_empty() || !self.queues.contains_key(&(log_id, producer_id))
    }

    fn hold(&mut self, held: Held) {
        self.number += 1;
        for log_id in held.places.keys() {
            self.queues.entry((*log_id, held.claim.producer.id)).or_default().push_back(self.number);
        }
        self.bytes += held.writes.bytes();
        self.held.insert(self.number, held);
        self.woken.insert(self.number);
    }

    /// Removes a request. Those behind it may go on.
    fn remove(&mut self, number: u64) -> Option<Held> {
        let held = self.held.remove(&number)?;
        if let Some(until) = held.until {
            self.deadlines.remove(&(until, number));
        }
        if let Some(question) = held.question {
            self.questions.remove(&question);
        }
        for log_id in held.places.keys() {
            let place = (*log_id, held.claim.producer.id);
            let queue = self.queues.get_mut(&place).expect("it was put there");
            queue.retain(|other| *other != number);
            self.woken.extend(queue.front());
            if queue.is_empty() {
                self.queues.remove(&place);
            }
        }
        self.bytes -= held.writes.bytes();
        Some(held)
    }

    /// Waits for an answer, or for the end of a pause.
    fn wait(&mut self, number: u64, until: Instant) {
        if let Some(held) = self.held.get_mut(&number) {
            held.until = Some(until);
            self.deadlines.insert((until, number));
        }
    }

    /// Ends the waiting.
    fn go_on(&mut self, number: u64) {
        let Some(held) = self.held.get_mut(&number) else { return };
        if let Some(until) = held.until.take() {
            self.deadlines.remove(&(until, number));
        }
        if let Some(question) = held.question.take() {
            self.questions.remove(&question);
        }
        for place in held.places.values_mut().filter(|place| **place == Place::Asked) {
            *place = Place::Unknown;
        }
        self.woken.insert(number);
    }

    /// Logs about which the request has to ask now, and whether it waits for requests before it.
    fn unknown(&self, number: u64, is_known: impl Fn(&Claim, LogId) -> bool) -> (Vec<LogId>, bool) {
        let held = &self.held[&number];
        let is_first = |log_id: &LogId| self.queues[&(*log_id, held.claim.producer.id)].front() == Some(&number);
        let is_unknown = |(log_id, place): &(&LogId, &Place)| **place == Place::Unknown && !is_known(&held.claim, **log_id);
        let unknown = held.places.iter().filter(|(log_id, _)| is_first(log_id)).filter(is_unknown).map(|(log_id, _)| *log_id);
        (unknown.collect(), !held.places.keys().all(is_first))
    }
}

impl Broker {
    /// Takes a Produce request with a transactional id.
    pub(super) fn produce_in_transaction(
        &mut self,
        now: Now,
        reply: ReplyTo,
        client_id: Option<Bytes>,
        request: ProduceRequest,
        batches: Vec<Result<CheckedBatch, BatchFault>>,
        out: &mut Outputs,
    ) {
        match Claim::of_produce(&self.local.view_for(now, reply), &request, &batches) {
            Ok(Some(claim)) => {
                self.write_in_transaction(now, reply, Writes::Batches { client_id, request, batches }, claim, out);
            }
            Ok(None) => self.produce(now, reply, client_id.as_deref(), request, batches, &SortedMap::new(), out),
            Err(refused) => self.produce(now, reply, client_id.as_deref(), request, batches, &refused, out),
        }
    }

    /// Takes a request of a transactional producer, and holds it if the coordinator has to be asked first.
    pub(super) fn write_in_transaction(&mut self, now: Now, reply: ReplyTo, writes: Writes, claim: Claim, out: &mut Outputs) {
        let view = self.local.view_for(now, reply);
        let is_clear = |log_id: &LogId| self.verification.is_free(*log_id, claim.producer.id) && claim.is_known(&view, *log_id);
        if claim.logs.iter().all(is_clear) {
            return self.write_verified(now, reply, writes, claim.producer, &SortedMap::new(), out);
        }
        let is_full = self.verification.bytes + writes.bytes() > self.place().part_of(HELD_BATCHES_BYTES_MAX)
            && !self.verification.held.is_empty();
        if is_full {
            let refused = claim.logs.iter().map(|log_id| (*log_id, ErrorCode::CoordinatorNotAvailable)).collect();
            return self.write_verified(now, reply, writes, claim.producer, &refused, out);
        }
        let patience_ms = self.settings.number("add.partitions.to.txn.retry.backoff.max.ms").unwrap_or(0);
        let places = claim.logs.iter().map(|log_id| (*log_id, Place::Unknown)).collect();
        let patience = now.monotonic.plus_ms(u64::try_from(patience_ms).unwrap_or(0));
        self.verification.hold(Held { reply, writes, claim, places, question: None, until: None, patience, pause_ms: PAUSE_MS });
    }

    /// Each request that may go on asks the coordinator, is appended, or waits for those before it.
    pub(super) fn look_at_unverified(&mut self, now: Now, out: &mut Outputs) {
        while self.verification.has_news()
            && let Some(number) = self.verification.woken.pop_first()
        {
            let Some(held) = self.verification.held.get(&number).filter(|held| held.until.is_none()) else { continue };
            let view = self.local.view_for(now, held.reply);
            let (unknown, is_behind) = self.verification.unknown(number, |claim, log_id| claim.is_known(&view, log_id));
            if !unknown.is_empty() {
                self.verify(now, number, &unknown);
            } else if !is_behind {
                self.release_verified(now, number, out);
            }
        }
    }

    fn verify(&mut self, now: Now, number: u64, logs: &[LogId]) {
        let verification = &mut self.verification;
        verification.number += 1;
        let question = verification.number;
        verification.questions.insert(question, number);
        verification.wait(number, now.monotonic.plus_ms(ANSWER_MS));
        let held = verification.held.get_mut(&number).expect("it has just been looked at");
        held.question = Some(question);
        held.places.extend(logs.iter().map(|log_id| (*log_id, Place::Asked)));
        let (claim, reply) = (held.claim.clone(), held.reply);
        let request = claim.question(&self.local.view_for(now, reply), logs);
        self.request_verification(now, question, &claim.transactional_id, &request);
    }

    /// The coordinator answered a question: an error code for each partition, in the order of the question, or one for all.
    pub(super) fn transaction_answered(&mut self, now: Now, question: u64, answer: Result<Vec<ErrorCode>, ErrorCode>) {
        let Some(number) = self.verification.questions.get(&question).copied() else { return };
        let Some(held) = self.verification.held.get_mut(&number) else { return };
        let is_patient = now.monotonic < held.patience;
        let mut is_repeated = false;
        let asked: Vec<&mut Place> = held.places.values_mut().filter(|place| **place == Place::Asked).collect();
        let errors = match answer {
            Ok(errors) if errors.len() == asked.len() => errors,
            // A marker came in between, so the errors belong to other partitions.
            Ok(_) => vec![ErrorCode::ConcurrentTransactions; asked.len()],
            Err(error) => vec![error; asked.len()],
        };
        for (place, error) in asked.into_iter().zip(errors) {
            *place = if error == ErrorCode::None || self.config.mutant.is(Mutant::LateProduceAccepted) {
                Place::Confirmed
            } else if is_passing(error) && is_patient {
                is_repeated = true;
                Place::Unknown
            } else {
                Place::Refused(held.claim.error(error))
            };
        }
        let pause_ms = held.pause_ms;
        held.pause_ms = held.pause_ms.saturating_mul(2);
        self.verification.go_on(number);
        if is_repeated {
            let pause_ms_max = self.settings.number("add.partitions.to.txn.retry.backoff.ms").unwrap_or(0);
            self.verification.wait(number, now.monotonic.plus_ms(pause_ms.min(u64::try_from(pause_ms_max).unwrap_or(0))));
        }
    }

    /// Questions without an answer fail, and pauses end.
    pub(super) fn run_verification_timers(&mut self, now: Now) {
        while let Some((_, number)) = self.verification.deadlines.first().copied().filter(|(at, _)| *at <= now.monotonic) {
            match self.verification.held.get(&number).and_then(|held| held.question) {
                Some(question) => self.transaction_answered(now, question, Err(ErrorCode::NetworkException)),
                None => self.verification.go_on(number),
            }
        }
    }

    fn release_verified(&mut self, now: Now, number: u64, out: &mut Outputs) {
        let Some(Held { reply, writes, claim, places, .. }) = self.verification.remove(number) else { return };
        let refused: SortedMap<LogId, ErrorCode> = places
            .into_iter()
            .filter_map(|(log_id, place)| if let Place::Refused(error) = place { Some((log_id, error)) } else { None })
            .collect();
        for (log_id, error) in &refused {
            let verification = &mut *self.verification;
            for behind in verification.queues.get(&(*log_id, claim.producer.id)).into_iter().flatten() {
                let held = verification.held.get_mut(behind).expect("a queue has held requests only");
                if held.claim.producer == claim.producer {
                    held.places.insert(*log_id, Place::Refused(*error));
                }
            }
        }
        self.write_verified(now, reply, writes, claim.producer, &refused, out);
        for log_id in &claim.logs {
            // The requests behind this one need no question if the transaction is open.
            self.propose_now(now, *log_id, out);
        }
    }

    /// Every log of the request is confirmed or refused.
    fn write_verified(
        &mut self,
        now: Now,
        reply: ReplyTo,
        writes: Writes,
        producer: Producer,
        refused: &SortedMap<LogId, ErrorCode>,
        out: &mut Outputs,
    ) {
        match writes {
            Writes::Batches { client_id, request, batches } => {
                self.produce(now, reply, client_id.as_deref(), request, batches, refused, out);
            }
            Writes::Offsets { client, job } => {
                let CoordinatorJob::TxnOffsetCommit(request) = &*job else { unreachable!("{job:?} commits no offsets") };
                let log_id = Claim::of_offsets(&self.local.view_for(now, reply), request).logs.first().copied();
                let error = refused.values().next().copied().map(refused_offsets);
                let error = error.or_else(|| self.why_no_offsets(log_id?, producer));
                match error {
                    Some(error) => reply.answer(&txn_offset_commit::refuse(reply.version, request, error), out),
                    None => self.ask_coordinators(now, reply, &client, job, out),
                }
            }
        }
    }

    /// The error if the log would refuse a batch of this producer's transaction. The group's coordinator must not decide by a batch
    /// that the log refuses: it would lose its whole state.
    fn why_no_offsets(&self, log_id: LogId, producer: Producer) -> Option<ErrorCode> {
        if producer.id < 0 {
            return Some(ErrorCode::InvalidProducerIdMapping);
        }
        let batch = ProducedBatch::default();
        let entry = ProducerEntry { producer_id: producer.id, epoch: producer.epoch, batch, kind: EntryKind::Transactional };
        match self.local.partitions.producers(log_id)?.judge(&entry, Source::Coordinator, self.config.mutant) {
            Verdict::Refused(error) => Some(error),
            Verdict::New | Verdict::Repeated(_) => None,
        }
    }
}

#[cfg(test)]
#[path = "verification_tests.rs"]
mod tests;
