//! `sim shrink`: reduces a failing simulation to the smallest plan (list of faults and client operations) that still fails.
//! Writes that plan and an HTML page of its run, and prints the command that replays it.

use super::Job;
use super::source::Source;
use super::words::Words;
use ottla_sim::campaign::Campaign;
use ottla_sim::corpus::hunting;
use ottla_sim::shrink::{save_path, shrink};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// `sim shrink --help`.
pub const HELP: &str = "\
Find the smallest plan that breaks the same promise: fewer faults, operations, brokers and partitions, and simpler numbers.
The command prints this plan, and writes it to a file. A page beside the file shows the run.

Usage: cargo sim shrink SEED|PLAN [OPTIONS]

  --seconds N        stop after so many seconds, with the smallest plan so far (default 55)
  --out FILE         the file of the smallest plan (default: target/sim/SEED.small.plan)
  --workers N        number of threads (default: one per processor)
  --plan FILE        keep the lines of this plan, and draw only the others from the seed
  --mutant NUMBER    build this deliberate bug into the brokers, 0 for none (default: the plan's `bug` line)
  --madsim           run the real network shell over madsim

Exit code: 0 if it wrote a plan, 1 if the run does not fail.

Example:
  cargo sim shrink 0 --mutant 3";

/// Takes the options of the command.
pub fn parse(words: &mut Words) -> Result<Job, String> {
    let limit = Duration::from_secs(words.number("--seconds", 55)?);
    let (out, workers, is_madsim) = (words.value("--out", "a file")?, words.workers()?, words.flag("--madsim"));
    let source = Source::parse(words, "shrink")?;
    Ok(Box::new(move || {
        let (plan, mutant) = source.load()?;
        let campaign = Campaign { workers, is_madsim, ..hunting(mutant) };
        let stem = || Path::new(source.file.as_ref()?).file_stem().map(|stem| stem.to_string_lossy().into_owned());
        let name = source.seed.map(|seed| seed.to_string()).or_else(stem).unwrap_or_default();
        let path = out.map_or_else(|| save_path(&name), PathBuf::from);
        super::print(&format!("{}\n", shrink(&plan, &campaign, limit)?.save(&path, &campaign)?))
    }))
}
