//! Passes proposals, messages of peers, timer ticks and disk completions to the Raft library. After every call, it replaces the
//! library's random election timeout with one computed from a seed, so that simulator runs are repeatable.

use super::{Pending, Proposal, ProposeError, Proposed, RaftGroup, Role};
use crate::disk::ReadBytes;
use crate::ids::{BrokerId, DiskId, Index, LogId, Term};
use crate::log::{MetaLog, MetaRecord, Promises, ReplicaLog, StartCommand, encode_private};
use crate::mutant::Mutant;
use crate::raft::ReplicasConfig;
use crate::raft::copy_message::{CopyMessage, SnapshotName};
use crate::raft::pace::Pace;
use crate::random::keyed_below;
use crate::record::PrivateKind;
use crate::time::Instant;
use raft::eraftpb::{Entry, Message, MessageType};

/// Election timeouts differ by less than so many ticks. That keeps candidates apart, and bounds the wait for a frozen leader.
const TIMEOUT_SPREAD_TICKS: u64 = 5;

/// The leader reads ahead for a follower until so many appends are on their way. Other partitions wait behind them.
const CATCH_UP_APPENDS: usize = 4;

impl RaftGroup {
    /// Follows each call of the library. It also restores the racks, which must be there before the next commit.
    pub(super) fn impose_timeout(&mut self, config: &ReplicasConfig) {
        self.impose_racks();
        let least = config.raft.election_ticks;
        let raft = &mut self.node.raw().raft;
        let reasons = (raft.term, raft.state, self.retry);
        if self.imposed != (reasons, raft.randomized_election_timeout()) {
            let key = [self.id.0, raft.id, raft.term, raft.state as u64, self.retry];
            let extra = keyed_below(config.seed, &key, TIMEOUT_SPREAD_TICKS.min(least as u64));
            raft.set_randomized_election_timeout(least + usize::try_from(extra).expect("below the election ticks"));
            self.imposed = (reasons, raft.randomized_election_timeout());
        }
    }

    pub(super) fn is_idle_on_disk(&self) -> bool {
        // The only voter wins at once, so raft must have handed out all entries, too.
        self.tickets.is_empty() && (self.node.unstable().is_empty() || !self.is_only_voter()) && !self.is_emptying()
    }

    /// Index and offset of the next proposal. `None` if the group would refuse it.
    pub(crate) fn next_place(&self) -> Option<Proposed> {
        let is_taking = self.is_open && self.is_leader() && !self.node.is_transferring();
        is_taking.then(|| Proposed { index: Index(self.node.last_index() + 1), base_offset: self.next_offset })
    }

