//! Shows how a query behaves when its topics, its store or its group change. These clusters have no random faults.

use crate::cluster::{Cluster, DEAD_LETTERS, NAME};
use crate::store::SimulatedStore;
use crate::workload::{Chunk, Event, ORDERS, SINK, partition, plan};
use crate::writer::Writer;
use ottla_base::protocol::Request;
use ottla_base::protocol::messages::{
    create_partitions, delete_groups, delete_records, delete_topics, incremental_alter_configs, offset_commit,
};
use ottla_base::record::Codec;
use ottla_client_core::TopicPartition;
use ottla_sim::{RECOVERY_US, World};
use ottla_sql_engine::{Output, ResultRow};
use ottla_sql_formats::NoRegistry;
use ottla_sql_runtime::limits::COMMIT_INTERVAL_MS_MAX;
use ottla_sql_runtime::{BadRecords, Counters, End, Progress, PushQuery, Store, changelog_topic};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

pub const COPY: &str = "CREATE STREAM results AS SELECT * FROM orders;";
const SUM: &str = "CREATE TABLE results AS SELECT k, SUM(id) AS total FROM orders GROUP BY k;";

pub fn cluster(statement: &str) -> Cluster {
    Cluster::new(World::Heap, 0, statement)
}

pub fn empty() -> SimulatedStore {
    SimulatedStore::new(1 << 20)
}

/// The newest server is the first.
impl Cluster {
    pub fn start(&mut self, store: SimulatedStore) {
        let server = self.active(store);
        self.servers.insert(0, server);
        self.advance(2_000);
    }

    pub fn write(&mut self, values: &str) {
        self.write_to(partition(ORDERS, 'a'), values);
    }

    pub fn write_to(&mut self, at: TopicPartition, values: &str) {
        self.write_with(Writer::new(None, Codec::None), at, values);
    }

    fn write_with(&mut self, mut writer: Writer, at: TopicPartition, values: &str) {
        let events = values.split(' ').map(|value| Event { key: 'a', time: 7, value: value.to_owned() }).collect();
        writer.chunks.push_back(Chunk { at, events, is_aborted: false });
        self.run_for(RECOVERY_US, |exchange, _| writer.poll(exchange)).unwrap();
        self.advance(1_000);
    }

    /// One of the brokers is the right one for the request.
    fn tell_all<R: Request>(&mut self, version: i16, request: &R) {
        (0..crate::BROKERS).for_each(|broker| drop(self.world.request(0, broker, version, request).unwrap()));
    }

    pub fn delete(&mut self, topic: &str) {
        let topic_names = vec![topic.into()];
        self.tell_all(5, &delete_topics::DeleteTopicsRequest { topic_names, timeout_ms: 5_000, ..Default::default() });
    }

    pub fn delete_records(&mut self, at: TopicPartition, offset: i64) {
        let partitions = vec![delete_records::request::Partitions { partition_index: at.partition, offset }];
        let topics = vec![delete_records::request::Topics { name: at.topic, partitions }];
        self.tell_all(2, &delete_records::DeleteRecordsRequest { topics, timeout_ms: 5_000 });
    }

    fn configure(&mut self, topic: &str, name: &str, value: &str) {
        use incremental_alter_configs::{IncrementalAlterConfigsRequest, request};
        let configs = vec![request::Configs { name: name.into(), config_operation: 0, value: Some(value.into()) }];
        let resources = vec![request::Resources { resource_type: 2, resource_name: topic.into(), configs }];
        self.tell_all(1, &IncrementalAlterConfigsRequest { resources, validate_only: false });
    }

    fn add_partition(&mut self) {
        let topics = vec![create_partitions::request::Topics { name: ORDERS.into(), count: 3, assignments: None }];
        self.tell_all(3, &create_partitions::CreatePartitionsRequest { topics, timeout_ms: 5_000, validate_only: false });
    }

