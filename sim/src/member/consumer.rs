//! The consumer protocol (KIP-848) from the member's side: it sends heartbeats, and the coordinator answers with partitions.
//!
//! The simulated consumer stops reading a revoked partition before it confirms the revocation to the coordinator. It starts
//! reading a newly assigned partition at once.

use super::session::spread;
use super::{Doing, Member};
use crate::action::Action;
use crate::agenda::Purpose;
use crate::check::breach::{Breach, breach};
use crate::check::history::Key;
use crate::client::Shared;
use crate::wire::{error, frame};
use bytes::Bytes;
use ottla_core::ids::{TopicId, TopicPartition};
use ottla_core::protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, request, response::Assignment,
};
use ottla_core::protocol::{Text, Uuid};
use ottla_core::sorted::SortedSet;

/// The member epochs of members that leave: for good, or for a while if they are static.
const LEAVES: i32 = -1;
const LEAVES_FOR_A_WHILE: i32 = -2;

/// The member's place in its group.
#[derive(Debug, Default)]
pub(super) struct Consumer {
    pub(super) instance: Option<Text>,
    /// The member draws its id itself.
    pub(super) member: Text,
    /// Number of ids so far.
    ids: u32,
    /// 0: it has to join.
    pub(super) epoch: i32,
    /// The partitions that it consumes.
    pub(super) assigned: SortedSet<Key>,
    /// Whether the next heartbeat has to name these.
    has_news: bool,
    pub(super) heartbeat_at: u64,
}

impl Consumer {
    pub(super) fn new(instance: Option<Text>) -> Consumer {
        Consumer { instance, ..Consumer::default() }
    }
}

/// Matches these topics. Its last branch is only a part of other names, and an expression must match a whole name.
fn regex_for(topics: impl Iterator<Item = Text>) -> Text {
    let branches: Vec<String> = topics.map(|name| name.replace('.', r"\.")).chain([r"__consumer\w".into()]).collect();
    branches.join("|").into()
}

impl Member {
    /// The next heartbeat, if it is due.
    pub(super) fn send_heartbeat(&mut self, shared: &Shared) -> Option<Action> {
        let consumer = self.consumer.as_ref()?;
        if consumer.epoch > 0 && !consumer.has_news && shared.now < consumer.heartbeat_at {
            return None;
        }
        self.heartbeat_as(shared, consumer.epoch)
    }

    /// The consumer closes.
    pub(super) fn leave_by_heartbeat(&mut self, shared: &Shared) -> Option<Action> {
        let consumer = self.consumer.as_ref().filter(|consumer| consumer.epoch > 0)?;
        let epoch = if consumer.instance.is_some() { LEAVES_FOR_A_WHILE } else { LEAVES };
        self.heartbeat_as(shared, epoch)
    }

    fn heartbeat_as(&mut self, shared: &Shared, epoch: i32) -> Option<Action> {
        let mut dice = if epoch < 0 { self.agenda.dice } else { self.agenda.background(Purpose::Heartbeat) };
        let (who, version, correlation) = (self.who, dice.version(self.plan.uses_regex.into(), 1), self.correlation());
        // The coordinator has to repeat an assignment that the member did not get or could not use. A deposed coordinator
        // answers with an error although its successor may still commit the assignment.
        let has_missed = self.heard.is_none_or(|heard| heard.sent_at <= self.troubled_at.max(self.turned_away_at));
        let is_full = epoch == 0 || (epoch > 0 && (has_missed || dice.chance(1, 8)));
        let assignor = *["uniform", "range"].get(usize::from(dice.chance(1, 2))).expect("an index");
        let topics = self.plan.topics.iter().map(|topic| Text::from(shared.topics[*topic].name.as_str()));
        let (topics, regex) = if self.plan.uses_regex { (Vec::new(), Some(regex_for(topics))) } else { (topics.collect(), None) };
        let consumer = self.consumer.as_mut()?;
        if consumer.member.is_empty() {
            consumer.ids += 1;
            consumer.member = format!("c{who}-{}", consumer.ids).into();
        }
        let owned = consumer.assigned.iter().map(|key| request::TopicPartitions {
            topic_id: Uuid(shared.lives.get(key.life).id.0),
            partitions: vec![key.partition],
        });
        let request = ConsumerGroupHeartbeatRequest {
            group_id: Text::from(self.plan.group.as_str()),
            member_id: consumer.member.clone(),
            member_epoch: epoch,
            instance_id: consumer.instance.clone(),
            rebalance_timeout_ms: if is_full { i32::try_from(self.plan.rebalance_us / 1_000).expect("some seconds") } else { -1 },
            subscribed_topic_names: is_full.then_some(topics),
            subscribed_topic_regex: regex.filter(|_| is_full),
            server_assignor: (epoch == 0).then(|| assignor.into()),
            topic_partitions: (is_full || consumer.has_news).then(|| owned.collect()),
            ..Default::default()
        };
        consumer.has_news = false;
        let frame = match self.streams_request(shared, &request) {
            Some(request) => frame(&request, 0, correlation),
            None => frame(&request, version, correlation),
        };
        Some(self.ask_coordinator(frame, Doing::Heartbeat { version, epoch, sent_at: shared.now }))
    }

