//! Tests of imports and of the orders of a backup, on one broker.

use super::*;
use crate::api::backup::{BackupOrder, stored_upsertion};
use crate::api::fetch::tests::{fetch_all, from};
use crate::api::produce::tests::{hello, to};
use crate::broker::rig::Rig;
use crate::ids::{Index, LeaderEpoch, Offset};
use crate::limits::{COMMIT_PAUSE_MS_MAX, IMPORT_OFFSET_MAX};
use crate::log::{ImportStage, ProducerEntry, decode_producers, encode_producers};
use crate::partition::Producers;
use crate::protocol::messages::{alter_user_scram_credentials, create_topics, end_txn, incremental_alter_configs as alter};
use crate::record::{
    BatchBuilder, BatchHeader, EndMarker, ImportBorder, ImportRun, PrivateKind, encode_private, filler, import_end,
    patch_offset_and_epoch,
};
use crate::security::{ScramCredential, ScramMechanism, SecuritySettings};
use bytes::Bytes;

const ABORT: EndMarker = EndMarker { producer_id: 7, producer_epoch: 3, coordinator_epoch: 9, is_commit: false };

fn importing(mut rig: Rig) -> Rig {
    rig.topic("log", 1, &[(IMPORT_SETTING, "test"), ("retention.ms", "1")]);
    rig
}

fn at(offset: i64, mut batch: BytesMut) -> Bytes {
    patch_offset_and_epoch(&mut batch, Offset(offset), LeaderEpoch(40));
    batch.freeze()
}

/// A batch of two records from 1970.
fn records(offset: i64, mut builder: BatchBuilder) -> Bytes {
    (1..=2).for_each(|time| builder.push(time, None, Some(b"old")));
    at(offset, builder.build())
}

fn run(from: i64, batches: &[Bytes]) -> Vec<Bytes> {
    let mut run = ImportRun::new(Offset(from));
    batches.iter().for_each(|batch| run.push(&BatchHeader::parse(batch).unwrap(), batch.clone()).unwrap());
    run.records()
}

fn send(rig: &mut Rig, batches: &[Bytes]) -> u64 {
    let request = to("log", -1, &[(0, Some(batches.concat().into()))]);
    rig.send_with(&request, 9, |asked| asked.ask = split(request.clone()))
}

fn answer(rig: &mut Rig, number: u64) -> Result<i64, ErrorCode> {
    let answer = rig.answer::<ProduceRequest>(number, 9).expect("an answer").responses.remove(0).partition_responses.remove(0);
    if answer.error_code == 0 { Ok(answer.base_offset) } else { Err(ErrorCode::from_code(answer.error_code).unwrap()) }
}

fn import(rig: &mut Rig, batches: &[Bytes]) -> Result<i64, ErrorCode> {
    let number = send(rig, batches);
    answer(rig, number)
}

fn produce(rig: &mut Rig, batch: Bytes) -> Result<i64, ErrorCode> {
    let number = rig.send(&to("log", -1, &[(0, Some(batch))]), 9);
    answer(rig, number)
}

fn set_import(rig: &mut Rig, value: Option<&str>) -> i16 {
    let config = alter::request::Configs {
        name: IMPORT_SETTING.into(),
        config_operation: value.is_none().into(),
        value: value.map(Into::into),
    };
    let resources = vec![alter::request::Resources { resource_type: 2, resource_name: "log".into(), configs: vec![config] }];
    rig.ask(&alter::Request { resources, validate_only: false }, 1).responses[0].error_code
}

#[test]
fn batches_keep_their_offsets_however_often_they_come() {
    let mut rig = importing(Rig::with_settings(&[("log.retention.check.interval.ms", "100")]));
    let source = [3_000_000_000, 3_000_000_010].map(|offset| records(offset, BatchBuilder::new()));
    assert_eq!(import(&mut rig, &source[..1]), Err(ErrorCode::OffsetOutOfRange));
    assert_eq!(import(&mut rig, &run(0, &source[..1])), Ok(3_000_000_002));
    rig.commits_stall = true;
    let numbers = [(); 2].map(|()| send(&mut rig, &run(0, &source)));
    assert!(rig.answer::<ProduceRequest>(numbers[1], 9).is_none(), "a repeated run waits for the commit, too");
    rig.release_fsyncs();
    assert_eq!(numbers.map(|number| answer(&mut rig, number)), [Ok(3_000_000_012); 2]);
    assert_eq!(import(&mut rig, &[records(3_000_000_011, BatchBuilder::new())]), Err(ErrorCode::OffsetOutOfRange));
    assert_eq!(produce(&mut rig, hello()), Err(ErrorCode::PolicyViolation));
    rig.end_transaction("log", 0, ABORT);
    rig.advance(500);
    let found: Vec<_> = fetch_all(&mut rig.restart(), "log").iter().map(|it| (it.base_offset.0, it.record_count)).collect();
    assert_eq!(found, [(0, 0), (i32::MAX.into(), 0), (3_000_000_000, 2), (3_000_000_002, 0), (3_000_000_010, 2)]);
}

