//! Fsyncs files after appends, several files at once, and reports the appends as durable.
//!
//! The flush engine (this module) decides when to fsync which file; it never sees the appended bytes. While an fdatasync of a
//! file runs, further appends to the file wait and share the next one. So the slower the disk is, the more appends share one
//! fsync.
//! - If no client waits for the appends to a file (acks=1), the engine fsyncs the file at most once per [`REST`], because an
//!   fsync costs as much CPU time as several requests. As soon as a client waits for one of them, the engine fsyncs the file at
//!   once.
//! - At most one thread fsyncs the appends to a file at a time, so that completions of a file arrive in the order of issue.
//! - The engine reports `Durable` after an fdatasync that began after the last write that it covers, and, for a new file, after
//!   an fsync of the directory. For a new segment, it also fsyncs the segment before it (see `preallocation`).
//! - If very many files wait, one `syncfs` makes all of them durable, where that is safe and cheap (see `whole_volume`).
//! - At most `dirty_max` files wait for an fsync, because each of them is open. At that limit, the next append waits.
//! - After the first failure, the engine does nothing more. It never retries a failed fsync, because the retry could succeed
//!   without writing the lost bytes.

mod others;

pub(super) use others::OtherSyncs;

use super::Report;
use super::whole_volume::{FILES_MIN, WholeVolume, is_cheap, is_cheap_beside, suits_checkpoint};
use ottla_core::disk::{DiskStage, FileName};
use ottla_core::ids::{DiskId, LogId};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Debug;
use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

/// Maximum number of concurrent fsyncs. The file system's journal batches them: more threads gain nothing until hundreds of files are dirty.
const THREADS: usize = 8;
/// Minimum time between two fsyncs of a file if no client waits for its appends.
pub(super) const REST: Duration = Duration::from_millis(2);

/// The broker uses `syncfs` only if it is cheap for so many files, because appends may have to wait for it.
const WHOLE_FILES_MAX: usize = 512;

/// The system calls with which the engine makes files and folders durable.
pub(super) trait Syncs: Debug + Send + Sync {
    /// Makes the content of a file durable.
    fn data(&self, name: FileName, file: &File) -> io::Result<()>;
    /// Makes the entries of a folder durable.
    fn folder(&self, folder: &Path) -> io::Result<()>;
    /// Makes the whole file system durable, in place of so many files. False if the caller has to fsync each of them.
    fn all(&self, _files: usize) -> bool {
        false
    }
    /// The same for the segments of a checkpoint, which have about `bytes` to write.
    fn checkpoint(&self, _files: usize, _bytes: usize) -> bool {
        false
    }
    /// Fails if the file system knows of a failed write to any file since the start.
    fn closed_files(&self) -> io::Result<()> {
        Ok(())
    }
    /// Makes a frame of the journal durable.
    fn journal(&self, file: &File) -> io::Result<()> {
        crate::trouble::before_fsync()?;
        file.sync_data()
    }
    /// Drops a durable file from the page cache.
    fn uncache(&self, _: FileName, file: &File) {
        super::uncached::drop_pages(file);
    }
}

/// The system itself.
#[derive(Debug, Default)]
pub(super) struct Kernel(pub WholeVolume);

impl Syncs for Kernel {
    fn data(&self, _: FileName, file: &File) -> io::Result<()> {
        crate::trouble::before_fsync()?;
        file.sync_data()
    }
    fn folder(&self, folder: &Path) -> io::Result<()> {
        sync_folder(folder)
    }
    fn all(&self, files: usize) -> bool {
        // A plan of faults slows down or fails single fsyncs.
        !crate::trouble::is_allowed() && is_cheap(files.min(WHOLE_FILES_MAX)) && self.0.sync()
    }
    fn checkpoint(&self, files: usize, bytes: usize) -> bool {
        suits_checkpoint(files, bytes) && !crate::trouble::is_allowed() && is_cheap_beside(files, bytes) && self.0.sync()
    }
    fn closed_files(&self) -> io::Result<()> {
        self.0.sync_or_fail()
    }
}

