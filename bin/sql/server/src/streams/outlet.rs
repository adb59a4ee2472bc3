//! [`Outlet`]: carries a streamed answer from its thread to the connection, at the speed of the reader.
//!
//! An error before the first item gets an HTTP status. A later one is the last item.

use crate::error::{ApiError, Code};
use crate::limits::{SQL_PIECE_BYTES_MAX, SQL_PIECES_MAX, SQL_STALL_MAX};
use crate::memory::{self, Room};
use crate::settings::SQL;
use crate::threads::Flag;
use bytes::Bytes;
use hyper::{Response, StatusCode};
use ottla_web::http::Body;
use serde_json::json;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};
use tokio::time::timeout;

/// `/query` sends a blank line after so long without a row. A write that waits also looks so often whether its query is closed.
const TICK: Duration = Duration::from_secs(1);

/// The forms of ksqlDB's streamed answers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Framing {
    /// One JSON text on each line.
    Lines,
    /// The same items as one JSON array.
    Array,
    /// The older form of `/query`: an array of objects such as `{"row": …}`, each on a line.
    Wrapped,
    /// Lines for people.
    Text,
}

pub struct Outlet {
    pub framing: Framing,
    /// Set by `/close-query` and `TERMINATE`.
    pub closed: Flag,
    /// The last item of [`Framing::Wrapped`]. With it, each row can end its line at once.
    pub final_message: Option<&'static str>,
    /// Set for acknowledgements, which the client gets even after a refusal for lack of memory.
    pub is_acknowledging: bool,
    room: Room,
    head: Option<Head>,
    permit: Option<OwnedSemaphorePermit>,
    pieces: mpsc::Sender<Bytes>,
    /// Keeps room for the last item, so that a reader that comes back learns why its query has ended.
    last_piece: Option<mpsc::OwnedPermit<Bytes>>,
    /// The bytes that the reader has not taken in time.
    unsent: Vec<Bytes>,
    /// The bytes before the next item.
    separator: &'static str,
    last_write: Instant,
    stall_max: Duration,
    runtime: Handle,
}

/// An answer that has not begun.
struct Head {
    sender: oneshot::Sender<Result<Response<Body>, ApiError>>,
    body: Body,
}

impl Outlet {
    /// Runs `fill` on a new thread, and returns when the answer begins. The thread holds the permit.
    pub async fn stream(
        framing: Framing,
        permit: OwnedSemaphorePermit,
        room: Room,
        fill: impl FnOnce(&mut Outlet) -> Result<(), ApiError> + Send + 'static,
    ) -> Result<Response<Body>, ApiError> {
        let ((sender, head), (pieces, body)) = (oneshot::channel(), mpsc::channel(SQL_PIECES_MAX));
        let mut outlet = Outlet {
            framing,
            closed: Flag::default(),
            final_message: None,
            is_acknowledging: false,
            head: Some(Head { sender, body: Body::Pieces(body) }),
            permit: Some(permit),
            last_piece: pieces.clone().try_reserve_owned().ok(),
            pieces,
            unsent: Vec::new(),
            room: room.clone(),
            separator: "",
            last_write: Instant::now(),
            stall_max: SQL_STALL_MAX,
            runtime: Handle::current(),
        };
        let run = move || {
            // A query that lacks memory stops like a closed one. Its client must not take that for the end of the rows.
            let fill = || fill(&mut outlet).and_then(|()| if outlet.is_acknowledging { Ok(()) } else { memory::refusal() });
            let outcome = catch_unwind(AssertUnwindSafe(|| room.meter(fill)));
            outlet.end(outcome.unwrap_or_else(|_| Err(ApiError::bug())));
        };
        SQL.spawn("stream", run).map_err(|error| Code::Unavailable.error(format!("A thread can't start: {error}.")))?;
        head.await.map_err(|_| ApiError::bug())?
    }

    /// Returns the permit, because another limit counts the query from here on.
    pub fn release_permit(&mut self) {
        self.permit = None;
    }

