//! `kafka-streams-groups`: lists, describes, resets and deletes the groups of applications with `group.protocol=streams`.
//!
//! As in Kafka, the tool prints errors from the cluster on standard output. It exits with code 1 if one ends the command.

mod application;
mod describe;

use super::KafkaTool;
use super::bootstrap::Bootstrap;
use super::consumer_groups::table::Table;
use super::consumer_groups::{Trouble, delete_offsets, filter, print_export, warn};
use super::exception::Exception;
use super::group_list::{listing, states};
use crate::cli::group::ResetTarget;
use crate::cli::{Failed, print};
use crate::client::{Client, Committer, Failure, GroupType, Scope, printable, reset};
use application::Application;
use clap::{ArgGroup, Parser};
use ottla_core::protocol::ErrorCode;
use std::process::ExitCode;
use std::time::Duration;

const EXAMPLES: &str = "\
Examples:
  ottla kafka-streams-groups --list --state --bootstrap-server 127.0.0.1:9092";

const STATES: [&str; 6] = ["Empty", "NotReady", "Stable", "Assigning", "Reconciling", "Dead"];

/// List, describe, reset and delete the groups of Kafka Streams applications.
#[derive(Debug, Parser)]
#[command(
    after_help = EXAMPLES,
    group = ArgGroup::new("action").required(true),
    mut_group("ResetTarget", |group| group.required(false)),
)]
pub struct StreamsGroups {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// List all streams groups.
    #[arg(long, group = "action")]
    list: bool,
    /// Show the lag of running applications, or with --members and --state their tasks and state.
    #[arg(long, group = "action", requires = "groups")]
    describe: bool,
    /// Delete groups with their topologies and offsets. They must have no members.
    #[arg(long, group = "action", requires = "groups", conflicts_with_all = ["topics", "dry_run", "delete_internal_topic"])]
    delete: bool,
    /// Change the offsets of input topics. The group must have no members.
    #[arg(long, group = "action", requires_all = ["groups", "mode"])]
    reset_offsets: bool,
    /// Delete a group's offsets of input topics. The group must have no members.
    #[arg(long, group = "action", requires_all = ["groups", "topics"], conflicts_with_all = ["all_groups", "dry_run", "internal"])]
    delete_offsets: bool,
    /// Name of the group, which is the application.id. Repeat the option for more groups.
    #[arg(long, group = "groups")]
    group: Vec<String>,
    /// All streams groups.
    #[arg(long, group = "groups")]
    all_groups: bool,
    /// An input topic, or some of its partitions, such as orders:0,1. Repeat the option for more topics.
    #[arg(long, group = "topics", value_name = "TOPIC")]
    input_topic: Vec<Scope>,
    /// All partitions of source topics in which the group has offsets.
    #[arg(long, group = "topics")]
    all_input_topics: bool,
    /// With --reset-offsets --execute: also delete this changelog or repartition topic. Repeat the option for more topics.
    #[arg(long, group = "internal", value_name = "TOPIC")]
    delete_internal_topic: Vec<String>,
    /// With --delete or --reset-offsets --execute: also delete the application's changelog and repartition topics.
    #[arg(long, group = "internal")]
    delete_all_internal_topics: bool,
    /// With --describe: show the lag. This is the default.
    #[arg(long, group = "view", requires = "describe")]
    offsets: bool,
    /// With --describe: show the members and their tasks.
    #[arg(long, group = "view", requires = "describe")]
    members: bool,
    /// With --describe: show coordinator and state. With --list: show the states, or only groups in these states, such as stable,notready.
    #[arg(long, group = "view", value_name = "STATES", num_args = 0..=1, default_missing_value = "")]
    state: Option<String>,
    /// With --describe: show more columns.
    #[arg(long, requires = "describe")]
    verbose: bool,
    #[command(flatten)]
    target: Option<ResetTarget>,
    /// With --reset-offsets: commit the new offsets.
    #[arg(long, group = "mode")]
    execute: bool,
    /// With --reset-offsets: only show the new offsets.
    #[arg(long, group = "mode")]
    dry_run: bool,
    /// With --reset-offsets: print the new offsets as CSV, for --from-file.
    #[arg(long)]
    export: bool,
    /// Stop retrying after this many milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 30_000)]
    timeout: u64,
}

