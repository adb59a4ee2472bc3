//! Produce: decides which batches the broker appends. The broker answers when every batch has either met the producer's `acks`
//! setting or failed.
//!
//! Each partition succeeds or fails on its own. The broker collects the accepted batches and appends them at the end of the
//! current pass of its main loop. Only then does it check the sequence numbers of idempotent producers, in the order of the log
//! (`partition::round`). Kafka checks them last, too.
//!
//! The broker checks a Produce request in the same order as Kafka (`KafkaApis.handleProduceRequest`,
//! `ReplicaManager.appendRecords`, `UnifiedLog.append`), because the client gets the error of the first check that fails.

use super::{TopicKey, View};
use crate::controller::{TopicState, is_internal_topic};
use crate::ids::{LogId, Offset, TopicId};
use crate::output::{Output, Outputs};
use crate::partition::{Acks, AppendEnd};
use crate::protocol::messages::produce::{ProduceRequest, ProduceResponse, response};
use crate::protocol::{ErrorCode, Text, Uuid};
use crate::record::{BatchFault, CheckedBatch, SchemaRule};
use crate::sorted::{SortedMap, SortedSet};

/// The result for one partition's batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Outcome {
    /// `None`: it is in the log.
    pub error: Option<ErrorCode>,
    /// Offset of the first record, -1 for none.
    pub base_offset: i64,
    /// The broker's time if the topic wants that, else -1.
    pub log_append_time_ms: i64,
    /// First offset of the log, -1 where Kafka leaves it out.
    pub log_start: i64,
    /// Records at fault: number in the batch, why.
    pub record_errors: Vec<(i32, String)>,
    /// The error message.
    pub message: Option<String>,
}

impl Outcome {
    /// Nothing was appended.
    #[must_use]
    pub fn failed(error: ErrorCode) -> Outcome {
        Outcome {
            error: Some(error),
            base_offset: -1,
            log_append_time_ms: -1,
            log_start: -1,
            record_errors: Vec::new(),
            message: None,
        }
    }

    /// The batch itself is wrong.
    fn faulty(fault: &BatchFault, log_start: Offset) -> Outcome {
        let error = fault.error_code();
        Outcome {
            log_start: if fault.tells_log_start() { log_start.0 } else { -1 },
            record_errors: fault.record_errors().iter().map(|e| (e.batch_index, e.message.clone())).collect(),
            message: fault.message(),
            ..Outcome::failed(error)
        }
    }

    /// It is in the log.
    #[must_use]
    pub fn appended(base_offset: Offset, log_append_time_ms: i64, log_start: Offset) -> Outcome {
        Outcome {
            error: None,
            base_offset: base_offset.0,
            log_append_time_ms,
            log_start: log_start.0,
            record_errors: Vec::new(),
            message: None,
        }
    }
}

/// One partition of a request.
#[derive(Debug)]
struct Part {
    /// Number of its topic in the request.
    topic: usize,
    /// Partition number as the client wrote it.
    index: i32,
    /// Its log, if there is such a partition.
    log_id: Option<LogId>,
    /// The broker's time, once stamped; -1 otherwise.
    log_append_time_ms: i64,
    /// How it ended; `None` while it waits.
    outcome: Option<Outcome>,
}

/// A produce request on its way to its answer.
#[derive(Debug)]
pub struct ProduceJob {
    /// What the producer waits for.
    pub acks: Acks,
    topics: Vec<(Text, Uuid)>,
    parts: Vec<Part>,
    unsettled: usize,
}

/// A batch that may be appended.
#[derive(Debug)]
pub struct Admitted {
    /// The log.
    pub log_id: LogId,
    /// Number of the partition in the request.
    pub part: usize,
    /// The batch.
    pub batch: CheckedBatch,
}

/// The client id that Kafka's admin client uses for requests of its own. A client with exactly this id may write to internal
/// topics.
const ADMIN_CLIENT_ID: &[u8] = b"__admin_client";

