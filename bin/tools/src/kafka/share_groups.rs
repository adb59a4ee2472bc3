//! `kafka-share-groups`: lists, describes, resets and deletes share groups.
//!
//! As in Kafka, the tool prints most errors from the cluster on standard output, and still exits with code 0. It exits with
//! code 1 if its options are invalid, or if the cluster refuses a reset.

mod describe;

use super::KafkaTool;
use super::bootstrap::Bootstrap;
use super::consumer_groups::table::Table;
use super::consumer_groups::{Trouble, conclude, filter, warn};
use super::exception::Exception;
use super::group_list::{listing, states};
use crate::cli::{Failed, print};
use crate::client::reset::{self, Goal};
use crate::client::{Client, Failure, GroupType, Scope, printable};
use crate::datetime::datetime;
use clap::{ArgGroup, Parser};
use ottla_core::protocol::ErrorCode;
use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::Duration;

const EXAMPLES: &str = "\
Examples:
  ottla kafka-share-groups --list --state --bootstrap-server 127.0.0.1:9092
  ottla kafka-share-groups --describe --group workers --bootstrap-server 127.0.0.1:9092
  ottla kafka-share-groups --reset-offsets --group workers --topic user-events --to-earliest --dry-run --bootstrap-server 127.0.0.1:9092";

const STATES: [&str; 3] = ["Stable", "Empty", "Dead"];

/// List, describe, reset and delete share groups.
#[derive(Debug, Parser)]
#[command(after_help = EXAMPLES, group = ArgGroup::new("action").required(true))]
pub struct ShareGroups {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// List all share groups.
    #[arg(long, group = "action")]
    list: bool,
    /// Show the start offsets and the lag of groups, or with --members and --state their members and state.
    #[arg(long, group = "action", requires = "groups")]
    describe: bool,
    /// Delete groups with their offsets. They must have no members.
    #[arg(long, group = "action", requires = "groups", conflicts_with_all = ["topic", "dry_run"])]
    delete: bool,
    /// Change the start offsets of one group. The group must have no members.
    #[arg(long, group = "action", requires_all = ["groups", "topics", "target", "mode"])]
    reset_offsets: bool,
    /// Delete the offsets of one group for some topics. The group must have no members.
    #[arg(long, group = "action", requires_all = ["groups", "topic"], conflicts_with_all = ["all_topics", "dry_run"])]
    delete_offsets: bool,
    /// Name of the group. Repeat the option for more groups.
    #[arg(long, group = "groups")]
    group: Vec<String>,
    /// All share groups.
    #[arg(long, group = "groups")]
    all_groups: bool,
    /// A topic; with --reset-offsets also some of its partitions, such as jobs:0,1. Repeat the option for more topics.
    #[arg(long, group = "topics")]
    topic: Vec<Scope>,
    /// With --reset-offsets: all partitions in which the group has an offset.
    #[arg(long, group = "topics")]
    all_topics: bool,
    /// With --describe: show offsets and lag. This is the default.
    #[arg(long, group = "view", requires = "describe")]
    offsets: bool,
    /// With --describe: show the members.
    #[arg(long, group = "view", requires = "describe")]
    members: bool,
    /// With --describe: show coordinator and state. With --list: show the states, or only groups in these states, such as stable,empty.
    #[arg(long, group = "view", value_name = "STATES", num_args = 0..=1, default_missing_value = "")]
    state: Option<String>,
    /// With --describe: also show the epochs.
    #[arg(long, requires = "describe")]
    verbose: bool,
    /// With --reset-offsets: deliver all records again.
    #[arg(long, group = "target")]
    to_earliest: bool,
    /// With --reset-offsets: skip all existing records.
    #[arg(long, group = "target")]
    to_latest: bool,
    /// With --reset-offsets: start at this time, such as 2026-01-31T18:30:00.000. The default time zone is UTC.
    #[arg(long, group = "target", value_name = "TIME", value_parser = datetime)]
    to_datetime: Option<i64>,
    /// With --reset-offsets: store the new offsets.
    #[arg(long, group = "mode")]
    execute: bool,
    /// With --reset-offsets: only show the new offsets.
    #[arg(long, group = "mode")]
    dry_run: bool,
    /// Stop retrying after this many milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 30_000)]
    timeout: u64,
}

impl KafkaTool for ShareGroups {
    fn run(self) -> Result<ExitCode, Failed> {
        let mut client = self.bootstrap.client()?;
        client.set_patience(Duration::from_millis(self.timeout));
        conclude("share", self.act(&mut client))
    }
}

impl ShareGroups {
    fn act(&self, client: &mut Client) -> Result<(), Trouble> {
        if self.list {
            return self.list(client);
        }
        if self.reset_offsets || self.delete_offsets {
            let [group] = &self.group[..] else { return Err(Failed("Name exactly one group with --group.".to_owned()).into()) };
            return if self.reset_offsets { self.reset(client, group) } else { self.delete_offsets(client, group) };
        }
        let groups = if self.all_groups {
            states(client, GroupType::Share, &[])?.into_keys().collect()
        } else {
            self.group.iter().cloned().collect()
        };
        if self.describe { self.describe(client, &groups) } else { delete(client, &groups) }
    }

