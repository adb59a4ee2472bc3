//! Decides when logs are compacted (`cleanup.policy=compact`).
//!
//! Only the leader decides when to compact. It appends its decision to the log, and every replica then compacts its own files:
//! see `raft::group::compacting`. As in Kafka, the leader looks at complete segments, and at the active one if it is older than
//! `segment.ms`. It compacts when the uncompacted share of the log exceeds `min.cleanable.dirty.ratio`, or when a record is older
//! than `max.compaction.lag.ms`.
//!
//! Ottla compacts `__consumer_offsets` and `__transaction_state` sooner than Kafka does. A coordinator has to read its whole log
//! before it takes requests. So these logs are compacted as soon as they have [`COORDINATOR_BYTES`] of new records, and not only
//! when a segment of 100 MiB is complete.
//!
//! With `min.compaction.lag.ms`, or while a transaction is open, the newest records must not be compacted yet. So the leader
//! first appends an entry that only marks the current end of the log. When that mark is old enough and all transactions before it
//! have ended, the leader orders a compaction up to the mark.
//!
//! A compaction replaces the files that a new replica copies, so its copy begins again. The leader therefore starts none while
//! such a replica catches up, unless the new records grow beyond a bound.
//!
//! A leader starts a compaction by appending a special log entry, which older releases of Ottla can't replicate. While such
//! brokers may be in the cluster (`ottla.version` is 0), the leader first asks the other replicas whether they support that
//! entry. It sends the single byte 0. A replica that supports the entry answers with the byte 1 and a version byte (now 1). The
//! leader accepts any version.
//!
//! Source: Kafka `LogCleanerManager.grabFilthiestCompactedLog`, KIP-354.

use super::Broker;
use crate::config::{BrokerSettings, TopicSettings};
use crate::ids::{BrokerId, LogId, Offset};
use crate::log::{CompactCommand, ReplicaLog, Until};
use crate::partition::Partition;
use crate::raft::{CleanerLimits, MessageKind, Proposal, RaftGroup};
use crate::sorted::SortedSet;
use crate::time::{Instant, Now};
use bytes::Bytes;

/// When a broker looks at its logs that does not have them compacted (`log.cleaner.enable`).
const NEVER: Instant = Instant(u64::MAX);
/// The log of a coordinator may have so many bytes of new records before it is compacted.
const COORDINATOR_BYTES: u64 = 256 * 1024;
/// A compaction waits for a new replica only until the new records have this size, and this many times that of the archive.
const HELD_BYTES: u64 = 1 << 30;
const HELD_ARCHIVES: u64 = 4;

const QUESTION: &[u8] = &[0];
const ANSWER: &[u8] = &[1, 1];

/// The compactions that a broker completed since it started.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CompactionTotals {
    /// How many.
    pub count: u64,
    /// Size of the records before.
    pub bytes_before: u64,
    /// Size of the records after.
    pub bytes_after: u64,
}

/// The state that the broker keeps between two looks at its logs.
#[derive(Debug)]
pub(super) struct Compactions {
    look_at: Instant,
    /// Brokers that know Compact entries.
    able: SortedSet<BrokerId>,
    pub(super) totals: CompactionTotals,
}

impl Compactions {
    pub(super) fn new(settings: &BrokerSettings, now: Now) -> Compactions {
        let is_enabled = settings.text("log.cleaner.enable").as_deref() != Some("false");
        let look_at = if is_enabled { now.monotonic.plus_ms(interval_ms(settings)) } else { NEVER };
        Compactions { look_at, able: SortedSet::new(), totals: CompactionTotals::default() }
    }

    pub(super) fn next_deadline(&self) -> Instant {
        self.look_at
    }
}

fn interval_ms(settings: &BrokerSettings) -> u64 {
    settings.number("log.cleaner.backoff.ms").and_then(|ms| u64::try_from(ms).ok()).unwrap_or(0).max(1)
}

fn limits(settings: &BrokerSettings) -> CleanerLimits {
    let default = CleanerLimits::default();
    let bytes = settings.number("log.cleaner.dedupe.buffer.size").and_then(|bytes| usize::try_from(bytes).ok());
    // Kafka's default is the greatest double.
    let rate = settings.text("log.cleaner.io.max.bytes.per.second").and_then(|rate| rate.parse::<f64>().ok());
    let rate = rate.filter(|rate| *rate < 1e19).and_then(|rate| format!("{rate:.0}").parse().ok());
    CleanerLimits {
        table_bytes_max: bytes.unwrap_or(default.table_bytes_max),
        bytes_per_second_max: rate.unwrap_or(default.bytes_per_second_max),
    }
}

/// How many bytes of new records may be compacted, in the log of a topic with this name.
fn cleanable_bytes(topic: &str, log: &ReplicaLog, now_ms: i64) -> u64 {
    let live = log.live_bytes();
    if live >= COORDINATOR_BYTES && Broker::host_of(topic).is_some() { live } else { log.cleanable_bytes(now_ms) }
}

