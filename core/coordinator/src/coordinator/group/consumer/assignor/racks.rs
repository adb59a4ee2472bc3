//! Swaps partitions between the members of a group, so that more consumers are in the same rack as a replica of their partitions.
//! Such a consumer can fetch without traffic between racks (KIP-392).
//!
//! A partition is *rack-local* if its consumer is in the same rack as one of its replicas. The assignor swaps two partitions
//! between members only if that makes one of them rack-local, and neither stops being rack-local. Both members keep their number
//! of partitions. If all partitions are already rack-local, the assignor swaps nothing.

use super::Problem;
use crate::sorted::SortedMap;

/// Partitions that are tried for one swap. More than one is needed only if members have different subscriptions.
const TRIES_MAX: usize = 8;

/// Swaps partitions, and prefers those that get a new member anyway. Returns whether there was a swap. `racks` has the racks of
/// the replicas of each partition; `may_own` says whether a member may have a partition.
pub fn move_closer(
    problem: &Problem,
    racks: &[Vec<u16>],
    previous: &[Option<usize>],
    owners: &mut [Option<usize>],
    may_own: impl Fn(usize, usize) -> bool,
) -> bool {
    let rack_of = |owner: Option<usize>| owner.and_then(|member| problem.members[member].rack);
    let is_close = |owner, partition: usize| rack_of(owner).is_some_and(|rack| racks[partition].contains(&rack));
    let (kept, moved): (Vec<usize>, _) = (0..racks.len()).partition(|number| previous.get(*number) == Some(&owners[*number]));
    let mut far: Vec<usize> = moved.iter().chain(&kept).copied().collect();
    far.retain(|partition| !is_close(owners[*partition], *partition));
    if far.is_empty() {
        return false;
    }
    let mut offers = Offers::default();
    for partition in kept.into_iter().chain(moved) {
        offers.add(rack_of(owners[partition]), partition, &racks[partition]);
    }
    let mut has_swapped = false;
    for partition in far {
        let Some(owner) = owners[partition].filter(|owner| !is_close(Some(*owner), partition)) else { continue };
        let swap = racks[partition].iter().find_map(|rack| {
            offers.take(*rack, rack_of(Some(owner)), |other| {
                let member = owners[other].filter(|_| rack_of(owners[other]) == Some(*rack))?;
                Some(may_own(member, partition) && may_own(owner, other))
            })
        });
        if let Some(other) = swap {
            has_swapped = true;
            owners.swap(partition, other);
            for partition in [partition, other] {
                offers.add(rack_of(owners[partition]), partition, &racks[partition]);
            }
        }
    }
    has_swapped
}

/// Partitions that members can give away without loss: by the rack of the member, and the other rack that has a replica.
#[derive(Debug, Default)]
struct Offers(SortedMap<(u16, Option<u16>), Vec<usize>>);

impl Offers {
    /// `rack` is that of the member, `racks` are those of the replicas.
    fn add(&mut self, rack: Option<u16>, partition: usize, racks: &[u16]) {
        let Some(rack) = rack else { return };
        let others = racks.iter().filter(|other| **other != rack).map(|other| Some(*other));
        let any = (!racks.contains(&rack)).then_some(None);
        for other in others.chain(any) {
            self.0.entry((rack, other)).or_default().push(partition);
        }
    }

    /// Takes a partition from a member in `rack`: one with a replica in `own_rack`, or one that is in neither rack.
    ///
    /// `fits` says whether the two members can swap it. `None`: its member has given it away already.
    fn take(&mut self, rack: u16, own_rack: Option<u16>, fits: impl Fn(usize) -> Option<bool>) -> Option<usize> {
        let close = own_rack.map(|own_rack| (rack, Some(own_rack)));
        for key in close.into_iter().chain([(rack, None)]) {
            let Some(offers) = self.0.get_mut(&key) else { continue };
            let (mut place, mut tries) = (offers.len(), 0);
            while place > 0 && tries < TRIES_MAX {
                place -= 1;
                match fits(offers[place]) {
                    Some(true) => return Some(offers.swap_remove(place)),
                    Some(false) => tries += 1,
                    None => {
                        offers.swap_remove(place);
                    }
                }
            }
        }
        None
    }
}
