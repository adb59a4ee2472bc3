//! [`Folders`]: all data folders (`log.dirs`) of a running broker. Routes each disk operation to the folder that holds the log.
//!
//! The broker puts a new log in the data folder that has the most free space relative to its number of logs. If a data folder
//! fails, its logs are offline until the broker restarts, and the broker keeps serving the other folders. Only a failure of the
//! first folder of `log.dirs` stops the broker.
//!
//! After its start, `Folders` touches no file itself. It gives that work to the [`Worker`] of the folder.
//!
//! Invariant: each log that the broker knows is either in exactly one data folder, or marked as absent because its folder is
//! offline.
//!
//! Source: KIP-112; `core/decisions/2026-12-25-a-broker-has-several-data-folders.md`.

mod copy;
mod creation;
mod journals;
mod moves;
mod queue;
mod room;
#[cfg(test)]
mod tests;
mod worker;

use super::flush::Kernel;
use super::layout::name_of;
use super::whole_volume::WholeVolume;
use super::{FileDisk, Flushes, Layout, Links, Report, ignore_missing};
use creation::{Creation, NewLog};
use moves::Moves;
use ottla_core::disk::{DiskAction, DiskDone, DiskOp, DiskStage, Folder, FolderNews, FolderOrder, FolderRules, RoomWatch};
use ottla_core::ids::{DiskId, LogId};
use ottla_core::input::Input;
use ottla_core::sorted::SortedMap;
use ottla_net::{Disk, Inbox};
use slog::{Logger, error};
use std::fs::{self, File};
use std::io;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Instant;
use worker::{Question, Worker};

/// The next step of the deciding thread, after a worker has done its part.
type Sequel = Box<dyn FnOnce(&mut Folders) + Send>;

/// A data folder as the start has found it.
#[derive(Debug)]
pub struct FolderSpec {
    /// Its path in `log.dirs`.
    pub path: String,
    /// The path that links have.
    pub root: PathBuf,
    /// Its `directory.id`.
    pub id: String,
    /// Its lock. `None` if the folder has failed, so that the operator can unmount it.
    pub lock: Option<File>,
}

/// The data folders.
#[derive(Debug)]
pub struct Folders {
    /// The first folder comes first.
    places: Vec<Place>,
    links: Links,
    /// Logs in folders that have failed or are given up.
    absent: SortedMap<LogId, Absent>,
    rules: FolderRules,
    moves: Moves,
    creations: SortedMap<LogId, Creation>,
    sequels: (Sender<Sequel>, Receiver<Sequel>),
    /// The logs that are leaving their journal.
    exclusions: SortedMap<LogId, Question<()>>,
    /// Set until the format level allows the journals.
    journal_rules: Option<(ottla_journal::Rules, super::MarkFormat)>,
    /// Deletions of logs in further folders that wait for a checkpoint.
    removals: Vec<DiskOp>,
    /// `ottla.disk.reserve.bytes`.
    reserve: u64,
    room: RoomWatch,
    measured_at: Instant,
    /// The last look for stalled folders.
    looked_at: Instant,
    /// The last report to the core: whether all folders are full.
    is_full: bool,
    /// Whether a log has come, gone or moved since.
    are_logs_new: bool,
    /// From the start of a graceful stop: the reports of the folders that were online then, with their paths.
    stopping: Option<Vec<(String, Report)>>,
    stopping_since: Option<Instant>,
    inbox: Inbox,
    log: Logger,
}

#[derive(Debug)]
struct Place {
    /// `None` after a failure. It has the lock of `spec`.
    disk: Option<Worker>,
    spec: FolderSpec,
    /// Its logs with the names of their folders, once the worker has done its tasks. An only folder needs no such list.
    logs: SortedMap<LogId, String>,
    /// The number of new logs that are about to join them.
    coming: usize,
    gauge: room::Gauge,
}

#[derive(Debug)]
struct Absent {
    /// The name of its link.
    name: String,
    /// Whether the core has known that since the start. Then a `CreateLog` is for a new replica, and not a repair.
    is_from_start: bool,
}

