//! [`Hub`]: shard 0's side of the messages. It collects the orders of a round, takes reports, and notices a shard that hangs.

use super::figures::{Figures, Standing, Unlogged};
use super::requests::Gathering;
use super::{FromShard, Order, Report, SHARD_BIT, Shard, Surroundings, ToShard};
use crate::broker::Broker;
use crate::broker::upkeep::UPKEEP_MS;
use crate::ids::{ConnectionId, LogId, RequestNumber};
use crate::limits::{SHARD_BACKLOG_BYTES_MAX, SHARD_SILENCE_MS_MAX};
use crate::mutant::Mutant;
use crate::output::{Output, Outputs};
use crate::partition::Traffic;
use crate::raft::DiskUse;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now};

/// Each shard reports at each upkeep. One counts as hanging after so many upkeeps of shard 0 without a report. They are counted,
/// because the whole process may pause.
const SILENT_UPKEEPS: u64 = 4;

#[derive(Debug, Default)]
pub(in crate::broker) struct Hub {
    /// Shard 1, 2 and so on, as shard 0 knows them.
    pub(super) others: Vec<Other>,
    /// The shards themselves, until the host takes them.
    pub(super) held: Vec<Shard>,
    /// The requests that wait for the answers of several shards.
    pub(super) gatherings: SortedMap<(ConnectionId, RequestNumber), Gathering>,
    /// The logs of other shards that parked fetches want: with the fetch, and the place in it.
    pub(super) fetchers: SortedSet<(LogId, u64, usize)>,
    pub(super) unlogged: Unlogged,
    watch_at: Instant,
}

#[derive(Debug, Default)]
pub(super) struct Other {
    pub orders: Vec<Order>,
    /// Only for a deliberate bug.
    late: Vec<Order>,
    /// Upkeeps since its last report.
    silence: u64,
    /// Bytes of the orders that it has not taken, and of those among them that are still here.
    backlog_bytes: usize,
    new_bytes: usize,
    /// The other shards' use of the disks, as shard 0 has last sent it to this one.
    rivals: DiskUse,
    /// Bytes of all its appends that have gone to the host.
    pub appended_bytes: u64,
    /// Traffic that it has not heard of.
    pub fetched: SortedMap<LogId, Traffic>,
    pub standing: Standing,
    pub figures: Figures,
    pub surveys_open: u64,
    /// `None` before [`Order::Mark`].
    has_marked: Option<bool>,
}

impl Other {
    pub(super) fn tell_fetched(&mut self) {
        if !self.fetched.is_empty() {
            self.orders.push(Order::Fetched(core::mem::take(&mut self.fetched)));
        }
    }
}

impl Hub {
    pub(in crate::broker) fn new(held: Vec<Shard>) -> Hub {
        Hub { others: held.iter().map(|_| Other::default()).collect(), held, ..Hub::default() }
    }

    pub(super) fn other(&mut self, shard: u8) -> &mut Other {
        &mut self.others[usize::from(shard) - 1]
    }

    pub(in crate::broker) fn order(&mut self, shard: u8, order: Order) {
        self.other(shard).orders.push(order);
    }

    pub(in crate::broker) fn order_all(&mut self, order: impl Fn() -> Order) {
        self.others.iter_mut().for_each(|other| other.orders.push(order()));
    }

    /// Counts an order that keeps so many bytes. False if too many wait for the shard.
    pub(in crate::broker) fn try_reserve(&mut self, shard: u8, bytes: usize) -> bool {
        let other = self.other(shard);
        let has_room = other.backlog_bytes < SHARD_BACKLOG_BYTES_MAX / if other.silence < SILENT_UPKEEPS { 1 } else { 8 };
        let bytes = if has_room { bytes + size_of::<super::Checked>() } else { 0 };
        (other.backlog_bytes, other.new_bytes) = (other.backlog_bytes + bytes, other.new_bytes + bytes);
        has_room
    }

    /// Whether a log of another shard still needs this broker, which stops.
    pub(in crate::broker) fn is_needed(&self) -> bool {
        self.others.iter().any(|other| !other.standing.may_stop)
    }

    /// Whether another shard has a replica with remote segments.
    pub(in crate::broker) fn has_remote_segments(&self) -> bool {
        self.others.iter().any(|other| other.standing.has_remote_segments)
    }

    /// Has the other shards record how far their logs are durable. Returns whether all have done so.
    pub(in crate::broker) fn mark_all(&mut self) -> bool {
        for other in self.others.iter_mut().filter(|other| other.has_marked.is_none()) {
            other.has_marked = Some(false);
            other.orders.push(Order::Mark);
        }
        self.others.iter().all(|other| other.has_marked == Some(true))
    }
}

impl Broker {
    /// Takes the work for the other shards, after a round. The host delivers it in order.
    pub fn take_for_shards(&mut self) -> impl Iterator<Item = ToShard> {
        let busy = (1..).zip(&mut self.control.hub.others).filter(|(_, other)| !other.orders.is_empty());
        busy.map(|(shard, other)| {
            let next = Vec::with_capacity(other.orders.len());
            ToShard { shard, orders: core::mem::replace(&mut other.orders, next), bytes: core::mem::take(&mut other.new_bytes) }
        })
    }

    /// Takes the results of another shard's round, like an input.
    pub fn take_from_shard(&mut self, now: Now, FromShard { shard, reports, mut outputs, bytes }: FromShard, out: &mut Outputs) {
        reports.into_iter().for_each(|report| self.take_report(now, shard, report, out));
        let (other, mark) = (self.control.hub.other(shard), u64::from(shard) << SHARD_BIT);
        (other.silence, other.backlog_bytes) = (0, other.backlog_bytes - bytes);
        for mut output in outputs.drain() {
            if let Output::Disk(operation) = &mut output {
                operation.id.0 |= mark;
                other.appended_bytes += operation.action.appended_bytes();
            } else if let Output::Search { token, .. } = &mut output {
                *token |= mark;
            } else if let Output::Store(operation) = &mut output {
                operation.id |= mark;
            }
            out.push(output);
        }
    }

