//! [`Sleepers`]: puts the replicas of idle partitions to sleep, so that they cost no CPU time, and wakes them.
//!
//! An idle partition *sleeps*: its leader and followers stop exchanging Raft heartbeats. Instead, each broker sends each other
//! broker one message (a *pulse*) per heartbeat interval, to show that it is alive. A leader sleeps only if the brokers of all
//! its followers send pulses; older Ottla releases send none. `raft/group/sleep.rs` says when a replica may sleep.
//!
//! A replica that wakes tells the other replicas, unless its leader has woken it. It wakes when:
//! - it has any work, such as a record or a Raft message with news, or is removed;
//! - the connection to the broker of its leader or of a follower breaks, or that broker's pulses stop;
//! - it has slept for some minutes. So a lost message never leaves a partition without a leader for ever.
//!
//! Brokers exchange four messages to let idle partitions sleep. The first byte gives the kind, and all numbers are little-endian:
//! - 0: the sending broker is alive (a pulse). A further byte says whether it is strained (`raft/pace.rs`); earlier releases lack it.
//! - 1: a leader goes to sleep. The log's id, the leader's term and the index of its last entry follow (u64 each).
//! - 2: wake one replica. The log's id follows (u64).
//! - 3: wake all replicas whose leader or follower is on the sending broker.
//!
//! Invariant: each replica is either in the set `awake` and gets timer ticks, or sleeps and has one wake-up time in `alarms`.
//!
//! Source: `core/decisions/2026-12-26-idle-partitions-sleep.md`.

use super::outbox::Outbox;
use super::{MessageKind, RaftGroup, ReplicasConfig};
use crate::ids::{BrokerId, Index, LogId, Term};
use crate::log::MetaLog;
use crate::random::keyed_below;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Instant;
use bytes::{Buf, BufMut, Bytes, BytesMut};

/// The broker's periodic checks still see a replica for so long after it has gone to sleep. It may have changed just before.
const WATCHED_MS: u64 = 1_000;

/// A message between brokers about sleep.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SleepMessage {
    /// With whether the sender is strained.
    Pulse(Option<bool>),
    Sleep(LogId, Term, Index),
    Wake(LogId),
    /// The sender has connected, so its last messages may be lost.
    WakeAll,
}

impl SleepMessage {
    pub(super) fn encode(self) -> Bytes {
        let (kind, numbers): (u8, &[u64]) = match self {
            SleepMessage::Pulse(None) => return Bytes::from_static(&[0]),
            SleepMessage::Pulse(Some(false)) => return Bytes::from_static(&[0, 0]),
            SleepMessage::Pulse(Some(true)) => return Bytes::from_static(&[0, 1]),
            SleepMessage::Sleep(log_id, term, last) => (1, &[log_id.0, term.0, last.0]),
            SleepMessage::Wake(log_id) => (2, &[log_id.0]),
            SleepMessage::WakeAll => (3, &[]),
        };
        let mut out = BytesMut::with_capacity(1 + 8 * numbers.len());
        out.put_u8(kind);
        numbers.iter().for_each(|number| out.put_u64_le(*number));
        out.freeze()
    }

    pub(super) fn decode(mut body: Bytes) -> Option<SleepMessage> {
        let kind = body.try_get_u8().ok()?;
        let is_strained = body.first().map(|byte| *byte == 1);
        let mut number = || body.try_get_u64_le().ok();
        match kind {
            0 => Some(SleepMessage::Pulse(is_strained)),
            1 => Some(SleepMessage::Sleep(LogId(number()?), Term(number()?), Index(number()?))),
            2 => Some(SleepMessage::Wake(LogId(number()?))),
            3 => Some(SleepMessage::WakeAll),
            _ => None,
        }
    }

    pub(super) fn send(self, to: impl IntoIterator<Item = BrokerId>, outbox: &mut Outbox) {
        to.into_iter().for_each(|broker| outbox.other(broker, MessageKind::Sleep.number(), self.encode()));
    }
}

/// Which replicas of a broker are awake, and which other brokers live.
#[derive(Debug, Default)]
pub(super) struct Sleepers {
    /// The replicas that get ticks.
    pub awake: SortedSet<LogId>,
    /// The other replicas, by the tick at which they wake by themselves.
    alarms: SortedSet<(u64, LogId)>,
    /// The connected brokers, each with the tick of its last pulse on this connection.
    pulses: SortedMap<BrokerId, Option<u64>>,
    ticks: u64,
    /// The replicas that have gone to sleep in the last [`WATCHED_MS`], each with that tick.
    pub newcomers: SortedMap<LogId, u64>,
    /// The replicas that may sleep after their visit. A follower has its leader's word: that broker, its term and its last entry.
    pub drowsy: SortedMap<LogId, Option<(BrokerId, Term, Index)>>,
    /// The sleeping followers that their leaders have told to wake. They tell nobody: on a slow broker, that echo would end the
    /// leader's next sleep, again and again.
    pub called: SortedSet<LogId>,
    /// How often a replica has gone to sleep.
    pub sleeps: u64,
    /// Only shard 0 sends pulses, and only while all shards run.
    pub is_mute: bool,
}

