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
//! When a delete horizon passes and no other compaction is due, the leader has the archive compacted alone. That sets no horizon
//! for new tombstones, so one such compaction does not lead to the next for ever.
//!
//! A compaction replaces the files that a replica copies, so its copy begins again. The leader therefore starts none while a
//! replica catches up after a move or a snapshot, unless the new records grow beyond a bound.
//!
//! A leader starts a compaction by appending a special log entry, which older releases of Ottla can't replicate. While such
//! brokers may be in the cluster (`ottla.version` is 0), the leader first asks the other replicas whether they support that
//! entry. It sends the single byte 0. A replica that supports the entry answers with the byte 1 and a version byte (now 1). The
//! leader accepts any version.
//!
//! Source: Kafka `LogCleanerManager.grabFilthiestCompactedLog`, KIP-354.

use super::Broker;
use crate::config::{BrokerSettings, TopicSettings};
use crate::controller::HEALING_LEVEL;
use crate::ids::{BrokerId, Index, LogId, Offset};
use crate::log::{CompactCommand, ReplicaLog, Until};
use crate::mutant::Mutant;
use crate::partition::Partition;
use crate::raft::{CleanerLimits, MessageKind, Proposal, RaftGroup};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now};
use bytes::Bytes;

/// When a broker looks at its logs that does not have them compacted (`log.cleaner.enable`).
const NEVER: Instant = Instant(u64::MAX);
/// The log of a coordinator may have so many bytes of new records before it is compacted.
const COORDINATOR_BYTES: u64 = 256 * 1024;
/// A compaction waits for a new replica only until the new records have this size, and this many times that of the archive.
const HELD_BYTES: u64 = 1 << 30;
const HELD_ARCHIVES: u64 = 4;
/// It does not wait for a follower that has made no progress for so many milliseconds after its snapshot.
const STALLED_MS: u64 = 10_000;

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

impl CompactionTotals {
    pub(super) fn add(&mut self, other: CompactionTotals) {
        self.count += other.count;
        self.bytes_before += other.bytes_before;
        self.bytes_after += other.bytes_after;
    }
}

/// A follower that copies a snapshot, or the entries that the log got meanwhile.
#[derive(Clone, Copy, Debug)]
struct CatchingUp {
    /// Its last entry, and the leader's commit index, at the last look.
    matched: Index,
    commit: Index,
    advanced_at: Instant,
}

/// The state that the broker keeps between two looks at its logs.
#[derive(Debug)]
pub(super) struct Compactions {
    look_at: Instant,
    /// Brokers that know Compact entries.
    able: SortedSet<BrokerId>,
    catching_up: SortedMap<(LogId, BrokerId), CatchingUp>,
    pub(super) totals: CompactionTotals,
}

