//! The table with a row for each connector's checkpoint. It is in the session's default schema.

use super::names::TableName;
use ottla_connect_postgres::{OFFSETS_TABLE, Statement, quote_literal};
use ottla_connect_runtime::{Io, Mutant, Swap};

const ITS_ROW: &str = "group_id = $1 AND connector = $2";

pub(super) fn table() -> TableName {
    TableName { schema: None, name: OFFSETS_TABLE.to_owned() }
}

pub(super) fn creation() -> String {
    format!(
        "CREATE TABLE {OFFSETS_TABLE} (group_id text, connector text, checkpoint text NOT NULL, PRIMARY KEY (group_id, connector))"
    )
}

pub(super) fn read(io: &Io) -> Statement {
    statement(io, format!("SELECT checkpoint FROM {OFFSETS_TABLE} WHERE {ITS_ROW}"), &[])
}

pub(super) fn removal(io: &Io) -> String {
    let [group, connector] = [&io.names().group, &io.names().connector].map(|name| quote_literal(name));
    format!("DELETE FROM {OFFSETS_TABLE} WHERE group_id = {group} AND connector = {connector}")
}

/// Changes one row, or none if it has another checkpoint. The row's lock then keeps other workers out until the commit.
pub(super) fn swap(io: &Io, swap: Swap<'_>) -> Statement {
    let update = format!("UPDATE {OFFSETS_TABLE} SET checkpoint = $3 WHERE {ITS_ROW}");
    match swap.expected {
        None => statement(io, format!("INSERT INTO {OFFSETS_TABLE} VALUES ($1, $2, $3) ON CONFLICT DO NOTHING"), &[swap.next]),
        Some(_) if io.has(Mutant::OffsetsWithoutCompare) => statement(io, update, &[swap.next]),
        Some(expected) => statement(io, update + " AND checkpoint = $4", &[swap.next, expected]),
    }
}

fn statement(io: &Io, sql: String, more: &[&str]) -> Statement {
    let names = [io.names().group.as_str(), &io.names().connector];
    Statement::new(sql, names.iter().chain(more).map(|&text| Some(text.to_owned())).collect())
}
