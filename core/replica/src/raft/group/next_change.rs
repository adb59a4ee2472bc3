//! Chooses which replica of a partition should gain or lose its Raft vote next. A replica then requests that change from the
//! controller.
//!
//! The leader gives a vote to new replicas (*learners*) that have caught up. It takes the vote from replicas that a reassignment
//! removes. It also takes the vote from dead replicas, as long as a majority of the remaining voters still satisfies
//! `min.insync.replicas`. After each change, it waits until a majority of the new voters has stored the change and all earlier
//! entries. Then it declares the change complete (it *settles* the change). If exactly half of the voters are dead, there is no
//! leader, so any live voter may ask the controller to take a dead replica's vote.
//!
//! Raft stays safe as long as each change of voters is complete before the next one begins. A bad choice of the replica that
//! gains or loses its vote costs only availability.
//!
//! To decide whether another replica is dead, a broker measures that replica's silence in its own timer ticks, not by the clock.
//! So a broker whose process was paused does not consider the others dead.

use super::RaftGroup;
use crate::ids::BrokerId;
use crate::log::majority;
use crate::mutant::Mutant;
use crate::raft::ReplicasConfig;
use crate::sorted::SortedSet;
use crate::time::Instant;
use ottla_base::voters::VoterChange;

/// Election timeouts after which a silent voter loses its vote although the others are a majority. A restart is shorter.
const SILENT_TIMEOUTS: u64 = 5;

/// What a replica does next about its members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NextChange {
    /// It asks the controller.
    Ask(VoterChange),
    /// It transfers the leadership, because it has to lose its own vote.
    HandOver(BrokerId),
}

/// The voters that a log should have.
#[derive(Debug, Clone, Copy)]
pub struct Goal<'a> {
    /// The replicas before the reassignment. Without one, they equal `target`.
    pub origin: &'a [BrokerId],
    /// The replicas that should vote, the preferred leader first.
    pub target: &'a [BrokerId],
    /// `min.insync.replicas`. `None` if dead replicas keep their votes.
    pub in_sync_min: Option<usize>,
    /// `replica.lag.time.max.ms`.
    pub lag_ms_max: u64,
    /// The brokers to which this one has connections.
    pub connected: &'a SortedSet<BrokerId>,
}

impl Goal<'_> {
    /// The smallest majority that a log with so many replicas may have.
    fn majority_min(&self, replicas: usize) -> usize {
        majority(replicas).min(self.in_sync_min.unwrap_or(usize::MAX))
    }
}

/// One look at a replica.
struct Look<'a> {
    group: &'a RaftGroup,
    goal: &'a Goal<'a>,
    config: &'a ReplicasConfig,
    now: Instant,
    /// Ticks of the shortest election timeout.
    timeout: u64,
    voters: usize,
}

impl RaftGroup {
    /// Whether all replicas vote and keep up. The broker asks this of every group many times a second.
    pub(crate) fn is_steady(&self, config: &ReplicasConfig, now: Instant, lag_ms_max: u64) -> bool {
        let is_heard = |at: u64| self.ticks - at <= config.raft.election_ticks as u64 / 2;
        if !self.is_leader() {
            return is_heard(self.membership.led_at);
        }
        let contacts = &self.membership.contacts;
        self.members.settled_voters().count() == self.members.list.len()
            && contacts.iter().all(|contact| is_heard(contact.heard_at) && !contact.blocks_records.get())
            && self.lag.in_sync(now, lag_ms_max).count() == contacts.len()
    }

    /// For how many election timeouts the replica has had no leader. `None` if it could not lead itself.
    pub(crate) fn timeouts_without_leader(&self, config: &ReplicasConfig) -> Option<u64> {
        let ticks = self.ticks - self.membership.led_at.max(self.membership.changed_at);
        (self.knows_its_log() && !self.is_leader()).then(|| ticks / config.raft.election_ticks as u64)
    }

    /// Whether the members may name this data folder. The only voter has to lead first: another folder may have its records.
    #[doc(hidden)]
    pub fn is_recovered(&self) -> bool {
        self.knows_its_log() && (self.is_leader() || !self.members.depends_on(self.me))
    }

    /// The next step towards a goal. `is_urgent`: a dead voter gets no time for a restart.
    pub(crate) fn next_change(
        &self,
        config: &ReplicasConfig,
        now: Instant,
        goal: &Goal<'_>,
        is_urgent: bool,
    ) -> Option<NextChange> {
        if !self.knows_its_log() {
            return None;
        }
        let (timeout, voters) = (config.raft.election_ticks as u64, self.members.voters().count());
        let look = Look { group: self, goal, config, now, timeout, voters };
        if !self.members.is_voter(self.me) {
            return self.members.voters().find(|voter| self.is_leader() && look.keeps_up(*voter)).map(NextChange::HandOver);
        }
        if let Some(pending) = self.members.pending.filter(|_| !config.mutant.is(Mutant::TwoVotersAtOnce)) {
            return look.settle().or_else(|| look.take_back(pending)).map(NextChange::Ask);
        }
        let grown = look.promote().map(NextChange::Ask);
        grown.or_else(|| look.move_away()).or_else(|| look.shrink(is_urgent).or_else(|| look.settle()).map(NextChange::Ask))
    }
}

