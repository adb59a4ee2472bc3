//! [`Groups`]: all groups whose records are in one partition of `__consumer_offsets`.
//!
//! The coordinator loads a group's state from its records in `__consumer_offsets`. A classic group also has state that is only in
//! memory ([`Live`]): the members that wait for a rebalance, and the current subscriptions. A new coordinator initializes that
//! state from the record of the group's last generation.
//!
//! The rules of the group protocols are not in this file, but in the modules `classic`, `consumer`, `share` and `streams`.
//!
//! Invariant: a group without members and without offsets stays in memory only while `__consumer_offsets` has a record of it.

use super::classic::ClassicGroups;
use super::consumer::{self, ConsumerGroup};
pub(super) use super::members::Members;
use super::offsets::Offsets;
use super::record::{GroupMetadataKey, GroupMetadataValue, OffsetCommitValue, Record};
use super::share::{self, ShareGroup, ShareRecord};
use super::streams::{self, StreamsGroup, StreamsRecord};
use super::unknown_topics::UnknownTopics;
use super::{Answer, Ask, Client, Question, Turn, classic, commit, expiry, listing, offsets, progress};
use crate::coordinator::{Caller, Context, Coordinator, CoordinatorRecord, Decision, Timers};
use crate::protocol::messages::join_group::JoinGroupRequest;
use crate::protocol::{ErrorCode, Text};
use crate::record::EndMarker;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Instant;
use ottla_base::share_progress::ProgressRecord;

/// Groups by id.
#[derive(Debug, Default, PartialEq)]
pub struct Groups {
    pub(super) groups: SortedMap<Text, Group>,
    /// Group, topic and partition of each offset in an open transaction, by producer id.
    transactions: SortedMap<i64, SortedSet<(Text, Text, i32)>>,
    /// How many of the groups are share groups.
    pub(super) share_groups: usize,
}

/// A group, as its records say.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Group {
    pub(super) members: Members,
    pub(super) offsets: Offsets,
    /// Only a share group has any.
    pub(super) progress: progress::ProgressByLog,
}

/// The state beside the records. The broker drops it when it loses the leadership.
#[derive(Debug, Default)]
pub struct Live {
    /// Groups of the classic protocol with members.
    pub(super) classic: ClassicGroups,
    pub(super) consumer: consumer::Live,
    share: share::Live,
    streams: streams::Live,
    pub(super) timers: Timers<Timer>,
    pub(super) expiry: expiry::Progress,
    #[doc(hidden)]
    pub unknown_topics: UnknownTopics,
}

/// A timer.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Timer {
    /// A member of a classic group has sent no heartbeat for its session timeout.
    ClassicSession(Text, Text),
    /// The classic group has waited long enough for members to join, or for its leader's assignment.
    ClassicRebalance(Text),
    /// A member of a consumer group has sent no heartbeat for the session timeout.
    ConsumerSession(Text, Text),
    /// A member of a consumer group has not given up its partitions within its rebalance timeout.
    ConsumerRebalance(Text, Text),
    /// The search for topics that match the regular expressions of a consumer group continues.
    ConsumerMatching(Text),
    /// Offsets and groups may have expired.
    Expiry,
    /// A member of a share group has sent no heartbeat for the session timeout.
    ShareSession(Text, Text),
    /// A member of a streams group has sent no heartbeat for the session timeout.
    StreamsSession(Text, Text),
    /// A member of a streams group has not given up its tasks within its rebalance timeout.
    StreamsRebalance(Text, Text),
    /// A streams group has waited long enough for its first members.
    StreamsDelay(Text),
}

impl Coordinator for Groups {
    type Ask = Ask;
    type Answer = Answer;
    type Live = Live;

    fn begin(&self, live: &mut Live, context: &Context<'_>) {
        let mut turn = Turn::new(context, &mut live.timers);
        for (id, group) in &self.groups {
            match &group.members {
                Members::Classic(value) if !value.members.is_empty() => {
                    live.classic.load(&mut turn, id, Some(value));
                }
                Members::Consumer(group) => group.begin(&mut turn, id),
                Members::Share(group) => group.begin(&mut turn, id),
                Members::Streams(group) => group.begin(&mut turn, &mut live.streams, id),
                Members::Classic(_) | Members::None => {}
            }
        }
        live.unknown_topics = UnknownTopics::of(self, context.cluster);
        expiry::begin_first(self, &mut turn);
    }

