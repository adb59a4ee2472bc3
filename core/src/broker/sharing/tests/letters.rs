//! Tests of dead letters.

use super::*;
use crate::config::share::{DEAD_LETTER_COPY, DEAD_LETTER_RESTORE, DEAD_LETTER_TOPIC, DEAD_LETTER_USER, TAKES_DEAD_LETTERS};
use crate::controller::{AccessChange, ConfigResource, ControllerRequest, LETTER_USER_LEVEL};
use crate::limits::{DEAD_LETTER_SOURCE_BYTES_MAX, SHARE_PARTITIONS_MAX};
use crate::record::{BatchHeader, Codec, Draft, each_record};
use crate::security::testing::acl;
use crate::security::{AccessEdit, Identity, Proof, ScramCredential, ScramMechanism, SecuritySettings};
use std::sync::Arc;

const COPIES: [(&str, &str); 2] = [(DEAD_LETTER_TOPIC, "dead"), (DEAD_LETTER_COPY, "true")];
const ENABLED: (&str, &str) = (TAKES_DEAD_LETTERS, "true");
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const GROUP: i8 = 32;

/// The group copies its dead records to the topic `dead`, which has these further settings.
pub(super) fn copying(mut queue: Queue, topic: &[(&str, &str)]) -> Queue {
    queue.rig.topic("dead", 1, &[&[ENABLED], topic].concat());
    assert_eq!(COPIES.map(|(name, value)| queue.set(name, value)), [0, 0]);
    queue
}

/// Sends a request as this user, from 10.0.0.1 and with the OAuth group `ops`. The workers are anonymous.
fn ask_as<R: crate::protocol::Request>(queue: &mut Queue, user: Option<&str>, request: &R, version: i16) -> R::Response {
    let identity = user.map(|user| Arc::new(Identity { groups: vec!["Group:ops".into()], ..Identity::user(user, Proof::Sasl) }));
    let number =
        queue.rig.send_with(request, version, |sent| (sent.identity, sent.address) = (identity, "10.0.0.1".parse().ok()));
    queue.rig.advance(100);
    queue.rig.answer::<R>(number, version).expect("the controller has answered")
}

/// IncrementalAlterConfigs. The value `-` deletes a setting. Returns the error code and the message.
fn edit(queue: &mut Queue, user: Option<&str>, (resource_type, name): (i8, &str), settings: &[(&str, &str)]) -> String {
    use incremental_alter_configs::request::{Configs, Resources};
    let one = |&(name, value): &(&str, &str)| Configs {
        name: name.into(),
        config_operation: (value == "-").into(),
        value: Some(value.into()),
    };
    let resources = vec![Resources { resource_type, resource_name: name.into(), configs: settings.iter().map(one).collect() }];
    let answer =
        ask_as(queue, user, &incremental_alter_configs::Request { resources, validate_only: false }, 1).responses.remove(0);
    format!("{} {}", answer.error_code, answer.error_message.as_deref().unwrap_or("ok"))
}

/// The same with AlterConfigs.
fn replace(queue: &mut Queue, user: Option<&str>, (resource_type, name): (i8, &str), settings: &[(&str, &str)]) -> String {
    use alter_configs::request::{Configs, Resources};
    let configs = settings.iter().map(|&(name, value)| Configs { name: name.into(), value: Some(value.into()) }).collect();
    let resources = vec![Resources { resource_type, resource_name: name.into(), configs }];
    let answer = ask_as(queue, user, &alter_configs::Request { resources, validate_only: false }, 2).responses.remove(0);
    format!("{} {}", answer.error_code, answer.error_message.as_deref().unwrap_or("ok"))
}

fn change_access(queue: &mut Queue, edits: Vec<AccessEdit>) {
    let change = ControllerRequest::EditAccess(AccessChange { edits, ..Default::default() });
    queue.rig.broker.local.controller.submit(queue.rig.now, change, None);
    queue.rig.advance(50);
}

