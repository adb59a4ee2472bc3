//! `kafka-consumer-groups`: lists, describes, resets and deletes consumer groups.
//!
//! As in Kafka, `kafka-consumer-groups` prints errors from the cluster on standard output, and still exits with code 0. It
//! exits with code 1 if its options are invalid.

mod describe;
pub(super) mod table;

use super::KafkaTool;
use super::client_settings::ClientSettings;
use super::exception::Exception;
use crate::cli::group::ResetTarget;
use crate::cli::{Failed, host_and_port, print};
use crate::client::reset::{self, Adjusted, Move, NoPlan};
use crate::client::{Client, Committer, Failure, Group, Scope, TopicPartition, internal, printable, printable_lines};
use clap::{ArgGroup, Parser};
use ottla_core::coordinator::Pattern;
use ottla_core::protocol::{ErrorCode, Text};
use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use table::Table;

const EXAMPLES: &str = "\
Examples:
  ottla kafka-consumer-groups --list --bootstrap-server 127.0.0.1:9092
  ottla kafka-consumer-groups --describe --group user-service --bootstrap-server 127.0.0.1:9092
  ottla kafka-consumer-groups --reset-offsets --group user-service --topic user-events --to-earliest --dry-run --bootstrap-server 127.0.0.1:9092";

const NO_EXECUTE: &str = "WARN: No action will be performed as the --execute option is missing. In version 5.0, this command will \
    require either --dry-run or --execute to be specified. You should add the --dry-run option explicitly if you are scripting this \
    command and want to keep the current default behavior without prompting.";
/// The states and types that `--list` takes.
const STATES: [&str; 7] = ["PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty", "Assigning", "Reconciling"];
const TYPES: [&str; 2] = ["Classic", "Consumer"];

/// List, describe, reset and delete consumer groups.
#[derive(Debug, Parser)]
#[command(
    after_help = EXAMPLES,
    group = ArgGroup::new("action").required(true),
    mut_group("ResetTarget", |group| group.required(false)),
)]
pub struct ConsumerGroups {
    /// List all groups.
    #[arg(long, group = "action")]
    list: bool,
    /// Show the offsets and the lag of groups, or with --members and --state their members and state.
    #[arg(long, group = "action")]
    describe: bool,
    /// Delete groups with their committed offsets. They must have no members.
    #[arg(long, group = "action")]
    delete: bool,
    /// Change committed offsets. The group must have no members.
    #[arg(long, group = "action")]
    reset_offsets: bool,
    /// Delete the committed offsets of a group for some topics.
    #[arg(long, group = "action")]
    delete_offsets: bool,
    /// Check a regular expression for subscriptions.
    #[arg(long, value_name = "REGEX", group = "action")]
    validate_regex: Option<String>,
    /// Addresses of one or more brokers, separated by commas. The brokers name all others.
    #[arg(
        long,
        value_name = "HOST:PORT",
        required_unless_present = "validate_regex",
        value_delimiter = ',',
        value_parser = host_and_port
    )]
    bootstrap_server: Vec<String>,
    /// File with settings of Kafka's clients.
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// Name of the group. Repeat the option for more groups.
    #[arg(long, conflicts_with = "all_groups")]
    group: Vec<String>,
    /// All groups.
    #[arg(long)]
    all_groups: bool,
    /// A topic, or some of its partitions, such as user-events:0,1. Repeat the option for more topics.
    #[arg(long)]
    topic: Vec<Scope>,
    /// With --reset-offsets: all partitions for which the group has a committed offset.
    #[arg(long)]
    all_topics: bool,
    /// With --describe: show offsets and lag. This is the default.
    #[arg(long, requires = "describe")]
    offsets: bool,
    /// With --describe: show the members.
    #[arg(long, requires = "describe")]
    members: bool,
    /// With --describe: show coordinator and state. With --list: show the states, or only groups in these states, such as stable,empty.
    #[arg(long, value_name = "STATES", num_args = 0..=1, default_missing_value = "")]
    state: Option<String>,
    /// With --list: show the types, or only groups of these types, such as classic,consumer.
    #[arg(long = "type", value_name = "TYPES", num_args = 0..=1, default_missing_value = "", requires = "list")]
    kind: Option<String>,
    /// With --describe: show more columns.
    #[arg(long, requires = "describe")]
    verbose: bool,
    #[command(flatten)]
    target: Option<ResetTarget>,
    /// With --reset-offsets: commit the new offsets.
    #[arg(long, conflicts_with = "dry_run")]
    execute: bool,
    /// With --reset-offsets: only show the new offsets. This is the default.
    #[arg(long)]
    dry_run: bool,
    /// With --reset-offsets: print the new offsets as CSV, for --from-file.
    #[arg(long)]
    export: bool,
    /// Stop retrying after this many milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 30_000)]
    timeout: u64,
}

