//! [`Folders`]: all data folders (`log.dirs`) of a running broker. Routes each disk operation to the folder that holds the log.
//!
//! The broker puts a new log in the data folder that has the most free space relative to its number of logs. If a data folder
//! fails, its logs are offline until the broker restarts, and the broker keeps serving the other folders. Only a failure of the
//! first folder of `log.dirs` stops the broker.
//!
//! Invariant: each log that the broker knows is either in exactly one data folder, or marked as absent because its folder is
//! offline.
//!
//! Source: KIP-112; `core/decisions/2026-12-25-a-broker-has-several-data-folders.md`.

mod copy;
mod journals;
mod moves;
mod room;
#[cfg(test)]
mod tests;

use super::flush::Kernel;
use super::layout::name_of;
use super::links::Link;
use super::room::{is_no_room, volume_of};
use super::whole_volume::WholeVolume;
use super::{FileDisk, Flushes, Layout, Links, Report, ignore_missing, sync_folder};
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
use std::time::Instant;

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
    /// Set until the format level allows the journals.
    journal_rules: Option<(ottla_journal::Rules, super::MarkFormat)>,
    /// Deletions of logs in further folders that wait for a checkpoint.
    removals: Vec<DiskOp>,
    /// `ottla.disk.reserve.bytes`.
    reserve: u64,
    room: RoomWatch,
    measured_at: Instant,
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
    /// `None` after a failure. It comes before the lock in `spec`, because it trims segments when it is dropped.
    disk: Option<FileDisk>,
    spec: FolderSpec,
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
        for spec in specs {
            let report = if places.is_empty() { first.clone() } else { first.further() };
            let mut start = || {
                FileDisk::start(
                    layout.part(&spec.root),
                    report.clone(),
                    handles_max,
                    Box::new(Kernel(WholeVolume::of(&spec.root))),
                )
            };
            let disk = spec.lock.is_some().then(&mut start).transpose()?;
            places.push(Place { spec, disk });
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
        folders.look_for_room();
        Ok(folders)
    }

    /// The durations of all fsyncs.
    #[must_use]
    pub fn flushes(&self) -> Flushes {
        self.first().report.flushes()
    }

    fn first(&self) -> &FileDisk {
        self.places[0].disk.as_ref().expect("the broker stops without its first folder")
    }

    fn disks(&self) -> impl Iterator<Item = (usize, &FileDisk)> {
        self.places.iter().enumerate().filter_map(|(place, one)| Some((place, one.disk.as_ref()?)))
    }

    fn disk(&mut self, place: usize) -> &mut FileDisk {
        self.places[place].disk.as_mut().expect("the caller has seen that the folder is online")
    }

    /// The online folder that has a log, and the name of the log's folder.
    fn find(&self, log_id: LogId) -> Option<(usize, String)> {
        self.disks().find_map(|(place, disk)| Some((place, name_of(disk.layout.log_folder(log_id)?))))
    }

    fn place_of(&self, log_id: LogId) -> Option<usize> {
        self.disks().find(|(_, disk)| disk.layout.log_folder(log_id).is_some()).map(|(place, _)| place)
    }

    fn route(&mut self, operation: DiskOp) {
        let Some(log_id) = operation.action.log_id() else { return self.disk(0).take(operation) };
        let Some(operation) = self.moves.pass_or_hold(log_id, operation) else { return };
        let place = self.place_of(log_id);
        let is_new = place.is_none() && self.absent.get(&log_id).is_none_or(|absent| absent.is_from_start);
        if let DiskAction::RemoveLog { .. } = operation.action {
            self.remove(log_id, operation);
        } else if is_new && let DiskAction::CreateLog { label, .. } = &operation.action {
            self.create(operation.id, log_id, label);
        } else if self.absent.contains_key(&log_id) {
            // The core may have created the replica after it got the list of the folder's logs.
            self.abandon(vec![log_id], [operation.id]);
        } else {
            self.disk(place.unwrap_or(0)).take(operation);
        }
    }

    /// The folder for a new log.
    fn roomiest(&self) -> usize {
        let rank = |(place, disk): &(usize, &FileDisk)| {
            let usable = volume_of(disk.layout.root()).map_or(0, |volume| volume.usable_bytes);
            let is_open = !self.rules.is_cordoned(&self.places[*place].spec.path);
            (is_open, !self.room.is_full(*place), usable / (disk.layout.logs().len() as u64 + 1))
        };
        self.disks().filter(|(_, disk)| !disk.report.has_failed()).max_by_key(rank).map_or(0, |(place, _)| place)
    }

    fn create(&mut self, id: DiskId, log_id: LogId, label: &str) {
        self.are_logs_new = true;
        // Rare, and it has to be durable first: the link would hide a new folder in the first one.
        if let Some(Absent { name, .. }) = self.absent.remove(&log_id)
            && let Err(error) = self.links.remove(&name).and_then(|()| self.links.sync())
        {
            return self.first().report.failed(id, format!("the link of {name} can't be removed: {error}"));
        }
        while let place @ 1.. = if log_id == LogId::CONTROLLER { 0 } else { self.roomiest() } {
            let (folder, report) = (self.disk(place).layout.add_log(log_id, label), self.disk(place).report.clone());
            if let Err(error) = fs::create_dir(&folder) {
                self.disk(place).release(log_id);
                if is_no_room(&error) {
                    break;
                }
                report.broke(format!("{} can't be made: {error}", folder.display()));
                continue;
            }
            let FolderSpec { root, id: folder_id, .. } = &self.places[place].spec;
            match self.links.add(&Link { name: name_of(&folder), folder_id: folder_id.clone() }) {
                Ok(()) => {}
                Err(error) if is_no_room(&error) && fs::remove_dir(&folder).is_ok() => {
                    self.disk(place).release(log_id);
                    break;
                }
                Err(error) => return self.first().report.failed(id, format!("{label} can't be linked: {error}")),
            }
            let (root, links) = (root.clone(), self.links.clone());
            return self.first().chore(id, move || {
                sync_folder(&root).unwrap_or_else(|error| report.broke(format!("it can't be flushed: {error}")));
                links.sync()
            });
        }
        self.disk(0).take(DiskOp { id, action: DiskAction::CreateLog { log_id, label: label.to_owned() } });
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
        let (name, files) = match (self.absent.remove(&log_id), self.find(log_id)) {
            (Some(Absent { name, .. }), _) => (name, None),
            (None, Some((place @ 1.., name))) => {
                (name, self.disk(place).release(log_id).zip(Some(self.disk(place).report.clone())))
            }
            (None, Some((0, _)) | None) => return self.disk(0).take(operation),
        };
        let links = self.links.clone();
        self.first().chore(operation.id, move || {
            links.remove(&name)?;
            links.sync()?;
            if let Some((folder, report)) = &files
                && let Err(error) = ignore_missing(fs::remove_dir_all(folder))
            {
                report.broke(format!("{name} can't be deleted: {error}"));
            }
            Ok(())
        });
    }

    fn abandon(&self, logs: Vec<LogId>, operations: impl IntoIterator<Item = DiskId>) {
        self.inbox.send(Input::Folders(FolderNews::Offline(logs)));
        operations.into_iter().for_each(|id| self.inbox.send(Input::Disk(DiskDone { id, stage: DiskStage::Abandoned })));
    }

    /// Takes the logs of a further folder offline, if it has failed.
    fn look_for_failure(&mut self, place: usize) {
        let Place { spec, disk, .. } = &mut self.places[place];
        let Some(failure) = disk.as_ref().and_then(|disk| disk.report.take_failure()) else { return };
        let layout = disk.take().expect("it was just looked at").layout;
        spec.lock = None;
        error!(self.log, "the data folder {} has failed, and its replicas are offline until the broker restarts: {}", spec.path, failure.reason;
            "replicas" => layout.logs().len());
        self.absent
            .extend(layout.logs().map(|(log_id, folder)| (log_id, Absent { name: name_of(folder), is_from_start: false })));
        self.abandon(layout.logs().map(|(log_id, _)| log_id).collect(), failure.open);
        self.are_logs_new = true;
    }

    /// Hands operations to their folders.
    fn dispatch(&mut self, operations: Vec<DiskOp>) {
        if self.places.len() == 1 && self.absent.is_empty() {
            return self.disk(0).submit(operations);
        }
        operations.into_iter().for_each(|operation| self.route(operation));
        self.places.iter_mut().filter_map(|place| place.disk.as_mut()).for_each(FileDisk::end_round);
    }
}

