//! A broker that advertises a relay, which holds each request of some clients until the test has seen it.

use super::{SETTINGS, connect};
use crate::broker::{Broker, free_port};
use ottla_core::protocol::ApiKey;
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

/// A request. It goes on when the sender is dropped.
pub type Held = (Vec<u8>, Sender<()>);

/// Holds the clients whose ids begin with `held`.
pub fn start(name: &str, held: &'static str) -> (Broker, Receiver<Held>) {
    let (listener, clients, peers) = (TcpListener::bind("127.0.0.1:0").unwrap(), free_port(), free_port());
    let properties = format!(
        "node.id=1\nlisteners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\n\
         controller.quorum.voters=1@127.0.0.1:{peers}\nadvertised.listeners=PLAINTEXT://{}\n{SETTINGS}",
        listener.local_addr().unwrap()
    );
    let (test, requests) = channel::<Held>();
    thread::spawn(move || {
        for client in listener.incoming().map_while(Result::ok) {
            let test = test.clone();
            thread::spawn(move || relay(&client, clients, held, &test));
        }
    });
    let broker = Broker::start_with(name, clients, ("broker.properties", &properties), &[]);
    // In a cluster without coordinators, a backup would list the groups before its cut too.
    connect(&broker).committed("any", None).unwrap();
    (broker, requests)
}

fn relay(mut client: &TcpStream, port: u16, held: &str, test: &Sender<Held>) -> io::Result<()> {
    let mut broker = TcpStream::connect(("127.0.0.1", port))?;
    client.set_nodelay(true)?;
    broker.set_nodelay(true)?;
    let (mut from, mut to) = (broker.try_clone()?, client.try_clone()?);
    thread::spawn(move || io::copy(&mut from, &mut to).and_then(|_| to.shutdown(Shutdown::Both)));
    let mut size = [0; 4];
    while client.read_exact(&mut size).is_ok() {
        let mut request = vec![0_u8; u32::from_be_bytes(size) as usize];
        client.read_exact(&mut request)?;
        // The client's id follows the API, the version, the correlation id and its own length.
        if request[10..].starts_with(held.as_bytes()) {
            let (hold, released) = channel();
            let _ = test.send((request.clone(), hold));
            let _ = released.recv();
        }
        broker.write_all(&[&size[..], &request[..]].concat())?;
    }
    broker.shutdown(Shutdown::Both)
}

pub fn is(key: ApiKey, request: &[u8]) -> bool {
    request.starts_with(&key.code().to_be_bytes())
}
