//! The `uniform` assignor spreads partitions evenly over the members. Its priorities are balance first, then rack locality, then
//! stickiness.
//!
//! 1. Each member keeps the partitions that it has.
//! 2. Partitions without a member go to the subscriber with the fewest partitions.
//! 3. If a member has at least two partitions more than another member, the assignor moves one partition to that other member.
//!    The other member must subscribe to the partition's topic.
//! 4. The assignor swaps partitions between members, so that more members read from a replica in their own rack.
//!
//! If all members have the same subscription, the `uniform` assignor gives them partition counts that differ by at most one. With
//! different subscriptions, that can be impossible. The assignor then stops when no single move improves the balance, or after
//! [`PASSES_MAX`] passes. It moves no partition unless members, topics or racks change.
//!
//! Source: Kafka `UniformAssignor`, whose priorities are balance first, then stickiness.

use super::loads::{Loads, Subscribers};
use super::{Owners, Problem, racks};
use crate::sorted::SortedMap;
use core::cmp::Reverse;
use std::collections::BinaryHeap;

/// Passes over all topics that balance the members. One is enough if all have the same subscription. Each further one can halve
/// the imbalance. The last two are for racks.
const PASSES_MAX: usize = 16;

/// Assigns all partitions. `previous` has the present members.
pub fn uniform(problem: &Problem, previous: &Owners) -> Owners {
    let mut owners = previous.clone();
    let mut loads = Loads::new(problem, &owners);
    let subscriptions = problem.subscriptions_by_topic();
    let mut members = vec![0; problem.subscriptions.len()];
    for member in &problem.members {
        members[member.subscription] += 1;
    }
    // Topics with many partitions for each subscriber come first: what they leave uneven, others can even out.
    let mut topics: Vec<usize> = (0..problem.topics.len()).collect();
    topics.sort_by_cached_key(|topic| {
        let subscribers = subscriptions[*topic].iter().map(|subscription| members[*subscription]).sum::<usize>().max(1);
        Reverse(problem.topics[*topic].partitions.len() * 1_000 / subscribers)
    });
    for topic in &topics {
        let mut subscribers = Subscribers::new(&loads, &subscriptions[*topic]);
        for partition in problem.topics[*topic].partitions.clone() {
            if owners[partition].is_none()
                && let Some(member) = subscribers.least(&loads)
            {
                loads.add(member);
                owners[partition] = Some(member);
            }
        }
    }
    let numbers = (0..).zip(&problem.topics);
    let topic_of: Vec<usize> = numbers.flat_map(|(number, topic)| topic.partitions.clone().map(move |_| number)).collect();
    let may_own = |member, partition: usize| problem.subscribes(member, topic_of[partition]);
    for _ in 0..PASSES_MAX {
        let moved = topics.iter().map(|topic| balance(problem, *topic, &subscriptions[*topic], &mut loads, &mut owners));
        // After a swap, a member may have a partition that another one with less can take.
        if moved.sum::<usize>() == 0 && !racks::move_closer(problem, &problem.racks, previous, &mut owners, may_own) {
            break;
        }
    }
    owners
}

/// Moves partitions of one topic from members with many partitions to members with few. Returns how many have moved.
fn balance(problem: &Problem, topic: usize, subscriptions: &[usize], loads: &mut Loads, owners: &mut Owners) -> usize {
    let partitions = problem.topics[topic].partitions.clone();
    let mut subscribers = Subscribers::new(loads, subscriptions);
    let Some(least) = subscribers.least(loads) else { return 0 };
    let is_balanced = |owner: &usize| loads.of(*owner) <= loads.of(least) + 1;
    if owners[partitions.clone()].iter().flatten().all(is_balanced) {
        return 0;
    }
    let mut held: SortedMap<usize, Vec<usize>> = SortedMap::new();
    for partition in partitions {
        if let Some(owner) = owners[partition] {
            held.entry(owner).or_default().push(partition);
        }
    }
    let mut owners_by_load: BinaryHeap<(usize, usize)> = held.keys().map(|owner| (loads.of(*owner), *owner)).collect();
    let mut moved = 0;
    while let (Some((load, from)), Some(to)) = (owners_by_load.pop(), subscribers.least(loads)) {
        if load <= loads.of(to) + 1 {
            break;
        }
        let Some(partition) = held.get_mut(&from).and_then(Vec::pop) else { continue };
        owners[partition] = Some(to);
        loads.remove(from);
        loads.add(to);
        subscribers.look_again(loads, from);
        owners_by_load.push((loads.of(from), from));
        moved += 1;
    }
    moved
}
