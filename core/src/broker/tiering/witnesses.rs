//! Has the leader ask the other replicas, its *witnesses*, whether their own stores have a remote segment.
//!
//! One path on three machines is three stores, and no setting shows that. So the leader holds an *inquiry* before it lets a segment
//! leave the disks, before a new replica gets its vote, and before it gives up records. It also holds one after each upload and
//! each restart of a broker, so that the operator learns early. `verdicts` acts on the answers.
//!
//! A replica that is away can't be asked. Local retention goes on without it while two brokers see the objects, which shows that
//! the store is shared. Another broker stands in if the partition has no second one.

use super::Broker;
use super::checking::Asker;
use super::message::{Message, STORE_MESSAGE};
use crate::controller::REMOTE_CHECK_LEVEL;
use crate::ids::{BrokerId, Index, LogId, Offset, Term};
use crate::log::{RemoteSegment, SegmentId};
use crate::mutant::Mutant;
use crate::raft::RaftGroup;
use crate::random::keyed;
use crate::remote::{Finding, Scope};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now};

/// A partition without news has an inquiry once in so many looks.
const LOOKS_PER_AUDIT: u64 = 20;
/// Milliseconds after which the log names a witness that has not answered.
const ANSWER_MS: u64 = 120_000;

/// The knowledge of a leader about the stores of one partition, in one term.
#[derive(Debug)]
pub(super) struct Watch {
    term: Term,
    inquiry: Option<Inquiry>,
    /// The newest segment and the epoch of the members at the last audit.
    audited: Option<(SegmentId, u64)>,
    /// All witnesses have shown the objects before this offset.
    pub(super) proven: Offset,
    /// The greatest value that `proven` has had. An entry may be deleting the local copies before it.
    pub(super) released: Offset,
    /// Brokers that saw as much as any other in the last inquiry.
    pub(super) vouched: Vec<BrokerId>,
    pub(super) doubt: Option<Doubt>,
    /// An offset in each object that the operator has asked to give up.
    pub(super) orders: SortedSet<Offset>,
    /// The entry that takes segments off the list, or gives records up. No upload or proof begins before it is applied.
    pub(super) forgetting: Index,
}

/// A segment that a store has not shown. It stops local retention until a later inquiry ends it.
#[derive(Debug)]
pub(super) struct Doubt {
    pub(super) segment: RemoteSegment,
    pub(super) scope: Scope,
    /// The cause and the remedy, for the operator.
    pub(super) sentence: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Aim {
    Audit,
    /// The segment is to leave the disks.
    Proof,
    /// The operator gives up the object with this offset.
    GiveUp(Offset),
}

#[derive(Debug)]
pub(super) struct Inquiry {
    number: u64,
    began: Instant,
    pub(super) aim: Aim,
    pub(super) segment: RemoteSegment,
    /// The witnesses read no bytes for a proof, because the leader reads the same objects.
    pub(super) scope: Scope,
    pub(super) findings: SortedMap<BrokerId, Finding>,
    /// The first offset of the first object that is missing or damaged in the leader's store.
    pub(super) flaw: Option<Offset>,
}

impl Broker {
    /// The state of a partition that this broker leads. It begins anew with each term.
    pub(super) fn watch_stores(&mut self, log_id: LogId) -> Option<&mut Watch> {
        let term = self.served(log_id)?.1.term();
        if self.tiering.watches.get(&log_id).is_none_or(|watch| watch.term != term) {
            let (proven, released, forgetting) = (Offset(0), Offset(0), Index(0));
            let (vouched, orders) = (Vec::new(), SortedSet::new());
            let watch = Watch { term, inquiry: None, audited: None, proven, released, vouched, doubt: None, orders, forgetting };
            self.tiering.watches.insert(log_id, watch);
        }
        self.tiering.watches.get_mut(&log_id)
    }

    pub(super) fn watched(&self, log_id: LogId) -> Option<&Watch> {
        let term = self.served(log_id)?.1.term();
        self.tiering.watches.get(&log_id).filter(|watch| watch.term == term)
    }

    /// The partition's doubt, while its segment is in the list.
    pub(super) fn doubt(&self, log_id: LogId) -> Option<&Doubt> {
        let remote = self.served(log_id)?.0.remote().log;
        let is_open = |doubt: &&Doubt| remote.has(doubt.segment.id) && !remote.is_given_up(&doubt.segment.offsets());
        self.watched(log_id)?.doubt.as_ref().filter(is_open)
    }

    /// Repeats open questions, and begins the inquiries that are due.
    pub(super) fn plan_inquiries(&mut self, now: Now, led: &[LogId]) {
        let kept: SortedSet<LogId> = led.iter().copied().collect();
        self.tiering.watches.retain(|log_id, _| kept.contains(log_id));
        for &log_id in led {
            let has_turn = log_id.0 % LOOKS_PER_AUDIT == self.tiering.looks % LOOKS_PER_AUDIT;
            if let Some(watch) = self.watch_stores(log_id) {
                watch.audited.take_if(|_| has_turn || watch.doubt.is_some());
            }
            self.ask_witnesses(now, log_id);
            self.end_inquiry(now, log_id);
            self.audit(now, log_id);
        }
    }

