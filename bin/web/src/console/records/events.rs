//! [`Events`]: streams the results of a record search to the browser, as server-sent events of the types `record`, `progress` and
//! `end`.
//!
//! The stream carries keys and values as strings, even if they contain JSON. So the browser's JSON parser can't round their
//! numbers or fail on their nesting.

use super::decoding::Decoding;
use super::hit::Hit;
use super::limits::{SHOWN_BYTES_MAX, SHOWN_HEADERS_MAX};
use super::output::{End, Output, Progress, TOO_OLD};
use crate::decode::Decoded;
use crate::http::{Gone, Sink};
use serde_json::{Value, json};

/// The stream of one search.
pub struct Events<'a> {
    pub sink: &'a mut Sink,
}

impl Output for Events<'_> {
    fn hit(&mut self, hit: Hit, decoding: &mut Decoding) -> Result<(), Gone> {
        self.sink.event("record", &record(&hit, decoding))
    }

    fn progress(&mut self, progress: &Progress) -> Result<(), Gone> {
        self.sink.event("progress", &figures(progress))
    }

    fn end(&mut self, end: End, progress: &Progress, next: Option<String>) {
        let (reason, error, message) = match end.or_lost_login(self.sink) {
            End::Limit => ("limit", None, None),
            End::RangeRead => ("end_of_log", None, None),
            End::Budget(sentence) => ("budget", None, Some(sentence)),
            End::Cancelled => ("cancelled", None, Some(TOO_OLD.to_owned())),
            End::Failed(refusal) => ("error", Some(refusal.error), Some(refusal.message)),
        };
        let mut data = figures(progress);
        for (name, value) in [("reason", Some(reason.to_owned())), ("error", error), ("message", message), ("next", next)] {
            data[name] = value.into();
        }
        let _ = self.sink.event("end", &data);
    }

    fn is_gone(&self) -> bool {
        self.sink.is_gone()
    }
}

/// A record as the API shows it.
pub fn record(hit: &Hit, decoding: &mut Decoding) -> Value {
    let record = hit.record();
    let [key, value] = decoding.shown(record.key, record.value);
    let (header_count, mut room, mut headers) = (record.headers.left(), SHOWN_BYTES_MAX, Vec::new());
    for (name, bytes) in record.headers.take(SHOWN_HEADERS_MAX) {
        let Some(left) = room.checked_sub(name.len()) else { break };
        room = left.saturating_sub(bytes.map_or(0, <[u8]>::len));
        let value = part(bytes, bytes.map(|bytes| Decoded::of(bytes, None)), left);
        headers.push(json!({"key": String::from_utf8_lossy(name), "value": value}));
    }
    json!({
        "partition": hit.partition,
        "offset": hit.offset.to_string(),
        "timestamp": hit.timestamp,
        "key": part(record.key, key, SHOWN_BYTES_MAX),
        "value": part(record.value, value, SHOWN_BYTES_MAX),
        "headers": headers,
        "header_count": header_count,
        "marker": hit.marker,
        "is_live": hit.is_live,
    })
}

fn part(bytes: Option<&[u8]>, decoded: Option<Decoded<'_>>, bytes_max: usize) -> Value {
    bytes.zip(decoded).map_or(Value::Null, |(bytes, decoded)| {
        json!({"format": decoded.format.name(), "text": decoded.text(bytes_max), "bytes": bytes.len(),
            "is_cut": decoded.content().len() > bytes_max, "note": decoded.note})
    })
}

fn figures(progress: &Progress) -> Value {
    json!({
        "read": progress.tally.read,
        "matched": progress.matched,
        "failed": progress.tally.failed,
        "failure": progress.failure,
        "done": progress.done,
        "total": progress.total,
        "at": progress.at.map(|(partition, offset)| json!({"partition": partition, "offset": offset.to_string()})),
        "is_live": progress.is_live,
        "gaps": progress.gaps,
        "undecided": progress.undecided,
    })
}