    fn end(&mut self, place: usize) -> End {
        self.run_for(RECOVERY_US, |_, servers| servers[place].end.clone().map_or(Poll::Pending, Poll::Ready)).expect("an end")
    }

    #[track_caller]
    pub fn expect_failure(&mut self, text: &str) {
        let end = self.end(0);
        assert!(matches!(&end, End::Failed(why) if why.contains(text)), "{end:?}");
    }

    #[track_caller]
    fn expect_warning(&mut self, text: &str) {
        let warnings = self.servers[0].runner.take_warnings();
        assert!(warnings.iter().any(|warning| warning.contains(text)), "{warnings:?}");
    }

    fn counters(&self) -> Counters {
        self.servers[0].runner.status().counters
    }
}

#[test]
fn a_bad_record_stops_the_query_until_an_operator_moves_its_offset() {
    let mut cluster = cluster(SUM);
    cluster.settings.bad_records = BadRecords::Stop;
    cluster.write("1 bad 2");
    for _ in 0..2 {
        cluster.start(empty());
        cluster.expect_failure("of topic orders: the record at offset 1 can't be read");
        assert_eq!(cluster.read(SINK), ["a:1"]);
    }
    let partition_index = partition(ORDERS, 'a').partition;
    let partitions = vec![offset_commit::request::Partitions { partition_index, committed_offset: 2, ..Default::default() }];
    let topics = vec![offset_commit::request::Topics { name: ORDERS.into(), partitions, ..Default::default() }];
    cluster.tell_all(8, &offset_commit::OffsetCommitRequest { group_id: NAME.into(), topics, ..Default::default() });
    cluster.start(empty());
    assert_eq!(cluster.read(SINK), ["a:1", "a:3"]);
}

#[test]
fn a_skipped_record_is_counted() {
    let mut cluster = cluster(COPY);
    cluster.settings.bad_records = BadRecords::Skip;
    cluster.settings.start_offsets.insert(partition(ORDERS, 'a'), 1);
    cluster.write(&format!("1 2 {} 3", "bad".repeat(10_000)));
    cluster.start(empty());
    assert_eq!([cluster.read(SINK), cluster.read(DEAD_LETTERS)].concat(), ["a:2", "a:3"]);
    let Counters { records_in, records_out, bad_records, dead_letters, .. } = cluster.counters();
    assert_eq!([records_in, records_out, bad_records, dead_letters], [3, 2, 1, 0]);
    cluster.expect_warning("offset 2");
}

#[test]
fn a_dead_letter_names_its_origin() {
    let mut cluster = cluster(COPY);
    cluster.write_to(TopicPartition::new(&ORDERS.into(), 1), "1 2 bad");
    cluster.start(empty());
    let letters = cluster.read_as(DEAD_LETTERS, |found| {
        let headers = found.record.headers.clone();
        Vec::from_iter(headers.map(|(name, value)| format!("{}={}", name.escape_ascii(), value.unwrap().escape_ascii())))
            .join(" ")
    });
    let expected =
        "own=kept topic=orders partition=1 offset=2 timestamp=7 query=query error=".replace(' ', " ottla.dead.letter.");
    assert!(letters[0].starts_with(&expected), "{letters:?}");
}

#[test]
fn an_earlier_versions_copy_of_a_dead_letter_counts_only_for_its_query() {
    let mut cluster = cluster(COPY);
    for (addressee, value) in [("another", "1"), (NAME, "2")] {
        let mut writer = Writer::new(None, Codec::None);
        writer.header = ("ottla.dead.letter.replay.for", addressee);
        cluster.write_with(writer, partition(ORDERS, 'a'), value);
    }
    cluster.start(empty());
    assert_eq!(cluster.read(SINK), ["a:2"]);
    assert_eq!(cluster.read_as(SINK, |found| found.record.headers.left()), [0]);
}

