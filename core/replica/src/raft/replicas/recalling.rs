//! A broker that lost its disk asks the other voters about its earlier votes and acknowledgements. This file sends those
//! questions, answers them on the other voters, and acts on the answers. `raft/recalls.rs` explains the protocol.

use super::Replicas;
use crate::ids::{BrokerId, LogId, Term};
use crate::limits::RECALL_ITEMS_MAX;
use crate::log::Promises;
use crate::mutant::Mutant;
use crate::raft::MessageKind;
use crate::raft::RaftGroup;
use crate::raft::recall::{Ask, RecallMessage, Tell};
use crate::raft::recalls::Outcome;
use crate::time::Now;
use bytes::Bytes;

/// Replicas on this broker that do not know all their promises.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Recalling {
    /// Replicas that take no part in raft yet, because not all other voters have answered.
    pub asking: usize,
    /// Replicas that follow, but whose log is still shorter than what they may have acknowledged.
    pub below: usize,
    /// One of the brokers whose answers are missing.
    pub waits_for: Option<BrokerId>,
    /// Replicas that caught up and have all their rights again, since this broker started.
    pub recalled: u64,
    /// Replicas that begin with an empty log, because no other broker has a copy.
    pub lost: u64,
    /// Whether another broker knows this one, so its data folder is not that of a new cluster.
    pub has_past: bool,
}

impl Replicas {
    /// The random id of this broker's data folder. 0 if the folder is older than such ids.
    #[must_use]
    pub fn folder(&self) -> u64 {
        self.meta.state().folder
    }

    /// Whether the meta log has that id on disk.
    #[must_use]
    pub fn is_folder_durable(&self) -> bool {
        self.meta.round_durable() > 0
    }

    /// Replicas on this broker that do not know all their promises.
    #[must_use]
    pub fn recalling(&self) -> Recalling {
        self.recalling
    }

    /// Prepares the questions about a group that does not know all its promises. Called before the group is added.
    pub(super) fn begin_recall(&mut self, group: &RaftGroup) {
        if group.promises() != Promises::Known {
            self.recalls.begin(group.id(), group.witnesses(), group.promises() == Promises::Unknown);
            if group.members().epoch > 0 {
                self.recalls.members_changed(group.id(), group.witnesses(), group.members().epoch);
            }
        }
    }

    /// The controller has sent the highest term that partitions had reached in the data folders that this broker lost. Replicas
    /// without other voters whose log was lost begin in that term, because clients ignore a leader with a smaller epoch than the
    /// one they know.
    pub fn lost_term_known(&mut self, now: Now, term: Term) {
        self.lost_term = Some(term);
        for id in self.recalls.groups().collect::<Vec<_>>() {
            self.conclude(now, id);
        }
    }

    /// Allows [`Replicas::force_recalls`]. The broker then founds no new cluster.
    #[doc(hidden)]
    pub fn allow_lost_majorities(&mut self) {
        self.recalls.forced.get_or_insert_default();
    }

    /// Forces the questions of the groups whose members have such an epoch. Returns those that have just gone on without a majority.
    #[doc(hidden)]
    pub fn force_recalls(&mut self, is_decided: impl Fn(LogId, u64) -> bool) -> Vec<LogId> {
        let Some(forced) = self.recalls.forced.as_mut().map(core::mem::take) else { return Vec::new() };
        for id in self.recalls.groups().collect::<Vec<_>>() {
            if let Some(members) =
                self.groups.get(&id).map(|group| group.members()).filter(|members| is_decided(id, members.epoch))
            {
                self.recalls.force(id, members.brokers().filter(|broker| *broker != self.config.broker));
            }
        }
        forced
    }

    /// Handles a question or an answer of another broker.
    pub(super) fn recall_message(&mut self, now: Now, from: BrokerId, body: Bytes) {
        match RecallMessage::decode(body) {
            None => self.dropped.frames += 1,
            Some(RecallMessage::Ask { folder, life, asked }) => self.asked(from, folder, life, &asked),
            Some(RecallMessage::Tell { folder, life, teller, told }) => {
                // The answer belongs to a question from before the last restart.
                if life != self.recalls.life() {
                    return;
                }
                for Tell { log_id, round, told } in told {
                    self.recalls.told(from, (folder, teller), log_id, round, told);
                    // The replica may have caught up before the next count.
                    self.recalling.has_past |= self.recalls.has_past(log_id);
                    self.conclude(now, log_id);
                }
            }
        }
    }

