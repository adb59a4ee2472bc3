//! Replicates all logs of one broker. This *engine* owns one Raft state machine per replica, the local file with their Raft state
//! (the *meta log*), their disk operations, and their messages to other brokers.
//!
//! The replication engine works in passes (*rounds*). An input only marks its Raft group as having work. [`Replicas::end_round`]
//! then visits each such group once. It writes the Raft state of all groups with one append, and sends all messages for another
//! broker together. The engine knows neither topics nor clients.

mod cleaning;
mod completing;
mod connections;
mod healing;
mod making;
mod marking;
mod members;
mod offline;
mod recalling;
mod removing;
mod room;
mod sharding;
mod sleeping;
mod throttling;
mod ticking;

pub use making::NewReplica;
pub(crate) use offline::Offline;
pub use offline::Renewal;
pub use recalling::Recalling;
pub use sharding::{DiskUse, Removals};

use self::removing::Removing;
use super::cleaner::Cleaner;
use super::copy_message::CopyMessage;
use super::disk_queue::{DiskQueue, Owner};
use super::frame::{self, PeerMessage};
use super::group::{Round, Start};
use super::intake::Intake;
use super::node::NodeSettings;
use super::outbox::Outbox;
use super::pace::Pace;
use super::recalls::Recalls;
use super::sleepers::Sleepers;
use super::tail_budget::TailBudget;
use super::throttle::{Held, Throttle};
use super::{LogEvent, LogView, Proposal, ProposeError, Proposed, RaftGroup, ReplicasConfig};
use crate::disk::{DiskAction, FileName, ReadBytes};
use crate::error::Fatal;
use crate::ids::{BrokerId, ClusterBirth, Index, LogId, Term};
use crate::log::{MetaLog, MetaRecord, MetaState, ProducerTable, Promises};
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::raft::MessageKind;
use crate::random::keyed;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now};
use crate::tracked::Tracked;
use bytes::Bytes;
use ottla_base::log_map::LogMap;
use ottla_base::shard_place::ShardPlace;
use std::collections::VecDeque;
use std::sync::Arc;

/// Salt for the random number that identifies this start of the broker.
const LIFE: u64 = 0x7265_6361_6c6c_6564;
/// The engine writes lazy records of the meta log after this time at the latest.
const LAZY_MS_MAX: u64 = 1000;

/// A message of another module that arrived in a frame from another broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControlMessage {
    /// The module that it is for: a number of [`MessageKind`], or one of a later version.
    pub kind: u8,
    /// The content. Untrusted.
    pub body: Bytes,
}

/// A completed read for a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadDone {
    /// The token that the caller gave to [`Replicas::read`].
    pub token: u64,
    /// The requested bytes. Empty if the replica has gone offline.
    pub data: ReadBytes,
}

/// Counters of dropped messages, for metrics.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Dropped {
    /// Damaged frames from other brokers.
    pub frames: u64,
    /// Messages for groups that have no replica on this broker.
    pub unknown_log: u64,
    /// Messages that the group refused.
    pub refused: u64,
}

/// Names one state of one group. A group with the same revision has not changed, so a checker can skip it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GroupRevision {
    log_id: LogId,
    /// Tells a group from an earlier one with the same id.
    added: u64,
    borrows: u64,
}

