//! [`Events`]: puts rows into Debezium's envelope.

use super::Database;
use super::layout::{Cell, Layout};
use super::lsn::Lsn;
use super::options::Options;
use super::pgoutput::Change;
use ottla_connect_data::{Data, Field, Header, Record, Schema, Text, Type, Value};
use ottla_connect_runtime::{Batch, Io, Result};
use std::fmt::Write;
use std::rc::Rc;
use std::sync::LazyLock;

const VERSION: &str = concat!("ottla-", env!("CARGO_PKG_VERSION"));

static SOURCE: LazyLock<Schema> = LazyLock::new(|| {
    let marks = "true,first,first_in_data_collection,last_in_data_collection,last,false,incremental";
    let snapshot = Schema::new(Type::String).optional().named("io.debezium.data.Enum").with_version(1);
    let fields = vec![
        required("version", Type::String),
        required("connector", Type::String),
        required("name", Type::String),
        required("ts_ms", Type::Int64),
        Field::new("snapshot", snapshot.with_parameter("allowed", marks).with_default("false".into())),
        required("db", Type::String),
        optional("sequence", Type::String),
        optional("ts_us", Type::Int64),
        optional("ts_ns", Type::Int64),
        required("schema", Type::String),
        required("table", Type::String),
        optional("txId", Type::Int64),
        optional("lsn", Type::Int64),
        optional("xmin", Type::Int64),
        optional("origin", Type::String),
        optional("origin_lsn", Type::Int64),
    ];
    Schema::of_fields(fields).named("io.debezium.connector.postgresql.Source").with_version(1)
});

fn required(name: &str, kind: Type) -> Field {
    Field::new(name, Schema::new(kind))
}

fn optional(name: &str, kind: Type) -> Field {
    Field::new(name, Schema::new(kind).optional())
}

pub(super) fn envelope_schema(namespace: &str, row: &Schema) -> Schema {
    let block =
        vec![required("id", Type::String), required("total_order", Type::Int64), required("data_collection_order", Type::Int64)];
    let fields = vec![
        Field::new("before", row.clone()),
        Field::new("after", row.clone()),
        Field::new("source", SOURCE.clone()),
        Field::new("transaction", Schema::of_fields(block).optional().named("event.block").with_version(1)),
        required("op", Type::String),
        optional("ts_ms", Type::Int64),
        optional("ts_us", Type::Int64),
        optional("ts_ns", Type::Int64),
    ];
    Schema::of_fields(fields).named(&format!("{namespace}.Envelope")).with_version(2)
}

/// Where and when a row was read: the varying part of the field `source`.
pub(super) struct Origin {
    pub lsn: Lsn,
    pub snapshot: &'static str,
    time_us: i64,
    xid: Option<u32>,
    last_commit: Option<Lsn>,
    upstream: (Value, Value),
}

impl Origin {
    pub fn new(time_us: i64, xid: Option<u32>, last_commit: Option<Lsn>) -> Origin {
        Origin { lsn: Lsn(0), snapshot: "false", time_us, xid, last_commit, upstream: (Value::Null, Value::Null) }
    }

    pub fn replicated_from(&mut self, name: &str, lsn: Lsn) {
        self.upstream = (name.into(), Value::Int64(lsn.0.cast_signed()));
    }

