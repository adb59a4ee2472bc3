//! Passes the SQL server's answers on as text, and keeps few large ones in the broker's memory at a time.
//!
//! An answer may have 16 MiB, and a tree of it would take twenty times as much.

use crate::client::sql::ANSWER_BYTES_MAX;
use crate::http::limits::{PIECE_BYTES_MAX, QUEUE_MAX};
use crate::http::{Call, Refusal, Reply, Sink};
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::io::{self, Cursor, Read};
use std::time::{Duration, Instant};
use tokio::sync::{Semaphore, SemaphorePermit};

/// Bytes of an answer or a row that needs no place in [`LARGE`].
const SMALL_BYTES_MAX: usize = 256 * 1024;
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// The larger answers and rows that are in memory as a whole.
static LARGE: Semaphore = Semaphore::const_new(2);

/// The answers to statements, each as the text of its members.
pub type Entities<'a> = [BTreeMap<&'a str, &'a RawValue>];

/// An answer in which a long line waits for a place. It keeps the place until the caller reads past that line.
pub struct Gated<R> {
    answer: R,
    /// Bytes since the last end of a line.
    line_bytes: usize,
    place: Option<SemaphorePermit<'static>>,
}

impl<R> Gated<R> {
    pub fn new(answer: R) -> Gated<R> {
        Gated { answer, line_bytes: 0, place: None }
    }
}

impl<R: Read> Read for Gated<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.line_bytes <= SMALL_BYTES_MAX {
            self.place = None;
        } else if self.place.is_none() {
            self.place = Some(await_place()?);
        }
        let room = buffer.len().min(PIECE_BYTES_MAX);
        let count = self.answer.read(&mut buffer[..room])?;
        let after_end = buffer[..count].iter().rev().position(|byte| *byte == b'\n');
        self.line_bytes = after_end.unwrap_or(self.line_bytes + count);
        Ok(count)
    }
}

fn await_place() -> io::Result<SemaphorePermit<'static>> {
    let start = Instant::now();
    while start.elapsed() < QUEUE_MAX {
        match LARGE.try_acquire() {
            Ok(place) => return Ok(place),
            Err(_) => std::thread::sleep(LOOK_EVERY),
        }
    }
    Err(io::Error::other("the console holds other large answers; try again"))
}

/// Replies with the text that `pick` makes of an answer.
pub fn picked(call: &mut Call, answer: impl Read, pick: impl FnOnce(&Entities<'_>) -> String) -> Result<Reply, Refusal> {
    let (mut text, mut answer) = (Vec::new(), answer.take(ANSWER_BYTES_MAX as u64));
    answer.by_ref().take(SMALL_BYTES_MAX as u64).read_to_end(&mut text).map_err(unreadable)?;
    let place = (text.len() == SMALL_BYTES_MAX).then(await_place).transpose();
    let place = place.map_err(|_| Refusal::busy("The console holds other large answers of the SQL server. Try again."))?;
    answer.read_to_end(&mut text).map_err(unreadable)?;
    let entities: Vec<_> = serde_json::from_slice(&text).map_err(|error| unreadable(error.into()))?;
    passed(call, Cursor::new(pick(&entities)), place)
}

/// Replies with JSON text. A long one goes out as it arrives, and holds the place meanwhile.
pub fn passed(
    call: &mut Call,
    mut text: impl Read + Send + 'static,
    place: Option<SemaphorePermit<'static>>,
) -> Result<Reply, Refusal> {
    let mut piece = Vec::new();
    text.by_ref().take(SMALL_BYTES_MAX as u64).read_to_end(&mut piece).map_err(unreadable)?;
    if piece.len() < SMALL_BYTES_MAX {
        return serde_json::from_slice(&piece).map(Reply::Json).map_err(|error| unreadable(error.into()));
    }
    // A refusal for too many streams would hide that the statements have run.
    call.has_own_limit = place.is_some();
    let write = move |_: &mut Call, sink: &mut Sink| {
        while !piece.is_empty() && sink.send(&piece).is_ok() {
            piece.clear();
            // After an error, the JSON lacks its end. So the client notices.
            let _ = text.by_ref().take(PIECE_BYTES_MAX as u64).read_to_end(&mut piece);
        }
        drop(place);
    };
    Ok(Reply::Stream { content_type: "application/json", file_name: None, write: Box::new(write) })
}

/// The text of a member of an entity.
pub fn member<'a>(entities: &Entities<'a>, place: usize, name: &str) -> &'a str {
    entities.get(place).and_then(|entity| entity.get(name)).map_or("null", |member| member.get())
}

fn unreadable(error: io::Error) -> Refusal {
    let message = format!("The SQL server has accepted the request, but its answer is broken or too large: {error}.");
    Refusal::new(503, "SQL_SERVER_NOT_AVAILABLE", message)
}
