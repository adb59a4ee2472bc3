//! A consumer of a story. Whenever time passes, it takes part in its group by itself, as Kafka's consumers do.
//!
//! The consumer reads and commits only on command, and knows nothing of the other consumers. It reports each partition that it
//! gets or gives up, in the words of Kafka's `ConsumerRebalanceListener`.
//!
//! Source: Kafka's `AbstractCoordinator` and `ConsumerCoordinator`; KIP-345, KIP-429, KIP-848.

mod streams;

use super::actor::error_name;
use super::coordinator::{Key, coordinator};
use bytes::Bytes;
use ottla_core::protocol::messages::consumer_group_heartbeat::{self as beat, ConsumerGroupHeartbeatRequest};
use ottla_core::protocol::messages::heartbeat::HeartbeatRequest;
use ottla_core::protocol::messages::join_group::{self, JoinGroupRequest, JoinGroupResponse};
use ottla_core::protocol::messages::leave_group::{self, LeaveGroupRequest};
use ottla_core::protocol::messages::metadata::{self, MetadataRequest};
use ottla_core::protocol::messages::streams_group_heartbeat::StreamsGroupHeartbeatRequest;
use ottla_core::protocol::messages::sync_group::{self, SyncGroupRequest, SyncGroupResponse};
use ottla_core::protocol::{ErrorCode, Text, Uuid};
use ottla_core::sorted::{SortedMap, SortedSet};
use ottla_sim::story::{NoAnswer, Ticket, World, assigned, share, subscription};

/// A partition by the name of its topic.
pub(super) type Partition = (String, i32);

/// Defaults of Kafka's consumers: `heartbeat.interval.ms` and `request.timeout.ms`.
const HEARTBEAT_US: u64 = 3_000_000;
const PATIENCE_US: u64 = 30_000_000;

/// `group.consumer.assignment.interval.ms`: a change may reach the members so much later.
const ASSIGNMENT_US: u64 = 1_000_000;

/// The protocol type of consumers in the classic protocol.
const PROTOCOL_TYPE: &str = "consumer";

/// How the members of a group share partitions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Protocol {
    /// Classic; members give up all partitions in a rebalance.
    Eager,
    /// Classic; members keep the partitions that stay.
    Cooperative,
    /// The coordinator assigns partitions.
    Consumer,
    /// The coordinator assigns the tasks of a Streams application.
    Streams,
}

/// The settings of a consumer.
#[derive(Clone, Debug)]
pub(super) struct Settings {
    pub(super) group: String,
    pub(super) topics: Vec<String>,
    /// A regular expression that finds the topics instead; only in the consumer protocol.
    pub(super) pattern: Option<Text>,
    pub(super) protocol: Protocol,
    pub(super) instance: Option<Text>,
    pub(super) session_ms: i32,
    /// `max.poll.interval.ms`, which is also its rebalance timeout.
    pub(super) poll_interval_ms: i32,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Process {
    Running,
    Paused,
    Ended,
}

#[derive(Debug)]
enum Stage {
    /// It has to join.
    Outside,
    /// It has joined a classic group. The leader has the assignments of all members.
    Joined(Vec<(Text, Bytes)>),
    Stable,
}

#[derive(Clone, Copy, Debug)]
enum Asked {
    Join,
    Sync,
    Heartbeat,
    ConsumerHeartbeat,
    StreamsHeartbeat,
}

#[derive(Clone, Copy, Debug)]
struct Waiting {
    asked: Asked,
    ticket: Ticket,
    at: i32,
    sent_at: u64,
}

/// One consumer; it keeps its name when its process restarts.
#[derive(Debug)]
pub(super) struct Consumer {
    pub(super) name: String,
    pub(super) settings: Settings,
    /// The offset that it reads next, of each partition that it has. `None`: it begins at the committed offset.
    pub(super) positions: SortedMap<Partition, Option<i64>>,
    /// The tasks of which a member of a streams group keeps a copy.
    standby: SortedSet<Partition>,
    /// The partitions of its topics, by topic id.
    known: SortedMap<Uuid, SortedSet<Partition>>,
    client: usize,
    process: Process,
    coordinator: Option<i32>,
    /// The ids of all its processes. The last one is the present member id.
    ids: Vec<Text>,
    /// Generation or member epoch.
    epoch: i32,
    stage: Stage,
    waiting: Option<Waiting>,
    heartbeat_at: u64,
    /// When it sent the last heartbeat that the coordinator has answered, and when its place in the group last changed.
    heard_at: u64,
    changed_at: u64,
    news: Vec<String>,
}

impl Consumer {
    /// `client` has to have connections of its own, because JoinGroup waits for the other members.
    pub(super) fn new(name: &str, client: usize, settings: Settings) -> Consumer {
        Consumer {
            name: name.to_string(),
            settings,
            positions: SortedMap::new(),
            standby: SortedSet::new(),
            known: SortedMap::new(),
            client,
            process: Process::Ended,
            coordinator: None,
            ids: Vec::new(),
            epoch: 0,
            stage: Stage::Outside,
            waiting: None,
            heartbeat_at: 0,
            heard_at: 0,
            changed_at: 0,
            news: Vec::new(),
        }
    }