impl Folders {
    /// Starts the threads of all folders, after the core has accepted the scanned `layout`. Completions go to `inbox`. At most about
    /// twice `handles_max` files are open. A folder is full when its volume has less than `reserve` free bytes.
    ///
    /// # Errors
    /// No thread could be started, or the links can't be read.
    pub fn start(
        specs: Vec<FolderSpec>,
        layout: &Layout,
        inbox: Inbox,
        (handles_max, reserve): (usize, u64),
        log: Logger,
    ) -> io::Result<Folders> {
        let (first, handles_max) = (Report::first(inbox.clone()), (handles_max / specs.len()).max(1));
        let mut places = Vec::new();
        for mut spec in specs {
            let report = if places.is_empty() { first.clone() } else { first.further() };
            let (mut disk, mut logs) = (None, SortedMap::new());
            if let Some(lock) = spec.lock.take() {
                let (part, syncs) = (layout.part(&spec.root), Box::new(Kernel(WholeVolume::of(&spec.root))));
                logs.extend(part.logs().map(|(log_id, folder)| (log_id, name_of(folder))));
                disk = Some(Worker::new(FileDisk::start(part, report, handles_max, syncs)?, lock));
            }
            places.push(Place { spec, disk, logs, coming: 0, gauge: room::Gauge::default() });
        }
        let links = Links::of(layout.root());
        let absent = links.logs()?.into_iter().filter(|(log_id, _)| layout.log_folder(*log_id).is_none());
        let absent = absent.map(|(log_id, link)| (log_id, Absent { name: link.name, is_from_start: true })).collect();
        let (rules, moves, room) = Default::default();
        let mut folders = Folders {
            places,
            links,
            absent,
            rules,
            moves,
            creations: SortedMap::new(),
            sequels: channel(),
            exclusions: SortedMap::new(),
            looked_at: Instant::now(),
            journal_rules: None,
            removals: Vec::new(),
            reserve,
            is_full: false,
            room,
            measured_at: Instant::now(),
            are_logs_new: true,
            stopping: None,
            stopping_since: None,
            inbox,
            log,
        };
        for (log_id, path) in layout.logs() {
            assert!(folders.place_of(log_id).is_some(), "{} is in no data folder, and would be deleted", path.display());
        }
        folders.resume_moves();
        if let [only] = &mut folders.places[..] {
            only.logs.clear();
        }
        folders.look_for_room();
        Ok(folders)
    }

    /// Gives each folder a thread of its own (`ottla.disk.threads.enable`). A disk that stalls then blocks no caller.
    ///
    /// # Errors
    /// A thread can't start.
    pub fn with_threads(mut self) -> io::Result<Folders> {
        for (place, one) in self.places.iter_mut().enumerate() {
            one.disk.iter_mut().try_for_each(|disk| disk.start_thread(place))?;
        }
        Ok(self)
    }

    /// The durations of all fsyncs.
    #[must_use]
    pub fn flushes(&self) -> Flushes {
        self.first().report.flushes()
    }

    fn first(&self) -> &Worker {
        self.places[0].disk.as_ref().expect("the broker stops without its first folder")
    }

    fn disks(&self) -> impl Iterator<Item = (usize, &Worker)> {
        self.places.iter().enumerate().filter_map(|(place, one)| Some((place, one.disk.as_ref()?)))
    }

    fn disk(&mut self, place: usize) -> &mut Worker {
        self.places[place].disk.as_mut().expect("the caller has seen that the folder is online")
    }

    fn disks_mut(&mut self) -> impl Iterator<Item = &mut Worker> {
        self.places.iter_mut().filter_map(|place| place.disk.as_mut())
    }

    /// Gives a folder a task, unless it is offline.
    fn tell(&mut self, place: usize, task: impl FnOnce(&mut FileDisk) + Send + 'static) {
        if let Some(disk) = &mut self.places[place].disk {
            disk.tell(task);
        }
    }

