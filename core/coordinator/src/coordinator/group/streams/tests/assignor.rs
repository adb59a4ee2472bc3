//! The rules of the assignor, for groups that change at random.

use super::super::assignor::{Candidate, assign};
use super::super::task::{Role, TaskId, Tasks};
use crate::protocol::Text;
use crate::random::keyed;
use crate::sorted::SortedSet;

/// Two subtopologies, of which the second has state.
fn tasks(partitions: usize, standbys: usize) -> Vec<(TaskId, usize)> {
    let of = |(id, standbys): (&'static str, usize)| {
        (0..).take(partitions).map(move |partition| (TaskId { subtopology: id.into(), partition }, standbys))
    };
    [("0", 0), ("1", standbys)].into_iter().flat_map(of).collect()
}

fn next(processes: &[Text], previous: &[Tasks], tasks: &[(TaskId, usize)]) -> Vec<Tasks> {
    let members = processes.iter().enumerate().map(|(at, process)| Candidate { process, previous: previous.get(at) });
    assign(&members.collect::<Vec<_>>(), tasks)
}

fn active(targets: &[Tasks]) -> Vec<Vec<String>> {
    let name = |(role, id): &(Role, TaskId)| (*role == Role::Active).then(|| format!("{}_{}", id.subtopology, id.partition));
    targets.iter().map(|tasks| tasks.iter().filter_map(name).collect()).collect()
}

#[test]
fn each_task_has_one_owner_and_its_standbys_in_other_processes() {
    let mut targets = Vec::new();
    for round in 0..500 {
        let draw = |key, bound: u64| usize::try_from(keyed(round, &[key]) % bound).expect("small");
        let processes: Vec<Text> = (10..).take(1 + draw(0, 9)).map(|member| draw(member, 4).to_string().into()).collect();
        let tasks = tasks(draw(1, 12), draw(2, 3));
        targets = next(&processes, &targets, &tasks);
        let even = tasks.len() / processes.len();
        assert!(active(&targets).iter().all(|own| (even..=even + 1).contains(&own.len())), "round {round}: {targets:?}");
        for (id, standbys) in &tasks {
            let holders = |role| processes.iter().zip(&targets).filter(move |(_, own)| own.contains(&(role, id.clone())));
            let copies = (standbys + 1).min(processes.iter().collect::<SortedSet<_>>().len());
            let places: SortedSet<_> = holders(Role::Active).chain(holders(Role::Standby)).map(|(process, _)| process).collect();
            assert_eq!((holders(Role::Active).count(), holders(Role::Standby).count(), places.len()), (1, copies - 1, copies));
        }
        assert_eq!(active(&next(&processes, &targets, &tasks)), active(&targets), "round {round}");
    }
}

#[test]
fn a_new_process_gets_tasks_of_each_subtopology_although_the_first_has_enough_threads() {
    let (processes, tasks) = (["p", "p", "p", "p", "q", "q", "q", "q"].map(Text::from), tasks(2, 0));
    let targets = next(&processes, &next(&processes[..4], &[], &tasks), &tasks);
    assert_eq!(active(&targets[4..]).concat(), ["0_1", "1_1"]);
}

#[test]
fn the_standby_takes_over() {
    let task = tasks(1, 1).split_off(1);
    let previous = [Tasks::new(), Tasks::from([(Role::Standby, task[0].0.clone())])];
    assert_eq!(active(&next(&["p", "q"].map(Text::from), &previous, &task)), [vec![], vec!["1_0"]]);
}
