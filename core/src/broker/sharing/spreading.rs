//! Serves the requests of share groups in a broker with several shards. Shard 0 keeps the sessions, the turns and the waiting.
//!
//! 1. Each shard with a partition of the request stores its acknowledgements, and opens its share partitions.
//! 2. A fetch waits until one of those offers records. It asks the shard whose offer has waited longest.
//! 3. The first records end the fetch, because their locks have begun. So all records of a response come from one shard.

use super::steps::{Event, Offer, ShareOrder, ShareReport, Step, Task};
use super::turns::PATIENCE_MS;
use super::{Key, Timer};
use crate::api::ReplyTo;
use crate::api::share_job::{ShareJob, ShareRequest};
use crate::broker::Broker;
use crate::broker::shards::Order;
use crate::ids::{ConnectionId, LogId, RequestNumber, TopicPartition};
use crate::output::Outputs;
use crate::protocol::ErrorCode;
use crate::share::delivery::Demand;
use crate::share::sessions::Member;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now};

/// Milliseconds before a fetch asks again where an offer has brought no records.
const RETRY_MS: u64 = 10;
/// Milliseconds for which a shard may wait for the minimum of bytes.
const FILL_MS_MAX: u64 = 500;
/// About the memory of a partition in a step.
const PLACE_BYTES: usize = 64;

#[derive(Debug, Default)]
pub(super) struct Spreading {
    requests: SortedMap<u64, Spread>,
    offers: SortedMap<Key, Offer>,
    /// The fetches of each share partition, the oldest first.
    waiting: SortedSet<(Key, u64)>,
}

#[derive(Debug)]
struct Spread {
    reply: ReplyTo,
    /// Its `queues` are the logs that may still give it records.
    job: ShareJob,
    steps_open: usize,
    until: Instant,
    /// Until then, it waits for a partition in its turn. `None` until all shards have opened theirs.
    patient_until: Option<Instant>,
    awaits_turn: bool,
    tried: SortedSet<LogId>,
}

impl Spreading {
    /// This fetch takes no further record.
    pub(super) fn end_waiting(&mut self, number: u64) -> bool {
        self.requests.get_mut(&number).map(|spread| spread.job.demand.records = 0).is_some()
    }

    /// A fetch stops waiting for a log.
    fn leave(&mut self, key: &Key, number: u64) {
        if self.waiting.remove(&(key.clone(), number)) {
            self.requests.entry(number).and_modify(|spread| spread.job.queues.retain(|log_id| *log_id != key.log_id));
        }
    }
}

impl Broker {
    fn shard_of_place(&self, place: TopicPartition) -> u8 {
        let partition = self.cluster().topic_by_id(place.topic).and_then(|topic| topic.partition(place.partition));
        partition.map_or(0, |partition| self.shard_of(partition.log_id))
    }

    /// Takes a request that has entered its session.
    pub(super) fn spread_share_request(
        &mut self,
        now: Now,
        reply: ReplyTo,
        (request, demand): (ShareRequest, Demand),
        added: &SortedSet<TopicPartition>,
        out: &mut Outputs,
    ) {
        let ShareRequest { member, has_renewals, named, wait_ms, .. } = request;
        let (number, mut steps) = (self.sharing.next_number(), SortedMap::<u8, Step>::new());
        for (place, batches) in named {
            steps.entry(self.shard_of_place(place)).or_default().named.insert(place, batches);
        }
        if let Some(session) = self.sharing.sessions.get_mut(&member).filter(|_| !demand.is_met()) {
            session.fetch = Some(number);
            for place in session.partitions.clone() {
                let step = steps.entry(self.shard_of_place(place)).or_default();
                step.places.push(place);
                step.added.extend(added.contains(&place).then_some(place));
            }
        }
        let job = ShareJob { lock_ms: self.share_settings(&member.group).lock_ms, member, demand, ..ShareJob::default() };
        let (until, tried) = (now.monotonic.plus_ms(wait_ms), SortedSet::new());
        let spread = Spread { reply, job, steps_open: 0, until, patient_until: None, awaits_turn: false, tried };
        self.sharing.spreading.requests.insert(number, spread);
        steps.into_iter().for_each(|(shard, step)| self.begin_step(now, number, shard, Step { has_renewals, ..step }, out));
        self.look_at_spread(now, number, out);
    }

