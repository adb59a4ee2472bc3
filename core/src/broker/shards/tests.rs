//! Tests that a broker with several shards answers as one without, and keeps the limits of one broker.

use crate::api::damage::{DamageOrder, DamageReport};
use crate::api::fetch::tests::from;
use crate::api::produce::tests::{hello, to};
use crate::broker::rig::{Rig, config};
use crate::broker::{BrokerConfig, RaftSettings};
use crate::controller::{AccessChange, ControllerRequest};
use crate::disk::{FolderNews, RoomReport, Space};
use crate::input::Input;
use crate::limits::{SHARD_BACKLOG_BYTES_MAX, SHARD_SILENCE_MS_MAX, SHARDS_MAX};
use crate::mutant::Mutant;
use crate::protocol::messages::*;
use crate::protocol::{ErrorCode, Request};
use crate::security::testing::acl;
use crate::security::{AccessEdit, SecuritySettings};

/// Out of order, and with one that does not exist.
const PARTITIONS: [i32; 7] = [4, 0, 9, 5, 2, 1, 3];

fn rig_with(shards: usize, mutant: Mutant, security: SecuritySettings) -> Rig {
    let mut rig = Rig::in_shards(BrokerConfig { mutant, security, ..config(&[], RaftSettings::default()) }, shards);
    rig.topic("t", 6, &[]);
    rig
}

fn rig(shards: usize) -> Rig {
    rig_with(shards, Mutant::None, SecuritySettings::default())
}

fn to_all(acks: i16) -> produce::Request {
    to("t", acks, &PARTITIONS.map(|partition| (partition, Some(hello()))))
}

fn shard_of(rig: &Rig, partition: i32) -> u8 {
    rig.broker.shard_of(rig.broker.cluster().log_of("t", partition).unwrap())
}

fn error_of(rig: &mut Rig, partition: i32) -> i16 {
    rig.ask(&to("t", -1, &[(partition, Some(hello()))]), 9).responses[0].partition_responses[0].error_code
}

/// Brokers with 1, 2 and 4 shards, and the same records.
struct Triplets([Rig; 3]);

impl Triplets {
    fn new() -> Triplets {
        let mut all = Triplets([1, 2, 4].map(rig));
        (0..3).for_each(|_| drop(all.ask(&to_all(-1), 9)));
        all
    }

    fn ask<R: Request>(&mut self, request: &R, version: i16) -> R::Response
    where
        R::Response: PartialEq + core::fmt::Debug,
    {
        let [one, two, four] = self.0.each_mut().map(|rig| rig.ask(request, version));
        assert_eq!([&one, &one], [&two, &four]);
        one
    }
}

#[test]
fn partitions_spread_evenly_and_spare_shard_0() {
    let counts = |shards: u8| {
        let rig = rig(shards.into());
        Vec::from_iter((0..shards).map(|shard| (0..6).filter(|partition| shard_of(&rig, *partition) == shard).count()))
    };
    assert_eq!([counts(1), counts(2), counts(4)], [vec![6], vec![2, 4], vec![0, 2, 2, 2]]);
}

#[test]
fn a_produce_request_keeps_its_order_and_its_repetitions() {
    let mut request = to_all(1);
    request.topic_data.extend(to("other", 1, &[(0, Some(hello()))]).topic_data);
    request.topic_data.extend(to("t", 1, &[(2, None), (7, Some(hello()))]).topic_data);
    request.topic_data.extend(to("empty", 1, &[]).topic_data);
    let response = Triplets::new().ask(&request, 9);
    assert_eq!(
        Vec::from_iter(response.responses[0].partition_responses.iter().map(|it| it.base_offset)),
        [3, 3, -1, 3, -1, 3, 3, -1]
    );
}

#[test]
fn acks_0_closes_the_connection_only_after_an_error() {
    let mut rig = rig(4);
    let [good, bad] = [to("t", 0, &[(0, Some(hello())), (1, Some(hello()))]), to_all(0)].map(|request| rig.send(&request, 9));
    assert!(rig.is_silent(good) && rig.closed.iter().eq([&bad]));
}

