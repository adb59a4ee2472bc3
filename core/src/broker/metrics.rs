//! [`BrokerMetrics`]: all metrics of a broker as one value.
//!
//! The broker's state machine only counts events. It measures no time and formats no text. Collecting the metrics visits all
//! partitions of the cluster, so the server does that only for a scrape.
//!
//! Invariants: a metric that is a sum over partitions includes all of them. A list of metrics per partition has at most
//! [`METRICS_PARTITIONS_MAX`] entries, and says how many it omits. Counters never decrease while the broker runs; the counters of
//! a deleted topic disappear.
//!
//! Source: Kafka's `BrokerTopicMetrics`, `ReplicaManager`, `KafkaController` (`ControllerMetadataMetrics`), `UnifiedLog` and
//! `Partition` metrics.

use super::group_lag::GroupMetrics;
use super::{Broker, CompactionTotals};
use crate::controller::TopicState;
use crate::ids::{BrokerId, LogId, Offset};
use crate::limits::METRICS_PARTITIONS_MAX;
use crate::partition::{Partition, Traffic};
use crate::raft::RaftGroup;
use crate::time::Now;

/// A transaction is late when it goes on for so much longer than `transaction.max.timeout.ms`, as in Kafka.
const LATE_TRANSACTION_MS: i64 = 300_000;

/// A broker as an operator sees it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct BrokerMetrics {
    /// Whether the broker has registered with the controller: it knows the cluster and answers clients.
    pub is_registered: bool,
    /// Whether the controller fenced the broker because it heard nothing from it.
    pub is_fenced: bool,
    /// Whether it is the active controller.
    pub is_controller: bool,
    /// The active controller, as far as it knows.
    pub controller: Option<BrokerId>,
    /// Brokers that are registered and not fenced.
    pub brokers_active: usize,
    /// Brokers that are fenced.
    pub brokers_fenced: usize,
    /// Topics of the cluster.
    pub cluster_topics: usize,
    /// Partitions of the cluster.
    pub cluster_partitions: usize,
    /// Partitions of the cluster without a leader that is alive.
    pub partitions_offline: usize,
    /// Replicas here whose data folder has failed.
    pub replicas_offline: usize,
    /// Partitions of the cluster whose leader is not the first of their replicas.
    pub partitions_not_preferred: usize,
    /// Partitions with a replica here.
    pub replicas: usize,
    /// Those of them that this broker leads.
    pub leaders: usize,
    /// Those led here that lack a replica in sync.
    pub under_replicated: usize,
    /// Those led here with fewer replicas in sync than `min.insync.replicas`.
    pub under_min_in_sync: usize,
    /// Those led here with exactly as many.
    pub at_min_in_sync: usize,
    /// Partitions led here with a transaction that its coordinator should have ended long ago.
    pub late_transactions: usize,
    /// Producers with an id that are remembered.
    pub producers: usize,
    /// What went through all partitions.
    pub traffic: Traffic,
    /// What went through each topic that has a replica here, by name.
    pub topics: Vec<TopicMetrics>,
    /// Topics with a replica here that are not listed.
    pub topics_left_out: usize,
    /// The replicas of this broker, by topic name and partition.
    pub partitions: Vec<ReplicaMetrics>,
    /// Replicas that are not listed.
    pub partitions_left_out: usize,
    /// The committed offsets of groups that this broker coordinates.
    pub groups: Vec<GroupMetrics>,
    /// Committed offsets that are not listed.
    pub groups_left_out: usize,
    /// The groups that this broker coordinates, by Kafka's names of type and state. Classic groups have no state here.
    pub group_counts: crate::sorted::SortedMap<(&'static str, Option<&'static str>), usize>,
    /// Leaderships won, over all logs.
    pub elections_won: u64,
    /// How often a replica has gone to sleep.
    pub sleeps: u64,
    /// New leaders heard of, over all logs with a replica here.
    pub leader_changes: u64,
    /// Compactions of replicas here.
    pub compactions: CompactionTotals,
    /// Damaged files, their repair and the scrubber.
    pub damage: super::DamageMetrics,
    /// Share groups.
    pub shares: super::ShareMetrics,
    /// Requests that wait until the broker is registered.
    pub requests_held: usize,
    /// Requests that wait for something.
    pub requests_parked: usize,
    /// Fetch sessions.
    pub sessions: usize,
    /// Partitions of all of them.
    pub session_partitions: usize,
    /// Peer frames and messages that could not be used.
    pub peer_messages_dropped: u64,
}

