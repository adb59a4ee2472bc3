//! [`Stores`]: the local state of all queries, in one `redb` file and within one memory limit.
//!
//! ```text
//! state-1.redb   a table for each query, under its transactional id, with the keys and values of its changelog
//! lock           empty; the running server has locked it
//! ```
//!
//! The number in the name is the version of this layout. The file is only a copy of the changelogs. So the server checks all of its
//! checksums at the start, and replaces it with an empty one after any error.
//!
//! The limit is for the whole process. Beside the program's own needs, it has six *shares*. One is the cache of the file, and the
//! queries divide another for their buffers. HTTP requests and their answers have three. The last is for requests to the brokers,
//! and for memory that the allocator has not returned.

mod file;
mod query_store;
mod snapshot;
mod sorted_writes;
#[cfg(test)]
mod tests;

pub use query_store::QueryStore;
pub use snapshot::Snapshot;

use crate::threads::lock;
use file::StateFile;
use slog::{Logger, warn};
use std::fs::{File, TryLockError};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex};

/// The memory limit of a server without the setting.
pub const MEMORY_BYTES_DEFAULT: usize = 256 * 1024 * 1024;
/// The lowest memory limit that a server can keep.
pub const MEMORY_BYTES_MIN: usize = 96 * 1024 * 1024;
/// The resident code of the program, and the memory of an idle server.
const PROGRAM_BYTES: usize = 48 * 1024 * 1024;
const FILE_NAME: &str = "state-1.redb";

/// The state folder of a server.
#[derive(Clone)]
pub struct Stores(Arc<Folder>);

struct Folder {
    path: PathBuf,
    memory_bytes: usize,
    file: Mutex<Arc<StateFile>>,
    /// The number of queries that share the buffers.
    queries: AtomicUsize,
    log: Logger,
    _lock: File,
}

impl Stores {
    /// Creates the folder if necessary, and locks it.
    pub fn open(folder: &Path, memory_bytes: usize, log: Logger) -> Result<Stores, String> {
        let unusable = |why: String| format!("can't use the state folder {}: {why}; see --state-dir", folder.display());
        let (lock, path) = (lock_folder(folder).map_err(unusable)?, folder.join(FILE_NAME));
        let file = StateFile::open(&path, memory_bytes).or_else(|why| replace(&path, memory_bytes, &log, &why));
        let file = Mutex::new(Arc::new(file.map_err(unusable)?));
        Ok(Stores(Arc::new(Folder { path, memory_bytes, file, queries: AtomicUsize::new(0), log, _lock: lock })))
    }

    /// The store for a query's runner. A name may have only one at a time. After an error, a store stays useless: take another.
    pub fn store(&self, name: &str) -> QueryStore {
        QueryStore::new(self.0.clone(), self.file(), name)
    }

    /// A query's committed state, or `None` until it is restored. While a snapshot exists, the file can't reuse its space.
    pub fn snapshot(&self, name: &str) -> Result<Option<Snapshot>, String> {
        let file = self.file();
        let current = lock(&file.current);
        current.contains(name).then(|| Snapshot::new(&file, name).map_err(|error| error.0)).transpose()
    }

    /// Deletes the state of a query that has ended.
    pub fn remove(&self, name: &str) -> Result<(), String> {
        self.file().remove(name).map_err(|error| error.0)
    }

    /// The queries that have state here.
    pub fn names(&self) -> Result<Vec<String>, String> {
        self.file().names().map_err(|error| error.0)
    }

    /// The size of the file.
    pub fn file_bytes(&self) -> u64 {
        std::fs::metadata(&self.0.path).map_or(0, |metadata| metadata.len())
    }

    /// Replaces a failed file first. If that fails too, the old one goes on reporting its error.
    fn file(&self) -> Arc<StateFile> {
        let Folder { path, memory_bytes, file, log, .. } = &*self.0;
        let mut file = lock(file);
        if let Some(Ok(empty)) = file.failure().map(|why| replace(path, *memory_bytes, log, why)) {
            *file = Arc::new(empty);
        }
        file.clone()
    }
}

/// The memory that all HTTP requests and their answers share.
pub(crate) fn request_bytes(memory_bytes: usize) -> usize {
    3 * share_of(memory_bytes)
}

fn share_of(memory_bytes: usize) -> usize {
    memory_bytes.saturating_sub(PROGRAM_BYTES) / 6
}

fn lock_folder(folder: &Path) -> Result<File, String> {
    // The state has the content of topics, which other users of the machine may not be allowed to read.
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder).map_err(|why| why.to_string())?;
    let lock = File::options().create(true).append(true).open(folder.join("lock")).map_err(|why| why.to_string())?;
    match lock.try_lock() {
        Ok(()) => Ok(lock),
        Err(TryLockError::WouldBlock) => Err("another SQL server uses it".to_owned()),
        Err(TryLockError::Error(why)) => Err(why.to_string()),
    }
}

fn replace(path: &Path, memory_bytes: usize, log: &Logger, why: &str) -> Result<StateFile, String> {
    warn!(log, "The state file is unusable, so the queries rebuild it from their changelogs"; "file" => %path.display(), "why" => why);
    if path.exists() {
        std::fs::remove_file(path).map_err(|why| why.to_string())?;
    }
    StateFile::open(path, memory_bytes)
}
