//! [`QueryStore`]: the runtime's [`Store`] on one table of the state file.

use super::file::{StateFile, table};
use super::{Folder, Snapshot, share_of, sorted_writes};
use crate::threads::lock;
use ottla_sql_engine::{StateError, StateRead};
use ottla_sql_runtime::{Changes, Progress, Store};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// With less, a query would spend its time on commits.
pub(super) const BUFFER_BYTES_MIN: usize = 128 * 1024;
/// More makes a query no faster, and its transactions longer.
pub(super) const BUFFER_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The state of one query.
pub struct QueryStore {
    name: String,
    snapshot: Option<Snapshot>,
    file: Arc<StateFile>,
    folder: Arc<Folder>,
}

impl QueryStore {
    pub(super) fn new(folder: Arc<Folder>, file: Arc<StateFile>, name: &str) -> QueryStore {
        folder.queries.fetch_add(1, Ordering::Relaxed);
        // Another server may have run the query since the last runner here.
        lock(&file.current).remove(name);
        QueryStore { name: name.to_owned(), snapshot: None, file, folder }
    }

    fn snapshot(&mut self) -> Result<&mut Snapshot, StateError> {
        match &mut self.snapshot {
            Some(snapshot) => Ok(snapshot),
            none @ None => Ok(none.insert(Snapshot::new(&self.file, &self.name)?)),
        }
    }
}

impl Drop for QueryStore {
    fn drop(&mut self) {
        self.folder.queries.fetch_sub(1, Ordering::Relaxed);
    }
}

impl StateRead for QueryStore {
    fn get(&mut self, key: &[u8], value: &mut Vec<u8>) -> Result<bool, StateError> {
        self.snapshot()?.get(key, value)
    }

    fn scan(&mut self, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> bool) -> Result<(), StateError> {
        self.snapshot()?.scan(from, to, visit)
    }
}

impl Store for QueryStore {
    fn apply(&mut self, changes: Changes<'_, '_>, progress: Progress) -> Result<(), StateError> {
        self.release()?;
        if progress == Progress::Behind {
            lock(&self.file.current).remove(&self.name);
        }
        self.file.write(|transaction| sorted_writes::write(&mut transaction.open_table(table(&self.name))?, changes))?;
        if progress == Progress::Current {
            lock(&self.file.current).insert(self.name.clone());
        }
        Ok(())
    }

    fn clear(&mut self) -> Result<(), StateError> {
        self.release()?;
        self.file.remove(&self.name)
    }

    fn buffer_bytes(&self) -> usize {
        (share_of(self.folder.memory_bytes) / self.folder.queries.load(Ordering::Relaxed))
            .clamp(BUFFER_BYTES_MIN, BUFFER_BYTES_MAX)
    }

    fn release(&mut self) -> Result<(), StateError> {
        self.snapshot = None;
        self.file.check()
    }
}
