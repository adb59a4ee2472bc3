//! Installs a snapshot on a follower whose next entry the leader has already deleted.
//!
//! The replica copies the leader's segments first and gives the snapshot to the Raft library afterwards. Otherwise the library
//! would forget its log at once, before there is anything to replace it. The steps are:
//! 1. The leader sends a manifest, a list of segments. The replica asks for them in parts and writes them under temporary names.
//!    It checks each batch as at startup.
//! 2. When all of it is durable, the replica gives the snapshot to raft. If raft takes it, the copy replaces the log in memory at
//!    once.
//! 3. The broker records the installation in its file of Raft state, and renames the files (see `log/meta_state.rs`). Raft's
//!    answers wait for that as for any write.
//!
//! A follower copies only committed entries from its leader, so they stay valid under every leader. If a later snapshot replaces
//! an unfinished one, even from another leader, the follower keeps the copied segments that both snapshots list. The replica
//! deletes the files of an unfinished copy after a while, and at startup.
//!
//! Source: Raft section 7. The follower fetches the snapshot itself, as in KIP-630 (`FetchSnapshot`).

mod room;

use super::{LogEvent, RaftGroup, Role, Round};
use crate::disk::{DiskAction, FileName};
use crate::ids::{BrokerId, DiskId, Index, LogId, Offset};
use crate::limits::{SNAPSHOT_COPIES_MAX, SNAPSHOT_LEASE_MS, SNAPSHOT_PART_BYTES_MAX, SNAPSHOT_RETRY_MS};
use crate::log::{
    FileRange, Install, LogScan, LogStart, Manifest, MetaRecord, ProducerTable, ScanStep, Scanned, decode_producers,
};
use crate::mutant::Mutant;
use crate::raft::MessageKind;
use crate::raft::ReplicasConfig;
use crate::raft::copy_message::{CopyMessage, SnapshotName};
use crate::raft::disk_queue::Owner;
use crate::raft::on_demand::Empty;
use crate::sorted::SortedMap;
use crate::time::Instant;
use bytes::Bytes;
use raft::eraftpb::{Message, MessageType};

/// Base offset and base index of a segment.
type Place = (Offset, Index);

/// Progress of a copy.
#[derive(Debug)]
enum Step {
    /// It waits, because too many groups are being copied, or because operations on earlier files are not complete.
    Queued,
    /// The scan decides the next step.
    Next,
    /// The leader has to send a part.
    Asked { range: FileRange, position: u64, length: u32 },
    /// The part has arrived.
    Came { range: FileRange, position: u64, data: Bytes },
    /// The part is being written.
    Writing { id: DiskId, data: Bytes },
    /// The replica reads a part that it copied earlier.
    Reading { id: DiskId },
    /// The producer state is being written.
    Last { id: DiskId },
    /// All files are durable.
    Whole,
}

/// A copy in progress.
#[derive(Debug)]
struct Copying {
    leader: BrokerId,
    name: SnapshotName,
    message: Message,
    manifest: Manifest,
    producers: ProducerTable,
    scan: LogScan,
    step: Step,
    /// When the replica asked the leader last, and when the leader answered last.
    asked_at: Instant,
    heard_at: Instant,
}

/// The purpose of a disk operation.
#[derive(Debug, Clone, Copy)]
enum Operation {
    /// Writes a part. The segment then has this length.
    Part(Place, u64),
    Read,
    Remove,
}

/// A copy that raft has taken and that the group installs during the same visit.
#[derive(Debug)]
struct Taken {
    leader: BrokerId,
    name: SnapshotName,
    manifest: Manifest,
    producers: ProducerTable,
    scanned: Scanned,
}

/// An install whose files do not have their final names yet.
#[derive(Debug)]
struct Installing {
    leader: BrokerId,
    name: SnapshotName,
    number: u64,
    start: LogStart,
    files: Vec<FileRange>,
}

