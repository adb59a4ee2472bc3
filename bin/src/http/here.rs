//! [`Here`]: what a handler may know about its own broker beside Kafka's protocol.
//!
//! Nothing here checks ACLs. A handler first calls [`super::Call::require`].

use super::limits::LOOK_MAX;
use crate::history::History;
use ottla_net::{Lookout, NodeMetrics};
use std::time::Instant;
use tokio::runtime::Handle;
use tokio::time::timeout;

/// This broker.
pub struct Here {
    /// Its `node.id`.
    pub id: i32,
    /// When it started.
    pub started: Instant,
    /// Its events and its figures of the last hour.
    pub history: History,
    lookout: Lookout,
    runtime: Handle,
}

impl Here {
    /// The broker with this id. The runtime is that of the HTTP thread.
    pub fn new(id: i32, history: History, lookout: Lookout, runtime: Handle) -> Here {
        Here { id, started: Instant::now(), history, lookout, runtime }
    }

    /// The broker's figures; `None` if its loop has ended or does not answer within [`LOOK_MAX`]. Blocks the thread.
    pub fn metrics(&self) -> Option<NodeMetrics> {
        self.runtime.block_on(async { timeout(LOOK_MAX, self.lookout.look()).await.ok().flatten() })
    }
}
