//! `ottla adopt status` and `ottla adopt verify`. Both ask the two clusters, so they work while no `ottla adopt` runs.

use super::compare::Position;
use super::survey::{Clusters, Options, REMEDY, Survey};
use crate::error::{Result, some_of};
use crate::host::{self, say};
use crate::progress::{Progress, warn};
use crate::topics::Pair;
use ottla_client::TopicPartition;
use ottla_core::protocol::ErrorCode;
use ottla_tools::cli::Print;
use ottla_tools::cli::output::{Cell, Report, Section};
use std::ops::Range;

/// The comparison of a partition begins again so often if retention overtakes it.
const RESTARTS: usize = 3;

/// The number of offsets of an original that its copy lacks.
pub(super) fn lag(original: &Range<i64>, copy_end: i64) -> i64 {
    original.end - copy_end.clamp(original.start, original.end)
}

pub(super) async fn show(options: Options, print: &Print) -> Result<()> {
    let (checkpoint, mut report) = (super::standby::tell_lag(&options).await?, Report::default());
    let listed = list_partitions(options, &mut report).await;
    // The checkpoint matters most when the source is lost.
    if listed.is_ok() || checkpoint.is_some() {
        checkpoint.into_iter().for_each(|section| report.add(section));
        host::report(print, &report)?;
    }
    let (mut clusters, survey, stopped) = listed?;
    clusters.warn_of_acls(&survey).await;
    if let Err(error) = super::offsets::warn_of_groups(&mut clusters, &survey).await {
        warn(format!("the groups can't be compared: {error}"));
    }
    if stopped.is_empty() {
        clusters.require_none_left(&survey).await
    } else {
        Err(format!("{}; {REMEDY}", some_of(stopped)).into())
    }
}

/// Also returns a sentence for each topic or partition that has stopped.
async fn list_partitions(options: Options, report: &mut Report) -> Result<(Clusters, Survey, Vec<String>)> {
    let options = options.with_source().await?;
    let mut clusters = options.clusters();
    let survey = clusters.survey(&options.selection).await?;
    let partitions = survey.partitions();
    let positions = options
        .threads
        .map(&partitions, || options.clusters(), async |it, (_, at)| it.retry(async |it| it.position(at).await).await)
        .await?;
    let mut section = Section::new("partitions", &["topic", "partition", "source end", "copy end", "lag", "state"]);
    let mut stopped: Vec<String> = survey.stopped.iter().map(|(name, why)| format!("topic {name} has stopped: {why}")).collect();
    for ((_, at), Position { original, copy, divergence }) in partitions.iter().zip(positions) {
        let state = if divergence.is_some() {
            "stopped"
        } else if copy.end < original.end {
            "behind"
        } else {
            "caught up"
        };
        let lag = divergence.is_none().then(|| lag(&original, copy.end));
        section.row(vec![
            at.topic.as_str().into(),
            at.partition.into(),
            original.end.into(),
            copy.end.into(),
            lag.into(),
            state.into(),
        ]);
        stopped.extend(divergence.map(|why| format!("{at} has stopped: {why}")));
    }
    let grown = survey
        .followed
        .iter()
        .filter(|pair| pair.copy.partitions < pair.original.partitions)
        .map(|pair| (&pair.copy.name, "lacks partitions"));
    let open = |topic| if survey.has_moved(topic) { "open in Ottla" } else { "name is taken" };
    let others = survey
        .new
        .iter()
        .map(|topic| (&topic.name, "not copied"))
        .chain(survey.taken.iter().map(|topic| (&topic.name, open(topic))));
    for (name, state) in survey.stopped.keys().map(|name| (name, "stopped")).chain(grown).chain(others) {
        section.row(vec![name.as_str().into(), Cell::None, Cell::None, Cell::None, Cell::None, state.into()]);
    }
    report.add(section);
    Ok((clusters, survey, stopped))
}

pub(super) async fn verify(options: &Options) -> Result<()> {
    let mut clusters = options.clusters();
    let survey = clusters.survey(&options.selection).await?;
    let partitions = survey.partitions();
    let names: Vec<_> = partitions.iter().map(|(_, at)| at.clone()).collect();
    let (copies, originals) =
        clusters.retry(async |it| Ok((it.target.extents(&names).await?, it.source.extents(&names).await?))).await?;
    let behind = originals.iter().map(|(at, original)| lag(original, copies[at].end)).fold(0, i64::saturating_add);
    let records = require_equal(options, &partitions).await?;
    survey.require_none_stopped()?;
    survey.require_copies()?;
    clusters.require_none_left(&survey).await?;
    clusters.warn_of_acls(&survey).await;
    if let Err(error) = super::finish::require_no_doubt(&mut clusters.source, &survey).await {
        warn(format!("`ottla adopt finish` would fail: {error}"));
    }
    host::print(&format!("{records} records in {} partitions are equal. The lag was {behind}.\n", names.len()))
}

/// Compares these partitions, and prints each difference. Returns the number of equal records.
pub(super) async fn require_equal(options: &Options, partitions: &[(&Pair, TopicPartition)]) -> Result<u64> {
    let (names, progress): (Vec<_>, _) = (partitions.iter().map(|(_, at)| at.clone()).collect(), Progress::new("compared"));
    options
        .clusters()
        .target
        .retry(async |target| target.extents(&names).await)
        .await?
        .values()
        .for_each(|copy| progress.expect(copy.end.abs_diff(copy.start)));
    let verdicts = options
        .threads
        .map(
            partitions,
            || options.clusters(),
            async |clusters, (pair, at)| {
                for _ in 0..RESTARTS {
                    match clusters.compare(&pair.original, at, &progress).await {
                        Err(error) if error.is(ErrorCode::OffsetOutOfRange) => {}
                        verdict => return verdict,
                    }
                }
                Err(format!("the source deletes the records of {at} faster than the command compares them").into())
            },
        )
        .await?;
    let differences = names.iter().zip(&verdicts).filter_map(|(at, verdict)| Some(format!("{at}: {}", verdict.as_ref().err()?)));
    let differences: Vec<String> = differences.collect();
    if !differences.is_empty() {
        differences.iter().for_each(|difference| say!("error: {}", ottla_client::printable(difference)));
        return Err(format!("the copy differs from its source; {REMEDY}").into());
    }
    Ok(verdicts.into_iter().flatten().sum())
}
