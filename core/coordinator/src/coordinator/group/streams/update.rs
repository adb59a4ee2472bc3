//! The coordinator updates a streams group in three steps with each heartbeat:
//!
//! 1. A new or changed member, changed topics, or another number of standbys give the group a new epoch.
//! 2. A group whose epoch is ahead of its target assignment gets a new one. That waits for `streams.initial.rebalance.delay.ms`
//!    after the first member has joined, and for `streams.assignment.interval.ms` after the last assignment.
//! 3. The member gives up or receives tasks (see `reconcile`).
//!
//! Timers change only after the log has taken the records.

use super::fence;
use super::member::{self, Assignment, Member};
use super::reconcile::{is_free, reconcile};
use super::record::{Records, StreamsGroupMemberMetadataValue, StreamsGroupMetadataValue};
use super::target::{Application, initial_delay_ms, standby_replicas};
use super::task::Tasks;
use crate::coordinator::group::consumer::refusal::Refusal;
use crate::coordinator::group::timing::Timing;
use crate::coordinator::group::{Client, Timer, Turn, admission};
use crate::coordinator::{Context, CoordinatorChange, CoordinatorRecord, Why};
use crate::protocol::messages::stored::streams_group_member_metadata_value::{ClientTags, UserEndpoint};
use crate::protocol::messages::stored::streams_group_metadata_value::LastAssignmentConfigs;
use crate::protocol::messages::streams_group_heartbeat::Request;
use crate::sorted::SortedMap;
use std::borrow::Cow;

/// The heartbeat of a member that joins or stays.
#[derive(Debug)]
pub struct Update<'a> {
    /// Its group.
    pub application: Application<'a>,
    /// The request.
    pub request: &'a Request,
    /// The member before the request, unless it is new.
    pub known: Option<&'a Member>,
    /// The tasks that the request names.
    pub owned: Option<Tasks>,
    /// The member's metadata after the request.
    pub metadata: StreamsGroupMemberMetadataValue,
    /// The member's new assignment.
    pub next: Option<Assignment>,
    /// The setting for which the next target assignment waits.
    pub delayed_by: Option<&'static str>,
    records: Vec<CoordinatorRecord>,
}

