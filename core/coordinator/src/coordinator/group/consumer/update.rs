//! The coordinator updates a consumer group in three steps when a member joins, or reports its subscription and partitions:
//!
//! 1. A changed subscription, or changed topics, give the group a new epoch.
//! 2. A group whose epoch is ahead of its target assignment gets a new target assignment, at most once per
//!    `group.consumer.assignment.interval.ms`.
//! 3. The member that sent the heartbeat gives up or receives partitions, to approach its target assignment (see `reconcile`).
//!
//! The coordinator updates a group for one member at a time, when that member's heartbeat arrives. Only the assignor looks at all
//! members.
//!
//! Source: Kafka `GroupMetadataManager.consumerGroupHeartbeat`.

use super::group::ConsumerGroup;
use super::member::{Member, Progress};
use super::reconcile::{Subscribed, Target, reconcile};
use super::subscriptions::Subscriptions;
use super::target::{Members, Order};
use super::{Live, Refusal, Turn, fence, matching, records, settings};
use crate::coordinator::group::groups::Timer;
use crate::coordinator::group::timing::Timing;
use crate::coordinator::group::{Record, admission};
use crate::coordinator::pattern::Pattern;
use crate::coordinator::{CoordinatorChange, Why};
use crate::ids::TopicPartition;
use crate::limits::PATTERNS_PER_GROUP_MAX;
use crate::mutant::Mutant;
use crate::protocol::messages::consumer_group_heartbeat::request::TopicPartitions;
use crate::protocol::{ErrorCode, Text};
use std::borrow::Cow;

/// A member that changes.
#[derive(Debug)]
pub struct Update<'a> {
    /// The id of its group.
    pub group_id: &'a Text,
    /// The group before the change.
    pub group: &'a ConsumerGroup,
    /// Its own id.
    pub id: Text,
    /// The static member whose place it takes.
    pub replaces: Option<Text>,
    /// The member so far.
    pub before: Member,
    /// The partitions that it names. `None`: the same as in its last heartbeat.
    pub owned: Option<&'a [TopicPartitions]>,
    /// Records of this decision, so far.
    pub records: Vec<Record>,
}

