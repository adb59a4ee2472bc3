//! Takes ShareFetch and ShareAcknowledge requests, and answers them.
//!
//! A request applies its acknowledgements at once. A fetch then waits in the queue of each partition of its session, until it has
//! records or its time is over: it is *due*. The response leaves when the coordinator has stored all that the request has changed.
//! The locks begin only then.

use super::steps::Event;
use super::{Key, Timer};
use crate::api::share_job::{Named, ShareJob, ShareRequest};
use crate::api::{ReplyTo, TopicKey, share_acknowledge, share_fetch};
use crate::broker::Broker;
use crate::broker::parking::Parked;
use crate::broker::work::Work;
use crate::config::share::ShareSettings;
use crate::ids::{ConnectionId, LogId, TopicPartition};
use crate::limits::SHARE_WRITE_MS_MAX;
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::partition::Traffic;
use crate::protocol::{ApiKey, ErrorCode};
use crate::share::Fault;
use crate::share::acknowledgement::{Verdict, Verdicts, verdicts};
use crate::share::delivery::Demand;
use crate::share::sessions::{CLOSE, Member, OPEN};
use crate::share::window::NOT_HELD;
use crate::sorted::SortedSet;
use crate::time::Now;

const NOT_LOADED: Fault = (ErrorCode::UnknownTopicOrPartition, "The group holds no records of this partition on this leader.");
const NOT_STORED: Fault = (ErrorCode::RequestTimedOut, "The group's coordinator has not stored the acknowledgements in time.");

/// A request that has just been parked.
pub(super) struct Arrival {
    pub number: u64,
    reply: ReplyTo,
    pub member: Member,
    settings: ShareSettings,
}

impl Broker {
    /// Takes a ShareFetch or ShareAcknowledge request.
    pub(in crate::broker) fn share_request(
        &mut self,
        now: Now,
        reply: ReplyTo,
        request: Result<ShareRequest, Fault>,
        out: &mut Outputs,
    ) {
        let (added, mut request) =
            match request.and_then(|request| Ok((self.enter_session(reply.connection, &request)?, request))) {
                Ok(entered) => entered,
                Err(fault) => return self.reply_to_share(now, reply, Err(fault), out),
            };
        let (member, epoch, allowance) = (request.member.clone(), request.epoch, self.fetch_allowance(now, reply.connection));
        let mut demand = request.demand.take().filter(|_| epoch != CLOSE && allowance.is_some()).unwrap_or_default();
        demand.bytes_max = demand.bytes_max.min(allowance.and_then(|bytes| bytes.try_into().ok()).unwrap_or(0));
        if self.is_hub() {
            self.spread_share_request(now, reply, (request, demand), &added, out);
        } else {
            let (wants_records, arrival) = (!demand.is_met(), self.park_share_job(reply, request.member, demand));
            self.sharing.timers.set(Timer::Request(arrival.number), now.monotonic.plus_ms(request.wait_ms));
            self.acknowledge_all(now, &arrival, &request.named, request.has_renewals);
            if wants_records {
                self.wait_for_session(now, &arrival, epoch, &added, out);
            }
        }
        if epoch == CLOSE {
            self.close_share_session(&member);
        }
    }

    pub(super) fn park_share_job(&mut self, reply: ReplyTo, member: Member, demand: Demand) -> Arrival {
        let settings = self.share_settings(&member.group);
        let job = ShareJob { member: member.clone(), lock_ms: settings.lock_ms, demand, ..ShareJob::default() };
        let number = self.parking.park(Parked { reply, deadline: None, work: Work::Share(Box::new(job)) });
        self.sharing.advanced.insert(number);
        Arrival { number, reply, member, settings }
    }

    pub(super) fn acknowledge_all(&mut self, now: Now, arrival: &Arrival, named: &Named, has_renewals: bool) {
        let allowed = if has_renewals { Verdict::ALL } else { Verdict::FINAL };
        for (place, batches) in
            named.iter().filter(|(_, batches)| !batches.is_empty() || arrival.reply.api == ApiKey::ShareAcknowledge)
        {
            self.acknowledge(now, arrival, *place, verdicts(batches, allowed));
        }
    }

