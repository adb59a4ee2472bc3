//! Passes client requests to their handlers in `api`, and sends the responses. A request that must wait is *parked*, as in
//! Kafka's purgatory.

use super::Broker;
use super::commit_wait::AboutEnds;
use super::markers::error_of;
use super::parking::Parked;
use super::shards::{Checked, Part, Report};
use super::told::Told;
use super::verification::Writes;
use super::work::Work;
use crate::api::backup::BackupOrder;
use crate::api::damage::DamageOrder;
use crate::api::delete_records::DeleteRecordsJob;
use crate::api::fetch::Patience;
use crate::api::import_fence;
use crate::api::parts::Answer;
use crate::api::produce::{self, ProduceJob};
use crate::api::txn_offset_commit;
use crate::api::verification::{Claim, refused_batch};
use crate::api::write_txn_markers::MarkersJob;
use crate::api::{Ask, AtOnce, ClientRequest, CoordinatorJob, ReplyTo, View, api_versions, share_acknowledge, share_fetch};
use crate::controller::ControllerResponse;
use crate::coordinator::Caller;
use crate::coordinator::group::Client;
use crate::ids::{ConnectionId, LogId, Offset, RequestNumber};
use crate::output::Outputs;
use crate::partition::{Acks, Asker, Traffic};
use crate::protocol::ErrorCode;
use crate::protocol::messages::produce::ProduceRequest;
use crate::protocol::messages::write_txn_markers::WriteTxnMarkersRequest;
use crate::record::{BatchFault, CheckedBatch};
use crate::security::{CLUSTER_NAME, ResourceType};
use crate::sorted::SortedMap;
use crate::time::Now;

impl Broker {
    /// Decides a request, and answers or parks it.
    pub(super) fn request(
        &mut self,
        now: Now,
        connection: ConnectionId,
        number: RequestNumber,
        request: ClientRequest,
        out: &mut Outputs,
    ) {
        let throttle_ms = self.throttle(now, connection, &request, out);
        let ClientRequest { header, listener, address, identity, folders, bytes, mut ask } = request;
        let for_shards = identity.as_ref().filter(|_| self.is_hub()).cloned();
        self.local.gate.meet(connection, identity, address);
        let (version, correlation_id) = (header.api_version, header.correlation_id);
        let reply = ReplyTo { connection, number, api: header.api_key, throttle_ms, version, correlation_id, listener };
        let is_for_controllers = matches!(ask, Ask::ApiVersions(_) | Ask::AtOnce(_) | Ask::Controller(_) | Ask::ElectLeaders(_));
        let is_controller = usize::from(listener.0) == self.config.listeners.len();
        if is_controller && !is_for_controllers {
            let reason = "this is a controller's listener; producers and consumers use the addresses in advertised.listeners";
            return out.push(crate::output::Output::Close { connection, number, reason });
        }
        if self.config.security.has_authorizer && !self.authorize(now, reply, &mut ask, bytes, out) {
            return;
        }
        let request = Checked { reply, client_id: header.client_id, identity: for_shards, address, folders, ask };
        if self.is_hub() { self.deal_request(now, request, bytes, out) } else { self.decide(now, request, out) }
    }

