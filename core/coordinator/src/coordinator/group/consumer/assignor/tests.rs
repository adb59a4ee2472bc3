//! Tests both assignors with random groups, and with small cases that a person can check by hand.

use super::*;
use proptest::prelude::*;

/// A problem from `topics` (partitions of each), `subscriptions` (topics of each) and `members` (subscription and rack of each).
/// Partition `n` has replicas in `racks[n % racks.len()]`.
fn problem(topics: &[usize], subscriptions: Vec<Vec<usize>>, members: &[(usize, Option<u16>)], racks: &[Vec<u16>]) -> Problem {
    let mut end = 0;
    let topics: Vec<Topic> = (1..)
        .zip(topics)
        .map(|(id, partitions)| {
            end += partitions;
            Topic { id: TopicId(id), partitions: end - partitions..end }
        })
        .collect();
    let members =
        members.iter().map(|(subscription, rack)| Candidate { subscription: *subscription, rack: *rack, instance: None });
    let racks = if racks.is_empty() { Vec::new() } else { (0..end).map(|n| racks[n % racks.len()].clone()).collect() };
    Problem { members: members.collect(), topics, subscriptions, racks }
}

fn counts(problem: &Problem, owners: &Owners) -> Vec<usize> {
    let mut counts = vec![0; problem.members.len()];
    owners.iter().flatten().for_each(|owner| counts[*owner] += 1);
    counts
}

fn close(problem: &Problem, owners: &Owners) -> usize {
    let is_close = |(partition, owner): &(usize, &Option<usize>)| {
        let rack = owner.and_then(|owner| problem.members[owner].rack);
        rack.is_some_and(|rack| problem.racks[*partition].contains(&rack))
    };
    owners.iter().enumerate().filter(is_close).count()
}

/// Members with the same subscription and no rack.
const ALIKE: [(usize, Option<u16>); 5] = [(0, None); 5];

#[test]
fn uniform_moves_as_few_partitions_as_possible() {
    let assign = |members, previous: &Owners| uniform(&problem(&[4, 3], vec![vec![0, 1]], &ALIKE[..members], &[]), previous);
    let nobody = vec![None; 7];
    let one = assign(1, &nobody);
    assert_eq!(one, vec![Some(0); 7]);
    let two = assign(2, &one);
    assert_eq!(two, [0, 1, 1, 1, 0, 0, 0].map(Some), "member 1 joined");
    let three = assign(3, &two);
    assert_eq!(three, [2, 1, 1, 2, 0, 0, 0].map(Some), "member 2 joined");
    let left: Owners = three.iter().map(|owner| owner.filter(|owner| *owner != 2)).collect();
    assert_eq!(assign(2, &left), [1, 1, 1, 0, 0, 0, 0].map(Some), "member 2 left");
    assert_eq!(assign(2, &assign(2, &left)), assign(2, &left), "nothing changed");
}

#[test]
fn range_splits_topics_with_equally_many_partitions_alike() {
    let assign = |topics: &[usize], members| range(&problem(topics, vec![vec![0, 1]], &ALIKE[..members], &[]));
    assert_eq!(assign(&[3, 3], 2), [0, 0, 1, 0, 0, 1].map(Some));
    assert_eq!(assign(&[3, 2], 2), [0, 0, 1, 0, 1].map(Some));
    assert_eq!(assign(&[1, 2], 5), [0, 0, 1].map(Some));
}

#[test]
fn range_puts_static_members_first() {
    let mut problem = problem(&[4], vec![vec![0]], &ALIKE[..4], &[]);
    (problem.members[3].instance, problem.members[1].instance) = (Some(0), Some(1));
    assert_eq!(range(&problem), [3, 1, 0, 2].map(Some));
}

#[test]
fn members_get_partitions_with_replicas_in_their_racks() {
    let members = [(0, Some(0)), (0, Some(1)), (0, Some(2))];
    let problem = problem(&[6, 6], vec![vec![0, 1]], &members, &[vec![1], vec![2], vec![0]]);
    for owners in [uniform(&problem, &vec![None; 12]), range(&problem)] {
        assert_eq!((close(&problem, &owners), counts(&problem, &owners)), (12, vec![4, 4, 4]), "{owners:?}");
        assert_eq!(owners[..6], owners[6..], "the topics have equally many partitions");
    }
}

