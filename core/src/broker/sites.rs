//! Keeps committed records in two sites (`min.insync.racks`), and lets the logs of a rebuilt site go on although half of their voters
//! or more have lost their disks (`ottla.rebuild.lost.site`). `raft/recalls.rs` has that protocol.

use super::Broker;
use crate::ids::LogId;
use crate::log::Promises;
use crate::mutant::Mutant;
use crate::time::{Instant, Now};

/// Milliseconds between two warnings about the replicas that still wait.
const WARNING_MS: u64 = 30_000;

impl Broker {
    /// Tells a replica the racks of its members, if its topic demands two.
    pub(super) fn demand_racks(&mut self, log_id: LogId) {
        let is_demanded = self.local.partitions.get(log_id).is_some_and(|it| it.racks_min() > 1)
            && !self.config.mutant.is(Mutant::OneRackAcknowledges);
        let Some(raft) = self.local.replicas.group(log_id).filter(|_| is_demanded) else {
            return self.local.replicas.demand_racks(log_id, None);
        };
        let cluster = self.local.controller.state();
        let racks = Vec::from_iter(raft.members().brokers().filter_map(|broker| cluster.rack_of(broker)));
        let number = |broker| {
            (1..=u8::MAX).zip(&racks).find(|(_, rack)| Some(**rack) == cluster.rack_of(broker)).map_or(0, |(number, _)| number)
        };
        self.local.replicas.demand_racks(log_id, Some(&number));
    }

    /// A broker may have started in another rack.
    pub(super) fn renew_racks(&mut self, broker: crate::ids::BrokerId) {
        let led = self.local.replicas.groups().filter(|raft| raft.is_leader() && raft.members().get(broker).is_some());
        Vec::from_iter(led.map(|raft| raft.id())).into_iter().for_each(|log_id| self.demand_racks(log_id));
    }

    /// If one site can commit metadata alone, a change of members may be lost with it. A replica that knew of the change would then
    /// never agree with the controller again. So it takes members only from this broker's copy of the metadata.
    pub(super) fn guard_members(&mut self) {
        self.local.replicas.await_metadata(self.local.controller.state().can_one_rack_decide());
    }

    /// Each lost replica of this broker takes the longest log that is left, even if that may lack committed records.
    pub fn rebuild_lost_site(&mut self) {
        self.notices.warn(
            "with ottla.rebuild.lost.site=true, lost replicas wait for all other replicas, and then go on even if records are \
             lost; remove the setting when `ottla cluster wait` passes"
                .to_owned(),
        );
        self.set_in_all(|shard| {
            shard.local.replicas.allow_lost_majorities();
            shard.rebuild_told_until = Some(Instant(0));
        });
    }

    fn name_waiting_replicas(&mut self) {
        let waiting = self.local.replicas.groups().filter(|raft| raft.promises() == Promises::Unknown);
        let names = Vec::from_iter(waiting.take(10).map(|raft| self.label(raft.id()))).join(", ");
        if !names.is_empty() {
            self.notices.warn(format!("the rebuild still waits for {names}: start all brokers with their replicas; if all of those were in the lost site, \
                 delete the topic, and restore it from a backup"));
        }
    }

    pub(super) fn force_recalls(&mut self, now: Now) {
        let Some(until) = self.rebuild_told_until else { return };
        if until <= now.monotonic {
            self.rebuild_told_until = Some(now.monotonic.plus_ms(WARNING_MS));
            if until > Instant(0) {
                self.name_waiting_replicas();
            }
        }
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
