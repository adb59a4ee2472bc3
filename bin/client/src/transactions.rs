//! Lists, describes and ends transactions.

use super::{Client, Failure, Target, TopicPartition};
use crate::carrier::at_once;
use ottla_base::protocol::messages::describe_producers::response::ActiveProducers;
use ottla_base::protocol::messages::describe_producers::{DescribeProducersRequest, request as producers};
use ottla_base::protocol::messages::describe_transactions::{DescribeTransactionsRequest, response::TransactionStates};
use ottla_base::protocol::messages::init_producer_id::InitProducerIdRequest;
use ottla_base::protocol::messages::list_transactions::{ListTransactionsRequest, response::TransactionStates as Listed};
use ottla_base::protocol::messages::write_txn_markers::{WriteTxnMarkersRequest, request as markers};
use ottla_base::protocol::{ErrorCode, Text};

/// The timeout of transactions that nobody will start.
const SHORT_MS: i32 = 60_000;

impl Client {
    /// The transactional ids that pass the filters, by name, each with the broker that coordinates it.
    pub fn transactions(&mut self, filters: &ListTransactionsRequest) -> Result<Vec<(i32, Listed)>, Failure> {
        self.persist(|client| {
            let mut transactions = Vec::new();
            for broker in client.metadata(Some(&[]))?.brokers {
                let answer = client.ask(Target::Broker(broker.node_id), filters)?;
                Failure::check(answer.error_code, None, || format!("the transactions of broker {}", broker.node_id))?;
                transactions.extend(answer.transaction_states.into_iter().map(|listed| (broker.node_id, listed)));
            }
            transactions.sort_by(|(_, one), (_, other)| one.transactional_id.cmp(&other.transactional_id));
            // A coordinator may have moved in between.
            transactions.dedup_by(|(_, one), (_, other)| one.transactional_id == other.transactional_id);
            Ok(transactions)
        })
    }

    /// A transactional id and the broker that coordinates it. Fails with TRANSACTIONAL_ID_NOT_FOUND if it does not exist.
    pub fn transaction(&mut self, id: &str) -> Result<(i32, TransactionStates), Failure> {
        at_once(self.transaction_async(id))
    }

    #[doc(hidden)]
    pub async fn transaction_async(&mut self, id: &str) -> Result<(i32, TransactionStates), Failure> {
        let request = DescribeTransactionsRequest { transactional_ids: vec![Text::from(id)] };
        self.persist_async(async |client| {
            let coordinator = client.transaction_coordinator_async(id).await?;
            let answer = client.ask_async(Target::Broker(coordinator), &request).await?;
            let described = answer.transaction_states.into_iter().find(|described| described.transactional_id == id);
            let about = || format!("transactional id {id}");
            let described = described.ok_or_else(|| Failure::Nonsense(format!("the answer does not mention {}", about())))?;
            Failure::check(described.error_code, None, about)?;
            Ok((coordinator, described))
        })
        .await
    }

    /// Aborts the open transaction of a transactional id, and fences its producer. False if no transaction is open.
    pub fn abort_open(&mut self, id: &str) -> Result<bool, Failure> {
        // The broker would create an unknown id.
        let (_, described) = self.transaction(id)?;
        let is_open = described.transaction_state == "Ongoing";
        if is_open {
            self.fence(id)?;
        }
        Ok(is_open)
    }

    /// Does what a new producer with this transactional id does first.
    fn fence(&mut self, id: &str) -> Result<(), Failure> {
        let request = InitProducerIdRequest {
            transactional_id: Some(Text::from(id)),
            transaction_timeout_ms: SHORT_MS,
            producer_id: -1,
            producer_epoch: -1,
            ..InitProducerIdRequest::default()
        };
        self.persist(|client| {
            let coordinator = client.transaction_coordinator(id)?;
            let answer = client.ask(Target::Broker(coordinator), &request)?;
            Failure::check(answer.error_code, None, || format!("transactional id {id}"))
        })
    }

    /// The producers that a partition remembers: as its leader knows them, or this broker.
    pub fn producers(&mut self, at: &TopicPartition, broker: Option<i32>) -> Result<Vec<ActiveProducers>, Failure> {
        at_once(self.producers_async(at, broker))
    }

    #[doc(hidden)]
    pub async fn producers_async(&mut self, at: &TopicPartition, broker: Option<i32>) -> Result<Vec<ActiveProducers>, Failure> {
        let topics = vec![producers::Topics { name: at.topic.clone(), partition_indexes: vec![at.partition] }];
        let request = DescribeProducersRequest { topics };
        self.persist_async(async |client| {
            let broker = match broker {
                Some(broker) => broker,
                None => client.leader_async(&at.topic, at.partition).await?,
            };
            let answer = client.ask_async(Target::Broker(broker), &request).await?;
            let described = answer.topics.into_iter().flat_map(|topic| topic.partitions).next();
            let described = described.ok_or_else(|| Failure::Nonsense(format!("the answer does not mention {at}")))?;
            Failure::check(described.error_code, described.error_message.as_ref(), || at.to_string())?;
            Ok(described.active_producers)
        })
        .await
    }

    /// Aborts the transaction that a producer has open in a partition, whatever the coordinator knows.
    pub fn abort(&mut self, at: &TopicPartition, producer: (i64, i16), coordinator_epoch: i32) -> Result<(), Failure> {
        let marker = markers::Markers {
            producer_id: producer.0,
            producer_epoch: producer.1,
            transaction_result: false,
            topics: vec![markers::Topics { name: at.topic.clone(), partition_indexes: vec![at.partition] }],
            coordinator_epoch,
            ..markers::Markers::default()
        };
        let request = WriteTxnMarkersRequest { markers: vec![marker] };
        self.persist(|client| {
            let leader = client.leader(&at.topic, at.partition)?;
            let answer = client.ask(Target::Broker(leader), &request)?;
            let written = answer.markers.into_iter().flat_map(|marker| marker.topics).flat_map(|topic| topic.partitions).next();
            let written = written.map_or(ErrorCode::UnknownServerError.code(), |partition| partition.error_code);
            Failure::check(written, None, || at.to_string())
        })
    }
}
