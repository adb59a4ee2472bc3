//! Reads and writes the offsets of consumer groups, streams groups and share groups.
//!
//! An offset keeps its metadata, in which Kafka Streams stores its stream time. It loses its leader epoch: a consumer would compare
//! that with the epochs of the new cluster, and take the difference for a truncation.

use crate::cluster::{Cluster, passing};
use crate::error::{Error, Result, some_of};
use crate::progress::warn;
use crate::topics::{Selection, Topic};
use ottla_client::{Failure, LATEST, Target, TopicPartition};
use ottla_core::api::SHARE_COUNTS;
use ottla_core::controller::CONSUMER_OFFSETS;
use ottla_core::protocol::messages::{alter_share_group_offsets as alter_share, describe_share_group_offsets as describe_share};
use ottla_core::protocol::messages::{offset_commit, offset_fetch};
use ottla_core::protocol::{ErrorCode, Text};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const GROUPS_PER_REQUEST: usize = 200;
/// A coordinator answers so if a group of this name has members, or is of another type.
pub(crate) const IN_USE: [ErrorCode; 4] =
    [ErrorCode::UnknownMemberId, ErrorCode::IllegalGeneration, ErrorCode::NonEmptyGroup, ErrorCode::GroupIdNotFound];

pub(crate) type Groups = BTreeMap<String, Group>;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Group {
    pub is_share: bool,
    #[serde(skip)]
    pub has_members: bool,
    /// The offset and its metadata, by topic and partition.
    pub offsets: BTreeMap<String, BTreeMap<i32, (i64, String)>>,
}

impl Group {
    pub(crate) fn offset(&self, at: &TopicPartition) -> Option<&(i64, String)> {
        self.offsets.get(at.topic.as_str())?.get(&at.partition)
    }

    /// Each partition with its offset.
    pub(crate) fn places(&self) -> impl Iterator<Item = (TopicPartition, i64)> {
        let all = self.offsets.iter().flat_map(|(topic, all)| all.iter().map(move |one| (topic, one)));
        all.map(|(topic, (number, (offset, _)))| (TopicPartition::new(&topic.into(), *number), *offset))
    }

    fn add(&mut self, topic: &str, partition: i32, offset: i64, metadata: &str) {
        if offset >= 0 {
            self.offsets.entry(topic.to_owned()).or_default().insert(partition, (offset, metadata.to_owned()));
        }
    }
}

/// Release 0.2 has no offset for a partition that is new to a share group. So that the group skips no job, it gets offset 0 in each
/// partition above its first one that has none. Warns of these groups.
pub(crate) fn begin_new_partitions<'a>(groups: &mut Groups, topics: impl Iterator<Item = &'a Topic> + Clone) {
    let mut changed = BTreeSet::new();
    for (id, group) in groups.iter_mut().filter(|(_, group)| group.is_share) {
        for topic in topics.clone() {
            let Some(offsets) = group.offsets.get_mut(&topic.name) else { continue };
            for number in offsets.keys().next().copied().unwrap_or(i32::MAX)..topic.partitions {
                offsets.entry(number).or_insert_with(|| {
                    changed.insert(id);
                    (0, String::new())
                });
            }
        }
    }
    if !changed.is_empty() {
        let changed = some_of(changed);
        warn(format!("these share groups lack offsets of partitions that may be new, and begin those at their start: {changed}"));
    }
}

/// Drops the offsets of other topics, and the groups that have none left.
pub(crate) fn keep_topics(groups: &mut Groups, is_kept: impl Fn(&str) -> bool) {
    groups.retain(|_, group| {
        group.offsets.retain(|topic, offsets| !offsets.is_empty() && is_kept(topic));
        !group.offsets.is_empty()
    });
}

/// Drops single offsets, and the groups that have none left. `is_kept` gets the id of the group, and may change the offset.
pub(crate) fn keep_offsets(groups: &mut Groups, mut is_kept: impl FnMut(&str, &TopicPartition, &mut (i64, String)) -> bool) {
    for (id, group) in groups.iter_mut() {
        for (topic, offsets) in &mut group.offsets {
            offsets.retain(|number, offset| is_kept(id, &TopicPartition::new(&topic.into(), *number), offset));
        }
    }
    keep_topics(groups, |_| true);
}

/// Fails on an error, unless the group or the topic was just deleted.
fn check(code: i16, group: &str) -> Result<()> {
    let gone = [ErrorCode::GroupIdNotFound, ErrorCode::UnknownTopicOrPartition, ErrorCode::UnknownTopicId].map(ErrorCode::code);
    if gone.contains(&code) { Ok(()) } else { Ok(Failure::check(code, None, || format!("the offsets of group {group}"))?) }
}

