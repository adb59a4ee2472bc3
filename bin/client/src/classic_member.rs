//! [`ClassicMember`]: a member of a consumer group in the protocol `classic`.
//!
//! In the classic group protocol, all members release their partitions when a rebalance starts. The coordinator then chooses one
//! member as the group leader, which assigns the partitions. This client has only the `range` assignor ([`assign`]), so the
//! other members must support it too.
//!
//! Source: Kafka's `ConsumerCoordinator`; KIP-62 (heartbeats), KIP-394 (MEMBER_ID_REQUIRED).

use super::heartbeats::Heartbeats;
use super::member::{Member, Standing};
use super::range_assignor::{Subscriber, assign};
use super::{Assignment, Client, Committed, Committer, Failure, Link, Retries, Target, TopicPartition};
use ottla_base::protocol::messages::heartbeat::HeartbeatRequest;
use ottla_base::protocol::messages::join_group::{self, JoinGroupRequest, JoinGroupResponse};
use ottla_base::protocol::messages::leave_group::{self, LeaveGroupRequest};
use ottla_base::protocol::messages::stored::consumer_protocol_assignment::{AssignedPartitions, ConsumerProtocolAssignment};
use ottla_base::protocol::messages::stored::consumer_protocol_subscription::ConsumerProtocolSubscription;
use ottla_base::protocol::messages::sync_group::{self, SyncGroupRequest};
use ottla_base::protocol::{Bytes, ErrorCode, Text};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Kafka's name for groups of consumers.
const PROTOCOL_TYPE: &str = "consumer";
/// The name of the assignor.
const ASSIGNOR: &str = "range";
/// Version of subscriptions and assignments. Readers of older versions ignore what follows the fields they know.
const STORED_VERSION: i16 = 3;
/// The coordinator removes a member that sends no heartbeat for so long. Kafka's default of `session.timeout.ms`.
const SESSION_TIMEOUT: Duration = Duration::from_secs(45);
/// Time for a member to join again when a rebalance starts: the default of Kafka's consumers (`max.poll.interval.ms`).
const REBALANCE_TIMEOUT: Duration = Duration::from_secs(300);
/// The coordinator answers this much later than the rebalance timeout at most.
const ANSWER_MARGIN: Duration = Duration::from_secs(5);
/// Time between two heartbeats: Kafka's default. It is less in a short session.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(3);
/// Time for the answer to a heartbeat.
const HEARTBEAT_PATIENCE: Duration = Duration::from_secs(10);
/// How often the leader looks for new partitions.
const LOOK_EVERY: Duration = Duration::from_secs(10);

/// A member.
#[derive(Debug)]
pub struct ClassicMember {
    group: Text,
    session_timeout: Duration,
    topics: BTreeSet<Text>,
    /// Empty until the coordinator gave one.
    id: Text,
    generation: i32,
    heartbeats: Option<Heartbeats>,
    /// If this member leads the group.
    lead: Option<Lead>,
}

/// The facts by which a leader shared out the partitions.
#[derive(Debug)]
struct Lead {
    /// The topics of all members.
    topics: BTreeSet<Text>,
    /// The number of partitions of each topic that exists.
    partitions: BTreeMap<Text, usize>,
    /// When it looked for them.
    looked: Instant,
}

impl ClassicMember {
    /// A member that has not joined yet.
    pub fn new(group: &str) -> ClassicMember {
        ClassicMember {
            group: Text::from(group),
            session_timeout: SESSION_TIMEOUT,
            topics: BTreeSet::new(),
            id: Text::default(),
            generation: -1,
            heartbeats: None,
            lead: None,
        }
    }

    /// The same member, which the coordinator removes after this time without a heartbeat.
    pub fn with_session_timeout(self, session_timeout: Duration) -> ClassicMember {
        ClassicMember { session_timeout, ..self }
    }

