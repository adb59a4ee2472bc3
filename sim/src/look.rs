//! Shows one simulation to a person: as an HTML page, as the events of one record, or as the cluster's state after one event.
//!
//! All views of a simulation, also `--trace`, read the same list of events (`journal`), so an event has the same number in each
//! view. `recorder` fills that list, with sentences from `frames`, `requests`, `files` and `replicas`. A run that no person
//! inspects has no recorder.

mod batches;
mod files;
mod frames;
mod journal;
mod names;
mod page;
mod path;
mod recorder;
mod replicas;
mod requests;
mod state;

pub(crate) use journal::Lane;
pub(crate) use recorder::{Recorder, STOPPING};

use crate::report::Report;
use crate::run::Options;
use crate::run::recorded::run_recorded;
use crate::world::World;
use ottla_plan::{Error, Plan};

/// The state of a cluster after one event.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Stop {
    /// The number of the event. It is lower than the wanted one if the run has fewer events.
    pub event: usize,
    /// The report of the run, if this is its last event.
    pub report: Option<Report>,
    /// The last events, the state of each broker, and the faults in force.
    pub text: String,
}

/// Runs a plan, and returns it as one page of HTML that needs no other file.
///
/// # Errors
/// The simulator can't run the plan.
pub fn page(plan: &Plan, options: &Options) -> Result<(Report, String), Error> {
    World::Heap.page(plan, options)
}

/// Runs a plan, and describes the path of each record that had this offset of a partition such as `t0-1`.
///
/// # Errors
/// The simulator can't run the plan.
pub fn why(plan: &Plan, options: &Options, partition: &str, offset: i64) -> Result<(Report, String), Error> {
    World::Heap.why(plan, options, partition, offset)
}

/// Runs a plan up to the event with this number.
///
/// # Errors
/// The simulator can't run the plan.
pub fn until(plan: &Plan, options: &Options, event: usize) -> Result<Stop, Error> {
    World::Heap.until(plan, options, event)
}

impl World {
    /// [`page()`] in this world.
    ///
    /// # Errors
    /// The simulator can't run the plan.
    pub fn page(self, plan: &Plan, options: &Options) -> Result<(Report, String), Error> {
        let run = run_recorded(self, plan, options, Recorder::default())?;
        let text = page::write(&run, &plan.to_string());
        Ok((run.report, text))
    }

    /// [`why()`] in this world.
    ///
    /// # Errors
    /// The simulator can't run the plan.
    pub fn why(self, plan: &Plan, options: &Options, partition: &str, offset: i64) -> Result<(Report, String), Error> {
        let mut recorder = Recorder::default();
        recorder.path = Some(path::Path::new(partition, offset));
        let mut run = run_recorded(self, plan, options, recorder)?;
        let text = run.recorder.path.take().expect("it was set above").into_text(&run.recorder.names);
        Ok((run.report, text))
    }

    /// [`until()`] in this world.
    ///
    /// # Errors
    /// The simulator can't run the plan.
    pub fn until(self, plan: &Plan, options: &Options, event: usize) -> Result<Stop, Error> {
        let mut recorder = Recorder::default();
        recorder.journal.until = Some(event);
        let run = run_recorded(self, plan, options, recorder)?;
        let journal = &run.recorder.journal;
        let text = state::describe(&run.recorder, run.brokers);
        Ok(Stop { event: journal.last(), report: (!journal.has_more).then_some(run.report), text })
    }
}