#[test]
fn a_fetch_has_one_limit_for_all_shards() {
    let (mut all, batch) = (Triplets::new(), i32::try_from(hello().len()).unwrap());
    for max_bytes in [0, 1, batch, 3 * batch, 4 * batch + 1, 7 * batch, 1 << 20] {
        let response = all.ask(&fetch::Request { max_bytes, ..from("t", &PARTITIONS.map(|partition| (partition, 0))) }, 12);
        assert!(!response.responses[0].partitions[0].records.as_ref().unwrap().is_empty());
    }
}

#[test]
fn a_session_waits_for_its_minimum_from_all_shards() {
    let mut rig = rig(4);
    let opening = fetch::Request { max_wait_ms: 0, session_epoch: 0, ..from("t", &[(0, 0), (1, 0), (2, 0)]) };
    let session_id = rig.ask(&opening, 12).session_id;
    let next = |session_epoch| fetch::Request { session_id, session_epoch, topics: Vec::new(), ..opening.clone() };
    assert_eq!(rig.ask(&next(1), 12).responses, []);
    let number =
        rig.send(&fetch::Request { max_wait_ms: 500, min_bytes: i32::try_from(hello().len()).unwrap() + 1, ..next(2) }, 12);
    assert_eq!((error_of(&mut rig, 2), rig.answer::<fetch::Request>(number, 12)), (0, None));
    error_of(&mut rig, 0);
    assert_eq!(rig.answer::<fetch::Request>(number, 12).unwrap().responses[0].partitions.len(), 2);
    assert!(rig.broker.control.hub.fetchers.is_empty());
}

#[test]
fn requests_about_partitions_get_the_answers_of_their_owners() {
    let mut all = Triplets::new();
    let partitions = PARTITIONS.map(|partition_index| delete_records::request::Partitions { partition_index, offset: 1 }).into();
    let topics = vec![delete_records::request::Topics { name: "t".into(), partitions }];
    assert_eq!(all.ask(&delete_records::Request { topics, timeout_ms: 100 }, 2).topics[0].partitions[0].low_watermark, 1);

    let asked = |partition_index| list_offsets::request::Partitions { partition_index, current_leader_epoch: -1, timestamp: 0 };
    let topics = vec![list_offsets::request::Topics { name: "t".into(), partitions: PARTITIONS.map(asked).into() }];
    assert_eq!(
        all.ask(&list_offsets::Request { replica_id: -1, topics, ..Default::default() }, 7).topics[0].partitions[0].offset,
        1
    );

    let asked = |partition| offset_for_leader_epoch::request::Partitions { partition, current_leader_epoch: -1, leader_epoch: 0 };
    let topics = vec![offset_for_leader_epoch::request::Topics { topic: "t".into(), partitions: PARTITIONS.map(asked).into() }];
    all.ask(&offset_for_leader_epoch::Request { topics, ..Default::default() }, 4);

    let topics = vec![describe_producers::request::Topics { name: "t".into(), partition_indexes: PARTITIONS.into() }];
    all.ask(&describe_producers::Request { topics }, 0);

    let topics = vec![write_txn_markers::request::Topics { name: "t".into(), partition_indexes: PARTITIONS.into() }];
    all.ask(
        &write_txn_markers::Request { markers: vec![write_txn_markers::request::Markers { topics, ..Default::default() }] },
        1,
    );

    let folder = all.ask(&describe_log_dirs::Request { topics: None }, 4).results.remove(0);
    assert_eq!(folder.topics[0].partitions.len(), 6);
    let topics = vec![alter_replica_log_dirs::request::Topics { name: "t".into(), partitions: PARTITIONS.into() }];
    all.ask(
        &alter_replica_log_dirs::Request { dirs: vec![alter_replica_log_dirs::request::Dirs { path: folder.log_dir, topics }] },
        2,
    );
}