    /// Counts the request in its session. Returns the partitions that are new in it.
    fn enter_session(&mut self, connection: ConnectionId, request: &ShareRequest) -> Result<SortedSet<TopicPartition>, Fault> {
        let (sessions, member) = (&mut self.sharing.sessions, &request.member);
        if request.epoch == OPEN {
            let most = self.settings.number("group.share.max.share.sessions").and_then(|most| most.try_into().ok());
            sessions.open(member, connection, most.unwrap_or(0))?;
        } else {
            sessions.advance(member, request.epoch)?;
        }
        if request.demand.is_none() || request.epoch == CLOSE {
            return Ok(SortedSet::new());
        }
        let previous = sessions.get_mut(member).and_then(|session| session.fetch.take());
        let added = sessions.update(member, request.named.keys().copied(), &request.forgotten);
        self.end_waiting(previous);
        added.inspect_err(|_| self.close_share_session(member))
    }

    /// This fetch takes no further record.
    fn end_waiting(&mut self, fetch: Option<u64>) {
        if self.is_hub() {
            if let Some(number) = fetch.filter(|number| self.sharing.spreading.end_waiting(*number)) {
                self.sharing.timers.set(Timer::Spread(number), Default::default());
            }
        } else if let Some(number) = fetch {
            self.end_share_waiting(number);
        }
    }

    /// The same for a parked request, if it is one of a share group.
    pub(in crate::broker) fn end_share_waiting(&mut self, number: u64) {
        if let Some(job) = self.parking.share_job(number) {
            job.demand.records = 0;
            self.sharing.advanced.insert(number);
        }
    }

    /// The log of a partition if the client may know it, and the share partition if this broker leads.
    fn find_share(&self, now: Now, arrival: &Arrival, place: TopicPartition) -> (Option<LogId>, Result<Key, Fault>) {
        let view = self.local.view_of(now, arrival.reply);
        let log_id = view.log_of(TopicKey::Id(place.topic), place.partition);
        let key = log_id.and_then(|log_id| view.leader_replica(log_id, -1).map(|_| Key::new(log_id, &arrival.member.group)));
        (log_id.ok(), key.map_err(|error| (error, "")))
    }

    fn acknowledge(&mut self, now: Now, arrival: &Arrival, place: TopicPartition, verdicts: Result<Verdicts, Fault>) {
        let (log_id, key) = self.find_share(now, arrival, place);
        let Some(job) = self.parking.share_job(arrival.number) else { return };
        let revision = key.and_then(|key| {
            let Some(verdicts) = Some(verdicts?).filter(|verdicts| !verdicts.is_empty()) else { return Ok(0) };
            let share = self.local.share_mut(&key).ok_or(NOT_LOADED)?;
            share.configure(&arrival.settings);
            let window = share.window.as_mut().ok_or(NOT_HELD)?;
            self.sharing.totals.count(window.acknowledge(now.monotonic, &arrival.member.id, &verdicts, &arrival.settings)?);
            let revision = if self.config.mutant.is(Mutant::AcceptanceConfirmedEarly) { 0 } else { window.revision() };
            job.await_revision(arrival.number, key.log_id, share, revision);
            self.sharing.woken.insert(key);
            Ok(revision)
        });
        let part = job.parts.entry(place).or_default();
        (part.log_id, part.acknowledged, part.acknowledged_in) = (log_id, Some(revision.map(|_| ())), revision.unwrap_or(0));
    }

    /// Lets a fetch wait for all partitions of its session.
    fn wait_for_session(
        &mut self,
        now: Now,
        arrival: &Arrival,
        epoch: i32,
        added: &SortedSet<TopicPartition>,
        out: &mut Outputs,
    ) {
        let Some(session) = self.sharing.sessions.get_mut(&arrival.member) else { return };
        session.fetch = Some(arrival.number);
        let places = session.partitions.iter().copied().collect();
        let mut queues = self.join_queues(now, arrival, places, added);
        if self.config.mutant.is(Mutant::TurnsFollowEpoch) {
            let turn = epoch.unsigned_abs() as usize % queues.len().max(1);
            queues.rotate_left(turn);
        } else {
            self.sharing.turns.sort(&arrival.member.group, &mut queues);
        }
        self.begin_turns(now, arrival.number, queues, out);
    }

