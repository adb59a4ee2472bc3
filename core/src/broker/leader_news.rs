//! Each broker tells all other brokers which partitions it leads, and which of their replicas are in sync.

use super::shards::Report;

use super::Broker;
use crate::ids::{BrokerId, LogId, Term};
use crate::mutant::Mutant;
use crate::partition::{Leadership, REPEAT_MS, SPREAD_MS, Tell};
use crate::raft::{MessageKind, RaftGroup};
use crate::time::Now;

/// One replica's knowledge of its leader. Each shard puts it into its table.
#[derive(Debug, Clone)]
pub(super) enum Sighting {
    /// It leads in this term, with this ISR.
    Leads(Term, Vec<BrokerId>),
    Follows(Term, Option<BrokerId>),
    /// It has led until its folder failed.
    Failed(Term, Vec<BrokerId>),
    Removed,
}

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
        if !raft.is_leader() {
            return self.sighted(log_id, Sighting::Follows(raft.term(), raft.leader()));
        }
        let in_sync = raft.in_sync(now, self.settings.replica_lag_time_max_ms);
        if let Some(known) =
            self.local.leaders.get(log_id).filter(|known| (known.term, known.leader) == (raft.term(), raft.leader()))
        {
            self.replica_news.note_in_sync(log_id, &known.in_sync, &in_sync);
        }
        self.sighted(log_id, Sighting::Leads(raft.term(), in_sync));
    }

    /// Takes the sighting of a replica of this shard.
    pub(super) fn sighted(&mut self, log_id: LogId, sighting: Sighting) {
        if !self.place().is_alone() && !self.config.mutant.is(Mutant::ShardKeepsLeaders) {
            self.report(Report::Leader(log_id, sighting.clone()));
        }
        self.enter_sighting(log_id, sighting);
    }

    /// The same for another shard. Only shard 0 tells the controller and the other brokers.
    pub(super) fn sighted_elsewhere(&mut self, now: Now, log_id: LogId, sighting: Sighting) {
        if let Sighting::Leads(term, _) | Sighting::Follows(term, _) = sighting {
            self.local.controller.leader_epoch_seen(term.leader_epoch());
        }
        self.enter_sighting(log_id, sighting);
        if self.local.leaders.has_news() {
            self.spread_at = self.spread_at.min(now.monotonic.plus_ms(super::events::NEW_LEADER_NEWS_MS));
        }
    }

    fn enter_sighting(&mut self, log_id: LogId, sighting: Sighting) {
        let (me, tell) = (self.config.broker, if self.place().is_first() { Tell::Everyone } else { Tell::Nobody });
        let known = self.local.leaders.get(log_id);
        let others = known.filter(|known| known.leader.is_some_and(|leader| leader != me));
        let (seen, tell) = match sighting {
            Sighting::Leads(term, in_sync) => (Leadership { term, leader: Some(me), in_sync }, tell),
            // Only the leader knows who is in sync. Its message may arrive before this replica learns of the leader through raft.
            // Keep the message then: the leader has no reason to repeat it.
            Sighting::Follows(term, leader)
                if others.is_some_and(|it| it.term == term && (leader.is_none() || leader == it.leader)) =>
            {
                return;
            }
            // The last list of in-sync replicas stands until a new leader sends one.
            Sighting::Follows(term, leader) => {
                (Leadership { term, leader, in_sync: known.map(|known| known.in_sync.clone()).unwrap_or_default() }, Tell::Nobody)
            }
            Sighting::Failed(term, in_sync) => (Leadership { term, leader: None, in_sync }, Tell::Nobody),
            Sighting::Removed if others.is_some() => return,
            // The replica's own term may be above the leader's, and would hide its news.
            Sighting::Removed => return self.local.leaders.remove(log_id),
        };
        self.local.leaders.observe(log_id, seen, tell);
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
            news = if self.peers_up.is_empty() || !self.place().is_first() {
                None
            } else {
                self.local.leaders.full(self.config.broker)
            };
        }
        if let Some(news) = news {
            for peer in &self.peers_up {
                self.local.replicas.send(*peer, MessageKind::Leaders, news.clone());
            }
        }
    }
}