    fn begin_step(&mut self, now: Now, number: u64, shard: u8, mut step: Step, out: &mut Outputs) {
        let Some(spread) = self.sharing.spreading.requests.get_mut(&number) else { return };
        spread.steps_open += 1;
        let (reply, view) = (spread.reply, self.local.view_of(now, spread.reply));
        step.client = (view.identity(), view.address());
        let verdicts: usize = step.named.values().flatten().map(|(.., types)| PLACE_BYTES + types.len()).sum();
        let bytes = verdicts + PLACE_BYTES * (step.places.len() + step.named.len());
        let part = ReplyTo { number: RequestNumber(number), ..reply.for_part() };
        let takes_offers = !step.taken.is_empty();
        let order = ShareOrder(spread.job.member.clone(), Task::Step(part, Box::new(step)));
        if shard == 0 {
            self.obey_share_order(now, order, out);
        } else if takes_offers {
            // A shard repeats no offer until it hears of this, so it must, and few such steps can wait.
            self.control.hub.order(shard, Order::Share(Box::new(order)));
        } else {
            self.order_for_client(shard, reply, Order::Share(Box::new(order)), bytes, out);
        }
    }

    /// Has the other shards release a member's records. Returns the partitions of shard 0.
    pub(super) fn release_elsewhere(&mut self, member: &Member, places: SortedSet<TopicPartition>) -> Vec<TopicPartition> {
        let mut shards: SortedMap<u8, Vec<TopicPartition>> = SortedMap::new();
        places.into_iter().for_each(|place| shards.entry(self.shard_of_place(place)).or_default().push(place));
        let own = shards.remove(&0).unwrap_or_default();
        for (shard, places) in shards {
            self.control.hub.order(shard, Order::Share(Box::new(ShareOrder(member.clone(), Task::Release(places)))));
        }
        own
    }

    pub(in crate::broker) fn take_share_report(&mut self, now: Now, ShareReport(event): ShareReport, out: &mut Outputs) {
        match event {
            Event::Turn(key) => self.sharing.turns.take(&key.group, key.log_id),
            Event::Stepped(number, step) => {
                self.join_step(now, number, *step);
                self.look_at_spread(now, number, out);
            }
            Event::Offer(key, offer) => self.take_offer(now, &key, offer, out),
        }
    }

    fn join_step(&mut self, now: Now, number: u64, step: ShareJob) {
        let spreading = &mut self.sharing.spreading;
        let Some(spread) = spreading.requests.get_mut(&number) else { return };
        let (group, mut failed) = (&step.member.group, Vec::new());
        spread.steps_open -= 1;
        if spread.patient_until.is_none() {
            spreading.waiting.extend(step.queues.iter().map(|log_id| (Key::new(*log_id, group), number)));
            spread.job.queues.extend(step.queues);
        }
        for (place, part) in step.parts {
            // The client should turn to the new leader without delay.
            if step.has_lost_partition || matches!(part.error, Some((ErrorCode::NotLeaderOrFollower, _))) {
                spread.until = now.monotonic;
            }
            if !part.delivery.ranges.is_empty() {
                spread.job.demand.records = 0;
            }
            failed.extend(part.error.and(part.log_id));
            let own = spread.job.parts.entry(place).or_default();
            (own.log_id, own.error, own.delivery) = (part.log_id, part.error, part.delivery);
            own.acknowledged = own.acknowledged.or(part.acknowledged);
        }
        failed.into_iter().for_each(|log_id| spreading.leave(&Key::new(log_id, group), number));
    }

    fn take_offer(&mut self, now: Now, key: &Key, offer: Offer, out: &mut Outputs) {
        let place = self.place_of_log(key.log_id);
        let spreading = &mut self.sharing.spreading;
        if let Offer::Dropped(_) = offer {
            spreading.offers.remove(key)
        } else {
            spreading.offers.insert(key.clone(), offer)
        };
        let waiting = spreading.waiting.range((key.clone(), 0)..=(key.clone(), u64::MAX));
        for number in waiting.map(|(_, number)| *number).collect::<Vec<_>>() {
            let spreading = &mut self.sharing.spreading;
            let Some(spread) = spreading.requests.get_mut(&number) else { continue };
            match offer {
                Offer::Dropped(fault) => {
                    spread.until = now.monotonic;
                    place.into_iter().for_each(|place| spread.job.part(place, key.log_id).error = Some(fault));
                    spreading.leave(key, number);
                }
                Offer::Records if spreading.offers.get(key) == Some(&offer) => {}
                Offer::Nothing if spread.awaits_turn => {}
                Offer::Records | Offer::Nothing | Offer::Preparing => continue,
            }
            self.look_at_spread(now, number, out);
        }
    }

