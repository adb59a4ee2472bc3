//! [`Entry`]: the meaning of one record in `_schemas`, and its bytes.
//!
//! | key | value; null deletes the key |
//! |---|---|
//! | `{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}` | subject, version, id, the fields of the schema, deleted |
//! | `{"keytype":"DELETE_SUBJECT","subject":"a","magic":0}` | subject, version: all versions up to it are soft-deleted |
//! | `{"keytype":"CLEAR_SUBJECT","subject":"a","magic":0}` | subject: its soft-deleted versions are gone. Ottla only reads it |
//! | `{"keytype":"CONFIG","subject":null,"magic":0}` | compatibilityLevel and other settings; null is the default context |
//! | `{"keytype":"MODE","subject":null,"magic":0}` | mode |
//! | `{"keytype":"CONTEXT","tenant":"default","context":".a","magic":0}` | tenant, context |
//! | `{"keytype":"NOOP","magic":0}` | highestIds: the highest id of each context |
//!
//! The keys equal those of Confluent's registry, byte for byte. Otherwise compaction would keep a key in both spellings. Other
//! registries skip NOOP records. Ottla writes one before it permanently deletes the highest id, so that compaction can't make it
//! forget that id. Karapace deletes a key with an empty value, so Ottla reads that like null.

use crate::config::{Config, Mode};
use crate::limits::RECORD_VALUES_MAX;
use crate::schema::int;
use crate::subject::DEFAULT_CONTEXT;
use crate::{Schema, Subject};
use ottla_formats::json::values_most;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// A record of `_schemas`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Record {
    /// The key.
    pub key: Vec<u8>,
    /// `None` is a tombstone.
    pub value: Option<Vec<u8>>,
}

/// One change of the registry. `None` deletes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Entry {
    Version(Subject, i32, Option<Box<Registered>>),
    DeleteSubject(Subject, Option<i32>),
    ClearSubject(Option<Subject>),
    Config(Subject, Option<Config>),
    Mode(Subject, Option<Mode>),
    Context { name: String, exists: bool },
    HighestIds(BTreeMap<String, i32>),
}

/// The value of a SCHEMA record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Registered {
    pub(crate) id: i32,
    /// The GUID that another registry gave to the schema.
    pub(crate) guid: Option<String>,
    pub(crate) schema: Schema,
    pub(crate) is_deleted: bool,
}

impl Entry {
    /// Whether the entry adds nothing to the state.
    pub(crate) fn is_removal(&self) -> bool {
        match self {
            Entry::Version(_, _, registered) => registered.is_none(),
            Entry::Config(_, config) => config.is_none(),
            Entry::Mode(_, mode) => mode.is_none(),
            Entry::Context { exists, .. } => !exists,
            Entry::DeleteSubject(..) | Entry::ClearSubject(_) => true,
            Entry::HighestIds(_) => false,
        }
    }

    /// `None` for a record that is malformed, or of a kind that Ottla does not know.
    pub(crate) fn decode(key: &[u8], value: Option<&[u8]>) -> Option<Entry> {
        if values_most(key).max(value.map_or(0, values_most)) > RECORD_VALUES_MAX {
            return None;
        }
        let key: Value = serde_json::from_slice(key).ok()?;
        let value: Option<Value> = value.filter(|value| !value.is_empty()).map(serde_json::from_slice).transpose().ok()?;
        let subject = Subject::parse(key["subject"].as_str().unwrap_or_default());
        Some(match key["keytype"].as_str()? {
            "SCHEMA" if !subject.is_whole_context() => {
                let version = int(&key["version"]).filter(|version| *version > 0)?;
                Entry::Version(subject, version, read(value, |value| Registered::decode(&value).map(Box::new))?)
            }
            "DELETE_SUBJECT" => Entry::DeleteSubject(subject, read(value, |value| int(&value["version"]))?),
            "CLEAR_SUBJECT" => Entry::ClearSubject(value.map(|_| subject)),
            "CONFIG" => {
                let is_setting =
                    |(name, value): &(&String, &Value)| !value.is_null() && !matches!(name.as_str(), "subject" | "offset" | "ts");
                let settings = |value: Value| {
                    Some(Config(
                        value.as_object()?.iter().filter(is_setting).map(|(name, value)| (name.clone(), value.clone())).collect(),
                    ))
                };
                Entry::Config(subject, read(value, settings)?)
            }
            "MODE" => Entry::Mode(subject, read(value, |value| Mode::named(value["mode"].as_str()?))?),
            "CONTEXT" => Entry::Context { name: key["context"].as_str()?.to_owned(), exists: value.is_some() },
            "NOOP" => {
                let value = value.unwrap_or_default();
                let ids = value["highestIds"].as_object().into_iter().flatten();
                Entry::HighestIds(ids.filter_map(|(context, id)| Some((context.clone(), int(id)?))).collect())
            }
            _ => return None,
        })
    }

