//! [`CoordinatorChange`]: what happened to a group or a transaction, for the broker's log lines.
//!
//! The coordinator notes changes of groups and transactions only for the broker's log lines, and none of its decisions depends on
//! these notes. It notes nothing for a heartbeat that changes nothing.
//!
//! Source: the log lines of Kafka's `GroupMetadataManager`, `GroupCoordinatorService` and `TransactionCoordinator`.

use crate::protocol::{ErrorCode, Text};

/// A change of one group or transactional id, or of all groups in a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CoordinatorChange {
    /// This broker has become the coordinator of these groups.
    Loaded {
        /// Their number.
        groups: usize,
        /// How long it took to read them from the log.
        took_ms: u64,
    },
    /// This broker is not their coordinator any more.
    Resigned {
        /// Their number.
        groups: usize,
    },
    /// The group begins to rebalance, or a member is gone while it does.
    Rebalances {
        /// The id of the group.
        group: Text,
        /// The member that is the reason.
        member: MemberName,
        /// The reason.
        why: Why,
    },
    /// The subscribed topics have changed, or their partitions: the group rebalances.
    TopicsChanged {
        /// The id of the group.
        group: Text,
    },
    /// All members have their partitions.
    Stable {
        /// The id of the group.
        group: Text,
        /// The generation, or the epoch of the assignment.
        generation: i32,
        /// The number of members.
        members: usize,
    },
    /// The last member is gone.
    Empty {
        /// The id of the group.
        group: Text,
    },
    /// The coordinator aborts a transaction, because it was open for too long.
    TransactionTimedOut {
        /// The transactional id.
        transactional_id: Text,
        /// The producer's `transaction.timeout.ms`.
        after_ms: i32,
    },
    /// The coordinator aborts a transaction, because another producer starts with the same transactional id. Tools that abort a
    /// transaction do the same.
    TransactionFenced {
        /// The transactional id.
        transactional_id: Text,
    },
    /// A client could not join the group.
    JoinRefused {
        /// The id of the group.
        group: Text,
        /// The client. It may have no member id yet.
        member: MemberName,
        /// The error that it got.
        error: ErrorCode,
        /// The sentence that it got, if any.
        message: Option<Text>,
    },
}

/// A member, with its client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MemberName {
    /// The member id.
    pub id: Text,
    /// The client's id.
    pub client_id: Text,
    /// The client's address.
    pub client_host: Text,
}

/// Why a group rebalances.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Why {
    /// The member is new.
    Joined,
    /// The member subscribes to other topics, or asks for another assignment.
    JoinedAgain,
    /// The member left, or an administrator removed it.
    Left,
    /// The coordinator received no heartbeat for the session timeout.
    SessionEnded {
        /// The session timeout.
        after_ms: u64,
    },
    /// The client disconnected before its first generation began.
    Disconnected,
    /// The member did not join, sync or give up its partitions within the rebalance timeout.
    Late,
    /// The group has as many members as it may have.
    NoPlace,
}
