//! Sends a snapshot to a follower whose next entry this leader has already deleted.
//!
//! The snapshot that a leader sends is only a list of segments (a manifest). The follower then copies these segments in parts,
//! and meanwhile they are *on loan*. Retention may still remove them from the log, but the broker keeps their files until no
//! follower copies them.
//!
//! The Raft library expects a snapshot at once when it asks for one, but the leader first needs the partition's producer state.
//! So the leader only notes the request. When the producer state and the list of segments are ready, it makes the library ask
//! again.
//!
//! The leader keeps the segments of a snapshot as long as the follower keeps requesting parts of them. After
//! [`SNAPSHOT_LEASE_MS`] without a request, the leader stops keeping them, and offers a new snapshot when the follower responds
//! again. It also stops when it loses the leadership, because the next leader sends its own snapshot.

use super::{LogEvent, RaftGroup, Round};
use crate::disk::{DiskAction, FileName};
use crate::ids::{BrokerId, DiskId, Index, LogId, Offset};
use crate::limits::{SNAPSHOT_FILES_MAX, SNAPSHOT_LEASE_MS, SNAPSHOT_PART_BYTES_MAX};
use crate::log::{FileRange, Manifest, ProducerTable, encode_producers};
use crate::mutant::Mutant;
use crate::raft::ReplicasConfig;
use crate::raft::copy_message::{CopyMessage, SnapshotName};
use crate::raft::disk_queue::Owner;
use crate::raft::on_demand::Empty;
use crate::sorted::SortedSet;
use crate::time::Instant;
use bytes::Bytes;
use raft::eraftpb::Snapshot;
use raft::{ProgressState, SnapshotStatus};

/// A requested part of a segment.
#[derive(Debug, Clone, Copy)]
struct Part {
    range: FileRange,
    position: u64,
    length: u32,
}

/// Segments on loan to one follower.
#[derive(Debug)]
struct Loan {
    to: BrokerId,
    name: SnapshotName,
    files: Vec<FileRange>,
    until: Instant,
    asked: Option<Part>,
    reading: Option<(DiskId, Part)>,
}

/// The snapshots that a group sends.
#[derive(Debug, Default)]
pub(super) struct Lending {
    /// Raft ids of peers that need a snapshot.
    wanted: SortedSet<u64>,
    /// The manifest, until all its entries are in the page cache.
    offer: Option<Box<Manifest>>,
    loans: Vec<Loan>,
    /// Segments that retention removed from the log while they were on loan.
    kept: Vec<FileName>,
}

impl Empty for Lending {
    const EMPTY: &Lending = &Lending { wanted: SortedSet::new(), offer: None, loans: Vec::new(), kept: Vec::new() };

    fn is_empty(&self) -> bool {
        let Lending { wanted, offer, loans, kept } = self;
        wanted.is_empty() && offer.is_none() && loans.is_empty() && kept.is_empty()
    }
}

impl Lending {
    /// Whether no follower copies the log.
    pub(super) fn is_idle(&self) -> bool {
        self.loans.is_empty()
    }

    /// Whether the group needs a visit at `now` though nothing happened.
    pub(super) fn is_due(&self, now: Instant) -> bool {
        self.loans.iter().any(|loan| now >= loan.until)
    }

    /// Takes files that are no longer part of the log and returns those that the broker can delete. `is_used` says whether
    /// another reader needs a file.
    fn keep(&mut self, log_id: LogId, files: Vec<FileName>, is_used: impl Fn(&FileName) -> bool) -> Vec<FileName> {
        let is_lent = |file: &FileName| self.loans.iter().any(|loan| loan.files.iter().any(|range| range.file(log_id) == *file));
        let (kept, free): (Vec<FileName>, Vec<FileName>) = files.into_iter().partition(|file| is_lent(file) || is_used(file));
        self.kept.extend(kept);
        free
    }
}

impl RaftGroup {
    /// Takes files that are no longer part of the log and returns those that nothing reads any more.
    pub(super) fn keep_used(&mut self, files: Vec<FileName>) -> Vec<FileName> {
        self.lending.keep(self.id, files, |file| self.compacting.uses(file))
    }