fn password(user: &str, exists: bool) -> AccessEdit {
    let credential = ScramCredential::new(ScramMechanism::Sha256, b"salted", b"salt", 4096);
    AccessEdit::SetCredential(user.into(), ScramMechanism::Sha256, exists.then_some(credential))
}

/// A queue with ACLs. Everybody may change the group's settings, and the workers may do everything.
fn guarded(level: u16, rules: &[&str]) -> Queue {
    let security = SecuritySettings { has_authorizer: true, super_users: vec!["User:ANONYMOUS".into()], ..Default::default() };
    let mut rig = Rig::guarded_at(&[("offsets.topic.num.partitions", "1")], security, level);
    let mut queue = Queue { topic_id: rig.topic("jobs", 1, &[]).into(), rig, ..Queue::new(&[]) };
    queue.rig.ask(&find_coordinator::Request { key: "g".into(), ..Default::default() }, 3);
    queue.rig.advance(1_000);
    assert_eq!(queue.set("share.auto.offset.reset", "earliest"), 0);
    queue.heartbeat(0);
    queue.rig.topic("dead", 1, &[ENABLED]);
    let acls = rules.iter().chain(&["allow User:* alter_configs group g"]).map(|rule| AccessEdit::AddAcl(acl(rule)));
    change_access(&mut queue, acls.chain([password("alice", true)]).collect());
    queue
}

/// Writes a job, and rejects it.
fn fail_a_job(queue: &mut Queue) {
    queue.heartbeat(0);
    queue.produce(1);
    let (offset, ..) = queue.fetch("a", 9)[0];
    assert_eq!(queue.acknowledge("a", (offset, offset), Reject), ErrorCode::None);
    queue.rig.advance(100);
}

fn stored_user(queue: &Queue) -> Option<String> {
    queue.rig.view().cluster.configs(&ConfigResource::Group("g".into())).get(DEAD_LETTER_USER).cloned()
}

/// Each letter as `key:value header=text ...`.
pub(super) fn letters(queue: &mut Queue) -> Vec<String> {
    let answer = queue.rig.ask(&fetch::Request { max_wait_ms: 0, ..crate::api::fetch::tests::from("dead", &[(0, 0)]) }, 12);
    let (mut bytes, mut all) = (answer.responses[0].partitions[0].records.clone().unwrap_or_default().into_bytes(), Vec::new());
    let text = |part: Option<&[u8]>| String::from_utf8_lossy(part.unwrap_or_default()).replace("__dlq.errors.", "");
    while let Ok(header) = BatchHeader::parse(&bytes) {
        each_record(&bytes.split_to(header.total_len()), &header, |_, record| {
            let headers: Vec<_> =
                record.headers.clone().map(|(name, value)| format!("{}={}", text(Some(name)), text(value))).collect();
            all.push(format!("{}:{} {}", text(record.key), text(record.value), headers.join(" ")));
            true
        });
    }
    all
}

#[test]
fn a_letter_has_its_origin_and_cause_and_a_copy_on_request() {
    let mut queue = copying(Queue::new(&[("share.delivery.count.limit", "2")]), &[]);
    let mut batch = BatchBuilder::new().codec(Codec::Gzip);
    let headers: [(&[u8], Option<&[u8]>); 2] = [(b"trace", Some(b"7")), (b"__dlq.errors.topic", Some(b"forged"))];
    batch.add(&Draft { timestamp: queue.rig.now.wall.0, key: Some(b"k"), value: Some(b"v"), headers: &headers });
    queue.append(batch, 1);
    queue.fetch("a", 9);
    queue.acknowledge("a", (0, 0), Reject);
    queue.set(DEAD_LETTER_COPY, "false");
    queue.acknowledge("a", (1, 1), Release);
    queue.fetch("a", 9);
    queue.rig.advance(1_000);
    let expected = [
        "k:v trace=7 topic=jobs partition=0 offset=0 group=g delivery.count=1 message=Offset rejected by client.",
        ": topic=jobs partition=0 offset=1 group=g delivery.count=2 message=Offset delivery count exceeded the threshold.",
    ];
    assert_eq!(letters(&mut queue), expected);
    assert_eq!(queue.describe(), "start=2 lag=0 locked=0 dead=2");
}

