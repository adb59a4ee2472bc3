//! The commands of `sim`. Their exit codes are:
//! - 0: success.
//! - 1: the options are wrong, the simulator has a bug, or the simulator missed a bug that was put into the brokers on purpose.
//! - 2: the brokers violated a safety guarantee.
//! - 3: the cluster made no progress.
//! - 4: two runs of the same seed differ.
//!
//! Each `sim` command has its own file in this folder, with its help text and its options. The table [`COMMANDS`] lists all
//! commands.

mod commit;
mod corpus;
mod mutants;
mod plan;
mod replay;
mod run;
mod shrink;
mod source;
mod survivors;
mod why;
mod words;

use self::words::Words;
use std::io::Write as _;
use std::process::ExitCode;

/// A command with its options, ready to run. It returns its exit code, or why it could not do its work.
pub type Job = Box<dyn FnOnce() -> Result<u8, String>>;

/// Name, summary, help, and the function that takes the options. Each help ends with examples that work as typed.
type Command = (&'static str, &'static str, &'static str, fn(&mut Words) -> Result<Job, String>);

const COMMANDS: &[Command] = &[
    ("run", "run many seeds and report every broken promise", run::HELP, run::parse),
    ("plan", "print the plan of a seed: its settings, faults and client operations", plan::HELP, plan::parse),
    ("replay", "run one seed or plan again, to look at a failure", replay::HELP, replay::parse),
    ("why", "print the path of one record through a run", why::HELP, why::parse),
    ("shrink", "find the smallest plan that breaks the same promise", shrink::HELP, shrink::parse),
    ("corpus", "check that the plans in sim/plans still kill their bugs", corpus::HELP, corpus::parse),
    ("mutants", "measure how fast the simulator kills deliberate bugs", mutants::HELP, mutants::parse),
];

/// Runs the command in the arguments.
pub fn run(arguments: &[String]) -> ExitCode {
    let job = parse(arguments).map_err(|what| format!("{what}\nTry `cargo sim --help`."));
    ExitCode::from(job.and_then(|job| job()).unwrap_or_else(|what| {
        eprintln!("sim: {what}");
        1
    }))
}

fn parse(arguments: &[String]) -> Result<Job, String> {
    let mut words = Words::new(arguments);
    let asks_help = words.flag("--help") || words.flag("-h");
    let Some(name) = words.word().filter(|name| name != "help") else { return Ok(Box::new(|| print(&help()))) };
    let (_, _, help, parse) = COMMANDS.iter().find(|row| row.0 == name).ok_or_else(|| format!("there is no command {name}"))?;
    if asks_help {
        return Ok(Box::new(move || print(&format!("{help}\n"))));
    }
    let job = parse(&mut words)?;
    words.end()?;
    Ok(job)
}

fn help() -> String {
    let commands: Vec<String> = COMMANDS.iter().map(|(name, summary, ..)| format!("  {name:<10} {summary}")).collect();
    format!(
        "Simulate clusters of brokers with faults, and check what they promise.\n\n\
         Usage: cargo sim COMMAND [OPTIONS]\n\n{}\n\n\
         `cargo sim COMMAND --help` explains the options.\n\n\
         Example:\n  cargo sim run --seeds 1000\n",
        commands.join("\n")
    )
}

/// Prints a long text as the whole result of a command. A reader such as `head` may close the pipe early.
fn print(text: &str) -> Result<u8, String> {
    match std::io::stdout().write_all(text.as_bytes()) {
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => Err(format!("the output can't be written: {error}")),
        Ok(()) | Err(_) => Ok(0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_accepted(line: &str) -> bool {
        parse(&line.split_whitespace().map(str::to_string).collect::<Vec<_>>()).is_ok()
    }

    #[test]
    fn every_help_ends_with_examples_whose_options_exist() {
        for (name, text) in COMMANDS.iter().map(|row| (row.0, row.2)).chain([("run", help().as_str())]) {
            let (_, examples) = text.split_once("\nExample:\n").expect("a help ends with an example");
            assert!(examples.contains(&format!("cargo sim {name}")), "{examples}");
            for example in examples.lines() {
                let arguments = example.trim().strip_prefix("cargo sim ").expect("an example is a whole command");
                assert!(is_accepted(arguments.split(" > ").next().unwrap_or(arguments)), "{example}");
            }
        }
    }

    #[test]
    fn wrong_arguments_are_refused() {
        for wrong in [
            "walk",
            "run --seeds",
            "run --seeds many",
            "run --seeds 0",
            "run --seed 5",
            "run --workers 0",
            "run --with registry --plan a.plan",
            "replay",
            "replay 1 2",
            "replay a.plan --plan b.plan",
            "replay 1 --timeline",
            "corpus --madsim --write",
            "mutants --madsim --only 3 --write",
            "replay 1 --until 0",
            "replay 1 --until 5 --html a",
            "why 1",
            "why 1 t0@5",
            "why 1 t0-0@-1",
            "mutants --only 9999",
        ] {
            assert!(!is_accepted(wrong), "{wrong}");
        }
    }
}