    /// Takes the producer state as of the last reported commit. `None` if no producer with an id wrote to the partition.
    pub(crate) fn producers_known(&mut self, config: &ReplicasConfig, producers: Option<&ProducerTable>) {
        let empty = ProducerTable::new(config.producers);
        let mut table = producers.unwrap_or(&empty);
        let mut other = empty.clone();
        if config.mutant.is(Mutant::AbortsNotKept) {
            other.clone_from(table);
            other.forget_aborted_before(Offset(i64::MAX));
            table = &other;
        }
        let bytes = encode_producers(table);
        let is_empty = table.is_empty() || config.mutant.is(Mutant::SnapshotWithoutProducers);
        self.summary_known(bytes.clone(), if is_empty { Bytes::new() } else { bytes });
    }

    /// Takes the cluster's state as of the last reported commit, in the controller's group. Returns the last entry that it
    /// includes.
    pub(crate) fn state_known(&mut self, state: Bytes) -> Index {
        self.summary_known(state.clone(), state);
        self.shown_commit
    }

    /// Passes on what has to outlive deleted entries: `kept` goes into the file beside the segments, `lent` into snapshots for
    /// followers.
    fn summary_known(&mut self, kept: Bytes, lent: Bytes) {
        self.is_asking_producers = false;
        self.start_producers(kept);
        if !self.lending.wanted.is_empty() {
            self.lending.offer =
                self.log().manifest(lent).filter(|manifest| manifest.all_files().count() <= SNAPSHOT_FILES_MAX).map(Box::new);
            if self.lending.offer.is_none() {
                // There is no manifest to send. Raft asks again when the follower answers.
                self.lending.wanted.clear();
            }
        }
    }

    /// Asks the broker for the producer state, at the end of the visit.
    pub(super) fn ask_producers(&mut self) {
        self.wants_producers = true;
    }

    /// Sends the question for the producer state. Comes after all commits of the visit were reported, because the answer refers
    /// to them.
    pub(super) fn tell_wish(&mut self) {
        if core::mem::take(&mut self.wants_producers) && !self.is_asking_producers {
            self.is_asking_producers = true;
            self.events.push(LogEvent::ProducersWanted);
        }
    }

    /// Sends snapshots, reads requested parts, and ends loans.
    pub(super) fn lend(&mut self, round: &mut Round<'_>) {
        while let Some(peer) = self.node.raw().raft.store().catchup.borrow_mut().snapshot_wanted.pop_first() {
            self.lending.wanted.insert(peer);
        }
        if self.is_leader() {
            self.offer_snapshot(round);
        } else {
            self.lending.wanted.clear();
            self.lending.offer = None;
        }
        self.end_loans(round);
        self.read_parts(round);
    }

    fn offer_snapshot(&mut self, round: &mut Round<'_>) {
        if self.lending.wanted.is_empty() {
            return;
        }
        // Retention or a compaction has deleted files since the manifest was made.
        let start = self.log().start();
        let archive = self.log().archive_list(&start, self.log().archive());
        self.lending.offer.take_if(|manifest| manifest.start != start || manifest.archive != archive);
        let written = self.log().written_index();
        let Some(manifest) = self.lending.offer.take_if(|manifest| manifest.last <= written) else {
            if self.lending.offer.is_none() {
                self.ask_producers();
            }
            return;
        };
        let mut snapshot = Snapshot::default();
        let metadata = snapshot.mut_metadata();
        (metadata.index, metadata.term) = (manifest.last.0, manifest.term.0);
        metadata.set_conf_state(self.node.raw().raft.store().conf_state());
        snapshot.data = manifest.encode();
        self.node.raw().raft.store().catchup.borrow_mut().snapshot = Some(Box::new(snapshot));
        for peer in core::mem::take(&mut self.lending.wanted) {
            // The replica may have moved away since it asked.
            let Some(to) = BrokerId::from_peer(peer).filter(|to| self.members.get(*to).is_some()) else { continue };
            self.node.raw().raft.send_append(peer);
            if self.pending_snapshot(peer) != Some(manifest.last) {
                continue;
            }
            self.lending.loans.retain(|loan| loan.to != to);
            let name = SnapshotName { log_id: self.id, term: self.term(), last: manifest.last };
            self.lending.loans.push(Loan {
                to,
                name,
                files: manifest.all_files().copied().collect(),
                until: round.now.monotonic.plus_ms(SNAPSHOT_LEASE_MS),
                asked: None,
                reading: None,
            });
        }
        self.node.raw().raft.store().catchup.borrow_mut().snapshot = None;
        self.impose_timeout(round.config);
    }

