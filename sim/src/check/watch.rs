//! Checks that the logs on all simulated disks agree with each other, and with the Raft state that the brokers report.
//!
//! The simulator checks these numbered invariants, and names the number in a failure:
//! - I1: a log has at most one leader in each Raft term.
//! - I2: entries with the same index and term are the same batch with the same predecessor on all brokers.
//! - I3: a committed entry is in the log of every later leader, and a quorum always keeps it.
//! - I4: brokers agree on every committed entry, and so on every state that follows from the log.
//! - I5: a running broker's term and commit index never go back, and no broker forgets a durable term.
//! - I8: offsets have no gaps. The high watermark stays within the log, and never goes back while the broker runs.
//! - I9: leader epochs never go back along a log.
//! - I10: a producer's sequence numbers have no gaps in the committed log (module `sequences`).
//! - I11: a transaction has one marker (module `markers`).
//! - I14: at the same commit index, all brokers know the same producers and the same cluster metadata, no matter whether they
//!   kept them up to date, rebuilt them at a start or got them in a snapshot.
//! - I17: a replica that installed a snapshot equals one that replayed the log: in its hash of all entries (I4), its producers
//!   (I14), its log start (I8) and, at the end, its bytes.
//!
//! This module tracks the log entries on each simulated disk. The module `claims` checks the state that a broker reports, and
//! `promises` checks that its votes and acknowledgements wait for the disk. To save time, the simulator checks an entry only when
//! it appears on a broker, and when that broker reports it as committed. Source: Raft paper, figure 3.

use super::breach::{Breach, breach};
use super::claims::Said;
use super::counted::Acknowledged;
use super::log_mirror::{EntrySeen, LogChange, LogMirror, NodeMirror};
use super::markers::Markers;
use super::meta_mirror::{MetaMirror, Promised, name_to_be};
use super::sequences::Sequences;
use crate::report::Counters;
use crate::views::LogSeen;
use ottla_core::disk::FileName;
use ottla_core::ids::{Index, LogId, Offset, Term};
use ottla_core::sorted::{SortedMap, SortedSet};

/// The facts of one log on which all brokers must agree.
#[derive(Debug, Default)]
pub(super) struct LogTruth {
    pub(super) leaders: SortedMap<Term, usize>,
    /// The last term that had a leader when the only replica lost its disk.
    pub(super) lost_term: Option<Term>,
    /// By (index, term): CRC, base offset and the term of the entry before.
    entries: SortedMap<(Index, Term), (u32, Offset, Term)>,
    /// Committed entries from index 2 on, with the term in which a broker first reported the commit.
    pub(super) committed: Vec<(EntrySeen, Term)>,
    /// Hash of all entries up to a commit index, and the broker that reported it first.
    pub(super) chains: SortedMap<Index, (u64, usize)>,
    /// Digest of the producer state at a commit index, and the broker that reported it first.
    pub(super) producers: SortedMap<Index, (u64, usize)>,
    pub(super) sequences: Sequences,
    pub(super) markers: Markers,
}

impl LogTruth {
    /// The only replica lost its disk. The leaders of past terms stay known.
    pub(super) fn forget_log(&mut self) {
        let leaders = std::mem::take(&mut self.leaders);
        // A single replica leads before its term is on disk. If it committed nothing, it never served, and may repeat the term.
        let has_served = |term: &Term| self.committed.last().is_some_and(|(entry, _)| entry.term == *term);
        let lost_term = leaders.keys().next_back().map(|term| if has_served(term) { *term } else { Term(term.0 - 1) });
        *self = LogTruth { leaders, lost_term, ..LogTruth::default() };
    }

    #[cfg(test)]
    pub(super) fn led(&mut self, term: Term, node: usize) {
        self.leaders.insert(term, node);
    }
}

