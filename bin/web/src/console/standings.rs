//! [`Standings`]: the consumer groups that the console shows, and how far each has read its partitions.
//!
//! The console collects data about consumer groups in three steps, each more expensive than the one before. It gets their names
//! and states ([`Standings::list`]), their members and committed offsets ([`describe`]), and their lag ([`measure`]). An HTTP
//! handler takes the last two steps only for the groups on the requested page, unless it sorts by their results.

use super::round::Round;
use super::sizes::{Sizes, sum};
use super::survey::{Partition, Survey};
use crate::client::lag::{self, Lag};
use crate::client::{Client, Committed, Failure, Group, GroupType, ShareOffset, ShareOffsets, TopicPartition};
use ottla_core::coordinator::group::TOPIC as OFFSETS_TOPIC;
use ottla_core::protocol::Text;
use ottla_core::security::Operation;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Groups in one request to a coordinator.
const GROUPS_PER_REQUEST: usize = 100;
/// The lag in time costs one fetch for each partition that lags. After this time, or so many fetches, further ones stay unknown.
const TIMING_MAX: Duration = Duration::from_secs(2);
const FETCHES_MAX: usize = 1000;
/// Bytes of a batch after decompression. The lag in time stays unknown at a larger one.
const BATCH_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The groups that the caller may list.
#[derive(Debug)]
pub struct Standings {
    /// The groups, sorted by name.
    pub all: Vec<Standing>,
    /// The brokers whose groups are missing.
    pub silent: BTreeSet<i32>,
}

/// One group.
#[derive(Debug)]
pub struct Standing {
    /// Its name.
    pub name: Text,
    /// Kafka's name of its state.
    pub state: Text,
    protocol: String,
    coordinator: i32,
    /// Its members, after [`describe`].
    pub described: Option<Group>,
    /// The partitions that have a committed offset or a member, after [`describe`].
    pub partitions: BTreeMap<TopicPartition, Position>,
}

/// A group's place in one partition.
#[derive(Clone, Copy, Debug)]
pub struct Position {
    /// The offsets. Those of the log come with [`measure`].
    pub lag: Lag,
    /// The age of the first record that the group has not read, after [`measure`].
    pub seconds: Option<i64>,
    /// The counts of a share group. Its start offset stands for the committed one.
    pub share: Option<ShareOffset>,
}

impl Standings {
    /// Asks each broker for the names and states of its groups.
    pub fn list(client: &mut Client, round: &mut Round, survey: &Survey) -> Standings {
        let (mut all, mut silent) = (BTreeMap::new(), BTreeSet::new());
        for &coordinator in &survey.brokers {
            let Some(groups) = round.ask(client, coordinator, |client| client.groups_at(coordinator, &[], &[])) else {
                silent.insert(coordinator);
                continue;
            };
            for group in groups {
                let (name, state, protocol) = (group.group_id, group.group_state, group.group_type.to_lowercase());
                all.insert(
                    name.clone(),
                    Standing { name, state, protocol, coordinator, described: None, partitions: BTreeMap::new() },
                );
            }
        }
        // No broker lists the groups whose partition of the offsets topic has no leader.
        let offsets = survey.topic(OFFSETS_TOPIC).into_iter().flat_map(|topic| &topic.partitions);
        silent.extend(offsets.filter(|partition| partition.leader.is_none()).flat_map(|partition| &partition.offline));
        Standings { all: all.into_values().collect(), silent }
    }
}

/// Asks the coordinators for the members and the committed offsets of groups.
pub fn describe(client: &mut Client, round: &mut Round, survey: &Survey, groups: &mut [Standing]) {
    let source = |group: &Standing| (group.coordinator, GroupType::of(&group.protocol));
    for (coordinator, kind) in groups.iter().map(source).collect::<BTreeSet<_>>() {
        let mut there: Vec<&mut Standing> = groups.iter_mut().filter(|group| source(group) == (coordinator, kind)).collect();
        for some in there.chunks_mut(GROUPS_PER_REQUEST) {
            let names: Vec<Text> = some.iter().map(|group| group.name.clone()).collect();
            let ask = |client: &mut Client| describe_at(client, survey, coordinator, kind, &names);
            let Some(described) = round.ask(client, coordinator, ask) else { break };
            for group in described {
                if let Some(standing) = some.iter_mut().find(|standing| standing.name == group.name) {
                    **standing = group;
                }
            }
        }
    }
}

fn describe_at(
    client: &mut Client,
    survey: &Survey,
    coordinator: i32,
    kind: GroupType,
    names: &[Text],
) -> Result<Vec<Standing>, Failure> {
    let groups = client.groups_of_type_at(coordinator, kind, names)?.into_iter().flatten().map(|group| within(survey, group));
    if kind == GroupType::Share {
        let mut all = client.share_offsets_at(coordinator, names)?;
        return Ok(groups
            .filter_map(|group| all.remove(&group.id)?.ok().map(|offsets| Standing::of_share(group, offsets)))
            .collect());
    }
    let all = client.committed_at(coordinator, names)?;
    Ok(groups.filter_map(|group| all.get(&group.id).map(|committed| Standing::of(kind, group, committed))).collect())
}

/// A group whose members have only partitions of the survey. A member of a classic group can assign any names and numbers, and
/// an answer repeats the name for each number.
pub fn within(survey: &Survey, mut group: Group) -> Group {
    for member in &mut group.members {
        member.partitions.retain(|topic, numbers| {
            numbers.retain(|number| survey.partition(&TopicPartition::new(topic, *number)).is_some());
            !numbers.is_empty()
        });
    }
    group
}

