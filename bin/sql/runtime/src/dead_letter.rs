//! The headers of a dead letter. It has the key, value and headers of the bad record, and then these, with text as values.

use crate::status::truncated;
use ottla_client_core::TopicPartition;
use ottla_sql_engine::{Context, Failure, Header, InputRecord, Query};

/// All of these headers begin so.
pub const PREFIX: &str = "ottla.dead.letter.";
/// The topic of the bad record.
pub const TOPIC: &str = "ottla.dead.letter.topic";
/// Its partition.
pub const PARTITION: &str = "ottla.dead.letter.partition";
/// Its offset.
pub const OFFSET: &str = "ottla.dead.letter.offset";
/// Its timestamp. The dead letter has the present time, so that it does not expire at once.
pub const TIMESTAMP: &str = "ottla.dead.letter.timestamp";
/// The transactional id of the query.
pub const QUERY: &str = "ottla.dead.letter.query";
/// The reason why the query could not read the record.
pub const ERROR: &str = "ottla.dead.letter.error";

/// Marks a dead letter that was sent to its topic again, with the value of [`QUERY`]. All other queries pass over it, because they
/// have had the original.
pub const REPLAY_FOR: &str = "ottla.dead.letter.replay.for";

/// Gives a record to the engine, unless it is replayed for another query than `name`. Returns whether it did.
pub(crate) fn process_own(
    query: &mut Query,
    name: &str,
    record: &InputRecord<'_>,
    context: &mut Context<'_>,
) -> Result<bool, Failure> {
    let is_mark = |(header, _): &Header<'_>| *header == REPLAY_FOR.as_bytes();
    match record.headers.iter().copied().rfind(is_mark) {
        None => query.process(record, context)?,
        Some((_, addressee)) if addressee == Some(name.as_bytes()) => {
            // Results inherit headers. With the mark, the queries that read the sink would pass over them.
            let headers = &Vec::from_iter(record.headers.iter().copied().filter(|header| !is_mark(header)));
            query.process(&InputRecord { headers, ..*record }, context)?;
        }
        Some(_) => return Ok(false),
    }
    Ok(true)
}

/// A record that a query can't decode.
pub(crate) struct BadRecord<'a> {
    pub(crate) at: &'a TopicPartition,
    pub(crate) record: &'a InputRecord<'a>,
    pub(crate) error: &'a str,
}

impl BadRecord<'_> {
    pub(crate) fn message(&self) -> String {
        format!("{}: the record at offset {} can't be read: {}", self.at, self.record.offset, truncated(self.error))
    }

    pub(crate) fn headers(&self, query: &str) -> [(&'static str, String); 6] {
        [
            (TOPIC, self.at.topic.to_string()),
            (PARTITION, self.at.partition.to_string()),
            (OFFSET, self.record.offset.to_string()),
            (TIMESTAMP, self.record.timestamp.to_string()),
            (QUERY, query.to_owned()),
            (ERROR, truncated(self.error).to_owned()),
        ]
    }
}
