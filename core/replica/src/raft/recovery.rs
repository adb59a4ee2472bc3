//! Restores all replicas from disk at startup. The broker first reads their Raft state from its local *meta log*, then the
//! segments of each replica.
//!
//! The recovery at startup does no I/O itself: it asks the server or simulator to read files. The broker's first disk operations
//! then repair the logs: they truncate incomplete writes, finish interrupted truncations, and delete left-over files. A replica
//! takes part in Raft only after its repairs and a fresh checkpoint of the broker's Raft state are durable.
//!
//! After a failed fsync, the page cache may show bytes that never reached the disk, and the next fsync succeeds without writing
//! them. So the broker reads its file of Raft state, and all entries above each log's durable mark, directly from the disk. See
//! `core/decisions/2026-12-17-a-start-reads-past-the-page-cache.md`.

use super::HEALING_LEVEL;
use super::replicas::Offline;
use super::term_repair::is_impossible;
use super::{NewReplica, Replicas, ReplicasConfig};
use crate::disk::{FileName, Inventory};
use crate::error::Fatal;
use crate::ids::{LogId, Term};
use crate::log::{ControllerRecord, LogScan, Members, MetaFault, MetaLog, MetaState, ScanStep, Scanned, read_meta_file};
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::random::keyed;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Now;
use bytes::{Bytes, BytesMut};
use ottla_base::shard_place::ShardPlace;
use std::collections::VecDeque;

/// The next step of recovery.
#[derive(Debug, PartialEq, Eq)]
pub enum RecoveryStep {
    /// Read exactly this range and pass it to `read_done`.
    Read {
        /// The file.
        file: FileName,
        /// Bytes from its start.
        position: u64,
        /// Bytes.
        length: u32,
        /// Bypass the page cache, which may show bytes that an fsync failed to write.
        is_from_disk: bool,
    },
    /// Recovery is complete: call `finish`.
    Done,
    /// Durable data is damaged that no other broker can replace: the broker must not start.
    Halt(Fatal),
}

/// Salt for the random id of a data folder.
const FOLDER: u64 = 0x666f_6c64_6572_0a0a;
/// Bytes of one read.
const CHUNK_BYTES: u64 = 1024 * 1024;

type Files = Vec<(FileName, u64)>;

#[derive(Debug)]
enum Stage {
    /// Reads the files of the meta log, newest first. `at` is the position in `meta_files`.
    Meta {
        at: usize,
        read: BytesMut,
    },
    /// Scans groups.
    Groups,
    Done,
    Halt(Fatal),
}

/// Reads the meta log and all segments. The host calls `poll`, reads, calls `read_done`, and repeats that until `Done`.
#[derive(Debug)]
pub struct ReplicasRecovery {
    config: ReplicasConfig,
    inventory: Inventory,
    /// Files of each group.
    files: SortedMap<LogId, Vec<(FileName, u64)>>,
    /// Number and length, newest first.
    meta_files: Vec<(u32, u64)>,
    stage: Stage,
    state: MetaState,
    /// Groups to scan.
    queue: VecDeque<LogId>,
    scan: Option<(LogId, LogScan)>,
    scanned: SortedMap<LogId, Box<Scanned>>,
    /// Scans that have met damage, with the files of their logs.
    held: Vec<(LogId, LogScan, Files)>,
    /// Whether a later step repairs terms that no election reaches.
    takes_any_term: bool,
}