/// Why the tool did not do what it should.
#[derive(Debug)]
pub enum Trouble {
    /// The options make no sense.
    Usage(Failed),
    /// The cluster refuses: the words on standard output, and the error.
    Cluster(String, Exception),
}

impl From<Failed> for Trouble {
    fn from(failed: Failed) -> Trouble {
        Trouble::Usage(failed)
    }
}

impl From<Failure> for Trouble {
    fn from(failure: Failure) -> Trouble {
        let exception = Exception::from(failure);
        Trouble::Cluster(exception.sentence.clone(), exception)
    }
}

impl From<NoPlan> for Trouble {
    fn from(why: NoPlan) -> Trouble {
        match why {
            NoPlan::Failure(failure) => failure.into(),
            NoPlan::NoOffset(_) | NoPlan::File(_) => Trouble::Usage(Failed(why.to_string())),
        }
    }
}

impl KafkaTool for ConsumerGroups {
    fn run(self) -> Result<ExitCode, Failed> {
        if let Some(regex) = &self.validate_regex {
            let verdict = Pattern::new(regex).map_or_else(|reason| format!("invalid: {reason}"), |_| "valid".to_owned());
            print(&format!("The regular expression `{regex}` is {verdict}.\n"))?;
            return Ok(ExitCode::SUCCESS);
        }
        let mut client = ClientSettings::of_client(self.command_config.as_deref())?.client(self.bootstrap_server.clone())?;
        client.set_patience(Duration::from_millis(self.timeout));
        conclude("consumer", self.act(&mut client))
    }
}

/// Ends the tool for this kind of group. An error from the cluster is printed, and leaves the exit code at 0.
pub(super) fn conclude(kind: &str, outcome: Result<(), Trouble>) -> Result<ExitCode, Failed> {
    match outcome {
        Ok(()) => {}
        Err(Trouble::Usage(failed)) => return Err(failed),
        Err(Trouble::Cluster(words, exception)) => {
            print(&format!("\nError: Executing {kind} group command failed due to {words}\n"))?;
            eprintln!("{exception}");
        }
    }
    Ok(ExitCode::SUCCESS)
}

impl ConsumerGroups {
    fn act(&self, client: &mut Client) -> Result<(), Trouble> {
        if self.list {
            return self.list(client);
        }
        if self.delete_offsets {
            return match (&self.group[..], self.topic.is_empty()) {
                ([group], false) => delete_offsets(client, group, &self.topic),
                _ => usage("Option [delete-offsets] takes the following options: [group], [topic]"),
            };
        }
        if self.group.is_empty() && !self.all_groups {
            let action = if self.describe {
                "describe"
            } else if self.delete {
                "delete"
            } else {
                "reset-offsets"
            };
            return usage(&format!("Option [{action}] takes one of these options: [group], [all-groups]"));
        }
        let groups = if self.all_groups {
            consumers(client, &[], &[])?.into_iter().map(|group| group.0).collect()
        } else {
            self.group.clone()
        };
        if self.describe {
            self.describe(client, &groups)
        } else if self.delete {
            delete(client, &groups)
        } else {
            self.reset(client, &groups)
        }
    }

