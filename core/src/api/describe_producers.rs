//! DescribeProducers: lists a partition's producers that have a producer id, and their open transactions. Any replica answers,
//! from its own producer state.
//!
//! Source: KIP-664; Kafka `ReplicaManager.activeProducerState`. Tests compare with the recorded answers of a real Kafka: the
//! cases `describe-producers*`, `follower-describe-producers`, `txn-producers-ongoing` in `tests/golden`.

use super::{TopicKey, View};
use crate::ids::{LogId, Offset};
use crate::limits::DESCRIBED_PRODUCERS_MAX;
use crate::partition::Producers;
use crate::protocol::messages::describe_producers::response::{ActiveProducers, Partitions, Topics};
use crate::protocol::messages::describe_producers::{DescribeProducersRequest, DescribeProducersResponse};
use crate::protocol::{ErrorCode, Text};

/// The message for an unknown topic. A partition that a known topic does not have gets the error code without a message.
const ELSEWHERE: &str = "This server does not host this topic-partition.";
/// The message for partitions that no longer fit the answer.
const TOO_MANY: &str = "Too many producers for one answer; ask for fewer partitions at once.";

/// Answers a request.
#[must_use]
pub fn respond(view: &View<'_>, request: &DescribeProducersRequest) -> DescribeProducersResponse {
    let mut left = DESCRIBED_PRODUCERS_MAX;
    let topics = request.topics.iter().map(|topic| {
        let message = view.topic(TopicKey::Name(&topic.name)).err().map(|error| {
            if error == ErrorCode::TopicAuthorizationFailed { super::gate::denied(error).message } else { ELSEWHERE.to_owned() }
        });
        let partitions = topic.partition_indexes.iter().map(|number| {
            let partition = Partitions { partition_index: *number, ..Partitions::default() };
            let failed = |error: ErrorCode, message: Option<&str>| Partitions {
                error_code: error.code(),
                error_message: message.map(Text::from),
                ..partition.clone()
            };
            let log_id = match log_here(view, &topic.name, *number) {
                Ok(log_id) => log_id,
                Err(error) => return failed(error, message.as_deref()),
            };
            let active: Vec<_> = view.partitions.producers(log_id).map(describe).into_iter().flatten().take(left + 1).collect();
            if active.len() > left {
                left = 0;
                return failed(ErrorCode::InvalidRequest, Some(TOO_MANY));
            }
            left -= active.len();
            Partitions { active_producers: active, ..partition }
        });
        Topics { name: topic.name.clone(), partitions: partitions.collect() }
    });
    DescribeProducersResponse { topics: topics.collect(), ..DescribeProducersResponse::default() }
}

/// The log of a partition that this broker has a replica of.
fn log_here(view: &View<'_>, topic: &str, number: i32) -> Result<LogId, ErrorCode> {
    let log_id = view.log_of(TopicKey::Name(topic), number)?;
    view.replica(log_id).map(|_| log_id).ok_or_else(|| view.why_no_replica(log_id))
}

fn describe(producers: &Producers) -> impl Iterator<Item = ActiveProducers> {
    producers.newest().map(|(producer_id, status, batch)| {
        let marker = status.ended.map(|ended| ended.marker);
        let last = batch.into_iter().chain(marker).max_by_key(|entry| entry.index);
        ActiveProducers {
            producer_id,
            producer_epoch: status.epoch.into(),
            last_sequence: batch.map_or(-1, |batch| batch.sequence_last),
            last_timestamp: last.map_or(-1, |entry| entry.timestamp_ms),
            coordinator_epoch: status.ended.map_or(-1, |ended| ended.coordinator_epoch),
            current_txn_start_offset: status.open_from.unwrap_or(Offset::NONE).0,
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::produce::tests::to;
    use crate::broker::rig::Rig;
    use crate::protocol::messages::describe_producers::request::Topics as Asked;
    use crate::protocol::messages::incremental_alter_configs::{IncrementalAlterConfigsRequest, request as alter};
    use crate::record::BatchBuilder;

    type Seen = Vec<(i64, i32, i32, i64)>;

    fn ask(rig: &mut Rig, topic: &str, numbers: &[i32]) -> Vec<(i16, Option<String>, Seen)> {
        let asked = Asked { name: topic.into(), partition_indexes: numbers.to_vec() };
        let answer = rig.ask(&DescribeProducersRequest { topics: vec![asked] }, 0);
        let seen = |p: &ActiveProducers| {
            assert_eq!((p.coordinator_epoch, p.current_txn_start_offset), (-1, -1));
            (p.producer_id, p.producer_epoch, p.last_sequence, p.last_timestamp)
        };
        let partition = |p: &Partitions| {
            let message = p.error_message.as_ref().map(ToString::to_string);
            (p.error_code, message, p.active_producers.iter().map(seen).collect())
        };
        answer.topics[0].partitions.iter().map(partition).collect()
    }

    fn write(rig: &mut Rig, producer: i64, epoch: i16, sequence: i32, records: i64) {
        let mut builder = BatchBuilder::new().producer(producer, epoch, sequence);
        for n in 0..records {
            builder.push(1_700_000_000_000 + n, None, Some(b"v"));
        }
        let answer = rig.ask(&to("id", -1, &[(1, Some(builder.build().freeze()))]), 9);
        assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
    }

    #[test]
    fn describe_producers() {
        let mut rig = Rig::new();
        rig.topic("id", 2, &[]);
        write(&mut rig, 7, 3, 0, 5);
        write(&mut rig, 5, 0, 0, 1);
        write(&mut rig, 5, 0, 1, 2);
        let t = 1_700_000_000_000;
        assert_eq!(
            ask(&mut rig, "id", &[1, 9, 0]),
            [(0, None, vec![(5, 0, 2, t + 1), (7, 3, 4, t + 4)]), (3, None, vec![]), (0, None, vec![])]
        );
    }

    #[test]
    fn an_idle_producer_is_gone_after_a_shorter_expiration_is_set_at_run_time() {
        let mut rig = Rig::new();
        rig.topic("id", 2, &[]);
        write(&mut rig, 7, 0, 0, 1);
        rig.advance(2_000);
        assert_eq!(ask(&mut rig, "id", &[1])[0].2.len(), 1);
        let configs =
            vec![alter::Configs { name: "producer.id.expiration.ms".into(), config_operation: 0, value: Some("100".into()) }];
        let resources = vec![alter::Resources { resource_type: 4, resource_name: "".into(), configs }];
        assert_eq!(rig.ask(&IncrementalAlterConfigsRequest { resources, validate_only: false }, 1).responses[0].error_code, 0);
        rig.advance(2_000);
        assert_eq!(ask(&mut rig, "id", &[1]), [(0, None, vec![])]);
    }

    #[test]
    fn describe_producers_unknown() {
        let unknown = (3, Some(ELSEWHERE.to_string()), vec![]);
        assert_eq!(ask(&mut Rig::new(), "absent", &[0, -1]), [unknown.clone(), unknown]);
    }

    #[test]
    fn an_answer_is_bounded_however_often_a_partition_is_named() {
        let mut rig = Rig::new();
        rig.topic("id", 2, &[]);
        write(&mut rig, 7, 0, 0, 1);
        let answer = ask(&mut rig, "id", &vec![1; DESCRIBED_PRODUCERS_MAX + 2]);
        let told = answer.iter().filter(|(code, ..)| *code == 0).count();
        assert_eq!(told, DESCRIBED_PRODUCERS_MAX);
        assert_eq!(answer[told..], vec![(42, Some(TOO_MANY.to_string()), vec![]); 2]);
    }
}