#[test]
fn metrics_are_those_of_one_broker() {
    let mut all = Triplets::new();
    all.ask(&from("t", &PARTITIONS.map(|partition| (partition, 0))), 12);
    let [one, two, four] = all.0.map(|mut rig| {
        rig.broker.survey_shards();
        rig.advance(200);
        // As on threads: only the reports count.
        rig.broker.take_shards();
        (rig.broker.metrics(rig.now), rig.broker.status(), rig.broker.replica_totals(), rig.broker.traffic())
    });
    assert_eq!((one.0.leaders, one.3.records_in, [&one, &one]), (6, 18, [&two, &four]));
}

#[test]
fn each_start_may_have_another_number_of_shards() {
    let mut rig = rig(4);
    for (round, shards) in (0..).zip([1, 3, SHARDS_MAX, 2, 4]) {
        let response = rig.ask(&to_all(-1), 9);
        assert_eq!(response.responses[0].partition_responses.iter().filter(|it| it.base_offset == round).count(), 6);
        rig.shards = shards;
        rig = rig.restart();
    }
}

fn write_after_denial(mutant: Mutant) {
    let security = SecuritySettings { has_authorizer: true, allows_without_acl: true, audits: true, ..Default::default() };
    let mut rig = rig_with(4, mutant, security);
    rig.advance(200);
    assert_eq!(error_of(&mut rig, 0), 0);
    rig.broker.take_audit(rig.now);
    let change = AccessChange { edits: vec![AccessEdit::AddAcl(acl("deny User:* write topic t"))], ..Default::default() };
    rig.broker.local.controller.submit(rig.now, ControllerRequest::EditAccess(change), None);
    rig.step(Input::Tick);
    assert_eq!(error_of(&mut rig, 0), ErrorCode::TopicAuthorizationFailed.code());
    assert_eq!(rig.broker.take_audit(rig.now).events.len(), 1);
}

#[test]
fn a_new_acl_holds_for_the_next_request_in_each_shard() {
    write_after_denial(Mutant::None);
}

#[test]
#[should_panic(expected = "a request meets the ACLs")]
fn a_shard_with_old_acls_takes_no_request() {
    write_after_denial(Mutant::ShardMetadataLate);
}

#[test]
fn all_shards_together_take_only_the_free_space() {
    let taken = |mutant| {
        let (mut rig, batch) = (rig_with(4, mutant, SecuritySettings::default()), hello().len() as u64);
        let folders = vec![Some(Space { usable_bytes: 140 * batch, is_waiting: false })];
        rig.step(Input::Folders(FolderNews::Room(RoomReport { appended_bytes: u64::MAX, reserve_bytes: 100 * batch, folders })));
        (0..150).filter(|number| error_of(&mut rig, number % 6) == 0).count()
    };
    assert_eq!([Mutant::None, Mutant::ShardsSpendReserve].map(taken), [30, 120]);
}

#[test]
fn a_shard_that_hangs_stops_only_its_own_partitions_and_has_a_bounded_backlog() {
    let mut rig = rig(4);
    rig.hung.0 = shard_of(&rig, 0);
    rig.advance(3_000);
    assert_eq!(error_of(&mut rig, 1), 0);
    assert!(rig.broker.take_notices().warnings[0].contains("has made no progress"));
    let request = to("t", -1, &[(0, Some(hello()))]);
    let [first, second] = [(); 2].map(|()| rig.send_with(&request, 9, |it| it.bytes = SHARD_BACKLOG_BYTES_MAX / 2));
    assert!(rig.closed.iter().eq([&second]));
    rig.hung.0 = 0;
    rig.step(Input::Tick);
    assert!(rig.answer::<produce::Request>(first, 9).is_some());
}

#[test]
#[should_panic(expected = "shard 2 has hung")]
fn a_shard_that_hangs_for_long_ends_the_broker() {
    let mut rig = rig(4);
    rig.hung.0 = 2;
    rig.advance(SHARD_SILENCE_MS_MAX + 1_000);
}

