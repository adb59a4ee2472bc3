//! The program `jepsen` injects faults into real brokers, and checks the results that real Kafka clients got. This file parses
//! the command line.
//!
//! Read the modules in this order: `run` (a series of test rounds), `round` (one round and its checks), `draw` (random faults
//! from a seed). Then read `strike` and `nemesis` (they inject the faults) and `workload` (the clients). These modules use
//! `cluster`, `broker`, `network`, `disk` and `clock`. All run inside the Linux namespaces of `sandbox`.
//!
//! The program `jepsen` knows an Ottla broker only from outside: by its command line, its ports and its exit status.

mod binary;
mod broker;
mod clock;
mod cluster;
mod connect;
mod damage;
mod dice;
mod disk;
mod draw;
mod figures;
mod full_disk;
mod journal;
mod kernel;
mod lab;
mod nemesis;
mod network;
mod racks;
mod round;
mod run;
mod sandbox;
mod share;
mod sql;
mod strike;
mod tool;
mod workload;

use clap::{Args, Parser, Subcommand, ValueEnum};
use draw::{Draw, Family};
use ottla_history::History;
use ottla_plan::Plan;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Instant, SystemTime};
use tool::Doing;

/// A long history is millions of small vectors. With the system's allocator, `check` spends a second more in the kernel.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The error is a sentence for the person who runs the test.
type Result<T> = std::result::Result<T, String>;

const RUN_EXAMPLES: &str = "\
The command needs root. It builds the broker, unless OTTLA names one; with --bug, unless OTTLA_WITH_BUGS names one.
Exit status: 0 passed, 1 a promise is broken, 2 the test itself failed, 77 this machine can't run it.

Examples:
  cargo jepsen run --minutes 60
  cargo jepsen run --seed 7 --faults power,partition --workloads transactions
  cargo jepsen run --sites --faults kill
  cargo jepsen run --bug 3 --faults power --minutes 10";

/// Breaks real Ottla brokers by a plan, and judges what real Kafka clients saw.
#[derive(Parser)]
#[command(name = "jepsen", bin_name = "cargo jepsen", after_help = "Example:\n  cargo jepsen run --minutes 2")]
struct Jepsen {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run brokers and clients under faults, in rounds of about a minute.
    #[command(after_help = RUN_EXAMPLES)]
    Run(run::Run),
    /// Kill brokers and SQL servers, and check that queries count each input once. Needs root.
    #[command(after_help = "Example:\n  cargo jepsen sql --minutes 10")]
    Sql(sql::Sql),
    /// Kill brokers, Connect workers and PostgreSQL under pgbench, and check the topic and three targets. Needs micromamba.
    #[command(after_help = "Example:\n  cargo jepsen connect --minutes 10")]
    Connect(connect::Connect),
    /// Run share consumers under faults, and check each delivery of each record. Needs root.
    #[command(after_help = "Example:\n  cargo jepsen share --minutes 10")]
    Share(share::Share),
    /// Print the plan of one round. `cargo jepsen run --plan` and `cargo sim replay` both run it.
    #[command(after_help = "Example:\n  cargo jepsen plan --seed 7 --round 2")]
    Plan {
        #[command(flatten)]
        drawing: Drawing,
        /// The number of the round.
        #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
        round: u32,
    },
    /// Judge a history in the EDN form of Jepsen's Kafka workload.
    #[command(after_help = "Example:\n  cargo jepsen check jepsen/lost-write.edn")]
    Check {
        /// The history.
        file: PathBuf,
    },
    /// Print a clean history from a model of Kafka, to try the checker.
    #[command(
        after_help = "Example:\n  cargo jepsen generate --operations 1000000 > target/million.edn && cargo jepsen check target/million.edn"
    )]
    Generate {
        /// The number of operations. Each has two lines: its invocation and its completion.
        #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(..=10_000_000))]
        operations: u64,
        /// Draw the history from this number.
        #[arg(long, default_value_t = 0)]
        seed: u64,
    },
    /// Serve one broker's disk; `run` starts this.
    #[command(hide = true)]
    ServeDisk { image: PathBuf },
}