#[derive(Debug, Default)]
pub(super) struct WatchedNode {
    pub(super) mirror: NodeMirror,
    pub(super) meta: MetaMirror,
    /// The logs on the disk that it lost, until it has caught up.
    pub(super) lost: Option<NodeMirror>,
    /// Logs of a folder that is given up, until the meta log knows that. Each has the epoch of its members at the loss.
    pub(super) given_up: SortedMap<LogId, Option<u64>>,
    pub(super) said: SortedMap<LogId, Said>,
    /// Its last claims, so that equal ones need no check. Empty while a new leader is not yet proved.
    pub(super) seen: Vec<LogSeen>,
    pub(super) leaderships: super::in_sync::Leaderships,
}

impl WatchedNode {
    /// Whether the broker has this entry on its disk, or had it on the disk that it lost.
    pub(super) fn holds(&self, log_id: LogId, index: Index, entry: &EntrySeen) -> bool {
        let held_by = |mirror: &NodeMirror| {
            mirror.log(log_id).is_some_and(|log| {
                let is_held = || log.entry(index).is_some_and(|(held, _)| same(&held, entry));
                log.is_gone(index) || (log.is_durable_through(index) && is_held())
            })
        };
        held_by(&self.mirror) || self.lost.as_ref().is_some_and(held_by)
    }

    /// The process ended. Its claims do not bind the next one.
    pub(super) fn forget_life(&mut self) {
        self.said.clear();
        self.leaderships = Default::default();
        self.seen.clear();
    }
}

/// The watch over all brokers.
#[derive(Debug)]
pub(crate) struct Watch {
    pub(super) nodes: Vec<WatchedNode>,
    pub(super) truth: SortedMap<LogId, LogTruth>,
    /// Logs of deleted topics. Their durable entries no longer bind.
    pub(super) removed: SortedSet<LogId>,
    /// Logs with the records of groups. The offsets of a transaction have its producer, but no sequence of their own.
    /// The imported log is here too, because its sequences have gaps.
    pub(super) of_groups: SortedSet<LogId>,
    /// Whether any log may be an import of a compacted one.
    pub(crate) has_imports: bool,
    pub(super) compacted: SortedSet<LogId>,
    /// Logs in which a story destroys every copy of a record. Only that story judges them.
    pub(super) written_off: SortedSet<LogId>,
    /// The acknowledgements of voters to leaders.
    pub(super) acknowledged: Acknowledged,
    /// The votes that brokers gave, by broker, log and term. They bind even after the loss of a disk.
    pub(super) votes: SortedMap<(usize, LogId, Term), usize>,
    pub(super) members: super::members::MembersSeen,
    /// The name of each log's folder.
    pub(crate) labels: SortedMap<LogId, String>,
    pub(crate) compactions: super::compactions::Compactions,
    pub(crate) fronts: super::fronts::Fronts,
    pub(crate) tiers: super::tiers::Tiers,
    /// New leaders since the last call that took this list.
    pub(crate) fresh: Vec<(usize, LogId)>,
    /// Logs whose leader moved its commit index in the last round, with its term.
    pub(crate) advanced: Vec<(LogId, Term)>,
    /// Vacuity counters of this watch.
    pub(crate) counters: Counters,
}

impl Watch {
    pub(crate) fn new(nodes: usize) -> Watch {
        Watch {
            nodes: (0..nodes).map(|_| WatchedNode::default()).collect(),
            truth: SortedMap::new(),
            removed: SortedSet::new(),
            of_groups: SortedSet::new(),
            has_imports: false,
            compacted: SortedSet::new(),
            written_off: SortedSet::new(),
            acknowledged: Acknowledged::default(),
            votes: SortedMap::new(),
            members: Default::default(),
            labels: SortedMap::new(),
            compactions: Default::default(),
            fronts: Default::default(),
            tiers: Default::default(),
            fresh: Vec::new(),
            advanced: Vec::new(),
            counters: Counters::default(),
        }
    }

    /// A broker compacts the log, so any of its records may be gone.
    pub(crate) fn compacting(&mut self, log_id: LogId) {
        self.compacted.insert(log_id);
    }

