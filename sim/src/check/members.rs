//! Checks that the controller changes the replicas of a log in safe steps (invariant I23). The simulator compares each decision
//! of the controller with the brokers' disks, by these rules:
//! - Only one broker gains or loses its Raft vote at a time, and the next change waits until this one is complete (*settled*).
//! - A new replica (*learner*) becomes a voter only after it has acknowledged an entry of its leader's own term.
//! - When a change is complete, a majority of the new voters has fsynced the change and all entries committed before it. The
//!   controller stores a Raft term with the new replica set; that term must be at least the term of these entries.
//! - When dead replicas lose their vote, a majority of the remaining voters must still be at least `min.insync.replicas` brokers,
//!   as far as the replication factor allows.
//! - A follower confirms only a replica set that is on its disk, and does not vote for a candidate with an older one.
//! - A replica that has moved away never comes back.

use super::breach::{Breach, breach};
use super::log_mirror::EntrySeen;
use super::watch::{LogTruth, Watch, WatchedNode};
use crate::views::LogSeen;
use ottla_core::controller::{Assignment, ClusterState};
use ottla_core::ids::{BrokerId, Index, LogId, Term};
use ottla_core::log::{Members, majority};
use ottla_core::sorted::{SortedMap, SortedSet};

/// The controller's last decision about one log.
#[derive(Debug, Clone)]
struct Decided {
    members: Members,
    /// The epoch in which the voters changed last, and how many entries were committed then.
    changed: (u64, usize),
    /// The epoch of the last unclean election. Replicas with older members have another log.
    unclean: u64,
}

/// What the watch knows of members.
#[derive(Debug, Default)]
pub(super) struct MembersSeen {
    /// The last entry of the controller's log that a broker has applied.
    applied: Index,
    /// The finalized level at that entry.
    level: u16,
    logs: SortedMap<LogId, Decided>,
    /// For each decision: the entry at which it was seen, and the one that it replaced.
    replaced: Vec<(Index, LogId, Option<Decided>)>,
    /// The last epoch of each replica that a broker has removed.
    pub(super) left: SortedMap<(usize, LogId), u64>,
    /// Replicas that have acknowledged an entry of their leader's own term.
    caught_up: SortedSet<(usize, LogId)>,
    /// Requests for votes that the voter has to refuse: voter, candidate, log and term.
    outdated: SortedSet<(usize, usize, LogId, Term)>,
}

impl MembersSeen {
    /// The entries of the controller's log after this one are lost.
    pub(super) fn forget_after(&mut self, last: Index) {
        while let Some((_, log_id, earlier)) = self.replaced.pop_if(|(seen_at, ..)| *seen_at > last) {
            match earlier {
                Some(earlier) => self.logs.insert(log_id, earlier),
                None => self.logs.remove(&log_id),
            };
        }
        self.applied = self.applied.min(last);
    }
}

fn i23(rule: &str, fact: String) -> Result<(), Breach> {
    breach("I23", format!("{rule}, but {fact}."))
}

impl Watch {
    /// Takes the cluster's state of a broker after a round, if no other one is as far.
    pub(crate) fn decided(&mut self, views: &[LogSeen], cluster: &ClusterState) -> Result<(), Breach> {
        let Some(view) = views.first().filter(|view| view.log_id == LogId::CONTROLLER && view.commit > self.members.applied)
        else {
            return Ok(());
        };
        (self.members.applied, self.members.level) = (view.commit, cluster.level());
        for log_id in (0..cluster.next_log().0).map(LogId) {
            let epoch = cluster.changed_assignment(log_id).map_or(0, |known| known.members.epoch);
            if log_id != LogId::CONTROLLER && cluster.partition_of(log_id).is_none() {
                self.removed.insert(log_id);
            } else if self.members.logs.get(&log_id).is_none_or(|known| known.members.epoch < epoch)
                && let Some(next) = cluster.assignment(log_id)
            {
                let setting = cluster.place_of(log_id).and_then(|(topic, ..)| topic.configs.get("min.insync.replicas"));
                self.members.replaced.push((view.commit, log_id, self.members.logs.get(&log_id).cloned()));
                self.changed(log_id, &next, setting.and_then(|text| text.parse().ok()).unwrap_or(1))?;
            }
        }
        Ok(())
    }

