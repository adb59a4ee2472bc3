//! ListGroups: the groups whose coordinator is this broker. A client that wants all groups asks all brokers.

use super::View;
use super::questions::{Answers, Question, Questions, expect, to_all};
use crate::coordinator::group;
use crate::limits::GROUP_FILTERS_MAX;
use crate::protocol::ErrorCode;
use crate::protocol::messages::list_groups::{ListGroupsRequest, ListGroupsResponse, response};
use crate::security::{CLUSTER_NAME, Operation, ResourceType};

/// Asks each coordinator of this broker.
pub(crate) fn questions(view: &View<'_>, request: &ListGroupsRequest) -> Questions {
    if request.states_filter.len() + request.types_filter.len() > GROUP_FILTERS_MAX {
        let question = group::Question::ListGroups(ListGroupsRequest::default());
        return vec![(Err(ErrorCode::InvalidRequest), Question::Group(question))];
    }
    to_all(view, group::TOPIC, || Question::Group(group::Question::ListGroups(request.clone())))
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, _request: &ListGroupsRequest, answers: Answers) -> ListGroupsResponse {
    let mut groups = Vec::new();
    for answer in answers {
        match answer.map(expect::<Vec<response::Groups>>) {
            Ok(more) => groups.extend(more),
            // An incomplete list would look complete.
            Err(error) => return ListGroupsResponse { error_code: error.code(), ..ListGroupsResponse::default() },
        }
    }
    if !view.may(Operation::Describe, ResourceType::Cluster, CLUSTER_NAME) {
        groups.retain(|group| view.may(Operation::Describe, ResourceType::Group, &group.group_id));
    }
    ListGroupsResponse { groups, ..ListGroupsResponse::default() }
}
