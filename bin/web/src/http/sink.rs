//! [`Sink`]: carries a streamed HTTP response from its handler to the client, and slows the handler down to the client's speed.
//!
//! A slow client can't make the broker buffer much: at most [`PIECES_MAX`] chunks of a response, of up to [`PIECE_BYTES_MAX`]
//! bytes each, wait for it. A streamed response lasts at most [`STREAM_MAX`].

use super::Body;
use super::limits::{PIECE_BYTES_MAX, PIECES_MAX, STREAM_MAX};
use bytes::Bytes;
use serde_json::Value;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

/// Time after the end of a stream in which its handler can still say that the content is incomplete.
const FAREWELL: Duration = Duration::from_secs(30);

/// The reader has left, or the stream is too old.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Gone;

/// The writing end of a stream.
#[derive(Debug)]
pub struct Sink {
    pieces: mpsc::Sender<Bytes>,
    end: Instant,
}

impl Sink {
    /// A sink, and the body that sends its bytes.
    pub fn new() -> (Sink, Body) {
        let (pieces, body) = mpsc::channel(PIECES_MAX);
        (Sink { pieces, end: Instant::now() + STREAM_MAX }, Body::Pieces(body))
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
        self.pieces.is_closed() || Instant::now() >= self.end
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
