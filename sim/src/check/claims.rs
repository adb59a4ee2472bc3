//! Checks the leaders, commit indexes and high watermarks that a simulated broker reports after each pass of its main loop. They
//! must agree with the disks, with the reports of other brokers, and with the broker's own earlier reports. A failure names the
//! violated invariant by its number (I1, I3 to I5, I7, I8 or I14); the modules `watch` and `promises` explain the numbers.

use super::breach::{Breach, breach};
use super::elections::Candidacy;
use super::log_mirror::{LogMirror, NodeMirror};
use super::watch::{Watch, same, slot};
use crate::views::{LogSeen, put};
use ottla_core::ids::{Index, LogId, Offset, Term};

/// The last claims of a running broker about one log.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Said {
    pub(super) members_epoch: u64,
    term: Term,
    commit: Index,
    high_watermark: Offset,
    log_start: Offset,
    is_leader: bool,
    /// The last index that it counts as durable.
    persisted: Index,
    /// The highest index that it has counted as durable since its start.
    persisted_max: Index,
    /// The term of a new leader, until the check has compared its log. That has to wait for its disk.
    unproved: Option<Term>,
    candidacy: Candidacy,
}

impl Watch {
    /// Takes the claims of a broker after a round. Skips the logs whose claims did not change.
    pub(crate) fn said(&mut self, node: usize, views: &[LogSeen]) -> Result<(), Breach> {
        self.advanced.clear();
        let mut seen = std::mem::take(&mut self.nodes[node].seen);
        let mut is_proved = true;
        for (place, view) in views.iter().enumerate() {
            if seen.get(place) == Some(view) {
                continue;
            }
            put(&mut seen, place, *view);
            if self.is_superseded(node, view)? {
                continue;
            }
            let before = self.nodes[node].said.get(&view.log_id).copied().unwrap_or_default();
            let mut now = Said {
                members_epoch: view.members_epoch,
                term: view.term,
                commit: view.commit,
                high_watermark: view.high_watermark,
                log_start: view.log_start,
                is_leader: view.is_leader,
                persisted: view.persisted,
                persisted_max: view.persisted.max(before.persisted_max),
                unproved: before.unproved.filter(|term| view.is_leader && *term == view.term),
                candidacy: before.candidacy.after(view),
            };
            if now.candidacy == before.candidacy
                && now.commit == before.commit
                && now.is_leader == before.is_leader
                && (now.high_watermark, now.log_start) == (before.high_watermark, before.log_start)
                && now.persisted == before.persisted
                && now.persisted_max == before.persisted_max
                && now.unproved.is_none()
            {
                continue;
            }
            if now.term < before.term || now.commit < before.commit {
                return breach(
                    "I5",
                    format!(
                        "Term and commit index never go back, but broker {node} went from term {} commit {} to term {} commit {} in log {}.",
                        before.term, before.commit, now.term, now.commit, view.log_id
                    ),
                );
            }
            if now.log_start > before.log_start {
                self.start_shown(node, view)?;
                self.may_move_start(node, view.log_id, view.log_start)?;
            }
            self.persisted(node, view)?;
            if now.persisted > before.persisted {
                self.survives_a_start(node, view)?;
            }
            if now.log_start < before.log_start || now.log_start > now.high_watermark {
                return breach(
                    "I8",
                    format!(
                        "A log start never goes back or passes the high watermark, but broker {node} moved it from {} to {} in log {}, with \
                         high watermark {}.",
                        before.log_start, now.log_start, view.log_id, now.high_watermark
                    ),
                );
            }
            if now.high_watermark < before.high_watermark || now.high_watermark > view.log_end {
                return breach(
                    "I8",
                    format!(
                        "A high watermark never goes back or passes the end of the log, but broker {node} moved it from {} to {} in log {}, \
                         which ends at {}.",
                        before.high_watermark, now.high_watermark, view.log_id, view.log_end
                    ),
                );
            }
            if now.is_leader && (!before.is_leader || now.term != before.term) {
                self.leader_appeared(node, view.log_id, now.term)?;
                self.elected(node, view, now.candidacy)?;
                self.nodes[node].leaderships.begin(view);
                now.unproved = Some(now.term);
            }
            if now.unproved.is_some() && self.prove_leader(node, view)? {
                now.unproved = None;
            }
            if now.commit > before.commit && now.commit > Index::BIRTH {
                if now.is_leader && before.is_leader && now.term == before.term {
                    self.committed_own_term(node, view)?;
                    self.advanced.push((view.log_id, view.term));
                }
                self.committed(node, view)?;
            }
            is_proved &= now.unproved.is_none();
            self.nodes[node].said.insert(view.log_id, now);
        }
        seen.truncate(if is_proved { views.len() } else { 0 });
        self.nodes[node].seen = seen;
        Ok(())
    }

