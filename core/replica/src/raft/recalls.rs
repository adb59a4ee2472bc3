//! Brings back the replicas of a broker that lost its disk.
//!
//! A broker that lost its disk has the same raft id as before, but it has forgotten its votes and the entries that it
//! acknowledged. If it took part as if nothing had happened, a term could have two leaders, and an acknowledged entry could be
//! lost. So its replicas first *ask all other voters* of their group what they may have promised. Until all have answered, a
//! replica does not vote, does not run for leader, and acknowledges nothing.
//!
//! A replica that lost its disk asks every other voter for its Raft term and its log end, including entries that are only in
//! memory. The replica needs two complete rounds of answers in a row, during which no voter has restarted. Then all voters were
//! running at some moment between the rounds, and the second answers cover their state at that moment. These answers limit the
//! votes and acknowledgements that the replica can have forgotten:
//! - *Votes.* A candidate stores its term before it asks for votes, and every candidate is one of the voters that answered. So
//!   the lost replica voted in no term above the highest one in the answers, `T`. The replica continues in `T` as if it had voted
//!   for itself.
//! - *Entries.* For each entry that the lost replica had acknowledged, one of three things holds at that moment. The entry was
//!   committed, so another voter has it on disk (unless it was the only voter). Or its leader still led and had it in memory. Or
//!   no leader can count the acknowledgement any more. Logs only move forward in Raft's order (last term, then last index). So an
//!   entry that still counts is not after the highest log end in the answers, the *floor*. A candidate whose log reaches the
//!   floor has that entry. If its last term is the floor's, Raft's log matching guarantees this. If its last term is later, the
//!   leader of that term had the entry, because it was elected under the same rule.
//!
//! When all voters have answered, the replica that lost its disk follows the leader, and acknowledges the entries that it has on
//! disk. The highest log end that a voter reported is the replica's *floor*. Until its own log reaches the floor, it does not run
//! for leader, and votes only for candidates whose log reaches the floor. After that it is a normal replica again.
//!
//! A replica that lost its disk must ask the other voters twice: one round of questions is not enough. The voters answer at
//! different times, so one round can miss a committed entry. For example, a follower answers before it receives the entry. The
//! leader then commits the entry, counting that follower and the lost disk. Then a power cut removes the entry from the leader's
//! memory, and the leader answers without it, too.
//!
//! A replica that lost its disk might never reach its *floor*, the highest log end that the other voters reported. The entry
//! there may have been uncommitted, and then lost in a power cut. So the replica keeps asking while its log is below the floor.
//! Every floor that it learns is safe, so it uses the lowest.
//!
//! A broker may have sent acknowledgements or vote requests just before it lost its disk. After its restart, it asks each voter
//! for its term and log end. The old messages can't arrive after that question and make the answer outdated. The reason is that
//! the network layer never delivers a message from before a restart after a later one (`net/src/peer.rs`).
//!
//! **Replica sets that change.** If a change of the voters is under way, the replica that lost its disk asks both the old and the
//! new voters for their terms and log ends. They answer only if they know the same replica set. When the set changes, the replica
//! begins its questions again. A partition's replica also waits until its broker has replicated the controller's log up to the
//! record that registers its new data folder. Then the replica knows every replica set that it knew before the loss. If it was
//! the only voter, no other replica is sure to have all committed records, and the partition waits for an unclean election.
//!
//! **New clusters.** A broker with an empty disk can't tell whether it has lost its disk or the cluster is new. So at first its
//! replica of the controller's log may not vote. The replica asks the other voters. If all answer that they have no Raft state
//! either, the cluster is new and the replica may vote (it is *born*). After [`BOOTSTRAP_WAIT_MS`], the replica stops waiting for
//! one silent voter, if the others are a majority and none has reported Raft state. It never goes on without two voters: both
//! would later seem to have lost their disks, and earlier releases then wait for each other. The replica stores the data folder ids of
//! the voters that answered that they have no state. If one of these voters asks later, the replica allows it to vote, too. That
//! is safe, because such a voter can't have voted or acknowledged entries in the meantime.
//!
//! **Several lost disks.** Another voter may answer that it has lost its promises too. That counts as an answer if all such replicas
//! are fewer than half of the voters. Every majority that has elected a leader or committed an entry then has a voter that
//! remembers it. And a candidate or leader that has lost its disk counts no old vote or acknowledgement any more.
//!
//! **A lost majority.** If half of the voters or more lose their disks, the others can't tell them all their promises, and the group
//! can't elect a leader. The operator may *force* the questions. They then go to all members, and one answer with a log is enough. So
//! the floor is the end of the longest log that is left. If a learner has that log, it runs for leader and hands over. Each lost voter
//! has answered from an empty disk, so no earlier majority still runs somewhere.

