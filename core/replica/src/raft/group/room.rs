//! Keeps records out of a follower's reserve of disk space, and keeps the partition able to commit.
//!
//! - A follower says in each answer how much space it has. It refuses records without free space, and the leader then pauses.
//!   Entries without records, which elections and deletions need, always pass.
//! - A leader takes records only while a majority has space for all that is uncommitted.
//! - If a commit still needs a full follower, the leader *insists*, and the follower uses the upper half of its reserve.
//!
//! The space travels in the field `reject hint` of answers, and the insistence in the flag `rejected` of appends and snapshots.
//! Raft does not use them there, so a broker of an earlier release ignores both.
//!
//! Source: `core/decisions/2026-12-29-a-full-disk-harms-only-writes-to-it.md`.

use super::membership::Contact;
use super::{RaftGroup, Round};
use crate::ids::{BrokerId, Index, LogId, Term};
use crate::log::{Batch, majority};
use crate::mutant::Mutant;
use crate::raft::ReplicasConfig;
use crate::raft::room::{Refusal, Room};
use raft::ProgressState;
use raft::eraftpb::{Entry, Message, MessageType};

/// A follower with more free bytes does not say how many.
const PLENTY_BYTES: u64 = 1 << 48;

/// The space that a follower has for a log, from least to most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Headroom {
    /// It takes no records.
    Nothing,
    /// It takes so many bytes if the leader insists.
    Reserve(u64),
    /// So many bytes, at least one.
    Free(u64),
}

impl Headroom {
    pub(super) const PLENTY: Headroom = Headroom::Free(u64::MAX);

    fn is_full(self) -> bool {
        !matches!(self, Headroom::Free(_))
    }

    fn encode(self) -> u64 {
        match self {
            Headroom::Free(PLENTY_BYTES..) => 0,
            Headroom::Nothing => 1,
            Headroom::Reserve(bytes) => 2 * bytes.min(PLENTY_BYTES) + 1,
            Headroom::Free(bytes) => 2 * bytes,
        }
    }

    fn decode(number: u64) -> Headroom {
        match number {
            0 => Headroom::PLENTY,
            1 => Headroom::Nothing,
            _ if number.is_multiple_of(2) => Headroom::Free(number / 2),
            _ => Headroom::Reserve(number / 2),
        }
    }
}

fn carries_headroom(message: &Message) -> bool {
    let kind = message.get_msg_type();
    kind == MessageType::MsgHeartbeatResponse || kind == MessageType::MsgAppendResponse && !message.reject
}

/// Whether a message is a follower's answer that rejects nothing, and says that it has space.
pub(super) fn is_content(message: &Message) -> bool {
    carries_headroom(message) && !message.reject && !Headroom::decode(message.reject_hint).is_full()
}

impl RaftGroup {
    /// Whether the log may use the whole disk.
    pub(super) fn ignores_reserve(&self, config: &ReplicasConfig) -> bool {
        self.id == LogId::CONTROLLER || config.mutant.is(Mutant::FollowerFillsDisk)
    }

    /// Takes space for an append. Without space, the append becomes a heartbeat, whose answer makes the leader pause.
    pub(crate) fn make_room_for(&mut self, config: &ReplicasConfig, room: &mut Room, message: &mut Message) {
        let is_dropped = !self.is_open || self.is_hollow() || message.term < self.node.term();
        if message.entries.is_empty() || is_dropped || self.ignores_reserve(config) {
            return;
        }
        let size = |entries: &[Entry]| entries.iter().map(|entry| entry.data.len() as u64).sum::<u64>();
        let (mut bytes, free) = (size(&message.entries), room.free_bytes(self.id));
        if bytes > free {
            let log = &self.node.raw().raft.raft_log;
            let known = message.entries.iter().take_while(|entry| log.match_term(entry.index, entry.term)).count();
            let new = &message.entries.as_slice()[known..];
            if new.is_empty() || !log.match_term(message.index, message.log_term) {
                // Raft answers, and appends nothing.
                return;
            }
            bytes = size(new);
            let fits = (free > 0 || message.reject) && bytes <= room.spare_bytes(self.id);
            if !fits && !new.iter().all(|entry| Batch::parse(&entry.data).is_ok_and(|batch| batch.is_private)) {
                room.refusals.insert(self.id, Refusal { term: Term(message.term), bytes, until: None });
                message.set_msg_type(MessageType::MsgHeartbeat);
                message.commit = message.commit.min(message.index + known as u64);
                message.entries.clear();
                return;
            }
        }
        room.arrived_bytes += bytes;
        room.refusals.remove(&self.id);
    }