#[test]
fn a_new_producer_may_have_the_id_of_an_imported_one() {
    for is_committed in [true, false] {
        let mut rig = importing(Rig::new());
        assert_eq!(import(&mut rig, &[records(0, BatchBuilder::new().in_transaction(7, 3, 0))]), Ok(2));
        assert_eq!(import(&mut rig, &[import_end(Offset(2))]), Err(ErrorCode::InvalidTxnState));
        assert_eq!(import(&mut rig, &[at(2, ABORT.to_batch(5).bytes)]), Ok(3));
        assert_eq!(import(&mut rig, &[import_end(Offset(2))]), Err(ErrorCode::OffsetOutOfRange));
        rig.commits_stall = !is_committed;
        send(&mut rig, &[import_end(Offset(3))]);
        assert_eq!(set_import(&mut rig, None), 0);
        let mut rig = if is_committed { rig.restart() } else { rig };
        let own = to("log", -1, &[(0, Some(records(0, BatchBuilder::new().producer(7, 3, 0))))]);
        let numbers = [(); 2].map(|()| rig.send(&own, 9));
        rig.release_fsyncs();
        assert_eq!(numbers.map(|number| answer(&mut rig, number)), [Ok(3); 2]);
        assert_eq!(rig.view().partitions.iter().flat_map(|it| it.producers().committed().aborted()).count(), 1);
        assert_eq!(import(&mut rig, &[records(5, BatchBuilder::new())]), Err(ErrorCode::PolicyViolation));
        assert_eq!(set_import(&mut rig, Some("again")), ErrorCode::InvalidConfig.code());
    }
}

#[test]
fn batches_that_no_log_may_have_are_refused() {
    let mut rig = importing(Rig::new());
    let plain = |offset| records(offset, BatchBuilder::new());
    for batches in [
        vec![],
        vec![plain(0).slice(..70)],
        vec![plain(0), plain(3)],
        vec![plain(-1)],
        vec![ImportBorder::Begin.to_batch(Offset(0)).bytes.freeze()],
        vec![plain(IMPORT_OFFSET_MAX)],
        vec![plain(0), import_end(Offset(2))],
        vec![records(0, BatchBuilder::new().in_transaction(-1, 0, 0))],
        vec![records(0, BatchBuilder::new().producer(1, -1, 0))],
        vec![records(0, BatchBuilder::new().in_transaction(1, 0, 0).attributes(0x20))],
        vec![records(0, BatchBuilder::new().attributes(1))],
        vec![filler(Offset(0)..Offset(2), LeaderEpoch(0), BatchHeader::SIZE).unwrap()],
        vec![encode_private(PrivateKind::LogStart, &[0; 8], Offset(0), LeaderEpoch(0))],
    ] {
        assert_eq!(import(&mut rig, &batches), Err(ErrorCode::InvalidRecord), "{batches:?}");
    }
    assert!(ImportRun::new(Offset(0)).skip_to(Offset(IMPORT_OFFSET_MAX + 1)).is_err());
    let many: Vec<Bytes> = (0..).step_by(2).take(IMPORT_BATCHES_MAX + 1).map(plain).collect();
    assert_eq!(import(&mut rig, &many), Ok(2 * i64::try_from(IMPORT_BATCHES_MAX).unwrap()));
}

#[test]
fn the_borders_of_an_import_keep_their_bytes() {
    assert_eq!(
        &ImportBorder::Begin.to_batch(Offset(0)).bytes[BatchHeader::SIZE..],
        b"\x2e\0\0\0\x08\0\0\x4f\x02\x1aimport-begin\x01\0"
    );
    assert_eq!(&import_end(Offset(0))[BatchHeader::SIZE..], b"\x2a\0\0\0\x08\0\0\x4f\x02\x16import-end\x01\0");
}

