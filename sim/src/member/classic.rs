//! The classic protocol from the member's side: it joins, the leader of the group shares the partitions, and each member syncs.
//!
//! In an eager rebalance, the simulated consumer gives up all its partitions before it rejoins the group. In a cooperative
//! rebalance, it keeps them while it rejoins. It then gives up the partitions that move to other members, and rejoins once more.

use super::assignor::assign;
use super::{Doing, Member};
use crate::action::Action;
use crate::agenda::Purpose;
use crate::check::breach::Breach;
use crate::check::promises::Note;
use crate::client::Shared;
use crate::wire::groups::{self, Named, Subscription};
use crate::wire::{decoded, error, frame};
use bytes::Bytes;
use ottla_core::protocol::Text;
use ottla_core::protocol::messages::heartbeat::HeartbeatRequest;
use ottla_core::protocol::messages::join_group::{self, JoinGroupRequest, JoinGroupResponse};
use ottla_core::protocol::messages::sync_group::{self, SyncGroupRequest};
use ottla_core::sorted::SortedSet;
use ottla_plan::Sharing;

const PROTOCOL_TYPE: &str = "consumer";

/// The first version of JoinGroup with instance ids, and the last version.
const INSTANCES_FROM: i16 = 5;
const JOIN_VERSION_MAX: i16 = 9;

/// A request of the protocol.
#[derive(Debug)]
pub(super) enum Asked {
    /// With the partitions that the member keeps.
    Join {
        kept: SortedSet<Named>,
    },
    Sync {
        is_leader: bool,
    },
    Heartbeat,
    Leave,
}

#[derive(Debug)]
enum Stage {
    /// It has to join.
    Outside,
    /// It has joined. The leader has the shares of all members.
    Joined { shares: Vec<(Text, Bytes)>, is_leader: bool },
    /// It has its share.
    Stable,
}

/// The member's place in its group.
#[derive(Debug)]
pub(super) struct Classic {
    pub(super) instance: Option<Text>,
    /// Empty until the coordinator gives it one.
    pub(super) member: Text,
    pub(super) generation: i32,
    protocol: &'static str,
    stage: Stage,
    /// If it leads the group: the partitions that it has shared.
    led: Option<SortedSet<Named>>,
    pub(super) heartbeat_at: u64,
}

impl Classic {
    pub(super) fn new(sharing: Sharing, instance: Option<Text>) -> Classic {
        Classic {
            instance,
            member: Text::default(),
            generation: -1,
            protocol: if sharing == Sharing::Cooperative { "cooperative-sticky" } else { "range" },
            stage: Stage::Outside,
            led: None,
            heartbeat_at: 0,
        }
    }

    /// It has to join again.
    pub(super) fn join_again(&mut self) {
        self.stage = Stage::Outside;
    }

    /// The process crashed.
    pub(super) fn forget(&mut self) {
        (self.member, self.generation, self.stage) = (Text::default(), -1, Stage::Outside);
    }
}

impl Member {
    /// The next request of the protocol, if one is due.
    pub(super) fn take_part(&mut self, shared: &Shared) -> Option<Action> {
        let classic = self.classic.as_ref()?;
        match &classic.stage {
            Stage::Outside => self.join(shared),
            Stage::Joined { shares, is_leader } => {
                let assignment = |(member_id, assignment): &(Text, Bytes)| sync_group::request::Assignments {
                    member_id: member_id.clone(),
                    assignment: assignment.clone(),
                };
                let request = SyncGroupRequest {
                    group_id: Text::from(self.plan.group.as_str()),
                    generation_id: classic.generation,
                    member_id: classic.member.clone(),
                    group_instance_id: classic.instance.clone(),
                    protocol_type: Some(PROTOCOL_TYPE.into()),
                    protocol_name: Some(classic.protocol.into()),
                    assignments: shares.iter().map(assignment).collect(),
                };
                let asked = Asked::Sync { is_leader: *is_leader };
                let version = self.agenda.background(Purpose::Join).version(if self.is_static() { 3 } else { 0 }, 5);
                let frame = frame(&request, version, self.correlation());
                Some(self.ask_group(shared, frame, version, asked))
            }
            Stage::Stable if shared.now >= classic.heartbeat_at => {
                let request = HeartbeatRequest {
                    group_id: Text::from(self.plan.group.as_str()),
                    generation_id: classic.generation,
                    member_id: classic.member.clone(),
                    group_instance_id: classic.instance.clone(),
                };
                let version = self.agenda.background(Purpose::Heartbeat).version(if self.is_static() { 3 } else { 0 }, 4);
                let frame = frame(&request, version, self.correlation());
                Some(self.ask_group(shared, frame, version, Asked::Heartbeat))
            }
            Stage::Stable => None,
        }
    }

