//! Moves a member's tasks toward its target assignment, one step per heartbeat. The steps are those of a consumer group: the member
//! first gives up tasks, and then gets those of its new tasks that are free.
//!
//! Invariants: at most one member holds a task as an active one. At most one member of a process holds a task in any role, because
//! its threads share the folder with the task's state.
//!
//! Source: Kafka `streams.CurrentAssignmentBuilder`.

use super::group::StreamsGroup;
use super::member::{Assignment, Held};
use super::task::{Role, Task, Tasks};
use crate::coordinator::group::consumer::member::Progress;
use crate::mutant::Mutant;
use crate::protocol::Text;

/// Whether a member of this process may get the task now.
pub fn is_free(group: &StreamsGroup, process: &Text, (role, id): &Task, mutant: Mutant) -> bool {
    let runs_elsewhere = *role == Role::Active && group.is_active(id) && !mutant.is(Mutant::TaskRevocationNotAwaited);
    let is_in_process = group.is_in_process(id, process) && !mutant.is(Mutant::TaskTwiceInProcess);
    !runs_elsewhere && !is_in_process
}

/// The member's next assignment; `None` if it stays as it is. `owned` has the tasks that its heartbeat names, if it names any.
pub fn reconcile(
    current: &Assignment,
    target_epoch: i32,
    target: &Tasks,
    owned: Option<&Tasks>,
    is_free: impl Fn(&Task) -> bool,
) -> Option<Assignment> {
    let released = |held: &Held| held.is_empty() || owned.is_some_and(|owned| !held.keys().any(|task| owned.contains(task)));
    if current.has_reached(target_epoch) || !released(&current.revoking) {
        return None;
    }
    let previous_epoch = current.epoch;
    let (mut assigned, revoking): (Held, Held) =
        current.assigned.clone().into_iter().partition(|(task, _)| target.contains(task));
    if !released(&revoking) {
        let epoch = current.epoch.saturating_add(i32::from(current.progress == Progress::Revoking));
        return Some(Assignment { epoch, previous_epoch, progress: Progress::Revoking, assigned, revoking });
    }
    let new = target.iter().filter(|task| !current.assigned.contains_key(*task) && is_free(task));
    assigned.extend(new.map(|task| (task.clone(), target_epoch)));
    let progress = if assigned.len() == target.len() { Progress::Stable } else { Progress::Waiting };
    Some(Assignment { epoch: target_epoch, previous_epoch, progress, assigned, revoking: Held::new() })
        .filter(|next| next != current)
}