    fn decide(&self, live: &mut Live, context: &Context<'_>, caller: Caller, ask: Ask) -> Decision<Answer> {
        let Ask { client, question } = ask;
        let mut turn = Turn::new(context, &mut live.timers);
        let (turn_now, classic, consumer) = (&mut turn, &mut live.classic, &mut live.consumer);
        match question {
            Question::JoinGroup(request) => match self.consumer(&request.group_id) {
                Some(group) => consumer::join(group, turn_now, classic, consumer, caller, &client, request),
                None => self.join_classic(turn_now, classic, caller, &client, request),
            },
            Question::SyncGroup(request) => match self.consumer(&request.group_id) {
                Some(group) => consumer::sync(group, turn_now, caller, &client, &request),
                None => classic::sync(turn_now, classic, caller, &client, request),
            },
            Question::Heartbeat(request) => match self.consumer(&request.group_id) {
                Some(group) => consumer::heartbeat_classic(group, turn_now, consumer, caller, &request),
                None => classic::heartbeat(turn_now, classic, caller, &request),
            },
            Question::LeaveGroup(request) => match self.consumer(&request.group_id) {
                Some(group) => consumer::leave(group, turn_now, classic, consumer, caller, &client, request),
                None => classic::leave(turn_now, classic, caller, &client, request),
            },
            Question::ConsumerGroupHeartbeat(request) => {
                consumer::heartbeat(self, turn_now, classic, consumer, caller, &client, &request);
            }
            Question::ConsumerGroupDescribe(id) => consumer::describe(self, turn_now, caller, id),
            Question::ShareGroupHeartbeat(request) => {
                share::heartbeat(self, turn_now, &mut live.share, caller, &client, &request)
            }
            Question::ShareGroupDescribe(id) => {
                turn_now.answer(caller, Answer::ShareGroupDescribe(share::describe(self, context, id)))
            }
            Question::StreamsGroupHeartbeat(request) => {
                streams::heartbeat(self, turn_now, classic, &mut live.streams, caller, &client, &request);
            }
            Question::StreamsGroupDescribe(id) => {
                turn_now.answer(caller, Answer::StreamsGroupDescribe(streams::describe(self, context, id)));
            }
            Question::OffsetCommit(request) => commit::offsets(self, turn_now, classic, caller, &client, request),
            Question::TxnOffsetCommit(request) => commit::offsets_in_transaction(self, turn_now, classic, caller, request),
            Question::OffsetFetch(request) => {
                offsets::fetch(self, turn_now, &live.unknown_topics, caller, &client, request, false)
            }
            Question::StableOffsetFetch(request) => {
                offsets::fetch(self, turn_now, &live.unknown_topics, caller, &client, request, true)
            }
            Question::Progress(question) => progress::decide(self, turn_now, caller, question),
            Question::OffsetDelete(request) => offsets::delete(self, turn_now, classic, caller, &client, request),
            Question::DescribeGroup(id) => listing::describe(self, turn_now, classic, caller, &client, id),
            Question::ListGroups(request) => listing::list(self, turn_now, classic, caller, &request),
            Question::DeleteGroup(id) => listing::delete(self, turn_now, classic, caller, &id),
        }
        turn.finish()
    }

    fn next_deadline(live: &Live) -> Option<Instant> {
        live.timers.next_deadline()
    }