    /// Sends status 200, unless it is sent.
    pub fn begin(&mut self) {
        let Some(Head { sender, body }) = self.head.take() else { return };
        let media_type;
        (media_type, self.separator) = match self.framing {
            Framing::Lines => ("application/vnd.ksqlapi.delimited.v1", ""),
            Framing::Array | Framing::Wrapped => ("application/json", "["),
            Framing::Text => ("text/plain; charset=utf-8", ""),
        };
        drop(sender.send(Ok(body.into_response(StatusCode::OK, media_type))));
    }

    pub fn has_begun(&self) -> bool {
        self.head.is_none()
    }

    /// Whether the query must stop.
    pub fn is_over(&self) -> bool {
        let has_left = self.pieces.is_closed() || self.head.as_ref().is_some_and(|head| head.sender.is_closed());
        has_left || !self.unsent.is_empty() || self.closed.is_set() || (!self.is_acknowledging && memory::is_refused())
    }

    /// Sends items in one piece if they fit. Some clients expect one row in each piece.
    pub fn send(&mut self, items: impl IntoIterator<Item = impl AsRef<[u8]>>) {
        let mut bytes = Vec::new();
        for item in items {
            let item = item.as_ref();
            // A large item stays in memory for as long as the reader takes.
            if item.len() > SQL_PIECE_BYTES_MAX && !self.is_acknowledging && memory::settle().is_err() {
                return;
            }
            if self.is_over() {
                return;
            }
            self.begin();
            let [before, after] = self.surround();
            if item.len() > SQL_PIECE_BYTES_MAX {
                self.write(&[&std::mem::take(&mut bytes), before, item, after]);
            } else {
                [before, item, after].into_iter().for_each(|part| bytes.extend_from_slice(part));
            }
        }
        self.begin();
        self.write(&[&bytes]);
    }

    /// Shows proxies that a query without rows still runs, in the forms whose clients skip blank lines.
    pub fn keep_alive(&mut self) {
        let is_due = matches!(self.framing, Framing::Wrapped | Framing::Text) && self.last_write.elapsed() >= TICK;
        if is_due && self.has_begun() && !self.is_over() {
            self.write(&[b"\n"]);
        }
    }

    /// The bytes before and after the next item.
    fn surround(&mut self) -> [&'static [u8]; 2] {
        let (after, separator) = match self.framing {
            Framing::Lines | Framing::Text => ("\n", ""),
            Framing::Wrapped if self.final_message.is_some() => (",\n", ""),
            Framing::Wrapped => ("", ",\n"),
            Framing::Array => ("", ","),
        };
        [std::mem::replace(&mut self.separator, separator).as_bytes(), after.as_bytes()]
    }

    /// Cuts the parts into pieces. It copies one piece at a time, because a row can be large.
    fn write(&mut self, parts: &[&[u8]]) {
        let mut piece = Vec::new();
        for mut part in parts.iter().copied() {
            while let Some((start, rest)) = part.split_at_checked(SQL_PIECE_BYTES_MAX - piece.len()) {
                piece.extend_from_slice(start);
                self.write_piece(&piece);
                piece.clear();
                part = rest;
            }
            piece.extend_from_slice(part);
        }
        if !piece.is_empty() {
            self.write_piece(&piece);
        }
    }

    fn write_piece(&mut self, piece: &[u8]) {
        // In a busy server, only one piece waits for the reader.
        let spare = self.room.copy_if_spare(piece);
        let places = if spare.is_some() { 1 } else { SQL_PIECES_MAX - 1 };
        let piece = spare.unwrap_or_else(|| self.room.copy(piece));
        self.last_write = Instant::now();
        while self.unsent.is_empty() {
            let tick = TICK.min(self.stall_max);
            match self.runtime.block_on(async { timeout(tick, self.pieces.reserve_many(places)).await }) {
                Ok(Ok(mut free)) => return memory::unmetered(|| free.next().map_or((), |place| place.send(piece))),
                Ok(Err(_)) => return,
                Err(_) if self.last_write.elapsed() < self.stall_max && !self.is_over() => {}
                Err(_) => break,
            }
        }
        self.unsent.push(piece);
    }

