//! [`FolderJournal`]: runs the [`Journal`] of one data folder on a real file system.
//!
//! The folder's thread routes the operations, and writes to the segments. The thread `journal` writes and fsyncs one frame after
//! the other, and the thread `checkpoint` does the chores. Neither holds the lock while it waits for the disk.

pub(super) mod counts;
mod files;
mod replay;
#[cfg(test)]
mod tests;

pub use replay::{OnDamage, Replayed, has_journal, replay_journal};

use super::flush::{OtherSyncs, REST};
use super::{FileDisk, Handles, Report, is_no_room};
use bytes::Bytes;
use counts::JOURNAL_COUNTS;
use files::{Buffer, JournalFiles};
use ottla_core::disk::{DiskOp, DiskStage, FileName};
use ottla_core::ids::{DiskId, LogId};
use ottla_journal::{Chore, Frame, Host, Journal, Rules};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;
use std::{io, thread};

/// A chore, with the paths of the segments that it names.
type Job = (Chore, Vec<(FileName, PathBuf)>);

/// Makes releases without a journal refuse the broker with this first data folder.
pub type MarkFormat = fn(&Path) -> io::Result<()>;

/// The journal of a running broker. Its threads end when it is dropped.
#[derive(Debug)]
pub(super) struct FolderJournal {
    shared: Arc<Shared>,
    jobs: Sender<Job>,
    /// Wakes the thread `journal`, with its next frame if a client waits for that. So it can begin without the lock.
    frames: Sender<Option<Frame>>,
    start: Instant,
}

#[derive(Debug)]
struct Shared {
    state: Mutex<State>,
    files: JournalFiles,
    syncs: OtherSyncs,
    handles: Arc<Mutex<Handles>>,
    report: Report,
}

#[derive(Debug)]
struct State {
    journal: Journal,
    writer: Writer,
    is_dropped: bool,
}

/// The state of the thread `journal`. The folder's thread wakes it only if that changes something.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Writer {
    Busy,
    Idle,
    /// It lets a frame grow for which no client waits.
    Resting,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl FolderJournal {
    fn call_writer(&self, state: &mut State) {
        let frame = match (state.writer, state.journal.is_awaited()) {
            (Writer::Idle | Writer::Resting, Some(true)) => state.journal.next_frame(),
            (Writer::Idle, Some(false)) => None,
            (Writer::Busy, _) | (Writer::Resting, Some(false)) | (_, None) => return,
        };
        state.writer = if frame.is_some() { Writer::Busy } else { Writer::Resting };
        // The thread ends only after a failure, which is reported.
        let _ = self.frames.send(frame);
    }
}

impl Drop for FolderJournal {
    fn drop(&mut self) {
        self.shared.lock().is_dropped = true;
    }
}

impl FileDisk {
    /// Gives the folder a journal. The start has replayed and deleted the one before. `mark` runs before its files are created.
    pub(super) fn start_journal(&mut self, rules: Rules, mark: impl Fn() -> io::Result<()> + Send + 'static) -> io::Result<()> {
        let shared = Arc::new(Shared {
            state: Mutex::new(State { journal: Journal::new(rules), writer: Writer::Idle, is_dropped: false }),
            files: JournalFiles::new(self.layout.root()),
            syncs: self.flusher.for_others(),
            handles: self.handles.clone(),
            report: self.report.clone(),
        });
        let ((jobs, waiting), for_frames, for_chores) = (channel(), shared.clone(), shared.clone());
        let (frames, calls) = channel();
        let journal = FolderJournal { shared, jobs, frames, start: Instant::now() };
        thread::Builder::new().name("journal".to_owned()).spawn(move || write_frames(&for_frames, &calls))?;
        thread::Builder::new().name("checkpoint".to_owned()).spawn(move || do_chores(&for_chores, waiting, mark))?;
        self.journal = Some(journal);
        Ok(())
    }

    /// Asks or tells the journal something. `None` if the folder has none.
    pub(super) fn with_journal<T>(&self, call: impl FnOnce(&mut Journal) -> T) -> Option<T> {
        self.journal.as_ref().map(|journal| call(&mut journal.shared.lock().journal))
    }

    /// Takes operations of a round.
    pub(super) fn take_all(&mut self, operations: impl IntoIterator<Item = DiskOp>) {
        let folder = self.journal.take();
        let mut state = folder.as_ref().map(|folder| (folder, folder.shared.lock()));
        for operation in operations {
            match &mut state {
                Some((folder, state)) => state.journal.submit(operation, &mut Segments { disk: self, folder, is_in_round: true }),
                None => self.attempt_or_keep(operation),
            }
        }
        drop(state);
        self.journal = folder;
    }

    /// Lets the journal do what is due. Its later deadlines need no timer, because an idle folder calls this several times a second.
    pub(super) fn attend_journal(&mut self) {
        let Some(folder) = self.journal.take_if(|_| !self.report.has_failed()) else { return };
        let now_us = u64::try_from(folder.start.elapsed().as_micros()).unwrap_or(u64::MAX);
        let mut state = folder.shared.lock();
        // First, so that the disk writes the frame while this thread writes tails.
        folder.call_writer(&mut state);
        if state.journal.attend(now_us, &mut Segments { disk: self, folder: &folder, is_in_round: false }) == Some(now_us) {
            self.report.wake_folder();
        }
        self.is_journal_stuck = state.journal.is_stuck();
        folder.call_writer(&mut state);
        drop(state);
        self.journal = Some(folder);
    }
}

/// The host of the journal.
struct Segments<'a> {
    disk: &'a mut FileDisk,
    folder: &'a FolderJournal,
    /// Whether the end of the round is still to come, which starts the fsyncs.
    is_in_round: bool,
}

