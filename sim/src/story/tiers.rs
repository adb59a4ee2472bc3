//! Lets a story use tiered storage, and take the remote store away.

use super::World;
use crate::store::SimStore;

impl World {
    /// Applies the checks of tiered storage to a topic. Call it before you create the topic.
    #[doc(hidden)]
    pub fn check_tiers_of(&mut self, topic: &str) {
        self.cluster.watch.tiers.topics.insert(topic.to_string());
    }

    /// While the remote store is away, each new operation fails and has no effect.
    #[doc(hidden)]
    pub fn set_store_away(&mut self, is_away: bool) {
        self.cluster.store.set_away(is_away);
    }

    /// The remote store, with its objects and its rates of faults.
    #[doc(hidden)]
    pub fn store(&mut self) -> &mut SimStore {
        &mut self.cluster.store
    }
}
