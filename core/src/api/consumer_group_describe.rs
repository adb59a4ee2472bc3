//! ConsumerGroupDescribe: state and members of groups of the consumer protocol (KIP-848).

use super::View;
use super::metadata::OPERATIONS_NOT_ASKED;
use super::questions::{Answers, GROUP_OPERATIONS, Questions, expect, for_each, refuse_repeated, to_group, with_answers};
use crate::coordinator::group::Question;
use crate::protocol::messages::consumer_group_describe::{ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, response};

/// Asks the coordinator of each group.
pub(crate) fn questions(view: &View<'_>, request: &ConsumerGroupDescribeRequest) -> Questions {
    let questions = for_each(&request.group_ids, |group| to_group(view, group, Question::ConsumerGroupDescribe(group.clone())));
    refuse_repeated(questions, &request.group_ids)
}

/// Answers the client.
pub(crate) fn respond(
    _view: &View<'_>,
    request: &ConsumerGroupDescribeRequest,
    answers: Answers,
) -> ConsumerGroupDescribeResponse {
    let operations = if request.include_authorized_operations { GROUP_OPERATIONS } else { OPERATIONS_NOT_ASKED };
    let groups = with_answers(&request.group_ids, answers).map(|(group, answer)| match answer.map(expect::<response::Groups>) {
        Ok(described) if described.error_code == 0 => response::Groups { authorized_operations: operations, ..described },
        Ok(described) => described,
        Err(error) => response::Groups {
            error_code: error.code(),
            error_message: None,
            group_id: group.clone(),
            ..response::Groups::default()
        },
    });
    ConsumerGroupDescribeResponse { throttle_time_ms: 0, groups: groups.collect() }
}
