//! Tests a journal that is damaged, or whose volume fills up.

use super::{JOURNAL, Spread, TOPIC, log_tool};
use crate::broker::{Broker, folder};
use crate::client::{Client, PATIENCE};
use crate::damage::{change, has};
use crate::full_disks::{MIB, free_bytes, mount, with_own_mounts};
use crate::tls::eventually;
use std::fs::{self, File};
use std::io;
use std::path::Path;

/// Starts the broker, which must give up. Returns its last line.
fn refusal(broker: &mut Broker) -> String {
    broker.start_again();
    assert_eq!(broker.exit_within(PATIENCE), Some(1), "{}", broker.log());
    broker.log().lines().last().unwrap().to_owned()
}

#[test]
fn damage_in_the_last_write_stops_the_start_until_the_operator_skips_it() {
    let mut spread = Spread::on(Broker::start("journal-damage"), 8);
    spread.crash();
    let (file, at) = spread.find_in_journal().unwrap();
    let (whole, frame) = (fs::read(&file).unwrap(), at / 4096 * 4096);
    let named = format!("{} is damaged at byte {frame}", file.display());
    fs::remove_file(&file).unwrap();
    has(&refusal(&mut spread.broker), &format!("{} is missing", file.display()));
    // In a segment, a cut and zeros would both pass for a torn tail.
    fs::write(&file, &whole[..frame]).unwrap();
    has(&refusal(&mut spread.broker), &named);
    for range in [frame..whole.len(), at..at + 1] {
        fs::write(&file, &whole).unwrap();
        change(&file, range, |_| 0);
        has(&refusal(&mut spread.broker), &named);
    }
    has(&log_tool("replay", &spread.data, 1), &format!("`ottla log replay --skip-damage {}`", spread.data.display()));
    has(&log_tool("replay --skip-damage", &spread.data, 0), "Damaged parts were skipped");
    assert!(!spread.has_journal());
    has(&log_tool("dump --records", &spread.data, 0), &super::value(spread.records - 2, 7));
}

#[test]
fn a_damaged_journal_takes_a_further_folder_offline_and_costs_no_record_that_the_segments_have() {
    let mut spread = Spread::in_second_folder("journal-offline");
    spread.produce_until_journalled();
    spread.end("KILL");
    let (file, at) = spread.find_in_journal().unwrap();
    change(&file, at..at + 1, |byte| byte ^ 1);
    spread.broker.start_again();
    let named = format!("its replicas are offline: {} is damaged", file.display());
    eventually(|| spread.broker.log(), || spread.broker.log().contains(&named));
    spread.broker.restart_after(|_| _ = log_tool("replay --skip-damage", &spread.data, 0));
    spread.expect_records();
    spread.broker.print(&["damage", "scrub"]);
}

/// Another program takes all free space.
fn fill(volume: &Path) {
    let mut filler = File::options().append(true).create(true).open(volume.join("filler")).unwrap();
    assert_eq!(io::copy(&mut io::repeat(1), &mut filler).unwrap_err().kind(), io::ErrorKind::StorageFull);
}

fn on_small_volume(partitions: i32) -> Spread {
    mount(folder("journal-full").join("data"), 40);
    Spread::on(Broker::start_set("journal-full", &format!("ottla.disk.reserve.bytes={}", 8 * MIB)), partitions)
}

#[test]
fn a_full_volume_gets_the_space_of_the_journal_back_and_loses_no_record() {
    with_own_mounts(|| {
        let mut spread = on_small_volume(100);
        spread.produce_until_journalled();
        spread.produce(90);
        // Otherwise the filler could also take the space that the broker frees meanwhile.
        spread.broker.signal("STOP");
        fill(&spread.data);
        spread.broker.signal("CONT");
        let is_freed = || !spread.has_journal() && free_bytes(&spread.data) > 2 * MIB;
        eventually(|| spread.broker.log(), is_freed);
        let answer = Client::connect(&spread.broker).ask(&spread.request(), 9);
        assert_eq!(answer.responses[0].partition_responses[0].error_code, 56, "KAFKA_STORAGE_ERROR");
        spread.expect_records();
        spread.broker.print(&["topic", "delete", TOPIC]);
        fs::remove_file(spread.data.join("filler")).unwrap();
        spread.broker.print(&["topic", "create", "other"]);
        spread.broker.feed(&["produce", "other"], "The broker has found the space.\n");
        Spread::on(spread.broker, 8).produce_until_journalled();
    });
}

#[test]
fn a_replay_on_a_full_volume_uses_the_ballast_or_asks_for_space() {
    with_own_mounts(|| {
        let mut spread = on_small_volume(8);
        // A replay needs space only for new pages, which small records seldom begin.
        spread.padding = 4096;
        spread.crash();
        let ballast = spread.data.join(JOURNAL).join("ballast");
        fs::rename(&ballast, spread.data.join("aside")).unwrap();
        fill(&spread.data);
        has(&refusal(&mut spread.broker), "Free some space on its volume, but do not delete the journal");
        fs::rename(spread.data.join("aside"), ballast).unwrap();
        spread.broker.restart();
        spread.expect_records();
    });
}
