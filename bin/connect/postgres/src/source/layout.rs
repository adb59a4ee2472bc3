//! [`Layout`]: the schemas of one table, and how its rows become values.
//!
//! Names and types come with the rows. The catalog adds key, `NOT NULL` and defaults, but it may be newer than a change.

use super::catalog::{self, Attribute, Column, Definition, Published, TableId};
use super::pgoutput::Relation;
use super::{Database, events};
use crate::types::{ColumnType, PgTypes};
use ottla_connect_data::envelope::Placeholder;
use ottla_connect_data::{Data, Field, Schema, Text, Value};
use ottla_connect_runtime::{Error, Result};
use std::collections::BTreeSet;

const TEXT_OID: u32 = 25;

/// One column of one row.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cell<'a> {
    Null,
    /// A large value that an update has left alone.
    Unchanged,
    Text(&'a [u8]),
}

/// A column that the records have.
struct Member {
    column: Column,
    /// Its place among the cells.
    cell: usize,
    kind: ColumnType,
    field: Field,
}

/// The schemas of a table's records.
pub(super) struct Schemas {
    key: Schema,
    row: Schema,
    pub envelope: Schema,
}

pub(super) struct Layout {
    pub id: TableId,
    pub topic: Text,
    pub schemas: Schemas,
    /// The names and types of its columns, for the log.
    pub summary: String,
    pub warnings: Vec<String>,
    /// The placeholders that it has given since they were last counted.
    pub placeholders: u64,
    namespace: String,
    is_partitioned: bool,
    /// First those of the row, and then those that only the key has.
    members: Vec<Member>,
    row_width: usize,
    /// Places among the members.
    key: Vec<usize>,
}

impl Layout {
    /// For a copy, which selects [`Layout::columns`]. It has what the stream will have.
    pub async fn of_catalog(
        database: &mut Database,
        id: &TableId,
        definition: &Definition,
        published: Option<&Published>,
    ) -> Result<Layout> {
        let may_be_generated = database.server.version >= 18 && published.is_some();
        let is_sent = |attribute: &&Attribute| {
            (may_be_generated || !attribute.is_generated)
                && published.is_none_or(|sent| sent.columns.contains(&attribute.column.name))
        };
        let columns = Vec::from_iter(definition.attributes.iter().filter(is_sent).map(|attribute| attribute.column.clone()));
        let key = Vec::from_iter(definition.key.iter().map(|column| column.name.clone()));
        let mut layout = Layout::new(database, id, &columns, definition, &key).await?;
        layout.members.iter_mut().enumerate().for_each(|(cell, member)| member.cell = cell);
        Ok(layout)
    }

    /// For the stream. `last_key` has the table's last known key, and gets the present one.
    pub async fn of_stream(
        database: &mut Database,
        relation: &Relation,
        definition: &Definition,
        last_key: &mut Vec<String>,
    ) -> Result<Layout> {
        let marked =
            Vec::from_iter(relation.columns.iter().filter(|column| column.is_identity).map(|column| column.name.clone()));
        let marks_key = relation.has_default_identity && !marked.is_empty();
        let fits = |key: &[String]| {
            let has = |name: &String| relation.columns.iter().any(|column| column.name == *name);
            if marks_key { BTreeSet::from_iter(key) == BTreeSet::from_iter(&marked) } else { key.iter().all(has) }
        };
        let present = Vec::from_iter(definition.key.iter().map(|column| column.name.clone()));
        if !definition.attributes.is_empty() && fits(&present) {
            *last_key = present;
        } else if marks_key && !fits(last_key) {
            *last_key = marked;
        }
        Layout::new(database, &relation.id, &relation.columns, definition, last_key).await
    }

