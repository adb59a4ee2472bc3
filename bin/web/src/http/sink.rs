//! [`Sink`]: carries a streamed HTTP response from its handler to the client, and slows the handler down to the client's speed.
//!
//! A slow client can't make the broker buffer much: at most [`PIECES_MAX`] chunks of a response, of up to [`PIECE_BYTES_MAX`]
//! bytes each, wait for it. A streamed response lasts at most [`STREAM_MAX`], and no longer than its login.

use super::limits::{PIECE_BYTES_MAX, PIECES_MAX, STREAM_MAX};
use super::{Body, Refusal};
use bytes::Bytes;
use serde_json::Value;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

/// Time after the end of a stream in which its handler can still say that the content is incomplete.
const FAREWELL: Duration = Duration::from_secs(30);
/// A stream checks its login so often.
const LOGIN_CHECK: Duration = Duration::from_secs(1);

/// The reader has left, or the stream is too old.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Gone;

/// The writing end of a stream.
#[derive(Debug)]
pub struct Sink {
    pieces: mpsc::Sender<Bytes>,
    end: Instant,
    has_lost_login: Arc<AtomicBool>,
}

impl Sink {
    /// A sink, and the body that sends its bytes.
    pub fn new() -> (Sink, Body) {
        let (pieces, body) = mpsc::channel(PIECES_MAX);
        (Sink { pieces, end: Instant::now() + STREAM_MAX, has_lost_login: Arc::default() }, Body::Pieces(body))
    }

    /// A task that ends the stream as soon as its login no longer holds.
    pub(super) fn watch_login<F: Fn() -> bool>(&self, holds: F) -> impl Future<Output = ()> + use<F> {
        let has_lost_login = Arc::downgrade(&self.has_lost_login);
        async move {
            while let Some(has_lost_login) = has_lost_login.upgrade() {
                if !holds() {
                    return has_lost_login.store(true, Ordering::Relaxed);
                }
                drop(has_lost_login);
                tokio::time::sleep(LOGIN_CHECK).await;
            }
        }
    }

    /// The last message for a reader whose login has ended.
    pub(crate) fn lost_login(&self) -> Option<Refusal> {
        let message = "Your login has ended: the session is over, the password has changed, or the user is deleted.";
        self.has_lost_login.load(Ordering::Relaxed).then(|| Refusal::new(401, "LOGIN_REQUIRED", message))
    }

    /// Sends bytes. Blocks while the reader is behind.
    pub fn send(&mut self, bytes: impl AsRef<[u8]>) -> Result<(), Gone> {
        if self.pieces.is_closed() || Instant::now() >= self.end + FAREWELL {
            return Err(Gone);
        }
        let mut pieces = bytes.as_ref().chunks(PIECE_BYTES_MAX);
        pieces.try_for_each(|piece| self.pieces.blocking_send(Bytes::copy_from_slice(piece)).map_err(|_| Gone))
    }

    /// Sends a server-sent event.
    pub fn event(&mut self, name: &str, data: &Value) -> Result<(), Gone> {
        self.send(format!("event: {name}\ndata: {data}\n\n"))
    }

    /// Whether the handler must stop.
    pub fn is_gone(&self) -> bool {
        self.pieces.is_closed() || Instant::now() >= self.end || self.has_lost_login.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_that_is_too_old_still_takes_its_last_line() {
        let (mut sink, _body) = Sink::new();
        sink.end = Instant::now();
        assert_eq!((sink.is_gone(), sink.send("incomplete")), (true, Ok(())));
    }
}
