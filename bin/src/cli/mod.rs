//! The command line tools. Each tool sends requests to a running cluster or reads files. `ottla serve` and `ottla dev`, which run
//! brokers, are in other modules.
//!
//! Tools print data on standard output and sentences on standard error. Exit codes: 0 success, 1 failure, 2 wrong usage.
//! Kafka's flags work everywhere: [`Reach`] and [`names::TopicName`] define them once for all commands.

pub mod bench;
mod cluster;
mod config;
mod config_file;
pub mod consume;
pub mod datetime;
mod doctor;
mod explain;
pub mod group;
pub mod log;
mod names;
pub mod output;
mod partitioner;
pub mod produce;
mod topic;
mod txn;

pub use topic::setting as key_and_value;

use crate::client::{Client, Failure};
use crate::configuration::Address;
use clap::{Args, Subcommand};
use std::io::Write;
use std::process::ExitCode;
use std::time::Duration;

/// A tool.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Create, list, describe, alter and delete topics.
    #[command(subcommand, after_help = topic::EXAMPLES)]
    Topic(topic::TopicCommand),
    /// Write lines from standard input to a topic.
    ///
    /// Each input line becomes one record. With --key-separator, the text before the separator becomes the key. Records with the
    /// same key go to the same partition, as with Java clients.
    ///
    /// By default the command uses acks=all. If it receives no acknowledgement, it retries, and the broker discards duplicates.
    #[command(after_help = produce::EXAMPLES)]
    Produce(produce::Produce),
    /// Print the records of a topic.
    ///
    /// The command reads all partitions of the topic, unless you choose one with --partition. It waits for new records until you
    /// press Ctrl-C. To stop earlier, use --max-messages or --timeout-ms.
    #[command(after_help = consume::EXAMPLES)]
    Consume(consume::Consume),
    /// List, describe, reset and delete consumer groups.
    #[command(subcommand, after_help = group::EXAMPLES)]
    Group(group::GroupCommand),
    /// List, describe and abort transactions.
    #[command(subcommand, after_help = txn::EXAMPLES)]
    Txn(txn::TxnCommand),
    /// Show and change settings of topics and brokers; explain settings; check a broker's configuration file.
    #[command(subcommand, after_help = config::EXAMPLES)]
    Config(config::ConfigCommand),
    /// Show the cluster's health, move replicas, add or remove nodes, and finalize upgrades.
    #[command(subcommand, after_help = cluster::EXAMPLES)]
    Cluster(cluster::ClusterCommand),
    /// Find out why clients can't connect.
    #[command(subcommand, after_help = doctor::EXAMPLES)]
    Doctor(doctor::DoctorCommand),
    /// Measure the throughput and latency of brokers.
    #[command(subcommand, after_help = bench::EXAMPLES)]
    Bench(bench::BenchCommand),
    /// Print, verify and repair the segment files of brokers.
    #[command(subcommand, after_help = log::EXAMPLES)]
    Log(log::LogCommand),
}

impl Command {
    /// Runs it.
    pub fn run(self) -> ExitCode {
        let outcome = match self {
            Command::Topic(command) => command.run(),
            Command::Produce(command) => command.run(),
            Command::Consume(command) => command.run(),
            Command::Group(command) => command.run(),
            Command::Txn(command) => command.run(),
            Command::Config(command) => command.run(),
            Command::Cluster(command) => command.run(),
            Command::Doctor(command) => command.run(),
            Command::Bench(command) => command.run(),
            Command::Log(command) => return log::run(&command),
        };
        match outcome {
            Ok(code) => code,
            Err(Failed(sentence)) => {
                eprintln!("error: {sentence}");
                ExitCode::FAILURE
            }
        }
    }
}

/// How to reach the cluster. Every tool that asks a cluster has these options.
#[derive(Debug, Args)]
pub struct Reach {
    /// Addresses of one or more brokers, separated by commas. The tool discovers the other brokers from them.
    #[arg(
        long,
        visible_alias = "bootstrap",
        value_name = "HOST:PORT",
        default_value = "127.0.0.1:9092",
        value_delimiter = ',',
        value_parser = host_and_port
    )]
    bootstrap_server: Vec<String>,
    /// Stop retrying a failed request to the cluster after this many milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 30_000, value_parser = clap::value_parser!(u64).range(1..))]
    patience_ms: u64,
}

/// An address as it was typed, if it has a port: without one, the client would retry in vain.
///
/// Drops the name of a listener, as in `PLAINTEXT://localhost:9092`. Kafka's clients ignore it, too.
pub fn host_and_port(text: &str) -> Result<String, String> {
    let address = text.split_once("://").map_or(text, |(_, address)| address);
    Address::parse(address).map(|_| address.to_owned())
}

impl Reach {
    fn client(&self) -> Client {
        Client::new(self.bootstrap_server.clone(), self.patience())
    }

    fn patience(&self) -> Duration {
        Duration::from_millis(self.patience_ms)
    }
}

/// How to print.
#[derive(Debug, Args)]
pub struct Print {
    /// Print the result as a table or as JSON.
    #[arg(long, value_enum, default_value_t = output::Format::Table)]
    output: output::Format,
}

impl Print {
    /// Prints a report. If a table has no rows, standard error says so: an empty answer must not look like no answer.
    fn report(&self, report: &output::Report) -> Result<(), Failed> {
        print(&report.render(self.output))?;
        if self.output == output::Format::Table {
            report.empty().for_each(|title| eprintln!("There are no {title}."));
        }
        Ok(())
    }

    /// Reports a change: one sentence on standard error for people, the data on standard output for programs.
    fn acknowledge(&self, sentence: &str, done: output::Section) -> Result<(), Failed> {
        if self.output == output::Format::Table {
            eprintln!("{sentence}");
            return Ok(());
        }
        let mut report = output::Report::default();
        report.add(done);
        self.report(&report)
    }
}

/// The tool prints this sentence on standard error and ends with exit code 1.
#[derive(Debug)]
pub struct Failed(pub String);

impl From<Failure> for Failed {
    fn from(failure: Failure) -> Failed {
        Failed(failure.to_string())
    }
}

/// Prints a script for a shell.
pub fn print_script(script: &[u8]) -> ExitCode {
    match print(&String::from_utf8_lossy(script)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(Failed(sentence)) => {
            eprintln!("error: {sentence}");
            ExitCode::FAILURE
        }
    }
}

/// Writes to standard output. If the reader has closed the pipe, as `head` does, the program ends without an error.
pub fn print(text: &str) -> Result<(), Failed> {
    if !print_bytes(text.as_bytes())? {
        std::process::exit(0);
    }
    Ok(())
}

/// Writes to standard output; false if the reader has closed the pipe.
fn print_bytes(bytes: &[u8]) -> Result<bool, Failed> {
    let mut out = std::io::stdout().lock();
    match out.write_all(bytes).and_then(|()| out.flush()) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(false),
        Err(error) => Err(Failed(format!("standard output can't be written: {error}"))),
    }
}