    fn changed(&mut self, log_id: LogId, next: &Assignment, in_sync_min: usize) -> Result<(), Breach> {
        let new = &next.members;
        let known =
            self.members.logs.entry(log_id).or_insert_with(|| Decided { members: new.clone(), changed: (0, 0), unclean: 0 });
        let old = std::mem::replace(&mut known.members, new.clone());
        let is_changed = !old.voters().eq(new.voters());
        if is_changed {
            known.changed = (new.epoch, self.truth.get(&log_id).map_or(0, |truth| truth.committed.len()));
        }
        if new.epoch == old.epoch + 1 && old.brokers().any(|broker| new.since(broker) == Some(new.epoch)) {
            known.unclean = new.epoch;
            self.truth.insert(log_id, LogTruth::default());
            return Ok(());
        }
        let changed = known.changed;
        self.count(log_id, &old, next);
        let story = || format!("log {log_id} went from {old:?} to {new:?}");
        if is_changed {
            let toggled: SortedSet<_> =
                old.brokers().chain(new.brokers()).filter(|id| old.is_voter(*id) != new.is_voter(*id)).collect();
            if !toggled.iter().eq(&new.pending) || old.pending.is_some_and(|broker| !toggled.contains(&broker)) {
                return i23("One vote changes at a time, and is settled before the next", story());
            }
        }
        match (old.pending, new.pending) {
            (None, Some(broker)) if new.is_voter(broker) && !self.has_caught_up(broker, log_id) => {
                i23("A learner catches up before it votes", story())
            }
            (None, Some(broker))
                if new.epoch == old.epoch + 1
                    && !new.is_voter(broker)
                    && majority(new.voters().count()) < in_sync_min.min(majority(next.factor())) =>
            {
                i23("A majority of the voters is at least min.insync.replicas", story())
            }
            (Some(_), None) if !self.is_settled(log_id, new, changed) => {
                i23("A majority has the new members and the committed entries on disk before a change is settled", story())
            }
            (Some(_), None) if self.last_committed(log_id, changed.1).is_some_and(|entry| entry.term > new.term) => {
                i23("The members name the term of the leader that settled their last change", story())
            }
            _ => Ok(()),
        }
    }

    /// The last one of the first `count` committed entries.
    fn last_committed(&self, log_id: LogId, count: usize) -> Option<&EntrySeen> {
        self.truth.get(&log_id)?.committed.get(count.checked_sub(1)?).map(|(entry, _)| entry)
    }

    fn count(&mut self, log_id: LogId, old: &Members, next: &Assignment) {
        let (counters, new) = (&mut self.counters, &next.members);
        let toggled = new.pending.filter(|broker| old.is_voter(*broker) != new.is_voter(*broker));
        if log_id == LogId::CONTROLLER {
            counters.controllers_changed += u64::from(toggled.is_some());
            counters.brokers_joined += u64::from(new.list.len() > old.list.len());
            return;
        }
        counters.replicas_moved += u64::from(new.list.len() < old.list.len());
        match toggled {
            Some(_) if old.pending.is_some() => counters.changes_undone += 1,
            Some(broker) if new.is_voter(broker) => counters.voters_grown += 1,
            Some(broker) if next.target.contains(&broker) => {
                counters.voters_shrunk += 1;
                counters.voters_alone += u64::from(new.voters().count() == 1);
            }
            Some(_) | None => {}
        }
    }

    fn is_settled(&self, log_id: LogId, members: &Members, (epoch, committed): (u64, usize)) -> bool {
        let last = self.last_committed(log_id, committed);
        let is_ready = |node: &WatchedNode| {
            let has_entries = last.is_none_or(|entry| node.holds(log_id, Index(committed as u64 + 1), entry));
            node.lost.is_some() || has_entries && node.meta.log(log_id).is_some_and(|promised| promised.epoch >= epoch)
        };
        members.voters().filter(|voter| self.node(*voter).is_some_and(is_ready)).count() >= majority(members.voters().count())
    }

    pub(super) fn node(&self, broker: BrokerId) -> Option<&WatchedNode> {
        self.nodes.get(usize::try_from(broker.0).ok()?)
    }

    /// Whether these brokers are a majority of a log's voters, before or after the pending change.
    pub(super) fn is_quorum(&self, log_id: LogId, counts: impl Fn(usize) -> bool) -> bool {
        let is_majority = |voters: &mut dyn Iterator<Item = BrokerId>| {
            voters.map(|voter| if usize::try_from(voter.0).is_ok_and(&counts) { 1 } else { -1 }).sum::<i32>() > 0
        };
        match self.members.logs.get(&log_id) {
            Some(Decided { members, .. }) => {
                is_majority(&mut members.settled_voters()) || is_majority(&mut members.settled_voters().chain(members.pending))
            }
            None => {
                let first = self.nodes.iter().find_map(|node| node.meta.log(log_id));
                first.is_none_or(|promised| is_majority(&mut promised.voters.iter().copied()))
            }
        }
    }

