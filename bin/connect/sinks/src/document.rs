//! [`Document`]: a record as a search engine or Redis stores it, and [`Edit`]: what a batch does with one key.

use crate::BadRecords;
use crate::unchanged::{Unchanged, nothing_to_keep};
use ottla_connect_data::envelope::Change;
use ottla_connect_data::{Data, DataError, Schema, Value, json, logical};
use std::collections::{BTreeMap, BTreeSet};

const STYLE: json::Style = json::Style { numeric_decimals: true, numeric_variable_decimals: true, replaces_null: false };

/// How a value becomes bytes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Encoding {
    /// Decimals are numbers.
    Json,
    /// As JSON, but a string has no quotes.
    Text,
    /// As text, but bytes stay as they are.
    Raw,
}

impl Encoding {
    pub fn encode(self, schema: Option<&Schema>, value: &Value) -> Result<Vec<u8>, DataError> {
        if let Some(schema) = schema
            && let Some(digits) = logical::decimal_text(schema, value)?
        {
            return Ok(digits.into());
        }
        let mut out = Vec::new();
        match (self, value) {
            (Encoding::Text | Encoding::Raw, Value::String(text)) => return Ok(text.as_bytes().into()),
            (Encoding::Raw, Value::Bytes(bytes)) => return Ok(bytes.to_vec()),
            _ => json::write(&mut out, schema, value, STYLE)?,
        }
        // JSON has bytes and NaN as strings, which need no escapes.
        if self != Encoding::Json && out.starts_with(b"\"") {
            out.retain(|&byte| byte != b'"');
        }
        Ok(out)
    }
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Cell {
    Null,
    Encoded(Vec<u8>),
    /// The record lacks this value. [`complete`] replaces it.
    Unchanged,
}

/// Fields in order.
#[derive(Clone, Default)]
pub(crate) struct Document(pub Vec<(String, Cell)>);

impl Document {
    pub fn of(row: &Data, encoding: Encoding, unchanged: &Unchanged) -> Result<Document, DataError> {
        let Some(members) = row.members() else {
            let remedy = "Send objects, and set value.converter to JsonConverter or AvroConverter";
            return Err(DataError(format!("the value is {}, which has no fields. {remedy}", row.value.kind())));
        };
        let cell = |schema, value: &Value| match (value.is_null(), unchanged.is_field(value)?) {
            (true, _) => Ok(Cell::Null),
            (false, true) => Ok(Cell::Unchanged),
            (false, false) => encoding.encode(schema, value).map(Cell::Encoded),
        };
        let mut fields = Vec::with_capacity(members.len());
        for (name, schema, value) in members {
            fields.push((name.to_owned(), cell(schema, value).map_err(|error| error.in_field(name))?));
        }
        Ok(Document(fields))
    }

    /// The object, if the cells are JSON.
    pub fn json(&self) -> Vec<u8> {
        let mut out = vec![b'{'];
        for (name, cell) in &self.0 {
            let value: &[u8] = match cell {
                Cell::Null => b"null",
                Cell::Encoded(value) => value,
                Cell::Unchanged => continue,
            };
            if out.len() > 1 {
                out.push(b',');
            }
            json::write_string(&mut out, name);
            out.push(b':');
            out.extend_from_slice(value);
        }
        out.push(b'}');
        out
    }

    fn lacks_values(&self) -> bool {
        self.0.iter().any(|(_, cell)| *cell == Cell::Unchanged)
    }

    /// Takes the values that it lacks from its predecessor. Returns the name of a field that both lack.
    fn take_from(&mut self, old: Option<&Document>) -> Option<&str> {
        for (name, cell) in self.0.iter_mut().filter(|(_, cell)| *cell == Cell::Unchanged) {
            match old.and_then(|old| old.0.iter().find(|(known, _)| known == name)) {
                Some((_, value @ Cell::Encoded(_))) => *cell = value.clone(),
                Some((_, Cell::Null | Cell::Unchanged)) | None => return Some(name),
            }
        }
        None
    }
}

/// The row that a record leaves under its key, which is null after a delete. `None` if the record is not about a row.
pub(crate) fn row_after(value: &Data) -> Result<Option<Data>, DataError> {
    match Change::of(value)? {
        Change::Row(row) | Change::Upsert(row) => Ok(Some(row)),
        Change::Delete(_) | Change::Tombstone => Ok(Some(Data::default())),
        Change::Message => Ok(None),
        Change::Truncate => Err(DataError::new(
            "the source table was truncated, which this sink can't follow. Empty the target, and move the offset past this record",
        )),
    }
}

pub(crate) enum Content {
    Deleted,
    Fields(Document),
    /// A value without fields.
    Plain(Vec<u8>),
}

/// The effect of one record.
pub(crate) struct Edit<Key> {
    /// The record's index in its batch.
    pub record: usize,
    pub key: Key,
    pub content: Content,
}

impl<Key> Edit<Key> {
    fn lacks_values(&self) -> bool {
        matches!(&self.content, Content::Fields(document) if document.lacks_values())
    }
}

/// The keys whose stored documents [`complete`] needs.
pub(crate) fn incomplete_keys<Key: Ord + Clone>(edits: &[Edit<Key>]) -> BTreeSet<Key> {
    edits.iter().filter(|edit| edit.lacks_values()).map(|edit| edit.key.clone()).collect()
}

/// Gives each edit the values that it lacks, from the stored document or an earlier edit. Removes the edits for which that fails.
///
/// Their records are bad, unless a later edit makes the values needless. That happens when a batch with a delete comes again.
pub(crate) fn complete<Key: Ord + Clone>(edits: &mut Vec<Edit<Key>>, mut stored: BTreeMap<Key, Document>) -> BadRecords {
    let keys = incomplete_keys(edits);
    let mut bad: BTreeMap<Key, BadRecords> = BTreeMap::new();
    for edit in edits.iter_mut().filter(|edit| keys.contains(&edit.key)) {
        let old = stored.remove(&edit.key);
        if let Content::Fields(document) = &mut edit.content {
            let reason = document.take_from(old.as_ref()).map(nothing_to_keep);
            stored.insert(edit.key.clone(), document.clone());
            if let Some(reason) = reason {
                bad.entry(edit.key.clone()).or_default().push((edit.record, reason));
                continue;
            }
        }
        bad.remove(&edit.key);
    }
    edits.retain(|edit| !edit.lacks_values());
    let mut bad: BadRecords = bad.into_values().flatten().collect();
    bad.sort();
    bad
}
