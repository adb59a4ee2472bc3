//! [`Snapshot`]: a query's table at one moment.

use super::file::{Raw, StateFile, table};
use ottla_sql_engine::{StateError, StateRead};
use redb::{ReadOnlyTable, ReadableDatabase, ReadableTable, TableError};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

/// Committed state. Later commits don't change it.
pub struct Snapshot {
    /// `None` before the query's first write.
    table: Option<ReadOnlyTable<Raw, Raw>>,
    file: Arc<StateFile>,
}

impl Snapshot {
    pub(super) fn new(file: &Arc<StateFile>, name: &str) -> Result<Snapshot, StateError> {
        let table = file.access(|database| match database.begin_read()?.open_table(table(name)) {
            Err(TableError::TableDoesNotExist(_)) => Ok(None),
            table => Ok(Some(table?)),
        })?;
        Ok(Snapshot { table, file: file.clone() })
    }
}

impl StateRead for Snapshot {
    fn get(&mut self, key: &[u8], value: &mut Vec<u8>) -> Result<bool, StateError> {
        value.clear();
        let Some(table) = &self.table else { return Ok(false) };
        self.file.access(|_| Ok(table.get(key)?.inspect(|found| value.extend_from_slice(found.value())).is_some()))
    }

    fn scan(&mut self, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> bool) -> Result<(), StateError> {
        let Some(table) = &self.table else { return Ok(()) };
        // A panic within `access` counts as damage of the file, which all queries share. A bug in one query's `visit` is none.
        let visited = self.file.access(|_| {
            for entry in table.range(from..to)? {
                let (key, value) = entry?;
                let (key, value) = (key.value(), value.value());
                match catch_unwind(AssertUnwindSafe(|| visit(key, value))) {
                    Ok(true) => {}
                    end => return Ok(end.err()),
                }
            }
            Ok(None)
        })?;
        visited.map_or(Ok(()), |panic| resume_unwind(panic))
    }
}