/// The core gives these hints with each append. [`ottla_core::disk::DiskAction::Append`] explains them.
#[derive(Debug, Clone, Copy)]
pub struct Hints {
    /// A client waits for the fsync.
    pub is_awaited: bool,
    /// The file may leave the page cache after the fsync.
    pub is_cold: bool,
}

/// The flusher fsyncs these together with the first append to a file.
#[derive(Debug, Default)]
pub struct NewFile {
    /// The folder that has a new entry for it.
    pub folder: PathBuf,
    /// The segment before it.
    pub previous: Option<(FileName, PathBuf)>,
}

/// The engine.
#[derive(Debug)]
pub struct Flusher {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    state: Mutex<State>,
    work: Condvar,
    room: Condvar,
    dirty_max: usize,
    report: Report,
    syncs: Box<dyn Syncs>,
    /// When it was started.
    start: Instant,
}

#[derive(Debug, Default)]
struct State {
    dirty: BTreeMap<FileName, Dirty>,
    /// Dirty files that no thread syncs and that don't rest, longest waiting first.
    queue: VecDeque<FileName>,
    /// Files that were synced not long ago, and until when they rest; first those whose rest is over first.
    resting: VecDeque<(Instant, FileName)>,
    syncing: BTreeSet<FileName>,
    /// So many of the next files get an fsync of their own, because a `syncfs` is running or was refused.
    singles: usize,
    /// A thread wakes when the next rest is over.
    is_timed: bool,
    is_closed: bool,
    /// Each running fsync has a clone of it, until its result is reported.
    era: Arc<()>,
}

#[derive(Debug)]
struct Dirty {
    file: Arc<File>,
    new: Option<NewFile>,
    appends: Vec<DiskId>,
    /// A client waits for one of the appends.
    is_awaited: bool,
    /// The file leaves the page cache after the fsync.
    is_cold: bool,
    /// It is in the queue.
    is_queued: bool,
}

impl State {
    /// A dirty file that no thread syncs goes to the queue, unless it may rest.
    fn enqueue(&mut self, name: FileName) {
        let Some(dirty) = self.dirty.get_mut(&name) else { return };
        let may_rest = !dirty.is_awaited && !self.is_closed;
        if dirty.is_queued || self.syncing.contains(&name) || (may_rest && self.resting.iter().any(|(_, other)| *other == name)) {
            return;
        }
        dirty.is_queued = true;
        self.queue.push_back(name);
    }

    /// Ends rests: those that are over at `now`, all of them with `None`.
    fn end_rests(&mut self, now: Option<Instant>) {
        while let Some((until, name)) = self.resting.front().copied()
            && now.is_none_or(|now| until <= now)
        {
            self.resting.pop_front();
            self.enqueue(name);
        }
    }

    /// The earliest time at which a delayed fsync may start.
    fn next_rest_end(&self) -> Option<Instant> {
        let is_held_up = |name| self.dirty.get(name).is_some_and(|dirty| !dirty.is_queued) && !self.syncing.contains(name);
        self.resting.iter().find(|(_, name)| is_held_up(name)).map(|(until, _)| *until)
    }
}

impl Flusher {
    /// Starts its threads. At most `dirty_max` files, one at least, wait for them.
    ///
    /// # Errors
    /// No thread could be started.
    pub(super) fn start(report: Report, dirty_max: usize, syncs: Box<dyn Syncs>) -> io::Result<Flusher> {
        let state = Mutex::new(State::default());
        let (dirty_max, start) = (dirty_max.max(1), Instant::now());
        let shared = Shared { state, work: Condvar::new(), room: Condvar::new(), dirty_max, report, syncs, start };
        let shared = Arc::new(shared);
        for number in 0..THREADS {
            let shared = shared.clone();
            thread::Builder::new().name(format!("flush-{number}")).spawn(move || work(&shared))?;
        }
        Ok(Flusher { shared })
    }

    /// For the journal of the same folder.
    pub(super) fn for_others(&self) -> OtherSyncs {
        OtherSyncs(self.shared.clone())
    }

