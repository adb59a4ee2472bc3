//! [`Transaction`]: a producer's requests to its coordinators.
//!
//! With `transaction.version` 2 (KIP-890), brokers add a partition or a group to the transaction when they get its first record
//! or offset, and each commit or abort gives the producer a new epoch. With older versions, the producer adds them itself.
//!
//! With older versions, transactions also share an epoch. A late EndTxn would end the next transaction halfway, and a late
//! TxnOffsetCommit would replace its offsets. So the producer takes a new epoch after an abort, and after a commit whose
//! transaction had a request without an answer.
//!
//! A program that ends without a commit leaves its transaction open. The coordinator aborts it when a producer with the same
//! transactional id starts, or when the transaction times out.

use crate::call::{Call, CoordinatorKey};
use crate::offsets::{self, Committed, Committer, Positions};
use crate::{Exchange, Failure, TopicPartition};
use ottla_base::protocol::messages::add_offsets_to_txn::AddOffsetsToTxnRequest;
use ottla_base::protocol::messages::add_partitions_to_txn::{AddPartitionsToTxnRequest, request::V3AndBelowTopics};
use ottla_base::protocol::messages::api_versions::ApiVersionsRequest;
use ottla_base::protocol::messages::end_txn::EndTxnRequest;
use ottla_base::protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_base::protocol::messages::txn_offset_commit::{TxnOffsetCommitRequest, request};
use ottla_base::protocol::{ApiKey, ErrorCode, Text};
use std::collections::{BTreeMap, BTreeSet};
use std::task::{Poll, ready};

/// A newer version of these requests tells the broker that the producer follows `transaction.version` 2.
const OLD_VERSIONS: [(ApiKey, i16); 3] = [(ApiKey::Produce, 11), (ApiKey::TxnOffsetCommit, 4), (ApiKey::EndTxn, 4)];

/// Producer id and epoch.
pub(crate) type Identity = (i64, i16);
pub(crate) const NO_IDENTITY: Identity = (-1, -1);

/// The settings of a producer with transactions.
#[derive(Clone, Debug)]
pub struct Transactional {
    /// Kafka's `transactional.id`. A producer that starts fences all earlier ones with its id.
    pub id: Text,
    /// The coordinator aborts a transaction that takes longer.
    pub timeout_ms: i32,
}

/// A transactional id, and its open transaction.
#[derive(Debug)]
pub(crate) struct Transaction {
    pub(crate) settings: Transactional,
    coordinator: Call,
    /// The cluster's `transaction.version`.
    version: Option<i16>,
    partitions: BTreeSet<TopicPartition>,
    groups: BTreeMap<Text, Group>,
}

#[derive(Debug)]
struct Group {
    coordinator: Call,
    is_added: bool,
    member_id: Text,
    generation: i32,
    unsent: Positions,
}

impl Transaction {
    pub(crate) fn new(settings: Transactional) -> Transaction {
        let coordinator = Call::to(CoordinatorKey::Transaction(settings.id.clone()));
        Transaction { settings, coordinator, version: None, partitions: BTreeSet::new(), groups: BTreeMap::new() }
    }

    pub(crate) fn is_version_2(&self) -> bool {
        self.version >= Some(2)
    }

    pub(crate) fn version_max(&self, key: ApiKey) -> i16 {
        OLD_VERSIONS.iter().find(|(old, _)| *old == key && !self.is_version_2()).map_or(i16::MAX, |(_, version)| *version)
    }

