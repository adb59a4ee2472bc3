//! The simulated Kafka clients: plain clients, idempotent and transactional producers, members of consumer groups,
//! `read_committed` consumers, and schema registries. One more client, the *inspector*, reads the cluster's data for the final
//! checks. The clients do no I/O: the simulator sends their requests.

use crate::action::{Action, Outcome};
use crate::agenda::Agenda;
use crate::cast::{INSPECTOR, Role};
use crate::check::breach::Breach;
use crate::client::{self, Client, Shared};
use crate::committed::Committed;
use crate::idempotent::Idempotent;
use crate::importer::Importer;
use crate::member::{self, Member};
use crate::plan::Prepared;
use crate::registry::Registrar;
use crate::resetter::Resetter;
use crate::share_consumer::{self, Worker};
use crate::transactional::{self, Transactional};
use ottla_plan::ClientKind;

/// One program.
#[derive(Debug)]
pub(crate) enum Actor {
    Client(Box<Client>),
    Idempotent(Box<Idempotent>),
    Importer(Box<Importer>),
    Member(Box<Member>),
    Transactional(Box<Transactional>),
    Committed(Box<Committed>),
    Share(Box<Worker>),
    Resetter(Box<Resetter>),
    Registry(Box<Registrar>),
    /// The plain client of the final checks, and the consumer of committed records that follows it.
    Inspector(Box<Client>, Box<Committed>),
}

impl Actor {
    /// The programs of a run that use the network, each with the number of its client. The inspector is the last one.
    pub(crate) fn all(seed: u64, plan: &Prepared) -> Vec<(usize, Actor)> {
        let (brokers, cast) = (plan.shape.brokers, &plan.cast);
        let mut all: Vec<_> = cast.roles.iter().filter_map(|role| Some((role.id, Actor::of(seed, plan, role)?))).collect();
        let agenda = || Agenda::new(seed, INSPECTOR, Vec::new());
        let is_by_name = cast.roles.iter().any(|role| matches!(role.kind, ClientKind::Plain { has_epochs_by_name: true, .. }));
        let client = Client::inspector(INSPECTOR, brokers, agenda(), is_by_name && plan.shape.raft.pre_vote);
        let consumer = Committed::last(INSPECTOR, brokers, agenda(), cast.topics_of_transactions());
        all.push((INSPECTOR, Actor::Inspector(Box::new(client), Box::new(consumer))));
        all
    }

    fn of(seed: u64, plan: &Prepared, role: &Role) -> Option<Actor> {
        let (id, brokers, agenda, is_last) = (role.id, plan.shape.brokers, role.agenda(seed), plan.cast.is_last(role));
        Some(match role.kind.clone() {
            ClientKind::Plain { timeout_us, has_sessions, has_epochs_by_name } => {
                // Without pre-vote, more elections may raise the epochs than the controller allows for.
                let has_epochs_by_name = has_epochs_by_name && plan.shape.raft.pre_vote;
                let options = client::Options { timeout_us, has_sessions, has_epochs_by_name };
                Actor::Client(Box::new(Client::new(id, brokers, options, agenda)))
            }
            ClientKind::Idempotent { timeout_us, sequence } => {
                let sequence = i32::try_from(sequence).expect("the plan is checked");
                Actor::Idempotent(Box::new(Idempotent::new(id, brokers, timeout_us, sequence, agenda)))
            }
            ClientKind::Member { group, topics, sharing, is_static, session_us, rebalance_us } => {
                let topics = (0..plan.topics.len()).filter(|topic| topics.contains(&plan.topics[*topic].name)).collect();
                let options = member::Options {
                    runs_streams: plan.cast.streams_groups.contains(&group),
                    group,
                    sharing,
                    is_static,
                    session_us,
                    rebalance_us,
                    topics,
                    is_last,
                    migrates: plan.cast.migrates,
                    uses_regex: plan.cast.uses_regex,
                    consumer_session_us: plan.cast.consumer_session_us,
                };
                Actor::Member(Box::new(Member::new(id, brokers, options, agenda)))
            }
            ClientKind::Transactional { id: name, timeout_us, has_old_protocol } => {
                let options = transactional::Options {
                    id: name,
                    timeout_us,
                    is_second_protocol: !has_old_protocol,
                    home: role.operations.first()?.kind.place()?.0,
                    is_last,
                    can_expire: plan.shape.settings.iter().any(|(name, _)| name == "offsets.retention.minutes"),
                };
                Actor::Transactional(Box::new(Transactional::new(id, brokers, options, agenda)))
            }
            ClientKind::Share { group, topic, lock_us, limit, locks, reads_committed } => {
                let options = share_consumer::Options { group, topic, lock_us, limit, locks, reads_committed, is_last };
                Actor::Share(Box::new(Worker::new(id, brokers, options, agenda)))
            }
            ClientKind::Resetter { topic } => Actor::Resetter(Box::new(Resetter::new(id, plan, topic, agenda))),
            ClientKind::Import {} => Actor::Importer(Box::new(Importer::new(brokers, agenda))),
            ClientKind::ReadCommitted {} => Actor::Committed(Box::new(Committed::new(id, brokers, agenda))),
            ClientKind::Registry { timeout_us } => {
                let topic = plan.cast.schemas_topic.clone();
                Actor::Registry(Box::new(Registrar::new(id, brokers, timeout_us, topic, agenda)))
            }
            ClientKind::Admin {} | ClientKind::Tally {} => return None,
        })
    }

    /// Takes the result of the last action and returns the next one.
    pub(crate) fn next(&mut self, shared: &mut Shared, outcome: Outcome) -> Result<Action, Breach> {
        match self {
            Actor::Client(client) => client.next(shared, outcome),
            Actor::Idempotent(producer) => producer.next(shared, outcome),
            Actor::Importer(importer) => importer.next(shared, outcome),
            Actor::Member(member) => member.next(shared, outcome),
            Actor::Transactional(producer) => producer.next(shared, outcome),
            Actor::Share(worker) => worker.next(shared, outcome),
            Actor::Resetter(resetter) => resetter.next(shared, outcome),
            Actor::Committed(consumer) => consumer.next(shared, outcome),
            Actor::Registry(registry) => registry.next(shared, outcome),
            Actor::Inspector(_, consumer) if shared.is_read => consumer.next(shared, outcome),
            Actor::Inspector(client, consumer) => {
                let action = client.next(shared, outcome)?;
                if shared.is_read { consumer.next(shared, Outcome::Ready) } else { Ok(action) }
            }
        }
    }

    /// Why the program is not done, for the report of a failure.
    pub(crate) fn trouble(&self, shared: &Shared) -> String {
        match self {
            Actor::Inspector(_, consumer) if shared.is_read => consumer.trouble(),
            Actor::Client(client) | Actor::Inspector(client, _) => client.trouble(),
            Actor::Idempotent(producer) => producer.trouble(),
            Actor::Importer(importer) => importer.trouble(),
            Actor::Member(member) => member.trouble(),
            Actor::Transactional(producer) => producer.trouble(),
            Actor::Share(worker) => worker.trouble(),
            Actor::Resetter(resetter) => resetter.trouble(),
            Actor::Committed(consumer) => consumer.trouble(),
            Actor::Registry(registry) => registry.trouble(),
        }
    }

    /// Makes a client read all logs again from their start.
    pub(crate) fn rewind(&mut self) {
        if let Actor::Client(client) = self {
            client.rewind();
        }
    }
}