#[test]
fn letters_wait_while_their_user_lacks_a_right_or_is_deleted() {
    let [write, read] = ["allow User:alice write topic dead 10.0.0.1", "allow Group:ops read topic jobs"];
    let taken = |rule: &str| (AccessEdit::RemoveAcl(acl(rule)), AccessEdit::AddAcl(acl(rule)));
    let denied = |rule: &str| (AccessEdit::AddAcl(acl(rule)), AccessEdit::RemoveAcl(acl(rule)));
    let cases = [
        (taken(write), "lacks WRITE on the topic dead"),
        (taken(read), "lacks READ on the topic jobs"),
        (denied("deny User:alice all topic dead"), "lacks WRITE on the topic dead"),
        (denied("deny User:* read topic jo+ 10.0.0.1"), "lacks READ on the topic jobs"),
        ((password("alice", false), password("alice", true)), "was deleted"),
    ];
    let mut queue = guarded(LETTER_USER_LEVEL, &[write, read]);
    assert_eq!(edit(&mut queue, Some("alice"), (GROUP, "g"), &COPIES), "0 ok");
    for (written, ((take, give), cause)) in cases.into_iter().enumerate() {
        change_access(&mut queue, vec![take]);
        fail_a_job(&mut queue);
        queue.rig.advance(12_000);
        assert_eq!(letters(&mut queue).len(), written, "{cause}");
        let shown = queue.describe();
        assert!(shown.contains(&format!("cause=User:alice has set up the dead letters, and {cause}.")), "{shown}");
        change_access(&mut queue, vec![give]);
        queue.rig.advance(1_100);
        let copies = letters(&mut queue).iter().filter(|letter| letter.starts_with("key:value")).count();
        assert_eq!((copies, queue.describe()), (written + 1, format!("start={0} lag=0 locked=0 dead={0}", written + 1)));
    }
    assert_eq!(queue.rig.broker.notices.warnings.iter().filter(|line| line.contains("wait for their letters")).count(), 5);
}

#[test]
fn no_client_can_forge_or_borrow_the_user_of_the_letters() {
    let mut queue = guarded(LETTER_USER_LEVEL, &["allow User:alice write topic dead"]);
    let group = (GROUP, "g");
    for change in [edit, replace] {
        assert_eq!(edit(&mut queue, None, group, &[COPIES[0]]), "0 ok");
        let root = stored_user(&queue).expect("the level is finalized");
        for value in [root.as_str(), "", "-"] {
            let answer = change(&mut queue, Some("alice"), group, &[COPIES[0], (DEAD_LETTER_USER, value)]);
            assert_eq!(answer, "40 Only the broker sets ottla.dead.letter.user.");
        }
        assert_eq!(edit(&mut queue, Some("alice"), group, &[("share.delivery.count.limit", "3")]), "0 ok");
        assert_eq!(stored_user(&queue), Some(root), "another setting leaves the user");
        assert_eq!(change(&mut queue, Some("alice"), group, &COPIES), "0 ok");
        assert_eq!(stored_user(&queue).as_deref(), Some("8:password8:10.0.0.110:User:alice9:Group:ops"));
    }
    assert_eq!(edit(&mut queue, None, group, &[("share.auto.offset.reset", "earliest"), (DEAD_LETTER_COPY, "false")]), "0 ok");
    assert_eq!(edit(&mut queue, Some("alice"), group, &[COPIES[1]]), "0 ok");
    fail_a_job(&mut queue);
    assert_eq!(letters(&mut queue), [""; 0], "alice has turned the copies on, and may not read the jobs");
    assert_eq!(edit(&mut queue, Some("alice"), group, &[(DEAD_LETTER_COPY, "-")]), "0 ok");
    queue.rig.advance(1_000);
    assert!(letters(&mut queue)[0].starts_with(": topic=jobs"), "a letter without a copy needs no READ");
    assert_eq!(edit(&mut queue, Some("alice"), group, &[(DEAD_LETTER_TOPIC, "-")]), "0 ok");
    assert_eq!(stored_user(&queue), None);
}

