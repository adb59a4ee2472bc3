//! Tests what clients and operators see of damaged files: with a replica that has the bytes, and without one.

use ottla_core::broker::{Damage, HealingNews, RaftSettings, ScrubRules};
use ottla_core::disk::FileName;
use ottla_core::mutant::Mutant;
use ottla_core::protocol::messages::{
    alter_partition_reassignments as moves, create_topics, delete_records, fetch, incremental_alter_configs as configs, produce,
};
use ottla_core::record::{BatchBuilder, BatchHeader, each_record};
use ottla_sim::campaign::{self, Campaign};
use ottla_sim::{Shape, corpus, story::World};

const TOPIC: &str = "orders";
const RECORDS: i64 = 40;
const CORRUPT_MESSAGE: i16 = 2;
const KAFKA_STORAGE_ERROR: i16 = 56;
/// Bytes of a batch: the last one of its offset, its magic byte, and one of its value.
const IN_OFFSET: u64 = 7;
const IN_HEADER: u64 = 16;
const IN_VALUE: u64 = 100;

/// Four brokers without scrubbers. Broker 0 is the controller.
struct Cluster(World);

/// The record at an offset has that offset as its value. The one at 20 replaces the one at 11 in a compaction.
fn record(offset: i64) -> ([u8; 8], Vec<u8>) {
    ((if offset == 20 { 11 } else { offset }).to_le_bytes(), offset.to_le_bytes().repeat(20))
}

fn all_but(end: i64, missing: &[i64]) -> Vec<i64> {
    (0..end).filter(|offset| !missing.contains(offset)).collect()
}

impl Cluster {
    fn new(replicas: &[i32], mutant: Mutant) -> Cluster {
        use create_topics::request::{Assignments, Topics};
        let raft = RaftSettings { segment_bytes_cap: 2_048, tail_bytes_max: 128, ..Default::default() };
        let settings = vec![("log.cleaner.backoff.ms".into(), "500".into()), ("log.retention.ms".into(), "-1".into())];
        let mut world = World::with_shape(1, Shape { founders: 1, raft, settings, mutant, ..Shape::calm(4, 1) });
        world.set_scrub_rules(ScrubRules { bytes_per_second: 0, ..Default::default() });
        world.advance(3_000);
        let assignments = vec![Assignments { partition_index: 0, broker_ids: replicas.to_vec() }];
        let topics =
            vec![Topics { name: TOPIC.into(), num_partitions: -1, replication_factor: -1, assignments, configs: Vec::new() }];
        world.request(0, 0, 7, &create_topics::Request { topics, ..Default::default() }).expect("an answer");
        world.settle();
        let mut cluster = Cluster(world);
        (0..RECORDS).for_each(|offset| cluster.write(offset));
        cluster.0.advance(3_000);
        cluster
    }

    #[track_caller]
    fn leader(&self) -> usize {
        self.0.leader(TOPIC, 0).expect("a leader").broker
    }

    #[track_caller]
    fn write(&mut self, offset: i64) {
        let (mut batch, (key, value)) = (BatchBuilder::new(), record(offset));
        batch.push(0, Some(&key), Some(&value));
        let partition_data = vec![produce::request::PartitionData { index: 0, records: Some(batch.build().freeze().into()) }];
        let topic_data = vec![produce::request::TopicData { name: TOPIC.into(), partition_data, ..Default::default() }];
        let request = produce::Request { acks: -1, timeout_ms: 1_000, topic_data, transactional_id: None };
        let answer = self.0.request(0, self.leader(), 9, &request).expect("an answer");
        let answer = &answer.responses[0].partition_responses[0];
        assert_eq!((answer.error_code, answer.base_offset), (0, offset));
    }

    /// Reads to the end, or to the first error. Returns the offsets of the records, and that error.
    #[track_caller]
    fn read(&mut self, mut from: i64) -> (Vec<i64>, i16) {
        let mut offsets = Vec::new();
        loop {
            let partitions =
                vec![fetch::request::Partitions { fetch_offset: from, partition_max_bytes: 1 << 20, ..Default::default() }];
            let topics = vec![fetch::request::Topics { topic: TOPIC.into(), partitions, ..Default::default() }];
            let request = fetch::Request { max_bytes: 1 << 20, topics, ..Default::default() };
            let answer =
                self.0.request(0, self.leader(), 12, &request).expect("an answer").responses.remove(0).partitions.remove(0);
            let mut rest = answer.records.unwrap_or_default().into_bytes();
            if rest.is_empty() {
                return (offsets, answer.error_code);
            }
            while let Ok(header) = BatchHeader::parse(&rest) {
                each_record(&rest.split_to(header.total_len()), &header, |offset, found| {
                    assert_eq!(found.value, Some(&record(offset.0).1[..]), "another record at offset {offset}");
                    offsets.push(offset.0);
                    true
                });
                from = header.base_offset.0 + i64::from(header.last_offset_delta) + 1;
            }
        }
    }