    /// Starts a process that knows nothing of the one before.
    pub(super) fn start(&mut self, now: u64) {
        self.ids.push(self.new_id());
        (self.process, self.changed_at) = (Process::Running, now);
    }

    /// A consumer of the consumer protocol draws its id itself. The coordinator names the others.
    fn new_id(&self) -> Text {
        let is_named = !self.is_classic();
        if is_named { format!("{}-{}", self.name, self.ids.len() + 1).into() } else { Text::default() }
    }

    fn is_classic(&self) -> bool {
        matches!(self.settings.protocol, Protocol::Eager | Protocol::Cooperative)
    }

    /// Ends the process, without a word to the coordinator.
    pub(super) fn kill(&mut self, world: &mut World) {
        if let Some(at) = self.coordinator.take() {
            world.disconnect(self.client, broker(at));
        }
        self.positions.clear();
        self.standby.clear();
        (self.process, self.stage, self.waiting, self.epoch) = (Process::Ended, Stage::Outside, None, 0);
        self.changed_at = world.now_us();
    }

    /// A paused process sends nothing, and no timeout of its own ends.
    pub(super) fn pause(&mut self) {
        self.process = Process::Paused;
    }

    pub(super) fn resume(&mut self, now: u64) {
        (self.process, self.changed_at) = (Process::Running, now);
    }

    pub(super) fn is_running(&self) -> bool {
        self.process == Process::Running
    }

    pub(super) fn is_down(&self) -> bool {
        self.process == Process::Ended
    }

    /// Its member id, and its generation or member epoch.
    pub(super) fn place(&self) -> (Text, i32) {
        (self.ids.last().cloned().unwrap_or_default(), self.epoch)
    }

    /// Whether a process of this consumer had this member id.
    pub(super) fn had_id(&self, id: &Text) -> bool {
        self.ids.contains(id)
    }

    pub(super) fn changed_at(&self) -> u64 {
        self.changed_at
    }

    /// Whether the coordinator has confirmed the consumer's place some time after the last change of its group.
    pub(super) fn is_settled(&self, changed_at: u64) -> bool {
        !self.is_running() || matches!(self.stage, Stage::Stable) && self.heard_at > changed_at + ASSIGNMENT_US
    }

    /// Takes the answer that has come, and sends the next request if one is due. Returns its news.
    pub(super) fn take_part(&mut self, world: &mut World, brokers: &[i32]) -> Vec<String> {
        if self.is_running() {
            self.receive(world);
        }
        let is_due = !matches!(self.stage, Stage::Stable) || world.now_us() >= self.heartbeat_at;
        if self.is_running() && self.waiting.is_none() && is_due {
            self.coordinator =
                self.coordinator.or_else(|| coordinator(world, self.client, brokers, &Key::from(self.settings.group.as_str())));
            self.refresh(world, brokers);
            if let Some(at) = self.coordinator {
                self.send(world, at);
            }
        }
        std::mem::take(&mut self.news)
    }

