//! Runs Raft for one replica: drives TiKV's `raft` crate as a state machine over a [`ReplicaLog`]. A Raft *group* is the replicas
//! of one log. This file knows nothing of topics, consumers or other Raft groups.
//!
//! A replica may send some Raft messages, such as a vote or an acknowledgement, only after the term, vote or entry is durable.
//! The replica queues these messages until the writes and truncations that they depend on are durable, and then sends them in
//! order. An element of that queue is called a *ticket*. A leader's append messages do not wait: the leader sends them in
//! parallel with its own disk write.
//!
//! This file works around three habits of the Raft library, version 0.7:
//! - Raft draws its election timeout from a thread-local generator, so two simulator runs with the same seed would differ. After
//!   every call into raft, the group sets the timeout to a hash of (seed, group, peer, term, role, retry).
//! - Raft panics if a replica becomes leader while entries are not durable. So a replica starts an election only when all its
//!   writes are durable, also in a leadership transfer (`TimeoutNow`).
//! - On a follower, the library would forward new entries (proposals) to the leader. So a replica proposes only while it leads.
//!
//! Invariants: the commit index that the broker sees (`shown_commit`) and the high watermark never go back. A replica sends its
//! term or its vote to other brokers only after it has stored them durably. Committed entries are never truncated.
//!
//! Source: Raft thesis chapters 3, 9.6 and 10.2; raft-rs 0.7.0 `raw_node.rs`.

mod commit_news;
mod compacting;
mod continuity;
mod copying;
mod drive;
mod early_start;
mod events;
mod lending;
mod membership;
mod mending;
mod next_change;
mod only_voter;
mod probing;
mod promises;
mod racks;
mod ready;
mod report;
mod room;
mod side_files;
mod sleep;
mod start;
mod vacancy;

pub use events::{LogEvent, LogView, Proposal, ProposeError, Proposed, Role};
pub(crate) use mending::Finding;
pub use next_change::{Goal, NextChange};

use self::commit_news::CommitNews;
use self::compacting::Compacting;
use self::copying::Copies;
use self::lending::Lending;
use self::membership::Membership;
use self::side_files::SideFiles;
use self::sleep::Sleep;
use self::start::{StartDue, Starting};
use self::vacancy::Vacancy;
use super::ReplicasConfig;
use super::cleaner::Cleaner;
use super::copy_message::{CopyMessage, SnapshotName};
use super::disk_queue::DiskQueue;
use super::intake::Intake;
use super::lag::Lag;
use super::node::{NodeSettings, RaftNode};
use super::on_demand::OnDemand;
use super::outbox::Outbox;
use super::pipeline::Pipeline;
use super::storage::{Store, conf_state_of};
use super::throttle::Throttle;
use crate::disk::FileName;
use crate::ids::{BrokerId, DiskId, Index, LogId, Offset, Term};
use crate::log::{
    CatchUpPlan, CompactEntry, Members, MetaLog, MetaRecord, ProducerEntry, ProducerTable, Promises, ReplicaLog, StartCommand,
};
use crate::output::Outputs;
use crate::sorted::SortedSet;
use crate::time::{Instant, Now};
use bytes::Bytes;
use raft::StateRole;
use raft::eraftpb::Message;
use std::collections::VecDeque;
use std::sync::Arc;

/// The parts of the engine that a group uses during a visit.
pub(crate) struct Round<'a> {
    pub now: Now,
    pub config: &'a ReplicasConfig,
    pub shard: ottla_base::shard_place::ShardPlace,
    pub out: &'a mut Outputs,
    pub disk: &'a mut DiskQueue,
    pub meta: &'a mut MetaLog,
    pub outbox: &'a mut Outbox,
    pub intake: &'a Intake,
    /// Groups that the engine visits again when a round of the meta log is durable.
    pub waiting: &'a mut VecDeque<(u64, LogId)>,
    /// Groups that this broker is copying from their leaders.
    pub copies: &'a mut SortedSet<LogId>,
    /// How many groups wait for an alarm, mostly to tell their followers of a commit.
    pub alarms: usize,
    pub cleaner: &'a mut Cleaner,
    pub throttle: &'a mut Throttle,
    pub pace: &'a mut super::pace::Pace,
    pub events: &'a mut Vec<(LogId, LogEvent)>,
}

