//! Tests how a broker decides whether a connecting process is really another broker of its cluster. The tests use real sockets
//! on loopback.

use crate::host::TokioHost;
use crate::host_tests::{book, frames, is_closed, listener, process, run, up};
use crate::sockets::Listener;
use bytes::Bytes;
use ottla_core::ids::{BrokerId, ClusterBirth};
use ottla_core::output::PeerClass;
use ottla_net::limits::STRANGERS_MAX;
use ottla_net::{InboxReceiver, PeerBook, Peers, Secret};
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::task::{LocalSet, spawn_local};

/// Milliseconds in which brokers that accept each other have long been connected.
const SOON: Duration = Duration::from_millis(700);

/// Listens on a port that this test had before. A connection of another test may have it for a moment.
async fn listen_again(host: &TokioHost, port: u16) -> Listener {
    for _ in 0..100 {
        if let Ok(listener) = ottla_net::Host::listen(host, &format!("127.0.0.1:{port}")).await {
            return listener;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("port {port} is still in use after five seconds");
}

async fn is_up(inbox: &mut InboxReceiver) -> bool {
    tokio::time::timeout(SOON, up(inbox)).await.is_ok()
}

/// Waits for a link that must come, long enough for a busy machine.
async fn comes_up(inbox: &mut InboxReceiver) -> bool {
    tokio::time::timeout(20 * SOON, up(inbox)).await.is_ok()
}

/// The step, which returns its duration, waits for no timer. A timer would delay every attempt, and a busy machine only some.
async fn assert_is_prompt(step: impl AsyncFn() -> Duration) {
    let mut times = Vec::new();
    while times.last().is_none_or(|time| *time >= SOON) {
        assert!(times.len() < 5, "after {times:?}");
        times.push(step().await);
    }
}

/// Brokers 1 and 2, each with a book that the test may change.
async fn two(change: impl Fn(&mut PeerBook, i32)) -> [(Peers, InboxReceiver); 2] {
    let host = TokioHost::new();
    let ((one, one_port), (two, two_port)) = (listener(&host).await, listener(&host).await);
    let start = |id, listener: Listener, other| {
        let mut book = book("c", id, u64::from(id.unsigned_abs()), &[other]);
        change(&mut book, id);
        process(&host, book, listener)
    };
    [start(1, one, (2, two_port)), start(2, two, (1, one_port))]
}

#[test]
fn brokers_with_different_secrets_refuse_each_other() {
    run(async {
        let secret = |text: &str| Secret::new(text).expect("long enough");
        let [(_one, mut inbox), _other] = two(|book, id| book.secret = secret(&format!("the secret of broker {id}"))).await;
        assert!(!is_up(&mut inbox).await);
        let [(_one, mut inbox), _other] = two(|book, id| {
            if id == 1 {
                book.secret = Secret::default();
            }
        })
        .await;
        assert!(!is_up(&mut inbox).await, "one has a secret, one has none");
    });
}

#[test]
fn without_a_secret_brokers_come_from_the_addresses_of_the_voters() {
    run(async {
        let [(_one, mut inbox), (_two, mut other)] = two(|book, _| book.secret = Secret::default()).await;
        assert!(comes_up(&mut inbox).await && comes_up(&mut other).await);
        // A name is looked up.
        let [(_one, mut inbox), (_two, mut other)] = two(|book, _| {
            book.secret = Secret::default();
            book.peers[0].1 = book.peers[0].1.replace("127.0.0.1", "localhost");
        })
        .await;
        assert!(comes_up(&mut inbox).await && comes_up(&mut other).await);
        // A connection from elsewhere is closed before it says anything.
        let host = TokioHost::new();
        let (one, port) = listener(&host).await;
        let mut book = book("c", 1, 1, &[]);
        (book.secret, book.peers) = (Secret::default(), vec![(BrokerId(2), "192.0.2.1:9093".to_string())]);
        let _one = process(&host, book, one);
        assert_is_prompt(async || {
            let began = Instant::now();
            let mut stranger = TcpStream::connect(("127.0.0.1", port)).await.expect("listening");
            assert!(is_closed(&mut stranger).await);
            began.elapsed()
        })
        .await;
    });
}

#[test]
fn brokers_with_data_of_different_clusters_refuse_each_other() {
    run(async {
        let [(one, mut inbox), (two, mut other)] = two(|_, _| {}).await;
        one.belong(ClusterBirth(7));
        two.belong(ClusterBirth(8));
        assert!(!is_up(&mut inbox).await && !is_up(&mut other).await);
        two.belong(ClusterBirth(0));
        assert!(comes_up(&mut inbox).await, "an empty data folder joins");
        // It has joined: the number of the cluster is its own until the controller's log says another one.
        two.belong(ClusterBirth(8));
        while is_up(&mut inbox).await {}
        one.send(BrokerId(2), PeerClass::Control, vec![Bytes::from_static(b"lost")]);
        assert!(tokio::time::timeout(SOON, frames(&mut other, 1)).await.is_err());
    });
}

#[test]
fn no_number_of_silent_strangers_keeps_a_broker_out() {
    run(assert_is_prompt(async || {
        let host = TokioHost::new();
        let ((one, one_port), (two, two_port)) = (listener(&host).await, listener(&host).await);
        let (_one, _inbox) = process(&host, book("c", 1, 1, &[(2, two_port)]), one);
        let mut silent = Vec::new();
        for _ in 0..3 * STRANGERS_MAX {
            silent.push(TcpStream::connect(("127.0.0.1", one_port)).await.expect("listening"));
        }
        let flood = spawn_local(async move {
            loop {
                silent.push(TcpStream::connect(("127.0.0.1", one_port)).await.expect("listening"));
                silent.remove(0);
            }
        });
        let began = Instant::now();
        let (_two, mut other) = process(&host, book("c", 2, 2, &[(1, one_port)]), two);
        assert!(comes_up(&mut other).await);
        flood.abort();
        began.elapsed()
    }));
}

#[test]
fn of_two_processes_with_one_id_the_one_at_the_brokers_address_counts() {
    run(async {
        let host = TokioHost::new();
        let ((one, one_port), (two, two_port), (twin, _)) = (listener(&host).await, listener(&host).await, listener(&host).await);
        let (_one, mut inbox) = process(&host, book("c", 1, 1, &[(2, two_port)]), one);
        let (two, mut other) = process(&host, book("c", 2, 2, &[(1, one_port)]), two);
        up(&mut inbox).await;
        up(&mut other).await;
        let (twin, mut twins) = process(&host, book("c", 2, 3, &[(1, one_port)]), twin);
        assert!(tokio::time::timeout(3 * SOON, up(&mut twins)).await.is_err(), "it is refused");
        twin.send(BrokerId(1), PeerClass::Control, vec![Bytes::from_static(b"false")]);
        two.send(BrokerId(1), PeerClass::Control, vec![Bytes::from_static(b"true")]);
        assert_eq!(frames(&mut inbox, 1).await, [Bytes::from_static(b"true")], "the broker's own connections stay");
    });
}

#[test]
fn a_process_that_posed_as_a_broker_leaves_when_the_broker_comes() {
    run(async {
        let host = TokioHost::new();
        let ((one, one_port), (two, two_port), (twin, _)) = (listener(&host).await, listener(&host).await, listener(&host).await);
        drop(two);
        let (_one, mut inbox) = process(&host, book("c", 1, 1, &[(2, two_port)]), one);
        let (twin, mut twins) = process(&host, book("c", 2, 3, &[(1, one_port)]), twin);
        up(&mut twins).await;
        let two = listen_again(&host, two_port).await;
        let (two, mut other) = process(&host, book("c", 2, 2, &[(1, one_port)]), two);
        up(&mut inbox).await;
        up(&mut other).await;
        // Until broker 1 had reached its address, each of the two replaced the connections of the other.
        tokio::time::sleep(SOON).await;
        // On a busy machine, the broker may not have connected again yet. Then its frame is lost.
        let first = loop {
            twin.send(BrokerId(1), PeerClass::Control, vec![Bytes::from_static(b"false")]);
            two.send(BrokerId(1), PeerClass::Control, vec![Bytes::from_static(b"true")]);
            if let Ok(first) = tokio::time::timeout(SOON, frames(&mut inbox, 1)).await {
                break first;
            }
        };
        assert_eq!(first, [Bytes::from_static(b"true")]);
    });
}

#[test]
fn a_broker_that_was_restarted_is_let_in_at_once() {
    run(assert_is_prompt(async || {
        let host = TokioHost::new();
        let ((one, one_port), (two, two_port)) = (listener(&host).await, listener(&host).await);
        let (_one, mut inbox) = process(&host, book("c", 1, 1, &[(2, two_port)]), one);
        let life = LocalSet::new();
        life.run_until(async {
            let (_links, mut other) = process(&host, book("c", 2, 2, &[(1, one_port)]), two);
            up(&mut other).await;
            up(&mut inbox).await;
        })
        .await;
        drop(life);
        let two = listen_again(&host, two_port).await;
        let began = Instant::now();
        let (_two, mut other) = process(&host, book("c", 2, 3, &[(1, one_port)]), two);
        up(&mut other).await;
        began.elapsed()
    }));
}