    fn expire(&self, live: &mut Live, context: &Context<'_>) -> Decision<Answer> {
        let due = live.timers.pop_due(context.now.monotonic);
        let mut turn = Turn::new(context, &mut live.timers);
        match due {
            Some(Timer::ClassicSession(group, member)) => classic::session_over(&mut turn, &mut live.classic, &group, &member),
            Some(Timer::ClassicRebalance(group)) => classic::rebalance_over(&mut turn, &mut live.classic, &group),
            Some(Timer::ConsumerSession(id, member)) => {
                if let Some(group) = self.consumer(&id) {
                    consumer::session_over(group, &mut turn, &mut live.classic, &mut live.consumer, &id, &member);
                }
            }
            Some(Timer::ConsumerRebalance(id, member)) => {
                if let Some(group) = self.consumer(&id) {
                    consumer::rebalance_over(group, &mut turn, &mut live.classic, &mut live.consumer, &id, &member);
                }
            }
            Some(Timer::ConsumerMatching(id)) => consumer::go_on_matching(self, &mut turn, &mut live.consumer, &id),
            Some(Timer::ShareSession(id, member)) => share::session_over(self, &mut turn, &mut live.share, &id, &member),
            Some(Timer::StreamsSession(id, member)) => streams::session_over(self, &mut turn, &mut live.streams, &id, &member),
            Some(Timer::StreamsRebalance(id, member)) => {
                streams::rebalance_over(self, &mut turn, &mut live.streams, &id, &member)
            }
            Some(Timer::StreamsDelay(id)) => streams::delay_over(self, &mut turn, &live.streams, &id),
            Some(Timer::Expiry) => expiry::expire(self, &mut turn, &live.classic, &live.unknown_topics, &mut live.expiry),
            None => {}
        }
        turn.finish()
    }

    fn forget(live: &mut Live, caller: Caller) {
        live.classic.forget(&mut live.timers, caller);
    }

    fn groups(&self) -> usize {
        self.groups.len()
    }

    fn replay(&mut self, record: &CoordinatorRecord) {
        if let Some(ProgressRecord { group, log_id, progress }) = ProgressRecord::decode(&record.key, record.value.as_deref()) {
            self.change(group, |group| match progress {
                Some(progress) => _ = group.progress.insert(log_id, progress),
                None => _ = group.progress.remove(&log_id),
            });
        } else if let Some(record) = Record::decode(record) {
            self.change(record.group().clone(), |group| group.replay(record));
        } else if let Some(record) = ShareRecord::decode(record) {
            self.change(record.group().clone(), |group| group.members.replay_share(record));
        } else if let Some(record) = StreamsRecord::decode(record) {
            self.change(record.group().clone(), |group| group.members.replay_streams(record));
        }
    }

    /// Only offsets are written in transactions.
    fn replay_in_transaction(&mut self, record: &CoordinatorRecord, producer_id: i64) {
        let Some(Record::OffsetCommit(key, Some(value))) = Record::decode(record) else { return };
        let place = (key.group.clone(), key.topic.clone(), key.partition);
        self.transactions.entry(producer_id).or_default().insert(place);
        self.groups.entry(key.group).or_default().offsets.pending.add(producer_id, key.topic, key.partition, value);
    }

    fn replay_marker(&mut self, marker: &EndMarker) {
        for (id, topic, partition) in self.transactions.remove(&marker.producer_id).unwrap_or_default() {
            if let Some(group) = self.groups.get_mut(&id) {
                group.offsets.replay_marker(marker, topic, partition);
                self.drop_if_unused(&id);
            }
        }
    }
}

impl Groups {
    /// JoinGroup to any group but one of the consumer protocol. A streams group without members becomes a classic group.
    fn join_classic(
        &self,
        turn: &mut Turn<'_>,
        live: &mut ClassicGroups,
        caller: Caller,
        client: &Client,
        request: JoinGroupRequest,
    ) {
        let id = &request.group_id;
        if classic::check(turn.context, &request).is_ok() {
            if self.share(id).is_some() || self.streams(id).is_some_and(|group| !group.is_empty()) {
                let response = classic::join_error(ErrorCode::InconsistentGroupProtocol, Text::default());
                return turn.answer(caller, Answer::JoinGroup(response));
            }
            let can_be_first = request.member_id.is_empty() && !request.protocol_type.is_empty() && !request.protocols.is_empty();
            if let Some(group) = self.streams(id).filter(|_| can_be_first && turn.context.room.is_ok()) {
                group.delete(turn, id);
            }
        }
        classic::join(self.classic(id), turn, live, caller, client, request);
    }

    /// Applies a record to the group with this id.
    fn change(&mut self, id: Text, replay: impl FnOnce(&mut Group)) {
        let group = self.groups.entry(id.clone()).or_default();
        self.share_groups -= usize::from(matches!(group.members, Members::Share(_)));
        replay(group);
        self.share_groups += usize::from(matches!(group.members, Members::Share(_)));
        self.drop_if_unused(&id);
    }

    fn drop_if_unused(&mut self, id: &str) {
        if self
            .groups
            .get(id)
            .is_some_and(|group| group.members == Members::None && group.offsets.is_empty() && group.progress.is_empty())
        {
            self.groups.remove(id);
        }
    }

