//! The active controller decides requests, fences brokers whose heartbeats stop, and appends metadata records (*commands*) to the
//! metadata log (log 0).
//!
//! The active controller decides each request against `shadow`: the applied metadata, plus its own records that are not applied
//! yet. So if two requests create the same topic, only the first succeeds, even before Raft commits it. A response waits until
//! all records that it may depend on are applied. So no client gets a response that relies on a record that Raft never commits.
//!
//! A [`Lead`] exists while its broker is the active controller. A new active controller grants every broker a full session
//! timeout before it fences any.
//!
//! Invariant: `in_flight` lists the metadata records that the active controller has proposed but not yet applied, by ascending
//! proposal number. `shadow`, against which it decides requests, equals the applied metadata plus these records.

use super::command::{Command, ProposalId, Registration, RequestId};
use super::plan_access::plan_access;
use super::plan_alter::plan_alter;
use super::plan_cluster::{is_controller_changed, plan_controller, plan_unregister};
use super::plan_create::plan_create;
use super::plan_delete::plan_delete;
use super::plan_grow::plan_grow;
use super::plan_reassign::plan_reassign;
use super::plan_voters::{VoterRequest, plan_voters};
use super::profile::Profile;
use super::request::{ControllerRequest, ControllerResponse, Refusal, TopicDeletion, TopicRef};
use super::state::{Change, ClusterState};
use crate::config::BrokerSettings;
use crate::ids::{BrokerId, ClusterBirth, LogId, Term, TopicId};
use crate::limits::PRODUCER_ID_BLOCK;
use crate::mutant::Mutant;
use crate::protocol::ErrorCode;
use crate::random::{keyed, keyed_uuid};
use crate::sorted::SortedMap;
use crate::time::Instant;
use crate::tracked::Tracked;
use bytes::Bytes;
use ottla_base::voters::LOST_MAJORITY_TERMS;
use std::collections::VecDeque;

/// Salt of the draws of topic ids.
const TOPIC_ID: u64 = 0x746f_7069_6320_6964;
/// Salt of the draw of a cluster's birth number.
const BIRTH: u64 = 0x6269_7274_6820_6e6f;

/// What the leader asks of its controller.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum LeadOutput {
    Propose(Bytes),
    /// To the broker that asked, this one included.
    Respond {
        to: BrokerId,
        id: RequestId,
        response: ControllerResponse,
    },
    /// Describe the quorum to the broker that asked.
    DescribeQuorum {
        to: BrokerId,
        id: RequestId,
    },
    /// Tell the broker that asked to repeat its request.
    NotLeader {
        to: BrokerId,
        id: RequestId,
    },
}

/// What a leader needs to begin a cluster.
#[derive(Clone, Debug)]
pub(super) struct Founding {
    /// The voters with which the controller's log began.
    pub voters: Vec<BrokerId>,
    /// The level of a new cluster.
    pub level: u16,
    pub mutant: Mutant,
}

#[derive(Debug)]
pub(super) struct Lead {
    me: BrokerId,
    term: Term,
    seed: u64,
    settings: BrokerSettings,
    shadow: Tracked<ClusterState>,
    in_flight: VecDeque<InFlight>,
    next_number: u64,
    waiting: Vec<Waiting>,
    heard: SortedMap<BrokerId, Instant>,
    /// The highest level that each process knows, with the incarnation that said so.
    levels: SortedMap<BrokerId, (u64, u16)>,
    /// The last incarnation of each broker that has asked to be fenced. A late heartbeat must not bring it back.
    left: SortedMap<BrokerId, u64>,
    founding: Founding,
    out: Vec<LeadOutput>,
}

#[derive(Debug)]
struct InFlight {
    number: u64,
    command: Command,
    payload: Bytes,
}

/// A response that is ready as soon as the proposal `after` was applied.
#[derive(Debug)]
struct Waiting {
    after: u64,
    to: BrokerId,
    id: RequestId,
    response: ControllerResponse,
}

impl Lead {
    pub(super) fn new(
        now: Instant,
        me: BrokerId,
        term: Term,
        seed: u64,
        settings: BrokerSettings,
        founding: Founding,
        state: &ClusterState,
    ) -> Lead {
        let mut lead = Lead {
            me,
            term,
            seed,
            settings,
            shadow: Tracked::new(state.clone()),
            in_flight: VecDeque::new(),
            next_number: 0,
            waiting: Vec::new(),
            heard: state.brokers().map(|broker| (broker.registration.id, now)).collect(),
            levels: SortedMap::new(),
            left: SortedMap::new(),
            founding,
            out: Vec::new(),
        };
        lead.found_cluster();
        lead.skip_producer_ids();
        lead
    }