impl Sleepers {
    pub(super) fn peer_up(&mut self, peer: BrokerId, outbox: &mut Outbox) {
        self.pulses.insert(peer, None);
        // Only the sender learns that a connection has lost messages.
        SleepMessage::WakeAll.send((self.sleeps > 0).then_some(peer), outbox);
    }

    pub(super) fn peer_down(&mut self, peer: BrokerId) {
        self.pulses.remove(&peer);
    }

    pub(super) fn pulse(&mut self, from: BrokerId) {
        self.pulses.entry(from).and_modify(|at| *at = Some(self.ticks));
    }

    fn silence(&self, peer: BrokerId) -> Option<u64> {
        self.pulses.get(&peer).copied().flatten().map(|at| self.ticks - at)
    }

    /// Whether pulses arrive from all brokers that a replica depends on.
    pub(super) fn hears(&self, config: &ReplicasConfig, group: &RaftGroup) -> bool {
        group.partners().all(|peer| self.silence(peer).is_some_and(|ticks| ticks < silence_max(config)))
    }

    pub(super) fn send_pulses(&self, config: &ReplicasConfig, is_strained: bool, outbox: &mut Outbox) {
        if config.raft.idle_ticks != u64::MAX && !self.is_mute {
            SleepMessage::Pulse(Some(is_strained)).send(self.pulses.keys().copied(), outbox);
        }
    }

    /// Sends the pulses. Returns the brokers that have just fallen silent.
    pub(super) fn tick(&mut self, config: &ReplicasConfig, is_strained: bool, outbox: &mut Outbox) -> Vec<BrokerId> {
        self.ticks += 1;
        self.newcomers.retain(|_, at| (self.ticks - *at) * config.raft.tick_ms <= WATCHED_MS);
        if self.ticks.is_multiple_of(config.raft.heartbeat_ticks as u64) {
            self.send_pulses(config, is_strained, outbox);
        }
        self.pulses.keys().copied().filter(|peer| self.silence(*peer) == Some(silence_max(config))).collect()
    }

    /// The replicas that have slept long enough.
    pub(super) fn rested(&self) -> Vec<LogId> {
        self.alarms.iter().take_while(|(at, _)| *at <= self.ticks).map(|(_, log_id)| *log_id).collect()
    }

    /// Puts a replica to sleep. A leader tells its followers.
    pub(super) fn sleep(&mut self, config: &ReplicasConfig, group: &mut RaftGroup, meta: &mut MetaLog, outbox: &mut Outbox) {
        // Logs that go to sleep together wake at different times. The replicas of one log wake together.
        let ticks = config.raft.sleep_ticks + keyed_below(group.id().0, &[], config.raft.sleep_ticks);
        self.awake.remove(&group.id());
        self.alarms.insert((self.ticks + ticks, group.id()));
        self.sleeps += 1;
        group.fall_asleep(config, self.ticks + ticks, meta);
        self.newcomers.insert(group.id(), self.ticks);
        if group.is_leader() {
            SleepMessage::Sleep(group.id(), group.term(), group.last_proposed()).send(group.partners(), outbox);
        }
    }

    /// Wakes a sleeping replica. It tells the others as [`Sleepers::remove`] does.
    pub(super) fn wake(&mut self, config: &ReplicasConfig, now: Instant, group: &mut RaftGroup, outbox: &mut Outbox) {
        self.remove(config, group, outbox);
        self.awake.insert(group.id());
        let silence = group.partners().map(|partner| self.silence(partner).unwrap_or(0)).min();
        group.wake(config, now, silence.unwrap_or(0));
    }

    /// Forgets a replica. If it sleeps, wakes the other replicas of its log, unless its leader has done so.
    pub(super) fn remove(&mut self, config: &ReplicasConfig, group: &RaftGroup, outbox: &mut Outbox) {
        self.awake.remove(&group.id());
        if let Some(until) = group.sleeps_until() {
            self.alarms.remove(&(until, group.id()));
            self.newcomers.remove(&group.id());
            if !self.called.remove(&group.id()) {
                SleepMessage::Wake(group.id()).send(group.members().brokers().filter(|broker| *broker != config.broker), outbox);
            }
        }
    }
}

/// Ticks without a pulse after which replicas wake: just before a follower would miss its leader.
fn silence_max(config: &ReplicasConfig) -> u64 {
    (config.raft.election_ticks - 1).max(config.raft.heartbeat_ticks + 1) as u64
}