impl ReplicasRecovery {
    /// Starts with the files on the disk.
    #[must_use]
    pub fn new(config: ReplicasConfig, inventory: Inventory) -> ReplicasRecovery {
        let mut meta_files: Vec<(u32, u64)> = inventory
            .files
            .iter()
            .filter_map(|(file, length)| match file {
                FileName::Meta(number) => Some((*number, *length)),
                FileName::Segment { .. }
                | FileName::Archive { .. }
                | FileName::Producers { .. }
                | FileName::Index { .. }
                | FileName::Copy { .. } => None,
            })
            .collect();
        meta_files.sort_unstable_by(|a, b| b.cmp(a));
        let mut files: SortedMap<LogId, Vec<(FileName, u64)>> = SortedMap::new();
        for (file, length) in &inventory.files {
            if let Some(log_id) = file.log_id() {
                files.entry(log_id).or_default().push((*file, *length));
            }
        }
        ReplicasRecovery {
            config,
            inventory,
            files,
            meta_files,
            stage: Stage::Meta { at: 0, read: BytesMut::new() },
            state: MetaState::default(),
            queue: VecDeque::new(),
            scan: None,
            scanned: SortedMap::new(),
            held: Vec::new(),
            takes_any_term: false,
        }
    }

    /// The same for a folder whose terms are about to be repaired.
    pub(super) fn for_repair(config: ReplicasConfig, inventory: Inventory) -> ReplicasRecovery {
        ReplicasRecovery { takes_any_term: true, ..ReplicasRecovery::new(config, inventory) }
    }

    /// The state of the meta log, the term of each group's last entry, and the number of the newest meta file.
    pub(super) fn into_terms(self) -> (MetaState, SortedMap<LogId, Term>, u32) {
        let last_terms = self.scanned.iter().map(|(log_id, scanned)| (*log_id, scanned.log.last_term())).collect();
        (self.state, last_terms, self.meta_files.first().map_or(0, |(number, _)| *number))
    }

    /// The next step.
    pub fn poll(&mut self) -> RecoveryStep {
        loop {
            match &mut self.stage {
                Stage::Done => return RecoveryStep::Done,
                Stage::Halt(fatal) => return RecoveryStep::Halt(fatal.clone()),
                Stage::Meta { at, read } => {
                    let Some((number, length)) = self.meta_files.get(*at).copied() else {
                        self.begin_logs();
                        continue;
                    };
                    let have = read.len() as u64;
                    if have < length {
                        let length = u32::try_from((length - have).min(CHUNK_BYTES)).expect("a chunk is small");
                        return RecoveryStep::Read { file: FileName::Meta(number), position: have, length, is_from_disk: true };
                    }
                    let bytes = core::mem::take(read).freeze();
                    match read_meta_file(number, &bytes) {
                        Ok(state) => {
                            self.state = state;
                            self.begin_logs();
                        }
                        Err(MetaFault::Unfinished) => *at += 1,
                        Err(MetaFault::Corrupt(what)) => self.stage = Stage::Halt(Fatal::Corrupt(what)),
                    }
                }
                Stage::Groups => {
                    let Some((log_id, scan)) = &mut self.scan else {
                        self.next_log();
                        continue;
                    };
                    match scan.poll() {
                        ScanStep::Read { file, position, length, is_from_disk } => {
                            return RecoveryStep::Read { file, position, length, is_from_disk };
                        }
                        ScanStep::Corrupt(what) => self.hold(what),
                        ScanStep::Done => {
                            let log_id = *log_id;
                            let (_, scan) = self.scan.take().expect("it was just polled");
                            self.files.remove(&log_id);
                            self.scanned.insert(log_id, Box::new(scan.finish()));
                        }
                    }
                }
            }
        }
    }

    /// Leaves a damaged log to the running broker, which can ask the other replicas.
    fn hold(&mut self, what: String) {
        let (log_id, scan) = self.scan.take().expect("it was just polled");
        if self.takes_any_term || log_id == LogId::CONTROLLER && self.state.logs[&log_id].members.list.len() == 1 {
            self.stage = Stage::Halt(Fatal::Corrupt(what));
        } else {
            self.held.push((log_id, scan, self.files.remove(&log_id).unwrap_or_default()));
        }
    }

