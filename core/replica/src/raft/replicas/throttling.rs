//! Applies replication throttles (KIP-73) to the replicas that are catching up with this broker's leaders. `raft/throttle.rs`
//! explains how.

use super::Replicas;
use crate::ids::{BrokerId, LogId};
use crate::raft::throttle::{Held, Rates};
use crate::sorted::SortedMap;
use crate::time::Now;

/// Learners that lack only a little share a round of releases, up to so many bytes. Otherwise a thousand of them never catch up.
const ROUND_BYTES: u64 = 256 * 1024;

impl Replicas {
    /// Sets all throttled learners of the logs that this broker leads.
    pub fn set_throttles(&mut self, rates: SortedMap<(LogId, BrokerId), Rates>) {
        let before = self.throttle.set(rates);
        let freed = before.keys().filter(|key| !self.throttle.rates.contains_key(key));
        let freed = freed.map(|key| (key, self.config.raft.inflight_max));
        for ((log_id, learner), count) in freed.chain(self.throttle.rates.keys().map(|key| (key, 1))) {
            if let Some(group) = self.groups.get_mut(log_id) {
                group.limit_appends(*learner, count);
            }
        }
    }

    /// A voter is never throttled, because commits wait for it.
    pub(super) fn is_throttled(&self, log_id: LogId, broker: BrokerId) -> bool {
        self.throttle.rates.contains_key(&(log_id, broker))
            && self.groups.get(&log_id).is_some_and(|group| !group.members().is_voter(broker))
    }

    /// Hands held messages to their groups, if their turn has come.
    pub(super) fn release_throttled(&mut self, now: Now) {
        let mut bytes = 0;
        while bytes < ROUND_BYTES
            && let Some((log_id, from, held)) = self.throttle.release(now.monotonic)
        {
            let Some(group) = self.groups.get_mut(&log_id) else { continue };
            bytes += group.unsent_bytes(from, ROUND_BYTES);
            match held {
                Held::Answer(message) => _ = group.step(&self.config, now.monotonic, from, *message),
                Held::Ask(name, message) => group.copy_message(&self.config, now.monotonic, from, name, message),
            }
            self.touch(log_id);
        }
        if bytes > 0 {
            self.throttle.rest(now.monotonic);
        }
    }
}
