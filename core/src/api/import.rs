//! An import is a Produce request whose batches keep their offsets, timestamps, producer ids and markers.
//!
//! A super user creates a topic with the setting [`IMPORT_SETTING`], and sends Produce requests with the client id
//! [`IMPORT_CLIENT_ID`]. The records of each partition are an [`ImportRun`](crate::record::ImportRun). The leader skips the batches
//! that its log has, and answers after the commit. It may take only the first batches of a large request, so the answer's base
//! offset is the offset *after* the last batch that it took. The importer ends each partition with
//! [`import_end`](crate::record::import_end), and then deletes the setting. Until then, the topic refuses producers. Afterwards,
//! [`import_fence`](super::import_fence) refuses the importer.
//!
//! | error | meaning |
//! |---|---|
//! | OFFSET_OUT_OF_RANGE | the log ends before the run, or inside one of its batches |
//! | INVALID_TXN_STATE | the import can't end, because a transaction is open |
//! | REQUEST_TIMED_OUT | try again: the request is too large |
//! | POLICY_VIOLATION | the topic takes no import, producers have written, or the partition has too many transactions |
//!
//! The reasons are in `core/decisions/2026-12-29-an-import-keeps-offsets.md`.

use super::produce::{Outcome, ProduceJob, topic_key};
use super::{Ask, View};
use crate::config::IMPORT_SETTING;
use crate::controller::{REMOTE_LEVEL, Refusal, is_internal_topic};
use crate::ids::LogId;
use crate::limits::{DECOMPRESSED_BYTES_MAX, DECOMPRESSED_BYTES_PER_REQUEST_MAX, IMPORT_BATCHES_MAX};
use crate::protocol::ErrorCode;
use crate::protocol::messages::produce::ProduceRequest;
use crate::record::{BatchFault, CheckedBatch, check_imported};
use bytes::BytesMut;

/// The Produce requests of a client with this id are imports.
pub const IMPORT_CLIENT_ID: &str = "__importer";

/// A decoded and checked import.
#[derive(Debug)]
pub struct ImportRequest {
    /// The request without its records.
    pub(crate) request: ProduceRequest,
    /// The batches of each partition, in the order of the request.
    pub(super) runs: Vec<Result<Vec<CheckedBatch>, BatchFault>>,
}

/// The batches of one partition that may be appended.
#[derive(Debug)]
pub(crate) struct AdmittedRun {
    pub log_id: LogId,
    /// Number of the partition in the request.
    pub part: usize,
    pub batches: Vec<CheckedBatch>,
}

/// The work that the checks of one request have done.
#[derive(Default)]
struct Spent {
    batches: usize,
    decompressed_bytes: usize,
}

/// Takes the batches out of a request, and checks them.
#[cold]
pub(super) fn split(mut request: ProduceRequest) -> Ask {
    let mut spent = Spent::default();
    let partitions = request.topic_data.iter_mut().flat_map(|topic| &mut topic.partition_data);
    let runs = partitions.map(|data| check_run(&data.records.take().unwrap_or_default().into_bytes(), &mut spent)).collect();
    Ask::Import(Box::new(ImportRequest { request, runs }))
}

fn check_run(records: &[u8], spent: &mut Spent) -> Result<Vec<CheckedBatch>, BatchFault> {
    if records.is_empty() {
        return Err(BatchFault::NoBatch);
    }
    // With a copy, the batches of one partition don't keep those of the others in memory.
    let (mut rest, mut run) = (BytesMut::from(records), Vec::<CheckedBatch>::new());
    while !rest.is_empty() && spent.batches < IMPORT_BATCHES_MAX && spent.decompressed_bytes < DECOMPRESSED_BYTES_PER_REQUEST_MAX
    {
        let checked = check_imported(&mut rest);
        spent.batches += 1;
        spent.decompressed_bytes += checked.as_ref().map_or(DECOMPRESSED_BYTES_MAX, |batch| batch.facts.decompressed_bytes);
        let batch = checked?;
        if batch.header.is_private() && batch.bytes.len() != records.len() {
            return Err(BatchFault::SecondBatch);
        }
        if run.last().is_some_and(|last| last.header.offset_end() != batch.header.base_offset) {
            return Err(BatchFault::BaseOffset(batch.header.base_offset.0));
        }
        run.push(batch);
    }
    Ok(run)
}

