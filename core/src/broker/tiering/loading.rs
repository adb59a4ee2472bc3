//! Reads the objects that requests have asked the cache for, and wakes those requests.

use super::{Broker, Purpose};
use crate::broker::parking::Parked;
use crate::broker::work::Work;
use crate::limits::{REMOTE_CACHE_BYTES_MAX, REMOTE_LOADS_MAX, REMOTE_OBJECT_BYTES_TARGET};
use crate::output::Outputs;
use crate::remote::{CheckRead, ObjectKey, StoreAction, StoreResult};
use crate::time::Now;

impl Broker {
    pub(super) fn load_objects(&mut self, now: Now, out: &mut Outputs) {
        let mut cache = self.local.partitions.remote().cache();
        // The cache shrinks with the simulator's objects, so that it evicts there too.
        let object_bytes = u64::from(self.object_bytes().max(2048));
        cache.loads_max = self.place().large_part_of(REMOTE_LOADS_MAX);
        cache.bytes_max =
            self.place().large_part_of(REMOTE_CACHE_BYTES_MAX) / u64::from(REMOTE_OBJECT_BYTES_TARGET) * object_bytes;
        while let Some(key) = cache.next_load(now.monotonic) {
            if let Some(folder) = self.remote_folder(key.log_id) {
                self.tiering.issue(
                    now,
                    Purpose::Load(key),
                    format!("{folder}/{}", key.name()),
                    StoreAction::Get(key.length),
                    out,
                );
            } else {
                cache.loaded(now.monotonic, key, StoreResult::Missing, self.config.mutant);
            }
        }
    }

    pub(super) fn object_loaded(&mut self, now: Now, key: ObjectKey, result: StoreResult, out: &mut Outputs) {
        let finding = self.local.partitions.remote().cache().loaded(now.monotonic, key, result, self.config.mutant);
        self.note_object(now, CheckRead { key, length: key.length }, finding);
        self.wake(key.log_id);
        self.resume_lookups(now, out);
    }

    /// Milliseconds for which a Fetch waits for an object, even if its own time is shorter.
    pub(in crate::broker) fn remote_wait_ms(&self) -> u64 {
        self.setting_ms("remote.fetch.max.wait.ms")
    }

    /// A parked ListOffsets request waits for an object.
    pub(in crate::broker) fn await_object(&mut self, now: Now, number: u64) {
        let deadline = now.monotonic.plus_ms(self.setting_ms("remote.list.offsets.request.timeout.ms"));
        self.tiering.lookups.entry(number).or_insert(deadline);
    }

    pub(super) fn resume_lookups(&mut self, now: Now, out: &mut Outputs) {
        for (number, deadline) in self.tiering.lookups.clone() {
            let Some(Parked { work: Work::ListOffsets(job), .. }) = self.parking.get_mut(number) else {
                self.tiering.lookups.remove(&number);
                continue;
            };
            if deadline <= now.monotonic {
                job.stop_waiting();
            }
            if job.awaits_object() {
                let step = job.advance(&self.local.view(now));
                self.go_on_looking(now, number, step, out);
            }
        }
    }
}
