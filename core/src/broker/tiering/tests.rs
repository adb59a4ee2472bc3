//! Tests what clients see of tiered storage, on one broker with a store in memory.

mod flaws;

use crate::api::fetch::tests::from;
use crate::api::produce::tests::to;
use crate::broker::RaftSettings;
use crate::broker::rig::{Rig, START_MS};
use crate::controller::REMOTE_LEVEL;
use crate::ids::{Index, Offset};
use crate::input::Input;
use crate::limits::{REMOTE_OBJECT_BYTES_TARGET, REMOTE_SWEEPS_MAX, REMOTE_UPLOADS_MAX, REMOTE_WRITES_MAX};
use crate::log::{RemoteCommand, RemoteSegment, SegmentId};
use crate::protocol::messages::{delete_records, fetch, incremental_alter_configs as alter, list_offsets};
use crate::protocol::{ErrorCode, Request};
use crate::record::{BatchBuilder, BatchHeader, EndMarker};
use crate::remote::{StoreAction, StoreDone, StoreOp, StoreResult};
use crate::sorted::{SortedMap, SortedSet};
use bytes::Bytes;

const BROKER: [(&str, &str); 5] = [
    ("log.cleaner.backoff.ms", "100"),
    ("remote.log.storage.system.enable", "true"),
    ("remote.log.manager.task.interval.ms", "100"),
    ("remote.list.offsets.request.timeout.ms", "1000"),
    ("transaction.partition.verification.enable", "false"),
];
const TIERED: [(&str, &str); 2] = [("remote.storage.enable", "true"), ("local.retention.bytes", "1")];

struct World {
    rig: Rig,
    objects: SortedMap<String, Bytes>,
    /// The signs of life that the broker has written since it deleted the last one.
    signs: usize,
    is_away: bool,
    refuses_writes: bool,
    refuses_deletions: bool,
}

impl World {
    /// A segment of the topic `t` takes four records of `put`, and an object two.
    fn new(partitions: i32) -> World {
        let mut rig = Rig::with_raft(&BROKER, RaftSettings { segment_bytes_cap: 9_800, ..RaftSettings::default() });
        rig.topic("t", partitions, &TIERED);
        World { rig, objects: SortedMap::new(), signs: 0, is_away: false, refuses_writes: false, refuses_deletions: false }
    }

    /// Offsets 0 to 11 are remote, and 12 is local.
    fn filled() -> World {
        let mut world = World::new(2);
        [10, 11, 90, 13, 14, 15, 16, 80, 18, 80, 20, 21, 30].into_iter().for_each(|time| world.put(0, time, BatchBuilder::new()));
        world.run(500);
        world
    }

    fn put(&mut self, partition: i32, time: i64, mut batch: BatchBuilder) {
        batch.push(START_MS + time, Some(b"k"), Some(&[7; 2_000]));
        let mut request = to("t", -1, &[(partition, Some(batch.build().freeze()))]);
        request.transactional_id = Some("tx".into());
        assert_eq!(self.rig.ask(&request, 9).responses[0].partition_responses[0].error_code, 0);
    }

    fn serve(&mut self) {
        while let Some(StoreOp { id, name, action }) = self.rig.store.pop() {
            let (folder, mut result) = (format!("{name}/"), StoreResult::Done);
            match action {
                _ if self.is_away => result = StoreResult::Failed("away".into()),
                StoreAction::Put(_) if self.refuses_writes => result = StoreResult::Failed("denied".into()),
                StoreAction::Put(_) if name.ends_with("/alive/1/sign") => self.signs += 1,
                StoreAction::Delete if name.ends_with("/alive/1") => self.signs = 0,
                StoreAction::Put(parts) => _ = self.objects.insert(name, parts.concat().into()),
                StoreAction::Get(_) => {
                    result = self.objects.get(&name).cloned().map_or(StoreResult::Missing, StoreResult::object)
                }
                StoreAction::Delete if self.refuses_deletions => result = StoreResult::Failed("denied".into()),
                StoreAction::Delete => self.objects.retain(|other, _| !other.starts_with(&folder)),
                StoreAction::List => {
                    let names: SortedSet<_> =
                        self.objects.keys().filter_map(|it| it.strip_prefix(&folder)?.split('/').next()).collect();
                    result = StoreResult::Folders(names.into_iter().map(str::to_string).collect());
                }
            }
            self.rig.step(Input::Store(Box::new(StoreDone { id, result })));
        }
    }

