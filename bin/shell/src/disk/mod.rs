//! [`FileDisk`]: performs the broker's disk operations in one data folder on a real file system. [`Folders`] has one for each
//! folder of `log.dirs`.
//!
//! `FileDisk` implements the disk operations of [`ottla_core::disk`], and lets the core interpret all file content. Appends, and
//! small reads that hit the page cache, run on the caller's thread, which `folders/worker.rs` chooses. Operations that wait for the
//! device run on other threads: fsyncs, other reads, and the creation and deletion of files. An append blocks its caller only
//! while `handles_max` files already wait for an fsync.
//! - `FileDisk` performs the appends to one file in the order in which the broker issued them. Each operation passes the folder's
//!   `journal` first, which takes the small appends to many partitions.
//! - It reports the first failure once. After that it performs and reports nothing.
//! - A full volume does not count as a failure. `FileDisk` truncates the incomplete append, and keeps it in its [`Backlog`].
//! - It caches at most `handles_max` open files. Up to `handles_max` more are open while they wait for an fsync, a few
//!   while they are preallocated, and each thread may have one or two open.

mod flush;
mod folders;
mod found;
mod handles;
mod journal;
mod layout;
mod links;
mod overwrite;
mod parallel;
mod path_error;
mod plain_file;
mod pool;
mod preallocation;
mod read_gate;
mod reads;
mod report;
mod room;
mod salvage;
mod uncached;
mod whole_volume;

pub use flush::sync_folder;
pub use folders::{FolderSpec, Folders};
pub use found::FoundDisk;
pub use journal::counts::{JOURNAL_COUNTS, JournalCounts};
pub use journal::{MarkFormat, OnDamage, Replayed, has_journal, replay_journal};
pub use layout::{Layout, META, partitions_in};
pub use links::Links;
pub use path_error::PathError;
pub use plain_file::PlainFile;
pub use report::Flushes;
pub use room::volume_of;

use bytes::Bytes;
use flush::{Flusher, Hints, NewFile, Syncs};
use handles::Handles;
use ottla_core::disk::{Backlog, DiskAction, DiskOp, DiskStage, FileName};
use ottla_core::ids::{DiskId, LogId};
use overwrite::{Overwrite, Overwrites};
use pool::Pool;
use preallocation::Preallocation;
use reads::Reads;
use report::Report;
use room::is_no_room;
use rustix::buffer::spare_capacity;
use rustix::io::{Errno, pread, pwritev};
use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Instant;

/// One data folder of a running broker.
#[derive(Debug)]
struct FileDisk {
    layout: Layout,
    report: Report,
    handles: Arc<Mutex<Handles>>,
    /// Length of each file after the last append, to check the positions of the core.
    lengths: BTreeMap<FileName, u64>,
    preallocation: Preallocation,
    flusher: Flusher,
    reads: Reads,
    overwrites: Overwrites,
    /// The places of the last inspections, the newest first.
    inspected: Vec<(FileName, u64)>,
    pool: Pool,
    /// Counts operations and writes, so that another thread can see a stall.
    steps: Arc<AtomicU64>,
    /// Each job since the last fence has a clone of it.
    era: Arc<()>,
    backlog: Backlog,
    /// `None` until the format level allows one, and while it is called.
    journal: Option<journal::FolderJournal>,
    /// Whether the journal waits for free space.
    is_journal_stuck: bool,
}

/// The reason why an operation did not succeed.
#[derive(Debug)]
enum Trouble {
    /// The volume is full. The disk has removed the incomplete data.
    NoRoom,
    /// The disk failed.
    Failed(String),
}

impl From<String> for Trouble {
    fn from(reason: String) -> Trouble {
        Trouble::Failed(reason)
    }
}

/// A job of the pool.
#[derive(Debug)]
enum Job {
    Inspect { path: Option<PathBuf>, position: u64, length: u32, doubts_cache: bool },
    Overwrite(Overwrite),
    SyncFolder(PathBuf),
    RemoveFolder { log_id: LogId, folder: PathBuf, parent: PathBuf },
    Truncate { path: PathBuf, length: u64 },
    Remove(Vec<PathBuf>),
    Rename(Vec<(PathBuf, PathBuf)>),
}

/// Stands for the jobs that the pool had at one moment.
#[derive(Debug)]
struct Fence(Weak<()>);

impl Fence {
    fn is_passed(&self) -> bool {
        self.0.strong_count() == 0
    }
}

