//! Moves logs between the data folders of a broker, one at a time. The broker keeps using a log while it moves; some disk
//! operations only take longer.
//!
//! The broker moves a log to another data folder in four steps, once the journal has nothing of it:
//! 1. A thread copies the log to `<new folder>/future/<name>/files`, in passes, until the copy has almost caught up.
//! 2. The broker queues new disk operations of the log, and waits until the running ones complete.
//! 3. The thread copies the rest, gives the copy its final name, and updates the symbolic link that says where the log is. From
//!    then on, the log is in the new folder.
//! 4. The broker runs the queued operations in the new folder. The thread deletes the old files in `<old folder>/ottla-trash`.
//!
//! A restart can interrupt the move of a log between data folders. At startup, the broker restarts each move whose unfinished
//! copy it finds in a directory named `future`. It also deletes the old copies that finished moves have left behind. But if a
//! log is offline or lost, such a leftover may be the log's last copy. The broker then keeps it, under a name that ends in
//! `-stray`.
//!
//! The behaviour follows KIP-113.

use super::Folders;
use super::copy::{Pass, Progress};
use super::worker::{Question, Worker};
use crate::disk::layout::{name_of, remove_log_files};
use crate::disk::links::Link;
use crate::disk::{Fence, FileDisk, Links, Report, ignore_missing, partitions_in, sync_folder};
use ottla_core::disk::{DiskAction, DiskOp, FileName};
use ottla_core::ids::LogId;
use ottla_core::input::Input;
use ottla_core::sorted::{SortedMap, SortedSet};
use slog::{info, warn};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, channel};
use std::{fs, io, thread};

const FUTURE: &str = "future";
const FILES: &str = "files";
const TRASH: &str = "ottla-trash";
/// Bytes that may be missing when the log's operations begin to wait.
const REST_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// All moves of a broker.
#[derive(Debug, Default)]
pub(super) struct Moves {
    /// The new folder of each log that has to move, with the path of its copy.
    wanted: SortedMap<LogId, (usize, PathBuf)>,
    running: Option<Move>,
}

#[derive(Debug)]
struct Move {
    log_id: LogId,
    name: String,
    from: usize,
    to: usize,
    /// Files that the broker has changed since the last fence.
    stale: SortedSet<FileName>,
    /// Operations of the log, from step 2 on.
    held: Option<Vec<DiskOp>>,
    /// The new folder may still have to delete the copy of a cancelled move, which has the same path.
    tidied: Option<Fence>,
    /// Whether an operation of the log waits for space, once the others are durable.
    has_backlog: Question<bool>,
    progress: Arc<Progress>,
    stage: Stage,
}

/// The result of a stage's thread. A pass returns the bytes that are still missing.
type Outcome = Receiver<io::Result<u64>>;

#[derive(Debug)]
enum Stage {
    /// The next pass waits for the operations that have made these files stale.
    Fenced(Fence, Option<SortedSet<String>>),
    Copying(Outcome),
    Switching(Outcome),
    Deleting(Outcome),
}

impl Moves {
    /// Returns an operation of a log, unless it has to wait for the end of a move.
    pub fn pass_or_hold(&mut self, log_id: LogId, operation: DiskOp) -> Option<DiskOp> {
        let Some(running) = self.running.as_mut().filter(|running| running.log_id == log_id) else { return Some(operation) };
        if let Some(held) = &mut running.held {
            held.push(operation);
            return None;
        }
        let stale = &mut running.stale;
        match &operation.action {
            DiskAction::Truncate { file, .. } | DiskAction::Overwrite { file, .. } => stale.extend([file]),
            DiskAction::Remove { files } => stale.extend(files),
            DiskAction::Rename { files } => stale.extend(files.iter().flat_map(|(from, to)| [from, to])),
            DiskAction::CreateLog { .. }
            | DiskAction::RemoveLog { .. }
            | DiskAction::Append { .. }
            | DiskAction::Read { .. }
            | DiskAction::Inspect { .. } => {}
        }
        Some(operation)
    }

    /// The log of the running move, until it is in its new folder.
    pub fn copying(&self) -> Option<LogId> {
        self.running.as_ref().filter(|running| !matches!(running.stage, Stage::Deleting(_))).map(|running| running.log_id)
    }

    #[cfg(test)]
    pub fn is_idle(&self) -> bool {
        self.wanted.is_empty() && self.running.is_none()
    }

    #[cfg(test)]
    pub fn is_holding(&self) -> bool {
        self.running.as_ref().is_some_and(|running| running.held.is_some())
    }

