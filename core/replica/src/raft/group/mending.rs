//! The part of a repair that concerns raft: a damaged leader hands over, and a replica that can't get the damaged bytes asks its
//! leader for a snapshot. Its own files stay until the copy is complete and checked.
//!
//! A replica that could not read its log at startup is *hollow* meanwhile: raft runs on an empty log. It keeps its term and its
//! vote, but does not vote, lead, or acknowledge entries, and records nothing about its log.
//!
//! Invariant: a snapshot replaces a log only if it is at least as up to date (Raft section 5.4.1).

use super::{RaftGroup, Round};
use crate::disk::FileName;
use crate::ids::{BrokerId, DiskId, Index, Term};
use crate::log::{Manifest, Part, Position};
use crate::mutant::Mutant;
use crate::raft::repair_message::RepairMessage;
use crate::raft::{MessageKind, ReplicasConfig};
use crate::time::Instant;
use bytes::Bytes;
use core::ops::Range;
use raft::ProgressState;

/// Milliseconds for which a replica takes no snapshot after a damaged one. Each further one doubles that, seven times at most.
const REFUSAL_PAUSE_MS: u64 = 250;
/// Milliseconds after which a leader drops a request for a snapshot. A follower that still wants one asks every second.
const REQUEST_MS: u64 = 3_000;

/// The state of a group that has to do with damage.
#[derive(Debug, Default)]
pub(super) struct Mending {
    /// The replica wants a snapshot that reaches this position.
    wanted: Option<Position>,
    /// The files of a hollow replica.
    hollow: Option<Vec<FileName>>,
    /// The replica does not lead until this entry is committed or gone, because it could not send it.
    unsendable: Option<Index>,
    /// How many snapshots arrived damaged, and when the replica takes the next one.
    refusals: (u32, Instant),
    /// Leader only: the followers that asked for a snapshot, and for how many milliseconds each has answered heartbeats since.
    requests: Vec<(BrokerId, u64)>,
    findings: Vec<Finding>,
}

/// Damage that a group has met in its own work.
#[derive(Debug)]
pub(crate) enum Finding {
    /// In this part of one of its files.
    Own(FileName, Range<u64>),
    /// In a file that it copied from this leader.
    Copied(FileName, u64, BrokerId),
}

impl RaftGroup {
    /// Whether the replica runs without its log, and waits for a snapshot.
    pub fn is_hollow(&self) -> bool {
        self.mending.as_ref().is_some_and(|mending| mending.hollow.is_some())
    }

    #[doc(hidden)]
    pub fn wants_snapshot(&self) -> bool {
        self.mending.as_ref().is_some_and(|mending| mending.wanted.is_some())
    }

    /// Whether damage keeps the replica from leading.
    pub(super) fn abstains(&self) -> bool {
        let unsendable = self.mending.as_ref().and_then(|mending| mending.unsendable).filter(|index| *index > self.shown_commit);
        self.is_hollow() || unsendable.is_some_and(|index| self.log().holes().iter().any(|hole| hole.first.index == index))
    }

    /// Lets the others elect a leader without a damaged entry that is not committed.
    pub(crate) fn abstain(&mut self, config: &ReplicasConfig, index: Index) {
        self.mending.get_or_insert_default().unsendable = Some(index);
        if self.is_leader() && self.abstains() {
            let raft = &mut self.node.raw().raft;
            raft.become_follower(raft.term, raft::INVALID_ID);
            self.impose_timeout(config);
        }
    }

    /// Hands the leadership to a voter that has all committed entries. Returns whether it tried.
    pub(crate) fn hand_to_donor(&mut self, config: &ReplicasConfig, to: BrokerId) -> bool {
        let may =
            self.is_leader() && self.members.is_voter(to) && self.confirmed(to).is_some_and(|last| last >= self.shown_commit);
        if may {
            self.transfer_leadership(config, to);
        }
        may
    }

    /// Makes the replica take a snapshot that reaches `floor`, or no longer.
    pub(crate) fn want_snapshot(&mut self, floor: Option<Position>) {
        if floor.is_some() || self.wants_snapshot() {
            self.mending.get_or_insert_default().wanted = floor;
        }
    }

    /// The group has begun without the log in these files.
    pub(crate) fn set_hollow(&mut self, files: Vec<FileName>, floor: Position) {
        // They stay open until the snapshot replaces them, which gets a later number.
        self.truncations_found = Box::default();
        self.mending = Some(Box::new(Mending { wanted: Some(floor), hollow: Some(files), ..Mending::default() }));
    }

    /// The leader, if the replica has to remind it of the snapshot.
    pub(crate) fn renewer(&self) -> Option<BrokerId> {
        self.leader().filter(|_| self.wants_snapshot() && !self.is_leader() && !self.copies.is_copying())
    }

    /// Whether a snapshot can replace the damaged log. `None` if the replica wants none.
    pub(super) fn is_renewed_by(&self, manifest: &Manifest) -> Option<bool> {
        let own = Position { term: Term(self.node.last_term()), index: self.last_proposed() };
        let floor = self.mending.as_ref()?.wanted?.max(own);
        Some(Position { term: manifest.term, index: manifest.last } >= floor && manifest.last.0 >= self.node.committed())
    }

    /// A snapshot replaces the log. Returns the files of a hollow replica.
    pub(super) fn end_mending(&mut self) -> Vec<FileName> {
        self.mending.take().and_then(|mending| mending.hollow).unwrap_or_default()
    }

