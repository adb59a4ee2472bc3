//! Checks that the generation of a classic consumer group only grows, and that no partition has two owners in one generation.
//! This is the simulator's invariant I12, and it also holds during a cooperative rebalance.
//!
//! The group coordinator writes each generation to `__consumer_offsets`, with its members and their assignments. At the end of a
//! run, the simulator compares these committed records with each member's own view: the partitions that it kept while it
//! rejoined, and the assignment that it then received. A member that keeps a partition during a rebalance counts as its owner
//! until the member receives a new assignment. Source: KIP-429; Kafka `ClassicGroup`.

use super::breach::{Breach, breach};
use crate::wire::groups::{Named, assigned};
use ottla_core::protocol::Text;
use ottla_core::protocol::messages::stored::group_metadata_value::{GroupMetadataValue, Members};
use ottla_core::sorted::{SortedMap, SortedSet};

/// A member in one generation of a group.
type Place = (Text, Text, i32);

/// What members know of their generations.
#[derive(Debug, Default)]
pub(crate) struct Generations {
    kept: SortedMap<Place, SortedSet<Named>>,
    told: SortedMap<Place, SortedSet<Named>>,
}

/// The generations of the groups of one log, in the order of its records.
#[derive(Debug, Default)]
pub(crate) struct Recorded {
    /// The last record of each group.
    groups: SortedMap<Text, GroupMetadataValue>,
    /// A group that changes its protocol and back may record a generation again.
    assigned: SortedMap<Place, Vec<SortedSet<Named>>>,
}

impl Recorded {
    /// Each member with its group.
    pub(super) fn all(&self) -> SortedSet<(Text, Text)> {
        self.groups
            .iter()
            .flat_map(|(group, now)| now.members.iter().map(move |one| (group.clone(), one.member_id.clone())))
            .collect()
    }

    /// Whether the group has members.
    pub(super) fn has_some(&self, group: &Text) -> bool {
        self.groups.get(group).is_some_and(|now| !now.members.is_empty())
    }

    /// Whether the group was in this generation or a later one. Also true if it is no classic group.
    pub(super) fn has_generation(&self, group: &Text, generation: i32) -> bool {
        self.groups.get(group).is_none_or(|now| generation <= now.generation)
    }

    /// Whether a member is in this generation, which is the group's present one. The coordinator records a generation when its leader
    /// has assigned the partitions. If another rebalance begins before that, it accepts commits of the generation, as Kafka does.
    pub(super) fn may_commit(&self, group: &Text, member: &Text, generation: i32) -> bool {
        self.groups.get(group).is_some_and(|now| {
            let is_member = || now.members.iter().any(|known| known.member_id == *member);
            generation > now.generation || (generation == now.generation && is_member())
        })
    }
}

impl Generations {
    /// A member joined a generation and still consumes these partitions.
    pub(crate) fn joined(&mut self, group: &Text, member: &Text, generation: i32, kept: SortedSet<Named>) {
        self.kept.insert((group.clone(), member.clone(), generation), kept);
    }

    /// A member got its assignment.
    pub(crate) fn told(&mut self, group: &Text, member: &Text, generation: i32, assigned: SortedSet<Named>) {
        self.told.insert((group.clone(), member.clone(), generation), assigned);
    }

    /// The next record of a group; `None` deletes it.
    pub(crate) fn record(&self, recorded: &mut Recorded, group: &Text, value: Option<&GroupMetadataValue>) -> Result<(), Breach> {
        let Some(value) = value else {
            recorded.groups.remove(group);
            return Ok(());
        };
        let generation = value.generation;
        let mut owners: SortedMap<Named, Text> = SortedMap::new();
        for member in &value.members {
            let share = assigned(&member.assignment).unwrap_or_default();
            let place = (group.clone(), member.member_id.clone(), generation);
            let kept = self.kept.get(&place).into_iter().flatten();
            for partition in share.iter().chain(kept) {
                let owner = owners.entry(partition.clone()).or_insert_with(|| member.member_id.clone());
                if *owner != member.member_id {
                    return breach(
                        "I12",
                        format!(
                            "A partition has one owner in each generation, but in generation {generation} of group {group}, members {owner} and {} \
                             both consume {partition:?}.",
                            member.member_id
                        ),
                    );
                }
            }
            recorded.assigned.entry(place).or_default().push(share);
        }
        if let Some(before) = recorded.groups.get(group)
            && (generation < before.generation || (generation == before.generation && !is_same(before, value)))
        {
            return breach(
                "I12",
                format!(
                    "Generations only grow, but after generation {} of group {group}, other members are in generation {generation}.",
                    before.generation
                ),
            );
        }
        recorded.groups.insert(group.clone(), value.clone());
        Ok(())
    }

    /// Every assignment that a member got is in the log. `is_mixed` finds those of groups with the consumer protocol.
    pub(crate) fn finish(
        &self,
        recorded: &[Recorded],
        is_mixed: impl Fn(&Place, &SortedSet<Named>) -> bool,
    ) -> Result<(), Breach> {
        for (place, told) in &self.told {
            let known = recorded.iter().find_map(|one| one.assigned.get(place));
            if !known.is_some_and(|known| known.contains(told)) && !is_mixed(place, told) {
                return breach(
                    "I12",
                    format!("A member gets the assignment that the log has, but {place:?} got {told:?} instead of {known:?}."),
                );
            }
        }
        Ok(())
    }
}

/// Whether both records have the same shares. A restarted static member has another id.
fn is_same(one: &GroupMetadataValue, other: &GroupMetadataValue) -> bool {
    let shares = |value: &GroupMetadataValue| {
        let share = |member: &Members| {
            (member.group_instance_id.clone().unwrap_or_else(|| member.member_id.clone()), member.assignment.clone())
        };
        value.members.iter().map(share).collect::<SortedMap<_, _>>()
    };
    shares(one) == shares(other)
}
