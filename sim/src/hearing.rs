//! Checks that a consumer with a waiting Fetch request gets a new record promptly. This is the last check of a simulation, after
//! all faults have ended.
//!
//! The simulator measures a consumer's delay for one partition after the other. One consumer waits in a Fetch at the leader, and
//! one at a follower. A producer then writes a record with acks=all, and both consumers must get it soon after the producer's
//! acknowledgement. The follower may take longer, because it learns of the commit with its leader's next heartbeat. The simulator
//! finds the leader without a Metadata request, and skips a partition that refuses the record.

use crate::batch;
use crate::check::promises::Note;
use crate::cluster::Cluster;
use crate::wire::{self, FetchPart, ProducePart, SessionAsk};
use bytes::Bytes;
use ottla_core::ids::{ConnectionId, TopicId};

/// A consumer at the leader must have the record so many microseconds after the acknowledgement: time for some messages and a
/// disk read.
const LEADER_US_MAX: u64 = 50_000;
/// Microseconds that the consumers wait before the producer writes the record, and that the producer waits for its answer.
const BEFORE_US: u64 = 30_000;
const ANSWER_US_MAX: u64 = 3_000_000;
/// Maximum wait of the consumers' requests, in milliseconds.
const PATIENCE_MS: i32 = 20_000;
const FETCH_VERSION: i16 = 13;
const PRODUCE_VERSION: i16 = 13;

/// A partition to check.
#[derive(Clone, Debug)]
pub(crate) struct Place {
    pub(crate) topic: String,
    pub(crate) id: TopicId,
    pub(crate) partition: i32,
}

#[derive(Debug)]
struct Consumer {
    connection: ConnectionId,
    node: usize,
    /// Its answer may come so many microseconds after the producer's.
    late_us_max: u64,
    heard_at: Option<u64>,
}

#[derive(Debug, Default)]
struct Present {
    consumers: Vec<Consumer>,
    producer: Option<ConnectionId>,
    acked_at: Option<u64>,
}

/// The checks of all partitions.
#[derive(Debug)]
pub(crate) struct Hearing {
    places: Vec<Place>,
    present: Present,
    /// When to continue.
    pub(crate) due_at: u64,
}

impl Hearing {
    /// Starts with the last of these partitions.
    pub(crate) fn new(places: Vec<Place>, cluster: &mut Cluster) -> Hearing {
        let mut hearing = Hearing { places, present: Present::default(), due_at: cluster.now };
        hearing.begin(cluster);
        hearing
    }

    /// Whether all partitions are checked.
    pub(crate) fn is_over(&self) -> bool {
        self.places.is_empty()
    }

    /// Sends the requests of the waiting consumers.
    fn begin(&mut self, cluster: &mut Cluster) {
        self.present = Present::default();
        self.due_at = cluster.now + BEFORE_US;
        let Some(place) = self.places.last().cloned() else { return };
        let log_id = cluster.log_of(&format!("{}-{}", place.topic, place.partition));
        let leader = log_id.and_then(|log_id| cluster.watch.latest_leader(log_id)).map(|(leader, _)| leader);
        let (Some(log_id), Some(leader)) = (log_id, leader) else { return };
        let end = |node: usize, cluster: &Cluster| {
            // A broker answers no client before it is registered.
            let broker = cluster.broker(node).filter(|broker| broker.status().is_registered)?;
            broker.log_views().find(|view| view.log_id == log_id).map(|view| view.high_watermark.0)
        };
        let raft = cluster.shape.raft;
        let heartbeat_us =
            1_000 * cluster.processors.stretch_max() * raft.tick_ms * u64::try_from(raft.heartbeat_ticks).expect("few");
        let followers = (0..cluster.shape.brokers).filter(|node| *node != leader && end(*node, cluster).is_some());
        let follower = followers.map(|node| (node, LEADER_US_MAX + 2 * heartbeat_us)).next();
        for (node, late_us_max) in [(leader, LEADER_US_MAX)].into_iter().chain(follower) {
            let Some(offset) = end(node, cluster) else { continue };
            let connection = cluster.connect(cluster.shape.clients, node);
            let part = FetchPart {
                topic: place.topic.clone(),
                id: place.id,
                partition: place.partition,
                offset,
                epoch: -1,
                bytes_max: 1 << 20,
            };
            let frame = wire::fetch(&[part], &SessionAsk::none(), PATIENCE_MS, FETCH_VERSION, 1);
            cluster.send(connection, &frame, Note::Other);
            self.present.consumers.push(Consumer { connection, node, late_us_max, heard_at: None });
        }
    }