    /// Adds an append to `file`. Blocks while too many files wait for an fsync.
    pub fn written(&self, append: DiskId, name: FileName, file: &Arc<File>, new: Option<NewFile>, hints: Hints) {
        let Hints { is_awaited, is_cold } = hints;
        let mut state = self.shared.state.lock().unwrap_or_else(PoisonError::into_inner);
        while state.dirty.len() >= self.shared.dirty_max && !state.dirty.contains_key(&name) {
            state.end_rests(None);
            self.shared.work.notify_all();
            state = self.shared.room.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
        let clean = || Dirty { file: file.clone(), new: None, appends: Vec::new(), is_awaited: false, is_cold, is_queued: false };
        let dirty = state.dirty.entry(name).or_insert_with(clean);
        // A repair has created a deleted file again.
        if !Arc::ptr_eq(&dirty.file, file) && dirty.file.metadata().is_ok_and(|old| old.nlink() == 0) {
            dirty.file = file.clone();
        }
        dirty.new = dirty.new.take().or(new);
        dirty.appends.push(append);
        let is_news = dirty.appends.len() == 1 || (is_awaited && !dirty.is_awaited);
        dirty.is_awaited |= is_awaited;
        dirty.is_cold |= is_cold;
        if is_news {
            state.enqueue(name);
        }
    }

    /// Whether an append to a file of this log is not reported as durable yet.
    pub fn is_busy_with(&self, log_id: LogId) -> bool {
        let state = self.shared.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.dirty.keys().chain(&state.syncing).any(|name| name.log_id() == Some(log_id))
    }

    /// Whether a file waits for its next fsync.
    pub fn is_dirty(&self, name: FileName) -> bool {
        self.shared.state.lock().unwrap_or_else(PoisonError::into_inner).dirty.contains_key(&name)
    }

    /// Whether each thread has at most a few fsyncs before it.
    pub fn has_short_queue(&self) -> bool {
        const FILES_MAX: usize = 32;
        self.shared.state.lock().unwrap_or_else(PoisonError::into_inner).dirty.len() < FILES_MAX
    }

    /// Whether no file waits for an fsync, and none is running.
    pub fn is_idle(&self) -> bool {
        let state = self.shared.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.dirty.is_empty() && state.syncing.is_empty()
    }

    /// Wakes as many threads as there are files to sync: once per round, after all appends of it.
    pub fn go(&self) {
        let state = self.shared.state.lock().unwrap_or_else(PoisonError::into_inner);
        let has_timer_to_start = !state.is_timed && state.next_rest_end().is_some();
        let waiting = state.queue.len() + usize::from(has_timer_to_start);
        drop(state);
        for _ in 0..waiting.min(THREADS) {
            self.shared.work.notify_one();
        }
    }
}

impl Drop for Flusher {
    fn drop(&mut self) {
        self.shared.state.lock().unwrap_or_else(PoisonError::into_inner).is_closed = true;
        self.shared.work.notify_all();
    }
}

fn work(shared: &Shared) {
    let mut state = shared.state.lock().unwrap_or_else(PoisonError::into_inner);
    loop {
        if !state.resting.is_empty() {
            let now = Instant::now();
            let is_closed = state.is_closed;
            state.end_rests(if is_closed { None } else { Some(now) });
        }
        if state.queue.len() >= FILES_MIN && state.singles == 0 {
            state = sync_all(shared, state);
            continue;
        }
        let Some(name) = state.queue.pop_front() else {
            if state.is_closed {
                return;
            }
            state = wait(shared, state);
            continue;
        };
        let dirty = state.dirty.remove(&name).expect("a queued file is dirty");
        state.syncing.insert(name);
        let _era = state.era.clone();
        state.singles = state.singles.saturating_sub(1);
        if !state.is_timed && state.next_rest_end().is_some() {
            shared.work.notify_one();
        }
        drop(state);
        shared.room.notify_one();
        let begun = Instant::now();
        let announced = dirty.is_awaited.then(|| shared.report.gate().fsync());
        let synced = sync(shared.syncs.as_ref(), name, &dirty);
        drop(announced);
        shared.report.flushed(begun.elapsed(), shared.start.elapsed().as_secs());
        match synced {
            Ok(()) => {
                shared.report.all(dirty.appends.iter().map(|append| (*append, DiskStage::Durable)));
                if dirty.is_cold {
                    shared.syncs.uncache(name, &dirty.file);
                }
            }
            Err(error) => shared.report.failed(dirty.appends[0], format!("{name:?} can't be flushed: {error}")),
        }
        state = shared.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.syncing.remove(&name);
        state.resting.retain(|(_, other)| *other != name);
        state.resting.push_back((Instant::now() + REST, name));
        state.enqueue(name);
    }
}

/// Makes all queued files durable with one call. If the system refuses, the files get an fsync each.
fn sync_all<'a>(shared: &'a Shared, mut state: MutexGuard<'a, State>) -> MutexGuard<'a, State> {
    // The files stay in `dirty`, where they count against the bound of open files. Appends from now on need another fsync.
    let queued = std::mem::take(&mut state.queue);
    let covered: Vec<(FileName, usize)> = queued.into_iter().map(|name| (name, state.dirty[&name].appends.len())).collect();
    state.singles = usize::MAX;
    drop(state);
    let (begun, announced) = (Instant::now(), shared.report.gate().fsync());
    let is_durable = shared.syncs.all(covered.len());
    drop(announced);
    if is_durable {
        shared.report.flushed(begun.elapsed(), shared.start.elapsed().as_secs());
    }
    state = shared.state.lock().unwrap_or_else(PoisonError::into_inner);
    for (name, count) in covered.into_iter().rev() {
        let dirty = state.dirty.get_mut(&name).expect("no other thread takes a file that is not in the queue");
        if is_durable {
            shared.report.all(dirty.appends.drain(..count).map(|append| (append, DiskStage::Durable)));
            dirty.new = None;
        }
        if dirty.appends.is_empty() {
            state.dirty.remove(&name);
        } else {
            state.queue.push_front(name);
        }
    }
    state.singles = if is_durable { 0 } else { state.queue.len() };
    shared.room.notify_one();
    shared.work.notify_all();
    state
}

/// Waits for work. At most one thread waits for the end of a rest.
fn wait<'a>(shared: &'a Shared, mut state: MutexGuard<'a, State>) -> MutexGuard<'a, State> {
    let Some(end) = state.next_rest_end().filter(|_| !state.is_timed) else {
        return shared.work.wait(state).unwrap_or_else(PoisonError::into_inner);
    };
    state.is_timed = true;
    let rest = end.saturating_duration_since(Instant::now());
    let (mut state, _) = shared.work.wait_timeout(state, rest).unwrap_or_else(PoisonError::into_inner);
    state.is_timed = false;
    state
}

fn sync(syncs: &dyn Syncs, name: FileName, dirty: &Dirty) -> io::Result<()> {
    syncs.data(name, &dirty.file)?;
    let Some(NewFile { folder, previous }) = &dirty.new else { return Ok(()) };
    if let Some((name, path)) = previous {
        // Opens the file again, because the kernel reports a failed write once per handle, and another thread may fsync it too.
        super::ignore_missing(File::open(path).and_then(|file| syncs.data(*name, &file)))?;
    }
    syncs.folder(folder)
}

/// Makes the entries of a folder durable.
///
/// # Errors
/// The folder can't be opened or synced.
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_core::input::Input;
    use ottla_net::Inbox;
    use std::sync::mpsc::{Receiver, Sender, channel};