    /// A broker creates a log for the partition `label`.
    pub(crate) fn log_created(&mut self, log_id: LogId, label: &str) {
        self.labels.entry(log_id).or_insert_with(|| label.into());
        self.fronts.log_created(log_id, label);
        if label.starts_with("__consumer_offsets-") || label == crate::importer::IMPORTED_LABEL {
            self.of_groups.insert(log_id);
        }
    }

    /// The logs of a broker, as its disk shows them.
    pub(crate) fn mirror(&self, node: usize) -> &NodeMirror {
        &self.nodes[node].mirror
    }

    /// The term that a broker would find after a power cut now: that of its meta log, or a later one of its last durable entry.
    pub(crate) fn durable_term(&self, node: usize, log_id: LogId) -> Term {
        let promised = self.nodes[node].meta.log(log_id).map_or(Term::BIRTH, |p| p.term);
        promised.max(self.nodes[node].mirror.log(log_id).map_or(Term::BIRTH, |log| log.last_durable_term()))
    }

    /// The durable promises of a broker for a log.
    pub(crate) fn promised(&self, node: usize, log_id: LogId) -> Option<&Promised> {
        self.nodes[node].meta.log(log_id)
    }

    /// A broker went down, or starts from its disk. Reads all its files again, because a crash may have kept more than was
    /// synced. Everything durable must still be there.
    pub(crate) fn looked<'a>(
        &mut self,
        node: usize,
        logs: impl Iterator<Item = LogId>,
        files: impl Iterator<Item = (FileName, &'a [u8], u64)>,
    ) -> Result<(), Breach> {
        self.compactions.interrupted(node);
        let watched = &mut self.nodes[node];
        watched.mirror.clear();
        watched.forget_life();
        let before = std::mem::take(&mut watched.meta);
        let mut found = Vec::new();
        for log_id in logs {
            watched.mirror.make(log_id);
        }
        let files: Vec<(FileName, &[u8], u64)> = files.collect();
        let mut unnamed = Vec::new();
        for (file, data, durable) in &files {
            let (file, durable) = (*file, *durable);
            let promised = watched.meta.log(file.log_id().unwrap_or(LogId::CONTROLLER));
            let Some(name) = name_to_be(promised, file, &files) else { continue };
            unnamed.extend((name != file).then_some(name));
            watched.mirror.found(name, data);
            found.extend(watched.mirror.synced(name, durable));
            // All of it binds, also unsynced bytes: the next start finds and syncs them first.
            if let FileName::Meta(number) = file {
                watched.meta.synced(number, data);
            }
        }
        for (log_id, promised) in before.logs() {
            let after = watched.meta.log(log_id);
            let is_kept = after.is_none_or(|a| {
                // A checkpoint leaves out a start at the first entry, which has index 2.
                let is_emptied = a.is_forgetful && watched.given_up.contains_key(&log_id);
                // The first segment of a snapshot may begin at an earlier entry.
                let is_installed =
                    a.install.is_some() && a.install != promised.install && a.start_offset >= promised.start_offset;
                (a.term, a.vote.is_some()) >= (promised.term, promised.vote.is_some())
                    && (is_emptied
                        || is_installed
                        || (a.start.max(Index(2)), a.start_offset) >= (promised.start, promised.start_offset))
            });
            if !is_kept {
                return breach(
                    "I5",
                    format!(
                        "A broker never forgets a durable term, vote or log start, but broker {node} had {promised:?} for log {log_id} and starts \
                         with {after:?}."
                    ),
                );
            }
        }
        for (log_id, start) in watched.meta.take_started() {
            watched.mirror.started(log_id, start);
        }
        watched.mirror.found_unnamed(&unnamed);
        // The check of these copies ran when the broker installed them.
        watched.meta.take_installed();
        watched.meta.begin_life();
        for (log_id, first, last) in found {
            self.entries_durable(node, log_id, first, last)?;
        }
        self.look_if_emptied(node)
    }

    /// A broker created the folder of a log.
    pub(crate) fn log_made(&mut self, node: usize, log_id: LogId) {
        self.nodes[node].mirror.make(log_id);
    }