    /// The last entry of the snapshot that a peer is installing, as far as raft knows.
    pub(super) fn pending_snapshot(&self, peer: u64) -> Option<Index> {
        let progress = self.node.progress(peer)?;
        (progress.state == ProgressState::Snapshot).then_some(Index(progress.pending_snapshot))
    }

    fn end_loans(&mut self, round: &mut Round<'_>) {
        if self.lending.loans.is_empty() && self.lending.kept.is_empty() {
            return;
        }
        let (now, is_leader, term) = (round.now.monotonic, self.is_leader(), self.term());
        for loan in core::mem::take(&mut self.lending.loans) {
            let is_wanted = is_leader && loan.name.term == term && self.pending_snapshot(loan.to.peer()) == Some(loan.name.last);
            if is_wanted && now < loan.until {
                self.lending.loans.push(loan);
            } else if is_wanted {
                self.node.raw().report_snapshot(loan.to.peer(), SnapshotStatus::Failure);
                self.impose_timeout(round.config);
            }
        }
        let kept = core::mem::take(&mut self.lending.kept);
        let free = self.keep_used(kept);
        self.pipeline.remove(free, round.disk);
    }

    /// The follower asks for a part, or ends the snapshot.
    pub(super) fn part_asked(
        &mut self,
        config: &ReplicasConfig,
        now: Instant,
        from: BrokerId,
        name: SnapshotName,
        message: CopyMessage,
    ) {
        let Some(at) = self.lending.loans.iter().position(|loan| loan.to == from && loan.name == name) else {
            if let CopyMessage::Ask { .. } = message {
                self.said.push((from, name, CopyMessage::Over { is_done: false }));
            }
            return;
        };
        match message {
            CopyMessage::Ask { base_offset, base_index, position, length } => {
                let loan = &mut self.lending.loans[at];
                loan.until = now.plus_ms(SNAPSHOT_LEASE_MS);
                let range = loan.files.iter().find(|range| (range.base_offset, range.base_index) == (base_offset, base_index));
                if let Some(range) = range.filter(|range| position < range.length) {
                    loan.asked = Some(Part { range: *range, position, length: length.min(SNAPSHOT_PART_BYTES_MAX) });
                }
            }
            CopyMessage::Over { is_done } => {
                let status = if is_done { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
                self.node.raw().report_snapshot(from.peer(), status);
                self.impose_timeout(config);
            }
            CopyMessage::Part { .. } => {}
        }
    }

    fn read_parts(&mut self, round: &mut Round<'_>) {
        let log_id = self.id;
        for at in 0..self.lending.loans.len() {
            let loan = &self.lending.loans[at];
            let Some(part) = loan.asked.filter(|_| loan.reading.is_none()) else { continue };
            let file = part.range.file(log_id);
            // Retention only removes segments that are completely written.
            let readable = self.log().readable(file).unwrap_or(part.range.length).min(part.range.length);
            let length = u64::from(part.length).min(readable.saturating_sub(part.position));
            let loan = &mut self.lending.loans[at];
            loan.asked = None;
            let Some(length) = u32::try_from(length).ok().filter(|length| *length > 0) else { continue };
            let action = DiskAction::Read { file, position: part.position, length, is_cold: true };
            let id = round.disk.issue(Owner::Loan { log_id, to: loan.to }, action, round.out);
            loan.reading = Some((id, part));
            self.pipeline.read_started(id);
        }
    }

    /// Encodes the message with a part that was read. `None` if the loan has ended, or the part is damaged.
    pub(crate) fn part_read(&mut self, id: DiskId, to: BrokerId, data: Bytes, mutant: Mutant) -> Option<Bytes> {
        self.pipeline.read_done(id);
        let loan =
            self.lending.loans.iter_mut().find(|loan| loan.to == to && loan.reading.is_some_and(|(read, _)| read == id))?;
        let (_, part) = loan.reading.take()?;
        let (name, is_last) = (loan.name, part.position + data.len() as u64 == part.range.length);
        let file = part.range.file(self.id);
        let data = if mutant.is(Mutant::LoanNotChecked) { data } else { self.check_loan(file, part.position, data, is_last)? };
        let message = CopyMessage::Part { base_index: part.range.base_index, position: part.position, data };
        Some(message.encode(name))
    }
}