    #[cfg(test)]
    pub fn is_in_pass(&self) -> bool {
        self.running.as_ref().is_some_and(|running| matches!(running.stage, Stage::Copying(_)))
    }

    #[cfg(test)]
    pub fn is_switching(&self) -> bool {
        self.running.as_ref().is_some_and(|running| matches!(running.stage, Stage::Switching(_)))
    }

    /// The logs that move to a folder, with the bytes that have arrived.
    pub fn arriving(&self, place: usize) -> SortedMap<LogId, u64> {
        let bytes = |log_id: LogId| {
            let running = self.running.as_ref().filter(|running| (running.log_id, running.to) == (log_id, place));
            running.map_or(0, |running| running.progress.bytes.load(Ordering::Relaxed))
        };
        self.wanted.iter().filter(|(_, (to, _))| *to == place).map(|(log_id, _)| (*log_id, bytes(*log_id))).collect()
    }
}

impl Folders {
    /// At a start: deletes what moves have left behind, and finds those that were not complete.
    pub(super) fn resume_moves(&mut self) {
        for place in self.disks().map(|(place, _)| place).collect::<Vec<_>>() {
            if let Err(error) = self.tidy(place) {
                self.disk(place).report.broke(format!("the rest of a move can't be deleted: {error}"));
            }
        }
    }

    fn tidy(&mut self, place: usize) -> io::Result<()> {
        let root = self.places[place].spec.root.clone();
        ignore_missing(fs::remove_dir_all(root.join(TRASH)))?;
        for (log_id, folder) in partitions_in(&root)? {
            if self.absent.contains_key(&log_id) {
                self.set_aside(&folder)?;
            } else if self.place_of(log_id) != Some(place) {
                remove_log_files(log_id, &folder)?;
            }
        }
        let futures = if root.join(FUTURE).exists() { partitions_in(&root.join(FUTURE))? } else { Vec::new() };
        for (log_id, copy) in futures {
            if self.place_of(log_id).is_some_and(|now| now != place) && !self.moves.wanted.contains_key(&log_id) {
                self.moves.wanted.insert(log_id, (place, copy));
            } else if self.absent.contains_key(&log_id) {
                self.set_aside(&copy)?;
            } else {
                fs::remove_dir_all(copy)?;
            }
        }
        sync_folder(&root)
    }

    /// Keeps a folder of a log that is offline or lost, under a name that no log has. It may be the last copy.
    fn set_aside(&self, folder: &Path) -> io::Result<()> {
        let mut names = (1..).map(|number| folder.with_added_extension(format!("{number}-stray")));
        let aside = names.find(|path| !path.exists()).expect("the numbers never end");
        warn!(self.log, "the broker does not use the stray replica in {}; delete it if you do not need it", aside.display());
        fs::rename(folder, aside)
    }

    /// The operator wants a log in this folder.
    pub(super) fn want_move(&mut self, log_id: LogId, to: usize) {
        if let Some(creation) = self.creations.get_mut(&log_id) {
            creation.move_to = Some(to);
            return;
        }
        if self.moves.wanted.get(&log_id).is_some_and(|(place, _)| *place == to) {
            return;
        }
        self.cancel_move(log_id);
        // A move that changes its link right now can't be cancelled. The log then moves back.
        let is_switching = self.moves.running.as_ref().is_some_and(|running| running.log_id == log_id && running.held.is_some());
        let Some((_, name)) = self.find(log_id).filter(|(from, _)| *from != to || is_switching) else { return };
        let copy = self.places[to].spec.root.join(FUTURE).join(name);
        self.moves.wanted.insert(log_id, (to, copy.clone()));
        // The first pass tries again, and reports the error.
        self.tell(to, move |_| _ = fs::create_dir_all(copy));
    }

    pub(super) fn cancel_move(&mut self, log_id: LogId) {
        let Some((to, copy)) = self.moves.wanted.remove(&log_id) else { return };
        if self.moves.running.as_ref().is_none_or(|running| running.log_id != log_id) {
            self.include(log_id);
        }
        match self.moves.running.as_ref().filter(|running| (running.log_id, running.to) == (log_id, to)) {
            Some(running) if !matches!(running.stage, Stage::Deleting(_)) => {
                running.progress.is_cancelled.store(true, Ordering::Relaxed)
            }
            // Only a move from before the start has files. If they stay, the next start begins it again.
            Some(_) | None => self.tell(to, move |_| _ = fs::remove_dir_all(copy)),
        }
    }

