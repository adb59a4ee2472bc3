//! Replicas whose data folder has failed. To the other brokers, such a replica is like one on a broker that is down.
//!
//! When a data folder fails, its replicas go offline. The broker keeps their replica sets, Raft terms and votes in its first data
//! folder. So the replicas can resume if the failed folder works again at the next start. If the operator declares the folder
//! lost, each replica starts empty, as after a lost disk (`raft/recalls.rs`). That takes three steps:
//! 1. The broker reports the loss to the controller, until the replica set has a newer epoch. The newer epoch invalidates the
//!    requests that the replica sent before the loss.
//! 2. The broker records that the replica's log is empty.
//! 3. When that record is durable, the broker creates the replica's new folder. If the folder came first, a crash would leave a
//!    log that looks damaged.

use super::Replicas;
use crate::ids::LogId;
use crate::log::{Members, MetaRecord};
use crate::mutant::Mutant;
use crate::output::Outputs;

/// Why a replica takes no part.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Offline {
    /// Its folder has failed.
    Failed,
    /// Startup could not read its log: see `healing/holding.rs`.
    Damaged,
    /// Its folder is given up. `told` is the epoch of the members in its first request to the controller.
    Lost { told: Option<u64> },
    /// This round of the meta log records that its log is empty.
    Emptied { round: u64 },
}

/// The progress of a lost replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Renewal {
    /// The broker has to tell the controller of the loss.
    Tell,
    /// The replica waits for the disk, or is not lost.
    Wait,
    /// The replica has an empty log, and asks the other voters what it has promised.
    Done,
}

impl Replicas {
    /// Stops a replica whose folder has failed. Does nothing if there is no replica.
    pub fn take_offline(&mut self, log_id: LogId) {
        if self.drop_group(log_id) || self.offline.get(&log_id) == Some(&Offline::Damaged) {
            self.offline.insert(log_id, Offline::Failed);
        }
    }

    /// Notes a replica whose files the start did not find.
    pub(crate) fn found_offline(&mut self, log_id: LogId, why: Offline) {
        let is_hasty = self.config.mutant.is(Mutant::OfflineTakenForLost);
        self.offline.insert(log_id, if is_hasty { Offline::Lost { told: None } } else { why });
    }

    /// The offline replicas, ascending.
    pub fn offline(&self) -> impl ExactSizeIterator<Item = LogId> {
        self.offline.keys().copied()
    }

    /// Whether this broker has a replica of a log, and can't use it.
    #[must_use]
    pub fn is_offline(&self, log_id: LogId) -> bool {
        self.offline.contains_key(&log_id)
    }

    /// The members that a replica has, also if it is offline.
    #[must_use]
    pub fn recorded_members(&self, log_id: LogId) -> Option<&Members> {
        self.meta.state().logs.get(&log_id).map(|meta| &meta.members)
    }

    /// Takes a lost replica one step further. `members` are the controller's, from a state with this start's registration.
    /// `None` at level 0, where members never change: the lost replica has made no requests.
    pub fn renew(&mut self, log_id: LogId, members: Option<&Members>, out: &mut Outputs) -> Renewal {
        let (me, folder, mutant) = (self.config.broker, self.folder(), self.config.mutant);
        match self.offline.get_mut(&log_id) {
            Some(Offline::Lost { told }) => {
                let is_told = members.is_none_or(|members| {
                    members.epoch != *told.get_or_insert(members.epoch) && members.get(me).is_some_and(|own| own.folder != folder)
                });
                if !is_told && !mutant.is(Mutant::LossNotTold) {
                    return Renewal::Tell;
                }
                let round = self.meta.record(&MetaRecord::Emptied { log_id });
                self.offline.insert(log_id, Offline::Emptied { round });
                Renewal::Wait
            }
            Some(Offline::Emptied { round }) if *round <= self.meta.round_durable() => {
                let round = *round;
                self.offline.remove(&log_id);
                self.begin_empty(log_id, round, false, out);
                Renewal::Done
            }
            Some(Offline::Emptied { .. } | Offline::Failed | Offline::Damaged) | None => Renewal::Wait,
        }
    }
}