/// A topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicMetrics {
    /// Its name.
    pub topic: String,
    /// What went through its partitions here.
    pub traffic: Traffic,
}

/// A replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicaMetrics {
    /// Its topic.
    pub topic: String,
    /// Its partition.
    pub partition: i32,
    /// First offset that may be read.
    pub log_start: Offset,
    /// Offset of the next record.
    pub log_end: Offset,
    /// Bytes of its segments.
    pub bytes: u64,
    /// How many segments.
    pub segments: usize,
    /// How many replicas the partition has.
    pub replicas: usize,
    /// How many of them are in sync; 0 unless this broker leads, as in Kafka.
    pub in_sync: usize,
    /// Whether this broker leads it.
    pub is_leader: bool,
    /// Whether it leads and lacks a replica in sync.
    pub is_under_replicated: bool,
    /// Whether it leads and has fewer replicas in sync than `min.insync.replicas`.
    pub is_under_min_in_sync: bool,
}

impl Broker {
    /// Everything an operator may watch.
    #[must_use]
    pub fn metrics(&self, now: Now) -> BrokerMetrics {
        self.metrics_up_to(now, METRICS_PARTITIONS_MAX)
    }

    pub(super) fn metrics_up_to(&self, now: Now, listed_max: usize) -> BrokerMetrics {
        let local = &self.local;
        let cluster = local.controller.state();
        let is_fenced = cluster.broker(self.config.broker).is_some_and(|broker| broker.is_fenced);
        let brokers_active = cluster.live_brokers().count();
        let dropped = local.replicas.dropped();
        let mut metrics = BrokerMetrics {
            is_registered: local.controller.is_registered(),
            is_fenced,
            is_controller: local.replicas.group(LogId::CONTROLLER).is_some_and(RaftGroup::is_serving),
            controller: local.controller.leader(),
            brokers_active,
            brokers_fenced: cluster.brokers().count() - brokers_active,
            producers: local.partitions.iter().map(|partition| partition.producers().committed().iter().count()).sum(),
            traffic: local.partitions.traffic(),
            sleeps: local.replicas.sleeps(),
            elections_won: self.elections_won,
            leader_changes: self.leader_changes,
            compactions: self.compactions.totals,
            damage: self.damage_metrics(),
            shares: self.share_metrics(now),
            requests_held: self.before_registration.len(),
            requests_parked: self.parking.len(),
            sessions: self.control.sessions.len(),
            session_partitions: self.control.sessions.partitions(),
            peer_messages_dropped: dropped.frames + dropped.unknown_log + dropped.refused,
            ..BrokerMetrics::default()
        };
        for topic in cluster.topics() {
            self.look_at(now, topic, listed_max, &mut metrics);
        }
        self.add_figures(now, |other| metrics.add(&other.broker, listed_max));
        (metrics.groups, metrics.groups_left_out) = self.group_metrics(now, listed_max);
        let runtime = &self.control.coordinators.groups.runtime;
        for kind in runtime.logs().filter_map(|log_id| runtime.state(log_id)).flat_map(|groups| groups.types_and_states()) {
            *metrics.group_counts.entry(kind).or_default() += 1;
        }
        metrics
    }

