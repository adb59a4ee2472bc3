//! Tests that the broker opens the data folders of earlier releases. `tests/lanes/golden_folder.py` made each folder with a
//! broker that it then killed with SIGKILL.

use crate::broker::{Broker, folder};
use ottla_core::controller::LEVEL_MAX;
use std::process::Command;

/// The folders get older, so nothing in them may expire.
const SETTINGS: &str = "cluster.id=b3R0bGEtdGVzdC1sYW5lLQ\nlog.retention.ms=-1\noffsets.retention.minutes=2147483647\n\
                        group.initial.rebalance.delay.ms=0";

/// Starts a broker on the folder of this level.
pub fn start(name: &str, level: u16) -> Broker {
    let data = folder(name).join("data");
    std::fs::create_dir_all(&data).expect("the temporary folder is writable");
    let archive = format!("{}/../tests/golden/folders/level-{level}.tar.gz", env!("CARGO_MANIFEST_DIR"));
    assert!(Command::new("tar").args(["xzf", &archive, "-C"]).arg(&data).status().is_ok_and(|status| status.success()));
    Broker::start_set(name, SETTINGS)
}

#[test]
fn the_broker_serves_a_data_folder_of_each_feature_level() {
    for level in 0..=LEVEL_MAX {
        let name = format!("level-{level}");
        let mut broker = start(&name, level);
        broker.feed(&["produce", "orders", "--transactional-id", "till"], "d\n");
        broker.print(&["cluster", "finalize"]);
        broker.restart();
        let read = |words: &str| {
            let words = format!("consume {words} --from-beginning --timeout-ms 20000");
            broker.print(&words.split(' ').collect::<Vec<_>>())
        };
        assert_eq!(read("orders --max-messages 4"), "a\nb\nc\nd\n", "{name}");
        assert_eq!(read("orders --max-messages 2 --group billing"), "c\nd\n", "{name}");
        assert_eq!(read("prices --max-messages 2 --key-separator :"), "milk:2\ntea:3\n", "{name}");
        if level >= 4 {
            let (all, last) = (read("spread --max-messages 60"), "only in the journal");
            assert_eq!(all.lines().filter(|line| *line == last).count(), 20, "{name}: {all}");
        }
        for listing in ["user", "quota"] {
            assert_eq!(broker.print(&[listing, "list"]).contains("alice"), level >= 2, "{name}: {listing}");
        }
    }
}
