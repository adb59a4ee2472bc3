//! [`StreamsAnswer`]: a member's tasks, the statuses of its group, and the endpoints for interactive queries.
//!
//! Kafka sends a member its tasks only when they change, so a member whose answer got lost never starts them. Ottla repeats them
//! to a member that reports other tasks and has not confirmed its own. Clients report their tasks once after each failed heartbeat.
//!
//! A member that has confirmed its tasks knows them, so its report of other tasks gets Kafka's answer. But a client can confirm
//! tasks while it still works toward an older assignment. So its next heartbeat gets the tasks, unless it reports them again.

use super::live::{Confirmation, LiveGroup};
use super::member::Assignment;
use super::sizing::{StatusCode, partitions_of};
use super::task::{Role, by_subtopology, list_tasks};
use super::topology::inputs;
use super::update::Update;
use crate::controller::{ClusterState, NewTopic};
use crate::coordinator::Context;
use crate::coordinator::group::timing::Timing;
use crate::mutant::Mutant;
use crate::protocol::Text;
use crate::protocol::messages::streams_group_heartbeat::Response;
use crate::protocol::messages::streams_group_heartbeat::response::{
    ActivePartitions, ActiveTasks, PartitionsByUserEndpoint, StandbyPartitions, StandbyTasks, Status, UserEndpoint,
};

/// Milliseconds between two requests of a group for its internal topics. One for each heartbeat would flood the controller.
const CREATE_AGAIN_MS: u64 = 2_000;

/// The coordinator's answer to StreamsGroupHeartbeat.
#[derive(Clone, PartialEq, Debug)]
pub struct StreamsAnswer {
    #[doc(hidden)]
    pub response: Response,
    /// The internal topics that the broker must create, if the client may.
    #[doc(hidden)]
    pub missing_topics: Vec<NewTopic>,
}

impl From<Response> for StreamsAnswer {
    fn from(response: Response) -> StreamsAnswer {
        StreamsAnswer { response, missing_topics: Vec::new() }
    }
}

impl StreamsAnswer {
    /// Tells the application why the broker can't create an internal topic.
    #[doc(hidden)]
    pub fn explain(&mut self, topic: &str, why: &str) {
        let mut statuses = self.response.status.iter_mut().flatten();
        if let Some(status) = statuses.find(|status| status.status_code == StatusCode::MissingInternalTopics as i8) {
            status.status_detail = format!("{} The broker can't create {topic}: {why}", status.status_detail).into();
        }
    }
}