/// All copies of one group on this broker.
#[derive(Debug, Default)]
pub(super) struct Copies {
    // Boxed, because every group has these fields and few use them.
    now: Option<Box<Copying>>,
    taken: Option<Box<Taken>>,
    installing: Option<Box<Installing>>,
    /// Copied files, with their durable lengths and the hash over all entries before them.
    files: SortedMap<Place, (u64, u64)>,
    operations: SortedMap<DiskId, Operation>,
    /// The last entry of a snapshot that raft has taken but does not count as applied yet.
    unapplied: Option<Index>,
    /// When the replica deletes the files of an unfinished copy.
    until: Option<Instant>,
}

impl Empty for Copies {
    const EMPTY: &Copies = &Copies {
        now: None,
        taken: None,
        installing: None,
        files: SortedMap::new(),
        operations: SortedMap::new(),
        unapplied: None,
        until: None,
    };

    fn is_empty(&self) -> bool {
        matches!(self, Copies { now: None, taken: None, installing: None, files, operations, unapplied: None, until: None }
            if files.is_empty() && operations.is_empty())
    }
}

impl Copies {
    /// Whether the log in memory is a copy whose files do not have their final names yet.
    pub(super) fn is_installing(&self) -> bool {
        self.installing.is_some()
    }

    /// Whether `number` is that of the current install.
    pub(super) fn is_install(&self, number: u64) -> bool {
        self.installing.as_ref().is_some_and(|installing| installing.number == number)
    }

    /// Whether the group needs a visit at `now` though nothing happened.
    pub(super) fn is_due(&self, now: Instant) -> bool {
        let is_due =
            |copying: &Copying| matches!(copying.step, Step::Queued) || now >= copying.asked_at.plus_ms(SNAPSHOT_RETRY_MS);
        self.now.as_deref().is_some_and(is_due) || self.until.is_some_and(|until| now >= until)
    }

    /// Whether the group has no copy to make, install or give up.
    pub(super) fn is_idle(&self) -> bool {
        self.now.is_none() && self.until.is_none() && self.taken.is_none() && !self.is_installing()
    }

    /// Whether a copy is in progress.
    pub(super) fn is_copying(&self) -> bool {
        self.now.is_some()
    }

    /// Whether no disk operation is open.
    pub(super) fn is_quiet(&self) -> bool {
        self.operations.is_empty()
    }
}

impl RaftGroup {
    /// Handles a snapshot message of the leader. False if the replica has no use for it.
    pub(super) fn snapshot_offered(
        &mut self,
        config: &ReplicasConfig,
        now: Instant,
        from: BrokerId,
        mut message: Message,
    ) -> bool {
        if message.term < self.node.term() {
            return false;
        }
        // Raft gets a heartbeat instead: it learns the leader and its term, but not the snapshot.
        let mut sign = Message::default();
        sign.set_msg_type(MessageType::MsgHeartbeat);
        (sign.from, sign.to, sign.term) = (message.from, message.to, message.term);
        let is_accepted = self.node.raw().step(sign).is_ok();
        self.impose_timeout(config);
        if !is_accepted || self.leader() != Some(from) || self.role() != Role::Follower || self.copies.is_installing() {
            return false;
        }
        let Some(manifest) = Manifest::decode(message.mut_snapshot().take_data()) else { return false };
        let metadata = message.get_snapshot().get_metadata();
        if (metadata.index, metadata.term) != (manifest.last.0, manifest.term.0) {
            return false;
        }
        let Some(producers) = producers_of(self.id, &manifest, config) else { return false };
        let name = SnapshotName { log_id: self.id, term: self.term(), last: manifest.last };
        if self.copies.now.as_ref().is_some_and(|copying| copying.name == name) {
            return true;
        }
        if self.refuses_snapshots(now) || self.is_renewed_by(&manifest) == Some(false) {
            self.said.push((from, name, CopyMessage::Over { is_done: false }));
            return true;
        }
        if !self.needs(&manifest) {
            self.decline(config, name, from, message);
            return true;
        }
        if self.starts_before(&manifest) {
            self.said.push((from, name, CopyMessage::Over { is_done: false }));
            return true;
        }
        let scan = LogScan::of_copy(
            self.id,
            &manifest,
            config.segment_bytes_max,
            config.raft.tail_bytes_max,
            producers.clone(),
            config.producers,
        );
        let step = Step::Queued;
        self.copies.until = None;
        self.copies.now = Some(Box::new(Copying {
            leader: from,
            name,
            message,
            manifest,
            producers,
            scan,
            step,
            asked_at: now,
            heard_at: now,
        }));
        true
    }