/// Decides about every partition of a request. Each admitted batch must be appended, and [`ProduceJob::settle`] told how that
/// ended.
#[must_use]
pub fn decide(
    view: &View<'_>,
    version: i16,
    client_id: Option<&[u8]>,
    request: ProduceRequest,
    mut batches: Vec<Result<CheckedBatch, BatchFault>>,
) -> (ProduceJob, Vec<Admitted>) {
    let acks = match request.acks {
        0 => Some(Acks::None),
        1 => Some(Acks::Leader),
        -1 => Some(Acks::All),
        _ => None,
    };
    let unauthorized = lacks_transactional_id(&request, &batches);
    // Most requests have one batch, and an empty vector would grow to four at once.
    let few = batches.len().min(FEW);
    let (topics, parts) = (Vec::with_capacity(1), Vec::with_capacity(few));
    let mut job = ProduceJob { acks: acks.unwrap_or(Acks::All), topics, parts, unsettled: 0 };
    let mut admitted = Vec::with_capacity(few);
    list_parts(&mut job, request, &mut batches);
    for (part, batch) in batches.into_iter().enumerate() {
        let Part { topic, index, .. } = job.parts[part];
        let place = view.topic_and_log(topic_key(&job.topics[topic].0, job.topics[topic].1, version), index);
        job.parts[part].log_id = place.ok().map(|(_, log_id)| log_id);
        let verdict = match place {
            _ if unauthorized => Err(Outcome::failed(ErrorCode::TransactionalIdAuthorizationFailed)),
            Err(error) => Err(Outcome::failed(error)),
            Ok(place) => judge(view, acks, client_id, place, batch).map(|(batch, stamped)| (place.1, batch, stamped)),
        };
        match verdict {
            Ok((log_id, batch, stamped)) => {
                job.parts[part].log_append_time_ms = stamped;
                job.unsettled += 1;
                admitted.push(Admitted { log_id, part, batch });
            }
            Err(outcome) => job.parts[part].outcome = Some(outcome),
        }
    }
    (job, admitted)
}

/// A transactional batch without a transactional id fails the request as a whole, as unauthorised (Kafka says 53 even without an
/// authorizer).
pub(super) fn lacks_transactional_id(request: &ProduceRequest, batches: &[Result<CheckedBatch, BatchFault>]) -> bool {
    request.transactional_id.is_none() && batches.iter().flatten().any(|batch| batch.header.is_transactional())
}

/// Ends a request with acks=0. Only a closed connection can tell its producer of an error.
pub(crate) fn end_silently(reply: super::ReplyTo, has_error: bool, out: &mut Outputs) {
    let (connection, number, reason) = (reply.connection, reply.number, "a produce request with acks=0 failed");
    if has_error { out.push(Output::Close { connection, number, reason }) } else { reply.skip(out) }
}

/// How a version names topics.
pub(super) fn topic_key(name: &str, id: Uuid, version: i16) -> TopicKey<'_> {
    if version >= 13 { TopicKey::Id(TopicId(id.0)) } else { TopicKey::Name(name) }
}

/// Up to this many topics or partitions a linear search is cheaper than a map. A request may name millions.
const FEW: usize = 16;

/// Lists the partitions in the order of the request, and leaves one batch for each. If a request names a partition twice, the first
/// place and the last batch count, as in Kafka.
fn list_parts(job: &mut ProduceJob, request: ProduceRequest, batches: &mut Vec<Result<CheckedBatch, BatchFault>>) {
    let ProduceJob { topics, parts, .. } = job;
    let mut next_batch = 0;
    let mut places: SortedMap<(usize, i32), usize> = SortedMap::new();
    let mut topic_places: SortedMap<(Text, Uuid), usize> = SortedMap::new();
    for entry in request.topic_data {
        let named = (entry.name, entry.topic_id);
        let known = if topics.len() <= FEW {
            topics.iter().position(|topic| *topic == named)
        } else {
            if topic_places.is_empty() {
                topic_places = topics.iter().cloned().zip(0..).collect();
            }
            topic_places.get(&named).copied()
        };
        let topic = known.unwrap_or_else(|| {
            if !topic_places.is_empty() {
                topic_places.insert(named.clone(), topics.len());
            }
            topics.push(named);
            topics.len() - 1
        });
        for data in entry.partition_data {
            let place = if parts.len() <= FEW {
                parts.iter().position(|part| (part.topic, part.index) == (topic, data.index))
            } else {
                if places.is_empty() {
                    places = parts.iter().map(|part| (part.topic, part.index)).zip(0..).collect();
                }
                places.get(&(topic, data.index)).copied()
            };
            let place = place.unwrap_or_else(|| {
                if !places.is_empty() {
                    places.insert((topic, data.index), parts.len());
                }
                parts.push(Part { topic, index: data.index, log_id: None, log_append_time_ms: -1, outcome: None });
                parts.len() - 1
            });
            if place != next_batch {
                batches.swap(place, next_batch);
            }
            next_batch += 1;
        }
    }
    assert_eq!(next_batch, batches.len(), "decode gives one batch for every partition of the request");
    batches.truncate(parts.len());
}

