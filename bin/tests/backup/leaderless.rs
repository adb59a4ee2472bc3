//! Tests that a partition without a leader holds up neither a backup nor a restore of the others.

use super::nightly::{ids, reported};
use super::{PATIENCE, committed_records, connect, offline, open_transaction, place, restore, wait_until, words};
use crate::broker::{Broker, free_port};
use ottla_client::{Committed, Committer, TopicPartition};

/// Starts a broker of the cluster whose only controller is broker 1, at this port. The coordinators have one replica each.
fn member(name: &str, id: i32, controller: u16, more: &str) -> Broker {
    let (clients, peers) = (free_port(), if id == 1 { controller } else { free_port() });
    let text = format!(
        "node.id={id}\nlisteners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\n\
         controller.quorum.voters=1@127.0.0.1:{controller}\noffsets.topic.num.partitions=2\noffsets.topic.replication.factor=1\n\
         transaction.state.log.num.partitions=2\ntransaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n\
         broker.session.timeout.ms=3000\nbroker.heartbeat.interval.ms=300\n{more}"
    );
    Broker::start_with(&format!("{name}-{id}"), clients, ("broker.properties", &text), &[])
}

fn stop(second: &mut Broker, first: &Broker) {
    second.signal("KILL");
    second.exit_within(PATIENCE);
    wait_until("the fence", || connect(first).metadata(Some(&[])).unwrap().brokers.len() == 1);
}

/// Repeats a command that must fail until it says this. A busy machine may need more than its patience for another request.
fn says(broker: &Broker, line: &[&str], part: &str) -> String {
    let mut said = String::new();
    wait_until(part, || {
        said = broker.sentence(&[line, &["--patience-ms", "3000"]].concat(), 1);
        eprintln!("{said}");
        said.contains(part)
    });
    said
}

#[test]
fn a_partition_without_a_leader_is_a_gap_after_its_earlier_records() {
    let (controller, metrics) = (free_port(), format!("127.0.0.1:{}", free_port()));
    let first = member("backup-away", 1, controller, &format!("ottla.metrics.listener={metrics}"));
    // All coordinators are on the first broker.
    let at = |topic: &str, number| TopicPartition::new(&topic.into(), number);
    connect(&first).committed("billing", None).unwrap();
    connect(&first).transaction("none").unwrap_err();
    let mut second = member("backup-away", 2, controller, "");
    first.print(&words("cluster wait --brokers 2"));
    first.print(&words("kafka-topics --create --topic orders --replica-assignment 1,2"));
    first.print(&words("kafka-topics --create --topic prices --replica-assignment 2 --config cleanup.policy=compact"));
    first.feed(&words("produce prices --key-separator :"), "a:1\n");
    let write =
        |lines| (0..2).for_each(|number| drop(first.feed(&words(&format!("produce orders --partition {number}")), lines)));
    write("saved\n");
    let place = place(&first);
    let nightly = ["backup", "create", "--to", &place, "--keep", "1", "--job", "nightly"];
    let good = first.print(&nightly).trim().to_owned();
    wait_until("the time", || reported(&metrics) > 0);
    let time = reported(&metrics);
    write("later\n");
    connect(&first).commit("billing", Committer::OUTSIDE, &[0, 1].map(|it| (at("orders", it), Committed::at(2))).into()).unwrap();
    connect(&first).alter_share_offsets("workers", &[0, 1].map(|it| (at("orders", it), 1)).into()).unwrap();
    // This commit is decided, but can't get all its markers.
    let mut producer = open_transaction(&first, "stuck", "stuck");
    stop(&mut second, &first);
    producer.commit().unwrap();

    let gap = "offsets from 1 on of partition 1 of topic orders: it had no leader";
    says(&first, &nightly, gap);
    assert!(says(&first, &nightly, gap).contains("has 2 gap(s)"), "the next backup has the earlier records too");
    assert!(matches!(offline(&place, "verify"), (false, said) if said.contains(gap)));
    assert_eq!((&ids(&first)[0], reported(&metrics)), (&good, time), "a backup with gaps is no good one");
    assert!(offline(&place, &format!("delete --backup {good}")).0);
    assert!(first.sentence(&restore(&place, "--topic orders --as again"), 1).contains(gap));
    for more in ["--topic orders --as again", "--topic prices --as kept"] {
        let said = first.sentence(&restore(&place, &format!("{more} --skip-damage")), 1);
        assert!(said.contains("the topics are open"), "{said}");
    }
    let values =
        |topic, number| committed_records(&first, topic, number).into_iter().map(|it| it.2).collect::<Vec<_>>().join(" ");
    assert_eq!([values("again", 0), values("again", 1), values("kept", 0)], ["saved later stuck", "saved", "1"]);
    let offsets = connect(&first).committed("billing", None).unwrap();
    assert_eq!([0, 1].map(|number| offsets[&at("again", number)].offset), [2, 1]);

    // Earlier records that may have a foreign batch fill no gap.
    first.print(&words("config set --all-brokers backup.read.again.orders-1=true"));
    says(&first, &nightly, "offsets from 0 on of partition 1 of topic orders");

    second.start_again();
    first.print(&words("cluster wait --brokers 2"));
    let whole = first.print(&nightly).trim().to_owned();
    assert_eq!(ids(&first), [whole]);
    assert!(offline(&place, "verify").0);
}

#[test]
fn a_restore_and_a_backup_go_on_without_a_broker_and_its_coordinators() {
    let source = super::start("backup-away-source");
    source.print(&words("topic create apples --partitions 4"));
    source.feed(&words("produce apples --partition 3"), "1\n");
    super::produce(&source, "bills", "1\n");
    super::create(&source);
    let (controller, place) = (free_port(), place(&source));
    let first = member("backup-away-target", 1, controller, "");
    let mut second = member("backup-away-target", 2, controller, "");
    first.print(&words("cluster wait --brokers 2"));
    connect(&first).committed("any", None).unwrap();
    connect(&first).transaction("none").unwrap_err();
    // A damaged object interrupts the restore of a topic that has partitions on both brokers.
    let object = super::files(source.folder.join("place/backups/topics/apples")).remove(0);
    let bytes = std::fs::read(&object).unwrap();
    std::fs::write(&object, vec![0; bytes.len()]).unwrap();
    first.sentence(&restore(&place, "--topic apples"), 1);
    std::fs::write(&object, bytes).unwrap();
    stop(&mut second, &first);

    let said = says(&first, &restore(&place, "--parallel 1"), "the restore of apples is not finished, but all other");
    assert_eq!(said.matches("of topic apples is not restored").count(), 2, "{said}");
    assert_eq!(committed_records(&first, "bills", 0).len(), 1);
    says(&first, &restore(&place, "--skip-damage"), "these topics still refuse producers: apples;");
    first.feed(&["produce", "bills"], "2\n");

    let own = super::place(&first);
    let said = says(&first, &["backup", "create", "--to", &own, "--topic", "bills"], "groups may be missing: 1 partition(s)");
    assert!(said.contains("transactions may be there in part"), "{said}");
    assert!(first.sentence(&restore(&own, "--topic bills --as again --skip-damage"), 1).contains("groups may be missing"));
    assert_eq!(committed_records(&first, "again", 0).len(), 2);

    second.start_again();
    first.print(&words("cluster wait --brokers 2"));
    first.print(&restore(&place, "--topic apples"));
    assert_eq!(committed_records(&first, "apples", 3).len(), 1);
}
