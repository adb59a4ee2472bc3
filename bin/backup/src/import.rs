//! Writes batches into the partitions of an import, and ends it. Each step may be repeated.

use crate::cluster::{Cluster, passing};
use crate::error::Result;
use bytes::Bytes;
use ottla_client::machines::produce::{self, Acks};
use ottla_client::{Failure, Target, TopicPartition};
use ottla_core::ids::{LeaderEpoch, Offset};
use ottla_core::protocol::ErrorCode;
use ottla_core::protocol::messages::describe_producers::response::ActiveProducers;
use ottla_core::protocol::messages::produce::{ProduceRequest, ProduceResponse, request};
use ottla_core::record::{EndMarker, ImportRun, import_end};
use std::collections::BTreeMap;

/// The leader answers after so many milliseconds at the latest, before the client gives up.
const COMMIT_MS: i32 = 15_000;
/// The first version of Produce with topic ids.
const PRODUCE_BY_ID: i16 = 13;

/// Adds a marker that aborts the open transaction of this producer.
pub(crate) fn push_abort(run: &mut ImportRun, open: &ActiveProducers) -> Result<()> {
    let producer_epoch = i16::try_from(open.producer_epoch).unwrap_or(i16::MAX);
    let marker = EndMarker { producer_id: open.producer_id, producer_epoch, coordinator_epoch: 0, is_commit: false };
    let mut batch = marker.to_batch(open.last_timestamp);
    batch.patch(run.end(), LeaderEpoch::NONE);
    Ok(run.push(&batch.header, batch.bytes.freeze())?)
}

impl Cluster {
    /// Sends the runs until each is committed or has failed, and returns the failures.
    pub(crate) async fn import_all(
        &mut self,
        runs: &mut BTreeMap<TopicPartition, ImportRun>,
    ) -> BTreeMap<TopicPartition, crate::error::Error> {
        let mut failed = BTreeMap::new();
        loop {
            let mut led = BTreeMap::<i32, BTreeMap<TopicPartition, Vec<Bytes>>>::new();
            for (at, run) in runs.iter().filter(|(_, run)| !run.is_empty()) {
                match self.leader(at).await {
                    _ if failed.contains_key(at) => {}
                    Ok(leader) => drop(led.entry(leader.broker).or_default().insert(at.clone(), run.records())),
                    Err(error) => drop(failed.insert(at.clone(), error)),
                }
            }
            if led.is_empty() {
                return failed;
            }
            for (broker, records) in led {
                let answers = self.send(broker, &records).await;
                // A leader refuses the last partitions of a request with too many batches.
                let has_progress = answers.values().any(Result::is_ok);
                for (at, answer) in answers {
                    match answer {
                        Ok(end) => runs.get_mut(&at).into_iter().for_each(|run| run.acknowledge(end)),
                        Err(error) if has_progress && error.is(ErrorCode::RequestTimedOut) => {}
                        Err(error) => drop(failed.insert(at, error)),
                    }
                }
            }
        }
    }

    /// Imports one run, and returns the offset after it. Retries.
    pub(crate) async fn import(&mut self, at: &TopicPartition, run: ImportRun) -> Result<Offset> {
        let (end, mut runs) = (run.end(), BTreeMap::from([(at.clone(), run)]));
        self.retry(async |cluster| cluster.import_all(&mut runs).await.remove(at).map_or(Ok(end), Err)).await
    }

    /// A run of markers that abort the open transactions of a partition with this end.
    pub(crate) async fn abort_markers(&mut self, at: &TopicPartition, end: Offset) -> Result<ImportRun> {
        let mut run = ImportRun::new(end);
        for open in
            self.client.producers_async(at, None).await?.into_iter().filter(|producer| producer.current_txn_start_offset >= 0)
        {
            push_abort(&mut run, &open)?;
        }
        Ok(run)
    }

    /// Ends the import of a partition with this end. Fails with INVALID_TXN_STATE if a transaction is open. Retries.
    pub(crate) async fn end_import(&mut self, at: &TopicPartition, end: Offset) -> Result<()> {
        self.send_batch(at, import_end(end)).await.map(drop)
    }

    /// Returns the offset that the leader names. Retries, so an ordinary batch may arrive twice.
    pub(crate) async fn send_batch(&mut self, at: &TopicPartition, batch: Bytes) -> Result<Offset> {
        let records = BTreeMap::from([(at.clone(), vec![batch])]);
        self.retry(async |cluster| {
            let leader = cluster.leader(at).await?;
            cluster.send(leader.broker, &records).await.remove(at).unwrap_or_else(|| Err(passing(at)))
        })
        .await
    }

    /// The same, but it aborts open transactions, whose coordinator stays behind. Returns the end after their markers.
    pub(crate) async fn abort_and_end_import(&mut self, at: &TopicPartition, end: Offset) -> Result<Offset> {
        match self.end_import(at, end).await {
            Err(error) if error.is(ErrorCode::InvalidTxnState) => {
                let markers = self.abort_markers(at, end).await?;
                let end = self.import(at, markers).await?;
                self.end_import(at, end).await.map(|()| end)
            }
            outcome => outcome.map(|()| end),
        }
    }

    /// One request. Each partition gets the offset after the last batch that the leader has taken.
    async fn send(
        &mut self,
        broker: i32,
        records: &BTreeMap<TopicPartition, Vec<Bytes>>,
    ) -> BTreeMap<TopicPartition, Result<Offset>> {
        let mut answers = self.produce(broker, records).await.map(produce::read);
        let mut answer = |at: &TopicPartition| -> Result<Offset> {
            let end = answers.as_mut().map_err(|error| error.clone())?.remove(at).ok_or_else(|| Failure::unmentioned(at))??;
            end.map(Offset).ok_or_else(|| passing(at))
        };
        records.keys().map(|at| (at.clone(), answer(at))).collect()
    }

    /// The request names the topics by their ids, so that no batch reaches a later topic. The answer has their names.
    async fn produce(&mut self, broker: i32, records: &BTreeMap<TopicPartition, Vec<Bytes>>) -> Result<ProduceResponse> {
        let data = |index, batches: &Vec<Bytes>| request::PartitionData { index, records: Some(batches.clone().into()) };
        let (mut topic_data, mut names) = (Vec::new(), BTreeMap::new());
        for (name, partition_data) in TopicPartition::by_topic(records, data) {
            let topic_id = self.leader(&TopicPartition::new(&name, partition_data[0].index)).await?.topic_id;
            topic_data.push(request::TopicData { topic_id, partition_data, ..Default::default() });
            names.insert(topic_id.0, name);
        }
        let request = ProduceRequest { transactional_id: None, acks: Acks::All as i16, timeout_ms: COMMIT_MS, topic_data };
        let mut answer = self.client.ask_in_async(PRODUCE_BY_ID, Target::Broker(broker), &request).await?;
        answer.responses.iter_mut().for_each(|topic| topic.name = names.remove(&topic.topic_id.0).unwrap_or_default());
        Ok(answer)
    }
}