#[test]
fn only_a_super_user_reads_the_user_of_the_letters_and_restores_it() {
    let mut queue = guarded(LETTER_USER_LEVEL, &["allow User:alice write topic dead"]);
    let (group, alice) = ((GROUP, "g"), Some("alice"));
    let shown = |queue: &mut Queue, user, key: Option<&str>| {
        let configuration_keys = key.map(|key| vec![key.into()]);
        let resource =
            describe_configs::request::Resources { resource_type: GROUP, resource_name: "g".into(), configuration_keys };
        let request = describe_configs::Request { resources: vec![resource], ..Default::default() };
        let rows = ask_as(queue, user, &request, 4).results.remove(0).configs;
        rows.into_iter().find(|row| row.name.as_str() == DEAD_LETTER_USER).map(|row| row.value.map(|value| value.to_string()))
    };
    assert_eq!(edit(&mut queue, alice, group, &COPIES), "0 ok");
    let user = stored_user(&queue).expect("the level is finalized");
    assert_eq!(shown(&mut queue, None, Some(DEAD_LETTER_USER)), Some(Some(user.clone())));
    assert_eq!((shown(&mut queue, alice, Some(DEAD_LETTER_USER)), shown(&mut queue, None, None)), (Some(None), None));
    for change in [edit, replace] {
        assert!(change(&mut queue, alice, group, &[COPIES[0], (DEAD_LETTER_RESTORE, "")]).starts_with("31 "));
        assert!(change(&mut queue, None, group, &[COPIES[0], (DEAD_LETTER_RESTORE, "nobody")]).starts_with("40 "));
        assert_eq!(change(&mut queue, None, group, &[(DEAD_LETTER_TOPIC, "absent"), (DEAD_LETTER_RESTORE, "")]), "0 ok");
        assert_eq!(stored_user(&queue), None);
        assert_eq!(change(&mut queue, None, group, &[COPIES[0], COPIES[1], (DEAD_LETTER_RESTORE, &user)]), "0 ok");
        assert_eq!(stored_user(&queue).as_ref(), Some(&user));
    }
    assert_eq!(queue.set("share.auto.offset.reset", "earliest"), 0);
    fail_a_job(&mut queue);
    assert!(
        letters(&mut queue).is_empty() && queue.describe().contains("User:alice has set up the dead letters, and lacks READ")
    );
}

#[test]
fn a_deleted_user_gains_nothing_by_an_open_connection() {
    let mut queue = guarded(LETTER_USER_LEVEL, &["allow User:alice all topic *"]);
    assert_eq!(edit(&mut queue, Some("alice"), (GROUP, "g"), &COPIES), "0 ok");
    change_access(&mut queue, vec![password("alice", false)]);
    assert_eq!(edit(&mut queue, Some("alice"), (GROUP, "g"), &COPIES), "0 ok");
    fail_a_job(&mut queue);
    assert!(letters(&mut queue).is_empty() && queue.describe().contains("was deleted"));
}

#[test]
fn letters_wait_when_their_user_has_left_the_users_of_plain() {
    let mut queue = guarded(LETTER_USER_LEVEL, &["allow User:bob all topic *"]);
    queue.rig.broker.set_plain_users(["bob".to_owned()]);
    assert_eq!(edit(&mut queue, Some("bob"), (GROUP, "g"), &COPIES), "0 ok");
    fail_a_job(&mut queue);
    queue.rig.broker.set_plain_users([]);
    fail_a_job(&mut queue);
    assert!(letters(&mut queue).len() == 1 && queue.describe().contains("was deleted"));
}

