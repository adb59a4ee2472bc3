//! `PRINT`: shows the committed records of a topic as text, in formats that it guesses.

use super::rows::Rows;
use super::{Framing, Outlet};
use crate::error::ApiError;
use crate::processing_log::{self, Gated};
use crate::statements::Session;
use crate::topics;
use ottla_client::{Committed, EARLIEST, Flow, Found, LATEST, OutOfRange, Reader, printable};
use ottla_core::security::Operation;
use ottla_sql_engine::{Output, ResultRow};
use ottla_sql_formats::{Registry, describe, describe_key};
use ottla_sql_language::ast::{Name, Print};
use ottla_sql_language::{Column, SqlType};
use ottla_system::datetime;
use std::time::{Duration, UNIX_EPOCH};

/// Bytes of one response of a broker. A stalled reader keeps them in memory.
const FETCH_BYTES: i32 = 1024 * 1024;

pub fn print(session: &Session, text: &str, print: &Print, outlet: &mut Outlet) -> Result<(), ApiError> {
    let gate = Gated::for_user(session).gate(&print.topic);
    if gate.is_some() { processing_log::prepare(&session.service) } else { check_topic(session, &print.topic) }?;
    let user = if gate.is_some() { &session.service.own } else { &session.user };
    let open = session.service.transients.open(session, text, None, outlet)?;
    let starts = topics::offsets(user, &print.topic, if print.from_beginning { EARLIEST } else { LATEST })?;
    let mut reader = Reader::new(OutOfRange::ContinueAt(EARLIEST)).committed_only().response_bytes(FETCH_BYTES);
    reader.assign(starts.into_iter().map(|(at, offset)| (at, Committed::at(offset))).collect());
    if outlet.framing == Framing::Wrapped {
        outlet.framing = Framing::Text;
        outlet.begin();
    }
    let columns = [Column::new("RECORD", SqlType::String)];
    let rows = Rows { outlet, query_id: Some(&open.id), columns: &columns, key_columns: &[], warning: None };
    let registry = session.registry.for_user(&session.user);
    let mut printer = Printer { rows, registry: &*registry, formats: [""; 2] };
    printer.rows.begin();
    let (mut client, mut seen, mut left) = (user.client(), 0_u64, print.limit.unwrap_or(u64::MAX));
    while left > 0 && !printer.rows.outlet.is_over() {
        session.user.confirm()?;
        let mut outcome = Ok(());
        reader.poll(&mut client, &mut |found| {
            let opened = match gate.as_ref().map(|gate| gate.open(found.record.value.unwrap_or_default())).transpose() {
                Ok(Some(None)) => return Flow::More,
                Ok(opened) => opened.flatten(),
                Err(error) => {
                    outcome = Err(error);
                    return Flow::Enough;
                }
            };
            if seen.is_multiple_of(print.interval.unwrap_or(1)) {
                printer.print(found, opened.as_deref().or(found.record.value));
                left -= 1;
            }
            seen += 1;
            if left > 0 && !printer.rows.outlet.is_over() { Flow::More } else { Flow::Enough }
        })?;
        outcome?;
        printer.rows.outlet.keep_alive();
    }
    Ok(())
}

fn check_topic(session: &Session, topic: &Name) -> Result<(), ApiError> {
    session.user.require(Operation::Read, [&topic.node])?;
    if session.user.topic(topic)?.is_some() {
        return Ok(());
    }
    let known = session.user.topics(None)?.into_iter().map(|known| known.name.to_string());
    let error = topic.error(format!("There is no topic {topic}.")).suggest(topic, known);
    Err(error.or_hint("SHOW TOPICS lists them. Capital and small letters differ.").into())
}

struct Printer<'a> {
    rows: Rows<'a>,
    registry: &'a dyn Registry,
    /// The formats of the last key and the last value.
    formats: [&'static str; 2],
}

impl Printer<'_> {
    fn print(&mut self, found: &Found<'_>, value: Option<&[u8]>) {
        let (key, value) = (self.decode(0, found.record.key), self.decode(1, value));
        let time = u64::try_from(found.timestamp).ok().and_then(|ms| UNIX_EPOCH.checked_add(Duration::from_millis(ms)));
        let time = time.map_or_else(|| "N/A".to_owned(), |time| datetime::format(time, "yyyy/MM/dd HH:mm:ss.SSS Z"));
        let line = format!("rowtime: {time}, key: {key}, value: {value}, partition: {}", found.at.partition);
        if self.rows.outlet.framing == Framing::Text {
            self.rows.outlet.send([printable(&line).as_bytes()]);
        } else {
            self.rows.row(ResultRow { values: vec![line.into()], is_tombstone: false });
        }
    }

    /// As text, the answer also names each new format.
    fn decode(&mut self, part: usize, bytes: Option<&[u8]>) -> String {
        let describe = if part == 0 { describe_key } else { describe };
        let Some((format, text)) = bytes.map(|bytes| describe(bytes, self.registry)) else { return "<null>".to_owned() };
        if std::mem::replace(&mut self.formats[part], format) != format && self.rows.outlet.framing == Framing::Text {
            self.rows.outlet.send([format!("{} format: {format}", ["Key", "Value"][part])]);
        }
        text
    }
}
