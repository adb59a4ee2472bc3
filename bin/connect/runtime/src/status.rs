//! [`Status`]: what the REST API and the metrics say about a task.

use crate::limits::TOPICS_MAX;
use std::collections::BTreeSet;

/// The host keeps it, and the task changes it.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Status {
    /// Whether the task has found its position and reached its database.
    pub is_open: bool,
    /// The failure that the task is retrying.
    pub outage: Option<Outage>,
    /// What the task does, if that is not its usual work. Such as `copies table public.orders`.
    pub activity: Option<String>,
    /// The newest warnings, each once.
    pub warnings: Vec<String>,
    /// The topics that it has read or written, without that of dead letters.
    pub topics: BTreeSet<String>,
    /// Of a sink: the offsets between its position and the ends of its partitions.
    pub lag: Option<u64>,
    /// Whether a sink is delivering dead letters again.
    pub is_replaying: bool,
    /// The time of the last batch, in milliseconds since 1970.
    pub committed_ms: Option<i64>,
    /// What it has done so far.
    pub counters: Counters,
    /// Of a PostgreSQL source: the bytes of log that its slot holds.
    pub retained_bytes: Option<u64>,
    /// Of a source: the bytes of its log or file that it has yet to read.
    pub lag_bytes: Option<u64>,
    /// Of a PostgreSQL source: the large values for which it has written a placeholder.
    pub placeholders: u64,
}

impl Status {
    pub(crate) fn count_batch(&mut self, batch: &Counters, now_ms: i64) {
        self.committed_ms = Some(now_ms);
        self.counters.batches += 1;
        self.counters.written += batch.written;
        self.counters.filtered += batch.filtered;
        self.counters.skipped += batch.skipped;
        self.counters.replayed += batch.replayed;
    }

    pub(crate) fn add_topic(&mut self, topic: &str) {
        if self.topics.len() < TOPICS_MAX && !self.topics.contains(topic) {
            self.topics.insert(topic.to_owned());
        }
    }
}

/// A failure that may pass.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Outage {
    /// That of the last attempt.
    pub cause: String,
    /// The time of the first failure, in milliseconds since 1970.
    pub since_ms: i64,
}

/// Records count when their batch is committed.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Counters {
    /// Records that have reached the topic or the target.
    pub written: u64,
    /// Records that a transform has dropped.
    pub filtered: u64,
    /// Bad records that the task has passed, with or without a dead letter.
    pub skipped: u64,
    /// Dead letters that it has written.
    pub dead_letters: u64,
    /// Dead letters that have reached the target.
    pub replayed: u64,
    /// Committed batches.
    pub batches: u64,
    /// Attempts that have ended in an outage.
    pub retries: u64,
}
