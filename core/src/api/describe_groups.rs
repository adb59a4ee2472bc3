//! DescribeGroups: state and members of groups of the classic protocol.

use super::View;
use super::metadata::OPERATIONS_NOT_ASKED;
use super::questions::{Answers, GROUP_OPERATIONS, Questions, expect, for_each, refuse_repeated, to_group, with_answers};
use crate::coordinator::group::Question;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_groups::{DescribeGroupsRequest, DescribeGroupsResponse, response};

/// Asks the coordinator of each group.
pub(crate) fn questions(view: &View<'_>, request: &DescribeGroupsRequest) -> Questions {
    let questions = for_each(&request.groups, |group| to_group(view, group, Question::DescribeGroup(group.clone())));
    refuse_repeated(questions, &request.groups)
}

/// Answers the client.
pub(crate) fn respond(_view: &View<'_>, request: &DescribeGroupsRequest, answers: Answers) -> DescribeGroupsResponse {
    let operations = if request.include_authorized_operations { GROUP_OPERATIONS } else { OPERATIONS_NOT_ASKED };
    let groups = with_answers(&request.groups, answers).map(|(group, answer)| {
        let refuse = |error: ErrorCode| response::Groups {
            error_code: error.code(),
            error_message: None,
            group_id: group.clone(),
            ..response::Groups::default()
        };
        match answer.map(expect) {
            Ok(described) => response::Groups { authorized_operations: operations, ..described },
            Err(error) => refuse(error),
        }
    });
    DescribeGroupsResponse { throttle_time_ms: 0, groups: groups.collect() }
}
