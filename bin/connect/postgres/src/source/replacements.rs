//! Finds a table under a name whose topic has other rows. No change would ever remove those from the targets.

use super::Database;
use super::catalog::TableId;
use super::lsn::Lsn;
use super::position::{Position, Progress};
use super::tables::Survey;
use ottla_connect_runtime::{Error, Result};

/// Notes the names that tables have left since the last look, and fails if one is in use again.
pub(super) fn in_catalog(database: &Database, survey: &Survey, position: &mut Position, is_accepted: bool) -> Result<()> {
    let has_left = |(oid, known): &(&u32, &Progress)| {
        known.until.is_none()
            && (known.has_records() || known.arrival.is_some())
            && survey.table(**oid).is_none_or(|table| table.id.full_name() != known.full_name())
    };
    for name in Vec::from_iter(position.tables.iter().filter(has_left).map(|(_, known)| known.full_name())) {
        position.vacate(name);
    }
    let mut vacated = Vec::new();
    for (schema, name) in &position.vacated {
        match survey.tables.iter().find(|table| table.id.name == *name && table.id.schema == *schema) {
            Some(table) if !is_accepted => return Err(gap(database, &table.id)),
            None if database.options.chooses(schema, name)? => vacated.push((schema.clone(), name.clone())),
            Some(_) | None => {}
        }
    }
    position.vacated = vacated;
    Ok(())
}

/// The same for the name that a table has in a commit. That also shows what happened between two looks.
pub(super) fn in_stream(database: &Database, position: &mut Position, id: &TableId, commit: Lsn) -> Result<()> {
    if position.accepts(commit) {
        return Ok(());
    }
    let name = id.full_name();
    let is_vacated = position.vacated.contains(&name);
    match position.tables.get(&id.oid) {
        None if is_vacated || position.tables.values().any(|known| known.full_name() == name) => return Err(gap(database, id)),
        Some(known) if known.full_name() != name && !is_vacated && known.has_records() && !known.copy_covers(commit) => {
            position.vacate(known.full_name());
        }
        Some(_) | None => {}
    }
    Ok(())
}

fn gap(database: &Database, id: &TableId) -> Error {
    database.table_gap(&format!("the table {id} was replaced, or has had another name for a time"))
}