impl KafkaTool for StreamsGroups {
    fn run(self) -> Result<ExitCode, Failed> {
        let mut client = self.bootstrap.client()?;
        client.set_patience(Duration::from_millis(self.timeout));
        match self.act(&mut client) {
            Ok(()) => Ok(ExitCode::SUCCESS),
            Err(Trouble::Usage(failed)) => Err(failed),
            Err(Trouble::Cluster(_, exception)) => {
                print(&format!("\nError: Executing streams group command failed due to {exception}\n"))?;
                Ok(ExitCode::FAILURE)
            }
        }
    }
}

impl StreamsGroups {
    fn act(&self, client: &mut Client) -> Result<(), Trouble> {
        if self.list {
            return self.list(client);
        }
        let groups =
            if self.all_groups { states(client, GroupType::Streams, &[])?.into_keys().collect() } else { self.group.clone() };
        if self.delete {
            return self.delete(client, &groups);
        }
        if self.reset_offsets {
            return self.reset(client, &groups);
        }
        for group in &groups {
            let application = Application::read(client, group)?;
            if self.delete_offsets {
                let topics = self.inputs(client, &application)?;
                delete_offsets(client, group, &topics)?;
            } else if self.members {
                print(&describe::members(&application, self.verbose))?;
            } else if self.state.is_some() {
                print(&describe::state(client, &application, self.verbose)?)?;
            } else {
                print(&describe::offsets(client, &application, self.verbose)?)?;
            }
        }
        Ok(())
    }

    fn list(&self, client: &mut Client) -> Result<(), Trouble> {
        let mut wanted = filter("states", "state", self.state.as_deref(), &STATES)?;
        // Kafka's brokers know this state by another name.
        wanted.extend(wanted.iter().any(|state| state.eq_ignore_ascii_case("NotReady")).then(|| "not_ready".into()));
        Ok(print(&listing(states(client, GroupType::Streams, &wanted)?, self.state.is_some()))?)
    }

    /// The input topics that the options name.
    fn inputs(&self, client: &mut Client, application: &Application) -> Result<Vec<Scope>, Failure> {
        if !self.all_input_topics {
            return Ok(self.input_topic.clone());
        }
        let committed = client.committed(&application.group.group_id, None)?;
        let scopes = application.sources().filter_map(|topic| {
            let partitions: Vec<_> =
                committed.keys().filter(|at| at.topic == *topic).map(|at| at.partition.to_string()).collect();
            (!partitions.is_empty()).then(|| format!("{topic}:{}", partitions.join(",")))
        });
        scopes.map(|scope| scope.parse().map_err(Failure::Nonsense)).collect()
    }

    /// The internal topics that the options name.
    fn internal_topics(&self, application: &Application) -> Result<Vec<String>, Failed> {
        let own = application.internal_topics();
        if let Some(topic) = self.delete_internal_topic.iter().find(|topic| !own.contains(topic)) {
            return Err(Failed(format!("{topic:?} is no internal topic of the group {:?}.", application.group.group_id)));
        }
        Ok(if self.delete_all_internal_topics { own } else { self.delete_internal_topic.clone() })
    }

