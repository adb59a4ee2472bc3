//! Finds the partitions whose replicas a person has chosen. They are *pinned*: the balancer leaves them alone.

use super::command::Command;
use super::request::{ControllerRequest, ControllerResponse, Reassignment};
use super::state::ClusterState;
use crate::ids::LogId;
use ottla_base::moves::PLANNED_MOVES;

impl ControllerRequest {
    /// Reassignments that pin nothing.
    #[must_use]
    pub fn planned_moves(mut topics: Vec<Reassignment>, allow_factor_change: bool, timeout_ms: i32) -> ControllerRequest {
        topics.push(Reassignment { name: PLANNED_MOVES.to_owned(), targets: Vec::new() });
        ControllerRequest::Reassign { topics, allow_factor_change, timeout_ms }
    }
}

/// The logs that a decided request pins. `state` has its commands.
pub(super) fn pinned_by(
    state: &ClusterState,
    request: &ControllerRequest,
    response: &ControllerResponse,
    commands: &[Command],
) -> Vec<LogId> {
    let mut assigned: Vec<&String> = Vec::new();
    if let ControllerRequest::CreateTopics { topics, .. } = request {
        assigned.extend(topics.iter().filter(|it| !it.assignments.is_empty()).map(|it| &it.name));
    } else if let ControllerRequest::CreatePartitions { topics, .. } = request {
        assigned.extend(topics.iter().filter(|it| it.assignments.is_some()).map(|it| &it.name));
    } else if let (ControllerRequest::Reassign { topics, .. }, ControllerResponse::Reassign(verdicts)) = (request, response)
        && topics.iter().all(|it| it.name != PLANNED_MOVES)
    {
        // A cancelled move counts too, or the balancer would begin it again.
        let asked = topics.iter().flat_map(|it| it.targets.iter().map(|(number, _)| state.log_of(&it.name, *number)));
        return asked.zip(verdicts).filter(|(_, refusal)| refusal.is_none()).filter_map(|(log_id, _)| log_id).collect();
    }
    assigned.sort_unstable();
    let mut logs = Vec::new();
    for command in commands {
        if let Command::CreateTopic { id, partitions, .. } | Command::AddPartitions { id, partitions, .. } = command
            && state.topic_by_id(*id).is_some_and(|topic| assigned.binary_search(&&topic.name).is_ok())
        {
            logs.extend(partitions.iter().map(|it| it.log_id));
        }
    }
    logs
}
