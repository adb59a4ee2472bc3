//! Tracks the installation of a snapshot: a broker replaces its log with copies of another broker's segments.
//!
//! A broker that installs a snapshot copies another broker's segments, and then records the installation in its file of Raft
//! state. Once that record is durable, the simulator treats the copies as the broker's log, even after a crash or under their
//! temporary names. If the copies are not durable by then, the broker acknowledges entries that it could lose, and the simulation
//! fails (invariant I6 or I7: acknowledge only durable data). `core/replica/src/raft/group/copying.rs` defines the order of the steps.

use super::breach::Breach;
use super::watch::Watch;
use ottla_core::disk::FileName;
use ottla_core::ids::LogId;

impl Watch {
    /// A broker durably recorded that the copies with these base indexes are its log now.
    pub(super) fn installed(&mut self, node: usize, log_id: LogId, bases: &[u64]) -> Result<(), Breach> {
        self.count_copy(node, log_id)?;
        self.counters.snapshots += 1;
        self.counters.state_sent += u64::from(log_id == LogId::CONTROLLER);
        for (first, last) in self.nodes[node].mirror.installed(log_id, bases) {
            self.entries_added(node, log_id, first, last)?;
            self.entries_durable(node, log_id, first, last)?;
        }
        Ok(())
    }

    /// A file got another name.
    pub(crate) fn renamed(&mut self, node: usize, from: FileName) {
        self.nodes[node].mirror.renamed(from);
    }
}

#[cfg(test)]
mod tests {
    use super::super::log_mirror::tests::segment;
    use super::super::meta_mirror::tests::installing;
    use super::*;
    use ottla_core::ids::{Index, Offset};

    #[test]
    fn after_a_crash_the_installed_copies_are_the_log() {
        let install = |watch: &mut Watch, name: FileName| {
            let files = [(FileName::Meta(1), installing(3, 2)), (name, crate::batch::build(&[1], 1_000, 20).to_vec())];
            let files = files.iter().map(|(name, data)| (*name, data.as_slice(), data.len() as u64));
            watch.looked(0, [LogId(3)].into_iter(), files).expect("legal");
            watch.mirror(0).log(LogId(3)).is_some_and(|log| log.is_durable_through(Index(2)))
        };
        let mut watch = Watch::new(1);
        assert!(install(&mut watch, segment(3, 2)));
        assert!(install(&mut watch, FileName::Copy { log_id: LogId(3), base_offset: Offset(0), base_index: Index(2) }));
        assert!(!install(&mut watch, FileName::Copy { log_id: LogId(3), base_offset: Offset(0), base_index: Index(4) }));
    }
}