#[test]
fn only_a_super_user_imports() {
    let security = SecuritySettings { has_authorizer: true, allows_without_acl: true, ..SecuritySettings::default() };
    let (mut rig, denied) = (importing(Rig::with_security(&[], security)), ErrorCode::ClusterAuthorizationFailed);
    assert_eq!(import(&mut rig, &[hello()]), Err(denied));
    assert_eq!(set_import(&mut rig, None), denied.code());
    assert_eq!(rig.ask(&BackupOrder::PauseCommits(1).request(), 4).results[0].error_code, denied.code());
    let configs = vec![create_topics::request::Configs { name: IMPORT_SETTING.into(), value: Some("test".into()) }];
    let topics = vec![create_topics::request::Topics { name: "new".into(), configs, ..Default::default() }];
    assert_eq!(rig.ask(&create_topics::Request { topics, ..Default::default() }, 7).topics[0].error_code, denied.code());
}

#[test]
fn only_a_listed_super_user_gets_credentials_and_they_come_back_unchanged() {
    let credential = ScramCredential::new(ScramMechanism::Sha256, b"salted", b"salt", 4096);
    let start = |super_user: &str| {
        let first_users = vec![("alice".to_owned(), ScramMechanism::Sha256, credential.clone())];
        let mut rig =
            Rig::with_security(&[], SecuritySettings { first_users, super_users: vec![super_user.into()], ..Default::default() });
        rig.advance(3_000);
        (rig.ask(&BackupOrder::Credentials.request(), 4).results.remove(0).configs, rig)
    };
    assert_eq!(start("User:admin").0, []);
    let (rows, mut rig) = start("User:ANONYMOUS");
    let text = rows[1].value.as_deref().unwrap();
    assert!(text.starts_with("SCRAM-SHA-256$4096$c2FsdA==$"), "{text}");
    let upsertions =
        [("bob", text), ("eve", "SCRAM-SHA-256$4096$c2FsdA==$")].map(|(user, text)| stored_upsertion(user, text).unwrap());
    let results =
        rig.ask(&alter_user_scram_credentials::Request { upsertions: upsertions.into(), deletions: Vec::new() }, 0).results;
    assert_eq!([results[0].error_code, results[1].error_code], [0, ErrorCode::UnacceptableCredential.code()]);
    let users = &rig.view().cluster.access().logins().users;
    assert_eq!(users.get("bob"), users.get("alice"));
}

#[test]
fn a_pause_of_commits_ends_by_itself() {
    let mut rig = Rig::new();
    let is_paused = |rig: &mut Rig, committed| {
        let request = end_txn::Request { transactional_id: "id".into(), committed, ..Default::default() };
        rig.ask(&request, 5).error_code == ErrorCode::ConcurrentTransactions.code()
    };
    rig.ask(&BackupOrder::PauseCommits(u64::MAX).request(), 4);
    assert!(is_paused(&mut rig, true) && !is_paused(&mut rig, false));
    rig.advance(COMMIT_PAUSE_MS_MAX);
    assert!(!is_paused(&mut rig, true));
}

#[test]
fn an_import_gets_a_topic_id_only_once_and_outlasts_a_replacement_of_its_settings() {
    use crate::protocol::messages::{alter_configs, delete_topics};
    let (mut rig, settings) = (Rig::new(), [(IMPORT_SETTING, "test id=AAAAAAAAAAAAAAAAAAAAAg")]);
    assert_eq!(rig.topic("log", 1, &settings).0, 2);
    assert_ne!(rig.topic("twin", 1, &settings).0, 2);
    let resources =
        vec![alter_configs::request::Resources { resource_type: 2, resource_name: "log".into(), configs: Vec::new() }];
    assert_eq!(
        rig.ask(&alter_configs::Request { resources, validate_only: false }, 2).responses[0].error_code,
        ErrorCode::InvalidConfig.code()
    );
    rig.ask(&delete_topics::Request { topic_names: vec!["log".into()], timeout_ms: 1_000, ..Default::default() }, 5);
    assert_ne!(rig.topic("log", 1, &settings).0, 2);
}

#[test]
fn the_leader_ends_an_import_that_its_importer_has_left_open() {
    for (has_ended_before, is_idle) in [(true, false), (false, false), (true, true)] {
        let mut rig = importing(Rig::new());
        assert_eq!(import(&mut rig, &[records(0, BatchBuilder::new())]), Ok(2));
        if has_ended_before {
            assert_eq!(import(&mut rig, &[import_end(Offset(2))]), Ok(2));
        }
        assert_eq!(import(&mut rig, &[records(2, BatchBuilder::new().in_transaction(7, 3, 0))]), Ok(4));
        let mut rig = rig.restart();
        assert_eq!(set_import(&mut rig, None), 0);
        if is_idle {
            rig.advance(60_000);
            assert!(rig.view().partitions.iter().any(|it| it.producers().import_stage() == ImportStage::Ended(Offset(5))));
        }
        for _ in 0..2 {
            assert_eq!(produce(&mut rig, records(0, BatchBuilder::new().producer(7, 3, 0))), Ok(5), "the marker has offset 4");
        }
        assert!(rig.view().partitions.iter().all(|it| it.producers().unstable_from().is_none()));
    }
}