    /// Puts a request into the queues of these partitions, and returns the logs that have taken it.
    pub(super) fn join_queues(
        &mut self,
        now: Now,
        arrival: &Arrival,
        places: Vec<TopicPartition>,
        added: &SortedSet<TopicPartition>,
    ) -> Vec<LogId> {
        let mut queues = Vec::new();
        for place in places {
            let (log_id, key) = self.find_share(now, arrival, place);
            let key = key.and_then(|key| {
                if added.contains(&place) {
                    self.doubt_share(&key);
                }
                self.open_share(now, &key, &arrival.settings)?.queue.insert(arrival.number);
                Ok(key)
            });
            let Some(job) = self.parking.share_job(arrival.number) else { break };
            if key.is_err() || added.contains(&place) {
                let part = job.parts.entry(place).or_default();
                (part.log_id, part.error) = (log_id, key.as_ref().err().copied());
            }
            match key {
                Ok(key) => queues.push(key.log_id),
                // The client should turn to the new leader without delay.
                Err((ErrorCode::NotLeaderOrFollower, _)) => {
                    self.sharing.timers.set(Timer::Request(arrival.number), now.monotonic)
                }
                Err(_) => {}
            }
        }
        queues
    }

    /// Answers a request if it is complete.
    pub(super) fn look_at_share_request(&mut self, now: Now, number: u64, out: &mut Outputs) {
        if self.take_turns(now, number, out) {
            return;
        }
        let Some(job) = self.parking.share_job(number) else { return };
        let (timer, limit) = (Timer::Request(number), now.monotonic.plus_ms(SHARE_WRITE_MS_MAX));
        let deadline = self.sharing.timers.get(&timer);
        if !job.is_due && (job.demand.has_enough() || job.queues.is_empty() || deadline.is_none()) {
            job.is_due = true;
            self.sharing.timers.set(timer, limit);
            for log_id in &job.queues {
                // The records of a read under way may still join the response.
                let key = Key::new(*log_id, &job.member.group);
                if self.local.share_mut(&key).is_some_and(|share| !share.is_reading && share.leave_queue(number)) {
                    self.sharing.woken.insert(key);
                }
            }
        } else if job.demand.bytes > 0 && deadline > Some(limit) {
            // Reserved records have no lock that could expire, so a fetch must not keep them for long.
            self.sharing.timers.set(timer, limit);
        }
        if job.is_due && job.unstored.is_empty() {
            self.answer_share(now, number, out);
        }
    }

    pub(super) fn share_request_timed_out(&mut self, now: Now, number: u64, out: &mut Outputs) {
        if self.parking.share_job(number).is_some_and(|job| job.is_due) {
            self.answer_share(now, number, out);
        } else {
            self.sharing.advanced.insert(number);
        }
    }

    /// Answers with all that is stored.
    fn answer_share(&mut self, now: Now, number: u64, out: &mut Outputs) {
        let Some(Parked { reply, work: Work::Share(mut job), .. }) = self.parking.take(number) else { return };
        let has_session =
            if reply.is_part() { !job.has_lost_session } else { self.sharing.sessions.get_mut(&job.member).is_some() };
        self.end_share_job(number, &mut job, has_session.then_some(now));
        for (log_id, delivery) in job.parts.values().filter_map(|part| Some((part.log_id?, &part.delivery))) {
            let bytes_out = delivery.batches.values().map(|batch| batch.len() as u64).sum();

            self.local.partitions.count(log_id, Traffic { bytes_out, ..Traffic::default() });
        }
        if reply.is_part() {
            self.report_share(Event::Stepped(reply.number.0, job))
        } else {
            self.reply_to_share(now, reply, Ok(*job), out)
        }
    }

