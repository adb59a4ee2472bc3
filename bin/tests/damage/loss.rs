//! Tests records that are damaged on all replicas, and that the operator gives up.

use super::*;

const GIVE_UP: &str = "damage give-up orders --partition 0";

/// Damages the batches with these offsets on all brokers. Returns all their offsets.
fn lose<const N: usize>(cluster: &Cluster, offsets: [usize; N], how: fn(&Path, &Range<usize>)) -> [Range<usize>; N] {
    let found: Vec<_> = (0..cluster.brokers.len()).map(|place| offsets.map(|at| cluster.batch(place, "orders", at))).collect();
    found.iter().flatten().for_each(|(file, bytes, _)| how(file, bytes));
    found[0].clone().map(|(.., offsets)| offsets)
}

/// Consumers skip the lost records and get all others, also after a restart.
fn check_given_up(mut cluster: Cluster, lost: &[Range<usize>]) {
    cluster.print("damage scrub");
    cluster.brokers[0].feed(&["produce", "orders", "--key-separator", ":"], &lines(RECORDS..=RECORDS));
    let kept = || (0..=RECORDS).filter(|at| !lost.iter().any(|range| range.contains(at)));
    cluster.expect("orders", kept());
    cluster.restart();
    cluster.expect("orders", kept());
    cluster.print("damage scrub");
    has(&cluster.log_tool("dump", 1).unwrap(), "  given up  ");
    has(&cluster.finish(), &format!(", {} offsets given up", RECORDS + 1 - kept().count()));
}

fn lose_while_running(name: &str, brokers: usize) {
    let mut cluster = Cluster::start(name, brokers, NO_SCRUBBER);
    cluster.fill("orders");
    cluster.restart();
    let [lost] = lose(&cluster, [500], flip);
    let (row, words) =
        (format!("orders 0 lost no {} {}", lost.start, lost.end - 1), format!("offsets {} to {}", lost.start, lost.end - 1));
    ["damage scrub", "damage list", "cluster status"].into_iter().for_each(|tool| has(&cluster.fail(tool), &row));
    has(&cluster.fail("doctor connect"), &words);
    has(&cluster.metrics[0].get("/health").text(), "1 replica(s) have lost records");
    assert_eq!(cluster.metric(0, "ottla_damage_found"), 1);
    cluster.logs(0, &format!("partition orders-0 has lost {words}"));
    cluster.expect("orders", 0..lost.start);
    cluster.expect("orders", lost.end..RECORDS);
    has(&cluster.fail("consume orders --partition 0 --from 500 --max-messages 1 --patience-ms 3000"), "CORRUPT_MESSAGE");
    has(&cluster.fail(GIVE_UP), &format!("orders-0 loses {words}"));
    has(&cluster.fail("damage list"), &row);
    cluster.brokers[0].feed(&GIVE_UP.split(' ').collect::<Vec<_>>(), "yes\n");
    assert_eq!(cluster.sum("ottla_damage_found"), 0);
    check_given_up(cluster, &[lost]);
}

/// The start reads the newest records, and can't tell how many batches the zeros were.
fn lose_while_stopped(name: &str, brokers: usize) {
    let mut cluster = Cluster::start(name, brokers, NO_SCRUBBER);
    cluster.fill("orders");
    cluster.end("TERM");
    let lost = lose(&cluster, [RECORDS - 100, RECORDS - 50], |file, bytes| change(file, bytes.clone(), |_| 0));
    cluster.start_again();
    cluster.until("all brokers report the loss", || {
        let listed = String::from_utf8(cluster.brokers[0].tool(&["damage", "scrub"]).stdout).unwrap();
        (1..=brokers).all(|id| listed.lines().any(|row| row.starts_with(&id.to_string()) && row.contains(" lost ")))
    });
    cluster.print(&format!("{GIVE_UP} --yes"));
    check_given_up(cluster, &lost);
}

#[test]
fn the_only_replica_loses_just_the_damaged_batch() {
    lose_while_running("one-running", 1);
}

#[test]
fn three_replicas_lose_just_the_batch_that_none_has() {
    lose_while_running("three-running", 3);
}

#[test]
fn the_only_replica_starts_with_lost_records() {
    lose_while_stopped("one-stopped", 1);
}

#[test]
fn three_replicas_start_with_lost_records() {
    lose_while_stopped("three-stopped", 3);
}

#[test]
fn records_that_an_absent_broker_may_have_are_given_up_only_by_force() {
    let mut cluster = Cluster::start("force", 3, NO_SCRUBBER);
    cluster.fill("orders");
    cluster.restart();
    cluster.brokers[2].signal("TERM");
    assert_eq!(cluster.brokers[2].exit_within(PATIENCE), Some(0));
    let lost = lose(&cluster, [500], flip);
    cluster.until("two brokers wait for the third", || {
        cluster.fail("damage scrub --patience-ms 3000").matches("orders 0 repairing").count() == 2
    });
    has(&cluster.fail(&format!("{GIVE_UP} --yes --patience-ms 3000")), "add --force");
    cluster.print(&format!("{GIVE_UP} --yes --force"));
    cluster.brokers[2].start_again();
    cluster.wait_in_sync();
    check_given_up(cluster, &lost);
}
