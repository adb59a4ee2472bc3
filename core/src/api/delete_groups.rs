//! DeleteGroups: deletes groups without members, with their committed offsets.

use super::View;
use super::questions::{Answers, Questions, for_each, to_group, with_answers};
use crate::coordinator::group::Question;
use crate::protocol::ErrorCode;
use crate::protocol::messages::delete_groups::{DeleteGroupsRequest, DeleteGroupsResponse, response};

/// Asks the coordinator of each group.
pub(crate) fn questions(view: &View<'_>, request: &DeleteGroupsRequest) -> Questions {
    for_each(&request.groups_names, |group| to_group(view, group, Question::DeleteGroup(group.clone())))
}

/// Answers the client.
pub(crate) fn respond(_view: &View<'_>, request: &DeleteGroupsRequest, answers: Answers) -> DeleteGroupsResponse {
    let results = with_answers(&request.groups_names, answers).map(|(group, answer)| response::Results {
        group_id: group.clone(),
        error_code: answer.err().map_or(0, ErrorCode::code),
    });
    let mut results: Vec<_> = results.collect();
    results.sort_by_key(|group| group.error_code == ErrorCode::GroupAuthorizationFailed.code());
    DeleteGroupsResponse { throttle_time_ms: 0, results }
}
