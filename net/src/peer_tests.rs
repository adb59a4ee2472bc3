//! Tests the connections between brokers, without a real network.

use super::accepting::{Caller, let_in};
use super::*;
use crate::handshake::tests::{Streams, ends, together};
use crate::topology::{PeerAuth, Unproven};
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
    let said = |from: &str| let_in(&peers, &Streams, &mut ends().0, from, PeerListener::Controller).now_or_never();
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
        let mut waiting =
            Box::pin(async move { let_in(peers, &Streams, &mut ends().0, from, PeerListener::Controller).await.map(drop) });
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
        let_in(&peers, &Streams, &mut stream, from, PeerListener::Controller).now_or_never().expect("at once").is_ok()
    };
    assert!(is_let_in("10.0.0.2:1") && !is_let_in("10.0.0.3:1"));
}

fn peers_in(controller: PeerAuth, needs_inter_broker: bool) -> Peers {
    let topology = Topology { controller, needs_inter_broker, ..Topology::with_secret(&Secret::default()) };
    Peers::in_topology(topology, peers().0.book.clone(), Inbox::new().0, Logger::root(slog::Discard, slog::o!()))
}

/// The hello of a broker without a controller listener.
fn hello_of(id: i32) -> Hello {
    Hello { inter_broker: "10.0.0.9:9092".into(), ..Hello::new(PeerClass::Control, BrokerId(id), BrokerId(1), "cluster".into()) }
}

fn admits(peers: &Peers, hello: Hello, key: &Secret, from: &str) -> bool {
    matches!(verdict(peers, hello, key, from), Ok(Caller::Broker(..)))
}

fn verdict(peers: &Peers, hello: Hello, key: &Secret, from: &str) -> Result<Caller, String> {
    let ((mut dialler, mut acceptor), hello) = (ends(), Hello { has_secret: !key.is_none(), ..hello });
    let accepting = async {
        let caller = let_in(peers, &Streams, &mut acceptor, from, PeerListener::Controller).await;
        // A pipe can't be closed, so this ends the other side's wait.
        acceptor.write(vec![Bytes::new()]).await.expect("a pipe takes all");
        caller
    };
    together(dialler.greet(&hello, key), accepting).1
}

#[test]
fn each_degree_of_openness_admits_its_nodes_and_no_others() {
    let with_listener = |id| Hello { address: "10.0.0.9:9093".into(), ..hello_of(id) };
    let (near, far) = ("10.0.0.2:1", "10.0.0.9:1");
    for (count, unproven) in
        [Unproven::Nobody, Unproven::Members, Unproven::Neighbours, Unproven::Brokers].into_iter().enumerate()
    {
        let callers =
            [(with_listener(2), near), (with_listener(5), near), (hello_of(5), far), (hello_of(2), far), (with_listener(5), far)];
        for (place, (hello, from)) in callers.into_iter().enumerate() {
            let peers = peers_in(PeerAuth { unproven, ..PeerAuth::default() }, false);
            assert_eq!(admits(&peers, hello, &Secret::default(), from), place < count, "{unproven:?}, caller {place}");
        }
    }
}

#[test]
fn only_the_listed_logins_replace_the_secret() {
    let [own, other, client] = ["one", "two", "alice"].map(|user| Secret::of_login(user, "same password"));
    let peers = peers_in(PeerAuth { key: own.clone(), logins: vec![other.clone()], ..PeerAuth::default() }, false);
    let admitted = [own, other, client, Secret::default()].map(|key| admits(&peers, hello_of(5), &key, "10.0.0.2:1"));
    assert_eq!(admitted, [true, true, false, false]);
}

#[test]
fn a_controller_listener_that_is_unfit_for_records_admits_no_broker() {
    let peers = peers_in(PeerAuth { unproven: Unproven::Members, ..PeerAuth::default() }, true);
    let with = |role| admits(&peers, Hello { role, ..hello_of(2) }, &Secret::default(), "10.0.0.2:1");
    assert_eq!([Role::Broker, Role::GuardedBroker, Role::Controller].map(with), [false, false, true]);
    peers.link(BrokerId(2)).expect("the book names it").is_broker.set(true);
    assert!(!with(Role::Controller), "a broker can't pose as a controller");
}

#[test]
fn a_console_needs_a_listener_that_is_fit_for_records_and_the_machine_of_a_node() {
    let visit = |unproven, is_guarded, hello, from| {
        let peers = peers_in(PeerAuth { unproven, ..PeerAuth::default() }, is_guarded);
        let hello = Hello { is_gateway: true, role: Role::Controller, ..hello };
        verdict(&peers, hello, &Secret::default(), from).map(drop).expect_err("refused")
    };
    assert_eq!(visit(Unproven::Members, true, hello_of(2), "10.0.0.2:1"), route::NO_INTER_BROKER);
    assert!(visit(Unproven::Brokers, false, hello_of(5), "10.0.0.9:1").starts_with("its address is not in"));
}

#[test]
fn a_connection_for_metadata_drops_other_frames_in_both_directions() {
    for is_only_for_metadata in [false, true] {
        let (peers, frame, (mut theirs, stream)) = (peers(), Bytes::from_static(b"no metadata"), ends());
        let link = peers.link(BrokerId(2)).expect("the book names it");
        link.is_only_for_metadata.set(is_only_for_metadata);
        link.data.open();
        peers.send(BrokerId(2), PeerClass::Data, vec![frame.clone()]);
        assert_eq!(peers.metrics().bytes_out == 0, is_only_for_metadata);
        theirs.write(vec![frame]).now_or_never().expect("at once").expect("a pipe takes all");
        receive_all(&peers, &Streams, &link, route::Greeted { stream, theirs: hello_of(2), is_only_for_metadata }).now_or_never();
        assert_eq!(link.unread.get() == 0, is_only_for_metadata);
    }
}

#[test]
fn a_link_follows_an_inter_broker_listener_that_moves() {
    let peers = peers();
    let link = peers.meet_at(&Streams, BrokerId(5), "", "old:9092").expect("there is room");
    link.answers(&peers, &Streams, BrokerId(5), &hello_of(5));
    peers.meet_at(&Streams, BrokerId(5), "", "new:9092");
    assert_eq!(peers.route(&link).address, "new:9092");
}