impl Host for Segments<'_> {
    fn perform(&mut self, operation: DiskOp) {
        self.disk.attempt_or_keep(operation);
        if !self.is_in_round {
            self.disk.flusher.go();
        }
    }

    fn is_behind(&self, log_id: LogId) -> bool {
        self.disk.backlog.has(Some(log_id)) || self.disk.report.has_failed()
    }

    fn has_spare_fsyncs(&self) -> bool {
        self.disk.flusher.has_short_queue()
    }

    fn will_sync(&self, file: FileName) -> bool {
        self.disk.flusher.is_dirty(file)
    }

    fn write(&mut self, file: FileName, position: u64, data: &[Bytes]) -> bool {
        if !self.disk.report.has_failed() {
            match self.disk.write(file, position, data, false) {
                Ok(_) => return true,
                // The journal then writes all its tails, before new appends can take that space.
                Err(error) if is_no_room(&error) => _ = self.folder.shared.files.free_ballast(),
                Err(error) => self.disk.report.broke(self.disk.unwritable(file, &error)),
            }
        }
        false
    }

    fn report_written(&mut self, id: DiskId) {
        self.disk.report.all(std::iter::once((id, DiskStage::Written)));
    }

    fn count_overflow(&mut self) {
        JOURNAL_COUNTS.overflows.fetch_add(1, Relaxed);
    }

    fn begin(&mut self, chore: Chore) {
        let files = if let Chore::Sync { files, .. } = &chore { files.as_slice() } else { &[] };
        let paths = files.iter().filter_map(|file| Some((*file, self.disk.layout.path(*file)?))).collect();
        // The thread ends only after a failure, which is reported.
        let _ = self.folder.jobs.send((chore, paths));
    }
}

/// Waits for the next frame. `None` if the journal is dropped.
fn wait_for_frame(shared: &Shared, calls: &Receiver<Option<Frame>>, is_resting: bool) -> Option<Frame> {
    if !is_resting && let Some(frame) = calls.recv().ok()? {
        return Some(frame);
    }
    calls.recv_timeout(REST).unwrap_or_else(|_| {
        let mut state = shared.lock();
        state.writer = Writer::Busy;
        // A call may have come since the end of the rest.
        calls.try_recv().unwrap_or_else(|_| state.journal.next_frame()).filter(|_| !state.is_dropped)
    })
}

/// Completes a frame, and waits for the next one.
fn frame_after(shared: &Shared, calls: &Receiver<Option<Frame>>) -> Option<Frame> {
    let mut state = shared.lock();
    state.journal.frame_done();
    if state.journal.is_between_chores() {
        shared.report.wake_folder();
    }
    let is_awaited = state.journal.is_awaited();
    state.writer = match is_awaited {
        Some(true) => return state.journal.next_frame().filter(|_| !state.is_dropped),
        Some(false) => Writer::Resting,
        None => Writer::Idle,
    };
    drop(state);
    wait_for_frame(shared, calls, is_awaited.is_some())
}

fn write_frames(shared: &Shared, calls: &Receiver<Option<Frame>>) {
    let (mut buffer, mut next) = (Buffer::default(), wait_for_frame(shared, calls, false));
    while let Some(frame) = next.filter(|_| !shared.report.has_failed()) {
        let sectors = buffer.aligned(frame.bytes());
        frame.write(sectors);
        if let Err(error) = shared.files.write_frame(frame.file(), frame.position, sectors, &shared.syncs) {
            return shared.report.broke(format!("{} can't be flushed: {error}", shared.files.path(frame.file()).display()));
        }
        JOURNAL_COUNTS.appends.fetch_add(frame.entries.len() as u64, Relaxed);
        // Before the lock, which the folder's thread holds while it writes to segments.
        shared.report.durable(frame.entries.into_iter().map(|entry| entry.id).collect());
        next = frame_after(shared, calls);
    }
}

fn do_chores(shared: &Shared, jobs: Receiver<Job>, mark: impl Fn() -> io::Result<()>) {
    let mut evictions = [0; 2];
    // After a failed fsync, the journal may have the only durable copy of a record. It has to stay for the next start.
    for (chore, paths) in jobs.into_iter().take_while(|_| !shared.report.has_failed()) {
        let done = match &chore {
            Chore::Create(headers) => mark().and_then(|()| shared.files.create(*headers)),
            Chore::Sync { bytes, .. } => {
                shared.syncs.segments(&paths, *bytes).and_then(|()| check_closed_files(shared, &mut evictions))
            }
            Chore::Grow { file, range } => shared.files.grow(*file, range.clone()),
            Chore::Trim(header) => shared.files.trim(*header).inspect(|()| _ = JOURNAL_COUNTS.checkpoints.fetch_add(1, Relaxed)),
            Chore::Delete => shared.files.delete(),
        };
        match done {
            Ok(()) => shared.lock().journal.chore_done(),
            Err(error) if is_no_room(&error) && matches!(chore, Chore::Create(_) | Chore::Grow { .. }) => {
                shared.lock().journal.chore_refused()
            }
            Err(error) => {
                return shared.report.broke(format!("a checkpoint of {} has failed: {error}", shared.files.folder().display()));
            }
        }
        shared.report.wake_folder();
        // A move or a deletion may wait for this checkpoint.
        shared.report.wake_from_folder();
    }
}

/// The kernel may forget that it has failed to write a closed file, and only `syncfs` still reports that. `evictions` has the counts
/// at the last two checkpoints. The generation of this one began between them.
fn check_closed_files(shared: &Shared, evictions: &mut [u64; 2]) -> io::Result<()> {
    let (before, now) = (evictions[0], shared.handles.lock().unwrap_or_else(PoisonError::into_inner).evictions());
    *evictions = [evictions[1], now];
    if now == before { Ok(()) } else { shared.syncs.closed_files() }
}
