//! From records to keys and commands.

use super::connection::Commands;
use super::options::{Kind, Options};
use crate::document::{Cell, Content, Document, Edit, Encoding, row_after};
use crate::key;
use ottla_connect_data::DataError;
use ottla_connect_runtime::SinkRecord;

/// The start of the keys of all checkpoints.
pub(super) const RESERVED: &str = "_ottla-connect:";

pub(super) type Key = Vec<u8>;

impl Options {
    /// The key in Redis of a record with this topic and this text of its own key.
    pub fn key(&self, topic: &str, own: &[u8]) -> Result<Key, DataError> {
        let keyspace = self.keyspace.replace("${topic}", topic);
        let key = match self.kind {
            Kind::Stream => keyspace.into(),
            Kind::Hash | Kind::String if keyspace.is_empty() => own.to_vec(),
            Kind::Hash | Kind::String => [keyspace.as_bytes(), self.separator.as_bytes(), own].concat(),
        };
        if key.starts_with(RESERVED.as_bytes()) {
            return Err(DataError(format!(
                "keys that begin with {RESERVED} hold the offsets of sinks. Choose another redis.key"
            )));
        }
        Ok(key)
    }

    pub fn edit(&self, index: usize, read @ SinkRecord { record, .. }: &SinkRecord) -> Result<Option<Edit<Key>>, DataError> {
        if self.kind == Kind::Stream {
            let key = self.key(&record.topic, b"")?;
            return Ok(self.entry(read)?.map(|entry| Edit { record: index, key, content: Content::Fields(entry) }));
        }
        let Some(row) = row_after(&record.value)? else { return Ok(None) };
        let content = if row.value.is_null() {
            Content::Deleted
        } else if self.kind == Kind::Hash {
            Content::Fields(Document::of(&row, Encoding::Raw, &self.unchanged.of(read))?)
        } else if row.members().is_some() {
            Content::Fields(Document::of(&row, Encoding::Json, &self.unchanged.of(read))?)
        } else {
            self.unchanged.of(read).check_whole(&row.value)?;
            Content::Plain(Encoding::Raw.encode(row.schema.as_ref(), &row.value)?)
        };
        Ok(Some(Edit { record: index, key: self.key(&record.topic, &key::text(&record.key, Encoding::Raw)?)?, content }))
    }

    /// A stream is a log, so it gets whole change events, and no tombstones.
    fn entry(&self, read @ SinkRecord { record, .. }: &SinkRecord) -> Result<Option<Document>, DataError> {
        if record.value.value.is_null() {
            return Ok(None);
        }
        self.unchanged.of(read).check_whole(&record.value.value)?;
        let entry = Document::of(&record.value, Encoding::Raw, &self.unchanged.of(read))?;
        if pairs(&entry).is_empty() {
            return Err(DataError::new("an entry of a stream needs a field that is not null. Add one with InsertField"));
        }
        Ok(Some(entry))
    }

    pub fn add_commands(&self, key: &[u8], content: &Content, commands: &mut Commands) {
        match (content, self.kind) {
            (Content::Deleted, _) => return commands.add("DEL", &[key]),
            (Content::Plain(value), _) => commands.add("SET", &[key, value]),
            (Content::Fields(row), Kind::String) => commands.add("SET", &[key, &row.json()]),
            (Content::Fields(entry), Kind::Stream) => commands.add("XADD", &[vec![key, b"*"], pairs(entry)].concat()),
            (Content::Fields(row), Kind::Hash) => {
                let nulls = row.0.iter().filter(|(_, cell)| *cell == Cell::Null).map(|(name, _)| name.as_bytes());
                for (name, words) in [("HSET", pairs(row)), ("HDEL", nulls.collect())] {
                    if !words.is_empty() {
                        commands.add(name, &[vec![key], words].concat());
                    }
                }
            }
        }
        if let Some(seconds) = self.ttl_seconds {
            commands.add("EXPIRE", &[key, seconds.to_string().as_bytes()]);
        }
    }
}

/// Name and value of each field that is not null.
fn pairs(row: &Document) -> Vec<&[u8]> {
    let mut words = Vec::with_capacity(2 * row.0.len());
    for (name, cell) in &row.0 {
        if let Cell::Encoded(value) = cell {
            words.extend([name.as_bytes(), value]);
        }
    }
    words
}
