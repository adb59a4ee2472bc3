//! The `range` assignor splits each topic's partitions into one range per subscriber. If the split is uneven, the first
//! subscribers get one extra partition.
//!
//! The `range` assignor sorts static members first, by instance id, so that a restarted member gets the same ranges. It
//! co-partitions topics with the same partition count and subscribers, as stream joins require: one member gets partition 3 of
//! all of them. With racks, it then swaps such sets of partitions between members, so that more members read from their own rack.
//!
//! Source: Kafka `RangeAssignor`.

use super::{Owners, Problem, racks};
use crate::sorted::SortedMap;

/// Assigns all partitions.
pub fn range(problem: &Problem) -> Owners {
    let mut owners = vec![None; problem.partitions()];
    let mut order: Vec<usize> = (0..problem.members.len()).collect();
    order.sort_by_key(|member| (problem.members[*member].instance.is_none(), problem.members[*member].instance));
    let mut places_by_subscription = vec![Vec::new(); problem.subscriptions.len()];
    for (place, member) in order.iter().enumerate() {
        places_by_subscription[problem.members[*member].subscription].push(place);
    }
    let mut alike: SortedMap<(Vec<usize>, usize), Vec<usize>> = SortedMap::new();
    for (topic, subscriptions) in problem.subscriptions_by_topic().into_iter().enumerate() {
        alike.entry((subscriptions, problem.topics[topic].partitions.len())).or_default().push(topic);
    }
    for ((subscriptions, partitions), topics) in alike {
        let mut places: Vec<usize> =
            subscriptions.iter().flat_map(|subscription| &places_by_subscription[*subscription]).copied().collect();
        if places.is_empty() || partitions == 0 {
            continue;
        }
        let (each, more) = (partitions / places.len(), partitions % places.len());
        // Only so many members get any partition.
        if partitions < places.len() {
            places.select_nth_unstable(partitions);
            places.truncate(partitions);
        }
        places.sort_unstable();
        let shares = places.into_iter().enumerate();
        let rows = shares.flat_map(|(number, place)| core::iter::repeat_n(Some(order[place]), each + usize::from(number < more)));
        let rows = closer(problem, &topics, rows.collect());
        for topic in topics {
            owners[problem.topics[topic].partitions.clone()].copy_from_slice(&rows);
        }
    }
    owners
}

/// Brings rows closer to their members. A row is close if all its partitions are.
fn closer(problem: &Problem, topics: &[usize], mut owners: Owners) -> Owners {
    if problem.racks.is_empty() {
        return owners;
    }
    let common = |row: usize| {
        let mut partitions = topics.iter().map(|topic| &problem.racks[problem.topics[*topic].partitions.start + row]);
        let first = partitions.next().cloned().unwrap_or_default();
        partitions.fold(first, |common, racks| common.into_iter().filter(|rack| racks.contains(rack)).collect())
    };
    let racks: Vec<Vec<u16>> = (0..owners.len()).map(common).collect();
    racks::move_closer(problem, &racks, &[], &mut owners, |_, _| true);
    owners
}