    /// Whether these brokers are a majority of a log's voters, whichever of them knows of the last change.
    pub(crate) fn can_elect(&self, log_id: LogId, counts: impl Fn(usize) -> bool) -> bool {
        let is_counted = |voter: &&BrokerId| usize::try_from(voter.0).is_ok_and(&counts);
        let mut known = (0..self.nodes.len()).filter(|node| counts(*node)).filter_map(|node| self.promised(node, log_id));
        self.is_quorum(log_id, &counts)
            && known.all(|it| it.voters.iter().filter(is_counted).count() >= majority(it.voters.len()))
    }

    /// Whether a broker has a replica of a log, as far as the controller's decisions are known.
    pub(super) fn is_member(&self, node: usize, log_id: LogId) -> bool {
        self.members.logs.get(&log_id).is_none_or(|known| known.members.get(crate::cluster::broker_id(node)).is_some())
    }

    /// Whether the controller's decisions about this log are known.
    pub(super) fn has_members(&self, log_id: LogId) -> bool {
        self.members.logs.contains_key(&log_id)
    }

    /// The epoch of the controller's last decision about a log. `None` at level 0, where it decides nothing.
    pub(super) fn decided_epoch(&self, log_id: LogId) -> Option<u64> {
        (self.members.level > 0).then(|| self.members.logs.get(&log_id).map_or(0, |known| known.members.epoch))
    }

    /// Whether a replica still has the log from before an unclean election. Fails if it has moved away.
    pub(super) fn is_superseded(&self, node: usize, view: &LogSeen) -> Result<bool, Breach> {
        if self.members.left.get(&(node, view.log_id)).is_some_and(|epoch| view.members_epoch <= *epoch) {
            i23(
                "A removed replica never comes back",
                format!("broker {node} has log {} in epoch {}", view.log_id, view.members_epoch),
            )?;
        }
        Ok(self.is_before_unclean(view.log_id, view.members_epoch) || self.is_written_off(view.log_id))
    }

    /// Whether the log has had an unclean election since this epoch of its members.
    pub(super) fn is_before_unclean(&self, log_id: LogId, epoch: u64) -> bool {
        self.members.logs.get(&log_id).is_some_and(|known| epoch < known.unclean)
    }

    /// A replica acknowledges everything up to `index` to the leader of `term`.
    pub(super) fn note_caught_up(&mut self, node: usize, log_id: LogId, term: Term, index: Index) {
        let entry = || self.mirror(node).log(log_id).and_then(|log| log.entry(index));
        if !self.members.caught_up.contains(&(node, log_id))
            && index > Index::BIRTH
            && entry().is_none_or(|(entry, _)| entry.term >= term)
        {
            self.members.caught_up.insert((node, log_id));
        }
    }

    fn has_caught_up(&self, broker: BrokerId, log_id: LogId) -> bool {
        usize::try_from(broker.0).is_ok_and(|node| self.members.caught_up.contains(&(node, log_id)))
    }

    /// A follower confirms an epoch of the members.
    pub(super) fn confirmed(&self, node: usize, log_id: LogId, epoch: u64) -> Result<(), Breach> {
        match self.promised(node, log_id).filter(|promised| promised.epoch < epoch) {
            Some(disk) => i23(
                "A follower confirms only members on its disk",
                format!("broker {node} confirms epoch {epoch} of log {log_id} and has {}", disk.epoch),
            ),
            None => Ok(()),
        }
    }

    /// A candidate with this epoch of the members asks for a vote.
    pub(super) fn vote_asked(&mut self, candidate: usize, voter: usize, log_id: LogId, term: Term, epoch: u64) {
        if self.promised(voter, log_id).is_some_and(|promised| promised.epoch > epoch) {
            self.members.outdated.insert((voter, candidate, log_id, term));
        } else {
            // A candidate that lost its disk may ask again in a term that nobody has heard of.
            self.members.outdated.remove(&(voter, candidate, log_id, term));
        }
    }

    /// A voter grants that request.
    pub(super) fn vote_granted(&self, voter: usize, candidate: usize, log_id: LogId, term: Term) -> Result<(), Breach> {
        if !self.members.outdated.contains(&(voter, candidate, log_id, term)) {
            return Ok(());
        }
        i23(
            "A candidate with older members gets no vote",
            format!("broker {voter} votes for {candidate} in term {term} of log {log_id}"),
        )
    }

    /// A new broker takes the id of an unregistered one, and none of its promises.
    pub(crate) fn replaced(&mut self, node: usize) {
        self.nodes[node] = WatchedNode::default();
        self.votes.retain(|(voter, ..), _| *voter != node);
    }
}
