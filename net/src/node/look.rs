//! Gathers the metrics of a node's own thread.

use super::Node;
use crate::host::{Disk, Host};
use crate::metrics::{DiskMetrics, NodeMetrics};

impl<H: Host> Node<H> {
    pub(super) fn metrics(&self) -> NodeMetrics {
        let now = self.host.now();
        let folders_offline = self.disk.folders().iter().filter(|folder| folder.is_offline).count();
        let (logins, logins_failed) = self.reception.counts();
        NodeMetrics {
            logins,
            logins_failed,
            broker: self.broker.metrics(now),
            clients: self.clients.home.metrics(now.monotonic),
            peers: self.peers.metrics(),
            disk: DiskMetrics { folders_offline, ..self.watch.disk(now.monotonic) },
            rounds: self.watch.rounds,
        }
    }
}