    /// Whether the leader has deleted the first entry that this replica may lack, or the snapshot replaces a damaged log.
    fn needs(&self, manifest: &Manifest) -> bool {
        let commit = self.node.committed();
        self.is_renewed_by(manifest).unwrap_or(manifest.last.0 > commit && commit + 1 < manifest.start.index.0)
    }

    /// Whether this replica has a later log start than the snapshot. A log start never goes back, and the leader's will soon be
    /// as late.
    fn starts_before(&self, manifest: &Manifest) -> bool {
        let recorded = self.starting.back().map_or(self.log().log_start(), |starting| starting.start.offset);
        manifest.start.offset < recorded
    }

    /// Refuses the snapshot, because appends are enough. Raft gets a snapshot of what is committed here, which it has already,
    /// and tells the leader so.
    fn decline(&mut self, config: &ReplicasConfig, name: SnapshotName, leader: BrokerId, mut message: Message) {
        let commit = self.node.committed();
        // Raft knows entries that arrived since the last visit. The log does not.
        let term = self.node.raw().raft.raft_log.term(commit).expect("what is committed is kept, or the entry before the start");
        let term = if config.mutant.is(Mutant::SnapshotAsksLog) { self.log().term(Index(commit)).0 } else { term };
        let metadata = message.mut_snapshot().mut_metadata();
        (metadata.index, metadata.term) = (commit, term);
        metadata.set_conf_state(self.node.raw().raft.store().conf_state());
        let _ = self.node.raw().step(message);
        self.impose_timeout(config);
        self.said.push((leader, name, CopyMessage::Over { is_done: false }));
    }

    /// The leader sent a part, or ended the snapshot.
    pub(super) fn part_came(&mut self, now: Instant, from: BrokerId, name: SnapshotName, message: CopyMessage) {
        let Some(copying) = self.copies.now.as_mut().filter(|copying| copying.name == name && copying.leader == from) else {
            return;
        };
        match message {
            CopyMessage::Part { base_index, position, data } => {
                let Step::Asked { range, position: asked, length } = copying.step else { return };
                let is_asked = range.base_index == base_index && position == asked;
                if is_asked && u32::try_from(data.len()).is_ok_and(|came| came <= length) {
                    copying.heard_at = now;
                    copying.step = Step::Came { range, position, data };
                }
            }
            CopyMessage::Over { .. } => self.leave_copy(now),
            CopyMessage::Ask { .. } => {}
        }
    }

    /// Abandons the copy. Its files stay for a while, so that a later snapshot can use them.
    fn leave_copy(&mut self, now: Instant) {
        self.copies.now = None;
        self.copies.until = Some(now.plus_ms(2 * SNAPSHOT_LEASE_MS));
    }

    /// A disk operation of a copy is complete. `read` has the bytes of a read.
    pub(crate) fn copy_done(&mut self, id: DiskId, read: Option<Bytes>) {
        let Some(operation) = self.copies.operations.remove(&id) else { return self.compaction_op_done(id, read) };
        match operation {
            Operation::Part(place, length) => {
                if let Some(file) = self.copies.files.get_mut(&place) {
                    file.0 = length;
                }
            }
            Operation::Read | Operation::Remove => {}
        }
        let Some(copying) = &mut self.copies.now else { return };
        let data = match &mut copying.step {
            Step::Writing { id: awaited, data } if *awaited == id => core::mem::take(data),
            Step::Reading { id: awaited } if *awaited == id => read.unwrap_or_default(),
            Step::Queued
            | Step::Next
            | Step::Asked { .. }
            | Step::Came { .. }
            | Step::Writing { .. }
            | Step::Reading { .. }
            | Step::Last { .. }
            | Step::Whole => return,
        };
        copying.scan.read_done(data);
        copying.step = Step::Next;
    }