use super::recall::{Ask, RecallMessage, Told};
use crate::ids::{BrokerId, Index, LogId, Term};
use crate::limits::{BOOTSTRAP_WAIT_MS, RECALL_AGAIN_MS, RECALL_ITEMS_MAX, RECALL_RETRY_MS};
use crate::log::{Position, Promises};
use crate::mutant::Mutant;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Instant;
use ottla_base::voters::LOST_MAJORITY_TERMS;

/// The result of the answers about a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Outcome {
    /// Not all voters have answered: continue to ask.
    Open,
    /// The group is new. Lists the voters that knew nothing either, with the ids of their data folders.
    Birth(Vec<(BrokerId, u64)>),
    /// The lost replica voted in no term above `term` and acknowledged no entry after `floor`. A group without other voters gets
    /// this result at once and begins with an empty log.
    Known { term: Term, floor: Position },
}

#[derive(Debug, Clone, Copy)]
struct Answer {
    told: Told,
    folder: u64,
    life: u64,
}

/// The questions about one group.
#[derive(Debug)]
struct Inquiry {
    others: Vec<BrokerId>,
    /// Number of the current round.
    round: u32,
    answers: SortedMap<BrokerId, Answer>,
    /// The start of each voter (a random number) in the last round, if all had answered.
    lives: Option<SortedMap<BrokerId, u64>>,
    /// The first question goes out at this time or later.
    begins_at: Instant,
    /// Whether a voter answered that the group has a past.
    has_past: bool,
    /// Whether the questions have begun.
    is_asked: bool,
    /// The epoch of the members.
    epoch: u64,
    /// So many of the others may have lost their promises too.
    forgetful_max: usize,
    /// If the questions are forced: the others whose promises count.
    forced: Option<Vec<BrokerId>>,
}

/// All open questions of this broker.
#[derive(Debug)]
pub(super) struct Recalls {
    /// A random number that identifies this start of the broker.
    life: u64,
    began_at: Instant,
    inquiries: SortedMap<LogId, Inquiry>,
    /// Questions for the next round of the engine.
    urgent: SortedSet<(BrokerId, LogId)>,
    ask_at: Instant,
    /// If the operator allows forced questions: the groups that have just gone on without a majority.
    pub forced: Option<Vec<LogId>>,
}

impl Recalls {
    pub(super) fn new(life: u64, now: Instant) -> Recalls {
        Recalls { life, began_at: now, inquiries: SortedMap::new(), urgent: SortedSet::new(), ask_at: now, forced: None }
    }

    /// The number that identifies this start of the broker.
    pub(super) fn life(&self) -> u64 {
        self.life
    }

    /// Whether there are no open questions.
    pub(super) fn is_empty(&self) -> bool {
        self.inquiries.is_empty()
    }

    /// Groups with open questions.
    pub(super) fn groups(&self) -> impl Iterator<Item = LogId> {
        self.inquiries.keys().copied()
    }