impl Look<'_> {
    /// Ticks since the last message of a member. Followers do not hear each other while they have a leader.
    fn silence(&self, broker: BrokerId) -> u64 {
        let membership = &self.group.membership;
        let contact = membership.contacts.iter().find(|contact| contact.broker == broker);
        contact.map_or(0, |contact| self.group.ticks - contact.heard_at.max(membership.led_at))
    }

    fn is_dead(&self, broker: BrokerId) -> bool {
        let patience = match (self.goal.connected.contains(&broker), self.group.is_leader()) {
            (false, _) => self.timeout / 2,
            (true, true) => self.timeout,
            // Without a leader, replicas only hear each other when they ask for votes.
            (true, false) => 2 * self.timeout,
        };
        self.silence(broker).min(self.group.ticks - self.group.membership.changed_at) > patience
    }

    /// Leader only: whether a member had the whole log within the last election timeout.
    fn keeps_up(&self, broker: BrokerId) -> bool {
        let mut recent = self.group.lag.in_sync(self.now, self.timeout * self.config.raft.tick_ms);
        broker == self.group.me || self.group.confirmed(broker).is_some() && recent.any(|other| other == broker)
    }

    /// Leader only: whether the other voters could commit at once without this one.
    fn is_spare(&self, broker: BrokerId) -> bool {
        self.group.members.voters().filter(|voter| *voter != broker && self.keeps_up(*voter)).count() >= majority(self.voters - 1)
    }

    fn alive(&self) -> usize {
        self.group.members.voters().filter(|voter| !self.is_dead(*voter)).count()
    }

    fn settle(&self) -> Option<VoterChange> {
        let (group, mutant) = (self.group, self.config.mutant);
        group.members.pending.filter(|_| group.is_serving() || group.lacks_only_a_rack())?;
        let has_members = |voter: BrokerId| match group.membership.contacts.iter().find(|contact| contact.broker == voter) {
            Some(contact) => contact.confirmed == (group.term(), group.members.epoch),
            None => group.membership.recording.is_none(),
        };
        let is_ready = |voter: &BrokerId| {
            (has_members(*voter) || mutant.is(Mutant::SettledWithoutMembers))
                && (group.matched(*voter) >= group.membership.covers || mutant.is(Mutant::SettledWithoutEntries))
        };
        (group.members.voters().filter(is_ready).count() >= majority(self.voters)).then(|| VoterChange::Settle(group.term()))
    }

    /// Undoes the pending change if the log has lost its majority by it.
    fn take_back(&self, pending: BrokerId) -> Option<VoterChange> {
        if 2 * self.alive() != self.voters {
            return None;
        }
        if self.group.members.is_voter(pending) {
            return self.is_dead(pending).then_some(VoterChange::Demote(pending));
        }
        self.goal.connected.contains(&pending).then_some(VoterChange::Promote(pending))
    }

    /// Whether the target has enough voters, so that the other replicas may go.
    fn is_target_ready(&self) -> bool {
        let (members, target) = (&self.group.members, self.goal.target);
        let voting = target.iter().filter(|broker| members.is_voter(**broker)).count();
        let needed = self.goal.majority_min(target.len());
        // Old replicas that have lost their vote need not come back first.
        let is_enough = voting == target.len() || needed < majority(target.len()) && voting >= 2 * needed - 1;
        is_enough && target.iter().all(|broker| members.is_voter(*broker) || self.goal.origin.contains(broker))
    }

    fn promote(&self) -> Option<VoterChange> {
        let goal = self.goal;
        let is_wanted =
            |learner: &BrokerId| goal.target.contains(learner) || goal.origin.contains(learner) && !self.is_target_ready();
        let is_ready = |learner: &BrokerId| self.keeps_up(*learner) || self.config.mutant.is(Mutant::VoterWithoutLog);
        let learner =
            self.group.members.learners().filter(is_wanted).filter(|learner| !self.group.is_full(*learner)).find(is_ready);
        learner.filter(|_| self.group.is_serving() || self.group.lacks_only_a_rack()).map(VoterChange::Promote)
    }

    fn move_away(&self) -> Option<NextChange> {
        let (group, target) = (self.group, self.goal.target);
        if !group.is_serving() || !self.is_target_ready() {
            return None;
        }
        let leaving = group.members.voters().filter(|voter| !target.contains(voter) && self.is_spare(*voter));
        let next = leaving.min_by_key(|voter| (*voter == group.me, self.keeps_up(*voter)))?;
        if next != group.me {
            return Some(NextChange::Ask(VoterChange::Demote(next)));
        }
        target.iter().copied().find(|broker| group.members.is_voter(*broker) && self.keeps_up(*broker)).map(NextChange::HandOver)
    }

    fn shrink(&self, is_urgent: bool) -> Option<VoterChange> {
        let (group, goal) = (self.group, self.goal);
        if majority(self.voters) <= goal.majority_min(goal.origin.len().max(goal.target.len())) {
            return None;
        }
        if 2 * self.alive() == self.voters {
            let dead = group.members.voters().filter(|voter| self.is_dead(*voter));
            return dead.min_by_key(|voter| goal.connected.contains(voter)).map(VoterChange::Demote);
        }
        let lags = |voter: BrokerId| group.lag.times(voter).is_some_and(|(_, at)| self.now > at.plus_ms(goal.lag_ms_max));
        let is_out = |voter: &BrokerId| {
            self.silence(*voter) >= SILENT_TIMEOUTS * self.timeout || lags(*voter) || is_urgent && self.is_dead(*voter)
        };
        let out = group
            .members
            .voters()
            .filter(|voter| is_out(voter) || group.blocks_records(self.config, *voter))
            .find(|voter| self.is_spare(*voter));
        out.filter(|_| group.is_serving()).map(VoterChange::Demote)
    }
}