    fn sequence(&self, text: &mut String) -> Value {
        text.clear();
        let _never_fails = match self.last_commit {
            Some(commit) => write!(text, r#"["{}","{}"]"#, commit.0, self.lsn.0),
            None => write!(text, r#"[null,"{}"]"#, self.lsn.0),
        };
        Value::string(text)
    }
}

pub(super) struct Events {
    io: Io,
    options: Rc<Options>,
    now_ms: i64,
    scratch: String,
    /// The records of one change. They reach the batch together or not at all.
    records: Vec<Record>,
}

impl Events {
    pub fn new(Database { io, options, .. }: &Database) -> Events {
        Events { io: io.clone(), options: Rc::clone(options), now_ms: io.now_ms(), scratch: String::new(), records: Vec::new() }
    }

    /// Takes the time for the rows that have just arrived.
    pub fn read_clock(&mut self) {
        self.now_ms = self.io.now_ms();
    }

    pub fn copied(&mut self, layout: &mut Layout, origin: &Origin, cells: &[Cell<'_>], batch: &mut Batch<'_>) -> Result<()> {
        let made = self.insert(layout, origin, "r", cells);
        self.deliver(made, layout, origin, batch)
    }

    pub fn change(&mut self, layout: &mut Layout, origin: &Origin, change: &Change<'_>, batch: &mut Batch<'_>) -> Result<()> {
        let made = match change {
            Change::Insert(new) if !self.options.skips("c") => self.insert(layout, origin, "c", new),
            Change::Update(old, new) if !self.options.skips("u") => self.update(layout, origin, old.as_deref(), new),
            Change::Delete(old) if !self.options.skips("d") => {
                let before = layout.check_identity().and_then(|()| layout.old_values(old));
                before.map(|before| self.delete(layout, origin, before, Vec::new()))
            }
            Change::Truncate => {
                self.truncate(layout, origin);
                Ok(())
            }
            Change::Insert(_) | Change::Update(..) | Change::Delete(_) => Ok(()),
        };
        self.deliver(made, layout, origin, batch)
    }

    fn deliver(&mut self, made: Result<(), String>, layout: &mut Layout, origin: &Origin, batch: &mut Batch<'_>) -> Result<()> {
        let placeholders = std::mem::take(&mut layout.placeholders);
        if let Err(why) = made {
            return batch.bad(&format!("a row of {} at {}", layout.id, origin.lsn), &why);
        }
        if placeholders > 0 {
            self.io.status(|status| status.placeholders += placeholders);
            let (id, statement) = (&layout.id, layout.full_identity_statement());
            self.io.warn(&format!("Updates of {id} have a placeholder for large values that did not change. Run {statement}"));
        }
        self.records.iter_mut().for_each(|record| self.options.modes.placeholder.label(record, placeholders > 0));
        self.records.drain(..).try_for_each(|record| batch.push(record))
    }

    fn insert(&mut self, layout: &mut Layout, origin: &Origin, operation: &'static str, new: &[Cell<'_>]) -> Result<(), String> {
        let after = layout.new_values(new, &[])?;
        self.add(layout, origin, operation, [None, Some(after)], Vec::new());
        Ok(())
    }

    fn update(&mut self, layout: &mut Layout, origin: &Origin, old: Option<&[Cell<'_>]>, new: &[Cell<'_>]) -> Result<(), String> {
        layout.check_identity()?;
        let before = old.map(|old| layout.old_values(old)).transpose()?;
        let after = layout.new_values(new, old.unwrap_or_default())?;
        layout.check_update(old.unwrap_or_default(), new, &after, &self.options.modes.placeholder)?;
        match before {
            Some(before) if layout.changes_key(old.unwrap_or_default(), new) => {
                let old_key = Header::new("__debezium.oldkey", layout.key(&before));
                self.delete(layout, origin, before, vec![Header::new("__debezium.newkey", layout.key(&after))]);
                self.add(layout, origin, "c", [None, Some(after)], vec![old_key]);
            }
            before => self.add(layout, origin, "u", [before, Some(after)], Vec::new()),
        }
        Ok(())
    }

    fn delete(&mut self, layout: &Layout, origin: &Origin, before: Vec<Value>, headers: Vec<Header>) {
        self.add(layout, origin, "d", [Some(before), None], headers);
        if let Some(delete) = self.records.last().filter(|_| self.options.has_tombstones) {
            self.records.push(Record { value: Data::default(), ..delete.clone() });
        }
    }

    fn truncate(&mut self, layout: &Layout, origin: &Origin) {
        if self.options.skips("t") {
            let id = &layout.id;
            self.io.warn(&format!("A TRUNCATE of {id} was skipped, so targets keep its rows. See skipped.operations."));
        } else {
            self.add(layout, origin, "t", [None, None], Vec::new());
        }
    }

    /// `rows` are those before and after the change.
    fn add(
        &mut self,
        layout: &Layout,
        origin: &Origin,
        operation: &'static str,
        rows: [Option<Vec<Value>>; 2],
        headers: Vec<Header>,
    ) {
        let key = rows.iter().flatten().next_back().map(|values| layout.key(values)).unwrap_or_default();
        let [before, after] = rows.map(|row| row.map_or(Value::Null, |values| layout.row(values)));
        let [ms, us, ns] = times(self.now_ms * 1000);
        let envelope = [before, after, self.source(layout, origin), Value::Null, constant(operation), ms, us, ns];
        let value = Data::new(&layout.schemas.envelope, Value::structure(&layout.schemas.envelope, envelope));
        self.records.push(Record { headers, ..Record::new(layout.topic.clone(), key, value) });
    }

    fn source(&mut self, layout: &Layout, origin: &Origin) -> Value {
        let [ms, us, ns] = times(origin.time_us);
        let values = [
            constant(VERSION),
            constant("postgresql"),
            Value::string(&self.options.prefix),
            ms,
            constant(origin.snapshot),
            Value::string(&self.options.login.database),
            origin.sequence(&mut self.scratch),
            us,
            ns,
            Value::string(&layout.id.schema),
            Value::string(&layout.id.name),
            origin.xid.map_or(Value::Null, |xid| Value::Int64(xid.into())),
            Value::Int64(origin.lsn.0.cast_signed()),
            Value::Null,
            origin.upstream.0.clone(),
            origin.upstream.1.clone(),
        ];
        Value::structure(&SOURCE, values)
    }
}

fn constant(text: &'static str) -> Value {
    Value::String(Text::new_static(text))
}

/// A time in milliseconds, microseconds and nanoseconds.
fn times(us: i64) -> [Value; 3] {
    [Value::Int64(us.div_euclid(1000)), Value::Int64(us), Value::Int64(us.saturating_mul(1000))]
}