    /// Opens the questions about a group; they go out when its replica exists. A replica that takes part already (`is_mute` is
    /// false) waits a while, because it may catch up by itself.
    pub(super) fn begin(&mut self, log_id: LogId, others: Vec<BrokerId>, is_mute: bool) {
        let begins_at = if is_mute { self.began_at } else { self.began_at.plus_ms(RECALL_AGAIN_MS) };
        let answers = SortedMap::new();
        let inquiry = Inquiry {
            others,
            round: 1,
            answers,
            lives: None,
            begins_at,
            has_past: false,
            is_asked: false,
            epoch: 0,
            forgetful_max: 0,
            forced: None,
        };
        self.inquiries.insert(log_id, inquiry);
    }

    /// Queues the first questions about a group, because its replica exists. Returns true if the group has no other voters to
    /// ask.
    pub(super) fn made(&mut self, log_id: LogId) -> bool {
        let Some(inquiry) = self.inquiries.get_mut(&log_id).filter(|inquiry| !inquiry.is_asked) else { return false };
        inquiry.is_asked = true;
        self.urgent.extend(inquiry.others.iter().map(|other| (*other, log_id)));
        inquiry.others.is_empty()
    }

    /// Starts over with all questions about a group, after a pause.
    pub(super) fn again(&mut self, log_id: LogId, now: Instant) {
        if let Some(inquiry) = self.inquiries.get_mut(&log_id) {
            inquiry.begins_at = now.plus_ms(RECALL_AGAIN_MS);
            inquiry.lives = None;
            inquiry.next_round();
        }
    }

    /// Starts over with the questions about a group whose members have changed.
    pub(super) fn members_changed(&mut self, log_id: LogId, others: Vec<BrokerId>, epoch: u64) {
        if let Some(inquiry) = self.inquiries.get_mut(&log_id) {
            self.urgent.extend(others.iter().map(|other| (*other, log_id)));
            (inquiry.others, inquiry.epoch, inquiry.has_past, inquiry.lives) = (others, epoch, true, None);
            inquiry.forced = None;
            inquiry.next_round();
        }
    }

    /// Starts over with forced questions to all these other members, unless they are forced already.
    pub(super) fn force(&mut self, log_id: LogId, all: impl Iterator<Item = BrokerId>) {
        let Some(inquiry) = self.inquiries.get(&log_id).filter(|inquiry| inquiry.forced.is_none()) else { return };
        let witnesses = inquiry.others.clone();
        self.members_changed(log_id, all.collect(), inquiry.epoch);
        self.inquiries.entry(log_id).and_modify(|inquiry| inquiry.forced = Some(witnesses));
    }

    /// Ends the questions about a group.
    pub(super) fn end(&mut self, log_id: LogId) {
        self.inquiries.remove(&log_id);
    }

    /// Whether another broker said that the group has a past.
    pub(super) fn has_past(&self, log_id: LogId) -> bool {
        self.inquiries.get(&log_id).is_some_and(|inquiry| inquiry.has_past)
    }

    /// A voter whose answer about this group is missing.
    pub(super) fn waits_for(&self, log_id: LogId) -> Option<BrokerId> {
        let inquiry = self.inquiries.get(&log_id)?;
        inquiry
            .others
            .iter()
            .copied()
            .filter(|other| !inquiry.has_told(*other))
            .min_by_key(|other| inquiry.answers.contains_key(other))
    }

    /// A peer has connected: asks it what it has not answered.
    pub(super) fn peer_up(&mut self, peer: BrokerId) {
        let open = self.inquiries.iter().filter(|(_, inquiry)| inquiry.others.contains(&peer) && !inquiry.has_told(peer));
        self.urgent.extend(open.map(|(log_id, _)| (peer, *log_id)));
    }

    /// A peer asks about a group with open questions here. So it is reachable, and gets these questions too.
    pub(super) fn peer_asks(&mut self, peer: BrokerId, log_id: LogId) {
        let inquiry = self.inquiries.get(&log_id);
        if inquiry.is_some_and(|inquiry| inquiry.others.contains(&peer) && !inquiry.answers.contains_key(&peer)) {
            self.urgent.insert((peer, log_id));
        }
    }

