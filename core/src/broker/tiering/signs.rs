//! Renews this broker's sign of life in the store, while it has a replica with remote segments.
//!
//! `ottla tiered orphans` watches the signs before it deletes the objects of a cluster that the operator believes lost. Signs begin
//! with level 6, so that no broker of an earlier release can run beside a sign that stands still.

use super::{Broker, Purpose};
use crate::controller::REMOTE_CHECK_LEVEL;
use crate::output::Outputs;
use crate::remote::{Sign, StoreAction, StoreResult, signs_folder};
use crate::time::{Instant, Now};

/// Bounds of the milliseconds between two signs. Within them, a broker takes the interval of its looks.
const PERIOD_MS_MIN: u64 = 1_000;
const PERIOD_MS_MAX: u64 = 10_000;

#[derive(Debug, Default)]
pub(super) struct Signs {
    due_at: Instant,
    /// Whether the store may have a sign of this run.
    is_written: bool,
}

impl Broker {
    pub(in crate::broker) fn has_remote_segments(&self) -> bool {
        self.tiering.is_enabled && self.local.partitions.iter().any(|partition| !partition.remote().log.segments.is_empty())
    }

    pub(super) fn renew_sign(&mut self, now: Now, out: &mut Outputs) {
        if now.monotonic < self.tiering.signs.due_at
            || !self.place().is_first()
            || self.cluster().level() < REMOTE_CHECK_LEVEL
            || self.tiering.count_open(|purpose| matches!(purpose, Purpose::Sign | Purpose::Unsign)) > 0
        {
            return;
        }
        let period_ms = self.setting_ms("remote.log.manager.task.interval.ms").clamp(PERIOD_MS_MIN, PERIOD_MS_MAX);
        self.tiering.signs.due_at = now.monotonic.plus_ms(period_ms);
        let folder = format!("{}/{}", signs_folder(self.cluster().birth()), self.config.broker);
        if self.has_remote_segments() || self.control.hub.has_remote_segments() {
            self.tiering.signs.is_written = true;
            let sign = Sign { period_ms, time_ms: now.wall.0 }.encode();
            self.tiering.issue(now, Purpose::Sign, format!("{folder}/sign"), StoreAction::Put(vec![sign]), out);
        } else if self.tiering.signs.is_written {
            self.tiering.issue(now, Purpose::Unsign, folder, StoreAction::Delete, out);
        }
    }

    pub(super) fn sign_deleted(&mut self, result: &StoreResult) {
        self.tiering.signs.is_written &= *result != StoreResult::Done;
    }
}