#[test]
fn a_fenced_runner_ends_and_does_not_fence_back() {
    for (has_old_protocol, loses_answer) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut cluster = cluster(SUM);
        cluster.has_old_protocol = has_old_protocol;
        cluster.start(empty());
        cluster.start(empty());
        if loses_answer {
            cluster.servers[1].impatient_until = u64::MAX;
            cluster.world.drop_next_reply(cluster.servers[1].client);
        }
        cluster.write("1");
        assert_eq!(cluster.end(1), End::Fenced);
        cluster.write("2");
        assert_eq!(cluster.read(SINK), ["a:1", "a:3"]);
        assert_eq!((&cluster.servers[0].end, cluster.counters().recoveries), (&None, 0));
    }
}

#[test]
fn a_standby_takes_over_without_a_restore_even_if_the_group_has_expired() {
    let (mut cluster, store) = (cluster(SUM), empty());
    cluster.servers = vec![cluster.standby(store.clone())];
    cluster.write("1");
    cluster.start(empty());
    cluster.servers.clear();
    cluster.tell_all(2, &delete_groups::DeleteGroupsRequest { groups_names: vec![NAME.into()] });
    cluster.start(store);
    cluster.write("2");
    assert_eq!(cluster.read(SINK), ["a:1", "a:3"]);
    assert_eq!(cluster.counters().restored_records, 0);
}

#[test]
fn the_store_of_another_cluster_is_rebuilt() {
    let (mut other, mut cluster, store) = (Cluster::new(World::Heap, 2, SUM), cluster(SUM), empty());
    other.write("5");
    other.start(store.clone());
    // The changelog becomes longer than the other one, so only its id tells them apart.
    (0..4).for_each(|_| cluster.start(empty()));
    cluster.start(store);
    cluster.expect_warning("belongs to another changelog");
    cluster.write("1");
    assert_eq!(cluster.read(SINK), ["a:1"]);
}

#[test]
fn a_store_that_may_have_missed_tombstones_is_rebuilt() {
    let (mut cluster, mut old) = (cluster(SUM), empty());
    cluster.start(old.clone());
    old.apply(&mut [(&b"deleted long ago"[..], Some(&b"1"[..]))].into_iter(), Progress::Current).unwrap();
    cluster.start(empty());
    cluster.write("1");
    cluster.clock_ahead_ms = 13 * 3_600_000;
    cluster.start(old.clone());
    assert_eq!(old.entries(), cluster.servers[1].store.entries());
}

#[test]
fn a_query_does_not_go_on_without_its_changelog() {
    let mut cluster = cluster(SUM);
    cluster.write("1");
    cluster.start(empty());
    cluster.delete(&changelog_topic(NAME));
    cluster.expect_failure("topic query-changelog does not exist");
    cluster.create(&[&changelog_topic(NAME)]);
    cluster.start(cluster.servers[0].store.clone());
    cluster.expect_failure("has lost the state");
}

#[test]
fn an_input_that_is_created_again_is_read_from_its_start() {
    let mut cluster = cluster(COPY);
    cluster.write("1");
    cluster.start(empty());
    cluster.delete(ORDERS);
    cluster.expect_failure("topic orders does not exist");
    cluster.create(&[ORDERS]);
    cluster.write("2 3");
    cluster.start(empty());
    assert_eq!(cluster.read(SINK), ["a:1", "a:2", "a:3"]);
}

#[test]
fn a_query_with_state_does_not_add_another_topic_of_the_same_name() {
    let mut cluster = cluster(SUM);
    cluster.write("1");
    cluster.start(empty());
    cluster.delete(ORDERS);
    cluster.expect_failure("topic orders does not exist");
    cluster.create(&[ORDERS]);
    cluster.write("1");
    cluster.start(empty());
    cluster.expect_failure("topic orders has another id");
    assert_eq!(cluster.read(SINK), ["a:1"]);
}