    /// Takes the present move as far as it can go now, or begins the next one.
    pub(super) fn run_moves(&mut self) {
        let Some(mut running) = self.moves.running.take().or_else(|| self.begin_move()) else { return };
        let throttle = self.rules.move_bytes_per_second.filter(|_| running.held.is_none());
        running.progress.bytes_per_second.store(throttle.unwrap_or(u64::MAX), Ordering::Relaxed);
        let mut released = None;
        let outcome = match &running.stage {
            Stage::Fenced(..) => self.begin_pass(&mut running, &mut released).err().map(Err),
            Stage::Copying(outcome) | Stage::Switching(outcome) | Stage::Deleting(outcome) => outcome.try_recv().ok(),
        };
        let ended = match (&running.stage, outcome) {
            (_, None) => None,
            (Stage::Deleting(_), Some(_)) => return self.inbox.send(Input::Tick),
            (Stage::Copying(_), Some(Ok(behind))) => self.fence(&mut running, behind).err().map(Err),
            (Stage::Fenced(..) | Stage::Copying(_) | Stage::Switching(_), Some(outcome)) => Some(outcome),
        };
        let held = ended.and_then(|outcome| self.end_move(&mut running, outcome.err()));
        self.moves.running = Some(running);
        if let Some(held) = held.or(released) {
            self.dispatch(held);
        }
    }

    fn begin_move(&mut self) -> Option<Move> {
        let (log_id, to) = self.moves.wanted.first_key_value().map(|(log_id, (to, _))| (*log_id, *to))?;
        let Some((from, name)) = self.find(log_id).filter(|(from, _)| *from != to) else {
            self.cancel_move(log_id);
            return None;
        };
        self.exclude(log_id).then_some(())?;
        info!(
            self.log,
            "the broker began to move partition {} from data folder {} to {}",
            label(&name),
            self.places[from].spec.path,
            self.places[to].spec.path
        );
        let (disk, shown) = (self.disk(from), name.clone());
        disk.tell(move |disk| {
            disk.preallocation
                .pause(log_id)
                .unwrap_or_else(|error| disk.report.broke(format!("{shown} can't be truncated: {error}")));
        });
        let stage = Stage::Fenced(disk.fence(), None);
        let tidied = self.places[to].disk.as_mut().map(Worker::barrier);
        let (stale, held, has_backlog, progress) = Default::default();
        Some(Move { log_id, name, from, to, stale, held, tidied, has_backlog, progress, stage })
    }

    /// Fails if the move can't go on.
    fn check(&self, running: &Move) -> io::Result<()> {
        let is_online = |place: usize| self.places[place].disk.as_ref().is_some_and(|disk| !disk.report.has_failed());
        if running.progress.is_cancelled.load(Ordering::Relaxed) {
            Err(io::ErrorKind::Interrupted.into())
        } else if !is_online(running.from) || !is_online(running.to) {
            Err(io::Error::other("a folder has failed"))
        } else {
            Ok(())
        }
    }

    /// Prepares the next pass. It is the last one if little is missing.
    fn fence(&mut self, running: &mut Move, behind: u64) -> io::Result<()> {
        self.check(running)?;
        let disk = self.disk(running.from);
        let stale = std::mem::take(&mut running.stale);
        let stale: SortedSet<String> = stale.into_iter().map(|file| file.base_name()).collect();
        if behind <= REST_BYTES_MAX && stale.is_empty() {
            running.held = Some(Vec::new());
        }
        running.stage = Stage::Fenced(disk.fence(), Some(stale));
        Ok(())
    }

    /// Begins a pass as soon as the operations before its fence are complete. If it can't be the last one after all, the log's
    /// waiting operations are `released`.
    fn begin_pass(&mut self, running: &mut Move, released: &mut Option<Vec<DiskOp>>) -> io::Result<()> {
        let Stage::Fenced(fence, stale) = &running.stage else { unreachable!("each pass begins at a fence") };
        if !fence.is_passed() || !running.tidied.as_ref().is_none_or(Fence::is_passed) {
            return Ok(());
        }
        if let Some(disk) = self.places[running.from].disk.as_mut().filter(|_| running.held.is_some()) {
            let log_id = running.log_id;
            let question =
                move |disk: &mut FileDisk| (!disk.flusher.is_busy_with(log_id)).then(|| disk.backlog.has(Some(log_id)));
            let Some(has_backlog) = disk.poll(&mut running.has_backlog, question) else { return Ok(()) };
            // An append that waits for space would go to the old folder later.
            *released = running.held.take_if(|_| has_backlog);
        }
        // After the wait, because one of those operations may have failed.
        self.check(running)?;
        let [from, to] = [running.from, running.to].map(|place| &self.places[place].spec);
        let pass = Pass {
            from: from.root.join(&running.name),
            to: to.root.join(FUTURE).join(&running.name).join(FILES),
            stale: stale.clone(),
            reserve: self.reserve,
            progress: running.progress.clone(),
        };
        if running.held.is_none() {
            running.stage = Stage::Copying(self.in_thread(move || pass.run()));
            return Ok(());
        }
        let link = (running.to > 0).then(|| Link { name: running.name.clone(), folder_id: to.id.clone() });
        let (links, reports) = (self.links.clone(), [0, running.from, running.to].map(|place| self.disk(place).report.clone()));
        running.stage = Stage::Switching(self.in_thread(move || switch(&pass, &links, link.as_ref(), &reports).map(|()| 0)));
        Ok(())
    }