    pub(super) fn is_static(&self) -> bool {
        self.classic.as_ref().is_some_and(|classic| classic.instance.is_some())
    }

    fn join(&mut self, shared: &Shared) -> Option<Action> {
        if self.plan.sharing == Sharing::Eager {
            self.positions.clear();
        }
        let kept: SortedSet<Named> = self.positions.keys().cloned().collect();
        let least = match self.is_static() {
            // A restarted leader of an older version does not know that it leads, and shares no new partitions (KIP-814).
            true if self.is_final => JOIN_VERSION_MAX,
            true => INSTANCES_FROM,
            false => 0,
        };
        let version = self.agenda.background(Purpose::Join).version(least, JOIN_VERSION_MAX);
        let correlation = self.correlation();
        let classic = self.classic.as_ref()?;
        let topics = self.plan.topics.iter().map(|topic| shared.topics[*topic].name.clone()).collect();
        let subscription = Subscription { topics, owned: kept.clone(), generation: classic.generation };
        let millis = |us: u64| i32::try_from(us / 1_000).expect("some seconds");
        let request = JoinGroupRequest {
            group_id: Text::from(self.plan.group.as_str()),
            session_timeout_ms: millis(self.plan.session_us),
            rebalance_timeout_ms: millis(self.plan.rebalance_us),
            member_id: classic.member.clone(),
            group_instance_id: classic.instance.clone(),
            protocol_type: PROTOCOL_TYPE.into(),
            protocols: vec![join_group::request::Protocols { name: classic.protocol.into(), metadata: subscription.encode() }],
            reason: None,
        };
        let frame = frame(&request, version, correlation);
        Some(self.ask_group(shared, frame, version, Asked::Join { kept }))
    }

    /// The leader of the group has new metadata. If the partitions differ from those that it has shared, it joins again.
    pub(super) fn look_at_partitions(&mut self, shared: &Shared) {
        let known = self.known_partitions(shared);
        if let Some(classic) = &mut self.classic
            && matches!(classic.stage, Stage::Stable)
            && classic.led.as_ref().is_some_and(|led| *led != known)
        {
            classic.stage = Stage::Outside;
        }
    }

    /// The consumer closes: a dynamic member leaves its group.
    pub(super) fn leave(&mut self, shared: &Shared) -> Option<Action> {
        let member = self.classic.as_ref()?.member.clone();
        if self.is_static() || member.is_empty() {
            return None;
        }
        let (version, correlation) = (self.agenda.dice.version(0, 5), self.correlation());
        let frame = groups::leave(&self.plan.group, &member, version, correlation);
        Some(self.ask_group(shared, frame, version, Asked::Leave))
    }

    fn ask_group(&mut self, shared: &Shared, frame: Bytes, version: i16, asked: Asked) -> Action {
        let patience_us = match asked {
            // Now and then, the client disconnects while it waits for the others.
            Asked::Join { .. } | Asked::Sync { .. } if !self.agenda.background(Purpose::Join).chance(1, 12) => {
                self.plan.rebalance_us + 1_000_000
            }
            Asked::Join { .. } | Asked::Sync { .. } | Asked::Heartbeat | Asked::Leave => super::PATIENCE_US,
        };
        self.doing = Doing::Group { asked, version, sent_at: shared.now };
        Action::Ask { broker: self.coordinator.unwrap_or(0), frame, note: Note::Other, wait_us: patience_us }
    }

