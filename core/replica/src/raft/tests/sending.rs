//! Tests the Raft messages that a replica sends. For example, it must drop a waiting append request whose entries it has since
//! replaced, and must obey the size limit. Also tests when a replica starts an election.
//!
//! Each test runs one replica. It plays the other two replicas, and decides when the disk completes an operation.

use super::cluster::GROUP;
use crate::disk::{DiskAction, DiskDone, DiskOp, DiskStage, FileName, Inventory};
use crate::ids::{BrokerId, Index, LogId, Offset, Term};
use crate::limits::PEER_APPEND_BYTES_MAX;
use crate::log::{ProducerRules, encode_private};
use crate::mutant::Mutant;
use crate::output::{Output, Outputs};
use crate::raft::MessageKind;
use crate::raft::copy_message::CopyMessage;
use crate::raft::frame::{FrameBuilder, PeerMessage, decode};
use crate::raft::{NewReplica, Proposal, RaftSettings, Rates, Replicas, ReplicasConfig, ReplicasRecovery, Role};
use crate::record::PrivateKind;
use crate::sorted::SortedMap;
use crate::time::{Instant, Now, WallTime};
use bytes::Bytes;
use raft::eraftpb::{Entry, Message, MessageType};

pub(super) const NOW: Now = Now { monotonic: Instant(1_000_000), wall: WallTime(0) };
pub(super) const PEER: BrokerId = BrokerId(1);
pub(super) const OTHER: BrokerId = BrokerId(2);

pub(super) struct Alone {
    pub replicas: Replicas,
    pub disk: Vec<DiskOp>,
    pub sent: Vec<Message>,
    /// The messages about snapshots that it sent.
    pub said: Vec<CopyMessage>,
}

impl Alone {
    /// A replica that asks for votes in term 2.
    pub(super) fn candidate() -> Alone {
        let alone = Alone::of(&[BrokerId(0), PEER, OTHER]);
        assert_eq!(alone.role(), Role::Candidate);
        alone
    }

    /// A replica among these voters that runs for leader at once.
    pub(super) fn of(voters: &[BrokerId]) -> Alone {
        Alone::with(voters, Mutant::None)
    }

    /// The same with a deliberate bug.
    pub(super) fn with(voters: &[BrokerId], mutant: Mutant) -> Alone {
        let mut recovery = ReplicasRecovery::new(ReplicasConfig { mutant, ..config(voters) }, Inventory::default());
        recovery.poll();
        let mut out = Outputs::default();
        let replicas = recovery.finish(NOW, &mut out);
        let mut alone = Alone { replicas, disk: Vec::new(), sent: Vec::new(), said: Vec::new() };
        let replica = NewReplica {
            log_id: GROUP,
            label: "orders-0".to_owned(),
            members: crate::log::Members::first(voters),
            term: Term::BIRTH,
        };
        alone.replicas.create(replica, true, &mut out);
        alone.collect(out);
        alone.round();
        alone.complete_disk();
        alone
    }

    /// A replica that leads in term 2. All replicas have its empty entry at index 2.
    pub(super) fn leader() -> Alone {
        let mut alone = Alone::candidate();
        alone.hear(PEER, &vote());
        alone.round();
        alone.complete_disk();
        alone.hear(PEER, &answer(MessageType::MsgAppendResponse, 2));
        alone.hear(OTHER, &answer(MessageType::MsgAppendResponse, 2));
        alone.round();
        assert_eq!(alone.role(), Role::Leader);
        alone.sent.clear();
        alone
    }

    pub(super) fn role(&self) -> Role {
        self.replicas.group(GROUP).expect("it was created").role()
    }

    pub(super) fn term(&self) -> Term {
        self.replicas.group(GROUP).expect("it was created").term()
    }

    fn collect(&mut self, mut out: Outputs) {
        for output in out.drain() {
            match output {
                Output::Disk(op) => self.disk.push(op),
                Output::Peer { to, frame, .. } => {
                    let messages =
                        decode(BrokerId(0), to, &Bytes::from(frame.concat())).expect("a broker sends only valid frames");
                    for message in messages {
                        match message {
                            PeerMessage::Raft(GROUP, message) => self.sent.push(message),
                            PeerMessage::Other(other) if other.kind == MessageKind::Copy.number() => {
                                self.said.extend(CopyMessage::decode(other.body).map(|(_, message)| message));
                            }
                            PeerMessage::Raft(..) | PeerMessage::Other(_) => {}
                        }
                    }
                }
                Output::Reply { .. }
                | Output::Close { .. }
                | Output::Search { .. }
                | Output::Compact(_)
                | Output::Intakes(_)
                | Output::Security(_)
                | Output::ClusterBegun(_)
                | Output::Peers(_)
                | Output::Folders(_)
                | Output::Halt(_)
                | Output::Store(_)
                | Output::Stopped => {
                    unreachable!("the engine neither stops nor answers clients")
                }
            }
        }
    }

