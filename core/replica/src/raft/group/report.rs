//! Reports a Raft group's changes to the broker after each pass over its pending work (`ready.rs`): leadership, written and
//! committed entries, and metadata records.

use super::{LogEvent, RaftGroup, Role, Round, Shown};
use crate::ids::{Index, LogId};
use crate::mutant::Mutant;

impl RaftGroup {
    /// Adds an event for each change since the last visit.
    pub(super) fn report(&mut self, round: &mut Round<'_>) {
        let shown = Shown { term: self.term(), leader: self.leader(), role: self.role() };
        let leads = shown.role == Role::Leader;
        if shown != self.shown {
            if shown.role != self.shown.role || shown.term != self.shown.term {
                self.is_serving = false;
                if leads {
                    let last = self.last_proposed();
                    self.lag.begin(self.members.brokers().filter(|broker| *broker != self.me), last, round.now.monotonic);
                    if !round.config.mutant.is(Mutant::LaggingLearnerPromoted) {
                        self.members.learners().for_each(|learner| self.lag.forget(learner));
                    }
                    self.membership.covers = last;
                }
            }
            let led = self.shown.role == Role::Leader;
            if shown.leader != self.shown.leader || shown.term != self.shown.term || leads != led {
                self.events.push(LogEvent::Leadership { term: shown.term, leader: shown.leader });
            }
            self.shown = shown;
        }
        // Slows producers with acks=1 down to the disk's speed. A commit answers them too.
        let is_disk_behind = self.pipeline.unsynced() > round.config.raft.unsynced_bytes_max;
        let written = if is_disk_behind { self.pipeline.durable() } else { self.pipeline.written() };
        if written > self.shown_written {
            self.shown_written = written;
            self.events.push(LogEvent::Written(written));
        }
        let committed = Index(self.node.committed());
        let mut commit = committed;
        if round.config.mutant.is(Mutant::CommitOldTerm) && leads {
            commit = commit.max(Index(self.node.raw().raft.mut_prs().maximal_committed_index().0)).min(self.log().last_index());
        }
        assert!(committed <= self.log().last_index(), "the log has all committed entries");
        if commit > self.shown_commit {
            while self.commands.front().is_some_and(|(index, _)| *index <= commit) {
                let (index, payload) = self.commands.pop_front().expect("looked at above");
                self.events.push(LogEvent::Command { index, payload });
            }
            let offset_end = self.log().offset_end_at(commit);
            assert!(
                offset_end >= self.high_watermark || round.config.mutant != Mutant::None,
                "the high watermark never goes back: {} from {} to {offset_end}",
                self.id,
                self.high_watermark
            );
            self.shown_commit = commit;
            self.high_watermark = self.high_watermark.max(offset_end);
            self.events.push(LogEvent::Committed { index: commit, offset_end: self.high_watermark });
            self.log_mut().settle(committed);
            self.drop_replicated(committed);
        }
        self.go_on_compacting(round);
        self.decide_start(round);
        self.write_index(round);
        if leads && !self.is_serving && (self.log().term(committed) == shown.term || self.leads_without_entry()) {
            self.is_serving = true;
            self.events.push(LogEvent::Serving);
        }
    }

    /// Frees the memory of entries that neither a follower nor a consumer is about to read.
    fn drop_replicated(&mut self, committed: Index) {
        if self.id != LogId::CONTROLLER && !self.log().has_consumers() {
            let followers = self.members.brokers().filter(|broker| *broker != self.me && self.is_leader());
            let replicated = followers.map(|follower| self.confirmed(follower).unwrap_or(Index(0))).fold(committed, Index::min);
            self.log_mut().drop_replicated(replicated);
        }
    }
}
