//! Replaces a dead leader at once. The kernel closes the connections of a dead process, so its followers need not wait for an
//! election timeout.
//!
//! A follower that loses the connection to its leader considers the leadership *vacant*. It starts Raft's trial election
//! (pre-vote), and supports other candidates although it has just heard from the leader. Replicas that still trust the leader
//! ignore requests for votes. So a term ends only if a majority lost the leader.
//! - The followers ask for votes in turn, [`TURN_MS`] apart, in an order that differs from log to log. So the dead broker's
//!   leaderships spread over the other brokers.
//! - If two ask at the same time, one withdraws. Otherwise each would vote for itself, and both would wait for a timeout.
//! - A follower with a write in progress asks as soon as that write is durable.
//! - Messages of the leader do not end the vacancy: a dead process's last frames may arrive after its connection broke. Such
//!   frames can make a follower refuse its vote to a candidate that it supported in the pre-vote. Then that follower runs for
//!   leader itself.
//!
//! A paused process or a dead machine closes no connection. So a follower also considers the leadership vacant when it has not
//! heard from the leader for the shortest election timeout. In that case, any message of the leader ends the vacancy.
//!
//! A follower stops treating the leadership as vacant when it learns of a new leader, when the old one connects again, or after
//! an election timeout. A vacancy only changes the timing of elections, never which replica may win.
//!
//! Source: Raft thesis 9.6; `core/decisions/2026-12-25-a-dead-leader-is-replaced-at-once.md`.

use super::{RaftGroup, Role};
use crate::ids::{BrokerId, Term};
use crate::raft::ReplicasConfig;
use crate::random::keyed;
use crate::time::Instant;
use raft::INVALID_ID;
use raft::eraftpb::{Message, MessageType};

/// Milliseconds between the first requests of two followers.
const TURN_MS: u64 = 10;

/// A follower has lost its leader.
#[derive(Debug, Clone, Copy)]
pub(super) struct Vacancy {
    leader: BrokerId,
    term: Term,
    /// When the follower asks for pre-votes next.
    asks_at: Instant,
    /// Milliseconds until it asks again. They double each time.
    pause_ms: u64,
    ends_at: Instant,
    /// Whether the leader is only silent.
    is_silence: bool,
}

impl RaftGroup {
    /// Begins a vacancy if `peer` is this follower's leader. Returns whether the group needs a visit.
    pub(crate) fn begin_vacancy(&mut self, config: &ReplicasConfig, now: Instant, peer: BrokerId) -> bool {
        // Without both, a single follower could depose a living leader.
        let is_safe = config.raft.pre_vote && config.raft.check_quorum;
        if !is_safe || self.leader() != Some(peer) || self.vacancy(now).is_some() {
            return false;
        }
        let before = self.members.voters().filter(|voter| *voter != peer && self.precedes(*voter, self.me)).count();
        self.vacancy = Some(Box::new(Vacancy {
            leader: peer,
            term: self.term(),
            asks_at: now.plus_ms(TURN_MS * before as u64),
            pause_ms: 2 * TURN_MS,
            ends_at: now.plus_ms(config.raft.tick_ms * config.raft.election_ticks as u64),
            is_silence: false,
        }));
        true
    }

    /// Begins a vacancy if this tick completes the shortest election timeout. Returns whether the group needs a visit.
    pub(super) fn notice_silence(&mut self, config: &ReplicasConfig, now: Instant) -> bool {
        let is_due = self.node.raw().raft.election_elapsed + 1 == config.raft.election_ticks;
        let begins = self.leader().is_some_and(|leader| is_due && leader != self.me && self.begin_vacancy(config, now, leader));
        if let Some(vacancy) = self.vacancy.as_mut().filter(|_| begins) {
            vacancy.is_silence = true;
        }
        begins
    }

    /// Ends the vacancy of a silent leader if this message is from that leader.
    pub(super) fn break_silence(&mut self, from: BrokerId, message: &Message) {
        self.vacancy.take_if(|vacancy| vacancy.is_silence && (vacancy.leader, vacancy.term.0) == (from, message.term));
    }

