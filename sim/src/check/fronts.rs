//! Checks that retention and compaction remove only records that a broker may remove.
//!
//! The simulator reports a wrong removal of records under the number of the violated invariant:
//! - I8: retention and compaction stop before the first record of a transaction that is still open.
//! - I15: a log that is only compacted keeps its log start offset, even if no old record is left.
//!
//! A DeleteRecords request may remove records of an open transaction, and may move the start of a compacted log. So these checks
//! of retention and compaction cover only topics that get no such request.

use super::breach::{Breach, breach};
use super::watch::Watch;
use crate::workload::TopicPlan;
use ottla_core::ids::{Index, LogId, Offset};
use ottla_core::sorted::SortedMap;

/// The topics and logs whose records no client deletes, each with whether retention applies to it.
#[derive(Debug, Default)]
pub(crate) struct Fronts {
    topics: SortedMap<String, bool>,
    logs: SortedMap<LogId, bool>,
}

impl Fronts {
    /// Takes the topics of a plan.
    pub(crate) fn guard(&mut self, topics: &[TopicPlan]) {
        self.topics =
            topics.iter().filter(|topic| !topic.is_shortened).map(|topic| (topic.name.clone(), !topic.is_compacted())).collect();
    }

    /// Whether only compaction removes records of this log.
    pub(super) fn is_only_compacted(&self, log_id: LogId) -> bool {
        self.logs.get(&log_id) == Some(&false)
    }

    /// A broker creates a log for the partition `label`.
    pub(super) fn log_created(&mut self, log_id: LogId, label: &str) {
        if let Some(has_retention) = label.rsplit_once('-').and_then(|(topic, _)| self.topics.get(topic)) {
            self.logs.insert(log_id, *has_retention);
        }
    }
}

impl Watch {
    /// A broker has deleted or compacted the entries before `start`.
    pub(super) fn spares_open_transactions(&self, node: usize, log_id: LogId, start: Index) -> Result<(), Breach> {
        let truth = self.truth.get(&log_id).filter(|_| self.fronts.logs.contains_key(&log_id));
        match truth.and_then(|truth| truth.markers.first_open()).filter(|first| *first < start) {
            None => Ok(()),
            Some(first) => breach(
                "I8",
                format!(
                    "Retention and compaction stop at the last stable offset, but broker {node} has cleaned log {log_id} up to \
                     index {start}, and the transaction at index {first} is open."
                ),
            ),
        }
    }

    /// A broker shows a new log start.
    pub(super) fn may_move_start(&self, node: usize, log_id: LogId, start: Offset) -> Result<(), Breach> {
        if !self.fronts.is_only_compacted(log_id) {
            return Ok(());
        }
        breach(
            "I15",
            format!("A compaction does not move the log start, but broker {node} starts log {log_id} at offset {start}."),
        )
    }
}
