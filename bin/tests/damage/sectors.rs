//! Damages one sector in a hundred on all three brokers, such that each batch stays whole on one. No operator helps.
//!
//! `DAMAGE_RUNS` repeats each test with other sectors, and measures what the scrubber costs producers. The lane `damage` sets it.

use super::*;
use crate::client::Client;
use ottla_core::protocol::messages::find_coordinator::FindCoordinatorRequest;
use ottla_core::protocol::messages::offset_commit::{OffsetCommitRequest, request};
use ottla_core::random::keyed;
use std::collections::{BTreeMap, BTreeSet};

const SECTOR: usize = 512;
const COMMITS: usize = 100;
/// By default, the first pass begins after half a minute.
const EAGER_SCRUBBER: &str = "ottla.scrub.pause.ms=1000";

fn runs() -> Option<u64> {
    std::env::var("DAMAGE_RUNS").ok().map(|runs| runs.parse().expect("DAMAGE_RUNS is a number"))
}

fn commit_offsets(cluster: &Cluster) {
    let mut clients: Vec<Client> = cluster.brokers.iter().map(Client::connect).collect();
    clients[0].ask(&FindCoordinatorRequest { key: "billing".into(), ..Default::default() }, 1);
    for committed_offset in (1..).take(COMMITS) {
        let partition =
            request::Partitions { committed_offset, committed_metadata: Some("m".repeat(1_000).into()), ..Default::default() };
        let topics = vec![request::Topics { name: "orders".into(), partitions: vec![partition], ..Default::default() }];
        let commit = OffsetCommitRequest { group_id: "billing".into(), topics, ..Default::default() };
        cluster.until("a commit succeeds", || {
            clients.iter_mut().any(|it| it.ask(&commit, 7).topics[0].partitions[0].error_code == 0)
        });
    }
}

/// Fills sectors with zeros or noise, and at least one of each file. Returns the damaged files with their sizes.
fn damage(cluster: &Cluster, seed: u64) -> BTreeMap<PathBuf, u64> {
    let files: Vec<_> = (0..3).flat_map(|place| cluster.files(place, "")).map(|file| (batches(&file), file)).collect();
    let name = |file: &Path, it: &BatchHeader| (file.parent().unwrap().file_name().unwrap().to_owned(), it.to_bytes());
    let mut whole: BTreeMap<_, BTreeSet<&PathBuf>> = BTreeMap::new();
    for (batches, file) in &files {
        batches.iter().for_each(|(_, header)| _ = whole.entry(name(file, header)).or_default().insert(file));
    }
    let (mut sizes, mut all, mut hit) = (BTreeMap::new(), 0, 0);
    for (number, (batches, file)) in (0..).zip(&files) {
        let length = batches.last().map_or(0, |(bytes, _)| bytes.end);
        let mut sectors: Vec<usize> = (0..length).step_by(SECTOR).collect();
        sectors.sort_by_cached_key(|start| keyed(seed, &[number, *start as u64]));
        let goal = hit + sectors.len().div_ceil(100);
        all += sectors.len();
        for start in sectors {
            let inside = || batches.iter().filter(|(bytes, _)| bytes.start < start + SECTOR && start < bytes.end);
            if hit < goal && inside().all(|(_, header)| whole[&name(file, header)].iter().any(|other| *other != file)) {
                inside().for_each(|(_, header)| _ = whole.get_mut(&name(file, header)).unwrap().remove(file));
                sizes.insert(file.clone(), length as u64);
                let mut noise = (0..).map(|at| keyed(seed, &[start as u64, at]).to_le_bytes()[0]);
                change(file, start..length.min(start + SECTOR), |_| if hit % 2 == 0 { 0 } else { noise.next().unwrap() });
                hit += 1;
            }
        }
    }
    assert!(100 * hit >= all && hit > 200, "{hit} of {all} sectors");
    sizes
}

