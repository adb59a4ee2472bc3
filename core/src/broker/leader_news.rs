//! Each broker tells all other brokers which partitions it leads, and which of their replicas are in sync.

use super::Broker;
use crate::ids::{BrokerId, LogId};
use crate::mutant::Mutant;
use crate::partition::{Leadership, REPEAT_MS, SPREAD_MS, Tell};
use crate::raft::{MessageKind, RaftGroup};
use crate::time::Now;

impl Broker {
    /// Gives a new leader the last ISR that this broker knows, without the brokers to which it has no connection.
    pub(super) fn inherit_in_sync(&mut self, now: Now, log_id: LogId) {
        let known = self.local.leaders.get(log_id).filter(|known| !known.in_sync.is_empty());
        let is_connected =
            |broker: &BrokerId| self.peers_up.contains(broker) || self.config.mutant.is(Mutant::InheritedIsrTrusted);
        let connected: Option<Vec<BrokerId>> = known.map(|known| known.in_sync.iter().copied().filter(is_connected).collect());
        self.local.replicas.inherit_in_sync(now, log_id, connected.as_deref());
    }

    /// Updates the table of leaders with what this broker's replica knows.
    pub(super) fn observe_leadership(&mut self, now: Now, log_id: LogId) {
        let Some(raft) = self.local.replicas.group(log_id) else { return };
        let is_leader = raft.is_leader();
        // The last list of in-sync replicas stands until a new leader sends one.
        let last_word = || self.local.leaders.get(log_id).map(|known| known.in_sync.clone()).unwrap_or_default();
        let seen = Leadership {
            term: raft.term(),
            leader: raft.leader(),
            in_sync: if is_leader { raft.in_sync(now, self.settings.replica_lag_time_max_ms) } else { last_word() },
        };
        // Only the leader knows who is in sync. Its message may arrive before this replica learns of the leader through raft.
        // Keep the message then: the leader has no reason to repeat it.
        let is_known = self.local.leaders.get(log_id).is_some_and(|known| {
            let is_others = known.leader.is_some_and(|leader| leader != self.config.broker);
            is_others && known.term == seen.term && (seen.leader.is_none() || seen.leader == known.leader)
        });
        if !is_leader && is_known {
            return;
        }
        if let Some(known) = self.local.leaders.get(log_id)
            && is_leader
            && (known.term, known.leader) == (seen.term, seen.leader)
        {
            self.replica_news.note_in_sync(log_id, &known.in_sync, &seen.in_sync);
        }
        self.local.leaders.observe(log_id, seen, if is_leader { Tell::Everyone } else { Tell::Nobody });
    }

    /// Checks every [`SPREAD_MS`] which replicas are in sync, and sends the changes to the other brokers.
    pub(super) fn spread_leadership(&mut self, now: Now) {
        if now.monotonic < self.spread_at {
            return;
        }
        let pause_ms = SPREAD_MS * self.local.replicas.stretch(now);
        self.spread_at = now.monotonic.plus_ms(pause_ms);
        let has_news = |raft: &&RaftGroup| {
            // Without followers nothing can change.
            raft.is_leader()
                && raft.has_followers()
                && !self.local.leaders.get(raft.id()).is_some_and(|known| {
                    (known.term, known.leader) == (raft.term(), raft.leader())
                        && raft.is_in_sync_as(now, self.settings.replica_lag_time_max_ms, &known.in_sync)
                })
        };
        // Each new leader brings this call forward. A look at all replicas for each would slow the other elections down.
        if now.monotonic >= self.in_sync_at {
            let led: Vec<LogId> = self.local.replicas.watched_groups().filter(has_news).map(RaftGroup::id).collect();
            led.into_iter().for_each(|log_id| self.observe_leadership(now, log_id));
            self.in_sync_at = self.spread_at;
        }
        self.spread_at = self.spread_at.min(self.in_sync_at);
        let mut news = if self.local.leaders.has_news() { self.local.leaders.take_delta() } else { None };
        if now.monotonic >= self.repeat_at && !self.config.mutant.is(Mutant::LeadersNotRepeated) {
            self.repeat_at = now.monotonic.plus_ms(REPEAT_MS);
            self.local.leaders.drop_doubted(now.monotonic, &self.peers_up);
            news = if self.peers_up.is_empty() { None } else { self.local.leaders.full(self.config.broker) };
        }
        if let Some(news) = news {
            for peer in &self.peers_up {
                self.local.replicas.send(*peer, MessageKind::Leaders, news.clone());
            }
        }
    }
}
