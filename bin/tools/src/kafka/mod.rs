//! Kafka's command line tools, such as `kafka-topics`, with Kafka's flags, output and exit codes.
//!
//! [`TOOLS`] lists all of Kafka's tools that Ottla has. A user starts a tool through a link with its name (`ottla
//! install-links`), or as `ottla kafka-topics`. Each tool has a file and is a client like any other: it works with Kafka as well
//! as with Ottla.
//!
//! Command lines are read as Kafka's parser (jopt-simple) reads them: `--topic a`, `--topic=a`, `-topic a` and `--top a` mean the same, and
//! an option takes the next word even if it begins with a dash.

mod acls;
mod bootstrap;
mod broker_api_versions;
mod client_settings;
mod cluster;
mod configs;
mod console_consumer;
mod console_producer;
mod console_share_consumer;
mod consumer_groups;
mod consumer_perf_test;
mod delegation_tokens;
mod delete_records;
mod exception;
mod get_offsets;
mod group_list;
mod groups;
mod install_links;
mod leader_election;
mod log_dirs;
mod partition_file;
mod producer_perf_test;
mod server_start;
mod server_stop;
mod share_groups;
mod storage;
mod streams_groups;
mod topic_pattern;
mod topics;
mod transactions;

pub use install_links::{EXAMPLES as LINK_EXAMPLES, InstallLinks};
pub use server_start::Serve;

use crate::cli::{Failed, print};
use crate::client::printable_lines;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{ArgMatches, CommandFactory, Parser};
use std::ffi::{OsStr, OsString};
use std::path::Path;
use std::process::ExitCode;

/// The answer to `--version`. Scripts read Kafka's version from the first word.
const VERSION: &str = concat!("4.3 (Ottla ", env!("CARGO_PKG_VERSION"), ")");
/// Kafka's tools end with this code after any error, also after a wrong option.
const FAILURE: u8 = 1;
/// The code of `ottla` for a command that does not exist.
const UNKNOWN_COMMAND: u8 = 2;

const NO_METRICS: &str = "only Kafka's Java clients have these metrics; leave the option out";

/// Options of Kafka's tools that no tool has here, and why. Many tutorials use options that Kafka 4 removed.
const ABSENT: &[(&str, &str)] = &[
    ("--bootstrap-controller", "the brokers pass requests on to the controller; use --bootstrap-server HOST:PORT"),
    ("--broker-list", "Kafka 4 removed it; use --bootstrap-server HOST:PORT"),
    ("--initial-controllers", "controller.quorum.voters in the configuration lists the brokers"),
    ("--new-consumer", "Kafka removed it, because all consumers are new; leave it out"),
    ("--no-initial-controllers", "controller.quorum.voters in the configuration lists the brokers"),
    ("--print-metrics", NO_METRICS),
    ("--whitelist", "Kafka 4 removed it; use --include REGEX"),
    ("--zookeeper", "the cluster has no ZooKeeper; use --bootstrap-server HOST:PORT"),
];

/// All tools: the name, and the type that reads the command line and runs the tool.
const TOOLS: &[Tool] = &[
    Tool::new::<acls::Acls>("kafka-acls"),
    Tool::new::<broker_api_versions::BrokerApiVersions>("kafka-broker-api-versions"),
    Tool::new::<cluster::Cluster>("kafka-cluster"),
    Tool::new::<configs::Configs>("kafka-configs"),
    Tool::new::<console_consumer::ConsoleConsumer>("kafka-console-consumer"),
    Tool::new::<console_producer::ConsoleProducer>("kafka-console-producer"),
    Tool::new::<console_share_consumer::ConsoleShareConsumer>("kafka-console-share-consumer"),
    Tool::new::<consumer_groups::ConsumerGroups>("kafka-consumer-groups"),
    Tool::new::<consumer_perf_test::ConsumerPerfTest>("kafka-consumer-perf-test"),
    Tool::new::<delegation_tokens::DelegationTokens>("kafka-delegation-tokens"),
    Tool::new::<delete_records::DeleteRecords>("kafka-delete-records"),
    Tool::new::<get_offsets::GetOffsets>("kafka-get-offsets"),
    Tool::new::<groups::Groups>("kafka-groups"),
    Tool::new::<leader_election::LeaderElection>("kafka-leader-election"),
    Tool::new::<log_dirs::LogDirs>("kafka-log-dirs"),
    Tool::new::<producer_perf_test::ProducerPerfTest>("kafka-producer-perf-test"),
    Tool { name: "kafka-server-start", command: server_start::ServerStart::command, run: server_start::run },
    Tool::new::<server_stop::ServerStop>("kafka-server-stop"),
    Tool::new::<share_groups::ShareGroups>("kafka-share-groups"),
    Tool::new::<storage::Storage>("kafka-storage"),
    Tool::new::<streams_groups::StreamsGroups>("kafka-streams-groups"),
    Tool::new::<topics::Topics>("kafka-topics"),
    Tool::new::<transactions::Transactions>("kafka-transactions"),
];

/// A tool: the fields are its command line.
trait KafkaTool: Parser {
    /// Runs it. The caller prints the error on standard error; a tool whose original prints errors elsewhere does so itself.
    fn run(self) -> Result<ExitCode, Failed>;
}

struct Tool {
    name: &'static str,
    command: fn() -> clap::Command,
    run: fn(&ArgMatches, Serve) -> Result<ExitCode, Failed>,
}

impl Tool {
    const fn new<T: KafkaTool>(name: &'static str) -> Tool {
        let run = |matches: &ArgMatches, _: Serve| T::from_arg_matches(matches).expect("the matches are of this command").run();
        Tool { name, command: T::command, run }
    }

