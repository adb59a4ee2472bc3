//! Lets the logs of a rebuilt site go on although half of their voters or more have lost their disks (`ottla.rebuild.lost.site`).
//! `raft/recalls.rs` has the protocol.

use super::Broker;
use crate::ids::LogId;

impl Broker {
    /// Each lost replica of this broker takes the longest log that is left, even if that may lack committed records.
    pub fn rebuild_lost_site(&mut self) {
        self.notices.warn(
            "with ottla.rebuild.lost.site=true, lost replicas wait for all other replicas, and then go on even if records are \
             lost; remove the setting when `ottla cluster wait` passes"
                .to_owned(),
        );
        self.set_in_all(|shard| shard.local.replicas.allow_lost_majorities());
    }

    pub(super) fn force_recalls(&mut self) {
        let cluster = self.local.controller.state();
        // If the metadata has lost a change of the members, the controller could make another one under its epoch.
        let is_decided =
            |log_id, epoch| log_id == LogId::CONTROLLER || cluster.assignment(log_id).is_some_and(|it| it.members.epoch == epoch);
        for log_id in self.local.replicas.force_recalls(is_decided) {
            let risk = match self.local.partitions.get(log_id) {
                Some(partition) if partition.racks_min() > 1 => {
                    "records that were in one rack only, and so not acknowledged with acks=all,"
                }
                Some(_) => "acknowledged records",
                None => "the last changes of topics, settings, users and ACLs",
            };
            let label = self.label(log_id);
            self.notices.warn(format!(
                "{label} has lost its majority, and goes on with the longest log that is left: {risk} may be lost"
            ));
        }
    }
}
