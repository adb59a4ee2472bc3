//! Tells the new partitions of a share group's topics from those that existed when the group first met the topic.
//!
//! `share.auto.offset.reset` is for the old ones. A new partition begins at 0, or the group would lose the records that arrive
//! before its first fetch there. The partitions of a recreated topic are new, too.
//!
//! Two kinds of hidden states record this. They have the form of deleted offsets, so every release reads and ignores them.
//!
//! - When a group first meets a topic, each partition gets one. So a partition of a known topic is new if it has no state at all.
//! - A topic's name gets one when no subscription tells any more that the group knows it. Its key is a hash of the name, far
//!   above every log id, and its stamp is the time. Unlike the states of partitions, it outlives the topic.
//!
//! Earlier releases stored neither kind. If such a release has reset only some partitions of a topic, the others get their hidden
//! states later, as far as they are certainly older than that reset.

use super::Turn;
use super::groups::Groups;
use super::progress::{ProgressByLog, hidden, is_listed, write};
use super::share::ShareGroup;
use crate::controller::{ClusterState, RequestId, TopicState};
use crate::ids::LogId;
use crate::limits::{CONSUMER_GROUP_BYTES_MAX, EXPIRY_BYTES_PER_TURN};
use crate::sorted::SortedSet;
use twox_hash::XxHash3_64;

/// Names that a group remembers. If it has forgotten the name of a recreated topic, `share.auto.offset.reset` decides.
pub(super) const NAMES_MAX: usize = 1_000;
/// The keys of names begin here.
const FIRST_NAME: LogId = LogId(1 << 63);

fn key_of(name: &str) -> LogId {
    LogId(FIRST_NAME.0 | XxHash3_64::oneshot(name.as_bytes()))
}

/// Tells whether the group subscribes to a topic of this name, or has done so, or has offsets in this topic.
pub(super) fn known(groups: &Groups, cluster: &ClusterState, id: &str) -> impl Fn(&TopicState) -> bool {
    let (group, stored) = (groups.share(id), groups.progress(id));
    let listed = stored.keys().filter(|log_id| is_listed(stored, **log_id));
    let with_offsets: SortedSet<_> = listed.filter_map(|log_id| Some(cluster.partition_of(*log_id)?.0)).collect();
    move |topic| {
        group.is_some_and(|group| {
            group.subscribes(&topic.name) || with_offsets.contains(&topic.id) || stored.contains_key(&key_of(&topic.name))
        })
    }
}

/// The group begins to use these topics. Marks the partitions of those that it does not know yet as old.
///
/// A full turn omits the rest, which then begin at 0: that loses no record.
pub(super) fn meet<'a>(groups: &Groups, turn: &mut Turn<'_>, id: &str, topics: impl Iterator<Item = &'a TopicState>) {
    let (is_known, stored) = (known(groups, turn.context.cluster, id), groups.progress(id));
    let old = |topic: &'a TopicState| {
        stateless(stored, topic, if is_known(topic) { older_than_reset(stored, topic) } else { topic.partitions.len() })
    };
    mark_old(turn, id, topics.flat_map(old), CONSUMER_GROUP_BYTES_MAX);
}

/// Returns whether all marks were written before the turn had so many bytes.
pub(super) fn mark_old(turn: &mut Turn<'_>, id: &str, logs: impl IntoIterator<Item = LogId>, bytes_max: usize) -> bool {
    for log_id in logs {
        if turn.bytes() >= bytes_max {
            return false;
        }
        write(turn, id, log_id, Some(&hidden(0)));
    }
    true
}

/// The logs without a state among the first partitions of a topic.
fn stateless(stored: &ProgressByLog, topic: &TopicState, partitions: usize) -> impl Iterator<Item = LogId> {
    topic.partitions[..partitions].iter().map(|partition| partition.log_id).filter(|log_id| !stored.contains_key(log_id))
}

/// The number of partitions that certainly existed when the reset of an earlier release introduced this topic to the group.
///
/// A subscription would have left a state in each partition. If the topic has ever grown, those after the first state may be new.
fn older_than_reset(stored: &ProgressByLog, topic: &TopicState) -> usize {
    let first = topic.partitions.iter().position(|partition| is_listed(stored, partition.log_id));
    let first = first.filter(|first| stored[&topic.partitions[*first].log_id].is_unchecked_reset());
    first.map_or(0, |first| if topic.grown_by == RequestId::default() { topic.partitions.len() } else { first })
}

/// The old partitions that the resets of an earlier release have left without a state.
pub(super) fn unmarked(cluster: &ClusterState, stored: &ProgressByLog) -> Vec<LogId> {
    let reset = stored.iter().filter(|(_, state)| state.is_unchecked_reset());
    let ids: SortedSet<_> = reset.filter_map(|(log_id, _)| Some(cluster.partition_of(*log_id)?.0)).collect();
    let topics = ids.into_iter().filter_map(|id| cluster.topic_by_id(id));
    topics.flat_map(|topic| stateless(stored, topic, older_than_reset(stored, topic))).collect()
}

/// Stores that the group knows these names. Beyond [`NAMES_MAX`], it forgets the oldest ones.
///
/// Each name costs up to two records with the group's id. So a group with an id of kilobytes stores fewer names at once.
pub(super) fn remember<'a>(turn: &mut Turn<'_>, id: &str, stored: &ProgressByLog, names: impl Iterator<Item = &'a str>) {
    let most = NAMES_MAX.min(EXPIRY_BYTES_PER_TURN / 2 / id.len().max(1));
    let keys: SortedSet<LogId> = names.take(most).map(key_of).collect();
    let others = stored.range(FIRST_NAME..).filter(|(key, _)| !keys.contains(key));
    let by_age: SortedSet<(u64, LogId)> = others.map(|(key, state)| (state.stamp, *key)).collect();
    by_age.iter().rev().skip(NAMES_MAX - keys.len()).for_each(|(_, key)| write(turn, id, *key, None));
    let state = hidden(turn.context.now.wall.0.cast_unsigned());
    keys.into_iter().for_each(|key| write(turn, id, key, Some(&state)));
}

/// The topics that only the group's offsets tell it knows, as far as it has room for their names. Earlier releases stored no names.
pub(super) fn unnamed<'a>(cluster: &'a ClusterState, group: &ShareGroup, stored: &ProgressByLog) -> Vec<&'a str> {
    let listed = stored.keys().filter(|log_id| is_listed(stored, **log_id));
    let ids: SortedSet<_> = listed.filter_map(|log_id| Some(cluster.partition_of(*log_id)?.0)).collect();
    let names = ids.into_iter().filter_map(|id| Some(cluster.topic_by_id(id)?.name.as_str()));
    let room = NAMES_MAX.saturating_sub(stored.range(FIRST_NAME..).count());
    names.filter(|name| !group.subscribes(name) && !stored.contains_key(&key_of(name))).take(room).collect()
}

/// An administrator has deleted the group's offsets in this topic.
pub(super) fn forget(turn: &mut Turn<'_>, id: &str, stored: &ProgressByLog, name: &str) {
    if stored.contains_key(&key_of(name)) {
        write(turn, id, key_of(name), None);
    }
}
