//! DeleteShareGroupOffsets: a share group without members forgets its progress in some topics (KIP-932).

use super::questions::{Answers, Questions, only};
use super::share_offsets::{change, group_outcome, outcome};
use super::{TopicKey, View};
use crate::coordinator::group::{ProgressAction, ProgressByLog};
use crate::protocol::messages::delete_share_group_offsets::{Request, Response, response};
use crate::protocol::{ErrorCode, Uuid};
use crate::sorted::SortedSet;

/// Asks the coordinator of the group.
pub(crate) fn questions(view: &View<'_>, request: &Request) -> Questions {
    let names: SortedSet<&str> = request.topics.iter().map(|asked| asked.topic_name.as_str()).collect();
    let topics = names.into_iter().filter_map(|name| view.topic(TopicKey::Name(name)).ok());
    let logs = topics.flat_map(|topic| &topic.partitions).map(|partition| partition.log_id);
    vec![change(view, &request.group_id, ProgressAction::Delete(logs.collect()))]
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, request: &Request, answers: Answers) -> Response {
    let deleted: Result<ProgressByLog, _> = only(answers);
    let (error_code, error_message) = group_outcome(&request.group_id, deleted.as_ref().err().copied());
    let Ok(deleted) = deleted else { return Response { error_code, error_message, ..Response::default() } };
    let topics: SortedSet<_> = deleted.keys().filter_map(|log_id| Some(view.cluster.partition_of(*log_id)?.0)).collect();
    let responses = request.topics.iter().map(|asked| {
        let (topic_id, (error_code, error_message)) = match view.topic(TopicKey::Name(&asked.topic_name)) {
            Ok(topic) if topics.contains(&topic.id) => (topic.id.into(), outcome(None)),
            Ok(_) => {
                (Uuid::ZERO, (ErrorCode::UnknownTopicOrPartition.code(), Some("The group has no offsets in this topic.".into())))
            }
            Err(error) => (Uuid::ZERO, outcome(Some(error))),
        };
        response::Responses { topic_name: asked.topic_name.clone(), topic_id, error_code, error_message }
    });
    Response { responses: responses.collect(), ..Response::default() }
}
