//! Writes sorted changes to a table.
//!
//! Joins and windows add many neighbouring keys. A cursor inserts those three times as fast as single inserts, and fills the pages.
//! But it is slower for scattered keys. So after each short run, the next changes go in one by one.

use super::file::Raw;
use ottla_sql_runtime::Changes;
use redb::{Error, Table};
use std::iter::Peekable;
use std::ops::Bound;

/// A shorter run does not pay for its cursor.
const RUN_MIN: usize = 4;
const SINGLES_AFTER_SHORT_RUN: usize = 32;

pub(super) fn write(table: &mut Table<'_, Raw, Raw>, changes: Changes<'_, '_>) -> Result<(), Error> {
    let mut changes = changes.peekable();
    while changes.peek().is_some() {
        if insert_run(table, &mut changes)? >= RUN_MIN {
            continue;
        }
        for (key, value) in changes.by_ref().take(SINGLES_AFTER_SHORT_RUN) {
            match value {
                Some(value) => table.insert(key, value)?,
                None => table.remove(key)?,
            };
        }
    }
    Ok(())
}

/// Takes the changes before the next stored key, and returns their number. Deletions among them have nothing to delete.
fn insert_run(table: &mut Table<'_, Raw, Raw>, changes: &mut Peekable<Changes<'_, '_>>) -> Result<usize, Error> {
    let Some(&(first, _)) = changes.peek() else { return Ok(0) };
    let (mut cursor, mut count) = (table.lower_bound_mut(Bound::Included(first))?, 0);
    let stored = cursor.peek_next()?.map(|(key, _)| key.value().to_vec());
    while let Some((key, value)) = changes.next_if(|(key, _)| stored.as_deref().is_none_or(|stored| *key < stored)) {
        if let Some(value) = value {
            cursor.insert_before(key, value)?;
        }
        count += 1;
    }
    cursor.close()?;
    Ok(count)
}
