//! `ottla group`: lists, describes, resets and deletes consumer groups.
//!
//! `ottla group` works with groups of every type, whichever client library their members use. The flags of Kafka's
//! `kafka-consumer-groups` have the same names here.

mod offsets_file;

use super::force::Force;
use super::names::GroupName;
use super::output::{Cell, Report, Section};
use super::{Failed, Print, Reach};
use crate::client::reset::{self, Adjusted, Goal, Move, NoPlan};
use crate::client::{Assignment, Client, Committer, Failure, Group, GroupType, Scope, TopicPartition, internal, lag, printable};
use crate::datetime::{datetime, duration, now_ms};
use crate::text_file;
use offsets_file::Row;
use ottla_core::limits::DECOMPRESSED_BYTES_MAX;
use ottla_core::protocol::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla group list
  ottla group describe billing
  ottla group reset billing --topic orders --to-earliest";

/// A verb of `ottla group`.
#[derive(Debug, clap::Subcommand)]
pub enum GroupCommand {
    /// List all groups with type and state. The column INTERNAL marks those that Ottla keeps for itself.
    #[command(visible_long_flag_alias = "list", after_help = "Example:\n  ottla group list")]
    List {
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// Show the members of a group, and its offsets and lag in each partition.
    ///
    /// In the output, the LAG column counts the records after the group's committed offset. The LAG SECONDS column shows the age
    /// of the oldest of these records. For a share group, the columns count the waiting, locked and dead records.
    #[command(
        visible_long_flag_alias = "describe",
        after_help = "Examples:\n  ottla group describe billing\n  ottla group describe billing --output json"
    )]
    Describe {
        #[command(flatten)]
        group: GroupName,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// Reset the offsets of a group, so that its consumers reread or skip records.
    ///
    /// By default, the command only prints the new offsets. To commit them, stop all consumers of the group and add --execute.
    ///
    /// A share group gets new start offsets. Its consumers then get all records from there on, also those that they have
    /// acknowledged. A group that does not exist becomes a consumer group.
    #[command(
        visible_long_flag_alias = "reset-offsets",
        after_help = "Examples:\n  ottla group reset billing --topic orders --to-earliest\n  \
                      ottla group reset billing --topic orders:0,1 --by-duration PT1H --execute"
    )]
    Reset(Reset),
    /// Delete a consumer group and its committed offsets. Stop the group's consumers first.
    #[command(visible_long_flag_alias = "delete", after_help = "Example:\n  ottla group delete billing")]
    Delete {
        #[command(flatten)]
        group: GroupName,
        #[command(flatten)]
        force: Force,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// Delete the committed offsets of a group for some topics. Stop the consumers of these topics first.
    #[command(
        visible_long_flag_alias = "delete-offsets",
        after_help = "Example:\n  ottla group delete-offsets billing --topic orders"
    )]
    DeleteOffsets {
        #[command(flatten)]
        group: GroupName,
        /// Select a topic (`orders`) or some of its partitions (`orders:0,2`). Repeat the option for more topics.
        #[arg(long, required = true)]
        topic: Vec<Scope>,
        #[command(flatten)]
        force: Force,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
}

/// The command line of `ottla group reset`.
#[derive(Debug, clap::Args)]
pub struct Reset {
    #[command(flatten)]
    group: GroupName,
    /// Select a topic (`orders`) or some of its partitions (`orders:0,2`). Repeat the option for more topics.
    #[arg(long, required_unless_present_any = ["all_topics", "from_file"], conflicts_with_all = ["all_topics", "from_file"])]
    topic: Vec<Scope>,
    /// Reset every partition for which the group has a committed offset.
    #[arg(long, conflicts_with = "from_file")]
    all_topics: bool,
    #[command(flatten)]
    target: ResetTarget,
    /// Commit the new offsets. Without this flag, the command only prints them.
    #[arg(long, conflicts_with = "dry_run")]
    execute: bool,
    /// Print the new offsets, but do not commit them. This is the default unless you give --execute.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    force: Force,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    print: Print,
}

/// Where the group should continue.
#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub struct ResetTarget {
    /// Reset the group's offsets to the earliest offset, so that it reads all records again.
    #[arg(long)]
    to_earliest: bool,
    /// Reset the group's offsets to the latest offset, so that it skips all existing records.
    #[arg(long)]
    to_latest: bool,
    /// Keep the group's committed offsets. If a partition has no committed offset, use its latest offset.
    #[arg(long)]
    to_current: bool,
    /// Reset the group's offset to this value in each selected partition.
    #[arg(long, value_name = "OFFSET")]
    to_offset: Option<i64>,
    /// Add this number to the group's committed offsets. A positive number skips records; a negative number rereads them.
    #[arg(long, value_name = "RECORDS", allow_negative_numbers = true)]
    shift_by: Option<i64>,
    /// Reset the group's offsets to the first record at or after this time, such as 2026-01-31T18:30:00.000. The default time
    /// zone is UTC.
    #[arg(long, value_name = "TIME", value_parser = datetime)]
    to_datetime: Option<i64>,
    /// Reset the group's offsets to the current time minus this duration. Use ISO 8601, such as PT1H (one hour) or P7D (seven
    /// days).
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    by_duration: Option<Duration>,
    /// Read the new offsets from this CSV file, which has one line per partition: topic,partition,offset.
    #[arg(long, value_name = "FILE")]
    pub from_file: Option<PathBuf>,
}