impl FileDisk {
    /// Starts the threads for a scanned folder. At most about twice `handles_max` files are open.
    fn start(layout: Layout, report: Report, handles_max: usize, syncs: Box<dyn Syncs>) -> io::Result<FileDisk> {
        let handles = Arc::new(Mutex::new(Handles::new(handles_max)));
        let flusher = Flusher::start(report.clone(), handles_max, syncs)?;
        let pool = Pool::start(&report)?;
        let reads = Reads::start(&report, &handles)?;
        let (lengths, backlog, era, overwrites, inspected) = Default::default();
        let preallocation = Preallocation::new(handles_max);
        Ok(FileDisk {
            layout,
            report,
            handles,
            lengths,
            preallocation,
            flusher,
            reads,
            overwrites,
            inspected,
            pool,
            steps: Arc::default(),
            era,
            backlog,
            journal: None,
            is_journal_stuck: false,
        })
    }

    /// The only folder of a test.
    #[cfg(test)]
    fn of_test(root: &Path, inbox: ottla_net::Inbox, syncs: Box<dyn Syncs>) -> FileDisk {
        let (layout, _) = Layout::scan(root).expect("readable");
        FileDisk::start(layout, Report::first(inbox), 4, syncs).expect("threads start")
    }

    /// Forgets a log, and returns its folder.
    fn release(&mut self, log_id: LogId) -> Option<PathBuf> {
        self.forget(|name| name.log_id() == Some(log_id));
        self.layout.remove_log(log_id)
    }

    /// Performs an operation, or keeps it until there is space.
    fn attempt_or_keep(&mut self, operation: DiskOp) {
        if self.backlog.holds_up(&operation.action) || !self.attempt(&operation) {
            self.backlog.push(operation);
        }
    }

    /// Returns false if the volume has no space for the operation.
    fn attempt(&mut self, operation: &DiskOp) -> bool {
        if self.report.has_failed() {
            return true;
        }
        self.steps.fetch_add(1, Relaxed);
        match self.perform(operation.id, &operation.action) {
            Ok(()) => {}
            Err(Trouble::NoRoom) => return false,
            Err(Trouble::Failed(reason)) => self.report.failed(operation.id, reason),
        }
        true
    }

    /// Retries the operations that wait for free space.
    fn try_again(&mut self) {
        if !self.backlog.is_empty() {
            let mut backlog = std::mem::take(&mut self.backlog);
            backlog.retry(|operation| self.attempt(operation));
            self.backlog = backlog;
            self.end_round();
        }
    }

    /// Ends the waiting operations of a removed log.
    fn abandon_backlog(&mut self, log_id: LogId) {
        self.report.all(self.backlog.abandon(log_id).into_iter().map(|operation| (operation.id, DiskStage::Abandoned)));
    }

