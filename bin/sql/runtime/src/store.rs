//! [`Store`]: the local copy of a changelog, which the host provides.

use crate::status::{Status, Warnings};
use ottla_client_core::Exchange;
use ottla_sql_engine::{StateError, StateRead};

/// Changed entries in the order of their keys. `None` deletes one.
pub type Changes<'a, 'b> = &'a mut dyn Iterator<Item = (&'b [u8], Option<&'b [u8]>)>;

/// Whether pull queries may read a store.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Progress {
    /// They may not: it is old, or has only a part of a transaction.
    Behind,
    /// It has the state of the last commit.
    Current,
}

/// A sorted map with one query's committed state. A crash may undo any number of its last writes, but each one as a whole.
pub trait Store: StateRead {
    /// Writes all changes, or none.
    fn apply(&mut self, changes: Changes<'_, '_>, progress: Progress) -> Result<(), StateError>;

    /// Deletes all entries.
    fn clear(&mut self) -> Result<(), StateError>;

    /// The memory that the query may use now for fetched records, uncommitted changes and unsent results together.
    fn buffer_bytes(&self) -> usize;

    /// The query may not read for a long time, so the store should release its snapshot. Fails if the store is broken.
    fn release(&mut self) -> Result<(), StateError> {
        Ok(())
    }
}

/// The surroundings of a runner during one poll.
pub(crate) struct Host<'a> {
    pub(crate) exchange: &'a mut Exchange,
    /// Milliseconds since 1970.
    pub(crate) now_ms: i64,
    pub(crate) store: &'a mut dyn Store,
    pub(crate) status: &'a mut Status,
    pub(crate) warnings: &'a mut Warnings,
}
