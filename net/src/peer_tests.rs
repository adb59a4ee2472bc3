//! Tests the connections between brokers, without a real network.

use super::accepting::let_in;
use super::*;
use crate::handshake::tests::{Streams, ends};
use futures_util::FutureExt;
use futures_util::future::pending;

#[test]
fn unauthenticated_connections_of_one_broker_are_bounded() {
    let incoming = Incoming::new();
    let places: Vec<_> = (0..=HANDSHAKES_PER_PEER_MAX).map(|_| incoming.strangers.enter()).collect();
    let lost = places.iter().map(|place| place.hold(pending::<Result<(), String>>()).now_or_never().is_some());
    assert_eq!(lost.filter(|is_lost| *is_lost).count(), 1, "the oldest makes room");
}

/// Broker 1 of a cluster without a secret, whose broker 2 is at 10.0.0.2.
fn peers() -> Peers {
    peers_of("cluster")
}

fn peers_of(cluster_id: &str) -> Peers {
    peers_with(cluster_id, Secret::default())
}

fn peers_with(cluster_id: &str, secret: Secret) -> Peers {
    let book = PeerBook {
        address: String::new(),
        bootstrap: vec!["new:9093".to_string()],
        cluster_id: cluster_id.to_string(),
        broker: BrokerId(1),
        boot: 1,
        birth: ClusterBirth(0),
        seed: [1; 4],
        secret,
        peers: vec![(BrokerId(2), "10.0.0.2:9093".to_string())],
    };
    Peers::new(book, Inbox::new().0, Logger::root(slog::Discard, slog::o!()))
}

#[test]
fn no_two_hellos_are_the_same() {
    let peers = peers();
    let random = || peers.hello(PeerClass::Control, BrokerId(2)).random;
    assert_ne!(random(), random(), "otherwise a stranger could replay a recorded proof");
}

#[test]
fn without_a_secret_only_addresses_of_voters_may_connect() {
    let peers = peers();
    let said = |from: &str| let_in(&peers, &Streams, &mut ends().0, from).now_or_never();
    assert!(said("10.0.0.2:40000").is_none(), "it may send its hello");
    let refused = said("10.0.0.3:40000").expect("at once").map(drop).expect_err("a stranger");
    assert!(refused.starts_with("its address is not in controller.quorum.voters"), "{refused}");
}

#[test]
fn connections_of_a_second_process_or_another_cluster_are_closed() {
    let peers = peers();
    let link = peers.link(BrokerId(2)).expect("the book names it");
    let process = |boot, birth| Some(Process { boot, birth: ClusterBirth(birth) });
    let answering = Hello { boot: 7, ..Hello::new(PeerClass::Control, BrokerId(2), BrokerId(1), "cluster".to_string()) };
    link.control_in.replace(process(5, 0));
    link.data_in.replace(process(7, 0));
    link.answers(&peers, &Streams, BrokerId(2), &answering);
    assert_eq!((link.control_in.process.get(), link.data_in.process.get()), (None, process(7, 0)));
    link.control_in.replace(process(7, 3));
    peers.belong(ClusterBirth(4));
    assert_eq!((link.control_in.process.get(), link.data_in.process.get()), (None, process(7, 0)));
}

#[test]
fn a_bootstrap_address_replaces_a_remembered_one_that_does_not_answer() {
    for (cluster_id, expected) in [("cluster", "new:9093"), ("another cluster", "old:9093")] {
        let peers = peers_of(cluster_id);
        let link = peers.meet(&Streams, BrokerId(3), "old:9093").expect("there is room");
        directory::seek(peers, Streams).now_or_never();
        assert_eq!(*link.address.borrow(), expected);
    }
}

#[test]
fn a_flood_from_elsewhere_does_not_close_a_brokers_connection() {
    let peers = &peers_with("cluster", Secret::new("correct horse battery").expect("long"));
    let connect = |from: &'static str| {
        let mut waiting = Box::pin(async move { let_in(peers, &Streams, &mut ends().0, from).await.map(drop) });
        assert!(waiting.as_mut().now_or_never().is_none());
        waiting
    };
    let broker = connect("10.0.0.2:1");
    let mut flood: Vec<_> = (0..=STRANGERS_MAX).map(|_| connect("10.0.0.3:1")).collect();
    assert!(flood[0].as_mut().now_or_never().is_some() && broker.now_or_never().is_none());
}

#[test]
fn with_a_secret_too_only_admins_on_a_brokers_machine_may_connect() {
    let peers = peers_with("cluster", Secret::new("correct horse battery").expect("long"));
    let is_let_in = |from: &str| {
        let mut stream = ends().0;
        stream.frames.space().extend_from_slice(b"\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff");
        let_in(&peers, &Streams, &mut stream, from).now_or_never().expect("at once").is_ok()
    };
    assert!(is_let_in("10.0.0.2:1") && !is_let_in("10.0.0.3:1"));
}
