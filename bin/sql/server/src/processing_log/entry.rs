//! [`Entry`]: a row of the processing log, and the statement that declares its columns.
//!
//! A record is a JSON object with a member for each column. Further members are for the gate: [`NEEDS`], [`SHORT`], and [`OWNER`] or
//! [`TOPICS`].
//!
//! Source: ksqlDB's reference page about the processing log, for the first four columns.

use super::short::{SHORT, Short, is_about_record};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_sql_engine::incident::{Incident, Kind};
use ottla_sql_language::quote_name;
use serde_json::{Value, json};
use std::sync::Arc;

/// The topics whose data the entry may quote.
pub const NEEDS: &str = "needs";
/// The user of a push or pull query. Nobody else may see that query.
pub const OWNER: &str = "owner";
/// The topics of a persistent query. A user who may describe them all may see that query.
pub const TOPICS: &str = "topics";

const COLUMNS: &str = "logger STRING, level STRING, time BIGINT, message STRUCT<type INT, \
    deserializationError STRUCT<target STRING, errorMessage STRING, recordB64 STRING, cause ARRAY<STRING>, `topic` STRING>, \
    recordProcessingError STRUCT<errorMessage STRING, record STRING, cause ARRAY<STRING>>, \
    productionError STRUCT<errorMessage STRING>, \
    serializationError STRUCT<target STRING, errorMessage STRING, record STRING, cause ARRAY<STRING>, `topic` STRING>, \
    kafkaStreamsThreadError STRUCT<errorMessage STRING, threadName STRING, cause ARRAY<STRING>>>, \
    query_id STRING, kind STRING, source_topic STRING, source_partition INT, source_offset BIGINT, column_name STRING, \
    cause STRING, left_out BIGINT";

pub fn statement(name: &str, topic: &str) -> String {
    let name = quote_name(name);
    format!("CREATE SOURCE STREAM {name} ({COLUMNS}) WITH (KAFKA_TOPIC='{topic}', KEY_FORMAT='KAFKA', VALUE_FORMAT='JSON');")
}

/// The query that entries are about.
pub struct Subject {
    pub id: String,
    pub inputs: Vec<String>,
    pub sink: Option<String>,
    pub audience: Audience,
}

/// The users who may see a query's statement.
pub enum Audience {
    /// See [`OWNER`].
    Owner(Option<String>),
    /// See [`TOPICS`].
    Topics(Vec<String>),
}

#[derive(Clone)]
pub struct Entry {
    pub subject: Arc<Subject>,
    pub time_ms: i64,
    pub content: Content,
}

#[derive(Clone)]
pub enum Content {
    Row(Incident, Option<Short>),
    /// The log lacks so many entries of the query.
    LeftOut(u64),
}

impl Subject {
    pub fn topic_of(&self, incident: &Incident) -> Option<&String> {
        incident.place.map_or_else(|| self.inputs.first().filter(|_| self.inputs.len() == 1), |at| self.inputs.get(at.input))
    }
}

impl Entry {
    /// About its size in memory.
    pub fn bytes(&self) -> usize {
        let Content::Row(incident, short) = &self.content else { return size_of::<Entry>() };
        let column = short.as_ref().and_then(|short| short.column.as_ref()).map_or(0, String::len);
        size_of::<Entry>() - size_of::<Incident>() + incident.bytes() + column
    }

    pub fn to_json(&self) -> Value {
        let Subject { id, inputs, audience, .. } = &*self.subject;
        let mut entry = match &self.content {
            Content::Row(incident, _) => self.row(incident),
            Content::LeftOut(count) => {
                left_out(&format!("processing.{id}"), *count, "They came too fast, or the log's topic did not take them.", inputs)
            }
        };
        (entry["time"], entry["query_id"]) = (json!(self.time_ms), json!(id));
        entry[SHORT] = match &self.content {
            Content::Row(incident, short) => json!(short.as_ref().map(|short| short.to_json(incident))),
            Content::LeftOut(_) => json!({}),
        };
        match audience {
            Audience::Owner(owner) => entry[OWNER] = json!(owner),
            Audience::Topics(topics) => entry[TOPICS] = json!(topics),
        }
        entry
    }

    fn row(&self, incident: &Incident) -> Value {
        let topic = self.subject.topic_of(incident);
        // After its source, a row can have values of each input.
        let needs = topic.filter(|_| is_about_record(incident)).map_or(&self.subject.inputs[..], std::slice::from_ref);
        json!({
            "logger": format!("processing.{}.{}", self.subject.id, incident.step),
            "level": if matches!(incident.kind, Kind::NullKey | Kind::LateRow) { "WARN" } else { "ERROR" },
            "message": self.message(incident),
            "kind": kind_name(incident.kind),
            "source_topic": topic,
            "source_partition": incident.place.map(|place| place.partition),
            "source_offset": incident.place.map(|place| place.offset),
            "column_name": incident.column,
            "cause": incident.cause,
            NEEDS: needs,
        })
    }

    /// ksqlDB's form, in which `type` tells which of the five structs is there.
    fn message(&self, incident: &Incident) -> Value {
        let (cause, record) = (&incident.cause, incident.record.as_deref());
        let mut error = json!({ "errorMessage": cause, "cause": [cause] });
        let (number, name) = match incident.kind {
            Kind::BadRecord(part) => {
                (error["target"], error["topic"]) = (json!(part.to_string()), json!(self.subject.topic_of(incident)));
                error["recordB64"] = json!(record.map(|bytes| STANDARD.encode(bytes)));
                return json!({ "type": 0, "deserializationError": error });
            }
            Kind::BadResult if incident.stops && incident.step == "SINK" => (2, "productionError"),
            Kind::BadResult if incident.stops => {
                error["topic"] = json!(self.subject.sink);
                (3, "serializationError")
            }
            Kind::FailedQuery => {
                error["threadName"] = json!(self.subject.id);
                (4, "kafkaStreamsThreadError")
            }
            Kind::BadResult
            | Kind::BadTimestamp
            | Kind::FailedExpression
            | Kind::NullKey
            | Kind::LateRow
            | Kind::ExpiredRecords => (1, "recordProcessingError"),
        };
        error["record"] = json!(record.map(String::from_utf8_lossy));
        json!({ "type": number, name: error })
    }
}

/// The entry that stands for missing ones.
pub fn left_out(logger: &str, count: u64, why: &str, needs: &[String]) -> Value {
    let cause = format!("The log lacks entries: {count}. {why}");
    json!({
        "logger": logger,
        "level": "WARN",
        "message": { "type": 1, "recordProcessingError": { "errorMessage": cause, "cause": [] } },
        "kind": "LEFT_OUT",
        "cause": cause,
        "left_out": count,
        NEEDS: needs,
    })
}

fn kind_name(kind: Kind) -> &'static str {
    match kind {
        Kind::BadRecord(_) => "BAD_RECORD",
        Kind::BadTimestamp => "BAD_TIMESTAMP",
        Kind::FailedExpression => "FAILED_EXPRESSION",
        Kind::NullKey => "NULL_KEY",
        Kind::LateRow => "LATE_ROW",
        Kind::BadResult => "BAD_RESULT",
        Kind::ExpiredRecords => "EXPIRED_RECORDS",
        Kind::FailedQuery => "FAILED_QUERY",
    }
}
