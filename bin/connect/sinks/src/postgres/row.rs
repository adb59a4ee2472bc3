//! [`Row`]: what one record does to which table.

use super::names::{FORMAT, TableName};
use super::options::{InsertMode, KeyMode, Options};
use crate::limits::COLUMNS_MAX;
use crate::quoted;
use crate::unchanged::{Unchanged, nothing_to_keep};
use ottla_connect_data::envelope::Change;
use ottla_connect_data::{Data, DataError, Schema, Type, Value};
use ottla_connect_runtime::{Io, SinkRecord, Swap};
use std::collections::BTreeSet;

const SYSTEM_COLUMNS: [&str; 6] = ["tableoid", "xmin", "cmin", "xmax", "cmax", "ctid"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    Write(InsertMode),
    Delete,
    Truncate,
}

/// The value for one column.
pub(super) struct Cell {
    pub column: String,
    pub schema: Schema,
    pub value: Value,
}

pub(super) struct Row {
    pub table: TableName,
    pub operation: Operation,
    pub key: Vec<Cell>,
    pub others: Vec<Cell>,
    /// The columns whose values the record lacks. With one of them, the table must have the row.
    pub unchanged: Vec<Cell>,
}

impl Row {
    pub fn cells(&self) -> impl Iterator<Item = &Cell> {
        self.key.iter().chain(&self.others).chain(&self.unchanged)
    }

    /// Whether it deletes the other one.
    pub fn deletes(&self, other: &Row) -> bool {
        let has_its_key = || self.key.iter().map(|cell| &cell.value).eq(other.key.iter().map(|cell| &cell.value));
        self.operation == Operation::Delete && self.table == other.table && has_its_key()
    }

    fn check_columns(&self) -> Result<(), DataError> {
        let mut seen = BTreeSet::from(SYSTEM_COLUMNS);
        if let Some(Cell { column, .. }) = self.cells().find(|cell| !seen.insert(&cell.column)) {
            let remedy = "Rename the field with the transform ReplaceField";
            return Err(DataError(format!("another field or PostgreSQL itself has the column {}. {remedy}", quoted(column))));
        }
        if !(1..=COLUMNS_MAX).contains(&self.cells().count()) {
            return Err(DataError(format!("a row must have 1 to {COLUMNS_MAX} fields. Choose them with field.include.list")));
        }
        Ok(())
    }
}

impl Options {
    /// `None` if the record changes nothing.
    pub fn row(&self, io: &Io, read: &SinkRecord) -> Result<Option<Row>, DataError> {
        let record = &read.record;
        let ignored = |what: &str| {
            io.warn(&format!("The sink has ignored a {what}. To follow it, set {what}.enabled=true."));
            Ok(None)
        };
        let (operation, after) = match Change::of(&record.value)? {
            Change::Row(after) | Change::Upsert(after) => (Operation::Write(self.insert_mode), after),
            Change::Delete(_) | Change::Tombstone if !self.deletes => return ignored("delete"),
            Change::Truncate if !self.truncates => return ignored("truncate"),
            Change::Delete(_) | Change::Tombstone => (Operation::Delete, Data::default()),
            Change::Truncate => (Operation::Truncate, Data::default()),
            Change::Message => return Ok(None),
        };
        let table = self.table(read)?;
        let mut row = Row { table, operation, key: Vec::new(), others: Vec::new(), unchanged: Vec::new() };
        if operation == Operation::Truncate {
            return Ok(Some(row));
        }
        let unchanged = &self.unchanged.of(read);
        let key = self.key(read, &after)?;
        for (name, data) in &key {
            unchanged.check_whole(&data.value)?;
            row.key.push(self.cell(name, data)?);
        }
        if operation != Operation::Delete {
            let mut others = fields(&after)?;
            others.retain(|(name, _)| key.iter().all(|(known, _)| known != name) && self.takes_field(&record.topic, name));
            self.add_others(&mut row, &others, unchanged)?;
        }
        row.check_columns().map(|()| Some(row))
    }

    /// Compaction can leave only the tombstone of a delete. So a row goes only where its tombstone would find it.
    pub fn table(&self, SinkRecord { record, at, .. }: &SinkRecord) -> Result<TableName, DataError> {
        let by_value = || self.naming.table(&record.topic, &record.value.value);
        if !self.deletes || !self.naming.needs_source() || record.key.value.is_null() {
            return by_value();
        }
        let origin = record.key.schema.as_ref().and_then(|schema| schema.name()?.strip_suffix(".Key"));
        match self.naming.table_by_origin(&record.topic, origin.unwrap_or(at.topic.as_str())) {
            Ok(table) if record.value.value.is_null() || table == by_value()? => Ok(table),
            Ok(_) | Err(_) => Err(DataError(format!(
                "a tombstone with this key can't name the row's table. Use ${{topic}} in {FORMAT}, and the transform RegexRouter"
            ))),
        }
    }

