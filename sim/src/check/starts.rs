//! Checks that a broker deletes its oldest segments only if all their entries are committed. The entries need not be on every
//! replica.
//!
//! The simulator checks a deletion of segments as soon as the broker has durably recorded its new log start offset, before any
//! file is deleted. A deleted entry that was not committed violates I3 (committed entries survive). A replica that lacks the
//! deleted entries catches up from a snapshot. `core/replica/src/log/log_start.rs` describes how the broker moves its log start offset.

use super::breach::{Breach, breach};
use super::watch::{Watch, slot};
use crate::views::LogSeen;
use ottla_core::ids::{Index, LogId, Offset};

impl Watch {
    /// A broker durably moved the start of a log.
    pub(super) fn started(&mut self, node: usize, log_id: LogId, start: Index) -> Result<(), Breach> {
        if !self.removed.contains(&log_id) {
            self.check_front(node, log_id, start)?;
            self.spares_open_transactions(node, log_id, start)?;
        }
        self.compactions.recorded(node, log_id);
        let gone = self.nodes[node].mirror.started(log_id, start);
        self.counters.retention += gone;
        self.counters.state_kept += if log_id == LogId::CONTROLLER { gone } else { 0 };
        Ok(())
    }

    /// I8: a broker shows a new log start only after it is durable. Otherwise a crash could move the start back.
    pub(super) fn start_shown(&self, node: usize, view: &LogSeen) -> Result<(), Breach> {
        let durable = self.nodes[node].meta.log(view.log_id).map_or(Offset(0), |promised| promised.start_offset);
        if view.log_start <= durable {
            return Ok(());
        }
        breach(
            "I8",
            format!(
                "A log start is on disk before a broker shows it, but broker {node} shows {} for log {}, and its disk has {durable}.",
                view.log_start, view.log_id
            ),
        )
    }

    fn check_front(&self, node: usize, log_id: LogId, start: Index) -> Result<(), Breach> {
        let Some(log) = self.nodes[node].mirror.log(log_id) else { return Ok(()) };
        for index in (2..start.0).map(Index).filter(|index| !log.is_gone(*index)) {
            let committed = self.truth.get(&log_id).and_then(|truth| truth.committed.get(slot(index))).map(|(entry, _)| entry);
            // With the real shell, the watch does not know the commit indexes.
            let is_told = self.counters.commits > 0;
            if is_told && committed.is_none() {
                return breach(
                    "I3",
                    format!(
                        "A broker deletes only committed entries, but broker {node} starts log {log_id} at index {start}, and {index} is not committed."
                    ),
                );
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::log_mirror::tests::{batch, segment};
    use super::*;

    fn check_of(result: Result<(), Breach>) -> &'static str {
        result.map_or_else(|b| b.check, |()| "none")
    }

    #[test]
    fn a_deleted_entry_that_is_not_committed_is_found() {
        let mut watch = Watch::new(2);
        let data = batch(0, 0, 1, 7);
        watch.grown(0, segment(3, 2), &data).expect("legal");
        watch.synced(0, segment(3, 2), 61, &data).expect("legal");
        watch.counters.commits = 1;
        assert_eq!(check_of(watch.started(0, LogId(3), Index(3))), "I3", "no broker committed it");
        let entry = watch.nodes[0].mirror.log(LogId(3)).and_then(|log| log.entry(Index(2))).expect("written").0;
        watch.truth.entry(LogId(3)).or_default().committed.push((entry, entry.term));
        assert_eq!(watch.started(0, LogId(3), Index(3)), Ok(()), "the other replica need not have it");
        assert!(watch.nodes[0].mirror.log(LogId(3)).is_some_and(|log| log.is_gone(Index(2)) && log.is_durable_through(Index(2))));
        assert_eq!(watch.counters.retention, 1);
    }
}
