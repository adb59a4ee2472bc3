//! Appends the batches of imports (see `api/import.rs`), and obeys the orders of `ottla backup` (see `api/backup.rs`).
//!
//! Invariant: while a topic is imported, only an importer's batches take its offsets, and each takes the offset that it came with.
//! Imported batches lie between a begin and an end in the log, and the cluster's own batches after the last end. The log itself
//! decides that, because a leader may hear late that the topic is open.

use super::Broker;
use super::parking::Parked;
use super::told::Told;
use super::work::Work;
use crate::api::ReplyTo;
use crate::api::backup::BackupOrder;
use crate::api::describe_configs::BROKER;
use crate::api::import::{self, AdmittedRun, ImportRequest};
use crate::config::IMPORT_SETTING;
use crate::ids::{Index, LeaderEpoch, LogId, Offset};
use crate::log::{ImportStage, ProducerEntry};
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::partition::{Acks, AppendEnd, Appended, Asker, CONDITION_FAILED, Traffic};
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_configs::{DescribeConfigsResponse, response::Results};
use crate::raft::Proposal;
use crate::record::{CheckedBatch, EndMarker, ImportBorder};
use crate::time::Now;
use bytes::Bytes;

impl Broker {
    /// Tells a replica whether its topic is being imported.
    pub(super) fn note_import(&mut self, log_id: LogId) {
        let is_importing = self.cluster().place_of(log_id).is_some_and(|(topic, ..)| topic.configs.contains_key(IMPORT_SETTING));
        if let Some(partition) = self.local.partitions.get_mut(log_id) {
            partition.is_importing = is_importing;
        }
    }

    /// Gives the replicas the state of a broker that has not heard yet that their topics are open.
    #[cfg(test)]
    pub(crate) fn miss_the_opening_of_topics(&mut self) {
        let logs: Vec<LogId> = self.local.partitions.iter().map(|it| it.log_id).collect();
        for log_id in logs {
            self.local.partitions.get_mut(log_id).expect("it is listed").is_importing = true;
        }
    }

    /// Appends the batches of an import, and answers when they are committed.
    pub(super) fn import(&mut self, now: Now, reply: ReplyTo, import: ImportRequest, out: &mut Outputs) {
        let deadline = Some(now.monotonic.plus_ms(u64::try_from(import.request.timeout_ms).unwrap_or(0)));
        let view = self.local.view_of(now, reply);
        let (job, admitted) = import::decide(&view, reply.version, import);
        if job.is_settled() {
            return self.respond(reply, job.respond(&view), out);
        }
        let number = self.parking.park(Parked { reply, deadline, work: Work::Produce(job) });
        for AdmittedRun { log_id, part, batches } in admitted {
            let asker = Asker::Request { number, part };
            let end = batches.last().map_or(Offset::NONE, |last| last.header.offset_end());
            let proposed = self.propose_imported(log_id, batches);
            // A run that the log had already waits too, because it may not be committed yet.
            self.answer_after_commit(now, log_id, asker, proposed.map(|()| end), out);
        }
    }

    /// Proposes all batches that the log lacks, or none.
    fn propose_imported(&mut self, log_id: LogId, mut batches: Vec<CheckedBatch>) -> Result<(), ErrorCode> {
        let place = self.local.replicas.next_place(log_id).map_err(|_| ErrorCode::NotLeaderOrFollower)?;
        let stage = self.local.partitions.producers(log_id).ok_or(ErrorCode::NotLeaderOrFollower)?.import_stage();
        if matches!(stage, ImportStage::Ended(end) if end < place.base_offset) {
            return Err(ErrorCode::PolicyViolation);
        }
        if !self.config.mutant.is(Mutant::ImportRepeated) {
            batches.retain(|batch| batch.header.is_private() || batch.header.offset_end() > place.base_offset);
            if batches.first().is_some_and(|first| first.header.base_offset != place.base_offset) {
                return Err(CONDITION_FAILED);
            }
        }
        if stage != ImportStage::Running && batches.first().is_some_and(|first| !first.header.is_private()) {
            batches.insert(0, ImportBorder::Begin.to_batch(place.base_offset));
        }
        if self.config.mutant.is(Mutant::ImportedProducersKept) {
            batches.retain(|batch| !batch.header.is_private());
        }
        let producers = self.local.partitions.producers_mut(log_id).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let mut entries =
            (place.index.0..).zip(&batches).filter_map(|(index, it)| ProducerEntry::of(Index(index), &it.header, &it.bytes));
        let noted = entries.try_for_each(|entry| producers.import(entry));
        let mut traffic = Traffic::default();
        for batch in batches.iter().filter(|batch| !batch.header.is_private()) {
            traffic.records_in += u64::from(batch.header.record_count.unsigned_abs());
            traffic.bytes_in += batch.bytes.len() as u64;
        }
        let proposals = batches.into_iter().map(|batch| Proposal::Records { batch, is_awaited: true }).collect();
        let proposed =
            noted.and_then(|()| self.local.replicas.propose(log_id, proposals).map_err(|_| ErrorCode::NotLeaderOrFollower));
        proposed.inspect_err(|_| self.forget_unproposed(log_id))?;
        self.local.partitions.count(log_id, traffic);
        Ok(())
    }