    fn send(&mut self, world: &mut World, at: i32) {
        let (client, to, sent_at) = (self.client, broker(at), world.now_us());
        let (group_id, group_instance_id) = (Text::from(&self.settings.group), self.settings.instance.clone());
        let (member_id, generation_id) = self.place();
        let (asked, ticket) = match &self.stage {
            _ if self.settings.protocol == Protocol::Consumer => {
                let request = self.consumer_heartbeat(self.epoch);
                (Asked::ConsumerHeartbeat, world.send(client, to, 1, &request))
            }
            _ if self.settings.protocol == Protocol::Streams => {
                (Asked::StreamsHeartbeat, world.send(client, to, 0, &self.streams_heartbeat(self.epoch)))
            }
            Stage::Outside => {
                if self.settings.protocol == Protocol::Eager {
                    self.keep("revoked", &SortedSet::new());
                }
                (Asked::Join, world.send(client, to, 9, &self.join()))
            }
            Stage::Joined(shares) => {
                let share = |(member_id, assignment): &(Text, Bytes)| sync_group::request::Assignments {
                    member_id: member_id.clone(),
                    assignment: assignment.clone(),
                };
                let assignments = shares.iter().map(share).collect();
                let protocol_type = Some(PROTOCOL_TYPE.into());
                let protocol_name = Some(self.protocol_name());
                let request = SyncGroupRequest {
                    group_id,
                    generation_id,
                    member_id,
                    group_instance_id,
                    protocol_type,
                    protocol_name,
                    assignments,
                };
                (Asked::Sync, world.send(client, to, 5, &request))
            }
            Stage::Stable => {
                let request = HeartbeatRequest { group_id, generation_id, member_id, group_instance_id };
                (Asked::Heartbeat, world.send(client, to, 4, &request))
            }
        };
        self.waiting = Some(Waiting { asked, ticket, at, sent_at });
    }

    fn receive(&mut self, world: &mut World) {
        let Some(waiting) = self.waiting.take() else { return };
        let Waiting { asked, ticket, at, sent_at } = waiting;
        let code = match asked {
            Asked::Join => world.answer::<JoinGroupRequest>(ticket, 0).map(|response| self.joined(response)),
            Asked::Sync => world.answer::<SyncGroupRequest>(ticket, 0).map(|response| self.synced(world.now_us(), &response)),
            Asked::Heartbeat => world.answer::<HeartbeatRequest>(ticket, 0).map(|response| response.error_code),
            Asked::ConsumerHeartbeat => {
                world.answer::<ConsumerGroupHeartbeatRequest>(ticket, 0).map(|response| self.heard(world.now_us(), &response))
            }
            Asked::StreamsHeartbeat => {
                let response = world.answer::<StreamsGroupHeartbeatRequest>(ticket, 0);
                response.map(|response| self.heard_of_tasks(world.now_us(), &response))
            }
        };
        let is_patient = matches!(asked, Asked::Join) || world.now_us() < sent_at + PATIENCE_US;
        match code {
            Ok(0) => {
                self.heard_at = sent_at;
                if self.is_classic() {
                    self.heartbeat_at = world.now_us() + HEARTBEAT_US;
                }
            }
            Ok(code) => self.refused(code),
            Err(NoAnswer::TimedOut) if is_patient => self.waiting = Some(waiting),
            Err(_) => {
                world.disconnect(self.client, broker(at));
                self.coordinator = None;
            }
        }
    }

    fn refused(&mut self, code: i16) {
        let is = |errors: &[ErrorCode]| errors.iter().any(|error| error.code() == code);
        if is(&[ErrorCode::NotCoordinator, ErrorCode::CoordinatorNotAvailable, ErrorCode::CoordinatorLoadInProgress]) {
            self.coordinator = None;
        } else if is(&[ErrorCode::RebalanceInProgress]) {
            self.stage = Stage::Outside;
        } else if is(&[ErrorCode::UnknownMemberId, ErrorCode::IllegalGeneration, ErrorCode::FencedMemberEpoch]) {
            self.keep("lost", &SortedSet::new());
            self.standby.clear();
            if is(&[ErrorCode::UnknownMemberId]) && self.is_classic() {
                self.ids.push(Text::default());
            }
            (self.epoch, self.stage) = (0, Stage::Outside);
        } else {
            self.stop(code);
        }
    }

