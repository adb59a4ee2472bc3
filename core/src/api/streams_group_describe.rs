//! StreamsGroupDescribe: state, topology and members of streams groups (KIP-1071).

use super::View;
use super::described_groups::{DescribedGroup, described};
use super::questions::{Answers, Questions, for_each, refuse_repeated, require_protocol, to_named_group};
use super::streams_group_heartbeat::topics_of;
use crate::coordinator::group::Question;
use crate::protocol::Text;
use crate::protocol::messages::streams_group_describe::{Request, Response, response};
use crate::sorted::SortedSet;

/// Asks the coordinator of each group.
pub(crate) fn questions(view: &View<'_>, request: &Request) -> Questions {
    let questions = for_each(&request.group_ids, |group| {
        let (log_id, question) = to_named_group(view, group, Question::StreamsGroupDescribe(group.clone()));
        (require_protocol(view, "streams").and(log_id), question)
    });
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
        self.topology.iter().flat_map(|topology| &topology.subtopologies).flatten().flat_map(|one| topics_of!(one)).collect()
    }

    fn operations(&mut self) -> Option<&mut i32> {
        (self.error_code == 0).then_some(&mut self.authorized_operations)
    }
}