    /// Repeats the questions without an answer when their time has come, and returns true then.
    pub(super) fn tick(&mut self, now: Instant) -> bool {
        if self.inquiries.is_empty() || now < self.ask_at {
            return false;
        }
        self.ask_at = now.plus_ms(RECALL_RETRY_MS);
        for (log_id, inquiry) in &self.inquiries {
            let missing = inquiry.others.iter().filter(|other| !inquiry.has_told(**other));
            self.urgent.extend(missing.map(|other| (*other, *log_id)));
        }
        true
    }

    /// Whether [`Recalls::questions`] would return anything.
    pub(super) fn has_questions(&self) -> bool {
        !self.urgent.is_empty()
    }

    /// Takes out the questions to send now. `replica` returns whether a group's replica takes no part yet and where its durable
    /// log ends, or `None` if it does not exist yet.
    pub(super) fn questions(
        &mut self,
        now: Instant,
        folder: u64,
        replica: impl Fn(LogId) -> Option<(bool, Index)>,
    ) -> Vec<(BrokerId, RecallMessage)> {
        let mut asked: SortedMap<BrokerId, Vec<Ask>> = SortedMap::new();
        for (to, log_id) in core::mem::take(&mut self.urgent) {
            let Some(inquiry) = self.inquiries.get(&log_id).filter(|inquiry| inquiry.begins_at <= now) else { continue };
            let Some((is_mute, last)) = replica(log_id) else { continue };
            asked.entry(to).or_default().push(Ask {
                log_id,
                round: inquiry.round,
                last,
                is_mute,
                is_forced: inquiry.forced.is_some(),
                epoch: inquiry.epoch,
            });
        }
        let mut messages = Vec::new();
        for (to, asked) in asked {
            for part in asked.chunks(RECALL_ITEMS_MAX) {
                messages.push((to, RecallMessage::Ask { folder, life: self.life, asked: part.to_vec() }));
            }
        }
        messages
    }

    /// Notes the answer of a peer to the question of `round`.
    pub(super) fn told(&mut self, from: BrokerId, (folder, life): (u64, u64), log_id: LogId, round: u32, told: Told) {
        let Some(inquiry) = self.inquiries.get_mut(&log_id) else { return };
        if inquiry.round == round && inquiry.others.contains(&from) {
            inquiry.has_past |= matches!(told, Told::Something { .. } | Told::Past);
            inquiry.answers.insert(from, Answer { told, folder, life });
        }
    }

    /// The group has so many voters, without one whose vote is changing.
    pub(super) fn set_voters(&mut self, log_id: LogId, voters: usize) {
        self.inquiries.entry(log_id).and_modify(|inquiry| inquiry.forgetful_max = voters.saturating_sub(3) / 2);
    }

    /// The result so far. `promises` are those of the replica on this broker.
    pub(super) fn outcome(&mut self, log_id: LogId, promises: Promises, now: Instant, mutant: Mutant) -> Outcome {
        let began_at = self.began_at;
        let Some(inquiry) = self.inquiries.get_mut(&log_id) else { return Outcome::Open };
        if promises == Promises::Unknown && log_id == LogId::CONTROLLER && self.forced.is_none() {
            let is_late = now >= began_at.plus_ms(BOOTSTRAP_WAIT_MS);
            if let Some(with) = inquiry.birth(is_late, mutant) {
                return Outcome::Birth(with);
            }
        }
        let Some(known) = inquiry.known() else { return Outcome::Open };
        let lives = inquiry.answers.iter().map(|(other, answer)| (*other, answer.life)).collect();
        if inquiry.lives.as_ref() == Some(&lives) || inquiry.others.is_empty() {
            if promises == Promises::Unknown && inquiry.has_lost_majority() {
                self.forced.iter_mut().for_each(|logs| logs.push(log_id));
            }
            return known;
        }
        inquiry.lives = Some(lives);
        inquiry.next_round();
        self.urgent.extend(inquiry.others.iter().map(|other| (*other, log_id)));
        Outcome::Open
    }
}

impl Inquiry {
    fn next_round(&mut self) {
        self.round = self.round.wrapping_add(1);
        self.answers.clear();
    }