    /// A new replica should not wait for the next look.
    pub(super) fn audit_after_metadata(&mut self, now: Now) {
        let applied = self.local.controller.applied();
        if self.tiering.audited_metadata.replace(applied) != Some(applied) {
            self.tiering.watches.keys().copied().collect::<Vec<_>>().into_iter().for_each(|log_id| _ = self.audit(now, log_id));
        }
    }

    /// A broker has connected. It may have restarted with another store.
    pub(in crate::broker) fn doubt_store_of(&mut self, peer: BrokerId) {
        for watch in self.tiering.watches.values_mut() {
            (watch.audited, watch.proven) = (None, Offset(0));
            watch.vouched.retain(|broker| *broker != peer);
            watch.inquiry.iter_mut().for_each(|inquiry| _ = inquiry.findings.remove(&peer));
        }
    }

    /// Asks again about the segment in doubt, or else about the newest one. A copy of a store lacks that first.
    fn audit(&mut self, now: Now, log_id: LogId) -> Option<()> {
        let (partition, raft) = self.served(log_id)?;
        let remote = partition.remote().log;
        let doubt = self.doubt(log_id);
        let newest = || remote.segments.iter().rfind(|segment| !remote.is_given_up(&segment.offsets()));
        let asked = doubt.map(|doubt| (doubt.segment, doubt.scope.clone())).or_else(|| Some((*newest()?, Scope::INDEX)));
        let (is_doubted, epoch) = (doubt.is_some(), raft.members().epoch);
        let watch = self.watch_stores(log_id)?;
        watch.doubt.take_if(|_| !is_doubted);
        let (segment, scope) = asked.filter(|_| watch.inquiry.is_none())?;
        if watch.audited.replace((segment.id, epoch)) != Some((segment.id, epoch)) {
            self.inquire(now, log_id, Aim::Audit, segment, scope);
        }
        Some(())
    }

    /// Begins the inquiry for the operator's next order.
    pub(super) fn follow_orders(&mut self, now: Now, log_id: LogId) -> Option<()> {
        loop {
            let offset = self.watch_stores(log_id).filter(|watch| watch.inquiry.is_none())?.orders.pop_first()?;
            if let Some(segment) = self.served(log_id)?.0.remote().log.after(offset).first() {
                self.inquire(now, log_id, Aim::GiveUp(offset), *segment, Scope::object_at(offset));
            }
        }
    }

    /// The offset up to which the local copies may go, if local retention asks for `wanted`. Begins the proof for the rest.
    pub(super) fn proven_until(&mut self, now: Now, log_id: LogId, wanted: Offset) -> Offset {
        let Some(proven) = self.watch_stores(log_id).map(|watch| watch.proven) else { return Offset(0) };
        let Some((partition, raft)) = self.served(log_id) else { return Offset(0) };
        let remote = partition.remote().log;
        // Replicas may cut their segments elsewhere. A remote segment that is partly local could not be uploaded again.
        let wanted = remote.after(wanted).first().map_or(wanted, |segment| segment.id.base.min(wanted));
        let reached = proven.max(raft.proposed_start()).max(remote.start);
        let reached = remote.given_up_at(reached).map_or(reached, |lost| lost.end);
        let is_free = self.watched(log_id).is_some_and(|watch| watch.inquiry.is_none() && watch.doubt.is_none());
        let next = remote.after(reached).first().map(|segment| (*segment, remote.next_given_up(reached).min(segment.end)));
        if let Some((segment, end)) = next.filter(|_| reached < wanted && is_free)
            && self.has_enough_witnesses(now, log_id)
        {
            let offsets = reached..end;
            self.inquire(now, log_id, Aim::Proof, segment, Scope { present: offsets.clone(), whole: offsets });
        }
        reached.min(wanted)
    }

    fn inquire(&mut self, now: Now, log_id: LogId, aim: Aim, segment: RemoteSegment, scope: Scope) {
        self.tiering.number += 1;
        let (seed, counter) = (self.config.seed, self.tiering.number);
        let Some(watch) = self.watch_stores(log_id) else { return };
        let (number, began, findings) = (keyed(seed, &[watch.term.0, counter]), now.monotonic, SortedMap::new());
        watch.inquiry = Some(Inquiry { number, began, aim, segment, scope, findings, flaw: None });
        self.ask_witnesses(now, log_id);
    }