    fn reset(&self, client: &mut Client, groups: &[String]) -> Result<(), Trouble> {
        let target =
            self.target.as_ref().ok_or_else(|| Failed("--reset-offsets needs a target, such as --to-earliest.".to_owned()))?;
        if self.input_topic.is_empty() && !self.all_input_topics && target.from_file.is_none() {
            return Err(Failed("--reset-offsets needs --input-topic or --all-input-topics.".to_owned()).into());
        }
        let (file, mut plans, mut rows) = (target.rows(client, groups)?, Vec::new(), Vec::new());
        // All plans come before the first commit, so that a mistake changes no group.
        for group in groups {
            let application = Application::read(client, group)?;
            let topics = self.inputs(client, &application)?;
            if let Some(why) = application.why_no_reset(&topics) {
                print(&format!("\nError: {why}\n"))?;
            } else if target.from_file.is_some() && !file.iter().any(|row| row.is_for(group)) {
                return Err(Failed(format!("The file has no row for the group {group:?}.")).into());
            } else {
                // A plan without topics would cover the repartition topics, too.
                let has_plan = !topics.is_empty() || target.from_file.is_some();
                let plan = has_plan.then(|| target.plan(client, group, &topics, &file)).transpose()?.unwrap_or_default();
                plans.push((group, plan, self.internal_topics(&application)?));
            }
        }
        for (group, plan, internal) in plans {
            plan.iter().try_for_each(|(at, change)| warn(at, change))?;
            if self.execute && !plan.is_empty() {
                client.commit(group, Committer::OUTSIDE, &reset::offsets(&plan))?;
            }
            if self.execute {
                delete_topics(client, &internal)?;
            }
            rows.extend(plan.into_iter().map(|(at, change)| (group.clone(), at, change.then)));
        }
        if self.export {
            return print_export(&rows, self.group.len() != 1);
        }
        let mut table = Table::new(&[("GROUP", 30), ("TOPIC", 30), ("PARTITION", 10), ("NEW-OFFSET", 15)]);
        for (group, at, offset) in rows {
            table.row(vec![group, at.topic.to_string(), at.partition.to_string(), offset.to_string()], &[]);
        }
        Ok(print(&format!("\n{}\n", table.lines().join("\n")))?)
    }

    fn delete(&self, client: &mut Client, groups: &[String]) -> Result<(), Trouble> {
        let (mut deleted, mut failed, mut internal) = (Vec::new(), Vec::new(), Vec::new());
        for group in groups {
            let name = format!("'{}'", printable(group));
            match delete_group(client, group, &name) {
                Ok(application) => {
                    internal.extend(self.internal_topics(&application)?);
                    deleted.push(name);
                }
                Err(exception) => failed.push(format!("* Group {name} could not be deleted due to: {exception}\n")),
            }
        }
        let names = deleted.join(", ");
        if failed.is_empty() {
            print(&format!("Deletion of requested streams groups ({names}) was successful.\n"))?;
        } else {
            failed.extend((!deleted.is_empty()).then(|| format!("\nThese streams groups were deleted successfully: {names}.\n")));
            print(&format!("\nError: Deletion of some streams groups failed:\n{}", failed.concat()))?;
        }
        if !internal.is_empty() {
            delete_topics(client, &internal)?;
            print(&format!("Deletion of associated internal topics of the streams groups ({names}) was successful.\n"))?;
        }
        Ok(())
    }
}

/// Describes the group first, because DeleteGroups would also delete a group of another type.
fn delete_group(client: &mut Client, group: &str, name: &str) -> Result<Application, Exception> {
    let application = match Application::read(client, group) {
        Err(failure) if failure.is(ErrorCode::GroupIdNotFound) => {
            return Err(Exception::illegal_argument(format!("Group {name} does not exist or is not a streams group.")));
        }
        found => found?,
    };
    if !application.group.members.is_empty() {
        return Err(Exception::of_broker(ErrorCode::NonEmptyGroup, Some(&format!("Streams group {name} is not EMPTY."))));
    }
    client.delete_group(group)?;
    Ok(application)
}

/// A topic may be gone already, or was never created.
fn delete_topics(client: &mut Client, topics: &[String]) -> Result<(), Failure> {
    topics
        .iter()
        .filter_map(|topic| client.delete_topic(topic).err())
        .find(|failure| !failure.is_unknown_topic())
        .map_or(Ok(()), Err)
}
