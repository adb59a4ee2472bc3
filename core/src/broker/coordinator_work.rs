//! [`CoordinatorWork`] holds a client request while it waits for answers from group or transaction coordinators.

use super::refused_joins::Joiner;
use crate::api::CoordinatorJob;
use crate::api::questions::Answer;
use crate::coordinator::transaction::Question;
use crate::ids::LogId;
use crate::protocol::ErrorCode;

/// A request whose questions are not all answered.
#[derive(Debug)]
pub(crate) struct CoordinatorWork {
    pub(super) job: Box<CoordinatorJob>,
    pub(super) parts: Vec<Part>,
    /// Number of questions without an answer.
    pub(super) missing: usize,
    /// The client, if it asks to join a group.
    pub(super) joiner: Option<Box<Joiner>>,
}

/// A question of the request.
#[derive(Debug)]
pub(crate) enum Part {
    /// This coordinator has the question.
    Asked(LogId),
    /// The question needs a new producer id first. `None`: it asks for nothing else.
    NeedsProducerId(Option<Box<(LogId, Question)>>),
    /// The answer, or an error of the coordinator as a whole.
    Answered(Result<Answer, ErrorCode>),
}

impl CoordinatorWork {
    /// The questions that coordinators have not answered, and the logs of these coordinators.
    pub(super) fn open(&self) -> impl Iterator<Item = (usize, LogId)> {
        self.parts.iter().enumerate().filter_map(|(part, state)| match state {
            Part::Asked(log_id) => Some((part, *log_id)),
            Part::NeedsProducerId(_) | Part::Answered(_) => None,
        })
    }
}