    /// Gives a new cluster its birth number and its feature level. The log of an earlier version may lack only the number.
    fn found_cluster(&mut self) {
        self.propose_if_legal(Command::BeginCluster(ClusterBirth(keyed(self.seed, &[BIRTH, self.term.0]).max(1))));
        if self.shadow.brokers().next().is_none() {
            self.propose_if_legal(Command::Finalize { level: self.founding.level, voters: self.founding.voters.clone() });
        }
    }

    /// A lost majority of the controllers may have given out ids that no other node has heard of. A partition would take the first
    /// batches of a second producer with such an id for duplicates.
    fn skip_producer_ids(&mut self) {
        let any = self.shadow.brokers().next().map(|it| it.registration.id);
        if let Some(broker) = any.filter(|_| self.term.0 >= LOST_MAJORITY_TERMS) {
            self.propose_if_legal(Command::ProducerIdBlock { broker, first: self.shadow.next_producer_id(), length: i32::MAX });
        }
    }

    pub(super) fn term(&self) -> Term {
        self.term
    }

    pub(super) fn drain(&mut self) -> Vec<LeadOutput> {
        std::mem::take(&mut self.out)
    }

    /// Decides a request. Ignores a repeated one while the response to the first copy still waits.
    pub(super) fn request(&mut self, from: BrokerId, id: RequestId, request: &ControllerRequest) {
        if self.waiting.iter().any(|waiting| waiting.id == id) {
            return;
        }
        let (response, commands) = match request {
            ControllerRequest::CreateTopics { topics, validate_only, timeout_ms: _ } => {
                let (term, seed, first) = (self.term.0, self.seed, self.next_number);
                let mut drawn = 0;
                let draw = || {
                    drawn += 1;
                    TopicId::from(keyed_uuid(seed, &[TOPIC_ID, term, first, drawn, id.incarnation, id.number]))
                };
                let (creations, commands) = plan_create(&mut self.shadow, topics, *validate_only, &self.settings, id, draw);
                (ControllerResponse::CreateTopics(creations), commands)
            }
            ControllerRequest::DeleteTopics { topics, timeout_ms: _ }
                if self.settings.text("delete.topic.enable").as_deref() == Some("false") =>
            {
                (ControllerResponse::DeleteTopics(topics.iter().map(refuse_deletion).collect()), Vec::new())
            }
            ControllerRequest::DeleteTopics { topics, timeout_ms: _ } => {
                let (deletions, commands) = plan_delete(&mut self.shadow, topics, id);
                (ControllerResponse::DeleteTopics(deletions), commands)
            }
            ControllerRequest::AlterConfigs { changes, validate_only } => {
                let (verdicts, commands) = plan_alter(&mut self.shadow, changes, *validate_only, self.me, &self.settings.given);
                (ControllerResponse::AlterConfigs(verdicts), commands)
            }
            ControllerRequest::CreatePartitions { topics, validate_only, timeout_ms: _ } => {
                let (growths, commands) = plan_grow(&mut self.shadow, topics, *validate_only, id);
                (ControllerResponse::CreatePartitions(growths), commands)
            }
            ControllerRequest::Reassign { topics, allow_factor_change, timeout_ms: _ } => {
                let (verdicts, commands) = plan_reassign(&mut self.shadow, topics, *allow_factor_change);
                (ControllerResponse::Reassign(verdicts), commands)
            }
            ControllerRequest::SetController { broker, is_voter, timeout_ms: _ } => {
                let refusal = self.carry_out(plan_controller(&self.shadow, *broker, *is_voter));
                if refusal.is_none() && !is_controller_changed(&self.shadow, *broker, *is_voter) {
                    // The leadership may move on the way, so the broker asks until the change is settled.
                    return self.out.push(LeadOutput::NotLeader { to: from, id });
                }
                (ControllerResponse::Verdict(refusal), Vec::new())
            }
            ControllerRequest::Unregister(broker) => {
                (ControllerResponse::Verdict(self.carry_out(plan_unregister(&self.shadow, *broker))), Vec::new())
            }
            ControllerRequest::Finalize { level, validate_only } => {
                (ControllerResponse::Verdict(self.carry_out(self.plan_finalize(*level, *validate_only))), Vec::new())
            }
            ControllerRequest::EditAccess(change) => match plan_access(&self.shadow, change, id) {
                Ok((removed, command)) => {
                    command.into_iter().for_each(|command| _ = self.propose_if_legal(command));
                    (ControllerResponse::AccessEdited(removed), Vec::new())
                }
                Err(refusal) => (ControllerResponse::Verdict(Some(refusal)), Vec::new()),
            },
            ControllerRequest::DescribeQuorum => {
                self.out.push(LeadOutput::DescribeQuorum { to: from, id });
                return;
            }
            ControllerRequest::AllocateProducerIds => {
                let (first, length) = (self.shadow.next_producer_id(), PRODUCER_ID_BLOCK);
                let command = Command::ProducerIdBlock { broker: from, first, length };
                if self.shadow.apply(&command) == Change::Ignored {
                    // The broker is not registered yet. Its heartbeat is on the way.
                    self.out.push(LeadOutput::NotLeader { to: from, id });
                    return;
                }
                (ControllerResponse::ProducerIds { first, length }, vec![command])
            }
        };
        let pinned = super::pins::pinned_by(&self.shadow, request, &response, &commands);
        for command in commands {
            self.propose(command);
        }
        if !pinned.is_empty() {
            self.propose_if_legal(Command::Pin(pinned));
        }
        match self.in_flight.back() {
            Some(last) => self.waiting.push(Waiting { after: last.number, to: from, id, response }),
            None => self.out.push(LeadOutput::Respond { to: from, id, response }),
        }
    }