    /// Continues the copy until it has to wait for the disk or the leader.
    pub(super) fn go_on_copying(&mut self, round: &mut Round<'_>) {
        let now = round.now.monotonic;
        self.finish_install(round);
        self.check_room_for_copy(round);
        if let Some(copying) = &self.copies.now {
            let is_current = self.node.term() == copying.name.term.0 && self.role() == Role::Follower;
            let is_alone = now >= copying.heard_at.plus_ms(SNAPSHOT_LEASE_MS) && !matches!(copying.step, Step::Queued);
            if !is_current || is_alone {
                self.leave_copy(now);
            }
        }
        if self.copies.until.is_some_and(|until| now >= until) && self.copies.is_quiet() && self.side_files.is_quiet() {
            self.copies.until = None;
            let files: Vec<Place> = self.copies.files.keys().copied().collect();
            self.drop_copies(&files, round);
        }
        while self.copies.now.is_some() && self.copy_step(round) {}
        if self.copies.now.is_none() {
            round.copies.remove(&self.id);
        }
    }

    /// Abandons a copy that is damaged at this place. The files before it stay for the next one, unless that fails too.
    fn refuse_snapshot(&mut self, leader: BrokerId, name: SnapshotName, place: Option<(FileName, u64)>, round: &mut Round<'_>) {
        self.said.push((leader, name, CopyMessage::Over { is_done: false }));
        let first = place.and_then(|(file, _)| file.numbers()).filter(|_| !self.has_refused_snapshot());
        let pause_end = place.map_or(round.now.monotonic, |place| self.refuse_copy(leader, place, round));
        self.leave_copy(pause_end);
        let files: Vec<Place> = self.copies.files.keys().copied().filter(|other| Some(*other) >= first).collect();
        self.drop_copies(&files, round);
    }

    /// Deletes copied segments.
    fn drop_copies(&mut self, places: &[Place], round: &mut Round<'_>) {
        if places.is_empty() {
            return;
        }
        let log_id = self.id;
        let files = places.iter().flat_map(|(base_offset, base_index)| FileRange::copies(log_id, *base_offset, *base_index));
        let action = DiskAction::Remove { files: files.collect() };
        let id = round.disk.issue(Owner::Copy(log_id), action, round.out);
        self.copies.operations.insert(id, Operation::Remove);
        for place in places {
            self.copies.files.remove(place);
        }
    }