    /// Has an online folder do `work`, and goes on with its result in a later round.
    fn after<T: Send + 'static>(
        &mut self,
        place: usize,
        work: impl FnOnce() -> T + Send + 'static,
        sequel: impl FnOnce(&mut Folders, T) + Send + 'static,
    ) {
        let sequels = self.sequels.0.clone();
        self.disk(place).tell(move |disk| {
            let result = work();
            // The broker may have stopped.
            let _ = sequels.send(Box::new(move |folders| sequel(folders, result)));
            disk.report.wake();
        });
    }

    /// The link of a log now names this folder, which may have failed meanwhile.
    fn adopt(&mut self, log_id: LogId, name: &str, place: usize) {
        let name = name.to_owned();
        if self.places[place].disk.is_none() {
            self.absent.insert(log_id, Absent { name, is_from_start: false });
            return self.abandon(vec![log_id], []);
        }
        self.places[place].logs.insert(log_id, name.clone());
        self.tell(place, move |disk| disk.layout.adopt(log_id, &name));
    }

    /// The online folder that has a log, and the name of the log's folder.
    fn find(&self, log_id: LogId) -> Option<(usize, String)> {
        self.place_of(log_id).map(|place| (place, self.places[place].logs[&log_id].clone()))
    }

    fn place_of(&self, log_id: LogId) -> Option<usize> {
        self.places.iter().position(|place| place.logs.contains_key(&log_id))
    }

    fn route(&mut self, operation: DiskOp) {
        let Some(log_id) = operation.action.log_id() else { return self.disk(0).take(operation) };
        if let Some(creation) = self.creations.get_mut(&log_id) {
            return creation.held.push(operation);
        }
        let Some(operation) = self.moves.pass_or_hold(log_id, operation) else { return };
        let place = self.place_of(log_id);
        let is_new = place.is_none() && self.absent.get(&log_id).is_none_or(|absent| absent.is_from_start);
        if let DiskAction::RemoveLog { .. } = operation.action {
            self.remove(log_id, operation);
        } else if is_new && let DiskAction::CreateLog { label, .. } = &operation.action {
            self.create(NewLog { id: operation.id, log_id, label: label.clone() });
        } else if self.absent.contains_key(&log_id) {
            // The core may have created the replica after it got the list of the folder's logs.
            self.abandon(vec![log_id], [operation.id]);
        } else {
            self.disk(place.unwrap_or(0)).take(operation);
        }
    }

    /// Removes the link first. The next start deletes a folder that is left without one.
    fn remove(&mut self, log_id: LogId, operation: DiskOp) {
        self.are_logs_new = true;
        self.cancel_move(log_id);
        // The first folder's journal sees the operation itself.
        if self.place_of(log_id) > Some(0) && !self.exclude(log_id) {
            return self.removals.push(operation);
        }
        self.include(log_id);
        let (id, place) = (operation.id, self.place_of(log_id).unwrap_or(0));
        let (links, first) = (self.links.clone(), self.first().pool.clone());
        let name = match (self.absent.remove(&log_id), self.places[place].logs.remove(&log_id)) {
            (Some(Absent { name, .. }), _) => name,
            (None, Some(name)) if place > 0 => name,
            (None, _) => return self.disk(0).take(operation),
        };
        self.disk(place).tell(move |disk| {
            let files = (place > 0).then(|| disk.release(log_id)).flatten().map(|folder| (folder, disk.pool.clone()));
            first.run(move |first| {
                if first.has_failed() {
                    return;
                }
                let (unlinked, first) = (links.remove(&name).and_then(|()| links.sync()), first.clone());
                let files = files.filter(|_| unlinked.is_ok());
                let finish = move || first.finish(id, "the link of a log", unlinked);
                let Some((folder, pool)) = files else { return finish() };
                pool.run(move |report| {
                    let deleted = ignore_missing(fs::remove_dir_all(folder));
                    deleted.unwrap_or_else(|error| report.broke(format!("{name} can't be deleted: {error}")));
                    finish();
                });
            });
        });
    }

    fn abandon(&self, logs: Vec<LogId>, operations: impl IntoIterator<Item = DiskId>) {
        self.inbox.send(Input::Folders(FolderNews::Offline(logs)));
        operations.into_iter().for_each(|id| self.inbox.send(Input::Disk(DiskDone { id, stage: DiskStage::Abandoned })));
    }

    /// Takes the logs of a further folder offline, if it has failed.
    fn look_for_failure(&mut self, place: usize) {
        let Place { spec, disk, logs, .. } = &mut self.places[place];
        let Some(failure) = disk.as_ref().and_then(|disk| disk.report.take_failure()) else { return };
        disk.take().into_iter().for_each(Worker::close);
        let logs = std::mem::take(logs);
        error!(self.log, "the data folder {} has failed, and its replicas are offline until the broker restarts: {}", spec.path, failure.reason;
            "replicas" => logs.len());
        self.abandon(logs.keys().copied().collect(), failure.open);
        self.absent.extend(logs.into_iter().map(|(log_id, name)| (log_id, Absent { name, is_from_start: false })));
        self.are_logs_new = true;
    }

    /// Hands operations to their folders.
    fn dispatch(&mut self, operations: Vec<DiskOp>) {
        if self.places.len() == 1 && self.absent.is_empty() && self.creations.is_empty() {
            operations.into_iter().for_each(|operation| self.disk(0).take(operation));
        } else {
            operations.into_iter().for_each(|operation| self.route(operation));
        }
        // All folders get their operations before the broker waits for one.
        let grown: Vec<_> = self.disks_mut().filter_map(|disk| (disk.end_round() > 0).then_some(disk)).collect();
        if let Some(disk) = grown.iter().find(|disk| disk.queue().is_slow()) {
            disk.queue().wait();
        }
    }
}

