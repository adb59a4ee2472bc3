//! Compares a broker's partition logs with its *meta log*, the local file that records their Raft terms, commit indexes and
//! truncations. A restarting broker trusts the meta log, so each record there must be true on its own.
//!
//! The simulator checks two numbered invariants of the Raft state that a broker saves on disk:
//! - I4: a saved commit index covers only committed entries.
//! - I6: entries after a truncation point do not count as durable until the broker has saved that the truncation is complete.
//!   Before that, a restart would repeat the truncation and remove these entries.

use super::breach::{Breach, breach};
use super::watch::{Watch, same, slot};
use crate::views::LogSeen;
use ottla_core::ids::LogId;

impl Watch {
    /// A new mark of a log is durable.
    pub(super) fn marked(&self, node: usize, log_id: LogId) -> Result<(), Breach> {
        let Some(promised) = self.promised(node, log_id).filter(|known| !self.is_before_unclean(log_id, known.epoch)) else {
            return Ok(());
        };
        let commit = promised.commit;
        let own = self.mirror(node).log(log_id).and_then(|log| log.entry(commit));
        match own.zip(self.truth.get(&log_id).and_then(|truth| truth.committed.get(slot(commit)))) {
            Some(((own, _), (committed, _))) if !same(&own, committed) => breach(
                "I4",
                format!(
                    "A broker records only committed entries as committed, but broker {node} records index {commit} of log \
                     {log_id}, where its disk has an entry of epoch {} instead of {}.",
                    own.term.leader_epoch(),
                    committed.term.leader_epoch()
                ),
            ),
            Some(_) | None => Ok(()),
        }
    }

    /// A broker counts its entries up to `view.persisted` as durable.
    pub(super) fn survives_a_start(&self, node: usize, view: &LogSeen) -> Result<(), Breach> {
        let mut open = self.promised(node, view.log_id).into_iter().flat_map(|promised| &promised.truncations);
        match open.find(|(_, from)| *from <= view.persisted) {
            None => Ok(()),
            Some((_, from)) => breach(
                "I6",
                format!(
                    "A broker counts only entries as durable that its next start keeps, but broker {node} counts index {} of log \
                     {}, and a start would truncate the log at index {from}.",
                    view.persisted, view.log_id
                ),
            ),
        }
    }
}
