//! [`OpenControllers`]: the controllers that admit any program as a broker, although this broker checks its clients.
//!
//! A controller says so in its hello. A program that joins through it can create users and ACLs, which all brokers then obey.

use super::{Machine, Node};
use crate::host::Host;
use ottla_core::broker::{OPEN_DANGER, OPEN_REMEDY};
use ottla_core::ids::BrokerId;
use slog::{Logger, warn};
use std::sync::{Arc, Mutex, PoisonError};

/// The ids of those that the broker is connected to. A clone shows later changes, on any thread.
#[derive(Clone, Debug, Default)]
pub struct OpenControllers(Arc<Mutex<Vec<BrokerId>>>);

impl OpenControllers {
    /// The ids, ascending.
    #[must_use]
    pub fn ids(&self) -> Vec<BrokerId> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl<H: Host, M: Machine> Node<H, M> {
    /// Makes the node look for open controllers, and warn of them in `log`. Call it before a broker that checks its clients runs.
    #[doc(hidden)]
    pub fn watch_controllers(&self, log: &Logger) -> OpenControllers {
        self.open_controllers.get_or_init(|| (OpenControllers::default(), log.clone())).0.clone()
    }

    /// A connection to another node has begun or ended.
    pub(super) fn find_open_controllers(&mut self) {
        let Some((shared, log)) = self.open_controllers.get() else { return };
        let found = self.peers.open_controllers();
        let before = std::mem::replace(&mut *shared.0.lock().unwrap_or_else(PoisonError::into_inner), found.clone());
        for id in found.iter().filter(|id| !before.contains(id)) {
            warn!(log, "controller {} demands no secret or login. {} {}", id.0, OPEN_DANGER, OPEN_REMEDY);
        }
        self.broker.set_open_controllers(found);
    }
}
