//! Commands of a story about transactions, in the words of Kafka's producer API.

use super::time::millis;
use super::{Actor, Lines, PATIENCE_MS, error_name, index, silent};
use crate::story::Command;
use crate::story::coordinator::Key;
use crate::story::producer::{Producer, Protocol};
use ottla_core::protocol::messages::add_offsets_to_txn::AddOffsetsToTxnRequest;
use ottla_core::protocol::messages::add_partitions_to_txn::{AddPartitionsToTxnRequest, request as adding};
use ottla_core::protocol::messages::describe_transactions::{DescribeTransactionsRequest, DescribeTransactionsResponse};
use ottla_core::protocol::messages::end_txn::EndTxnRequest;
use ottla_core::protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_core::protocol::messages::txn_offset_commit::{TxnOffsetCommitRequest, TxnOffsetCommitResponse, request as committing};
use ottla_core::protocol::{ErrorCode, Text};
use ottla_core::record::BatchBuilder;
use ottla_core::sorted::{SortedMap, SortedSet};

/// A producer's first try to end a transaction. The producer has given it up, and has sent the request again.
pub(super) struct StuckEnd {
    request: EndTxnRequest,
    version: i16,
    /// The coordinator at that time.
    at: i32,
}

impl Actor {
    fn producer(&mut self, name: &str) -> Result<&mut Producer, String> {
        self.producers.get_mut(name).ok_or(format!("there is no transactional producer {name}"))
    }