    fn flip(&mut self, broker: usize, offset: i64, byte: u64) -> FileName {
        self.0.flip(broker, self.0.log_id(TOPIC, 0).expect("its log"), offset, byte)
    }

    fn damage(&self, broker: usize) -> Vec<Damage> {
        self.0.broker(broker).expect("it runs").damage().collect()
    }

    fn has_named(&mut self, broker: usize, file: FileName) -> bool {
        let news = self.0.take_healing_news(broker);
        news.iter().any(|news| matches!(news, HealingNews::Found(it) if (it.label.as_str(), it.file) == ("orders-0", file)))
    }

    fn restart(&mut self, brokers: &[usize]) {
        brokers.iter().for_each(|broker| self.0.kill(*broker));
        brokers.iter().for_each(|broker| self.0.restart(*broker));
        self.0.advance(10_000);
    }

    fn compact(&mut self) {
        let set = |(name, value): (&str, &str)| configs::request::Configs {
            name: name.into(),
            config_operation: 0,
            value: Some(value.into()),
        };
        let configs = [("cleanup.policy", "compact"), ("min.cleanable.dirty.ratio", "0")].map(set).into();
        let resources = vec![configs::request::Resources { resource_type: 2, resource_name: TOPIC.into(), configs }];
        self.0.request(0, 0, 1, &configs::Request { resources, validate_only: false }).expect("an answer");
        self.0.advance(5_000);
    }

    fn move_to(&mut self, broker: u8) {
        let partitions = vec![moves::request::Partitions { partition_index: 0, replicas: Some(vec![broker.into()]) }];
        let topics = vec![moves::request::Topics { name: TOPIC.into(), partitions }];
        self.0.request(0, 0, 0, &moves::Request { topics, ..Default::default() }).expect("an answer");
        self.0.advance(8_000);
        assert_eq!(self.leader(), usize::from(broker));
    }
}

fn rebuild_from_a_damaged_leader(mutant: Mutant) {
    let mut cluster = Cluster::new(&[1, 2, 3], mutant);
    let partitions = vec![delete_records::request::Partitions { partition_index: 0, offset: 12 }];
    let topics = vec![delete_records::request::Topics { name: TOPIC.into(), partitions }];
    cluster.0.request(0, 1, 2, &delete_records::Request { topics, timeout_ms: 1_000 }).expect("an answer");
    cluster.0.settle();
    let file = cluster.flip(1, 20, IN_VALUE);
    cluster.0.wipe(3);
    cluster.0.restart(3);
    cluster.0.advance(15_000);
    assert_eq!((cluster.0.counters().snapshots, cluster.0.damage_left(), cluster.has_named(1, file)), (1, None, true));
    cluster.move_to(3);
    assert_eq!(cluster.read(12), ((12..RECORDS).collect(), 0));
}

#[test]
fn a_flipped_bit_on_the_leader_does_not_block_a_rebuild() {
    rebuild_from_a_damaged_leader(Mutant::None);
}

#[test]
#[should_panic(expected = "Damage causes few copies")]
fn a_rebuild_that_copies_in_a_loop_is_noticed() {
    rebuild_from_a_damaged_leader(Mutant::LoanNotChecked);
}

fn read_from_a_damaged_leader(mut cluster: Cluster, byte: u64, missing: &[i64]) {
    let file = cluster.flip(1, 10, byte);
    assert_eq!(cluster.read(0).1, KAFKA_STORAGE_ERROR);
    cluster.0.advance(500);
    assert_ne!(cluster.leader(), 1, "it hands the partition over");
    assert_eq!((cluster.0.damage_left(), cluster.has_named(1, file)), (None, true));
    let totals = cluster.0.broker(1).expect("it runs").healing_totals();
    assert!(totals.copies == 0 && totals.bytes_fetched <= 2 * 2_400, "at most twice the file: {totals:?}");
    cluster.move_to(1);
    assert_eq!(cluster.read(0), (all_but(RECORDS, missing), 0));
}

#[test]
fn a_read_of_a_flipped_bit_gets_it_repaired() {
    for byte in [IN_OFFSET, IN_HEADER, IN_VALUE] {
        read_from_a_damaged_leader(Cluster::new(&[1, 2, 3], Mutant::None), byte, &[]);
    }
}

#[test]
#[should_panic(expected = "Damage stops no broker")]
fn a_broker_that_stops_at_a_flipped_bit_is_noticed() {
    read_from_a_damaged_leader(Cluster::new(&[1, 2, 3], Mutant::DamageStopsBroker), IN_VALUE, &[]);
}

#[test]
fn a_compacted_batch_that_has_moved_to_an_unused_offset_is_repaired() {
    let mut cluster = Cluster::new(&[1, 2, 3], Mutant::None);
    cluster.compact();
    read_from_a_damaged_leader(cluster, IN_OFFSET, &[11]);
}

