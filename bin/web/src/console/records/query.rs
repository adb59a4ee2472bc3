//! [`Query`]: the validated parameters of a record search in the console. The validation does not ask the cluster.

use super::sieve::Sieve;
use crate::console::input::parameter as given;
use crate::datetime::{datetime, now_ms, span_ms};
use crate::decode::{Decoder, Format, Layout};
use crate::http::{Call, Refusal};
use ottla_core::protocol::Text;
use std::collections::{BTreeMap, BTreeSet};

/// A place in each partition. The record at it belongs to the search.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Place {
    Offset(i64),
    /// Milliseconds since 1970, at least 0.
    Time(i64),
}

/// The direction of a search.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Order {
    OldestFirst,
    NewestFirst,
}

/// A search as the user asks for it.
#[derive(Debug)]
pub struct Query {
    pub topic: Text,
    pub order: Order,
    /// The oldest place to read; `None` is the start of the log.
    pub oldest: Option<Place>,
    /// The newest place to read; `None` is the end of the log.
    pub newest: Option<Place>,
    /// Whether it follows new records after the end of the log.
    pub is_live: bool,
    /// The number of matches at which it stops reading the log.
    pub limit: u64,
    /// `None`: all.
    pub partitions: Option<BTreeSet<i32>>,
    /// The `next` of an earlier search: the partitions that it has not finished, and where it stood.
    pub resume: Option<BTreeMap<i32, i64>>,
    /// Whether it hides the records of open and aborted transactions, and markers.
    pub is_committed: bool,
    pub sieve: Sieve,
    pub decoder: Decoder,
}

impl Query {
    /// The query of a search. `limit` is the default.
    pub fn of_search(call: &Call, limit: u64) -> Result<Query, Refusal> {
        let (order, from) = match given(call, "from") {
            None | Some("newest") => (Order::NewestFirst, None),
            Some("oldest") => (Order::OldestFirst, None),
            Some(_) => (Order::OldestFirst, parameter(call, "from", &format!("newest, oldest, {PLACE}"), place)?),
        };
        let is_live = given(call, "to") == Some("live");
        let to = if is_live { None } else { parameter(call, "to", &format!("live, {PLACE}"), place)? };
        let (oldest, newest) = if order == Order::NewestFirst { (to, None) } else { (from, to) };
        let limit = if is_live && order == Order::OldestFirst { u64::MAX } else { limit };
        let numbers = |text: &str| text.split(',').map(|number| number.trim().parse().ok()).collect();
        let positions = |text: &str| text.split(',').map(position).collect();
        Ok(Query {
            order,
            oldest,
            newest,
            is_live,
            limit: parameter(call, "limit", "a number of records", |text| text.parse().ok())?.unwrap_or(limit),
            partitions: parameter(call, "partitions", "numbers such as 0,2", numbers)?,
            resume: parameter(call, "resume", "the next of an earlier search", positions)?,
            sieve: Sieve::new(given(call, "q"), given(call, "key"), given(call, "filter")).map_err(Refusal::invalid)?,
            ..Query::whole(call)?
        })
    }

    /// The query for the record that the path names.
    pub fn of_record(call: &Call) -> Result<Query, Refusal> {
        let (Ok(partition), Ok(offset @ 0..)) = (call.part("partition").parse(), call.part("offset").parse::<i64>()) else {
            return Err(Refusal::invalid("The partition and the offset must be numbers from 0."));
        };
        let place = Some(Place::Offset(offset));
        Ok(Query { oldest: place, newest: place, partitions: Some([partition].into()), ..Query::whole(call)? })
    }

    fn whole(call: &Call) -> Result<Query, Refusal> {
        let format =
            |name| parameter(call, name, "auto, json, text or hex", |text| Format::chosen(text).ok()).map(Option::flatten);
        let isolation = |text: &str| ["read_committed", "read_uncommitted"].contains(&text).then(|| text == "read_committed");
        let topic = call.part("topic");
        Ok(Query {
            topic: topic.into(),
            order: Order::OldestFirst,
            oldest: None,
            newest: None,
            is_live: false,
            limit: u64::MAX,
            partitions: None,
            resume: None,
            is_committed: parameter(call, "isolation", "read_committed or read_uncommitted", isolation)?.unwrap_or(true),
            sieve: Sieve::default(),
            decoder: Decoder { layout: Layout::of(topic), key: format("key_format")?, value: format("value_format")? },
        })
    }
}

const PLACE: &str = "an offset, a time such as 2026-01-31T18:30:00Z, or an age such as -5m";

fn parameter<T>(call: &Call, name: &str, expected: &str, read: impl Fn(&str) -> Option<T>) -> Result<Option<T>, Refusal> {
    let wrong = |text| Refusal::invalid(format!("The parameter {name} is \"{text}\". It must be {expected}."));
    given(call, name).map(|text| read(text).ok_or_else(|| wrong(text))).transpose()
}

fn place(text: &str) -> Option<Place> {
    let time = match (text.strip_prefix('-'), text.parse()) {
        (Some(age), _) => now_ms().saturating_sub(span_ms(age)?),
        (None, Ok(offset)) => return Some(Place::Offset(offset)),
        (None, Err(_)) => datetime(text).ok()?,
    };
    // Negative times have other meanings in ListOffsets.
    Some(Place::Time(time.max(0)))
}

fn position(text: &str) -> Option<(i32, i64)> {
    let (partition, offset) = text.split_once(':')?;
    partition.parse().ok().zip(offset.parse().ok())
}
