//! DeleteRecords: moves the log start offset of partitions forward.
//!
//! The leader appends the new log start offset to the partition's Raft log, and answers once that entry is committed. The new
//! start then survives the crash of any minority of the replicas. The broker deletes the segment files later, when no replica
//! needs them any more.
//!
//! Source: KIP-107; Kafka `ReplicaManager.deleteRecords`. Tests compare with the recorded answers of a real Kafka: the cases
//! `delete-records-*` in `tests/golden`.

use super::{TopicKey, View};
use crate::controller::is_internal_topic;
use crate::ids::{LogId, Offset, Term};
use crate::protocol::messages::delete_records::{DeleteRecordsRequest, DeleteRecordsResponse, request, response};
use crate::protocol::{ErrorCode, Text};
use crate::sorted::SortedSet;

#[cfg(test)]
#[path = "delete_records_tests.rs"]
mod tests;

/// The offset that stands for the high watermark.
const HIGH_WATERMARK: i64 = -1;

/// A request on its way to its answer.
#[derive(Debug)]
pub struct DeleteRecordsJob {
    topics: Vec<(Text, Vec<Part>)>,
}

#[derive(Debug)]
struct Part {
    partition: i32,
    state: State,
}

#[derive(Debug, Clone, Copy)]
enum State {
    /// The log is to start at `offset`; whoever leads in another term does not do it for this request.
    Waiting {
        log_id: LogId,
        term: Term,
        offset: Offset,
    },
    /// It starts here.
    Done(Offset),
    Failed(ErrorCode),
}

impl DeleteRecordsJob {
    /// Decides; the logs of the returned logs are to start at these offsets. The `late` logs lack the commit of acknowledged records.
    #[must_use]
    pub fn new(
        view: &View<'_>,
        asked: DeleteRecordsRequest,
        late: &SortedSet<LogId>,
    ) -> (DeleteRecordsJob, Vec<(LogId, Offset)>) {
        let mut starts = Vec::new();
        let mut topics = Vec::new();
        for topic in asked.topics {
            let parts = topic.partitions.iter().map(|asked| {
                let state = decide(view, &topic.name, asked, late).unwrap_or_else(State::Failed);
                if let State::Waiting { log_id, offset, .. } = state {
                    starts.push((log_id, offset));
                }
                Part { partition: asked.partition_index, state }
            });
            let parts = parts.collect();
            topics.push((topic.name, parts));
        }
        (DeleteRecordsJob { topics }, starts)
    }

    /// A job in which all partitions have failed.
    pub(crate) fn refused(asked: DeleteRecordsRequest, error: ErrorCode) -> DeleteRecordsJob {
        let part = |asked: &request::Partitions| Part { partition: asked.partition_index, state: State::Failed(error) };
        let topics = asked.topics.into_iter().map(|topic| (topic.name, topic.partitions.iter().map(part).collect()));
        DeleteRecordsJob { topics: topics.collect() }
    }

    fn waiting(&mut self) -> impl Iterator<Item = &mut State> {
        let parts = self.topics.iter_mut().flat_map(|(_, parts)| parts);
        parts.map(|part| &mut part.state).filter(|state| matches!(state, State::Waiting { .. }))
    }

    /// Looks at what moved.
    pub fn look(&mut self, view: &View<'_>) {
        for state in self.waiting() {
            let State::Waiting { log_id, term, offset } = *state else { continue };
            match view.leader_replica(log_id, -1) {
                Err(error) => *state = State::Failed(error),
                Ok((partition, raft)) if partition.log_start(raft) >= offset => *state = State::Done(partition.log_start(raft)),
                Ok((_, raft)) if raft.term() != term => *state = State::Failed(ErrorCode::NotLeaderOrFollower),
                Ok(_) => {}
            }
        }
    }

    /// The leader won't move the start of this log.
    pub(crate) fn refuse(&mut self, log: LogId, error: ErrorCode) {
        for state in self.waiting().filter(|state| matches!(state, State::Waiting { log_id, .. } if *log_id == log)) {
            *state = State::Failed(error);
        }
    }

    /// Whether the answer can be made.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        let mut parts = self.topics.iter().flat_map(|(_, parts)| parts);
        !parts.any(|part| matches!(part.state, State::Waiting { .. }))
    }

    /// What did not happen in time may still happen.
    pub fn time_out(&mut self) {
        for state in self.waiting() {
            *state = State::Failed(ErrorCode::RequestTimedOut);
        }
    }

    /// The answer.
    ///
    /// # Panics
    /// When it is not settled.
    #[must_use]
    pub fn respond(self) -> DeleteRecordsResponse {
        let answer = |part: Part| match part.state {
            State::Done(start) => response::Partitions { partition_index: part.partition, low_watermark: start.0, error_code: 0 },
            State::Failed(error) => {
                response::Partitions { partition_index: part.partition, low_watermark: -1, error_code: error.code() }
            }
            State::Waiting { .. } => unreachable!("an answer is made when all parts are settled"),
        };
        let topics = self.topics.into_iter();
        let topics = topics.map(|(name, parts)| response::Topics { name, partitions: parts.into_iter().map(answer).collect() });
        DeleteRecordsResponse { topics: topics.collect(), ..DeleteRecordsResponse::default() }
    }
}

fn decide(view: &View<'_>, topic: &str, asked: &request::Partitions, late: &SortedSet<LogId>) -> Result<State, ErrorCode> {
    let log_id = view.log_of(TopicKey::Name(topic), asked.partition_index)?;
    if is_internal_topic(topic) {
        return Err(ErrorCode::InvalidTopicException);
    }
    let (partition, raft) = view.leader_replica(log_id, -1)?;
    if !partition.settings().cleanup_policy.delete && !partition.is_importing() {
        return Err(ErrorCode::PolicyViolation);
    }
    if !raft.is_serving() {
        // How much is committed is not known yet; the client asks again.
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    if late.contains(&log_id) {
        return Err(ErrorCode::RequestTimedOut);
    }
    let end = raft.high_watermark();
    let offset = if asked.offset == HIGH_WATERMARK { end } else { Offset(asked.offset) };
    if offset.0 < 0 || offset > end {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    let start = partition.log_start(raft);
    if offset <= start { Ok(State::Done(start)) } else { Ok(State::Waiting { log_id, term: raft.term(), offset }) }
}