    fn perform(&mut self, id: DiskId, action: &DiskAction) -> Result<(), Trouble> {
        match action {
            DiskAction::Append { file, position, data, is_awaited, is_cold } => {
                self.append(id, *file, *position, data, Hints { is_awaited: *is_awaited, is_cold: *is_cold }).map_err(|error| {
                    if is_no_room(&error) { Trouble::NoRoom } else { Trouble::Failed(self.unwritable(*file, &error)) }
                })
            }
            DiskAction::Read { file, position, length, is_cold } => self.read(id, *file, *position, *length, *is_cold),
            DiskAction::Inspect { file, position, length } => self.inspect(id, *file, *position, *length),
            DiskAction::Overwrite { file, position, data } => self.overwrite(id, *file, *position, data),
            DiskAction::CreateLog { log_id, label } => {
                let is_known = self.layout.log_folder(*log_id).is_some();
                let folder = self.layout.add_log(*log_id, label);
                match fs::create_dir(&folder) {
                    Err(error) if is_no_room(&error) => Err(Trouble::NoRoom),
                    Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
                        Err(Trouble::Failed(format!("{} can't be made: {error}", folder.display())))
                    }
                    // The start has found the folder and made it durable.
                    Err(_) if is_known => {
                        self.report.all(std::iter::once((id, DiskStage::Durable)));
                        Ok(())
                    }
                    Ok(()) | Err(_) => self.hand(id, Job::SyncFolder(self.layout.root().to_path_buf())),
                }
            }
            DiskAction::RemoveLog { log_id } => {
                let parent = self.layout.root().to_path_buf();
                match self.release(*log_id) {
                    Some(folder) => self.hand(id, Job::RemoveFolder { log_id: *log_id, folder, parent }),
                    None => self.hand(id, Job::SyncFolder(parent)),
                }
            }
            DiskAction::Truncate { file, length } => {
                self.forget_files([*file]);
                let path = self.path(*file)?;
                self.hand(id, Job::Truncate { path, length: *length })
            }
            DiskAction::Remove { files } => {
                self.forget_files(files.iter().copied());
                // A log without a folder has no files.
                let paths = files.iter().filter_map(|file| self.layout.path(*file)).collect();
                self.hand(id, Job::Remove(paths))
            }
            DiskAction::Rename { files } => {
                self.forget_files(files.iter().flat_map(|(from, to)| [*from, *to]));
                let paths: Result<Vec<_>, String> =
                    files.iter().map(|(from, to)| Ok((self.path(*from)?, self.path(*to)?))).collect();
                self.hand(id, Job::Rename(paths?))
            }
        }
    }

    fn append(&mut self, id: DiskId, name: FileName, position: u64, data: &[Bytes], hints: Hints) -> io::Result<()> {
        let (file, new, added) = self.write(name, position, data, hints.is_awaited)?;
        self.report.all(std::iter::once((id, DiskStage::Written)));
        let is_cold = hints.is_cold && uncached::is_due(position, added);
        self.flusher.written(id, name, &file, new, Hints { is_cold, ..hints });
        Ok(())
    }

    fn unwritable(&self, name: FileName, error: &io::Error) -> String {
        format!("{} can't be written: {error}", self.layout.path(name).unwrap_or_default().display())
    }

    /// Appends in the page cache, and returns the file and the number of bytes. `is_awaited` says that a client waits for its fsync.
    fn write(
        &mut self,
        name: FileName,
        position: u64,
        data: &[Bytes],
        is_awaited: bool,
    ) -> io::Result<(Arc<File>, Option<NewFile>, u64)> {
        self.steps.fetch_add(1, Relaxed);
        let lock = self.overwrites.lock_of(name);
        let _no_repair = lock.as_deref().map(Mutex::lock);
        self.preallocation.before_append(name)?;
        let mut new = None;
        let kept = self.handles.lock().unwrap_or_else(PoisonError::into_inner).get(name);
        let file = match kept {
            Some(file) => file,
            None => {
                let path = self.path(name).map_err(io::Error::other)?;
                self.restore_length(name, &path, position)?;
                let file = Arc::new(OpenOptions::new().read(true).write(true).create(position == 0).truncate(false).open(&path)?);
                // Also for an empty file: an earlier process may have created it and died before the directory entry was durable.
                if position == 0 {
                    new =
                        path.parent().map(|folder| NewFile { folder: folder.to_path_buf(), previous: self.segment_before(name) });
                }
                self.handles.lock().unwrap_or_else(PoisonError::into_inner).insert(name, file.clone());
                file
            }
        };
        let length = match self.lengths.get(&name) {
            Some(length) => *length,
            None => {
                // A read during a truncation may have kept bytes that this append replaces.
                self.reads.forget(|other| other == name);
                file.metadata()?.len()
            }
        };
        if length != position {
            return Err(io::Error::other(format!("it has {length} bytes, {position} were expected")));
        }
        let added = match write_all(&file, position, data) {
            Ok(added) => added,
            Err(error) => {
                if is_no_room(&error) {
                    self.take_back(name, &file, position)?;
                }
                return Err(error);
            }
        };
        self.lengths.insert(name, position + added);
        self.preallocation.after_append(name, &file, position + added, added, is_awaited);
        Ok((file, new, added))
    }

    /// The segment that the log has appended to before this new one.
    fn segment_before(&self, name: FileName) -> Option<(FileName, PathBuf)> {
        let is_sibling = |other: FileName| matches!(other, FileName::Segment { .. }) && other.log_id() == name.log_id();
        let previous = *self.lengths.range(..name).next_back()?.0;
        (is_sibling(name) && is_sibling(previous)).then_some(())?;
        Some((previous, self.layout.path(previous)?))
    }

    /// Undoes an append to a full volume: truncates the file to its old length. A new file counts as new again.
    fn take_back(&mut self, name: FileName, file: &File, position: u64) -> io::Result<()> {
        if file.metadata()?.len() > position {
            file.set_len(position)?;
        }
        if position == 0 {
            self.handles.lock().unwrap_or_else(PoisonError::into_inner).remove_all(|other| other == name);
        }
        Ok(())
    }

    fn path(&self, name: FileName) -> Result<PathBuf, String> {
        self.layout.path(name).ok_or_else(|| format!("{name:?} has no folder"))
    }

    fn hand(&self, id: DiskId, job: Job) -> Result<(), Trouble> {
        let era = self.era.clone();
        let work = move |report: &Report| {
            match (!report.has_failed()).then(|| run(&job)) {
                Some(Ok(stage)) => report.all(std::iter::once((id, stage))),
                Some(Err(error)) => report.failed(id, format!("{job:?}: {error}")),
                None => {}
            }
            drop(era);
        };
        self.pool.try_run(work).then_some(()).ok_or_else(|| Trouble::Failed("the disk's threads are gone".to_string()))
    }

    fn forget(&mut self, is_meant: impl Fn(FileName) -> bool) {
        self.lengths.retain(|name, _| !is_meant(*name));
        self.reads.forget(&is_meant);
        self.preallocation.forget(&is_meant);
        self.handles.lock().unwrap_or_else(PoisonError::into_inner).remove_all(is_meant);
    }

    /// As [`FileDisk::forget`], without a look at all other files.
    fn forget_files(&mut self, files: impl IntoIterator<Item = FileName>) {
        let mut handles = self.handles.lock().unwrap_or_else(PoisonError::into_inner);
        for file in files {
            self.lengths.remove(&file);
            self.reads.forget(|name| name == file);
            self.preallocation.forget(|name| name == file);
            handles.remove(file);
        }
    }

    /// Frees the read cache, and trims segments that are no longer busy.
    fn expire(&mut self) {
        self.reads.expire();
        self.preallocation.expire(Instant::now);
    }

    /// Does what is due without an operation.
    fn attend(&mut self) {
        self.expire();
        self.attend_journal();
    }

    fn end_round(&mut self) {
        self.attend_journal();
        self.reads.end_round();
        self.flusher.go();
    }

    /// Takes the operations of one round.
    fn submit(&mut self, operations: Vec<DiskOp>) {
        self.take_all(operations);
        self.end_round();
    }
}

