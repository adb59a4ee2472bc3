//! [`RaftNode`]: holds the Raft library's state of one replica, and *packs* it while the replica sleeps.
//!
//! The library needs about 2 KiB per replica, mostly for empty queues and hash tables. A packed node keeps only the log, the term,
//! the vote, the leader, the timers and the position of each member. This file does not decide when a replica sleeps.
//!
//! Invariant: packing changes nothing that a caller can see. The methods that read give the same answers in both forms.
//! [`RaftNode::raw`] unpacks the node, which then sends the same messages at the same ticks as if it had never been packed.
//!
//! Source: `core/decisions/2026-12-28-a-sleeping-replica-packs-its-raft-state.md`; raft-rs 0.7.0 `raft.rs` and `raw_node.rs`.

use super::ReplicasConfig;
use super::storage::Store;
use crate::ids::{Index, LogId, Term};
use crate::log::ReplicaLog;
use crate::mutant::Mutant;
use raft::eraftpb::{ConfState, Entry};
use raft::{Progress, RawNode, StateRole};
use std::sync::Arc;

/// The library's settings, which all replicas of a broker share.
pub(crate) struct NodeSettings {
    config: raft::Config,
    logger: slog::Logger,
}

/// The library's state of one replica, with its log.
pub(super) struct RaftNode {
    settings: Arc<NodeSettings>,
    /// Exactly one of the two forms is present.
    raw: Option<Box<RawNode<Store>>>,
    packed: Option<Box<Packed>>,
}

/// A leader or follower whose entries are all durable, committed and applied.
struct Packed {
    log: ReplicaLog,
    term: u64,
    vote: u64,
    leader: u64,
    role: StateRole,
    election_elapsed: usize,
    election_timeout: usize,
    heartbeat_elapsed: usize,
    members: Box<[Peer]>,
}

struct Peer {
    id: u64,
    is_voter: bool,
    progress: Progress,
}

impl core::fmt::Debug for NodeSettings {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("NodeSettings").finish_non_exhaustive()
    }
}

impl NodeSettings {
    pub(super) fn new(config: &ReplicasConfig) -> Arc<NodeSettings> {
        let config = raft::Config {
            id: config.broker.peer(),
            election_tick: config.raft.election_ticks,
            heartbeat_tick: config.raft.heartbeat_ticks,
            max_size_per_msg: config.raft.message_bytes_max as u64,
            max_inflight_msgs: config.raft.inflight_max,
            check_quorum: config.raft.check_quorum,
            pre_vote: config.raft.pre_vote,
            // Raft 0.7 may join entries that do not follow each other, and joined appends would have no bound.
            batch_append: config.mutant.is(Mutant::AppendsJoined),
            max_committed_size_per_ready: 256 * 1024,
            ..raft::Config::default()
        };
        Arc::new(NodeSettings { config, logger: slog::Logger::root(slog::Discard, slog::o!()) })
    }

    fn follower(&self, store: Store) -> Box<RawNode<Store>> {
        let config = raft::Config {
            applied: store.first_commit().0,
            // Partitions' followers learn the commit index with the next append or heartbeat. The controller's followers need it
            // at once.
            skip_bcast_commit: store.log.id() != LogId::CONTROLLER,
            ..self.config.clone()
        };
        Box::new(RawNode::new(&config, store, &self.logger).expect("the settings were checked when they came in"))
    }
}

impl RaftNode {
    /// A follower without a leader.
    pub(super) fn new(settings: &Arc<NodeSettings>, store: Store) -> RaftNode {
        RaftNode { raw: Some(settings.follower(store)), packed: None, settings: settings.clone() }
    }

    /// The library's state, for a change. Unpacks it if necessary.
    #[inline]
    pub(super) fn raw(&mut self) -> &mut RawNode<Store> {
        self.raw.get_or_insert_with(|| unpack(&mut self.packed, &self.settings))
    }

    /// The library's state, unless it is packed. A packed node has no pending entries, messages or reads.
    pub(super) fn unpacked(&self) -> Option<&RawNode<Store>> {
        self.raw.as_deref()
    }

    /// Frees the library's state. Does nothing if the library has unfinished work.
    ///
    /// The caller must have reported each `Ready` as durable, because their numbers begin again.
    pub(super) fn pack(&mut self) {
        let Some(raw) = self.raw.take_if(|raw| is_at_rest(raw)) else { return };
        let raft = raw.raft;
        let ConfState { voters, learners, .. } = raft.store().conf_state();
        let peer =
            |id: &u64| Peer { id: *id, is_voter: voters.contains(id), progress: raft.prs().get(*id).expect(TRACKED).clone() };
        self.packed = Some(Box::new(Packed {
            term: raft.term,
            vote: raft.vote,
            leader: raft.leader_id,
            role: raft.state,
            election_elapsed: raft.election_elapsed,
            election_timeout: raft.randomized_election_timeout(),
            heartbeat_elapsed: raft.heartbeat_elapsed(),
            members: voters.iter().chain(&learners).map(peer).collect(),
            log: raft.r.raft_log.store.log,
        }));
    }

