//! Lets a member come back with the other group protocol, as in a rolling upgrade of an application and in its rollback.

use super::Member;
use super::classic::Classic;
use super::consumer::Consumer;
use crate::client::Shared;
use ottla_core::ids::TopicPartition;
use ottla_core::protocol::Text;
use ottla_core::sorted::SortedSet;
use ottla_plan::Sharing;

/// The part of a member that only the setting `members.migrate` needs.
#[derive(Debug)]
pub(super) struct Migration {
    /// The protocol that the member does not use now: one of these two.
    classic: Option<Classic>,
    consumer: Option<Consumer>,
    /// What it consumes with the classic protocol, and under which member id, as the checks know it.
    reported: SortedSet<(Text, TopicPartition)>,
}

impl Migration {
    /// `None` for a member without a group protocol.
    pub(super) fn away_from(sharing: Sharing, instance: Option<Text>) -> Option<Migration> {
        let (classic, consumer) = match sharing {
            Sharing::Alone => return None,
            Sharing::Eager | Sharing::Cooperative => (None, Some(Consumer::new(instance))),
            Sharing::Assigned => (Some(Classic::new(Sharing::Cooperative, instance)), None),
        };
        Some(Migration { classic, consumer, reported: SortedSet::new() })
    }
}

impl Member {
    /// A new process starts. The dice of its `join` choose its protocol.
    pub(super) fn choose_protocol(&mut self) {
        if let Some(other) = &mut self.migration
            && self.agenda.dice.chance(1, 2) != self.classic.is_some()
        {
            std::mem::swap(&mut self.classic, &mut other.classic);
            std::mem::swap(&mut self.consumer, &mut other.consumer);
        }
    }

    /// Tells the check of the consumer protocol what this member consumes with the classic one.
    pub(super) fn report_partitions(&mut self, shared: &mut Shared) {
        let Some(migration) = &mut self.migration else { return };
        // The classic protocol names topics, so it can't tell two lives of a topic apart.
        let keys = self.positions.values().flatten().map(|position| position.key).filter(|key| !shared.plan(*key).is_mortal);
        let partitions = keys.map(|key| TopicPartition { topic: shared.lives.get(key.life).id, partition: key.partition });
        let now: SortedSet<_> =
            partitions.filter_map(|partition| Some((self.classic.as_ref()?.member.clone(), partition))).collect();
        let (group, generation) = (Text::from(self.plan.group.as_str()), self.classic.as_ref().map_or(0, |at| at.generation));
        for (member, partition) in migration.reported.difference(&now) {
            shared.groups.holders.ends(&group, member, *partition);
        }
        for (member, partition) in now.difference(&migration.reported) {
            shared.groups.holders.begins_classic(&group, member, generation, *partition);
        }
        migration.reported = now;
    }
}
