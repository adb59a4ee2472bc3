//! Runs the broker's periodic tasks ten times a second: joining the cluster, checking data folders, updating replication
//! throttles, balancing partitions, and changing which replicas vote in Raft.
//!
//! These periodic tasks need no timer of their own, because Raft's timer wakes the broker often enough.

use super::Broker;
use crate::config::broker_value;
use crate::output::Outputs;
use crate::time::Now;

/// Milliseconds between two runs.
pub(super) const UPKEEP_MS: u64 = 100;
/// Milliseconds between two warnings of a strain.
const STRAIN_WARNING_MS: u64 = 60_000;

impl Broker {
    /// Runs the upkeep, if it is time.
    pub(super) fn run_upkeep(&mut self, now: Now, out: &mut Outputs) {
        if now.monotonic < self.upkeep_at {
            return;
        }
        self.upkeep_at = now.monotonic.plus_ms(UPKEEP_MS * self.local.replicas.stretch(now));
        self.ties.has_news = true;
        if self.place().is_first() {
            self.watch_shards(now);
            self.tell_of_strain(now);
            self.look_for_controller(now);
        }
        self.tell_folder_rules(out);
        self.spread_offline(now);
        self.rest_partitions();
        self.guard_members();
        self.force_recalls(now);
        self.relieve_full_disks(now);
        self.reload_repaired(now, out);
        self.expire_producers(now);
        self.run_tiering(now, out);
        self.ask_about_unknown_topics(now);
        let requests = self.renew_lost(now, out);
        if self.cluster().level() == 0 {
            return;
        }
        self.create_postponed(now, out);
        self.update_throttles();
        self.run_balancer(now);
        if self.place().is_first() {
            self.grow_internal_topics(now);
        }
        self.look_at_voters(now, requests);
    }

    fn tell_of_strain(&mut self, now: Now) {
        if self.control.strain_told_until <= now.monotonic && self.local.replicas.stretch(now) > 1 {
            self.control.strain_told_until = now.monotonic.plus_ms(STRAIN_WARNING_MS);
            self.notices
                .warn("a broker lacks CPU time, so all send fewer heartbeats, and replace a hanging one later".to_owned());
        }
    }

    /// Forgets idle producers, if it is time.
    fn expire_producers(&mut self, now: Now) {
        let setting = || broker_value("producer.id.expiration.ms", self.local.controller.layers())?.value?.trim().parse().ok();
        if let Some(expiration_ms) = self.producer_expiry.take_due(now.monotonic, setting) {
            self.local.partitions.expire_producers(now, expiration_ms);
        }
    }

    /// Frees the queues of the partitions that have just gone to sleep.
    fn rest_partitions(&mut self) {
        for log_id in self.local.replicas.new_sleepers() {
            if let Some(partition) = self.local.partitions.get_mut(log_id) {
                partition.rest();
            }
        }
    }
}
