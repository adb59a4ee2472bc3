//! Holds the cluster metadata that a broker finds on its disk: the last snapshot, and the committed metadata records after it.
//!
//! At startup, the broker applies each metadata record as soon as it reads it, so that it never holds all of them in memory.

use super::command::Command;
use super::state::ClusterState;
use crate::ids::Index;

/// The state that a start rebuilds from the disk.
#[derive(Clone, Debug, Default)]
pub struct RecoveredState {
    /// The last entry that it knows of; 0 for an empty log.
    pub(super) applied: Index,
    pub(super) state: ClusterState,
}

impl RecoveredState {
    /// The metadata so far.
    #[doc(hidden)]
    #[must_use]
    pub fn state(&self) -> &ClusterState {
        &self.state
    }

    /// Begins with a snapshot up to `index`. False if this version can't read the bytes.
    #[must_use]
    pub fn begin(&mut self, index: Index, snapshot: &[u8]) -> bool {
        let state = ClusterState::decode(snapshot);
        let is_readable = state.is_some();
        *self = RecoveredState { applied: index, state: state.unwrap_or_default() };
        is_readable
    }

    /// Applies a committed command, in index order. A payload that this version does not know changes nothing.
    pub fn apply(&mut self, index: Index, payload: &[u8]) {
        assert!(index > self.applied, "commands come in index order: {index} after {}", self.applied);
        self.applied = index;
        if let Some((_, command)) = Command::decode(payload) {
            self.state.apply(&command);
        }
    }
}
