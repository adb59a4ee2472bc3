//! [`StateFile`]: the `redb` database. After its first error, each call fails.

use super::share_of;
use crate::threads::lock;
use ottla_sql_engine::StateError;
use redb::{Database, Durability, ReadableDatabase, TableDefinition, TableHandle, WriteTransaction};
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::{Mutex, OnceLock};
use std::time::{Duration, Instant};

/// The time between two fsyncs. A crash undoes the writes since the last one, and the queries read them from their changelogs.
const SYNC_INTERVAL: Duration = Duration::from_secs(5);

/// The type of keys and values.
pub(super) type Raw = &'static [u8];

pub(super) struct StateFile {
    /// `None` only during the drop.
    database: Option<Database>,
    /// The tables that pull queries may read.
    pub(super) current: Mutex<BTreeSet<String>>,
    last_sync: Mutex<Instant>,
    failure: OnceLock<String>,
}

impl StateFile {
    pub(super) fn open(path: &Path, memory_bytes: usize) -> Result<StateFile, String> {
        let open =
            || Ok(Database::builder().set_cache_size(share_of(memory_bytes)).set_check_integrity_on_open(true).create(path)?);
        let (database, last_sync) = (Some(catch(open)?), Mutex::new(Instant::now()));
        Ok(StateFile { database, current: Mutex::default(), last_sync, failure: OnceLock::new() })
    }

    pub(super) fn failure(&self) -> Option<&str> {
        self.failure.get().map(String::as_str)
    }

    pub(super) fn check(&self) -> Result<(), StateError> {
        self.failure().map_or(Ok(()), |why| Err(failed(why)))
    }

    /// Each use of the database goes through this.
    pub(super) fn access<T>(&self, work: impl FnOnce(&Database) -> Result<T, redb::Error>) -> Result<T, StateError> {
        self.check()?;
        catch(|| work(self.database.as_ref().expect("open until the drop")))
            .map_err(|why| failed(self.failure.get_or_init(|| why)))
    }

    pub(super) fn write(&self, work: impl FnOnce(&WriteTransaction) -> Result<(), redb::Error>) -> Result<(), StateError> {
        self.access(|database| {
            let mut transaction = database.begin_write()?;
            work(&transaction)?;
            let mut last_sync = lock(&self.last_sync);
            let is_sync_due = last_sync.elapsed() >= SYNC_INTERVAL;
            transaction.set_durability(if is_sync_due { Durability::Immediate } else { Durability::None })?;
            transaction.commit()?;
            if is_sync_due {
                *last_sync = Instant::now();
            }
            Ok(())
        })
    }

    pub(super) fn remove(&self, name: &str) -> Result<(), StateError> {
        lock(&self.current).remove(name);
        self.write(|transaction| Ok(transaction.delete_table(table(name)).map(drop)?))
    }

    pub(super) fn names(&self) -> Result<Vec<String>, StateError> {
        self.access(|database| Ok(database.begin_read()?.list_tables()?.map(|table| table.name().to_owned()).collect()))
    }
}

/// A database commits once more when it closes, and may meet its damage again. The next start checks the file anyway.
impl Drop for StateFile {
    fn drop(&mut self) {
        let _ = catch(|| Ok(self.database.take().map(Database::close)));
    }
}

pub(super) fn table(name: &str) -> TableDefinition<'_, Raw, Raw> {
    TableDefinition::new(name)
}

fn failed(why: &str) -> StateError {
    StateError(format!("the state file has failed: {why}"))
}

/// `redb` verifies checksums only when it opens a file. It may panic at a page that was damaged later.
fn catch<T>(work: impl FnOnce() -> Result<T, redb::Error>) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(work)).map_err(|_| "a page is damaged".to_owned())?.map_err(|error| error.to_string())
}