    /// Kafka's consumers end with an exception after these errors.
    fn stop(&mut self, code: i16) {
        self.positions.clear();
        (self.process, self.stage) = (Process::Ended, Stage::Outside);
        self.news.push(format!("{} stops: {}", self.name, error_name(code)));
    }

    /// Gives up all partitions but these.
    fn keep(&mut self, word: &str, share: &SortedSet<Partition>) {
        let given: Vec<Partition> = self.positions.keys().filter(|partition| !share.contains(*partition)).cloned().collect();
        self.positions.retain(|partition, _| share.contains(partition));
        if !given.is_empty() {
            self.news.push(format!("{}: {word} {}", self.name, names(&given)));
        }
    }

    /// Has these partitions from here on. Returns whether it gave up others.
    fn take(&mut self, now: u64, share: &SortedSet<Partition>) -> bool {
        let before = self.positions.len();
        self.keep("revoked", share);
        let has_given = self.positions.len() < before;
        let new: Vec<Partition> = share.iter().filter(|partition| !self.positions.contains_key(*partition)).cloned().collect();
        if !new.is_empty() {
            self.news.push(format!("{}: assigned {}", self.name, names(&new)));
        }
        self.positions.extend(new.into_iter().map(|partition| (partition, None)));
        self.changed_at = now;
        has_given
    }

    // ---- classic protocol ----

    fn protocol_name(&self) -> Text {
        if self.settings.protocol == Protocol::Eager { "range".into() } else { "cooperative-sticky".into() }
    }

    fn join(&self) -> JoinGroupRequest {
        let (member_id, generation) = self.place();
        let metadata = subscription(&self.settings.topics, self.positions.keys().cloned().collect(), generation);
        JoinGroupRequest {
            group_id: Text::from(&self.settings.group),
            session_timeout_ms: self.settings.session_ms,
            rebalance_timeout_ms: self.settings.poll_interval_ms,
            member_id,
            group_instance_id: self.settings.instance.clone(),
            protocol_type: PROTOCOL_TYPE.into(),
            protocols: vec![join_group::request::Protocols { name: self.protocol_name(), metadata }],
            reason: None,
        }
    }

    fn joined(&mut self, response: JoinGroupResponse) -> i16 {
        let is_named = response.error_code == ErrorCode::MemberIdRequired.code();
        if response.error_code != 0 && !is_named {
            return response.error_code;
        }
        if let Some(id) = self.ids.last_mut() {
            *id = response.member_id.clone();
        }
        if is_named {
            return 0;
        }
        let mut shares = Vec::new();
        if response.leader == response.member_id && !response.skip_assignment {
            let partitions = self.known.values().flatten().cloned().collect();
            shares = share(&response, &partitions).expect("the coordinator does not change subscriptions");
        }
        (self.epoch, self.stage) = (response.generation_id, Stage::Joined(shares));
        0
    }

    fn synced(&mut self, now: u64, response: &SyncGroupResponse) -> i16 {
        if response.error_code == 0 {
            let share = assigned(&response.assignment).expect("the coordinator does not change assignments");
            // The others get the partitions that this member has given up when it joins again.
            let has_given = self.take(now, &share);
            self.stage = if has_given { Stage::Outside } else { Stage::Stable };
        }
        response.error_code
    }

    // ---- consumer protocol ----

