//! A graceful stop: the broker hands its leaderships to other brokers and has the controller fence it. Then the process ends.
//!
//! For records with acks=all, `kill -9` is as safe as a graceful stop. But after a graceful stop, clients need not wait for an
//! election, and no other broker sends them to this one. The server then waits for the last fsyncs.
//!
//! Invariant: a stop takes at most [`STOP_MS_MAX`]. It waits neither for nodes that stop too, nor for a controller that lacks a
//! majority.
//!
//! Source: Kafka's controlled shutdown (KIP-631).

use super::Broker;
use super::farewell::REPEAT_MS;
use crate::ids::{BrokerId, LogId};
use crate::limits::STOP_MS_MAX;
use crate::log::majority;
use crate::mutant::Mutant;
use crate::output::{Output, Outputs};
use crate::raft::RaftGroup;
use crate::time::{Instant, Now};

/// Milliseconds between two attempts to hand over leaderships: the chosen broker may have died or may be stopping, too.
const RETRY_MS: u64 = 1_000;
/// So many milliseconds before the end, the broker asks to be fenced although it still has leaderships.
const FENCE_MS: u64 = 1_500;
/// The same for the last records of the other shards.
const MARK_MS: u64 = 300;

/// The state of a stop.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum Stopping {
    /// The broker is not stopping.
    #[default]
    No,
    /// The broker waits for other nodes.
    Begun(Progress),
    /// [`Output::Stopped`] was given out.
    Done,
}

/// The progress of a stop.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Progress {
    /// When the broker stops in any case.
    end: Instant,
    /// When to try again with other brokers.
    retry: Instant,
    /// Attempts so far.
    attempts: u64,
    /// When to tell the other nodes again.
    repeat: Instant,
    /// Whether the broker has asked to be fenced.
    wants_fence: bool,
    /// In the other shards: whether no log needs the broker any more.
    may_stop: bool,
}

impl Stopping {
    pub(super) fn may_stop(self) -> bool {
        matches!(self, Stopping::Done | Stopping::Begun(Progress { may_stop: true, .. }))
    }

    pub(super) fn deadline(self) -> Option<Instant> {
        match self {
            Stopping::Begun(Progress { end, retry, repeat, .. }) => Some(end.min(retry).min(repeat)),
            Stopping::No | Stopping::Done => None,
        }
    }
}

impl Broker {
    /// Begins the stop: closes connections whose requests wait for the registration, and hands leaderships over.
    pub(super) fn stop(&mut self, now: Now, out: &mut Outputs) {
        if self.stopping == Stopping::No {
            let [end, retry, repeat] = [STOP_MS_MAX, RETRY_MS, REPEAT_MS].map(|ms| now.monotonic.plus_ms(ms));
            self.stopping = Stopping::Begun(Progress { end, retry, attempts: 1, repeat, wants_fence: false, may_stop: false });
            self.refuse_held(out);
            if self.place().is_first() {
                self.say_farewell(now, false);
            }
            self.hand_over(now, 0);
        }
    }

    /// Whether the broker is stopping.
    pub(super) fn is_stopping(&self) -> bool {
        self.stopping != Stopping::No
    }

    /// Takes the stop a step further. Ends it when nothing is left to wait for, or when the time is over.
    pub(super) fn finish_stop(&mut self, now: Now, out: &mut Outputs) {
        let Stopping::Begun(mut progress) = self.stopping else { return };
        let is_needed = self.is_needed(now, progress.attempts) || self.control.hub.is_needed();
        if now.monotonic >= progress.end
            || !is_needed && !self.awaits_fence(now, progress.wants_fence) && self.control.hub.mark_all()
        {
            self.stopping = Stopping::Done;
            self.local.replicas.mark_all(out);
            return out.push(Output::Stopped);
        }
        if now.monotonic.plus_ms(MARK_MS) >= progress.end {
            self.control.hub.mark_all();
        }
        self.hand_over_again(now, &mut progress);
        if now.monotonic >= progress.repeat {
            // Clients see no leader for the partitions of a fenced broker, so the leaderships go first.
            progress.wants_fence |= !is_needed || now.monotonic.plus_ms(FENCE_MS) >= progress.end;
            progress.repeat = now.monotonic.plus_ms(REPEAT_MS);
            self.say_farewell(now, progress.wants_fence);
        }
        self.stopping = Stopping::Begun(progress);
    }

