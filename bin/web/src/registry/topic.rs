//! [`Topic`]: reads and appends the records of `_schemas`, as a Kafka client with the registry's own principal.
//!
//! Each method makes one attempt; the caller retries. This file knows nothing of the meaning of the records.

use super::limits::BROKER_MAX;
use crate::client::{
    Client, Committed, EARLIEST, Failure, Flow, Found, LATEST, OutOfRange, Reader, Resource, Target, TopicPartition,
};
use crate::http::{Caller, Gateway};
use ottla_core::api::conditional::{CONDITIONAL_CLIENT_ID, expect_log_end};
use ottla_core::config::BrokerSettings;
use ottla_core::controller::auto_created_topic;
use ottla_core::ids::Offset;
use ottla_core::protocol::messages::create_topics::{CreateTopicsRequest, request as create};
use ottla_core::protocol::messages::describe_cluster::DescribeClusterRequest;
use ottla_core::protocol::{ErrorCode, Uuid};
use ottla_core::record::{BatchBuilder, Codec};
use ottla_core::security::{Proof, REGISTRY_PRINCIPAL, SCHEMAS_TOPIC};
use ottla_registry::{Record, Write};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::SystemTime;

/// The broker compresses a batch with more records. The tombstones of a subject with thousands of versions then fit into one batch.
const PLAIN_RECORDS_MAX: usize = 100;

/// One read stops after so many decompressed bytes. The largest write of the registry is smaller.
const READ_BYTES_MAX: usize = 32 << 20;

/// A client for `_schemas`.
pub(super) struct Topic(Client);

/// The topic at one moment.
#[derive(Clone, Copy, Debug)]
pub(super) struct Extent {
    /// Changes if the topic is deleted and created again.
    pub(super) id: Uuid,
    pub(super) offset_end: i64,
}

impl Topic {
    pub(super) fn new(gateway: &Gateway) -> Topic {
        let principal = REGISTRY_PRINCIPAL.to_owned();
        let caller = Caller { principal, groups: Vec::new(), proof: Proof::Sasl, address: Ipv4Addr::LOCALHOST.into() };
        Topic(gateway.new_client(&caller).named(CONDITIONAL_CLIENT_ID))
    }

    /// The end of the committed records; `None` if the topic does not exist.
    pub(super) fn extent(&mut self) -> Result<Option<Extent>, Failure> {
        self.0.reset(BROKER_MAX);
        let topics = self.0.metadata(Some(&[SCHEMAS_TOPIC]))?.topics;
        let Some(topic) = topics.first().filter(|topic| topic.error_code != ErrorCode::UnknownTopicOrPartition.code()) else {
            return self.confirm_absence().map(|()| None);
        };
        Failure::check(topic.error_code, None, about)?;
        if topic.partitions.len() != 1 {
            return Err(Failure::Nonsense(format!(
                "{} has {} partitions, but the registry needs exactly one",
                about(),
                topic.partitions.len()
            )));
        }
        Ok(Some(Extent { id: topic.topic_id, offset_end: self.offset(LATEST)? }))
    }

    /// Fetches once from an offset, and returns the committed records with their offsets, and the next offset.
    pub(super) fn read(&mut self, asked: i64) -> Result<(Vec<(i64, Record)>, i64), Failure> {
        let offset = if asked == 0 { self.offset(EARLIEST)? } else { asked };
        let mut reader = Reader::new(OutOfRange::Fail).committed_only();
        reader.assign(BTreeMap::from([(partition(), Committed { offset, leader_epoch: -1 })]));
        let (mut records, mut bytes) = (Vec::new(), 0);
        reader.poll(&mut self.0, &mut |Found { offset, record, .. }| {
            let record = Record { key: record.key.unwrap_or_default().to_vec(), value: record.value.map(<[u8]>::to_vec) };
            bytes += size_of::<Record>() + record.key.len() + record.value.as_ref().map_or(0, Vec::len);
            records.push((*offset, record));
            if bytes < READ_BYTES_MAX { Flow::More } else { Flow::Enough }
        })?;
        let next = reader.positions().get(&partition()).map_or(offset, |position| position.offset);
        if next == asked {
            return Err(Failure::Nonsense(format!(
                "its leader does not deliver offset {asked}; a transaction may be open there"
            )));
        }
        Ok((records, next))
    }

