//! Applies changes to a partition's replicas and voters (the *members* of its Raft group). Rejects Raft messages that such a
//! change has made obsolete, such as those for a replica that was removed.
//!
//! Each change of a partition's replicas or voters (its *members*) gets the next number, the *membership epoch*. Each Raft
//! message carries the latest one that its sender knows. A leader's messages also carry the epoch in which the receiving replica
//! was added. Both epochs travel in fields that raft does not use in that kind of message, and are 0 until the members change.
//! Replicas use the epochs as follows:
//! - A replica does not vote for a candidate whose list of members has an older epoch.
//! - A broker may lose its replica of a partition and get a new one later. Replicas then ignore messages from and to that
//!   broker's old replica.
//! - When a follower has a list of members on disk, it *confirms* that list in its responses to the leader's heartbeats.
//! - Two replicas that see different epochs send each other their lists of members. So elections do not need the controller.
//!
//! Source: `core/decisions/2026-12-25-the-controller-decides-the-members.md`.

use super::room::Headroom;
use super::{RaftGroup, Role, Round};
use crate::ids::{BrokerId, Index, LogId, Term};
use crate::log::{Member, Members, MetaLog, MetaRecord};
use crate::mutant::Mutant;
use crate::raft::{MessageKind, ReplicasConfig};
use crate::time::Instant;
use bytes::{BufMut, BytesMut};
use core::cell::Cell;
use raft::INVALID_ID;
use raft::eraftpb::{ConfChangeSingle, ConfChangeType, ConfChangeV2, Message, MessageType};

/// What a replica has heard from another member.
#[derive(Debug, Clone)]
pub(super) struct Contact {
    pub broker: BrokerId,
    since: u64,
    /// The tick of its last message.
    pub heard_at: u64,
    /// In this term, it had this epoch on disk.
    pub confirmed: (Term, u64),
    /// Its disk space, when it last answered this replica as its leader.
    pub headroom: Headroom,
    /// Whether it is full, and the leader has refused records because of that.
    pub blocks_records: Cell<bool>,
    /// See `racks.rs`.
    pub rack: u8,
}

/// The state that a replica keeps beside its members.
#[derive(Debug, Default)]
pub(super) struct Membership {
    pub contacts: Vec<Contact>,
    /// The id of this broker's data folder.
    pub folder: u64,
    /// The round of the meta log with the members, until it is durable.
    pub recording: Option<u64>,
    /// Leader only: no entry after this one was committed with earlier members.
    pub covers: Index,
    /// The tick of the last message of a leader.
    pub led_at: u64,
    /// The tick at which the voters changed.
    pub changed_at: u64,
    /// Brokers that get the members at the end of the visit.
    to_tell: Vec<BrokerId>,
}

/// The field that carries the sender's epoch.
fn epoch_field(message: &mut Message) -> &mut u64 {
    use MessageType::{MsgRequestPreVote, MsgRequestPreVoteResponse, MsgRequestVote, MsgRequestVoteResponse};
    let kind = message.get_msg_type();
    let is_about_votes = matches!(kind, MsgRequestVote | MsgRequestPreVote | MsgRequestVoteResponse | MsgRequestPreVoteResponse);
    if is_about_votes { &mut message.reject_hint } else { &mut message.commit_term }
}

fn is_of_leader(kind: MessageType) -> bool {
    matches!(kind, MessageType::MsgAppend | MessageType::MsgHeartbeat | MessageType::MsgSnapshot | MessageType::MsgTimeoutNow)
}

impl RaftGroup {
    /// Its replicas, and which of them vote.
    #[must_use]
    pub fn members(&self) -> &Members {
        &self.members
    }

    /// Whether no other replica votes.
    pub(super) fn is_only_voter(&self) -> bool {
        self.members.voters().eq([self.me])
    }

    /// A controller whose removal is not settled runs for leader if the others find none. It may have the only copy of committed
    /// entries after one of them lost its disk, and without a leader nobody can give its vote back. It does not count itself (Raft
    /// thesis 4.2.2). A learner does the same after the loss of a majority.
    pub(super) fn stand_in(&mut self, config: &ReplicasConfig) -> bool {
        let is_leaving = self.id == LogId::CONTROLLER && self.members.pending == Some(self.me) && !self.members.is_voter(self.me);
        let is_turn = self.ticks.is_multiple_of(config.raft.election_ticks as u64) && self.is_idle_on_disk();
        let runs = (is_leaving || self.is_called)
            && is_turn
            && self.timeouts_without_leader(config) > Some(1)
            && !config.mutant.is(Mutant::NoStandIn);
        if runs {
            let _ = self.node.raw().campaign();
            self.impose_timeout(config);
        }
        runs
    }