    const NAME: FileName = FileName::Meta(1);

    /// A state in which a file that was just synced got another append.
    fn rested(is_awaited: bool) -> (State, Instant) {
        let mut state = State::default();
        let until = Instant::now() + REST;
        state.resting.push_back((until, NAME));
        let file = Arc::new(File::open("/dev/null").expect("it is there"));
        state
            .dirty
            .insert(NAME, Dirty { file, new: None, appends: vec![DiskId(1)], is_awaited, is_cold: false, is_queued: false });
        state.enqueue(NAME);
        (state, until)
    }

    #[test]
    fn a_file_without_waiting_clients_rests_after_an_fsync() {
        let (mut state, until) = rested(false);
        assert_eq!((state.queue.len(), state.next_rest_end()), (0, Some(until)));
        state.end_rests(Some(until - REST));
        assert_eq!(state.queue.len(), 0, "the rest is not over");
        state.end_rests(Some(until));
        assert_eq!((state.queue.pop_front(), state.next_rest_end()), (Some(NAME), None));
    }

    #[test]
    fn a_waiting_client_ends_the_rest_and_queues_the_file_once() {
        let (mut state, until) = rested(true);
        assert_eq!(state.queue, [NAME]);
        state.end_rests(Some(until));
        state.enqueue(NAME);
        assert_eq!(state.queue, [NAME]);
    }