/// The state with which a group begins.
pub(crate) struct Start {
    pub log: ReplicaLog,
    pub term: Term,
    pub vote: Option<BrokerId>,
    pub commit: Index,
    pub members: Members,
    pub starts: VecDeque<(Index, StartCommand)>,
    pub compacts: VecDeque<(Index, CompactEntry)>,
    pub commands: VecDeque<(Index, Bytes)>,
    /// Producer state as of the commit index.
    pub producers: Option<ProducerTable>,
    /// Uncommitted entries with a producer id.
    pub produced: Vec<ProducerEntry>,
    /// Truncations and installs that recovery performs again.
    pub truncations: Vec<u64>,
    /// The last entry that the file with the producer state includes.
    pub producers_file: Option<Index>,
    /// Disk operations, and a round of the meta log, that the group waits for.
    pub operations: usize,
    pub round: u64,
    /// Whether the replica runs for leader at once.
    pub campaign: bool,
    /// Which of its promises the replica knows, and which voters knew nothing either when it was born.
    pub promises: Promises,
    pub born_with: Vec<(BrokerId, u64)>,
}

/// Messages, and a number for raft, that wait for the disk.
#[derive(Debug)]
struct Ticket {
    number: u64,
    writes: u64,
    round: u64,
    truncation: u64,
    messages: Vec<Message>,
}

/// Entries that were proposed in this round and that raft has not handed out yet.
#[derive(Debug, Clone, Copy)]
struct Pending {
    first: Index,
    last: Index,
    term: Term,
    /// Whether a client waits until one of them is durable.
    is_awaited: bool,
}

/// What the group reported last.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Shown {
    term: Term,
    leader: Option<BrokerId>,
    role: Role,
}

/// One raft group of this broker.
pub struct RaftGroup {
    id: LogId,
    me: BrokerId,
    members: Members,
    membership: Membership,
    node: RaftNode,
    pipeline: Pipeline,
    tickets: VecDeque<Ticket>,
    /// Log start entries that are not committed yet.
    starts: VecDeque<(Index, StartCommand)>,
    /// New log starts.
    starting: VecDeque<Starting>,
    compacting: OnDemand<Compacting>,
    /// Archived files that did not become part of the log, to be deleted with the next ones.
    unused: Vec<FileName>,
    /// A log start that the meta log does not have yet.
    start_due: Option<Box<StartDue>>,
    /// The last entry that the recorded file with producer state includes.
    producers_file: Option<Index>,
    /// Whether the group needs the producer state, and whether it has asked for it.
    wants_producers: bool,
    is_asking_producers: bool,
    side_files: OnDemand<SideFiles>,
    copies: OnDemand<Copies>,
    lending: OnDemand<Lending>,
    /// Messages about snapshots that wait for the end of the visit.
    said: Vec<(BrokerId, SnapshotName, CopyMessage)>,
    commands: VecDeque<(Index, Bytes)>,
    /// Offset of the next proposed record.
    next_offset: Offset,
    pending: Option<Pending>,
    /// Term and vote as recorded in the meta log.
    recorded: (u64, u64),
    /// The round of the meta log that has them.
    recorded_in: u64,
    /// Durable index and commit index as recorded in the meta log.
    marked: (Index, Index),
    truncations: u64,
    /// Truncations that recovery performs again. Their records are closed afterwards.
    truncations_found: Box<[u64]>,
    /// Completed truncations, with the round of the meta log that closes them.
    truncations_closing: VecDeque<(u64, u64)>,
    truncations_closed: u64,
    catch_up_reads: Vec<(DiskId, Index, u64, CatchUpPlan)>,
    shown: Shown,
    shown_commit: Index,
    shown_written: Index,
    high_watermark: Offset,
    is_serving: bool,
    is_open: bool,
    /// A lost majority has asked this learner for its log, which may be the longest. Until it hears of a leader.
    is_called: bool,
    /// The number of this replica's rack, if a commit needs two racks.
    rack: Option<u8>,
    /// Which of its promises the replica knows.
    promises: Promises,
    /// Voters that knew nothing either when this replica was born, with the ids of their data folders.
    born_with: Box<[(BrokerId, u64)]>,
    /// The round of the meta log that must be durable before the replica takes part.
    opens_at: u64,
    retry: u64,
    /// The election timeout of the group, with the term, role and retry that it is for.
    imposed: ((u64, StateRole, u64), usize),
    /// Ticks for which the preferred leader keeps running for leader.
    eager: usize,
    vacancy: Option<Box<Vacancy>>,
    mending: Option<Box<mending::Mending>>,
    commit_news: CommitNews,
    sleep: Sleep,
    /// The last term whose leader asked this replica to take over.
    handed_in: Option<Term>,
    ticks: u64,
    lag: Lag,
    /// Bug 2 of the mutation catalogue: a vote that is recorded too late.
    late: Option<Box<MetaRecord>>,
    events: Vec<LogEvent>,
    /// Whether the engine will visit the group in this round.
    pub(crate) is_dirty: bool,
    /// Unsynced bytes of this group as counted by the engine's [`Intake`].
    pub(crate) counted: usize,
}

