//! [`DiskProbe`]: detects a slow or hanging disk by measuring how long an append takes to become durable. It times only one
//! append at a time, because timing all would cost each Produce request an entry in a map. One is enough: a disk that stalls also
//! stalls the timed append.

use super::rows::Rows;
use crate::event::Event;
use ottla_core::disk::{DiskAction, DiskDone, DiskOp, DiskStage};
use ottla_core::ids::DiskId;
use ottla_core::time::Instant;

/// An append that takes more milliseconds is slow.
const SLOW_MS: u64 = 500;
/// A disk is silent if an append is not durable after so many milliseconds.
const SILENT_MS: u64 = 5_000;

/// The append that is timed.
#[derive(Debug, Default)]
pub(super) struct DiskProbe {
    /// The operation, when it was issued, and whether its silence is reported.
    timed: Option<(DiskId, Instant, bool)>,
    /// Open operations.
    queue: u64,
}

impl DiskProbe {
    pub(super) fn issued(&mut self, operation: &DiskOp, now: Instant) {
        self.queue += 1;
        if self.timed.is_none() && matches!(operation.action, DiskAction::Append { .. }) {
            self.timed = Some((operation.id, now, false));
        }
    }

    pub(super) fn done(&mut self, done: &DiskDone, rows: &mut Rows) {
        if matches!(done.stage, DiskStage::Written) {
            return;
        }
        self.queue = self.queue.saturating_sub(1);
        let Some((_, since, _)) = self.timed.take_if(|(id, ..)| *id == done.id) else { return };
        let took_ms = rows.now.monotonic.since_us(since) / 1000;
        if took_ms > SLOW_MS {
            rows.tell(Event::DiskSlow { took_ms, queue: self.queue });
        }
    }

    /// The time so far says nothing about the disk's speed: the volume is full, or the process did not run.
    pub(super) fn excuse(&mut self, now: Instant) {
        self.timed.iter_mut().for_each(|(_, since, _)| *since = now);
    }

    pub(super) fn look(&mut self, rows: &mut Rows) {
        let Some((_, since, is_told)) = &mut self.timed else { return };
        let took_ms = rows.now.monotonic.since_us(*since) / 1000;
        if took_ms >= SILENT_MS && !core::mem::replace(is_told, true) {
            rows.tell(Event::DiskSilent { took_ms, queue: self.queue });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_core::disk::FileName;

    #[test]
    fn a_stalled_append_is_silent_once_and_slow_at_its_end() {
        let (mut probe, mut rows) = (DiskProbe::default(), Rows::new(slog::Logger::root(slog::Discard, slog::o!())));
        let action = DiskAction::Append { file: FileName::Meta(0), position: 0, data: vec![], is_awaited: true, is_cold: false };
        (1..=2).for_each(|id| probe.issued(&DiskOp { id: DiskId(id), action: action.clone() }, Instant(0)));
        for ms in [4_999, 5_000, 6_000] {
            rows.now.monotonic = Instant(0).plus_ms(ms);
            probe.look(&mut rows);
        }
        (1..=2).for_each(|id| probe.done(&DiskDone { id: DiskId(id), stage: DiskStage::Durable }, &mut rows));
        let told: Vec<Event> = rows.ready.into_iter().map(|recorded| recorded.event).collect();
        assert_eq!(told, [Event::DiskSilent { took_ms: 5_000, queue: 2 }, Event::DiskSlow { took_ms: 6_000, queue: 1 }]);
    }
}
