//! Reads logs for Fetch and ListOffsets requests, and tracks who waits for each read or search.

use super::Broker;
use super::parking::Parked;
use super::told::Told;
use super::work::Work;
use crate::api::ReplyTo;
use crate::api::fetch::{DiskRead, FetchJob, Patience};
use crate::api::fetch_session::Circumstances;
use crate::api::list_offsets::{ListOffsetsJob, LookupStep};
use crate::disk::FileName;
use crate::ids::LogId;
use crate::mutant::Mutant;
use crate::output::{Output, Outputs};
use crate::partition::{Asker, Traffic};
use crate::protocol::messages::fetch::{FetchRequest, FetchResponse};
use crate::protocol::messages::list_offsets::ListOffsetsRequest;
use crate::sorted::SortedSet;
use crate::time::Now;

impl super::Parking<Work> {
    pub(super) fn fetch_job(&mut self, number: u64) -> Option<&mut FetchJob> {
        if let Work::Fetch(job) = &mut self.get_mut(number)?.work { Some(job) } else { None }
    }
}

impl Broker {
    pub(super) fn fetch(&mut self, now: Now, reply: ReplyTo, request: FetchRequest, out: &mut Outputs) {
        let metadata = self.local.replicas.group(LogId::CONTROLLER).map(|raft| raft.log().settled());
        let present =
            Circumstances { metadata, connection: reply.connection, version: reply.version, isolation: request.isolation_level };
        self.control.sessions.review(now.monotonic, request.session_id, request.session_epoch, present);
        let (mut request, session) = match self.control.sessions.begin(now.monotonic, reply.version, request) {
            Ok(whole) => whole,
            Err(error) => return reply.answer(&FetchResponse { error_code: error.code(), ..Default::default() }, out),
        };
        let Some(bytes_max) = self.fetch_allowance(now, reply.connection) else {
            return reply.answer(&FetchResponse { session_id: session.going(), ..Default::default() }, out);
        };
        request.max_bytes = request.max_bytes.min(bytes_max);
        let wait_ms = u64::try_from(request.max_wait_ms).unwrap_or(0);
        let patience = if wait_ms == 0 { Patience::Over } else { Patience::Left };
        let view = self.local.view_of(now, reply);
        let mut job = FetchJob::new(&view, reply.version, request, session);
        let session_id = job.session.going();
        job.has_resting = self.control.sessions.has_resting(session_id);
        if self.is_hub() {
            job.spread.wait = Some((now.monotonic, wait_ms));
            let number = self.parking.park(Parked { reply, deadline: None, work: Work::Fetch(Box::new(job)) });
            self.control.sessions.wait(session_id, number);
            self.watch(number);
            return self.go_on_fetching(now, number, patience, out);
        }
        let reads = job.evaluate(&view, patience);
        if job.is_ready() {
            return self.answer_fetch(now, reply, job, out);
        }
        let wait_ms = if job.awaits_object() { wait_ms.max(self.remote_wait_ms()) } else { wait_ms };
        let deadline = reads.is_none().then(|| now.monotonic.plus_ms(wait_ms));
        let number = self.parking.park(Parked { reply, deadline, work: Work::Fetch(Box::new(job)) });
        match reads {
            Some(reads) => self.read_parts(number, reads, out),
            None => {
                self.control.sessions.wait(session_id, number);
                self.watch(number);
            }
        }
    }

    /// A parked fetch waits for news of its partitions.
    pub(super) fn watch(&mut self, number: u64) {
        let Some(Parked { work: Work::Fetch(job), .. }) = self.parking.get(number) else { return };
        for log_id in job.logs() {
            if let Some(partition) = self.local.partitions.get_mut(log_id) {
                partition.fetchers.insert(number);
            }
        }
    }

    /// A fetch no longer waits for news of its partitions.
    pub(super) fn unwatch(&mut self, number: u64, job: &FetchJob) {
        for log_id in job.logs() {
            if let Some(partition) = self.local.partitions.get_mut(log_id) {
                partition.fetchers.remove(&number);
            }
        }
    }

    fn read_parts(&mut self, number: u64, reads: Vec<(usize, DiskRead)>, out: &mut Outputs) {
        for (part, DiskRead { file, position, length, .. }) in reads {
            self.read(Asker::Request { number, part }, file, position, length, out);
        }
    }

    /// Brings a log back into the requests of the fetch sessions in which it rests.
    pub(super) fn stir_sessions(&mut self, log_id: LogId) {
        if self.ties.watched.remove(&log_id) && !self.config.mutant.is(Mutant::ShardStirsNobody) {
            self.report(super::shards::Report::Stirred(log_id));
        }
        if self.control.sessions.rests(log_id) && !self.config.mutant.is(Mutant::SessionMissesCommit) {
            self.control.sessions.stir(log_id, |number| _ = self.woken.insert(number));
        }
    }

    /// Looks again at the fetches whose partitions have news.
    pub(super) fn wake_fetches(&mut self, now: Now, out: &mut Outputs) {
        if self.woken.is_empty() {
            return;
        }
        for number in std::mem::take(&mut self.woken) {
            self.look_again(now, number, Patience::Left, out);
        }
    }

