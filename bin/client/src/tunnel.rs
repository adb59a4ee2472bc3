//! [`Tunnel`]: lets the web console, which runs inside a broker, use a [`Client`] to reach all brokers without going through
//! their listeners.
//!
//! When the console's Kafka client uses a `Tunnel`, it addresses a broker by a name such as `broker 2`, not by host and port. A
//! request that any broker can answer goes to the broker in which the console runs.

use super::{Client, Failure, Security};
use std::fmt::Debug;
use std::io::{self, ErrorKind};
use std::net::TcpStream;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The least patience with the tunnel's own broker. No other broker can answer in its place.
const HOME_PATIENCE: Duration = Duration::from_secs(5);
/// How long requests to a broker fail at once after it was too late, so that a frozen broker costs the client's patience only once.
const SILENCE: Duration = Duration::from_secs(2);

/// Opens streams to brokers by their ids.
pub trait Tunnel: Debug + Send + Sync {
    /// The broker in whose process the tunnel begins.
    fn home(&self) -> i32;

    /// A stream on which a broker takes Kafka's requests without a login.
    fn open(&self, broker: i32, patience: Duration) -> io::Result<TcpStream>;
}

fn address_of(broker: i32) -> String {
    format!("broker {broker}")
}

/// Opens a stream to an address of [`address_of`], and returns it with the least patience for its answers.
pub(super) fn dial(tunnel: &dyn Tunnel, address: &str, patience: Duration) -> io::Result<(TcpStream, Duration)> {
    let broker = address.strip_prefix("broker ").and_then(|id| id.parse().ok()).ok_or(ErrorKind::AddrNotAvailable)?;
    let patience_min = if broker == tunnel.home() { HOME_PATIENCE } else { Duration::from_millis(1) };
    let socket = tunnel.open(broker, patience.max(patience_min))?;
    socket.set_write_timeout(Some(patience.max(patience_min)))?;
    Ok((socket, patience_min))
}

/// Whether a socket is open and has no unread bytes.
pub fn is_idle(socket: &TcpStream) -> bool {
    let is_empty =
        socket.set_nonblocking(true).and_then(|()| socket.peek(&mut [0])).is_err_and(|why| why.kind() == ErrorKind::WouldBlock);
    is_empty && socket.set_nonblocking(false).is_ok()
}

impl Client {
    /// A client that reaches all brokers through a tunnel.
    pub fn through(tunnel: Arc<dyn Tunnel>, patience: Duration) -> Client {
        Client::new(vec![address_of(tunnel.home())], Security { tunnel: Some(tunnel), ..Security::default() }, patience)
    }

    /// Prepares the client for another task: it keeps only the connections that still work.
    pub fn reset(&mut self, patience: Duration) {
        self.links.retain(|_, link| is_idle(link.stream().socket()));
        self.brokers.clear();
        self.silent.clear();
        (self.controller, self.stop, self.patience) = (None, None, patience);
    }

    /// The address at which this client reaches a broker.
    pub(super) fn address_for(&self, broker: i32, host: &str, port: i32) -> String {
        if self.security.tunnel.is_some() { address_of(broker) } else { format!("{host}:{port}") }
    }

    /// Remembers a broker behind the tunnel that has answered too late.
    pub(super) fn note_silence(&mut self, failure: &Failure) {
        if let Failure::Unreachable { address, why } = failure
            && why.kind() == ErrorKind::TimedOut
            && self.security.tunnel.is_some()
            && !self.bootstrap.contains(address)
        {
            self.silent.insert(address.clone(), Instant::now() + SILENCE);
        }
    }

    /// Fails if this broker has just answered too late.
    pub(super) fn check_silence(&self, address: &str) -> Result<(), Failure> {
        if self.silent.get(address).is_some_and(|until| Instant::now() < *until) {
            return Err(Failure::Unreachable { address: address.to_owned(), why: io::Error::other("it took too long") });
        }
        Ok(())
    }
}