    /// Takes a request out of its share partitions. If its response is `sent`, its stored deliveries become locks. All other
    /// reserved records become available.
    pub(in crate::broker) fn end_share_job(&mut self, number: u64, job: &mut ShareJob, sent: Option<Now>) {
        self.sharing.timers.cancel(&Timer::Request(number));
        self.sharing.timers.cancel(&Timer::Turns(number));
        if let Some(log_id) = job.turn() {
            self.sharing.awaited_turns.remove(&(Key::new(log_id, &job.member.group), number));
        }
        for key in job.queues.iter().map(|log_id| Key::new(*log_id, &job.member.group)) {
            if self.local.share_mut(&key).is_some_and(|share| share.leave_queue(number)) {
                self.sharing.woken.insert(key);
            }
        }
        for part in job.parts.values_mut() {
            let Some(key) = part.log_id.map(|log_id| Key::new(log_id, &job.member.group)) else { continue };
            let Some(share) = self.local.share_mut(&key) else { continue };
            let Some(window) = share.window.as_mut().filter(|_| share.writers.remove(&number)) else { continue };
            let is_stored = job.unstored.get(&key.log_id).is_none_or(|revision| !share.unstored.remove(&(*revision, number)));
            part.fail_unstored(share.storage.revision, NOT_STORED);
            if let Some(now) = sent.filter(|_| is_stored) {
                for (first, (end, _)) in &part.delivery.ranges {
                    window.lock(*first, &job.member.id, now.monotonic.plus_ms(job.lock_ms));
                    self.sharing.totals.delivered += end.abs_diff(*first);
                }
                self.sharing.timers.set(Timer::Partition(key), share.next_deadline());
            } else {
                core::mem::take(&mut part.delivery).ranges.into_keys().for_each(|first| window.cancel(first));
                self.sharing.woken.insert(key);
            }
        }
    }

    pub(super) fn reply_to_share(&mut self, now: Now, reply: ReplyTo, outcome: Result<ShareJob, Fault>, out: &mut Outputs) {
        let batches = outcome.iter().flat_map(|job| job.parts.values()).flat_map(|part| part.delivery.batches.values());
        self.charge_fetched(now, reply.connection, batches.map(|batch| batch.len() as u64).sum());
        let view = self.local.view_by(now, reply.listener);
        if reply.api == ApiKey::ShareFetch {
            reply.answer(&share_fetch::respond(&view, outcome), out);
        } else {
            reply.answer(&share_acknowledge::respond(&view, outcome), out);
        }
    }

    /// Closes the sessions of a closed connection.
    pub(in crate::broker) fn close_share_sessions(&mut self, connection: ConnectionId) {
        self.drop_spread_requests(connection);
        while let Some(member) = self.sharing.sessions.member_of(connection) {
            self.close_share_session(&member);
        }
    }

    /// Releases the member's records in the partitions of its session.
    fn close_share_session(&mut self, member: &Member) {
        let Some(session) = self.sharing.sessions.close(member) else { return };
        self.end_waiting(session.fetch);
        let own = self.release_elsewhere(member, session.partitions);
        self.release_records(member, own);
    }

    pub(super) fn release_records(&mut self, member: &Member, places: Vec<TopicPartition>) {
        let (settings, has_steps) = (self.share_settings(&member.group), !self.place().is_alone());
        for place in places {
            let partition = self.cluster().topic_by_id(place.topic).and_then(|topic| topic.partition(place.partition));
            if let Some(key) = partition.map(|partition| Key::new(partition.log_id, &member.group))
                && let Some(share) = self.local.share_mut(&key)
            {
                share.configure(&settings);
                share.window.iter_mut().for_each(|window| window.release_member(&member.id, &settings));
                for number in share.queue.iter().chain(&share.writers).filter(|_| has_steps) {
                    if let Some(job) = self.parking.share_job(*number).filter(|job| job.member == *member) {
                        (job.demand.records, job.has_lost_session) = (0, true);
                        self.sharing.advanced.insert(*number);
                    }
                }
                self.sharing.woken.insert(key);
            }
        }
    }
}
