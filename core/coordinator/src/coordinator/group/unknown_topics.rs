//! [`UnknownTopics`] tells the offsets of deleted topics from those of topics that this broker has not heard of yet.
//!
//! A coordinator commits offsets only for topics that it knows. If it no longer knows such a topic, the topic was deleted. But the
//! offsets that it loads may come from a coordinator that was ahead of this broker in the controller's log. An unknown topic among
//! those is new, unless the cluster remembers its deletion.
//!
//! The cluster remembers only its last deletions. Once it has forgotten one, such a topic is *in doubt* until this broker has
//! caught up with the active controller. The broker asks the controller for its quorum at least twice, because a deposed
//! controller answers too. Only the active one hears from a majority in between.

use super::groups::Groups;
use super::offsets::belongs_to;
use super::record::OffsetCommitValue;
use crate::controller::ClusterState;
use crate::ids::{BrokerId, LeaderEpoch, TopicId};
use crate::sorted::SortedSet;
use crate::time::Instant;
use ottla_base::members::majority;
use ottla_base::voters::Quorum;

/// The topics of loaded offsets that may be newer than this broker's metadata.
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct UnknownTopics {
    ids: SortedSet<TopicId>,
    /// When the broker sent the question that the controller has yet to answer.
    asked_at: Option<Instant>,
    /// The controller's epoch, and its wall clock at its first answer.
    first_answer: Option<(LeaderEpoch, i64)>,
}

impl UnknownTopics {
    /// Those of a coordinator that has just loaded these groups.
    pub(super) fn of(groups: &Groups, cluster: &ClusterState) -> UnknownTopics {
        let pending = groups.groups.values().flat_map(|group| group.offsets.pending.values());
        let values = groups.commits().map(|(.., value)| value).chain(pending).filter(|value| !value.topic_id.is_zero());
        let ids = values.map(|value| TopicId(value.topic_id.0)).filter(|id| is_unheard_of(cluster, *id)).collect();
        UnknownTopics { ids, ..UnknownTopics::default() }
    }

    /// Whether the topic of the offset was surely deleted.
    pub(super) fn is_deleted(&self, cluster: &ClusterState, name: &str, value: &OffsetCommitValue) -> bool {
        cluster.topic(name).is_none_or(|topic| !belongs_to(value, topic)) && !self.may_be_new(cluster, value)
    }

    /// Whether the topic of any of these offsets is in doubt.
    pub(super) fn doubts<'a>(&self, cluster: &ClusterState, mut values: impl Iterator<Item = &'a OffsetCommitValue>) -> bool {
        self.has_doubts(cluster) && values.any(|value| self.may_be_new(cluster, value))
    }

    fn has_doubts(&self, cluster: &ClusterState) -> bool {
        !self.ids.is_empty() && cluster.has_forgotten_deletions()
    }

    fn may_be_new(&self, cluster: &ClusterState, value: &OffsetCommitValue) -> bool {
        let id = TopicId(value.topic_id.0);
        self.ids.contains(&id) && is_unheard_of(cluster, id)
    }

    /// Whether the broker must ask the controller now.
    #[doc(hidden)]
    pub fn begin_question(&mut self, cluster: &ClusterState, now: Instant) -> bool {
        let is_due = self.asked_at.is_none() && self.has_doubts(cluster);
        if is_due {
            self.asked_at = Some(now);
        }
        is_due
    }

    /// The question has ended. With a `quorum`, this broker has applied all that the controller had applied.
    #[doc(hidden)]
    pub fn answered(&mut self, asked_at: Instant, quorum: Option<&Quorum>, voters: &[BrokerId]) {
        let Some(quorum) = self.asked_at.take_if(|at| *at == asked_at).and(quorum) else { return };
        let heard_ms = |broker| quorum.voters.iter().find(|voter| voter.broker == broker).map_or(-1, |voter| voter.heard_ms);
        let now_ms = heard_ms(quorum.leader);
        self.first_answer.take_if(|(epoch, first_ms)| *epoch != quorum.epoch || *first_ms > now_ms);
        let (_, first_ms) = *self.first_answer.get_or_insert((quorum.epoch, now_ms));
        if voters.iter().filter(|voter| heard_ms(**voter) > first_ms).count() >= majority(voters.len()) {
            self.ids.clear();
        }
    }
}

fn is_unheard_of(cluster: &ClusterState, id: TopicId) -> bool {
    cluster.topic_by_id(id).is_none() && cluster.deleted(id).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_base::voters::Voter;

    #[test]
    fn only_a_controller_that_still_hears_a_majority_ends_the_doubt() {
        let mut unknown = UnknownTopics { ids: [TopicId(7)].into_iter().collect(), ..UnknownTopics::default() };
        let brokers = [1, 2, 3].map(BrokerId);
        let answers =
            [(4, [100, 90, 90], false), (4, [200, 90, 90], false), (5, [300, 290, 90], false), (5, [400, 390, 90], true)];
        for (epoch, heard, is_sure) in answers {
            let voter = |(broker, heard_ms)| Voter { broker, log_end: 9, heard_ms, caught_up_ms: heard_ms };
            let voters = brokers.into_iter().zip(heard).map(voter).collect();
            let quorum = Quorum { leader: BrokerId(1), epoch: LeaderEpoch(epoch), high_watermark: 9, voters };
            unknown.asked_at = Some(Instant(1));
            unknown.answered(Instant(1), Some(&quorum), &brokers);
            assert_eq!(unknown.ids.is_empty(), is_sure, "{quorum:?}");
        }
    }

    #[test]
    fn the_topic_of_a_loaded_offset_in_an_open_transaction_may_be_new() {
        let (mut groups, cluster) = (Groups::default(), ClusterState::default());
        let value = OffsetCommitValue { topic_id: crate::protocol::Uuid(7), ..Default::default() };
        assert!(UnknownTopics::of(&groups, &cluster).is_deleted(&cluster, "new", &value));
        groups.groups.entry("g".into()).or_default().offsets.pending.add(1, "new".into(), 0, value.clone());
        assert!(!UnknownTopics::of(&groups, &cluster).is_deleted(&cluster, "new", &value));
    }
}
