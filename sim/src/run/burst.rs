//! Checks that shards keep the order of a connection, and share the free disk space. This phase runs in tests with `end.burst`.
//!
//! The other clients can't show either: a plain one waits for each answer, and an idempotent one repairs a wrong order. So one
//! connection sends plain batches in pairs, and more than the disk has space for. Meanwhile, no shard hears of the others' writes.

use super::{QUIET_TOKEN, RECOVERY_US, Run};
use crate::check::promises::Note;
use crate::check::room::replicas;
use crate::cluster::{Happening, broker_id};
use crate::report::FailureKind;
use crate::wire::{self, ProduceAnswer, ProducePart};
use ottla_core::ids::{ConnectionId, LogId, TopicId};
use ottla_core::protocol::messages::create_topics::{Request, request};
use ottla_core::record::BatchBuilder;

const TOPIC: &str = "burst";
const PARTITIONS: i32 = 3;
/// So many shards give each partition its own, and none to shard 0.
const SHARDS: usize = 4;
const VERSION: i16 = 9;
/// Pairs of batches for each partition, and the batches that fit above the reserve.
const PAIRS: usize = 10;
const FITTING: usize = 24;
/// Between two pairs. The network must not join them, because a shard judges all batches of a round by the same free space.
const GAP_US: u64 = 2 * super::HEALED_DELAY_US_MAX;

impl Run {
    /// Runs the phase, if a broker has enough shards.
    pub(super) fn burst(&mut self) {
        let node = (0..self.cluster.shape.brokers).find(|node| self.cluster.shard_count(*node) >= SHARDS);
        let Some(node) = node.filter(|node| !self.is_cut_short() && self.create_burst_topic(*node)) else { return };
        let answers = self.send_burst(node);
        let taken = || answers.iter().filter(|answer| answer.error == 0);
        let offsets = |partition: i32| taken().filter(move |it| it.partition == partition).map(|it| it.base_offset);
        if let Some(partition) = (0..PARTITIONS).find(|partition| !offsets(*partition).is_sorted()) {
            let offsets: Vec<i64> = offsets(partition).collect();
            let what =
                format!("The batches of a connection keep their order, but {TOPIC}-{partition} gave the offsets {offsets:?}.");
            self.cluster.fail(FailureKind::Safety, "order", what);
        } else if taken().count() > FITTING + 2 * SHARDS {
            let what =
                format!("Shards share the free space, but broker {node} took {} batches where {FITTING} fit.", taken().count());
            self.cluster.fail(FailureKind::Safety, "reserve", what);
        } else if answers.is_empty() && !self.is_cut_short() {
            self.cluster.fail(FailureKind::Liveness, "order", format!("Broker {node} has answered no batch for {TOPIC}."));
        }
    }

    /// Returns whether the broker leads all partitions. The faults may have left a cluster that refuses the topic.
    fn create_burst_topic(&mut self, node: usize) -> bool {
        let assign = |partition_index| request::Assignments { partition_index, broker_ids: vec![broker_id(node).0] };
        let assignments = (0..PARTITIONS).map(assign).collect();
        let topic =
            request::Topics { name: TOPIC.into(), num_partitions: -1, replication_factor: -1, assignments, configs: Vec::new() };
        let request = Request { topics: vec![topic], timeout_ms: 3_000, validate_only: false };
        self.cluster.probe(node, &wire::frame(&request, 5, 1), Note::Other, 100);
        let is_served = |run: &Run| {
            let serves = |log_id: LogId| replicas(&run.cluster, log_id).any(|(_, raft)| raft.is_serving());
            (0..PARTITIONS).all(|partition| run.cluster.log_of(&format!("{TOPIC}-{partition}")).is_some_and(serves))
        };
        self.wait_until(RECOVERY_US, is_served);
        !self.is_cut_short() && is_served(self)
    }

    fn send_burst(&mut self, node: usize) -> Vec<ProduceAnswer> {
        let mut builder = BatchBuilder::new();
        builder.push(0, None, Some(&[7; 400]));
        let (batch, connection) = (builder.build().freeze(), self.cluster.connect(self.cluster.shape.clients, node));
        self.cluster.trace.fault(self.cluster.now, Some(node), format!("broker {node} gets more batches than fit on its disk"));
        self.cluster.shrink_disk(node, (FITTING * batch.len()) as u64, 1 << 20, 0);
        let mut answers = self.answers_within(connection, GAP_US);
        self.cluster.delay_shards(node, GAP_US * PAIRS as u64);
        for _ in 0..PAIRS {
            for partition in (0..PARTITIONS).flat_map(|partition| [partition; 2]) {
                let part = ProducePart { topic: TOPIC.into(), id: TopicId(0), partition, batch: batch.clone() };
                self.cluster.send(connection, &wire::produce(&[part], 1, 5_000, VERSION, 1), Note::Other);
            }
            answers.extend(self.answers_within(connection, GAP_US));
        }
        answers.extend(self.answers_within(connection, 500_000));
        self.cluster.enlarge_disk(node);
        answers
    }

    fn answers_within(&mut self, own: ConnectionId, us: u64) -> Vec<ProduceAnswer> {
        let (end, mut answers) = (self.cluster.now + us, Vec::new());
        self.cluster.wake_at(end, QUIET_TOKEN);
        while self.cluster.now < end && !self.is_cut_short() {
            if let Some(Happening::Reply { connection, frame, .. }) = self.cluster.step()
                && connection == own
            {
                answers.extend(wire::produce_answers(frame, VERSION).into_iter().flatten());
            }
        }
        answers
    }
}
