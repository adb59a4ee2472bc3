//! Foretells what the loss of some brokers does to one log. `ottla cluster what-if` prints it, and the simulator checks it.
//!
//! The answer errs on the side of harm. Replicas that lag lose their votes, so only `min.insync.replicas` brokers are sure to have
//! an acknowledged record. And a replica that is out of sync counts as lost.

use crate::sorted::SortedMap;
use ottla_base::members::majority;

/// The worst that can happen to a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Harm {
    /// It may have no leader, or refuse writes with acks=all.
    pub could_stop: bool,
    /// Only the lost brokers may have an acknowledged record.
    pub could_lose: bool,
}

impl Harm {
    /// For a partition with this `min.insync.replicas`. The lists have the ids of brokers.
    #[must_use]
    pub fn to_partition(replicas: &[i32], in_sync: &[i32], in_sync_min: usize, lost: &[i32]) -> Harm {
        let left = replicas.iter().filter(|broker| in_sync.contains(broker) && !lost.contains(broker)).count();
        let copies = in_sync_min.min(replicas.len());
        Harm {
            could_stop: left < copies.max(majority(replicas.len())),
            could_lose: replicas.len() - left >= copies && replicas.iter().any(|broker| lost.contains(broker)),
        }
    }

    /// The same for a partition that also has this `min.insync.racks`.
    #[must_use]
    pub fn with_racks<R: Ord>(
        self,
        racks_min: usize,
        (replicas, in_sync, lost): (&[i32], &[i32], &[i32]),
        rack_of: impl Fn(i32) -> Option<R>,
    ) -> Harm {
        if racks_min <= 1 {
            return self;
        }
        let racks = |are_left: bool| {
            spread(
                replicas
                    .iter()
                    .filter(|it| (in_sync.contains(it) && !lost.contains(it)) == are_left)
                    .filter_map(|it| rack_of(*it)),
            )
            .0
        };
        Harm {
            could_stop: self.could_stop || racks(true) < racks_min,
            could_lose: self.could_lose && (racks(false) >= racks_min || racks(true) == 0),
        }
    }

    /// For the cluster's metadata. Controllers keep their votes when they lag.
    #[must_use]
    pub fn to_controllers(voters: &[i32], in_sync: &[i32], lost: &[i32]) -> Harm {
        Harm::to_partition(voters, in_sync, majority(voters.len()), lost)
    }

    /// The harm to something that needs both logs.
    #[must_use]
    pub fn and(self, other: Harm) -> Harm {
        Harm { could_stop: self.could_stop || other.could_stop, could_lose: self.could_lose || other.could_lose }
    }

    /// Whether nothing happens.
    #[must_use]
    pub fn is_none(self) -> bool {
        self == Harm::default()
    }
}

/// The number of different racks among these, and how often the most frequent one occurs.
pub fn spread<R: Ord>(racks: impl IntoIterator<Item = R>) -> (usize, usize) {
    let mut counts: SortedMap<R, usize> = SortedMap::new();
    racks.into_iter().for_each(|rack| *counts.entry(rack).or_default() += 1);
    (counts.len(), counts.into_values().max().unwrap_or(0))
}

/// Whether the replicas of one rack can acknowledge a write with acks=all, although all others are in sync.
pub fn is_one_rack_enough<R: Ord>(replicas: &[i32], in_sync_min: usize, rack_of: impl Fn(i32) -> Option<R>) -> bool {
    let (_, fullest) = spread(replicas.iter().filter_map(|broker| rack_of(*broker)));
    replicas.len() > 1 && fullest >= in_sync_min.min(replicas.len()).max(majority(replicas.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn harm_follows_the_copies_and_the_majority() {
        let harm = |replicas: i32, lagging: i32, in_sync_min, lost: &[i32]| {
            let it = Harm::to_partition(&Vec::from_iter(0..replicas), &Vec::from_iter(0..replicas - lagging), in_sync_min, lost);
            (it.could_stop, it.could_lose)
        };
        assert_eq!([1, 2, 3, 4].map(|min| harm(3, 0, min, &[0])), [(false, true), (false, false), (true, false), (true, false)]);
        assert_eq!([2, 3].map(|min| harm(5, 0, min, &[0, 1])), [(false, true), (false, false)]);
        assert_eq!(
            [harm(3, 1, 2, &[0]), harm(3, 1, 2, &[2]), harm(3, 2, 2, &[9])],
            [(true, true), (false, false), (true, false)]
        );
        assert_eq!([harm(1, 0, 2, &[0]), harm(1, 0, 2, &[9])], [(true, true), (false, false)]);
    }

    #[test]
    fn two_of_three_replicas_in_one_rack_are_enough() {
        let is_enough = |replicas: &[i32], min| is_one_rack_enough(replicas, min, |broker| Some(broker / 10));
        assert_eq!([1, 2, 3].map(|min| is_enough(&[10, 11, 20], min)), [true, true, false]);
        assert!(!is_enough(&[10, 20, 30], 1) && !is_enough(&[10, 11, 20, 21], 2) && !is_enough(&[10], 1));
    }
}