    /// The snapshot that [`ReplicasRecovery::take_record`] has returned is unreadable. False if the folder is above this level.
    #[doc(hidden)]
    pub fn reject_snapshot(&mut self, what: String, level_max: u16) -> bool {
        let scan = self.scan.as_mut().filter(|_| self.state.level <= level_max);
        scan.map(|(_, scan)| scan.reject_producers(what)).is_some()
    }

    fn begin_logs(&mut self) {
        let is_known = |log_id: LogId| self.state.logs.contains_key(&log_id) || self.state.is_removed(log_id);
        let stranger = self
            .inventory
            .files
            .iter()
            .find(|(file, length)| *length > 0 && file.log_id().is_some_and(|log_id| !is_known(log_id)));
        let impossible = self.state.logs.iter().find(|(_, meta)| !self.takes_any_term && is_impossible(meta));
        self.stage = match stranger {
            _ if impossible.is_some() => Stage::Halt(Fatal::Unusable(format!(
                "{} is in a term that no election reaches, because another program posed as a broker; stop all brokers and run `ottla log \
                 repair` on their data folders",
                impossible.map_or("", |(_, meta)| &meta.label)
            ))),
            // The record of a group is durable before any of its entries.
            Some((file, _)) => Stage::Halt(Fatal::Corrupt(format!(
                "{file:?} has entries, but the meta log does not know its group: meta files are missing or belong to another broker"
            ))),
            None => Stage::Groups,
        };
        let absent: SortedSet<&LogId> = self.inventory.offline.iter().chain(&self.inventory.lost).collect();
        self.queue = self.state.logs.keys().filter(|log_id| !absent.contains(log_id)).copied().collect();
    }

    fn next_log(&mut self) {
        match self.queue.pop_front() {
            None => self.stage = Stage::Done,
            Some(log_id) => {
                let meta = &self.state.logs[&log_id];
                let files = self.files.get(&log_id).map_or(&[][..], Vec::as_slice);
                let ReplicasConfig { segment_bytes_max, raft, producers, .. } = &self.config;
                let mut scan =
                    LogScan::new(log_id, meta, files, *segment_bytes_max, raft.tail_bytes_max, *producers, self.config.mutant);
                let has_donors = self.state.level >= HEALING_LEVEL && meta.members.voters().nth(1).is_some();
                if has_donors && !self.takes_any_term && !self.config.mutant.is(Mutant::TailNotDoubted) {
                    scan.doubt_tail();
                }
                self.scan = Some((log_id, scan));
            }
        }
    }

    /// Takes the next committed record of the controller's log. Call it after each read until it returns `None`: the rest stays
    /// in memory, and its commands come as events.
    pub fn take_record(&mut self) -> Option<ControllerRecord> {
        self.scan.as_mut().filter(|(log_id, _)| *log_id == LogId::CONTROLLER)?.1.take_record()
    }

    /// Takes the bytes of the last read.
    pub fn read_done(&mut self, data: Bytes) {
        match &mut self.stage {
            Stage::Meta { read, .. } => read.extend_from_slice(&data),
            Stage::Groups => {
                let (_, scan) = self.scan.as_mut().expect("only an open scan reads");
                scan.read_done(data);
            }
            Stage::Done | Stage::Halt(_) => unreachable!("nothing was asked for"),
        }
    }

    /// Creates the engine, after [`RecoveryStep::Done`]. On an empty disk it also creates the replica of the controller's group,
    /// and draws an id for the folder.
    pub fn finish(self, now: Now, out: &mut Outputs) -> Replicas {
        self.finish_in_shards(now, &|_| 0, core::slice::from_mut(out)).remove(0)
    }

    /// All logs that the disk knows of, each with its label if the broker has a replica. Those without one belong to shard 0.
    #[doc(hidden)]
    pub fn known_logs(&self) -> impl Iterator<Item = (LogId, Option<&str>)> {
        let MetaState { logs, removed, left, .. } = &self.state;
        let traces = self.inventory.logs.iter().chain(removed).chain(left.keys()).filter(|log_id| !logs.contains_key(log_id));
        logs.iter().map(|(log_id, meta)| (*log_id, Some(meta.label.as_str()))).chain(traces.map(|log_id| (*log_id, None)))
    }