/// Checks whether this broker may append the batch. Returns the log append time, or -1.
fn judge(
    view: &View<'_>,
    acks: Option<Acks>,
    client_id: Option<&[u8]>,
    (topic, log_id): (&TopicState, LogId),
    batch: Result<CheckedBatch, BatchFault>,
) -> Result<(CheckedBatch, i64), Outcome> {
    if let Err(fault) = &batch
        && fault.outranks_leadership()
    {
        return Err(Outcome::faulty(fault, Offset::NONE));
    }
    let Some(acks) = acks else { return Err(Outcome::failed(ErrorCode::InvalidRequiredAcks)) };
    if is_internal_topic(&topic.name) && client_id != Some(ADMIN_CLIENT_ID) {
        return Err(Outcome::failed(ErrorCode::InvalidTopicException));
    }
    let (partition, raft) = view.leader_replica(log_id, -1).map_err(|error| {
        Outcome::failed(if acks == Acks::All && view.lacks_replicas(log_id) { ErrorCode::NotEnoughReplicas } else { error })
    })?;
    if partition.is_importing() {
        return Err(super::import::refuse_producer());
    }
    // In one rack, nothing is committed, so retention could not delete records with other acks either.
    let lacks_rack = partition.racks_min() > 1 && view.cluster.racks_among(view.in_sync(raft)) < partition.racks_min();
    if lacks_rack || acks == Acks::All && view.is_short(partition, raft) {
        return Err(Outcome::failed(ErrorCode::NotEnoughReplicas));
    }
    if view.is_full(log_id) {
        return Err(Outcome::failed(ErrorCode::KafkaStorageError));
    }
    let mut batch = batch.map_err(|fault| Outcome::faulty(&fault, partition.log_start(raft)))?;
    if batch.header.is_transactional() && batch.header.producer_id < 0 {
        // No marker could ever end its transaction.
        return Err(Outcome::failed(ErrorCode::InvalidTxnState));
    }
    if partition.rules().schemas.is_on() {
        check_schema_verdict(&batch, partition.rules().schemas, partition.log_start(raft))?;
    }
    let stamped = batch
        .apply_topic_rules(partition.rules(), view.now.wall, &partition.label)
        .map_err(|fault| Outcome::faulty(&fault, partition.log_start(raft)))?;
    Ok((batch, stamped.map_or(-1, |time| time.0)))
}

/// Refuses a batch unless its connection has found all its schema ids in the registry.
fn check_schema_verdict(batch: &CheckedBatch, rule: SchemaRule, log_start: Offset) -> Result<(), Outcome> {
    let Some(verdict) = batch.schema_verdict.as_ref().filter(|verdict| verdict.rule == rule) else {
        // All clients retry after this error.
        let message = "The broker can't check the schema ids at the moment. It can't read the schema registry, or the topic's \
                       settings have just changed."
            .to_owned();
        return Err(Outcome { message: Some(message), ..Outcome::failed(ErrorCode::NotEnoughReplicas) });
    };
    let Some(first) = verdict.errors.first() else { return Ok(()) };
    Err(Outcome {
        log_start: log_start.0,
        record_errors: verdict.errors.iter().map(|error| (error.batch_index, error.message.clone())).collect(),
        message: Some(first.message.clone()),
        ..Outcome::failed(ErrorCode::InvalidRecord)
    })
}

impl ProduceJob {
    /// The job of an import, in which every partition of the request waits for a commit.
    pub(super) fn of_import(request: &ProduceRequest) -> ProduceJob {
        let part = |topic, index| Part { topic, index, log_id: None, log_append_time_ms: -1, outcome: None };
        let topics = request.topic_data.iter();
        let parts =
            topics.clone().enumerate().flat_map(|(at, topic)| topic.partition_data.iter().map(move |data| part(at, data.index)));
        let (topics, parts): (_, Vec<Part>) =
            (topics.map(|topic| (topic.name.clone(), topic.topic_id)).collect(), parts.collect());
        ProduceJob { acks: Acks::All, topics, unsettled: parts.len(), parts }
    }

    /// The logs of the partitions it names, as far as there are such partitions.
    pub fn logs(&self) -> impl Iterator<Item = LogId> {
        self.parts.iter().filter_map(|part| part.log_id)
    }

    /// An admitted batch is not appended after all.
    pub fn refuse(&mut self, part: usize, outcome: Outcome) {
        self.parts[part].outcome = Some(outcome);
        self.unsettled -= 1;
    }

