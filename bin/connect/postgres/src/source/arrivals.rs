//! Tables that are already published when they appear. A copy would lack the rows that came and went, as those of an outbox do.

use super::catalog::{self, TableId};
use super::position::{Arrival, Bookmark, Position, Progress};
use super::tables::Survey;
use super::{Database, check};
use crate::quote_literal;
use ottla_connect_runtime::{Error, Findings, Result};

/// Takes up a table that the stream has found first. If it is not fit, the stream waits, and its changes stay in the slot.
pub(super) async fn admit(database: &mut Database, position: &mut Position, id: &TableId) -> Result<()> {
    let survey = Survey::take(database).await?;
    let due = catalog::log_end(&mut database.session).await?;
    let table = survey.table(id.oid);
    if let Some(table) = table {
        let known = survey.tables.iter().filter(|table| position.tables.contains_key(&table.id.oid));
        let topics = known.map(|table| database.options.topic(&table.id.schema, &table.id.name)).collect();
        let mut findings = Findings { topics, ..Findings::default() };
        check::table(database, &survey, table, false, &mut findings).await?;
        check::conclude(&database.io, &findings).map_err(Error::Outage)?;
    }
    let progress = Progress {
        schema: id.schema.clone(),
        name: id.name.clone(),
        file: table.map_or(0, |table| table.file),
        copy: Some(Bookmark { due, ..Bookmark::default() }),
        until: table.is_none().then_some(due),
        arrival: Some(Arrival::Seen),
        ..Progress::default()
    };
    if table.is_none() && position.tables.values().all(|known| known.full_name() != id.full_name()) {
        position.vacate(id.full_name());
    }
    position.tables.insert(id.oid, progress);
    Ok(())
}

/// A table needs no copy if the stream has had all its changes. One that was ever unlogged has another file.
pub(super) async fn spare_copies(database: &mut Database, position: &mut Position) -> Result<()> {
    let Some(missed) = &mut position.missed else { return Ok(()) };
    for (oid, table) in &mut position.tables {
        if table.arrival.is_none() || !table.is_due(position.lsn) || missed.contains(*oid) {
            continue;
        }
        let sql = format!(
            "/* streamed */ SELECT 1 FROM pg_class c, pg_publication
            WHERE c.oid = {oid} AND relfilenode = c.oid AND pubname = {} AND puballtables AND NOT pubviaroot",
            quote_literal(&database.options.publication)
        );
        if database.session.query(&sql).await?.is_empty() {
            missed.insert(*oid);
        } else {
            table.copy = None;
        }
    }
    Ok(())
}
