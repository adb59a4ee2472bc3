//! AlterShareGroupOffsets: sets the start offsets of a share group without members, and forgets its delivery counts (KIP-932).

use super::questions::{Answers, Question, Questions, only};
use super::share_offsets::{change, group_outcome, outcome};
use super::{TopicKey, View};
use crate::coordinator::group::{self, ProgressAction, ProgressByLog, ProgressQuestion};
use crate::ids::LogId;
use crate::protocol::messages::alter_share_group_offsets::{Request, Response, response};
use crate::protocol::{ErrorCode, Uuid};
use crate::security::{Operation, ResourceType};
use crate::sorted::SortedMap;

/// Asks the coordinator of the group.
pub(crate) fn questions(view: &View<'_>, request: &Request) -> Questions {
    let topics = request.topics.iter().filter_map(|asked| Some((asked, view.topic(TopicKey::Name(&asked.topic_name)).ok()?)));
    let starts = topics.flat_map(|(asked, topic)| {
        asked.partitions.iter().filter_map(|one| Some((topic.partition(one.partition_index)?.log_id, one.start_offset)))
    });
    vec![change(view, &request.group_id, ProgressAction::Alter(starts.collect()))]
}

/// The start offsets in these questions that may be beyond the end of their logs.
pub(crate) fn starts_to_check(questions: &Questions) -> SortedMap<LogId, i64> {
    let [(Ok(_), Question::Group(group::Question::Progress(ProgressQuestion { action: ProgressAction::Alter(starts), .. })))] =
        &questions[..]
    else {
        return SortedMap::new();
    };
    starts.iter().filter(|(_, start)| **start > 0).map(|(log_id, start)| (*log_id, *start)).collect()
}

/// The answer to the whole request, unless the log of this partition reaches its new start offset.
pub(crate) fn refusal(partition: &str, start: i64, end: Option<i64>) -> Option<Response> {
    let (error, message) = match end {
        Some(end) if start <= end => return None,
        Some(end) => (ErrorCode::OffsetOutOfRange, format!("Offset {start} is beyond the end of {partition}, which is {end}.")),
        None => (ErrorCode::LeaderNotAvailable, format!("No leader has said whether {partition} reaches offset {start}.")),
    };
    Some(Response { error_code: error.code(), error_message: Some(message.into()), ..Response::default() })
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, request: &Request, answers: Answers) -> Response {
    let altered: Result<ProgressByLog, _> = only(answers);
    let (error_code, error_message) = group_outcome(&request.group_id, altered.as_ref().err().copied());
    let Ok(altered) = altered else { return Response { error_code, error_message, ..Response::default() } };
    let responses = request.topics.iter().map(|asked| {
        let topic = view.topic(TopicKey::Name(&asked.topic_name));
        let failure = outcome(topic.err().or(Some(ErrorCode::UnknownTopicOrPartition)));
        let partitions = asked.partitions.iter().map(|one| {
            let found = topic.ok().and_then(|topic| topic.partition(one.partition_index));
            let is_altered = found.is_some_and(|partition| altered.contains_key(&partition.log_id));
            let (error_code, error_message) = if is_altered { outcome(None) } else { failure.clone() };
            response::Partitions { partition_index: one.partition_index, error_code, error_message }
        });
        let existing = view.cluster.topic(&asked.topic_name);
        let visible = topic.ok().or_else(|| existing.filter(|one| view.may(Operation::Describe, ResourceType::Topic, &one.name)));
        let topic_id = visible.map_or(Uuid::ZERO, |topic| topic.id.into());
        response::Responses { topic_name: asked.topic_name.clone(), topic_id, partitions: partitions.collect() }
    });
    Response { responses: responses.collect(), ..Response::default() }
}