    pub(super) fn group_replied(
        &mut self,
        shared: &mut Shared,
        asked: Asked,
        version: i16,
        sent_at: u64,
        frame: Bytes,
    ) -> Result<(), Breach> {
        match asked {
            Asked::Join { kept } => self.joined(shared, kept, decoded::<JoinGroupRequest>(frame, version)?),
            Asked::Sync { is_leader } => {
                let response = decoded::<SyncGroupRequest>(frame, version)?;
                if response.error_code != error::NONE {
                    return self.refused(shared, "SyncGroup", response.error_code);
                }
                self.synced(shared, is_leader, sent_at, &response.assignment)
            }
            Asked::Heartbeat => {
                let code = decoded::<HeartbeatRequest>(frame, version)?.error_code;
                if code != error::NONE {
                    return self.refused(shared, "Heartbeat", code);
                }
                self.stable_at = sent_at;
                self.is_alive(shared, sent_at);
                Ok(())
            }
            Asked::Leave => {
                let code = groups::left(frame, version)?;
                self.last_trouble = format!("LeaveGroup answered error {code}");
                Ok(())
            }
        }
    }

    fn joined(&mut self, shared: &mut Shared, kept: SortedSet<Named>, response: JoinGroupResponse) -> Result<(), Breach> {
        let partitions = self.known_partitions(shared);
        let Some(classic) = &mut self.classic else { return Ok(()) };
        if response.error_code == error::MEMBER_ID_REQUIRED {
            classic.member = response.member_id;
            return Ok(());
        }
        if response.error_code != error::NONE {
            return self.refused(shared, "JoinGroup", response.error_code);
        }
        let group = Text::from(self.plan.group.as_str());
        // A group with the consumer protocol has neither a leader nor generations.
        if !response.leader.is_empty() {
            shared.groups.generations.joined(&group, &response.member_id, response.generation_id, kept);
        }
        let is_leader = response.leader == response.member_id;
        let mut shares = Vec::new();
        classic.led = is_leader.then(SortedSet::new);
        if is_leader && !response.skip_assignment {
            let members = groups::subscriptions(&response).map_err(|_| malformed())?;
            let of_members = assign(&members, &partitions).into_iter();
            shares.extend(of_members.map(|(member, share)| (member, groups::assignment(&share))));
            classic.led = Some(partitions);
        }
        (classic.member, classic.generation) = (response.member_id, response.generation_id);
        classic.stage = Stage::Joined { shares, is_leader };
        // Now and then, a consumer commits although it has no assignment of this generation yet.
        self.commits_first = self.agenda.background(Purpose::Rebalance).chance(1, 6);
        Ok(())
    }

    fn synced(&mut self, shared: &mut Shared, is_leader: bool, sent_at: u64, assignment: &Bytes) -> Result<(), Breach> {
        let share = groups::assigned(assignment).map_err(|_| malformed())?;
        let Some(classic) = &mut self.classic else { return Ok(()) };
        let group = Text::from(self.plan.group.as_str());
        shared.groups.generations.told(&group, &classic.member, classic.generation, share.clone());
        if is_leader {
            let is_eager = self.plan.sharing == Sharing::Eager;
            let count =
                if is_eager { &mut shared.counters.rebalances_eager } else { &mut shared.counters.rebalances_cooperative };
            *count += 1;
        }
        let before = self.positions.len();
        self.positions.retain(|partition, _| share.contains(partition));
        // The others get these partitions when the member joins without them.
        classic.stage = if self.positions.len() < before { Stage::Outside } else { Stage::Stable };
        for partition in share {
            self.positions.entry(partition).or_default();
        }
        self.stable_at = sent_at;
        self.is_alive(shared, sent_at);
        Ok(())
    }
}

fn malformed() -> Breach {
    Breach { check: "codec", what: "Responses are well formed, but a member can't decode one of its coordinator.".into() }
}
