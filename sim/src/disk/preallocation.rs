//! Simulates a broker that writes zeros beyond the end of its busy segments (`bin/shell/src/disk/preallocation.rs`). Only a crash shows them.
//!
//! The broker cuts the zeros off before it begins the next segment. That becomes durable with the next segment's first fsync. So
//! after `kill -9`, only the newest segment of a log has zeros. After a power cut, so may each segment back to the newest one with
//! a completed fsync.

use super::{CrashKind, SimDisk, index};
use crate::dice::Draw;
use ottla_core::disk::FileName;

/// The simulated segments are small, and so are their zeros.
const ZEROS_MAX: u64 = 2_048;

impl SimDisk {
    /// The segments that may keep their zeros in a crash.
    pub(super) fn preallocated(&self, kind: CrashKind) -> Vec<FileName> {
        let (mut names, mut is_cut_before) = (Vec::new(), None);
        // After a false fsync, the simulated disk can't tell which appends it has reported as durable.
        let is_on = self.settings.preallocates && self.lies.is_empty();
        for (name, file) in self.files.iter().rev().filter(|(name, _)| is_on && matches!(name, FileName::Segment { .. })) {
            if is_cut_before != name.log_id() {
                names.extend((file.may_have_zeros && !file.data.is_empty()).then_some(*name));
                is_cut_before = name.log_id().filter(|_| kind == CrashKind::Kill || file.durable() > 0);
            }
        }
        names
    }

    /// Adds zeros to half of these segments.
    pub(super) fn leave_zeros(&mut self, names: Vec<FileName>, dice: &mut Draw) {
        for name in names {
            if let Some(file) = self.files.get_mut(&name).filter(|_| dice.below(2) == 0) {
                file.data.resize(file.data.len() + index(dice.log_between(1, ZEROS_MAX)), 0);
            }
        }
    }
}