#[test]
fn a_scrub_covers_all_shards() {
    let mut rig = rig(4);
    (0..3).for_each(|_| drop(rig.ask(&to_all(-1), 9)));
    let mut rig = rig.restart();
    rig.rot_middles();
    let report =
        |rig: &mut Rig, order: DamageOrder| DamageReport::decode(&rig.ask(&order.request(), 4).results[0].configs).unwrap();
    let begun = report(&mut rig, DamageOrder::Scrub);
    rig.advance(2_000);
    let ended = report(&mut rig, DamageOrder::List(None));
    assert!(begun.pass_ended < begun.pass && begun.pass <= ended.pass_ended, "{begun:?} {ended:?}");
    assert_eq!(ended.replicas.len(), 6);
}

#[test]
fn damage_in_one_shard_starts_the_scrubbers_of_all() {
    let mut rig = rig(4);
    (0..3).for_each(|_| drop(rig.ask(&to_all(-1), 9)));
    let mut rig = rig.restart();
    rig.rot_middles();
    rig.ask(&from("t", &[(0, 0)]), 12);
    rig.advance(3_000);
    assert_eq!(crate::sorted::SortedSet::from_iter(rig.broker.damage().map(|damage| damage.label)).len(), 6);
}

#[test]
fn a_fetch_that_is_full_does_not_wait_for_its_minimum() {
    let mut rig = rig(4);
    let (max_bytes, asked) = (i32::try_from(hello().len()).unwrap(), from("t", &[(0, 0), (1, 0)]));
    let number = rig.send(&fetch::Request { max_wait_ms: 9_000, min_bytes: i32::MAX, max_bytes, ..asked }, 12);
    rig.ask(&to_all(-1), 9);
    assert!(rig.answer::<fetch::Request>(number, 12).is_some());
}

#[test]
fn a_backlog_in_one_shard_meets_the_minimum_at_once() {
    let (mut rig, batch) = (rig(4), i32::try_from(hello().len()).unwrap());
    assert_eq!((shard_of(&rig, 0), error_of(&mut rig, 0), error_of(&mut rig, 3)), (shard_of(&rig, 3), 0, 0));
    let mut asked = from("t", &[(0, 0), (1, 0), (2, 0), (3, 0)]);
    asked.topics[0].partitions.iter_mut().for_each(|it| it.partition_max_bytes = batch);
    let number = rig.send(&fetch::Request { max_wait_ms: 9_000, min_bytes: batch + 1, max_bytes: 3 * batch, ..asked }, 12);
    assert!(rig.answer::<fetch::Request>(number, 12).is_some());
}

#[test]
fn a_waiting_fetch_gets_no_record_after_its_right_has_ended() {
    for shards in [1, 4] {
        let security = SecuritySettings { has_authorizer: true, allows_without_acl: true, ..Default::default() };
        let mut rig = rig_with(shards, Mutant::None, security);
        let number = rig.send(&fetch::Request { max_wait_ms: 9_000, min_bytes: 1, ..from("t", &[(0, 0)]) }, 12);
        let change = AccessChange { edits: vec![AccessEdit::AddAcl(acl("allow User:* write topic t"))], ..Default::default() };
        rig.broker.local.controller.submit(rig.now, ControllerRequest::EditAccess(change), None);
        rig.step(Input::Tick);
        assert_eq!(error_of(&mut rig, 0), 0);
        assert!(
            rig.answer::<fetch::Request>(number, 12).unwrap().responses[0].partitions[0].records.as_ref().unwrap().is_empty()
        );
    }
}

#[test]
fn a_stop_waits_for_all_shards() {
    let mut rig = rig(4);
    rig.hung.0 = 2;
    rig.step(Input::Stop);
    rig.advance(1_000);
    assert!(!rig.is_stopped);
    rig.hung.0 = 0;
    rig.advance(50);
    assert!(rig.is_stopped);
}
