//! Checks that the ISR which a leader shows is true. A follower in it has every record that:
//! - the leader committed more than `replica.lag.time.max.ms` ago;
//! - was committed before the leader's election, once that is an election timeout ago.
//!
//! A follower has a record if its disk has it. A leader can't know that a disk has lost records, so an acknowledgement to this
//! leader counts, too. The module `promises` checks that each acknowledgement was true.

use super::breach::{Breach, breach};
use super::watch::{Watch, slot};
use crate::shape::Shape;
use crate::views::LogSeen;
use ottla_core::Broker;
use ottla_core::ids::{Index, LogId, Term};
use ottla_core::partition::SPREAD_MS;
use ottla_core::sorted::SortedMap;
use std::collections::VecDeque;

/// Microseconds between two looks at a broker.
const LOOK_US: u64 = 100_000;
/// Kafka's default of `replica.lag.time.max.ms`.
const LAG_MS_DEFAULT: u64 = 30_000;

/// The leaderships of one life of a broker.
#[derive(Debug, Default)]
pub(super) struct Leaderships {
    logs: SortedMap<LogId, Led>,
    look_at: [u64; ottla_core::limits::SHARDS_MAX],
}

#[derive(Debug)]
struct Led {
    term: Term,
    /// The last entry from before the election.
    inherited: Index,
    /// The time of the first look.
    since: Option<u64>,
    /// The commit indexes that followers may still lack, with their times.
    recent: VecDeque<(u64, Index)>,
    /// Followers in the ISR have this entry.
    due: Index,
}

impl Leaderships {
    /// The broker has won an election in this round.
    pub(super) fn begin(&mut self, view: &LogSeen) {
        let led = Led { term: view.term, inherited: view.persisted, since: None, recent: VecDeque::new(), due: Index::BIRTH };
        self.logs.insert(view.log_id, led);
    }
}

impl Led {
    fn advance(&mut self, now: u64, commit: Index, timeout_ms: u64, lag_ms: u64) -> Index {
        // A leader renews its lists at intervals, and its clock may lose a thousandth.
        let is_over = |since: u64, ms: u64| now - since > ms.saturating_add(2 * SPREAD_MS).saturating_mul(1_001);
        if self.recent.back().is_none_or(|(_, last)| *last < commit) {
            self.recent.push_back((now, commit));
        }
        if is_over(*self.since.get_or_insert(now), timeout_ms) {
            self.due = self.due.max(self.inherited.min(commit));
        }
        while let Some((_, index)) = self.recent.pop_front_if(|(at, _)| is_over(*at, lag_ms)) {
            self.due = self.due.max(index);
        }
        self.due
    }
}

impl Watch {
    /// Checks the ISRs of the partitions that a shard leads, after its round at `now`.
    pub(crate) fn in_sync(
        &mut self,
        now: u64,
        (node, shard): (usize, usize),
        broker: &Broker,
        views: &[LogSeen],
        shape: &Shape,
    ) -> Result<(), Breach> {
        if now < self.nodes[node].leaderships.look_at[shard] {
            return Ok(());
        }
        self.nodes[node].leaderships.look_at[shard] = now + LOOK_US;
        let timeout_ms = shape.raft.tick_ms * shape.raft.election_ticks as u64;
        let setting = shape.settings.iter().rfind(|(name, _)| name == "replica.lag.time.max.ms");
        let lag_ms = setting.and_then(|(_, value)| value.parse().ok()).unwrap_or(LAG_MS_DEFAULT);
        for view in views.iter().filter(|view| {
            view.is_leader && view.log_id != LogId::CONTROLLER && usize::from(broker.shard_of(view.log_id)) == shard
        }) {
            let led = self.nodes[node].leaderships.logs.get_mut(&view.log_id).filter(|led| led.term == view.term);
            if let Some(due) = led.map(|led| led.advance(now, view.commit, timeout_ms, lag_ms)).filter(|due| *due > Index::BIRTH)
            {
                self.followers_have(node, broker, view, due)?;
            }
        }
        Ok(())
    }

    fn followers_have(&self, leader: usize, broker: &Broker, view: &LogSeen, due: Index) -> Result<(), Breach> {
        let LogSeen { log_id, term, .. } = *view;
        let Some(shown) = broker.leadership_at_source(log_id).filter(|shown| shown.term == term) else { return Ok(()) };
        let committed = self.truth.get(&log_id).and_then(|truth| truth.committed.get(slot(due)));
        let Some((entry, _)) = committed.filter(|(entry, _)| entry.offset_end.0 > 0) else { return Ok(()) };
        let voters = shown.in_sync.iter().filter(|id| broker.members(log_id).is_some_and(|members| members.is_voter(**id)));
        let lacks = |follower: &usize| {
            *follower != leader
                && self.acknowledged.last(log_id, *follower, leader) < (term, due)
                && !self.nodes[*follower].holds(log_id, due, entry)
        };
        let Some(follower) = voters.filter_map(|id| usize::try_from(id.0).ok()).find(lacks) else { return Ok(()) };
        breach(
            "ISR",
            format!(
                "A replica in the ISR has all but the newest records, but broker {leader}, leader of log {log_id} in epoch {}, still \
                 lists broker {follower}, which lacks the committed index {due} (offset {}).",
                term.leader_epoch(),
                entry.base_offset
            ),
        )
    }
}