impl ResetTarget {
    /// The rows of `--from-file` for these groups; none without that option. Fails unless all of them can apply.
    pub fn rows(&self, client: &mut Client, groups: &[String]) -> Result<Vec<Row>, NoPlan> {
        let Some(path) = &self.from_file else { return Ok(Vec::new()) };
        let wrong = |why: String| NoPlan::File(printable(&format!("{}: {why}", path.display())));
        let rows = text_file::read(path).and_then(|text| offsets_file::parse(&text)).map_err(wrong)?;
        let (own, others): (Vec<Row>, Vec<Row>) = rows.into_iter().partition(|row| groups.iter().any(|group| row.is_for(group)));
        let mut skipped = BTreeSet::new();
        for row in others.iter().filter(|row| skipped.insert(row.group.clone())) {
            let other = row.group.as_deref().unwrap_or_default();
            let sentence = format!("line {} is for the group {other:?}, which this command does not reset", row.line);
            if own.is_empty() || groups.iter().any(|group| group.eq_ignore_ascii_case(other.trim())) {
                return Err(wrong(sentence));
            }
            eprintln!("warning: {}; it skips all rows of that group", wrong(sentence));
        }
        let mut existing = BTreeSet::new();
        for row in &own {
            if !existing.contains(&row.at) {
                let found = Scope::partitions(client, &[Scope::whole(&row.at.topic)]);
                existing.extend(found.map_err(|failure| wrong(format!("line {}: {failure}", row.line)))?);
            }
            if !existing.contains(&row.at) {
                return Err(wrong(format!("line {}: {} does not exist", row.line, row.at)));
            }
        }
        Ok(own)
    }

    /// The changes in these topics, or in all partitions for which the group has a committed offset. A file has its own partitions,
    /// in the result of [`ResetTarget::rows`].
    pub fn plan(
        &self,
        client: &mut Client,
        group: &str,
        topics: &[Scope],
        rows: &[Row],
    ) -> Result<BTreeMap<TopicPartition, Move>, NoPlan> {
        self.plan_of_type(client, GroupType::Consumer, group, topics, rows)
    }

    fn plan_of_type(
        &self,
        client: &mut Client,
        kind: GroupType,
        group: &str,
        topics: &[Scope],
        rows: &[Row],
    ) -> Result<BTreeMap<TopicPartition, Move>, NoPlan> {
        let goals: BTreeMap<TopicPartition, Goal> = match self.goal() {
            Some(goal) => {
                let partitions = if !topics.is_empty() {
                    Scope::partitions(client, topics)?
                } else if kind == GroupType::Share {
                    client.share_offsets(group)?.into_keys().collect()
                } else {
                    client.committed(group, None)?.into_keys().collect()
                };
                partitions.into_iter().map(|at| (at, goal)).collect()
            }
            None => rows.iter().filter(|row| row.is_for(group)).map(|row| (row.at.clone(), Goal::Offset(row.offset))).collect(),
        };
        if kind == GroupType::Share { reset::plan_share(client, group, goals) } else { reset::plan(client, group, &goals) }
    }

    /// The goal for each partition; `None`: a file has them.
    fn goal(&self) -> Option<Goal> {
        let before = |duration: Duration| now_ms().saturating_sub(i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)).max(0);
        [
            self.to_earliest.then_some(Goal::Earliest),
            self.to_latest.then_some(Goal::Latest),
            self.to_current.then_some(Goal::Current),
            self.to_offset.map(Goal::Offset),
            self.shift_by.map(Goal::ShiftBy),
            self.to_datetime.map(Goal::Time),
            self.by_duration.map(|duration| Goal::Time(before(duration))),
        ]
        .into_iter()
        .flatten()
        .next()
    }
}