    fn list(&self, client: &mut Client) -> Result<(), Trouble> {
        let states = filter("states", "state", self.state.as_deref(), &STATES)?;
        let types = filter("types", "types", self.kind.as_deref(), &TYPES)?;
        let mut groups = consumers(client, &states, &types)?;
        groups.iter_mut().for_each(|(name, ..)| *name = printable(name));
        if self.state.is_none() && self.kind.is_none() {
            let names: String = groups.iter().map(|(name, ..)| format!("{name}\n")).collect();
            return Ok(print(&names)?);
        }
        let width = groups.iter().map(|(name, ..)| name.chars().count()).max().unwrap_or(0).max(15) + 10;
        let line = |name: &str, kind: &str, state: &str| {
            let kind = self.kind.as_ref().map(|_| format!(" {kind:<20}")).unwrap_or_default();
            let state = self.state.as_ref().map(|_| format!(" {state:<20}")).unwrap_or_default();
            format!("{name:<width$}{kind}{state}\n")
        };
        let header = line("GROUP", "TYPE", "STATE");
        let lines: String = groups.iter().map(|(name, kind, state)| line(name, kind, state)).collect();
        Ok(print(&format!("{header}{lines}"))?)
    }

    fn describe(&self, client: &mut Client, groups: &[String]) -> Result<(), Trouble> {
        if usize::from(self.members) + usize::from(self.offsets) + usize::from(self.state.is_some()) > 1 {
            return usage("Option [describe] takes at most one of these options: [members], [offsets], [state]");
        }
        if self.state.as_ref().is_some_and(|states| !states.is_empty()) {
            return usage("Option [describe] does not take a value for [state]");
        }
        let described = groups.iter().map(|group| client.group(group)).collect::<Result<Vec<Group>, Failure>>();
        let described = described.map_err(|failure| {
            let exception = Exception::from(failure);
            Trouble::Cluster(exception.to_string(), exception)
        })?;
        for group in &described {
            if self.members {
                describe::members(group, self.verbose)?;
            } else if self.state.is_some() {
                describe::state(group, self.verbose)?;
            } else {
                describe::offsets(client, group, self.verbose)?;
            }
        }
        Ok(())
    }

    fn reset(&self, client: &mut Client, groups: &[String]) -> Result<(), Trouble> {
        if !self.execute && !self.dry_run {
            eprintln!("{NO_EXECUTE}");
        }
        let Some(target) = &self.target else {
            return usage(
                "Option '[reset-offsets]' requires one of the following scenarios: [to-offset], [shift-by], [to-datetime], \
                 [by-duration], [to-earliest], [to-latest], [to-current], [from-file]",
            );
        };
        if self.topic.is_empty() && !self.all_topics && target.from_file.is_none() {
            return usage("One of the reset scopes should be defined: --all-topics, --topic.");
        }
        let file = target.rows(client, groups)?;
        if let Some(path) = &target.from_file
            && let Some(group) = self.group.iter().find(|group| !file.iter().any(|row| row.is_for(group)))
        {
            return usage(&format!("{} has no row for the group {group:?}", path.display()));
        }
        // All plans come before the first commit, so that a mistake changes no group.
        let mut plans = Vec::new();
        for group in groups {
            // A dry run with --export is a backup of the offsets, and must have all groups.
            if self.execute
                && let Err(why) = internal::check_group(group)
            {
                eprintln!("Error: {}", Exception::internal(&why, "group reset").sentence);
                continue;
            }
            let state = match client.group(group) {
                Ok(found) => found.state,
                Err(failure) if failure.is(ErrorCode::GroupIdNotFound) => Text::from("Dead"),
                Err(failure) => return Err(failure.into()),
            };
            if !["Empty", "Dead"].contains(&state.as_str()) {
                let group = printable(group);
                print(&format!(
                    "\nError: Assignments can only be reset if the group '{group}' is inactive, but the current state is {state}.\n"
                ))?;
                continue;
            }
            plans.push((group, target.plan(client, group, &self.topic, &file)?));
        }
        let mut rows = Vec::new();
        for (group, plan) in plans {
            plan.iter().try_for_each(|(at, change)| warn(at, change))?;
            if self.execute && !plan.is_empty() {
                client.commit(group, Committer::OUTSIDE, &reset::offsets(&plan))?;
            }
            rows.extend(plan.into_iter().map(|(at, change)| (group.clone(), at, change.then)));
        }
        if self.export {
            return print_export(&rows, groups.len() > 1);
        }
        let mut table = Table::new(&[("GROUP", 15), ("TOPIC", 15), ("PARTITION", 10), ("NEW-OFFSET", 0)]);
        for (group, at, then) in rows {
            table.row(vec![group, at.topic.to_string(), at.partition.to_string(), then.to_string()], &["GROUP", "TOPIC"]);
        }
        Ok(print(&format!("\n{}\n", table.lines().join("\n")))?)
    }
}

