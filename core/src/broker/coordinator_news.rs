//! [`CoordinatorNews`]: changes of groups and transactions that the broker reports in its log lines.
//!
//! The coordinators run in the broker's state machine, which does no I/O and so can't log. It collects the changes of groups and
//! transactions, and the server logs them after each pass of the main loop.
//!
//! Invariant: the broker buffers at most [`COORDINATOR_NEWS_MAX`] changes of groups and transactions that are not logged yet.

use super::Broker;
use crate::coordinator::CoordinatorChange;
use crate::ids::LogId;
use crate::limits::COORDINATOR_NEWS_MAX;

/// Changes since they were last taken out.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct CoordinatorNews {
    /// The first of them, in order, each with the partition of its coordinator, such as `__consumer_offsets-12`.
    pub listed: Vec<(String, CoordinatorChange)>,
    /// How many more there were.
    pub left_out: u64,
}

impl Broker {
    /// Takes the list of changes of groups and transactions.
    pub fn take_coordinator_news(&mut self) -> CoordinatorNews {
        core::mem::take(&mut self.control.coordinator_news)
    }

    pub(super) fn note_coordinator_change(&mut self, log_id: LogId, change: CoordinatorChange) {
        if matches!(change, CoordinatorChange::Loaded { groups: 1.., .. }) {
            self.look_for_letters();
        }
        self.control.coordinator_news.note(self.label(log_id), change);
    }
}

impl CoordinatorNews {
    pub(super) fn note(&mut self, partition: String, change: CoordinatorChange) {
        if self.listed.len() < COORDINATOR_NEWS_MAX { self.listed.push((partition, change)) } else { self.left_out += 1 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::rig::Rig;
    use crate::protocol::messages::find_coordinator::FindCoordinatorRequest;
    use crate::protocol::messages::join_group::{JoinGroupRequest, request::Protocols};

    #[test]
    fn a_broker_reports_its_groups_with_their_partition() {
        let mut rig = Rig::with_settings(&[("offsets.topic.num.partitions", "3")]);
        rig.ask(&FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() }, 6);
        rig.advance(3_000);
        let join = JoinGroupRequest {
            group_id: "g".into(),
            group_instance_id: Some("a".into()),
            session_timeout_ms: 10_000,
            rebalance_timeout_ms: 10_000,
            protocol_type: "consumer".into(),
            protocols: vec![Protocols { name: "range".into(), ..Protocols::default() }],
            ..JoinGroupRequest::default()
        };
        rig.send(&join, 9);
        rig.advance(100);
        let news = rig.broker.take_coordinator_news();
        // The hash of "g" is 103.
        assert!(
            matches!(&news.listed[..], [(partition, CoordinatorChange::Rebalances { .. })] if partition == "__consumer_offsets-1")
        );
        assert_eq!(rig.broker.take_coordinator_news(), CoordinatorNews::default());
        let news = rig.restart().broker.take_coordinator_news();
        let loaded = |change: &CoordinatorChange| matches!(change, CoordinatorChange::Loaded { groups: 1, .. });
        assert!(matches!(&news.listed[..], [(partition, change)] if partition == "__consumer_offsets-1" && loaded(change)));
    }

    #[test]
    fn changes_that_nobody_takes_out_have_a_bound() {
        let mut rig = Rig::new();
        for groups in 0..=COORDINATOR_NEWS_MAX {
            rig.broker.note_coordinator_change(LogId(100), CoordinatorChange::Resigned { groups });
        }
        let news = rig.broker.take_coordinator_news();
        assert_eq!((news.listed.len(), news.left_out), (COORDINATOR_NEWS_MAX, 1));
        assert_eq!(news.listed[0], ("log 100".to_string(), CoordinatorChange::Resigned { groups: 0 }));
    }
}
