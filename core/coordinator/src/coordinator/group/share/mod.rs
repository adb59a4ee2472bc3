//! The members of share groups (KIP-932). Several members may read one partition, so none waits for another to give it up.
//!
//! | file | what |
//! |---|---|
//! | `heartbeat` | ShareGroupHeartbeat: members join, stay, leave or expire |
//! | `assignor` | the target assignment |
//! | `group`, `record` | the state that `__consumer_offsets` stores |
//! | `describe` | ShareGroupDescribe |
//!
//! The group does not know which records its members have acquired or acknowledged.

mod assignor;
mod describe;
mod group;
mod heartbeat;
mod record;
#[cfg(test)]
mod tests;

pub use describe::describe;
pub use group::ShareGroup;
pub use heartbeat::{Live, heartbeat, refuse_heartbeat, session_over};
pub use record::ShareRecord;