    /// Whether the table of a truncate may also have rows from another topic, or from another table of the source.
    pub fn may_share(&self, table: &TableName, SinkRecord { record, at, .. }: &SinkRecord, swap: Swap<'_>) -> bool {
        let source = |field: &str| record.value.value.get("source").and_then(|source| source.get_str(field));
        let origin = source("schema").or(source("db")).zip(source("table"));
        let has_own_topic = origin.is_some_and(|(schema, name)| at.topic.ends_with(&format!(".{schema}.{name}")));
        let table_of = |topic: &str| self.naming.table_by_origin(&self.chain.route(topic)?, topic).ok();
        let mut others = swap.partitions.iter().filter(|other| other.topic != at.topic);
        !has_own_topic || others.any(|other| table_of(other.topic.as_str()).is_none_or(|found| found == *table))
    }

    fn add_others(&self, row: &mut Row, fields: &[(&str, Data)], unchanged: &Unchanged) -> Result<(), DataError> {
        for (name, data) in fields {
            if !unchanged.is_field(&data.value)? {
                row.others.push(self.cell(name, data)?);
            } else if self.insert_mode == InsertMode::Insert {
                return Err(DataError(nothing_to_keep(name)));
            } else {
                row.operation = Operation::Write(InsertMode::Update);
                row.unchanged.push(self.cell(name, data)?);
            }
        }
        Ok(())
    }

    fn cell(&self, name: &str, data: &Data) -> Result<Cell, DataError> {
        let schema = data.schema.clone().ok_or_else(no_schema)?;
        Ok(Cell { column: self.naming.name(name)?, schema, value: data.value.clone() })
    }

    fn key<'a>(&'a self, read: &'a SinkRecord, after: &'a Data) -> Result<Vec<(&'a str, Data)>, DataError> {
        let record = &read.record;
        let mut key = match self.key_mode {
            KeyMode::None => return Ok(Vec::new()),
            KeyMode::Kafka => return Ok(coordinates(read)),
            KeyMode::RecordValue => fields(after)?,
            KeyMode::RecordHeader => record.headers.iter().map(|header| (header.name.as_str(), header.data.clone())).collect(),
            KeyMode::RecordKey => match (&record.key.value, &self.key_fields[..]) {
                (Value::Null, _) => Vec::new(),
                (Value::Struct(_) | Value::Map(_), _) => fields(&record.key)?,
                (_, [name]) => vec![(name.as_str(), record.key.clone())],
                (_, _) => return Err(DataError::new("the key has no fields. Name its one column in primary.key.fields")),
            },
        };
        if let Some(name) = self.key_fields.iter().find(|name| key.iter().all(|(known, _)| known != name)) {
            return Err(DataError(format!("the record lacks the field {} of its key. Check primary.key.fields", quoted(name))));
        }
        key.retain(|(name, _)| self.key_fields.is_empty() || self.key_fields.iter().any(|chosen| chosen == name));
        if key.is_empty() || key.iter().any(|(_, data)| data.value.is_null()) {
            let remedy = "Give its table a primary key, or choose another primary.key.mode";
            return Err(DataError(format!("the record has no key, or a null in its key. {remedy}")));
        }
        Ok(key)
    }
}

fn coordinates(read: &SinkRecord) -> Vec<(&'static str, Data)> {
    vec![
        ("__connect_topic", Data::string(&read.unique_topic())),
        ("__connect_partition", Data::new(&Schema::new(Type::Int32), Value::Int32(read.at.partition))),
        ("__connect_offset", Data::new(&Schema::new(Type::Int64), Value::Int64(read.offset))),
    ]
}

fn fields(data: &Data) -> Result<Vec<(&str, Data)>, DataError> {
    let members = data.members().ok_or_else(no_schema)?.into_iter();
    Ok(members.map(|(name, schema, value)| (name, Data { schema: schema.cloned(), value: value.clone() })).collect())
}

fn no_schema() -> DataError {
    DataError::new(
        "this sink needs a struct with a schema. Write and read the topic as Avro, or as JSON with schemas.enable=true",
    )
}