impl GroupCommand {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        match self {
            GroupCommand::List { reach, print } => print.report(&list(&mut reach.client())?)?,
            GroupCommand::Describe { group, reach, print } => print.report(&describe(&mut reach.client(), group.as_str())?)?,
            GroupCommand::Reset(reset) => reset.run()?,
            GroupCommand::Delete { group, force, reach, print } => {
                let group = group.as_str();
                force.allow(internal::check_group(group))?;
                reach.client().delete_group(group).map_err(|failure| explain(group, &failure))?;
                let mut deleted = Section::new("deleted", &["group"]);
                deleted.row(vec![group.into()]);
                print.acknowledge(&format!("Deleted group {group}."), deleted)?;
            }
            GroupCommand::DeleteOffsets { group, topic, force, reach, print } => {
                force.allow(internal::check_group(group.as_str()))?;
                let (group, mut client) = (group.as_str(), reach.client());
                if client.group_of_type(GroupType::Share, group).is_ok() {
                    let group = printable(group);
                    return Err(Failed(format!(
                        "group {group} is a share group: use `ottla kafka-share-groups --delete-offsets`"
                    )));
                }
                let partitions = Scope::partitions(&mut client, &topic)?;
                let answers = client.delete_offsets(group, &partitions).map_err(|failure| explain(group, &failure))?;
                let mut named = Assignment::new();
                let mut deleted = Section::new("deleted", &["topic", "partition"]);
                let refusal = answers.values().find_map(|answer| answer.as_ref().err()).map(|failure| explain(group, failure));
                for (at, _) in answers.into_iter().filter(|(_, answer)| answer.is_ok()) {
                    deleted.row(vec![at.topic.as_str().into(), at.partition.into()]);
                    named.entry(at.topic).or_default().push(at.partition);
                }
                let sentence = format!("Deleted the committed offsets of group {group} in {}.", self::partitions(&named));
                // The broker deletes the other offsets also if it refuses some.
                if !named.is_empty() {
                    print.acknowledge(&sentence, deleted)?;
                }
                refusal.map_or(Ok(()), Err)?;
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// The failure as a sentence about groups.
fn explain(group: &str, failure: &Failure) -> Failed {
    let sentence = if failure.is(ErrorCode::GroupIdNotFound) {
        format!("group {group} does not exist")
    } else if failure.is(ErrorCode::NonEmptyGroup) || failure.is(ErrorCode::UnknownMemberId) {
        format!("group {group} has members: stop its consumers first")
    } else if failure.is(ErrorCode::GroupSubscribedToTopic) {
        format!("{failure}: a member of group {group} reads the topic, stop it first")
    } else {
        failure.to_string()
    };
    Failed(printable(&sentence))
}

/// A cell for a text that brokers leave empty if they do not know it.
fn known(text: &str) -> Cell {
    if text.is_empty() { Cell::None } else { text.into() }
}

fn list(client: &mut Client) -> Result<Report, Failed> {
    let mut section = Section::new("groups", &["group", "type", "protocol", "state", "internal"]).with_rare_flag();
    for group in client.groups(&[], &[])? {
        section.row(vec![
            group.group_id.as_str().into(),
            known(&group.group_type),
            known(&group.protocol_type),
            known(&group.group_state),
            internal::group(&group.group_id).is_some().into(),
        ]);
    }
    let mut report = Report::default();
    report.add(section);
    Ok(report)
}

fn describe(client: &mut Client, name: &str) -> Result<Report, Failed> {
    let (kind, group) = client.any_group(name).map_err(|failure| explain(name, &failure))?;
    let mut head = Section::new("groups", &["group", "state", "members", "assignor", "coordinator", "address"]);
    head.row(vec![
        name.into(),
        group.state.as_str().into(),
        group.members.len().into(),
        known(&group.assignor),
        group.coordinator.0.into(),
        group.coordinator.1.as_str().into(),
    ]);
    let mut report = Report::default();
    report.add(head);
    report.add(members(&group));
    report.add(if kind == GroupType::Share { share_offsets(client, name)? } else { committed_offsets(client, &group)? });
    if kind == GroupType::Share {
        let mut stalls = Section::new("stalls", &["topic", "partition", "why dead letters wait"]);
        for (at, cause) in client.share_stalls(name)? {
            stalls.row(vec![at.topic.as_str().into(), at.partition.into(), cause.into()]);
        }
        if !stalls.is_empty() {
            report.add(stalls);
        }
    }
    Ok(report)
}

fn committed_offsets(client: &mut Client, group: &Group) -> Result<Section, Failed> {
    let mut offsets = Section::new("partitions", &["topic", "partition", "committed", "log end", "lag", "lag seconds"]);
    for (at, lag) in lag::of(client, group)? {
        if let Some(deleted) = lag.deleted() {
            eprintln!("warning: {deleted} records of {at} were deleted before the group read them; LAG counts them");
        }
        let seconds = lag::seconds(client, &at, lag, DECOMPRESSED_BYTES_MAX)?;
        offsets.row(vec![
            at.topic.as_str().into(),
            at.partition.into(),
            lag.committed.map(|committed| committed.offset).into(),
            lag.log.map(|(_, end)| end).into(),
            lag.records().into(),
            seconds.into(),
        ]);
    }
    Ok(offsets)
}

fn share_offsets(client: &mut Client, name: &str) -> Result<Section, Failed> {
    let mut offsets = Section::new("partitions", &["topic", "partition", "start", "lag", "waiting", "locked", "dead"]);
    for (at, offset) in client.share_offsets(name)? {
        if let (Some(start), None) = (offset.start, offset.lag) {
            eprintln!(
                "warning: {at} has no lag: it has no leader, or ends before the start {start}. In that case, the group skips new jobs \
                 until a worker fetches or you reset it"
            );
        }
        let figures = [offset.start, offset.lag, offset.waiting(), offset.locked, offset.dead].map(Cell::from);
        offsets.row([at.topic.as_str().into(), at.partition.into()].into_iter().chain(figures).collect());
    }
    Ok(offsets)
}

fn members(group: &Group) -> Section {
    let mut section = Section::new("members", &["member", "instance", "client id", "host", "partitions"]);
    for member in &group.members {
        section.row(vec![
            member.id.as_str().into(),
            member.instance_id.as_deref().into(),
            member.client_id.as_str().into(),
            member.host.trim_start_matches('/').into(),
            if member.partitions.is_empty() { Cell::None } else { partitions(&member.partitions).into() },
        ]);
    }
    section
}

/// Partitions as Kafka's tools write them: `orders:0,1;payments:2`.
pub fn partitions(assignment: &Assignment) -> String {
    let topic = |(topic, numbers): (&_, &Vec<i32>)| {
        let mut numbers = numbers.clone();
        numbers.sort_unstable();
        let numbers: Vec<String> = numbers.iter().map(ToString::to_string).collect();
        format!("{topic}:{}", numbers.join(","))
    };
    assignment.iter().map(topic).collect::<Vec<_>>().join(";")
}

impl Reset {
    fn run(&self) -> Result<(), Failed> {
        let (group, mut client) = (self.group.as_str(), self.reach.client());
        self.force.allow(internal::check_group(group))?;
        let described = client.any_group(group);
        let kind = described.as_ref().map_or(GroupType::Consumer, |(kind, _)| *kind);
        match described {
            Ok((_, found)) if !found.members.is_empty() && !self.execute => {
                eprintln!("warning: group {} has members: stop its consumers before you add --execute", printable(group));
            }
            Ok((_, found)) if !found.members.is_empty() => {
                let count = found.members.len();
                return Err(Failed(format!(
                    "group {group} has members ({count}): stop its consumers first, then reset its offsets"
                )));
            }
            Err(failure) if !failure.is(ErrorCode::GroupIdNotFound) => return Err(failure.into()),
            Err(failure) if self.all_topics => return Err(explain(group, &failure)),
            // A reset may prepare a group for its first consumer, but the name may also be misspelt.
            Err(_) => eprintln!("warning: group {} does not exist; committing offsets creates it", printable(group)),
            Ok(_) => {}
        }
        let rows = self.target.rows(&mut client, &[group.to_owned()]);
        let plan = rows
            .and_then(|rows| self.target.plan_of_type(&mut client, kind, group, &self.topic, &rows))
            .map_err(|why| Failed(why.to_string()))?;
        for (at, change) in &plan {
            if let Some(Adjusted::TooHigh(wish) | Adjusted::TooLow(wish)) = change.adjusted {
                eprintln!("warning: {at} has no offset {wish}; the nearest is {}", change.then);
            }
        }
        if self.execute && !plan.is_empty() {
            let stored = if kind == GroupType::Share {
                client.alter_share_offsets(group, &plan.iter().map(|(at, change)| (at.clone(), change.then)).collect())
            } else {
                client.commit(group, Committer::OUTSIDE, &reset::offsets(&plan))
            };
            stored.map_err(|failure| explain(group, &failure))?;
        }
        let mut report = Report::default();
        report.add(changes(&plan));
        self.print.report(&report)?;
        eprintln!(
            "{}",
            if self.execute && !plan.is_empty() {
                format!("Committed these offsets for group {}.", printable(group))
            } else if plan.is_empty() {
                "Nothing has changed.".to_owned()
            } else {
                "Nothing has changed. Add --execute to commit these offsets.".to_owned()
            }
        );
        Ok(())
    }
}

fn changes(plan: &BTreeMap<TopicPartition, Move>) -> Section {
    let mut section = Section::new("offsets", &["topic", "partition", "now", "then", "skipped", "read again"]);
    for (at, change) in plan {
        section.row(vec![
            at.topic.as_str().into(),
            at.partition.into(),
            change.now.into(),
            change.then.into(),
            change.skipped.map(|records| records.max(0)).into(),
            change.skipped.map(|records| (-records).max(0)).into(),
        ]);
    }
    section
}
