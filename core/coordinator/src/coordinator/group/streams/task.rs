//! [`Task`]: one partition of a subtopology, which a member runs or keeps a copy of.

use crate::protocol::Text;
use crate::sorted::SortedSet;

/// Kafka writes it as `subtopology_partition`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct TaskId {
    /// The id of the subtopology.
    pub subtopology: Text,
    /// The task reads this partition of each source topic.
    pub partition: i32,
}

/// The duty of a member for a task.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Role {
    /// The member processes the records.
    Active,
    /// The member keeps a copy of the state.
    Standby,
}

/// A task of a member.
pub type Task = (Role, TaskId);

/// Tasks, the active ones first.
pub type Tasks = SortedSet<Task>;

/// The tasks of one entry in a message.
pub fn tasks(role: Role, subtopology: &Text, partitions: &[i32]) -> impl Iterator<Item = Task> {
    partitions.iter().map(move |partition| (role, TaskId { subtopology: subtopology.clone(), partition: *partition }))
}

/// The tasks with this role in the form of Kafka's messages, which name each subtopology once. `tasks` is ascending.
pub fn by_subtopology<'a>(role: Role, tasks: impl IntoIterator<Item = &'a Task>) -> Vec<(Text, Vec<i32>)> {
    let ids: Vec<&TaskId> = tasks.into_iter().filter(|task| task.0 == role).map(|(_, id)| id).collect();
    let entries = ids.chunk_by(|a, b| a.subtopology == b.subtopology);
    entries.map(|ids| (ids[0].subtopology.clone(), ids.iter().map(|id| id.partition).collect())).collect()
}

/// The tasks in a list of a message. It is a macro because each list has a generated type of its own.
macro_rules! read_tasks {
    ($role:expr, $list:expr) => {
        $list.iter().flat_map(|entry| super::task::tasks($role, &entry.subtopology_id, &entry.partitions))
    };
}

/// A list of a message, with entries of the type `$entry`.
macro_rules! list_tasks {
    ($role:expr, $tasks:expr, $entry:ident) => {
        super::task::by_subtopology($role, $tasks)
            .into_iter()
            .map(|(subtopology_id, partitions)| $entry { subtopology_id, partitions })
            .collect()
    };
}

pub(super) use {list_tasks, read_tasks};
