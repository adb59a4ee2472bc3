//! Builds the list of groups in the answers to ConsumerGroupDescribe, ShareGroupDescribe and StreamsGroupDescribe.

use super::View;
use super::questions::{Answers, expect, with_answers};
use crate::coordinator::group::Answer;
use crate::protocol::{ErrorCode, Text};
use crate::security::{Operation, ResourceType};
use crate::sorted::SortedSet;

/// One group in such an answer.
pub(super) trait DescribedGroup: TryFrom<Answer, Error = Answer> {
    /// A group with only an error.
    fn failed(group_id: Text, error_code: i16, error_message: Option<Text>) -> Self;
    /// The topics that the client must be allowed to describe.
    fn topics(&self) -> SortedSet<&Text>;
    /// The field for the authorized operations. `None` if the group has an error.
    fn operations(&mut self) -> Option<&mut i32>;
}

/// The groups in Kafka's order: the denied ones first, then those with an invalid id.
pub(super) fn described<G: DescribedGroup>(view: &View<'_>, ids: &[Text], with_operations: bool, answers: Answers) -> Vec<G> {
    let mut answers: Vec<_> = with_answers(ids, answers).collect();
    answers.sort_by_key(|(_, answer)| {
        [ErrorCode::GroupAuthorizationFailed, ErrorCode::InvalidGroupId].map(|first| answer.as_ref().err() != Some(&first))
    });
    let is_hidden = |topic: &Text| !view.may(Operation::Describe, ResourceType::Topic, topic);
    let groups = answers.into_iter().map(|(id, answer)| match answer.map(expect::<G>) {
        Ok(group) if view.has_authorizer() && group.topics().into_iter().any(is_hidden) => {
            let message = "The group has topics that the client may not describe.";
            G::failed(id.clone(), ErrorCode::TopicAuthorizationFailed.code(), Some(message.into()))
        }
        Ok(mut group) => {
            if let Some(operations) = group.operations().filter(|_| with_operations) {
                *operations = view.operations(ResourceType::Group, id);
            }
            group
        }
        Err(error) => G::failed(id.clone(), error.code(), None),
    });
    groups.collect()
}