    /// Performs one step. Returns whether another one can follow at once.
    fn copy_step(&mut self, round: &mut Round<'_>) -> bool {
        let (log_id, now) = (self.id, round.now.monotonic);
        let copies = &mut *self.copies;
        let Some(copying) = &mut copies.now else { return false };
        match &mut copying.step {
            Step::Queued => {
                let has_turn = round.copies.contains(&log_id) || round.copies.len() < round.shard.part_of(SNAPSHOT_COPIES_MAX);
                copying.heard_at = now;
                if !copies.operations.is_empty() || !self.side_files.is_quiet() || !has_turn {
                    return false;
                }
                let is_useful = |place: &Place, (length, chain): &(u64, u64)| {
                    let range = copying.manifest.all_files().find(|range| (range.base_offset, range.base_index) == *place);
                    range.is_some_and(|range| range.chain == *chain && *length <= range.length)
                };
                let useless: Vec<Place> =
                    copies.files.iter().filter(|(place, file)| !is_useful(place, file)).map(|(place, _)| *place).collect();
                if !useless.is_empty() {
                    // The copy may need one of these names, so it waits until the old file is deleted.
                    self.drop_copies(&useless, round);
                    return false;
                }
                round.copies.insert(log_id);
                copying.step = Step::Next;
                true
            }
            Step::Next => match copying.scan.poll() {
                ScanStep::Read { file, position, length, is_from_disk: _ } => {
                    let range = copying.manifest.all_files().find(|range| range.file(log_id) == file);
                    let range = *range.expect("the scan reads what the manifest lists");
                    let have = copies.files.get(&(range.base_offset, range.base_index)).map_or(0, |(length, _)| *length);
                    if position < have {
                        let length = u64::from(length).min(have - position).min(u64::from(SNAPSHOT_PART_BYTES_MAX));
                        let length = u32::try_from(length).expect("no more than was asked for");
                        let action = DiskAction::Read { file: range.copy(log_id), position, length, is_cold: false };
                        let id = round.disk.issue(Owner::Copy(log_id), action, round.out);
                        copies.operations.insert(id, Operation::Read);
                        copying.step = Step::Reading { id };
                    } else {
                        copying.step = Step::Asked { range, position, length: length.min(SNAPSHOT_PART_BYTES_MAX) };
                        self.ask(now);
                    }
                    false
                }
                ScanStep::Corrupt(_) => {
                    let (leader, name, span) = (copying.leader, copying.name, copying.scan.stuck_span(0));
                    self.refuse_snapshot(leader, name, span.map(|span| (span.file, span.position)), round);
                    false
                }
                ScanStep::Done => {
                    let (last, data) = (copying.manifest.last, copying.manifest.producers.clone());
                    copying.step = Step::Whole;
                    if !data.is_empty()
                        && let Some(id) = self.side_files.write_producers(last, data, log_id, round.disk, round.out)
                    {
                        copying.step = Step::Last { id };
                        return false;
                    }
                    true
                }
            },
            Step::Asked { .. } => {
                if now >= copying.asked_at.plus_ms(SNAPSHOT_RETRY_MS) {
                    self.ask(now);
                }
                false
            }
            Step::Came { range, position, data } => {
                let (range, position, data) = (*range, *position, core::mem::take(data));
                let place = (range.base_offset, range.base_index);
                let action = DiskAction::Append {
                    file: range.copy(log_id),
                    position,
                    data: vec![data.clone()],
                    is_awaited: true,
                    is_cold: true,
                };
                let id = round.disk.issue(Owner::Copy(log_id), action, round.out);
                copies.operations.insert(id, Operation::Part(place, position + data.len() as u64));
                copies.files.entry(place).or_insert((0, range.chain));
                copying.step = Step::Writing { id, data };
                false
            }
            Step::Last { id } => {
                let is_durable = !self.side_files.is_under_way(*id);
                if is_durable {
                    copying.step = Step::Whole;
                }
                is_durable
            }
            Step::Writing { .. } | Step::Reading { .. } => false,
            Step::Whole => {
                if self.stop_compacting(round) {
                    self.take_snapshot(round);
                }
                false
            }
        }
    }

    /// Asks the leader for the next part.
    fn ask(&mut self, now: Instant) {
        let Some(copying) = &mut self.copies.now else { return };
        let Step::Asked { range, position, length } = copying.step else { return };
        copying.asked_at = now;
        let FileRange { base_offset, base_index, .. } = range;
        let ask = CopyMessage::Ask { base_offset, base_index, position, length };
        self.said.push((copying.leader, copying.name, ask));
    }

    /// All files are durable: offers the snapshot to raft.
    fn take_snapshot(&mut self, round: &mut Round<'_>) {
        let now = round.now.monotonic;
        let Some(copying) = self.copies.now.take() else { return };
        let Copying { leader, name, mut message, manifest, producers, scan, .. } = *copying;
        let scanned = scan.finish();
        if !scanned.log.is_listed_by(&manifest, scanned.has_fillers) {
            return self.refuse_snapshot(leader, name, scanned.log.first_unlisted(&manifest).map(|file| (file, 0)), round);
        }
        if !self.needs(&manifest) {
            self.decline(round.config, name, leader, message);
            self.copies.until = Some(now);
            return;
        }
        if self.starts_before(&manifest) {
            // The log start moved during the copy. The next snapshot can use most of these files.
            self.said.push((leader, name, CopyMessage::Over { is_done: false }));
            self.copies.until = Some(now.plus_ms(2 * SNAPSHOT_LEASE_MS));
            return;
        }
        message.mut_snapshot().mut_metadata().set_conf_state(self.node.raw().raft.store().conf_state());
        // Otherwise raft keeps a log that has the snapshot's last entry.
        self.node.raw().raft.pending_request_snapshot = if self.wants_snapshot() { manifest.last.0 } else { 0 };
        let _ = self.node.raw().step(message);
        self.node.raw().raft.pending_request_snapshot = 0;
        self.impose_timeout(round.config);
        if self.node.raw().snap().is_some() {
            self.copies.taken = Some(Box::new(Taken { leader, name, manifest, producers, scanned }));
        } else {
            self.copies.until = Some(now);
        }
    }