    /// Answers another broker's questions.
    fn asked(&mut self, from: BrokerId, folder: u64, life: u64, asked: &[Ask]) {
        let mut told = Vec::new();
        for ask in asked {
            let Some(group) = self.groups.get_mut(&ask.log_id) else {
                // Each shard gets the whole question.
                self.dropped.unknown_log += u64::from(self.shard.is_alone());
                continue;
            };
            let has_past = self.recalls.has_past(ask.log_id);
            self.throttle.forget(ask.log_id, from);
            let differs = ask.epoch != group.members().epoch;
            if differs {
                group.tell_members(from);
            } else if let Some(answer) = group.tell(from, folder, has_past, ask.is_forced) {
                told.push(Tell { log_id: ask.log_id, round: ask.round, told: answer });
            }
            if !differs {
                self.recalls.peer_asks(from, ask.log_id);
            }
            if group.forget_follower(&self.config, from, ask.last, ask.is_mute) || differs {
                self.touch(ask.log_id);
            }
        }
        assert!(told.len() <= RECALL_ITEMS_MAX, "no more answers than questions");
        if !told.is_empty() {
            let message = RecallMessage::Tell { folder: self.folder(), life, teller: self.recalls.life(), told };
            self.outbox.other(from, MessageKind::Recall.number(), message.encode());
        }
    }

    /// Acts on the answers about a group, if they are complete.
    fn conclude(&mut self, now: Now, id: LogId) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        let may_be_outdated = id != LogId::CONTROLLER && self.lost_term.is_none();
        if may_be_outdated || group.has_followers() && group.members().depends_on(self.config.broker) {
            return;
        }
        let is_alone = id != LogId::CONTROLLER && !group.has_followers();
        let begins_anew = !is_alone || self.config.mutant.is(Mutant::LostEpochForgotten);
        let lost_term = if begins_anew { Some(Term::BIRTH) } else { self.lost_term };
        let Some(lost_term) = lost_term.filter(|_| group.is_made()) else { return };
        let before = group.promises();
        if before == Promises::Known && !self.config.mutant.is(Mutant::LateRecallTaken) {
            // The replica caught up while it was asking again.
            return;
        }
        if !self.config.mutant.is(Mutant::TwoFoundersMissing) {
            self.recalls.set_voters(id, group.members().settled_voters().count());
        }
        let round = match self.recalls.outcome(id, before, now.monotonic, self.config.mutant) {
            Outcome::Open => return,
            Outcome::Birth(with) => {
                self.recalls.end(id);
                group.be_born(&self.config, with, &mut self.meta)
            }
            Outcome::Known { term, floor } => {
                self.recalls.again(id, now.monotonic);
                group.recall(&self.config, term.max(lost_term), floor, &mut self.meta)
            }
        };
        if before == Promises::Unknown {
            self.recalling.lost += u64::from(!group.has_followers());
            self.waiting.push_back((round, id));
        }
        self.touch(id);
    }

    /// Asks the brokers again that have not answered, and updates the counters.
    pub(super) fn tick_recalls(&mut self, now: Now) {
        let was_empty = self.recalling.asking + self.recalling.below == 0;
        if self.recalls.is_empty() && was_empty {
            return;
        }
        let is_time = self.recalls.tick(now.monotonic);
        if !is_time && !self.recalls.is_empty() {
            return;
        }
        let (mut asking, mut below, mut waits_for) = (0, 0, None);
        for id in self.recalls.groups().collect::<Vec<_>>() {
            match self.group(id).map_or(Promises::Known, RaftGroup::promises) {
                Promises::Known => {
                    self.recalls.end(id);
                    self.recalling.recalled += 1;
                }
                Promises::Unknown => {
                    asking += 1;
                    waits_for = waits_for.or_else(|| self.recalls.waits_for(id));
                    // In a new cluster, a timeout may decide.
                    self.conclude(now, id);
                }
                Promises::Bounded(_) => below += 1,
            }
        }
        let has_past = self.recalling.has_past || self.recalls.groups().any(|id| self.recalls.has_past(id));
        self.recalling = Recalling { asking, below, waits_for, has_past, ..self.recalling };
    }

    /// Begins to ask about replicas that were just created. A replica without other voters decides at once.
    pub(super) fn begin_asking(&mut self, now: Now, made: &[LogId]) {
        for id in made {
            if self.recalls.made(*id) {
                self.conclude(now, *id);
            }
        }
    }

    /// Sends the questions that are due.
    pub(super) fn ask_to_recall(&mut self, now: Now) {
        if !self.recalls.has_questions() {
            return;
        }
        let groups = &self.groups;
        let replica = |id: LogId| {
            let group = groups.get(&id).filter(|group| group.is_made())?;
            (group.promises() != Promises::Known).then(|| (group.promises() == Promises::Unknown, group.durable_end()))
        };
        for (to, message) in self.recalls.questions(now.monotonic, self.meta.state().folder, replica) {
            self.outbox.other(to, MessageKind::Recall.number(), message.encode());
        }
    }
}