/// The entry that the leader of a log should propose now, if any. `stable` is the last stable offset.
fn due(settings: &TopicSettings, raft: &RaftGroup, stable: Offset, cleanable: u64, now_ms: i64) -> Option<Until> {
    let log = raft.log();
    if !settings.cleanup_policy.compact || raft.is_compacting() || !log.has_live_records() {
        return None;
    }
    let lag_ms = settings.min_compaction_lag_ms;
    let (oldest, archived) = (log.oldest_live_timestamp(), log.archived_bytes());
    let is_due = |cleanable: u64| {
        let whole = u128::from(cleanable + archived);
        let is_late = oldest >= 0 && now_ms.saturating_sub(oldest) > settings.max_compaction_lag_ms;
        is_late || u128::from(cleanable) * 1_000_000 > whole * u128::from(settings.min_cleanable_dirty_ppm)
    };
    // The outcome of an open transaction is unknown.
    if lag_ms == 0 && stable >= raft.high_watermark() {
        return is_due(cleanable).then_some(Until::Itself);
    }
    let is_past = |offset: Offset, ms: i64| offset <= stable && now_ms.saturating_sub(ms) >= lag_ms;
    let border = log.borders().rfind(|(_, offset, ms)| is_past(*offset, *ms));
    if let Some((index, offset, _)) = border
        && offset > log.live_offset()
        && is_due(log.live_bytes_before(index))
    {
        return Some(Until::Border(index));
    }
    // A quarter of the lag, so that records wait only a little longer than they have to.
    let is_border_due =
        log.borders().next_back().is_none_or(|(_, offset, ms)| offset < log.log_end() && now_ms.saturating_sub(ms) >= lag_ms / 4);
    (is_border_due && (lag_ms > 0 || is_due(cleanable))).then_some(Until::Nothing)
}

/// Whether a log with so many bytes of new and of compacted records can wait for its compaction.
fn can_wait(live: u64, archived: u64) -> bool {
    live < HELD_BYTES.max(archived.saturating_mul(HELD_ARCHIVES))
}

impl Broker {
    /// Whether a compaction would disturb a replica that a reassignment adds, and can wait for it.
    fn waits_for_move(&self, raft: &RaftGroup) -> bool {
        let Some(assignment) = self.cluster().changed_assignment(raft.id()) else { return false };
        let is_added = |broker: BrokerId| !assignment.origin.contains(&broker) && self.peers_up.contains(&broker);
        raft.members().learners().any(is_added) && can_wait(raft.log().live_bytes(), raft.log().archived_bytes())
    }

    /// Looks at every log that this broker leads, if it is time.
    pub(super) fn run_compaction(&mut self, now: Now) {
        if self.compactions.look_at > now.monotonic {
            return;
        }
        self.compactions.look_at = now.monotonic.plus_ms(interval_ms(&self.settings));
        self.local.replicas.set_cleaner_limits(limits(&self.settings));
        let mut decided = Vec::new();
        let look = |partition: &Partition| -> Option<(LogId, CompactCommand, Vec<BrokerId>)> {
            let raft =
                self.local.replicas.group(partition.log_id).filter(|raft| raft.is_serving() && !self.waits_for_move(raft))?;
            let settings = partition.settings();
            let topic = self.local.controller.state().topic_by_id(partition.topic)?;
            let cleanable = cleanable_bytes(&topic.name, raft.log(), now.wall.0);
            let until = due(settings, raft, partition.last_stable_offset(raft), cleanable, now.wall.0)?;
            let command = CompactCommand { until, now_ms: now.wall.0, delete_retention_ms: settings.delete_retention_ms };
            Some((partition.log_id, command, raft.voters()))
        };
        decided.extend(self.local.partitions.iter().filter_map(look));
        for (log_id, command, voters) in decided {
            let others = voters.into_iter().filter(|voter| *voter != self.config.broker && self.cluster().level() == 0);
            let unknown: Vec<BrokerId> = others.filter(|voter| !self.compactions.able.contains(voter)).collect();
            if unknown.is_empty() {
                // If this broker has lost the leadership, the next leader looks for itself.
                let _ = self.local.replicas.propose(log_id, vec![Proposal::Compact(command)]);
            }
            unknown.into_iter().for_each(|voter| self.ask_to_compact(voter));
        }
    }

    /// Asks another broker whether it knows Compact entries.
    pub(super) fn ask_to_compact(&mut self, to: BrokerId) {
        if self.compactions.look_at == NEVER {
            return;
        }
        self.local.replicas.send(to, MessageKind::Compaction, Bytes::from_static(QUESTION));
    }

    /// The connection to a broker broke. An earlier version may take its place.
    pub(super) fn forget_compactor(&mut self, peer: BrokerId) {
        self.compactions.able.remove(&peer);
    }

    /// Handles a question or an answer of another broker.
    pub(super) fn compaction_message(&mut self, from: BrokerId, body: &[u8]) {
        if body == QUESTION {
            self.local.replicas.send(from, MessageKind::Compaction, Bytes::from_static(ANSWER));
        } else if body.len() >= ANSWER.len() && body[0] == ANSWER[0] {
            self.compactions.able.insert(from);
        }
    }

    /// A replica has compacted its log.
    pub(super) fn note_compaction(&mut self, bytes_before: u64, bytes_after: u64) {
        let totals = &mut self.compactions.totals;
        totals.count += 1;
        totals.bytes_before += bytes_before;
        totals.bytes_after += bytes_after;
    }
}

#[cfg(test)]
#[path = "compaction_tests.rs"]
mod tests;