    #[test]
    fn nothing_rests_at_the_end_or_when_files_wait_for_room() {
        let (mut state, _) = rested(false);
        state.end_rests(None);
        assert_eq!(state.queue, [NAME]);
        let (mut state, _) = rested(false);
        state.is_closed = true;
        state.enqueue(NAME);
        assert_eq!(state.queue, [NAME]);
    }

    /// Counts the fsyncs of files and folders. Reports each `syncfs`, and then waits for its result.
    #[derive(Debug)]
    struct WholeSyncs {
        singles: Arc<Mutex<usize>>,
        begun: Sender<usize>,
        results: Mutex<Receiver<bool>>,
    }

    impl Syncs for WholeSyncs {
        fn data(&self, _: FileName, _: &File) -> io::Result<()> {
            self.folder(Path::new(""))
        }
        fn folder(&self, _: &Path) -> io::Result<()> {
            *self.singles.lock().expect("no test panics with it") += 1;
            Ok(())
        }
        fn all(&self, files: usize) -> bool {
            self.begun.send(files).expect("the test listens");
            self.results.lock().expect("no test panics with it").recv().expect("the test answers")
        }
    }

    #[test]
    fn one_syncfs_covers_the_earlier_appends_to_many_new_files_unless_it_fails() {
        for (succeeds, expected) in [(true, 1), (false, 2 * FILES_MIN)] {
            let ((inbox, mut done), (begun, files), (result, results)) = (Inbox::new(), channel(), channel());
            let singles = Arc::<Mutex<usize>>::default();
            let syncs = WholeSyncs { singles: singles.clone(), begun, results: Mutex::new(results) };
            let flusher = Flusher::start(Report::first(inbox), FILES_MIN, Box::new(syncs)).expect("threads start");
            let file = Arc::new(File::open("/dev/null").expect("it is there"));
            // With one lock, so that no thread takes the first file alone.
            let mut state = flusher.shared.state.lock().expect("no thread panics");
            for number in (0..).take(FILES_MIN) {
                let (file, new, appends) = (file.clone(), Some(NewFile::default()), vec![DiskId(number.into())]);
                state.dirty.insert(
                    FileName::Meta(number),
                    Dirty { file, new, appends, is_awaited: true, is_cold: false, is_queued: false },
                );
                state.enqueue(FileName::Meta(number));
            }
            drop(state);
            flusher.go();
            assert_eq!(files.recv_timeout(Duration::from_secs(30)), Ok(FILES_MIN));
            flusher.written(DiskId(999), NAME, &file, None, Hints { is_awaited: true, is_cold: false });
            flusher.go();
            result.send(succeeds).expect("it waits");
            let stages = std::iter::from_fn(|| crate::disk::tests::next(&mut done));
            assert!(
                stages.take(FILES_MIN + 1).all(|input| matches!(input, Input::Disk(done) if done.stage == DiskStage::Durable))
            );
            assert_eq!(*singles.lock().expect("no test panics with it"), expected, "the last append came after the syncfs began");
        }
    }
}
