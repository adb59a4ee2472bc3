//! `sim run`: runs one simulation for each of many random seeds, and reports every guarantee that the brokers violate.

use super::source::Source;
use super::words::Words;
use super::{Job, commit};
use ottla_core::mutant::Mutant;
use ottla_sim::aim::Coverage;
use ottla_sim::campaign::{self, Campaign};
use ottla_sim::files::say;
use ottla_sim::{FailureKind, Options, World};

/// `sim run --help`.
pub const HELP: &str = "\
Run many seeds and report every broken promise. The line that begins with `seeds=` counts what happened.

Usage: cargo sim run [OPTIONS]

  --seeds N              number of seeds (default 1000)
  --base SEED            first seed (default 0)
  --plan FILE            keep the faults of this plan and all else that it states; each seed draws the rest anew
  --with KIND            run and count only the seeds that have a client of this kind, such as registry; commas join kinds
  --workers N            number of threads (default: one per processor)
  --keep-going           do not stop after 10 failures
  --check-determinism    run each seed twice and compare the runs
  --aim                  print for each pair of neighbouring steps of a broker how often a fault fell between them
  --print-hash           print a hash of all runs
  --mutant NUMBER        build a deliberate bug into the brokers (`cargo sim mutants --list` lists them)
  --madsim               run the real network shell over madsim

Exit code: 0 all promises kept, 1 wrong options, 2 a broken safety promise, 3 no progress, or too many seeds needed a file
from a backup, 4 two runs of a seed differ.

Example:
  cargo sim run --seeds 10000
  cargo sim run --with registry";

/// Fewer seeds are not meant to hit every pair of steps, so only `--aim` reports on them.
const AIM_SEEDS_MIN: u64 = 1_000;

/// Takes the options of the command.
pub fn parse(words: &mut Words) -> Result<Job, String> {
    let source = Source::parse_options(words)?;
    let campaign = Campaign {
        seeds: words.number("--seeds", 1000)?,
        base: words.number("--base", 0)?,
        workers: words.workers()?,
        is_checked_twice: words.flag("--check-determinism"),
        options: Options::default(),
        failures_max: if words.flag("--keep-going") { usize::MAX } else { 10 },
        is_madsim: words.flag("--madsim"),
    };
    if campaign.seeds == 0 {
        return Err("--seeds needs at least 1, because a run without seeds checks nothing".into());
    }
    let kind = words.value("--with", "a kind of client")?;
    if kind.is_some() && source.file.is_some() {
        return Err("--with chooses among ordinary seeds, so it takes no --plan".into());
    }
    let prints_hash = words.flag("--print-hash");
    let aim: Option<fn(&Coverage) -> String> = match (words.flag("--aim"), campaign.seeds) {
        (true, _) => Some(Coverage::tables),
        (false, AIM_SEEDS_MIN..) => Some(Coverage::summary),
        (false, _) => None,
    };
    Ok(Box::new(move || run(campaign, &source, kind.as_deref(), prints_hash, aim)))
}

fn run(
    mut campaign: Campaign,
    source: &Source,
    kind: Option<&str>,
    prints_hash: bool,
    aim: Option<fn(&Coverage) -> String>,
) -> Result<u8, String> {
    let source_of = |seed| Source { seed: Some(seed), ..source.clone() };
    campaign.options.mutant = source_of(campaign.base).load()?.1;
    let given = source.read()?;
    let (summary, restores) = match kind {
        Some(kind) => campaign::run_with_client_counting_restores(&campaign, kind)?,
        None => campaign::run_counting_restores(&campaign, given.as_ref()),
    };
    for report in &summary.failures {
        say(report);
        super::replay::print_commands(&source_of(report.seed), report, World::of(campaign.is_madsim));
        say(format_args!("commit: {}\n", commit::commit()));
    }
    if campaign.is_checked_twice {
        say(format_args!("mismatches={}", summary.mismatches));
    }
    if prints_hash {
        say(format_args!("hash={:016x}", summary.hash));
    }
    if let Some(aim) = aim.filter(|_| summary.coverage.occurred() > 0) {
        say(aim(&summary.coverage));
    }
    if given.is_some() {
        super::replay::warn_of_spared(summary.counters.spared);
    }
    say(format_args!("{} {restores}", summary.line()));
    let is_ordinary = given.is_none() && kind.is_none() && campaign.options.mutant == Mutant::None;
    if let Some(what) = restores.check().err().filter(|_| is_ordinary && summary.exit_code() == 0) {
        say(format_args!("FAILED: {what}"));
        return Ok(FailureKind::Liveness.exit_code());
    }
    match summary.failures.len() {
        0 => say(format_args!("Passed: none of {} seeds failed.", summary.seeds)),
        failed => say(format_args!("FAILED: {failed} of {} seeds.", summary.seeds)),
    }
    Ok(summary.exit_code())
}