    pub(super) fn heartbeat_replied(
        &mut self,
        shared: &mut Shared,
        epoch: i32,
        version: i16,
        sent_at: u64,
        frame: Bytes,
    ) -> Result<(), Breach> {
        let response = self.heartbeat_response(shared, version, frame)?;
        if epoch < 0 {
            self.last_trouble = format!("the member left, and the coordinator answered error {}", response.error_code);
            return Ok(());
        }
        if response.error_code != error::NONE {
            return self.refused(shared, "ConsumerGroupHeartbeat", response.error_code);
        }
        let ConsumerGroupHeartbeatResponse { member_epoch, heartbeat_interval_ms, assignment, .. } = response;
        if let Some(consumer) = &mut self.consumer {
            consumer.epoch = member_epoch;
            consumer.heartbeat_at =
                shared.now + spread(&mut self.agenda, u64::try_from(heartbeat_interval_ms).unwrap_or(0) * 1_000);
        }
        self.is_alive(shared, sent_at);
        if let Some(assignment) = assignment { self.assigned(shared, &assignment) } else { Ok(()) }
    }

    /// The member gives up partitions and gets others.
    fn assigned(&mut self, shared: &mut Shared, assignment: &Assignment) -> Result<(), Breach> {
        let mut told = SortedSet::new();
        for topic in &assignment.topic_partitions {
            let id = TopicId(topic.topic_id.0);
            told.extend(topic.partitions.iter().map(|partition| TopicPartition { topic: id, partition: *partition }));
        }
        let known = |one: &TopicPartition| Some(Key { life: shared.lives.by_id(one.topic)?, partition: one.partition });
        let assigned: Option<SortedSet<Key>> = told.iter().map(known).collect();
        let group = Text::from(self.plan.group.as_str());
        let Some(consumer) = &mut self.consumer else { return Ok(()) };
        shared.groups.holders.told(&group, &consumer.member, consumer.epoch, told);
        let Some(assigned) = assigned else {
            // The member can consume the new topic as soon as Metadata shows it. Its next heartbeat asks for the assignment
            // again.
            (self.is_stale, self.troubled_at) = (true, shared.now);
            return Ok(());
        };
        // Also without a change: the member may not have known the topic of partitions that it now has to give up.
        consumer.has_news = true;
        if assigned == consumer.assigned {
            return Ok(());
        }
        if let Some(key) = assigned.iter().find(|key| !self.plan.topics.contains(&shared.lives.get(key.life).topic)) {
            return breach("group", format!("A member gets only topics of its subscription, but one got {key:?}."));
        }
        shared.counters.rebalances_consumer += 1;
        shared.counters.regex_assignments += u64::from(self.plan.uses_regex && !self.plan.runs_streams);
        let partition_of = |key: &Key| TopicPartition { topic: shared.lives.get(key.life).id, partition: key.partition };
        for key in consumer.assigned.difference(&assigned) {
            shared.groups.holders.ends(&group, &consumer.member, partition_of(key));
        }
        for key in assigned.difference(&consumer.assigned) {
            shared.groups.holders.begins(&group, &consumer.member, consumer.epoch, partition_of(key));
        }
        let name = |key: &Key| (shared.plan(*key).name.clone(), key.partition);
        let names: SortedSet<_> = assigned.iter().map(name).collect();
        if names.len() != assigned.len() {
            return breach(
                "group",
                format!("A member gets only topics that exist, but one got two with the same name: {assigned:?}."),
            );
        }
        consumer.assigned = assigned;
        if self.agenda.background(Purpose::Rebalance).chance(1, 4) {
            self.remember_late();
        }
        self.positions.retain(|named, _| names.contains(named));
        for named in names {
            self.positions.entry(named).or_default();
        }
        Ok(())
    }

    /// The next heartbeat is due at once.
    pub(super) fn hurry(&mut self) {
        if let Some(consumer) = &mut self.consumer {
            consumer.heartbeat_at = 0;
        }
    }

    /// The process ended, or others have its partitions. It has to join again.
    pub(super) fn forget_assigned(&mut self, shared: &mut Shared, is_new_process: bool) {
        let Some(consumer) = &mut self.consumer else { return };
        let group = Text::from(self.plan.group.as_str());
        for key in std::mem::take(&mut consumer.assigned) {
            let partition = TopicPartition { topic: shared.lives.get(key.life).id, partition: key.partition };
            shared.groups.holders.ends(&group, &consumer.member, partition);
        }
        (consumer.epoch, consumer.has_news) = (0, false);
        if is_new_process {
            consumer.member = Text::default();
        }
    }
}