/// All groups of this broker.
#[derive(Debug)]
pub struct Replicas {
    config: ReplicasConfig,
    shard: ShardPlace,
    node_settings: Arc<NodeSettings>,
    /// Boxed, because a map moves its values, and keeps up to half of its places empty.
    groups: LogMap<Tracked<Box<RaftGroup>>>,
    /// How many groups the engine has added.
    added: u64,
    sleepers: Sleepers,
    pace: Pace,
    offline: SortedMap<LogId, Offline>,
    removing: SortedMap<LogId, Removing>,
    /// Groups that this broker had removed when it took a snapshot of the cluster's state, with the snapshot's last entry. The
    /// engine forgets them when the meta log has the snapshot.
    covered: Option<(Index, SortedSet<LogId>)>,
    /// The same steps, for the other shards.
    removals: Vec<Removals>,
    /// Folders of groups that the meta log does not know: the broker crashed between the creation and the record. They are empty,
    /// and the controller's log may create the group again.
    unrecorded: SortedSet<LogId>,
    dirty: Vec<LogId>,
    waiting: VecDeque<(u64, LogId)>,
    copies: SortedSet<LogId>,
    /// Groups that need a visit before their next tick, by its time.
    alarms: SortedSet<(Instant, LogId)>,
    cleaner: Cleaner,
    throttle: Throttle,
    /// Logs that may read ahead for a follower that catches up.
    reading_ahead: Vec<LogId>,
    tails: TailBudget,
    meta: MetaLog,
    disk: DiskQueue,
    outbox: Outbox,
    intake: Intake,
    next_tick: Instant,
    phase: u64,
    next_lazy: Instant,
    dropped: Dropped,
    recalls: Recalls,
    recalling: Recalling,
    healing: healing::Healing,
    /// The first term of replicas without other voters whose log was lost. `None` until the controller has sent it.
    lost_term: Option<Term>,
    /// Whether the replicas of partitions ignore the members that other replicas send.
    awaits_metadata: bool,
}

impl Replicas {
    pub(crate) fn new(now: Now, config: ReplicasConfig, meta: MetaLog) -> Replicas {
        let key = [LIFE, now.monotonic.0, now.wall.0.unsigned_abs(), u64::from(config.broker.0.unsigned_abs())];
        Replicas {
            recalls: Recalls::new(keyed(config.seed, &key), now.monotonic),
            recalling: Recalling::default(),
            throttle: Throttle::default(),
            reading_ahead: Vec::new(),
            tails: TailBudget::new(config.raft.tail_bytes_max),
            healing: healing::Healing::default(),
            lost_term: None,
            awaits_metadata: false,
            pace: Pace::new(now.monotonic, &config.raft),
            node_settings: NodeSettings::new(&config),
            config,
            shard: ShardPlace::default(),
            removals: Vec::new(),
            groups: LogMap::default(),
            added: 0,
            offline: SortedMap::new(),
            removing: SortedMap::new(),
            covered: None,
            unrecorded: SortedSet::new(),
            dirty: Vec::new(),
            waiting: VecDeque::new(),
            copies: SortedSet::new(),
            alarms: SortedSet::new(),
            sleepers: Sleepers::default(),
            cleaner: Cleaner::default(),
            meta,
            disk: DiskQueue::new(),
            outbox: Outbox::default(),
            intake: Intake::default(),
            next_tick: now.monotonic,
            phase: 0,
            next_lazy: now.monotonic.plus_ms(LAZY_MS_MAX),
            dropped: Dropped::default(),
        }
    }

    /// Adds a group. It takes part after its disk operations and its round of the meta log are complete.
    pub(crate) fn add(&mut self, id: LogId, start: Start) {
        self.waiting.push_back((start.round, id));
        let group = RaftGroup::new(id, &self.config, &self.node_settings, self.folder(), start);
        self.begin_recall(&group);
        let before = self.groups.insert(id, Tracked::new(Box::new(group)));
        self.added += 1;
        self.sleepers.awake.insert(id);
        assert!(before.is_none(), "a group is added once: {id}");
        self.touch(id);
    }

    /// The Raft state of all logs, as the meta log has it.
    pub(super) fn meta_state(&self) -> &MetaState {
        self.meta.state()
    }

    /// The birth number of the cluster that the data folder belongs to. 0 for an empty folder.
    #[must_use]
    pub fn cluster_birth(&self) -> ClusterBirth {
        self.meta.state().cluster
    }

    /// Compares the birth number in the controller's log with that of the data folder. An empty folder takes it over.
    ///
    /// # Errors
    /// The data folder belongs to another cluster.
    pub fn join_cluster(&mut self, birth: ClusterBirth) -> Result<(), Fatal> {
        let known = self.cluster_birth();
        if known == ClusterBirth(0) {
            self.meta.record(&MetaRecord::Cluster { birth });
        } else if known != birth {
            return Err(Fatal::Unusable(format!(
                "the data folder belongs to the cluster with birth number {}, the controller's log to that with {}; start this broker on an empty \
                 data folder if its disk is that of an earlier cluster",
                known.0, birth.0
            )));
        }
        Ok(())
    }

