//! Reports to the operator's log that a client could not join its group, with any protocol.

use super::Broker;
use crate::api::CoordinatorJob;
use crate::api::questions::Answer;
use crate::coordinator::group::{self, Client};
use crate::coordinator::{CoordinatorChange, MemberName};
use crate::protocol::{ErrorCode, Text};

/// These are steps of a normal join: the client goes on by itself.
const ROUTINE: [ErrorCode; 6] = [
    ErrorCode::None,
    ErrorCode::MemberIdRequired,
    ErrorCode::UnknownMemberId,
    ErrorCode::RebalanceInProgress,
    ErrorCode::NotCoordinator,
    ErrorCode::CoordinatorLoadInProgress,
];

/// A client that asks to join a group.
#[derive(Debug)]
pub(super) struct Joiner {
    group: Text,
    member: MemberName,
}

impl Joiner {
    /// `None` if the request is no join.
    pub(super) fn of(job: &CoordinatorJob, client: &Client) -> Option<Box<Joiner>> {
        let (group, id) = if let CoordinatorJob::JoinGroup(request) = job {
            (&request.group_id, &request.member_id)
        } else if let CoordinatorJob::ConsumerGroupHeartbeat(request) = job
            && request.member_epoch == 0
        {
            (&request.group_id, &request.member_id)
        } else if let CoordinatorJob::ShareGroupHeartbeat(request) = job
            && request.member_epoch == 0
        {
            (&request.group_id, &request.member_id)
        } else if let CoordinatorJob::StreamsGroupHeartbeat(request) = job
            && request.member_epoch == 0
        {
            (&request.group_id, &request.member_id)
        } else {
            return None;
        };
        let member = MemberName { id: id.clone(), client_id: client.id(), client_host: client.host() };
        Some(Box::new(Joiner { group: group.clone(), member }))
    }
}

impl Broker {
    /// Reports the answer to a join, if it is a refusal.
    pub(super) fn note_join(&mut self, Joiner { group, member }: Joiner, answer: &Result<Answer, ErrorCode>) {
        let (code, message) = match answer {
            Err(error) => (error.code(), None),
            Ok(Answer::Group(group::Answer::JoinGroup(answer))) => (answer.error_code, None),
            Ok(Answer::Group(group::Answer::ConsumerGroupHeartbeat(answer))) => (answer.error_code, answer.error_message.clone()),
            Ok(Answer::Group(group::Answer::ShareGroupHeartbeat(answer))) => (answer.error_code, answer.error_message.clone()),
            Ok(Answer::Group(group::Answer::StreamsGroupHeartbeat(answer))) => {
                (answer.response.error_code, answer.response.error_message.clone())
            }
            Ok(_) => return,
        };
        if let Some(error) = ErrorCode::from_code(code).filter(|error| !ROUTINE.contains(error)) {
            self.control
                .coordinator_news
                .note(group::TOPIC.to_owned(), CoordinatorChange::JoinRefused { group, member, error, message });
        }
    }
}