    /// I6: entries that a broker counts as durable are on its disk, even if it tells no other broker. A leader counts itself.
    fn persisted(&self, node: usize, view: &LogSeen) -> Result<(), Breach> {
        let is_there = |log: &LogMirror| log.is_durable_through(view.persisted);
        if self.nodes[node].mirror.log(view.log_id).is_none_or(is_there) {
            return Ok(());
        }
        breach(
            "I6",
            format!(
                "A broker counts only entries on its disk as durable, but broker {node} counts index {} of log {}, which is not there.",
                view.persisted, view.log_id
            ),
        )
    }

    fn leader_appeared(&mut self, node: usize, log_id: LogId, term: Term) -> Result<(), Breach> {
        self.epoch_goes_on(node, log_id, term)?;
        let truth = self.truth.entry(log_id).or_default();
        if let Some(other) = truth.leaders.get(&term)
            && *other != node
        {
            return breach(
                "I1",
                format!(
                    "A term has one leader, but brokers {other} and {node} both lead log {log_id} in term {term} (epoch {}).",
                    term.leader_epoch()
                ),
            );
        }
        self.counters.elections += 1;
        if !truth.leaders.is_empty() {
            self.counters.failovers += 1;
        }
        truth.leaders.insert(term, node);
        self.fresh.push((node, log_id));
        Ok(())
    }

    /// I3: a leader has all entries that were committed in earlier terms. (A deposed leader may lack those of later terms.) The
    /// check waits until the leader's disk has them, because it can't see writes on their way there. Returns whether it ran.
    fn prove_leader(&self, node: usize, view: &LogSeen) -> Result<bool, Breach> {
        let Some(truth) = self.truth.get(&view.log_id).filter(|_| !self.removed.contains(&view.log_id)) else { return Ok(true) };
        let bound = truth.committed.iter().filter(|(_, in_term)| *in_term < view.term).count();
        let last = Index(u64::try_from(bound).expect("small") + 1);
        if view.persisted < last && view.last_index >= last {
            return Ok(false);
        }
        let log = self.nodes[node].mirror.log(view.log_id);
        for (n, (known, in_term)) in truth.committed.iter().enumerate().take(bound) {
            let index = Index(u64::try_from(n).expect("small") + 2);
            if log.is_some_and(|l| l.is_gone(index)) {
                continue;
            }
            let here = log.and_then(|l| l.entry(index)).map(|(e, _)| e).filter(|_| index <= view.last_index);
            if !here.is_some_and(|e| same(&e, known)) {
                return breach(
                    "I3",
                    format!(
                        "Every leader has all entries committed before, but broker {node}, leader of log {} in epoch {}, {} at index {index}, \
                         where offset {} of epoch {} was committed in epoch {}.",
                        view.log_id,
                        view.term.leader_epoch(),
                        here.map_or("has nothing".to_string(), |e| format!(
                            "has offset {} of epoch {}",
                            e.base_offset,
                            e.term.leader_epoch()
                        )),
                        known.base_offset,
                        known.term.leader_epoch(),
                        in_term.leader_epoch()
                    ),
                );
            }
        }
        Ok(true)
    }