#[test]
fn a_query_without_state_stops_at_a_copy_of_its_input_until_its_group_is_deleted() {
    let mut cluster = cluster(COPY);
    cluster.write("1");
    cluster.start(empty());
    cluster.delete(ORDERS);
    cluster.expect_failure("topic orders does not exist");
    // A restore brings back the records and the offsets of groups.
    cluster.create(&[ORDERS]);
    cluster.write("1");
    let partition_index = partition(ORDERS, 'a').partition;
    let partitions = vec![offset_commit::request::Partitions { partition_index, committed_offset: 1, ..Default::default() }];
    let topics = vec![offset_commit::request::Topics { name: ORDERS.into(), partitions, ..Default::default() }];
    cluster.tell_all(8, &offset_commit::OffsetCommitRequest { group_id: NAME.into(), topics, ..Default::default() });
    cluster.start(empty());
    cluster.expect_failure("topic orders has another id");
    assert_eq!(cluster.read(SINK), ["a:1"]);
    cluster.tell_all(2, &delete_groups::DeleteGroupsRequest { groups_names: vec![NAME.into()] });
    cluster.start(empty());
    assert_eq!(cluster.read(SINK), ["a:1", "a:1"]);
}

#[test]
fn an_input_that_is_created_again_between_two_checks_counts_once() {
    let mut cluster = cluster(COPY);
    cluster.start(empty());
    cluster.delete(ORDERS);
    cluster.create(&[ORDERS]);
    cluster.write("1");
    cluster.expect_failure("deleted and created again");
    cluster.start(empty());
    assert_eq!(cluster.read(SINK), ["a:1"]);
}

#[test]
fn a_query_does_not_go_on_with_only_the_tail_of_its_changelog() {
    let (mut cluster, changelog) = (cluster(SUM), changelog_topic(NAME));
    cluster.write("1");
    cluster.start(empty());
    cluster.configure(&changelog, "cleanup.policy", "delete");
    cluster.delete_records(TopicPartition::new(&changelog.as_str().into(), 0), -1);
    cluster.write("bad");
    cluster.start(empty());
    cluster.expect_failure("has lost the state");
}

#[test]
fn a_refused_result_names_the_setting_that_lets_it_pass() {
    let mut cluster = cluster(COPY);
    cluster.configure(SINK, "max.message.bytes", "70");
    cluster.write("1234567890");
    cluster.start(empty());
    cluster.expect_failure("raise the topic's max.message.bytes");
    cluster.configure(SINK, "max.message.bytes", "1000");
    cluster.start(empty());
    assert_eq!(cluster.read(SINK), ["a:1234567890"]);
}

#[test]
fn the_records_before_a_refused_timestamp_are_committed_once() {
    for good in [0, 1, 21] {
        let mut cluster = cluster("CREATE STREAM results WITH (timestamp='id') AS SELECT * FROM orders;");
        let rows = |count| vec!["a:1".to_owned(); count];
        cluster.write(&format!("{}9000000000000 1 1", "1 ".repeat(good)));
        cluster.start(empty());
        cluster.expect_failure("raise the topic's message.timestamp.after.max.ms");
        assert_eq!(cluster.read(SINK), rows(good));
        cluster.configure(SINK, "message.timestamp.after.max.ms", &i64::MAX.to_string());
        cluster.start(empty());
        assert_eq!(cluster.read(SINK), [rows(good + 2), vec!["a:9000000000000".to_owned()]].concat());
    }
}

#[test]
fn the_records_before_a_sum_that_overflows_are_committed() {
    let mut cluster =
        cluster("CREATE TABLE results AS SELECT k, SUM(CAST(id AS DECIMAL(2, 0))) AS total FROM orders GROUP BY k;");
    cluster.write("10 20 30 90 1");
    cluster.start(empty());
    assert!(matches!(cluster.end(0), End::Failed(_)));
    assert_eq!(cluster.read(SINK), ["a:10", "a:30", "a:60"]);
}

