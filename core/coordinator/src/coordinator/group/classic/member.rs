//! [`Member`]: a member of a classic group: its client, its timeouts, and the protocols that it supports.
//!
//! The coordinator treats a member's protocol metadata and assignment as opaque bytes. It parses them only to learn which topics
//! a consumer reads.

use crate::coordinator::{Caller, MemberName};
use crate::protocol::messages::join_group::request::Protocols;
use crate::protocol::{Bytes, Text};
use crate::sorted::SortedSet;

/// About the memory of a member beside its texts and bytes.
const MEMBER_BYTES: usize = 512;

/// A member.
#[derive(Clone, Debug, Default)]
pub struct Member {
    /// The instance id of a static member.
    pub instance: Option<Text>,
    /// The client's id.
    pub client_id: Text,
    /// The client's address.
    pub client_host: Text,
    /// The coordinator removes the member after so many ms without a heartbeat.
    pub session_timeout_ms: i32,
    /// How long the coordinator waits for the member in a rebalance, ms.
    pub rebalance_timeout_ms: i32,
    /// What it supports, with its metadata for each. It prefers the first.
    pub protocols: Vec<Protocols>,
    /// What the leader assigned to it.
    pub assignment: Bytes,
    /// Its first JoinGroup has no answer yet.
    pub is_new: bool,
    /// It has joined the next generation (`PreparingRebalance`), or has synced the present one (all other states).
    pub is_ready: bool,
    /// Its JoinGroup (`PreparingRebalance`) or SyncGroup (`CompletingRebalance`) that waits. Only a member that is ready has one.
    pub caller: Option<Caller>,
}

impl Member {
    /// Its metadata for a protocol; empty if it does not support it.
    pub fn metadata(&self, protocol: &str) -> Bytes {
        self.protocols.iter().find(|known| known.name == protocol).map_or_else(Bytes::new, |known| known.metadata.clone())
    }

    /// The member in the operator's log.
    pub fn name(&self, id: &Text) -> MemberName {
        MemberName { id: id.clone(), client_id: self.client_id.clone(), client_host: self.client_host.clone() }
    }

    /// Its session timeout.
    pub fn session_ms(&self) -> u64 {
        u64::try_from(self.session_timeout_ms).unwrap_or(0)
    }

    /// Its rebalance timeout.
    pub fn rebalance_ms(&self) -> u64 {
        u64::try_from(self.rebalance_timeout_ms).unwrap_or(0)
    }

    /// About its memory without the assignment. It takes less in the record.
    pub fn bytes(&self) -> usize {
        let texts = self.instance.as_ref().map_or(0, |id| id.len()) + self.client_id.len() + self.client_host.len();
        MEMBER_BYTES + 2 * texts + self.protocols.iter().map(|known| known.name.len() + known.metadata.len()).sum::<usize>()
    }
}

/// The protocols of a request, each name once. The first one of a name counts.
pub fn distinct(mut protocols: Vec<Protocols>) -> Vec<Protocols> {
    let mut names = SortedSet::new();
    protocols.retain(|protocol| names.insert(protocol.name.clone()));
    protocols
}