    async fn new(
        database: &mut Database,
        id: &TableId,
        columns: &[Column],
        definition: &Definition,
        key: &[String],
    ) -> Result<Layout> {
        let oids = Vec::from_iter(columns.iter().map(|column| column.type_oid).chain([TEXT_OID]));
        let types = catalog::types(&mut database.session, &oids).await?;
        let options = &database.options;
        let names = Vec::from_iter(columns.iter().map(|column| column.name.as_str()));
        let key = options.chosen_key(&id.schema, &id.name, &names)?.unwrap_or_else(|| key.to_vec());
        let (mut members, mut key_only, mut warnings) = (Vec::new(), Vec::new(), Vec::new());
        for (cell, column) in columns.iter().enumerate() {
            let is_chosen = options.columns.chooses(&format!("{id}.{}", column.name))?;
            match Member::new(database, column, cell, definition, &types) {
                Some(member) if is_chosen => members.push(member),
                Some(member) if key.contains(&column.name) => key_only.push(member),
                None if is_chosen => warnings.push(format!(
                    "The column {id}.{} is left out, because its type is unknown. To get it, set include.unknown.datatypes=true.",
                    column.name
                )),
                Some(_) | None => {}
            }
        }
        let row_width = members.len();
        members.append(&mut key_only);
        let key = places(id, &members, &key)?;
        let topic = options.topic(&id.schema, &id.name);
        let adjusted = || Vec::from_iter(topic.split('.').map(avro_name)).join(".");
        let namespace = if options.adjusts_schema_names { adjusted() } else { topic.clone() };
        let (schemas, summary) = (Schemas::new(&namespace, &members, row_width, &key), summary(columns, &types));
        Ok(Layout {
            id: id.clone(),
            topic: topic.into(),
            schemas,
            summary,
            warnings,
            placeholders: 0,
            namespace,
            is_partitioned: definition.is_partitioned,
            members,
            row_width,
            key,
        })
    }

    pub fn columns(&self) -> impl Iterator<Item = &str> {
        self.members.iter().map(|member| member.column.name.as_str())
    }

    /// Fails if the log can't tell the old key of an updated or deleted row.
    pub fn check_identity(&self) -> Result<(), String> {
        if self.key.iter().all(|place| self.members[*place].column.is_identity) {
            return Ok(());
        }
        Err(format!("The replica identity of {} lacks columns of its key. Run {}", self.id, self.full_identity_statement()))
    }

    pub fn full_identity_statement(&self) -> String {
        let partitions = if self.is_partitioned { " and the same for each of its partitions." } else { "" };
        format!("ALTER TABLE {} REPLICA IDENTITY FULL;{partitions}", self.id.quoted())
    }

    /// Whether two rows have different keys.
    pub fn changes_key(&self, old: &[Cell<'_>], new: &[Cell<'_>]) -> bool {
        let mut cells = self.key.iter().map(|place| self.members[*place].cell);
        cells.any(|cell| new.get(cell) != old.get(cell) && new.get(cell) != Some(&Cell::Unchanged))
    }

    /// The values of a new row. What it has left unchanged comes from the old one, which may be empty.
    pub fn new_values(&mut self, cells: &[Cell<'_>], old: &[Cell<'_>]) -> Result<Vec<Value>, String> {
        self.values(cells, old, false)
    }

    /// Fails if an update may have set a value that sinks take as unchanged. They can't rely on `before`, which transforms drop.
    pub fn check_update(&self, old: &[Cell<'_>], new: &[Cell<'_>], values: &[Value], form: &Placeholder) -> Result<(), String> {
        let is_set = |cell: usize| new.get(cell) != Some(&Cell::Unchanged) && new.get(cell) != old.get(cell);
        match self.members.iter().zip(values).find(|(member, value)| form.matches(value) && is_set(member.cell)) {
            Some((member, _)) => Err(format!(
                "column {}: its value looks like the placeholder of an unchanged one. \
                 Set unavailable.value.placeholder to a private text, here and in the sinks",
                member.column.name
            )),
            None => Ok(()),
        }
    }