    fn consumer_heartbeat(&self, epoch: i32) -> ConsumerGroupHeartbeatRequest {
        let owned = self.known.iter().map(|(topic_id, partitions)| {
            let owned = partitions.iter().filter(|partition| self.positions.contains_key(*partition));
            beat::request::TopicPartitions { topic_id: *topic_id, partitions: owned.map(|(_, partition)| *partition).collect() }
        });
        ConsumerGroupHeartbeatRequest {
            group_id: Text::from(&self.settings.group),
            member_id: self.place().0,
            member_epoch: epoch,
            instance_id: self.settings.instance.clone(),
            rebalance_timeout_ms: self.settings.poll_interval_ms,
            subscribed_topic_names: Some(self.settings.topics.iter().map(Text::from).collect()),
            subscribed_topic_regex: self.settings.pattern.clone(),
            topic_partitions: Some(owned.filter(|topic| !topic.partitions.is_empty()).collect()),
            ..Default::default()
        }
    }

    fn heard(&mut self, now: u64, response: &beat::ConsumerGroupHeartbeatResponse) -> i16 {
        if response.error_code != 0 {
            return response.error_code;
        }
        if self.epoch != response.member_epoch {
            self.changed_at = now;
        }
        (self.epoch, self.stage) = (response.member_epoch, Stage::Stable);
        self.heartbeat_at = now + u64::try_from(response.heartbeat_interval_ms).unwrap_or(0) * 1_000;
        if let Some(assignment) = &response.assignment {
            let mut share = SortedSet::new();
            for topic in &assignment.topic_partitions {
                let partitions = self.known.get(&topic.topic_id).into_iter().flatten();
                share.extend(partitions.filter(|(_, partition)| topic.partitions.contains(partition)).cloned());
            }
            if !share.iter().eq(self.positions.keys()) {
                self.take(now, &share);
                // The coordinator learns at once that the member has released partitions.
                self.heartbeat_at = now;
            }
        }
        0
    }

    // ---- both ----

    /// Closes the consumer. A static member of a classic group says nothing, so that it can return.
    pub(super) fn leave(&mut self, world: &mut World) -> Result<(), NoAnswer> {
        let (member_id, _) = self.place();
        if let Some(at) = self.coordinator {
            // An answer that the consumer still waits for would come first on the same connection.
            world.disconnect(self.client, broker(at));
            let is_static = self.settings.instance.is_some();
            if self.settings.protocol == Protocol::Consumer {
                let request = self.consumer_heartbeat(if is_static { -2 } else { -1 });
                world.request(self.client, broker(at), 1, &request)?;
            } else if self.settings.protocol == Protocol::Streams {
                world.request(self.client, broker(at), 0, &self.streams_heartbeat(-1))?;
            } else if !is_static {
                let members = vec![leave_group::request::Members { member_id, ..Default::default() }];
                let request = LeaveGroupRequest { group_id: Text::from(&self.settings.group), members, ..Default::default() };
                world.request(self.client, broker(at), 5, &request)?;
            }
        }
        self.kill(world);
        Ok(())
    }

    /// Asks for the partitions of its topics. The coordinator finds those of a pattern, so the consumer then asks for all topics.
    fn refresh(&mut self, world: &mut World, brokers: &[i32]) {
        let topic = |name: &String| metadata::request::Topics { topic_id: Uuid::default(), name: Some(Text::from(name)) };
        let topics = self.settings.pattern.is_none().then(|| self.settings.topics.iter().map(topic).collect());
        let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
        let Some(at) = brokers.first() else { return };
        let Ok(response) = world.request(self.client, broker(*at), 12, &request) else { return };
        let partitions = |topic: metadata::response::Topics| {
            let name = topic.name.unwrap_or_default().to_string();
            (topic.topic_id, topic.partitions.iter().map(|partition| (name.clone(), partition.partition_index)).collect())
        };
        self.known = response.topics.into_iter().map(partitions).collect();
    }
}

pub(super) fn broker(id: i32) -> usize {
    usize::try_from(id).expect("a broker of the cluster")
}

/// `orders/0 orders/1`
pub(super) fn names(partitions: &[Partition]) -> String {
    partitions.iter().map(|(topic, partition)| format!("{topic}/{partition}")).collect::<Vec<_>>().join(" ")
}
