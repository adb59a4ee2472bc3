//! Ends a broker after the last pass of its main loop: writes the last replies, disconnects the clients, and waits for the last fsyncs.
//!
//! Invariant: a graceful stop succeeds only when the records with acks=1 are durable too, as in Kafka.

use super::{Ended, Machine, Node};
use crate::event::Event;
use crate::host::{Disk, Host};
use crate::limits::STOP_SYNC_MS_MAX;
use ottla_core::error::Fatal;

/// Milliseconds for writing the last replies.
const GOODBYE_MS_MAX: u64 = 500;
/// Milliseconds between two looks at the disk.
const LOOK_MS: u64 = 2;
/// The broker logs a wait for the disk after so many milliseconds.
const QUIET_MS: u64 = 500;

impl<H: Host, M: Machine> Node<H, M> {
    pub(super) async fn finish(&mut self, ended: Ended) -> Ended {
        let is_all_written = self.clients.close_all_within(&self.host, GOODBYE_MS_MAX).await;
        self.chronicle.said_goodbye(is_all_written);
        if ended != Ended::Stopped {
            return ended;
        }
        let (since, mut is_logged) = (self.host.now().monotonic, false);
        loop {
            let now = self.host.now();
            let waited_ms = now.monotonic.since_us(since) / 1000;
            self.disk.attend();
            if let Some(ended) = outcome(self.disk.is_synced(), waited_ms) {
                if let Ended::Halted(fatal) = &ended {
                    self.chronicle.tell_at(now, Event::Halted { detail: fatal.to_string() });
                    self.chronicle.take().for_each(&mut self.timeline);
                }
                return ended;
            }
            if waited_ms >= QUIET_MS && !core::mem::replace(&mut is_logged, true) {
                self.chronicle.tell_at(now, Event::StopSyncing { seconds: STOP_SYNC_MS_MAX / 1000 });
            }
            self.host.sleep_until(now.monotonic.plus_ms(LOOK_MS)).await;
        }
    }
}

/// How a graceful stop ends. `None` while it waits for the disk.
fn outcome(is_synced: Result<bool, String>, waited_ms: u64) -> Option<Ended> {
    let reason = match is_synced {
        Ok(true) => return Some(Ended::Stopped),
        Ok(false) if waited_ms < STOP_SYNC_MS_MAX => return None,
        Ok(false) => format!("the last fsyncs took more than {} s", STOP_SYNC_MS_MAX / 1000),
        Err(reason) => reason,
    };
    Some(Ended::Halted(Fatal::Disk(format!("{reason}, so the newest records with acks=0 or acks=1 may be lost"))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stop_ends_with_an_error_if_the_last_fsyncs_fail_or_take_too_long() {
        assert_eq!(outcome(Ok(false), STOP_SYNC_MS_MAX - 1), None);
        assert_eq!(outcome(Ok(true), STOP_SYNC_MS_MAX), Some(Ended::Stopped));
        assert!(matches!(outcome(Ok(false), STOP_SYNC_MS_MAX), Some(Ended::Halted(_))));
        assert!(matches!(outcome(Err("no disk".to_owned()), 0), Some(Ended::Halted(_))));
    }
}