    fn look_at(&self, now: Now, topic: &TopicState, listed_max: usize, metrics: &mut BrokerMetrics) {
        let is_live = |id: &BrokerId| self.local.controller.state().broker(*id).is_some_and(|broker| !broker.is_fenced);
        let late_ms = now.wall.0.saturating_sub(i64::from(self.settings.transaction_max_timeout_ms) + LATE_TRANSACTION_MS);
        metrics.cluster_topics += 1;
        let mut traffic: Option<Traffic> = None;
        for (number, partition) in (0..).zip(&topic.partitions) {
            metrics.cluster_partitions += 1;
            let leader = self.local.leaders.get(partition.log_id).and_then(|known| known.leader).filter(is_live);
            let leader = leader.filter(|leader| !self.local.offline.has(*leader, partition.log_id));
            metrics.partitions_offline += usize::from(leader.is_none());
            metrics.partitions_not_preferred += usize::from(leader.is_some() && leader != partition.replicas.first().copied());
            metrics.replicas_offline += usize::from(self.local.replicas.is_offline(partition.log_id));
            let here = self.local.partitions.get(partition.log_id);
            let Some((here, raft)) = here.zip(self.local.replicas.group(partition.log_id)) else { continue };
            traffic.get_or_insert_default().add(here.traffic);
            let mut live = raft.in_sync(now, self.settings.replica_lag_time_max_ms);
            live.retain(|id| is_live(id));
            let in_sync = live.len();
            let mut replica = ReplicaMetrics::of(&topic.name, number, here, raft, in_sync);
            replica.is_under_min_in_sync |= replica.is_leader && crate::api::in_sync::is_short(self.cluster(), here, live);
            metrics.replicas += 1;
            metrics.leaders += usize::from(replica.is_leader);
            metrics.under_replicated += usize::from(replica.is_under_replicated);
            metrics.under_min_in_sync += usize::from(replica.is_under_min_in_sync);
            metrics.at_min_in_sync += usize::from(replica.is_leader && in_sync == here.replicas_min());
            metrics.late_transactions += usize::from(replica.is_leader && here.producers().has_idle_transaction(late_ms));
            if metrics.partitions.len() < listed_max {
                metrics.partitions.push(replica);
            } else {
                metrics.partitions_left_out += 1;
            }
        }
        let Some(traffic) = traffic else { return };
        if metrics.topics.len() < listed_max {
            metrics.topics.push(TopicMetrics { topic: topic.name.clone(), traffic });
        } else {
            metrics.topics_left_out += 1;
        }
    }
}

impl BrokerMetrics {
    /// Adds the replicas of another shard.
    fn add(&mut self, other: &BrokerMetrics, listed_max: usize) {
        self.replicas_offline += other.replicas_offline;
        self.replicas += other.replicas;
        self.leaders += other.leaders;
        self.under_replicated += other.under_replicated;
        self.under_min_in_sync += other.under_min_in_sync;
        self.at_min_in_sync += other.at_min_in_sync;
        self.late_transactions += other.late_transactions;
        self.producers += other.producers;
        self.elections_won += other.elections_won;
        self.sleeps += other.sleeps;
        self.leader_changes += other.leader_changes;
        self.requests_parked += other.requests_parked;
        self.peer_messages_dropped += other.peer_messages_dropped;
        self.damage.replicas_lost += other.damage.replicas_lost;
        self.damage.replicas_offline += other.damage.replicas_offline;
        self.shares.delivered += other.shares.delivered;
        self.shares.accepted += other.shares.accepted;
        self.shares.released += other.shares.released;
        self.shares.rejected += other.shares.rejected;
        self.shares.renewed += other.shares.renewed;
        self.shares.expired_locks += other.shares.expired_locks;
        self.traffic.add(other.traffic);
        self.compactions.add(other.compactions);
        self.partitions.extend_from_slice(&other.partitions);
        self.partitions.sort_by(|one, two| (&one.topic, one.partition).cmp(&(&two.topic, two.partition)));
        self.partitions_left_out += other.partitions_left_out + self.partitions.len().saturating_sub(listed_max);
        self.partitions.truncate(listed_max);
        self.topics.extend_from_slice(&other.topics);
        self.topics.sort_by(|one, two| one.topic.cmp(&two.topic));
        self.topics.dedup_by(|next, first| (next.topic == first.topic).then(|| first.traffic.add(next.traffic)).is_some());
        // The shards may have left out the same topics.
        self.topics_left_out = self.topics_left_out.max(other.topics_left_out) + self.topics.len().saturating_sub(listed_max);
        self.topics.truncate(listed_max);
    }
}

impl ReplicaMetrics {
    fn of(topic: &str, partition: i32, here: &Partition, raft: &RaftGroup, in_sync: usize) -> ReplicaMetrics {
        let (is_leader, log) = (raft.is_leader(), raft.log());
        ReplicaMetrics {
            topic: topic.to_string(),
            partition,
            log_start: here.log_start(raft),
            log_end: log.log_end(),
            bytes: log.bytes(),
            segments: log.segments(),
            replicas: here.factor,
            in_sync: if is_leader { in_sync } else { 0 },
            is_leader,
            is_under_replicated: is_leader && in_sync < here.factor,
            is_under_min_in_sync: is_leader && in_sync < here.replicas_min(),
        }
    }
}