    #[inline]
    fn read<'a, T>(&'a self, raw: impl FnOnce(&'a raft::Raft<Store>) -> T, packed: impl FnOnce(&'a Packed) -> T) -> T {
        match &self.raw {
            Some(node) => raw(&node.raft),
            None => packed(self.packed.as_ref().expect(ONE_FORM)),
        }
    }

    pub(super) fn log(&self) -> &ReplicaLog {
        self.read(|raft| &raft.store().log, |packed| &packed.log)
    }

    /// Does not unpack the node. So the caller may append or truncate only what a `Ready` demands.
    pub(super) fn log_mut(&mut self) -> &mut ReplicaLog {
        match &mut self.raw {
            Some(raw) => &mut raw.raft.mut_store().log,
            None => &mut self.packed.as_mut().expect(ONE_FORM).log,
        }
    }

    pub(super) fn term(&self) -> u64 {
        self.read(|raft| raft.term, |packed| packed.term)
    }

    pub(super) fn vote(&self) -> u64 {
        self.read(|raft| raft.vote, |packed| packed.vote)
    }

    pub(super) fn leader(&self) -> u64 {
        self.read(|raft| raft.leader_id, |packed| packed.leader)
    }

    pub(super) fn role(&self) -> StateRole {
        self.read(|raft| raft.state, |packed| packed.role)
    }

    /// Whether the leader is handing the leadership to another replica.
    pub(super) fn is_transferring(&self) -> bool {
        self.read(|raft| raft.lead_transferee.is_some(), |_| false)
    }

    /// The entries that the library has, and the log does not have yet.
    pub(super) fn unstable(&self) -> &[Entry] {
        self.read(|raft| raft.raft_log.unstable_entries(), |_| &[])
    }

    /// The last entry, including those that the log does not have yet.
    pub(super) fn last_index(&self) -> u64 {
        self.read(|raft| raft.raft_log.last_index(), Packed::last_index)
    }

    pub(super) fn last_term(&self) -> u64 {
        self.read(|raft| raft.raft_log.last_term(), |packed| packed.log.last_term().0)
    }

    pub(super) fn committed(&self) -> u64 {
        self.read(|raft| raft.raft_log.committed, Packed::last_index)
    }

    pub(super) fn persisted(&self) -> u64 {
        self.read(|raft| raft.raft_log.persisted, Packed::last_index)
    }

    pub(super) fn applied(&self) -> u64 {
        self.read(|raft| raft.raft_log.applied, Packed::last_index)
    }

    /// Returns how far a member has replicated the log, as far as the leader knows.
    pub(super) fn progress(&self, id: u64) -> Option<&Progress> {
        self.read(|raft| raft.prs().get(id), |packed| packed.members.iter().find(|peer| peer.id == id).map(|peer| &peer.progress))
    }
}

const ONE_FORM: &str = "a node is either packed or unpacked";
const TRACKED: &str = "the library tracks each member";

impl Packed {
    fn last_index(&self) -> u64 {
        self.log.last_index().0
    }
}

/// Whether [`Packed`] can hold the whole state.
fn is_at_rest(raw: &RawNode<Store>) -> bool {
    let (raft, log) = (&raw.raft, &raw.raft.raft_log);
    matches!(raft.state, StateRole::Leader | StateRole::Follower)
        && !raw.has_ready()
        && [log.committed, log.persisted, log.applied] == [raft.store().log.last_index().0; 3]
        && raft.lead_transferee.is_none()
        && raft.store().catchup.borrow().is_empty()
}

#[cold]
#[inline(never)]
fn unpack(packed: &mut Option<Box<Packed>>, settings: &NodeSettings) -> Box<RawNode<Store>> {
    let packed = *packed.take().expect(ONE_FORM);
    let (voters, learners): (Vec<_>, Vec<_>) = packed.members.iter().partition(|peer| peer.is_voter);
    let members = ConfState::from((voters.iter().map(|peer| peer.id), learners.iter().map(|peer| peer.id)));
    let commit = Index(packed.last_index());
    let mut raw = settings.follower(Store::new(packed.log, Term(packed.term), packed.vote, commit, members));
    let raft = &mut raw.raft;
    (raft.state, raft.leader_id) = (packed.role, packed.leader);
    for peer in packed.members {
        *raft.mut_prs().get_mut(peer.id).expect(TRACKED) = peer.progress;
    }
    // Only ticks can set the heartbeat timer. They are too few for a heartbeat or an election timeout.
    for _ in 0..packed.heartbeat_elapsed {
        raft.tick();
    }
    raft.election_elapsed = packed.election_elapsed;
    raft.set_randomized_election_timeout(packed.election_timeout);
    // The library takes the role and the leader for news, and reports them once.
    let ready = raw.ready();
    let number = ready.number();
    raw.advance_append_async(ready);
    raw.on_persist_ready(number);
    raw
}

#[cfg(test)]
#[path = "node_tests.rs"]
mod tests;
