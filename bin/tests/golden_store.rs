//! Tests that the backups and the tiered objects of an earlier release read whole. `tests/lanes/golden_store.py` made them with the
//! binary of that release.

use crate::backup::{committed_records, wait_until, words};
use crate::broker::{Broker, folder, ottla};
use crate::secured::{Secured, run};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The objects get older, so nothing in them may expire.
const SETTINGS: &str = "log.retention.ms=-1\noffsets.topic.num.partitions=1\ntransaction.state.log.num.partitions=1\n";
const HISTORY: &str = "0:a 3:b 6:c";

/// Unpacks the folders `data` and `store`, and returns the second.
fn unpack(name: &str) -> PathBuf {
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/golden/folders/store-of-9ff52b19.tar.gz");
    assert!(Command::new("tar").args(["xzf", archive, "-C"]).arg(folder(name)).status().unwrap().success());
    folder(name).join("store")
}

fn tiers(store: &Path) -> String {
    let often = "remote.log.manager.task.interval.ms=100";
    format!("{SETTINGS}remote.log.storage.system.enable=true\nottla.remote.storage={}\n{often}\n", store.display())
}

/// The offsets and values of the committed records, without the dots that fill the large ones.
fn records(broker: &Broker, topic: &str) -> String {
    let all = committed_records(broker, topic, 0).into_iter();
    all.map(|(offset, _, value)| format!("{offset}:{}", value.trim_end_matches('.'))).collect::<Vec<_>>().join(" ")
}

/// Checks the committed records of `history`, and that the aborted ones are between them.
fn check_history(broker: &Broker) {
    assert_eq!(records(broker, "history"), HISTORY);
    let all = broker.print(&words("consume history --max-messages 5 --timeout-ms 60000"));
    assert_eq!(all.replace('.', ""), "a\naborted\nb\naborted\nc\n");
}

/// The output of a command that needs no cluster, and must succeed.
fn offline(line: &str, store: &Path) -> String {
    let done = ottla().args(words(line)).arg("--from").arg(store).output().unwrap();
    assert!(done.status.success(), "{line}: {}", String::from_utf8_lossy(&done.stderr));
    String::from_utf8(done.stdout).unwrap()
}

#[test]
fn both_backups_of_the_last_release_restore_whole() {
    let store = unpack("golden-restore");
    let secured = Secured::start("golden-restore-target", &tiers(&store));
    let (broker, place) = (&secured.broker, store.to_str().unwrap());
    let listed: serde_json::Value = serde_json::from_str(&offline("backup list --output json", &store)).unwrap();
    let ids: Vec<_> = listed["backups"].as_array().unwrap().iter().map(|backup| backup["id"].as_str().unwrap()).collect();
    ids.iter().for_each(|id| drop(offline(&format!("backup verify --backup {id}"), &store)));

    broker.print(&["backup", "restore", "--from", place]);
    assert_eq!(records(broker, "orders"), "0:a 1:b 5:c 8:d");
    assert_eq!(records(broker, "prices"), "1:2 3:4 4:");
    check_history(broker);
    let login = "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
                 username=\"alice\" password=\"alice-pw\";";
    let alice = secured.client("SASL_SSL", login);
    let (is_read, text) = run(&alice, "consume orders --group billing --isolation read_committed --max-messages 1");
    assert!(is_read && text == "c\n", "{text}");
    let (is_read, text) = run(&alice, "consume prices --max-messages 1");
    assert!(!is_read && text.contains("TOPIC_AUTHORIZATION_FAILED"), "{text}");

    let first = ids.iter().min().unwrap();
    broker.print(&["backup", "restore", "--from", place, "--backup", first, "--topic", "orders", "--as", "earlier"]);
    assert_eq!(records(broker, "earlier"), "0:a 1:b");
    std::fs::remove_dir_all(folder("golden-restore")).unwrap();
}

#[test]
fn tiered_objects_of_the_last_release_read_whole_after_an_upgrade_and_after_a_recovery() {
    let store = unpack("golden-tiers");
    offline("tiered verify", &store);
    let empty = Broker::start_set("golden-tiers-empty", &tiers(&store));
    empty.print(&["tiered", "recover", "--from", store.to_str().unwrap(), "--topic", "history"]);
    check_history(&empty);

    let mut upgraded = Broker::start_set("golden-tiers", &format!("cluster.id=b3R0bGEtdGVzdC1sYW5lLQ\n{}", tiers(&store)));
    let local_start = |broker: &Broker| broker.print(&words("kafka-get-offsets --topic history --time earliest-local"));
    upgraded.wait_for_leaders();
    assert_eq!(local_start(&upgraded), "history:0:8\n");
    check_history(&upgraded);
    upgraded.print(&words("cluster finalize"));
    upgraded.restart();
    upgraded.feed(&words("produce history"), "d\n");
    wait_until("an upload beside the old ones", || local_start(&upgraded) == "history:0:9\n");
    assert_eq!(records(&upgraded, "history"), format!("{HISTORY} 8:d"));
    upgraded.print(&words("damage scrub"));
}