    fn run(&mut self, ms: u64) {
        for _ in 0..ms / 50 {
            self.serve();
            self.rig.advance(50);
        }
    }

    fn ask<R: Request>(&mut self, request: &R, version: i16) -> R::Response {
        let number = self.rig.send(request, version);
        let next = |_| {
            self.run(50);
            self.rig.answer::<R>(number, version)
        };
        (0..20).find_map(next).expect("an answer within a second")
    }

    fn fetch(&mut self, offset: i64) -> fetch::response::Partitions {
        let request = fetch::FetchRequest { isolation_level: 1, max_wait_ms: 0, ..from("t", &[(0, offset)]) };
        self.ask(&request, 12).responses.remove(0).partitions.remove(0)
    }

    fn offsets<const N: usize>(&mut self, times: [i64; N]) -> [i64; N] {
        times.map(|time| self.ask(&listing(time), 11).topics[0].partitions[0].offset)
    }

    fn delete(&mut self, offset: i64) -> i64 {
        let partitions = vec![delete_records::request::Partitions { partition_index: 0, offset }];
        let topics = vec![delete_records::request::Topics { name: "t".into(), partitions }];
        self.ask(&delete_records::DeleteRecordsRequest { topics, timeout_ms: 900 }, 2).topics[0].partitions[0].low_watermark
    }

    /// Makes the list lose all segments but these.
    fn keep_listed(&mut self, kept: [usize; 2]) {
        let tier = self.rig.broker.local.partitions.iter().next().unwrap().remote();
        let (log_id, next) = (tier.log_id, tier.log.applied.0 + 1);
        let [first, second] = kept.map(|number: usize| RemoteCommand::Add(tier.log.segments[number], Index(0)));
        for (index, command) in (next..).zip([RemoteCommand::Clear(Offset(0)), first, second]) {
            self.rig.broker.local.partitions.apply_remote(log_id, Index(index), command);
        }
    }

    fn segments(&self) -> usize {
        self.objects.keys().filter(|name| name.ends_with("/index")).count()
    }
}

fn listing(time: i64) -> list_offsets::ListOffsetsRequest {
    let timestamp = if time < 0 { time } else { START_MS + time };
    let partitions = vec![list_offsets::request::Partitions { timestamp, current_leader_epoch: -1, ..Default::default() }];
    let topics = vec![list_offsets::request::Topics { name: "t".into(), partitions }];
    list_offsets::ListOffsetsRequest { replica_id: -1, topics, ..Default::default() }
}

/// Changes the topic's settings, and returns the refusal.
fn set(rig: &mut Rig, settings: &str) -> Option<String> {
    let config = |(name, value): (&str, &str)| alter::request::Configs {
        name: name.into(),
        config_operation: 0,
        value: Some(value.into()),
    };
    let configs = settings.split(' ').filter_map(|pair| pair.split_once('=')).map(config).collect();
    let resources = vec![alter::request::Resources { resource_type: 2, resource_name: "t".into(), configs }];
    let answer = rig.ask(&alter::IncrementalAlterConfigsRequest { resources, validate_only: false }, 1).responses.remove(0);
    assert!([0, ErrorCode::InvalidConfig.code()].contains(&answer.error_code));
    answer.error_message.map(|message| message.to_string())
}

fn first_offset(part: &fetch::response::Partitions) -> Option<i64> {
    BatchHeader::parse(&part.records.clone()?.into_bytes()).ok().map(|header| header.base_offset.0)
}

#[test]
fn each_record_is_found_by_offset_and_by_time_also_after_a_restart() {
    let mut world = World::filled();
    for _ in 0..2 {
        assert_eq!(world.rig.segments_of("t", 0).len(), 1);
        assert_eq!(world.offsets([-1, -2, -3, -4, -5, -6]), [13, 0, 2, 12, 11, 12]);
        assert_eq!(world.offsets([0, 11, 12, 91]), [0, 1, 2, -1]);
        for offset in 0..13 {
            let part = world.fetch(offset);
            assert_eq!((first_offset(&part), part.log_start_offset), (Some(offset), 0));
        }
        world.serve();
        world.rig = world.rig.restart();
    }
}