    /// One rebalance.
    fn take_part(&mut self, client: &mut Client, coordinator: i32) -> Result<Assignment, Failure> {
        let mut joined = self.ask_to_join(client, coordinator)?;
        if joined.error_code == ErrorCode::MemberIdRequired.code() {
            self.id = joined.member_id;
            joined = self.ask_to_join(client, coordinator)?;
        }
        Failure::check(joined.error_code, None, || self.about())?;
        (self.id, self.generation, self.lead) = (joined.member_id.clone(), joined.generation_id, None);
        let assignments = if joined.leader == joined.member_id { self.lead(client, joined.members)? } else { Vec::new() };
        let request = SyncGroupRequest {
            group_id: self.group.clone(),
            generation_id: self.generation,
            member_id: self.id.clone(),
            protocol_type: Some(Text::from(PROTOCOL_TYPE)),
            protocol_name: Some(Text::from(ASSIGNOR)),
            assignments,
            ..Default::default()
        };
        let synced = client.ask_for(REBALANCE_TIMEOUT + ANSWER_MARGIN, Target::Broker(coordinator), &request)?;
        Failure::check(synced.error_code, None, || self.about())?;
        read_assignment(&synced.assignment)
            .ok_or_else(|| Failure::Nonsense(format!("the assignment of {} can't be read", self.about())))
    }

    fn ask_to_join(&self, client: &mut Client, coordinator: i32) -> Result<JoinGroupResponse, Failure> {
        let topics = self.topics.iter().cloned().collect();
        let subscription = ConsumerProtocolSubscription { topics, ..Default::default() };
        let metadata = subscription.to_bytes(STORED_VERSION);
        let request = JoinGroupRequest {
            group_id: self.group.clone(),
            session_timeout_ms: millis(self.session_timeout),
            rebalance_timeout_ms: millis(REBALANCE_TIMEOUT),
            member_id: self.id.clone(),
            protocol_type: Text::from(PROTOCOL_TYPE),
            protocols: vec![join_group::request::Protocols { name: Text::from(ASSIGNOR), metadata }],
            ..Default::default()
        };
        client.ask_for(REBALANCE_TIMEOUT + ANSWER_MARGIN, Target::Broker(coordinator), &request)
    }

    /// Shares out the partitions, as the leader.
    fn lead(
        &mut self,
        client: &mut Client,
        members: Vec<join_group::response::Members>,
    ) -> Result<Vec<sync_group::request::Assignments>, Failure> {
        let unreadable = |id: &Text| Failure::Nonsense(format!("the subscription of member {id} can't be read"));
        let subscriber = |member: join_group::response::Members| {
            let subscription =
                ConsumerProtocolSubscription::from_bytes(&member.metadata).map_err(|_| unreadable(&member.member_id))?;
            let topics = subscription.topics.into_iter().collect();
            Ok(Subscriber { id: member.member_id, instance_id: member.group_instance_id, topics })
        };
        let members = members.into_iter().map(subscriber).collect::<Result<Vec<_>, Failure>>()?;
        let topics: BTreeSet<Text> = members.iter().flat_map(|member| member.topics.iter().cloned()).collect();
        let partitions = client.persist(|client| partition_counts(client, &topics))?;
        let assignments = assign(members, &partitions);
        self.lead = Some(Lead { topics, partitions, looked: Instant::now() });
        let one = |(member_id, assignment): (Text, Assignment)| {
            let topics = assignment.into_iter().map(|(topic, partitions)| AssignedPartitions { topic, partitions });
            let assignment = ConsumerProtocolAssignment { assigned_partitions: topics.collect(), ..Default::default() };
            sync_group::request::Assignments { member_id, assignment: assignment.to_bytes(STORED_VERSION) }
        };
        Ok(assignments.into_iter().map(one).collect())
    }

    fn beat(&mut self, client: &Client, coordinator: i32) -> Result<(), Failure> {
        let request = HeartbeatRequest {
            group_id: self.group.clone(),
            generation_id: self.generation,
            member_id: self.id.clone(),
            ..Default::default()
        };
        let interval = HEARTBEAT_INTERVAL.min(self.session_timeout / 3);
        let beat = move |link: &mut Link| {
            let answer = link.ask(&request, HEARTBEAT_PATIENCE)?;
            Failure::check(answer.error_code, None, || format!("group {}", request.group_id))?;
            Ok(interval)
        };
        self.heartbeats = Some(Heartbeats::start(client, client.address(coordinator)?, beat));
        Ok(())
    }

