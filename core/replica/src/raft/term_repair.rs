//! Lowers the stored Raft term of a replica if it is so high that no further election is possible. An operator runs this repair
//! while the broker is stopped (`ottla log repair`).
//!
//! Earlier releases of Ottla stored any Raft term that another program sent them, even one too high for a 31-bit leader epoch. No
//! leader ever wrote an entry in such a term, so the repair may lower the term and drop the stored vote. The new term must exceed
//! every term in which the broker really voted, or the broker could vote twice in one term. So the repair adds [`TERMS_SKIPPED`]
//! to the term of the log's last entry. That margin covers one failed election per second for half a year. See
//! `core/decisions/2026-12-17-impossible-terms-are-repaired-offline.md`.
//!
//! The code that repairs too high Raft terms does no I/O itself. Its caller performs the file reads that it asks for, and then
//! writes the repaired Raft state to one new file.

use super::recovery::{RecoveryStep, ReplicasRecovery};
use super::{RaftSettings, ReplicasConfig};
use crate::disk::{FileName, Inventory};
use crate::ids::{BrokerId, DiskId, LogId, Term};
use crate::log::{LogMeta, MetaLog, ProducerRules, Promises};
use crate::mutant::Mutant;
use bytes::Bytes;

/// How far the new term lies above that of the last entry.
const TERMS_SKIPPED: u64 = 1 << 24;

/// Reads a data folder. The caller calls `poll`, reads, calls `read_done`, repeats that until `Done`, and calls `finish`.
#[derive(Debug)]
pub struct TermRepair {
    recovery: ReplicasRecovery,
    seed: u64,
}

/// The repaired meta log.
#[derive(Debug, PartialEq, Eq)]
pub struct RepairedTerms {
    /// The replicas that get a new term.
    pub replicas: Vec<RepairedTerm>,
    /// A new file. It replaces the earlier files of the meta log as soon as it is complete.
    pub file: FileName,
    /// The bytes of that file.
    pub data: Bytes,
}

/// A replica that gets a new term.
#[derive(Debug, PartialEq, Eq)]
pub struct RepairedTerm {
    /// Its group.
    pub log_id: LogId,
    /// Its topic and partition.
    pub label: String,
    /// The old term.
    pub from: Term,
    /// The new term.
    pub to: Term,
}

/// Whether no election can follow the replica's term, or the replica waits for an entry of such a term. Even in [`Term::MAX`] no
/// replica can run, because the others refuse messages with the next term.
pub(super) fn is_impossible(meta: &LogMeta) -> bool {
    meta.term >= Term::MAX || matches!(meta.promises, Promises::Bounded(floor) if floor.term > Term::MAX)
}

impl TermRepair {
    /// Starts with the files on the disk. `seed` is a random number.
    #[must_use]
    pub fn new(inventory: Inventory, seed: u64) -> TermRepair {
        let config = ReplicasConfig {
            broker: BrokerId(0),
            voters: Vec::new(),
            seed,
            raft: RaftSettings::default(),
            segment_bytes_max: u64::MAX,
            producers: ProducerRules {
                expiration_ms: i64::MAX,
                producers_max: crate::limits::PRODUCERS_PER_PARTITION_MAX,
                mutant: Mutant::None,
            },
            // The repair installs no snapshot.
            is_cluster_state: |_| false,
            mutant: Mutant::None,
        };
        TermRepair { recovery: ReplicasRecovery::for_repair(config, inventory), seed }
    }

    /// The next step.
    pub fn poll(&mut self) -> RecoveryStep {
        self.recovery.poll()
    }

    /// Takes the bytes that [`RecoveryStep::Read`] asked for.
    pub fn read_done(&mut self, data: Bytes) {
        self.recovery.read_done(data);
    }

    /// The repaired meta log, after [`RecoveryStep::Done`]. `None` if every term is usable.
    #[must_use]
    pub fn finish(self) -> Option<RepairedTerms> {
        let (mut state, last_terms, newest) = self.recovery.into_terms();
        let mut replicas = Vec::new();
        for (log_id, meta) in state.logs.iter_mut().filter(|(_, meta)| is_impossible(meta)) {
            let (from, to) = (meta.term, Term(last_terms[log_id].0 + TERMS_SKIPPED));
            (meta.term, meta.vote) = (to, None);
            if let Promises::Bounded(floor) = meta.promises
                && floor.term > Term::MAX
            {
                // The replica asks the other voters again what it may have acknowledged.
                meta.promises = Promises::Unknown;
                // The record of a birth would make the promises known again.
                meta.born_with.clear();
            }
            replicas.push(RepairedTerm { log_id: *log_id, label: meta.label.clone(), from, to });
        }
        if replicas.is_empty() {
            return None;
        }
        let mut meta = MetaLog::new(state, newest + 1, Vec::new(), self.seed, RaftSettings::default().meta_bytes_max);
        let append = meta.flush(DiskId(0)).expect("a new meta log has a checkpoint to write");
        Some(RepairedTerms { replicas, file: append.file, data: append.data })
    }
}