#[test]
fn a_record_of_the_future_leaves_the_disk_with_the_next_segment_that_expires() {
    let mut world = World::new(1);
    assert_eq!(set(&mut world.rig, "local.retention.bytes=-2 local.retention.ms=5000"), None);
    let now = world.rig.now.wall.0 - START_MS;
    [now + 3_000_000].into_iter().chain([now; 12]).for_each(|time| world.put(0, time, BatchBuilder::new()));
    world.run(1_000);
    assert_eq!(world.offsets([-2, -4]), [0, 0]);
    world.run(6_000);
    assert_eq!(world.offsets([-2, -4]), [0, 13]);
    assert_eq!(first_offset(&world.fetch(0)), Some(0));
}

#[test]
fn deleted_records_leave_the_answers_and_the_store() {
    let mut world = World::filled();
    assert_eq!(world.delete(3), 3);
    assert_eq!(world.offsets([-2, -3, -4, 0, 17, 81]), [3, 7, 12, 3, 7, -1]);
    assert_eq!(world.fetch(2).error_code, ErrorCode::OffsetOutOfRange.code());
    assert_eq!(world.delete(10), 10);
    assert_eq!(world.offsets([-3, 22]), [12, 12]);
    world.run(500);
    assert_eq!(world.segments(), 1);
}

#[test]
fn retention_counts_both_tiers_and_takes_the_active_segment_of_an_idle_topic() {
    let mut world = World::filled();
    assert_eq!(set(&mut world.rig, "retention.bytes=12000"), None);
    world.run(800);
    assert_eq!((world.offsets([-2]), world.segments()), ([4], 2));
    assert_eq!(set(&mut world.rig, "local.retention.ms=1"), None);
    world.run(800);
    assert_eq!((world.offsets([-2, -4]), first_offset(&world.fetch(12))), ([4, 13], Some(12)));
    assert_eq!(set(&mut world.rig, "retention.ms=1"), None);
    world.run(800);
    assert_eq!((world.offsets([-2]), world.objects.len()), ([13], 0));
}

#[test]
fn an_upload_waits_for_open_transactions_and_remembers_aborted_ones() {
    let mut world = World::new(1);
    (0..9).for_each(|sequence| world.put(0, 0, BatchBuilder::new().in_transaction(7, 0, sequence)));
    world.run(500);
    assert_eq!(world.segments(), 0);
    world.rig.end_transaction("t", 0, EndMarker { producer_id: 7, producer_epoch: 0, coordinator_epoch: 0, is_commit: false });
    (0..8).for_each(|_| world.put(0, 0, BatchBuilder::new()));
    world.run(500);
    assert_eq!(world.offsets([-4]), [17]);
    let mut aborted =
        |offset| world.fetch(offset).aborted_transactions.unwrap().iter().map(|it| it.first_offset).collect::<Vec<_>>();
    assert_eq!([aborted(0), aborted(5), aborted(10)], [vec![0], vec![0], vec![]]);
}

#[test]
fn no_segment_goes_while_the_store_is_away() {
    let mut world = World::filled();
    world.is_away = true;
    (0..8).for_each(|_| world.put(0, 0, BatchBuilder::new()));
    world.run(3_000);
    let metrics = world.rig.broker.remote_metrics(world.rig.now);
    assert_eq!((world.offsets([-2, -4]), metrics.is_failing, metrics.copy_lag_segments), ([0, 12], true, 2));
    assert_eq!(world.fetch(0).error_code, ErrorCode::KafkaStorageError.code());
    world.is_away = false;
    world.run(2_000);
    assert_eq!((world.offsets([-4]), first_offset(&world.fetch(0))), ([20], Some(0)));
    assert!(!world.rig.broker.remote_metrics(world.rig.now).is_failing);
}

#[test]
fn a_silent_store_holds_up_neither_other_partitions_nor_deadlines() {
    let mut world = World::filled();
    world.put(1, 0, BatchBuilder::new());
    let both = world.rig.ask(&from("t", &[(0, 0), (1, 0)]), 12).responses.remove(0).partitions;
    assert_eq!(both.iter().map(|part| (part.error_code, first_offset(part))).collect::<Vec<_>>(), [(0, None), (0, Some(0))]);
    let (cold, search) = (world.rig.send(&from("t", &[(0, 0)]), 12), world.rig.send(&listing(0), 11));
    world.rig.advance(1_500);
    let answer = world.rig.answer::<fetch::FetchRequest>(cold, 12).unwrap();
    assert_eq!(answer.responses[0].partitions[0].error_code, ErrorCode::KafkaStorageError.code());
    let answer = world.rig.answer::<list_offsets::ListOffsetsRequest>(search, 11).unwrap();
    assert_eq!(answer.topics[0].partitions[0].error_code, ErrorCode::RequestTimedOut.code());
}