impl Compactions {
    pub(super) fn new(settings: &BrokerSettings, now: Now) -> Compactions {
        let is_enabled = settings.text("log.cleaner.enable").as_deref() != Some("false");
        let look_at = if is_enabled { now.monotonic.plus_ms(interval_ms(settings)) } else { NEVER };
        Compactions { look_at, able: SortedSet::new(), catching_up: SortedMap::new(), totals: CompactionTotals::default() }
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
    if !log.has_live_records() {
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

/// Whether a log with so many bytes of new and of compacted records can wait for its compaction. Waiting must not fill the volume.
fn can_wait(live: u64, archived: u64, free: u64) -> bool {
    live < HELD_BYTES.max(archived.saturating_mul(HELD_ARCHIVES)).min(free)
}

impl Broker {
    /// Whether a compaction would disturb a replica that catches up, and can wait for it.
    fn waits_for_copy(&self, raft: &RaftGroup) -> bool {
        let assignment = self.cluster().changed_assignment(raft.id());
        let is_added =
            |broker| assignment.is_some_and(|moved| !moved.origin.contains(&broker)) && self.peers_up.contains(&broker);
        let is_catching_up = |broker| self.compactions.catching_up.contains_key(&(raft.id(), broker));
        (raft.members().learners().any(is_added) || raft.members().brokers().any(is_catching_up))
            && can_wait(raft.log().live_bytes(), raft.log().archived_bytes(), self.local.replicas.room_to_compact(raft.id()))
            && !self.config.mutant.is(Mutant::CompactionStarvesCopy)
    }

    /// The compacted partitions that this broker leads.
    fn compacted_partitions(&self) -> impl Iterator<Item = (&Partition, &RaftGroup)> {
        let compacted = self.local.partitions.iter().filter(|partition| partition.settings().cleanup_policy.compact);
        // Without a tombstone or a marker of the local log, the remote records would have another meaning.
        let compacted = compacted.filter(|partition| partition.remote().log.segments.is_empty());
        compacted.filter_map(|partition| {
            Some((partition, self.local.replicas.group(partition.log_id).filter(|raft| raft.is_serving())?))
        })
    }

    /// The followers that catch up now.
    fn followers_catching_up(&self, now: Instant) -> SortedMap<(LogId, BrokerId), CatchingUp> {
        let mut found = SortedMap::new();
        for (_, raft) in self.compacted_partitions() {
            for (broker, matched) in raft.positions() {
                let advanced_at = match self.compactions.catching_up.get(&(raft.id(), broker)) {
                    _ if raft.is_copied_by(broker) => now,
                    Some(before) if matched < before.commit => {
                        if matched > before.matched {
                            now
                        } else {
                            before.advanced_at
                        }
                    }
                    Some(_) | None => continue,
                };
                if now < advanced_at.plus_ms(STALLED_MS) {
                    found.insert((raft.id(), broker), CatchingUp { matched, commit: raft.log().settled(), advanced_at });
                }
            }
        }
        found
    }

    fn is_standby_copy(&self, partition: &Partition) -> bool {
        let origin =
            self.cluster().topic_by_id(partition.topic).and_then(|topic| topic.configs.get(crate::config::IMPORT_SETTING));
        origin.is_some_and(|origin| origin.starts_with("adopt ") && origin.contains(" standby "))
    }

    /// The entry that the leader of a compacted partition should propose now, if any.
    fn due_compaction(&self, partition: &Partition, raft: &RaftGroup, now_ms: i64) -> Option<Proposal> {
        // A standby's import lasts for months.
        let is_paused = partition.is_importing() && !self.is_standby_copy(partition);
        if raft.is_compacting() || is_paused || self.waits_for_copy(raft) {
            return None;
        }
        let (settings, log) = (partition.settings(), raft.log());
        let cleanable = cleanable_bytes(&self.cluster().topic_by_id(partition.topic)?.name, log, now_ms);
        let mut until = due(settings, raft, partition.last_stable_offset(raft), cleanable, now_ms);
        let command = |until| CompactCommand { until, now_ms, delete_retention_ms: settings.delete_retention_ms };
        if self.cluster().level() < HEALING_LEVEL {
            return Some(Proposal::Compact(command(until?)));
        }
        let is_idle = matches!(until, None | Some(Until::Nothing));
        if is_idle && log.has_passed_horizon(now_ms) && !self.config.mutant.is(Mutant::IdleLogNotCompacted) {
            until = Some(Until::Border(log.first_index()));
        }
        Some(Proposal::CompactInPieces(command(until?), log.in_pieces()))
    }

    /// Looks at every log that this broker leads, if it is time.
    pub(super) fn run_compaction(&mut self, now: Now) {
        if self.compactions.look_at > now.monotonic {
            return;
        }
        self.compactions.look_at = now.monotonic.plus_ms(interval_ms(&self.settings));
        self.local.replicas.set_cleaner_limits(limits(&self.settings));
        self.compactions.catching_up = self.followers_catching_up(now.monotonic);
        let decided: Vec<(LogId, Proposal, Vec<BrokerId>)> = self
            .compacted_partitions()
            .filter_map(|(partition, raft)| Some((raft.id(), self.due_compaction(partition, raft, now.wall.0)?, raft.voters())))
            .collect();
        for (log_id, proposal, voters) in decided {
            let others = voters.into_iter().filter(|voter| *voter != self.config.broker && self.cluster().level() == 0);
            let unknown: Vec<BrokerId> = others.filter(|voter| !self.compactions.able.contains(voter)).collect();
            if unknown.is_empty() {
                // If this broker has lost the leadership, the next leader looks for itself.
                let _ = self.local.replicas.propose(log_id, vec![proposal]);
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
        if body == QUESTION && self.place().is_first() {
            self.local.replicas.send(from, MessageKind::Compaction, Bytes::from_static(ANSWER));
        } else if body.len() >= ANSWER.len() && body[0] == ANSWER[0] {
            self.compactions.able.insert(from);
        }
    }

    /// Tells the operator that a compaction waits for free space.
    pub(super) fn warn_of_compaction(&mut self, log_id: LogId, needed_bytes: u64, free_bytes: u64) {
        let Some((topic, number, _)) = self.cluster().place_of(log_id) else { return };
        let sentence = format!(
            "the compaction of {}-{number} waits for free space: it needs up to {needed_bytes} bytes above the volume's reserve, and has \
             {free_bytes}",
            topic.name
        );
        self.notices.warn(sentence);
    }

    /// A replica has compacted its log.
    pub(super) fn note_compaction(&mut self, bytes_before: u64, bytes_after: u64) {
        self.compactions.totals.add(CompactionTotals { count: 1, bytes_before, bytes_after });
    }
}

#[cfg(test)]
#[path = "compaction_tests.rs"]
mod tests;
