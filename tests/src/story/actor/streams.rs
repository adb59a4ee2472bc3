//! The command of a story that shows the tasks of a streams group, as its coordinator has them.

use super::{Actor, Lines, error_name};
use crate::story::Command;
use crate::story::consumer::Partition;
use ottla_core::protocol::messages::streams_group_describe::{Request, Response};

impl Actor {
    /// `describe-tasks G`: the state of a streams group, its coordinator, and the active tasks of its members.
    pub(super) fn describe_tasks(&mut self, command: &Command) -> Lines {
        let group = command.object()?;
        let request = Request { group_ids: vec![group.into()], include_authorized_operations: false };
        let code = |response: &Response| response.groups.first().map_or(0, |group| group.error_code);
        let (at, response) = self.ask_coordinator(group, 0, &request, code)?;
        let found = response.groups.first().ok_or("an answer without the group")?;
        if found.error_code != 0 {
            return Ok(vec![format!("group {group}: {}", error_name(found.error_code))]);
        }
        let mut lines = Vec::new();
        for member in &found.members {
            let active = member.assignment.active_tasks.iter();
            let mut tasks: Vec<Partition> =
                active.flat_map(|tasks| tasks.partitions.iter().map(|n| (tasks.subtopology_id.to_string(), *n))).collect();
            tasks.sort();
            lines.push(self.member_line(&member.member_id, &tasks));
        }
        lines.sort();
        lines.insert(0, format!("group {group}: {}, streams protocol, coordinator broker {at}", found.group_state));
        Ok(lines)
    }
}