    pub(crate) fn encode(&self) -> Record {
        let named = |subject: &Subject| {
            if *subject == Subject::whole(DEFAULT_CONTEXT) { "null".to_owned() } else { quoted(&subject.to_string()) }
        };
        let of_subject =
            |kind: &str, subject: &Subject| format!(r#"{{"keytype":"{kind}","subject":{},"magic":0}}"#, named(subject));
        let (key, value) = match self {
            Entry::Version(subject, version, registered) => (
                format!(r#"{{"keytype":"SCHEMA","subject":{},"version":{version},"magic":1}}"#, named(subject)),
                registered.as_ref().map(|registered| registered.encode(subject, *version)),
            ),
            Entry::DeleteSubject(subject, version) => (
                of_subject("DELETE_SUBJECT", subject),
                version.map(|version| json!({ "subject": subject.to_string(), "version": version })),
            ),
            Entry::ClearSubject(subject) => (
                of_subject("CLEAR_SUBJECT", subject.as_ref().unwrap_or(&Subject::whole(DEFAULT_CONTEXT))),
                subject.as_ref().map(|subject| json!({ "subject": subject.to_string() })),
            ),
            Entry::Config(subject, config) => (of_subject("CONFIG", subject), config.clone().map(|config| config.0.into())),
            Entry::Mode(subject, mode) => (of_subject("MODE", subject), mode.map(|mode| json!({ "mode": mode.name() }))),
            Entry::Context { name, exists } => (
                format!(r#"{{"keytype":"CONTEXT","tenant":"default","context":{},"magic":0}}"#, quoted(name)),
                exists.then(|| json!({ "tenant": "default", "context": name })),
            ),
            Entry::HighestIds(ids) => (r#"{"keytype":"NOOP","magic":0}"#.to_owned(), Some(json!({ "highestIds": ids }))),
        };
        Record { key: key.into_bytes(), value: value.map(|value| value.to_string().into_bytes()) }
    }
}

impl Registered {
    fn decode(value: &Value) -> Option<Registered> {
        Some(Registered {
            id: int(&value["id"]).filter(|id| *id >= 0)?,
            guid: value["guid"].as_str().map(str::to_owned),
            schema: Schema::from_json(value).ok()?,
            is_deleted: value["deleted"] == true,
        })
    }

    fn encode(&self, subject: &Subject, version: i32) -> Value {
        let mut fields = self.schema.json();
        fields.retain(|name, value| name != "schemaType" || value != "AVRO");
        let mut value = Value::from(fields);
        value["subject"] = subject.to_string().into();
        value["version"] = version.into();
        value["id"] = self.id.into();
        value["deleted"] = self.is_deleted.into();
        self.guid.iter().for_each(|guid| value["guid"] = guid.clone().into());
        value
    }
}

/// Reads a value that may be a tombstone. The outer `None` means that it is malformed.
fn read<T>(value: Option<Value>, read: impl FnOnce(Value) -> Option<T>) -> Option<Option<T>> {
    value.map_or(Some(None), |value| read(value).map(Some))
}

/// A JSON string as Java's Jackson writes it: a character beyond U+FFFF becomes two escapes.
fn quoted(text: &str) -> String {
    let mut written = String::new();
    for letter in ottla_formats::json::quoted(text).chars() {
        match letter.encode_utf16(&mut [0; 2]) {
            [high, low] => written += &format!("\\u{high:04X}\\u{low:04X}"),
            _ => written.push(letter),
        }
    }
    written
}
