//! Tests the options of a regular job, and that a late deletion harms no new backup.

use super::{SETTINGS, committed_records, create, files, offline, place, produce, restore, start, wait_until, words};
use crate::broker::{Broker, free_port};
use crate::full_disks::{mount, with_own_mounts};
use crate::metrics::get;
use std::path::PathBuf;

fn line<'a>(place: &'a str, more: &'a str) -> Vec<&'a str> {
    ["backup", "create", "--to", place].into_iter().chain(more.split_whitespace()).collect()
}

pub(super) fn ids(broker: &Broker) -> Vec<String> {
    let manifests = files(broker.folder.join("place/backups/manifests"));
    manifests.iter().map(|file| file.file_name().unwrap().display().to_string()).collect()
}

fn objects(broker: &Broker) -> Vec<PathBuf> {
    files(broker.folder.join("place/backups/topics"))
}

/// Waits until the page of metrics has a time of the job `nightly`.
pub(super) fn reported(metrics: &str) -> i64 {
    let mut time = None;
    wait_until("the metric", || {
        let page = get(metrics, "/metrics").1;
        assert!(!page.contains("consumergroup=\"_ottla-backup"), "a job has no lag");
        time =
            page.lines().find_map(|line| line.strip_prefix("ottla_backup_timestamp_seconds{backup=\"nightly\"} ")?.parse().ok());
        time.is_some()
    });
    time.unwrap()
}

#[test]
fn keep_deletes_only_old_backups_of_its_own_cluster_and_topics() {
    let mut broker = start("backup-keep");
    let (place, data) = (place(&broker), broker.folder.join("data"));
    let run = |broker: &Broker, more: &str| broker.print(&line(&place, more)).trim().to_owned();
    produce(&broker, "orders bills gone", "1\n");
    let (first, chosen) = (run(&broker, ""), run(&broker, "--topic bills --keep 1"));
    broker.print(&words("topic delete gone"));
    produce(&broker, "orders", "2\n");
    let second = run(&broker, "--keep 1,1d");
    assert_eq!(ids(&broker), [&*first, &chosen, &second]);
    assert_eq!(objects(&broker).len(), 4);

    let third = run(&broker, "--keep 2");
    assert_eq!(ids(&broker), [&*chosen, &second, &third]);
    assert_eq!(objects(&broker).len(), 3, "only the deleted topic's object goes");
    let (fourth, again) = (run(&broker, "--keep 0.0000003h"), run(&broker, "--topic bills --keep 1"));
    assert_eq!(ids(&broker), [&*fourth, &again]);
    assert!(broker.sentence(&line(&place, "--keep 0"), 2).contains("a number of backups from 1 on"));

    broker.restart_after(|_| std::fs::remove_dir_all(&data).unwrap());
    produce(&broker, "new", "1\n");
    broker.sentence(&line(&place, "--keep 1"), 1);
    let other = run(&broker, "--keep 1 --take-over");
    assert_eq!(ids(&broker), [&*fourth, &again, &other]);
    let listed: serde_json::Value = serde_json::from_str(&offline(&place, "list --output json").1).unwrap();
    let [owners, partial] = ["owner", "partial"].map(|column| [0, 1, 2].map(|row| listed["backups"][row][column].clone()));
    assert!(owners[0] == owners[1] && owners[1] != owners[2] && partial == [false, true, false], "{listed}");
    broker.print(&restore(&place, &format!("--backup {fourth}")));
    assert_eq!(committed_records(&broker, "orders", 0).len(), 2);

    produce(&broker, "_ottla-sql-a-commands", "1\n");
    ["new", "orders", "bills"].iter().for_each(|topic| drop(broker.print(&["topic", "delete", topic])));
    let emptied = run(&broker, "--keep 1");
    assert_eq!(ids(&broker), [&*fourth, &again, &other, &emptied], "internal topics replace no backup");
}

