//! The part of the controller that runs on each broker. It sends client requests and heartbeats to the active controller. While
//! this broker is the active controller, [`Lead`] makes the decisions.
//!
//! This per-broker part of the controller does no I/O: time is an argument, and the broker fetches its outputs with
//! [`Controller::poll`]. It resends each request to the active controller until the request's deadline, because messages may be
//! lost and leaders change ([`Questions`]). It answers a client only after this broker has applied the change, so the client's
//! next request to this broker sees the change.
//!
//! A broker that lacks the first records of the metadata log begins with a snapshot of the metadata. The snapshot comes from its
//! own disk at startup ([`RecoveredState`]), or from the active controller ([`Controller::restore`]). The broker then learns of
//! the snapshot's topics and other changes as if it had applied the missing records.
//!
//! Invariants: the index of the last applied record (`applied`) never goes back. The controller answers each request exactly
//! once. It gives out each producer id at most once: blocks of ids do not overlap, and a restarted broker gets a new block.
//!
//! Source: this file does the work of Kafka's `BrokerLifecycleManager`, `ForwardingManager` and `RPCProducerIdManager`.

mod changes;

pub use changes::label;

use super::command::{Command, ListenerEndpoint, Registration, RequestId};
use super::lead::{Founding, Lead, LeadOutput};
use super::message::Message;
use super::output::{ClusterChange, ControllerOutput};
use super::plan_voters::VoterRequest;
use super::profile::Profile;
use super::questions::Questions;
use super::recovered::RecoveredState;
use super::request::{ControllerRequest, ControllerResponse};
use super::state::{Change, ClusterState, TopicState};
use crate::config::{BrokerLayers, BrokerSettings, TopicSettings};
use crate::ids::{BrokerId, Index, LeaderEpoch, Term};
use crate::limits::{ADMIN_REQUEST_BYTES_MAX, ADMIN_REQUESTS_BYTES_MAX, CONTROLLER_REQUESTS_MAX, LEADER_EPOCHS_AHEAD};
use crate::mutant::Mutant;
use crate::protocol::ErrorCode;
use crate::random::keyed;
use crate::time::{Instant, Now};
use crate::tracked::Tracked;
use bytes::Bytes;
use ottla_base::asker::Asker;
use ottla_base::voters::Quorum;
use std::collections::VecDeque;

/// Salt of the draw of the incarnation.
const INCARNATION: u64 = 0x696e_6361_726e_6174;

/// The configuration of a controller.
#[derive(Clone, Debug)]
pub struct ControllerConfig {
    /// This broker.
    pub broker: BrokerId,
    /// The addresses for clients, by listener.
    pub endpoints: Vec<ListenerEndpoint>,
    /// Rack, if any.
    pub rack: Option<String>,
    /// Id of this broker's data folder; 0 if an earlier version made the folder.
    pub directory: u128,
    /// Seed of all randomness of this life.
    pub seed: u64,
    /// This broker's settings.
    pub settings: BrokerSettings,
    /// Its roles and abilities.
    pub profile: Profile,
    /// The voters of the controller's log. They matter at level 0, where they never change.
    pub voters: Vec<BrokerId>,
    /// The active deliberate bug.
    pub mutant: Mutant,
}

/// A revision of the controller's state, see [`Controller::revision`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ControllerRevision {
    state: u64,
    /// Term, next proposal's number, proposals in flight, revision of the state with them.
    lead: Option<(Term, u64, usize, u64)>,
    /// The next producer id, the end of its block, and whether a client waits for one.
    ids: (i64, i64, bool),
}