#[test]
fn a_damaged_object_is_named_and_never_served() {
    let mut world = World::filled();
    let (name, whole) = world.objects.pop_first().unwrap();
    let mut damaged = whole.to_vec();
    // The CRC of a batch does not cover its leader epoch.
    damaged[15] ^= 1;
    world.objects.insert(name.clone(), damaged.into());
    let part = world.fetch(0);
    assert_eq!((part.error_code, first_offset(&part)), (ErrorCode::CorruptMessage.code(), None));
    assert!(world.rig.broker.notices.warnings.iter().any(|line| line.contains(&format!("{name} is damaged"))));
    assert_eq!(first_offset(&world.fetch(2)), Some(2));
    world.objects.insert(name, whole);
    world.run(1_500);
    assert_eq!(first_offset(&world.fetch(0)), Some(0));
}

#[test]
fn a_topic_stops_its_uploads_leaves_tiered_storage_and_comes_back() {
    let mut world = World::filled();
    assert_eq!(set(&mut world.rig, "remote.log.copy.disable=true local.retention.bytes=-2"), None);
    (0..4).for_each(|_| world.put(0, 0, BatchBuilder::new()));
    world.run(500);
    assert_eq!((world.offsets([-4, -5]), first_offset(&world.fetch(0))), ([12, 11], Some(0)));
    assert_eq!(set(&mut world.rig, "remote.storage.enable=false remote.log.delete.on.disable=true"), None);
    world.run(800);
    assert_eq!((world.offsets([-2, -5, -6]), world.objects.len()), ([12, -1, -1], 0));
    assert_eq!(set(&mut world.rig, "remote.storage.enable=true remote.log.copy.disable=false"), None);
    world.run(500);
    assert_eq!(world.offsets([-2, -5]), [12, 15]);
}

#[test]
fn contradicting_settings_are_refused() {
    let mut rig = World::new(1).rig;
    for (settings, reason) in [
        ("cleanup.policy=compact,delete", "compacted"),
        ("remote.storage.enable=false", "remote.log.delete.on.disable=true"),
        ("retention.bytes=0", "retention.bytes=0"),
        ("local.retention.ms=-1", "retention.ms=604800000"),
        ("remote.log.copy.disable=true", "must be -2"),
    ] {
        assert!(set(&mut rig, settings).is_some_and(|message| message.contains(reason)), "{settings}");
    }
    let mut plain = Rig::new();
    plain.topic("t", 1, &[("local.retention.ms", "-1")]);
    assert!(set(&mut plain, "remote.storage.enable=true").unwrap().contains("remote.log.storage.system.enable"));
}

#[test]
fn the_work_for_a_silent_store_is_bounded() {
    let mut world = World::new(8);
    (0..40).for_each(|number| world.put(number % 8, 0, BatchBuilder::new()));
    world.rig.advance(5_000);
    let (writes, others): (Vec<_>, Vec<_>) = world.rig.store.iter().partition(|it| matches!(it.action, StoreAction::Put(_)));
    assert_eq!((writes.len(), others.len()), (REMOTE_WRITES_MAX, REMOTE_SWEEPS_MAX));
    let broker = &world.rig.broker;
    let uploads = broker.local.partitions.iter().filter_map(|partition| broker.tiering.copies.pending(partition.log_id));
    assert_eq!(uploads.count(), REMOTE_UPLOADS_MAX);
    world.run(500);
    assert_eq!((world.segments(), world.objects.len()), (8, 24));
    assert_eq!(Rig::new().broker.object_bytes(), REMOTE_OBJECT_BYTES_TARGET);
}

#[test]
fn a_place_without_the_earlier_segments_gets_no_upload() {
    let mut world = World::filled();
    let objects = core::mem::take(&mut world.objects);
    (0..4).for_each(|_| world.put(0, 0, BatchBuilder::new()));
    world.run(500);
    assert!(world.objects.is_empty() && world.rig.broker.remote_metrics(world.rig.now).is_failing);
    world.objects = objects;
    world.run(500);
    assert_eq!(world.offsets([-4]), [16]);
}