    fn carry_out(&mut self, plan: Result<Vec<Command>, Refusal>) -> Option<Refusal> {
        plan.map(|commands| commands.into_iter().for_each(|command| _ = self.propose_if_legal(command))).err()
    }

    /// Raises the level if all processes run, and know it.
    fn plan_finalize(&self, level: u16, validate_only: bool) -> Result<Vec<Command>, Refusal> {
        let (state, voters) = (&self.shadow, &self.founding.voters);
        let knows = |broker: &BrokerId| {
            let incarnation = state.broker(*broker).filter(|known| !known.is_fenced).map(|known| known.registration.incarnation);
            self.levels.get(broker).is_some_and(|(said_by, known)| Some(*said_by) == incarnation && *known >= level)
        };
        let first = voters.iter().copied().filter(|_| state.level() == 0);
        let behind = state.brokers().map(|broker| broker.registration.id).chain(first).find(|broker| !knows(broker));
        if let Some(broker) = behind.filter(|_| level > state.level() && !self.founding.mutant.is(Mutant::FinalizedTooEarly)) {
            let message = format!("Broker {broker} does not run a release that knows level {level}. Upgrade and start it first.");
            return Err(Refusal::new(ErrorCode::InvalidUpdateVersion, message));
        }
        Ok(if validate_only { Vec::new() } else { vec![Command::Finalize { level, voters: voters.clone() }] })
    }

    /// The replicas in a data folder of a broker ask for other voters.
    pub(super) fn change_voters(&mut self, from: BrokerId, directory: u128, requests: &[VoterRequest]) {
        if self.shadow.broker(from).is_some_and(|broker| broker.registration.directory == directory) {
            self.propose_if_legal(plan_voters(&self.shadow, from, requests, self.founding.mutant));
        }
    }

    /// A broker has sent a heartbeat. Registers the broker if its registration has changed. A new one becomes a learner of the
    /// controller's log.
    pub(super) fn heartbeat(&mut self, now: Instant, registration: &Registration, profile: Option<&Profile>) {
        // Raft refuses proposals during a handover of leadership. With its first broker, a cluster would no longer count as new.
        if self.shadow.brokers().next().is_none() {
            self.found_cluster();
        }
        let (id, level) = (registration.id, self.shadow.level());
        let is_welcome = match profile {
            _ if self.left.get(&id) == Some(&registration.incarnation) => false,
            _ if level == 0 => self.founding.voters.contains(&id),
            Some(profile) if profile.level_max >= level && !self.shadow.is_unregistered(id, registration.directory) => {
                self.shadow.profile(id) == Some(profile) || self.propose_if_legal(Command::SetProfile(id, profile.clone()))
            }
            Some(_) | None => false,
        };
        if !is_welcome {
            return;
        }
        self.heard.insert(id, now);
        self.levels.extend(profile.map(|profile| (id, (registration.incarnation, profile.level_max))));
        if !self.shadow.broker(id).is_some_and(|known| !known.is_fenced && known.registration == *registration) {
            self.propose_if_legal(Command::RegisterBroker(registration.clone()));
        }
        if let Some(mut next) = self.shadow.next_assignment(LogId::CONTROLLER).filter(|next| next.members.get(id).is_none()) {
            next.add_learner(id, self.shadow.folder_of(id));
            self.propose_if_legal(Command::Assign(vec![(LogId::CONTROLLER, next)]));
        }
    }

    /// Fences a broker that stops.
    pub(super) fn fence_stopping(&mut self, id: BrokerId, incarnation: u64) {
        if self.propose_if_legal(Command::FenceBroker { id, incarnation }) {
            self.left.insert(id, incarnation);
        }
    }