/// Explains why a coordinator has refused to change the offsets of a group.
pub(crate) fn explain_refusal(error: Error, group: &str) -> Error {
    if error.is(ErrorCode::PolicyViolation) {
        return format!("the topics were opened or deleted meanwhile, so group {group} keeps its offsets").into();
    }
    error
}

/// The option `--ignore-active-groups`.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct ActiveGroups {
    /// Go on although groups have members. Such a group may skip or repeat records.
    #[arg(long)]
    ignore_active_groups: bool,
}

impl ActiveGroups {
    /// Fails if there are such groups in this cluster, or only warns.
    pub(crate) fn check(self, cluster: &str, groups: &[String]) -> Result<()> {
        let sentence = format!("the offsets of these groups can't move, because they are in use {cluster}: {}", some_of(groups));
        if !groups.is_empty() && !self.ignore_active_groups {
            let remedy =
                "stop their members, wait for their session timeout and run the command again, or add --ignore-active-groups";
            return Err(format!("{sentence}; {remedy}").into());
        }
        if !groups.is_empty() {
            warn(sentence);
        }
        Ok(())
    }
}

/// Whether a listing waits for the offsets of open transactions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Pending {
    Ignore,
    Await,
}

impl Cluster {
    /// All groups with their offsets. It sends no FindCoordinator, which would create a topic in a cluster without groups.
    pub(crate) async fn groups(&mut self, pending: Pending) -> Result<Groups> {
        self.groups_beside(pending, None).await
    }

    /// The same. If there is an earlier listing, the share groups come from there.
    pub(crate) async fn groups_beside(&mut self, pending: Pending, earlier: Option<&Groups>) -> Result<Groups> {
        let (coordinators, brokers) = (self.load_leaders(Some(&[CONSUMER_OFFSETS])).await?, self.brokers().await?);
        let mut groups = Groups::new();
        for broker in &brokers {
            let (mut sharing, mut others) = (Vec::new(), Vec::new());
            for listed in self.client.groups_at_async(*broker, &[], &[]).await? {
                let is_share = listed.group_type.eq_ignore_ascii_case("share");
                let has_members = !["Empty", "Dead"].contains(&listed.group_state.as_str());
                if let Some(known) =
                    earlier.and_then(|all| all.get(listed.group_id.as_str())).filter(|it| is_share && it.is_share)
                {
                    groups.insert(listed.group_id.to_string(), known.clone());
                    continue;
                }
                groups.insert(listed.group_id.to_string(), Group { is_share, has_members, ..Group::default() });
                if is_share { sharing.push(listed.group_id) } else { others.push(listed.group_id) }
            }
            for ids in others.chunks(GROUPS_PER_REQUEST) {
                self.add_offsets(*broker, ids, pending, &mut groups).await?;
            }
            for ids in sharing.chunks(GROUPS_PER_REQUEST) {
                self.add_share_offsets(*broker, ids, &mut groups).await?;
            }
        }
        if earlier.is_none() && groups.values().any(|group| group.is_share) && self.may_be_old().await? {
            begin_new_partitions(&mut groups, self.topics(&Selection::default()).await?.values());
        }
        // No broker lists the groups of a coordinator that is away or moves.
        let is_whole = coordinators.iter().all(|(at, leader)| brokers.contains(&leader.broker) || self.away.contains(at));
        if is_whole && coordinators == self.load_leaders(Some(&[CONSUMER_OFFSETS])).await? {
            Ok(groups)
        } else {
            Err(passing("a group coordinator"))
        }
    }

