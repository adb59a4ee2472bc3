//! Tests members of the consumer protocol (KIP-848) against the real group coordinator, including the code that loads and writes
//! its records.

use super::group::ConsumerGroup;
use crate::coordinator::group::rig::Rig;
use crate::coordinator::group::{Answer, Question, Record};
use crate::ids::{TopicId, TopicPartition};
use crate::protocol::messages::consumer_group_heartbeat::request::TopicPartitions;
use crate::protocol::messages::consumer_group_heartbeat::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use crate::protocol::{ErrorCode, Text};
use crate::sorted::SortedSet;

mod changes;
mod classic;
mod golden;
mod limits;
mod mixed;
mod protocol;
mod random;

const GROUP: &str = "g";

/// A consumer, as clients implement it.
#[derive(Clone, Debug)]
struct Consumer {
    id: &'static str,
    instance: Option<&'static str>,
    topics: Vec<&'static str>,
    pattern: Option<&'static str>,
    epoch: i32,
    owned: SortedSet<TopicPartition>,
}

impl Consumer {
    fn new(id: &'static str, topics: &[&'static str]) -> Consumer {
        Consumer { id, instance: None, topics: topics.to_vec(), pattern: None, epoch: 0, owned: SortedSet::new() }
    }

    /// A request with the fields that a client always sends.
    fn request(&self) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: self.id.into(),
            member_epoch: self.epoch,
            instance_id: self.instance.map(Text::from),
            ..ConsumerGroupHeartbeatRequest::default()
        }
    }

    /// Joins, or names everything again.
    fn full(&self) -> ConsumerGroupHeartbeatRequest {
        let owned = super::partitions::by_topic(self.owned.iter().copied()).into_iter();
        ConsumerGroupHeartbeatRequest {
            rebalance_timeout_ms: 30_000,
            subscribed_topic_names: Some(self.topics.iter().map(|topic| Text::from(*topic)).collect()),
            subscribed_topic_regex: self.pattern.map(Text::from),
            topic_partitions: Some(
                owned.map(|(topic, partitions)| TopicPartitions { topic_id: topic.into(), partitions }).collect(),
            ),
            ..self.request()
        }
    }

    /// Sends a full heartbeat, and takes the answer in.
    fn beat(&mut self, rig: &mut Rig) -> ConsumerGroupHeartbeatResponse {
        let answer = send(rig, self.full());
        self.take(&answer);
        answer
    }

    /// Sends a heartbeat without anything new.
    fn plain(&mut self, rig: &mut Rig) -> ConsumerGroupHeartbeatResponse {
        let answer = send(rig, self.request());
        self.take(&answer);
        answer
    }

    fn take(&mut self, answer: &ConsumerGroupHeartbeatResponse) {
        if error(answer) != ErrorCode::None {
            (self.epoch, self.owned) = (0, SortedSet::new());
            return;
        }
        self.epoch = answer.member_epoch;
        if let Some(assignment) = &answer.assignment {
            let topics = assignment.topic_partitions.iter();
            self.owned = topics.flat_map(|topic| super::group::partitions(topic.topic_id, topic.partitions.clone())).collect();
        }
    }

    fn leave(&mut self, rig: &mut Rig) {
        self.epoch = -1;
        assert_eq!(error(&self.plain(rig)), ErrorCode::None);
        (self.epoch, self.owned) = (0, SortedSet::new());
    }

    /// Its partitions of the topic.
    fn partitions(&self, topic: TopicId) -> Vec<i32> {
        self.owned.iter().filter(|partition| partition.topic == topic).map(|partition| partition.partition).collect()
    }
}

fn send(rig: &mut Rig, request: ConsumerGroupHeartbeatRequest) -> ConsumerGroupHeartbeatResponse {
    let answer = rig.call(1, Question::ConsumerGroupHeartbeat(request));
    let Answer::ConsumerGroupHeartbeat(answer) = answer else { panic!("{answer:?}") };
    answer
}

fn error(answer: &ConsumerGroupHeartbeatResponse) -> ErrorCode {
    ErrorCode::from_code(answer.error_code).expect("Kafka knows it")
}

fn group(rig: &Rig) -> &ConsumerGroup {
    rig.groups().consumer(GROUP).expect("there is one")
}