impl Drop for Folders {
    fn drop(&mut self) {
        self.places.iter_mut().filter_map(|place| place.disk.take()).for_each(Worker::close);
    }
}

impl Disk for Folders {
    fn submit(&mut self, operations: Vec<DiskOp>) {
        operations.iter().for_each(|operation| self.room.count(&operation.action));
        self.dispatch(operations);
    }

    fn folders(&self) -> Vec<Folder> {
        let describe = |(place, Place { spec, disk, logs, gauge, .. }): (usize, &Place)| Folder {
            path: spec.path.clone(),
            is_offline: disk.is_none(),
            volume: disk.as_ref().and_then(|_| gauge.volume()),
            logs: (self.places.len() > 1).then(|| logs.keys().copied().collect()),
            arriving: self.moves.arriving(place),
        };
        self.places.iter().enumerate().map(describe).collect()
    }

    fn order(&mut self, order: FolderOrder) {
        match order {
            FolderOrder::Move(log_id, place) => self.want_move(log_id, place),
            FolderOrder::Rules(rules) => self.rules = rules,
            FolderOrder::Level(level) => self.set_level(level),
            FolderOrder::Abandon(log_id) => self.disks_mut().for_each(|disk| disk.tell(move |disk| disk.abandon_backlog(log_id))),
        }
    }

    fn attend(&mut self) {
        (1..self.places.len()).for_each(|place| self.look_for_failure(place));
        while let Ok(sequel) = self.sequels.1.try_recv() {
            sequel(self);
        }
        std::mem::take(&mut self.removals).into_iter().for_each(|removal| self.route(removal));
        self.run_moves();
        self.look_for_room();
        self.disks_mut().for_each(Worker::attend);
    }

    fn is_waiting(&self) -> bool {
        self.disks().any(|(_, disk)| disk.waits_for_room())
    }

    fn begin_stop(&mut self) {
        let online = self.places.iter().filter_map(|place| Some((place.spec.path.clone(), place.disk.as_ref()?.report.clone())));
        self.stopping.get_or_insert_with(|| online.collect());
        self.stopping_since.get_or_insert_with(Instant::now);
        self.measure();
    }

    fn is_synced(&self) -> Result<bool, String> {
        let waited = self.stopping_since.map(|since| since.elapsed()).unwrap_or_default();
        // In this order, because a flusher reports a failure before it becomes idle.
        if !self.places.iter().filter_map(|place| place.disk.as_ref()).all(|disk| disk.is_at_rest(waited)) {
            return Ok(false);
        }
        let failed =
            self.stopping.iter().flatten().find_map(|(path, report)| Some(format!("in {path}, {}", report.first_error()?)));
        failed.map_or(Ok(true), Err)
    }
}

#[cfg(test)]
impl Folders {
    /// The folders of a test, without a log.
    pub fn of_test(roots: &[&std::path::Path], inbox: Inbox, reserve: u64) -> Folders {
        let specs: Vec<FolderSpec> = roots.iter().map(|root| FolderSpec::of_test(root)).collect();
        fs::create_dir_all(roots[0].join(super::META)).expect("writable");
        specs[1..].iter().for_each(|spec| Links::of(roots[0]).set_folder(&spec.id, &spec.root).expect("writable"));
        let (layout, _) = Layout::scan(roots[0]).expect("readable");
        Folders::start(specs, &layout, inbox, (12, reserve), Logger::root(slog::Discard, slog::o!())).expect("threads start")
    }
}

#[cfg(test)]
impl FolderSpec {
    /// A folder without an identity. Its id is the last part of its path.
    fn of_test(root: &std::path::Path) -> FolderSpec {
        FolderSpec { path: root.display().to_string(), root: root.to_path_buf(), id: name_of(root), lock: File::open(root).ok() }
    }
}
