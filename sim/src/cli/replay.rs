//! `sim replay`: runs one seed or plan again.

use super::source::Source;
use super::words::Words;
use super::{Job, commit};
use ottla_sim::{FailureKind, Options, Report, run_plan, run_plan_on_madsim, run_with_timeline};

/// `sim replay --help`.
pub const HELP: &str = "\
Run one seed or plan again, to look at a failure. A failed run prints this command.

Usage: cargo sim replay SEED|PLAN [OPTIONS]

  --trace            print every event with its simulated time
  --timeline FILE    write the faults and the brokers' events to a file, which the console's timeline opens
  --plan FILE        keep the lines of this plan, and draw only the others from the seed
  --mutant NUMBER    build this deliberate bug into the brokers, 0 for none (default: the plan's `bug` line)
  --madsim           run the real network shell over madsim

Exit code: as for `cargo sim run`.

Example:
  cargo sim replay 4490 --trace
  cargo sim replay 4490 --timeline 4490.jsonl";

struct Replay {
    is_traced: bool,
    is_madsim: bool,
    timeline: Option<String>,
    source: Source,
}

/// Takes the options of the command.
pub fn parse(words: &mut Words) -> Result<Job, String> {
    let replay = Replay {
        is_traced: words.flag("--trace"),
        is_madsim: words.flag("--madsim"),
        timeline: words.value("--timeline", "a file")?,
        source: Source::parse(words, "replay")?,
    };
    if replay.is_madsim && replay.timeline.is_some() {
        return Err("--timeline does not work with --madsim".to_owned());
    }
    Ok(Box::new(move || replay.run()))
}

impl Replay {
    fn run(&self) -> Result<u8, String> {
        let (plan, mutant) = self.source.load()?;
        let options = Options { mutant, is_traced: self.is_traced };
        if plan.first_id() != 0 {
            println!("The simulator counts brokers from 0: its broker 0 is broker {} of the plan.", plan.first_id());
        }
        let report = match &self.timeline {
            Some(file) => {
                let (report, text) = run_with_timeline(&plan, &options).map_err(|error| error.to_string())?;
                std::fs::write(file, text).map_err(|error| format!("the timeline can't be written to {file}: {error}"))?;
                println!("timeline: choose \"Open a file\" on the console's screen Timeline, and pick {file}");
                report
            }
            None if self.is_madsim => run_plan_on_madsim(&plan, &options).map_err(|error| error.to_string())?,
            None => run_plan(&plan, &options).map_err(|error| error.to_string())?,
        };
        println!("{report}");
        if report.failure.is_some() {
            print_commands(&self.source, &report, self.is_madsim);
            println!("commit: {}", commit::commit());
        }
        let counters: Vec<String> = report.counters.list().iter().map(|(name, n)| format!("{name}={n}")).collect();
        println!("simulated_us={} {}", report.simulated_us, counters.join(" "));
        Ok(report.failure.map_or(0, |failure| failure.kind.exit_code()))
    }
}

/// Prints the commands with which a person goes on after a failed run.
pub fn print_commands(source: &Source, report: &Report, is_madsim: bool) {
    let host = if is_madsim { " --madsim" } else { "" };
    println!("replay: cargo sim replay {source}{host} --trace");
    if report.failure.as_ref().is_some_and(|failure| failure.kind != FailureKind::Harness) {
        println!("shrink: cargo sim shrink {source}{host}");
    }
}
