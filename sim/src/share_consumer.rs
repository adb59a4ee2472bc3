//! Simulates a *worker*: a member of a share group. The workers first set up their group and its dead-letter topic. Then they
//! fetch and acknowledge (`share_consumer/session.rs`). After the faults, the first one finishes all records and audits the group
//! (`share_consumer/audit.rs`). The others just stop, with their sessions open, so their locks must expire.
//!
//! A worker fetches all partitions of its topic, whatever its assignment. Brokers allow that, and it makes members compete.

mod audit;
mod session;

use crate::action::{Action, Outcome};
use crate::agenda::{Agenda, LOOK_US, Purpose};
use crate::check::breach::{Breach, without_request};
use crate::check::history::Key;
use crate::check::promises::Note;
use crate::check::shares::ShareHistory;
use crate::client::Shared;
use crate::leaders::Leaders;
use crate::wire::{self, PartitionSeen, configs, error, groups};
use bytes::Bytes;
use ottla_core::protocol::messages::share_group_heartbeat;
use ottla_core::sorted::{SortedMap, SortedSet};
use ottla_plan::OperationKind;

/// The options of its `client` line.
#[derive(Debug)]
pub(crate) struct Options {
    pub(crate) group: String,
    pub(crate) topic: String,
    pub(crate) lock_us: u64,
    pub(crate) limit: u64,
    pub(crate) locks: u64,
    pub(crate) reads_committed: bool,
    pub(crate) is_last: bool,
}

/// The state that the workers of a group share.
#[derive(Debug, Default)]
pub(crate) struct Team {
    history: ShareHistory,
    is_configured: bool,
    has_letter_topic: bool,
    /// The brokers that know the group's settings. They know the dead-letter topic too, which is older.
    informed: SortedSet<usize>,
    /// The number of sessions so far.
    sessions: u64,
}

#[derive(Debug)]
enum Doing {
    Nothing,
    Configure,
    CreateTopic,
    Metadata,
    Settings { broker: usize },
    FindCoordinator,
    Heartbeat,
    Session(session::Request),
    Audit(audit::Request),
}

/// A share consumer.
#[derive(Debug)]
pub(crate) struct Worker {
    who: usize,
    brokers: usize,
    options: Options,
    agenda: Agenda,
    /// The end of the present operation.
    works_until: u64,
    leaders: Leaders,
    letter_partition: Option<PartitionSeen>,
    is_stale: bool,
    /// The pause before the next request.
    pause_us: u64,
    coordinator: Option<usize>,
    is_member: bool,
    /// By broker.
    sessions: SortedMap<usize, session::Session>,
    audit: audit::Audit,
    doing: Doing,
    last_trouble: String,
}

const LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";

/// A request, and its broker.
type Step = (usize, Bytes, Doing);

/// The dead-letter topic of a group.
pub(crate) fn letter_topic(group: &str) -> String {
    format!("dlq.{group}")
}

impl Worker {
    pub(crate) fn new(who: usize, brokers: usize, options: Options, agenda: Agenda) -> Worker {
        Worker {
            who,
            brokers,
            options,
            agenda,
            works_until: 0,
            leaders: Leaders::new(false),
            letter_partition: None,
            is_stale: true,
            pause_us: 0,
            coordinator: None,
            is_member: false,
            sessions: SortedMap::new(),
            audit: audit::Audit::default(),
            doing: Doing::Nothing,
            last_trouble: "none".into(),
        }
    }

    /// Why the worker is not done, for the report of a failure.
    pub(crate) fn trouble(&self) -> String {
        format!("share consumer {} is at {:?}; its last problem was: {}", self.who, self.audit, self.last_trouble)
    }

    /// As [`crate::client::Client::next`].
    pub(crate) fn next(&mut self, shared: &mut Shared, outcome: Outcome) -> Result<Action, Breach> {
        match (core::mem::replace(&mut self.doing, Doing::Nothing), outcome) {
            (_, Outcome::Ready) => {}
            (doing, Outcome::Reply(frame)) => self.replied(shared, doing, frame)?,
            (_, Outcome::Lost) => self.fail("a request got no answer".into()),
        }
        if shared.is_final && (!self.options.is_last || self.audit.is_done) {
            shared.readers -= usize::from(self.options.is_last);
            return Ok(Action::Done);
        }
        while !shared.is_final && shared.now >= self.works_until {
            let Some(&OperationKind::Work { us }) = self.agenda.due(shared.now) else {
                return Ok(self.agenda.sleep(shared, u64::MAX));
            };
            self.works_until = shared.now + us;
            self.agenda.begin();
        }
        if self.pause_us > 0 {
            return Ok(Action::Sleep { us: core::mem::take(&mut self.pause_us) });
        }
        let Some((broker, frame, doing)) = self.choose(shared) else {
            self.is_stale = true;
            return Ok(Action::Sleep { us: LOOK_US });
        };
        self.doing = doing;
        Ok(Action::Ask { broker, frame, note: Note::Other, wait_us: if shared.is_final { 6_000_000 } else { 1_500_000 } })
    }

