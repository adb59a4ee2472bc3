//! From PostgreSQL's text to Debezium's schemas and values.
//!
//! The text has the session's fixed styles: ISO dates in UTC, ISO 8601 intervals, bytes in hex, and money of the locale C.
//! A value that its schema can't hold is an error. Debezium writes null there.

mod defaults;
mod kind;
mod lists;
mod modes;
mod numbers;
mod times;
mod values;

pub use modes::Modes;

use kind::Kind;
use ottla_connect_data::envelope::Placeholder;
use ottla_connect_data::limits::DEPTH_MAX;
use ottla_connect_data::{Schema, Type, Value};
use std::collections::BTreeMap;

/// A row of `pg_type`.
#[derive(Clone, Debug, Default)]
pub struct PgType {
    /// `typname`.
    pub name: String,
    /// `typtype`.
    pub kind: u8,
    /// The type of an array's items, or else 0.
    pub element: u32,
    /// What stands between the items of an array.
    pub delimiter: u8,
    /// The type below a domain, or else 0.
    pub base: u32,
    /// The modifier that a domain gives its base.
    pub base_modifier: i32,
    /// The values of an enum.
    pub labels: Vec<String>,
}

/// Types by their ids.
pub type PgTypes = BTreeMap<u32, PgType>;

/// How the values of one column are read.
#[derive(Clone, Debug)]
pub struct ColumnType {
    kind: Kind,
    /// It is required and has no default.
    schema: Schema,
    shows_default: bool,
    placeholder: Option<Value>,
}

impl ColumnType {
    /// `None` if the type is unknown, and the modes leave such columns out.
    #[must_use]
    pub fn of(oid: u32, modifier: i32, types: &PgTypes, modes: &Modes) -> Option<ColumnType> {
        ColumnType::nested(oid, modifier, types, modes, 0)
    }

    fn nested(oid: u32, modifier: i32, types: &PgTypes, modes: &Modes, depth: usize) -> Option<ColumnType> {
        let found = types.get(&oid).filter(|_| depth < DEPTH_MAX)?;
        if found.base != 0 {
            let base = ColumnType::nested(found.base, found.base_modifier.max(modifier), types, modes, depth + 1)?;
            return Some(ColumnType { shows_default: false, ..base });
        }
        let (kind, schema) = if found.element == 0 {
            Kind::of(found, modifier, modes)?
        } else {
            let items = ColumnType::nested(found.element, modifier, types, modes, depth + 1)?;
            let schema = Schema::new(Type::Array(items.schema.clone().optional()));
            (Kind::Array(Box::new(items), found.delimiter.into()), schema)
        };
        let shows_default = defaults::is_shown(found) && schema.fields().is_empty();
        Some(ColumnType { placeholder: placeholder(&kind, &schema, &modes.placeholder), kind, schema, shows_default })
    }

    /// The schema of a column. `default` is its expression, as `pg_get_expr` prints it.
    #[must_use]
    pub fn schema(&self, is_optional: bool, default: Option<&str>) -> Schema {
        let default = default.filter(|_| self.shows_default).and_then(|expression| defaults::value(self, expression));
        self.schema.clone().with_optional(is_optional).with_default(default.unwrap_or_default())
    }

    /// The value of a text. The error does not repeat the text.
    pub fn parse(&self, text: &str) -> Result<Value, String> {
        values::parse(self, text).map_err(str::to_owned)
    }

    /// What stands for a large value that an update has left alone, if the type has room for that.
    #[must_use]
    pub fn placeholder(&self) -> Option<Value> {
        self.placeholder.clone()
    }

    /// What a required column has in an old row that lacks it.
    #[must_use]
    pub fn zero(&self) -> Value {
        if matches!(self.kind, Kind::ZonedTimestamp(_)) {
            return "1970-01-01T00:00:00Z".into();
        }
        values::parse(self, self.kind.zero()).unwrap_or_default()
    }
}

/// Sinks know each of these by [`Placeholder::matches`].
fn placeholder(kind: &Kind, schema: &Schema, form: &Placeholder) -> Option<Value> {
    let numbers = |number: fn(i8) -> Value| Value::Array(form.bytes().iter().map(|byte| number(byte.cast_signed())).collect());
    Some(match (kind, schema.kind()) {
        (Kind::Array(items, _), _) => match (&items.kind, items.schema.kind()) {
            (Kind::Uuid, _) => Value::Array([form.uuid().into()].into()),
            (_, Type::Int16) => numbers(|byte| Value::Int16(byte.into())),
            (_, Type::Int32) => numbers(|byte| Value::Int32(byte.into())),
            (_, Type::Int64) => numbers(|byte| Value::Int64(byte.into())),
            (_, Type::Float32) => numbers(|byte| Value::Float32(byte.into())),
            (_, Type::Float64) => numbers(|byte| Value::Float64(byte.into())),
            (_, _) => Value::Array([items.placeholder()?].into()),
        },
        (Kind::Hstore, _) => lists::hstore_value(vec![(form.text().into(), form.text().into())], schema)?,
        (Kind::Numeric(..), Type::Struct(_)) => Value::structure(schema, [Value::Int32(0), Value::bytes(form.bytes())]),
        (_, Type::String) => form.text().into(),
        (_, Type::Bytes) => Value::bytes(form.bytes()),
        (_, _) => return None,
    })
}
