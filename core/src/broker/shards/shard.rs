//! [`Shard`]: a shard other than the first, as its host sees it.

use super::figures::Sums;
use super::{FromShard, Order, Report, ToShard};
use crate::broker::Broker;
use crate::output::Outputs;
use crate::raft::ControlMessage;
use crate::time::{Instant, Now};

/// A part of a broker's partitions. It does no I/O, and talks only to shard 0.
#[derive(Debug)]
#[non_exhaustive]
pub struct Shard {
    pub(super) broker: Broker,
    outputs: Outputs,
    sums: Sums,
    taken_bytes: usize,
}

impl Shard {
    pub(in crate::broker) fn new(broker: Broker, outputs: Outputs) -> Shard {
        Shard { broker, outputs, sums: Sums::default(), taken_bytes: 0 }
    }

    /// Its number, from 1 on.
    #[must_use]
    pub fn number(&self) -> u8 {
        self.broker.place().number
    }

    /// Takes work from shard 0.
    pub fn step(&mut self, now: Now, work: ToShard) {
        assert_eq!(work.shard, self.number(), "the host has mixed up the shards");
        self.taken_bytes += work.bytes;
        work.orders.into_iter().for_each(|order| self.broker.obey_order(now, order, &mut self.outputs));
    }

    /// Ends a round. `None` if shard 0 need not hear of it.
    pub fn end_round(&mut self, now: Now) -> Option<FromShard> {
        self.broker.end_round(now, &mut self.outputs);
        self.broker.report_meta_rounds();
        self.broker.report_news(now, &mut self.sums);
        let (reports, outputs) = (core::mem::take(&mut self.broker.ties.reports), core::mem::take(&mut self.outputs));
        (!reports.is_empty() || !outputs.is_empty()).then(|| FromShard {
            shard: self.number(),
            reports,
            outputs,
            bytes: core::mem::take(&mut self.taken_bytes),
        })
    }

    /// When it needs its next round, even without work.
    #[must_use]
    pub fn next_deadline(&self) -> Instant {
        self.broker.next_deadline().expect("raft always has a next tick").at
    }
}

impl Broker {
    fn obey_order(&mut self, now: Now, order: Order, out: &mut Outputs) {
        match order {
            Order::Input(input) => self.take_input(now, input, out),
            Order::Frame(from, part) => self.take_frame_part(now, from, &part, out),
            Order::Message(kind, body) => {
                self.take_message(now, self.config.broker, ControlMessage { kind: kind.number(), body }, out)
            }
            Order::Request(request, metadata) => {
                assert_eq!(self.local.controller.applied(), metadata, "a request meets the ACLs and topics that shard 0 had");
                self.local.gate.meet(request.reply.connection, request.identity.clone(), request.address);
                self.decide(now, *request, out);
            }
            Order::Look(look) => self.look_for_hub(now, look.0, look.1, out),
            Order::Fetched(logs) => logs.into_iter().for_each(|(log_id, traffic)| self.local.partitions.count(log_id, traffic)),
            Order::Share(order) => self.obey_share_order(now, *order, out),
            Order::Command(index, payload) => self.apply_command(now, index, &payload, out),
            Order::Snapshot(index, state) => self.apply_snapshot(now, index, &state, out),
            Order::Durable(round) => self.local.replicas.meta_round_durable(round, out),
            Order::Removals(step) => {
                self.local.replicas.follow_removals(step);
                self.local.replicas.cover_only(|log_id| self.local.controller.state().has_deleted(log_id));
            }
            Order::Leader(log_id, sighting) => self.sighted_elsewhere(now, log_id, sighting),
            Order::Surroundings(surroundings) => {
                (self.farewells, self.ties.surroundings) = (surroundings.farewells.clone(), *surroundings)
            }
            Order::DiskUse(rivals) => self.local.replicas.set_rival_disk_use(rivals),
            Order::Strain => self.local.replicas.share_strain(now),
            Order::Survey => self.report_figures(now),
            Order::Mark => {
                self.local.replicas.mark_all(out);
                self.report_meta_rounds();
                self.report(Report::Marked);
            }
        }
    }

    fn report_meta_rounds(&mut self) {
        self.ties.reports.extend(self.local.replicas.take_meta_rounds().map(Report::Meta));
    }
}
