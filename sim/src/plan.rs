//! Prepares a plan (the list of a test's settings, faults and client operations) for a simulation. The crate `ottla-plan` reads
//! and writes plans; `draw` generates one from a seed, and `survivable` rejects those that brokers need not survive.
//!
//! A simulation depends only on its plan (the list of its settings, faults and client operations). The seed in a plan adds no
//! lines to it. It only decides the random choices during the run, such as those of network, disks, clocks and scheduling.

mod draw;
mod drills;
mod faults;
mod folders;
mod links;
mod operations;
mod small_disks;
mod survivable;
mod tiered;
mod topics;

pub use draw::{draw_around, draw_plan};
pub use drills::RACK_SEEDS;
pub(crate) use ottla_plan::{Fault, FaultKind};
pub(crate) use tiered::is_tiered;

use crate::cast::{Cast, INSPECTOR};
use crate::dice::Draw;
use crate::shape::Shape;
use crate::workload::TopicPlan;
use ottla_core::mutant::Mutant;
use ottla_plan::time::SECOND;
use ottla_plan::{Error, Setting, Statement};

/// A plan in the form in which the hosts run it.
#[derive(Clone, Debug)]
pub(crate) struct Prepared {
    pub(crate) seed: u64,
    pub(crate) shape: Shape,
    pub(crate) topics: Vec<TopicPlan>,
    pub(crate) cast: Cast,
    pub(crate) faults: Vec<Fault>,
    /// The time when all faults end.
    pub(crate) heal_at: u64,
    pub(crate) asks_fresh_leaders: bool,
    pub(crate) awaits_leaders: bool,
    pub(crate) fails_over: bool,
    pub(crate) swaps: bool,
    /// Whether a burst of batches ends the run.
    pub(crate) bursts: bool,
    /// Whether the brokers lack CPU time again after the checks.
    pub(crate) starves: bool,
    /// The broker whose disk loses entries after the healing, and the microseconds until it restarts.
    pub(crate) forgetting: Option<(usize, u64)>,
}

/// Checks that the simulator can run a plan, and that brokers promise to survive its faults.
///
/// # Errors
/// The first reason against the plan.
pub fn check_plan(plan: &ottla_plan::Plan) -> Result<(), Error> {
    Prepared::new(plan, Mutant::None).map(drop)
}

impl Prepared {
    /// Checks and prepares a plan. The brokers have the deliberate bug `mutant`, whatever the plan's `bug` line says.
    pub(crate) fn new(plan: &ottla_plan::Plan, mutant: Mutant) -> Result<Prepared, Error> {
        plan.check()?;
        survivable::check(plan).and_then(|()| tiered::check(plan)).map_err(Error::of_plan)?;
        let mut shape = Shape { clients: INSPECTOR + 1, mutant, ..Shape::of(plan) };
        let mut topics = topic_plans(plan);
        let cast = Cast::of(plan, &mut topics, &mut shape.settings)?;
        let forgetting = (plan.count(Setting::ForgetPlace) % shape.brokers, plan.get(Setting::ForgetDown));
        Ok(Prepared {
            seed: plan.seed,
            topics,
            cast,
            faults: plan.faults.iter().filter_map(|fault| prepared(fault, INSPECTOR, plan.heal_at)).collect(),
            heal_at: plan.heal_at,
            asks_fresh_leaders: plan.is(Setting::AsksFreshLeaders),
            awaits_leaders: plan.is(Setting::AwaitsLeaders),
            fails_over: plan.is(Setting::FailsOver),
            swaps: plan.is(Setting::Swaps),
            bursts: plan.is(Setting::Bursts),
            starves: plan.is(Setting::Starves),
            forgetting: (plan.is(Setting::Forgets) && shape.brokers > 1).then_some(forgetting),
            shape,
        })
    }
}

/// The fault, ended in time for the healing. `None` if it has no time left, or hits a client that the run does not have.
fn prepared(fault: &Fault, clients: usize, heal_at: u64) -> Option<Fault> {
    let Fault { at, mut kind } = fault.clone();
    if at == heal_at || kind.arguments().iter().filter_map(|it| it.field.client()).any(|client| client >= clients) {
        return None;
    }
    // The healing can't take back what these faults have scheduled: a power cut, a restart, late messages or late writes.
    if let FaultKind::LieSync { us, .. }
    | FaultKind::Stop { down_us: us, .. }
    | FaultKind::NarrowLink { us, .. }
    | FaultKind::SlowLink { us, .. }
    | FaultKind::FillDisk { us, .. }
    | FaultKind::HangDisk { us, .. } = &mut kind
    {
        *us = (*us).min(heal_at - at - 1);
    }
    Some(Fault { at, kind })
}

fn topic_plans(plan: &ottla_plan::Plan) -> Vec<TopicPlan> {
    let loses_disk = plan.faults.iter().any(|fault| fault.kind.is_loss());
    let mut topics: Vec<TopicPlan> = Vec::new();
    for topic in &plan.topics {
        let (partitions, replicas) =
            (i32::try_from(topic.partitions).expect("few"), usize::try_from(topic.replicas).expect("few"));
        // A shrunk plan may have lost its racks.
        let racks = plan.count(ottla_plan::Setting::Racks).min(plan.brokers()).min(replicas);
        let configs = topic.configs.iter().filter(|(name, _)| racks > 1 || name != "min.insync.racks").cloned().collect();
        topics.push(TopicPlan {
            is_frail: loses_disk && replicas == 1,
            ..TopicPlan::new(&topic.name, partitions, replicas, configs)
        });
    }
    topics
}

fn index(dice: &mut Draw, count: usize) -> usize {
    dice.index(count)
}
