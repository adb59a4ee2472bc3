//! The parts that the three APIs for the offsets of share groups have in common.

use super::View;
use super::questions::{Question, to_named_group};
use crate::controller::{SHARE_LEVEL, not_finalized};
use crate::coordinator::group::{self, ProgressAction, ProgressQuestion};
use crate::ids::LogId;
use crate::protocol::{ErrorCode, Text};

pub(super) fn question(group: &Text, action: ProgressAction) -> group::Question {
    group::Question::Progress(ProgressQuestion { group: group.clone(), action })
}

/// A question that changes the offsets.
pub(super) fn change(view: &View<'_>, group: &Text, action: ProgressAction) -> (Result<LogId, ErrorCode>, Question) {
    let (log_id, question) = to_named_group(view, group, question(group, action));
    (if view.cluster.level() < SHARE_LEVEL { Err(ErrorCode::UnsupportedVersion) } else { log_id }, question)
}

/// The code and the message of an outcome.
pub(super) fn outcome(error: Option<ErrorCode>) -> (i16, Option<Text>) {
    let Some(error) = error else { return (0, None) };
    let messages = [
        (ErrorCode::NonEmptyGroup, "The group is not empty."),
        (ErrorCode::InvalidGroupId, "The group id is empty."),
        (ErrorCode::UnknownTopicOrPartition, "This server does not host this topic-partition."),
    ];
    let other = if error == ErrorCode::UnsupportedVersion { not_finalized } else { super::gate::denied };
    let message = messages
        .iter()
        .find(|(code, _)| *code == error)
        .map_or_else(|| other(error).message.into(), |(_, text)| Text::from(*text));
    (error.code(), Some(message).filter(|message| !message.is_empty()))
}

/// The same for a request as a whole.
pub(super) fn group_outcome(group: &str, error: Option<ErrorCode>) -> (i16, Option<Text>) {
    let (code, message) = outcome(error);
    (code, if error == Some(ErrorCode::GroupIdNotFound) { Some(format!("Group {group} not found.").into()) } else { message })
}
