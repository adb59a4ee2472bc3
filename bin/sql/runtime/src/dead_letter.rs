//! Writes and reads dead letters. Each has the key, value and headers of the bad record, and then these headers, with text as values.

use crate::origin::Origin;
use crate::status::truncated;
use ottla_client_core::{Found, TopicPartition};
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
/// The id of the bad record's topic. Without it, the record is from the present topic of that name.
pub const TOPIC_ID: &str = "ottla.dead.letter.topic.id";
/// Earlier versions copied a replayed letter to its input topic, and gave it this header with the name of the query.
const COPY_FOR: &[u8] = b"ottla.dead.letter.replay.for";

/// Gives a record to the engine, unless it is a copy for another query than `name`.
pub(crate) fn process_own(
    query: &mut Query,
    name: &str,
    record: &InputRecord<'_>,
    context: &mut Context<'_>,
) -> Result<(), Failure> {
    let is_mark = |(header, _): &Header<'_>| *header == COPY_FOR;
    match record.headers.iter().copied().rfind(is_mark) {
        None => query.process(record, context),
        Some((_, addressee)) if addressee == Some(name.as_bytes()) => {
            // Results inherit headers. With the mark, the queries that read the sink would pass over them.
            let headers = &Vec::from_iter(record.headers.iter().copied().filter(|header| !is_mark(header)));
            query.process(&InputRecord { headers, ..*record }, context)
        }
        Some(_) => Ok(()),
    }
}

/// A bad record, as it was in its own topic.
#[derive(Clone, Debug)]
pub struct Letter {
    /// The name of the query that could not read it.
    pub query: String,
    /// Its partition.
    pub at: TopicPartition,
    pub(crate) topic_id: Option<String>,
    pub(crate) offset: i64,
    /// The offset in the dead-letter topic.
    pub(crate) letter_offset: i64,
    timestamp: i64,
    pub(crate) key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl Letter {
    /// `None` if the record is no dead letter.
    pub fn read(found: &Found<'_>) -> Option<Letter> {
        let headers = || found.record.headers.clone();
        let header = |name: &str| str::from_utf8(headers().filter(|(key, _)| *key == name.as_bytes()).last()?.1?).ok();
        let own = headers().filter(|(key, _)| !key.starts_with(PREFIX.as_bytes()));
        Some(Letter {
            query: header(QUERY)?.to_owned(),
            at: TopicPartition { topic: header(TOPIC)?.into(), partition: header(PARTITION)?.parse().ok()? },
            topic_id: header(TOPIC_ID).map(|id| truncated(id).to_owned()),
            offset: header(OFFSET)?.parse().ok().filter(|offset| *offset >= 0)?,
            letter_offset: found.offset,
            timestamp: header(TIMESTAMP)?.parse().ok().filter(|time| *time >= 0).unwrap_or(found.timestamp),
            key: found.record.key.map(<[u8]>::to_vec),
            value: found.record.value.map(<[u8]>::to_vec),
            headers: own.map(|(key, value)| (key.to_vec(), value.map(<[u8]>::to_vec))).collect(),
        })
    }

    /// About its size in memory.
    pub fn bytes(&self) -> usize {
        let headers = self.headers.iter().flat_map(|(key, value)| [key].into_iter().chain(value));
        let parts = headers.chain(&self.key).chain(&self.value).map(|part| size_of_val(part) + part.len());
        size_of::<Letter>() + self.query.len() + parts.sum::<usize>()
    }

    pub(crate) fn with_record<T>(&self, input: usize, take: impl FnOnce(&InputRecord<'_>) -> T) -> T {
        let headers = &Vec::from_iter(self.headers.iter().map(|(key, value)| (&key[..], value.as_deref())));
        let (partition, key, value) = (self.at.partition.unsigned_abs(), self.key.as_deref(), self.value.as_deref());
        take(&InputRecord { input, partition, offset: self.offset, timestamp: self.timestamp, key, value, headers })
    }
}

/// A record that a query can't decode.
pub(crate) struct BadRecord<'a> {
    pub(crate) origin: Origin<'a>,
    pub(crate) record: &'a InputRecord<'a>,
    pub(crate) error: &'a str,
}

impl BadRecord<'_> {
    pub(crate) fn message(&self) -> String {
        format!("{}: the record at offset {} can't be read: {}", self.origin.at, self.record.offset, truncated(self.error))
    }

    pub(crate) fn headers(&self, query: &str) -> [(&'static str, String); 7] {
        [
            (TOPIC, self.origin.at.topic.to_string()),
            (PARTITION, self.origin.at.partition.to_string()),
            (OFFSET, self.record.offset.to_string()),
            (TIMESTAMP, self.record.timestamp.to_string()),
            (QUERY, query.to_owned()),
            (ERROR, truncated(self.error).to_owned()),
            (TOPIC_ID, self.origin.topic_id.clone()),
        ]
    }
}