    /// The rest of that, in the shard that has the request's partitions.
    pub(super) fn decide(
        &mut self,
        now: Now,
        Checked { reply, client_id, address, folders, ask, .. }: Checked,
        out: &mut Outputs,
    ) {
        let (version, is_controller) = (reply.version, usize::from(reply.listener.0) == self.config.listeners.len());
        match ask {
            Ask::Produce { request, batches } if request.transactional_id.is_some() => {
                self.produce_in_transaction(now, reply, client_id, request, batches, out);
            }
            Ask::Produce { request, batches } => {
                self.produce(now, reply, client_id.as_deref(), request, batches, &SortedMap::new(), out);
            }
            Ask::Import(import) => self.import(now, reply, *import, out),
            Ask::Fetch(request) => self.fetch(now, reply, request, out),
            Ask::ShareFetch(request) => {
                self.share_request(now, reply, share_fetch::read(&self.local.view_of(now, reply), request), out)
            }
            Ask::ShareAcknowledge(request) => {
                self.share_request(now, reply, share_acknowledge::read(&self.local.view_of(now, reply), request), out)
            }
            Ask::ListOffsets(request) => self.after_commits(now, reply, AboutEnds::ListOffsets(request), out),
            Ask::Metadata(request) => self.metadata(now, reply, request, out),
            Ask::ApiVersions(request) => api_versions::answer(&request, self.cluster().level(), is_controller, reply, out),
            Ask::FindCoordinator(request) => self.find_coordinator(now, reply, &request, out),
            Ask::DeleteRecords(request) => {
                match import_fence::check_client(&self.local.view_of(now, reply), client_id.as_deref()) {
                    Ok(()) => self.after_commits(now, reply, AboutEnds::DeleteRecords(request), out),
                    Err(error) => self.respond(reply, DeleteRecordsJob::refused(request, error).respond(), out),
                }
            }
            Ask::ElectLeaders(request) => self.elect_leaders(now, reply, &request, out),
            Ask::AlterReplicaLogDirs(request) => self.move_replicas(now, reply, &request, &folders, out),
            Ask::AtOnce(AtOnce::DescribeConfigs(request)) if let Some(order) = DamageOrder::of(&request) => {
                self.answer_damage_order(now, reply, &order, &folders, out);
            }
            Ask::AtOnce(AtOnce::DescribeConfigs(request)) if let Some(order) = BackupOrder::of(&request) => {
                reply.answer(&self.answer_backup_order(now, reply, order), out);
            }
            Ask::AtOnce(AtOnce::DescribeConfigs(request)) if super::open_controllers::is_asked(&request) => {
                reply.answer(&self.answer_open_controllers(now, reply), out);
            }
            Ask::AtOnce(request) if reply.is_part() => {
                let answer = Answer::at_once(&View { folders: &folders, ..self.local.view_for(now, reply) }, &request);
                self.report(Report::Part(reply, Part::Answer(answer)));
            }
            Ask::AtOnce(request) => request.answer(&View { folders: &folders, ..self.local.view_for(now, reply) }, reply, out),
            Ask::Controller(job) => {
                match import_fence::check_admin(&self.local.view_of(now, reply), client_id.as_deref(), &job) {
                    Ok(()) => self.ask_controller(now, reply, address, job, out),
                    Err(error) => job.respond(&self.local.view_for(now, reply), ControllerResponse::Failed(error), reply, out),
                }
            }
            Ask::WriteTxnMarkers(request) => self.write_markers(now, reply, &request, out),
            Ask::Coordinators(job)
                if now.monotonic < self.control.coordinators.commits_paused_until
                    && matches!(&*job, CoordinatorJob::EndTxn(end) if end.committed) =>
            {
                reply.answer(&crate::api::end_txn::paused(), out);
            }
            Ask::Coordinators(job) => {
                let client = Client { version, id: client_id, address, requester: self.local.view_of(now, reply).requester() };
                if let CoordinatorJob::TxnOffsetCommit(request) = &*job {
                    let claim = Claim::of_offsets(&self.local.view_for(now, reply), request);
                    self.write_in_transaction(now, reply, Writes::Offsets { client, job }, claim, out);
                } else {
                    self.ask_coordinators(now, reply, &client, job, out);
                }
            }
        }
    }

    /// Checks the ACLs that a request needs as a whole. If the client lacks one, answers it and returns `false`.
    fn authorize(&self, now: Now, reply: ReplyTo, ask: &mut Ask, bytes: usize, out: &mut Outputs) -> bool {
        let view = self.local.view_of(now, reply);
        if view.require(ResourceType::Cluster, CLUSTER_NAME).is_err() {
            ask.deny(&view, bytes, reply, out);
            return false;
        }
        if let Ask::Produce { request, .. } = ask {
            // The batches of a transaction fail without their transactional id.
            request.transactional_id.take_if(|id| view.require(ResourceType::TransactionalId, id).is_err());
        } else if let Ask::Coordinators(job) = ask
            && let CoordinatorJob::TxnOffsetCommit(request) = &**job
            && let Err(error) = txn_offset_commit::authorize(&view, request)
        {
            reply.answer(&txn_offset_commit::refuse(reply.version, request, error), out);
            return false;
        }
        true
    }