/// This broker's part in the controller.
#[derive(Debug)]
pub struct Controller {
    seed: u64,
    settings: BrokerSettings,
    registration: Registration,
    profile: Profile,
    founding: Founding,
    state: Tracked<ClusterState>,
    applied: Index,
    leader: Option<BrokerId>,
    term: Term,
    lead: Option<Lead>,
    asked: Questions<Purpose, ControllerRequest, ControllerResponse>,
    ids: ProducerIds,
    next_heartbeat: Instant,
    /// The broker stops, and sends no more heartbeats.
    is_leaving: bool,
    out: Vec<ControllerOutput>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Purpose {
    /// A client of this broker waits under this asker.
    Client(Option<Asker>),
    /// This broker needs a block of producer ids.
    Block,
}

/// The rest of a block of producer ids, and the clients that wait for the next block.
#[derive(Debug, Default)]
struct ProducerIds {
    next: i64,
    end: i64,
    waiting: VecDeque<(Option<Asker>, Instant)>,
}

impl Controller {
    /// A controller with an empty state, before the first command of the log.
    #[must_use]
    pub fn new(now: Now, config: ControllerConfig) -> Controller {
        let life = [INCARNATION, now.monotonic.0, now.wall.0.unsigned_abs(), u64::from(config.broker.0.unsigned_abs())];
        let incarnation = keyed(config.seed, &life);
        Controller {
            seed: config.seed,
            settings: config.settings,
            registration: Registration {
                id: config.broker,
                incarnation,
                endpoints: config.endpoints,
                rack: config.rack,
                directory: config.directory,
                epoch_max: LeaderEpoch(2 * LEADER_EPOCHS_AHEAD - 1),
            },
            founding: Founding { voters: config.voters, level: config.profile.level_max, mutant: config.mutant },
            profile: config.profile,
            state: Tracked::default(),
            applied: Index(0),
            leader: None,
            term: Term(0),
            lead: None,
            asked: Questions::new(incarnation),
            ids: ProducerIds::default(),
            next_heartbeat: now.monotonic,
            is_leaving: false,
            out: Vec::new(),
        }
    }

    /// What this broker knows of the cluster.
    #[must_use]
    pub fn state(&self) -> &ClusterState {
        &self.state
    }

    /// Whether this broker has applied the registration of its present life. Then it has applied all earlier commands, too.
    #[must_use]
    pub fn is_registered(&self) -> bool {
        self.state
            .broker(self.registration.id)
            .is_some_and(|broker| broker.registration.incarnation == self.registration.incarnation)
    }

    /// A partition of this broker has this leader epoch. If it comes within [`LEADER_EPOCHS_AHEAD`] elections of `epoch_max`, the
    /// next heartbeat tells the controller a higher one.
    pub fn leader_epoch_seen(&mut self, epoch: LeaderEpoch) {
        let known = &mut self.registration.epoch_max;
        if epoch.0.saturating_add(LEADER_EPOCHS_AHEAD) > known.0 {
            known.0 = epoch.0.saturating_add(2 * LEADER_EPOCHS_AHEAD);
        }
    }

    /// Who leads log 0, as far as this broker knows.
    #[must_use]
    pub fn leader(&self) -> Option<BrokerId> {
        self.leader
    }

    /// Effective settings of a topic on this broker.
    #[must_use]
    pub fn topic_settings(&self, topic: &TopicState) -> TopicSettings {
        TopicSettings::resolve(self.layers(), &topic.configs)
    }

    /// The settings that the operator gave.
    #[must_use]
    pub fn settings(&self) -> &BrokerSettings {
        &self.settings
    }

    /// Random bits that depend on `key` and on this life of the broker.
    #[must_use]
    pub fn draw(&self, key: &[u64]) -> u64 {
        keyed(self.registration.incarnation, key)
    }

    /// What stands behind this broker's settings.
    #[must_use]
    pub fn layers(&self) -> BrokerLayers<'_> {
        self.state.broker_layers(self.registration.id, &self.settings.given)
    }

    /// Takes a request of this broker's client. The answer comes as [`ControllerOutput::Done`], at the latest when its timeout is
    /// over.
    pub fn submit(&mut self, now: Now, request: ControllerRequest, asker: Option<Asker>) {
        if self.asked.len() + self.ids.waiting.len() >= CONTROLLER_REQUESTS_MAX {
            self.done(asker, ControllerResponse::Failed(ErrorCode::RequestTimedOut));
            return;
        }
        if request != ControllerRequest::AllocateProducerIds {
            return self.ask(now, Purpose::Client(asker), request);
        }
        self.ids.waiting.push_back((asker, now.monotonic.plus_ms(request.timeout_ms())));
        self.give_producer_ids(now);
    }

    /// Handles a message of another broker's controller. Drops damaged messages.
    pub fn peer_message(&mut self, now: Now, from: BrokerId, message: &[u8]) {
        match Message::decode(message) {
            Some(Message::Request { id, request }) => {
                match &mut self.lead {
                    Some(lead) => lead.request(from, id, &request),
                    None => self.send(from, &Message::NotLeader { id }),
                }
                self.drain_lead(now);
            }
            Some(Message::Response { id, index, response }) => self.answered(now, id, index, response),
            Some(Message::NotLeader { id }) => self.asked.repeat_soon(now.monotonic, id),
            Some(message) => self.tell_lead(now, from, &message),
            None => {}
        }
    }

