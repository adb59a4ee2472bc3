//! From records to the lines of a bulk request.

use super::index;
use super::options::{OnNull, Options};
use crate::document::{Content, Document, Edit, Encoding, row_after};
use crate::key;
use crate::limits::ID_BYTES_MAX;
use ottla_connect_data::{Data, DataError, json};
use ottla_connect_runtime::{Result, SinkRecord};

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    pub index: String,
    pub id: String,
}

/// One item of a bulk request.
pub(super) struct Action {
    /// The record's index in its batch.
    pub record: usize,
    pub key: Key,
    pub version: Option<u64>,
    pub lines: Vec<u8>,
}

pub(super) fn partition_name(record: &SinkRecord) -> String {
    format!("{}+{}", record.unique_topic(), record.at.partition)
}

impl Options {
    /// What a record stores, which is null for a delete. Without keys, the index is a log, and gets whole change events.
    pub fn row(&self, read @ SinkRecord { record, .. }: &SinkRecord) -> Result<Option<Data>, DataError> {
        let is_log = self.ignores_key.is_on(&record.topic);
        if record.value.value.is_null() {
            return match self.on_null {
                OnNull::Fail => Err(DataError::new("the record has no value. Set behavior.on.null.values to delete or ignore")),
                OnNull::Delete if !is_log && !record.key.value.is_null() => Ok(Some(Data::default())),
                OnNull::Delete | OnNull::Ignore => Ok(None),
            };
        }
        // StringConverter hands JSON over as text.
        let text = record.value.value.as_str().filter(|text| text.trim_start().starts_with('{'));
        let value = text.map_or_else(|| Ok(record.value.clone()), |text| json::parse(text.as_bytes()).map(Data::schemaless))?;
        if is_log { self.unchanged.of(read).check_whole(&value.value).map(|()| Some(value)) } else { row_after(&value) }
    }

    pub fn edit(&self, index: usize, record: &SinkRecord, row: &Data) -> Result<Edit<Key>, DataError> {
        let key = Key { index: index::name(&record.record.topic)?, id: self.id(record)? };
        let content = if row.value.is_null() {
            Content::Deleted
        } else {
            Content::Fields(Document::of(row, Encoding::Json, &self.unchanged.of(record))?)
        };
        Ok(Edit { record: index, key, content })
    }

    fn id(&self, record: &SinkRecord) -> Result<String, DataError> {
        if self.ignores_key.is_on(&record.record.topic) {
            return Ok(format!("{}+{}", partition_name(record), record.offset));
        }
        let id =
            key::text(&record.record.key, Encoding::Text).map_err(|error| DataError(error.0 + ", or set key.ignore=true"))?;
        if id.is_empty() || id.len() > ID_BYTES_MAX {
            let remedy = "Choose another key with the transform ValueToKey";
            return Err(DataError(format!("the key has {} bytes, but an id has 1 to {ID_BYTES_MAX}. {remedy}", id.len())));
        }
        Ok(String::from_utf8_lossy(&id).into_owned())
    }

    pub fn action(&self, Edit { record, key, content }: Edit<Key>, version: Option<u64>) -> Action {
        let document = match content {
            Content::Deleted => None,
            Content::Fields(document) => Some(document.json()),
            Content::Plain(text) => Some(text),
        };
        let (verb, body) = match document {
            None => ("delete", Vec::new()),
            Some(text) if self.is_upsert => ("update", [br#"{"doc_as_upsert":true,"doc":"#, &text[..], b"}\n"].concat()),
            Some(text) => ("index", [&text[..], b"\n"].concat()),
        };
        let mut lines = format!(r#"{{"{verb}":{{"_index":"#).into_bytes();
        json::write_string(&mut lines, &key.index);
        lines.extend_from_slice(br#","_id":"#);
        json::write_string(&mut lines, &key.id);
        if let Some(version) = version {
            lines.extend_from_slice(format!(r#","version_type":"external","version":{version}"#).as_bytes());
        }
        lines.extend_from_slice(b"}}\n");
        lines.extend_from_slice(&body);
        Action { record, key, version, lines }
    }
}