    /// The group with this id, if this broker has a replica.
    #[must_use]
    pub fn group(&self, log_id: LogId) -> Option<&RaftGroup> {
        self.groups.get(&log_id).map(|group| &***group)
    }

    /// All groups, ascending by id.
    pub fn groups(&self) -> impl Iterator<Item = &RaftGroup> {
        self.groups.values().map(|group| &***group)
    }

    /// All groups with their revisions, ascending by id, for checkers.
    pub fn revised_groups(&self) -> impl Iterator<Item = (GroupRevision, &RaftGroup)> {
        let added = self.added;
        self.groups.iter().map(move |(id, group)| (GroupRevision { log_id: *id, added, borrows: group.revision() }, &***group))
    }

    /// How many groups this broker copies from their leaders at the moment (snapshots).
    #[must_use]
    pub fn copies_under_way(&self) -> usize {
        self.copies.len()
    }

    /// Messages that this broker dropped since it started.
    #[must_use]
    pub fn dropped(&self) -> Dropped {
        self.dropped
    }

    /// Sets a group's `segment.bytes`.
    pub fn set_segment_bytes(&mut self, log_id: LogId, bytes_max: u64) {
        if let Some(group) = self.groups.get_mut(&log_id) {
            group.set_segment_bytes(bytes_max.min(self.config.raft.segment_bytes_cap));
        }
    }

    /// Sets a group's `segment.ms`. Compares the timestamps of batches, not the clock.
    pub fn set_segment_ms(&mut self, log_id: LogId, ms_max: i64) {
        if let Some(group) = self.groups.get_mut(&log_id) {
            group.set_segment_ms(ms_max);
        }
    }

    /// Appends all proposals as one raft proposal, in order, or none of them. Returns the place of the first one.
    pub fn propose(&mut self, log_id: LogId, proposals: Vec<Proposal>) -> Result<Proposed, ProposeError> {
        let replica = self.groups.get_mut(&log_id).ok_or(ProposeError::NotLeader)?;
        let first = replica.propose(&self.config, proposals)?;
        if !core::mem::replace(&mut replica.is_dirty, true) {
            self.dirty.push(log_id);
        }
        Ok(first)
    }

    /// Answers [`LogEvent::ProducersWanted`] with the producer state as of the last reported commit. `None` if no producer with
    /// an id wrote to the partition.
    pub fn producers_known(&mut self, log_id: LogId, producers: Option<&ProducerTable>) {
        if let Some(replica) = self.groups.get_mut(&log_id) {
            replica.producers_known(&self.config, producers);
            self.touch(log_id);
        }
    }

    /// Answers [`LogEvent::ProducersWanted`] for the controller's group with the cluster's state as of the last reported commit.
    pub fn state_known(&mut self, state: Bytes) {
        if let Some(replica) = self.groups.get_mut(&LogId::CONTROLLER) {
            let removed = self.meta.state().removed.clone();
            self.covered = Some((replica.state_known(state), removed));
            self.removals.extend((!self.shard.is_alone()).then_some(Removals::Covered));
            self.touch(LogId::CONTROLLER);
        }
    }

    /// The index and offset that the group's next proposal would get.
    ///
    /// # Errors
    /// The group would refuse a proposal.
    pub fn next_place(&self, log_id: LogId) -> Result<Proposed, ProposeError> {
        self.group(log_id).and_then(RaftGroup::next_place).ok_or(ProposeError::NotLeader)
    }

    /// Tells a group that has just won an election which replicas were in sync before.
    #[doc(hidden)]
    pub fn inherit_in_sync(&mut self, now: Now, log_id: LogId, in_sync: Option<&[BrokerId]>) {
        if let Some(group) = self.groups.get_mut(&log_id) {
            group.inherit_in_sync(&self.config, now.monotonic, in_sync);
        }
    }

    /// Transfers the leadership of a group that this broker leads to `to`.
    pub fn transfer_leadership(&mut self, log_id: LogId, to: BrokerId) {
        if let Some(replica) = self.groups.get_mut(&log_id) {
            replica.transfer_leadership(&self.config, to);
            self.touch(log_id);
        }
    }

