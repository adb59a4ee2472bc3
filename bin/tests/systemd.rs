//! Tests that the broker notifies systemd when it has started.

use crate::broker::{Broker, free_port};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

fn start(name: &str, socket: &str) -> Broker {
    let port = free_port();
    let properties = format!("node.id=1\nlisteners=PLAINTEXT://127.0.0.1:{port}\n");
    Broker::start_with(name, port, ("broker.properties", &properties), &[("NOTIFY_SOCKET", socket)])
}

fn expect_ready(systemd: &UnixDatagram) {
    systemd.set_read_timeout(Some(Duration::from_secs(20))).expect("the duration is not zero");
    let mut message = [0; 64];
    let length = systemd.recv(&mut message).expect("the broker sends a message");
    assert_eq!(&message[..length], b"READY=1\n");
}

#[test]
fn the_broker_notifies_a_socket_with_a_path() {
    let folder = crate::broker::folder("systemd-socket");
    let path = folder.join("notify");
    let systemd = UnixDatagram::bind(&path).expect("the temporary folder is writable");
    let _broker = start("systemd-path", &path.display().to_string());
    expect_ready(&systemd);
    std::fs::remove_dir_all(folder).expect("the folder is ours");
}

#[test]
fn the_broker_notifies_a_socket_with_an_abstract_name() {
    let name = format!("ottla-test-{}", std::process::id());
    let address = SocketAddr::from_abstract_name(&name).expect("the name is short");
    let systemd = UnixDatagram::bind_addr(&address).expect("the name is free");
    let _broker = start("systemd-abstract", &format!("@{name}"));
    expect_ready(&systemd);
}

#[test]
fn a_missing_socket_does_not_stop_the_broker() {
    let broker = start("systemd-missing", "/nowhere/notify");
    assert!(broker.tool(&["topic", "list"]).status.success());
}
