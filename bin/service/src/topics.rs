//! Creates and deletes topics, and finds their offsets.

use crate::user::User;
use ottla_client::protocol::ErrorCode;
use ottla_client::protocol::messages::create_topics::{CreateTopicsRequest, request};
use ottla_client::{Failure, Resource, Target, TopicPartition};
use std::collections::{BTreeMap, BTreeSet};

/// A dead letter is larger than the record that it holds, which may also have been compressed.
pub const LARGE_RECORDS: (&str, &str) = ("max.message.bytes", "16777216");
/// All commands have the same key, and a server needs each of them at its start.
const KEEP_ALL: [(&str, &str); 3] = [("cleanup.policy", "delete"), ("retention.ms", "-1"), ("retention.bytes", "-1")];

pub type Definition = request::Topics;

pub fn command_topic(name: &str, replicas: i16) -> Definition {
    let configs = [&KEEP_ALL[..], &[LARGE_RECORDS]].concat();
    define(name, 1, replicas, &configs)
}

/// Turns off retention and compaction. An administrator or a consumer may have created the topic with the brokers' defaults.
pub fn keep_all_records(user: &User, name: &str) -> Result<(), Failure> {
    user.ask(|client| client.alter_configs(&Resource::topic(name), &KEEP_ALL.map(|(name, value)| (name, Some(value)))))
}

pub fn define(name: &str, num_partitions: i32, replication_factor: i16, configs: &[(&str, &str)]) -> Definition {
    let configs =
        configs.iter().map(|&(name, value)| request::Configs { name: name.into(), value: Some(value.into()) }).collect();
    Definition { name: name.into(), num_partitions, replication_factor, configs, ..Default::default() }
}

/// Fails as [`create`] would, but creates nothing.
pub fn check(user: &User, topic: Definition) -> Result<(), Failure> {
    let checked = user.ask(|client| {
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: client.timeout_ms(), validate_only: true };
        client.persist(|client| {
            client.metadata(Some(&[]))?;
            let mut answers = client.ask(Target::Controller, &request)?.topics.into_iter();
            answers
                .try_for_each(|one| Failure::check(one.error_code, one.error_message.as_ref(), || format!("topic {}", one.name)))
        })
    });
    unless(ErrorCode::TopicAlreadyExists, checked).map(drop)
}

/// Returns false if the topic exists already.
pub fn create(user: &User, topic: Definition) -> Result<bool, Failure> {
    let name = topic.name.clone();
    let is_new = unless(ErrorCode::TopicAlreadyExists, user.client().create_topic(topic))?;
    // The next request may ask a broker that learns of the topic later.
    user.ask(|client| client.persist(|client| client.partitions(&name)))?;
    Ok(is_new)
}

/// Deletes a topic if it exists.
pub fn delete(user: &User, name: &str) -> Result<(), Failure> {
    if user.topic(name)?.is_none() {
        return Ok(());
    }
    unless(ErrorCode::UnknownTopicOrPartition, user.client().delete_topic(name))?;
    // The next request may create the topic again, and must not find the old one. A producer may do so first.
    crate::threads::poll_until(std::time::Duration::from_secs(2), || user.topic(name).map(|topic| topic.is_none())).map(drop)
}

/// The offsets of all partitions of a topic at a time, such as `LATEST`.
pub fn offsets(user: &User, topic: &str, time: i64) -> Result<BTreeMap<TopicPartition, i64>, Failure> {
    let described =
        user.topic(topic)?.ok_or_else(|| Failure::of(ErrorCode::UnknownTopicOrPartition, format!("topic {topic}")))?;
    let partitions: BTreeSet<TopicPartition> = described.partitions.into_iter().map(|partition| partition.at).collect();
    user.ask(|client| client.log_offsets(&partitions, time))?.into_iter().map(|(at, offset)| Ok((at, offset?))).collect()
}

/// Whether the request succeeded. This error is no failure.
pub fn unless<T>(harmless: ErrorCode, outcome: Result<T, Failure>) -> Result<bool, Failure> {
    outcome.map(|_| true).or_else(|failure| if failure.is(harmless) { Ok(false) } else { Err(failure) })
}
