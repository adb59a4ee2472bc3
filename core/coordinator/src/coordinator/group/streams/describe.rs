//! Answers StreamsGroupDescribe with a group's topology, its members, and their present and future tasks.

use super::member::Member;
use super::sizing::partitions_of;
use super::task::{Role, Tasks, list_tasks};
use super::topology::Subtopology;
use crate::controller::ClusterState;
use crate::coordinator::Context;
use crate::coordinator::group::consumer::group::FIRST_EPOCH;
use crate::coordinator::group::{Groups, admission};
use crate::protocol::Text;
use crate::protocol::messages::streams_group_describe::response::{
    ActiveTasks, Assignment, ClientTags, Groups as Described, Members, RepartitionSourceTopics,
    RepartitionSourceTopicsTopicConfigs, StandbyTasks, StateChangelogTopics, Subtopologies, TargetAssignment,
    TargetAssignmentActiveTasks, TargetAssignmentStandbyTasks, TopicConfigs, Topology, UserEndpoint,
};

/// StreamsGroupDescribe.
pub fn describe(groups: &Groups, context: &Context<'_>, group_id: Text) -> Described {
    let Some(group) = groups.streams(&group_id) else {
        let refusal = admission::not_found(groups, &group_id, "streams");
        let (error_code, error_message) = (refusal.error.code(), refusal.message.map(Text::from));
        return Described { error_code, error_message, group_id, ..Described::default() };
    };
    let topology = group.topology.as_ref().map(|topology| {
        // As in Kafka, the epoch of the first join still shows the topology as the application sent it.
        let cluster = (group.is_ready() && group.epoch() > FIRST_EPOCH + 1).then_some(context.cluster);
        let mut all: Vec<_> = topology.subtopologies().iter().map(|one| subtopology(one, cluster)).collect();
        all.sort_by(|a, b| a.subtopology_id.cmp(&b.subtopology_id));
        Topology { epoch: topology.epoch(), subtopologies: Some(all) }
    });
    Described {
        group_id,
        group_state: group.state().into(),
        group_epoch: group.epoch(),
        assignment_epoch: group.assignment_epoch(),
        topology,
        members: group.members.iter().map(|(id, one)| member(id, one, group.targets.get(id).unwrap_or(&Tasks::new()))).collect(),
        ..Described::default()
    }
}

/// Without `cluster`, the internal topics have the numbers of partitions that the application sent.
fn subtopology(one: &Subtopology, cluster: Option<&ClusterState>) -> Subtopologies {
    macro_rules! internal {
        ($topics:expr, $topic:ident, $config:ident) => {{
            let topics = $topics.iter().map(|topic| $topic {
                name: topic.name.clone(),
                partitions: cluster.and_then(|cluster| partitions_of(cluster, &topic.name)).unwrap_or(topic.partitions),
                replication_factor: topic.replication_factor,
                topic_configs: topic
                    .topic_configs
                    .iter()
                    .map(|c| $config { key: c.key.clone(), value: c.value.clone() })
                    .collect(),
            });
            let mut topics: Vec<_> = topics.collect();
            topics.sort_by(|a, b| a.name.cmp(&b.name));
            topics
        }};
    }
    let sorted = |mut names: Vec<Text>| {
        names.sort_unstable();
        names
    };
    Subtopologies {
        subtopology_id: one.subtopology_id.clone(),
        source_topics: sorted(one.source_topics.clone()),
        repartition_sink_topics: sorted(one.repartition_sink_topics.clone()),
        state_changelog_topics: internal!(one.state_changelog_topics, StateChangelogTopics, TopicConfigs),
        repartition_source_topics: internal!(
            one.repartition_source_topics,
            RepartitionSourceTopics,
            RepartitionSourceTopicsTopicConfigs
        ),
    }
}

fn member(id: &Text, Member { metadata, current }: &Member, target: &Tasks) -> Members {
    let metadata = metadata.clone();
    Members {
        member_id: id.clone(),
        member_epoch: current.epoch,
        instance_id: metadata.instance_id,
        rack_id: metadata.rack_id,
        client_id: metadata.client_id,
        client_host: metadata.client_host,
        topology_epoch: metadata.topology_epoch,
        process_id: metadata.process_id,
        user_endpoint: metadata.user_endpoint.map(|endpoint| UserEndpoint { host: endpoint.host, port: endpoint.port }),
        client_tags: metadata.client_tags.into_iter().map(|tag| ClientTags { key: tag.key, value: tag.value }).collect(),
        assignment: Assignment {
            active_tasks: list_tasks!(Role::Active, current.assigned.keys(), ActiveTasks),
            standby_tasks: list_tasks!(Role::Standby, current.assigned.keys(), StandbyTasks),
            warmup_tasks: Vec::new(),
        },
        target_assignment: TargetAssignment {
            active_tasks: list_tasks!(Role::Active, target, TargetAssignmentActiveTasks),
            standby_tasks: list_tasks!(Role::Standby, target, TargetAssignmentStandbyTasks),
            warmup_tasks: Vec::new(),
        },
        ..Members::default()
    }
}