    /// The offset that a group has committed for a partition.
    #[must_use]
    pub fn committed(&self, group: &str, topic: &str, partition: i32) -> Option<i64> {
        Some(self.groups.get(group)?.offsets.get(topic, partition)?.offset)
    }

    /// All committed offsets: group, topic, partition, commit.
    pub fn commits<'a>(&'a self) -> impl Iterator<Item = (&'a Text, &'a Text, i32, &'a OffsetCommitValue)> {
        let of_group =
            |(id, group): (_, &'a Group)| group.offsets.iter().map(move |(topic, number, value)| (id, topic, number, value));
        self.groups.iter().flat_map(of_group)
    }

    /// How many there are. Costs a step for each topic of a group.
    #[must_use]
    pub fn count_commits(&self) -> usize {
        self.groups.values().map(|group| group.offsets.len()).sum()
    }

    /// The type of each group, and the state of each but the classic ones.
    #[doc(hidden)]
    pub fn types_and_states(&self) -> impl Iterator<Item = (&'static str, Option<&'static str>)> {
        self.groups.values().map(|group| (group.members.group_type(), group.members.state()))
    }

    /// The group, if it has the consumer protocol.
    pub(super) fn consumer(&self, id: &str) -> Option<&ConsumerGroup> {
        match &self.groups.get(id)?.members {
            Members::Consumer(group) => Some(group),
            Members::Share(_) | Members::Streams(_) | Members::Classic(_) | Members::None => None,
        }
    }

    /// The group, if it is a share group.
    pub(super) fn share(&self, id: &str) -> Option<&ShareGroup> {
        if let Members::Share(group) = &self.groups.get(id)?.members { Some(group) } else { None }
    }

    /// The group, if it is a streams group.
    pub(super) fn streams(&self, id: &str) -> Option<&StreamsGroup> {
        if let Members::Streams(group) = &self.groups.get(id)?.members { Some(group) } else { None }
    }

    /// The last record of the group, if it has the classic protocol.
    pub(super) fn classic(&self, id: &str) -> Option<&GroupMetadataValue> {
        match &self.groups.get(id)?.members {
            Members::Classic(value) => Some(value),
            Members::Share(_) | Members::Streams(_) | Members::Consumer(_) | Members::None => None,
        }
    }
}

impl Group {
    /// Writes the tombstones of a group without members. Its offsets have tombstones of their own.
    pub(super) fn delete(&self, turn: &mut Turn<'_>, id: &Text) {
        self.progress.keys().for_each(|log_id| progress::write(turn, id, *log_id, None));
        match &self.members {
            Members::Consumer(group) => group.delete(turn, id),
            Members::Share(group) => group.delete(turn, id),
            Members::Streams(group) => group.delete(turn, id),
            Members::Classic(_) => turn.write((GroupMetadataKey { group: id.clone() }, None)),
            Members::None => {}
        }
    }

    fn replay(&mut self, record: Record) {
        match record {
            Record::OffsetCommit(key, value) => self.offsets.replay(key, value),
            Record::GroupMetadata(_, Some(value)) => self.members = Members::Classic(value),
            Record::GroupMetadata(_, None) => {
                if let Members::Classic(_) = self.members {
                    self.members = Members::None;
                }
            }
            record @ (Record::ConsumerGroupMetadata(..)
            | Record::ConsumerGroupPartitionMetadata(..)
            | Record::ConsumerGroupMemberMetadata(..)
            | Record::ConsumerGroupTargetAssignmentMetadata(..)
            | Record::ConsumerGroupTargetAssignmentMember(..)
            | Record::ConsumerGroupCurrentMemberAssignment(..)
            | Record::ConsumerGroupRegularExpression(..)) => self.replay_consumer(record),
        }
    }

    /// A tombstone of a group without the consumer protocol changes nothing.
    fn replay_consumer(&mut self, record: Record) {
        if !matches!(self.members, Members::Consumer(_)) {
            if record.is_tombstone() {
                return;
            }
            self.members = Members::Consumer(Box::default());
        }
        let Members::Consumer(group) = &mut self.members else { return };
        group.replay(record);
        if group.is_deleted() {
            self.members = Members::None;
        }
    }
}
