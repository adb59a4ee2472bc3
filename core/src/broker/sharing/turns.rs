//! Lets a new fetch ask its partitions one after the other, in the order of `crate::share::turns`.
//!
//! A fetch without records waits for a partition whose state is loading, or whose records are on their way from the disk.
//! Otherwise a partition that has its records in memory would fill every fetch. Afterwards, the fetch takes records from any.

use super::{Key, Timer};
use crate::broker::Broker;
use crate::output::Outputs;
use crate::share::share_partition::SharePartition;
use crate::time::Now;

/// Milliseconds for which a fetch waits in all its turns together, whatever its own maximum wait.
pub(super) const PATIENCE_MS: u64 = 250;

/// Whether the share partition will soon know if it has records.
pub(super) fn is_preparing(share: &SharePartition) -> bool {
    share.is_reading || (share.window.is_none() && !share.storage.has_yielded)
}

impl Broker {
    /// A fetch has joined its queues.
    pub(super) fn begin_turns(&mut self, now: Now, number: u64, queues: Vec<crate::ids::LogId>, out: &mut Outputs) {
        let Some(job) = self.parking.share_job(number).filter(|_| !queues.is_empty()) else { return };
        job.queues = queues;
        self.sharing.timers.set(Timer::Turns(number), now.monotonic.plus_ms(PATIENCE_MS));
        self.take_turns(now, number, out);
    }

    /// Asks the partitions that the fetch has not asked yet. Returns whether it waits for one.
    pub(super) fn take_turns(&mut self, now: Now, number: u64, out: &mut Outputs) -> bool {
        let is_patient = self.sharing.timers.get(&Timer::Turns(number)).is_some();
        while let Some(job) = self.parking.share_job(number)
            && let Some(key) = job.turn().map(|log_id| Key::new(log_id, &job.member.group))
        {
            self.feed_fetches(now, &key, out);
            let Some(job) = self.parking.share_job(number) else { break };
            let is_worth_it = self.local.share(&key).is_some_and(|share| is_preparing(share) && share.queue.contains(&number));
            if is_patient && is_worth_it && job.demand.bytes == 0 && !job.demand.is_met() {
                self.sharing.awaited_turns.insert((key, number));
                return true;
            }
            job.asked += 1;
            if self.sharing.awaited_turns.remove(&(key.clone(), number)) {
                job.has_awaited_turn = true;
            }
            if job.turn().is_none() {
                self.sharing.timers.cancel(&Timer::Turns(number));
                if job.has_lost_partition {
                    job.demand.records = 0;
                }
                // The partitions before the awaited one may have got records meanwhile.
                job.queues.iter().filter(|_| job.has_awaited_turn).for_each(|log_id| self.sharing.wake(*log_id, &key.group));
            }
        }
        false
    }

    /// Lets the fetches go on that have waited for this share partition.
    pub(super) fn end_awaited_turns(&mut self, key: &Key) {
        if !self.sharing.awaited_turns.is_empty() && !self.local.share(key).is_some_and(is_preparing) {
            let waiting = self.sharing.awaited_turns.range((key.clone(), 0)..=(key.clone(), u64::MAX));
            self.sharing.advanced.extend(waiting.map(|(_, number)| *number));
        }
    }
}
