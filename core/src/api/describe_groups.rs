//! DescribeGroups: state and members of groups of the classic protocol.

use super::View;
use super::metadata::OPERATIONS_NOT_ASKED;
use super::questions::{Answers, Questions, expect, for_each, refuse_repeated, to_group, with_answers};
use crate::coordinator::group::Question;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_groups::{DescribeGroupsRequest, DescribeGroupsResponse, response};
use crate::security::ResourceType;

/// Asks the coordinator of each group.
pub(crate) fn questions(view: &View<'_>, request: &DescribeGroupsRequest) -> Questions {
    let questions = for_each(&request.groups, |group| to_group(view, group, Question::DescribeGroup(group.clone())));
    refuse_repeated(questions, &request.groups)
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, request: &DescribeGroupsRequest, answers: Answers) -> DescribeGroupsResponse {
    let operations = |group| {
        if request.include_authorized_operations { view.operations(ResourceType::Group, group) } else { OPERATIONS_NOT_ASKED }
    };
    let groups = with_answers(&request.groups, answers).map(|(group, answer)| {
        let refuse = |error: ErrorCode| response::Groups {
            error_code: error.code(),
            error_message: None,
            group_id: group.clone(),
            ..response::Groups::default()
        };
        match answer.map(expect) {
            Ok(described @ response::Groups { error_code: 1.., .. }) => described,
            Ok(described) => response::Groups { authorized_operations: operations(group), ..described },
            Err(error) => refuse(error),
        }
    });
    let mut groups: Vec<_> = groups.collect();
    groups.sort_by_key(|group| group.error_code != ErrorCode::GroupAuthorizationFailed.code());
    DescribeGroupsResponse { throttle_time_ms: 0, groups }
}
