//! Keeps small disks small after all other faults have ended, until the cluster has shown that it works with them (`check/room.rs`).

use super::{RECOVERY_US, Run};
use crate::check::promises::Note;
use crate::check::room::{harm, replicas};
use crate::report::FailureKind;
use crate::wire::frame;
use ottla_core::ids::{Index, LogId};
use ottla_core::protocol::messages::incremental_alter_configs::{Request, request};

impl Run {
    /// The last entry of the controller's log on any broker.
    pub(super) fn metadata_end(&self) -> Index {
        replicas(&self.cluster, LogId::CONTROLLER).map(|(_, raft)| raft.last_proposed()).max().unwrap_or_default()
    }

    /// Looks at the cluster, whose metadata ended at `before` at the healing. Returns false if no disk is small.
    pub(super) fn look_at_small_disks(&mut self, before: Index) -> bool {
        let nodes = 0..self.cluster.shape.brokers;
        if !nodes.clone().any(|node| self.cluster.disk(node).is_small()) {
            return false;
        }
        let harm = if self.faults.iter().any(|fault| fault.kind.is_damage()) {
            // A repair may need space for a second copy of a log.
            None
        } else if self.metadata_end() > before {
            self.left_behind().or_else(|| harm(&self.cluster))
        } else {
            self.change_metadata();
            Some("no controller takes a change of the metadata".into())
        };
        match harm {
            None => nodes.for_each(|node| self.cluster.enlarge_disk(node)),
            Some(harm) if self.cluster.now >= self.heal_at + RECOVERY_US => {
                let seconds = RECOVERY_US / 1_000_000;
                let what = format!("A full disk harms only writes to it, but {seconds} s after the other faults, {harm}.");
                self.cluster.fail(FailureKind::Liveness, "full disk", what);
            }
            Some(_) => {}
        }
        true
    }

    /// Changes a setting that has no effect on simulated brokers.
    fn change_metadata(&mut self) {
        let Some((node, _)) = self.cluster.watch.latest_leader(LogId::CONTROLLER) else { return };
        let (name, value) = ("replica.alter.log.dirs.io.max.bytes.per.second".into(), self.cluster.now.to_string());
        let configs = vec![request::Configs { name, config_operation: 0, value: Some(value.into()) }];
        let resources = vec![request::Resources { resource_type: 4, resource_name: "".into(), configs }];
        self.cluster.probe(node, &frame(&Request { resources, validate_only: false }, 1, 1), Note::Other, 100);
    }
}
