//! Runs tiered storage for the partitions that this broker leads, and passes the store's answers to those that wait for them.
//!
//! The leader uploads a complete segment, and then commits an entry that names it. The replicas delete their local copies only after
//! that entry, and after they have shown that their own stores have the objects. Only a later entry lets the leader delete the objects.
//! This state has only the work in progress, within bounds for the whole broker. A restart may forget all of it.
//!
//! Source: KIP-405 and KIP-950. `core/decisions/2026-12-29-the-partitions-log-lists-its-remote-segments.md` has the differences.

mod checking;
mod copying;
mod expiry;
mod flaws;
mod loading;
mod message;
mod report;
mod signs;
mod sweeping;
#[cfg(test)]
mod tests;
mod verdicts;
mod witnesses;

pub(super) use message::{STORE_MESSAGE, log_of_message};
pub use report::RemoteMetrics;

use super::Broker;
use crate::config::{BrokerSettings, TierSettings, broker_value, has_tiered_storage};
use crate::controller::REMOTE_LEVEL;
use crate::ids::{Index, LogId};
use crate::log::{RemoteCommand, SegmentId};
use crate::output::{Output, Outputs};
use crate::partition::Partition;
use crate::raft::RaftGroup;
use crate::remote::{CheckRead, ObjectKey, StoreAction, StoreDone, StoreOp, partition_folder};
use crate::sorted::SortedMap;
use crate::time::{Instant, Now};

/// The work of one broker with the store.
#[derive(Debug, Default)]
pub(super) struct Tiering {
    /// `remote.log.storage.system.enable`.
    is_enabled: bool,
    /// When to look at all partitions next.
    look_at: Instant,
    looks: u64,
    /// The operations of the store that are under way, with their beginnings.
    open: SortedMap<u64, (Purpose, Instant)>,
    /// The last number of an operation or an upload.
    number: u64,
    copies: copying::Copies,
    sweeps: sweeping::Sweeps,
    checks: checking::Checks,
    /// The tiered partitions that this broker leads, or led at the last look.
    watches: SortedMap<LogId, witnesses::Watch>,
    /// The last command of the controller when the broker last looked for new replicas.
    audited_metadata: Option<Index>,
    flaws: flaws::Flaws,
    signs: signs::Signs,
    /// The ListOffsets requests that wait for an object, with their deadlines.
    lookups: SortedMap<u64, Instant>,
    health: report::Health,
}

#[derive(Debug)]
enum Purpose {
    /// The operation stays, because a failed one is repeated.
    Copy(LogId, SegmentId, String, StoreAction),
    /// Reads an earlier index before this upload.
    Probe(SegmentId, ObjectKey),
    Load(ObjectKey),
    /// A read of the check with this number.
    Check(u64, CheckRead),
    /// Writes the broker's sign of life.
    Sign,
    /// Deletes it.
    Unsign,
    /// The folder of a partition, or that of the cluster for the controller's log.
    List(LogId),
    /// A folder within that one.
    Delete(LogId),
}

impl Tiering {
    pub(super) fn new(settings: &BrokerSettings) -> Tiering {
        Tiering { is_enabled: has_tiered_storage(&settings.given), ..Tiering::default() }
    }

    fn issue(&mut self, now: Now, purpose: Purpose, name: String, action: StoreAction, out: &mut Outputs) {
        self.number += 1;
        self.open.insert(self.number, (purpose, now.monotonic));
        out.push(Output::Store(Box::new(StoreOp { id: self.number, name, action })));
    }

    fn count_open(&self, is_meant: impl Fn(&Purpose) -> bool) -> usize {
        self.open.values().filter(|(purpose, _)| is_meant(purpose)).count()
    }
}