    /// A broker asked its disk to delete the folder of a log.
    pub(crate) fn removing(&mut self, node: usize, log_id: LogId) {
        if !self.has_members(log_id) {
            self.removed.insert(log_id);
        } else if let Some(said) = self.nodes[node].said.get(&log_id).filter(|_| !self.removed.contains(&log_id)) {
            self.members.left.insert((node, log_id), said.members_epoch);
        }
        self.votes.retain(|(voter, other, _), _| (*voter, *other) != (node, log_id));
    }

    /// The disk deleted the folder of a log.
    pub(crate) fn log_removed(&mut self, node: usize, log_id: LogId) {
        self.nodes[node].mirror.forget(log_id);
        self.nodes[node].said.remove(&log_id);
        self.nodes[node].seen.clear();
    }

    /// Bytes up to `end` are durable.
    pub(crate) fn synced(&mut self, node: usize, file: FileName, end: u64, data: &[u8]) -> Result<(), Breach> {
        if let FileName::Meta(number) = file {
            let durable = usize::try_from(end).map_or(data, |end| &data[..end.min(data.len())]);
            self.nodes[node].meta.synced(number, durable);
            for (log_id, start) in self.nodes[node].meta.take_started() {
                self.started(node, log_id, start)?;
            }
            for (log_id, bases) in self.nodes[node].meta.take_installed() {
                self.installed(node, log_id, &bases)?;
            }
            self.look_if_emptied(node)?;
            self.look_if_regained(node);
            for log_id in self.nodes[node].meta.take_marked() {
                self.marked(node, log_id)?;
            }
        }
        match self.nodes[node].mirror.synced(file, end) {
            Some((log_id, first, last)) => self.entries_durable(node, log_id, first, last),
            None => Ok(()),
        }
    }

    /// A file grew to `data`.
    pub(crate) fn grown(&mut self, node: usize, file: FileName, data: &[u8]) -> Result<(), Breach> {
        let segments = |watched: &WatchedNode| match file {
            FileName::Segment { log_id, .. } => watched.mirror.log(log_id).map_or(0, LogMirror::segments),
            FileName::Meta(_)
            | FileName::Archive { .. }
            | FileName::Producers { .. }
            | FileName::Index { .. }
            | FileName::Copy { .. } => 0,
        };
        let before = segments(&self.nodes[node]);
        let added = self.nodes[node].mirror.grown(file, data);
        if before > 0 && segments(&self.nodes[node]) > before {
            self.counters.rolls += 1;
        }
        if let Some((log_id, LogChange::Added { first, last })) = added {
            self.entries_added(node, log_id, first, last)?;
        }
        Ok(())
    }

    pub(super) fn entries_added(&mut self, node: usize, log_id: LogId, first: Index, last: Index) -> Result<(), Breach> {
        let Some(log) = self.nodes[node].mirror.log(log_id) else { return Ok(()) };
        let mut before = if first.0 > 2 { log.entry(Index(first.0 - 1)).map(|(e, _)| e) } else { None };
        for n in first.0..=last.0 {
            let index = Index(n);
            let Some((entry, _)) = log.entry(index) else { break };
            let previous_term = before.map_or(Term::BIRTH, |e| e.term);
            if entry.term < previous_term {
                return breach(
                    "I9",
                    format!(
                        "Leader epochs never go back along a log, but broker {node} wrote index {n} of log {log_id} with epoch {} \
                         after epoch {}.",
                        entry.term.leader_epoch(),
                        previous_term.leader_epoch()
                    ),
                );
            }
            if let Some(before) = before
                && entry.base_offset != before.offset_end
            {
                return breach(
                    "I8",
                    format!(
                        "Offsets are dense, but broker {node} wrote index {n} of log {log_id} at offset {} instead of {}.",
                        entry.base_offset, before.offset_end
                    ),
                );
            }
            before = Some(entry);
        }
        Ok(())
    }