    /// Gives the leader a message that gets no answer, if this broker leads.
    fn tell_lead(&mut self, now: Now, from: BrokerId, message: &Message) {
        let Some(lead) = &mut self.lead else { return };
        match message {
            Message::Heartbeat(own) if own.id == from => lead.heartbeat(now.monotonic, own, None),
            Message::FullHeartbeat(own, profile) if own.id == from => lead.heartbeat(now.monotonic, own, Some(profile)),
            Message::Voters { directory, requests } => lead.change_voters(from, *directory, requests),
            Message::Heartbeat(_)
            | Message::FullHeartbeat(..)
            | Message::Request { .. }
            | Message::Response { .. }
            | Message::NotLeader { .. } => {}
        }
        self.drain_lead(now);
    }

    /// Sends such a message to a leader, which may be this broker.
    fn tell(&mut self, now: Now, leader: BrokerId, message: &Message) {
        if leader == self.registration.id { self.tell_lead(now, leader, message) } else { self.send(leader, message) }
    }

    /// Asks the leader for other voters of some logs. The request may get lost.
    pub fn change_voters(&mut self, now: Now, requests: Vec<VoterRequest>) {
        if let Some(leader) = self.leader {
            self.tell(now, leader, &Message::Voters { directory: self.registration.directory, requests });
        }
    }

    /// Sends a heartbeat to a leader.
    pub fn introduce(&mut self, now: Now, leader: BrokerId) {
        if self.is_leaving {
            return;
        }
        if self.state.level() == 0 {
            self.tell(now, leader, &Message::Heartbeat(self.registration.clone()));
        }
        if self.profile.level_max > 0 {
            self.tell(now, leader, &Message::FullHeartbeat(self.registration.clone(), self.profile.clone()));
        }
    }

    /// The number of this life of the broker.
    #[doc(hidden)]
    pub fn incarnation(&self) -> u64 {
        self.registration.incarnation
    }

    /// A broker that stops wants to be fenced. The active controller does that. If it is this broker, its heartbeats end.
    #[doc(hidden)]
    pub fn fence_stopping(&mut self, now: Now, broker: BrokerId, incarnation: u64) {
        self.is_leaving |= broker == self.registration.id;
        if let Some(lead) = &mut self.lead {
            lead.fence_stopping(broker, incarnation);
        }
        self.drain_lead(now);
    }

    /// The next heartbeat says whether the disk has room for records.
    pub fn set_disk_full(&mut self, is_full: bool) {
        self.profile.is_full = is_full;
    }

    /// Tells the active controller whether all data folders are cordoned. After a change, the next heartbeat is due at once.
    pub fn set_cordoned(&mut self, is_cordoned: bool) {
        if std::mem::replace(&mut self.profile.is_cordoned, is_cordoned) != is_cordoned {
            self.next_heartbeat = Instant(0);
        }
    }

    /// Who leads log 0, as far as this broker knows. `serving`: this broker leads and has committed an entry of its own term.
    pub fn leadership(&mut self, now: Now, leader: Option<BrokerId>, term: Term, serving: bool) {
        let is_mine = serving && leader == Some(self.registration.id);
        if self.lead.as_ref().is_some_and(|lead| !is_mine || lead.term() != term) {
            let lead = self.lead.take().expect("just seen");
            self.hand_out(now, lead.resign());
        }
        let is_new = (leader, term) != (self.leader, self.term) || (is_mine && self.lead.is_none());
        (self.leader, self.term) = (leader, term);
        if is_mine && self.lead.is_none() {
            self.lead = Some(Lead::new(
                now.monotonic,
                self.registration.id,
                term,
                self.seed,
                self.settings.clone(),
                self.founding.clone(),
                &self.state,
            ));
        }
        if is_new {
            self.heartbeat(now);
            for id in self.asked.unanswered() {
                self.dispatch(now, id);
            }
        }
    }

    /// Raft refused a proposal of [`Controller::poll`].
    pub fn proposal_refused(&mut self, now: Now, payload: &Bytes) {
        if let Some(lead) = &mut self.lead {
            lead.refused(payload, &self.state);
        }
        self.drain_lead(now);
    }

    /// How far the voters of log 0 are, as [`ControllerOutput::DescribeQuorum`] asked.
    pub fn quorum_described(&mut self, now: Now, to: BrokerId, id: RequestId, quorum: Quorum) {
        let response = ControllerResponse::Quorum(quorum);
        self.hand_out(now, vec![LeadOutput::Respond { to, id, response }]);
    }

    /// The last command that this broker has applied.
    #[doc(hidden)]
    pub fn applied(&self) -> Index {
        self.applied
    }