// Each idle partition has one. The allocator's next size is 1,536 bytes.
// Put state that few replicas need into an `OnDemand`.
const _: () = assert!(size_of::<RaftGroup>() <= 1280);

impl core::fmt::Debug for RaftGroup {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("RaftGroup").field("view", &self.view()).field("is_open", &self.is_open).finish_non_exhaustive()
    }
}

fn role_of(state: StateRole) -> Role {
    match state {
        StateRole::Follower => Role::Follower,
        StateRole::PreCandidate => Role::PreCandidate,
        StateRole::Candidate => Role::Candidate,
        StateRole::Leader => Role::Leader,
    }
}

impl RaftGroup {
    pub(crate) fn new(id: LogId, config: &ReplicasConfig, settings: &Arc<NodeSettings>, folder: u64, start: Start) -> RaftGroup {
        let last = start.log.last_index();
        let (term, vote) = (start.term, start.vote);
        assert!(last == Index::BIRTH || start.log.last_term() <= term, "no entry is newer than the term");
        let commit = start.commit.clamp(Index::BIRTH, last);
        let vote = vote.map_or(0, BrokerId::peer);
        let high_watermark = start.log.offset_end_at(commit);
        let next_offset = start.log.log_end();
        let node = RaftNode::new(settings, Store::new(start.log, term, vote, commit, conf_state_of(&start.members)));
        let mut group = RaftGroup {
            id,
            me: config.broker,
            pipeline: Pipeline::new(id, start.operations, start.round, last),
            tickets: VecDeque::new(),
            starts: start.starts,
            starting: VecDeque::new(),
            compacting: Compacting::new(start.compacts).into(),
            unused: Vec::new(),
            start_due: None,
            producers_file: start.producers_file,
            wants_producers: false,
            is_asking_producers: false,
            side_files: SideFiles::new(start.producers_file).into(),
            copies: OnDemand::default(),
            lending: OnDemand::default(),
            said: Vec::new(),
            commands: start.commands,
            next_offset,
            pending: None,
            recorded: (start.term.0, start.vote.map_or(0, BrokerId::peer)),
            recorded_in: 0,
            marked: (Index::BIRTH, Index::BIRTH),
            truncations: start.truncations.iter().copied().max().unwrap_or(0),
            truncations_found: start.truncations.into(),
            truncations_closing: VecDeque::new(),
            truncations_closed: 0,
            catch_up_reads: Vec::new(),
            shown: Shown { term, leader: None, role: Role::Follower },
            shown_commit: Index::BIRTH,
            shown_written: last,
            high_watermark,
            is_serving: false,
            is_open: false,
            is_called: false,
            rack: None,
            promises: start.promises,
            born_with: start.born_with.into(),
            opens_at: 0,
            retry: 0,
            imposed: ((0, StateRole::Follower, 0), 0),
            eager: if start.campaign { config.raft.election_ticks } else { 0 },
            vacancy: None,
            mending: None,
            commit_news: CommitNews::default(),
            sleep: Sleep::default(),
            handed_in: None,
            ticks: 0,
            lag: Lag::default(),
            late: None,
            events: Vec::new(),
            is_dirty: false,
            counted: 0,
            members: start.members,
            membership: Membership::default(),
            node,
        };
        group.truncations_closed = group.truncations;
        group.events.extend(start.producers.map(|producers| LogEvent::Producers(Box::new(producers))));
        group.events.extend(start.produced.into_iter().map(LogEvent::Replicated));
        group.membership.folder = folder;
        group.list_contacts();
        group.impose_timeout(config);
        group
    }

    // What other modules may ask.

    /// Its id.
    #[must_use]
    pub fn id(&self) -> LogId {
        self.id
    }

    /// Its log.
    #[must_use]
    pub fn log(&self) -> &ReplicaLog {
        self.node.log()
    }

    /// Current term.
    #[must_use]
    pub fn term(&self) -> Term {
        Term(self.node.term())
    }

    /// The leader of the current term, if known.
    #[must_use]
    pub fn leader(&self) -> Option<BrokerId> {
        BrokerId::from_peer(self.node.leader())
    }

