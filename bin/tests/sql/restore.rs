//! A service whose cluster comes back from a backup, or is adopted.

use super::{QUICK_GROUPS, Server, TAPS, TOTALS};
use crate::backup::{committed_records, wait_until, words};
use crate::broker::{Broker, Process};
use serde_json::json;

#[test]
fn a_query_goes_on_after_a_restore_and_an_adoption_and_counts_each_record_once() {
    let settings = format!("{QUICK_GROUPS}offsets.topic.num.partitions=2\ntransaction.state.log.num.partitions=2\n");
    let old = Broker::start_set("sql-backup", &settings);
    let (server, place) = (Server::start(&old, "first", &[]), old.folder.join("place").display().to_string());
    server.api.run(TAPS);
    server.api.run(TOTALS);
    server.api.tap("a", 1);
    assert_eq!(server.api.rows("SELECT fares FROM totals EMIT CHANGES LIMIT 1;"), json!([[1]]));
    // The query may commit this record before or after the moment of the backup.
    server.api.tap("a", 10);
    old.print(&["backup", "create", "--to", &place]);
    drop(server);

    let new = Broker::start_set("sql-backup-target", &settings);
    new.print(&["backup", "restore", "--from", &place]);
    let server = Server::start(&new, "first", &[]);
    server.api.await_rows("SELECT fares FROM totals;", json!([[11]]));
    server.api.tap("a", 100);
    assert_eq!(server.api.rows("SELECT fares FROM totals EMIT CHANGES LIMIT 3;"), json!([[1], [11], [111]]));
    server.stop();

    let third = Broker::start_set("sql-backup-adopted", &settings);
    let _following = Process::start(third.command(&["adopt", "--from", &new.address]).stderr(std::process::Stdio::null()));
    wait_until("the finish", || third.tool(&words("adopt finish --quiet-ms 0 --ignore-active-groups")).status.success());
    let server = Server::start(&third, "first", &[]);
    server.api.tap("a", 1_000);
    assert_eq!(server.api.rows("SELECT fares FROM totals EMIT CHANGES LIMIT 4;"), json!([[1], [11], [111], [1111]]));
}

#[test]
fn no_copy_takes_the_name_of_a_deleted_topic_that_a_query_has_read() {
    let settings = format!("{QUICK_GROUPS}offsets.topic.num.partitions=2\ntransaction.state.log.num.partitions=2\n");
    let (broker, source) = (Broker::start_set("sql-twice", &settings), Broker::start_set("sql-twice-source", &settings));
    let (server, place) = (Server::start(&broker, "first", &[]), broker.folder.join("place").display().to_string());
    server.api.run(TAPS);
    server.api.tap("a", 1);
    broker.print(&words("topic create other"));
    // The backup knows nothing of the query.
    broker.print(&["backup", "create", "--to", &place]);
    source.print(&["backup", "restore", "--from", &place, "--topic", "taps"]);
    server.api.run("SET 'auto.offset.reset'='earliest'; CREATE STREAM copied WITH (KAFKA_TOPIC='copied') AS SELECT * FROM taps;");
    let count = |topic| (0..2).map(|partition| committed_records(&broker, topic, partition).len()).sum::<usize>();
    wait_until("the query", || count("copied") == 1);
    broker.print(&words("topic delete taps"));

    let (restore, reason) = (["backup", "restore", "--from", &place, "--topic", "taps"], "query has read an earlier topic taps");
    let has_taps = || broker.print(&words("topic list")).contains("taps");
    let said = broker.sentence(&restore, 1);
    assert!(said.contains(reason), "{said}");
    wait_until("the deletion of the empty copy", || !has_taps());
    broker.print(&words("topic delete other"));
    assert!(broker.sentence(&[&restore[..], &["--topic", "other", "--parallel", "1"]].concat(), 1).contains(reason));
    assert!(!broker.print(&words("topic list")).contains("other"), "a refused restore begins no other topic");
    wait_until("the deletion of the empty copy", || !has_taps());
    let log = broker.folder.join("adopt.log");
    let mut adopt = broker.command(&["adopt", "--from", &source.address]);
    let following = Process::start(adopt.stderr(std::fs::File::create(&log).unwrap()));
    wait_until("the refusal", || std::fs::read_to_string(&log).unwrap().contains(reason));
    drop(following);
    wait_until("the deletion of the empty copy", || !has_taps());
    assert_eq!(count("copied"), 1);

    // The query moves to an empty topic of that name, which replaces its positions.
    let topics = broker.print(&words("topic list"));
    let changelog = topics.split_whitespace().find(|word| word.ends_with("-changelog")).unwrap();
    // That topic is the copy which a killed adoption has left.
    let id = ottla_client::Client::new(vec![source.address.clone()], Default::default(), std::time::Duration::from_secs(30))
        .persist(|client| client.topics(Some(&["taps"])))
        .unwrap()
        .0[0]
        .id;
    let origin = format!("ottla.import=adopt {id} {} id={id}", source.address);
    broker.print(&["topic", "create", "taps", "--partitions", "2", "--config", &origin]);
    wait_until("two positions at 0", || {
        let values = committed_records(&broker, changelog, 0).into_iter().map(|(.., value)| value);
        let positions = values.rev().filter(|value| value.len() >= 25);
        positions.take(2).filter(|value| value.ends_with(&"\0".repeat(8))).count() == 2
    });
    assert!(broker.sentence(&words("adopt finish --quiet-ms 0"), 1).contains(reason));
    broker.print(&words("topic delete taps"));
    assert!(broker.sentence(&restore, 1).contains(reason));
    wait_until("the deletion of the empty copy", || !has_taps());

    server.api.run("DROP STREAM copied;");
    wait_until("the restore", || broker.tool(&restore).status.success());
    assert_eq!(count("taps"), 1);
}
