//! The simulated programs that use the cluster: plain clients, members of consumer groups, transactional producers and
//! `read_committed` consumers. A host performs their actions.

use crate::action::{Action, Outcome};
use crate::check::breach::Breach;
use crate::client::{Client, Shared};
use crate::committed::Committed;
use crate::member::Member;
use crate::plan::Plan;
use crate::transactional::Transactional;

/// One program.
#[derive(Debug)]
pub(crate) enum Actor {
    Client(Box<Client>),
    Member(Box<Member>),
    Transactional(Box<Transactional>),
    Committed(Box<Committed>),
}

impl Actor {
    /// All programs of a run, the clients first.
    pub(crate) fn all(seed: u64, plan: &Plan) -> Vec<Actor> {
        let brokers = plan.shape.brokers;
        let clients = (0..plan.clients).map(|id| Actor::Client(Box::new(Client::new(seed, id, brokers, plan.workload))));
        let places = plan.groups.iter().flat_map(|group| (0..group.members).map(move |number| (group, number)));
        let members = (plan.clients..).zip(places);
        let members = members.map(|(id, (group, number))| Actor::Member(Box::new(Member::new(seed, id, plan, group, number))));
        let producers = plan.transactional.producers;
        let first = plan.shape.clients - plan.transactional.programs();
        let transactional = (0..producers).map(|n| Actor::Transactional(Box::new(Transactional::new(seed, first + n, plan, n))));
        let reader = (producers > 0).then(|| Actor::Committed(Box::new(Committed::new(seed, first + producers, plan))));
        clients.chain(members).chain(transactional).chain(reader).collect()
    }

    /// Takes the result of the last action and returns the next one.
    pub(crate) fn next(&mut self, shared: &mut Shared, outcome: Outcome) -> Result<Action, Breach> {
        match self {
            Actor::Client(client) => client.next(shared, outcome),
            Actor::Member(member) => member.next(shared, outcome),
            Actor::Transactional(producer) => producer.next(shared, outcome),
            Actor::Committed(consumer) => consumer.next(shared, outcome),
        }
    }

    /// Why the program is not done, for the report of a failure.
    pub(crate) fn trouble(&self) -> String {
        match self {
            Actor::Client(client) => client.trouble(),
            Actor::Member(member) => member.trouble(),
            Actor::Transactional(producer) => producer.trouble(),
            Actor::Committed(consumer) => consumer.trouble(),
        }
    }

    /// Makes a client read all logs again from their start.
    pub(crate) fn rewind(&mut self) {
        if let Actor::Client(client) = self {
            client.rewind();
        }
    }
}