/// Deletes a group's offsets of these topics, and prints the result for each partition.
pub(super) fn delete_offsets(client: &mut Client, group: &str, topics: &[Scope]) -> Result<(), Trouble> {
    internal::check_group(group).map_err(|why| Failed(Exception::internal(&why, "group delete-offsets").sentence))?;
    let (mut partitions, mut absent) = (BTreeSet::new(), Vec::new());
    for scope in topics {
        match Scope::partitions(client, std::slice::from_ref(scope)) {
            Ok(found) => partitions.extend(found),
            Err(failure) if failure.is_unknown_topic() => absent.push((&scope.topic, Exception::from(failure))),
            Err(failure) => return Err(failure.into()),
        }
    }
    let (words, rows) = match client.delete_offsets(group, &partitions) {
        Ok(answers) => {
            let is_done = answers.values().all(Result::is_ok);
            let words = if is_done {
                format!("Request succeeded for deleting offsets from group {}.", printable(group))
            } else {
                "\nError: Encountered some partition-level error, see the follow-up details.".to_owned()
            };
            let status = |answer: Result<(), Failure>| {
                answer.map_or_else(|failure| format!("Error: {}", Exception::from(failure)), |()| "Successful".to_owned())
            };
            (words, answers.into_iter().map(|(at, answer)| (at, status(answer))).collect::<Vec<_>>())
        }
        Err(failure) => {
            let exception = Exception::from(failure);
            let status = format!("Error: {exception}");
            (format!("\nError: {}", exception.sentence), partitions.into_iter().map(|at| (at, status.clone())).collect())
        }
    };
    let mut table = Table::new(&[("TOPIC", 15), ("PARTITION", 10), ("STATUS", 15)]);
    for (topic, exception) in absent {
        table.row(vec![topic.to_string(), "-".to_owned(), format!("Error: {exception}")], &["TOPIC"]);
    }
    for (at, status) in rows {
        table.row(vec![at.topic.to_string(), at.partition.to_string(), status], &["TOPIC"]);
    }
    Ok(print(&format!("{words}\n\n{}\n", table.lines().join("\n")))?)
}

/// Prints new offsets for `--export`.
pub(super) fn print_export(rows: &[(String, TopicPartition, i64)], has_groups: bool) -> Result<(), Trouble> {
    let text = export(rows, has_groups).map_err(|error| Failed(format!("the export failed: {error}")))?;
    // A file must keep the names as they are, for --from-file.
    Ok(print(&if std::io::stdout().is_terminal() { printable_lines(&text) } else { text })?)
}

