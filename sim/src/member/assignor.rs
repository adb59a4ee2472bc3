//! Assigns the partitions of a classic group to its members, as the simulated group leader.
//!
//! In an eager rebalance, members own no partitions when they join, so the group leader assigns all partitions at once. In a
//! cooperative rebalance, members keep consuming their partitions. A partition that has to move then gets no owner in this
//! generation: its old owner first gives it up and rejoins.
//!
//! Invariant: the simulated group leader never assigns a partition to two members, or to one member while another still consumes
//! it. Source: Kafka `RangeAssignor`, `CooperativeStickyAssignor`; KIP-429, KIP-792.

use crate::wire::groups::{Named, Subscription};
use ottla_core::protocol::Text;
use ottla_core::sorted::{SortedMap, SortedSet};

/// Shares `partitions` among `members`.
pub(crate) fn assign(
    members: &SortedMap<Text, Subscription>,
    partitions: &SortedSet<Named>,
) -> SortedMap<Text, SortedSet<Named>> {
    let owners = owners(members);
    let mut shares: SortedMap<Text, SortedSet<Named>> = members.keys().map(|member| (member.clone(), SortedSet::new())).collect();
    let most = partitions.len().div_ceil(members.len().max(1));
    let mut free = Vec::new();
    for partition in partitions {
        let share = owners.get(partition).and_then(|owner| shares.get_mut(*owner)).filter(|share| share.len() < most);
        match share {
            Some(share) => drop(share.insert(partition.clone())),
            None => free.push(partition),
        }
    }
    for partition in free {
        let Some((member, share)) = shares.iter_mut().min_by_key(|(_, share)| share.len()) else { break };
        // Otherwise the partition has to wait until its owner has given it up.
        if owners.get(partition).is_none_or(|owner| *owner == member) {
            share.insert(partition.clone());
        }
    }
    shares
}

/// The members that still consume partitions. The newest generation is right if two members name the same partition.
fn owners(members: &SortedMap<Text, Subscription>) -> SortedMap<&Named, &Text> {
    let mut owners: SortedMap<&Named, (i32, &Text)> = SortedMap::new();
    for (member, subscription) in members {
        for partition in &subscription.owned {
            let claim = (subscription.generation, member);
            let owner = owners.entry(partition).or_insert(claim);
            *owner = claim.max(*owner);
        }
    }
    owners.into_iter().map(|(partition, (_, member))| (partition, member)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(owned: &[(&str, i32, &[i32])]) -> SortedMap<Text, Subscription> {
        let subscription = |generation, owned: &[i32]| Subscription {
            topics: vec!["t".into()],
            owned: owned.iter().map(|partition| ("t".into(), *partition)).collect(),
            generation,
        };
        owned.iter().map(|(member, generation, owned)| (Text::from(*member), subscription(*generation, owned))).collect()
    }

    fn shares(owned: &[(&str, i32, &[i32])], partitions: i32) -> Vec<Vec<i32>> {
        let partitions = (0..partitions).map(|partition| ("t".to_string(), partition)).collect();
        let shares = assign(&members(owned), &partitions);
        shares.into_values().map(|share| share.into_iter().map(|(_, partition)| partition).collect()).collect()
    }

    #[test]
    fn members_that_own_nothing_share_all_partitions() {
        assert_eq!(shares(&[("a", -1, &[]), ("b", -1, &[])], 5), [vec![0, 2, 4], vec![1, 3]]);
    }

    #[test]
    fn a_partition_moves_in_two_steps() {
        assert_eq!(shares(&[("a", 1, &[0, 1, 2, 3]), ("b", -1, &[])], 4), [vec![0, 1], vec![]]);
        assert_eq!(shares(&[("a", 2, &[0, 1]), ("b", 2, &[])], 4), [vec![0, 1], vec![2, 3]]);
    }

    #[test]
    fn the_newest_owner_is_right() {
        assert_eq!(shares(&[("a", 1, &[0]), ("b", 2, &[0])], 2), [vec![1], vec![0]]);
    }
}
