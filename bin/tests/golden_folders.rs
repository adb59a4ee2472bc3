//! Tests that the broker opens the data folders of earlier releases. `tests/lanes/golden_folder.py` made each folder with a
//! broker that it then killed with SIGKILL.

use crate::broker::{Broker, folder};
use ottla_core::controller::LEVEL_MAX;
use std::process::Command;

/// The folders get older, so nothing in them may expire.
const SETTINGS: &str = "cluster.id=b3R0bGEtdGVzdC1sYW5lLQ\nlog.retention.ms=-1\noffsets.retention.minutes=2147483647\n\
                        group.initial.rebalance.delay.ms=0\noffsets.topic.num.partitions=1\n\
                        group.streams.session.timeout.ms=3600000\ngroup.streams.max.session.timeout.ms=3600000";

const AUTHORIZER: &str =
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:ANONYMOUS";

/// Prints the remaining records of the share group, with their delivery counts.
const WORKER: &str = "kafka-console-share-consumer --topic jobs --group workers --max-messages 2 --timeout-ms 60000 \
                      --formatter-property print.delivery=true";

/// Starts a broker on the folder of this level. From level 5 on, an archive has the folders `data` and `store`.
pub fn start(name: &str, level: u16) -> Broker {
    start_set(name, level, "")
}

/// The same with these settings besides.
pub fn start_set(name: &str, level: u16, settings: &str) -> Broker {
    let (target, tiers) = if level >= 5 {
        (folder(name), format!("remote.log.storage.system.enable=true\nottla.remote.storage={}/store", folder(name).display()))
    } else {
        (folder(name).join("data"), String::new())
    };
    std::fs::create_dir_all(&target).expect("the temporary folder is writable");
    let archive = format!("{}/../tests/golden/folders/level-{level}.tar.gz", env!("CARGO_MANIFEST_DIR"));
    assert!(Command::new("tar").args(["xzf", &archive, "-C"]).arg(&target).status().is_ok_and(|status| status.success()));
    Broker::start_set(name, &format!("{SETTINGS}\n{tiers}\n{settings}"))
}

fn run(broker: &Broker, words: &str) -> String {
    broker.print(&words.split(' ').collect::<Vec<_>>())
}

/// The offsets and values of a topic's first two records.
fn first_records(broker: &Broker, topic: &str) -> String {
    let options = "--partition 0 --offset earliest --max-messages 2 --timeout-ms 60000 --formatter-property print.offset=true";
    run(broker, &format!("kafka-console-consumer --topic {topic} {options}"))
}

/// Checks the share group, the streams group, the tiered topic and the imported one.
fn check_level_5(broker: &Broker) {
    assert_eq!(run(broker, WORKER), "Delivery:2\treleased\nDelivery:1\twaiting\n");
    let members = run(broker, "kafka-streams-groups --describe --group words --members");
    assert!(members.contains("ACTIVE: 0:[0]") && members.contains("STANDBY: 0:[0]"), "{members}");
    assert_eq!(first_records(broker, "history"), "Offset:0\told\nOffset:1\tnew\n");
    assert_eq!(first_records(broker, "imported"), "Offset:0\t1\nOffset:2\t3\n");
}

/// Restores the backup in this broker's store into an empty broker.
fn check_backup(source: &Broker) {
    let broker = Broker::start_set("golden-backup", &format!("{SETTINGS}\n{AUTHORIZER}"));
    broker.print(&["backup", "restore", "--from", &source.folder.join("store").to_string_lossy()]);
    assert_eq!(first_records(&broker, "stock"), "Offset:0\t1\nOffset:2\t3\n");
    assert_eq!(
        run(&broker, "consume orders --group billing --isolation read_committed --max-messages 1 --timeout-ms 60000"),
        "c\n"
    );
    assert_eq!(run(&broker, WORKER), "Delivery:1\treleased\nDelivery:1\twaiting\n");
    for listing in ["user", "acl", "quota"] {
        assert!(broker.print(&[listing, "list"]).contains("alice"), "{listing}");
    }
}

#[test]
fn the_broker_serves_a_data_folder_of_each_feature_level() {
    for level in 0..=LEVEL_MAX {
        let name = format!("level-{level}");
        let mut broker = start(&name, level);
        broker.feed(&["produce", "orders", "--transactional-id", "till"], "d\n");
        broker.print(&["cluster", "finalize"]);
        broker.restart();
        let read = |words: &str| run(&broker, &format!("consume {words} --from-beginning --timeout-ms 20000"));
        assert_eq!(read("orders --max-messages 4"), "a\nb\nc\nd\n", "{name}");
        assert_eq!(read("orders --max-messages 2 --group billing"), "c\nd\n", "{name}");
        assert_eq!(read("prices --max-messages 2 --key-separator :"), "milk:2\ntea:3\n", "{name}");
        if level >= 4 {
            let (all, last) = (read("spread --max-messages 60"), "only in the journal");
            assert_eq!(all.lines().filter(|line| *line == last).count(), 20, "{name}: {all}");
        }
        if level >= 5 {
            check_level_5(&broker);
            check_backup(&broker);
        }
        if level >= 6 {
            run(
                &broker,
                "kafka-console-share-consumer --topic jobs --group menders --max-messages 1 --timeout-ms 60000 --reject",
            );
            assert_eq!(read("failed --max-messages 1"), "accepted\n", "{name}: the stored user of the letters is readable");
        }
        for listing in ["user", "quota"] {
            assert_eq!(broker.print(&[listing, "list"]).contains("alice"), level >= 2, "{name}: {listing}");
        }
    }
}