impl<'a> Update<'a> {
    /// `records` come first in the batch.
    pub fn new(
        application: Application<'a>,
        client: &Client,
        request: &'a Request,
        known: Option<&'a Member>,
        owned: Option<Tasks>,
        records: Vec<CoordinatorRecord>,
    ) -> Update<'a> {
        let blank = || StreamsGroupMemberMetadataValue { rack_id: None, ..Default::default() };
        let metadata = updated(known.map_or_else(blank, |member| member.metadata.clone()), client, request);
        Update { application, request, known, owned, metadata, next: None, delayed_by: None, records }
    }

    /// Takes the three steps, and writes their records.
    pub fn apply(mut self, turn: &mut Turn<'_>) -> Result<Self, Refusal> {
        let (context, Application { id, group, .. }, member) = (turn.context, self.application, &self.request.member_id);
        if self.member_has_changed() {
            let old = self.known.map_or(0, |known| member::bytes(id, member, &known.metadata));
            admission::check_bytes(group.bytes - old + member::bytes(id, member, &self.metadata))?;
            self.records.push(Records(id).member(member, Some(self.metadata.clone())));
        }
        let epoch = self.group_epoch(context);
        let (delay, delay_ms) =
            (Timer::StreamsDelay(id.clone()), if group.is_empty() { initial_delay_ms(context, id) } else { 0 });
        if delay_ms > 0 || turn.timers.get(&delay).is_some() {
            self.delayed_by = Some("streams.initial.rebalance.delay.ms");
        } else if epoch > group.assignment_epoch() && !Timing::STREAMS.may_assign(context, id, group.assignment_timestamp()) {
            self.delayed_by = Some("streams.assignment.interval.ms");
        }
        let (target_epoch, target) = self.target(context, epoch)?;
        self.next = reconcile(self.before(), target_epoch, &target, self.owned.as_ref(), |task| {
            is_free(group, &self.metadata.process_id, task, context.mutant)
        });
        self.records.extend(self.next.iter().map(|next| Records(id).assignment(member, Some(next.record()))));
        turn.write_all(core::mem::take(&mut self.records))?;
        if delay_ms > 0 {
            turn.timers.set(delay, context.now.monotonic.plus_ms(delay_ms));
        }
        fence::start_session(turn, id, member);
        if let Some(next) = &self.next {
            fence::watch_revocation(turn, id, member, &self.metadata, next);
        }
        self.report(turn, epoch);
        Ok(self)
    }

    /// The member's assignment before the request.
    pub fn before(&self) -> &'a Assignment {
        self.known.map_or(&member::UNASSIGNED, |member| &member.current)
    }

    /// The member's assignment after the request.
    pub fn after(&self) -> &Assignment {
        self.next.as_ref().unwrap_or(self.before())
    }

    /// Whether the member is new, or has other metadata.
    pub fn member_has_changed(&self) -> bool {
        self.known.is_none_or(|known| known.metadata != self.metadata)
    }

    /// Whether the topics differ from those of the group's last epoch.
    pub fn topics_have_changed(&self) -> bool {
        let Application { group, sizing, .. } = self.application;
        group.metadata.as_ref().is_some_and(|value| value.metadata_hash != sizing.metadata_hash)
    }

    fn group_epoch(&mut self, context: &Context<'_>) -> i32 {
        let Application { id, group, topology, sizing } = self.application;
        let standbys = standby_replicas(context, id).to_string().into();
        let value = StreamsGroupMetadataValue {
            epoch: group.epoch(),
            metadata_hash: sizing.metadata_hash,
            validated_topology_epoch: if sizing.obstacle.is_none() { topology.epoch() } else { -1 },
            last_assignment_configs: Some(vec![LastAssignmentConfigs { key: "num.standby.replicas".into(), value: standbys }]),
        };
        if !self.member_has_changed() && group.metadata.as_ref() == Some(&value) {
            return value.epoch;
        }
        let epoch = value.epoch.saturating_add(1);
        self.records.push(Records(id).epoch(Some(StreamsGroupMetadataValue { epoch, ..value })));
        epoch
    }

    /// The member's target with its epoch: from a new assignment, if one is due.
    fn target(&mut self, context: &Context<'_>, epoch: i32) -> Result<(i32, Cow<'a, Tasks>), Refusal> {
        let (group, member) = (self.application.group, &self.request.member_id);
        if epoch <= group.assignment_epoch() || self.delayed_by.is_some() {
            return Ok((group.assignment_epoch(), group.targets.get(member).map(Cow::Borrowed).unwrap_or_default()));
        }
        context.room?;
        let (records, mut targets) = self.application.assign(context, epoch, Some((member, &self.metadata.process_id)));
        self.records.extend(records);
        Ok((epoch, Cow::Owned(targets.remove(member).unwrap_or_default())))
    }

    /// Reports to the operator's log why the group has a new epoch, and that all members have their tasks.
    fn report(&self, turn: &mut Turn<'_>, epoch: i32) {
        let Application { id, group, sizing, .. } = self.application;
        if self.member_has_changed() {
            let why = if self.known.is_none() { Why::Joined } else { Why::JoinedAgain };
            let member = member::name(&self.request.member_id, &self.metadata);
            turn.report(CoordinatorChange::Rebalances { group: id.clone(), member, why });
        } else if self.topics_have_changed() {
            turn.report(CoordinatorChange::TopicsChanged { group: id.clone() });
        }
        let others = group.members.len() - usize::from(self.known.is_some());
        let arrives = self.next.as_ref().is_some_and(|next| next.has_reached(epoch));
        if arrives && sizing.obstacle.is_none() && group.settled_in(epoch) == others {
            turn.report(CoordinatorChange::Stable { group: id.clone(), generation: epoch, members: others + 1 });
        }
    }
}

/// The metadata with the fields that the request sets.
fn updated(before: StreamsGroupMemberMetadataValue, client: &Client, request: &Request) -> StreamsGroupMemberMetadataValue {
    let endpoint = request.user_endpoint.as_ref().map(|sent| UserEndpoint { host: sent.host.clone(), port: sent.port });
    let tags = request.client_tags.as_ref().map(|tags| {
        let sorted: SortedMap<_, _> = tags.iter().map(|tag| (tag.key.clone(), tag.value.clone())).collect();
        sorted.into_iter().map(|(key, value)| ClientTags { key, value }).collect()
    });
    StreamsGroupMemberMetadataValue {
        instance_id: None,
        rack_id: request.rack_id.clone().or(before.rack_id),
        client_id: client.id(),
        client_host: client.host(),
        rebalance_timeout_ms: Some(request.rebalance_timeout_ms).filter(|ms| *ms != -1).unwrap_or(before.rebalance_timeout_ms),
        topology_epoch: request.topology.as_ref().map_or(before.topology_epoch, |topology| topology.epoch),
        process_id: request.process_id.clone().unwrap_or(before.process_id),
        user_endpoint: endpoint.or(before.user_endpoint),
        client_tags: tags.unwrap_or(before.client_tags),
    }
}