    /// Handles a frame from another broker and returns the messages for other modules. Drops and counts a damaged frame.
    pub fn peer_frame(&mut self, now: Now, from: BrokerId, frame: Bytes) -> Vec<ControlMessage> {
        self.peer_messages(now, from, frame::decode(from, self.config.broker, &frame).ok())
    }

    fn peer_messages(&mut self, now: Now, from: BrokerId, messages: Option<Vec<PeerMessage>>) -> Vec<ControlMessage> {
        let Some(messages) = messages else {
            self.dropped.frames += 1;
            return Vec::new();
        };
        let mut others = Vec::new();
        for message in messages {
            match message {
                PeerMessage::Other(message) if message.kind == MessageKind::Copy.number() => {
                    self.copy_message(now, from, message.body)
                }
                PeerMessage::Other(message) if message.kind == MessageKind::Recall.number() => {
                    self.recall_message(now, from, message.body)
                }
                PeerMessage::Other(message) if message.kind == MessageKind::LogStart.number() => {
                    self.start_message(from, message.body)
                }
                PeerMessage::Other(message) if message.kind == MessageKind::Members.number() => {
                    self.members_message(now, from, message.body)
                }
                PeerMessage::Other(message) if message.kind == MessageKind::Sleep.number() => {
                    self.sleep_message(now, from, message.body)
                }
                PeerMessage::Other(message) if message.kind == MessageKind::Repair.number() => {
                    self.repair_message(now, from, message.body)
                }
                PeerMessage::Other(message) => others.push(message),
                PeerMessage::Raft(id, message) if self.is_throttled(id, from) && Held::is_answer(&message) => {
                    self.throttle.hold(id, from, Held::Answer(Box::new(message)));
                }
                PeerMessage::Raft(id, mut message) => {
                    let Some(group) = self.groups.get_mut(&id) else {
                        self.dropped.unknown_log += 1;
                        continue;
                    };
                    if group.sleeps_through(&self.config, &message) {
                        continue;
                    }
                    group.make_room_for(&self.config, &mut self.disk.room, &mut message);
                    let bytes = message.entries.iter().map(|entry| entry.data.len()).sum();
                    if bytes > 0 && !self.intake.take_in(bytes) {
                        self.dropped.refused += 1;
                        continue;
                    }
                    self.dropped.refused += u64::from(!group.step(&self.config, now.monotonic, from, message));
                    if !core::mem::replace(&mut group.is_dirty, true) {
                        self.dirty.push(id);
                    }
                }
            }
        }
        others
    }

    fn copy_message(&mut self, now: Now, from: BrokerId, body: Bytes) {
        let Some((name, message)) = CopyMessage::decode(body) else {
            self.dropped.frames += 1;
            return;
        };
        if matches!(message, CopyMessage::Ask { .. }) && self.is_throttled(name.log_id, from) {
            return self.throttle.hold(name.log_id, from, Held::Ask(name, message));
        }
        let Some(group) = self.groups.get_mut(&name.log_id) else {
            self.dropped.unknown_log += 1;
            return;
        };
        group.copy_message(&self.config, now.monotonic, from, name, message);
        self.touch(name.log_id);
    }

    /// Sends a message of another module with the next frame. The network may lose it.
    pub fn send(&mut self, to: BrokerId, kind: MessageKind, body: Bytes) {
        self.outbox.other(to, kind.number(), body);
    }

    /// The same for a kind that the released [`MessageKind`] lacks.
    #[doc(hidden)]
    pub fn send_numbered(&mut self, to: BrokerId, kind: u8, body: Bytes) {
        self.outbox.other(to, kind, body);
    }

    /// Reads a file for a client. [`Replicas::disk_done`] returns the bytes with the same `token`.
    ///
    /// Consumers' reads go through this engine because it also deletes files. Retention, a truncation or a snapshot can remove a
    /// segment at any time. `raft/pipeline.rs` keeps the file until all reads that began earlier are complete.
    pub fn read(&mut self, token: u64, file: FileName, position: u64, length: u32, out: &mut Outputs) {
        let log_id = file.log_id();
        let id =
            self.disk.issue(Owner::Client { log_id, token }, DiskAction::Read { file, position, length, is_cold: false }, out);
        if let Some(group) = log_id.and_then(|log_id| self.groups.get_mut(&log_id)) {
            group.read_started(id);
        }
    }