#[test]
fn before_the_level_of_users_only_a_super_user_sets_letters_up_and_they_go_on() {
    let mut queue = guarded(LETTER_USER_LEVEL - 1, &["allow User:alice write topic dead"]);
    for setting in COPIES {
        assert!(edit(&mut queue, Some("alice"), (GROUP, "g"), &[setting]).contains("ottla cluster finalize"));
        assert_eq!(edit(&mut queue, None, (GROUP, "g"), &[setting]), "0 ok");
    }
    assert_eq!(edit(&mut queue, Some("alice"), (GROUP, "g"), &COPIES), "0 ok", "this changes nothing");
    assert_eq!(stored_user(&queue), None, "the previous release could not change such a group");
    fail_a_job(&mut queue);
    assert!(letters(&mut queue)[0].starts_with("key:value"));
}

#[test]
fn a_group_gets_only_a_topic_that_takes_letters_and_keeps_it() {
    let mut queue = copying(Queue::new(&[]), &[]);
    let (compact, schemas) = (("cleanup.policy", "compact,delete"), ("confluent.value.schema.validation", "true"));
    for (name, settings) in [("plain", &[][..]), ("compacted", &[ENABLED, compact]), ("typed", &[ENABLED, schemas])] {
        queue.rig.topic(name, 1, settings);
    }
    let wrong = [
        ("typo", "does not exist"),
        ("plain", "lacks the setting"),
        ("compacted", "is compacted"),
        ("typed", "validates schemas"),
        ("__consumer_offsets", "internal"),
        ("_schemas", "internal"),
        ("_ottla-sql-default_-commands", "internal"),
        ("_ottla-connect-workers-commands", "internal"),
        ("a b", "invalid"),
    ];
    let names_group =
        |answer: &str| answer.contains("group g writes its dead letters to dead.") && answer.contains(DEAD_LETTER_TOPIC);
    for change in [edit, replace] {
        for (name, why) in wrong {
            let answer = change(&mut queue, None, (GROUP, "g"), &[(DEAD_LETTER_TOPIC, name)]);
            assert!(answer.starts_with("40 ") && answer.contains(why), "{name}: {answer}");
        }
        let default = [("log.cleanup.policy", "compact")];
        let harms = [
            ((TOPIC, "dead"), &[(TAKES_DEAD_LETTERS, "false")][..]),
            ((TOPIC, "dead"), &[ENABLED, compact]),
            ((TOPIC, "dead"), &[ENABLED, schemas]),
            ((BROKER, ""), &default),
            ((BROKER, "1"), &default),
        ];
        for (resource, settings) in harms {
            let answer = change(&mut queue, None, resource, settings);
            assert!(answer.starts_with("40 ") && names_group(&answer), "{settings:?}: {answer}");
        }
        assert_eq!(change(&mut queue, None, (TOPIC, "dead"), &[ENABLED, ("retention.ms", "-1")]), "0 ok");
    }
    let delete = delete_topics::Request { topic_names: vec!["dead".into()], timeout_ms: 1_000, ..Default::default() };
    let refused = ask_as(&mut queue, None, &delete, 5).responses.remove(0);
    assert!(refused.error_code == 44 && refused.error_message.as_deref().is_some_and(names_group), "{refused:?}");
    assert_eq!(queue.set(DEAD_LETTER_TOPIC, ""), 0);
    assert_eq!(ask_as(&mut queue, None, &delete, 5).responses[0].error_code, 0);
}

/// A queue whose first record waits for its letter, which the topic finds too large. Further records follow.
fn stalled(topic: &[(&str, &str)]) -> Queue {
    let mut queue = copying(Queue::with(1, topic, &[]), &[("max.message.bytes", "1000")]);
    let mut batch = BatchBuilder::new();
    batch.push(queue.rig.now.wall.0, None, Some(&noise(5_000)));
    queue.append(batch, 1);
    queue.fetch("a", 9);
    queue.acknowledge("a", (0, 1), Reject);
    queue.rig.advance(2_000);
    let shown = queue.describe();
    assert!(shown.starts_with("start=0 lag=2 locked=0 dead=2 cause=The letter of offset 0 has"), "{shown}");
    queue
}