    /// Adds the facts about space to a message that leaves now.
    pub(super) fn add_room(&self, message: &mut Message, round: &mut Round<'_>) {
        if self.ignores_reserve(round.config) {
            return;
        }
        let kind = message.get_msg_type();
        if carries_headroom(message) {
            let room = &round.disk.room;
            let (free, spare) = (room.free_bytes(self.id), room.spare_bytes(self.id));
            let refusal = room.refusals.get(&self.id).filter(|refusal| {
                refusal.term == self.term()
                    && refusal.until.map_or(free == 0 || refusal.bytes > spare, |until| self.ticks < until)
            });
            let headroom = match refusal {
                // It takes no entries, so no commit can count on its space.
                None if self.is_hollow() => Headroom::Nothing,
                None if free > 0 => Headroom::Free(free),
                None | Some(_) if refusal.map_or(1, |refusal| refusal.bytes) <= spare => Headroom::Reserve(spare),
                None | Some(_) => Headroom::Nothing,
            };
            message.reject_hint = headroom.encode();
            message.reject |= refusal.is_some() && kind == MessageType::MsgHeartbeatResponse;
        } else if let Some(to) = BrokerId::from_peer(message.to).filter(|to| self.is_full(*to)) {
            if kind == MessageType::MsgHeartbeat {
                self.send_start(to, round);
            } else if kind == MessageType::MsgAppend || kind == MessageType::MsgSnapshot {
                message.reject = self.insists_on(round.config, to);
            }
        }
    }

    /// Leader only: notes the space in a follower's answer. Pauses the follower if it asks for that, and then returns true.
    pub(super) fn pause_if_asked(&mut self, config: &ReplicasConfig, from: BrokerId, answer: &Message) -> bool {
        if !carries_headroom(answer) {
            return false;
        }
        if let Some(contact) = self.membership.contacts.iter_mut().find(|contact| contact.broker == from) {
            contact.headroom = Headroom::decode(answer.reject_hint);
            *contact.blocks_records.get_mut() &= contact.headroom.is_full();
        }
        // If the leader insists, raft ends the pause at once, and sends the refused entries again.
        let is_paused = answer.reject && self.pause(from) && !self.insists_on(config, from);
        if is_paused && self.is_full(from) {
            self.lag.forget(from);
        }
        is_paused
    }

    /// Whether this replica leads, and a follower has said that it has no free space.
    #[doc(hidden)]
    pub fn is_full(&self, follower: BrokerId) -> bool {
        let mut contacts = self.membership.contacts.iter();
        contacts.any(|contact| contact.headroom.is_full() && contact.broker == follower) && self.is_leader()
    }

    /// Leader only: the voters that have free space and all entries that this replica has committed.
    pub(crate) fn roomy_followers(&self, config: &ReplicasConfig) -> Vec<BrokerId> {
        let has_records = |broker| self.members.is_settled_voter(broker) && self.confirmed(broker) >= Some(self.shown_commit);
        let roomy = self.live_voters(config).filter(|contact| !contact.headroom.is_full());
        roomy.map(|contact| contact.broker).filter(|broker| *broker != self.me && has_records(*broker)).collect()
    }

