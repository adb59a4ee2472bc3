//! The commands of `sim`. Their exit codes: 0 success, 1 wrong options, a bug of the simulator or a deliberate bug that no check
//! caught, 2 a broken safety promise, 3 no progress, 4 two runs of a seed differ.

mod commit;
mod help;
mod mutants;
mod words;

use self::mutants::Hunt;
use self::words::{Words, number};
use ottla_core::mutant::Mutant;
use ottla_sim::campaign::{self, Campaign};
use ottla_sim::{Options, Report, run_heap, run_madsim, run_with_timeline};
use std::process::ExitCode;

/// A command with its options.
enum Command {
    Help(&'static str),
    Run { campaign: Campaign, prints_hash: bool },
    Replay { seed: u64, options: Options, is_madsim: bool, timeline: Option<String> },
    Mutants(Hunt),
}

/// Runs the command in the arguments.
pub fn run(arguments: &[String]) -> ExitCode {
    match parse(arguments) {
        Ok(Command::Help(text)) => {
            println!("{text}");
            ExitCode::SUCCESS
        }
        Ok(Command::Run { campaign, prints_hash }) => run_seeds(&campaign, prints_hash).into(),
        Ok(Command::Replay { seed, options, is_madsim, timeline }) => {
            replay(seed, &options, is_madsim, timeline.as_deref()).into()
        }
        Ok(Command::Mutants(hunt)) => hunt.run().into(),
        Err(what) => {
            eprintln!("sim: {what}\nTry `cargo sim --help`.");
            ExitCode::from(1)
        }
    }
}

fn parse(arguments: &[String]) -> Result<Command, String> {
    let mut words = Words::new(arguments);
    let asks_help = words.flag("--help") || words.flag("-h");
    let name = words.word();
    let help = match name.as_deref() {
        Some("run") => help::RUN,
        Some("replay") => help::REPLAY,
        Some("mutants") => help::MUTANTS,
        None | Some("help") => help::SIM,
        Some(other) => return Err(format!("there is no command {other}")),
    };
    if asks_help || help == help::SIM {
        return Ok(Command::Help(help));
    }
    let command = match name.as_deref() {
        Some("run") => Command::Run {
            campaign: Campaign {
                seeds: words.number("--seeds", 1000)?,
                base: words.number("--base", 0)?,
                workers: words.workers()?,
                is_checked_twice: words.flag("--check-determinism"),
                options: Options { mutant: words.mutant("--mutant")?.map_or(Mutant::None, |(_, m)| m), is_traced: false },
                failures_max: if words.flag("--keep-going") { usize::MAX } else { 10 },
                is_madsim: words.flag("--madsim"),
            },
            prints_hash: words.flag("--print-hash"),
        },
        Some("replay") => {
            let mutant = words.mutant("--mutant")?.map_or(Mutant::None, |(_, m)| m);
            let options = Options { mutant, is_traced: words.flag("--trace") };
            let is_madsim = words.flag("--madsim");
            let timeline = words.value("--timeline", "a file")?;
            if is_madsim && timeline.is_some() {
                return Err("--timeline does not work with --madsim".to_owned());
            }
            let seed = words.word().ok_or("replay needs a seed, for example `cargo sim replay 4490`")?;
            Command::Replay { seed: number(&seed).ok_or_else(|| format!("{seed} is no seed"))?, options, is_madsim, timeline }
        }
        _ => Command::Mutants(Hunt::parse(&mut words)?),
    };
    words.end()?;
    Ok(command)
}

fn run_seeds(campaign: &Campaign, prints_hash: bool) -> u8 {
    let summary = campaign::run(campaign, |_| ());
    for report in &summary.failures {
        println!("{report}\ncommit: {}\n", commit::commit());
    }
    if campaign.is_checked_twice {
        println!("mismatches={}", summary.mismatches);
    }
    if prints_hash {
        println!("hash={:016x}", summary.hash);
    }
    println!("{}", summary.line());
    summary.exit_code()
}

fn replay(seed: u64, options: &Options, is_madsim: bool, timeline: Option<&str>) -> u8 {
    let report: Report = match timeline {
        Some(file) => {
            let (report, text) = run_with_timeline(seed, options);
            if let Err(error) = std::fs::write(file, text) {
                eprintln!("sim: the timeline can't be written to {file}: {error}");
                return 1;
            }
            println!("timeline: choose \"Open a file\" on the console's screen Timeline, and pick {file}");
            report
        }
        None if is_madsim => run_madsim(seed, options),
        None => run_heap(seed, options),
    };
    println!("{report}");
    if report.failure.is_some() {
        println!("commit: {}", commit::commit());
    }
    let counters: Vec<String> = report.counters.list().iter().map(|(name, n)| format!("{name}={n}")).collect();
    println!("simulated_us={} {}", report.simulated_us, counters.join(" "));
    report.failure.map_or(0, |failure| failure.kind.exit_code())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str) -> Result<Command, String> {
        parse(&line.split_whitespace().map(str::to_string).collect::<Vec<_>>())
    }

    #[test]
    fn every_command_has_a_help_with_an_example_that_works() {
        for (name, is_it) in [
            ("", (|c| matches!(c, Command::Run { .. })) as fn(&Command) -> bool),
            ("run", |c| matches!(c, Command::Run { .. })),
            ("replay", |c| matches!(c, Command::Replay { .. })),
            ("mutants", |c| matches!(c, Command::Mutants(_))),
        ] {
            let Ok(Command::Help(text)) = parsed(&format!("{name} --help")) else { panic!("{name} has no help") };
            let (_, examples) = text.split_once("\nExample:\n").expect("a help ends with an example");
            for example in examples.lines() {
                let arguments = example.trim().strip_prefix("cargo sim ").expect("an example is a whole command");
                assert!(parsed(arguments).is_ok_and(|command| is_it(&command)), "{example}");
            }
        }
    }

    #[test]
    fn wrong_arguments_are_refused() {
        for wrong in [
            "walk",
            "run --seeds",
            "run --seeds many",
            "run --seed 5",
            "run --workers 0",
            "replay",
            "replay x",
            "replay 1 --timeline",
            "replay 1 --madsim --timeline a",
            "mutants --only 9999",
        ] {
            assert!(parsed(wrong).is_err(), "{wrong}");
        }
    }
}
