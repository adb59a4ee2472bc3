//! The operator's way to damaged files, their repair and the scrubber. `raft/replicas/healing.rs` does the work.

use super::Broker;
use crate::api::backup::{COMPARE_ALL_SETTING, read_again_setting, replicas_differ_setting};
use crate::config::{Change, Edit, values_bytes};
use crate::controller::{ConfigChange, ConfigResource, ConfigTarget, ControllerRequest, HEALING_LEVEL};
use crate::disk::FileName;
use crate::error::Fatal;
use crate::ids::{LogId, Offset};
use crate::limits::{CONFIG_BYTES_MAX, CONFIG_KEYS_MAX};
use crate::mutant::Mutant;
use crate::output::{Output, Outputs};
use crate::raft::{Damage, ScrubRules};
use crate::time::Now;

/// Milliseconds between two requests of [`Broker::warn_backups`].
const WARNING_PAUSE_MS: u64 = 1_000;
/// One such request adds at most so many settings, because the controller refuses it as a whole if they don't fit.
const FINDINGS_AT_ONCE: usize = 8;
/// More than the bytes of one of them, with the longest name of a topic.
const FINDING_BYTES: usize = 512;

impl Broker {
    /// The damage that this broker knows of, by log and file.
    pub fn damage(&self) -> impl Iterator<Item = Damage> {
        self.held_shards().flat_map(|shard| shard.local.replicas.damage())
    }

    /// Sets the pace of the scrubber.
    pub fn set_scrub_rules(&mut self, rules: ScrubRules) {
        let remote = ScrubRules { bytes_per_second: self.place().part_of(rules.bytes_per_second), ..rules };
        self.set_in_all(|shard| {
            shard.local.replicas.set_scrub_rules(rules);
            shard.set_remote_scrub_rules(remote);
        });
    }

    /// Reads all files now, as fast as the disk allows. Returns the number of that pass.
    pub fn scrub_now(&mut self) -> u64 {
        let mut pass = 0;
        self.set_in_all(|shard| pass = pass.max(shard.local.replicas.scrub_now()));
        pass
    }

    /// Gives up the records of the damage that begins at this position, for good. The broker first asks the other replicas once
    /// more. The damage then leaves [`Broker::damage`], or [`super::HealingNews::NotGivenUp`] says why not.
    ///
    /// # Errors
    /// Why the broker refuses, in one sentence.
    pub fn give_up(&mut self, file: FileName, position: u64) -> Result<(), &'static str> {
        if let Some(shard) = file.log_id().and_then(|log_id| self.held_owner(log_id)) {
            shard.give_up(file, position)
        } else if file.log_id() == Some(LogId::CONTROLLER) {
            Err("the cluster's metadata can't be given up; restore the file from a backup")
        } else if self.cluster().level() < HEALING_LEVEL {
            Err("the cluster's upgrade is not complete; run `ottla cluster finalize` first")
        } else if self.local.replicas.give_up(file, position) {
            Ok(())
        } else {
            let listed = self.damage().find(|it| (it.file, it.positions.start) == (file, position));
            Err(listed.and_then(|it| it.refusal).unwrap_or("the broker knows of no damaged records there"))
        }
    }

    /// Records in the cluster's metadata that a backup may have copied a foreign batch. It asks again until it sees the record.
    pub(super) fn warn_backups(&mut self, now: Now) {
        if self.local.replicas.misled_logs().is_empty() && self.local.replicas.tied_logs().next().is_none() {
            return;
        }
        let (cluster, mut edits) = (self.local.controller.state(), Vec::new());
        let mut is_missing = |log_id: LogId, setting: fn(&str, i32) -> String| {
            let name = cluster.place_of(log_id).map(|(topic, partition, _)| setting(&topic.name, partition));
            let recorded = cluster.configs(&ConfigResource::AllBrokers);
            let name = name.filter(|name| !(recorded.contains_key(name) && recorded.contains_key(COMPARE_ALL_SETTING)));
            edits.extend(name.clone().map(|name| (name, Edit::Set("true".to_owned()))));
            name.is_some()
        };
        self.local.replicas.misled_logs().retain(|log_id| is_missing(*log_id, read_again_setting));
        self.local.replicas.tied_logs().for_each(|log_id| _ = is_missing(log_id, replicas_differ_setting));
        if !edits.is_empty() && self.backups_warned_until <= now.monotonic {
            self.backups_warned_until = now.monotonic.plus_ms(WARNING_PAUSE_MS);
            edits.truncate(FINDINGS_AT_ONCE - 1);
            edits.push((COMPARE_ALL_SETTING.to_owned(), Edit::Set("true".to_owned())));
            let changes =
                vec![ConfigChange { target: ConfigTarget::Other(ConfigResource::AllBrokers), change: Change::Edit(edits) }];
            self.report(super::shards::Report::Controller(Box::new(ControllerRequest::AlterConfigs {
                changes,
                validate_only: false,
            })));
        }
    }

    /// Whether the controller would accept such a record.
    pub(super) fn has_room_for_findings(&self) -> bool {
        let settings = self.cluster().configs(&ConfigResource::AllBrokers);
        settings.len() + FINDINGS_AT_ONCE <= CONFIG_KEYS_MAX
            && values_bytes(settings) + FINDINGS_AT_ONCE * FINDING_BYTES <= CONFIG_BYTES_MAX
    }

    /// A read of so many bytes for the records from `from` on has met damage.
    pub(super) fn read_is_damaged(&mut self, (log_id, from): (LogId, Offset), bytes: usize, what: String, out: &mut Outputs) {
        if self.config.mutant.is(Mutant::DamageStopsBroker) {
            out.push(Output::Halt(Fatal::Corrupt(what)));
        }
        self.local.replicas.suspect_read(log_id, from, bytes);
    }

    /// Serves the replicas that were offline because of damage.
    pub(super) fn serve_reopened(&mut self, now: Now, out: &mut Outputs) {
        while let Some(log_id) = self.local.replicas.take_reopened() {
            if log_id == LogId::CONTROLLER {
                self.local.replicas.set_segment_bytes(log_id, self.config.raft.controller_segment_bytes_min);
            } else {
                self.postponed.insert(log_id);
                self.create_postponed(now, out);
            }
        }
    }
}
