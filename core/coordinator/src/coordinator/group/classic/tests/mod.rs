//! Tests groups of the classic protocol from their members' point of view. The group id is always `g`.

#![expect(clippy::wildcard_enum_match_arm, reason = "a test expects one answer and fails with any other")]

mod changes;
mod coordinator_changes;
mod golden;
mod joining;
mod large;
mod limits;
mod random;
mod static_members;
mod timeouts;

use super::super::rig::Rig;
use super::super::{Answer, Question};
use crate::protocol::messages::heartbeat::HeartbeatRequest;
use crate::protocol::messages::join_group::request::Protocols;
use crate::protocol::messages::join_group::{JoinGroupRequest, JoinGroupResponse};
use crate::protocol::messages::leave_group::{LeaveGroupRequest, LeaveGroupResponse, request::Members as Leaving};
use crate::protocol::messages::offset_commit::{OffsetCommitRequest, request as commit};
use crate::protocol::messages::stored::consumer_protocol_subscription::ConsumerProtocolSubscription;
use crate::protocol::messages::sync_group::{SyncGroupRequest, SyncGroupResponse, request::Assignments};
use crate::protocol::{Bytes, ErrorCode, Text};

/// Session and rebalance timeout of members, unless a test says otherwise.
const SESSION_MS: i32 = 10_000;
const REBALANCE_MS: i32 = 60_000;

/// The version of JoinGroup that all helpers use.
const JOIN: i16 = 9;

/// A coordinator that does not wait for more members of a new group.
fn rig() -> Rig {
    let mut rig = Rig::new(&[("group.initial.rebalance.delay.ms", "0")]);
    rig.world.create_topic("orders", 4);
    rig
}

/// The metadata of a consumer that subscribes to these topics.
fn subscription(topics: &[&str]) -> Bytes {
    let topics = topics.iter().map(|topic| Text::from(*topic)).collect();
    ConsumerProtocolSubscription { topics, ..ConsumerProtocolSubscription::default() }.to_bytes(0)
}

/// A consumer of `orders` joins. An empty `member`: it has no id yet.
fn consumer(member: &str) -> JoinGroupRequest {
    JoinGroupRequest {
        group_id: "g".into(),
        session_timeout_ms: SESSION_MS,
        rebalance_timeout_ms: REBALANCE_MS,
        member_id: member.into(),
        protocol_type: "consumer".into(),
        protocols: vec![Protocols { name: "range".into(), metadata: subscription(&["orders"]) }],
        ..JoinGroupRequest::default()
    }
}

/// The same with an instance id.
fn instance(name: &str) -> JoinGroupRequest {
    JoinGroupRequest { group_instance_id: Some(name.into()), ..consumer("") }
}

fn error(code: i16) -> ErrorCode {
    ErrorCode::from_code(code).expect("a known error")
}

impl Rig {
    /// The answer to a JoinGroup, if it has one.
    fn joined(&mut self, request: u64) -> Option<JoinGroupResponse> {
        match self.answer(request)?.expect("no error of the coordinator") {
            Answer::JoinGroup(response) => Some(response),
            other => panic!("{other:?}"),
        }
    }

    /// Joins and gets an answer at once, which is an error.
    fn refused_join(&mut self, request: JoinGroupRequest) -> ErrorCode {
        let request = self.ask(JOIN, Question::JoinGroup(request));
        error(self.joined(request).expect("the answer comes at once").error_code)
    }

    /// A client gets a member id.
    fn new_id(&mut self) -> Text {
        let request = self.ask(JOIN, Question::JoinGroup(consumer("")));
        let response = self.joined(request).expect("the answer comes at once");
        assert_eq!(error(response.error_code), ErrorCode::MemberIdRequired);
        response.member_id
    }

    fn join(&mut self, request: JoinGroupRequest) -> u64 {
        self.ask(JOIN, Question::JoinGroup(request))
    }

    /// The leader assigns its own id to each member; all others bring nothing.
    fn sync(&mut self, member: &Text, joined: &JoinGroupResponse) -> u64 {
        let assign = |one: &crate::protocol::messages::join_group::response::Members| Assignments {
            member_id: one.member_id.clone(),
            assignment: Bytes::copy_from_slice(one.member_id.as_bytes()),
        };
        let request = SyncGroupRequest {
            group_id: "g".into(),
            generation_id: joined.generation_id,
            member_id: member.clone(),
            protocol_type: joined.protocol_type.clone(),
            protocol_name: joined.protocol_name.clone(),
            assignments: joined.members.iter().map(assign).collect(),
            ..SyncGroupRequest::default()
        };
        self.ask(5, Question::SyncGroup(request))
    }

    /// The answer to a SyncGroup, if it has one.
    fn synced(&mut self, request: u64) -> Option<SyncGroupResponse> {
        match self.answer(request)?.expect("no error of the coordinator") {
            Answer::SyncGroup(response) => Some(response),
            other => panic!("{other:?}"),
        }
    }

    fn heartbeat(&mut self, member: &str, generation: i32) -> ErrorCode {
        let request = HeartbeatRequest {
            group_id: "g".into(),
            generation_id: generation,
            member_id: member.into(),
            ..HeartbeatRequest::default()
        };
        match self.call(4, Question::Heartbeat(request)) {
            Answer::Heartbeat(response) => error(response.error_code),
            other => panic!("{other:?}"),
        }
    }

    fn commit(&mut self, member: &str, generation: i32) -> ErrorCode {
        let request = OffsetCommitRequest {
            group_id: "g".into(),
            generation_id_or_member_epoch: generation,
            member_id: member.into(),
            topics: vec![commit::Topics {
                name: "orders".into(),
                partitions: vec![commit::Partitions { committed_offset: 5, ..commit::Partitions::default() }],
                ..commit::Topics::default()
            }],
            ..OffsetCommitRequest::default()
        };
        match self.call(8, Question::OffsetCommit(request)) {
            Answer::OffsetCommit(response) => error(response.topics[0].partitions[0].error_code),
            other => panic!("{other:?}"),
        }
    }

    fn leave(&mut self, leaving: Vec<Leaving>) -> LeaveGroupResponse {
        let request = LeaveGroupRequest { group_id: "g".into(), members: leaving, ..LeaveGroupRequest::default() };
        match self.call(5, Question::LeaveGroup(request)) {
            Answer::LeaveGroup(response) => response,
            other => panic!("{other:?}"),
        }
    }

    /// These members join together and sync. Returns the generation that each of them got, in the same order.
    fn stabilize(&mut self, members: Vec<JoinGroupRequest>) -> Vec<JoinGroupResponse> {
        let requests: Vec<u64> = members.into_iter().map(|member| self.join(member)).collect();
        self.pass(0);
        let joined: Vec<_> = requests.into_iter().map(|request| self.joined(request).expect("all members joined")).collect();
        let requests: Vec<u64> = joined.iter().map(|response| self.sync(&response.member_id, response)).collect();
        for (request, response) in requests.into_iter().zip(&joined) {
            let synced = self.synced(request).expect("the leader has synced");
            assert_eq!((error(synced.error_code), &synced.assignment[..]), (ErrorCode::None, response.member_id.as_bytes()));
        }
        joined
    }

    /// A stable group of so many new members.
    fn group_of(&mut self, members: usize) -> Vec<JoinGroupResponse> {
        let members = (0..members).map(|_| self.new_id()).collect::<Vec<_>>();
        self.stabilize(members.iter().map(|id| consumer(id)).collect())
    }
}