    /// Asks those that have not answered yet.
    fn ask_witnesses(&mut self, now: Now, log_id: LogId) -> Option<()> {
        let inquiry = self.watched(log_id)?.inquiry.as_ref()?;
        let mut silent = self.witnesses(self.served(log_id)?.1);
        silent.retain(|broker| !inquiry.findings.contains_key(broker));
        let (Inquiry { number, began, aim, segment, .. }, scope) = (inquiry, inquiry.scope.clone());
        let (number, segment, is_late) = (*number, *segment, began.plus_ms(ANSWER_MS) < now.monotonic);
        let theirs = if *aim == Aim::Proof { Scope { present: scope.present.clone(), ..Scope::INDEX } } else { scope.clone() };
        for broker in silent {
            if broker == self.config.broker {
                self.check_segment(log_id, (Asker::Leader(broker), number), segment, scope.clone());
            } else {
                self.send_about_store(broker, log_id, &Message::Question(number, segment, theirs.clone()));
            }
            if is_late {
                let line = format!("tiered partitions keep their local segments until broker {broker} has checked its store");
                self.tiering.health.note_stall(now, line, &mut self.notices);
            }
        }
        Some(())
    }

    /// Acts on the answers, if all have come.
    fn end_inquiry(&mut self, now: Now, log_id: LogId) -> Option<()> {
        let witnesses = self.witnesses(self.served(log_id)?.1);
        let is_answered = |inquiry: &mut Inquiry| witnesses.iter().all(|broker| inquiry.findings.contains_key(broker));
        let inquiry = self.watch_stores(log_id)?.inquiry.take_if(is_answered)?;
        self.judge_inquiry(now, log_id, inquiry);
        self.follow_orders(now, log_id);
        self.expire_tiered(now, log_id);
        Some(())
    }

    /// Brokers of earlier releases can't answer.
    pub(super) fn can_testify(&self, broker: BrokerId) -> bool {
        self.cluster().profile(broker).is_some_and(|profile| profile.is_broker && profile.level_max >= REMOTE_CHECK_LEVEL)
    }

    /// This broker, the other replicas that run, and a stand-in if none does.
    fn witnesses(&self, raft: &RaftGroup) -> Vec<BrokerId> {
        let is_ready = |broker: &BrokerId| {
            self.peers_up.contains(broker)
                && self.can_testify(*broker)
                && self.cluster().broker(*broker).is_some_and(|known| !known.is_fenced)
        };
        let needed = self.witnesses_needed(raft);
        let mut witnesses = vec![self.config.broker];
        witnesses.extend(raft.members().brokers().filter(is_ready).filter(|_| needed > 1));
        if witnesses.len() < needed {
            witnesses.extend(self.peers_up.iter().copied().find(is_ready));
        }
        witnesses
    }

    pub(super) fn witnesses_needed(&self, raft: &RaftGroup) -> usize {
        let has_other = raft.members().brokers().any(|broker| broker != self.config.broker && self.can_testify(broker));
        1 + usize::from(has_other && !self.config.mutant.is(Mutant::OnlyLeaderChecksStore))
    }

    fn has_enough_witnesses(&mut self, now: Now, log_id: LogId) -> bool {
        let has_enough = self.served(log_id).is_some_and(|(_, raft)| self.witnesses(raft).len() >= self.witnesses_needed(raft));
        if !has_enough {
            let line = "tiered partitions keep their local segments until a second broker runs and sees their objects";
            self.tiering.health.note_stall(now, line.to_owned(), &mut self.notices);
        }
        has_enough
    }

    pub(super) fn send_about_store(&mut self, to: BrokerId, log_id: LogId, message: &Message) {
        self.local.replicas.send_numbered(to, STORE_MESSAGE, message.encode(log_id));
    }

    /// This broker's check for a leader's question has ended.
    pub(super) fn answer_leader(&mut self, now: Now, to: BrokerId, question: (LogId, u64), found: (Finding, Option<Offset>)) {
        if to == self.config.broker {
            self.witness_answered(now, to, question, found);
        } else {
            self.send_about_store(to, question.0, &Message::Answer(question.1, found.0));
        }
    }

    fn witness_answered(&mut self, now: Now, from: BrokerId, (log_id, number): (LogId, u64), found: (Finding, Option<Offset>)) {
        let inquiry = self.tiering.watches.get_mut(&log_id).and_then(|watch| watch.inquiry.as_mut());
        if let Some(inquiry) = inquiry.filter(|inquiry| inquiry.number == number) {
            inquiry.findings.insert(from, found.0);
            inquiry.flaw = inquiry.flaw.or(found.1);
            self.end_inquiry(now, log_id);
        }
    }

    pub(in crate::broker) fn store_message(&mut self, now: Now, from: BrokerId, body: &[u8]) {
        match Message::decode(body) {
            Some((log_id, Message::Question(number, segment, scope))) => {
                self.check_segment(log_id, (Asker::Leader(from), number), segment, scope);
            }
            Some((log_id, Message::Answer(number, finding))) => {
                self.witness_answered(now, from, (log_id, number), (finding, None))
            }
            Some((log_id, Message::Doubt(offset))) => self.check_again(log_id, offset),
            None => {}
        }
    }
}
