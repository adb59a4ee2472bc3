//! [`Session`]: one connection to PostgreSQL. All values travel as text.
//!
//! After a [`ServerError`] in the inner result, the session can go on. After any other error, drop it.

#![expect(clippy::wildcard_enum_match_arm, reason = "each step of the protocol takes a few of the library's messages")]

mod answer;
mod login;

pub use answer::{Answer, Row, ServerError};
pub(crate) use answer::{columns, malformed};
pub use login::{Login, SslMode};
pub use postgres_protocol::escape::{escape_identifier as quote_identifier, escape_literal as quote_literal};

use crate::limits::{ANSWER_BYTES_MAX, MESSAGE_BYTES_MAX};
use bytes::{Buf, Bytes, BytesMut};
use ottla_connect_runtime::{Error, Io, Link, Result};
use postgres_protocol::IsNull;
use postgres_protocol::message::backend::{DataRowBody, Header, Message};
use postgres_protocol::message::frontend;
use std::time::Duration;

/// Between two writes of this size, the session reads. So both sides never wait for each other to read.
const WRITE_BYTES: usize = 32 << 10;
/// The tag of `CopyBothResponse`, which the library does not know.
const COPY_BOTH: u8 = b'W';

/// A statement of a pipeline.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Statement {
    /// With `$1`, `$2` and so on.
    pub sql: String,
    /// At most 32,767. The server infers their types.
    pub parameters: Vec<Option<String>>,
}

impl Statement {
    /// A statement.
    pub fn new(sql: impl Into<String>, parameters: Vec<Option<String>>) -> Statement {
        Statement { sql: sql.into(), parameters }
    }
}

/// A part of a long answer.
pub(crate) enum Part {
    Row(DataRowBody),
    /// A message of the replication protocol.
    Data(Bytes),
    /// A statement has ended, with this tag.
    Complete(String),
    Notice(ServerError),
    Refusal(ServerError),
    /// The answer has ended.
    Ready,
}

/// A connection after its login.
pub struct Session {
    io: Io,
    link: Box<dyn Link>,
    peer: String,
    input: BytesMut,
    output: BytesMut,
    message_bytes_max: usize,
    /// The time of the last statement or of the server's last byte.
    heard: Duration,
    patience: Duration,
    process: i32,
    is_streaming: bool,
}

impl Session {
    /// Sets the wait for the next byte of an answer.
    pub fn set_patience(&mut self, patience: Duration) {
        self.patience = patience;
    }

    /// The id of the server's process.
    pub fn process(&self) -> i32 {
        self.process
    }

    /// Runs statements without parameters, and gives all their rows.
    pub async fn query(&mut self, sql: &str) -> Result<Vec<Row>> {
        Ok(self.try_query(sql).await??.into_iter().flat_map(|answer| answer.rows).collect())
    }

    /// The first row of a query that always has one.
    pub async fn row(&mut self, sql: &str) -> Result<Row> {
        self.query(sql).await?.into_iter().next().ok_or_else(|| malformed("no row"))
    }

    /// Runs statements without parameters, and gives an answer for each.
    pub async fn try_query(&mut self, sql: &str) -> Result<Result<Vec<Answer>, ServerError>> {
        self.send(sql).await?;
        self.answers().await
    }

    /// Sends all statements at once, with one `Sync`. The server skips those after an error. Equal neighbours are parsed once.
    pub async fn pipeline(&mut self, statements: &[Statement]) -> Result<Result<Vec<Answer>, ServerError>> {
        let mut parsed = None;
        for Statement { sql, parameters } in statements {
            if parsed.replace(sql) != Some(sql) {
                frontend::parse("", sql, [], &mut self.output).map_err(unsendable)?;
            }
            let write = |parameter: &Option<String>, out: &mut BytesMut| {
                out.extend_from_slice(parameter.as_deref().unwrap_or_default().as_bytes());
                Ok(if parameter.is_some() { IsNull::No } else { IsNull::Yes })
            };
            let bound = frontend::bind("", "", [], parameters, write, [], &mut self.output);
            bound.map_err(|_| unsendable("too many parameters"))?;
            frontend::execute("", 0, &mut self.output).map_err(unsendable)?;
            if self.output.len() >= WRITE_BYTES {
                self.flush().await?;
                while self.input.len() < ANSWER_BYTES_MAX && self.fill(Duration::ZERO).await? {}
            }
        }
        frontend::sync(&mut self.output);
        self.flush().await?;
        self.answers().await
    }

    /// Says goodbye, so that the server logs no broken connection.
    pub async fn close(mut self) {
        frontend::terminate(&mut self.output);
        let _closed_anyway = self.flush().await;
    }

    /// Sends statements, and leaves their answers to [`Session::answers`] or [`Session::part`].
    pub(crate) async fn send(&mut self, sql: &str) -> Result<()> {
        frontend::query(sql, &mut self.output).map_err(unsendable)?;
        self.flush().await
    }