    /// Shard 0 takes its reports to itself, and those that they cause.
    pub(in crate::broker) fn take_own_reports(&mut self, now: Now, out: &mut Outputs) {
        while self.has_own_reports() {
            core::mem::take(&mut self.ties.reports).into_iter().for_each(|report| self.take_report(now, 0, report, out));
        }
    }

    pub(in crate::broker) fn has_own_reports(&self) -> bool {
        !self.ties.reports.is_empty() && self.place().is_first()
    }

    fn take_report(&mut self, now: Now, shard: u8, report: Report, out: &mut Outputs) {
        match report {
            Report::Meta(round) => self.local.replicas.record_meta_round(shard, &round),
            Report::Message(kind, body) => self.deal_message(now, kind, &body, out),
            Report::Part(reply, part) => self.take_part(now, reply, part, out),
            Report::Stirred(log_id) => self.stirred_elsewhere(log_id),
            Report::Share(report) => self.take_share_report(now, report, out),
            // Its topic may have been deleted meanwhile.
            Report::Leader(log_id, sighting) if self.ties.owners.knows(log_id) => {
                let rest = (1..).zip(&mut self.control.hub.others).filter(|(number, _)| *number != shard);
                rest.for_each(|(_, other)| other.orders.push(Order::Leader(log_id, sighting.clone())));
                if shard > 0 {
                    self.sighted_elsewhere(now, log_id, sighting);
                }
            }
            Report::Leader(..) => {}
            Report::Voters(requests) => self.ask_for_voters(now, &requests),
            Report::Controller(request) => self.local.controller.submit(now, *request, None),
            Report::Standing(standing) => self.take_standing(now, shard, *standing),
            Report::News(news) => self.take_news(*news),
            Report::Figures(figures) => {
                let other = self.control.hub.other(shard);
                (other.figures, other.surveys_open) = (*figures, other.surveys_open - 1);
            }
            Report::Marked => self.control.hub.other(shard).has_marked = Some(true),
        }
    }

    /// Passes a change of the metadata on.
    pub(in crate::broker) fn spread_metadata(&mut self, order: impl Fn() -> Order) {
        let is_late = self.config.mutant.is(Mutant::ShardMetadataLate);
        for other in &mut self.control.hub.others {
            if is_late { &mut other.late } else { &mut other.orders }.push(order());
        }
    }

    /// Passes on the steps of the meta log, in their order among the changes of the metadata.
    pub(in crate::broker) fn spread_meta_log(&mut self) {
        while let Some((shard, round)) = self.local.replicas.take_durable_round() {
            self.control.hub.order(shard, Order::Durable(round));
        }
        self.local.replicas.take_removals().into_iter().for_each(|step| self.spread_metadata(|| Order::Removals(step)));
    }

    /// Tells the other shards if their surroundings have changed.
    pub(in crate::broker) fn spread_surroundings(&mut self, now: Now) {
        let (controller, controller_stays) = (self.local.controller.leader(), self.controller_stays(now));
        let told = &mut self.ties.surroundings;
        if (told.controller, told.controller_stays, &told.farewells) != (controller, controller_stays, &self.farewells) {
            *told = Surroundings { controller, controller_stays, farewells: self.farewells.clone() };
            self.control.hub.order_all(|| Order::Surroundings(Box::new(told.clone())));
        }
    }

    /// A part of the upkeep. Without pulses, the sleeping followers of a shard that hangs wake and elect.
    pub(in crate::broker) fn watch_shards(&mut self, now: Now) {
        if !self.is_hub() || now.monotonic < self.control.hub.watch_at {
            return;
        }
        let (hub, is_strained) = (&mut self.control.hub, self.local.replicas.is_strained(now));
        hub.watch_at = now.monotonic.plus_ms(UPKEEP_MS);
        for (number, other) in (1..).zip(&mut hub.others) {
            other.silence += 1;
            assert!(
                other.silence * UPKEEP_MS <= SHARD_SILENCE_MS_MAX,
                "shard {number} has hung for two minutes; restart the broker"
            );
            if other.silence == 5 * SILENT_UPKEEPS {
                self.notices.warn(format!("shard {number} has made no progress for two seconds, so its partitions wait"));
            }
            other.orders.append(&mut other.late);
            other.orders.extend(is_strained.then_some(Order::Strain));
            other.tell_fetched();
        }
        let is_hung = hub.others.iter().any(|other| other.silence >= SILENT_UPKEEPS);
        self.local.replicas.hold_pulses(is_hung && !self.config.mutant.is(Mutant::HungShardHidden));
        self.spread_disk_use();
    }

    fn spread_disk_use(&mut self) {
        let all: Vec<DiskUse> =
            [self.local.replicas.disk_use()].into_iter().chain(self.standings().map(|it| it.disk_use.clone())).collect();
        let without = |shard: usize| all[..shard].iter().chain(&all[shard + 1..]).fold(DiskUse::default(), DiskUse::join);
        self.local.replicas.set_rival_disk_use(without(0));
        for (rivals, other) in self.control.hub.others.iter_mut().zip(1..).map(|(other, shard)| (without(shard), other)) {
            if other.rivals != rivals {
                other.rivals.clone_from(&rivals);
                other.orders.push(Order::DiskUse(rivals));
            }
        }
    }
}