    fn has_told(&self, other: BrokerId) -> bool {
        self.answers.get(&other).is_some_and(|answer| matches!(answer.told, Told::Something { .. }))
    }

    /// Whether the group is new, with the other voters that knew nothing.
    fn birth(&self, is_late: bool, mutant: Mutant) -> Option<Vec<(BrokerId, u64)>> {
        let is_told = |answer: &Answer| matches!(answer.told, Told::Something { is_birth: true, .. });
        if self.answers.values().any(is_told) {
            // It names no voters that it counted itself: it relies on another replica's word, and must not pass it on.
            return Some(Vec::new());
        }
        if self.has_past {
            return None;
        }
        let blank = self.answers.iter().filter(|(_, answer)| answer.told == Told::Nothing);
        let blank: Vec<(BrokerId, u64)> = blank.map(|(other, answer)| (*other, answer.folder)).collect();
        let voters = self.others.len() + 1;
        let missing = self.others.len() - blank.len();
        let may_be_missing = 2 * missing < voters && (missing == 1 || mutant.is(Mutant::TwoFoundersMissing));
        (missing == 0 || (is_late && may_be_missing)).then_some(blank)
    }

    /// The common result, if all other voters have answered.
    fn known(&self) -> Option<Outcome> {
        let mut term = Term::BIRTH;
        let mut floor = Position { term: Term::BIRTH, index: Index::BIRTH };
        let mut may_forget = if self.forced.is_some() { self.others.len().saturating_sub(1) } else { self.forgetful_max };
        for other in &self.others {
            match self.answers.get(other)?.told {
                Told::Something { term: its, last, .. } => (term, floor) = (term.max(its), floor.max(last)),
                Told::Past => may_forget = may_forget.checked_sub(1)?,
                Told::Nothing => return None,
            }
        }
        let skipped = if self.has_lost_majority() { LOST_MAJORITY_TERMS } else { 0 };
        Some(Outcome::Known { term: Term(term.0 + skipped).min(Term::MAX), floor })
    }

