//! ConsumerGroupDescribe: state and members of groups of the consumer protocol (KIP-848).

use super::View;
use super::metadata::OPERATIONS_NOT_ASKED;
use super::questions::{
    Answers, Questions, expect, for_each, refuse_repeated, require_consumer_protocol, to_named_group, with_answers,
};
use crate::coordinator::group::Question;
use crate::protocol::ErrorCode;
use crate::protocol::messages::consumer_group_describe::{ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, response};
use crate::security::{Operation, ResourceType};
use crate::sorted::SortedSet;

/// Asks the coordinator of each group.
pub(crate) fn questions(view: &View<'_>, request: &ConsumerGroupDescribeRequest) -> Questions {
    let questions = for_each(&request.group_ids, |group| {
        let (log_id, question) = to_named_group(view, group, Question::ConsumerGroupDescribe(group.clone()));
        (require_consumer_protocol(view).and(log_id), question)
    });
    refuse_repeated(questions, &request.group_ids)
}

/// Answers the client.
pub(crate) fn respond(
    view: &View<'_>,
    request: &ConsumerGroupDescribeRequest,
    answers: Answers,
) -> ConsumerGroupDescribeResponse {
    let operations = |group| {
        if request.include_authorized_operations { view.operations(ResourceType::Group, group) } else { OPERATIONS_NOT_ASKED }
    };
    let groups = with_answers(&request.group_ids, answers).map(|(group, answer)| match answer.map(expect::<response::Groups>) {
        Ok(described) if !may_see_topics(view, &described) => response::Groups {
            error_code: ErrorCode::TopicAuthorizationFailed.code(),
            error_message: Some("The group has topics that the client may not describe.".into()),
            group_id: group.clone(),
            ..response::Groups::default()
        },
        Ok(described) if described.error_code == 0 => response::Groups { authorized_operations: operations(group), ..described },
        Ok(described) => described,
        Err(error) => response::Groups {
            error_code: error.code(),
            error_message: None,
            group_id: group.clone(),
            ..response::Groups::default()
        },
    });
    let mut groups: Vec<_> = groups.collect();
    groups.sort_by_key(|group| {
        [ErrorCode::GroupAuthorizationFailed, ErrorCode::InvalidGroupId].map(|first| group.error_code != first.code())
    });
    ConsumerGroupDescribeResponse { throttle_time_ms: 0, groups }
}

fn may_see_topics(view: &View<'_>, group: &response::Groups) -> bool {
    let assigned = group.members.iter().flat_map(|member| {
        let targets = member.target_assignment.topic_partitions.iter().map(|topic| &topic.topic_name);
        member.assignment.topic_partitions.iter().map(|topic| &topic.topic_name).chain(targets)
    });
    !view.has_authorizer()
        || assigned.collect::<SortedSet<_>>().iter().all(|topic| view.may(Operation::Describe, ResourceType::Topic, topic))
}