    /// Whether the broker became the only voter with another data folder. This one may be older, and no other vote would stop it.
    pub(super) fn is_in_wrong_folder(&self) -> bool {
        let is_other = |own: &Member| own.folder != self.membership.folder && own.folder != Member::NO_FOLDER;
        self.is_only_voter() && self.has_followers() && self.members.get(self.me).is_some_and(is_other)
    }

    /// Whether these members are newer, and still have this replica. Only the controller's command removes a replica.
    pub(crate) fn can_take(&self, members: &Members) -> bool {
        let since = members.since(self.me);
        // No broker deletes its replica of the controller's log.
        let is_same = since == self.members.since(self.me) || self.id == LogId::CONTROLLER && since.is_some();
        members.epoch > self.members.epoch && is_same
    }

    /// Takes over newer members at once. Returns the round of the meta log that records them.
    pub(crate) fn set_members(&mut self, config: &ReplicasConfig, now: Instant, members: Members, meta: &mut MetaLog) -> u64 {
        let record = MetaRecord::Members { log_id: self.id, members: members.clone() };
        let round = if config.mutant.is(Mutant::MembersNotRecorded) { 0 } else { meta.record(&record) };
        self.append_missing_noop();
        let before = core::mem::replace(&mut self.members, members);
        let after = &self.members;
        let differing = |one: &Members, other: &Members| one.voters().filter(|voter| !other.is_voter(*voter)).count();
        let changes = differing(&before, after) + differing(after, &before);
        let is_candidate =
            matches!(self.role(), Role::PreCandidate | Role::Candidate) && !config.mutant.is(Mutant::CandidateKeepsVotes);
        let must_resign = self.is_leader() && (changes > 1 || !after.is_voter(self.me));
        // Votes and acknowledgements from before must not make a majority of other voters.
        if after.term > self.term() || is_candidate || must_resign {
            let term = after.term.max(self.term());
            self.node.raw().raft.become_follower(term.0, INVALID_ID);
        }
        if is_candidate && config.raft.pre_vote {
            self.eager = config.raft.election_ticks;
        }
        if changes > 0 {
            self.membership.changed_at = self.ticks;
        }
        self.membership.recording = Some(round);
        self.membership.covers = self.last_proposed();
        self.configure_raft(&before);
        self.list_contacts();
        if self.is_leader() {
            self.lag.members_changed(self.me, &before, &self.members, now);
        }
        self.impose_timeout(config);
        round
    }

    /// Gives raft the members, one change at a time. New voters come first, because raft needs a voter after each step.
    fn configure_raft(&mut self, before: &Members) {
        let after = &self.members;
        let is_gone = |broker: &BrokerId| *broker != self.me && after.since(*broker) != before.since(*broker);
        let gone: Vec<BrokerId> = before.brokers().filter(is_gone).collect();
        let raft = &mut self.node.raw().raft;
        raft.msgs.retain(|message| !gone.iter().any(|broker| broker.peer() == message.to));
        let last = raft.raft_log.last_index();
        for broker in &gone {
            // The broker may have a new replica, which lacks what the old one acknowledged.
            if let Some(progress) = raft.mut_prs().get_mut(broker.peer()) {
                (progress.matched, progress.pending_snapshot) = (0, 0);
                progress.become_probe();
                progress.next_idx = last + 1;
            }
        }
        let voters = after.voters().filter(|voter| !before.is_voter(*voter)).map(|voter| (ConfChangeType::AddNode, voter));
        let learners = after.learners().filter(|learner| before.get(*learner).is_none_or(|member| member.is_voter));
        let learners = learners.map(|learner| (ConfChangeType::AddLearnerNode, learner));
        let removed = before.brokers().filter(|broker| after.get(*broker).is_none());
        for (kind, broker) in voters.chain(learners).chain(removed.map(|broker| (ConfChangeType::RemoveNode, broker))) {
            let mut single = ConfChangeSingle::default();
            single.set_change_type(kind);
            single.node_id = broker.peer();
            let mut change = ConfChangeV2::default();
            change.mut_changes().push(single);
            raft.apply_conf_change(&change).expect("members always have a voter");
        }
        raft.mut_store().set_members(after);
    }

    /// Makes one contact for each other member, and keeps those that exist.
    pub(super) fn list_contacts(&mut self) {
        let known = core::mem::take(&mut self.membership.contacts);
        for member in self.members.list.iter().filter(|member| member.broker != self.me) {
            let (broker, since) = (member.broker, member.since);
            let old = known.iter().find(|contact| (contact.broker, contact.since) == (broker, since));
            self.membership.contacts.push(old.cloned().unwrap_or(Contact {
                broker,
                since,
                heard_at: self.ticks,
                confirmed: (Term(0), 0),
                headroom: Headroom::PLENTY,
                blocks_records: Cell::new(false),
                rack: 0,
            }));
        }
    }

