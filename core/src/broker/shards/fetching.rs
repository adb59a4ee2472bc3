//! Lets a fetch wait for the partitions of several shards.
//!
//! The fetch and its session stay in shard 0. It has each other shard *look* at its partitions: read what is there, and report the
//! next news of these logs once. After such news, it has them looked at again. `api/fetch/far.rs` keeps the answers.

use super::{Order, Part, Report};
use crate::api::ReplyTo;
use crate::api::fetch::{FetchJob, Looked, Patience};
use crate::broker::Broker;
use crate::broker::parking::Parked;
use crate::broker::work::Work;
use crate::ids::{LogId, RequestNumber};
use crate::output::Outputs;
use crate::partition::Traffic;
use crate::time::Now;

impl Broker {
    /// Answers a parked fetch if it is due. Otherwise has the partitions looked at that may have news.
    pub(in crate::broker) fn go_on_fetching(&mut self, now: Now, number: u64, patience: Patience, out: &mut Outputs) {
        let Some(job) = self.parking.fetch_job(number) else { return };
        job.spread.is_over |= patience == Patience::Over;
        let is_waiting = job.spread.looks_open > 0;
        if patience == Patience::Over {
            self.parking.clear_deadline(number);
        }
        if is_waiting {
            return;
        }
        loop {
            let Some(job) = self.parking.fetch_job(number) else { return };
            let placed = job.place(|log_id| self.ties.owners.of(log_id));
            self.control.hub.fetchers.extend(placed.iter().map(|(log_id, place)| (*log_id, number, *place)));
            if !placed.is_empty() {
                break;
            }
            let patience = if core::mem::take(&mut job.spread.is_over) { Patience::Over } else { Patience::Left };
            if let Some(reads) = job.evaluate(&self.local.view(now), patience) {
                return self.read_for_fetch(now, number, reads, out);
            }
            if let Some((began, wait_ms)) = job.spread.wait.take() {
                let wait_ms = if job.awaits_object() { wait_ms.max(self.remote_wait_ms()) } else { wait_ms };
                self.parking.set_deadline(number, began.plus_ms(wait_ms));
            }
            let Some(patience) = self.add_stirred(now, number) else { break };
            self.parking.fetch_job(number).into_iter().for_each(|job| job.spread.is_over = patience == Patience::Over);
            self.watch(number);
        }
        let Some(Parked { work: Work::Fetch(job), reply, .. }) = self.parking.get_mut(number) else { return };
        let reply = *reply;
        for (shard, look) in job.take_looks() {
            let (bytes, part) = (look.memory_bytes(), ReplyTo { number: RequestNumber(number), ..reply.for_part() });
            self.order_for_client(shard, reply, Order::Look(Box::new((part, look))), bytes, out);
        }
    }

    pub(super) fn take_looked(&mut self, now: Now, number: u64, looked: Looked, out: &mut Outputs) {
        if let Some(job) = self.parking.fetch_job(number) {
            job.take_looked(looked);
            self.go_on_fetching(now, number, Patience::Left, out);
        }
    }

    pub(super) fn stirred_elsewhere(&mut self, log_id: LogId) {
        self.stir_sessions(log_id);
        for &(_, number, place) in self.control.hub.fetchers.range((log_id, 0, 0)..=(log_id, u64::MAX, usize::MAX)) {
            self.parking.fetch_job(number).expect("a fetch that ends leaves the list").stir(place);
            self.woken.insert(number);
        }
    }

    /// A parked fetch has ended.
    pub(in crate::broker) fn unwatch_elsewhere(&mut self, number: u64, job: &FetchJob) {
        job.far_logs().for_each(|(log_id, place)| _ = self.control.hub.fetchers.remove(&(log_id, number, place)));
    }

    /// Counts the traffic of a fetch in the log's shard.
    pub(in crate::broker) fn count_fetched(&mut self, log_id: LogId, traffic: Traffic) {
        match self.shard_of(log_id) {
            0 => self.local.partitions.count(log_id, traffic),
            shard => self.control.hub.other(shard).fetched.entry(log_id).or_default().add(traffic),
        }
    }

    /// The other shard's side of a look.
    pub(super) fn look_for_hub(&mut self, now: Now, reply: ReplyTo, mut job: FetchJob, out: &mut Outputs) {
        self.ties.watched.extend(job.logs().filter(|log_id| self.local.partitions.get(*log_id).is_some()));
        let reads = job.look_once(&self.local.view(now));
        if reads.is_empty() {
            return self.answer_look(now, reply, job);
        }
        let number = self.parking.park(Parked { reply, deadline: None, work: Work::Fetch(Box::new(job)) });
        self.read_for_fetch(now, number, reads, out);
    }

    pub(in crate::broker) fn answer_look(&mut self, now: Now, reply: ReplyTo, job: FetchJob) {
        self.report(Report::Part(reply, Part::Looked(job.into_looked(&self.local.view(now)))));
    }
}