    /// The whole state after all applied commands, for a snapshot.
    #[must_use]
    pub fn snapshot(&self) -> Bytes {
        self.state.encode()
    }

    /// Takes over the state that a start has read from the disk. The broker calls this once, before it applies any command.
    pub fn recover(&mut self, now: Now, recovered: RecoveredState) -> Vec<ClusterChange> {
        assert!(self.applied == Index(0), "a broker recovers its state before it applies commands");
        self.replace_state(now, recovered.applied, recovered.state)
    }

    /// Takes over the leader's snapshot of the state as of `index`: this broker lacks commands that the leader has deleted.
    ///
    /// # Panics
    /// If the bytes are no state. The caller checks them with [`ClusterState::decode`] first.
    pub fn restore(&mut self, now: Now, index: Index, snapshot: &[u8]) -> Vec<ClusterChange> {
        let state = ClusterState::decode(snapshot).expect("a snapshot is checked before it is installed");
        self.replace_state(now, index, state)
    }

    fn replace_state(&mut self, now: Now, index: Index, state: ClusterState) -> Vec<ClusterChange> {
        assert!(index >= self.applied, "the state never goes back: {index} after {}", self.applied);
        if let Some(lead) = self.lead.take() {
            // A broker that takes over the state of another one does not lead.
            self.hand_out(now, lead.resign());
        }
        let before = std::mem::replace(&mut *self.state, state);
        self.applied = index;
        let mut changes = Vec::new();
        for change in self.state.changes_since(&before) {
            self.translate(change, &mut changes);
        }
        self.release_answers(now);
        changes
    }

    /// Applies a committed command, in index order. A payload that this version does not know changes nothing.
    pub fn apply(&mut self, now: Now, index: Index, payload: &[u8]) -> Vec<ClusterChange> {
        assert!(index > self.applied, "commands come in index order: {index} after {}", self.applied);
        self.applied = index;
        let mut changes = Vec::new();
        if let Some((proposal, command)) = Command::decode(payload) {
            let change = self.state.apply(&command);
            if let Some(lead) = &mut self.lead {
                lead.applied(proposal, change != Change::Ignored, &self.state);
            }
            self.translate(change, &mut changes);
            self.drain_lead(now);
        }
        self.release_answers(now);
        changes
    }

    /// Time passed.
    pub fn tick(&mut self, now: Now) {
        if now.monotonic >= self.next_heartbeat {
            self.heartbeat(now);
            if let Some(lead) = &mut self.lead {
                lead.fence_silent(now.monotonic, self.registration.id);
            }
            self.drain_lead(now);
        }
        for id in self.asked.due(now.monotonic) {
            match self.asked.take_expired(now.monotonic, id) {
                // The leader's decision holds, even if this broker has not applied it yet.
                Some((purpose, response)) => {
                    let response = response.unwrap_or(ControllerResponse::Failed(ErrorCode::RequestTimedOut));
                    self.conclude(now, purpose, response);
                }
                None => self.dispatch(now, id),
            }
        }
        while let Some((asker, _)) = self.ids.waiting.front().copied().filter(|(_, deadline)| *deadline <= now.monotonic) {
            self.ids.waiting.pop_front();
            self.done(asker, ControllerResponse::Failed(ErrorCode::RequestTimedOut));
        }
    }