    fn place_of_log(&self, log_id: LogId) -> Option<TopicPartition> {
        self.cluster().partition_of(log_id).map(|(topic, partition)| TopicPartition { topic, partition })
    }

    /// Answers a request, asks a shard for records, or lets the request wait.
    pub(super) fn look_at_spread(&mut self, now: Now, number: u64, out: &mut Outputs) {
        let Spreading { requests, offers, .. } = &mut self.sharing.spreading;
        let Some(spread) = requests.get_mut(&number).filter(|spread| spread.steps_open == 0) else { return };
        if spread.job.demand.is_met() || spread.job.queues.is_empty() && spread.patient_until.is_none() {
            return self.answer_spread(now, number, out);
        }
        let patient_until = *spread.patient_until.get_or_insert(now.monotonic.plus_ms(PATIENCE_MS));
        let group = spread.job.member.group.clone();
        let offer = |log_id: LogId| offers.get(&Key::new(log_id, &group)).copied();
        let mut logs: Vec<LogId> = spread.job.queues.iter().copied().filter(|log_id| !spread.tried.contains(log_id)).collect();
        logs.retain(|log_id| {
            offer(*log_id).is_some_and(|it| it == Offer::Records || it == Offer::Preparing && now.monotonic < patient_until)
        });
        self.sharing.turns.sort(&group, &mut logs);
        spread.awaits_turn = logs.first().is_some_and(|first| offer(*first) == Some(Offer::Preparing));
        let next = match logs.first() {
            Some(_) if spread.awaits_turn => patient_until,
            Some(first) => {
                let shard = self.ties.owners.of(*first);
                logs.retain(|log_id| self.ties.owners.of(*log_id) == shard && offer(*log_id) == Some(Offer::Records));
                // Until the shard says what is left, other fetches would ask in vain.
                offers.extend(logs.iter().map(|log_id| (Key::new(*log_id, &group), Offer::Preparing)));
                spread.tried.extend(logs.iter().copied());
                let demand = Demand { ..spread.job.demand };
                let wait_ms =
                    if demand.bytes_min > 1 { (spread.until.since_us(now.monotonic) / 1000).min(FILL_MS_MAX) } else { 0 };
                let places = logs.iter().filter_map(|log_id| self.place_of_log(*log_id)).collect();
                return self.begin_step(
                    now,
                    number,
                    shard,
                    Step { places, demand, wait_ms, taken: logs, ..Step::default() },
                    out,
                );
            }
            None if spread.until <= now.monotonic => return self.answer_spread(now, number, out),
            None if core::mem::take(&mut spread.tried).is_empty() => spread.until,
            None => now.monotonic.plus_ms(RETRY_MS),
        };
        self.sharing.timers.set(Timer::Spread(number), next);
    }

    fn end_spread(&mut self, number: u64) -> Option<Spread> {
        let spread = self.sharing.spreading.requests.remove(&number)?;
        self.sharing.timers.cancel(&Timer::Spread(number));
        for log_id in &spread.job.queues {
            self.sharing.spreading.waiting.remove(&(Key::new(*log_id, &spread.job.member.group), number));
        }
        Some(spread)
    }

    fn answer_spread(&mut self, now: Now, number: u64, out: &mut Outputs) {
        if let Some(Spread { reply, job, .. }) = self.end_spread(number) {
            self.reply_to_share(now, reply, Ok(job), out);
        }
    }

    /// No fetch takes a further record.
    pub(in crate::broker) fn end_spread_waiting(&mut self) {
        for (number, spread) in &mut self.sharing.spreading.requests {
            spread.job.demand.records = 0;
            self.sharing.timers.set(Timer::Spread(*number), Instant::default());
        }
    }

    /// Drops the requests of a closed connection.
    pub(super) fn drop_spread_requests(&mut self, connection: ConnectionId) {
        let own = self.sharing.spreading.requests.iter().filter(|(_, spread)| spread.reply.connection == connection);
        own.map(|(number, _)| *number).collect::<Vec<_>>().into_iter().for_each(|number| _ = self.end_spread(number));
    }
}
