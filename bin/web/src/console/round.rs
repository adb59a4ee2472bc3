//! [`Round`]: asks several brokers for the data of one response of the console, and goes on without the brokers that fail.
//!
//! While the console collects the data for one HTTP response, it waits only a short time for each broker. If a broker does not
//! answer in time, the console skips that broker for the rest of that response.

use crate::client::{Client, Failure, Place, Target, TopicPartition};
use ottla_core::limits::PARTITIONS_PER_REQUEST_MAX;
use ottla_core::protocol::messages::describe_log_dirs::{DescribeLogDirsRequest, request, response};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// How long a round waits for one answer.
const ANSWER_MAX: Duration = Duration::from_secs(1);
/// A round asks no further question after this time. The remaining figures stay unknown.
const ROUND_MAX: Duration = Duration::from_secs(5);

/// The questions of one answer.
#[derive(Debug)]
pub struct Round {
    silent: BTreeSet<i32>,
    begun: Instant,
}

impl Round {
    /// A round that skips these brokers.
    pub fn without(silent: BTreeSet<i32>) -> Round {
        Round { silent, begun: Instant::now() }
    }

    /// Runs `question`, which talks to this broker. `None` if it fails.
    pub fn ask<T>(
        &mut self,
        client: &mut Client,
        broker: i32,
        question: impl FnOnce(&mut Client) -> Result<T, Failure>,
    ) -> Option<T> {
        if self.silent.contains(&broker) || self.begun.elapsed() >= ROUND_MAX {
            return None;
        }
        let patience = client.patience();
        client.set_patience(ANSWER_MAX);
        let answer = question(client);
        client.set_patience(patience);
        if matches!(answer, Err(Failure::Unreachable { .. })) {
            self.silent.insert(broker);
        }
        answer.ok()
    }

    /// Where partitions are at a time, by the word of their leaders. Leaves out those without an answer or without such a record.
    pub fn places(
        &mut self,
        client: &mut Client,
        led: &BTreeMap<i32, Vec<TopicPartition>>,
        time: i64,
    ) -> BTreeMap<TopicPartition, Place> {
        let mut places = BTreeMap::new();
        for (&leader, partitions) in led {
            for some in partitions.chunks(PARTITIONS_PER_REQUEST_MAX) {
                let answers = self.ask(client, leader, |client| client.places_at(leader, some, time)).unwrap_or_default();
                places.extend(
                    answers.into_iter().filter_map(|(at, place)| Some((at, place.ok().filter(|place| place.offset >= 0)?))),
                );
            }
        }
        places
    }

    /// The data folders of a broker, with the replicas of these partitions, or of all. Needs DESCRIBE on the cluster.
    pub fn folders(
        &mut self,
        client: &mut Client,
        broker: i32,
        partitions: Option<&[&TopicPartition]>,
    ) -> Option<Vec<response::Results>> {
        let topics = partitions.map(|partitions| {
            let topics = TopicPartition::by_topic(partitions.iter().map(|at| (*at, ())), |number, ()| number);
            topics.into_iter().map(|(topic, partitions)| request::Topics { topic, partitions }).collect()
        });
        self.ask(client, broker, |client| {
            let answer = client.ask(Target::Broker(broker), &DescribeLogDirsRequest { topics })?;
            Failure::check(answer.error_code, None, || format!("the data folders of broker {broker}"))?;
            Ok(answer.results)
        })
    }
}