    /// Appends all proposals as one raft proposal, in order, or none of them. Returns the place of the first one.
    pub(crate) fn propose(&mut self, config: &ReplicasConfig, proposals: Vec<Proposal>) -> Result<Proposed, ProposeError> {
        let Some(first) = self.next_place() else { return Err(ProposeError::NotLeader) };
        if proposals.is_empty() {
            return Ok(first);
        }
        let term = self.term();
        let mut next = first;
        let mut entries = Vec::with_capacity(proposals.len());
        let mut is_awaited = self.pending.is_some_and(|pending| pending.is_awaited);
        for proposal in proposals {
            is_awaited |= !matches!(proposal, Proposal::Records { is_awaited: false, .. });
            let Proposed { base_offset, .. } = next;
            next.index.0 += 1;
            let mut entry = Entry::default();
            entry.data = match proposal {
                Proposal::Records { batch, .. } => {
                    next.base_offset = batch.header.offset_end_from(base_offset);
                    batch.into_patched(base_offset, term.leader_epoch())
                }
                Proposal::LogStart(offset) => {
                    let command = StartCommand { offset };
                    encode_private(PrivateKind::LogStart, base_offset, term, &command.to_bytes())
                }
                Proposal::Compact(command) => encode_private(PrivateKind::Compact, base_offset, term, &command.to_bytes(None)),
                Proposal::CompactInPieces(command, pieces) => {
                    encode_private(PrivateKind::Compact, base_offset, term, &command.to_bytes(Some(pieces)))
                }
                Proposal::Command(payload) => encode_private(PrivateKind::Command, base_offset, term, &payload),
            };
            entries.push(entry);
        }
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgPropose);
        message.from = self.me.peer();
        message.entries = entries.into();
        let result = self.node.raw().raft.step(message);
        self.impose_timeout(config);
        if result.is_err() {
            // Raft appended nothing, so no offset was used.
            return Err(ProposeError::NotLeader);
        }
        let last = Index(next.index.0 - 1);
        assert_eq!(self.node.last_index(), last.0, "all entries were appended, in order");
        self.next_offset = next.base_offset;
        let first_pending = self.pending.map_or(first.index, |pending| pending.first);
        self.pending = Some(Pending { first: first_pending, last, term, is_awaited });
        Ok(first)
    }

    /// Handles a raft message of a peer. False if the replica dropped it.
    pub(crate) fn step(&mut self, config: &ReplicasConfig, now: Instant, from: BrokerId, mut message: Message) -> bool {
        if !self.is_open || !self.check_epochs(config, from, &mut message) {
            return false;
        }
        let kind = message.get_msg_type();
        if self.could_break_a_promise(config, &message) || !self.is_continued_by(&message) {
            return false;
        }
        if kind == MessageType::MsgAppend && self.is_emptying() {
            return false;
        }
        if kind == MessageType::MsgSnapshot {
            return self.snapshot_offered(config, now, from, message);
        }
        if kind == MessageType::MsgTimeoutNow && !self.is_idle_on_disk() {
            return false;
        }
        if kind == MessageType::MsgTimeoutNow {
            self.handed_in = Some(Term(message.term));
        }
        if kind == MessageType::MsgHeartbeat {
            // An honest leader never sends a commit index above what the follower acknowledged. Raft would panic at a higher one.
            message.commit = message.commit.min(self.node.last_index());
        }
        let is_answer = kind == MessageType::MsgAppendResponse || kind == MessageType::MsgHeartbeatResponse;
        if is_answer && message.term == self.node.term() && message.index > self.node.last_index() {
            // No follower has more entries than its leader, but raft would believe this answer.
            return false;
        }
        self.break_silence(from, &message);
        if self.outranks(now, from, &message) {
            return true;
        }
        self.mutate(config.mutant, &mut message);
        // Only a leader or a granted vote may reset the election timeout (Raft section 5.2), but raft resets it at every new
        // term. Then a replica with the most complete log would refuse one candidate after the other and never run itself.
        let candidate =
            (kind == MessageType::MsgRequestVote && !self.is_leader()).then_some(self.node.raw().raft.election_elapsed);
        let is_led = is_answer && self.is_leader() && message.term == self.node.term();
        if is_led {
            if self.pause_if_asked(config, from, &message) {
                self.lag.heard(from, None, self.last_proposed(), now);
                return true;
            }
            self.take_back(from, &message);
            if kind == MessageType::MsgHeartbeatResponse {
                self.age_snapshot_request(config, from);
            }
        }
        let (is_rejected, index) = (message.reject, message.index);
        let is_accepted = self.node.raw().step(message).is_ok();
        if let Some(waited) =
            candidate.filter(|_| self.node.vote() != from.peer() && !config.mutant.is(Mutant::RefusalResetsTimeout))
        {
            self.node.raw().raft.election_elapsed = waited;
        }
        if is_led && self.is_leader() {
            self.probe(config, from, kind, is_rejected, index);
            let held =
                if config.mutant.is(Mutant::AnswerCountsAsCaughtUp) { Some(self.last_proposed()) } else { self.confirmed(from) };
            self.lag.heard(from, held, self.last_proposed(), now);
        }
        self.impose_timeout(config);
        is_accepted
    }

    /// Handles a message about a snapshot.
    pub(crate) fn copy_message(
        &mut self,
        config: &ReplicasConfig,
        now: Instant,
        from: BrokerId,
        name: SnapshotName,
        message: CopyMessage,
    ) {
        if !self.is_open || self.members.get(from).is_none() {
            return;
        }
        if self.is_leader() {
            self.part_asked(config, now, from, name, message);
        } else {
            self.part_came(now, from, name, message);
        }
    }

    /// Bugs 7, 9 and 10 of the mutation catalogue.
    fn mutate(&mut self, mutant: Mutant, message: &mut Message) {
        let kind = message.get_msg_type();
        let log = self.node.log();
        let commit = Index(message.commit).min(log.last_index());
        if mutant.is(Mutant::HighWatermarkBeforeTruncation) && kind == MessageType::MsgAppend && commit >= self.shown_commit {
            self.high_watermark = self.high_watermark.max(log.offset_end_at(commit));
        }
        let is_answer = kind == MessageType::MsgAppendResponse || kind == MessageType::MsgHeartbeatResponse;
        if mutant.is(Mutant::StaleAnswerTaken) && is_answer && self.is_leader() {
            message.term = message.term.max(self.node.term());
        }
        if mutant.is(Mutant::SeenVoteGranted) && kind == MessageType::MsgRequestVoteResponse {
            message.reject = false;
        }
    }

    /// Whether the replica may have its tick. One that would begin an election needs a share of the budget. The followers of a new
    /// log wait for its preferred leader, or it would need a second election later.
    pub(crate) fn has_turn(&self, pace: &mut Pace) -> bool {
        let Some(raft) = self.node.unpacked().map(|raw| &raw.raft) else { return true };
        if raft.leader_id != raft::INVALID_ID || !self.is_open || self.id == LogId::CONTROLLER || self.is_only_voter() {
            return true;
        }
        if self.eager == 0 && self.term() == Term::BIRTH && pace.holds_founders() {
            return false;
        }
        let is_founding = !self.eager.is_multiple_of(2) && self.role() != Role::Candidate;
        let is_due = is_founding || raft.election_elapsed + 1 >= raft.randomized_election_timeout();
        !is_due || !self.may_lead() || !self.is_idle_on_disk() || pace.allows_election(is_founding)
    }

    /// Handles one raft tick. Returns whether the group needs a visit.
    pub(crate) fn tick(&mut self, config: &ReplicasConfig, now: Instant) -> bool {
        if !self.is_open {
            return false;
        }
        self.ticks += 1;
        let mut has_work = self.late.is_some() || self.copies.is_due(now) || self.lending.is_due(now) || self.compacting.is_due();
        // The only replica of a log needs no heartbeats and no elections.
        if self.is_leader() && !self.has_followers() {
            return has_work;
        }
        if !self.is_leader() && !self.may_lead() {
            has_work |= self.wait_without_running(config) | self.stand_in(config);
        } else if !self.is_leader() && self.is_only_voter() {
            // It elects itself in a visit.
            has_work = true;
        } else if self.is_leader() || self.is_idle_on_disk() {
            let was_leader = self.is_leader();
            has_work |= self.notice_silence(config, now) | self.node.raw().tick();
            if !was_leader && matches!(self.role(), Role::PreCandidate | Role::Candidate) {
                // Without a new timeout, two candidates would collide again in the next election.
                self.retry += u64::from(self.node.raw().raft.election_elapsed == 0);
            }
            self.impose_timeout(config);
        }
        if self.eager > 0 {
            self.eager -= 1;
            if self.leader().is_some() {
                self.eager = 0;
            } else if self.eager.is_multiple_of(2) && self.role() != Role::Candidate {
                has_work |= self.campaign(config);
            }
        }
        let log = &mut self.node.raw().raft.raft_log;
        if log.unstable.entries.is_empty() && log.unstable.entries.capacity() > 64 {
            log.unstable.entries.shrink_to_fit();
        }
        has_work
    }

    pub(super) fn may_lead(&self) -> bool {
        self.promises == Promises::Known && self.members.is_voter(self.me) && !self.is_in_wrong_folder() && !self.abstains()
    }

    /// Runs for leader now, if the replica may.
    pub(super) fn campaign(&mut self, config: &ReplicasConfig) -> bool {
        if !self.is_open || self.is_leader() || !self.is_idle_on_disk() || !self.may_lead() {
            return false;
        }
        self.retry += 1;
        let has_learners = self.is_only_voter() && self.has_followers() && !config.mutant.is(Mutant::OnlyVoterLeadsEarly);
        if has_learners || self.may_skip_noop(config) {
            self.elect_itself(config);
        } else {
            let _ = self.node.raw().campaign();
        }
        self.impose_timeout(config);
        true
    }

    pub(crate) fn transfer_leadership(&mut self, config: &ReplicasConfig, to: BrokerId) {
        if self.is_leader() && self.members.is_voter(to) {
            self.node.raw().transfer_leader(to.peer());
            self.impose_timeout(config);
        }
    }

    /// Every ten ticks, records how far the log is durable. Recovery then knows damage from a torn tail.
    pub(crate) fn mark(&mut self, meta: &mut MetaLog, mutant: Mutant) {
        if self.is_open && self.ticks.is_multiple_of(10) {
            self.record_mark(meta, mutant);
        }
    }

    pub(crate) fn record_mark(&mut self, meta: &mut MetaLog, mutant: Mutant) {
        let durable = self.pipeline.durable();
        // Uses the commit index of the last visit, not raft's. Raft's may already include entries that will replace others when
        // the next visit truncates the log. A crash can keep this record and lose the one of the truncation.
        let commit = if mutant.is(Mutant::CommitMarkedEarly) { Index(self.node.committed()) } else { self.shown_commit };
        let commit = commit.min(durable);
        if (durable, commit) != self.marked && !self.is_hollow() {
            self.marked = (durable, commit);
            meta.record_lazily(&MetaRecord::Mark { log_id: self.id, durable, commit });
        }
    }

    // Completions of disk operations.

    pub(crate) fn log_mut(&mut self) -> &mut ReplicaLog {
        self.node.log_mut()
    }

    pub(crate) fn limit_tail(&mut self, bytes_max: usize) -> usize {
        self.log_mut().limit_tail(bytes_max)
    }

    /// The bytes that a follower gets next. `bytes_max` if there are more, or if the leader does not know them.
    pub(crate) fn unsent_bytes(&self, to: BrokerId, bytes_max: u64) -> u64 {
        let (log, end) = (self.log(), Index(self.log().last_index().0 + 1));
        let next = self.confirmed(to).and(self.node.progress(to.peer())).map(|progress| Index(progress.next_idx).min(end));
        let entries = next.filter(|next| log.has_in_tail(*next)).map(|next| log.entries(next, end, 2 * bytes_max));
        entries.map_or(bytes_max, |entries| entries.map(|entry| entry.len() as u64).sum())
    }

    /// Sets how many appends may be on their way to a follower.
    pub(crate) fn limit_appends(&mut self, to: BrokerId, count: usize) {
        self.node.raw().raft.adjust_max_inflight_msgs(to.peer(), count);
    }

    pub(crate) fn set_segment_bytes(&mut self, bytes_max: u64) {
        self.log_mut().set_segment_bytes(bytes_max);
    }

    pub(crate) fn set_segment_ms(&mut self, ms_max: i64) {
        self.log_mut().set_segment_ms(ms_max);
    }

    pub(crate) fn append_written(&mut self, id: DiskId) {
        self.pipeline.append_written(id, self.node.log_mut());
    }

    pub(crate) fn append_durable(&mut self, id: DiskId) {
        self.pipeline.append_durable(id, self.node.log_mut());
    }

    pub(crate) fn operation_done(&mut self) {
        self.pipeline.operation_done();
    }

    pub(crate) fn removal_done(&mut self, id: DiskId) {
        self.pipeline.removal_done(id);
    }

    pub(crate) fn read_started(&mut self, id: DiskId) {
        self.pipeline.read_started(id);
    }

    pub(crate) fn read_done(&mut self, id: DiskId) {
        self.pipeline.read_done(id);
    }

    /// Hands out entries that were read for a follower.
    pub(crate) fn catch_up_read_done(&mut self, config: &ReplicasConfig, id: DiskId, data: &ReadBytes, may_read_ahead: bool) {
        self.pipeline.read_done(id);
        let Some(at) = self.catch_up_reads.iter().position(|(fetch, ..)| *fetch == id) else { return };
        let (_, low, term, plan) = self.catch_up_reads.swap_remove(at);
        if !self.is_leader() || self.node.term() != term {
            return;
        }
        if plan.first < self.log().first_index() {
            // Retention has deleted the entries. The follower gets a snapshot.
            return;
        }
        let Ok(entries) = self.log().parse_catch_up(&plan, low, data, config.mutant) else {
            return self.found_damage(plan.file, plan.position..plan.position + u64::from(plan.length));
        };
        let peers: Vec<u64> = self.members.brokers().map(BrokerId::peer).filter(|peer| *peer != self.me.peer()).collect();
        self.node.raw().raft.store().catchup.borrow_mut().ready = Some((low, entries));
        for peer in peers {
            if self.node.progress(peer).is_some_and(|progress| progress.next_idx == low.0) {
                self.node.raw().raft.send_append(peer);
                if may_read_ahead {
                    self.read_ahead(peer, low);
                }
            }
        }
        self.node.raw().raft.store().catchup.borrow_mut().ready = None;
        self.impose_timeout(config);
    }

    /// Whether several appends are on their way to a follower whose next entries are only on the disk. An append counts from when
    /// the leader wants to read it.
    pub(crate) fn is_reading_ahead(&self) -> bool {
        let Some(raw) = self.node.unpacked() else { return false };
        let is_on_disk = |index| index <= self.log().last_index() && !self.log().has_in_tail(index);
        let is_read = |index| {
            raw.raft.store().catchup.borrow().wanted.contains(&index)
                || self.catch_up_reads.iter().any(|(_, low, ..)| *low == index)
        };
        let mut peers = raw.raft.prs().iter().map(|(_, peer)| (Index(peer.next_idx), peer.ins.count()));
        self.is_leader() && peers.any(|(next, sent)| is_on_disk(next) && sent + usize::from(is_read(next)) > 1)
    }

    /// Reads the follower's next entries while those from `sent` on are on their way. Raft alone would wait for their fsync.
    fn read_ahead(&mut self, peer: u64, sent: Index) {
        let Some(progress) = self.node.progress(peer) else { return };
        if progress.next_idx > sent.0 && !progress.is_paused() && progress.ins.count() < CATCH_UP_APPENDS {
            let next = Index(progress.next_idx);
            self.node.raw().raft.store().catchup.borrow_mut().wanted.insert(next);
        }
    }
}