    /// Whether this replica leads.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.node.role() == StateRole::Leader
    }

    /// Whether it leads and knows all commits of earlier terms, so that it may serve clients.
    #[must_use]
    pub fn is_serving(&self) -> bool {
        self.is_serving && self.is_leader() && self.shown.term == self.term()
    }

    /// The offset up to which consumers may read. Never goes back while the broker runs.
    #[must_use]
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// All voters, ascending.
    #[must_use]
    pub fn voters(&self) -> Vec<BrokerId> {
        self.members.voters().collect()
    }

    /// Whether there are other replicas.
    #[must_use]
    pub fn has_followers(&self) -> bool {
        self.members.list.len() > 1
    }

    /// Index of the last entry, including those proposed in this round.
    #[must_use]
    pub fn last_proposed(&self) -> Index {
        Index(self.node.last_index())
    }

    /// The last entry that [`LogEvent::Written`] has reported. The page cache may have later ones.
    #[must_use]
    pub fn written(&self) -> Index {
        self.shown_written
    }

    /// Whether the leader of the term before this one asked this replica to take over.
    #[must_use]
    pub fn is_handed_over(&self) -> bool {
        self.handed_in.is_some_and(|term| term.0.checked_add(1) == Some(self.term().0))
    }

    /// Leader only: the in-sync replicas at `now`, ascending. These are this broker and each voter that was caught up within
    /// `lag_ms_max`.
    #[must_use]
    pub fn in_sync(&self, now: Now, lag_ms_max: u64) -> Vec<BrokerId> {
        let mut in_sync = vec![self.me];
        if self.is_leader() {
            in_sync.extend(self.followers_in_sync(now, lag_ms_max));
        }
        in_sync.sort_unstable();
        in_sync
    }

    /// A new voter counts when the change is settled: before that, the log can't go on with it alone.
    fn followers_in_sync(&self, now: Now, lag_ms_max: u64) -> impl Iterator<Item = BrokerId> {
        self.lag.in_sync(now.monotonic, lag_ms_max).filter(|follower| self.members.is_settled_voter(*follower))
    }

    /// Leader only: whether [`RaftGroup::in_sync`] would return `known`. The broker asks this of every group many times a second.
    #[must_use]
    pub fn is_in_sync_as(&self, now: Now, lag_ms_max: u64, known: &[BrokerId]) -> bool {
        let mut count = 1;
        let mut are_known = known.contains(&self.me);
        for follower in self.followers_in_sync(now, lag_ms_max) {
            count += 1;
            are_known &= known.contains(&follower);
        }
        are_known && count == known.len()
    }

    /// Leader only: how many replicas, including this one, have the entry `index` on disk.
    #[must_use]
    pub fn replicas_holding(&self, index: Index) -> usize {
        self.positions().filter(|(_, matched)| *matched >= index).count()
    }

    /// Leader only: the last entry that each replica has on disk, as far as the leader knows.
    pub fn positions(&self) -> impl Iterator<Item = (BrokerId, Index)> {
        self.members.brokers().map(|broker| (broker, self.matched(broker)))
    }

    /// Leader only: when the follower answered last, and when it was caught up last.
    pub(super) fn follower_times(&self, broker: BrokerId) -> Option<(Instant, Instant)> {
        self.lag.times(broker)
    }

    /// Whether the replica takes part in raft. Before that it sends and accepts nothing.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.is_open
    }

    /// Whether the log is a fresh copy of the leader's whose files do not have their final names yet. Nothing is durable under
    /// those names.
    #[must_use]
    pub fn is_installing(&self) -> bool {
        self.copies.is_installing()
    }

    /// Bytes that leaders sent and that are not fsynced yet.
    pub(crate) fn unsynced(&self) -> usize {
        if self.is_leader() { 0 } else { self.pipeline.unsynced() }
    }

    /// When the group needs a visit before its next tick.
    pub(crate) fn alarm(&self, now: Instant) -> Option<Instant> {
        self.asks_at(now).into_iter().chain(self.commit_news.at).min()
    }

    /// Raft role.
    #[must_use]
    pub fn role(&self) -> Role {
        role_of(self.node.role())
    }

    /// The replica's state, for the simulator's checks.
    #[must_use]
    #[inline]
    pub fn view(&self) -> LogView {
        let log = self.log();
        // The commit index that this broker acts on. It is above raft's own only under a deliberate bug.
        let commit = Index(self.node.committed()).max(self.shown_commit);
        LogView {
            log_id: self.id,
            members_epoch: self.members.epoch,
            term: self.term(),
            vote: BrokerId::from_peer(self.node.vote()),
            role: self.role(),
            leader: self.leader(),
            commit,
            commit_chain: if commit <= log.last_index() { log.chain_at(commit) } else { 0 },
            last_index: log.last_index(),
            last_term: log.last_term(),
            persisted: Index(self.node.persisted()),
            log_end: log.log_end(),
            log_start: log.log_start(),
            high_watermark: self.high_watermark,
        }
    }

    /// The view of a group that takes part in raft.
    #[must_use]
    pub fn view_if_open(&self) -> Option<LogView> {
        (self.is_open() && !self.is_installing() && !self.is_hollow()).then(|| self.view())
    }
}