#[test]
fn an_imported_transaction_outlasts_a_restart_and_verifies_no_producer() {
    let mut rig = importing(Rig::new());
    assert_eq!(import(&mut rig, &[records(0, BatchBuilder::new().in_transaction(7, 3, 0))]), Ok(2));
    let mut rig = rig.restart();
    rig.advance(60_000);
    assert_eq!(import(&mut rig, &[import_end(Offset(2))]), Err(ErrorCode::InvalidTxnState));
    assert_eq!(set_import(&mut rig, None), 0);
    assert!(rig.view().partitions.iter().any(|it| it.producers().has_open_transaction(7, 3) && !it.has_open_transaction(7, 3)));
}

#[test]
fn a_leader_with_old_settings_imports_nothing_after_a_producers_batch() {
    let mut rig = importing(Rig::new());
    assert_eq!(import(&mut rig, &[records(0, BatchBuilder::new())]), Ok(2));
    assert_eq!(set_import(&mut rig, None), 0);
    assert_eq!(produce(&mut rig, records(0, BatchBuilder::new().producer(7, 3, 0))), Ok(2));
    let mut rig = rig.restart();
    rig.broker.miss_the_opening_of_topics();
    for late in [records(2, BatchBuilder::new()), records(4, BatchBuilder::new()), import_end(Offset(4))] {
        assert_eq!(import(&mut rig, &[late]), Err(ErrorCode::PolicyViolation));
    }
}

#[test]
fn the_stage_of_an_import_follows_truncations_and_snapshots() {
    let rules = Rig::new().view().partitions.producer_rules();
    let (mut producers, mut before) = (Producers::new(rules), ImportStage::Never);
    let (begin, end) = ((ImportBorder::Begin, ImportStage::Running), (ImportBorder::End, ImportStage::Ended(Offset(9))));
    for (index, (border, stage)) in (1..).map(Index).zip([begin, end, begin]) {
        let entry = ProducerEntry::read(index, &border.to_batch(Offset(9)).bytes).unwrap();
        producers.append(entry);
        producers.truncate(index);
        assert_eq!(producers.import_stage(), before);
        producers.append(entry);
        producers.truncate(Index(index.0 + 1));
        assert_eq!((producers.import_stage(), producers.newest().count()), (stage, 0));
        producers.commit(index);
        assert!(!producers.committed().is_empty());
        producers = Producers::recovered(decode_producers(encode_producers(producers.committed()), rules).unwrap());
        assert_eq!(producers.import_stage(), stage);
        before = stage;
    }
}

#[test]
fn an_import_waits_for_its_format_level() {
    let mut rig = Rig::at_level(&[], REMOTE_LEVEL - 1);
    let configs = vec![create_topics::request::Configs { name: IMPORT_SETTING.into(), value: Some("test".into()) }];
    let topics = vec![create_topics::request::Topics { name: "log".into(), configs, ..Default::default() }];
    let refusal = rig.ask(&create_topics::Request { topics, ..Default::default() }, 7).topics.remove(0);
    assert_eq!(refusal.error_code, ErrorCode::PolicyViolation.code());
    assert!(refusal.error_message.unwrap().as_str().contains("ottla cluster finalize"));
}

#[test]
fn a_segment_of_gap_batches_does_not_stop_retention() {
    let (mut rig, mut large) = (Rig::new(), BatchBuilder::new());
    rig.topic("log", 1, &[(IMPORT_SETTING, "test"), ("retention.ms", "1"), ("segment.bytes", "1048576")]);
    large.push(1, None, Some(&vec![0; 1 << 20]));
    assert_eq!(import(&mut rig, &run(0, &[at(10, large.build())])), Ok(11));
    assert_eq!(rig.segments_of("log", 0).len(), 2);
    assert_eq!(set_import(&mut rig, None), 0);
    rig.advance(60_000);
    let answer = rig.ask(&from("log", &[(0, 10)]), 12);
    assert_eq!(answer.responses[0].partitions[0].error_code, ErrorCode::OffsetOutOfRange.code());
}