    pub(super) fn hear(&mut self, from: BrokerId, message: &Message) {
        self.hear_of(GROUP, from, message);
    }

    fn hear_of(&mut self, log_id: LogId, from: BrokerId, message: &Message) {
        let mut frame = FrameBuilder::default();
        frame.raft(log_id, &mut message.clone());
        self.replicas.peer_frame(NOW, from, Bytes::from(frame.finish().concat()));
        assert_eq!(self.replicas.dropped().frames + self.replicas.dropped().refused, 0);
    }

    pub(super) fn round(&mut self) {
        let mut out = Outputs::default();
        while self.replicas.has_work() {
            self.replicas.end_round(NOW, &mut out);
        }
        self.collect(out);
    }

    pub(super) fn complete_disk(&mut self) {
        self.complete(|_| true);
    }

    /// Completes the oldest operation.
    pub(super) fn complete_next(&mut self) {
        let op = self.disk.remove(0);
        let mut out = Outputs::default();
        self.replicas.disk_done(NOW, DiskDone { id: op.id, stage: DiskStage::Durable }, &mut out);
        self.collect(out);
        self.round();
    }

    /// Completes all operations. Reads get the bytes that were appended to `files`.
    fn complete_with(&mut self, files: &mut SortedMap<FileName, Vec<u8>>) {
        while !self.disk.is_empty() {
            let DiskOp { id, action } = self.disk.remove(0);
            let mut stage = DiskStage::Durable;
            if let DiskAction::Append { file, data, .. } = &action {
                files.entry(*file).or_default().extend(data.concat());
            } else if let DiskAction::Read { file, position, length, .. } = action {
                stage = DiskStage::Read(Bytes::copy_from_slice(&files[&file][position as usize..][..length as usize]).into());
            }
            let mut out = Outputs::default();
            self.replicas.disk_done(NOW, DiskDone { id, stage }, &mut out);
            self.collect(out);
            self.round();
        }
    }

    /// Completes all operations of one kind.
    pub(super) fn complete(&mut self, is_meant: fn(&DiskAction) -> bool) {
        while self.disk.iter().any(|op| is_meant(&op.action)) {
            let mut out = Outputs::default();
            for op in core::mem::take(&mut self.disk) {
                if is_meant(&op.action) {
                    self.replicas.disk_done(NOW, DiskDone { id: op.id, stage: DiskStage::Durable }, &mut out);
                } else {
                    self.disk.push(op);
                }
            }
            self.collect(out);
            self.round();
        }
    }
}

/// The configuration of broker 0 among these voters.
pub(super) fn config(voters: &[BrokerId]) -> ReplicasConfig {
    ReplicasConfig {
        broker: BrokerId(0),
        voters: voters.to_vec(),
        seed: 1,
        raft: RaftSettings { pre_vote: false, check_quorum: false, ..RaftSettings::default() },
        segment_bytes_max: 1 << 20,
        producers: ProducerRules { expiration_ms: 86_400_000, producers_max: 100, mutant: Mutant::None },
        is_cluster_state: |_| true,
        mutant: Mutant::None,
    }
}

pub(super) fn message(kind: MessageType, term: u64) -> Message {
    let mut message = Message::default();
    message.set_msg_type(kind);
    message.term = term;
    message
}

pub(super) fn vote() -> Message {
    message(MessageType::MsgRequestVoteResponse, 2)
}

pub(super) fn answer(kind: MessageType, index: u64) -> Message {
    let mut message = message(kind, 2);
    message.index = index;
    message
}

/// An append of a leader of `term`: empty entries of these terms after the first dummy entry.
pub(super) fn append_of(term: u64, entries: &[u64]) -> Message {
    let mut message = message(MessageType::MsgAppend, term);
    (message.index, message.log_term) = (1, 1);
    let entry = |(index, term): (u64, &u64)| {
        let mut entry = Entry::default();
        (entry.index, entry.term) = (index, *term);
        entry.data = encode_private(PrivateKind::Noop, Offset(0), Term(*term), &[]);
        entry
    };
    message.entries = (2..).zip(entries).map(entry).collect::<Vec<_>>().into();
    message
}

