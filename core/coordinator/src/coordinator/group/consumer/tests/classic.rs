//! Simulates a consumer that uses the classic protocol, for tests. An eager consumer gives up all partitions before it rejoins. A
//! cooperative consumer gives up only those that its new assignment lacks (KIP-429).

use super::*;
use crate::protocol::messages::heartbeat::HeartbeatRequest;
use crate::protocol::messages::join_group::{JoinGroupRequest, JoinGroupResponse, request::Protocols};
use crate::protocol::messages::leave_group::{LeaveGroupRequest, request::Members};
use crate::protocol::messages::stored::consumer_protocol_assignment::{AssignedPartitions, ConsumerProtocolAssignment};
use crate::protocol::messages::stored::consumer_protocol_subscription::{ConsumerProtocolSubscription, OwnedPartitions};
use crate::protocol::messages::sync_group::{SyncGroupRequest, request::Assignments};
use crate::sorted::SortedMap;

/// The version of subscriptions and assignments.
const VERSION: i16 = 1;

#[derive(Clone, Debug)]
pub struct Classic {
    pub id: Text,
    pub instance: Option<&'static str>,
    pub topic: &'static str,
    pub generation: i32,
    pub owned: Vec<i32>,
    pub step: Step,
    pub is_cooperative: bool,
}

#[derive(Clone, PartialEq, Debug)]
pub enum Step {
    /// Has to join.
    Out,
    /// JoinGroup number so has no answer yet.
    Joining(u64),
    /// SyncGroup number so has no answer yet.
    Syncing(u64),
    /// Sends heartbeats.
    In,
}

impl Classic {
    pub fn new(topic: &'static str) -> Classic {
        Classic {
            id: Text::default(),
            instance: None,
            topic,
            generation: -1,
            owned: Vec::new(),
            step: Step::Out,
            is_cooperative: false,
        }
    }

    /// Does what comes next. `partitions` are those of the topic, for the case that it leads the group.
    pub fn go_on(&mut self, rig: &mut Rig, partitions: i32) {
        match self.step {
            Step::Out => {
                if !self.is_cooperative {
                    self.owned.clear();
                }
                self.step = Step::Joining(rig.ask(5, Question::JoinGroup(self.join())));
                self.hear(rig, partitions);
            }
            Step::Joining(_) | Step::Syncing(_) => self.hear(rig, partitions),
            Step::In => {
                let request = HeartbeatRequest {
                    group_id: GROUP.into(),
                    generation_id: self.generation,
                    member_id: self.id.clone(),
                    group_instance_id: self.instance.map(Text::from),
                };
                let Answer::Heartbeat(answer) = rig.call(3, Question::Heartbeat(request)) else { panic!("a heartbeat") };
                self.check(answer.error_code);
            }
        }
    }

    pub fn join(&self) -> JoinGroupRequest {
        let subscription = ConsumerProtocolSubscription {
            topics: vec![self.topic.into()],
            owned_partitions: vec![OwnedPartitions { topic: "t".into(), partitions: self.owned.clone() }],
            ..ConsumerProtocolSubscription::default()
        };
        let metadata = subscription.to_bytes(VERSION);
        JoinGroupRequest {
            group_id: GROUP.into(),
            session_timeout_ms: 10_000,
            rebalance_timeout_ms: 20_000,
            member_id: self.id.clone(),
            group_instance_id: self.instance.map(Text::from),
            protocol_type: "consumer".into(),
            protocols: vec![Protocols { name: "range".into(), metadata }],
            ..JoinGroupRequest::default()
        }
    }

    fn hear(&mut self, rig: &mut Rig, partitions: i32) {
        match self.step {
            Step::Joining(request) => match rig.answer(request) {
                Some(Ok(Answer::JoinGroup(answer))) => self.sync(rig, partitions, answer),
                Some(answer) => self.step = answer.map(|answer| panic!("{answer:?}")).unwrap_or(Step::Out),
                None => {}
            },
            Step::Syncing(request) => match rig.answer(request) {
                Some(Ok(Answer::SyncGroup(answer))) => {
                    self.step = Step::In;
                    if self.check(answer.error_code) && !answer.assignment.is_empty() {
                        assert_eq!(answer.assignment[..2], VERSION.to_be_bytes(), "it is in the version of the metadata");
                        let assignment = ConsumerProtocolAssignment::from_bytes(&answer.assignment).expect("an assignment");
                        self.owned = assignment.assigned_partitions.into_iter().flat_map(|topic| topic.partitions).collect();
                    }
                }
                Some(answer) => self.step = answer.map(|answer| panic!("{answer:?}")).unwrap_or(Step::Out),
                None => {}
            },
            Step::Out | Step::In => {}
        }
    }

    fn sync(&mut self, rig: &mut Rig, partitions: i32, answer: JoinGroupResponse) {
        self.step = Step::In;
        if ErrorCode::from_code(answer.error_code) == Some(ErrorCode::MemberIdRequired) {
            (self.id, self.step) = (answer.member_id, Step::Out);
            return self.go_on(rig, partitions);
        }
        if !self.check(answer.error_code) {
            return;
        }
        (self.id, self.generation) = (answer.member_id, answer.generation_id);
        let mut shares: SortedMap<Text, Vec<i32>> =
            answer.members.iter().map(|member| (member.member_id.clone(), vec![])).collect();
        for (partition, member) in (0..partitions).zip(answer.members.iter().cycle()) {
            shares.entry(member.member_id.clone()).or_default().push(partition);
        }
        let assignments = shares.into_iter().map(|(member_id, partitions)| {
            let assigned_partitions = vec![AssignedPartitions { topic: self.topic.into(), partitions }];
            let assignment = ConsumerProtocolAssignment { assigned_partitions, user_data: None };
            Assignments { member_id, assignment: assignment.to_bytes(VERSION) }
        });
        let request = SyncGroupRequest {
            group_id: GROUP.into(),
            generation_id: self.generation,
            member_id: self.id.clone(),
            group_instance_id: self.instance.map(Text::from),
            assignments: assignments.collect(),
            ..SyncGroupRequest::default()
        };
        self.step = Step::Syncing(rig.ask(3, Question::SyncGroup(request)));
        self.hear(rig, partitions);
    }

    /// Whether there is no error. With one it has to join again, perhaps as another member.
    fn check(&mut self, error: i16) -> bool {
        let error = ErrorCode::from_code(error).expect("Kafka knows it");
        if error == ErrorCode::None {
            return true;
        }
        self.step = Step::Out;
        if error != ErrorCode::RebalanceInProgress {
            let is_expected =
                [ErrorCode::IllegalGeneration, ErrorCode::UnknownMemberId, ErrorCode::FencedInstanceId].contains(&error);
            assert!(is_expected, "{error}");
            self.id = Text::default();
        }
        if error != ErrorCode::RebalanceInProgress || !self.is_cooperative {
            self.owned.clear();
        }
        false
    }

    pub fn leave(&mut self, rig: &mut Rig) {
        let members = vec![Members { member_id: self.id.clone(), ..Members::default() }];
        rig.call(4, Question::LeaveGroup(LeaveGroupRequest { group_id: GROUP.into(), members, ..LeaveGroupRequest::default() }));
        *self = Classic { is_cooperative: self.is_cooperative, ..Classic::new(self.topic) };
    }
}