    /// Gets a new epoch. A producer that names its present one can't fence its own successor (KIP-360).
    pub(crate) fn poll_start(&mut self, exchange: &mut Exchange, present: Identity) -> Poll<Result<Identity, Failure>> {
        let about = || format!("transactional id {}", self.settings.id);
        if self.version.is_none() {
            let request = ApiVersionsRequest {
                client_software_name: "ottla".into(),
                client_software_version: env!("CARGO_PKG_VERSION").into(),
            };
            self.version = Some(ready!(self.coordinator.poll(exchange, i16::MAX, request, |response| {
                Failure::check(response.error_code, None, about)?;
                let feature = response.finalized_features.iter().find(|feature| feature.name == "transaction.version");
                Ok(feature.map_or(0, |feature| feature.max_version_level))
            }))?);
        }
        let request = InitProducerIdRequest {
            transactional_id: Some(self.settings.id.clone()),
            transaction_timeout_ms: self.settings.timeout_ms,
            producer_id: present.0,
            producer_epoch: present.1,
            ..Default::default()
        };
        self.coordinator.poll(exchange, i16::MAX, request, |response| {
            Failure::check(response.error_code, None, about).map(|()| (response.producer_id, response.producer_epoch))
        })
    }

    /// Ready when the producer may write to these partitions.
    pub(crate) fn poll_add<'a>(
        &mut self,
        exchange: &mut Exchange,
        identity: Identity,
        partitions: impl Iterator<Item = &'a TopicPartition>,
    ) -> Poll<Result<(), Failure>> {
        let mut new: Vec<_> = partitions.filter(|at| !self.partitions.contains(at)).collect();
        // A request in flight lacks the partitions whose first record came after it.
        while !new.is_empty() && !self.is_version_2() {
            let topics = TopicPartition::by_topic(new.iter().map(|at| (*at, ())), |number, ()| number).into_iter();
            let request = AddPartitionsToTxnRequest {
                v3_and_below_transactional_id: self.settings.id.clone(),
                v3_and_below_producer_id: identity.0,
                v3_and_below_producer_epoch: identity.1,
                v3_and_below_topics: topics.map(|(name, partitions)| V3AndBelowTopics { name, partitions }).collect(),
                ..Default::default()
            };
            let added = ready!(self.coordinator.poll(exchange, i16::MAX, request, |response| {
                let mut added = BTreeSet::new();
                for topic in response.results_by_topic_v3_and_below {
                    // Beside this error, another partition has the cause.
                    let skipped = ErrorCode::OperationNotAttempted.code();
                    for result in topic.results_by_partition.iter().filter(|result| result.partition_error_code != skipped) {
                        let at = TopicPartition::new(&topic.name, result.partition_index);
                        Failure::check(result.partition_error_code, None, || at.to_string())?;
                        added.insert(at);
                    }
                }
                if new.iter().any(|at| added.contains(at)) { Ok(added) } else { Err(Failure::unmentioned(new[0])) }
            }))?;
            new.retain(|at| !added.contains(at));
            self.partitions.extend(added);
        }
        self.partitions.extend(new.into_iter().cloned());
        Poll::Ready(Ok(()))
    }

    pub(crate) fn poll_committed(
        &mut self,
        exchange: &mut Exchange,
        group: &str,
        partitions: Option<&BTreeSet<TopicPartition>>,
    ) -> Poll<Result<Positions, Failure>> {
        let request = offsets::committed_request(group, partitions);
        self.group(group).coordinator.poll(exchange, i16::MAX, request, |response| offsets::read_committed(group, &response))
    }

    pub(crate) fn add_offsets(&mut self, group: &str, committer: Committer<'_>, offsets: &Positions) {
        let group = self.group(group);
        (group.member_id, group.generation) = (committer.member_id.into(), committer.generation);
        // A reader's position is negative until it has found the start or the end of its log.
        group.unsent.extend(offsets.clone().into_iter().filter(|(_, position)| position.offset >= 0));
    }

    /// Ready when the groups' coordinators have all offsets.
    pub(crate) fn poll_offsets(&mut self, exchange: &mut Exchange, identity: Identity) -> Poll<Result<(), Failure>> {
        let (is_version_2, version_max) = (self.is_version_2(), self.version_max(ApiKey::TxnOffsetCommit));
        let (id, (producer_id, producer_epoch)) = (&self.settings.id, identity);
        for (name, group) in self.groups.iter_mut().filter(|(_, group)| !group.unsent.is_empty()) {
            if !group.is_added && !is_version_2 {
                let request =
                    AddOffsetsToTxnRequest { transactional_id: id.clone(), producer_id, producer_epoch, group_id: name.clone() };
                ready!(self.coordinator.poll(exchange, i16::MAX, request, |response| {
                    Failure::check(response.error_code, None, || format!("offsets of group {name}"))
                }))?;
            }
            group.is_added = true;
            let topics = TopicPartition::by_topic(&group.unsent, |partition_index, position: &Committed| request::Partitions {
                partition_index,
                committed_offset: position.offset,
                committed_leader_epoch: position.leader_epoch,
                committed_metadata: Some(Text::default()),
            });
            let request = TxnOffsetCommitRequest {
                transactional_id: id.clone(),
                group_id: name.clone(),
                producer_id,
                producer_epoch,
                generation_id: group.generation,
                member_id: group.member_id.clone(),
                group_instance_id: None,
                topics: topics.into_iter().map(|(name, partitions)| request::Topics { name, partitions }).collect(),
            };
            ready!(group.coordinator.poll(exchange, version_max, request, |response| {
                let mut missing = group.unsent.clone();
                for topic in response.topics {
                    for partition in topic.partitions {
                        let at = TopicPartition::new(&topic.name, partition.partition_index);
                        Failure::check(partition.error_code, None, || format!("offset of group {name} in {at}"))?;
                        missing.remove(&at);
                    }
                }
                missing.keys().next().map_or(Ok(()), |at| Err(Failure::unmentioned(at)))
            }))?;
            group.unsent.clear();
        }
        Poll::Ready(Ok(()))
    }

    /// Gives up all requests and unsent offsets, before an abort.
    pub(crate) fn cancel(&mut self, exchange: &mut Exchange) {
        self.coordinator.cancel(exchange);
        for group in self.groups.values_mut() {
            group.coordinator.cancel(exchange);
            group.unsent.clear();
        }
    }

    /// Commits or aborts, and returns the identity for the next transaction. An empty transaction needs no request.
    pub(crate) fn poll_end(
        &mut self,
        exchange: &mut Exchange,
        identity: Identity,
        committed: bool,
    ) -> Poll<Result<Identity, Failure>> {
        if self.partitions.is_empty() && !self.groups.values().any(|group| group.is_added) {
            return Poll::Ready(Ok(identity));
        }
        let (id, version_max) = (&self.settings.id, self.version_max(ApiKey::EndTxn));
        let request =
            EndTxnRequest { transactional_id: id.clone(), producer_id: identity.0, producer_epoch: identity.1, committed };
        let next = ready!(self.coordinator.poll(exchange, version_max, request, |response| {
            Failure::check(response.error_code, None, || format!("the transaction of {id}"))?;
            Ok((response.producer_id, response.producer_epoch))
        }))?;
        self.partitions.clear();
        self.groups.values_mut().for_each(|group| group.is_added = false);
        Poll::Ready(Ok(if self.is_version_2() { next } else { identity }))
    }

    /// Whether a request since the last call may still arrive, and would count for the next transaction in this epoch.
    pub(crate) fn take_strays(&mut self) -> bool {
        let mut has_stray: bool = std::mem::take(&mut self.coordinator.has_stray);
        for group in self.groups.values_mut() {
            has_stray |= std::mem::take(&mut group.coordinator.has_stray);
        }
        has_stray && !self.is_version_2()
    }

    fn group(&mut self, name: &str) -> &mut Group {
        self.groups.entry(name.into()).or_insert_with(|| Group {
            coordinator: Call::to(CoordinatorKey::Group(name.into())),
            is_added: false,
            member_id: Text::default(),
            generation: -1,
            unsent: Positions::new(),
        })
    }
}
