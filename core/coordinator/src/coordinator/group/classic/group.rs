//! [`ClassicGroup`]: the members of a group, its leader, its generation, and its protocol.
//!
//! [`ClassicGroup`] only holds a group's state, and handles neither requests nor timers. The module `rebalance` takes the group
//! from one state to the next.
//!
//! Invariants of a classic group:
//! - `ready` counts the members that have sent the JoinGroup or SyncGroup that the current step of a rebalance waits for.
//! - `supporters` counts, for each protocol, the members that support it.
//! - `instances` maps the `group.instance.id` of every static member to its member id.
//! - The group's leader, if it has one, is a member.
//! - `pending` has only member ids that the coordinator gave out with MEMBER_ID_REQUIRED, and that have not joined yet.
//! - No method takes more than O(log n) time for n members, unless it says so.

use super::member::Member;
use crate::limits::{CLASSIC_GROUP_BYTES_MAX, CLASSIC_MEMBERS_MAX};
use crate::protocol::messages::join_group::request::Protocols;
use crate::protocol::{ErrorCode, Text};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Instant;

/// The protocol type of consumers. The coordinator understands their metadata.
pub const CONSUMER: &str = "consumer";

/// A group with members, or with ids that clients may join with.
#[derive(Debug)]
pub struct ClassicGroup {
    pub(super) state: State,
    /// Wall time since when it is in this state, ms; -1 if the log does not say it.
    pub(super) since_ms: i64,
    pub(super) generation: i32,
    /// Empty until a member has joined.
    pub(super) protocol_type: Text,
    /// The protocol of this generation.
    pub(super) protocol: Option<Text>,
    pub(super) leader: Option<Text>,
    pub(super) members: SortedMap<Text, Member>,
    /// Member ids of static members, by instance id.
    pub(super) instances: SortedMap<Text, Text>,
    /// Member ids that the coordinator gave out with MEMBER_ID_REQUIRED, and that have not joined yet.
    pub(super) pending: SortedSet<Text>,
    /// Number of members that support a protocol.
    supporters: SortedMap<Text, usize>,
    /// Number of members that are ready, see [`Member::is_ready`].
    pub(super) ready: usize,
    /// About the memory of all members.
    bytes: usize,
    /// Topics that the members of this generation subscribe to. `None`: unknown.
    pub(super) topics: Option<SortedSet<Text>>,
}

/// Kafka's states of a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum State {
    /// There are no members.
    Empty,
    /// Members join the next generation.
    PreparingRebalance(Phase),
    /// Members wait for the leader's assignment.
    CompletingRebalance,
    /// Members have their assignments.
    Stable,
}

/// How long members may join.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Phase {
    /// Until all have joined.
    Regular,
    /// The group was empty: some time longer, for members that start together.
    Initial {
        /// At the latest until then.
        end: Instant,
        /// Whether another member joined lately.
        has_newcomer: bool,
    },
}

impl State {
    /// Kafka's name.
    pub fn name(self) -> &'static str {
        match self {
            State::Empty => "Empty",
            State::PreparingRebalance(_) => "PreparingRebalance",
            State::CompletingRebalance => "CompletingRebalance",
            State::Stable => "Stable",
        }
    }
}

impl ClassicGroup {
    /// A group without members.
    pub fn new(generation: i32, protocol_type: Text, since_ms: i64) -> ClassicGroup {
        ClassicGroup {
            state: State::Empty,
            since_ms,
            generation,
            protocol_type,
            protocol: None,
            leader: None,
            members: SortedMap::new(),
            instances: SortedMap::new(),
            pending: SortedSet::new(),
            supporters: SortedMap::new(),
            ready: 0,
            bytes: 0,
            topics: None,
        }
    }

    /// Whether no member is left.
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Whether it waits for members to join, or for the leader's assignment.
    pub fn is_rebalancing(&self) -> bool {
        matches!(self.state, State::PreparingRebalance(_) | State::CompletingRebalance)
    }

    /// Whether the record says everything about it.
    pub fn is_unused(&self) -> bool {
        self.state == State::Empty && self.pending.is_empty()
    }

    /// The protocol type; empty until a member has joined.
    pub fn protocol_type(&self) -> &Text {
        &self.protocol_type
    }

    /// All members, ascending by id.
    pub fn members(&self) -> &SortedMap<Text, Member> {
        &self.members
    }

    /// The present generation.
    pub fn generation(&self) -> i32 {
        self.generation
    }

    /// The protocol of this generation.
    pub fn protocol(&self) -> Option<&Text> {
        self.protocol.as_ref()
    }

    /// Whether this member leads the group.
    pub fn is_leader(&self, member: &str) -> bool {
        self.leader.as_deref() == Some(member)
    }

    /// Whether this is a member. A static member also says its instance id, and only the newest member id of an instance is
    /// valid.
    pub fn check_member(&self, member: &str, instance: Option<&str>) -> Result<(), ErrorCode> {
        if let Some(instance) = instance {
            let known = self.instances.get(instance).ok_or(ErrorCode::UnknownMemberId)?;
            if *known != *member {
                return Err(ErrorCode::FencedInstanceId);
            }
        }
        if self.members.contains_key(member) { Ok(()) } else { Err(ErrorCode::UnknownMemberId) }
    }

    /// Whether a client with these protocols could join. All members of a generation share at least one.
    pub fn supports(&self, protocol_type: &str, protocols: &[Protocols]) -> bool {
        if self.state == State::Empty {
            return !protocol_type.is_empty() && !protocols.is_empty();
        }
        let is_common = |protocol: &Protocols| self.supporters.get(&protocol.name).copied().unwrap_or(0) == self.members.len();
        self.protocol_type == *protocol_type && protocols.iter().any(is_common)
    }

