//! Writes the meta log.

use super::Replicas;
use crate::disk::DiskAction;
use crate::output::Outputs;
use crate::raft::disk_queue::Owner;

impl Replicas {
    /// Records how far all logs are durable, because the broker stops. The next start then takes no damage for a torn write.
    #[doc(hidden)]
    pub fn mark_all(&mut self, out: &mut Outputs) {
        for log_id in &self.sleepers.awake {
            if let Some(group) = self.groups.get_mut(log_id).filter(|group| group.is_open()) {
                group.record_mark(&mut self.meta, self.config.mutant);
            }
        }
        self.meta.hurry();
        self.flush_meta(out);
    }

    /// Writes the records of this round with one append.
    pub(super) fn flush_meta(&mut self, out: &mut Outputs) {
        if let Some(append) = self.meta.flush(self.disk.next_id()) {
            let (file, position, data) = (append.file, append.position, vec![append.data]);
            self.disk.issue(Owner::Meta, DiskAction::Append { file, position, data, is_awaited: true, is_cold: false }, out);
        }
    }
}