    fn touch(&mut self, id: LogId) {
        if let Some(group) = self.groups.get_mut(&id)
            && !group.is_dirty
        {
            group.is_dirty = true;
            self.dirty.push(id);
        }
    }

    /// Visits each dirty group once, writes the meta log, and hands out disk operations and frames. The caller handles the
    /// events, which may cause proposals, and calls again until there are no events and [`Replicas::has_work`] is false.
    pub fn end_round(&mut self, now: Now, out: &mut Outputs) -> Vec<(LogId, LogEvent)> {
        let mut events = Vec::new();
        if !self.sleepers.drowsy.is_empty() {
            self.settle_drowsy(now);
        }
        let mut dirty = core::mem::take(&mut self.dirty);
        self.pace.effort += dirty.len() as u64;
        if self.config.mutant.is(Mutant::HashOrder) {
            hash_order(&mut dirty);
        }
        let mut made = Vec::new();
        for &id in &dirty {
            let Some(group) = self.groups.get_mut(&id) else { continue };
            group.is_dirty = false;
            if group.is_asleep() {
                self.sleepers.wake(&self.config, now.monotonic, group, &mut self.outbox);
            }
            group.visit(&mut Round {
                now,
                config: &self.config,
                out,
                disk: &mut self.disk,
                meta: &mut self.meta,
                outbox: &mut self.outbox,
                intake: &self.intake,
                waiting: &mut self.waiting,
                copies: &mut self.copies,
                shard: self.shard,
                alarms: self.alarms.len(),
                cleaner: &mut self.cleaner,
                throttle: &mut self.throttle,
                pace: &mut self.pace,
                events: &mut events,
            });
            if let Some(at) = group.alarm(now.monotonic) {
                self.alarms.insert((at, id));
            }
            let unsynced = group.unsynced();
            self.intake.recount(core::mem::replace(&mut group.counted, unsynced), unsynced);
            if group.promises() != Promises::Known && group.is_made() {
                made.push(id);
            }
            if let Some(findings) = group.take_findings() {
                findings.into_iter().for_each(|finding| self.take_finding(id, finding));
            }
        }
        self.intake.end_round();
        self.disk.room.arrived_bytes = 0;
        self.abandon_backlog(out);
        dirty.clear();
        self.dirty = dirty;
        self.forget_removed();
        self.begin_asking(now, &made);
        self.ask_to_recall(now);
        if self.healing.has_work {
            self.heal(now, out);
        }
        self.flush_meta(out);
        self.outbox.flush(out);
        events
    }

    /// Whether a group, the meta log or a message to a peer waits for [`Replicas::end_round`].
    #[must_use]
    pub fn has_work(&self) -> bool {
        !self.dirty.is_empty()
            || !self.sleepers.drowsy.is_empty()
            || self.meta.wants_flush()
            || !self.outbox.is_empty()
            || self.recalls.has_questions()
            || self.healing.has_work
    }

    /// When the caller has to call [`Replicas::tick`].
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        let next = self.alarms.first().map_or(self.next_tick, |(at, _)| self.next_tick.min(*at));
        let next = self.throttle.next_deadline().map_or(next, |at| at.min(next));
        Some(self.cleaner.next_deadline().map_or(next, |at| at.min(next)))
    }

    /// All groups that take part in raft, ascending by id, for the simulator's checks.
    pub fn views(&self) -> impl Iterator<Item = LogView> {
        self.groups().filter_map(RaftGroup::view_if_open)
    }
}

/// Bug 41 of the mutation catalogue: visits groups in the order of a hash map with random keys.
#[cfg(feature = "mutants")]
fn hash_order(groups: &mut [LogId]) {
    use core::hash::BuildHasher;
    let keys = std::hash::RandomState::new();
    groups.sort_by_key(|log_id| keys.hash_one(log_id));
}

#[cfg(not(feature = "mutants"))]
fn hash_order(_groups: &mut [LogId]) {}