/// The options that decide the plans.
#[derive(Args)]
struct Drawing {
    /// Draw the plans from this number. The default is a new one.
    #[arg(long)]
    seed: Option<u64>,
    /// Minutes of faults. The checks after each round take some seconds more.
    #[arg(long, default_value_t = 2.0, value_parser = minutes)]
    minutes: f64,
    /// Draw only these faults, with commas between them. The default is all.
    #[arg(long, value_delimiter = ',')]
    faults: Vec<Family>,
    /// Draw only these workloads, with commas between them. The default is all.
    #[arg(long, value_delimiter = ',')]
    workloads: Vec<workload::Kind>,
    /// Put the brokers into three distant racks, and also cut off and destroy whole racks.
    #[arg(long)]
    sites: bool,
}

impl Drawing {
    fn seed(&self) -> u64 {
        self.seed.unwrap_or_else(fresh_seed)
    }

    fn faults(&self) -> Vec<Family> {
        or_all(&self.faults).into_iter().chain(self.sites.then_some(Family::Rack)).collect()
    }

    fn workloads(&self) -> Vec<workload::Kind> {
        or_all(&self.workloads)
    }

    fn plans(&self, seed: u64) -> impl Iterator<Item = Plan> + use<> {
        let rounds = self.minutes.round().max(1.0);
        Draw::new(seed, (self.minutes * 60.0 / rounds).round() as u64, &self.faults(), &self.workloads()).take(rounds as usize)
    }
}

fn or_all<T: ValueEnum>(chosen: &[T]) -> Vec<T> {
    if chosen.is_empty() { T::value_variants() } else { chosen }.to_vec()
}

fn minutes(text: &str) -> Result<f64> {
    text.parse()
        .ok()
        .filter(|minutes| (0.1..=100_000.0).contains(minutes))
        .ok_or_else(|| "give 0.1 to 100000 minutes".to_string())
}

fn fresh_seed() -> u64 {
    dice::Dice::new(SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_nanos() as u64)).next() >> 32
}

fn main() -> ExitCode {
    let outcome = match Jepsen::parse().command {
        Command::Run(run) => run.run(),
        Command::Sql(sql) => sql.run(),
        Command::Connect(connect) => connect.run(),
        Command::Share(share) => share.run(),
        Command::Plan { drawing, round } => print_plan(&drawing, round),
        Command::Check { file } => check(&file),
        Command::Generate { operations, seed } => Ok(print(&ottla_history::generate(seed, operations).to_string())),
        Command::ServeDisk { image } => disk::device::serve(&image).map(|()| ExitCode::SUCCESS),
    };
    outcome.unwrap_or_else(|reason| {
        eprintln!("error: {reason}");
        ExitCode::from(2)
    })
}

fn print_plan(drawing: &Drawing, round: u32) -> Result<ExitCode> {
    let plan = drawing.plans(drawing.seed()).nth(round as usize - 1);
    let plan = plan.ok_or_else(|| format!("a run of {} minutes has no round {round}. Give more --minutes", drawing.minutes))?;
    Ok(print(&plan.to_string()))
}

fn print(text: &str) -> ExitCode {
    // The reader of a pipe may leave early.
    let _ = std::io::stdout().write_all(text.as_bytes());
    ExitCode::SUCCESS
}

fn check(file: &Path) -> Result<ExitCode> {
    let began = Instant::now();
    let text = std::fs::read_to_string(file).doing(format_args!("read {}", file.display()))?;
    let history = History::parse(&text).map_err(|error| format!("{}: {error}", file.display()))?;
    drop(text);
    let read = began.elapsed();
    let verdict = ottla_history::check(&history);
    println!("{verdict}\nread in {:.2} s, judged in {:.2} s", read.as_secs_f64(), (began.elapsed() - read).as_secs_f64());
    // The process ends now. Freeing millions of operations one by one would take half a second.
    std::mem::forget(history);
    Ok(if verdict.is_valid() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
