//! The statement of one row. Names are in quotes, and values are parameters.

use super::options::InsertMode;
use super::row::{Cell, Operation, Row};
use super::table::Table;
use super::{rounding, text, types};
use ottla_connect_data::DataError;
use ottla_connect_postgres::{Statement, quote_identifier};

pub(super) fn of(row: &Row, table: &Table) -> Result<Statement, DataError> {
    if let Some(cell) = row.unchanged.iter().find(|cell| !table.columns.contains_key(&cell.column)) {
        return Err(missing_column(row, cell));
    }
    let is_stored = |cell: &&Cell| table.columns.get(&cell.column).is_none_or(|column| !column.is_generated);
    let cells: Vec<&Cell> = row.key.iter().chain(row.others.iter().filter(is_stored)).collect();
    let parameters = cells.iter().map(|cell| parameter(row, table, cell)).collect::<Result<_, _>>()?;
    let columns: Vec<String> = cells.iter().map(|cell| quote_identifier(&cell.column)).collect();
    Ok(Statement::new(sql(row, &columns), parameters))
}

fn missing_column(row: &Row, cell: &Cell) -> DataError {
    let addition = format!("ALTER TABLE {} ADD COLUMN {} {}", row.table, quote_identifier(&cell.column), types::of(&cell.schema));
    DataError(format!("the table lacks a column. Set schema.evolution=basic, or run: {addition}"))
}

fn parameter(row: &Row, table: &Table, cell: &Cell) -> Result<Option<String>, DataError> {
    let column = table.columns.get(&cell.column).ok_or_else(|| missing_column(row, cell))?;
    if cell.value.is_null() {
        return Ok(None);
    }
    let text = text::of(&cell.schema, &cell.value, &column.type_name).map_err(|error| error.in_field(&cell.column))?;
    if let Some(wider) = rounding::wider_type(&column.type_name, column.modifier, &text) {
        let change = format!("ALTER TABLE {} ALTER COLUMN {} TYPE {wider}", row.table, quote_identifier(&cell.column));
        return Err(DataError(format!("a column would round the record's value. Widen it, as in: {change}")));
    }
    Ok(Some(text))
}

/// `columns` begins with those of the key.
fn sql(row: &Row, columns: &[String]) -> String {
    let (table, keys) = (&row.table, row.key.len());
    let equations = || Vec::from_iter(columns.iter().zip(1..).map(|(column, number)| format!("{column} = ${number}")));
    // A large value is never null. A column that is new, as after a rename in the source, has nothing to keep.
    let has_value = |cell: &Cell| format!(" AND {} IS NOT NULL", quote_identifier(&cell.column));
    let condition = || equations()[..keys].join(" AND ") + String::from_iter(row.unchanged.iter().map(has_value)).as_str();
    let insert = || {
        let values = Vec::from_iter((1..=columns.len()).map(|number| format!("${number}")));
        format!("INSERT INTO {table} ({}) OVERRIDING SYSTEM VALUE VALUES ({})", columns.join(", "), values.join(", "))
    };
    match row.operation {
        Operation::Truncate => format!("TRUNCATE {table}"),
        Operation::Delete => format!("DELETE FROM {table} WHERE {}", condition()),
        Operation::Write(InsertMode::Insert) => insert(),
        // There is nothing to set, but the count tells whether the row exists.
        Operation::Write(InsertMode::Update) if keys == columns.len() => format!("SELECT FROM {table} WHERE {}", condition()),
        Operation::Write(InsertMode::Update) => {
            format!("UPDATE {table} SET {} WHERE {}", equations()[keys..].join(", "), condition())
        }
        Operation::Write(InsertMode::Upsert) => {
            let changes = Vec::from_iter(columns[keys..].iter().map(|column| format!("{column} = EXCLUDED.{column}")));
            let action = if changes.is_empty() { "NOTHING".to_owned() } else { format!("UPDATE SET {}", changes.join(", ")) };
            format!("{} ON CONFLICT ({}) DO {action}", insert(), columns[..keys].join(", "))
        }
    }
}
