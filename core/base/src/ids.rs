//! Types for identifiers, so that no code can confuse two of them.
//!
//! Kafka and Raft have different numbers for similar things. A Kafka *offset* is not a Raft *index*. A Kafka *leader epoch* is a
//! Raft *term* minus two. A raft peer id is the *broker id* plus one. This module has the conversions.
//!
//! Source: Kafka protocol types; Raft paper section 5.

use core::fmt;
use ottla_protocol::Uuid;

macro_rules! newtype {
    ($(#[$doc:meta])* $name:ident($inner:ty), $prefix:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
        pub struct $name(pub $inner);
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result { write!(f, concat!($prefix, "{}"), self.0) }
        }
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result { write!(f, "{}", self.0) }
        }
    };
}

newtype!(/// Kafka's `node.id`, 0 or more. The raft peer id of a broker is this plus one ([`BrokerId::peer`]).
    BrokerId(i32), "b");
newtype!(/// One replicated log: a partition's, or the controller's (0). The controller never uses a number twice, so a recreated
    /// topic never meets files or messages of the deleted one.
    LogId(u64), "g");
newtype!(/// Kafka offset of a record in a partition, 0 or more. -1 stands for none.
    Offset(i64), "o");
newtype!(/// Raft index of an entry in a log. The first real entry of a log has index 2.
    Index(u64), "i");
newtype!(/// Raft term of a log. The dummy entry of a new log has term 1, its first leader term 2.
    Term(u64), "t");
newtype!(/// Kafka leader epoch: `term - 2`, so that a fresh topic starts at epoch 0 as in Kafka. -1 stands for none.
    LeaderEpoch(i32), "e");
newtype!(/// Kafka producer id, 0 or more. -1 stands for none.
    ProducerId(i64), "p");
newtype!(/// A client connection. The number is never used again while the process runs.
    ConnectionId(u64), "c");
newtype!(/// Number of a request on its connection, from 0, without gaps. Responses leave in this order.
    RequestNumber(u64), "r");
newtype!(/// A disk operation. Numbers ascend in the order of issue and are never used again while the broker runs.
    DiskId(u64), "d");
newtype!(/// Random number of a cluster, drawn when it starts for the first time. Distinguishes it from an earlier cluster with the
    /// same `cluster.id`. 0 means unknown.
    ClusterBirth(u64), "birth ");
newtype!(/// A listener for clients: its place in `BrokerConfig::listeners`.
    ListenerId(u8), "listener ");

/// Kafka topic id (KIP-516): 128 random bits, never zero for a real topic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct TopicId(pub u128);

/// A partition of a topic by its topic id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct TopicPartition {
    /// The topic.
    pub topic: TopicId,
    /// Partition number, 0 or more.
    pub partition: i32,
}

impl From<TopicId> for Uuid {
    fn from(id: TopicId) -> Uuid {
        Uuid(id.0)
    }
}

impl From<Uuid> for TopicId {
    fn from(id: Uuid) -> TopicId {
        TopicId(id.0)
    }
}

impl fmt::Debug for TopicId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "topic:{:032x}", self.0)
    }
}

impl LogId {
    /// The controller's log: cluster metadata, replicated on every controller voter.
    pub const CONTROLLER: LogId = LogId(0);
}

impl BrokerId {
    /// Raft peer ids must not be 0, Kafka broker ids may.
    #[must_use]
    pub fn peer(self) -> u64 {
        u64::try_from(i64::from(self.0) + 1).expect("broker ids are checked to be 0 or more when they enter")
    }
    /// The inverse of [`BrokerId::peer`]. `None` for 0, which means "none" in raft.
    #[must_use]
    pub fn from_peer(peer: u64) -> Option<BrokerId> {
        i32::try_from(peer.checked_sub(1)?).ok().map(BrokerId)
    }
}

impl Term {
    /// Term of the dummy entry before the first real one, the same on every replica of a new log.
    pub const BIRTH: Term = Term(1);
    /// The highest term that a broker accepts from another one. A cluster that elected a leader every second would reach it after
    /// 68 years. A leader epoch has 31 bits, so a leader of a much higher term could not write its first entry.
    pub const MAX: Term = Term(1 << 31);
    /// The leader epoch that clients see for this term. -1 for [`Term::BIRTH`].
    #[must_use]
    pub fn leader_epoch(self) -> LeaderEpoch {
        LeaderEpoch(i64::try_from(self.0).ok().and_then(|term| i32::try_from(term - 2).ok()).unwrap_or(i32::MAX))
    }
}

impl LeaderEpoch {
    /// No epoch.
    pub const NONE: LeaderEpoch = LeaderEpoch(-1);
    /// The inverse of [`Term::leader_epoch`], for epochs of -1 and above.
    #[must_use]
    pub fn term(self) -> Term {
        Term(u64::try_from(i64::from(self.0) + 2).unwrap_or(0))
    }
}

impl Offset {
    /// No offset.
    pub const NONE: Offset = Offset(-1);
}

/// Bound for every log id, index, offset and length in a frame of another broker. The sum of two such numbers does not overflow.
/// Terms have a lower bound: [`Term::MAX`].
#[doc(hidden)]
pub const NUMBER_MAX: u64 = 1 << 62;

impl Index {
    /// The dummy entry at the beginning of every log. The first real entry follows it.
    pub const BIRTH: Index = Index(1);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_accepted_term_has_a_leader_epoch_of_its_own() {
        for term in [Term::BIRTH, Term(2), Term(i32::MAX as u64), Term::MAX] {
            assert_eq!(term.leader_epoch().term(), term);
        }
        assert_eq!(Term::BIRTH.leader_epoch(), LeaderEpoch::NONE);
    }
}