    /// Appends the batches of a request, except to logs where their transaction was `refused`.
    #[expect(clippy::too_many_arguments, reason = "the parts of the request, of which some have been taken out")]
    pub(super) fn produce(
        &mut self,
        now: Now,
        reply: ReplyTo,
        client_id: Option<&[u8]>,
        request: ProduceRequest,
        batches: Vec<Result<CheckedBatch, BatchFault>>,
        refused: &SortedMap<LogId, ErrorCode>,
        out: &mut Outputs,
    ) {
        let timeout_ms = u64::try_from(request.timeout_ms).unwrap_or(0);
        let (mut job, mut admitted) =
            produce::decide(&self.local.view_of(now, reply), reply.version, client_id, request, batches);
        if !refused.is_empty() {
            admitted.retain(|one| match refused.get(&one.log_id) {
                Some(error) => {
                    job.refuse(one.part, refused_batch(*error));
                    false
                }
                None => true,
            });
        }
        for log_id in job.logs() {
            self.local.partitions.count(log_id, Traffic { produce_requests: 1, ..Traffic::default() });
        }
        if job.is_settled() {
            return self.answer_produce(now, reply, job, out);
        }
        let acks = job.acks;
        let deadline = (acks == Acks::All).then(|| now.monotonic.plus_ms(timeout_ms));
        let number = self.parking.park(Parked { reply, deadline, work: Work::Produce(job) });
        for one in admitted {
            self.append(one.log_id, one.batch, acks, Asker::Request { number, part: one.part });
        }
    }

    fn answer_produce(&mut self, now: Now, reply: ReplyTo, job: ProduceJob, out: &mut Outputs) {
        if job.acks == Acks::None && !reply.is_part() {
            return produce::end_silently(reply, job.has_error(), out);
        }
        self.respond(reply, job.respond(&self.local.view_by(now, reply.listener)), out);
    }

    /// Writes markers for an administrator, and answers when they are committed.
    fn write_markers(&mut self, now: Now, reply: ReplyTo, request: &WriteTxnMarkersRequest, out: &mut Outputs) {
        let (job, markers) = MarkersJob::new(&self.local.view_for(now, reply), request);
        let number = self.parking.park(Parked { reply, deadline: None, work: Work::WriteMarkers(job) });
        for (part, (log_id, marker)) in markers.into_iter().enumerate() {
            self.write_marker(now, log_id, marker, Asker::Request { number, part }, out);
        }
        self.answer_written_markers(number, out);
    }

    fn answer_written_markers(&mut self, number: u64, out: &mut Outputs) {
        if let Some(Parked { work: Work::WriteMarkers(job), .. }) = self.parking.get(number)
            && job.is_settled()
            && let Some(Parked { reply, work: Work::WriteMarkers(job), .. }) = self.parking.take(number)
        {
            self.respond(reply, job.respond(), out);
        }
    }

