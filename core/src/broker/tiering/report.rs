//! Tells the operator about tiered storage: its metrics, and the lines of the broker's log.

use super::{Broker, Purpose};
use crate::broker::Notices;
use crate::remote::{StoreAction, StoreResult};
use crate::sorted::SortedMap;
use crate::time::{Instant, Now};

/// Milliseconds after which the log repeats a warning, and after which an open operation counts as a failure.
const PATIENCE_MS: u64 = 60_000;
/// The log names at most so many objects within that time.
const NAMED_MAX: usize = 100;

/// The tiered storage of one broker in figures. Sizes count the partitions that it leads.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct RemoteMetrics {
    /// Whether the store fails or does not answer, or a replica does not see the objects in its own.
    pub is_failing: bool,
    /// Bytes written to the store.
    pub copy_bytes: u64,
    /// Failed writes.
    pub copy_errors: u64,
    /// Bytes read from the store.
    pub fetch_bytes: u64,
    /// Failed reads.
    pub fetch_errors: u64,
    /// Failed listings and deletions.
    pub delete_errors: u64,
    /// Reads that found an object missing or damaged.
    pub damaged_reads: u64,
    /// Complete segments that wait for their upload.
    pub copy_lag_segments: u64,
    /// Size of the remote segments.
    pub remote_bytes: u64,
    /// Their number.
    pub remote_segments: u64,
    /// Partitions that upload nothing, because they have the greatest number of remote segments.
    pub partitions_full: u64,
    /// Size of the objects in memory.
    pub cache_bytes: u64,
    /// Objects that wait for their turn to load.
    pub loads_queued: u64,
}

#[derive(Debug, Default)]
pub(super) struct Health {
    totals: RemoteMetrics,
    /// The last failure of each kind of work, until that kind succeeds. A key may be allowed to list, and not to delete.
    failures: SortedMap<Kind, Instant>,
    warn_at: Instant,
    is_warned: bool,
    /// Lines of the log, with the time at which each may come again.
    named: SortedMap<String, Instant>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Kind {
    Write,
    Read,
    Check,
    Sign,
    List,
    Delete,
    /// An upload can't begin, or local retention waits for a broker.
    Stall,
}

impl RemoteMetrics {
    /// Adds another shard.
    fn add(&mut self, other: &RemoteMetrics) {
        self.is_failing |= other.is_failing;
        self.remote_bytes = self.remote_bytes.saturating_add(other.remote_bytes);
        self.copy_bytes += other.copy_bytes;
        self.copy_errors += other.copy_errors;
        self.fetch_bytes += other.fetch_bytes;
        self.fetch_errors += other.fetch_errors;
        self.delete_errors += other.delete_errors;
        self.damaged_reads += other.damaged_reads;
        self.copy_lag_segments += other.copy_lag_segments;
        self.remote_segments += other.remote_segments;
        self.partitions_full += other.partitions_full;
        self.cache_bytes += other.cache_bytes;
        self.loads_queued += other.loads_queued;
    }
}

impl Health {
    pub(super) fn note(&mut self, now: Now, purpose: &Purpose, result: &StoreResult, notices: &mut Notices) {
        let (kind, errors) = match purpose {
            Purpose::Copy(..) => (Kind::Write, &mut self.totals.copy_errors),
            Purpose::Probe(..) => (Kind::Read, &mut self.totals.copy_errors),
            Purpose::Load(_) => (Kind::Read, &mut self.totals.fetch_errors),
            Purpose::Check(..) => (Kind::Check, &mut self.totals.fetch_errors),
            Purpose::Sign | Purpose::Unsign => (Kind::Sign, &mut self.totals.copy_errors),
            Purpose::List(_) => (Kind::List, &mut self.totals.delete_errors),
            Purpose::Delete(_) => (Kind::Delete, &mut self.totals.delete_errors),
        };
        if let StoreResult::Failed(reason) = result {
            *errors += 1;
            self.failures.insert(kind, now.monotonic);
            if now.monotonic >= self.warn_at {
                (self.warn_at, self.is_warned) = (now.monotonic.plus_ms(PATIENCE_MS), true);
                notices.warn(format!("the remote store fails, so the broker keeps its new segments and tries again: {reason}"));
            }
            return;
        }
        if let StoreResult::Object(bytes, _) = result {
            self.totals.fetch_bytes += bytes.len() as u64;
        } else if let Purpose::Copy(.., StoreAction::Put(parts)) = purpose {
            self.totals.copy_bytes += parts.iter().map(|part| part.len() as u64).sum::<u64>();
        }
        self.failures.remove(&kind);
        if self.failures.is_empty() && core::mem::take(&mut self.is_warned) {
            notices.tell("the remote store answers again".to_string());
        }
    }

    /// Forgets the failures of work that the broker has not repeated since the look before.
    pub(super) fn expire(&mut self, now: Now, interval_ms: u64) {
        self.failures.retain(|_, at| now.monotonic < at.plus_ms(interval_ms + PATIENCE_MS));
    }

    pub(super) fn note_damage(&mut self, now: Now, line: String, notices: &mut Notices) {
        self.totals.damaged_reads += 1;
        self.warn_once(now, line, notices);
    }

    pub(super) fn note_stall(&mut self, now: Now, line: String, notices: &mut Notices) {
        self.failures.insert(Kind::Stall, now.monotonic);
        self.warn_once(now, line, notices);
    }

    pub(super) fn warn_once(&mut self, now: Now, line: String, notices: &mut Notices) {
        self.named.retain(|_, until| now.monotonic < *until);
        if self.named.len() < NAMED_MAX && !self.named.contains_key(&line) {
            self.named.insert(line.clone(), now.monotonic.plus_ms(PATIENCE_MS));
            notices.warn(line);
        }
    }
}

impl Broker {
    /// The metrics of tiered storage. Visits all partitions of the broker.
    #[must_use]
    pub fn remote_metrics(&self, now: Now) -> RemoteMetrics {
        let (tiering, cache) = (&self.tiering, self.local.partitions.remote().cache());
        // A deletion may have millions of objects.
        let is_late = |(purpose, since): &(Purpose, Instant)| {
            !matches!(purpose, Purpose::Delete(_)) && since.plus_ms(PATIENCE_MS) < now.monotonic
        };
        let mut metrics = RemoteMetrics {
            is_failing: !tiering.health.failures.is_empty() || tiering.copies.is_failing() || tiering.open.values().any(is_late),
            cache_bytes: cache.bytes(),
            loads_queued: cache.queued() as u64,
            ..tiering.health.totals
        };
        let tiered = self.local.partitions.iter().filter(|partition| self.uses_store(now, partition));
        for (partition, raft) in tiered.filter_map(|partition| self.served(partition.log_id)) {
            let (log, remote) = (raft.log(), partition.remote().log);
            metrics.remote_bytes = metrics.remote_bytes.saturating_add(remote.bytes());
            metrics.is_failing |= self.doubt(partition.log_id).is_some();
            metrics.remote_segments += remote.segments.len() as u64;
            metrics.partitions_full += u64::from(remote.is_full());
            if self.tier_settings(partition).is_some_and(|settings| settings.is_copied()) {
                metrics.copy_lag_segments += log.ends_after(remote.end().max(log.log_start())).count() as u64;
                metrics.is_failing |= !self.has_store();
            }
        }
        self.add_figures(now, |other| metrics.add(&other.remote));
        metrics
    }
}