    /// The rule behind I3: a leader counts replicas only for entries of its own term (Raft section 5.4.2, figure 8). That also
    /// commits older entries before them, so the check looks at the last committed entry, if it is in the leader's file already.
    fn committed_own_term(&self, node: usize, view: &LogSeen) -> Result<(), Breach> {
        let entry = self.nodes[node].mirror.log(view.log_id).and_then(|log| log.entry(view.commit)).map(|(entry, _)| entry);
        match entry.filter(|entry| entry.term != view.term) {
            None => Ok(()),
            Some(entry) => breach(
                "I3",
                format!(
                    "A leader counts replicas only for entries of its own term, but broker {node}, leader of log {} in epoch {}, committed \
                     index {} of epoch {}.",
                    view.log_id,
                    view.term.leader_epoch(),
                    view.commit,
                    entry.term.leader_epoch()
                ),
            ),
        }
    }

    /// I4 and I7: brokers agree on committed entries, and a quorum of the voters has them on disk.
    fn committed(&mut self, node: usize, view: &LogSeen) -> Result<(), Breach> {
        let LogSeen { log_id, commit, commit_chain, term, .. } = *view;
        self.counters.commits += 1;
        let truth = self.truth.entry(log_id).or_default();
        // There is no hash yet if the commit index is beyond this broker's own log.
        let (chain, other) =
            if commit_chain == 0 { (0, node) } else { *truth.chains.entry(commit).or_insert((commit_chain, node)) };
        if chain != commit_chain {
            return breach(
                "I4",
                format!(
                    "Brokers agree on all committed entries, but brokers {other} and {node} both committed index {commit} of log {log_id}, and \
                     their entries up to there differ."
                ),
            );
        }
        let (digest, other) = *truth.producers.entry(commit).or_insert((view.producers, node));
        if digest != view.producers {
            return breach(
                "I14",
                format!(
                    "Producer state and cluster metadata follow from the log, but those of brokers {other} and {node} differ at the same commit \
                     index {commit} of log {log_id}."
                ),
            );
        }
        if truth.committed.len() > slot(commit) || self.removed.contains(&log_id) {
            return Ok(());
        }
        if self.nodes.iter().all(|node| node.meta.log(log_id).is_none()) {
            return Ok(());
        }
        let holders: Vec<(usize, Term)> = (0..self.nodes.len())
            .filter_map(|broker| {
                let held_by = |mirror: &NodeMirror| {
                    let log = mirror.log(log_id).filter(|log| log.is_durable_through(commit))?;
                    log.entry(commit).map(|(entry, _)| (broker, entry.term))
                };
                held_by(&self.nodes[broker].mirror).or_else(|| self.nodes[broker].lost.as_ref().and_then(held_by))
            })
            .collect();
        // The code below reads the log of this broker, so it must be one that still has its disk.
        let has_disk = |broker: usize| self.nodes[broker].mirror.log(log_id).is_some_and(|log| log.is_durable_through(commit));
        let is_agreed = |term: Term| self.is_quorum(log_id, |broker| holders.contains(&(broker, term)));
        let Some((holder, _)) = holders.iter().copied().find(|(broker, term)| has_disk(*broker) && is_agreed(*term)) else {
            return breach(
                "I7",
                format!(
                    "A quorum has every committed entry on disk, but broker {node} committed index {commit} of log {log_id}, and only \
                     these brokers have an entry there, in these terms: {holders:?}."
                ),
            );
        };
        let Some(log) = self.nodes[holder].mirror.log(log_id) else { return Ok(()) };
        let truth = self.truth.entry(log_id).or_default();
        while truth.committed.len() <= slot(commit) {
            let index = Index(u64::try_from(truth.committed.len()).expect("small") + 2);
            let Some((entry, _)) = log.entry(index) else { break };
            truth.committed.push((entry, term));
            if let Some(produced) = entry.produced.filter(|_| !self.has_imports) {
                if !self.of_groups.contains(&log_id) {
                    truth.sequences.committed(log_id, index, produced)?;
                }
                truth.markers.committed(log_id, index, produced)?;
            }
        }
        Ok(())
    }
}