    /// Installs the copy, because raft has taken the snapshot. The log in memory changes at once, the files when the record of
    /// the install is durable.
    pub(super) fn install(&mut self, round: &mut Round<'_>) {
        let taken = self.copies.taken.take().expect("raft gets only complete copies");
        let Taken { leader, name, manifest, producers, scanned } = *taken;
        let log_id = self.id;
        let names: Vec<(FileName, FileName)> =
            manifest.all_files().map(|range| (range.copy(log_id), range.file(log_id))).collect();
        let Manifest { start, last, files, archive, producers: bytes, .. } = manifest;
        self.truncations += 1;
        let number = self.truncations;
        let file = (!bytes.is_empty()).then_some(last);
        let install = Install { number, start, last, producers: file, files: files.clone(), archive };
        let recorded = round.meta.record(&MetaRecord::InstallOpened { log_id, install });
        round.waiting.push_back((recorded, log_id));
        let mut old = self.log().files();
        old.extend(self.end_mending());
        old.extend(self.forget_starts());
        old.extend(self.forget_compactions(scanned.compacts));
        old.retain(|file| !names.iter().any(|(copy, name)| copy == file || name == file));
        self.pipeline.install(number, recorded, last, names, old);
        if self.log().last_index() > self.shown_commit {
            self.events.push(LogEvent::Truncated(Index(self.shown_commit.0 + 1)));
        }
        let store = self.node.raw().raft.mut_store();
        store.log = scanned.log.replacing(&store.log);
        self.commands = scanned.commands;
        self.starts = scanned.starts;
        self.pending = None;
        self.producers_file = file;
        self.marked = (last, last);
        self.shown_written = last;
        self.copies.files.clear();
        self.copies.unapplied = Some(last);
        self.copies.installing = Some(Box::new(Installing { leader, name, number, start, files }));
        let producers = Some(producers).filter(|producers| !producers.is_empty()).map(Box::new);
        let state = (log_id == LogId::CONTROLLER).then_some(bytes);
        self.events.push(LogEvent::Restored { last, producers, state });
    }

    /// Ends an install whose files have their final names.
    fn finish_install(&mut self, round: &mut Round<'_>) {
        let closed = self.truncations_closed;
        let Some(installing) = self.copies.installing.take_if(|installing| installing.number <= closed) else { return };
        let Installing { leader, name, start, files, .. } = *installing;
        self.log_mut().reveal(&files);
        let old = self.side_files.forget_producers(self.producers_file, self.shown_commit, self.id);
        self.pipeline.remove(old, round.disk);
        self.events.push(LogEvent::LogStart(start.offset));
        self.said.push((leader, name, CopyMessage::Over { is_done: true }));
    }

    /// Tells raft that the snapshot is applied, as soon as it is persisted.
    pub(super) fn apply_snapshot(&mut self) {
        let persisted = self.node.persisted();
        if let Some(last) = self.copies.unapplied.take_if(|last| persisted >= last.0)
            && self.node.applied() < last.0
        {
            self.node.raw().advance_apply_to(last.0);
        }
    }

    /// Sends the messages about snapshots.
    pub(super) fn say(&mut self, round: &mut Round<'_>) {
        if self.said.is_empty() {
            return;
        }
        for (to, name, message) in self.said.drain(..) {
            round.outbox.other(to, MessageKind::Copy.number(), message.encode(name));
        }
    }
}

/// The producer state in a manifest; empty in the controller's group, whose snapshots have the cluster's state instead. `None` if
/// it is unreadable.
fn producers_of(log_id: LogId, manifest: &Manifest, config: &ReplicasConfig) -> Option<ProducerTable> {
    let empty = ProducerTable::new(config.producers);
    if log_id == LogId::CONTROLLER {
        return (config.is_cluster_state)(&manifest.producers).then_some(empty);
    }
    if manifest.producers.is_empty() {
        return Some(empty);
    }
    decode_producers(manifest.producers.clone(), config.producers)
}