    /// The other voters that answer.
    fn live_voters(&self, config: &ReplicasConfig) -> impl Iterator<Item = &Contact> {
        let timeout = config.raft.election_ticks as u64;
        let is_live = move |contact: &&Contact| self.members.is_voter(contact.broker) && self.ticks - contact.heard_at <= timeout;
        self.membership.contacts.iter().filter(is_live)
    }

    fn followers_needed(&self) -> usize {
        majority(self.members.voters().count()) - usize::from(self.members.is_voter(self.me))
    }

    /// Whether a commit has to use the reserve of this follower. Those with free space come first, then those that lack least.
    fn insists_on(&self, config: &ReplicasConfig, follower: BrokerId) -> bool {
        // `None` for a follower that would use up its reserve and still not reach the end of the log.
        let rank = |contact: &Contact| {
            let progress = self.node.progress(contact.broker.peer())?;
            let next = if progress.state == ProgressState::Probe { progress.next_idx } else { progress.matched + 1 };
            let is_useful = match contact.headroom {
                Headroom::Nothing => false,
                // The follower itself judges a snapshot.
                Headroom::Reserve(bytes) => Index(next) < self.log().first_index() || self.log().bytes_from(Index(next)) <= bytes,
                Headroom::Free(_) => true,
            };
            is_useful.then_some((!contact.headroom.is_full(), next, contact.broker))
        };
        let is_waiting = self.node.committed() < self.node.last_index() || self.members.pending.is_some();
        if !is_waiting || !self.is_full(follower) || config.mutant.is(Mutant::LeaderNeverInsists) {
            return false;
        }
        let own = self.live_voters(config).find(|contact| contact.broker == follower).and_then(rank);
        let better = || self.live_voters(config).filter(|other| rank(other) > own);
        let is_second_rack = self.live_voters(config).any(|contact| contact.broker == follower && self.is_second_rack(contact));
        own.is_some()
            && (better().count() < self.followers_needed() || is_second_rack && !better().any(|it| self.is_second_rack(it)))
    }

    /// Whether the followers with at most so many free bytes leave the log without a majority, or without its second rack.
    fn lacks_majority_above(&self, config: &ReplicasConfig, bytes: u64) -> bool {
        let is_short = |contact: &Contact| contact.headroom <= Headroom::Free(bytes);
        let roomy = || self.live_voters(config).filter(|contact| !is_short(contact));
        self.membership.contacts.iter().any(|contact| is_short(contact) && self.members.is_voter(contact.broker))
            && self.is_leader()
            && (roomy().count() < self.followers_needed() || self.rack.is_some() && !roomy().any(|it| self.is_second_rack(it)))
    }

    /// Whether this leader has to refuse records for the sake of its followers. It then tries to go on without their votes.
    pub(crate) fn refuses_records(&self, config: &ReplicasConfig, room: &Room) -> bool {
        // Twice, because other brokers lead partitions of the same followers.
        let wanted = if room.uncommitted.contains_key(&self.id) { 2 * (1 + room.rivals) * room.uncommitted_bytes } else { 0 };
        let refuses = self.lacks_majority_above(config, wanted);
        for contact in &self.membership.contacts {
            contact.blocks_records.set(refuses && contact.headroom.is_full());
        }
        refuses
    }

    /// Whether this leader has refused records because of a full voter, and would do so again.
    pub(super) fn blocks_records(&self, config: &ReplicasConfig, voter: BrokerId) -> bool {
        let mut contacts = self.membership.contacts.iter();
        contacts.any(|contact| contact.broker == voter && contact.blocks_records.get()) && self.lacks_majority_above(config, 0)
    }

    /// Keeps the engine's sum of uncommitted bytes up to date.
    pub(super) fn count_uncommitted(&self, round: &mut Round<'_>) {
        let bytes = if self.has_followers() && self.is_leader() { self.log().unsettled_bytes() } else { 0 };
        round.disk.room.set_uncommitted(self.id, bytes);
    }
}