/// Decides about every partition. The caller appends each admitted run, and settles it in the job.
pub(crate) fn decide(view: &View<'_>, version: i16, import: ImportRequest) -> (ProduceJob, Vec<AdmittedRun>) {
    let ImportRequest { request, runs } = import;
    let (mut job, mut admitted) = (ProduceJob::of_import(&request), Vec::new());
    let allowed = view.require_super_user();
    let places = request.topic_data.iter().flat_map(|topic| topic.partition_data.iter().map(move |data| (topic, data.index)));
    for (part, ((topic, index), run)) in places.zip(runs).enumerate() {
        let log_id =
            || view.log_of(topic_key(&topic.name, topic.topic_id, version), index).map_err(|code| Refusal::new(code, ""));
        match allowed.clone().and_then(|()| log_id()).and_then(|log_id| Ok((log_id, judge(view, log_id, run)?))) {
            Ok((log_id, batches)) => admitted.push(AdmittedRun { log_id, part, batches }),
            Err(Refusal { code, message }) => job.refuse(part, Outcome { message: Some(message), ..Outcome::failed(code) }),
        }
    }
    (job, admitted)
}

fn judge(view: &View<'_>, log_id: LogId, run: Result<Vec<CheckedBatch>, BatchFault>) -> Result<Vec<CheckedBatch>, Refusal> {
    let refuse = |code, message: &str| Err(Refusal::new(code, message));
    let (partition, raft) = view.leader_replica(log_id, -1).map_err(|code| Refusal::new(code, ""))?;
    match run {
        _ if !partition.is_importing() => refuse(ErrorCode::PolicyViolation, "The topic takes no import."),
        _ if view.is_short(partition, raft) => refuse(ErrorCode::NotEnoughReplicas, ""),
        _ if view.is_full(log_id) => refuse(ErrorCode::KafkaStorageError, "A disk is full."),
        Err(fault) => refuse(ErrorCode::InvalidRecord, &format!("A batch of the import is invalid: {fault:?}.")),
        Ok(run) if run.is_empty() => refuse(ErrorCode::RequestTimedOut, "The request is too large. Send the rest again."),
        Ok(run) => Ok(run),
    }
}

/// The answer to an ordinary producer during an import.
#[cold]
pub(super) fn refuse_producer() -> Outcome {
    let message = "The topic takes no records until `ottla adopt finish`, `ottla adopt promote` or `ottla backup restore` has finished its import.";
    Outcome { message: Some(message.to_owned()), ..Outcome::failed(ErrorCode::PolicyViolation) }
}

/// Checks that the client may create this topic for an import.
pub(super) fn check_creation(view: &View<'_>, topic: &str) -> Result<(), Refusal> {
    view.require_super_user()?;
    if view.cluster.level() < REMOTE_LEVEL {
        return Err(Refusal::new(
            ErrorCode::PolicyViolation,
            "An import needs a newer format. Run `ottla cluster finalize` first.",
        ));
    }
    if is_internal_topic(topic) {
        return Err(Refusal::new(ErrorCode::InvalidTopicException, "An internal topic takes no import."));
    }
    Ok(())
}

/// Checks that the client may change this topic's settings. A change could end its import halfway.
pub(super) fn check_alteration(view: &View<'_>, topic: &str) -> Result<(), Refusal> {
    let is_importing = view.cluster.topic(topic).is_some_and(|topic| topic.configs.contains_key(IMPORT_SETTING));
    if is_importing { view.require_super_user() } else { Ok(()) }
}

#[cfg(test)]
#[path = "import_tests.rs"]
mod tests;
