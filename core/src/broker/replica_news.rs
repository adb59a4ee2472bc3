//! [`ReplicaNews`]: changes of leaders, in-sync replicas and replica sets, for the broker's log lines and the console's timeline.
//!
//! The broker's state machine only collects changes of leaders and replicas, and writes no log lines. The server takes the
//! changes after each pass of the main loop, adds names and durations, and logs them.
//!
//! Invariant: the broker buffers at most [`REPLICA_NEWS_MAX`] changes of leaders and replicas that are not logged yet.

use super::Broker;
use crate::ids::{BrokerId, LogId, Term};
use crate::limits::REPLICA_NEWS_MAX;
use crate::log::Members;

/// A change of a partition that has a replica on this broker. Only the leader reports changes of other replicas.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReplicaChange {
    /// The replica knows another leader or term.
    Leader {
        /// `None` while there is none.
        leader: Option<BrokerId>,
        /// The term.
        term: Term,
        /// Whether this broker leads because the leader before it asked for that.
        is_handed_over: bool,
    },
    /// A follower has rejoined the ISR.
    InSync(BrokerId),
    /// A follower has left the ISR.
    OutOfSync(BrokerId),
    /// A broker has a new replica, which must copy so many bytes.
    Added(BrokerId, u64),
    /// A replica that only copied the log has caught up, and votes.
    CaughtUp(BrokerId),
    /// A broker has no replica any more.
    Removed(BrokerId),
    /// This broker's own replica is deleted or offline.
    Ended,
}

/// Changes since they were last taken out, in order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ReplicaNews(pub Vec<(LogId, ReplicaChange)>);

impl Broker {
    /// Takes the changes of partitions.
    pub fn take_replica_news(&mut self) -> ReplicaNews {
        core::mem::take(&mut self.replica_news)
    }
}

impl ReplicaNews {
    /// Drops the change if the list is full. The controller's log is no partition: [`super::Status`] has its leader.
    pub(super) fn note(&mut self, log_id: LogId, change: ReplicaChange) {
        if log_id != LogId::CONTROLLER && self.0.len() < REPLICA_NEWS_MAX {
            self.0.push((log_id, change));
        }
    }

    /// Compares two ISRs of one leader.
    pub(super) fn note_in_sync(&mut self, log_id: LogId, before: &[BrokerId], after: &[BrokerId]) {
        before.iter().filter(|id| !after.contains(id)).for_each(|id| self.note(log_id, ReplicaChange::OutOfSync(*id)));
        after.iter().filter(|id| !before.contains(id)).for_each(|id| self.note(log_id, ReplicaChange::InSync(*id)));
    }

    /// Compares two replica sets of a log with so many bytes.
    pub(super) fn note_members(&mut self, log_id: LogId, before: &Members, after: &Members, bytes: u64) {
        for broker in after.brokers() {
            if before.since(broker) != after.since(broker) {
                self.note(log_id, ReplicaChange::Added(broker, bytes));
            } else if after.is_voter(broker) && !before.is_voter(broker) {
                self.note(log_id, ReplicaChange::CaughtUp(broker));
            }
        }
        before.brokers().filter(|id| after.get(*id).is_none()).for_each(|id| self.note(log_id, ReplicaChange::Removed(id)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::rig::Rig;

    #[test]
    fn a_broker_reports_the_leader_of_a_partition_once() {
        let mut rig = Rig::new();
        rig.topic("orders", 1, &[]);
        let leader = ReplicaChange::Leader { leader: Some(rig.broker.config.broker), term: Term(2), is_handed_over: false };
        assert_eq!(rig.broker.take_replica_news().0.last(), Some(&(LogId(1), leader)));
        assert_eq!(rig.broker.take_replica_news(), ReplicaNews::default());
    }

    #[test]
    fn news_that_the_shell_does_not_take_has_a_bound() {
        let mut news = ReplicaNews::default();
        (0..=REPLICA_NEWS_MAX).for_each(|_| news.note(LogId(1), ReplicaChange::Ended));
        assert_eq!(news.0.len(), REPLICA_NEWS_MAX);
    }
}