fn heal(state: &str, signal: Option<&str>) {
    let first: u64 = std::env::var("DAMAGE_SEED").map_or(0, |seed| seed.parse().expect("DAMAGE_SEED is a number"));
    for seed in first..first + runs().unwrap_or(1) {
        let mut cluster = Cluster::start(&format!("{state}-{seed}"), 3, EAGER_SCRUBBER);
        cluster.fill("keys");
        cluster.compact("keys");
        cluster.fill("orders");
        commit_offsets(&cluster);
        let read_commits =
            format!("consume __consumer_offsets --decode --max-messages {COMMITS} --timeout-ms 120000 --patience-ms 120000");
        let commits = cluster.print(&read_commits);
        match signal {
            Some(signal) => cluster.end(signal),
            None => cluster.restart(),
        }
        let sizes = damage(&cluster, seed);
        if signal.is_some() {
            cluster.start_again();
        }
        cluster.expect("orders", 0..RECORDS);
        cluster.expect("keys", compacted());
        assert!(cluster.print(&read_commits) == commits && commits.lines().count() == COMMITS);
        assert_eq!(cluster.print("consume orders --group billing --max-messages 1 --key-separator :"), lines(COMMITS..=COMMITS));
        cluster
            .until("all files are whole", || cluster.sum("ottla_damaged_replicas") == 0 && cluster.log_tool("verify", 3).is_ok());
        let [fetched, copies, received] =
            ["ottla_repair_fetched_bytes_total", "ottla_repair_copies_total", "ottla_peer_received_bytes_total"]
                .map(|it| cluster.sum(it));
        let size: u64 = sizes.values().sum();
        println!(
            "{state}, seed {seed}: damaged segments of {size} bytes; repairs fetched {fetched} and {copies} copies; all traffic {received}"
        );
        assert!(received <= 2 * size);
        cluster.finish();
    }
}

#[test]
fn running_brokers_heal_each_other() {
    heal("running", None);
}

#[test]
fn stopped_brokers_heal_each_other() {
    heal("stopped", Some("TERM"));
}

#[test]
fn killed_brokers_heal_each_other() {
    heal("killed", Some("KILL"));
}

/// The records per second of a producer, and the bytes that the scrubbers read meanwhile.
fn produce_beside(settings: &str) -> (f64, u64) {
    let cluster = Cluster::start("rate", 3, &format!("{EAGER_SCRUBBER}\n{settings}"));
    cluster.print("topic create bench --replication-factor 3 --config segment.bytes=67108864");
    let load = if runs().is_some() { "--seconds 5 --warm-up 2" } else { "--seconds 1 --warm-up 0 --rate 20 --sleep" };
    let result: serde_json::Value = serde_json::from_str(&cluster.print(&format!("bench produce {load} --output json"))).unwrap();
    cluster.until("the scrubber runs", || settings == NO_SCRUBBER || cluster.sum("ottla_scrub_read_bytes_total") > 0);
    assert_eq!(cluster.sum("ottla_damaged_places_total"), 0);
    let rate = result["figures"][0]["records/s"].as_str().unwrap().parse();
    (rate.unwrap(), cluster.sum("ottla_scrub_read_bytes_total"))
}

#[test]
fn the_scrubber_finds_no_damage_under_load_and_can_be_switched_off() {
    let mut shares = Vec::new();
    for pair in 0..runs().unwrap_or(1) {
        // The pairs take turns, so that a machine that slows down favours neither.
        let (mut both, turn) = ([NO_SCRUBBER, ""], usize::from(pair % 2 == 1));
        both.rotate_left(turn);
        let results = both.map(produce_beside);
        let ((without, none), (with, read)) = (results[turn], results[1 - turn]);
        assert_eq!(none, 0);
        println!("{without} records/s without the scrubber, and {with} while it read {read} bytes");
        shares.push(100.0 * with / without);
    }
    shares.sort_by(f64::total_cmp);
    println!("with the scrubber, producers have {:.1} % of their rate (median of {shares:.0?})", shares[(shares.len() - 1) / 2]);
}
