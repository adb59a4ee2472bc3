//! Tests of share groups, through a whole broker. The probe compares single answers with Kafka's, and the simulator adds faults.

mod large_letters;
mod letters;
mod limits;
mod offsets;
mod records;
mod turns;

use crate::api::SHARE_COUNTS;
use crate::api::produce::tests::to;
use crate::broker::rig::Rig;
use crate::protocol::messages::share_fetch::request::{AcknowledgementBatches, Partitions, Topics};
use crate::protocol::messages::*;
use crate::protocol::{ErrorCode, Uuid};
use crate::record::BatchBuilder;
use crate::share::acknowledgement::Verdict::{self, Accept, Reject, Release, Renew};
use crate::sorted::SortedMap;

/// First offset, last offset and delivery count.
type Acquired = Vec<(i64, i64, i16)>;

/// The topic `jobs`, and the share group `g` with one member.
struct Queue {
    rig: Rig,
    topic_id: Uuid,
    partitions: i32,
    epochs: SortedMap<String, i32>,
}

impl Queue {
    /// The group starts at the earliest offset, and its locks last a second.
    fn new(group: &[(&str, &str)]) -> Queue {
        Queue::with(1, &[], group)
    }

    fn with(partitions: i32, topic: &[(&str, &str)], group: &[(&str, &str)]) -> Queue {
        let mut rig = Rig::with_settings(&[
            ("offsets.topic.num.partitions", "1"),
            ("offsets.retention.check.interval.ms", "1000"),
            ("group.share.record.lock.duration.ms", "1000"),
            ("group.share.max.share.sessions", "200"),
            ("log.cleaner.backoff.ms", "100"),
        ]);
        let topic_id = rig.topic("jobs", partitions, topic).into();
        rig.ask(&find_coordinator::Request { key: "g".into(), ..Default::default() }, 3);
        rig.advance(1_000);
        let mut queue = Queue { rig, topic_id, partitions, epochs: SortedMap::new() };
        for (name, value) in [("share.auto.offset.reset", "earliest")].iter().chain(group) {
            assert_eq!(queue.set(name, value), 0, "{name}");
        }
        queue.heartbeat(0);
        queue
    }

    /// The group in the first partition.
    fn key(&self) -> super::Key {
        super::Key::new(self.rig.view().cluster.log_of("jobs", 0).expect("it exists"), &"g".into())
    }

    fn restart(self) -> Queue {
        Queue { rig: self.rig.restart(), epochs: SortedMap::new(), ..self }
    }

    fn set(&mut self, name: &str, value: &str) -> i16 {
        use incremental_alter_configs::request::{Configs, Resources};
        let configs = vec![Configs { name: name.into(), config_operation: 0, value: Some(value.into()) }];
        let resources = vec![Resources { resource_type: 32, resource_name: "g".into(), configs }];
        self.rig.ask(&incremental_alter_configs::Request { resources, validate_only: false }, 1).responses[0].error_code
    }

    fn heartbeat(&mut self, member_epoch: i32) {
        let (group_id, member_id, subscribed_topic_names) = ("g".into(), "a".into(), Some(vec!["jobs".into()]));
        let request = share_group_heartbeat::Request { group_id, member_id, member_epoch, subscribed_topic_names, rack_id: None };
        assert_eq!(self.rig.ask(&request, 1).error_code, 0);
    }

    /// One batch for each partition.
    fn produce(&mut self, records: i64) {
        self.append(BatchBuilder::new(), records);
    }

    fn append(&mut self, mut batch: BatchBuilder, records: i64) {
        (0..records).for_each(|_| batch.push(self.rig.now.wall.0, Some(b"key"), Some(b"value")));
        let parts: Vec<_> = (0..self.partitions).map(|partition| (partition, Some(batch.build().freeze()))).collect();
        assert_eq!(self.rig.ask(&to("jobs", -1, &parts), 9).responses[0].partition_responses[0].error_code, 0);
    }

    /// The member's next fetch of exactly so many records.
    fn request(&mut self, member: &str, max_records: i32) -> share_fetch::Request {
        let partitions = (0..self.partitions).map(|partition_index| Partitions { partition_index, ..Default::default() });
        share_fetch::Request {
            group_id: Some("g".into()),
            member_id: Some(member.into()),
            share_session_epoch: *self.epochs.entry(member.into()).and_modify(|epoch| *epoch += 1).or_default(),
            max_wait_ms: 10,
            max_records,
            share_acquire_mode: 1,
            topics: vec![Topics { topic_id: self.topic_id, partitions: partitions.collect() }],
            ..Default::default()
        }
    }

    fn ask(&mut self, request: &share_fetch::Request) -> share_fetch::Response {
        let number = self.rig.send(request, 2);
        self.rig.advance(10);
        self.answer(number).expect("its time is over")
    }

    fn answer(&mut self, number: u64) -> Option<share_fetch::Response> {
        self.rig.answer::<share_fetch::Request>(number, 2)
    }

    fn fetch(&mut self, member: &str, records: i32) -> Acquired {
        let request = self.request(member, records);
        acquired(&self.ask(&request))
    }

    fn verdict(&mut self, member: &str, (first_offset, last_offset): (i64, i64), verdict: Verdict) -> share_fetch::Request {
        let mut request =
            share_fetch::Request { max_wait_ms: 0, max_bytes: 0, is_renew_ack: verdict == Renew, ..self.request(member, 0) };
        let batch = AcknowledgementBatches { first_offset, last_offset, acknowledge_types: vec![verdict as i8] };
        request.topics[0].partitions[0].acknowledgement_batches.push(batch);
        request
    }

    fn acknowledge(&mut self, member: &str, offsets: (i64, i64), verdict: Verdict) -> ErrorCode {
        let request = self.verdict(member, offsets, verdict);
        ErrorCode::from_code(self.ask(&request).responses[0].partitions[0].acknowledge_error_code).expect("one of Kafka's")
    }

    fn describe(&mut self) -> String {
        self.describe_groups(&["g", SHARE_COUNTS])
    }

    fn describe_groups(&mut self, ids: &[&str]) -> String {
        let groups = ids.iter().map(|&id| describe_share_group_offsets::request::Groups { group_id: id.into(), topics: None });
        let answer = self.rig.ask(&describe_share_group_offsets::Request { groups: groups.collect() }, 1);
        let Some(one) = answer.groups[0].topics.first().map(|topic| &topic.partitions[0]) else { return "nothing".into() };
        format!("start={} lag={} {}", one.start_offset, one.lag, one.error_message.clone().unwrap_or_default())
    }

    fn delete_records(&mut self, offset: i64) {
        let partitions = vec![delete_records::request::Partitions { partition_index: 0, offset }];
        let topics = vec![delete_records::request::Topics { name: "jobs".into(), partitions }];
        self.rig.ask(&delete_records::Request { topics, timeout_ms: 1_000 }, 2);
    }
}

fn alter(queue: &mut Queue, start_offset: i64) -> i16 {
    use alter_share_group_offsets::request::{Partitions, Topics};
    let topics = vec![Topics { topic_name: "jobs".into(), partitions: vec![Partitions { partition_index: 0, start_offset }] }];
    queue.rig.ask(&alter_share_group_offsets::Request { group_id: "g".into(), topics }, 0).error_code
}

fn acquired(answer: &share_fetch::Response) -> Acquired {
    let ranges = answer.responses.iter().flat_map(|topic| &topic.partitions).flat_map(|one| &one.acquired_records);
    ranges.map(|range| (range.first_offset, range.last_offset, range.delivery_count)).collect()
}