#[test]
fn an_append_whose_entries_were_replaced_while_it_waited_is_not_sent() {
    let mut alone = Alone::candidate();
    // The replica wins and loses an election within a round. Raft hands out the append of its empty entry as a message that waits
    // for the disk.
    alone.hear(PEER, &vote());
    assert_eq!(alone.role(), Role::Leader);
    alone.hear(OTHER, &message(MessageType::MsgHeartbeat, 3));
    alone.round();
    // Before the disk is ready, an entry of the new leader replaces its own.
    alone.hear(OTHER, &append_of(3, &[3]));
    alone.round();
    assert_eq!(alone.replicas.group(GROUP).expect("it was created").log().last_term(), Term(3));
    alone.sent.clear();
    alone.complete_disk();
    assert!(!alone.sent.is_empty(), "the messages that waited for the disk are sent");
    for message in &alone.sent {
        for entry in &message.entries {
            assert!(entry.term <= message.term, "an entry of term {} is sent by a leader of term {}", entry.term, message.term);
        }
    }
}

/// Raft 0.7 can join appends, and does not always check that their entries follow each other.
#[test]
fn the_entries_of_an_append_follow_the_one_that_it_names() {
    let mut alone = Alone::leader();
    alone.replicas.propose(GROUP, vec![Proposal::Command(Bytes::from_static(b"three"))]).expect("it leads");
    alone.round();
    alone.sent.clear();
    // Entry 3 is on its way to the peer. A heartbeat answer makes raft send an empty append after entry 3, in case it was lost.
    // Then the connection breaks and comes back before anything is sent, and the next heartbeat makes raft send entry 3 again.
    alone.hear(PEER, &answer(MessageType::MsgHeartbeatResponse, 0));
    alone.replicas.peer_down(NOW, PEER);
    alone.hear(PEER, &answer(MessageType::MsgHeartbeatResponse, 0));
    alone.round();
    let sent: Vec<(u64, Vec<u64>)> =
        alone.sent.iter().map(|message| (message.index, message.entries.iter().map(|entry| entry.index).collect())).collect();
    assert_eq!(sent, [(3, vec![]), (2, vec![3])]);
}

#[test]
fn an_append_whose_offsets_do_not_continue_the_log_is_dropped() {
    let mut alone = Alone::candidate();
    let append = |index: u64, offset: i64| {
        let mut append = append_of(3, &[3]);
        (append.index, append.log_term) = (index - 1, if index == 2 { 1 } else { 3 });
        append.entries[0].index = index;
        append.entries[0].data = encode_private(PrivateKind::Noop, Offset(offset), Term(3), &[]);
        let mut frame = FrameBuilder::default();
        frame.raft(GROUP, &mut append);
        Bytes::from(frame.finish().concat())
    };
    let last = |alone: &Alone| alone.replicas.group(GROUP).expect("it was created").log().last_index();
    for (index, offset, expect) in [(2, 7, 1), (2, 0, 2), (3, 1, 2), (3, 0, 3)] {
        alone.replicas.peer_frame(NOW, PEER, append(index, offset));
        alone.round();
        alone.complete_disk();
        assert_eq!(last(&alone), Index(expect), "after entry {index} at offset {offset}");
    }
    // The same for entries that raft has and the log does not have yet.
    alone.replicas.peer_frame(NOW, PEER, append(4, 0));
    alone.replicas.peer_frame(NOW, PEER, append(5, 9));
    alone.round();
    assert_eq!(last(&alone), Index(4));
}

#[test]
fn a_replica_with_the_most_complete_log_runs_although_others_run_first() {
    let mut alone = Alone::leader();
    alone.hear(OTHER, &message(MessageType::MsgHeartbeat, 3));
    alone.round();
    alone.complete_disk();
    let ticks = RaftSettings::default().election_ticks as u64;
    let mut term = 3;
    for tick in 1..4 * ticks {
        alone.replicas.tick(Now { monotonic: NOW.monotonic.plus_ms(tick * RaftSettings::default().tick_ms), ..NOW });
        // The other voter always runs a little earlier, and lacks entry 2.
        if tick.is_multiple_of(ticks - 1) {
            term += 1;
            let mut vote = message(MessageType::MsgRequestVote, term);
            (vote.index, vote.log_term) = (1, 1);
            alone.hear(PEER, &vote);
        }
        alone.round();
        alone.complete_disk();
        if alone.role() == Role::Candidate {
            return;
        }
    }
    panic!("it never ran");
}

#[test]
fn the_only_voter_of_a_group_is_idle_without_writes() {
    let mut alone = Alone::of(&[BrokerId(0)]);
    alone.complete_disk();
    alone.round();
    alone.complete_disk();
    assert_eq!(alone.role(), Role::Leader);
    let mut busy = 0;
    for tick in 1..100 {
        alone.replicas.tick(Now { monotonic: NOW.monotonic.plus_ms(tick * RaftSettings::default().tick_ms), ..NOW });
        busy += u32::from(alone.replicas.has_work());
        alone.round();
        alone.complete_disk();
    }
    assert!(busy <= 1, "the meta log needs one record, for the empty entry: {busy}");
}