impl Update<'_> {
    /// Applies the new subscription of `member`. Writes all records, and returns the member as it is then.
    pub fn apply(mut self, turn: &mut Turn<'_>, live: &mut Live, mut member: Member) -> Result<Member, Refusal> {
        let (context, id) = (turn.context, self.group_id);
        if member != self.before {
            self.records.push(records::wishes(id, &self.id, &member));
        }
        let mut subscriptions = Cow::Borrowed(&self.group.subscriptions);
        let (old, new) = (self.before.subscription.clone(), member.subscription.clone());
        let mut needs_epoch = old.topics != new.topics;
        let subscribed = if old == new { Subscribed::Before } else { Subscribed::Anew };
        if subscribed == Subscribed::Anew {
            let subscriptions = subscriptions.to_mut();
            if let Some(known) = self.group.members.get(self.replaces.as_ref().unwrap_or(&self.id)) {
                subscriptions.remove(&known.subscription);
            }
            member.subscription = subscriptions.add(&new);
            needs_epoch |= old.pattern != new.pattern && self.change_pattern(subscriptions, &old.pattern, &new.pattern)?;
        }
        if member != self.before {
            admission::check_bytes(self.group.bytes_with(id, &member, &subscriptions))?;
        }
        let revision = live.revision(context);
        let has_seen = live.has_seen(id, self.group, revision);
        let epoch = if needs_epoch || !has_seen {
            let hash = live.hash(context, id, self.group, &subscriptions);
            let epoch = self.group.epoch.saturating_add(i32::from(needs_epoch || hash != self.group.metadata_hash));
            if epoch != self.group.epoch {
                self.records.push(records::epoch(id, epoch, hash));
            }
            if self.group.has_partition_metadata {
                self.records.push(records::no_partition_metadata(id));
            }
            epoch
        } else {
            self.group.epoch
        };
        let target = self.target(turn, &member, &subscriptions, epoch)?;
        let wants = |partition: TopicPartition| {
            let topic = context.cluster.topic_by_id(partition.topic);
            topic.is_some_and(|topic| subscriptions.covers(&member.subscription, &topic.name))
        };
        let nobody = ConsumerGroup::default();
        let others = if context.mutant.is(Mutant::RevocationNotAwaited) { &nobody } else { self.group };
        let Some(reached) = reconcile(others, member.clone(), &target, subscribed, self.owned, wants) else {
            let message = "A later version has changed this member. It must give up all partitions and join again.";
            return Err(Refusal::new(ErrorCode::FencedMemberEpoch, message));
        };
        let has_moved = reached != member;
        if has_moved {
            self.records.push(records::assignment(id, &self.id, &reached));
        }
        if !self.records.is_empty() {
            context.room?;
            self.report(turn, &reached, epoch, target.epoch);
        }
        self.records.into_iter().for_each(|record| turn.write(record));
        if !has_seen {
            live.set_seen(id, revision, epoch);
        }
        if has_moved && reached.classic.is_none() {
            if reached.progress == Progress::Revoking {
                fence::set_rebalance_timer(turn, id, &self.id, &reached);
            } else {
                turn.timers.cancel(&Timer::ConsumerRebalance(id.clone(), self.id.clone()));
            }
        }
        let is_kept = context.mutant.is(Mutant::PatternMatchedOnce) && subscriptions.matched(&new.pattern).is_some();
        if !is_kept && matching::is_due(&subscriptions, context.cluster, context.now.wall.0) {
            matching::start(turn, id);
        }
        Ok(reached)
    }

    /// Reports to the operator's log why the group has a new epoch, and that all members have their partitions. `reached` is the
    /// member after this decision.
    fn report(&self, turn: &mut Turn<'_>, reached: &Member, epoch: i32, target_epoch: i32) {
        let (group, known) = (self.group_id, self.group.members.get(self.replaces.as_ref().unwrap_or(&self.id)));
        let why = if known.is_none() { Why::Joined } else { Why::JoinedAgain };
        if known.is_none() || epoch != self.group.epoch && self.before.subscription != reached.subscription {
            turn.report(CoordinatorChange::Rebalances { group: group.clone(), member: reached.name(&self.id), why });
        } else if epoch != self.group.epoch {
            turn.report(CoordinatorChange::TopicsChanged { group: group.clone() });
        }
        let had_reached = known.is_some_and(|known| known.has_reached(target_epoch));
        let others = self.group.members.len() - usize::from(known.is_some());
        if epoch == target_epoch
            && !had_reached
            && reached.has_reached(target_epoch)
            && self.group.settled_in(target_epoch) == others
        {
            turn.report(CoordinatorChange::Stable { group: group.clone(), generation: epoch, members: others + 1 });
        }
    }

    /// The member has another regular expression. Returns whether that changes its topics already; otherwise a search comes
    /// first.
    fn change_pattern(&mut self, subscriptions: &mut Subscriptions, old: &Text, new: &Text) -> Result<bool, Refusal> {
        if !old.is_empty() && subscriptions.members_with(old) == 0 {
            self.records.push(records::matched(self.group_id, old, None));
            subscriptions.set_matched(old, None);
        }
        if new.is_empty() || subscriptions.matched(new).is_some() {
            return Ok(true);
        }
        let invalid = |reason| {
            let message = format!("SubscribedTopicRegex `{new}` is not a valid regular expression: {reason}.");
            Refusal::new(ErrorCode::InvalidRegularExpression, message)
        };
        Pattern::new(new).map_err(invalid)?;
        if subscriptions.patterns().len() > PATTERNS_PER_GROUP_MAX {
            let message =
                format!("The members of a group can have at most {PATTERNS_PER_GROUP_MAX} different regular expressions.");
            return Err(Refusal::new(ErrorCode::InvalidRegularExpression, message));
        }
        Ok(false)
    }

    /// The member's target: from a new assignment, if one is due.
    fn target(&mut self, turn: &Turn<'_>, member: &Member, subscriptions: &Subscriptions, epoch: i32) -> Result<Target, Refusal> {
        let (context, group) = (turn.context, self.group);
        let now = context.now.wall.0;
        let is_due = || Timing::CONSUMER.may_assign(context, self.group_id, group.assignment_timestamp);
        if epoch <= group.assignment_epoch || !is_due() {
            let partitions = group.target(self.replaces.as_ref().unwrap_or(&self.id));
            return Ok(Target { epoch: group.assignment_epoch, partitions });
        }
        context.room?;
        let members = Members::with(group, &self.id, member, self.replaces.as_ref());
        let assignors = settings::assignors(context);
        let assignor = members.assignor().map_or_else(|| assignors.first().map_or("", String::as_str), Text::as_str);
        let order = Order { group: self.group_id, epoch, now, assignor };
        let (records, partitions) = members.assign(group, subscriptions, context.cluster, &order, &self.id);
        self.records.extend(records);
        Ok(Target { epoch, partitions })
    }
}