    /// Trusts the leader again if it is `peer`, which has connected. Returns whether the group needs a visit.
    pub(crate) fn end_vacancy(&mut self, config: &ReplicasConfig, now: Instant, peer: BrokerId) -> bool {
        let is_back = self.vacancy(now).is_some_and(|vacancy| (vacancy.leader, vacancy.term) == (peer, self.term()));
        if is_back {
            self.vacancy = None;
            self.withdraw(peer.peer());
            self.impose_timeout(config);
        }
        is_back
    }

    /// When the follower needs a visit to ask for pre-votes.
    pub(super) fn asks_at(&self, now: Instant) -> Option<Instant> {
        self.vacancy(now).map(|vacancy| vacancy.asks_at).filter(|at| *at > now)
    }

    /// Asks for pre-votes if it is this follower's turn.
    pub(super) fn fill_vacancy(&mut self, config: &ReplicasConfig, now: Instant) {
        self.vacancy = self.vacancy(now).map(Box::new);
        let Some(vacancy) = self.vacancy(now).filter(|vacancy| vacancy.asks_at <= now) else { return };
        let has_voted = self.term() > vacancy.term && self.node.vote() != INVALID_ID;
        // A follower that copies the leader's log can't win, and would lose its copy.
        if !has_voted && !self.copies.is_copying() && self.campaign(config) {
            self.vacancy =
                Some(Box::new(Vacancy { asks_at: now.plus_ms(vacancy.pause_ms), pause_ms: 2 * vacancy.pause_ms, ..vacancy }));
        }
    }

    /// Prepares raft for another replica's request for a vote. Returns true if the caller has to drop the message, because this
    /// follower is asking too and is the better candidate.
    pub(super) fn outranks(&mut self, now: Instant, from: BrokerId, message: &Message) -> bool {
        let Some(vacancy) = self.vacancy(now).filter(|_| message.term > self.term().0) else { return false };
        let is_pre_vote = message.get_msg_type() == MessageType::MsgRequestPreVote;
        if is_pre_vote || message.get_msg_type() == MessageType::MsgRequestVote {
            // Raft ignores these requests while it trusts a leader.
            self.node.raw().raft.leader_id = INVALID_ID;
        }
        if !is_pre_vote {
            return false;
        }
        let is_asking = self.role() == Role::PreCandidate;
        let is_first = is_asking && self.precedes(self.me, from);
        let (mine, theirs) = ((self.node.last_term(), self.node.last_index()), (message.log_term, message.index));
        if mine > theirs || mine == theirs && is_first {
            // The other one may have ignored an earlier request, before it lost the leader itself.
            self.vacancy = Some(Box::new(Vacancy { asks_at: now, pause_ms: 2 * TURN_MS, ..vacancy }));
            return is_asking;
        }
        if is_asking {
            self.withdraw(INVALID_ID);
        }
        self.vacancy = Some(Box::new(Vacancy { asks_at: now.plus_ms(vacancy.pause_ms), ..vacancy }));
        false
    }

    /// Stops asking for pre-votes. The election timeout goes on.
    fn withdraw(&mut self, leader: u64) {
        let raft = &mut self.node.raw().raft;
        let waited = raft.election_elapsed;
        raft.become_follower(raft.term, leader);
        raft.election_elapsed = waited;
    }

    fn vacancy(&self, now: Instant) -> Option<Vacancy> {
        let vacancy = self.vacancy.as_deref().copied();
        vacancy.filter(|vacancy| (vacancy.term == self.term() || self.leader().is_none()) && now < vacancy.ends_at)
    }

    /// Whether `one` has its turn before `other`. All replicas of a log agree on that.
    fn precedes(&self, one: BrokerId, other: BrokerId) -> bool {
        keyed(self.id.0, &[one.peer()]) < keyed(self.id.0, &[other.peer()])
    }
}
