//! [`TroubledReader`] and [`TroubledWriter`]: the two halves of a broker's TCP connection. They hold bytes back while `ottla dev`
//! injects a network fault.
//!
//! When `ottla dev` simulates a network outage, the broker delays the bytes of a connection and drops none, as TCP would. If
//! the outage lasts long enough, the other end closes the connection.

use super::{LOOK_EVERY, Link, Trouble, delay, is_in_force, troubles};
use crate::sockets::{SocketReader, SocketWriter};
use bytes::{Bytes, BytesMut};
use core::task::{Context, Poll, ready};
use ottla_net::{Reader, Writer};
use std::io;
use std::pin::Pin;
use tokio::time::{Sleep, sleep};

/// The number of resets of client connections so far.
fn resets() -> u64 {
    troubles().map_or(0, |troubles| troubles.resets)
}

/// Reads the requests of a client.
pub struct TroubledReader {
    /// The real stream.
    pub inner: SocketReader,
    /// Bytes that are on their way.
    held: BytesMut,
    wait: Option<Pin<Box<Sleep>>>,
    /// The resets before this connection.
    resets: u64,
}

impl TroubledReader {
    /// Wraps the reading half of a client's connection.
    pub fn around(inner: SocketReader) -> SocketReader {
        SocketReader::Troubled(Box::new(TroubledReader { inner, held: BytesMut::new(), wait: None, resets: resets() }))
    }

    /// As [`Reader::poll_read`].
    pub fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>> {
        let room = buffer.capacity() - buffer.len();
        if self.held.is_empty() {
            self.held.reserve(room);
            let bytes = ready!(self.inner.poll_read(cx, &mut self.held))?;
            let time = delay(Link::FromClients, bytes);
            self.wait = (!time.is_zero()).then(|| Box::pin(sleep(time)));
        }
        loop {
            if let Some(wait) = &mut self.wait {
                ready!(wait.as_mut().poll(cx));
                self.wait = None;
            }
            if self.resets != resets() {
                return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
            }
            if self.held.is_empty() || !is_in_force(Trouble::Cut(Link::FromClients)) {
                let bytes = self.held.split_to(room.min(self.held.len()));
                buffer.extend_from_slice(&bytes);
                return Poll::Ready(Ok(bytes.len()));
            }
            self.wait = Some(Box::pin(sleep(LOOK_EVERY)));
        }
    }
}

/// Writes the responses to a client, or the frames to another broker.
pub struct TroubledWriter {
    inner: SocketWriter,
    link: Link,
    /// The resets before this connection.
    resets: u64,
}

impl TroubledWriter {
    /// Wraps the writing half of a connection.
    pub fn around(inner: SocketWriter, link: Link) -> SocketWriter {
        SocketWriter::Troubled(Box::new(TroubledWriter { inner, link, resets: resets() }))
    }

    /// As [`Writer::write_all`].
    pub fn write_all(&mut self, slices: Vec<Bytes>) -> Pin<Box<dyn Future<Output = io::Result<()>> + '_>> {
        Box::pin(async move {
            let time = delay(self.link, slices.iter().map(Bytes::len).sum());
            if !time.is_zero() {
                sleep(time).await;
            }
            loop {
                if self.link == Link::ToClients && self.resets != resets() {
                    return Err(io::ErrorKind::ConnectionReset.into());
                }
                if !is_in_force(Trouble::Cut(self.link)) {
                    return self.inner.write_all(slices).await;
                }
                sleep(LOOK_EVERY).await;
            }
        })
    }
}