    fn list(&self, client: &mut Client) -> Result<(), Trouble> {
        let groups = states(client, GroupType::Share, &filter("states", "state", self.state.as_deref(), &STATES)?)?;
        Ok(print(&listing(groups, self.state.is_some()))?)
    }

    fn describe(&self, client: &mut Client, groups: &BTreeSet<String>) -> Result<(), Trouble> {
        if self.state.as_ref().is_some_and(|states| !states.is_empty()) {
            return Err(Failed("With --describe, --state takes no value.".to_owned()).into());
        }
        for name in groups {
            let group = client.group_of_type(GroupType::Share, name).map_err(Exception::from);
            let group = group.map_err(|exception| Trouble::Cluster(exception.to_string(), exception))?;
            let view = describe::View { group: &group, is_verbose: self.verbose };
            let text = if self.members {
                view.members()
            } else if self.state.is_some() {
                view.state()
            } else {
                view.offsets(&client.late_share_offsets(name)?)
            };
            print(&text)?;
        }
        Ok(())
    }

    fn reset(&self, client: &mut Client, group: &str) -> Result<(), Trouble> {
        let refused = |failure: Failure| Trouble::Usage(Failed(Exception::from(failure).sentence));
        match client.group_of_type(GroupType::Share, group) {
            Ok(found) if !found.members.is_empty() => {
                return Err(Failed(format!("Share group '{}' is not empty.", printable(group))).into());
            }
            Err(failure) if !failure.is(ErrorCode::GroupIdNotFound) => return Err(refused(failure)),
            Ok(_) | Err(_) => {}
        }
        let partitions = if self.all_topics {
            client.share_offsets(group)?.into_keys().collect()
        } else {
            Scope::partitions(client, &self.topic)?
        };
        let goal = self.to_datetime.map_or(if self.to_latest { Goal::Latest } else { Goal::Earliest }, Goal::Time);
        let plan = reset::plan(client, group, &partitions.into_iter().map(|at| (at, goal)).collect())?;
        let mut table = Table::new(&[("GROUP", 15), ("TOPIC", 15), ("PARTITION", 10), ("NEW-OFFSET", 0)]);
        for (at, change) in &plan {
            warn(at, change)?;
            table.row(
                vec![group.to_owned(), at.topic.to_string(), at.partition.to_string(), change.then.to_string()],
                &["GROUP", "TOPIC"],
            );
        }
        if plan.is_empty() {
            eprintln!("WARN Share group '{}' has no offsets, so nothing changes.", printable(group));
        } else if self.execute {
            client
                .alter_share_offsets(group, &plan.into_iter().map(|(at, change)| (at, change.then)).collect())
                .map_err(refused)?;
        }
        Ok(print(&format!("\n{}\n", table.lines().join("\n")))?)
    }

    fn delete_offsets(&self, client: &mut Client, group: &str) -> Result<(), Trouble> {
        if self.topic.iter().any(|scope| *scope != Scope::whole(&scope.topic)) {
            return Err(Failed("--delete-offsets takes whole topics. Leave the partitions out.".to_owned()).into());
        }
        let topics = self.topic.iter().map(|scope| scope.topic.clone()).collect();
        let error = |failure: Failure| format!("Error: {}", Exception::from(failure).sentence);
        let results = match client.delete_share_offsets(group, &topics) {
            Ok(results) => results,
            Err(failure) => {
                print(&format!("\n{}\n", error(failure.clone())))?;
                topics.into_iter().map(|topic| (topic, Err(failure.clone()))).collect()
            }
        };
        let mut table = Table::new(&[("TOPIC", 15), ("STATUS", 0)]);
        for (topic, result) in results {
            table.row(vec![topic.to_string(), result.map_or_else(error, |()| "Successful".to_owned())], &["TOPIC"]);
        }
        Ok(print(&format!("\n{}\n", table.lines().join("\n")))?)
    }
}

fn delete(client: &mut Client, groups: &BTreeSet<String>) -> Result<(), Trouble> {
    // DeleteGroups would also delete a group of another type.
    let states = states(client, GroupType::Share, &[])?;
    let (mut deleted, mut failed) = (Vec::new(), Vec::new());
    for group in groups {
        let name = format!("'{}'", printable(group));
        let outcome = match states.get(group).map(String::as_str) {
            None => Err(Exception::illegal_argument(format!("Group {name} is not a share group."))),
            Some("Empty") => client.delete_group(group).map_err(Exception::from),
            Some(_) => Err(Exception::of_broker(ErrorCode::NonEmptyGroup, Some(&format!("Share group {name} is not EMPTY.")))),
        };
        match outcome {
            Ok(()) => deleted.push(name),
            Err(exception) => failed.push(format!("* Group {name} could not be deleted due to: {exception}\n")),
        }
    }
    let names = deleted.join(", ");
    if failed.is_empty() {
        return Ok(print(&format!("Deletion of requested share groups ({names}) was successful.\n"))?);
    }
    failed.extend((!deleted.is_empty()).then(|| format!("\nThese share groups were deleted successfully: {names}\n")));
    Ok(print(&format!("\nError: Deletion of some share groups failed:\n{}", failed.concat()))?)
}