impl Broker {
    /// The periodic work, as a part of the upkeep.
    pub(super) fn run_tiering(&mut self, now: Now, out: &mut Outputs) {
        self.local.partitions.remote().cache().expire(now.monotonic);
        self.resume_lookups(now, out);
        if !self.has_store() {
            return;
        }
        if now.monotonic >= self.tiering.look_at {
            let interval_ms = self.setting_ms("remote.log.manager.task.interval.ms");
            self.tiering.look_at = now.monotonic.plus_ms(interval_ms);
            self.tiering.health.expire(now, interval_ms);
            self.tiering.looks += 1;
            let tiered = self.local.partitions.iter().filter(|partition| self.local.view(now).is_tiered(partition));
            let led: Vec<LogId> =
                tiered.map(|partition| partition.log_id).filter(|log_id| self.served(*log_id).is_some()).collect();
            led.iter().for_each(|log_id| self.expire_tiered(now, *log_id));
            self.plan_inquiries(now, &led);
            self.review_flaws();
            self.plan_sweeps(&led);
            self.tiering.copies.plan(&led);
        }
        self.audit_after_metadata(now);
        self.scrub_store(now);
        self.renew_sign(now, out);
        self.sweep(now, out);
    }

    /// Hands the store the work that a round has caused.
    pub(super) fn tell_store(&mut self, now: Now, out: &mut Outputs) {
        if self.tiering.copies.has_work() {
            self.copy_segments(now, out);
        }
        if self.tiering.checks.has_news {
            self.read_for_checks(now, out);
        }
        if self.local.partitions.remote().cache().has_news {
            self.load_objects(now, out);
        }
    }

    pub(super) fn store_done(&mut self, now: Now, StoreDone { id, result }: StoreDone, out: &mut Outputs) {
        let Some((purpose, _)) = self.tiering.open.remove(&id) else { return };
        self.tiering.health.note(now, &purpose, &result, &mut self.notices);
        match purpose {
            Purpose::Copy(log_id, segment, name, action) => self.object_written(now, (log_id, segment), (name, action), &result),
            Purpose::Load(key) => self.object_loaded(now, key, result, out),
            Purpose::Check(number, read) => self.check_answered(now, number, read, &result),
            Purpose::Sign => {}
            Purpose::Unsign => self.sign_deleted(&result),
            Purpose::List(log_id) => self.folders_listed(now, log_id, result, out),
            Purpose::Probe(segment, key) => self.place_probed(now, segment, key, &result),
            Purpose::Delete(log_id) => self.folder_deleted(now, log_id, &result, out),
        }
    }

    /// Applies a committed command of a partition's log. Ignores those of other kinds.
    pub(super) fn apply_remote(&mut self, now: Now, log_id: LogId, index: Index, payload: &[u8], out: &mut Outputs) {
        let Some(command) = RemoteCommand::decode(payload) else { return };
        self.local.partitions.apply_remote(log_id, index, command);
        if !matches!(command, RemoteCommand::Add(..)) && self.served(log_id).is_some() {
            self.tiering.sweeps.want(log_id);
            self.look_at_deletions(now, out);
        }
    }

    fn has_store(&self) -> bool {
        self.tiering.is_enabled && self.config.profile.is_broker && self.cluster().level() >= REMOTE_LEVEL
    }

    /// A partition that this broker leads, if it knows all commits of earlier leaders.
    fn served(&self, log_id: LogId) -> Option<(&Partition, &RaftGroup)> {
        let raft = self.local.replicas.group(log_id).filter(|raft| raft.is_serving() && raft.is_leader())?;
        Some((self.local.partitions.get(log_id)?, raft))
    }

    fn tier_settings(&self, partition: &Partition) -> Option<TierSettings> {
        let topic = self.cluster().topic_by_id(partition.topic)?;
        Some(TierSettings::resolve(self.local.controller.layers(), &topic.configs))
    }

    fn remote_folder(&self, log_id: LogId) -> Option<String> {
        Some(partition_folder(self.cluster().birth(), &self.local.partitions.get(log_id)?.label, log_id))
    }

    /// A time from the broker's settings, one day at most.
    fn setting_ms(&self, name: &str) -> u64 {
        let value = broker_value(name, self.local.controller.layers()).and_then(|effective| effective.value?.parse::<u64>().ok());
        value.unwrap_or(0).min(86_400_000)
    }
}
