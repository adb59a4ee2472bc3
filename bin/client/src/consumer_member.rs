//! [`ConsumerMember`]: a member of a consumer group in the protocol `consumer` (KIP-848).
//!
//! In the consumer protocol (KIP-848), the group coordinator assigns the partitions. Each heartbeat lists the partitions that
//! the member owns, and the response lists those that it should own. When the assignment changes, Ottla's client releases all
//! its partitions before it takes the new ones. That is simpler than the incremental rebalance that the protocol allows.

use super::heartbeats::Heartbeats;
use super::member::{Member, Standing};
use super::{Assignment, Client, Committed, Committer, Failure, Link, Retries, Target, TopicPartition};
use crate::entropy::entropy;
use ottla_base::protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, request,
};
use ottla_base::protocol::{ErrorCode, Text, Uuid};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

/// The epoch of a member that joins.
pub(super) const JOIN: i32 = 0;
/// The epoch of a member that leaves.
pub(super) const LEAVE: i32 = -1;
/// Time for a member to release partitions: the default of Kafka's consumers.
const REBALANCE_TIMEOUT_MS: i32 = 300_000;
/// Time for an answer.
const PATIENCE: Duration = Duration::from_secs(10);

/// The partitions of each topic.
type Owned = BTreeMap<Uuid, Vec<i32>>;

/// A member.
#[derive(Debug)]
pub struct ConsumerMember {
    group: Text,
    topics: BTreeSet<Text>,
    id: Text,
    owned: Owned,
    heard: Arc<Mutex<Heard>>,
    heartbeats: Option<Heartbeats>,
}

/// The newest facts from the coordinator.
#[derive(Default, Debug)]
struct Heard {
    epoch: i32,
    /// Partitions that the member should own, unless it owns them.
    assignment: Option<Owned>,
}

impl Heard {
    fn learn(&mut self, answer: ConsumerGroupHeartbeatResponse) -> Duration {
        self.epoch = answer.member_epoch;
        if let Some(assignment) = answer.assignment {
            self.assignment = Some(assignment.topic_partitions.into_iter().map(|of| (of.topic_id, of.partitions)).collect());
        }
        Duration::from_millis(u64::try_from(answer.heartbeat_interval_ms).unwrap_or(0))
    }
}

impl ConsumerMember {
    /// A member that has not joined yet. Clients choose their ids themselves.
    pub fn new(group: &str) -> Result<ConsumerMember, std::io::Error> {
        Ok(ConsumerMember {
            group: Text::from(group),
            topics: BTreeSet::new(),
            id: member_id()?,
            owned: Owned::new(),
            heard: Arc::default(),
            heartbeats: None,
        })
    }

    fn heard(&self) -> MutexGuard<'_, Heard> {
        self.heard.lock().expect("no thread panics with it")
    }

    fn request(&self, epoch: i32) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest {
            group_id: self.group.clone(),
            member_id: self.id.clone(),
            member_epoch: epoch,
            ..Default::default()
        }
    }

    /// Says which partitions the member owns, until the coordinator agrees.
    fn settle(&mut self, client: &mut Client, coordinator: i32) -> Result<(), Failure> {
        loop {
            let owned = self.owned.iter();
            let owned =
                owned.map(|(topic_id, numbers)| request::TopicPartitions { topic_id: *topic_id, partitions: numbers.clone() });
            let request = ConsumerGroupHeartbeatRequest {
                rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
                subscribed_topic_names: Some(self.topics.iter().cloned().collect()),
                topic_partitions: Some(owned.collect()),
                ..self.request(self.heard().epoch)
            };
            let answer = client.ask(Target::Broker(coordinator), &request)?;
            Failure::check(answer.error_code, answer.error_message.as_ref(), || self.about())?;
            self.heard().learn(answer);
            let assignment = self.heard().assignment.take();
            match assignment {
                Some(assignment) if assignment != self.owned => self.owned = assignment,
                Some(_) | None => return Ok(()),
            }
        }
    }

    /// Keeps the membership, and listens for new partitions.
    fn beat(&mut self, client: &Client, coordinator: i32) -> Result<(), Failure> {
        let (heard, mut request) = (Arc::clone(&self.heard), self.request(JOIN));
        let beat = move |link: &mut Link| {
            request.member_epoch = heard.lock().expect("no thread panics with it").epoch;
            let answer = link.ask(&request, PATIENCE)?;
            Failure::check(answer.error_code, answer.error_message.as_ref(), || format!("group {}", request.group_id))?;
            Ok(heard.lock().expect("no thread panics with it").learn(answer))
        };
        self.heartbeats = Some(Heartbeats::start(client, client.address(coordinator)?, beat));
        Ok(())
    }

    /// Whether the member can continue by joining again. Forgets the epoch if the coordinator removed the member.
    fn must_join_after(&mut self, failure: &Failure) -> bool {
        let is_removed = [ErrorCode::UnknownMemberId, ErrorCode::FencedMemberEpoch].iter().any(|code| failure.is(*code));
        if is_removed {
            *self.heard() = Heard::default();
            self.owned = Owned::new();
        }
        is_removed || failure.is(ErrorCode::StaleMemberEpoch)
    }

    fn about(&self) -> String {
        format!("group {}", self.group)
    }
}