    /// One appended batch ended like this, in a log that begins at `log_start`.
    ///
    /// The answer tells the offset of a batch even where fewer replicas are in sync than the topic demands, as Kafka's does
    /// (`Partition.checkEnoughReplicasReachOffset`). For a repeated batch it tells the batch's own timestamp, whatever the
    /// topic's timestamp type is (`idem-duplicate`).
    ///
    /// # Panics
    /// When it was settled before.
    pub fn settle(&mut self, part: usize, end: AppendEnd, log_start: Offset) {
        let part_number = part;
        let part = &mut self.parts[part];
        assert!(part.outcome.is_none(), "part {part_number} of a produce request was settled twice");
        let stamped = part.log_append_time_ms;
        part.outcome = Some(match end {
            AppendEnd::Done { base_offset, repeated_ms } => {
                Outcome::appended(base_offset, repeated_ms.unwrap_or(stamped), log_start)
            }
            AppendEnd::TooFewInSync { base_offset, repeated_ms } => Outcome {
                error: Some(ErrorCode::NotEnoughReplicasAfterAppend),
                ..Outcome::appended(base_offset, repeated_ms.unwrap_or(stamped), log_start)
            },
            AppendEnd::Refused(error) => Outcome { log_start: log_start.0, ..Outcome::failed(error) },
            AppendEnd::Lost(error) => Outcome::failed(error),
        });
        self.unsettled -= 1;
    }

    /// The request has timed out. The broker may still commit its batches later.
    pub fn time_out(&mut self) {
        for part in &mut self.parts {
            if part.outcome.is_none() {
                part.outcome = Some(Outcome::failed(ErrorCode::RequestTimedOut));
            }
        }
        self.unsettled = 0;
    }

    /// Whether it can be answered.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.unsettled == 0
    }

    /// Parts that wait for their batch.
    pub fn unsettled_parts(&self) -> impl Iterator<Item = usize> {
        self.parts.iter().enumerate().filter(|(_, part)| part.outcome.is_none()).map(|(number, _)| number)
    }

    /// Whether any partition failed. With acks=0 the broker then closes the connection, because there is no answer.
    #[must_use]
    pub fn has_error(&self) -> bool {
        self.parts.iter().any(|p| p.outcome.as_ref().is_some_and(|o| o.error.is_some()))
    }

    /// The answer.
    ///
    /// # Panics
    /// When a batch is still open.
    #[must_use]
    pub fn respond(self, view: &View<'_>) -> ProduceResponse {
        let mut leaders = SortedSet::new();
        let mut responses: Vec<response::Responses> = self
            .topics
            .into_iter()
            .map(|(name, topic_id)| response::Responses { name, topic_id, partition_responses: Vec::with_capacity(1) })
            .collect();
        for part in self.parts {
            let outcome = part.outcome.expect("an answer is made when every partition is settled");
            let mut entry = response::PartitionResponses {
                index: part.index,
                error_code: outcome.error.map_or(0, ErrorCode::code),
                base_offset: outcome.base_offset,
                log_append_time_ms: outcome.log_append_time_ms,
                log_start_offset: outcome.log_start,
                record_errors: outcome.record_errors.into_iter().map(record_error).collect(),
                error_message: outcome.message.map(Text::from),
                ..Default::default()
            };
            if outcome.error == Some(ErrorCode::NotLeaderOrFollower)
                && let Some((leader, epoch)) = part.log_id.and_then(|log_id| view.hint(log_id))
            {
                entry.current_leader = response::CurrentLeader { leader_id: leader.0, leader_epoch: epoch.0 };
                leaders.insert(leader);
            }
            responses[part.topic].partition_responses.push(entry);
        }
        let node_endpoints = leaders.into_iter().filter_map(|leader| view.endpoint(leader)).map(node_endpoint).collect();
        ProduceResponse { responses, node_endpoints, ..Default::default() }
    }
}

fn record_error((index, message): (i32, String)) -> response::RecordErrors {
    response::RecordErrors { batch_index: index, batch_index_error_message: Some(Text::from(message)) }
}

fn node_endpoint(endpoint: super::Endpoint) -> response::NodeEndpoints {
    response::NodeEndpoints {
        node_id: endpoint.broker.0,
        host: Text::from(endpoint.host),
        port: i32::from(endpoint.port),
        rack: endpoint.rack.map(Text::from),
    }
}

#[cfg(test)]
#[path = "idempotence_tests.rs"]
mod idempotence_tests;
#[cfg(test)]
#[path = "produce_tests.rs"]
pub(crate) mod tests;
