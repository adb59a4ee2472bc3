//! Prepares a plan for a run. The crate `ottla-plan` has its text; `draw` makes one from a seed, and `survivable` refuses those
//! that ask too much.
//!
//! A run depends on its plan alone. The plan's seed only keys the dice of network, disks, clocks and scheduling.

mod draw;
mod faults;
mod folders;
mod links;
mod survivable;
mod topics;

pub use draw::{draw_around, draw_plan};
pub(crate) use ottla_plan::{Fault, FaultKind};

use crate::dice::{Draw, Stream, draw};
use crate::groups::{self, GroupPlan};
use crate::shape::Shape;
use crate::workload::{COMPACTED, ONCE, TRANSACTIONAL, TopicPlan, Transactional, Workload};
use ottla_core::mutant::Mutant;
use ottla_plan::time::SECOND;
use ottla_plan::{Error, Setting, Statement};

/// A plan in the form in which the hosts run it.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) seed: u64,
    pub(crate) shape: Shape,
    /// Number of clients. The members of groups come after them.
    pub(crate) clients: usize,
    pub(crate) groups: Vec<GroupPlan>,
    /// The programs of transactions. They come last.
    pub(crate) transactional: Transactional,
    pub(crate) topics: Vec<TopicPlan>,
    pub(crate) workload: Workload,
    pub(crate) faults: Vec<Fault>,
    /// The time when all faults end.
    pub(crate) heal_at: u64,
    pub(crate) has_tally: bool,
    pub(crate) asks_fresh_leaders: bool,
    /// The broker whose disk loses entries after the healing, and the microseconds until it restarts.
    pub(crate) forgetting: Option<(usize, u64)>,
}

/// Checks that the simulator can run a plan, and that brokers promise to survive its faults.
///
/// # Errors
/// The first reason against the plan.
pub fn check_plan(plan: &ottla_plan::Plan) -> Result<(), Error> {
    plan.check()?;
    survivable::check(plan).map_err(Error::of_plan)
}

impl Plan {
    /// Checks and prepares a plan. The brokers have the deliberate bug `mutant`, whatever the plan's `bug` line says.
    pub(crate) fn new(plan: &ottla_plan::Plan, mutant: Mutant) -> Result<Plan, Error> {
        check_plan(plan)?;
        let seed = plan.seed;
        let (clients, topics) = (plain_clients(seed), topic_plans(plan));
        let groups = groups::of(seed, grouped(&topics), &mut Vec::new());
        let transactional = transactional(plan);
        let all = clients + groups.iter().map(|group| group.members).sum::<usize>() + transactional.programs();
        let shape = Shape { clients: all, mutant, ..Shape::of(plan) };
        let workload = Workload::of(&mut draw(seed, Stream::Swarm, &[12]), shape.raft.pre_vote);
        let forgetting = (plan.count(Setting::ForgetPlace) % shape.brokers, plan.get(Setting::ForgetDown));
        Ok(Plan {
            seed,
            clients,
            groups,
            transactional,
            topics,
            workload,
            faults: plan.faults.iter().filter_map(|fault| prepared(fault, shape.clients, plan.heal_at)).collect(),
            heal_at: plan.heal_at,
            has_tally: plan.is(Setting::Tally),
            asks_fresh_leaders: plan.is(Setting::AsksFreshLeaders),
            forgetting: (plan.is(Setting::Forgets) && shape.brokers > 1).then_some(forgetting),
            shape,
        })
    }
}

/// The fault, ended in time for the healing. `None` if it hits a client that the run does not have.
fn prepared(fault: &Fault, clients: usize, heal_at: u64) -> Option<Fault> {
    let Fault { at, mut kind } = fault.clone();
    if kind.arguments().iter().filter_map(|it| it.field.client()).any(|client| client >= clients) {
        return None;
    }
    // The healing does not stop the power cut at the end of a lie, and does not empty the queue of a link.
    if let FaultKind::LieSync { us, .. } | FaultKind::NarrowLink { us, .. } | FaultKind::SlowLink { us, .. } = &mut kind {
        *us = (*us).min((heal_at - at).saturating_sub(1));
    }
    Some(Fault { at, kind })
}

// ---- The clients, until they have lines of their own. ----

fn plain_clients(seed: u64) -> usize {
    1 + index(&mut draw(seed, Stream::Swarm, &[11]), 6)
}

fn add_clients(plan: &mut ottla_plan::Plan) {
    let mut settings = Vec::new();
    groups::of(plan.seed, grouped(&topic_plans(plan)), &mut settings);
    plan.configs.extend(settings);
}

fn grouped(topics: &[TopicPlan]) -> &[TopicPlan] {
    &topics[..topics.iter().filter(|topic| topic.name != COMPACTED && topic.name != TRANSACTIONAL).count()]
}

fn topic_plans(plan: &ottla_plan::Plan) -> Vec<TopicPlan> {
    let loses_disk = plan.faults.iter().any(|fault| fault.kind.is_loss());
    let mut topics: Vec<TopicPlan> = Vec::new();
    for topic in &plan.topics {
        let (partitions, replicas) =
            (i32::try_from(topic.partitions).expect("few"), usize::try_from(topic.replicas).expect("few"));
        topics.push(TopicPlan {
            is_mortal: topic.is_mortal,
            is_shortened: topic.is_shortened,
            is_frail: loses_disk && replicas == 1,
            ..TopicPlan::new(&topic.name, partitions, replicas, topic.configs.clone())
        });
    }
    topics.sort_by_key(|topic| (topic.name == TRANSACTIONAL, topic.name == COMPACTED, topic.name != ONCE));
    topics
}

fn transactional(plan: &ottla_plan::Plan) -> Transactional {
    if plan.topics.iter().all(|topic| topic.name != TRANSACTIONAL) {
        return Transactional::default();
    }
    let mut dice = draw(plan.seed, Stream::Swarm, &[92]);
    let ids = 1 + index(&mut dice, 2);
    let has_first_protocol =
        ![Setting::NetReplayPpm, Setting::NetDuplicatePpm, Setting::NetLatePpm].iter().any(|it| plan.is(*it));
    Transactional { producers: ids + index(&mut dice, 2), ids, timeout_ms: dice.log_between(500, 3_000), has_first_protocol }
}

fn index(dice: &mut Draw, count: usize) -> usize {
    usize::try_from(dice.below(u64::try_from(count).expect("small"))).expect("an index")
}