#[test]
#[should_panic(expected = "another record at offset 11")]
fn a_read_that_returns_a_moved_batch_is_noticed() {
    let mut cluster = Cluster::new(&[1, 2, 3], Mutant::ShiftNotChecked);
    cluster.compact();
    read_from_a_damaged_leader(cluster, IN_OFFSET, &[11]);
}

/// All replicas lose the record at `lost`. A start reads only the newest segment.
fn lose_and_give_up(replicas: &[i32], (lost, byte): (i64, u64), restarts: bool) {
    println!("replicas {replicas:?}, offset {lost}, byte {byte}, restarts: {restarts}");
    let mut cluster = Cluster::new(replicas, Mutant::None);
    let brokers: Vec<usize> = replicas.iter().map(|id| usize::try_from(*id).expect("an id")).collect();
    brokers.iter().for_each(|broker| _ = cluster.flip(*broker, lost, byte));
    if restarts {
        cluster.restart(&brokers);
    }
    assert_ne!(cluster.read(0).1, 0);
    cluster.0.advance(5_000);
    cluster.write(RECORDS);
    assert_eq!(cluster.read(0), ((0..lost).collect(), CORRUPT_MESSAGE));
    assert_eq!(cluster.read(lost + 1), ((lost + 1..=RECORDS).collect(), 0));

    for broker in &brokers {
        let damage = cluster.damage(*broker).pop().expect("each replica knows of it");
        assert_eq!(
            (damage.offsets.start.0..damage.offsets.end.0, damage.is_lost, damage.is_offline),
            (lost..lost + 1, true, false)
        );
        assert_eq!(cluster.0.give_up(*broker, damage.file, damage.positions.start), Ok(()));
    }
    cluster.0.advance(5_000);
    assert_eq!((cluster.read(0), cluster.0.damage_left()), ((all_but(RECORDS + 1, &[lost]), 0), None));

    cluster.0.set_scrub_rules(ScrubRules { first_ms: 1_000, pause_ms: 3_000, ..Default::default() });
    cluster.restart(&brokers);
    assert_eq!((cluster.read(0), cluster.0.damage_left()), ((all_but(RECORDS + 1, &[lost]), 0), None));
    (RECORDS + 1..2 * RECORDS).for_each(|offset| cluster.write(offset));
    // One new replica gets the filler as an entry, the next one gets a snapshot.
    if restarts {
        cluster.move_to(0);
    }
    cluster.compact();
    cluster.move_to(if restarts { 2 } else { 0 });
    assert_eq!((cluster.read(0), cluster.0.damage_left()), ((all_but(2 * RECORDS, &[11, lost]), 0), None));
}

#[test]
fn only_the_lost_range_of_a_single_replica_fails_until_it_is_given_up() {
    lose_and_give_up(&[1], (5, IN_VALUE), false);
    lose_and_give_up(&[1], (38, IN_HEADER), false);
}

#[test]
fn a_single_replica_starts_with_a_lost_range() {
    lose_and_give_up(&[1], (38, IN_VALUE), true);
    lose_and_give_up(&[1], (5, IN_HEADER), true);
    lose_and_give_up(&[1], (38, IN_HEADER), true);
}

#[test]
fn only_the_range_that_three_replicas_have_lost_fails_until_it_is_given_up() {
    lose_and_give_up(&[1, 2, 3], (5, IN_VALUE), false);
    lose_and_give_up(&[1, 2, 3], (38, IN_HEADER), false);
}

#[test]
fn three_replicas_start_with_a_lost_range() {
    lose_and_give_up(&[1, 2, 3], (38, IN_VALUE), true);
    lose_and_give_up(&[1, 2, 3], (5, IN_HEADER), true);
}

#[test]
fn three_brokers_repair_one_sector_in_a_hundred_without_an_operator() {
    let path = corpus::path_of(Mutant::Canary).with_file_name("one-sector-in-a-hundred.plan");
    let given = corpus::Entry::read(path).unwrap().plan;
    for (is_madsim, seeds) in [(false, 6), (true, 2)] {
        let summary = campaign::run_around(&Campaign { seeds, is_madsim, ..corpus::hunting(Mutant::None) }, Some(&given), |_| ());
        assert!(summary.failures.is_empty(), "{}", summary.failures[0]);
        let counters = summary.counters;
        assert!(counters.repaired >= 3 * seeds && counters.archived > 0 && counters.commits_acked > 0, "{}", summary.line());
        assert_eq!((counters.halts, counters.restored), (0, 0));
    }
}

#[test]
fn replicas_ask_again_when_a_repair_reveals_an_entry() {
    let entry = corpus::Entry::read(corpus::path_of(Mutant::Canary).with_file_name("a-repair-reveals-an-entry.plan")).unwrap();
    assert_eq!(ottla_sim::World::Madsim.run_plan(&entry.plan, &Default::default()).unwrap().failure, None);
}
