//! [`Rig`]: a registry with its log, for tests.

use crate::{Decision, Error, Everything, Record, Registry, Request, Rights, Write, decide};
use serde_json::{Value, json};

/// A registry that applies its own writes at once.
#[derive(Clone, Default)]
pub(crate) struct Rig {
    pub(crate) registry: Registry,
    pub(crate) log: Vec<Record>,
}

/// A request from a line such as `GET subjects?deleted=true`.
pub(crate) fn request(line: &str, body: Value) -> Request {
    let (method, target) = line.split_once(' ').expect("a method and a path");
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let query = query.split('&').filter_map(|pair| pair.split_once('=')).map(|(name, value)| (name.into(), value.into()));
    Request { query: query.collect(), body, ..Request::new(method, &path.split('/').collect::<Vec<_>>()) }
}

/// The body for an Avro record with these fields. A field `name:type` has this type, and `name?` is an int with a default.
pub(crate) fn record(name: &str, fields: &[&str]) -> Value {
    let field = |text: &&str| match (text.strip_suffix('?'), text.split_once(':')) {
        (Some(name), _) => json!({ "name": name, "type": "int", "default": 0 }),
        (None, typed) => json!({ "name": typed.map_or(*text, |it| it.0), "type": typed.map_or("int", |it| it.1) }),
    };
    json!({ "schema": json!({ "type": "record", "name": name, "fields": fields.iter().map(field).collect::<Value>() }).to_string() })
}

/// The same body with further fields.
pub(crate) fn with(mut body: Value, more: Value) -> Value {
    more.as_object().into_iter().flatten().for_each(|(name, value)| body[name] = value.clone());
    body
}

/// The same body with references to version 1 of these subjects, each under the subject's own name.
pub(crate) fn referring(body: Value, subjects: &[&str]) -> Value {
    let references: Value = subjects.iter().map(|name| json!({ "name": name, "subject": name, "version": 1 })).collect();
    with(body, json!({ "references": references }))
}

impl Rig {
    pub(crate) fn decide(&self, line: &str, body: Value) -> Decision {
        decide(&self.registry, &request(line, body), &Everything).expect("the request is good")
    }

    pub(crate) fn ask_as(&mut self, rights: &dyn Rights, line: &str, body: Value) -> Result<Value, Error> {
        let Decision { answer, write } = decide(&self.registry, &request(line, body), rights)?;
        write.iter().for_each(|write| self.append(write));
        Ok(answer.into())
    }

    #[track_caller]
    pub(crate) fn ok(&mut self, line: &str, body: Value) -> Value {
        match self.ask_as(&Everything, line, body) {
            Ok(answer) => answer,
            Err(error) => panic!("{line}: {error:?}"),
        }
    }

    #[track_caller]
    pub(crate) fn bare(&mut self, line: &str) -> Value {
        self.ok(line, Value::Null)
    }

    /// Returns the id.
    #[track_caller]
    pub(crate) fn register(&mut self, subject: &str, body: Value) -> i64 {
        self.ok(&format!("POST subjects/{subject}/versions"), body)["id"].as_i64().expect("an id")
    }

    #[track_caller]
    pub(crate) fn error(&mut self, line: &str, body: Value) -> Error {
        self.ask_as(&Everything, line, body).expect_err("the request fails")
    }

    /// Appends a record as another registry would write it.
    pub(crate) fn foreign(&mut self, key: &Value, value: &Value) {
        let record = Record { key: key.to_string().into(), value: Some(value.to_string().into()) };
        self.append(&Write { offset: self.registry.offset_end(), records: vec![record] });
    }

    pub(crate) fn append(&mut self, write: &Write) {
        assert_eq!(write.offset, self.registry.offset_end());
        for (offset, record) in (write.offset..).zip(&write.records) {
            self.registry.apply(offset, Some(&record.key), record.value.as_deref());
            self.log.push(record.clone());
        }
    }

    /// A registry that has read the log after a compaction, which has removed the tombstones too.
    pub(crate) fn compacted(&self) -> Rig {
        let mut rig = Rig { registry: Registry::default(), log: self.log.clone() };
        for (offset, (index, record)) in (0..).zip(self.log.iter().enumerate()) {
            if record.value.is_some() && self.log[index + 1..].iter().all(|later| later.key != record.key) {
                rig.registry.apply(offset, Some(&record.key), record.value.as_deref());
            }
        }
        rig.registry.skip_to(self.registry.offset_end());
        rig
    }
}