    /// A follower asks for a snapshot. It gets no entries meanwhile, so the followers take turns.
    pub(crate) fn renew_follower(&mut self, follower: BrokerId) {
        let is_served = |other: BrokerId| self.node.progress(other.peer()).is_some_and(|it| it.state == ProgressState::Snapshot);
        let is_free = self.is_serving() && !self.log().is_damaged() && !self.members.brokers().any(is_served);
        let last = self.node.last_index();
        let Some(progress) = self.node.raw().raft.mut_prs().get_mut(follower.peer()).filter(|_| is_free) else { return };
        // The snapshot waits for the commit of all that the follower may have. If that did not come, the follower is needed for it.
        progress.pending_request_snapshot = if progress.pending_request_snapshot == 0 { last } else { 0 };
        self.lag.forget(follower);
        let requests = &mut self.mending.get_or_insert_default().requests;
        requests.retain(|(other, _)| *other != follower && self.members.get(*other).is_some());
        requests.push((follower, 0));
    }

    /// A follower has answered a heartbeat. Drops its request for a snapshot if it has stopped asking, as after another repair.
    /// Otherwise it would get no entries, and the snapshot could wait for ever for a commit that needs this follower.
    pub(super) fn age_snapshot_request(&mut self, config: &ReplicasConfig, follower: BrokerId) {
        let Some(mending) = &mut self.mending else { return };
        let Some((_, age_ms)) = mending.requests.iter_mut().find(|(other, _)| *other == follower) else { return };
        let Some(progress) = self.node.raw().raft.mut_prs().get_mut(follower.peer()) else { return };
        *age_ms += config.raft.tick_ms * config.raft.heartbeat_ticks as u64;
        if *age_ms > REQUEST_MS && progress.state != ProgressState::Snapshot {
            progress.pending_request_snapshot = 0;
            mending.requests.retain(|(other, _)| *other != follower);
        }
    }

    /// Whether the replica still rests after a damaged snapshot.
    pub(super) fn refuses_snapshots(&self, now: Instant) -> bool {
        self.mending.as_ref().is_some_and(|mending| now < mending.refusals.1)
    }

    pub(super) fn has_refused_snapshot(&self) -> bool {
        self.mending.as_ref().is_some_and(|mending| mending.refusals.0 > 0)
    }

    /// A file of a snapshot arrived damaged. Tells the leader, and returns the end of the pause.
    pub(super) fn refuse_copy(&mut self, leader: BrokerId, (file, position): (FileName, u64), round: &mut Round<'_>) -> Instant {
        if let Some((base_offset, base_index)) = file.numbers().filter(|_| !round.config.mutant.is(Mutant::LoanNotChecked)) {
            let message = RepairMessage::Refuse((base_offset, base_index, position));
            round.outbox.other(leader, MessageKind::Repair.number(), message.encode(self.id));
        }
        let mending = self.mending.get_or_insert_default();
        let pause_ms = if round.config.mutant.is(Mutant::LoanNotChecked) { 0 } else { REFUSAL_PAUSE_MS << mending.refusals.0 };
        mending.refusals = (7.min(mending.refusals.0 + 1), round.now.monotonic.plus_ms(pause_ms));
        mending.findings.push(Finding::Copied(file, position, leader));
        mending.refusals.1
    }

    /// Checks a part of a snapshot, and ends it with a row so that the next part begins with one. `None` if it is damaged. Only
    /// the follower checks a row that is larger than a part.
    pub(super) fn check_loan(&mut self, file: FileName, position: u64, data: Bytes, is_last: bool) -> Option<Bytes> {
        let (end, mut checked) = (position + data.len() as u64, position);
        let inside = |at: u64| usize::try_from(at - position).expect("within one read");
        while let Some(span) = self.log().span_at(file, checked).filter(|span| span.positions().end <= end) {
            checked = span.positions().end;
            if span.position >= position
                && span.survey(&data.slice(inside(span.position)..inside(checked))).iter().any(Part::is_gap)
            {
                self.found_damage(file, span.positions());
                return None;
            }
        }
        Some(if is_last || checked == position { data } else { data.slice(..inside(checked)) })
    }

    /// Has the engine check a part of a file.
    pub(super) fn found_damage(&mut self, file: FileName, positions: Range<u64>) {
        self.log_mut().suspect();
        self.mending.get_or_insert_default().findings.push(Finding::Own(file, positions));
    }

    pub(crate) fn take_findings(&mut self) -> Option<Vec<Finding>> {
        self.mending.as_mut().map(|mending| core::mem::take(&mut mending.findings))
    }

    /// Changes whenever entries of the log are replaced. `None` while the files differ from the log in memory.
    pub(crate) fn generation(&self) -> Option<u64> {
        (self.is_open && self.truncations <= self.truncations_closed && !self.is_installing()).then_some(self.truncations)
    }

    /// An operation of a repair or a scrub is complete. Returns whether the group needs a visit.
    pub(crate) fn mending_done(&mut self, id: DiskId) -> bool {
        self.pipeline.read_done(id);
        if self.is_asleep() {
            self.pipeline.rest();
        }
        !self.is_asleep() || self.pipeline.has_removals()
    }

    /// The files that a start would read.
    pub(crate) fn files(&self) -> Vec<FileName> {
        let producers = self.producers_file.map(|index| FileName::Producers { log_id: self.id, index });
        self.log().files().into_iter().chain(producers).collect()
    }
}