impl Member for ConsumerMember {
    fn subscribe(&mut self, topics: BTreeSet<Text>) -> bool {
        let is_new = self.topics != topics;
        self.topics = topics;
        is_new
    }

    fn join(&mut self, client: &mut Client) -> Result<Assignment, Failure> {
        self.heartbeats = None;
        let assignment = self.heard().assignment.take();
        self.owned = assignment.unwrap_or_else(|| std::mem::take(&mut self.owned));
        let mut retries = Retries::new(client, client.patience());
        loop {
            let coordinator = client.persist(|client| client.coordinator(&self.group))?;
            match self.settle(client, coordinator) {
                Ok(()) => {
                    self.beat(client, coordinator)?;
                    break;
                }
                Err(failure) if (failure.may_pass() || self.must_join_after(&failure)) && retries.wait(&failure) => {}
                Err(failure) => return Err(failure),
            }
        }
        let names: Vec<&str> = self.topics.iter().map(Text::as_str).collect();
        let topics = client.persist(|client| client.metadata(Some(&names)))?.topics;
        let named = topics.into_iter().filter_map(|topic| Some((topic.name?, self.owned.get(&topic.topic_id)?.clone())));
        Ok(named.collect())
    }

    fn standing(&mut self, client: &mut Client) -> Result<Standing, Failure> {
        if self.heard().assignment.as_ref().is_some_and(|assignment| *assignment != self.owned) {
            return Ok(Standing::Rebalance);
        }
        match self.heartbeats.as_ref().and_then(Heartbeats::failure) {
            None => Ok(Standing::Stable),
            Some(failure) if self.must_join_after(&failure) => Ok(Standing::Rebalance),
            // The coordinator moved or restarted.
            Some(failure) if failure.may_pass() => {
                let coordinator = client.persist(|client| client.coordinator(&self.group))?;
                self.beat(client, coordinator)?;
                Ok(Standing::Stable)
            }
            Some(failure) => Err(failure),
        }
    }

    fn commit(&mut self, client: &mut Client, offsets: &BTreeMap<TopicPartition, Committed>) -> Result<Standing, Failure> {
        let committer = Committer { member_id: &self.id, generation: self.heard().epoch };
        match client.commit(&self.group, committer, offsets) {
            Ok(()) => Ok(Standing::Stable),
            Err(failure) if self.must_join_after(&failure) => Ok(Standing::Rebalance),
            Err(failure) => Err(failure),
        }
    }

    fn leave(&mut self, client: &mut Client) -> Result<(), Failure> {
        self.heartbeats = None;
        if self.heard().epoch == JOIN {
            return Ok(());
        }
        let request = self.request(LEAVE);
        client.ask_coordinator(&self.group, &request, |answer| Failure::check(answer.error_code, None, || self.about()))
    }
}

/// A random member id.
pub(super) fn member_id() -> Result<Text, std::io::Error> {
    let [high, low] = entropy()?;
    // Without the highest bit, the id never begins with a dash, as in Kafka.
    let id = Uuid(u128::from(high >> 1) << 64 | u128::from(low));
    Ok(Text::from(id.to_string()))
}
