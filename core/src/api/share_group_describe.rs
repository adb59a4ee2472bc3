//! ShareGroupDescribe: state and members of share groups (KIP-932).

use super::View;
use super::described_groups::{DescribedGroup, described};
use super::questions::{Answers, Questions, for_each, refuse_repeated, to_named_group};
use crate::coordinator::group::Question;
use crate::protocol::Text;
use crate::protocol::messages::share_group_describe::{Request, Response, response};
use crate::sorted::SortedSet;

/// Asks the coordinator of each group.
pub(crate) fn questions(view: &View<'_>, request: &Request) -> Questions {
    let questions =
        for_each(&request.group_ids, |group| to_named_group(view, group, Question::ShareGroupDescribe(group.clone())));
    refuse_repeated(questions, &request.group_ids)
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, request: &Request, answers: Answers) -> Response {
    Response { throttle_time_ms: 0, groups: described(view, &request.group_ids, request.include_authorized_operations, answers) }
}

impl DescribedGroup for response::Groups {
    fn failed(group_id: Text, error_code: i16, error_message: Option<Text>) -> Self {
        Self { error_code, error_message, group_id, ..Self::default() }
    }

    fn topics(&self) -> SortedSet<&Text> {
        self.members.iter().flat_map(|member| &member.assignment.topic_partitions).map(|topic| &topic.topic_name).collect()
    }

    fn operations(&mut self) -> Option<&mut i32> {
        (self.error_code == 0).then_some(&mut self.authorized_operations)
    }
}
