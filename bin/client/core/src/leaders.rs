//! [`Leaders`]: a machine's copy of the metadata of its topics.

use crate::{Exchange, Failure, RequestId, Target, TopicPartition};
use ottla_base::protocol::messages::metadata::{MetadataRequest, request, response};
use ottla_base::protocol::{ErrorCode, Text};
use std::collections::{BTreeMap, BTreeSet};
use std::task::{Poll, ready};

/// The topics as the last Metadata described them.
#[derive(Debug, Default)]
pub(crate) struct Leaders {
    topics: BTreeMap<Text, Result<BTreeMap<i32, response::Partitions>, Failure>>,
    in_flight: Option<RequestId>,
}

impl Leaders {
    /// Asks once about these topics. Never creates one.
    pub(crate) fn poll_refresh<'a>(
        &mut self,
        exchange: &mut Exchange,
        topics: impl Iterator<Item = &'a Text>,
    ) -> Poll<Result<(), Failure>> {
        let id = *self.in_flight.get_or_insert_with(|| {
            let named = |name: &Text| request::Topics { name: Some(name.clone()), ..Default::default() };
            let topics = Some(BTreeSet::from_iter(topics).into_iter().map(named).collect());
            exchange.send(Target::Any, MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() }).id
        });
        let result = ready!(exchange.poll::<MetadataRequest>(id));
        self.in_flight = None;
        let metadata = result?;
        exchange.outputs.brokers.extend(metadata.brokers.into_iter().map(|broker| (broker.node_id, (broker.host, broker.port))));
        for topic in metadata.topics {
            let name = topic.name.unwrap_or_default();
            let partitions = topic.partitions.into_iter().map(|partition| (partition.partition_index, partition)).collect();
            let described = Failure::check(topic.error_code, None, || format!("topic {name}")).map(|()| partitions);
            self.topics.insert(name, described);
        }
        Poll::Ready(Ok(()))
    }

    pub(crate) fn partition_count(&self, topic: &str) -> Result<i32, Failure> {
        match self.topics.get(topic) {
            Some(Ok(partitions)) => Ok(i32::try_from(partitions.len()).unwrap_or(i32::MAX)),
            Some(Err(failure)) => Err(failure.clone()),
            None => Err(Failure::of(ErrorCode::LeaderNotAvailable, format_args!("topic {topic}"))),
        }
    }

    pub(crate) fn leader(&self, at: &TopicPartition) -> Result<i32, Failure> {
        self.replica(at, None)
    }

    /// The broker `near` if it has a replica in sync, else the leader.
    pub(crate) fn replica(&self, at: &TopicPartition, near: Option<i32>) -> Result<i32, Failure> {
        let partition = match self.topics.get(&at.topic) {
            Some(Ok(partitions)) => partitions.get(&at.partition),
            Some(Err(failure)) if failure.is_unknown_topic() => None,
            Some(Err(failure)) => return Err(failure.clone()),
            None => return Err(Failure::of(ErrorCode::LeaderNotAvailable, at)),
        };
        let partition = partition.ok_or_else(|| Failure::of(ErrorCode::UnknownTopicOrPartition, at))?;
        let broker = near.filter(|near| partition.isr_nodes.contains(near)).unwrap_or(partition.leader_id);
        if broker >= 0 { Ok(broker) } else { Err(Failure::of(ErrorCode::LeaderNotAvailable, at)) }
    }

    /// The partition has no known leader until the next refresh.
    pub(crate) fn forget(&mut self, at: &TopicPartition) {
        if let Some(Ok(partitions)) = self.topics.get_mut(&at.topic)
            && let Some(partition) = partitions.get_mut(&at.partition)
        {
            partition.leader_id = -1;
        }
    }

    pub(crate) fn forget_all(&mut self) {
        self.topics.clear();
    }
}
