//! [`Topics`]: watches the topics of a query for added partitions and for deletion.

use crate::interruption::Interruption;
use ottla_base::protocol::Text;
use ottla_client_core::{Exchange, TopicInfo, TopicLookup, TopicPartition};
use ottla_sql_engine::Plan;
use std::collections::BTreeMap;
use std::task::{Poll, ready};
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Some topics, as the brokers have last described them.
#[derive(Debug)]
pub(crate) struct Topics {
    lookup: TopicLookup,
    known: BTreeMap<Text, TopicInfo>,
    check_time: Duration,
}

impl Topics {
    pub(crate) fn new(names: impl IntoIterator<Item = Text>) -> Topics {
        Topics { lookup: TopicLookup::new(names), known: BTreeMap::new(), check_time: Duration::ZERO }
    }

    /// Ready from the first answer on. Gives true once after each answer with further partitions.
    pub(crate) fn poll(&mut self, exchange: &mut Exchange) -> Poll<Result<bool, Interruption>> {
        match self.poll_check(exchange) {
            Poll::Pending if !self.known.is_empty() => Poll::Ready(Ok(false)),
            polled @ (Poll::Pending | Poll::Ready(_)) => polled,
        }
    }

    fn poll_check(&mut self, exchange: &mut Exchange) -> Poll<Result<bool, Interruption>> {
        if !exchange.has_reached(self.check_time) {
            return Poll::Pending;
        }
        let found = ready!(self.lookup.poll(exchange)).map_err(|failure| {
            if failure.is_unknown_topic() { Interruption::Fatal(failure.to_string()) } else { failure.into() }
        })?;
        self.check_time = exchange.now() + CHECK_INTERVAL;
        let mut has_grown = false;
        for (name, info) in found {
            let known = self.known.entry(name.clone()).or_insert(info);
            if known.id != info.id {
                return Poll::Ready(Err(Interruption::Fatal(format!("topic {name} was deleted and created again"))));
            }
            // A broker with old metadata may still name fewer partitions.
            has_grown |= info.partitions > known.partitions;
            known.partitions = known.partitions.max(info.partitions);
        }
        Poll::Ready(Ok(has_grown))
    }

    /// One of the topics, after [`Topics::poll`] was ready.
    pub(crate) fn info(&self, name: &Text) -> TopicInfo {
        self.known[name]
    }

    /// The partitions that a plan reads, each with the number of its input.
    pub(crate) fn inputs(&self, plan: &Plan) -> Result<Vec<(usize, TopicPartition)>, Interruption> {
        let mut partitions = Vec::new();
        for (number, input) in plan.inputs.iter().enumerate() {
            let topic = Text::from(input.topic.as_str());
            let count = self.info(&topic).partitions;
            if plan.has_state() && count.unsigned_abs() != input.partitions {
                return Err(Interruption::Fatal(format!(
                    "topic {topic} has {count} partitions, but the query keeps its state for {}, so keys would miss their \
                     state; drop the query and create it again",
                    input.partitions
                )));
            }
            partitions.extend((0..count).map(|partition| (number, TopicPartition::new(&topic, partition))));
        }
        Ok(partitions)
    }
}