    /// Ends the imports of open topics that get no records. An imported transaction would hold up their consumers and retention.
    pub(super) fn end_abandoned_imports(&mut self) {
        let abandoned: Vec<LogId> =
            self.local.partitions.iter().filter(|it| it.has_abandoned_import()).map(|it| it.log_id).collect();
        for log_id in abandoned {
            // Only the leader succeeds.
            let _ = self.end_abandoned_import(log_id);
        }
    }

    /// Aborts the imported transactions that are open, since no coordinator knows them, and ends the import.
    pub(super) fn end_abandoned_import(&mut self, log_id: LogId) -> Result<(), ErrorCode> {
        let mut end = self.local.replicas.next_place(log_id).map_err(|_| ErrorCode::NotLeaderOrFollower)?.base_offset;
        let producers = self.local.partitions.producers(log_id).ok_or(ErrorCode::NotLeaderOrFollower)?;
        let mut batches = Vec::new();
        for (producer_id, status, last) in producers.newest().filter(|(_, status, _)| status.open_from.is_some()) {
            let marker = EndMarker { producer_id, producer_epoch: status.epoch, coordinator_epoch: 0, is_commit: false };
            let mut batch = marker.to_batch(last.map_or(-1, |last| last.timestamp_ms));
            batch.patch(end, LeaderEpoch::NONE);
            end = batch.header.offset_end();
            batches.push(batch);
        }
        batches.push(ImportBorder::End.to_batch(end));
        self.propose_imported(log_id, batches)
    }

    /// Answers for a marker in a log that is being imported, where it would take an offset. The partition has refused the
    /// transaction's records, so it needs no marker.
    ///
    /// This broker may not have heard of the import's end yet, and the transaction may have records after all. So the coordinator has to
    /// try again if the producer has a transaction open. The commit of a command without effect proves that no later leader has one either.
    pub(super) fn skip_marker(&mut self, now: Now, log_id: LogId, producer_id: i64, asker: Asker, out: &mut Outputs) {
        let status = self.local.partitions.producers(log_id).and_then(|producers| producers.status(producer_id));
        let proposed = if status.is_some_and(|status| status.open_from.is_some()) {
            Err(ErrorCode::PolicyViolation)
        } else {
            let proof = vec![Proposal::Command(Bytes::from_static(&[0]))];
            self.local.replicas.propose(log_id, proof).map_err(|_| ErrorCode::NotLeaderOrFollower)
        };
        self.answer_after_commit(now, log_id, asker, proposed.map(|place| place.base_offset), out);
    }

    /// Gives the asker an error at once, or an offset when all present entries of the log are committed.
    fn answer_after_commit(
        &mut self,
        now: Now,
        log_id: LogId,
        asker: Asker,
        result: Result<Offset, ErrorCode>,
        out: &mut Outputs,
    ) {
        let base_offset = match result {
            Ok(offset) => offset,
            Err(error) => return self.told(now, asker, Told::Append(log_id, AppendEnd::Refused(error)), out),
        };
        let raft = self.local.replicas.group(log_id).expect("it has just taken a proposal");
        let last = Appended { asker, index: raft.last_proposed(), term: raft.term(), base_offset, repeated_ms: None };
        let until = if self.config.mutant.is(Mutant::ImportAckedBeforeCommit) { Acks::None } else { Acks::All };
        self.await_repeated(now, log_id, vec![(last, until)], out);
    }

    pub(super) fn answer_backup_order(&mut self, now: Now, reply: ReplyTo, order: BackupOrder) -> DescribeConfigsResponse {
        let mut result = Results { resource_type: BROKER, ..Results::default() };
        match order.rows(&self.local.view_of(now, reply)) {
            Ok(rows) => {
                if let BackupOrder::PauseCommits(ms) = order {
                    self.control.coordinators.commits_paused_until = now.monotonic.plus_ms(ms);
                }
                result.configs = rows;
            }
            Err(refusal) => (result.error_code, result.error_message) = (refusal.code.code(), Some(refusal.message.into())),
        }
        DescribeConfigsResponse { results: vec![result], ..DescribeConfigsResponse::default() }
    }
}