    /// Whether the member can continue by joining again. Forgets an id that the coordinator does not know.
    fn must_join_after(&mut self, failure: &Failure) -> bool {
        if failure.is(ErrorCode::UnknownMemberId) {
            self.id = Text::default();
        }
        [ErrorCode::RebalanceInProgress, ErrorCode::IllegalGeneration, ErrorCode::UnknownMemberId]
            .map(|code| failure.is(code))
            .contains(&true)
    }

    fn about(&self) -> String {
        format!("group {}", self.group)
    }
}

impl Member for ClassicMember {
    fn subscribe(&mut self, topics: BTreeSet<Text>) -> bool {
        let is_new = self.topics != topics;
        self.topics = topics;
        is_new
    }

    fn join(&mut self, client: &mut Client) -> Result<Assignment, Failure> {
        self.heartbeats = None;
        let mut retries: Option<Retries> = None;
        loop {
            let coordinator = client.persist(|client| client.coordinator(&self.group))?;
            let failure = match self.take_part(client, coordinator) {
                Ok(assignment) => {
                    self.beat(client, coordinator)?;
                    return Ok(assignment);
                }
                Err(failure) => failure,
            };
            let may_pass = failure.may_pass() || self.must_join_after(&failure);
            // The first failure may come after a long rebalance.
            if !may_pass || !retries.get_or_insert_with(|| Retries::new(client, client.patience())).wait(&failure) {
                return Err(failure);
            }
        }
    }

    fn standing(&mut self, client: &mut Client) -> Result<Standing, Failure> {
        match self.heartbeats.as_ref().and_then(Heartbeats::failure) {
            None => {}
            Some(failure) if self.must_join_after(&failure) => return Ok(Standing::Rebalance),
            // The coordinator moved or restarted. The member stays in its generation.
            Some(failure) if failure.may_pass() => {
                let coordinator = client.persist(|client| client.coordinator(&self.group))?;
                self.beat(client, coordinator)?;
            }
            Some(failure) => return Err(failure),
        }
        if let Some(lead) = self.lead.as_mut().filter(|lead| lead.looked.elapsed() >= LOOK_EVERY) {
            lead.looked = Instant::now();
            if client.persist(|client| partition_counts(client, &lead.topics))? != lead.partitions {
                return Ok(Standing::Rebalance);
            }
        }
        Ok(Standing::Stable)
    }

    fn commit(&mut self, client: &mut Client, offsets: &BTreeMap<TopicPartition, Committed>) -> Result<Standing, Failure> {
        let committer = Committer { member_id: &self.id, generation: self.generation };
        match client.commit(&self.group, committer, offsets) {
            Ok(()) => Ok(Standing::Stable),
            Err(failure) if self.must_join_after(&failure) => Ok(Standing::Rebalance),
            Err(failure) => Err(failure),
        }
    }

    fn leave(&mut self, client: &mut Client) -> Result<(), Failure> {
        self.heartbeats = None;
        let id = std::mem::take(&mut self.id);
        if id.is_empty() {
            return Ok(());
        }
        let reason = Some(Text::from("the consumer is being closed"));
        let member = leave_group::request::Members { member_id: id, reason, ..Default::default() };
        let request = LeaveGroupRequest { group_id: self.group.clone(), members: vec![member], ..Default::default() };
        client.ask_coordinator(&self.group, &request, |answer| Failure::check(answer.error_code, None, || self.about()))
    }
}

/// The number of partitions of each topic that exists.
fn partition_counts(client: &mut Client, topics: &BTreeSet<Text>) -> Result<BTreeMap<Text, usize>, Failure> {
    let mut counts = BTreeMap::new();
    for at in client.leaders(topics)?.into_keys() {
        *counts.entry(at.topic).or_insert(0) += 1;
    }
    Ok(counts)
}

fn millis(duration: Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX)
}

/// The partitions of a member. A member that received no assignment has none.
pub fn read_assignment(bytes: &Bytes) -> Option<Assignment> {
    if bytes.is_empty() {
        return Some(Assignment::new());
    }
    let assignment = ConsumerProtocolAssignment::from_bytes(bytes).ok()?;
    Some(assignment.assigned_partitions.into_iter().map(|assigned| (assigned.topic, assigned.partitions)).collect())
}
