//! The side of a partition's shard in `spreading`: it takes the *steps* of requests, and reports which share partitions have records.
//!
//! A step is a request without a session, which does not wait for records. Shard 0 takes steps for its own partitions too.

use super::requests::Arrival;
use super::turns::is_preparing;
use super::{Key, Timer};
use crate::api::ReplyTo;
use crate::api::share_job::{Named, ShareJob};
use crate::broker::Broker;
use crate::broker::shards::Report;
use crate::ids::{LogId, TopicPartition};
use crate::output::Outputs;
use crate::security::Identity;
use crate::share::Fault;
use crate::share::delivery::Demand;
use crate::share::sessions::Member;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Now;
use core::net::IpAddr;
use std::sync::Arc;

#[derive(Debug)]
pub(in crate::broker) struct ShareOrder(pub(super) Member, pub(super) Task);

#[derive(Debug)]
pub(super) enum Task {
    Step(ReplyTo, Box<Step>),
    /// The member's session with these partitions has ended.
    Release(Vec<TopicPartition>),
}

#[derive(Debug, Default)]
pub(super) struct Step {
    pub client: (Option<Arc<Identity>>, Option<IpAddr>),
    pub has_renewals: bool,
    pub named: Named,
    /// The partitions to open, in the order of their turns, and those among them that are new in the session.
    pub places: Vec<TopicPartition>,
    pub added: SortedSet<TopicPartition>,
    pub demand: Demand,
    pub wait_ms: u64,
    /// The logs whose offers shard 0 has used up.
    pub taken: Vec<LogId>,
}

#[derive(Debug)]
pub(in crate::broker) struct ShareReport(pub(super) Event);

#[derive(Debug)]
pub(super) enum Event {
    /// A step of the request with this number has ended.
    Stepped(u64, Box<ShareJob>),
    Offer(Key, Offer),
    Turn(Key),
}

/// Whether a share partition has records for a fetch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Offer {
    Records,
    Nothing,
    /// It will know soon.
    Preparing,
    Dropped(Fault),
}

/// The offers of this shard as shard 0 knows them, and the reasons for drops that it does not know.
#[derive(Debug, Default)]
pub(super) struct Reported {
    offers: SortedMap<Key, Offer>,
    faults: SortedMap<Key, Fault>,
}

impl Broker {
    pub(in crate::broker) fn obey_share_order(&mut self, now: Now, ShareOrder(member, task): ShareOrder, out: &mut Outputs) {
        let (reply, Step { client, has_renewals, named, places, added, demand, wait_ms, taken }) = match task {
            Task::Step(reply, step) => (reply, *step),
            Task::Release(places) => return self.release_records(&member, places),
        };
        self.local.gate.meet(reply.connection, client.0, client.1);
        let arrival: Arrival = self.park_share_job(reply, member, demand);
        self.sharing.timers.set(Timer::Request(arrival.number), now.monotonic.plus_ms(wait_ms));
        self.acknowledge_all(now, &arrival, &named, has_renewals);
        let queues = self.join_queues(now, &arrival, places, &added);
        self.begin_turns(now, arrival.number, queues, out);
        for key in taken.into_iter().map(|log_id| Key::new(log_id, &arrival.member.group)) {
            self.sharing.reported.offers.remove(&key);
            self.note_drop(&key, super::partitions::NOT_LEADER);
        }
    }

    pub(super) fn report_share(&mut self, event: Event) {
        self.report(Report::Share(ShareReport(event)));
    }

    /// Shard 0 hears of the drop in this round, unless the share partition is loaded again by then.
    pub(super) fn note_drop(&mut self, key: &Key, fault: Fault) {
        if !self.place().is_alone() {
            self.sharing.reported.faults.insert(key.clone(), fault);
            self.sharing.woken.insert(key.clone());
        }
    }

    /// Reports the offer of a share partition, if it has changed.
    pub(super) fn report_offer(&mut self, key: Key) {
        let (offer, reported) = (self.offer(&key), &mut self.sharing.reported);
        let news = match (offer, reported.faults.remove(&key)) {
            (Some(offer), _) => (reported.offers.insert(key.clone(), offer) != Some(offer)).then_some(offer),
            (None, fault) => fault.map(Offer::Dropped).inspect(|_| _ = reported.offers.remove(&key)),
        };
        if let Some(offer) = news {
            self.report_share(Event::Offer(key, offer));
        }
    }

    fn offer(&self, key: &Key) -> Option<Offer> {
        let (share, partition) = self.local.share(key).zip(self.local.partitions.get(key.log_id))?;
        let raft = self.local.replicas.group(key.log_id)?;
        let end = if share.settings.reads_committed { partition.last_stable_offset(raft) } else { raft.high_watermark() };
        let next = share.window.as_ref().and_then(|window| window.offer(&share.settings));
        Some(match next.filter(|next| next.offsets.start < end.0 && raft.is_serving()) {
            _ if is_preparing(share) => Offer::Preparing,
            Some(_) => Offer::Records,
            None => Offer::Nothing,
        })
    }
}
