//! Shard 0 deals out the requests about partitions, after it has checked quotas and the ACLs of the request as a whole.
//!
//! A request for one shard goes there, and that shard answers the client. Otherwise each shard answers a *part*, and shard 0 joins
//! them. `api/parts.rs` knows the forms. Fetch and the requests of share groups have their own ways.
//!
//! Invariant: a shard gets the requests of a connection in their order, and a partition has one shard. So its batches keep their order.

use super::{Order, Report};
use crate::api::damage::DamageOrder;
use crate::api::fetch::Looked;
use crate::api::parts::{self, Answer, ProduceOrder};
use crate::api::{Ask, AtOnce, ReplyTo};
use crate::broker::Broker;
use crate::broker::damage_orders::DamagePart;
use crate::disk::Folder;
use crate::ids::LogId;
use crate::mutant::Mutant;
use crate::output::{Output, Outputs};
use crate::protocol::Message;
use crate::security::Identity;
use crate::time::Now;
use bytes::Bytes;
use core::net::IpAddr;
use std::sync::Arc;

/// A request that has passed those checks.
#[derive(Debug)]
pub(in crate::broker) struct Checked {
    pub reply: ReplyTo,
    pub client_id: Option<Bytes>,
    /// Only if the broker has several shards.
    pub identity: Option<Arc<Identity>>,
    pub address: Option<IpAddr>,
    pub folders: Box<[Folder]>,
    pub ask: Ask,
}

/// One shard's answer to its part.
#[derive(Debug)]
pub(in crate::broker) enum Part {
    Answer(Answer),
    Damage(Box<DamagePart>),
    Looked(Looked),
}

/// A request that waits for parts.
#[derive(Debug)]
pub(super) struct Gathering {
    reply: ReplyTo,
    missing: usize,
    order: ProduceOrder,
    folders: Box<[Folder]>,
    joined: Option<Part>,
}

impl Broker {
    pub(in crate::broker) fn deal_request(&mut self, now: Now, mut request: Checked, bytes: usize, out: &mut Outputs) {
        let (cluster, owners, version) = (self.local.controller.state(), &self.ties.owners, request.reply.version);
        let owner = |log_id: LogId| owners.of(log_id);
        let all = (1 << self.place().count) - 1;
        let bits = parts::shards_of(cluster, &owner, version, &request.ask) & all;
        if bits.count_ones() <= 1 {
            let shard = (0..self.place().count).find(|shard| bits >> shard == 1).unwrap_or(0);
            return self.hand_request(now, shard, request, bytes, out);
        }
        let (asks, order) = parts::divide(cluster, &owner, version, &mut request.ask, bits);
        let (reply, missing, folders) = (request.reply, asks.len(), request.folders.clone());
        if let Ask::AtOnce(AtOnce::DescribeConfigs(asked)) = &request.ask
            && let Some(Err(refusal)) = DamageOrder::of(asked).map(|order| self.admit_damage_order(now, reply, &order))
        {
            return reply.answer(&self.damage_response(DamagePart::refused(refusal), &folders), out);
        }
        let gathering = Gathering { reply, missing, order, folders, joined: None };
        self.control.hub.gatherings.insert((reply.connection, reply.number), gathering);
        // Each part keeps the whole frame in memory, so each counts all its bytes.
        for (shard, ask) in asks {
            let (client_id, identity, folders) = (request.client_id.clone(), request.identity.clone(), request.folders.clone());
            self.hand_request(
                now,
                shard,
                Checked { reply: reply.for_part(), client_id, identity, folders, ask, ..request },
                bytes,
                out,
            );
        }
    }

    fn hand_request(&mut self, now: Now, shard: u8, request: Checked, bytes: usize, out: &mut Outputs) {
        if shard == 0 {
            return self.decide(now, request, out);
        }
        let (reply, order) = (request.reply, Order::Request(Box::new(request), self.local.controller.applied()));
        self.order_for_client(shard, reply, order, bytes, out);
        if self.config.mutant.is(Mutant::RequestsOvertake)
            && let [.., Order::Request(earlier, _), Order::Request(later, _)] = &mut self.control.hub.other(shard).orders[..]
        {
            core::mem::swap(earlier, later);
        }
    }

    /// Sends an order with so many bytes, or closes the client's connection.
    pub(in crate::broker) fn order_for_client(
        &mut self,
        shard: u8,
        reply: ReplyTo,
        order: Order,
        bytes: usize,
        out: &mut Outputs,
    ) {
        if self.control.hub.try_reserve(shard, bytes) {
            self.control.hub.order(shard, order);
        } else {
            out.push(Output::Close {
                connection: reply.connection,
                number: reply.number,
                reason: "too much work waits for a shard of the broker",
            });
        }
    }

    /// Answers the client, or shard 0 if the request is a part.
    pub(in crate::broker) fn respond<M: Message + Into<Answer>>(&mut self, reply: ReplyTo, response: M, out: &mut Outputs) {
        if reply.is_part() {
            self.report(Report::Part(reply, Part::Answer(response.into())))
        } else {
            reply.answer(&response, out)
        }
    }

    pub(super) fn take_part(&mut self, now: Now, reply: ReplyTo, part: Part, out: &mut Outputs) {
        if let Part::Looked(looked) = part {
            return self.take_looked(now, reply.number.0, looked, out);
        }
        let (gatherings, key) = (&mut self.control.hub.gatherings, (reply.connection, reply.number));
        let Some(gathering) = gatherings.get_mut(&key) else { return };
        match (&mut gathering.joined, part) {
            (Some(Part::Answer(joined)), Part::Answer(answer)) => joined.join(answer),
            (Some(Part::Damage(joined)), Part::Damage(damage)) => joined.join(*damage),
            (joined, part) => assert!(joined.replace(part).is_none(), "all parts of a request have one kind"),
        }
        gathering.missing -= 1;
        if gathering.missing > 0 && !self.config.mutant.is(Mutant::FirstPartAnswers) {
            return;
        }
        match gatherings.remove(&key) {
            Some(Gathering { reply, order, joined: Some(Part::Answer(answer)), .. }) => answer.send(&order, reply, out),
            Some(Gathering { reply, folders, joined: Some(Part::Damage(damage)), .. }) => {
                reply.answer(&self.damage_response(*damage, &folders), out);
            }
            other => unreachable!("{other:?} has just got its last part"),
        }
    }
}