#[test]
fn an_append_has_as_many_entries_as_its_bound_allows() {
    let mut alone = Alone::leader();
    // The peer is disconnected, so the leader sends it nothing while it appends these.
    alone.replicas.peer_down(NOW, PEER);
    let half = PEER_APPEND_BYTES_MAX / 2 - 1000;
    for bytes in [half, half, half, 3 * PEER_APPEND_BYTES_MAX, half] {
        let entry = Proposal::Command(Bytes::from(vec![7; bytes]));
        alone.replicas.propose(GROUP, vec![entry]).expect("it leads");
        alone.round();
        alone.complete_disk();
    }
    alone.sent.clear();
    alone.hear(PEER, &answer(MessageType::MsgHeartbeatResponse, 0));
    alone.round();
    // Once the peer answers, raft sends all missing entries at once.
    alone.hear(PEER, &answer(MessageType::MsgAppendResponse, 4));
    alone.round();
    let to_peer = alone.sent.iter().filter(|message| message.to == PEER.peer() && !message.entries.is_empty());
    let entries: Vec<Vec<u64>> = to_peer.map(|message| message.entries.iter().map(|entry| entry.index).collect()).collect();
    assert_eq!(entries, [vec![3, 4], vec![5], vec![6], vec![7]], "an entry above the bound gets its own append");
}

#[test]
fn a_leader_reads_ahead_for_a_follower_that_catches_up_unless_it_is_throttled() {
    for (rates, expected) in [(None, vec![5, 6, 7, 8]), (Some(Rates { leader: Some(1), follower: None }), vec![5])] {
        let mut alone = Alone::leader();
        alone.replicas.peer_down(NOW, PEER);
        let mut files: SortedMap<FileName, Vec<u8>> = SortedMap::new();
        for index in 3..23 {
            let entry = Proposal::Command(Bytes::from(vec![7; PEER_APPEND_BYTES_MAX - 1000]));
            alone.replicas.propose(GROUP, vec![entry]).expect("it leads");
            alone.round();
            alone.complete_with(&mut files);
            alone.hear(OTHER, &answer(MessageType::MsgAppendResponse, index));
            alone.round();
        }
        alone.replicas.set_throttles(rates.map(|rates| ((GROUP, PEER), rates)).into_iter().collect());
        alone.sent.clear();
        alone.hear(PEER, &answer(MessageType::MsgAppendResponse, 4));
        alone.round();
        alone.complete_with(&mut files);
        let to_peer = alone.sent.iter().filter(|message| message.to == PEER.peer());
        assert_eq!(to_peer.flat_map(|message| &message.entries).map(|entry| entry.index).collect::<Vec<_>>(), expected);
    }
}

#[test]
fn only_four_logs_of_a_broker_read_ahead_at_once() {
    let (mut alone, mut files) = (Alone::leader(), SortedMap::new());
    let logs: Vec<LogId> = (1..=6).map(|number| LogId(GROUP.0 + number)).collect();
    for log_id in logs.iter().copied() {
        let members = crate::log::Members::first(&[BrokerId(0), PEER, OTHER]);
        let mut out = Outputs::default();
        alone.replicas.create(NewReplica { log_id, label: "orders".to_owned(), members, term: Term::BIRTH }, true, &mut out);
        alone.collect(out);
        let has_noop = answer(MessageType::MsgAppendResponse, 2);
        for (from, message) in [(PEER, &vote()), (PEER, &has_noop), (OTHER, &has_noop)] {
            alone.round();
            alone.complete_with(&mut files);
            alone.hear_of(log_id, from, message);
        }
        alone.round();
    }
    alone.replicas.peer_down(NOW, PEER);
    for (log_id, index) in logs.iter().flat_map(|log_id| (3..23).map(|index| (*log_id, index))) {
        let entry = Proposal::Command(Bytes::from(vec![7; PEER_APPEND_BYTES_MAX - 1000]));
        alone.replicas.propose(log_id, vec![entry]).expect("it leads");
        alone.round();
        alone.complete_with(&mut files);
        alone.hear_of(log_id, OTHER, &answer(MessageType::MsgAppendResponse, index));
        alone.round();
    }
    logs.iter().for_each(|log_id| alone.hear_of(*log_id, PEER, &answer(MessageType::MsgAppendResponse, 4)));
    alone.round();
    alone.complete_with(&mut files);
    let reading_ahead = logs.iter().filter(|log_id| alone.replicas.group(**log_id).expect("it was created").is_reading_ahead());
    assert_eq!(reading_ahead.count(), 4);
}