    /// The same with one engine for each of `outs`.
    #[doc(hidden)]
    pub fn finish_in_shards(mut self, now: Now, owner: &dyn Fn(LogId) -> u8, outs: &mut [Outputs]) -> Vec<Replicas> {
        assert!(matches!(self.stage, Stage::Done), "recovery is finished after it is done");
        for (log_id, scanned) in &self.scanned {
            let meta = self.state.logs.get_mut(log_id).expect("only known groups are scanned");
            if scanned.log.last_term() > meta.term {
                // A follower's first entry of a term may be on disk before the term is. That term has a leader already, so no
                // other candidate can win a vote in it, and the vote may be forgotten.
                meta.term = scanned.log.last_term();
                meta.vote = None;
            }
        }
        let is_empty = self.state.logs.is_empty() && self.state.removed.is_empty();
        if is_empty && self.state.folder == 0 {
            let key = [FOLDER, now.monotonic.0, now.wall.0.unsigned_abs(), u64::from(self.config.broker.0.unsigned_abs())];
            self.state.folder = keyed(self.config.seed, &key) | 1;
        }
        let newest = self.meta_files.first().map_or(0, |(number, _)| *number);
        let old = self.meta_files.iter().map(|(number, _)| FileName::Meta(*number)).collect();
        let mut meta = MetaLog::new(self.state, newest + 1, old, self.config.seed, self.config.raft.meta_bytes_max);
        let count = u8::try_from(outs.len()).expect("a broker has few shards");
        let mut metas: Vec<MetaLog> =
            (1..count).map(|shard| meta.split_off(|it| owner(it) == shard, self.config.mutant)).collect();
        metas.insert(0, meta);
        let mut all: Vec<Replicas> = metas.into_iter().map(|meta| Replicas::new(now, self.config.clone(), meta)).collect();
        (0..).zip(&mut all).for_each(|(number, replicas)| replicas.take_place(ShardPlace::new(number, count)));
        let at = |log_id: LogId| usize::from(owner(log_id));
        for file in &self.inventory.files {
            all[file.0.log_id().map_or(0, at)].found_files(&[*file]);
        }
        for log_id in &self.inventory.logs {
            let (replicas, out) = (&mut all[at(*log_id)], &mut outs[at(*log_id)]);
            if replicas.meta_state().is_removed(*log_id) {
                replicas.remove_folder(*log_id, out);
            } else if !replicas.meta_state().logs.contains_key(log_id) {
                replicas.found_unrecorded(*log_id);
            }
        }
        for (logs, why) in [(&self.inventory.offline, Offline::Failed), (&self.inventory.lost, Offline::Lost { told: None })] {
            for log_id in logs {
                let replicas = &mut all[at(*log_id)];
                if replicas.meta_state().logs.contains_key(log_id) {
                    replicas.found_offline(*log_id, why);
                }
            }
        }
        for (log_id, scanned) in self.scanned {
            all[at(log_id)].open_scanned(log_id, *scanned, false, &mut outs[at(log_id)]);
        }
        for (log_id, scan, files) in self.held {
            all[at(log_id)].hold(log_id, scan, files, &mut outs[at(log_id)]);
        }
        // A broker that is none of the first voters gets its replica when it has joined.
        if is_empty && self.config.voters.contains(&self.config.broker) {
            let controller = NewReplica::of_controller(Members::first(&self.config.voters));
            // The disk of a new cluster is empty, and so is a lost disk. Only the other brokers know which it is.
            if self.config.voters == [self.config.broker] {
                all[0].create(controller, true, &mut outs[0]);
            } else {
                all[0].create_forgotten(controller, &mut outs[0]);
            }
        }
        all
    }
}
