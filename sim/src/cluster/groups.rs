//! Checks that a group coordinator's state in memory matches its partition of `__consumer_offsets` (the simulator's invariant
//! I14). The simulator compares the two at regular intervals, and at the end of a run.

use super::Cluster;
use crate::check::group_log::GroupLog;
use crate::disk::SimDisk;
use ottla_core::coordinator::group::TOPIC;

/// Rounds of the cluster between two comparisons.
const ROUNDS: u64 = 500;

impl Cluster {
    /// Now and then, compares the coordinators' states with their logs.
    pub(super) fn compare_groups_sometimes(&mut self) {
        if self.counters.rounds.is_multiple_of(ROUNDS) {
            self.compare_groups();
        }
    }

    /// Compares the coordinators' states with their logs, and returns the logs.
    pub(crate) fn compare_groups(&mut self) -> &[GroupLog] {
        while let Some(log_id) = self.log_of(&format!("{TOPIC}-{}", self.group_logs.len())) {
            self.group_logs.push(GroupLog::new(log_id));
        }
        let disks: Vec<&SimDisk> = self.nodes.iter().map(|node| &node.disk).collect();
        let mut verdict = Ok(());
        for log in &mut self.group_logs {
            let Some((node, _)) = self.watch.latest_leader(log.log_id) else { continue };
            let Some(broker) = &self.nodes[node].broker else { continue };
            let Some(view) = broker.log_views().find(|view| view.log_id == log.log_id) else { continue };
            log.catch_up(&self.watch, &disks, view.commit);
            // Entries that are not committed are part of the state, too.
            if let Some(live) = broker.groups(log.log_id).filter(|_| view.last_index == view.commit) {
                let compared = log.check(node, view.commit, live);
                self.counters.groups_compared += u64::from(compared == Ok(true));
                verdict = verdict.and(compared.map(drop));
            }
        }
        self.judge(verdict);
        &self.group_logs
    }
}