    fn has_lost_majority(&self) -> bool {
        self.forced.iter().flatten().filter(|other| !self.has_told(**other)).count() > self.forgetful_max
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::LogId;

    const GROUP: LogId = LogId(7);

    fn at(ms: u64) -> Instant {
        Instant(1_000_000).plus_ms(ms)
    }

    fn recalls(log_id: LogId) -> Recalls {
        let mut recalls = Recalls::new(5, at(0));
        recalls.begin(log_id, vec![BrokerId(1), BrokerId(2)], true);
        assert!(!recalls.made(log_id), "there are others");
        recalls
    }

    fn something(term: u64, last: (u64, u64)) -> Told {
        let last = Position { term: Term(last.0), index: Index(last.1) };
        Told::Something { term: Term(term), last, is_birth: false }
    }

    /// The brokers that it asks now, and the number of the round.
    fn asked(recalls: &mut Recalls, now: Instant) -> Vec<(i32, u32)> {
        let questions = recalls.questions(now, 9, |_| Some((true, Index::BIRTH)));
        let all = questions.into_iter().map(|(to, message)| match message {
            RecallMessage::Ask { asked, .. } => (to.0, asked[0].round),
            RecallMessage::Tell { .. } => panic!("a question"),
        });
        all.collect()
    }

    fn outcome(recalls: &mut Recalls) -> Outcome {
        recalls.outcome(GROUP, Promises::Unknown, at(1), Mutant::None)
    }

    #[test]
    fn all_other_voters_must_answer_twice_without_a_restart() {
        let mut recalls = recalls(GROUP);
        assert_eq!(asked(&mut recalls, at(0)), [(1, 1), (2, 1)]);
        recalls.told(BrokerId(9), (0, 99), GROUP, 1, something(8, (8, 99)));
        assert!(!recalls.has_past(GROUP), "a broker that is no voter cannot answer");
        recalls.told(BrokerId(1), (0, 11), GROUP, 1, something(3, (3, 50)));
        assert_eq!(outcome(&mut recalls), Outcome::Open, "one answer is missing");
        recalls.told(BrokerId(2), (0, 22), GROUP, 1, something(4, (2, 90)));
        assert_eq!(outcome(&mut recalls), Outcome::Open, "there was only one round");
        assert_eq!(asked(&mut recalls, at(0)), [(1, 2), (2, 2)]);
        recalls.told(BrokerId(1), (0, 11), GROUP, 2, something(3, (3, 51)));
        recalls.told(BrokerId(2), (0, 23), GROUP, 2, something(4, (2, 80)));
        assert_eq!(outcome(&mut recalls), Outcome::Open, "one voter has restarted");
        recalls.told(BrokerId(1), (0, 11), GROUP, 3, something(3, (3, 52)));
        recalls.told(BrokerId(1), (0, 11), GROUP, 2, something(9, (9, 9)));
        recalls.told(BrokerId(2), (0, 23), GROUP, 3, something(4, (2, 80)));
        let floor = Position { term: Term(3), index: Index(52) };
        assert_eq!(outcome(&mut recalls), Outcome::Known { term: Term(4), floor });
    }

    #[test]
    fn a_voter_without_an_answer_is_asked_again() {
        let mut recalls = recalls(GROUP);
        asked(&mut recalls, at(0));
        assert!(recalls.tick(at(0)));
        assert_eq!(asked(&mut recalls, at(0)), [(1, 1), (2, 1)]);
        recalls.told(BrokerId(1), (0, 11), GROUP, 1, something(3, (3, 50)));
        recalls.told(BrokerId(2), (0, 22), GROUP, 1, Told::Past);
        assert!(!recalls.tick(at(RECALL_RETRY_MS - 1)));
        assert!(recalls.tick(at(RECALL_RETRY_MS)));
        assert_eq!(asked(&mut recalls, at(RECALL_RETRY_MS)), [(2, 1)], "the other voter knew nothing yet");
        assert_eq!(recalls.waits_for(GROUP), Some(BrokerId(2)));
        recalls.peer_up(BrokerId(1));
        recalls.peer_up(BrokerId(2));
        assert_eq!(asked(&mut recalls, at(RECALL_RETRY_MS)), [(2, 1)]);
    }

    #[test]
    fn a_replica_below_its_floor_asks_again_after_a_while() {
        let mut recalls = recalls(GROUP);
        recalls.again(GROUP, at(0));
        recalls.tick(at(0));
        assert_eq!(asked(&mut recalls, at(RECALL_AGAIN_MS - 1)), []);
        recalls.tick(at(RECALL_AGAIN_MS));
        assert_eq!(asked(&mut recalls, at(RECALL_AGAIN_MS)), [(1, 2), (2, 2)]);
        // A replica that was below its floor at startup waits too, and may have caught up by then.
        let mut recalls = Recalls::new(5, at(0));
        recalls.begin(GROUP, vec![BrokerId(1)], false);
        assert!(!recalls.made(GROUP));
        assert_eq!(asked(&mut recalls, at(RECALL_AGAIN_MS - 1)), []);
        recalls.tick(at(RECALL_AGAIN_MS));
        assert_eq!(asked(&mut recalls, at(RECALL_AGAIN_MS)), [(1, 1)]);
    }

    #[test]
    fn a_broker_that_asks_gets_questions_too() {
        let mut recalls = recalls(GROUP);
        asked(&mut recalls, at(0));
        recalls.peer_asks(BrokerId(1), GROUP);
        recalls.peer_asks(BrokerId(9), GROUP);
        assert_eq!(asked(&mut recalls, at(0)), [(1, 1)], "the other broker is no voter of the group");
        recalls.told(BrokerId(1), (0, 11), GROUP, 1, Told::Past);
        recalls.peer_asks(BrokerId(1), GROUP);
        assert_eq!(asked(&mut recalls, at(0)), [], "it has answered");
    }

    #[test]
    fn without_other_voters_the_log_begins_empty() {
        let mut recalls = Recalls::new(5, at(0));
        recalls.begin(GROUP, Vec::new(), true);
        assert!(recalls.made(GROUP), "there is no other voter");
        let floor = Position { term: Term::BIRTH, index: Index::BIRTH };
        assert_eq!(outcome(&mut recalls), Outcome::Known { term: Term::BIRTH, floor });
    }

    #[test]
    fn a_message_holds_many_questions_but_has_a_bound() {
        let mut recalls = Recalls::new(5, at(0));
        for log_id in 0..=RECALL_ITEMS_MAX as u64 {
            recalls.begin(LogId(7 + log_id), vec![BrokerId(1)], true);
            recalls.made(LogId(7 + log_id));
        }
        let questions = recalls.questions(at(0), 9, |_| Some((true, Index::BIRTH)));
        let counts = questions.iter().map(|(_, message)| match message {
            RecallMessage::Ask { asked, .. } => asked.len(),
            RecallMessage::Tell { .. } => 0,
        });
        assert_eq!(counts.collect::<Vec<_>>(), [RECALL_ITEMS_MAX, 1]);
    }

    #[test]
    fn a_new_cluster_begins_when_all_voters_or_after_a_wait_all_but_one_know_nothing() {
        let birth = |told: [Option<Told>; 2], ms| {
            let mut recalls = recalls(LogId::CONTROLLER);
            for (broker, told) in [1, 2].into_iter().zip(told) {
                if let Some(told) = told {
                    recalls.told(BrokerId(broker), (broker.unsigned_abs().into(), 11), LogId::CONTROLLER, 1, told);
                }
            }
            match recalls.outcome(LogId::CONTROLLER, Promises::Unknown, at(ms), Mutant::None) {
                Outcome::Birth(with) => Some(with.len()),
                Outcome::Open | Outcome::Known { .. } => None,
            }
        };
        let nothing = Some(Told::Nothing);
        assert_eq!(birth([nothing, nothing], 0), Some(2));
        assert_eq!(birth([nothing, None], BOOTSTRAP_WAIT_MS - 1), None);
        assert_eq!(birth([nothing, None], BOOTSTRAP_WAIT_MS), Some(1));
        assert_eq!(birth([None, None], BOOTSTRAP_WAIT_MS), None, "one voter is no majority");
        assert_eq!(birth([nothing, Some(something(1, (1, 1)))], BOOTSTRAP_WAIT_MS), None, "a voter knows something");
        assert_eq!(birth([nothing, Some(Told::Past)], BOOTSTRAP_WAIT_MS), None, "a voter heard that the group has a past");
        let last = Position { term: Term::BIRTH, index: Index::BIRTH };
        let with_me = Told::Something { term: Term::BIRTH, last, is_birth: true };
        assert_eq!(birth([Some(with_me), None], 0), Some(0), "born on another's word, which it does not pass on");
    }

    #[test]
    fn only_a_minority_may_have_lost_its_promises() {
        let recovers = |(voters, lost): (i32, i32)| {
            let (mut recalls, last) = (Recalls::new(1, Instant(0)), Position { term: Term(7), index: Index(9) });
            recalls.begin(GROUP, (1..voters).map(BrokerId).collect(), true);
            recalls.set_voters(GROUP, voters.try_into().expect("few"));
            let [_, outcome] = [1, 2].map(|round| {
                for other in 1..voters {
                    let told = if other < lost { Told::Past } else { Told::Something { term: Term(8), last, is_birth: false } };
                    recalls.told(BrokerId(other), (1, 1), GROUP, round, told);
                }
                recalls.outcome(GROUP, Promises::Unknown, Instant(0), Mutant::None)
            });
            outcome == Outcome::Known { term: Term(8), floor: last }
        };
        assert_eq!([(2, 1), (5, 2), (6, 2), (7, 3)].map(recovers), [true; 4]);
        assert_eq!([(3, 2), (4, 2), (5, 3), (6, 3)].map(recovers), [false; 4]);
    }
}
