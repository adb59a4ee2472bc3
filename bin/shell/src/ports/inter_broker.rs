//! Separates brokers from clients on the inter-broker listener, before TLS, because different threads serve them.
//!
//! A broker begins with the byte [`BROKER_MARK`]. The mark proves nothing: it only leads to the handshake between brokers.

use crate::sockets::{Arrival, BROKER_MARK};
use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::ReadBuf;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

/// A connection that is silent for so long is a client's, and the limits of clients apply to it.
const PATIENCE: Duration = Duration::from_secs(1);
/// With more silent connections, the oldest is a client's at once.
const SILENT_MAX: usize = 32;

/// Takes the brokers' connections out of those of a port.
pub(super) struct Sorter {
    brokers: mpsc::Sender<Arrival>,
    silent: VecDeque<(TcpStream, SocketAddr, Instant)>,
}

impl Sorter {
    pub(super) fn new(brokers: mpsc::Sender<Arrival>) -> Sorter {
        Sorter { brokers, silent: VecDeque::new() }
    }

    /// The next connection of a client.
    pub(super) async fn accept(&mut self, port: &TcpListener) -> io::Result<(TcpStream, SocketAddr)> {
        loop {
            let (deadline, is_full) = (self.silent.front().map(|(.., deadline)| *deadline), self.silent.len() >= SILENT_MAX);
            let (place, is_broker) = tokio::select! {
                biased;
                spoken = poll_fn(|cx| self.poll_spoken(cx)) => spoken,
                () = tokio::task::yield_now(), if is_full => (0, false),
                () = sleep_until(deadline.unwrap_or_else(Instant::now)), if deadline.is_some() => (0, false),
                accepted = port.accept(), if !is_full => {
                    let (socket, from) = accepted?;
                    self.silent.push_back((socket, from, Instant::now() + PATIENCE));
                    continue;
                }
            };
            let Some((socket, from, _)) = self.silent.remove(place) else { continue };
            if !is_broker {
                return Ok((socket, from));
            }
            if socket.try_read(&mut [0]).is_ok() {
                let _ = self.brokers.send(socket.into_std().map(|socket| (socket, from))).await;
            }
        }
    }

    /// The place of a connection that has sent a byte or has ended, and whether it is a broker's.
    fn poll_spoken(&self, cx: &mut Context<'_>) -> Poll<(usize, bool)> {
        let mut first = [0];
        let place = self.silent.iter().position(|(socket, ..)| socket.poll_peek(cx, &mut ReadBuf::new(&mut first)).is_ready());
        place.map_or(Poll::Pending, |place| Poll::Ready((place, first == [BROKER_MARK])))
    }
}
