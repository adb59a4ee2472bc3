//! Runs one simulation and records all its events, for a person who wants to inspect them.

use super::{Options, Run};
use crate::look::Recorder;
use crate::report::Report;
use crate::timeline::Timeline;
use crate::world::World;
use ottla_plan::{Error, Plan};

/// A run that is over.
pub(crate) struct Recorded {
    pub(crate) report: Report,
    pub(crate) recorder: Box<Recorder>,
    /// The file for the console's timeline.
    pub(crate) timeline: String,
    pub(crate) brokers: usize,
}

pub(crate) fn run_recorded(world: World, plan: &Plan, options: &Options, mut recorder: Recorder) -> Result<Recorded, Error> {
    let mut run = Run::new(world, plan, options)?;
    let brokers = run.cluster.shape.brokers;
    recorder.journal.is_printing = options.is_traced;
    run.cluster.record(recorder);
    run.cluster.trace.timeline = Some(Box::new(Timeline::new(brokers)));
    run.go();
    let report = run.report();
    let timeline = run.cluster.trace.timeline.take().expect("it was set above").into_text(&report);
    Ok(Recorded { report, recorder: run.cluster.take_recorder().expect("it was set above"), timeline, brokers })
}