    /// The values of an old row, which has only the columns of the identity.
    pub fn old_values(&mut self, cells: &[Cell<'_>]) -> Result<Vec<Value>, String> {
        let is_missing = |member: &Member| !member.field.schema.is_optional() && cells.get(member.cell) == Some(&Cell::Null);
        if self.is_partitioned && self.key.iter().any(|place| is_missing(&self.members[*place])) {
            return Err("its partition has not logged its key. Reset the connector to copy the tables again".to_owned());
        }
        self.values(cells, &[], true)
    }

    fn values(&mut self, cells: &[Cell<'_>], earlier: &[Cell<'_>], is_old: bool) -> Result<Vec<Value>, String> {
        let mut values = Vec::with_capacity(self.members.len());
        for place in 0..self.members.len() {
            let Member { column, cell, kind, field } = &self.members[place];
            let value = match (cells.get(*cell), earlier.get(*cell)) {
                (Some(Cell::Text(text)), _) | (Some(Cell::Unchanged), Some(Cell::Text(text))) => {
                    str::from_utf8(text).map_err(|error| error.to_string()).and_then(|text| kind.parse(text))
                }
                (Some(Cell::Unchanged), _) => {
                    self.placeholders += 1;
                    kind.placeholder().ok_or_else(|| format!("the log lacks its value. Run {}", self.full_identity_statement()))
                }
                (Some(Cell::Null), _) if is_old && !column.is_identity && !field.schema.is_optional() => {
                    Ok(field.schema.default().cloned().unwrap_or_else(|| kind.zero()))
                }
                (Some(Cell::Null), _) => Ok(Value::Null),
                (None, _) => Err("the row ends before it".to_owned()),
            };
            let value = value.map_err(|why| format!("column {}: {why}", column.name))?;
            if value.is_null() && !field.schema.is_optional() {
                self.allow_null(place);
            }
            values.push(value);
        }
        Ok(values)
    }

    /// The column got its `NOT NULL` after this change.
    fn allow_null(&mut self, place: usize) {
        let field = &mut self.members[place].field;
        field.schema = field.schema.clone().optional();
        self.schemas = Schemas::new(&self.namespace, &self.members, self.row_width, &self.key);
    }

    pub fn key(&self, values: &[Value]) -> Data {
        if self.key.is_empty() {
            return Data::default();
        }
        let values: std::sync::Arc<[Value]> = self.key.iter().map(|place| values[*place].clone()).collect();
        Data::new(&self.schemas.key, Value::structure(&self.schemas.key, values))
    }

    pub fn row(&self, mut values: Vec<Value>) -> Value {
        values.truncate(self.row_width);
        Value::structure(&self.schemas.row, values)
    }
}

impl Member {
    fn new(database: &Database, column: &Column, cell: usize, definition: &Definition, types: &PgTypes) -> Option<Member> {
        // A type that was dropped since the change still has its text.
        let type_oid = if types.contains_key(&column.type_oid) { column.type_oid } else { TEXT_OID };
        let kind = ColumnType::of(type_oid, column.modifier, types, &database.options.modes)?;
        let attribute = definition.attributes.iter().find(|attribute| attribute.column.name == column.name);
        let default =
            attribute.filter(|attribute| attribute.column.type_oid == type_oid).and_then(|same| same.default.as_deref());
        let schema = kind.schema(attribute.is_none_or(|attribute| !attribute.is_required), default);
        let name = if database.options.adjusts_field_names { avro_name(&column.name) } else { column.name.clone() };
        // The stream names the identity of a partitioned table, but each partition logs its own.
        let is_logged = !definition.is_partitioned || attribute.is_none_or(|attribute| attribute.column.is_identity);
        let column = Column { is_identity: column.is_identity && is_logged, ..column.clone() };
        Some(Member { column, cell, kind, field: Field::new(&name, schema) })
    }
}

impl Schemas {
    fn new(namespace: &str, members: &[Member], row_width: usize, key: &[usize]) -> Schemas {
        let key = Schema::of_fields(key.iter().map(|place| members[*place].field.clone()).collect());
        let row = Schema::of_fields(members[..row_width].iter().map(|member| member.field.clone()).collect());
        let row = row.optional().named(&format!("{namespace}.Value"));
        Schemas { key: key.named(&format!("{namespace}.Key")), envelope: events::envelope_schema(namespace, &row), row }
    }
}

/// The places of the key's columns, among members whose fields must have different names.
fn places(id: &TableId, members: &[Member], key: &[String]) -> Result<Vec<usize>> {
    let mut names = BTreeSet::new();
    if let Some(twin) = members.iter().find(|member| !names.insert(&member.field.name)) {
        return Err(Error::Fatal(format!(
            "Two columns of {id} become the field {}. Rename one, or leave it out.",
            twin.field.name
        )));
    }
    let missing = |name| {
        Error::Fatal(format!(
            "The key of {id} needs the column {name}, which is not published or has an unknown type. \
             Set message.key.columns, or include.unknown.datatypes=true."
        ))
    };
    key.iter().map(|name| members.iter().position(|member| member.column.name == *name).ok_or_else(|| missing(name))).collect()
}

fn summary(columns: &[Column], types: &PgTypes) -> String {
    let type_name = |column: &Column| types.get(&column.type_oid).map_or("text", |found| found.name.as_str());
    Vec::from_iter(columns.iter().map(|column| format!("{} {}", column.name, type_name(column)))).join(", ")
}

fn avro_name(name: &str) -> String {
    let start = if name.starts_with(|letter: char| letter.is_ascii_digit()) { "_" } else { "" };
    format!("{start}{}", name.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_"))
}
