//! The command line tools. Each tool sends requests to a running cluster or reads files. `ottla serve` and `ottla dev`, which run
//! brokers, are in other modules.
//!
//! Tools print data on standard output and messages on standard error. Exit codes: 0 success, 1 failure, 2 wrong usage. Kafka's
//! flags work everywhere: [`Reach`] and [`names::TopicName`] define them once for all commands.

pub(crate) mod acl;
pub(crate) mod bench;
mod cluster;
mod config;
mod config_file;
pub(crate) mod consume;
mod damage;
mod doctor;
mod explain;
mod force;
pub(crate) mod group;
pub(crate) mod log;
mod names;
pub mod output;
pub(crate) mod produce;
mod quota;
mod reach;
mod role;
mod schema;
pub mod security;
mod terminal;
mod topic;
mod txn;
mod user;

pub use reach::{Reach, host_and_port, print_notice};
pub use topic::setting as key_and_value;

use crate::client::{Client, Failure, printable, printable_lines};
use clap::{Args, Subcommand};
use std::io::{IsTerminal, Write};
use std::process::ExitCode;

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
    /// Register, check, show and delete schemas, and import another schema registry.
    #[command(subcommand, after_help = schema::EXAMPLES)]
    Schema(schema::SchemaCommand),
    /// Show and change settings of topics and brokers; explain settings; check a broker's configuration file.
    #[command(subcommand, after_help = config::EXAMPLES)]
    Config(config::ConfigCommand),
    /// Show the cluster's health, move replicas, add or remove nodes, and finalize upgrades.
    #[command(subcommand, after_help = cluster::EXAMPLES)]
    Cluster(cluster::ClusterCommand),
    /// List damaged records, check all files for damage, and give up records that no replica has.
    #[command(subcommand, after_help = damage::EXAMPLES)]
    Damage(damage::DamageCommand),
    /// Set up a cluster with TLS and ACLs: create its certificates, its configuration files and a super user.
    #[command(subcommand, after_help = security::EXAMPLES)]
    Security(security::SecurityCommand),
    /// Create, list and delete users, and change their passwords.
    #[command(subcommand, after_help = user::EXAMPLES)]
    User(user::UserCommand),
    /// Allow and deny operations, list ACLs, and find out why a user is denied.
    #[command(subcommand, after_help = acl::EXAMPLES)]
    Acl(acl::AclCommand),
    /// Grant, revoke and list roles. A role is a set of ACLs that several users share.
    #[command(subcommand, after_help = role::EXAMPLES)]
    Role(role::RoleCommand),
    /// Limit the rates of users, client ids and IP addresses.
    #[command(subcommand, after_help = quota::EXAMPLES)]
    Quota(quota::QuotaCommand),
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
            Command::Schema(command) => command.run(),
            Command::Config(command) => command.run(),
            Command::Cluster(command) => command.run(),
            Command::Damage(command) => command.run(),
            Command::Security(command) => command.run(),
            Command::User(command) => command.run(),
            Command::Acl(command) => command.run(),
            Command::Role(command) => command.run(),
            Command::Quota(command) => command.run(),
            Command::Doctor(command) => command.run(),
            Command::Bench(command) => command.run(),
            Command::Log(command) => return log::run(&command),
        };
        match outcome {
            Ok(code) => code,
            Err(Failed(sentence)) => {
                eprintln!("error: {}", printable_lines(&sentence));
                ExitCode::FAILURE
            }
        }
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
    pub fn report(&self, report: &output::Report) -> Result<(), Failed> {
        print(&report.render(self.output))?;
        if self.output == output::Format::Table {
            report.empty().for_each(|title| eprintln!("There are no {title}."));
        }
        Ok(())
    }

    /// Reports a change: one sentence on standard error for people, the data on standard output for programs.
    fn acknowledge(&self, sentence: &str, done: output::Section) -> Result<(), Failed> {
        self.acknowledge_all(&[sentence], done)
    }

    /// As [`Self::acknowledge`], with a line for each sentence.
    fn acknowledge_all(&self, sentences: &[impl AsRef<str>], done: output::Section) -> Result<(), Failed> {
        if self.output == output::Format::Table {
            sentences.iter().for_each(|sentence| eprintln!("{}", printable(sentence.as_ref())));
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

/// The numbers of a topic's partitions, or only that of `--partition`, which must exist.
fn chosen_partitions(client: &mut Client, topic: &str, choice: Option<i32>) -> Result<Vec<i32>, Failed> {
    let all = client.persist(|client| client.partitions(topic))?;
    let numbers: Vec<i32> = all.iter().map(|partition| partition.partition_index).collect();
    match choice {
        None => Ok(numbers),
        Some(partition) if numbers.contains(&partition) => Ok(vec![partition]),
        Some(partition) => Err(Failed(format!(
            "topic {topic} has no partition {partition}; it has {} partitions, numbered from 0",
            numbers.len()
        ))),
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

/// Writes to standard output; false if the reader has closed the pipe. A terminal gets escapes in place of control characters.
pub(crate) fn print_bytes(bytes: &[u8]) -> Result<bool, Failed> {
    let mut out = std::io::stdout().lock();
    let escaped = out.is_terminal().then(|| terminal::escaped(bytes));
    match out.write_all(escaped.as_deref().unwrap_or(bytes)).and_then(|()| out.flush()) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(false),
        Err(error) => Err(Failed(format!("standard output can't be written: {error}"))),
    }
}