    /// Whether there is memory for this member, or for one more pending id.
    pub fn has_space(&self, id: &str, member: &Member) -> bool {
        let present = self.members.get(id).map_or(0, Member::bytes);
        let is_known = present > 0 || self.pending.contains(id);
        (is_known || self.members.len() + self.pending.len() < CLASSIC_MEMBERS_MAX)
            && self.bytes - present + member.bytes() + id.len() <= CLASSIC_GROUP_BYTES_MAX
    }

    /// Adds a member, or replaces it.
    pub fn put(&mut self, id: Text, protocol_type: &Text, member: Member) {
        self.take(&id);
        if self.members.is_empty() {
            self.protocol_type = protocol_type.clone();
        }
        if let Some(instance) = &member.instance {
            self.instances.insert(instance.clone(), id.clone());
        }
        for protocol in &member.protocols {
            *self.supporters.entry(protocol.name.clone()).or_default() += 1;
        }
        self.pending.remove(&id);
        self.ready += usize::from(member.is_ready);
        self.bytes += member.bytes();
        self.leader.get_or_insert_with(|| id.clone());
        self.members.insert(id, member);
    }

    /// Takes a member out. The leader keeps its place until [`ClassicGroup::remove`].
    fn take(&mut self, id: &str) -> Option<Member> {
        let member = self.members.remove(id)?;
        for protocol in &member.protocols {
            if let Some(count) = self.supporters.get_mut(&protocol.name) {
                *count -= 1;
                if *count == 0 {
                    self.supporters.remove(&protocol.name);
                }
            }
        }
        if let Some(instance) = &member.instance
            && self.instances.get(instance).is_some_and(|known| *known == *id)
        {
            self.instances.remove(instance);
        }
        self.ready -= usize::from(member.is_ready);
        self.bytes -= member.bytes();
        Some(member)
    }

    /// Removes a member. If it was the leader, the member with the lowest id follows.
    pub fn remove(&mut self, id: &str) -> Option<Member> {
        let member = self.take(id)?;
        if self.is_leader(id) {
            self.leader = self.members.keys().next().cloned();
        }
        Some(member)
    }

    /// A static member has another id from now on. It stays the leader if it was.
    pub fn rename(&mut self, old: &str, new: Text, member: Member) {
        let protocol_type = self.protocol_type.clone();
        let was_leader = self.is_leader(old);
        self.take(old);
        self.put(new.clone(), &protocol_type, member);
        if was_leader {
            self.leader = Some(new);
        }
    }

    /// The member is ready.
    pub fn set_ready(&mut self, id: &str) {
        if let Some(member) = self.members.get_mut(id).filter(|member| !member.is_ready) {
            member.is_ready = true;
            self.ready += 1;
        }
    }

    /// The protocol that most members prefer, among those that all support; with equal votes the first by name. O(n).
    pub fn elected_protocol(&self) -> Option<Text> {
        let is_common = |protocol: &&Protocols| self.supporters.get(&protocol.name) == Some(&self.members.len());
        let mut votes: SortedMap<&Text, usize> = SortedMap::new();
        for member in self.members.values() {
            if let Some(favourite) = member.protocols.iter().find(is_common) {
                *votes.entry(&favourite.name).or_default() += 1;
            }
        }
        let most = votes.values().max()?;
        votes.iter().find(|(_, count)| *count == most).map(|(name, _)| (*name).clone())
    }

    /// The longest rebalance timeout of all members, ms. O(n).
    pub fn rebalance_ms(&self) -> u64 {
        self.members.values().map(Member::rebalance_ms).max().unwrap_or(0)
    }

    /// Whether a member subscribes to the topic. Also true for consumers whose topics are unknown.
    pub fn subscribes(&self, topic: &str) -> bool {
        self.topics.as_ref().map_or(self.protocol_type == CONSUMER, |topics| topics.contains(topic))
    }

    /// Whether offsets of the topic stay while the group has members. The coordinator does not know the topics of other members than
    /// consumers, and not those of the next generation.
    pub fn keeps_offsets(&self, topic: &str) -> bool {
        self.state != State::Stable || self.protocol_type != CONSUMER || self.subscribes(topic)
    }

    /// Panics when an invariant does not hold. O(n).
    #[cfg(any(test, feature = "mutants"))]
    pub fn check_invariants(&self) {
        let members = || self.members.values();
        assert_eq!(self.ready, members().filter(|member| member.is_ready).count());
        assert!(members().all(|member| member.is_ready || member.caller.is_none()));
        assert_eq!(self.bytes, members().map(Member::bytes).sum::<usize>());
        let mut supporters: SortedMap<Text, usize> = SortedMap::new();
        for protocol in members().flat_map(|member| &member.protocols) {
            *supporters.entry(protocol.name.clone()).or_default() += 1;
        }
        assert_eq!(self.supporters, supporters);
        let instances = self.members.iter().filter_map(|(id, member)| Some((member.instance.clone()?, id.clone())));
        assert_eq!(self.instances, instances.collect());
        let leads = self.leader.as_ref().is_some_and(|leader| self.members.contains_key(leader));
        assert_eq!(leads, !self.members.is_empty());
        assert!(self.pending.iter().all(|id| !self.members.contains_key(id)));
        assert!(self.state != State::Empty || self.members.is_empty());
    }
}