/// Asks the leaders for the lag of described groups.
pub fn measure(client: &mut Client, round: &mut Round, survey: &Survey, groups: &mut [Standing]) {
    let named: BTreeSet<&TopicPartition> = groups.iter().flat_map(|group| group.partitions.keys()).collect();
    let partitions: Vec<&Partition> = named.into_iter().filter_map(|at| survey.partition(at)).collect();
    let sizes = Sizes::of_logs(client, round, &partitions);
    // Groups often stand at the same offset, such as the first one.
    let (begun, mut fetched) = (Instant::now(), BTreeMap::new());
    for (at, position) in groups.iter_mut().flat_map(|group| &mut group.partitions) {
        position.lag.log = sizes.log(at);
        let (Some(records), Some(leader)) = (position.records(), survey.partition(at).and_then(|partition| partition.leader))
        else {
            continue;
        };
        let may_read = survey.topic(&at.topic).is_some_and(|topic| topic.operations.contains(&Operation::Read));
        let place = (at.clone(), position.lag.records());
        if records == 0 {
            position.seconds = Some(0);
        } else if let Some(seconds) = fetched.get(&place) {
            position.seconds = *seconds;
        } else if may_read && fetched.len() < FETCHES_MAX && begun.elapsed() < TIMING_MAX {
            position.seconds =
                round.ask(client, leader, |client| lag::seconds(client, at, position.lag, BATCH_BYTES_MAX)).flatten();
            fetched.insert(place, position.seconds);
        }
    }
}

impl Standing {
    /// A described group with its committed offsets.
    pub fn of(kind: GroupType, group: Group, committed: &BTreeMap<TopicPartition, Committed>) -> Standing {
        let position = |at: TopicPartition| {
            let lag = Lag { committed: committed.get(&at).copied(), log: None };
            (at, Position { lag, seconds: None, share: None })
        };
        let protocol = match kind {
            GroupType::Consumer if group.epochs.is_none() => "classic",
            GroupType::Consumer => "consumer",
            GroupType::Share => "share",
            GroupType::Streams => "streams",
        };
        Standing {
            name: group.id.clone(),
            state: group.state.clone(),
            protocol: protocol.to_owned(),
            coordinator: group.coordinator.0,
            partitions: lag::partitions(&group, committed).into_iter().map(position).collect(),
            described: Some(group),
        }
    }

    /// A described share group with its offsets.
    pub fn of_share(group: Group, offsets: ShareOffsets) -> Standing {
        let mut standing = Standing::of(GroupType::Share, group, &BTreeMap::new());
        for (at, offset) in offsets {
            let lag = Lag { committed: offset.start.map(Committed::at), log: None };
            standing.partitions.insert(at, Position { lag, seconds: None, share: Some(offset) });
        }
        standing
    }

    /// For a share group: adds the sums of the waiting, locked and dead records in these positions to an object.
    pub fn with_counts<'a>(&self, mut shown: Value, positions: impl Iterator<Item = &'a Position> + Clone) -> Value {
        if GroupType::of(&self.protocol) == GroupType::Share {
            let offsets = positions.filter_map(|position| position.share);
            shown["waiting"] = json!(sum(offsets.clone().map(ShareOffset::waiting)));
            shown["locked"] = json!(sum(offsets.clone().map(|offset| offset.locked)));
            shown["dead"] = json!(sum(offsets.map(|offset| offset.dead)));
        }
        shown
    }

    /// Whether it has a committed offset or a member in this topic.
    pub fn consumes(&self, topic: &str) -> bool {
        self.partitions.keys().any(|at| at.topic == topic)
    }

    /// The number of its members.
    pub fn members(&self) -> Option<usize> {
        self.described.as_ref().map(|group| group.members.len())
    }

    /// The sum of the known lags.
    pub fn lag(&self) -> Option<i64> {
        sum(self.partitions.values().map(Position::records))
    }

    /// The longest lag in time; `None` unless each partition in [`Standing::lag`] has one.
    pub fn lag_seconds(&self) -> Option<i64> {
        let counted = self.partitions.values().filter(|position| position.records().is_some());
        counted.map(|position| position.seconds).collect::<Option<Vec<_>>>()?.into_iter().max()
    }

    /// The group as an item of a list.
    pub fn summary(&self) -> Value {
        let topics: BTreeSet<&str> = self.partitions.keys().map(|at| at.topic.as_str()).collect();
        let shown = json!({
            "name": self.name.as_str(),
            "is_internal": crate::client::internal::group(&self.name).is_some(),
            "state": self.state.as_str(),
            "protocol": self.protocol,
            "coordinator": self.coordinator,
            "members": self.members(),
            "topics": topics,
            "lag": self.lag(),
            "lag_seconds": self.lag_seconds(),
            "is_partial": self.described.is_none() || self.partitions.values().any(Position::is_unknown),
        });
        self.with_counts(shown, self.partitions.values())
    }
}

impl Position {
    /// Whether the leader has not answered the console, or the coordinator of a share group.
    fn is_unknown(&self) -> bool {
        self.lag.log.is_none() || (self.lag.committed.is_some() && self.records().is_none())
    }

    /// The records that the group has not read. A client may commit an offset beyond the end.
    pub fn records(&self) -> Option<i64> {
        self.share.map_or(self.lag.records(), |offset| offset.lag).map(|records| records.max(0))
    }
}