    /// `init-transactions ID as=NAME`: starts a producer with this transactional id. Any other one with it is fenced.
    pub(super) fn init_transactions(&mut self, command: &Command) -> Lines {
        let transactional_id = command.object()?.to_string();
        let name = command.option("as").ok_or("init-transactions needs as=")?.to_string();
        let protocol = match command.option("protocol").unwrap_or("2") {
            "1" => Protocol::First,
            "2" => Protocol::Second,
            other => return Err(format!("protocol={other} is not 1 or 2")),
        };
        let timeout_ms = millis(command.option("timeout").unwrap_or("60s"))?;
        let request = InitProducerIdRequest {
            transactional_id: Some(Text::from(&transactional_id)),
            transaction_timeout_ms: i32::try_from(timeout_ms).map_err(|e| e.to_string())?,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        let key = Key::Transaction(transactional_id.clone());
        let (_, answer) = self.ask_coordinator(key, 5, &request, |answer| answer.error_code)?;
        if answer.error_code != 0 {
            return Ok(vec![format!("{name}: {}", error_name(answer.error_code))]);
        }
        let (id, epoch) = (answer.producer_id, answer.producer_epoch);
        let (added, sequences) = (SortedSet::new(), SortedMap::new());
        self.producers.insert(name.clone(), Producer { transactional_id, protocol, id, epoch, added, sequences });
        Ok(vec![format!("{name}: producer epoch {epoch}")])
    }

    /// An empty batch of the producer's transaction. With transaction version 0, the coordinator may refuse the partition.
    pub(super) fn next_batch(
        &mut self,
        name: &str,
        (topic, partition): (&str, i32),
        records: usize,
    ) -> Result<Result<BatchBuilder, String>, String> {
        let producer = self.producer(name)?.clone();
        let place = (topic.to_string(), partition);
        if producer.protocol == Protocol::First && !producer.added.contains(&place) {
            let topics = vec![adding::V3AndBelowTopics { name: topic.into(), partitions: vec![partition] }];
            let request = AddPartitionsToTxnRequest {
                v3_and_below_transactional_id: Text::from(&producer.transactional_id),
                v3_and_below_producer_id: producer.id,
                v3_and_below_producer_epoch: producer.epoch,
                v3_and_below_topics: topics,
                ..Default::default()
            };
            let code = |answer: &<AddPartitionsToTxnRequest as ottla_core::protocol::Request>::Response| {
                let partitions = answer.results_by_topic_v3_and_below.iter().flat_map(|topic| &topic.results_by_partition);
                partitions.map(|partition| partition.partition_error_code).find(|code| *code != 0).unwrap_or(0)
            };
            let (_, answer) = self.ask_coordinator(Key::Transaction(producer.transactional_id.clone()), 3, &request, code)?;
            if code(&answer) != 0 {
                return Ok(Err(format!("{name}: {}", error_name(code(&answer)))));
            }
        }
        let known = self.producer(name)?;
        known.added.insert(place.clone());
        let sequence = known.sequences.entry(place).or_default();
        let batch = BatchBuilder::new().in_transaction(producer.id, producer.epoch, *sequence);
        *sequence += i32::try_from(records).map_err(|e| e.to_string())?;
        Ok(Ok(batch))
    }

    /// `send-offsets NAME G T/0 offset=5`: the offset of a group becomes part of the transaction.
    pub(super) fn send_offsets(&mut self, command: &Command) -> Lines {
        let [name, group, partition] = command.objects.as_slice() else {
            return Err("send-offsets takes a producer, a group and a partition".to_string());
        };
        let (topic, number) = partition.rsplit_once('/').ok_or(format!("{partition} is not topic/partition"))?;
        let number = number.parse().map_err(|_| format!("{partition} is not topic/partition"))?;
        let offset = command.number("offset", 0)?;
        let producer = self.producer(name)?.clone();
        if producer.protocol == Protocol::First {
            let request = AddOffsetsToTxnRequest {
                transactional_id: Text::from(&producer.transactional_id),
                producer_id: producer.id,
                producer_epoch: producer.epoch,
                group_id: group.into(),
            };
            let key = Key::Transaction(producer.transactional_id.clone());
            let (_, answer) = self.ask_coordinator(key, 4, &request, |answer| answer.error_code)?;
            if answer.error_code != 0 {
                return Ok(vec![format!("{name}: {}", error_name(answer.error_code))]);
            }
        }
        let one = committing::Partitions { partition_index: number, committed_offset: offset, ..Default::default() };
        let request = TxnOffsetCommitRequest {
            transactional_id: Text::from(&producer.transactional_id),
            group_id: group.into(),
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            generation_id: -1,
            topics: vec![committing::Topics { name: topic.into(), partitions: vec![one] }],
            ..Default::default()
        };
        let version = if producer.protocol == Protocol::First { 4 } else { 5 };
        let code = |answer: &TxnOffsetCommitResponse| {
            answer.topics.first().and_then(|topic| topic.partitions.first()).map_or(0, |partition| partition.error_code)
        };
        let (_, answer) = self.ask_coordinator(group.as_str(), version, &request, code)?;
        Ok(vec![match code(&answer) {
            0 => format!("{group}: offset {offset} of {partition} is part of the transaction"),
            code => format!("{name}: {}", error_name(code)),
        }])
    }

    /// `commit-transaction NAME`, `abort-transaction NAME`. With `stuck=x`, only the second try arrives.
    pub(super) fn end_transaction(&mut self, command: &Command) -> Lines {
        let name = command.object()?;
        let is_commit = command.verb == "commit-transaction";
        let producer = self.producer(name)?.clone();
        let request = EndTxnRequest {
            transactional_id: Text::from(&producer.transactional_id),
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            committed: is_commit,
        };
        let key = Key::Transaction(producer.transactional_id);
        let version = producer.protocol.end_version();
        let (at, answer) = self.ask_coordinator(key, version, &request, |answer| answer.error_code)?;
        if let Some(label) = command.option("stuck") {
            self.stuck.insert(label.to_string(), StuckEnd { request, version, at });
        }
        let word = if is_commit { "committed" } else { "aborted" };
        if answer.error_code != 0 {
            return Ok(vec![format!("{name}: not {word}, {}", error_name(answer.error_code))]);
        }
        self.producer(name)?.go_on((answer.producer_id, answer.producer_epoch));
        Ok(vec![format!("{name}: transaction {word}")])
    }

    /// `arrive x`: a stuck request reaches its broker on its old connection. The producer never sees the answer.
    pub(super) fn arrive(&mut self, command: &Command) -> Lines {
        let label = command.object()?;
        let StuckEnd { request, version, at } = self.stuck.remove(label).ok_or(format!("nothing was sent with stuck={label}"))?;
        let client = self.next_sending()?;
        let sent = self.world()?.send(client, index(at), version, &request);
        let word = if request.committed { "commit" } else { "abort" };
        let line = match self.receive::<EndTxnRequest>(sent, PATIENCE_MS) {
            Err(silence) => silent(at, silence),
            Ok(answer) if answer.error_code == 0 => format!("broker {at} accepts the late {word}"),
            Ok(answer) => format!("broker {at} refuses the late {word}: {}", error_name(answer.error_code)),
        };
        self.advance(500)?;
        Ok(vec![line])
    }

    /// `describe-transaction ID`: the state of a transactional id, its coordinator, and the partitions of the transaction.
    pub(super) fn describe_transaction(&mut self, command: &Command) -> Lines {
        let id = command.object()?;
        let request = DescribeTransactionsRequest { transactional_ids: vec![id.into()] };
        let code = |answer: &DescribeTransactionsResponse| answer.transaction_states.first().map_or(-1, |state| state.error_code);
        let (at, answer) = self.ask_coordinator(Key::Transaction(id.to_string()), 0, &request, code)?;
        let state = answer.transaction_states.into_iter().next().ok_or("an answer without the transactional id")?;
        if state.error_code == ErrorCode::TransactionalIdNotFound.code() {
            return Ok(vec![format!("there is no transactional id {id}")]);
        }
        let partitions: Vec<String> =
            state.topics.iter().flat_map(|topic| topic.partitions.iter().map(|p| format!("{}/{p}", topic.topic))).collect();
        let partitions = if partitions.is_empty() { "no partitions".to_string() } else { partitions.join(" ") };
        Ok(vec![format!("{id}: {}, {partitions}, coordinator broker {at}", state.transaction_state)])
    }
}
