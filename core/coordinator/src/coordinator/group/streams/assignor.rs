//! Decides which member of a streams group runs which task, and which members keep copies of its state.
//!
//! - The members' numbers of active tasks differ by at most one. Each process gets its share of the remainder.
//! - Within that rule, a task stays with its member, or else goes to a process that has its state.
//! - Only a task with state has standbys. No process has a task twice, so too few processes mean fewer standbys.
//!
//! Among equals, the first process and member win. Each task costs a few look-ups in sorted sets.
//!
//! Source: KIP-1071, the assignor `sticky`.

use super::task::{Role, TaskId, Tasks};
use crate::protocol::Text;
use crate::sorted::{SortedMap, SortedSet};

/// A member.
#[derive(Debug)]
pub struct Candidate<'a> {
    /// The id of its process.
    pub process: &'a Text,
    /// Its last target assignment.
    pub previous: Option<&'a Tasks>,
}

/// The tasks of each member. `tasks` has each task with its number of standbys, one subtopology after the other.
pub fn assign(members: &[Candidate<'_>], tasks: &[(TaskId, usize)]) -> Vec<Tasks> {
    if members.is_empty() {
        return Vec::new();
    }
    let mut previous: SortedMap<&TaskId, Vec<(Role, usize)>> = SortedMap::new();
    for (number, member) in members.iter().enumerate() {
        member.previous.into_iter().flatten().for_each(|(role, id)| previous.entry(id).or_default().push((*role, number)));
    }
    let mut loads = Loads::new(members, tasks.len());
    let placements = tasks.iter().map(|(id, standbys)| Placement {
        id,
        copies: standbys.saturating_add(1).min(loads.processes.len()),
        previous: previous.remove(id).unwrap_or_default(),
        processes: Vec::new(),
    });
    let mut placements: Vec<_> = placements.collect();
    loads.place_active(&mut placements);
    loads.place_standbys(&mut placements);
    loads.targets
}

/// A task on its way to its members.
struct Placement<'a> {
    id: &'a TaskId,
    /// The active task and its standbys.
    copies: usize,
    /// The members that had it.
    previous: Vec<(Role, usize)>,
    /// The processes that have got it.
    processes: Vec<usize>,
}

#[derive(Default)]
struct Process {
    /// Count of tasks and number of each member.
    members: SortedSet<(usize, usize)>,
    tasks: usize,
    /// How many more of its members may exceed the quota.
    extras: usize,
}

impl Process {
    /// Tasks per member, in fixed point.
    fn load(&self) -> u64 {
        ((self.tasks as u64) << 32) / self.members.len() as u64
    }

    fn least(&self) -> usize {
        self.members.first().expect("a process is known by its members").1
    }
}

struct Loads {
    targets: Vec<Tasks>,
    process_of: Vec<usize>,
    processes: Vec<Process>,
    /// Load and number of the processes that may take tasks.
    order: SortedSet<(u64, usize)>,
    /// Each member gets so many active tasks, and `extras` more members get another one.
    quota: usize,
    extras: usize,
}

impl Loads {
    fn new(members: &[Candidate<'_>], tasks: usize) -> Loads {
        let (quota, extras) = (tasks / members.len(), tasks % members.len());
        let mut by_id: SortedMap<&Text, Process> = SortedMap::new();
        for (number, member) in members.iter().enumerate() {
            by_id.entry(member.process).or_default().members.insert((0, number));
        }
        let (mut processes, mut process_of) = (by_id.into_values().collect::<Vec<_>>(), vec![0; members.len()]);
        for (number, process) in processes.iter_mut().enumerate() {
            process.extras = (extras * process.members.len()).div_ceil(members.len());
            process.members.iter().for_each(|(_, member)| process_of[*member] = number);
        }
        let order = (0..processes.len()).map(|number| (0, number)).collect();
        Loads { targets: vec![Tasks::new(); members.len()], process_of, processes, order, quota, extras }
    }

    fn place_active(&mut self, tasks: &mut [Placement<'_>]) {
        // In this order, a member with too many tasks gives up some of each subtopology.
        let mut by_partition: Vec<_> = tasks.iter_mut().collect();
        by_partition.sort_by_key(|task| task.id.partition);
        for task in &mut by_partition {
            if let Some(&(_, member)) =
                task.previous.iter().find(|(role, member)| *role == Role::Active && self.has_room(*member))
            {
                self.give(member, Role::Active, task);
            }
        }
        for task in by_partition.into_iter().filter(|task| task.processes.is_empty()) {
            if let Some(member) = self.with_state(task, |member| self.has_room(member)) {
                self.give(member, Role::Active, task);
            }
        }
        for task in tasks.iter_mut().filter(|task| task.processes.is_empty()) {
            while let Some((_, process)) = self.order.pop_first() {
                let member = self.processes[process].least();
                if self.has_room(member) {
                    self.give(member, Role::Active, task);
                    break;
                }
            }
        }
    }

    fn place_standbys(&mut self, tasks: &mut [Placement<'_>]) {
        self.order = self.processes.iter().map(Process::load).zip(0..).collect();
        let quota = tasks.iter().map(|task| task.copies).sum::<usize>().div_ceil(self.targets.len());
        for task in tasks.iter_mut() {
            while task.processes.len() < task.copies
                && let Some(member) = self.with_state(task, |member| self.targets[member].len() < quota)
            {
                self.give(member, Role::Standby, task);
            }
        }
        for task in tasks {
            while task.processes.len() < task.copies
                && let Some(&(_, process)) = self.order.iter().find(|(_, process)| !task.processes.contains(process))
            {
                self.give(self.processes[process].least(), Role::Standby, task);
            }
        }
    }

    /// Whether the member may get another active task.
    fn has_room(&self, member: usize) -> bool {
        let count = self.targets[member].len();
        count < self.quota || count == self.quota && self.extras > 0 && self.processes[self.process_of[member]].extras > 0
    }

    /// A member that had the task, or else another member of its process: they share the folder with the state.
    fn with_state(&self, task: &Placement<'_>, has_room: impl Fn(usize) -> bool) -> Option<usize> {
        let holders = task.previous.iter().map(|(_, member)| *member);
        let neighbours = holders.clone().map(|member| self.processes[self.process_of[member]].least());
        holders.chain(neighbours).find(|member| has_room(*member) && !task.processes.contains(&self.process_of[*member]))
    }

    fn give(&mut self, member: usize, role: Role, task: &mut Placement<'_>) {
        let (number, count) = (self.process_of[member], self.targets[member].len());
        let process = &mut self.processes[number];
        if role == Role::Active && count == self.quota {
            self.extras -= 1;
            process.extras -= 1;
        }
        self.order.remove(&(process.load(), number));
        process.members.remove(&(count, member));
        process.members.insert((count + 1, member));
        process.tasks += 1;
        self.order.insert((process.load(), number));
        self.targets[member].insert((role, task.id.clone()));
        task.processes.push(number);
    }
}