impl Disk for Folders {
    fn submit(&mut self, operations: Vec<DiskOp>) {
        operations.iter().for_each(|operation| self.room.count(&operation.action));
        self.dispatch(operations);
    }

    fn folders(&self) -> Vec<Folder> {
        let describe = |(place, Place { spec, disk, .. }): (usize, &Place)| {
            let logs = disk.iter().flat_map(|disk| disk.layout.logs()).map(|(log_id, _)| log_id);
            Folder {
                path: spec.path.clone(),
                is_offline: disk.is_none(),
                volume: disk.as_ref().and_then(|_| volume_of(&spec.root)),
                logs: (self.places.len() > 1).then(|| logs.collect()),
                arriving: self.moves.arriving(place),
            }
        };
        self.places.iter().enumerate().map(describe).collect()
    }

    fn order(&mut self, order: FolderOrder) {
        match order {
            FolderOrder::Move(log_id, place) => self.want_move(log_id, place),
            FolderOrder::Rules(rules) => self.rules = rules,
            FolderOrder::Level(level) => self.set_level(level),
            FolderOrder::Abandon(log_id) => {
                self.place_of(log_id).into_iter().for_each(|place| self.disk(place).abandon_backlog(log_id))
            }
        }
    }

    fn attend(&mut self) {
        (1..self.places.len()).for_each(|place| self.look_for_failure(place));
        self.places.iter_mut().filter_map(|place| place.disk.as_mut()).for_each(FileDisk::expire);
        std::mem::take(&mut self.removals).into_iter().for_each(|removal| self.route(removal));
        self.run_moves();
        self.look_for_room();
        self.places.iter_mut().filter_map(|place| place.disk.as_mut()).for_each(FileDisk::attend_journal);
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