#[test]
fn different_subscriptions_are_balanced_as_far_as_possible() {
    // Members 0 and 1 read topic 0, member 2 both, member 3 topic 1 only.
    let members = [(0, None), (0, None), (1, None), (2, None)];
    let problem = problem(&[6, 2], vec![vec![0], vec![0, 1], vec![1]], &members, &[]);
    assert_eq!(counts(&problem, &uniform(&problem, &vec![None; 8])), [2, 2, 2, 2]);
    assert_eq!(range(&problem), [0, 0, 1, 1, 2, 2, 2, 3].map(Some));
}

fn problems() -> impl Strategy<Value = (Problem, Owners)> {
    let topics = proptest::collection::vec(0..12_usize, 1..6);
    let subscriptions = proptest::collection::vec(proptest::collection::btree_set(0..6_usize, 0..6), 1..4);
    let members = proptest::collection::vec((0..4_usize, proptest::option::of(0..3_u16)), 1..12);
    let racks = proptest::collection::vec(proptest::collection::btree_set(0..3_u16, 0..3), 1..5);
    let previous = proptest::collection::vec(proptest::option::of(0..12_usize), 60);
    (topics, subscriptions, members, racks, previous).prop_map(|(topics, subscriptions, members, racks, previous)| {
        let subscriptions: Vec<Vec<usize>> =
            subscriptions.into_iter().map(|list| list.into_iter().filter(|topic| *topic < topics.len()).collect()).collect();
        let members: Vec<_> =
            members.into_iter().map(|(subscription, rack)| (subscription % subscriptions.len(), rack)).collect();
        let racks: Vec<Vec<u16>> = racks.into_iter().map(|racks| racks.into_iter().collect()).collect();
        let problem = problem(&topics, subscriptions, &members, &racks);
        let mut owners = vec![None; problem.partitions()];
        for (number, topic) in problem.topics.iter().enumerate() {
            for partition in topic.partitions.clone() {
                let may_own = |member: &usize| *member < members.len() && problem.subscribes(*member, number);
                owners[partition] = previous[partition].filter(may_own);
            }
        }
        (problem, owners)
    })
}

proptest! {
    #[test]
    fn each_partition_has_a_subscriber((problem, previous) in problems()) {
        for owners in [uniform(&problem, &previous), range(&problem)] {
            for (number, topic) in problem.topics.iter().enumerate() {
                let is_read = (0..problem.members.len()).any(|member| problem.subscribes(member, number));
                for partition in topic.partitions.clone() {
                    prop_assert_eq!(owners[partition].is_some(), is_read);
                    prop_assert!(owners[partition].is_none_or(|owner| problem.subscribes(owner, number)));
                }
            }
        }
    }

    #[test]
    fn no_partition_could_move_to_a_member_with_two_less((problem, previous) in problems()) {
        let owners = uniform(&problem, &previous);
        let counts = counts(&problem, &owners);
        for (number, topic) in problem.topics.iter().enumerate() {
            let subscribers = (0..problem.members.len()).filter(|member| problem.subscribes(*member, number));
            let least = subscribers.map(|member| counts[member]).min().unwrap_or_default();
            for partition in topic.partitions.clone() {
                prop_assert!(owners[partition].is_none_or(|owner| counts[owner] <= least + 1), "{:?} {:?}", counts, owners);
            }
        }
    }

    /// Without racks, members with one subscription get the same partitions or more distant ones.
    #[test]
    fn racks_bring_partitions_closer_and_leave_the_balance((mut problem, previous) in problems()) {
        problem.members.iter_mut().for_each(|member| member.subscription = 0);
        let previous = previous.into_iter().enumerate().map(|(partition, owner)| {
            owner.filter(|owner| problem.subscribes(*owner, problem.topics.partition_point(|topic| topic.partitions.end <= partition)))
        });
        let previous: Owners = previous.collect();
        let with = uniform(&problem, &previous);
        let racks = core::mem::take(&mut problem.racks);
        let without = uniform(&problem, &previous);
        problem.racks = racks;
        prop_assert!(close(&problem, &with) >= close(&problem, &without));
        prop_assert_eq!(counts(&problem, &with), counts(&problem, &without));
    }
}