    fn end(mut self, outcome: Result<(), ApiError>) {
        let has_stalled = !self.unsent.is_empty() && !self.closed.is_set();
        let stall = || Code::Timeout.error(format!("The client has read nothing for {} seconds.", self.stall_max.as_secs()));
        let error = outcome.err().or_else(|| has_stalled.then(stall));
        if let Some(error) = &error
            && let Some(head) = self.head.take()
        {
            return drop(head.sender.send(Err(error.clone())));
        }
        self.begin();
        let last = match (self.framing, error, self.final_message.take()) {
            (Framing::Wrapped, Some(error), _) => Some(json!({ "errorMessage": error.to_json() })),
            (Framing::Wrapped, None, message) => message.map(|message| json!({ "finalMessage": message })),
            (Framing::Lines | Framing::Array | Framing::Text, error, _) => error.map(|error| error.to_json()),
        };
        let mut bytes = Vec::new();
        if let Some(item) = last {
            let [before, after] = self.surround();
            bytes = [before, item.to_string().as_bytes(), after].concat();
        }
        if matches!(self.framing, Framing::Array | Framing::Wrapped) {
            bytes.extend_from_slice(if self.separator == "[" { b"[]\n" } else { b"]\n" });
        }
        self.unsent.push(self.room.copy(&bytes));
        if self.unsent.len() > 2 {
            self.last_piece = None;
            self.runtime.spawn(memory::feed(self.pieces, self.unsent, SQL_STALL_MAX));
        } else if let Some(place) = self.last_piece.filter(|_| self.unsent.iter().any(|piece| !piece.is_empty())) {
            place.send(self.room.copy(&self.unsent.concat()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_body_util::BodyExt;
    use serde_json::Value;

    #[tokio::test]
    async fn a_reader_that_stalls_gets_whole_rows_and_then_the_reason() {
        let (done, ended) = oneshot::channel::<()>();
        let row = json!(["x".repeat(SQL_PIECE_BYTES_MAX)]).to_string();
        let permit = std::sync::Arc::new(tokio::sync::Semaphore::new(1)).try_acquire_owned().expect("free");
        let answer = Outlet::stream(Framing::Array, permit, memory::Budget::new(1 << 30).room(true), move |outlet| {
            outlet.stall_max = Duration::from_millis(10);
            (0..10 * SQL_PIECES_MAX).for_each(|_| outlet.send([&row]));
            drop(done);
            Ok(())
        });
        let body = answer.await.expect("it has begun").into_body();
        ended.await.expect_err("the thread only drops the sender");
        let items: Vec<Value> = serde_json::from_slice(&body.collect().await.expect("infallible").to_bytes()).expect("JSON");
        assert_eq!((items.len(), &items[SQL_PIECES_MAX / 2]["error_code"]), (SQL_PIECES_MAX / 2 + 1, &json!(40800)));
    }

    #[tokio::test]
    async fn a_query_that_lacks_memory_ends_with_the_refusal() {
        let permit = std::sync::Arc::new(tokio::sync::Semaphore::new(1)).try_acquire_owned().expect("free");
        let answer = Outlet::stream(Framing::Array, permit, memory::Budget::new(1 << 20).room(true), |outlet| {
            outlet.send(["1"]);
            memory::allocating(1 << 20);
            outlet.send(["2"]);
            memory::freed(1 << 20);
            outlet.send(["3"]);
            Ok(())
        });
        let body = answer.await.expect("it has begun").into_body();
        let items: Vec<Value> = serde_json::from_slice(&body.collect().await.expect("infallible").to_bytes()).expect("JSON");
        assert_eq!((items.len(), &items[0], &items[1]["error_code"]), (2, &json!(1), &json!(41300)));
    }
}