    /// When [`Controller::tick`] is due.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        let next = self.ids.waiting.front().map_or(self.next_heartbeat, |(_, deadline)| self.next_heartbeat.min(*deadline));
        Some(self.asked.next_deadline().map_or(next, |at| at.min(next)))
    }

    /// Takes out the requests to the broker, in order.
    pub fn poll(&mut self) -> Vec<ControllerOutput> {
        std::mem::take(&mut self.out)
    }

    /// Changes with every applied command, and with every proposal while this broker leads. [`Controller::check_invariants`] has
    /// nothing new to check while the revision stays the same.
    #[must_use]
    pub fn revision(&self) -> ControllerRevision {
        let ids = (self.ids.next, self.ids.end, !self.ids.waiting.is_empty());
        ControllerRevision { state: self.state.revision(), lead: self.lead.as_ref().map(Lead::revision), ids }
    }

    /// Asserts the invariants of the module docs. It walks the whole state, so only simulation and tests call it.
    pub fn check_invariants(&self) {
        self.state.check_invariants();
        if let Some(lead) = &self.lead {
            lead.check_invariants(&self.state);
        }
        assert!(self.ids.next <= self.ids.end, "a block is used from its start to its end");
        assert!(self.ids.waiting.is_empty() || self.ids.next == self.ids.end, "no one waits while there are producer ids");
    }

    fn ask(&mut self, now: Now, purpose: Purpose, request: ControllerRequest) {
        let bytes = request.bytes();
        if let Purpose::Client(asker) = purpose {
            if bytes > ADMIN_REQUEST_BYTES_MAX {
                return self.done(asker, ControllerResponse::Failed(ErrorCode::InvalidRequest));
            }
            if self.asked.bytes() + bytes > ADMIN_REQUESTS_BYTES_MAX {
                return self.done(asker, ControllerResponse::Failed(ErrorCode::RequestTimedOut));
            }
        }
        let deadline = now.monotonic.plus_ms(request.timeout_ms());
        let id = self.asked.ask(now.monotonic, purpose, request, bytes, deadline);
        self.dispatch(now, id);
    }

    /// Sends a request to the leader, or decides it here.
    fn dispatch(&mut self, now: Now, id: RequestId) {
        let Some(request) = self.asked.repeat(now.monotonic, id) else { return };
        if let Some(lead) = &mut self.lead {
            lead.request(self.registration.id, id, request);
            self.drain_lead(now);
        } else if let Some(leader) = self.leader.filter(|leader| *leader != self.registration.id) {
            let message = Message::Request { id, request: request.clone() };
            self.send(leader, &message);
        }
    }

    fn heartbeat(&mut self, now: Now) {
        self.next_heartbeat = now.monotonic.plus_ms(self.settings.broker_heartbeat_interval_ms);
        if let Some(leader) = self.leader {
            self.introduce(now, leader);
        }
    }

    fn drain_lead(&mut self, now: Now) {
        let Some(lead) = &mut self.lead else { return };
        let outputs = lead.drain();
        self.hand_out(now, outputs);
    }

    fn hand_out(&mut self, now: Now, outputs: Vec<LeadOutput>) {
        let me = self.registration.id;
        for output in outputs {
            match output {
                LeadOutput::Propose(payload) => self.out.push(ControllerOutput::Propose(payload)),
                LeadOutput::DescribeQuorum { to, id } => self.out.push(ControllerOutput::DescribeQuorum { to, id }),
                LeadOutput::Respond { to, id, response } if to == me => self.answered(now, id, self.applied, response),
                LeadOutput::NotLeader { to, id } if to == me => self.asked.repeat_soon(now.monotonic, id),
                LeadOutput::Respond { to, id, response } => {
                    let message = Message::Response { id, index: self.applied, response };
                    self.send(to, &message);
                }
                LeadOutput::NotLeader { to, id } => self.send(to, &Message::NotLeader { id }),
            }
        }
    }

    fn answered(&mut self, now: Now, id: RequestId, index: Index, response: ControllerResponse) {
        if let Some((purpose, response)) = self.asked.answered(id, index, response, self.applied) {
            self.conclude(now, purpose, response);
        }
    }

    fn release_answers(&mut self, now: Now) {
        for (purpose, response) in self.asked.take_answered(self.applied) {
            self.conclude(now, purpose, response);
        }
    }

    fn conclude(&mut self, now: Now, purpose: Purpose, response: ControllerResponse) {
        if let Purpose::Client(asker) = purpose {
            return self.done(asker, response);
        }
        if let ControllerResponse::ProducerIds { first, length } = response {
            assert!(self.ids.next == self.ids.end, "a block is asked for when the last one is used up");
            (self.ids.next, self.ids.end) = (first, first.saturating_add(length.into()));
        }
        self.give_producer_ids(now);
    }

    /// Gives producer ids to the clients that wait. Asks for a block when this one is used up.
    fn give_producer_ids(&mut self, now: Now) {
        while self.ids.next < self.ids.end {
            let Some((asker, _)) = self.ids.waiting.pop_front() else { return };
            let first = self.ids.next;
            self.ids.next += 1;
            self.done(asker, ControllerResponse::ProducerIds { first, length: 1 });
        }
        if !self.ids.waiting.is_empty() && !self.asked.purposes().any(|purpose| *purpose == Purpose::Block) {
            self.ask(now, Purpose::Block, ControllerRequest::AllocateProducerIds);
        }
    }

    fn send(&mut self, to: BrokerId, message: &Message) {
        self.out.push(ControllerOutput::Send { to, message: message.encode() });
    }

    fn done(&mut self, asker: Option<Asker>, response: ControllerResponse) {
        self.out.extend(asker.map(|asker| ControllerOutput::Done { asker, response }));
    }
}

#[cfg(test)]
mod tests;