    /// Ends a move, with an error if the log stays where it is. Returns the operations that have waited.
    fn end_move(&mut self, running: &mut Move, error: Option<io::Error>) -> Option<Vec<DiskOp>> {
        let Move { log_id, name, from, to, .. } = &*running;
        self.tell(*from, |disk| disk.preallocation.resume());
        self.include(*log_id);
        let is_cancelled = running.progress.is_cancelled.load(Ordering::Relaxed);
        if !is_cancelled {
            self.moves.wanted.remove(log_id);
        }
        let (old, new) = (self.places[*from].spec.path.clone(), self.places[*to].spec.path.clone());
        let garbage = match error {
            None => {
                info!(self.log, "the broker has moved partition {} to data folder {}", label(name), new);
                self.settle(*log_id, name, *from, *to);
                self.places[*from].spec.root.join(TRASH)
            }
            Some(error) => {
                if !is_cancelled {
                    warn!(
                        self.log,
                        "the broker can't move partition {} to data folder {}, and leaves it in {}: {}",
                        label(name),
                        new,
                        old,
                        error
                    );
                }
                self.places[*to].spec.root.join(FUTURE).join(name)
            }
        };
        running.stage = Stage::Deleting(self.in_thread(move || fs::remove_dir_all(garbage).map(|()| 0)));
        running.held.take()
    }

    /// The link of a log has changed. Either folder may have failed meanwhile.
    fn settle(&mut self, log_id: LogId, name: &str, from: usize, to: usize) {
        self.are_logs_new = true;
        self.absent.remove(&log_id);
        self.places[from].logs.remove(&log_id);
        self.tell(from, move |disk| _ = disk.release(log_id));
        self.adopt(log_id, name, to);
    }

    fn in_thread(&self, work: impl FnOnce() -> io::Result<u64> + Send + 'static) -> Outcome {
        let ((done, outcome), inbox) = (channel(), self.inbox.clone());
        let failed = done.clone();
        let started = thread::Builder::new().name("move".to_owned()).spawn(move || {
            // The broker may have stopped.
            let _ = done.send(work());
            inbox.send(Input::Tick);
        });
        if let Err(error) = started {
            let _ = failed.send(Err(error));
        }
        outcome
    }
}

/// Step 3. `link` is `None` for a move to the first folder. Once a name has changed, an error is a failure of that folder.
fn switch(pass: &Pass, links: &Links, link: Option<&Link>, [first, from, to]: &[Report; 3]) -> io::Result<()> {
    pass.run_last()?;
    let name = name_of(&pass.from);
    let root_of = |path: &Path, depth| path.ancestors().nth(depth).expect("a log's folder is in a data folder").to_path_buf();
    let (old_root, new_root) = (root_of(&pass.from, 1), root_of(&pass.to, 3));
    let blame = |report: &Report, error: &io::Error| report.broke(format!("{name} can't be moved: {error}"));
    link.map_or(Ok(()), |link| links.stage(link))?;
    fs::rename(&pass.to, new_root.join(&name))?;
    sync_folder(&new_root).inspect_err(|error| blame(to, error))?;
    let changed = if link.is_some() { links.commit(&name) } else { links.remove(&name) };
    changed.and_then(|()| links.sync()).inspect_err(|error| {
        // The link may name either folder now, so the old one must not acknowledge another record.
        blame(from, error);
        blame(first, error);
    })?;
    // If this folder stays, the next start deletes it.
    let _ = fs::remove_dir(root_of(&pass.to, 1));
    // The name has to be free before the broker can create the log here again.
    let trash = old_root.join(TRASH);
    let freed = ignore_missing(fs::remove_dir_all(&trash)).and_then(|()| fs::rename(&pass.from, trash));
    freed.and_then(|()| sync_folder(&old_root)).unwrap_or_else(|error| blame(from, &error));
    Ok(())
}

/// Topic and partition in the name of a log's folder.
fn label(name: &str) -> &str {
    name.rsplit_once('.').map_or(name, |(label, _)| label)
}
