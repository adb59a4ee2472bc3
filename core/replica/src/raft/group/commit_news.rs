//! Tells followers of a commit a few milliseconds after it, so that a consumer that reads from a follower sees the records soon.
//!
//! Under load, the leader's next append request carries the commit index, and this module sends nothing. After the last append
//! request, followers would learn of the commit only with the next heartbeat. So the leader then sends an empty append request to
//! each voter that has acknowledged all entries sent to it, and has not confirmed the commit. With very many busy partitions,
//! that takes up to a tick longer.

use super::RaftGroup;
use crate::ids::BrokerId;
use crate::raft::ReplicasConfig;
use crate::time::Instant;
use raft::ProgressState;

/// Each further group that waits delays the news by a millisecond, up to a tick. Otherwise a load over many partitions would send
/// news after almost every append, and so double its messages.
const PROMPT_GROUPS: usize = 16;

/// When the leader tells its followers next, and what it told them last.
#[derive(Debug, Default)]
pub(super) struct CommitNews {
    pub at: Option<Instant>,
    /// A fingerprint (the sum) of the commit indexes sent last, so that the leader sends them only once.
    told: u64,
}

impl RaftGroup {
    /// Sends the news if it is time, or sets that time.
    pub(super) fn spread_commit(&mut self, config: &ReplicasConfig, now: Instant, alarms: usize) {
        if config.raft.commit_news_ms == u64::MAX || self.commit_news.at.is_some_and(|at| at > now) {
            return;
        }
        let is_due = self.commit_news.at.take().is_some();
        let news = self.uninformed().fold(0, |sum: u64, (_, commit)| sum.wrapping_add(commit));
        if news == 0 || news == self.commit_news.told {
            return;
        }
        if !is_due {
            let extra_ms = (alarms.saturating_sub(PROMPT_GROUPS) as u64).min(config.raft.tick_ms);
            self.commit_news.at = Some(now.plus_ms(config.raft.commit_news_ms + extra_ms));
            return;
        }
        self.commit_news.told = news;
        for (follower, _) in self.uninformed().collect::<Vec<_>>() {
            self.node.raw().raft.send_append(follower.peer());
        }
    }

    /// The voters that only lack a commit index, each with that index.
    fn uninformed(&self) -> impl Iterator<Item = (BrokerId, u64)> {
        self.members.voters().filter(|voter| self.is_leader() && *voter != self.me).filter_map(|voter| {
            let progress = self.node.progress(voter.peer())?;
            let commit = progress.matched.min(self.node.committed());
            let is_waiting = progress.state == ProgressState::Replicate && progress.matched + 1 == progress.next_idx;
            (is_waiting && progress.committed_index < commit).then_some((voter, commit))
        })
    }
}