    /// The command line for clap.
    fn command(&self) -> clap::Command {
        let command = (self.command)().name(self.name).version(VERSION).infer_long_args(true);
        command.mut_args(|arg| {
            // An option with another number of values ends at the next option.
            let has_one_value = arg.get_action().takes_values() && arg.get_num_args().is_none_or(|count| count == 1.into());
            let is_option = !arg.is_positional();
            arg.allow_hyphen_values(is_option && has_one_value)
        })
    }

    /// The same, with usage and examples as the user started the tool.
    fn command_as_called(&self, is_link: bool) -> clap::Command {
        let command = self.command();
        if !is_link {
            return command.bin_name(format!("ottla {}", self.name));
        }
        let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
        command.bin_name(self.name).after_help(help.replace("ottla kafka-", "kafka-"))
    }
}

/// A command line that names one of Kafka's tools.
pub struct Call {
    name: String,
    is_link: bool,
    arguments: Vec<OsString>,
}

impl Call {
    /// Finds the tool in the name of the program or in the first word after it. `None`: this is another command line.
    pub fn of(words: impl IntoIterator<Item = OsString>) -> Option<Call> {
        let mut words = words.into_iter();
        let program = words.next()?;
        if let Some(name) = tool_name(&program) {
            return Some(Call { name, is_link: true, arguments: words.collect() });
        }
        let name = tool_name(&words.next()?)?;
        Some(Call { name, is_link: false, arguments: words.collect() })
    }

    /// Runs the tool.
    pub fn run(self, serve: Serve) -> ExitCode {
        let Some(tool) = TOOLS.iter().find(|tool| tool.name == self.name) else {
            eprintln!("error: Ottla has no {}. It has {}.", self.name, names().collect::<Vec<_>>().join(", "));
            return ExitCode::from(UNKNOWN_COMMAND);
        };
        let command = tool.command_as_called(self.is_link);
        let arguments = self.arguments.into_iter().map(|word| with_two_dashes(&command, word)).collect::<Vec<_>>();
        let matches = match command.try_get_matches_from(std::iter::once(OsString::from(self.name)).chain(arguments)) {
            Ok(matches) => matches,
            Err(error) => return explain(&error),
        };
        (tool.run)(&matches, serve).unwrap_or_else(|Failed(sentence)| {
            eprintln!("{}", printable_lines(&sentence));
            ExitCode::from(FAILURE)
        })
    }
}

/// The names of all tools.
pub fn names() -> impl Iterator<Item = &'static str> {
    TOOLS.iter().map(|tool| tool.name)
}

/// The tools as subcommands of `ottla`, for shell completion.
pub fn subcommands() -> impl Iterator<Item = clap::Command> {
    TOOLS.iter().map(Tool::command)
}

/// `kafka-topics` of `/usr/bin/kafka-topics.sh`.
fn tool_name(word: &OsStr) -> Option<String> {
    let name = Path::new(word).file_name()?.to_str()?;
    let name = name.strip_suffix(".sh").unwrap_or(name);
    name.starts_with("kafka-").then(|| name.to_owned())
}

/// `--topic` for `-topic`, if the command has this option.
fn with_two_dashes(command: &clap::Command, word: OsString) -> OsString {
    let option = word.to_str().and_then(|word| word.strip_prefix('-')).map(|word| word.split('=').next().unwrap_or(word));
    let is_long =
        option.is_some_and(|option| option.len() > 1 && command.get_arguments().any(|arg| arg.get_long() == Some(option)));
    if is_long { [OsStr::new("-"), &word].into_iter().collect() } else { word }
}

/// Prints the help, the version, or why the command line is wrong.
fn explain(error: &clap::Error) -> ExitCode {
    // If the reader of the output has closed the pipe, there is nothing to report.
    if error.kind() == ErrorKind::DisplayVersion {
        drop(print(&format!("{VERSION}\n")));
    } else if let Some((option, why)) = advice(error) {
        eprintln!("error: {option} is unknown: {why}");
    } else {
        drop(error.print());
    }
    ExitCode::from(if error.use_stderr() { FAILURE } else { 0 })
}

/// Looks up an unknown option in [`ABSENT`].
fn advice(error: &clap::Error) -> Option<&'static (&'static str, &'static str)> {
    let Some(ContextValue::String(option)) = error.get(ContextKind::InvalidArg) else { return None };
    ABSENT.iter().find(|(absent, _)| absent == option && error.kind() == ErrorKind::UnknownArgument)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(words: &[&str]) -> Option<(String, bool, usize)> {
        Call::of(words.iter().map(OsString::from)).map(|call| (call.name, call.is_link, call.arguments.len()))
    }

    #[test]
    fn the_name_of_the_program_or_its_first_word_chooses_the_tool() {
        let topics = |is_link, count| Some(("kafka-topics".to_owned(), is_link, count));
        assert_eq!(call(&["/usr/bin/kafka-topics.sh", "--list"]), topics(true, 1));
        assert_eq!(call(&["kafka-topics", "kafka-configs"]), topics(true, 1));
        assert_eq!(call(&["./ottla", "kafka-topics.sh", "--list", "x"]), topics(false, 2));
        assert_eq!(call(&["ottla", "topic", "kafka-topics"]), None);
        assert_eq!(call(&["ottla"]), None);
    }

    #[test]
    fn command_lines_are_correct() {
        subcommands().for_each(|command| command.debug_assert());
    }

    #[test]
    fn tools_are_in_alphabetical_order() {
        assert!(names().is_sorted());
    }
}
