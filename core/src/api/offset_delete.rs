//! OffsetDelete: removes committed offsets of topics to which no member subscribes (KIP-496).

use super::View;
use super::questions::{Answers, Questions, only, to_named_group};
use super::questions::{topic_denial, unknown_first, withheld};
use crate::coordinator::group::Question;
use crate::protocol::Uuid;
use crate::protocol::messages::offset_delete::response;
use crate::protocol::messages::offset_delete::{OffsetDeleteRequest, OffsetDeleteResponse};

/// Asks the coordinator of the group.
pub(crate) fn questions(view: &View<'_>, request: &OffsetDeleteRequest) -> Questions {
    let mut allowed = request.clone();
    allowed.topics.retain(|topic| topic_denial(view, &topic.name, Uuid::ZERO).is_none());
    vec![to_named_group(view, &request.group_id, Question::OffsetDelete(allowed))]
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, request: &OffsetDeleteRequest, answers: Answers) -> OffsetDeleteResponse {
    let mut answer =
        only(answers).unwrap_or_else(|error| OffsetDeleteResponse { error_code: error.code(), ..Default::default() });
    if answer.error_code == 0 {
        unknown_first(view, &mut answer.topics, |topic| topic.partitions.first().map(|one| one.error_code));
        let answered = answer.topics.iter().map(|topic| (topic.name.clone(), Uuid::ZERO));
        let denied = withheld(view, &request.topics, |topic| (&topic.name, Uuid::ZERO), answered).into_iter().map(
            |(topic, error_code)| {
                let partitions =
                    topic.partitions.iter().map(|one| response::Partitions { partition_index: one.partition_index, error_code });
                response::Topics { name: topic.name.clone(), partitions: partitions.collect() }
            },
        );
        answer.topics.splice(..0, denied);
    }
    answer
}
