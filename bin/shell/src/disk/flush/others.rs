//! [`OtherSyncs`]: the fsyncs of a journal. They run on its own threads, so that no append queues behind a checkpoint.

use super::Shared;
use crate::disk::parallel::in_parts;
use crate::disk::{Fence, ignore_missing};
use ottla_core::disk::FileName;
use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

/// The time between two looks at the engine's running fsyncs.
const PAUSE: Duration = Duration::from_millis(1);

/// Access to the system calls and the metrics of a flush engine.
#[derive(Debug)]
pub(in crate::disk) struct OtherSyncs(pub(super) Arc<Shared>);

impl OtherSyncs {
    /// Writes a frame with `write`, and fsyncs it.
    pub fn journal(&self, file: &File, write: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let (begun, _announced) = (Instant::now(), self.0.report.gate().fsync());
        write()?;
        self.0.syncs.journal(file)?;
        self.0.report.flushed(begun.elapsed(), self.0.start.elapsed().as_secs());
        Ok(())
    }

    /// Fails if the file system knows of a failed write to any file.
    pub fn closed_files(&self) -> io::Result<()> {
        self.0.syncs.closed_files()
    }

    /// Fsyncs segments that have about `bytes` to write. The caller then has to look whether the folder has failed.
    pub fn segments(&self, paths: &[(FileName, PathBuf)], bytes: usize) -> io::Result<()> {
        let syncs = self.0.syncs.as_ref();
        if !syncs.checkpoint(paths.len(), bytes) {
            // A segment that has vanished is damage, which the core repairs.
            let sync = |(name, path): &(FileName, PathBuf)| {
                ignore_missing(File::open(path).and_then(|file| syncs.data(*name, &file)))
                    .map_err(|error| io::Error::other(format!("{} can't be flushed: {error}", path.display())))
            };
            in_parts(paths, |part| part.iter().try_for_each(sync)).into_iter().collect::<io::Result<()>>()?;
        }
        // The kernel does not tell a new handle of an error that the engine has got. So the engine must have time to report it.
        let running =
            Fence(Arc::downgrade(&std::mem::take(&mut self.0.state.lock().unwrap_or_else(PoisonError::into_inner).era)));
        while !running.is_passed() {
            std::thread::sleep(PAUSE);
        }
        Ok(())
    }
}