    /// I2, for entries that became durable. An entry that was never durable may be lost together with its term, and another one
    /// of the same term may replace it. No broker acknowledged it.
    pub(super) fn entries_durable(&mut self, node: usize, log_id: LogId, first: Index, last: Index) -> Result<(), Breach> {
        let truth = self.truth.entry(log_id).or_default();
        let Some(log) = self.nodes[node].mirror.log(log_id) else { return Ok(()) };
        let mut before = if first.0 > 2 { log.entry(Index(first.0 - 1)).map(|(e, _)| e) } else { None };
        for n in first.0..=last.0 {
            let index = Index(n);
            let Some((entry, _)) = log.entry(index) else { break };
            let previous_term = before.map_or(Term::BIRTH, |e| e.term);
            // If the entry before is not on this disk, the predecessor is unknown and there is nothing to compare.
            if before.is_some() || n == 2 {
                let seen = (entry.crc, entry.base_offset, previous_term);
                let known = *truth.entries.entry((index, entry.term)).or_insert(seen);
                if known != seen && !self.written_off.contains(&log_id) {
                    return breach(
                        "I2",
                        format!(
                            "Entries with the same index and term are the same on all brokers, but index {n} epoch {} of log {log_id} on broker \
                             {node} has CRC {:08x} at offset {} after epoch {}, and CRC {:08x} at offset {} after epoch {} on another one.",
                            entry.term.leader_epoch(),
                            seen.0,
                            seen.1,
                            seen.2.leader_epoch(),
                            known.0,
                            known.1,
                            known.2.leader_epoch()
                        ),
                    );
                }
            }
            before = Some(entry);
        }
        Ok(())
    }

    /// A broker truncated or deleted a file.
    pub(crate) fn cut(&mut self, node: usize, file: FileName, end: u64, is_removed: bool) -> Result<(), Breach> {
        let gone = self.nodes[node].mirror.cut(file, end, is_removed);
        for (log_id, change) in gone {
            let LogChange::Gone { index, entry } = change else { continue };
            self.counters.truncations += 1;
            let committed = self.truth.get(&log_id).and_then(|t| t.committed.get(slot(index)));
            if let Some((known, _)) = committed
                && !self.removed.contains(&log_id)
                && same(known, &entry)
                && !self.has_quorum(log_id, index, &entry)
            {
                return breach(
                    "I3",
                    format!(
                        "A quorum keeps every committed entry, but broker {node} truncated index {index} (offset {}, epoch {}) of log {log_id}, \
                         and too few disks still have it.",
                        entry.base_offset,
                        entry.term.leader_epoch()
                    ),
                );
            }
        }
        Ok(())
    }

    /// Whether a majority of the voters has this entry on disk. The quorum that committed an entry keeps it, because each of them
    /// is in the term of the commit or a later one, and all these leaders have it. Another voter may truncate its copy for a
    /// leader of an earlier term.
    fn has_quorum(&self, log_id: LogId, index: Index, entry: &EntrySeen) -> bool {
        self.is_quorum(log_id, |node| self.nodes.get(node).is_some_and(|node| node.holds(log_id, index, entry)))
    }

    /// The claims of a broker about its logs after its last round. May be empty.
    pub(crate) fn seen(&self, node: usize) -> &[LogSeen] {
        &self.nodes[node].seen
    }

    /// The last leader of a log and its term, as the brokers reported it.
    pub(crate) fn latest_leader(&self, log_id: LogId) -> Option<(usize, Term)> {
        self.truth.get(&log_id)?.leaders.iter().next_back().map(|(term, node)| (*node, *term))
    }
}

pub(super) fn slot(index: Index) -> usize {
    usize::try_from(index.0.saturating_sub(2)).expect("small")
}

pub(super) fn same(a: &EntrySeen, b: &EntrySeen) -> bool {
    (a.term, a.crc, a.base_offset, a.offset_end) == (b.term, b.crc, b.base_offset, b.offset_end)
}

#[cfg(test)]
#[path = "watch_tests.rs"]
mod tests;
