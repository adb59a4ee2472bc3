//! Tests that a graceful stop waits for the fsync of records with acks=1, and until the other brokers know of it.

use crate::broker::{Broker, free_port};
use crate::tls::logs;
use std::io::Read;
use std::net::TcpStream;
use std::process::Stdio;
use std::time::Duration;

/// A broker that has handed over its leaderships, while its disk hangs with acknowledged records.
fn stopping_with_a_hung_disk(name: &str) -> Broker {
    let mut broker = Broker::start(name);
    broker.restart_after(|start| _ = start.args(["--stop-with-parent", "--faults-from-parent"]).stdin(Stdio::piped()));
    broker.print(&["topic", "create", "orders", "--partitions", "1"]);
    broker.feed(&["produce", "orders"], "durable\n");
    broker.fault("hung-disk", 60_000);
    // Two records, because another thread of the broker reads the fault, perhaps only after the first one.
    for record in ["first\n", "second\n"] {
        broker.feed(&["produce", "orders", "--acks", "1"], record);
    }
    let connect = || TcpStream::connect(&broker.address).expect("it listens");
    let earlier = connect();
    broker.signal("TERM");
    logs(&broker, "for its last fsyncs");
    for mut client in [earlier, connect()] {
        client.set_read_timeout(Some(Duration::from_secs(5))).expect("it is open");
        assert_eq!(client.read(&mut [0]).ok(), Some(0), "the broker disconnects its clients");
    }
    assert_eq!(broker.exit_within(Duration::from_millis(100)), None, "the broker did not wait");
    broker
}

#[test]
fn a_graceful_stop_waits_for_the_fsync_of_records_with_acks_1() {
    let mut broker = stopping_with_a_hung_disk("stop-waits");
    broker.fault("healed", 0);
    assert_eq!(broker.exit_within(Duration::from_secs(30)), Some(0), "{}", broker.log());
}

#[test]
fn no_broker_shows_another_one_that_has_stopped() {
    let [controller, first_port, second_port, second_peers] = [(); 4].map(|()| free_port());
    let start = |id: u8, clients: u16, peers: u16| {
        let text = format!(
            "node.id={id}\nlisteners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\n\
             controller.quorum.voters=1@127.0.0.1:{controller}\nbroker.session.timeout.ms=600000\n"
        );
        Broker::start_with(&format!("stop-fences-{id}"), clients, ("broker.properties", &text), &[])
    };
    let (first, mut second) = (start(1, first_port, controller), start(2, second_port, second_peers));
    let topics = |words: &str| {
        let mut tool = crate::broker::ottla();
        tool.args(["kafka-topics", "--topic", "orders", "--bootstrap-server", &first.address]).args(words.split(' '));
        String::from_utf8_lossy(&tool.output().expect("it was built").stdout).into_owned()
    };
    assert!(topics("--create --replica-assignment 2").contains("Created"));
    first.feed(&["produce", "orders"], "one\n");
    second.signal("TERM");
    assert_eq!(second.exit_within(Duration::from_secs(60)), Some(0), "{}", second.log());
    let shown = topics("--describe --unavailable-partitions");
    assert!(shown.contains("Leader: none\tReplicas: 2\tIsr: \tElr: 2"), "{shown}");
    assert!(!second.log().contains("no heartbeats"), "{}", second.log());
}
