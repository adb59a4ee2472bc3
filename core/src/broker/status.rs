//! [`Status`] holds the broker's state that rarely changes. The server logs each change for the operator.
//!
//! The broker's state machine writes no log lines. The server reads the status after each pass of the main loop, and logs what
//! has changed. Reading the status is cheap, unlike [`Broker::metrics`].

use super::{Broker, CompactionTotals};
use crate::controller::{ControllerResponse, replicas_setting};
use crate::ids::{BrokerId, LogId};
use crate::protocol::ErrorCode;
use crate::raft::{RaftGroup, Recalling};

/// The broker's place in its cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Status {
    /// Whether the broker has registered with the controller since it started.
    pub is_registered: bool,
    /// Whether the controller fenced it.
    pub is_fenced: bool,
    /// Whether it is the active controller.
    pub is_controller: bool,
    /// The active controller, if the broker knows it.
    pub controller: Option<BrokerId>,
    /// Elections won, over all logs.
    pub elections_won: u64,
    /// New leaders of logs that have a replica here.
    pub leader_changes: u64,
    /// How often a broker was registered, fenced or unfenced.
    pub broker_changes: u64,
    /// Compactions of replicas here.
    pub compactions: CompactionTotals,
    /// Replicas that do not know what they promised, because the data folder was lost.
    pub recalling: Recalling,
}

/// A topic that clients need, and that the controller can't create because there are too few brokers for its replicas.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RefusedTopic {
    /// Its name.
    pub topic: String,
    /// The broker setting with its number of replicas.
    pub setting: &'static str,
    /// The controller's error message, with the numbers.
    pub message: String,
}

impl Status {
    /// Adds the replicas of another shard.
    fn add(&mut self, other: &Status) {
        self.elections_won += other.elections_won;
        self.leader_changes += other.leader_changes;
        self.recalling.asking += other.recalling.asking;
        self.recalling.below += other.recalling.below;
        self.recalling.recalled += other.recalling.recalled;
        self.recalling.lost += other.recalling.lost;
        self.recalling.has_past |= other.recalling.has_past;
        self.recalling.waits_for = self.recalling.waits_for.or(other.recalling.waits_for);
        self.compactions.add(other.compactions);
    }
}

impl Broker {
    /// Takes the sentences about members and moves.
    pub fn take_notices(&mut self) -> super::Notices {
        core::mem::take(&mut self.notices)
    }

    /// How many differences between replicas this broker has seen since its start.
    #[doc(hidden)]
    pub fn differences_seen(&self) -> u64 {
        self.held_shards().map(|shard| shard.local.replicas.differences_seen()).sum()
    }

    /// The status at the end of a round.
    #[must_use]
    pub fn status(&self) -> Status {
        let local = &self.local;
        let mut status = Status {
            is_registered: local.controller.is_registered(),
            is_fenced: local.controller.state().broker(self.config.broker).is_some_and(|broker| broker.is_fenced),
            is_controller: local.replicas.group(LogId::CONTROLLER).is_some_and(RaftGroup::is_serving),
            controller: local.controller.leader(),
            elections_won: self.elections_won,
            leader_changes: self.leader_changes,
            broker_changes: self.control.broker_changes,
            compactions: self.compactions.totals,
            recalling: local.replicas.recalling(),
        };
        self.standings().for_each(|other| status.add(&other.status));
        status
    }

    /// Takes the last topic that the controller refused since this was called before. Clients ask again every second or so.
    pub fn take_refused_topic(&mut self) -> Option<RefusedTopic> {
        self.control.refused_topic.take()
    }

    pub(super) fn note_refused_topic(&mut self, response: ControllerResponse) {
        let ControllerResponse::CreateTopics(created) = response else { return };
        let refused = created.into_iter().find_map(|creation| {
            let refusal = creation.result.err().filter(|refusal| refusal.code == ErrorCode::InvalidReplicationFactor)?;
            Some(RefusedTopic { setting: replicas_setting(&creation.name), topic: creation.name, message: refusal.message })
        });
        self.control.refused_topic = refused.or(self.control.refused_topic.take());
    }

    /// A log, for people: `<topic>-<partition>` where that is known.
    pub(super) fn label(&self, log_id: LogId) -> String {
        match self.local.partitions.get(log_id) {
            Some(partition) => partition.label.clone(),
            None if log_id == LogId::CONTROLLER => "the controller".to_string(),
            None => format!("log {}", log_id.0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::rig::Rig;
    use crate::protocol::messages::find_coordinator::FindCoordinatorRequest;

    #[test]
    fn a_broker_alone_stands_as_controller_and_leader() {
        let mut rig = Rig::new();
        rig.topic("orders", 1, &[]);
        let status = rig.broker.status();
        let expected = Status {
            is_registered: true,
            is_fenced: false,
            is_controller: true,
            controller: Some(rig.broker.config.broker),
            elections_won: 2,
            leader_changes: 2,
            broker_changes: status.broker_changes.max(1),
            compactions: CompactionTotals::default(),
            recalling: Recalling::default(),
        };
        assert_eq!(status, expected);
    }

    #[test]
    fn a_topic_for_coordinators_with_too_many_replicas_is_reported_with_its_setting() {
        let mut rig = Rig::with_settings(&[("offsets.topic.replication.factor", "3")]);
        let request = FindCoordinatorRequest { key: "g".into(), ..FindCoordinatorRequest::default() };
        assert_eq!(rig.ask(&request, 3).error_code, 15, "COORDINATOR_NOT_AVAILABLE");
        rig.advance(100);
        let refused = rig.broker.take_refused_topic().expect("the cluster has one broker");
        assert_eq!((refused.topic.as_str(), refused.setting), ("__consumer_offsets", "offsets.topic.replication.factor"));
        assert!(refused.message.contains("only 1 broker"), "{}", refused.message);
        assert_eq!(rig.broker.take_refused_topic(), None);
    }
}