    /// Gives a parked request the outcome of something that it waits for. Answers the request when nothing is missing.
    pub(super) fn request_told(&mut self, now: Now, number: u64, part: usize, what: Told, out: &mut Outputs) {
        if let Told::Controller(response) = &what {
            self.control.changes.controller_answered(number, response);
        }
        let Some(parked) = self.parking.get_mut(number) else { return };
        match (&mut parked.work, what) {
            (Work::Produce(job), Told::Append(log_id, end)) => {
                let log_start = self.local.replicas.group(log_id).map_or(Offset(0), |raft| raft.log().log_start());
                // Only a log that has lost its beginning can have earlier records in tiered storage.
                let remote = || self.local.partitions.get(log_id)?.remote().log.first_offset();
                job.settle(
                    part,
                    end,
                    if log_start.0 > 0 { remote().map_or(log_start, |it| it.min(log_start)) } else { log_start },
                );
                if job.is_settled()
                    && let Some(Parked { reply, work: Work::Produce(job), .. }) = self.parking.take(number)
                {
                    self.answer_produce(now, reply, job, out);
                }
            }
            (Work::Fetch(job), Told::Read(data)) => {
                if let (Some(place), Err(damage)) = (job.place_of(part), job.read_done(&self.local.view(now), part, &data)) {
                    self.read_is_damaged(place, data.data().len(), damage, out);
                }
                self.answer_fetch_if_ready(now, number, out);
            }
            (Work::ListOffsets(job), Told::Read(data)) => match job.read_done(&self.local.view(now), &data) {
                Ok(step) => self.go_on_looking(now, number, step, out),
                Err(damage) => {
                    let (place, step) = (job.fail_read(), job.advance(&self.local.view(now)));
                    if let Some(place) = place {
                        self.read_is_damaged(place, data.data().len(), damage, out);
                    }
                    self.go_on_looking(now, number, step, out);
                }
            },
            (Work::ListOffsets(job), Told::Searched(found)) => {
                let step = job.searched(&self.local.view(now), found);
                self.go_on_looking(now, number, step, out);
            }
            (Work::Admin(_), Told::Controller(response)) => {
                if let Some(Parked { reply, work: Work::Admin(work), .. }) = self.parking.take(number) {
                    let (job, notes) = *work;
                    job.respond(&View { notes: Some(&notes), ..self.local.view_for(now, reply) }, response, reply, out);
                }
            }
            (Work::Coordinators(_), Told::Controller(response)) => {
                self.producer_id_given(now, Caller { request: number, part }, &response, out);
            }
            (Work::WriteMarkers(job), Told::Append(_, end)) => {
                job.settle(part, error_of(end));
                self.answer_written_markers(number, out);
            }
            (work, what) => unreachable!("request {number}, {work:?}, did not ask for {what:?}"),
        }
    }

    /// The deadline of a parked request has passed.
    pub(super) fn patience_over(&mut self, now: Now, number: u64, out: &mut Outputs) {
        let Some(parked) = self.parking.get_mut(number) else { return };
        match &mut parked.work {
            Work::Produce(job) => {
                job.time_out();
                if let Some(Parked { reply, work: Work::Produce(job), .. }) = self.parking.take(number) {
                    self.answer_produce(now, reply, job, out);
                }
            }
            Work::Fetch(_) => self.look_again(now, number, Patience::Over, out),
            Work::Commits(_) => self.look_at_commits(now, number, Patience::Over, out),
            Work::Elect(_) => self.look_at_election(now, number, out),
            Work::DeleteRecords(job) => {
                job.time_out();
                self.answer_deletion(number, out);
            }
            Work::Metadata(_) => self.metadata_over(now, number, out),
            Work::ListOffsets(_)
            | Work::Admin(_)
            | Work::Coordinators(_)
            | Work::WriteMarkers(_)
            | Work::Share(_)
            | Work::ShareLag(_) => {
                unreachable!("request {number} has no deadline")
            }
            #[cfg(any(test, feature = "mutants"))]
            Work::Tally(_) => unreachable!("request {number} has no deadline"),
        }
    }

    /// A client disconnected: drops its requests. Its batches stay in the log.
    pub(super) fn closed(&mut self, connection: ConnectionId) {
        self.before_registration.drop_connection(connection);
        self.local.gate.forget(connection);
        self.control.throttling.forget(connection);
        self.control.changes.forget_connection(connection);
        self.verification.drop_connection(connection);
        self.close_share_sessions(connection);
        for (number, parked) in self.parking.drop_connection(connection) {
            self.deleting.remove(&number);
            self.control.first_leaders.drop_request(number);
            match parked.work {
                Work::Fetch(job) => {
                    self.unwatch(number, &job);
                    self.unwatch_elsewhere(number, &job);
                    self.woken.remove(&number);
                }
                Work::Share(mut job) => self.end_share_job(number, &mut job, None),
                Work::Commits(wait) => wait.unwatch(number, &mut self.local.partitions),
                Work::Coordinators(work) => self.forget_questions(number, &work),
                #[cfg(any(test, feature = "mutants"))]
                Work::Tally(log_id) => {
                    self.control.coordinators.tally.runtime.forget(log_id, Caller { request: number, part: 0 })
                }
                Work::Produce(_)
                | Work::ListOffsets(_)
                | Work::DeleteRecords(_)
                | Work::Admin(_)
                | Work::Elect(_)
                | Work::ShareLag(_)
                | Work::WriteMarkers(_)
                | Work::Metadata(_) => {}
            }
        }
    }
}
