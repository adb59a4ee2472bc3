//! Generates the clients of a simulation and their operations from its seed. The module knows the topics and the cluster, but not
//! the times of the faults.
//!
//! Each random seed gives the simulated clients another pace, another mix of requests and other sizes. Timeouts are short, so
//! that a consumer group has several generations in a run. Times are whole milliseconds, so that a person can read them.

mod groups;
mod importer;
mod operator;
mod producers;
mod registries;
mod resetter;
mod tiering;
mod workers;

pub(super) use importer::add_importer;
pub(super) use resetter::add_resetter;
pub(super) use tiering::add_tier_changes;

use super::SECOND;
use super::topics::Changes;
use crate::dice::{Draw, Stream, draw};
use ottla_core::sorted::SortedSet;
use ottla_plan::{Client, ClientKind, Counting, Operation, OperationKind, Plan, Setting};

/// Adds clients and operations to a plan.
struct Author<'a> {
    plan: &'a mut Plan,
    /// The cluster has probably elected its controller at this time. Earlier operations would only wait.
    ready_at: u64,
    /// The dice of all operations so far. No two have the same, so each has its own values.
    taken: SortedSet<u64>,
}

/// Number of plain and idempotent clients. They have the first numbers, and the faults of clients hit them.
pub(super) fn first_clients(seed: u64) -> usize {
    1 + draw(seed, Stream::Swarm, &[11]).index(6)
}

/// Adds all clients to a plan that has its settings, topics and faults.
pub(super) fn add(plan: &mut Plan, changes: &Changes) {
    let mut author = Author::of(plan);
    author.producers(changes);
    author.groups();
    author.transactions();
    author.tally();
    author.operator();
}

/// Adds a share group to a complete plan, in some seeds.
pub(super) fn add_workers(plan: &mut Plan) {
    Author::of(plan).workers();
    plan.sort();
}

/// Adds a streams group to a complete plan, in some seeds.
pub(super) fn add_streams(plan: &mut Plan) {
    Author::of(plan).streams();
    plan.sort();
}

/// Adds schema registries to a complete plan, in some seeds.
pub(super) fn add_registries(plan: &mut Plan) {
    Author::of(plan).registries();
    plan.sort();
}

impl Author<'_> {
    fn of(plan: &mut Plan) -> Author<'_> {
        let election_us = 1_000 * plan.get(Setting::RaftTickMs) * plan.get(Setting::RaftElectionTicks);
        let ready_at = (SECOND / 5 + election_us).min(plan.heal_at / 3);
        let taken = plan.operations.iter().map(|operation| operation.dice).collect();
        Author { plan, ready_at, taken }
    }

    /// The dice of one part of the workload.
    fn dice(&self, part: u64) -> Draw {
        draw(self.plan.seed, Stream::Workload, &[part])
    }

    /// Adds a client, and returns its number.
    fn client(&mut self, kind: ClientKind) -> usize {
        let id = self.plan.clients.len();
        self.plan.clients.push(Client { id, kind });
        id
    }

    /// Adds an operation, unless the faults are over by then.
    fn operation(&mut self, at: u64, client: usize, kind: OperationKind, dice: &mut Draw) {
        if at >= self.plan.heal_at {
            return;
        }
        let mut own = dice.between(1, 0xffff);
        while !self.taken.insert(own) {
            own += 1;
        }
        self.plan.operations.push(Operation { at: at / 1_000 * 1_000, client, kind, dice: own });
    }

    /// Times until the faults end, with up to `gap_us_max` between two of them.
    fn times(&self, dice: &mut Draw, gap_us_max: u64) -> Vec<u64> {
        let times = std::iter::successors(Some(self.ready_at), |at| Some(at + dice.between(1_000, gap_us_max)));
        times.skip(1).take_while(|at| *at < self.plan.heal_at).collect()
    }

    fn config(&mut self, name: &str, value: u64) {
        self.plan.configs.entry(name.into()).or_insert(value.to_string());
    }

    /// Three clients of the tally, in one seed of eight.
    fn tally(&mut self) {
        let mut dice = self.dice(0);
        if dice.below(8) != 0 {
            return;
        }
        for _ in 0..3 {
            let client = self.client(ClientKind::Tally {});
            for at in self.times(&mut dice, 300_000) {
                let how = match dice.below(10) {
                    0..7 => Counting::Add,
                    7 => Counting::Await,
                    _ => Counting::Read,
                };
                self.operation(at, client, OperationKind::Count { how }, &mut dice);
            }
        }
    }
}

/// A number of microseconds with whole milliseconds, roughly log-uniform.
fn millis(dice: &mut Draw, low_ms: u64, high_ms: u64) -> u64 {
    1_000 * dice.log_between(low_ms, high_ms)
}

/// A partition of a topic.
fn partition(dice: &mut Draw, topic: &ottla_plan::Topic) -> (String, i32) {
    (topic.name.clone(), i32::try_from(dice.below(topic.partitions)).expect("few"))
}