    /// The same in the other shards. They only hand over, and report whether they are done.
    pub(super) fn go_on_stopping(&mut self, now: Now) {
        let Stopping::Begun(mut progress) = self.stopping else { return };
        let may_stop = !self.is_needed(now, progress.attempts);
        self.ties.has_news |= may_stop != progress.may_stop;
        self.hand_over_again(now, &mut progress);
        let progress = Progress { may_stop, repeat: now.monotonic.plus_ms(REPEAT_MS), ..progress };
        self.stopping = if now.monotonic < progress.end { Stopping::Begun(progress) } else { Stopping::Done };
    }

    fn hand_over_again(&mut self, now: Now, progress: &mut Progress) {
        if now.monotonic >= progress.retry {
            self.hand_over(now, progress.attempts);
            (progress.retry, progress.attempts) = (now.monotonic.plus_ms(RETRY_MS), progress.attempts + 1);
        }
    }

    /// How many voters of a log run and do not stop.
    pub(super) fn staying_voters(&self, now: Now, raft: &RaftGroup) -> usize {
        raft.members().voters().filter(|voter| self.stays(now, *voter)).count()
    }

    /// Whether the controller has a majority without the nodes that stop.
    pub(super) fn controller_stays(&self, now: Now) -> bool {
        if !self.place().is_first() {
            return self.ties.surroundings.controller_stays;
        }
        let raft = self.local.replicas.group(LogId::CONTROLLER);
        raft.is_some_and(|raft| self.staying_voters(now, raft) >= majority(raft.members().voters().count()))
    }

    /// Whether a majority of a log's voters still runs.
    fn has_majority(&self, raft: &RaftGroup) -> bool {
        let runs = |voter: &BrokerId| *voter == self.config.broker || self.peers_up.contains(voter);
        raft.members().voters().filter(runs).count() >= majority(raft.members().voters().count())
    }

    /// Whether a log that goes on elsewhere still needs this broker: as its leader, or as a voter. The broker waits for elections
    /// only during its first attempt, because some never end.
    fn is_needed(&self, now: Now, attempts: u64) -> bool {
        let may_shrink = self.config.upkeep.shrinks && self.cluster().level() > 0 && self.controller_stays(now);
        self.local.replicas.groups().any(|raft| match (self.staying_voters(now, raft), raft.leader()) {
            (0, _) => false,
            _ if raft.is_leader() => true,
            (_, None) => attempts == 1 && self.has_majority(raft),
            (staying, Some(leader)) => may_shrink && !self.farewells.is_silent(leader) && self.awaits_shrink(raft, staying),
        })
    }

    /// Whether a partition can go on with the voters that stay, but only if a dead replica loses its vote before this one is gone.
    fn awaits_shrink(&self, raft: &RaftGroup, staying: usize) -> bool {
        let (members, voters) = (raft.members(), raft.members().voters().count());
        members.is_voter(self.config.broker)
            && staying + 1 == majority(voters)
            && (2 * staying < voters || members.pending.is_some())
            && self.local.partitions.get(raft.id()).is_some_and(|partition| partition.replicas_min() <= staying)
    }

    /// Whether a node that stays still shows this broker to clients, and the controller can change that.
    fn awaits_fence(&self, now: Now, has_asked: bool) -> bool {
        let (controller, farewells) = (&self.local.controller, &self.farewells);
        let is_awaited =
            |peer: &BrokerId| self.stays(now, *peer) && !farewells.is_silent(*peer) && !farewells.has_confirmed(*peer);
        self.config.profile.is_broker
            && controller.is_registered()
            && controller.leader().is_none_or(|leader| !farewells.is_silent(leader))
            && self.local.replicas.group(LogId::CONTROLLER).is_some_and(|raft| self.has_majority(raft))
            && self.peers_up.iter().any(is_awaited)
            && !(has_asked && self.config.mutant.is(Mutant::StopsBeforeFenced))
    }

    /// Hands each leadership to an in-sync replica that stays. The choice depends on the log, which spreads the load, and on the
    /// attempt.
    fn hand_over(&mut self, now: Now, attempt: u64) {
        let mut transfers: Vec<(LogId, BrokerId)> = Vec::new();
        for raft in self.local.replicas.groups().filter(|raft| raft.is_leader()) {
            let mut others = raft.in_sync(now, self.settings.replica_lag_time_max_ms);
            others.retain(|broker| self.stays(now, *broker));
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