    async fn add_offsets(&mut self, broker: i32, ids: &[Text], pending: Pending, groups: &mut Groups) -> Result<()> {
        let one = |id: &Text| offset_fetch::request::Groups { group_id: id.clone(), topics: None, ..Default::default() };
        let request = offset_fetch::Request {
            groups: ids.iter().map(one).collect(),
            require_stable: pending == Pending::Await,
            ..Default::default()
        };
        for answer in self.client.ask_async(Target::Broker(broker), &request).await?.groups {
            check(answer.error_code, &answer.group_id)?;
            let group = groups.entry(answer.group_id.to_string()).or_default();
            for (topic, one) in answer.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one))) {
                check(one.error_code, &answer.group_id)?;
                group.add(&topic.name, one.partition_index, one.committed_offset, one.metadata.as_deref().unwrap_or_default());
            }
        }
        Ok(())
    }

    /// `Client::share_offsets_at` hides the errors of single partitions, so a copy could lack their offsets.
    async fn add_share_offsets(&mut self, broker: i32, ids: &[Text], groups: &mut Groups) -> Result<()> {
        let one = |id: &Text| describe_share::request::Groups { group_id: id.clone(), topics: None };
        // The last name asks Ottla for the exact start offsets. Kafka takes it for an unknown group.
        let request = describe_share::Request { groups: ids.iter().chain([&Text::from(SHARE_COUNTS)]).map(one).collect() };
        let answers = self.client.ask_async(Target::Broker(broker), &request).await?.groups;
        let is_kafka = answers.iter().any(|answer| answer.group_id == SHARE_COUNTS);
        for answer in answers.into_iter().filter(|answer| answer.group_id != SHARE_COUNTS) {
            check(answer.error_code, &answer.group_id)?;
            let group = groups.entry(answer.group_id.to_string()).or_default();
            for (topic, one) in answer.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one))) {
                check(one.error_code, &answer.group_id)?;
                if is_kafka && one.start_offset < 0 {
                    warn(format!(
                        "Kafka has no start offset of share group {} for some partitions of topic {}; there the group will begin \
                         at its share.auto.offset.reset, and can skip records",
                        answer.group_id, topic.topic_name
                    ));
                }
                group.add(&topic.topic_name, one.partition_index, one.start_offset, "");
            }
        }
        Ok(())
    }

    /// Sets the offsets of groups. Returns those that are in use, which keep their own offsets. Retries.
    pub(crate) async fn set_offsets(&mut self, groups: &Groups) -> Result<Vec<String>> {
        let mut in_use = Vec::new();
        for (id, group) in groups {
            let outcome = self
                .retry(async |cluster| {
                    let coordinator = Target::Broker(cluster.client.coordinator_async(id).await?);
                    let codes = if group.is_share {
                        cluster.alter_share(coordinator, id, group).await
                    } else {
                        cluster.commit(coordinator, id, group).await
                    }?;
                    Ok(codes
                        .into_iter()
                        .try_for_each(|code| Failure::check(code, None, || format!("the offsets of group {id}")))?)
                })
                .await;
            match outcome {
                Err(error) if IN_USE.into_iter().any(|code| error.is(code)) => in_use.push(id.clone()),
                outcome => outcome.map_err(|error| explain_refusal(error, id))?,
            }
        }
        Ok(in_use)
    }

    /// Returns all error codes of the answer.
    async fn commit(&mut self, coordinator: Target, id: &str, group: &Group) -> Result<Vec<i16>> {
        use offset_commit::request::{Partitions, Topics};
        let partition = |(number, (offset, metadata)): (&i32, &(i64, String))| Partitions {
            partition_index: *number,
            committed_offset: *offset,
            committed_leader_epoch: -1,
            committed_metadata: Some(metadata.into()),
        };
        let topics = group.offsets.iter().map(|(name, all)| Topics {
            name: name.into(),
            partitions: all.iter().map(partition).collect(),
            ..Default::default()
        });
        let answer = self
            .client
            .ask_async(
                coordinator,
                &offset_commit::Request { group_id: id.into(), topics: topics.collect(), ..Default::default() },
            )
            .await?;
        Ok(answer.topics.iter().flat_map(|topic| &topic.partitions).map(|one| one.error_code).collect())
    }

    /// An offset beyond the end of its log becomes that end. The broker would refuse it.
    async fn alter_share(&mut self, coordinator: Target, id: &str, group: &Group) -> Result<Vec<i16>> {
        use alter_share::request::{Partitions, Topics};
        let at = |name: &String, number: &i32| TopicPartition::new(&name.into(), *number);
        let places = group.offsets.iter().flat_map(|(name, all)| all.keys().map(move |number| at(name, number)));
        let ends = self.offsets(&places.collect::<Vec<_>>(), LATEST).await?;
        let topics = group.offsets.iter().map(|(name, all)| {
            let partitions = all.iter().map(|(number, (offset, _))| Partitions {
                partition_index: *number,
                start_offset: ends[&at(name, number)].min(*offset),
            });
            Topics { topic_name: name.into(), partitions: partitions.collect() }
        });
        let answer =
            self.client.ask_async(coordinator, &alter_share::Request { group_id: id.into(), topics: topics.collect() }).await?;
        let codes = answer.responses.iter().flat_map(|topic| &topic.partitions).map(|one| one.error_code);
        Ok([answer.error_code].into_iter().chain(codes).collect())
    }
}