#[test]
fn a_store_that_only_refuses_deletions_counts_as_failing_all_the_time() {
    let mut world = World::filled();
    world.refuses_deletions = true;
    world.delete(8);
    for _ in 0..10 {
        world.run(300);
        assert!(world.rig.broker.remote_metrics(world.rig.now).is_failing);
    }
    world.refuses_deletions = false;
    world.run(500);
    assert_eq!((world.segments(), world.rig.broker.remote_metrics(world.rig.now).is_failing), (1, false));
}

#[test]
fn a_topic_that_was_compacted_is_uploaded_with_its_gaps() {
    let mut world = World::new(1);
    assert_eq!(set(&mut world.rig, "remote.storage.enable=false remote.log.delete.on.disable=true cleanup.policy=compact"), None);
    (0..9).for_each(|_| world.put(0, 0, BatchBuilder::new()));
    world.run(20_000);
    let kept = first_offset(&world.fetch(0));
    assert!(kept > Some(0));
    assert_eq!(set(&mut world.rig, "remote.storage.enable=true cleanup.policy=delete"), None);
    (0..5).for_each(|_| world.put(0, 0, BatchBuilder::new()));
    world.run(800);
    assert_eq!((world.rig.archived_files(), world.offsets([-2]), first_offset(&world.fetch(0))), (0, [0], kept));
}

#[test]
fn a_leader_with_older_settings_than_the_last_upload_keeps_the_remote_records() {
    let mut world = World::filled();
    let tier = world.rig.broker.local.partitions.iter().next().unwrap().remote();
    let (log_id, last, index) = (tier.log_id, tier.log.segments[2], Index(tier.log.applied.0 + 1));
    let segment = RemoteSegment { id: SegmentId { base: last.end, ..last.id }, end: Offset(13), ..last };
    world.rig.broker.local.partitions.apply_remote(log_id, index, RemoteCommand::Add(segment, Index(1_000)));
    assert_eq!(set(&mut world.rig, "remote.storage.enable=false remote.log.delete.on.disable=true"), None);
    world.run(800);
    assert_eq!((world.offsets([-2]), world.segments()), ([0], 3));
}

#[test]
fn a_segment_that_the_list_has_lost_is_an_error() {
    for (kept, lost_offset) in [([0, 2], 4), ([0, 1], 8)] {
        let mut world = World::filled();
        world.keep_listed(kept);
        assert_eq!(world.offsets([11, 90]), [1, 2]);
        for time in [91, -3] {
            assert_eq!(world.ask(&listing(time), 11).topics[0].partitions[0].error_code, ErrorCode::CorruptMessage.code());
        }
        assert_eq!(world.fetch(lost_offset).error_code, ErrorCode::CorruptMessage.code());
        for offset in [lost_offset - 1, lost_offset + 4] {
            assert_eq!(first_offset(&world.fetch(offset)), Some(offset));
        }
    }
}

#[test]
fn a_local_segment_that_the_list_has_lost_stays_and_is_searched() {
    let mut world = World::new(1);
    assert_eq!(set(&mut world.rig, "local.retention.bytes=-2"), None);
    (0..13).for_each(|time| world.put(0, time, BatchBuilder::new()));
    world.run(500);
    world.keep_listed([0, 2]);
    assert_eq!(set(&mut world.rig, "local.retention.bytes=1"), None);
    world.run(800);
    assert_eq!(world.offsets([-2, -3, -4, 1, 5, 9]), [0, 12, 4, 1, 5, 9]);
}

#[test]
fn tiered_storage_waits_for_its_format_level() {
    let mut rig = Rig::at_level(&BROKER, REMOTE_LEVEL - 1);
    rig.topic("t", 1, &[]);
    assert!(set(&mut rig, "remote.storage.enable=true").unwrap().contains("ottla cluster finalize"));
    rig.advance(500);
    assert!(rig.store.is_empty());
}

#[test]
fn only_a_partition_without_remote_segments_is_compacted() {
    let mut world = World::filled();
    world.serve();
    // The broker comes back without tiered storage, so it accepts the policy.
    world.rig = world.rig.restart();
    assert_eq!(set(&mut world.rig, "cleanup.policy=compact"), None);
    (0..18).for_each(|number| world.put(number % 2, 0, BatchBuilder::new()));
    world.run(40_000);
    let all_local = world.ask(&from("t", &[(1, 0)]), 12).responses.remove(0).partitions.remove(0);
    assert!(first_offset(&all_local) > Some(0));
    assert_eq!(first_offset(&world.fetch(12)), Some(12));
}