    /// Sends a command that starts a stream, and waits until the server has accepted it.
    pub(crate) async fn start_stream(&mut self, command: &str) -> Result<Result<(), ServerError>> {
        self.send(command).await?;
        loop {
            match self.part()? {
                None if self.is_streaming => return Ok(Ok(())),
                None => _ = self.fill(self.patience).await?,
                Some(Part::Refusal(error)) => return Ok(Err(error)),
                Some(Part::Notice(_)) => {}
                Some(_) => return Err(malformed("no stream")),
            }
        }
    }

    /// The server has a known reason for its silence so far.
    pub(crate) fn excuse_silence(&mut self) {
        self.heard = self.io.now();
    }

    /// Sends a message of the replication protocol. The server's silence goes on counting.
    pub(crate) async fn send_data(&mut self, data: &[u8]) -> Result<()> {
        frontend::CopyData::new(data).map_err(unsendable)?.write(&mut self.output);
        self.link.write(&self.output.split(), self.patience).await
    }

    pub(crate) async fn answers(&mut self) -> Result<Result<Vec<Answer>, ServerError>> {
        let (mut answers, mut rows, mut bytes, mut refusal) = (Vec::new(), Vec::new(), 0, None);
        while bytes <= ANSWER_BYTES_MAX {
            match self.part()? {
                None => _ = self.fill(self.patience).await?,
                Some(Part::Row(body)) => {
                    bytes += size_of::<Row>() + body.buffer().len();
                    rows.push(Row::of(&body)?);
                }
                Some(Part::Complete(tag)) => {
                    bytes += size_of::<Answer>() + tag.len();
                    answers.push(Answer { rows: std::mem::take(&mut rows), tag });
                }
                Some(Part::Refusal(error)) => refusal = Some(ServerError { statement: answers.len(), ..error }),
                Some(Part::Ready) => return Ok(refusal.map_or(Ok(answers), Err)),
                Some(Part::Notice(_)) => {}
                Some(Part::Data(_)) => return Err(malformed("data instead of rows")),
            }
        }
        Err(Error::Fatal(format!("an answer of PostgreSQL has more than {ANSWER_BYTES_MAX} bytes")))
    }

    /// The next part that has arrived whole.
    pub(crate) fn part(&mut self) -> Result<Option<Part>> {
        while let Some(message) = self.buffered()? {
            return Ok(Some(match message {
                Message::DataRow(body) => Part::Row(body),
                Message::CopyData(body) => Part::Data(body.into_bytes()),
                Message::CommandComplete(body) => Part::Complete(body.tag().map_err(malformed)?.to_owned()),
                Message::EmptyQueryResponse | Message::CopyDone => Part::Complete(String::new()),
                Message::NoticeResponse(body) => Part::Notice(ServerError::of(body.fields())),
                Message::ErrorResponse(body) => match ServerError::of(body.fields()) {
                    error if error.ends_session => return Err(error.into()),
                    error => Part::Refusal(error),
                },
                Message::ReadyForQuery(_) => Part::Ready,
                _ => continue,
            }));
        }
        Ok(None)
    }

    /// Waits up to `wait` for more bytes, and says whether any came. A silence beyond the patience is an outage.
    pub(crate) async fn fill(&mut self, wait: Duration) -> Result<bool> {
        let has_more = self.link.read(&mut self.input, wait).await? > 0;
        if has_more {
            self.heard = self.io.now();
        } else if self.io.now().saturating_sub(self.heard) >= self.patience {
            return Err(self.silence());
        }
        Ok(has_more)
    }

    fn silence(&self) -> Error {
        Error::Outage(format!("PostgreSQL at {} has not answered for {} seconds", self.peer, self.patience.as_secs()))
    }

    async fn flush(&mut self) -> Result<()> {
        if !self.output.is_empty() {
            self.link.write(&self.output.split(), self.patience).await?;
            self.heard = self.io.now();
        }
        Ok(())
    }

    async fn message(&mut self) -> Result<Message> {
        loop {
            if let Some(message) = self.buffered()? {
                return Ok(message);
            }
            self.fill(self.patience).await?;
        }
    }

    fn buffered(&mut self) -> Result<Option<Message>> {
        if let Some(header) = Header::parse(&self.input).map_err(malformed)? {
            let bytes = header.len().unsigned_abs() as usize + 1;
            if bytes > self.message_bytes_max {
                return Err(if self.message_bytes_max == MESSAGE_BYTES_MAX {
                    let remedy = "Leave its table out, or publish it without its large columns";
                    Error::Fatal(format!("a row has {bytes} bytes, and the limit is {MESSAGE_BYTES_MAX}. {remedy}"))
                } else {
                    malformed("a message that is too long")
                });
            }
            if self.input.len() < bytes {
                return Ok(None);
            }
            if header.tag() != COPY_BOTH {
                return Message::parse(&mut self.input).map_err(malformed);
            }
            self.input.advance(bytes);
            self.is_streaming = true;
        }
        Ok(None)
    }
}

fn unsendable(why: impl std::fmt::Display) -> Error {
    Error::Fatal(format!("a setting or statement can't be sent to PostgreSQL: {why}"))
}
