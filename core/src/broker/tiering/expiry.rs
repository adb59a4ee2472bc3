//! Retention for a tiered partition, which has two starts: that of all its records, and that of the local log.
//!
//! `retention.ms` and `retention.bytes` move both starts, and `local.retention.*` moves only the second. While a topic is copied,
//! neither passes the committed remote segments. So no record goes because the store is away. Local retention also waits until the
//! replicas have seen the objects in their stores: see `witnesses`.
//!
//! Source: Kafka `RemoteLogManager.cleanupExpiredRemoteLogSegments`, `UnifiedLog.deletableSegments`.

use super::Broker;
use crate::config::TierSettings;
use crate::ids::{LogId, Offset};
use crate::log::RemoteCommand;
use crate::mutant::Mutant;
use crate::partition::Partition;
use crate::raft::{Proposal, RaftGroup};
use crate::time::Now;

impl Broker {
    /// Whether the partition has remote segments, or may get one. Earlier releases stored `remote.storage.enable` without effect,
    /// so that setting alone is not enough.
    pub(in crate::broker) fn uses_store(&self, now: Now, partition: &Partition) -> bool {
        let is_pending = self.tiering.copies.pending(partition.log_id).is_some();
        is_pending || partition.remote().log.has_history() || self.has_store() && self.local.view(now).is_tiered(partition)
    }

    /// The entries that delete all records of a partition before `start`.
    pub(in crate::broker) fn deletion(&self, now: Now, log_id: LogId, start: Offset) -> Vec<Proposal> {
        let is_remote = self.local.partitions.get(log_id).is_some_and(|partition| self.uses_store(now, partition));
        let remote = is_remote.then(|| Proposal::Command(RemoteCommand::Start(start).encode()));
        remote.into_iter().chain([Proposal::LogStart(start)]).collect()
    }

    pub(in crate::broker) fn expire_tiered(&mut self, now: Now, log_id: LogId) {
        let Some((partition, raft)) = self.served(log_id) else { return };
        let Some(settings) = self.tier_settings(partition) else { return };
        let (log, remote, mutant) = (raft.log(), partition.remote().log, self.config.mutant);
        let start = self.retained_from(now, partition, raft, &settings).min(self.held_from(log_id));
        let is_current = self.local.controller.applied() >= remote.metadata;
        let command = if !settings.is_enabled && settings.deletes_on_disable && is_current && !remote.segments.is_empty() {
            Some(RemoteCommand::Clear(raft.proposed_start()))
        } else {
            (start > remote.start).then_some(RemoteCommand::Start(start))
        };
        let uploaded = if mutant.is(Mutant::LocalDeletedBeforeUpload) {
            partition.last_stable_offset(raft)
        } else {
            remote.gap_or_end(log.log_start())
        };
        let local = log.expired_locally(
            partition.imported_end(),
            now.wall.0,
            (settings.local_ms, settings.local_bytes),
            uploaded,
            mutant,
        );
        let (wanted, present) = (local.filter(|_| settings.is_copied() && !self.is_forgetting(log_id)), log.log_start());
        let proven = match wanted {
            Some(wanted) if !mutant.is(Mutant::LocalDeletedBeforeUpload) => Some(self.proven_until(now, log_id, wanted)),
            Some(_) | None => wanted,
        };
        let Some((_, raft)) = self.served(log_id) else { return };
        let local = proven.unwrap_or(present).max(present).max(start);
        let local = raft.is_start_news(local).then_some(Proposal::LogStart(local));
        let proposals: Vec<Proposal> =
            command.map(|command| Proposal::Command(command.encode())).into_iter().chain(local).collect();
        // While an earlier entry waits, the list is not final, and the same entry would come again at each look.
        if !proposals.is_empty() && !raft.has_uncommitted_commands() {
            let _ = self.local.replicas.propose(log_id, proposals);
        }
    }

    /// The first offset that `retention.ms` and `retention.bytes` keep.
    fn retained_from(&self, now: Now, partition: &Partition, raft: &RaftGroup, settings: &TierSettings) -> Offset {
        let (log, remote, mutant) = (raft.log(), partition.remote().log, self.config.mutant);
        let (ms, bytes) = match partition.settings() {
            _ if mutant.is(Mutant::LocalLimitDeletesRemote) => (settings.local_ms, settings.local_bytes),
            all if all.cleanup_policy.delete && !partition.is_importing() => (all.retention_ms, all.retention_bytes),
            _ => (-1, -1),
        };
        let total = remote.bytes().saturating_add(log.bytes_after(remote.end()));
        let excess = u64::try_from(bytes).map_or(0, |bytes| total.saturating_sub(bytes));
        let start = remote.expired(now.wall.0, ms, excess, partition.imported_end());
        if settings.is_copied() || start < remote.end() {
            return start;
        }
        log.expired_with_import(partition.imported_end(), now.wall.0, (ms, bytes), partition.last_stable_offset(raft), mutant)
            .map_or(start, |local| local.max(start))
    }
}