/// Letters and digits that no codec shortens by half.
pub(super) fn noise(bytes: usize) -> Vec<u8> {
    let mut state = 1u64;
    let next = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        b'0' + state.to_be_bytes()[0] % 64
    };
    core::iter::repeat_with(next).take(bytes).collect()
}

/// Lets the letters of [`stalled`] go on, without a fetch. Both must have their copies.
fn repair(queue: &mut Queue) {
    assert_eq!(edit(queue, None, (TOPIC, "dead"), &[("max.message.bytes", "-")]), "0 ok");
    queue.rig.advance(2_500);
    let letters = letters(queue);
    assert!(letters.len() == 2 && letters[0].as_bytes()[1..].starts_with(&noise(5_000)) && letters[1].starts_with("key:value"));
    assert_eq!(queue.describe(), "start=2 lag=0 locked=0 dead=2");
}

fn delete_both(queue: &mut Queue) -> i16 {
    let partitions = vec![delete_records::request::Partitions { partition_index: 0, offset: 2 }];
    let topics = vec![delete_records::request::Topics { name: "jobs".into(), partitions }];
    let number = queue.rig.send(&delete_records::Request { topics, timeout_ms: 30_000 }, 2);
    queue.rig.advance(6_000);
    queue.rig.answer::<delete_records::Request>(number, 2).expect("it waits no longer").topics[0].partitions[0].error_code
}

fn log_start(queue: &Queue) -> i64 {
    let view = queue.rig.view();
    let (partition, raft) = view.cluster.log_of("jobs", 0).and_then(|log_id| view.replica(log_id)).expect("it exists");
    partition.log_start(raft).0
}

#[test]
fn delete_records_spares_the_record_of_a_letter_also_after_a_restart() {
    let mut queue = stalled(&[]);
    assert_eq!(delete_both(&mut queue), ErrorCode::PolicyViolation.code());
    queue = queue.restart();
    assert_eq!(delete_both(&mut queue), ErrorCode::PolicyViolation.code());
    repair(&mut queue);
    assert_eq!((delete_both(&mut queue), log_start(&queue)), (0, 2));
}

#[test]
fn retention_spares_the_record_of_a_letter() {
    let mut queue = stalled(&[("retention.ms", "1000")]);
    queue.rig.advance(40_000);
    assert_eq!(log_start(&queue), 0);
    repair(&mut queue);
    queue.rig.advance(300_000);
    assert_eq!(log_start(&queue), 2);
}

#[test]
fn a_letter_whose_record_is_gone_holds_no_later_record() {
    let mut queue = guarded(LETTER_USER_LEVEL, &["allow User:alice write topic dead"]);
    assert_eq!(edit(&mut queue, Some("alice"), (GROUP, "g"), &COPIES), "0 ok");
    queue.produce(2);
    queue.fetch("a", 1);
    queue.delete_records(1);
    queue.acknowledge("a", (0, 0), Reject);
    assert!(queue.describe().contains("lacks READ"));
    assert_eq!((delete_both(&mut queue), log_start(&queue)), (0, 2));
}

#[test]
fn a_leader_that_no_coordinator_reminds_asks_before_it_deletes() {
    for is_elected in [false, true] {
        let mut queue = stalled(&[("retention.ms", "1000")]);
        let (key, broker) = (queue.key(), &mut queue.rig.broker);
        broker.sharing.timers.cancel(&crate::broker::sharing::Timer::Reminders);
        broker.drop_share(&key, (ErrorCode::NotLeaderOrFollower, ""));
        if is_elected {
            broker.sharing.holds = Default::default();
            broker.hold_as_new_leader(queue.rig.now, key.log_id, crate::ids::Term(9));
        }
        queue.rig.advance(40_000);
        assert_eq!(log_start(&queue), 0, "elected {is_elected}");
        repair(&mut queue);
        queue.rig.advance(300_000);
        assert_eq!(log_start(&queue), 2);
    }
}