    /// Fences every broker except `me` that has sent no heartbeat for `broker.session.timeout.ms`.
    pub(super) fn fence_silent(&mut self, now: Instant, me: BrokerId) {
        let session_us = self.settings.broker_session_timeout_ms.saturating_mul(1000);
        let is_silent = |id: BrokerId| self.heard.get(&id).is_none_or(|heard| now.since_us(*heard) > session_us);
        let silent: Vec<Command> = self
            .shadow
            .live_brokers()
            .map(|broker| (broker.registration.id, broker.registration.incarnation))
            .filter(|(id, _)| *id != me && is_silent(*id))
            .map(|(id, incarnation)| Command::FenceBroker { id, incarnation })
            .collect();
        for command in silent {
            let change = self.shadow.apply(&command);
            assert!(matches!(change, Change::Broker(_)), "a live broker can be fenced: {command:?}");
            self.propose(command);
        }
    }

    /// The controller has applied a command to `state`. `is_taken`: the command was legal.
    pub(super) fn applied(&mut self, proposal: ProposalId, is_taken: bool, state: &ClusterState) {
        let is_own = |first: &mut InFlight| (self.term, first.number) == (proposal.term, proposal.number);
        let Some(first) = self.in_flight.pop_front_if(is_own) else {
            // An earlier leader proposed it. Raft commits the commands of this term in the order of their proposal.
            self.rebuild_shadow(state);
            return;
        };
        if !is_taken {
            // This only happens after raft refused an earlier proposal. The leader plans again all that builds on it.
            self.rebuild_shadow(state);
            self.disappoint(|after| after == first.number);
            return;
        }
        let (ready, waiting) = std::mem::take(&mut self.waiting).into_iter().partition(|w| w.after <= first.number);
        self.waiting = waiting;
        self.out.extend(Vec::into_iter(ready).map(|w| LeadOutput::Respond { to: w.to, id: w.id, response: w.response }));
    }

    /// Raft refused a proposal, so all later ones are in doubt.
    pub(super) fn refused(&mut self, payload: &Bytes, state: &ClusterState) {
        let Some(place) = self.in_flight.iter().position(|entry| entry.payload == *payload) else { return };
        let entry = self.in_flight.remove(place).expect("its place was just found");
        self.rebuild_shadow(state);
        self.disappoint(|after| after >= entry.number);
    }

    /// This broker has lost the leadership. All brokers that wait for a response must ask the next leader.
    pub(super) fn resign(mut self) -> Vec<LeadOutput> {
        self.disappoint(|_| true);
        self.out.retain(|output| !matches!(output, LeadOutput::Propose(_) | LeadOutput::DescribeQuorum { .. }));
        self.out
    }

    /// Changes with every proposal made, applied or lost.
    pub(super) fn revision(&self) -> (Term, u64, usize, u64) {
        (self.term, self.next_number, self.in_flight.len(), self.shadow.revision())
    }

    pub(super) fn check_invariants(&self, state: &ClusterState) {
        let mut expect = std::borrow::Cow::Borrowed(state);
        for entry in &self.in_flight {
            expect.to_mut().apply(&entry.command);
        }
        assert_eq!(*expect, *self.shadow, "the shadow is the applied state and what is in flight");
        assert!(self.in_flight.iter().map(|e| e.number).is_sorted(), "proposals keep their order");
    }

    fn propose_if_legal(&mut self, command: Command) -> bool {
        let is_legal = self.shadow.apply(&command) != Change::Ignored;
        if is_legal {
            self.propose(command);
        }
        is_legal
    }

    fn propose(&mut self, command: Command) {
        let number = self.next_number;
        self.next_number += 1;
        let payload = command.encode(ProposalId { term: self.term, number });
        self.out.push(LeadOutput::Propose(payload.clone()));
        self.in_flight.push_back(InFlight { number, command, payload });
    }

    fn rebuild_shadow(&mut self, state: &ClusterState) {
        *self.shadow = state.clone();
        for entry in &self.in_flight {
            self.shadow.apply(&entry.command);
        }
    }

    fn disappoint(&mut self, is_hit: impl Fn(u64) -> bool) {
        let (lost, waiting) = std::mem::take(&mut self.waiting).into_iter().partition(|w| is_hit(w.after));
        self.waiting = waiting;
        self.out.extend(Vec::into_iter(lost).map(|w| LeadOutput::NotLeader { to: w.to, id: w.id }));
    }
}

fn refuse_deletion(topic: &TopicRef) -> TopicDeletion {
    let refusal = Refusal::new(ErrorCode::TopicDeletionDisabled, "Topic deletion is disabled.");
    TopicDeletion { name: topic.name.clone(), id: topic.id, refusal: Some(refusal) }
}