#[test]
fn the_time_of_a_job_is_a_metric_that_survives_a_restart() {
    let metrics = format!("127.0.0.1:{}", free_port());
    let mut broker = Broker::start_set("backup-job", &format!("{SETTINGS}ottla.metrics.listener={metrics}\n"));
    produce(&broker, "orders", "1\n");
    let place = place(&broker);
    broker.sentence(&line(&place, "--job nightly --topic missing"), 1);
    assert_eq!(reported(&metrics), 0, "a job that has never succeeded must raise the alert");
    let id = broker.print(&line(&place, "--job nightly"));
    wait_until("the time", || reported(&metrics) > 0);
    let time = reported(&metrics);
    let moment = std::time::UNIX_EPOCH + std::time::Duration::from_secs(time.unsigned_abs());
    assert!(id.starts_with(&ottla_system::datetime::format(moment, "yyyyMMdd-HHmmss")), "{id} {time}");
    broker.sentence(&line(&place, "--job nightly --topic missing"), 1);
    assert!(broker.sentence(&words("group delete _ottla-backup-nightly"), 1).contains("is internal"));
    broker.restart();
    assert_eq!(reported(&metrics), time);
    assert!(broker.sentence(&line(&place, "--job a/b"), 2).contains("1 to 64 letters"));
}

#[test]
fn a_deletion_that_arrives_after_its_lock_has_expired_harms_no_new_backup() {
    let broker = start("backup-late");
    produce(&broker, "orders", "1\n2\n");
    let (place, id, doomed) = (place(&broker), create(&broker), objects(&broker));
    // A deletion fails between its note and the objects, because a file is in the way of the note's folder.
    let notes = broker.folder.join("place/backups/deletions");
    std::fs::remove_dir_all(&notes).unwrap();
    std::fs::write(&notes, "").unwrap();
    assert!(!offline(&place, &format!("delete --backup {id}")).0);
    assert_eq!(objects(&broker), doomed, "no object goes without a note");
    std::fs::remove_file(&notes).unwrap();

    // It stalls instead, with its note written. Its request arrives after the next backups.
    std::fs::create_dir(&notes).unwrap();
    let name = doomed[0].strip_prefix(&place).unwrap().to_str().unwrap();
    std::fs::write(notes.join(format!("{}-00", ottla_system::datetime::now_ms())), name).unwrap();
    std::fs::write(notes.join("1-00"), "older than 30 days").unwrap();
    let ids = [create(&broker), broker.print(&line(&place, "--full")).trim().to_owned()];
    std::fs::remove_file(&doomed[0]).unwrap();
    assert!(ids.iter().all(|id| offline(&place, &format!("verify --backup {id}")).0));
    broker.print(&restore(&place, "--topic orders --as again"));
    assert_eq!(committed_records(&broker, "again", 0), committed_records(&broker, "orders", 0));
    broker.print(&line(&place, "--keep 1"));
    assert_eq!(
        (files(notes).len(), objects(&broker).len()),
        (2, 2),
        "the new note, the folder's own file, and an object for each topic"
    );
}

#[test]
fn a_deletion_frees_a_full_disk() {
    with_own_mounts(|| {
        let broker = start("backup-full-disk");
        // The note for these objects is larger than their manifest.
        broker.print(&words(&format!("topic create {} --partitions 30", "long".repeat(50))));
        (0..30).for_each(|it| drop(broker.feed(&words(&format!("produce {} --partition {it}", "long".repeat(50))), "1\n")));
        let volume = mount(broker.folder.join("place"), 1);
        let id = create(&broker);
        std::fs::write(volume.join("ballast"), vec![1; 2 << 20]).unwrap_err();
        let (is_done, said) = offline(&place(&broker), &format!("delete --backup {id}"));
        assert!(is_done && said.contains("30 objects"), "{said}");
        assert!(!volume.join("backups/topics").exists());
        assert!(std::process::Command::new("umount").arg(volume).status().unwrap().success());
    });
}