    fn team<'a>(&self, shared: &'a mut Shared) -> &'a mut Team {
        let history = || ShareHistory::new(self.options.lock_us, self.options.limit.try_into().expect("the plan is checked"));
        shared.teams.entry(self.options.group.clone()).or_insert_with(|| Team { history: history(), ..Team::default() })
    }

    /// `None`: the worker knows no leader that it could ask.
    fn choose(&mut self, shared: &mut Shared) -> Option<Step> {
        let any = self.agenda.background(Purpose::Metadata).index(self.brokers);
        if let Some(step) = self.set_up(self.team(shared), any) {
            return Some(step);
        }
        if core::mem::take(&mut self.is_stale) {
            return Some((any, wire::metadata(12, 1), Doing::Metadata));
        }
        if self.coordinator.is_none() && (!self.is_member || self.audit.needs_coordinator) {
            return Some((any, groups::find_coordinator(&self.options.group, 0, 4, 1), Doing::FindCoordinator));
        }
        if !self.is_member {
            let (group_id, member_id) = ((&self.options.group).into(), format!("worker-{}", self.who).into());
            let subscribed_topic_names = Some(vec![(&self.options.topic).into()]);
            let join = share_group_heartbeat::Request { group_id, member_id, subscribed_topic_names, ..Default::default() };
            return Some((self.coordinator?, wire::frame(&join, 1, 1), Doing::Heartbeat));
        }
        let mut keys = self.leaders.find_all(shared, &self.options.topic)?;
        if self.audit.needs_coordinator || keys.iter().all(|key| self.audit.has_passed(*key)) {
            return self.go_on_auditing(shared, &keys);
        }
        keys.retain(|key| !self.audit.has_passed(*key));
        let broker = self.leaders.broker(*self.agenda.dice.pick(&keys))?;
        if !self.team(shared).informed.contains(&broker) {
            return Some((
                broker,
                configs::describe(configs::GROUP, &self.options.group, LETTER_TOPIC),
                Doing::Settings { broker },
            ));
        }
        let led: Vec<Key> = keys.into_iter().filter(|key| self.leaders.broker(*key) == Some(broker)).collect();
        Some(self.work(shared, broker, &led))
    }

    fn set_up(&self, team: &Team, broker: usize) -> Option<Step> {
        let Options { group, lock_us, limit, locks, reads_committed, .. } = &self.options;
        if team.has_letter_topic && !team.is_configured {
            let settings: [(&str, &str); 7] = [
                ("share.auto.offset.reset", "earliest"),
                ("share.record.lock.duration.ms", &(lock_us / 1_000).to_string()),
                ("share.delivery.count.limit", &limit.to_string()),
                ("share.partition.max.record.locks", &locks.to_string()),
                ("share.isolation.level", if *reads_committed { "read_committed" } else { "read_uncommitted" }),
                (LETTER_TOPIC, &letter_topic(group)),
                ("errors.deadletterqueue.copy.record.enable", "true"),
            ];
            return Some((broker, configs::set(configs::GROUP, group, &settings), Doing::Configure));
        }
        (!team.has_letter_topic).then(|| {
            let settings = [("errors.deadletterqueue.group.enable", "true"), ("retention.ms", "-1")];
            let (settings, replicas) =
                (settings.map(|(name, value)| (name.into(), value.into())), self.brokers.min(3).try_into().expect("few"));
            (broker, wire::create_topic(&letter_topic(group), 1, replicas, &settings, 5, 1), Doing::CreateTopic)
        })
    }

    fn replied(&mut self, shared: &mut Shared, doing: Doing, frame: Bytes) -> Result<(), Breach> {
        let code = match doing {
            Doing::Nothing => return without_request(),
            Doing::Session(request) => return self.worked(shared, &request, frame),
            Doing::Audit(request) => return self.audited(shared, request, frame),
            Doing::Configure => {
                let code = configs::outcome(frame)?;
                self.team(shared).is_configured |= code == error::NONE;
                code
            }
            Doing::CreateTopic => {
                let code = wire::create_topic_answer(frame, 5)?.unwrap_or(-1);
                self.team(shared).has_letter_topic |= [error::NONE, error::TOPIC_ALREADY_EXISTS].contains(&code);
                code
            }
            Doing::Settings { broker } => {
                let is_informed = configs::is_described(frame)?;
                self.team(shared).informed.extend(is_informed.then_some(broker));
                if is_informed { error::NONE } else { error::UNKNOWN_TOPIC_OR_PARTITION }
            }
            Doing::Metadata => {
                let (seen, name) = (wire::metadata_answer(frame, 12)?, letter_topic(&self.options.group));
                self.letter_partition = seen.iter().find(|partition| partition.topic == name).cloned();
                self.leaders.learn(shared, seen)?;
                if self.letter_partition.is_some() { error::NONE } else { error::UNKNOWN_TOPIC_OR_PARTITION }
            }
            Doing::FindCoordinator => {
                let found = groups::coordinator(frame, 4)?;
                self.coordinator = found.ok().and_then(|node| node.try_into().ok());
                found.err().unwrap_or(error::NONE)
            }
            Doing::Heartbeat => {
                let code = wire::decoded::<share_group_heartbeat::Request>(frame, 1)?.error_code;
                self.is_member = code == error::NONE;
                code
            }
        };
        if code != error::NONE {
            self.fail(format!("{doing:?} answered {code}"));
        }
        Ok(())
    }

    fn fail(&mut self, trouble: String) {
        (self.is_stale, self.coordinator, self.last_trouble) = (true, None, trouble);
        self.pause_us = self.agenda.background(Purpose::Backoff).between(20_000, 200_000);
    }
}