impl Update<'_> {
    /// The answer, after the log has taken the records.
    pub(super) fn answer(&self, context: &Context<'_>, live: &mut LiveGroup) -> StreamsAnswer {
        let (request, tasks) = (self.request, || self.after().assigned.keys());
        if request.shutdown_application {
            live.stopped_by.get_or_insert_with(|| request.member_id.clone());
        }
        let has_news = request.member_epoch == 0 || self.next.is_some() && !tasks().eq(self.before().assigned.keys());
        let is_behind = self.track_confirmation(live, has_news);
        let shows_tasks = has_news || is_behind && !context.mutant.is(Mutant::LostTasksNotRepeated);
        let moves_endpoint =
            self.metadata.user_endpoint.is_some() && (has_news || self.member_has_changed() || self.topics_have_changed());
        if moves_endpoint && !self.application.group.is_empty() {
            live.endpoints_changed();
        }
        let shows_endpoints = moves_endpoint || request.endpoint_information_epoch != live.endpoint_epoch;
        let response = Response {
            member_id: request.member_id.clone(),
            member_epoch: self.after().epoch,
            heartbeat_interval_ms: Timing::STREAMS.heartbeat_interval_ms(context, &request.group_id),
            status: Some(self.statuses(live)),
            active_tasks: shows_tasks.then(|| list_tasks!(Role::Active, tasks(), ActiveTasks)),
            standby_tasks: shows_tasks.then(|| list_tasks!(Role::Standby, tasks(), StandbyTasks)),
            warmup_tasks: shows_tasks.then(Vec::new),
            endpoint_information_epoch: live.endpoint_epoch,
            partitions_by_user_endpoint: shows_endpoints.then(|| self.endpoints(context.cluster)),
            ..Response::default()
        };
        StreamsAnswer { response, missing_topics: self.topics_to_create(context, live) }
    }

    /// Notes whether the member has confirmed its tasks. Returns whether the answer must repeat them.
    fn track_confirmation(&self, live: &mut LiveGroup, has_news: bool) -> bool {
        let (member, current) = (&self.request.member_id, self.after());
        let before = live.confirmations.remove(member);
        if has_news {
            return false;
        }
        let agrees = self.owned.as_ref().map(|owned| current.assigned.keys().eq(owned));
        let after = match (agrees, before) {
            (Some(true), _) => (self.request.member_epoch == current.epoch).then_some(Confirmation::Holds),
            (Some(false), Some(Confirmation::Holds)) => Some(Confirmation::Withdrawn),
            (Some(false), _) | (None, Some(Confirmation::Withdrawn)) => return true,
            (None, _) => before,
        };
        live.confirmations.extend(after.map(|confirmation| (member.clone(), confirmation)));
        false
    }

    /// A member that joins always asks for the missing topics: it may have rights that the others lack.
    fn topics_to_create(&self, context: &Context<'_>, live: &mut LiveGroup) -> Vec<NewTopic> {
        let (missing, now) = (&self.application.sizing.missing, context.now.monotonic);
        if missing.is_empty() || now < live.create_at && self.request.member_epoch != 0 {
            return Vec::new();
        }
        live.create_at = now.plus_ms(CREATE_AGAIN_MS);
        missing.clone()
    }

    fn statuses(&self, live: &LiveGroup) -> Vec<Status> {
        let (own, newest) = (self.metadata.topology_epoch, self.application.topology.epoch());
        let stale = (own < newest).then(|| format!("The member has topology epoch {own}, but the group has {newest}."));
        let delayed = self.delayed_by.map(|setting| format!("The next assignment waits for {setting}."));
        let stopped = live.stopped_by.as_ref().map(|member| format!("Member {member} has asked the whole application to stop."));
        let statuses = [
            stale.map(|detail| StatusCode::StaleTopology.because(detail)),
            delayed.map(|detail| StatusCode::AssignmentDelayed.because(detail)),
            self.application.sizing.obstacle.clone(),
            stopped.map(|detail| StatusCode::ShutdownApplication.because(detail)),
        ];
        statuses.into_iter().flatten().collect()
    }

    /// One entry for each member with an endpoint.
    fn endpoints(&self, cluster: &ClusterState) -> Vec<PartitionsByUserEndpoint> {
        let others = self.application.group.members.iter().filter(|(id, _)| **id != self.request.member_id);
        let members = others.map(|(_, member)| (&member.metadata, &member.current)).chain([(&self.metadata, self.after())]);
        let entries = members.filter_map(|(metadata, current)| {
            let endpoint = metadata.user_endpoint.as_ref()?;
            let [active, standby] = [Role::Active, Role::Standby].map(|role| self.partitions(cluster, current, role).into_iter());
            Some(PartitionsByUserEndpoint {
                user_endpoint: UserEndpoint { host: endpoint.host.clone(), port: endpoint.port },
                active_partitions: active.map(|(topic, partitions)| ActivePartitions { topic, partitions }).collect(),
                standby_partitions: standby.map(|(topic, partitions)| StandbyPartitions { topic, partitions }).collect(),
            })
        });
        entries.collect()
    }

    /// The input partitions of a member's tasks. A topic may have fewer partitions than its subtopology has tasks.
    fn partitions(&self, cluster: &ClusterState, current: &Assignment, role: Role) -> Vec<(Text, Vec<i32>)> {
        let mut topics = Vec::new();
        for (id, tasks) in by_subtopology(role, current.assigned.keys()) {
            for topic in self.application.topology.subtopology(&id).into_iter().flat_map(inputs) {
                let count = partitions_of(cluster, topic).unwrap_or(0);
                let partitions = &tasks[..tasks.partition_point(|task| *task < count)];
                topics.extend((!partitions.is_empty()).then(|| (topic.clone(), partitions.to_vec())));
            }
        }
        topics
    }
}