    /// Creates the topic, unless another broker has just done so.
    pub(super) fn create(&mut self) -> Result<(), Failure> {
        let all = DescribeClusterRequest { include_fenced_brokers: true, ..Default::default() };
        let brokers = self.0.ask(Target::Any, &all)?.brokers.len();
        let new = auto_created_topic(SCHEMAS_TOPIC, &BrokerSettings::default(), brokers);
        let config =
            |(name, value): (String, Option<String>)| create::Configs { name: name.into(), value: value.map(Into::into) };
        let topic = create::Topics {
            name: new.name.into(),
            num_partitions: new.partitions,
            replication_factor: new.replication_factor,
            configs: new.configs.into_iter().map(config).collect(),
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: self.0.timeout_ms(), validate_only: false };
        let created = self.0.ask(Target::Controller, &request)?.topics;
        let mut failed = created.iter().filter(|topic| topic.error_code != ErrorCode::TopicAlreadyExists.code());
        failed.try_for_each(|topic| Failure::check(topic.error_code, topic.error_message.as_ref(), about))
    }

    /// Fails unless the topic keeps its records for ever.
    pub(super) fn check_policy(&mut self) -> Result<(), Failure> {
        let configs = self.0.configs(&Resource::topic(SCHEMAS_TOPIC), &["cleanup.policy".to_owned()])?;
        match configs.first().and_then(|config| config.value.as_deref()) {
            Some(policy) if policy.contains("delete") => Err(Failure::Nonsense(format!(
                "{} has cleanup.policy={policy}, so retention would delete schemas; set cleanup.policy=compact",
                about()
            ))),
            Some(_) | None => Ok(()),
        }
    }

    /// Appends the records if the log ends at the write's offset, and waits for the commit.
    pub(super) fn append(&mut self, write: &Write) -> Result<(), Failure> {
        let now_ms = SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| i64::try_from(since.as_millis()).unwrap_or(0));
        let mut batch =
            BatchBuilder::new().codec(if write.records.len() > PLAIN_RECORDS_MAX { Codec::Zstd } else { Codec::None });
        write.records.iter().for_each(|record| batch.push(now_ms, Some(&record.key), record.value.as_deref()));
        let mut batch = batch.build();
        expect_log_end(&mut batch, Offset(write.offset));
        self.0.append(&partition(), batch.freeze()).map(drop).map_err(|failure| {
            let Failure::Told { code, message, .. } = failure else { return failure };
            Failure::Told { code, message, about: about() }
        })
    }

    /// Asks the controller, because this broker may be cut off from it, and may not have heard of the topic.
    fn confirm_absence(&mut self) -> Result<(), Failure> {
        let topic = create::Topics { name: SCHEMAS_TOPIC.into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: self.0.timeout_ms(), validate_only: true };
        let answers = self.0.ask(Target::Any, &request)?.topics;
        // The controller gives these refusals only for a name that is free.
        let is_free =
            |code| [ErrorCode::InvalidReplicationFactor, ErrorCode::PolicyViolation].map(ErrorCode::code).contains(&code);
        match answers.first() {
            Some(answer) if is_free(answer.error_code) => Ok(()),
            Some(answer) if answer.error_code != ErrorCode::TopicAlreadyExists.code() => {
                Failure::check(answer.error_code, answer.error_message.as_ref(), about)
            }
            Some(_) | None => Err(Failure::Nonsense(format!("this broker has not heard of {} yet", about()))),
        }
    }

    fn offset(&mut self, time: i64) -> Result<i64, Failure> {
        let found = self.0.log_offsets(&BTreeSet::from([partition()]), time)?.remove(&partition());
        found.unwrap_or_else(|| Err(Failure::Nonsense(format!("the answer about {} does not mention it", about()))))
    }
}

fn partition() -> TopicPartition {
    TopicPartition::new(&SCHEMAS_TOPIC.into(), 0)
}

fn about() -> String {
    format!("the topic {SCHEMAS_TOPIC}")
}
