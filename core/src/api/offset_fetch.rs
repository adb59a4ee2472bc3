//! OffsetFetch: the committed offsets of one group, or of several from version 8 on.
//!
//! Before version 8, an OffsetFetch request has no list of groups. It names a single group in its top-level fields.

use super::View;
use super::questions::topic_denial;
use super::questions::{Answers, Questions, expect, for_each, refuse_repeated, to_group, with_answers};
use crate::coordinator::group::Question;
use crate::limits::OFFSETS_PER_REQUEST_MAX;
use crate::protocol::messages::offset_fetch::{OffsetFetchRequest, OffsetFetchResponse, request, response};
use crate::protocol::{ErrorCode, Uuid};
use crate::security::{Operation, ResourceType};

/// The first version with several groups.
const GROUPS_FROM: i16 = 8;
/// The first version whose response has an error code beside those of the partitions.
const ERROR_FROM: i16 = 2;

/// Asks the coordinator of each group.
pub(crate) fn questions(view: &View<'_>, request: &OffsetFetchRequest) -> Questions {
    let mut partitions = 0;
    let mut ask = |group: &request::Groups| {
        partitions += group.topics.iter().flatten().map(|topic| topic.partition_indexes.len()).sum::<usize>();
        let question = if request.require_stable { Question::StableOffsetFetch } else { Question::OffsetFetch };
        let (log_id, question) = to_group(view, &group.group_id, question(group.clone()));
        (if partitions > OFFSETS_PER_REQUEST_MAX { Err(ErrorCode::InvalidRequest) } else { log_id }, question)
    };
    if view.version >= GROUPS_FROM {
        return refuse_repeated(for_each(&request.groups, ask), request.groups.iter().map(|group| &group.group_id));
    }
    let topics = request.topics.as_ref().map(|topics| {
        let topic = |topic: &request::Topics| request::GroupsTopics {
            topic_id: Uuid::ZERO,
            name: topic.name.clone(),
            partition_indexes: topic.partition_indexes.clone(),
        };
        topics.iter().map(topic).collect()
    });
    let group = request::Groups { group_id: request.group_id.clone(), topics, ..request::Groups::default() };
    vec![ask(&group)]
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, request: &OffsetFetchRequest, answers: Answers) -> OffsetFetchResponse {
    if view.version >= GROUPS_FROM {
        let groups = with_answers(&request.groups, answers).map(|(asked, answer)| {
            let refuse = |error: ErrorCode| response::Groups {
                group_id: asked.group_id.clone(),
                topics: Vec::new(),
                error_code: error.code(),
            };
            answer.map_or_else(refuse, |answer| hide_topics(view, asked.topics.is_none(), expect(answer)))
        });
        return OffsetFetchResponse { groups: groups.collect(), ..OffsetFetchResponse::default() };
    }
    match super::questions::only::<response::Groups>(answers) {
        Ok(group) => {
            let group = hide_topics(view, request.topics.is_none(), group);
            let (topics, error_code) = (group.topics.into_iter().map(older).collect(), group.error_code);
            OffsetFetchResponse { topics, error_code, ..OffsetFetchResponse::default() }
        }
        Err(error) if view.version < ERROR_FROM => {
            let failed = |number: &i32| response::TopicsPartitions {
                partition_index: *number,
                committed_offset: -1,
                error_code: error.code(),
                ..response::TopicsPartitions::default()
            };
            let topics = request.topics.iter().flatten().map(|topic| response::Topics {
                name: topic.name.clone(),
                partitions: topic.partition_indexes.iter().map(failed).collect(),
            });
            OffsetFetchResponse { topics: topics.collect(), ..OffsetFetchResponse::default() }
        }
        Err(error) => OffsetFetchResponse { error_code: error.code(), ..OffsetFetchResponse::default() },
    }
}

/// Removes the offsets of topics that the client may not describe. It gets an error for each such topic that it has named.
fn hide_topics(view: &View<'_>, is_about_all: bool, mut group: response::Groups) -> response::Groups {
    if !view.has_authorizer() {
        return group;
    }
    if is_about_all {
        group.topics.retain(|topic| {
            let name = view.cluster.topic_by_id(topic.topic_id.into()).map_or(topic.name.as_str(), |known| &known.name);
            view.may(Operation::Describe, ResourceType::Topic, name)
        });
        return group;
    }
    let mut denied = Vec::new();
    group.topics.retain_mut(|topic| {
        let Some(error) = topic_denial(view, &topic.name, topic.topic_id) else { return true };
        for partition in &mut topic.partitions {
            let (partition_index, error_code) = (partition.partition_index, error.code());
            *partition = response::Partitions { partition_index, committed_offset: -1, error_code, ..Default::default() };
        }
        denied.push(core::mem::take(topic));
        false
    });
    group.topics.extend(denied);
    group
}

fn older(topic: response::GroupsTopics) -> response::Topics {
    let partitions = topic.partitions.into_iter().map(|partition| response::TopicsPartitions {
        partition_index: partition.partition_index,
        committed_offset: partition.committed_offset,
        committed_leader_epoch: partition.committed_leader_epoch,
        metadata: partition.metadata,
        error_code: partition.error_code,
    });
    response::Topics { name: topic.name, partitions: partitions.collect() }
}