    /// Adds the epochs to a message that leaves now.
    pub(super) fn add_epochs(&self, config: &ReplicasConfig, message: &mut Message) {
        let (kind, mut epoch) = (message.get_msg_type(), self.members.epoch);
        if epoch == 0 {
            return;
        }
        let is_durable = self.membership.recording.is_none() || config.mutant.is(Mutant::MembersConfirmedEarly);
        if kind == MessageType::MsgHeartbeatResponse && !(is_durable && message.term == self.node.term()) {
            // The answer confirms nothing.
            epoch = self.members.since(self.me).unwrap_or(0);
        }
        *epoch_field(message) = epoch;
        if is_of_leader(kind) {
            message.reject_hint = BrokerId::from_peer(message.to).and_then(|to| self.members.since(to)).unwrap_or(0);
        }
    }

    /// Takes the epochs out of a message. False if the caller has to drop it.
    pub(super) fn check_epochs(&mut self, config: &ReplicasConfig, from: BrokerId, message: &mut Message) -> bool {
        let kind = message.get_msg_type();
        let epoch = core::mem::take(epoch_field(message));
        let is_request = kind == MessageType::MsgRequestVote || kind == MessageType::MsgRequestPreVote;
        if epoch != self.members.epoch && (is_request || kind == MessageType::MsgHeartbeat) {
            self.tell_members(from);
        }
        if is_of_leader(kind) && Some(core::mem::take(&mut message.reject_hint)) != self.members.since(self.me) {
            return false;
        }
        let contacts = &mut self.membership.contacts;
        let Some(contact) = contacts.iter_mut().find(|contact| contact.broker == from && contact.since <= epoch) else {
            return false;
        };
        contact.heard_at = self.ticks;
        if kind == MessageType::MsgHeartbeatResponse {
            contact.confirmed = contact.confirmed.max((Term(message.term), epoch));
        }
        let is_silent = config.mutant.is(Mutant::LostReplicaSilent) && self.members.is_voter(self.me);
        let is_stand_in = kind == MessageType::MsgRequestVote && !self.members.is_voter(from);
        if is_of_leader(kind) && message.term >= self.node.term() {
            self.membership.led_at = self.ticks;
            self.is_called = false;
        } else if kind == MessageType::MsgHeartbeat && !self.may_lead() && !is_silent {
            // A learner or a lost replica does not run for leader, so only an answer tells the leader of its later term.
            self.answer_unasked(from, MessageType::MsgAppendResponse);
        } else if is_stand_in && message.term < self.node.term() && !config.mutant.is(Mutant::StandInNotTold) {
            // Nobody asks a stand-in for its vote, so only an answer tells it the current term.
            self.answer_unasked(from, MessageType::MsgAppendResponse);
        }
        let is_outdated = is_request && epoch < self.members.epoch && !config.mutant.is(Mutant::OldMembersGetVotes);
        // The only voter follows nobody: it elects itself as soon as its disk is idle.
        !is_outdated && (self.is_leader() || !self.is_only_voter())
    }

    fn answer_unasked(&mut self, to: BrokerId, kind: MessageType) {
        let raft = &mut self.node.raw().raft;
        let mut answer = Message::default();
        answer.set_msg_type(kind);
        (answer.from, answer.to, answer.term) = (raft.id, to.peer(), raft.term);
        raft.msgs.push(answer);
    }

    /// Sends the members to a broker at the end of the next visit. If it has newer ones, it answers with those.
    pub(crate) fn tell_members(&mut self, to: BrokerId) {
        if !self.membership.to_tell.contains(&to) {
            self.membership.to_tell.push(to);
        }
    }

    /// Confirms members that have become durable, and sends them to replicas with other ones: log u64, then the members.
    pub(super) fn spread_members(&mut self, round: &mut Round<'_>) {
        if self.membership.recording.take_if(|recorded| *recorded <= round.meta.round_durable()).is_some()
            && let Some(leader) = self.leader().filter(|leader| *leader != self.me && self.members.pending.is_some())
        {
            self.answer_unasked(leader, MessageType::MsgHeartbeatResponse);
        }
        while let Some(to) = self.membership.to_tell.pop() {
            let mut message = BytesMut::new();
            message.put_u64_le(self.id.0);
            self.members.encode(&mut message);
            round.outbox.other(to, MessageKind::Members.number(), message.freeze());
        }
    }
}
