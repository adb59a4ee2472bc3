//! Tests damage on one broker, which the others repair.

use super::*;

pub(super) fn lead_from_disk(cluster: &mut Cluster) {
    cluster.restart();
    cluster.until("broker 1 leads", || {
        cluster.kafka("kafka-leader-election --election-type preferred --all-topic-partitions");
        cluster.metric(0, "kafka_server_replicamanager_leadercount") == 1
    });
}

#[test]
fn a_flipped_bit_on_the_leader_stops_neither_the_broker_nor_a_consumer() {
    let mut cluster = Cluster::start("read", 3, NO_SCRUBBER);
    cluster.fill("orders");
    lead_from_disk(&mut cluster);
    let (file, bytes, _) = cluster.batch(0, "orders", 500);
    flip(&file, &bytes);
    cluster.expect("orders", 0..RECORDS);
    cluster.logs(0, &format!("partition orders-0 is damaged at byte {} of {}", bytes.start, file.display()));
    cluster.logs(0, "partition orders-0 is no longer damaged");
    cluster.until("the timeline has it", || {
        fs::read_to_string(cluster.data(0).join("events.jsonl")).unwrap().contains("damage_repaired")
    });
    assert_eq!(cluster.sum("ottla_repair_written_bytes_total"), bytes.len() as u64);
    cluster.finish();
}

#[test]
fn a_flipped_bit_on_the_leader_does_not_block_a_rebuild() {
    let mut cluster = Cluster::start("rebuild", 3, NO_SCRUBBER);
    cluster.fill("orders");
    let first = cluster.files(0, "orders").remove(0);
    cluster.print("topic delete-records orders --partition 0 --before 1200");
    cluster.until("the first segment is gone", || !first.exists());
    lead_from_disk(&mut cluster);
    let (file, bytes, _) = cluster.batch(0, "orders", 1_500);
    flip(&file, &bytes);
    let data = cluster.data(2);
    cluster.brokers[2].restart_after(|_| fs::remove_dir_all(data).unwrap());
    cluster.logs(0, "partition orders-0 is no longer damaged");
    cluster.logs(2, "have now recovered their Raft state");
    cluster.wait_in_sync();
    assert_eq!(cluster.batch(2, "orders", RECORDS - 1).2.end, RECORDS);
    assert!(cluster.metric(2, "ottla_peer_received_bytes_total") < 5 << 20, "the log has 1.4 MiB");
    cluster.expect("orders", 1_200..RECORDS);
    cluster.finish();
}

#[test]
fn a_scrub_brings_back_short_and_deleted_files_and_a_shifted_offset() {
    let mut cluster = Cluster::start("scrub", 3, NO_SCRUBBER);
    ["orders", "keys"].into_iter().for_each(|topic| cluster.fill(topic));
    cluster.compact("keys");
    let (archive, bytes, _) = cluster.batch(0, "keys", 99);
    change(&archive, bytes.start + 7..bytes.start + 8, |offset| offset - 1);
    has(&cluster.log_tool("verify", 1).unwrap_err(), "has another offset");
    let files = cluster.files(1, "orders");
    File::options().write(true).open(&files[0]).unwrap().set_len(900_000).unwrap();
    fs::remove_file(&files[2]).unwrap();
    cluster.print("damage scrub --broker 3");
    assert_eq!(cluster.metric(0, "ottla_scrub_read_bytes_total"), 0);
    cluster.print("damage scrub");
    cluster.log_tool("verify", 3).unwrap();
    has(&cluster.fail("damage scrub --broker 4"), "broker 4 is not online");

    cluster.end("TERM");
    fs::remove_dir_all(files[0].parent().unwrap()).unwrap();
    cluster.start_again();
    cluster.until("the folder is back", || cluster.files(1, "orders").len() >= 3);
    cluster.wait_in_sync();
    cluster.print("damage scrub");
    cluster.expect("keys", compacted());
    cluster.finish();
}

#[test]
fn a_scrub_needs_alter_on_the_cluster_and_is_audited() {
    let audit = crate::broker::folder("damage-rights-1").join("audit");
    let settings = format!(
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nallow.everyone.if.no.acl.found=true\n\
         ottla.audit.log.file={}",
        audit.display()
    );
    let mut cluster = Cluster::start("rights", 1, &settings);
    cluster.fill("orders");
    cluster.restart();
    let (file, bytes, _) = cluster.batch(0, "orders", 500);
    flip(&file, &bytes);
    cluster.fail("damage scrub");
    cluster.until("the audit log has it", || fs::read_to_string(&audit).unwrap().contains("scrub all files"));
    cluster.print("acl allow ANONYMOUS --operation describe --cluster");
    for words in ["damage scrub", "damage give-up orders --partition 0 --yes"] {
        has(&cluster.fail(words), "CLUSTER_AUTHORIZATION_FAILED");
    }
    has(&cluster.fail("damage list"), "orders 0 lost");
}
