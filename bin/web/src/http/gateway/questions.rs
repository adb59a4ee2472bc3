//! [`Questions`]: the connections over which the console asks other brokers for data, such as their events, on behalf of one
//! logged-in user ([`crate::http::Call::ask_brokers`]).
//!
//! The console queries another broker by sending it the path and the query string of an HTTP route. The answer is `+` followed by
//! JSON, or `-` followed by an error message. Query and answer are framed like other messages between brokers. The console sends
//! a query to all brokers before it reads the first answer, so that they work in parallel.

use super::dialler::{Dialler, Opening};
use crate::client::is_idle;
use crate::http::Caller;
use crate::http::limits::{ANSWER_BYTES_MAX, BROKER_MAX};
use bytes::{Bytes, BytesMut};
use ottla_net::limits::QUESTION_BYTES_MAX;
use ottla_net::{Errand, decode_frame, encode_frame};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read, Write};
use std::time::{Duration, Instant};

/// Bytes of a frame beside its payload and its size.
const CHECKSUM_BYTES: usize = 4;
/// Time for a broker after another one has used up [`BROKER_MAX`]. It has answered long ago, but a large answer must still flow.
const GRACE: Duration = Duration::from_millis(50);

/// The connections, by broker.
#[derive(Default)]
pub(super) struct Questions(BTreeMap<i32, Opening>);

impl Questions {
    /// Sends a question to another broker.
    pub(super) fn send(&mut self, dialler: &Dialler, caller: &Caller, broker: i32, question: &str) -> Result<Opening, String> {
        if question.len() + CHECKSUM_BYTES > QUESTION_BYTES_MAX {
            return Err("the question is too long".to_owned());
        }
        let known = self.0.remove(&broker).filter(|line| is_idle(&line.socket));
        let mut line =
            known.map_or_else(|| dialler.open(broker, caller, Errand::Questions), Ok).map_err(|why| why.to_string())?;
        let frame = encode_frame(vec![Bytes::copy_from_slice(question.as_bytes())]).concat();
        let sent = line.socket.set_write_timeout(Some(BROKER_MAX)).and_then(|()| line.socket.write_all(&frame));
        sent.map_err(|why| explain(&line, &why))?;
        Ok(line)
    }

    /// Waits for the answer until `end`. Keeps the connection if it is fit for another question.
    pub(super) fn receive(&mut self, broker: i32, mut line: Opening, end: Instant) -> Result<Value, String> {
        let frame = read(&mut line, end).map_err(|why| explain(&line, &why))?;
        let answer = decode_frame(frame)?;
        self.0.insert(broker, line);
        match &answer[..] {
            [b'+', json @ ..] => serde_json::from_slice(json).map_err(|error| format!("its answer is not JSON: {error}")),
            [_, sentence @ ..] => Err(String::from_utf8_lossy(sentence).into_owned()),
            [] => Err("its answer is empty".to_owned()),
        }
    }
}

/// The payload of the frame with this answer.
pub(super) fn encode(answer: Result<Value, String>) -> Bytes {
    let text = answer.map_or_else(|sentence| format!("-{sentence}"), |value| format!("+{value}"));
    if text.len() > ANSWER_BYTES_MAX { format!("-its answer has over {ANSWER_BYTES_MAX} bytes").into() } else { text.into() }
}

fn read(line: &mut Opening, end: Instant) -> io::Result<BytesMut> {
    line.socket.set_read_timeout(Some(end.saturating_duration_since(Instant::now()).max(GRACE)))?;
    let mut size = [0; 4];
    line.socket.read_exact(&mut size)?;
    let size = usize::try_from(u32::from_le_bytes(size)).ok().filter(|size| *size <= ANSWER_BYTES_MAX + CHECKSUM_BYTES);
    let mut frame = BytesMut::zeroed(size.ok_or(ErrorKind::InvalidData)?);
    line.socket.read_exact(&mut frame)?;
    Ok(frame)
}

fn explain(line: &Opening, why: &io::Error) -> String {
    let is_late = matches!(why.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut);
    line.refusal().unwrap_or_else(|| if is_late { "it took too long" } else { "it closed the connection" }.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_above_its_bound_becomes_an_error() {
        assert_eq!(encode(Ok(1.into())), "+1");
        assert!(encode(Ok("x".repeat(ANSWER_BYTES_MAX).into())).starts_with(b"-its answer has over"));
    }
}