    /// A consumer or producer of this check got an answer.
    pub(crate) fn replied(&mut self, cluster: &mut Cluster, connection: ConnectionId, frame: Bytes) {
        if self.present.producer == Some(connection) {
            let is_taken =
                wire::produce_answers(frame, PRODUCE_VERSION).is_ok_and(|answers| answers.iter().all(|a| a.error == 0));
            if is_taken {
                self.present.acked_at = Some(cluster.now);
                self.due_at = cluster.now + self.present.consumers.iter().map(|c| c.late_us_max).max().unwrap_or(0);
                self.hurry(cluster.now);
            } else {
                self.next(cluster);
            }
            return;
        }
        let has_records = wire::fetch_answers(frame, FETCH_VERSION)
            .is_ok_and(|answer| answer.parts.iter().any(|part| part.records.as_ref().is_ok_and(|records| !records.is_empty())));
        let Some(place) = self.present.consumers.iter().position(|consumer| consumer.connection == connection) else { return };
        if has_records {
            self.present.consumers[place].heard_at = Some(cluster.now);
        } else {
            // The leader has changed.
            self.present.consumers.remove(place);
        }
        self.hurry(cluster.now);
    }

    /// The check does not wait for its deadline when the producer and all consumers have their answers.
    fn hurry(&mut self, now: u64) {
        if self.present.acked_at.is_some() && self.present.consumers.iter().all(|consumer| consumer.heard_at.is_some()) {
            self.due_at = now;
        }
    }

    /// Continues: writes the record, or checks when the consumers got it.
    ///
    /// # Errors
    /// A consumer waited too long.
    pub(crate) fn look(&mut self, cluster: &mut Cluster) -> Result<(), String> {
        let Some(acked_at) = self.present.acked_at else {
            if self.present.producer.is_some() || self.present.consumers.is_empty() {
                self.next(cluster);
            } else {
                self.write(cluster);
            }
            return Ok(());
        };
        for (number, consumer) in self.present.consumers.iter().enumerate() {
            let is_late = consumer.heard_at.is_none_or(|at| at > acked_at + consumer.late_us_max);
            if is_late {
                let place = self.places.last();
                return Err(format!(
                    "A waiting consumer gets the next record within {} us of its acknowledgement, but one at broker {} waited longer for {place:?}.",
                    consumer.late_us_max, consumer.node
                ));
            }
            cluster.counters.heard += 1;
            cluster.counters.heard_from_followers += u64::from(number > 0);
        }
        self.next(cluster);
        Ok(())
    }

    fn write(&mut self, cluster: &mut Cluster) {
        let (Some(place), Some(leader)) = (self.places.last(), self.present.consumers.first()) else { return };
        let connection = cluster.connect(cluster.shape.clients, leader.node);
        let batch = batch::build(&[0], 1_767_225_600_000, 8);
        let part = ProducePart { topic: place.topic.clone(), id: place.id, partition: place.partition, batch };
        let frame = wire::produce(&[part], -1, 2_000, PRODUCE_VERSION, 1);
        cluster.send(connection, &frame, Note::Other);
        self.present.producer = Some(connection);
        self.due_at = cluster.now + ANSWER_US_MAX;
    }

    fn next(&mut self, cluster: &mut Cluster) {
        for connection in self.present.consumers.iter().map(|consumer| consumer.connection).chain(self.present.producer) {
            cluster.close(connection);
        }
        self.places.pop();
        self.begin(cluster);
    }
}