#[test]
fn an_added_partition_is_read_unless_the_query_has_state() {
    let [mut copy, mut sum] = [COPY, SUM].map(|statement| {
        let mut cluster = cluster(statement);
        cluster.start(empty());
        cluster.add_partition();
        cluster.write_to(TopicPartition::new(&ORDERS.into(), 2), "1");
        cluster.advance(6_000);
        cluster
    });
    assert_eq!(copy.read(SINK), ["a:1"]);
    sum.expect_failure("topic orders has 3 partitions, but the query keeps its state for 2");
}

#[test]
fn expired_input_is_counted() {
    let mut cluster = cluster(COPY);
    cluster.start(empty());
    cluster.servers.clear();
    cluster.write("1 2 3");
    cluster.delete_records(partition(ORDERS, 'a'), 2);
    cluster.start(empty());
    assert_eq!((cluster.read(SINK), cluster.counters().expired_offsets), (vec!["a:3".to_owned()], 2));
    cluster.expect_warning("offsets 0 to 1 were deleted");
}

#[test]
fn merged_updates_wait_for_the_commit_interval_or_a_stop() {
    let mut cluster = cluster(SUM);
    (cluster.settings.merges_updates, cluster.settings.commit_interval) = (true, Duration::MAX);
    cluster.start(empty());
    cluster.write("1 2");
    assert_eq!((cluster.read(SINK).len(), cluster.servers[0].runner.status().lag), (0, 2));
    cluster.advance(COMMIT_INTERVAL_MS_MAX);
    cluster.write("1 1");
    cluster.servers[0].runner.stop();
    assert_eq!(cluster.end(0), End::Stopped);
    assert_eq!(cluster.read(SINK), ["a:3", "a:5"]);
}

#[test]
fn a_query_with_full_buffers_commits_early() {
    let mut cluster = cluster(SUM);
    cluster.settings.commit_interval = Duration::MAX;
    cluster.start(SimulatedStore::new(100));
    cluster.write("1 2 3");
    assert_eq!((cluster.counters().records_in, cluster.read(SINK).len()), (3, 3));
}

#[test]
fn a_query_outlasts_an_outage_of_all_brokers() {
    let mut cluster = cluster(SUM);
    cluster.write("1");
    cluster.start(empty());
    (0..crate::BROKERS).for_each(|broker| cluster.world.crash(broker));
    cluster.advance(120_000);
    assert!(cluster.servers[0].runner.status().problem.is_some());
    (0..crate::BROKERS).for_each(|broker| cluster.world.restart(broker));
    cluster.write("2");
    cluster.advance(8_000);
    assert_eq!(cluster.read(SINK), ["a:1", "a:3"]);
    assert_eq!(cluster.servers[0].runner.status().problem, None);
}

#[derive(Default)]
struct Rows(Vec<String>);

impl Output for Rows {
    fn row(&mut self, row: ResultRow) {
        self.0.push(row.values[0].to_string());
    }
}

#[test]
fn a_push_query_begins_and_ends_where_its_statement_says() {
    for (statement, from_start, expected) in [
        ("SELECT id FROM orders EMIT CHANGES LIMIT 2;", false, "3 4"),
        ("SELECT SUM(id) FROM orders GROUP BY k EMIT CHANGES LIMIT 3;", true, "1 3 6"),
        ("SELECT id FROM orders;", false, "1 2"),
    ] {
        let (mut cluster, mut rows) = (cluster(COPY), Rows::default());
        let mut query = PushQuery::new(plan(statement), from_start, 0, Arc::new(NoRegistry));
        cluster.write("1 bad 2");
        assert!(!query.is_positioned());
        cluster.run_for(1_000_000, |exchange, _| query.poll(exchange, 0, &mut rows));
        assert!(query.is_positioned());
        cluster.write("3 4 5");
        assert_eq!(cluster.run_for(RECOVERY_US, |exchange, _| query.poll(exchange, 0, &mut rows)), Some(Ok(())));
        assert_eq!((rows.0.join(" "), query.is_limit_reached()), (expected.to_owned(), statement.contains("LIMIT")));
    }
}
