//! Defines a Raft group's interface to the broker: proposals to append to its log, the events that it reports, and a read-only
//! view for the simulator's checks.

use crate::ids::{BrokerId, Index, LogId, Offset, Term};
use crate::log::{CompactCommand, InPieces, ProducerEntry, ProducerTable};
use crate::record::{BatchHeader, CheckedBatch};
use bytes::Bytes;

/// An entry to append.
#[derive(Debug)]
pub enum Proposal {
    /// Records of a producer. The group writes base offset and leader epoch into them in place.
    Records {
        /// The batch.
        batch: CheckedBatch,
        /// Whether a client waits until the batch is durable: a producer with acks=all, or a consumer that has read everything
        /// before it.
        is_awaited: bool,
    },
    /// A command of the controller, as opaque bytes. Takes an index but no offset.
    Command(Bytes),
    /// A new log start: consumers can't read records before this offset any more. Takes an index but no offset.
    LogStart(Offset),
    /// All replicas compact the log. Takes an index but no offset.
    Compact(CompactCommand),
    /// The same from level 3 on.
    CompactInPieces(CompactCommand, InPieces),
}

/// The place of an appended proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Proposed {
    /// Raft index.
    pub index: Index,
    /// Kafka base offset. For a command, the offset of the next record.
    pub base_offset: Offset,
}

impl Proposed {
    /// The place after a batch that is here.
    #[must_use]
    pub fn after(self, batch: &BatchHeader) -> Proposed {
        Proposed { index: Index(self.index.0 + 1), base_offset: batch.offset_end_from(self.base_offset) }
    }
}

/// Why the group appended nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProposeError {
    /// This replica does not lead, or it is transferring the leadership.
    NotLeader,
}

/// A change of a group since the last visit. Events come in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LogEvent {
    /// The leader, the term or this replica's role changed. `leader` may be this broker.
    Leadership {
        /// The current term.
        term: Term,
        /// The leader, if known.
        leader: Option<BrokerId>,
    },
    /// The leader knows all commits of earlier terms, so it may tell clients offsets (KIP-207).
    Serving,
    /// Entries up to here are in the page cache. Answers producers with acks=1. The group delays this event while the disk is
    /// far behind.
    Written(Index),
    /// Entries up to here are committed. Moves the high watermark to `offset_end` and answers producers with acks=all.
    Committed {
        /// Last committed index.
        index: Index,
        /// High watermark.
        offset_end: Offset,
    },
    /// The log start offset moved, for good.
    LogStart(Offset),
    /// Consumers get no aborted records from before this offset any more, because compactions have removed them.
    WithoutAborted(Offset),
    /// This replica has compacted its log: size of the compacted records before and after. The new archive is not in use yet.
    Compacted {
        /// Bytes before.
        bytes_before: u64,
        /// Bytes after.
        bytes_after: u64,
    },
    /// This replica can't go on with a compaction until its volume has more free space.
    CompactionWithoutRoom {
        /// Bytes above the reserve that are enough.
        needed_bytes: u64,
        /// Bytes above the reserve that it has.
        free_bytes: u64,
    },
    /// The log was truncated: entries from here on are gone.
    Truncated(Index),
    /// Producer state as of the commit index at startup. The first event of a group, and only if there are producers.
    Producers(Box<ProducerTable>),
    /// A copy of the leader's log (a snapshot) replaced this log. Everything up to `last` is committed. `Truncated` has already
    /// reported the uncommitted entries that are gone. Commands that the copy contains come again.
    Restored {
        /// The last entry of the copy.
        last: Index,
        /// Producer state as of `last`. `None` if no producer with an id wrote to the partition.
        producers: Option<Box<ProducerTable>>,
        /// In the controller's group, the cluster's state as of `last`. Commands up to `last` do not come as events.
        state: Option<Bytes>,
    },
    /// The group needs the producer state as of the last reported commit: answer with [`crate::raft::Replicas::producers_known`].
    /// The controller's group needs the cluster's state instead: answer with [`crate::raft::Replicas::state_known`].
    ProducersWanted,
    /// The log has an entry with a producer id that this broker did not propose since it started. It was replicated from a
    /// leader, or found at startup above the commit index. Updates the producer state; not yet committed. In index order.
    Replicated(ProducerEntry),
    /// A committed command of the controller's log. Commands come in index order, each at most once while the broker runs.
    /// Commands that the start applied ([`crate::raft::ReplicasRecovery::take_record`]) or that a snapshot contains
    /// ([`LogEvent::Restored`]) do not come again.
    Command {
        /// Its index.
        index: Index,
        /// The proposed bytes.
        payload: Bytes,
    },
}

/// The raft role of a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Follows a leader, or waits for one.
    Follower,
    /// Asks the other voters whether it could win an election.
    PreCandidate,
    /// Asks for votes.
    Candidate,
    /// Leads.
    Leader,
}

/// The state of one replica at the end of a round, for the simulator's checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogView {
    /// The group.
    pub log_id: LogId,
    /// The epoch of its members.
    pub members_epoch: u64,
    /// Current term.
    pub term: Term,
    /// The candidate that it voted for in this term.
    pub vote: Option<BrokerId>,
    /// Its role.
    pub role: Role,
    /// The leader of the term, if known.
    pub leader: Option<BrokerId>,
    /// Raft commit index.
    pub commit: Index,
    /// Hash over (index, term, CRC) of all entries up to `commit`: equal on all replicas with the same `commit`.
    pub commit_chain: u64,
    /// Last index in the log.
    pub last_index: Index,
    /// Term of the last entry.
    pub last_term: Term,
    /// Last entry on disk, as raft counts it.
    pub persisted: Index,
    /// Offset of the next record.
    pub log_end: Offset,
    /// First offset that consumers can read.
    pub log_start: Offset,
    /// Offset up to which consumers can read.
    pub high_watermark: Offset,
}