/// The CSV for `--from-file`, with an empty line after it.
fn export(rows: &[(String, TopicPartition, i64)], has_groups: bool) -> csv::Result<String> {
    let mut writer = csv::Writer::from_writer(Vec::new());
    for (group, at, offset) in rows {
        let cells = [group.clone(), at.topic.to_string(), at.partition.to_string(), offset.to_string()];
        writer.write_record(&cells[usize::from(!has_groups)..])?;
    }
    writer.flush()?;
    Ok(format!("{}\n", String::from_utf8_lossy(writer.get_ref())))
}

fn usage(sentence: &str) -> Result<(), Trouble> {
    Err(Trouble::Usage(Failed(sentence.to_owned())))
}

/// The names of a filter such as `stable,empty`. Brokers ignore case.
pub(super) fn filter(what: &str, singular: &str, text: Option<&str>, valid: &[&str]) -> Result<Vec<Text>, Trouble> {
    let Some(text) = text.filter(|text| !text.is_empty()) else { return Ok(Vec::new()) };
    let names: Vec<Text> = text.split(',').map(|name| Text::from(name.trim())).collect();
    if names.iter().all(|name| valid.iter().any(|valid| valid.eq_ignore_ascii_case(name))) {
        return Ok(names);
    }
    Err(Trouble::Usage(Failed(format!("Invalid {singular} list '{text}'. Valid {what} are: {}", valid.join(", ")))))
}

/// Name, type and state of all groups of consumers. Other groups, such as those of Kafka Connect, are left out.
fn consumers(client: &mut Client, states: &[Text], types: &[Text]) -> Result<Vec<(String, String, String)>, Failure> {
    let groups = client.groups(states, types)?.into_iter();
    let is_consumer = |kind: &str, protocol: &str| {
        TYPES.iter().any(|known| known.eq_ignore_ascii_case(kind)) && ["", "consumer"].contains(&protocol)
    };
    let groups = groups.filter(|group| is_consumer(&group.group_type, &group.protocol_type));
    let capitalized =
        |kind: &str| TYPES.iter().find(|known| known.eq_ignore_ascii_case(kind)).map_or("", |known| known).to_owned();
    Ok(groups.map(|group| (group.group_id.to_string(), capitalized(&group.group_type), group.group_state.to_string())).collect())
}

fn delete(client: &mut Client, groups: &[String]) -> Result<(), Trouble> {
    let mut deleted = Vec::new();
    let mut failed = String::new();
    for group in groups {
        let allowed = internal::check_group(group).map_err(|why| Exception::internal(&why, "group delete"));
        match allowed.and_then(|()| Ok(client.delete_group(group)?)) {
            Ok(()) => deleted.push(printable(group)),
            Err(exception) => {
                failed.push_str(&format!("* Group '{}' could not be deleted due to: {exception}\n", printable(group)));
            }
        }
    }
    let deleted = deleted.join("', '");
    let text = if failed.is_empty() {
        format!("Deletion of requested consumer groups ('{deleted}') was successful.\n")
    } else {
        let rest = format!("\nThese consumer groups were deleted successfully: '{deleted}'\n");
        let rest = if deleted.is_empty() { "" } else { &rest };
        format!("\nError: Deletion of some consumer groups failed:\n{failed}{rest}")
    };
    Ok(print(&text)?)
}

/// Says why a new offset is not the one that was asked for.
pub(super) fn warn(at: &TopicPartition, change: &Move) -> Result<(), Trouble> {
    let TopicPartition { topic, partition } = at;
    let outside = |offset: i64, relation: &str| {
        eprintln!(
            "WARN New offset ({offset}) is {relation} offset for topic partition {topic}-{partition}. Value will be set to {}",
            change.then
        );
    };
    match change.adjusted {
        None => {}
        Some(Adjusted::TooHigh(offset)) => outside(offset, "higher than latest"),
        Some(Adjusted::TooLow(offset)) => outside(offset, "lower than earliest"),
        Some(Adjusted::AfterLastRecord) => {
            print(&format!("\nWarn: Partition {partition} from topic {topic} is empty. Falling back to latest known offset.\n"))?
        }
    }
    Ok(())
}