#[test]
fn a_new_leader_without_room_for_a_share_partition_holds_only_that_log() {
    let mut queue = stalled(&[("retention.ms", "1000")]);
    queue.rig.topic("other", 1, &[("retention.ms", "1000")]);
    let mut batch = BatchBuilder::new();
    batch.push(queue.rig.now.wall.0, None, Some(b"old"));
    queue.rig.ask(&to("other", -1, &[(0, Some(batch.build().freeze()))]), 9);
    let (key, other) = (queue.key(), queue.rig.view().cluster.log_of("other", 0).expect("it exists"));
    let broker = &mut queue.rig.broker;
    broker.drop_share(&key, (ErrorCode::NotLeaderOrFollower, ""));
    (broker.sharing.holds, broker.sharing.loaded) = (Default::default(), SHARE_PARTITIONS_MAX);
    [key.log_id, other].into_iter().for_each(|log_id| broker.hold_as_new_leader(queue.rig.now, log_id, crate::ids::Term(9)));
    queue.rig.advance(700_000);
    let other_start = queue.rig.view().replica(other).map(|(partition, raft)| partition.log_start(raft).0);
    assert_eq!((log_start(&queue), other_start), (0, Some(1)));
    let warnings = queue.rig.broker.notices.warnings.iter().filter(|line| line.contains("keep all records"));
    assert_eq!(Vec::from_iter(warnings.map(|line| line.contains("too many partitions of share groups"))), [true]);
    assert!(queue.describe().contains("too many partitions of share groups"), "{}", queue.describe());
    queue.rig.broker.sharing.loaded = 0;
    repair(&mut queue);
    queue.rig.advance(310_000);
    assert_eq!(log_start(&queue), 2);
}

#[test]
fn the_letter_of_a_record_that_was_deleted_before_it_failed_says_so() {
    let mut queue = copying(Queue::new(&[]), &[]);
    queue.produce(1);
    queue.fetch("a", 9);
    queue.delete_records(1);
    queue.acknowledge("a", (0, 0), Reject);
    assert!(letters(&mut queue)[0].ends_with("copy.skipped=The record is no longer in its topic."));
}

#[test]
fn each_record_that_its_topic_takes_gets_its_copy() {
    let large = DEAD_LETTER_SOURCE_BYTES_MAX * 3 / 2;
    // The largest plain batch, small records beside a large one, and a record that fits only when compressed.
    for (codec, value, rejected) in
        [(Codec::None, noise(1_048_500), 0), (Codec::Zstd, vec![b'x'; large], 1), (Codec::Lz4, vec![b'x'; large], 0)]
    {
        let mut queue = copying(Queue::new(&[]), &[]);
        let mut batch = BatchBuilder::new().codec(codec);
        batch.push(queue.rig.now.wall.0, None, Some(&value));
        queue.append(batch, rejected * 2);
        queue.fetch("a", 9);
        let expected = if rejected == 0 { [b":", &value[..], b" "].concat() } else { b"key:value ".to_vec() };
        for offset in rejected..=rejected * 2 {
            queue.acknowledge("a", (offset, offset), Reject);
        }
        queue.rig.advance(900);
        let copies = letters(&mut queue).iter().filter(|letter| letter.as_bytes().starts_with(&expected)).count();
        assert_eq!(i64::try_from(copies), Ok(rejected + 1), "{codec:?}");
    }
}

#[test]
fn a_group_that_reads_its_own_letters_writes_none_about_them() {
    let mut queue = Queue::with(1, &[(TAKES_DEAD_LETTERS, "true")], &[(DEAD_LETTER_TOPIC, "jobs")]);
    queue.produce(1);
    for offset in 0..2 {
        assert_eq!(queue.fetch("a", 9), [(offset, offset, 1)]);
        queue.acknowledge("a", (offset, offset), Reject);
    }
    assert_eq!(queue.describe(), "start=2 lag=0 locked=0 dead=2");
}