    /// Looks at a request that watches partitions. If the answer of a fetch is due, reads the records and answers.
    pub(super) fn look_again(&mut self, now: Now, number: u64, patience: Patience, out: &mut Outputs) {
        match self.parking.fetch_job(number).map(|job| job.is_due()) {
            None => return self.look_at_commits(now, number, patience, out),
            Some(true) => return,
            Some(false) if self.is_hub() => return self.go_on_fetching(now, number, patience, out),
            Some(false) => {}
        }
        let grown = self.add_stirred(now, number);
        let patience = grown.filter(|it| *it == Patience::Over).unwrap_or(patience);
        match self.parking.fetch_job(number).and_then(|job| job.evaluate(&self.local.view(now), patience)) {
            Some(reads) => self.read_for_fetch(now, number, reads, out),
            None if grown.is_some() => self.watch(number),
            None => {}
        }
    }

    /// Adds the partitions that have stopped resting in a fetch's session. If there are any, returns whether it may wait on.
    pub(super) fn add_stirred(&mut self, now: Now, number: u64) -> Option<Patience> {
        let Parked { work: Work::Fetch(job), reply, .. } = self.parking.get_mut(number)? else { return None };
        let stirred = Some(self.control.sessions.take_stirred(&job.session, number)).filter(|stirred| !stirred.is_empty())?;
        let known = job.logs().count() + stirred.iter().map(|topic| topic.partitions.len()).sum::<usize>();
        job.add(&self.local.view_of(now, *reply), stirred);
        // The consumer should hear at once that a topic or its right is gone.
        Some(if job.logs().count() < known { Patience::Over } else { Patience::Left })
    }

    /// A parked fetch has become due.
    pub(super) fn read_for_fetch(&mut self, now: Now, number: u64, reads: Vec<(usize, DiskRead)>, out: &mut Outputs) {
        let Some(job) = self.parking.fetch_job(number) else { return };
        for log_id in job.logs() {
            if let Some(partition) = self.local.partitions.get_mut(log_id) {
                partition.fetchers.remove(&number);
            }
        }
        self.parking.clear_deadline(number);
        self.read_parts(number, reads, out);
        self.answer_fetch_if_ready(now, number, out);
    }

    pub(super) fn answer_fetch_if_ready(&mut self, now: Now, number: u64, out: &mut Outputs) {
        let Some(Parked { work: Work::Fetch(job), .. }) = self.parking.get(number) else { return };
        if !job.is_ready() {
            return;
        }
        if let Some(Parked { reply, work: Work::Fetch(job), .. }) = self.parking.take(number) {
            self.unwatch_elsewhere(number, &job);
            if reply.is_part() { self.answer_look(now, reply, *job) } else { self.answer_fetch(now, reply, *job, out) }
        }
    }

    fn answer_fetch(&mut self, now: Now, reply: ReplyTo, job: FetchJob, out: &mut Outputs) {
        for (log_id, bytes_out) in job.traffic() {
            self.charge_fetched(now, reply.connection, bytes_out);
            self.count_fetched(log_id, Traffic { bytes_out, fetch_requests: 1, ..Traffic::default() });
        }
        let idle = job.idle(&self.local.view(now));
        let (whole, session) = job.respond(&self.local.view_by(now, reply.listener));
        let response = self.control.sessions.end(now.monotonic, session, whole);
        self.control.sessions.rest(response.session_id, idle);
        reply.answer(&response, out);
    }

    pub(super) fn list_offsets(
        &mut self,
        now: Now,
        reply: ReplyTo,
        request: ListOffsetsRequest,
        late: &SortedSet<LogId>,
        out: &mut Outputs,
    ) {
        let view = self.local.view_of(now, reply);
        let mut job = ListOffsetsJob::new(&view, reply.version, request, late);
        let step = job.advance(&view);
        if step.is_none() && !job.awaits_object() {
            return self.respond(reply, job.respond(), out);
        }
        let number = self.parking.park(Parked { reply, deadline: None, work: Work::ListOffsets(job) });
        self.go_on_looking(now, number, step, out);
    }

    /// Begins the next read or search of a look-up by time.
    fn look_up(&mut self, number: u64, step: LookupStep, out: &mut Outputs) {
        let asker = Asker::Request { number, part: 0 };
        match step {
            LookupStep::Read { file, position, length } => self.read(asker, file, position, length, out),
            LookupStep::Search(search) => out.push(Output::Search { token: self.read_token(asker), search }),
        }
    }

    pub(super) fn go_on_looking(&mut self, now: Now, number: u64, step: Option<LookupStep>, out: &mut Outputs) {
        if let Some(step) = step {
            self.look_up(number, step, out);
        } else if matches!(self.parking.get(number), Some(Parked { work: Work::ListOffsets(job), .. }) if job.awaits_object()) {
            self.await_object(now, number);
        } else if let Some(Parked { reply, work: Work::ListOffsets(job), .. }) = self.parking.take(number) {
            self.respond(reply, job.respond(), out);
        }
    }

    pub(super) fn read_token(&mut self, asker: Asker) -> u64 {
        self.read_next += 1;
        self.reads.insert(self.read_next, asker);
        self.read_next
    }

    /// Reads from a log for somebody who waits.
    pub(super) fn read(&mut self, asker: Asker, file: FileName, position: u64, length: u32, out: &mut Outputs) {
        let token = self.read_token(asker);
        self.local.replicas.read(token, file, position, length, out);
    }

    /// A read or search is done.
    pub(super) fn read_done(&mut self, now: Now, token: u64, what: Told, out: &mut Outputs) {
        match (self.reads.remove(&token), what) {
            (Some(asker), what) => self.told(now, asker, what, out),
            (None, Told::Read(data)) => _ = self.upload_read(token, &data, out),
            (None, what) => unreachable!("a search completes once: {what:?}"),
        }
    }
}
