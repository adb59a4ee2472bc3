//! Decides which learners (replicas that are catching up) to throttle, based on Kafka's settings (KIP-73). `raft/throttle.rs`
//! enforces the rates.
//!
//! In Ottla, leaders push records to followers, so the leader enforces both `leader.replication.throttled.rate` and
//! `follower.replication.throttled.rate`. If several leaders send to the same broker, they share that broker's follower rate
//! equally. While Ottla's partition balancer is on, new replicas without either throttle copy at the balancer's configured rate.

use super::{Balancer, Broker};
use crate::config::TopicSettings;
use crate::controller::ClusterState;
use crate::ids::{BrokerId, LogId};
use crate::raft::Rates;
use crate::sorted::{SortedMap, SortedSet};

/// A rate of a broker, and the topic's list of the replicas for which it holds.
type Side = (&'static str, &'static str);
const LEADER: Side = ("leader.replication.throttled.rate", TopicSettings::THROTTLED_LEADERS);
const FOLLOWER: Side = ("follower.replication.throttled.rate", TopicSettings::THROTTLED_FOLLOWERS);

/// The lists of throttled replicas that one look has read. A list may name thousands of them.
struct Lists<'a> {
    cluster: &'a ClusterState,
    read: SortedMap<(&'a str, &'static str), SortedSet<&'a str>>,
}

impl Lists<'_> {
    /// The rate of a replica, if it is throttled.
    fn rate(&mut self, (rate, list): Side, log_id: LogId, broker: BrokerId) -> Option<u64> {
        let rate = self.cluster.rate(broker, rate)?;
        let (topic, number, _) = self.cluster.place_of(log_id)?;
        let items = topic.configs.get(list)?;
        let items = self.read.entry((&topic.name, list)).or_insert_with(|| items.split(',').map(str::trim).collect());
        (items.contains("*") || items.contains(format!("{number}:{broker}").as_str())).then_some(rate)
    }
}

impl Broker {
    /// Tells the replication engine which learners are throttled now.
    pub(super) fn update_throttles(&mut self) {
        let (me, upkeep, cluster) = (self.config.broker, self.config.upkeep, self.cluster());
        let mut lists = Lists { cluster, read: SortedMap::new() };
        let mut rates = SortedMap::new();
        // The shards that share the rate of a learner, or this broker's own.
        let mut shards: SortedMap<Option<BrokerId>, SortedSet<u8>> = SortedMap::new();
        let mut senders: SortedMap<BrokerId, SortedSet<BrokerId>> = SortedMap::new();
        for (log_id, assignment) in cluster.changed_assignments() {
            for learner in assignment.members.learners() {
                let Some(leader) = self.local.leaders.get(log_id).and_then(|known| known.leader) else { continue };
                let mut own =
                    Rates { leader: lists.rate(LEADER, log_id, leader), follower: lists.rate(FOLLOWER, log_id, learner) };
                let is_by_hand =
                    self.is_left_alone(log_id) || assignment.removing().any(|broker| !cluster.takes_replicas(broker));
                let is_balanced = upkeep.balancer == Balancer::On || self.balancer() == Balancer::On && !is_by_hand;
                if own == Rates::default() && is_balanced && !assignment.origin.contains(&learner) {
                    own = Rates { leader: Some(upkeep.balancer_rate), follower: Some(upkeep.balancer_rate) };
                }
                if own.follower.is_some() {
                    senders.entry(learner).or_default().insert(leader);
                }
                if leader == me && own != Rates::default() {
                    for rate in own.leader.map(|_| None).into_iter().chain(own.follower.map(|_| Some(learner))) {
                        shards.entry(rate).or_default().insert(self.shard_of(log_id));
                    }
                    rates.extend(self.owns(log_id).then_some(((log_id, learner), own)));
                }
            }
        }
        for ((_, learner), own) in &mut rates {
            own.leader = own.leader.map(|rate| rate / shards[&None].len() as u64);
            own.follower = own.follower.map(|rate| rate / (senders[learner].len() * shards[&Some(*learner)].len()) as u64);
        }
        self.local.replicas.set_throttles(rates);
    }
}
