//! A graceful stop: the broker hands its leaderships to other brokers, then the process ends.
//!
//! For records with acks=all, `kill -9` is as safe as a graceful stop. A graceful stop hands
//! over the broker's leaderships first, so that clients need not wait for an election. The server then waits for the last fsyncs.

use super::Broker;
use crate::ids::{BrokerId, LogId};
use crate::limits::STOP_MS_MAX;
use crate::output::{Output, Outputs};
use crate::raft::RaftGroup;
use crate::time::{Instant, Now};

/// Milliseconds between two attempts to hand over leaderships: the chosen broker may have died or may be stopping, too.
const RETRY_MS: u64 = 1_000;

/// The progress of a stop.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum Stopping {
    /// The broker is not stopping.
    #[default]
    No,
    /// The broker hands its leaderships over.
    HandingOver {
        /// When the broker stops in any case.
        end: Instant,
        /// When to try again with other brokers.
        retry: Instant,
        /// Attempts so far.
        attempts: u64,
    },
    /// [`Output::Stopped`] was given out.
    Done,
}

impl Stopping {
    pub(super) fn deadline(self) -> Option<Instant> {
        match self {
            Stopping::HandingOver { end, retry, .. } => Some(end.min(retry)),
            Stopping::No | Stopping::Done => None,
        }
    }
}

impl Broker {
    /// Begins the stop: closes connections whose requests wait for the registration, and hands leaderships over.
    pub(super) fn stop(&mut self, now: Now, out: &mut Outputs) {
        if self.stopping == Stopping::No {
            self.refuse_held(out);
            self.hand_over(now, 0);
            let (end, retry) = (now.monotonic.plus_ms(STOP_MS_MAX), now.monotonic.plus_ms(RETRY_MS));
            self.stopping = Stopping::HandingOver { end, retry, attempts: 1 };
        }
    }

    /// Whether the broker is stopping.
    pub(super) fn is_stopping(&self) -> bool {
        self.stopping != Stopping::No
    }

    /// Ends the stop when no other broker could take over a leadership, or when the time is over.
    pub(super) fn finish_stop(&mut self, now: Now, out: &mut Outputs) {
        let Stopping::HandingOver { end, retry, attempts } = self.stopping else { return };
        if now.monotonic >= end || !self.leads_what_another_could() {
            self.stopping = Stopping::Done;
            out.push(Output::Stopped);
        } else if now.monotonic >= retry {
            self.hand_over(now, attempts);
            self.stopping = Stopping::HandingOver { end, retry: now.monotonic.plus_ms(RETRY_MS), attempts: attempts + 1 };
        }
    }

    /// Whether this broker leads a log of which another voter is connected. When a whole cluster stops, the last brokers need not
    /// wait.
    fn leads_what_another_could(&self) -> bool {
        let another = |raft: &RaftGroup| raft.voters().iter().any(|voter| self.peers_up.contains(voter));
        self.local.replicas.groups().any(|raft| raft.is_leader() && another(raft))
    }

    /// Hands each leadership to a connected in-sync replica. The choice depends on the log, which spreads the load, and on the
    /// attempt.
    fn hand_over(&mut self, now: Now, attempt: u64) {
        let mut transfers: Vec<(LogId, BrokerId)> = Vec::new();
        for raft in self.local.replicas.groups().filter(|raft| raft.is_leader()) {
            let mut others = raft.in_sync(now, self.settings.replica_lag_time_max_ms);
            others.retain(|broker| self.peers_up.contains(broker));
            let Ok(count) = u64::try_from(others.len()) else { continue };
            let pick = raft.id().0.wrapping_add(attempt);
            if let Some(place) = pick.checked_rem(count).and_then(|place| usize::try_from(place).ok()) {
                transfers.push((raft.id(), others[place]));
            }
        }
        for (log_id, to) in transfers {
            self.local.replicas.transfer_leadership(log_id, to);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::broker::rig::Rig;
    use crate::input::Input;
    use crate::limits::STOP_MS_MAX;

    #[test]
    fn a_broker_that_nobody_could_replace_stops_at_once() {
        let mut rig = Rig::new();
        rig.topic("orders", 1, &[]);
        assert!(!rig.is_stopped);
        rig.step(Input::Stop);
        assert!(rig.is_stopped);
    }

    /// A voter that is there and wins no election: what it says plays no part, so the broker itself stands for it.
    #[test]
    fn who_never_takes_over_is_waited_for_so_long() {
        let mut rig = Rig::new();
        rig.topic("orders", 1, &[]);
        rig.broker.peers_up.insert(rig.broker.config.broker);
        rig.step(Input::Stop);
        rig.advance(STOP_MS_MAX - 1);
        assert!(!rig.is_stopped);
        rig.advance(1);
        assert!(rig.is_stopped);
    }
}
