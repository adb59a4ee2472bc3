//! [`TopicLookup`]: asks for the ids and sizes of topics. With them, a program notices added partitions and recreated topics.

use crate::call::Call;
use crate::{Exchange, Failure};
use ottla_base::protocol::messages::metadata::{MetadataRequest, request};
use ottla_base::protocol::{Text, Uuid};
use std::collections::{BTreeMap, BTreeSet};
use std::task::Poll;

/// One topic in the cluster's metadata.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TopicInfo {
    /// A later topic of the same name has another id.
    pub id: Uuid,
    /// The number of its partitions.
    pub partitions: i32,
}

/// Asks about the same topics, as often as the caller wants.
#[derive(Debug)]
pub struct TopicLookup {
    names: BTreeSet<Text>,
    any_broker: Call,
}

impl TopicLookup {
    /// A lookup of these topics. It never creates one.
    pub fn new(names: impl IntoIterator<Item = Text>) -> TopicLookup {
        TopicLookup { names: names.into_iter().collect(), any_broker: Call::default() }
    }

    /// Ready with each of the topics. Fails if one does not exist.
    pub fn poll(&mut self, exchange: &mut Exchange) -> Poll<Result<BTreeMap<Text, TopicInfo>, Failure>> {
        let topics = self.names.iter().map(|name| request::Topics { name: Some(name.clone()), ..Default::default() });
        let request = MetadataRequest { topics: Some(topics.collect()), allow_auto_topic_creation: false, ..Default::default() };
        self.any_broker.poll(exchange, i16::MAX, request, |response| {
            let info = |name: &Text| {
                let about = || format!("topic {name}");
                let topic = response.topics.iter().find(|topic| topic.name.as_ref() == Some(name));
                let topic = topic.ok_or_else(|| Failure::unmentioned(about()))?;
                Failure::check(topic.error_code, None, about)?;
                let partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
                Ok((name.clone(), TopicInfo { id: topic.topic_id, partitions }))
            };
            self.names.iter().map(info).collect()
        })
    }
}
