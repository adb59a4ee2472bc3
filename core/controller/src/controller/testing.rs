//! Builds cluster states for tests of the code that reads the state.

use super::command::{Command, ListenerEndpoint, Registration};
use super::state::{Change, ClusterState};
use crate::ids::{BrokerId, LeaderEpoch};

/// Broker `id` in its first life, at `h<id>:9092`.
pub fn registration(id: i32) -> Registration {
    Registration {
        id: BrokerId(id),
        incarnation: 1,
        endpoints: ListenerEndpoint::alone(format!("h{id}"), 9092),
        rack: None,
        directory: 0,
        epoch_max: LeaderEpoch::NONE,
    }
}

/// The state after these commands, all of them legal.
pub fn state_of(commands: &[Command]) -> ClusterState {
    let mut state = ClusterState::default();
    for command in commands {
        assert_ne!(state.apply(command), Change::Ignored, "illegal: {command:?}");
    }
    state
}
