//! [`Live`] holds the state of consumer groups (KIP-848) that is not stored in `__consumer_offsets`, such as running searches for
//! topics that match a regular expression. It also remembers which version of the cluster metadata each group's topics were last
//! compared with. The broker drops this state when it stops being the coordinator, and the next coordinator compares the topics
//! again.

use super::group::ConsumerGroup;
use super::matching::Search;
use super::metadata::{Racks, Revision, hash_of};
use super::subscriptions::Subscriptions;
use crate::coordinator::Context;
use crate::protocol::Text;
use crate::security::Requester;
use crate::sorted::SortedMap;
use std::sync::Arc;

/// The topic hashes and running searches of the groups that have members.
#[derive(Debug, Default)]
pub struct Live {
    racks: Racks,
    /// The state of the cluster that a group's metadata hash describes, and the group's epoch.
    seen: SortedMap<Text, (Revision, i32)>,
    /// Searches for topics in progress.
    pub searches: SortedMap<Text, Search>,
    /// With an authorizer, a search finds only topics that this member of the group may describe: the last one that sent a
    /// heartbeat.
    pub searchers: SortedMap<Text, Arc<Requester>>,
}

impl Live {
    /// The present state of the cluster.
    pub fn revision(&mut self, context: &Context<'_>) -> Revision {
        self.racks.revision(context)
    }

    /// Whether the group's metadata hash describes this state of the cluster.
    pub fn has_seen(&self, id: &Text, group: &ConsumerGroup, revision: Revision) -> bool {
        // If the log did not take the record of the epoch, the group has not got there.
        self.seen.get(id).is_some_and(|(seen, epoch)| *seen == revision && group.epoch >= *epoch)
    }

    /// The group's metadata hash describes this state of the cluster, as soon as the group has this epoch.
    pub fn set_seen(&mut self, id: &Text, revision: Revision, epoch: i32) {
        self.seen.insert(id.clone(), (revision, epoch));
    }

    /// The metadata hash of the group with these subscriptions.
    pub fn hash(&mut self, context: &Context<'_>, id: &Text, group: &ConsumerGroup, subscriptions: &Subscriptions) -> i64 {
        let revision = self.revision(context);
        let is_same = self.has_seen(id, group, revision) && subscriptions.topics().eq(group.subscriptions.topics());
        if is_same { group.metadata_hash } else { hash_of(context.cluster, subscriptions.topics()) }
    }

    /// Whether the group's topics differ from its metadata hash.
    pub fn topics_have_changed(&mut self, context: &Context<'_>, id: &Text, group: &ConsumerGroup) -> bool {
        let revision = self.revision(context);
        if self.has_seen(id, group, revision) {
            return false;
        }
        let is_same = hash_of(context.cluster, group.subscriptions.topics()) == group.metadata_hash;
        if is_same {
            self.set_seen(id, revision, group.epoch);
        }
        !is_same
    }

    /// The group has no members any more.
    pub fn forget(&mut self, id: &Text) {
        self.seen.remove(id);
        self.searches.remove(id);
        self.searchers.remove(id);
    }
}