/// Writes all slices at `position` and returns their bytes.
fn write_all(file: &File, position: u64, data: &[Bytes]) -> io::Result<u64> {
    const SLICES_MAX: usize = 1024;
    let mut total = 0;
    for part in data.chunks(SLICES_MAX) {
        let mut slices: Vec<IoSlice<'_>> = part.iter().map(|slice| IoSlice::new(slice)).collect();
        let mut rest = slices.as_mut_slice();
        IoSlice::advance_slices(&mut rest, 0);
        while !rest.is_empty() {
            match pwritev(file, rest, position + total) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(count) => {
                    total += count as u64;
                    IoSlice::advance_slices(&mut rest, count);
                }
                Err(Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
    Ok(total)
}

/// Reads exactly `length` bytes.
fn read_exact(file: &File, position: u64, length: u32) -> io::Result<Bytes> {
    let length = usize::try_from(length).map_err(io::Error::other)?;
    // Not zeroed first: that would take as long as a read from the page cache.
    let mut data = Vec::with_capacity(length);
    while data.len() < length {
        let next = position + data.len() as u64;
        match pread(file, spare_capacity(&mut data), next) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(_) | Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
    data.truncate(length);
    Ok(data.into())
}

fn run(job: &Job) -> io::Result<DiskStage> {
    match job {
        Job::Inspect { path, position, length, doubts_cache } => {
            let data = salvage::read(path.as_deref(), *position, *length)?;
            path.iter().filter(|_| *doubts_cache).for_each(|path| salvage::correct_cache(path, *position, &data));
            return Ok(DiskStage::Read(data.into()));
        }
        Job::Overwrite(overwrite) => overwrite.run()?,
        Job::SyncFolder(folder) => sync_folder(folder)?,
        Job::RemoveFolder { log_id, folder, parent } => {
            ignore_missing(layout::remove_log_files(*log_id, folder))?;
            sync_folder(parent)?;
        }
        Job::Truncate { path, length } => {
            let file = OpenOptions::new().write(true).open(path)?;
            file.set_len(*length)?;
            file.sync_all()?;
        }
        Job::Remove(paths) => {
            for path in paths {
                ignore_missing(fs::remove_file(path))?;
            }
            sync_folders_of(paths.iter())?;
        }
        Job::Rename(paths) => {
            for (from, to) in paths {
                ignore_missing(fs::rename(from, to))?;
            }
            sync_folders_of(paths.iter().map(|(_, to)| to))?;
        }
    }
    Ok(DiskStage::Durable)
}

/// Fsyncs the folders of these files, each once. Ignores deleted folders.
fn sync_folders_of<'a>(paths: impl Iterator<Item = &'a PathBuf>) -> io::Result<()> {
    let mut folders: Vec<&Path> = paths.filter_map(|path| path.parent()).collect();
    folders.dedup();
    folders.into_iter().try_for_each(|folder| ignore_missing(sync_folder(folder)))
}

fn ignore_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

#[cfg(test)]
mod sync_tests;
#[cfg(test)]
mod tests;
