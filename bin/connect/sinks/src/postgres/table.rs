//! [`Table`]: what the catalog says about a table, and the statements that create or extend one.

use super::names::TableName;
use super::row::{Cell, Row};
use super::{text, types};
use ottla_connect_data::{DataError, Schema, Value};
use ottla_connect_postgres::{Answer, Statement, quote_identifier, quote_literal};
use std::collections::BTreeMap;

const DESCRIBE: &str = "\
    SELECT c.relkind IN ('r', 'p', 'v', 'f') AND c.relnamespace::regnamespace::text NOT IN ('pg_catalog', 'information_schema'), \
    a.attname, coalesce(format_type(item.typbasetype, NULL) || '[]', format_type(coalesce(nullif(t.typbasetype, 0), t.oid), NULL)), \
    a.attgenerated <> '', greatest(a.atttypmod, t.typtypmod) \
    FROM pg_class c LEFT JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped \
    LEFT JOIN pg_type t ON t.oid = a.atttypid LEFT JOIN pg_type item ON item.oid = t.typelem AND item.typtype = 'd' \
    WHERE c.oid = to_regclass($1)";

/// The name `$1` with the schema in which the table is, or in which it would be created. A view of one table has that table's name.
pub(super) const FULL_NAME: &str = "\
    SELECT coalesce((WITH RECURSIVE used (oid) AS (SELECT to_regclass($1)::oid UNION SELECT refobjid FROM used \
    JOIN pg_rewrite r ON ev_class = used.oid AND ev_type = '1' \
    JOIN pg_depend ON classid = r.tableoid AND objid = r.oid AND refclassid = 'pg_class'::regclass) \
    SELECT min(format('%s.%I', relnamespace::regnamespace, relname)) FROM used JOIN pg_class USING (oid) \
    WHERE relkind IN ('r', 'p', 'f') HAVING count(*) = 1), format('%I.%I', coalesce(parts[cardinality(parts) - 1], \
    (pg_identify_object_as_address('pg_class'::regclass, to_regclass($1), 0)).object_names[1], current_schema(), ''), \
    parts[cardinality(parts)])) FROM parse_ident($1) parts";

pub(super) struct Column {
    /// Without a length, such as `character varying[]`. A domain has that of its base.
    pub type_name: String,
    /// Whether PostgreSQL computes its values.
    pub is_generated: bool,
    /// PostgreSQL's number for a length or a scale.
    pub modifier: Option<usize>,
}

pub(super) struct Table {
    /// Not so for PostgreSQL's own tables, and for an index or a sequence of this name.
    pub takes_rows: bool,
    pub columns: BTreeMap<String, Column>,
}

impl Table {
    pub fn describe(name: &TableName) -> Statement {
        Statement::new(DESCRIBE, vec![Some(name.to_string())])
    }

    /// From the answer to [`Table::describe`]. `None` if there is no such table.
    pub fn of(answer: &Answer) -> Option<Table> {
        let columns = answer.rows.iter().filter_map(|row| {
            Some((
                row.get(1)?.to_owned(),
                Column { type_name: row.text(2).to_owned(), is_generated: row.flag(3), modifier: row.parse(4).ok() },
            ))
        });
        Some(Table { takes_rows: answer.rows.first()?.flag(0), columns: columns.collect() })
    }
}

/// The statement after which the table has all columns of the row. `None` if it has them.
pub(super) fn evolution(table: Option<&Table>, row: &Row) -> Result<Option<String>, DataError> {
    let Some(table) = table else { return creation(row).map(Some) };
    let missing = row.cells().filter(|cell| !table.columns.contains_key(&cell.column));
    // The rows that exist have no value for a new column, so it allows null.
    let additions = missing.map(|cell| Ok(format!("ADD COLUMN {}", definition(cell)?))).collect::<Result<Vec<_>, DataError>>()?;
    Ok((!additions.is_empty()).then(|| format!("ALTER TABLE {} {}", row.table, additions.join(", "))))
}

/// Why a person must add a column of the row, if its default could give the table's rows a value that they never had.
pub(super) fn doubtful_addition(table: &Table, row: &Row) -> Option<String> {
    let cell = row.cells().find(|cell| !table.columns.contains_key(&cell.column) && may_have_stand_in(&cell.schema))?;
    Some(format!(
        "the default of a new column may stand for a function such as now(), so its values in the old rows are unknown. Run: \
         ALTER TABLE {} ADD COLUMN {} {}; add the source's DEFAULT if that is a constant, or else reset the source. Then restart \
         the sink",
        row.table,
        quote_identifier(&cell.column),
        types::of(&cell.schema)
    ))
}

/// Debezium gives a function as the zero of its type, such as 1970, the UUID of zeros, false, or an empty text.
fn may_have_stand_in(schema: &Schema) -> bool {
    let Some(default) = schema.default() else { return false };
    let Ok(text) = text::of(schema, default, &types::of(schema)) else { return false };
    let is_zero = text.contains('0') && text.trim_start_matches("1970-01-01").chars().all(|it| "0 .:+-TZPYMDHS".contains(it));
    is_zero || matches!(default, Value::Boolean(false)) || default.as_i64() == Some(0) || text.is_empty() || text == "{}"
}

fn creation(row: &Row) -> Result<String, DataError> {
    let mut parts = Vec::new();
    for cell in row.cells() {
        parts.push(definition(cell)? + if cell.schema.is_optional() { "" } else { " NOT NULL" });
    }
    if !row.key.is_empty() {
        let key: Vec<String> = row.key.iter().map(|cell| quote_identifier(&cell.column)).collect();
        parts.push(format!("PRIMARY KEY ({})", key.join(", ")));
    }
    Ok(format!("CREATE TABLE {} ({})", row.table, parts.join(", ")))
}

fn definition(Cell { column, schema, .. }: &Cell) -> Result<String, DataError> {
    let type_name = types::of(schema);
    let definition = format!("{} {type_name}", quote_identifier(column));
    let Some(default) = schema.default() else { return Ok(definition) };
    let default = text::of(schema, default, &type_name).map_err(|error| error.in_field(column))?;
    Ok(format!("{definition} DEFAULT {}", quote_literal(&default)))
}
