//! Tests the limits of snapshots, and of appends that are not fsynced yet. Each test drives one replica to a limit, and plays the
//! other replicas itself.

use super::cluster::GROUP;
use super::sending::{Alone, NOW, OTHER, PEER, answer, message, vote};
use crate::disk::{DiskAction, DiskDone, DiskStage, FileName};
use crate::ids::{BrokerId, Index, LogId, Offset, Term};
use crate::limits::{
    APPENDS_UNSYNCED_BYTES_MAX, LEADER_UNSYNCED_BYTES_MAX, PEER_APPEND_BYTES_MAX, SNAPSHOT_LEASE_MS, SNAPSHOT_PART_BYTES_MAX,
    SNAPSHOT_RETRY_MS,
};
use crate::log::{ArchiveList, FileRange, LogStart, Manifest, ReplicaLog, encode_private};
use crate::output::{Output, Outputs};
use crate::raft::MessageKind;
use crate::raft::copy_message::{CopyMessage, SnapshotName};
use crate::raft::frame::{FrameBuilder, PeerMessage, decode};
use crate::raft::{NewReplica, Proposal, Role};
use crate::record::PrivateKind;
use crate::time::Now;
use bytes::Bytes;
use raft::eraftpb::{Entry, Message, MessageType};

/// A replica looks at its timeouts at this interval.
const TICK_MS: u64 = 100;

fn later(ms: u64) -> Now {
    Now { monotonic: NOW.monotonic.plus_ms(ms), ..NOW }
}

/// Size of a part of a snapshot.
fn part_bytes() -> usize {
    usize::try_from(SNAPSHOT_PART_BYTES_MAX).expect("small")
}

/// Runs a tick and a round of the replica at `now`. Adds its disk operations and messages to the earlier ones.
fn visit(alone: &mut Alone, now: Now) {
    alone.replicas.tick(now);
    let mut out = Outputs::default();
    while alone.replicas.has_work() {
        alone.replicas.end_round(now, &mut out);
    }
    take(alone, out);
}

fn take(alone: &mut Alone, mut out: Outputs) {
    for output in out.drain() {
        match output {
            Output::Disk(op) => alone.disk.push(op),
            Output::Peer { to, frame, .. } => {
                for message in decode(BrokerId(0), to, &Bytes::from(frame.concat())).expect("a broker sends only valid frames") {
                    match message {
                        PeerMessage::Raft(_, message) => alone.sent.push(message),
                        PeerMessage::Other(other) => alone.said.extend(CopyMessage::decode(other.body).map(|(_, said)| said)),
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
            | Output::Stopped => unreachable!("{output:?}"),
        }
    }
}

/// Completes all disk operations except reads. Returns the deleted files.
fn settle(alone: &mut Alone, now: Now) -> Vec<FileName> {
    let mut removed = Vec::new();
    visit(alone, now);
    loop {
        let is_read = |action: &DiskAction| matches!(action, DiskAction::Read { .. });
        let (reads, operations): (Vec<_>, Vec<_>) =
            core::mem::take(&mut alone.disk).into_iter().partition(|op| is_read(&op.action));
        alone.disk = reads;
        if operations.is_empty() {
            return removed;
        }
        let mut out = Outputs::default();
        for op in operations {
            if let DiskAction::Append { .. } = op.action {
                alone.replicas.disk_done(now, DiskDone { id: op.id, stage: DiskStage::Written }, &mut out);
            }
            alone.replicas.disk_done(now, DiskDone { id: op.id, stage: DiskStage::Durable }, &mut out);
            if let DiskAction::Remove { files } = op.action {
                removed.extend(files);
            }
        }
        take(alone, out);
        visit(alone, now);
    }
}

/// The replica receives a message about a snapshot.
fn tell(alone: &mut Alone, name: SnapshotName, said: &CopyMessage) {
    let mut frame = FrameBuilder::default();
    frame.other(MessageKind::Copy.number(), said.encode(name));
    alone.replicas.peer_frame(NOW, OTHER, Bytes::from(frame.finish().concat()));
}

/// A log with one entry that takes more than three parts, and its snapshot by a leader of term 3.
fn lent() -> (Bytes, Manifest) {
    let start = LogStart { offset: Offset(5), index: Index(10), base_offset: Offset(5), term: Term(2), chain: 7 };
    let mut log = ReplicaLog::resumed(GROUP, start, 1 << 30, 1 << 30);
    let entry = encode_private(PrivateKind::Command, Offset(5), Term(3), &vec![7; 3 * part_bytes()]);
    log.append(entry.clone(), &mut Vec::new());
    let range =
        FileRange { base_offset: Offset(5), base_index: Index(10), length: entry.len() as u64, chain: 7, is_archived: false };
    let (last, chain) = (Index(10), log.chain_at(Index(10)));
    let manifest = Manifest {
        start,
        last,
        term: Term(3),
        end: Offset(5),
        chain,
        files: vec![range],
        archive: ArchiveList::default(),
        producers: Bytes::new(),
    };
    (entry, manifest)
}

/// A replica that was offered this snapshot and asks for the first part.
fn copying() -> (Alone, Bytes, SnapshotName, CopyMessage) {
    let mut alone = Alone::candidate();
    let (data, manifest) = lent();
    alone.hear(OTHER, &message(MessageType::MsgHeartbeat, 3));
    let mut offer = message(MessageType::MsgSnapshot, 3);
    (offer.mut_snapshot().mut_metadata().index, offer.mut_snapshot().mut_metadata().term) = (manifest.last.0, manifest.term.0);
    offer.mut_snapshot().data = manifest.encode();
    alone.hear(OTHER, &offer);
    settle(&mut alone, NOW);
    let ask = alone.said.pop().expect("it asks for a part");
    assert!(alone.said.is_empty(), "{:?}", alone.said);
    (alone, data, SnapshotName { log_id: GROUP, term: Term(3), last: manifest.last }, ask)
}

fn asked(ask: &CopyMessage) -> (u64, u32) {
    let CopyMessage::Ask { position, length, .. } = *ask else { panic!("it asks for a part: {ask:?}") };
    (position, length)
}

#[test]
fn a_follower_asks_for_one_part_after_the_other_and_repeats_lost_questions() {
    let (mut alone, data, name, ask) = copying();
    assert_eq!(asked(&ask), (0, SNAPSHOT_PART_BYTES_MAX));
    visit(&mut alone, later(SNAPSHOT_RETRY_MS - TICK_MS));
    assert_eq!(alone.said, []);
    visit(&mut alone, later(SNAPSHOT_RETRY_MS));
    assert_eq!(alone.said, [ask]);
    alone.said.clear();
    // The replica knows already that the entry is longer than a part.
    tell(&mut alone, name, &CopyMessage::Part { base_index: Index(10), position: 0, data: data.slice(..part_bytes()) });
    settle(&mut alone, NOW);
    assert_eq!(alone.said.iter().map(asked).collect::<Vec<_>>(), [(u64::from(SNAPSHOT_PART_BYTES_MAX), SNAPSHOT_PART_BYTES_MAX)]);
}

#[test]
fn a_copy_ends_when_the_leader_is_silent_and_its_files_are_deleted_later() {
    let (mut alone, data, name, _) = copying();
    tell(&mut alone, name, &CopyMessage::Part { base_index: Index(10), position: 0, data: data.slice(..part_bytes()) });
    settle(&mut alone, NOW);
    // The replica looks when it would repeat its question.
    for ms in (SNAPSHOT_RETRY_MS..SNAPSHOT_LEASE_MS).step_by(1000) {
        settle(&mut alone, later(ms));
        assert_eq!(alone.replicas.copies_under_way(), 1, "after {ms} ms");
    }
    settle(&mut alone, later(SNAPSHOT_LEASE_MS));
    assert_eq!(alone.replicas.copies_under_way(), 0);
    assert_eq!(settle(&mut alone, later(3 * SNAPSHOT_LEASE_MS - TICK_MS)), []);
    let removed = settle(&mut alone, later(3 * SNAPSHOT_LEASE_MS));
    assert_eq!(removed, FileRange::copies(GROUP, Offset(5), Index(10)));
}

/// A leader of five brokers. All followers but `OTHER` are in sync.
struct Leader {
    alone: Alone,
    last: u64,
}

const QUICK: [BrokerId; 3] = [PEER, BrokerId(3), BrokerId(4)];

impl Leader {
    fn new() -> Leader {
        let voters: Vec<BrokerId> = (0..5).map(BrokerId).collect();
        let mut alone = Alone::of(&voters);
        for other in QUICK {
            alone.hear(other, &vote());
        }
        settle(&mut alone, NOW);
        for other in &voters[1..] {
            alone.hear(*other, &answer(MessageType::MsgAppendResponse, 2));
        }
        settle(&mut alone, NOW);
        assert_eq!(alone.role(), Role::Leader);
        // Each entry gets its own segment.
        alone.replicas.set_segment_bytes(GROUP, 1);
        Leader { alone, last: 2 }
    }

    /// Appends entries. Returns the files that were deleted meanwhile.
    fn say(&mut self, proposals: Vec<Proposal>) -> Vec<FileName> {
        self.last += proposals.len() as u64;
        self.alone.replicas.propose(GROUP, proposals).expect("it leads");
        let mut removed = settle(&mut self.alone, NOW);
        for other in QUICK {
            self.alone.hear(other, &answer(MessageType::MsgAppendResponse, self.last));
        }
        removed.extend(settle(&mut self.alone, NOW));
        removed
    }

    /// Deletes all committed entries. No producer has an id.
    fn let_go(&mut self) -> Vec<FileName> {
        let mut removed = self.say(vec![Proposal::LogStart(Offset(0))]);
        for _ in 0..3 {
            // The group asks for the producer state for each complete segment and for the log start.
            self.alone.replicas.producers_known(GROUP, None);
            removed.extend(settle(&mut self.alone, NOW));
        }
        removed
    }

    /// The snapshot that the leader offers `OTHER` when it answers, if any.
    fn offer(&mut self) -> Option<Manifest> {
        self.alone.sent.clear();
        self.alone.replicas.peer_down(NOW, OTHER);
        self.alone.hear(OTHER, &answer(MessageType::MsgHeartbeatResponse, 0));
        settle(&mut self.alone, NOW);
        for _ in 0..3 {
            self.alone.replicas.producers_known(GROUP, None);
            settle(&mut self.alone, NOW);
        }
        let is_offer = |message: &&mut Message| message.get_msg_type() == MessageType::MsgSnapshot;
        let offer = self.alone.sent.iter_mut().find(is_offer)?;
        Some(Manifest::decode(offer.mut_snapshot().take_data()).expect("a manifest"))
    }
}

fn command(bytes: usize) -> Proposal {
    Proposal::Command(Bytes::from(vec![7; bytes]))
}

#[test]
fn a_leader_sends_segments_in_parts_and_keeps_them_until_the_follower_is_silent() {
    let mut leader = Leader::new();
    leader.say(vec![command(10), command(10)]);
    leader.let_go();
    leader.say(vec![command(3 * part_bytes())]);
    let first = leader.alone.replicas.group(GROUP).expect("it was created").log().first_index();
    assert!(first > Index(3), "{first}");
    let manifest = leader.offer().expect("the follower lacks deleted entries");
    let large =
        manifest.files.iter().find(|range| range.length > 3 * u64::from(SNAPSHOT_PART_BYTES_MAX)).expect("the large entry");
    let FileRange { base_offset, base_index, .. } = *large;
    let name = SnapshotName { log_id: GROUP, term: Term(2), last: manifest.last };
    tell(&mut leader.alone, name, &CopyMessage::Ask { base_offset, base_index, position: 7, length: u32::MAX });
    settle(&mut leader.alone, NOW);
    let [read] = leader.alone.disk.drain(..).collect::<Vec<_>>().try_into().expect("one read");
    assert_eq!(
        read.action,
        DiskAction::Read { file: large.file(GROUP), position: 7, length: SNAPSHOT_PART_BYTES_MAX, is_cold: true }
    );
    let stage = DiskStage::Read(Bytes::from(vec![7; part_bytes()]).into());
    leader.alone.replicas.disk_done(NOW, DiskDone { id: read.id, stage }, &mut Outputs::default());
    // Retention removes the segment from the log, but the file stays until the follower was silent for the time of the lease.
    let first = manifest.files[0].file(GROUP);
    let mut removed = leader.say(vec![command(10)]);
    removed.extend(leader.let_go());
    assert!(leader.alone.replicas.group(GROUP).expect("it was created").log().first_index() > large.base_index);
    removed.extend(settle(&mut leader.alone, later(SNAPSHOT_LEASE_MS - TICK_MS)));
    assert!(!removed.contains(&first), "{removed:?}");
    assert!(settle(&mut leader.alone, later(SNAPSHOT_LEASE_MS)).contains(&first));
}

/// A replica of two groups.
fn with_two_logs() -> Alone {
    let mut alone = Alone::candidate();
    let mut out = Outputs::default();
    let voters = vec![BrokerId(0), PEER, OTHER];
    let replica = NewReplica {
        log_id: NEXT_GROUP,
        label: "orders-1".to_owned(),
        members: crate::log::Members::first(&voters),
        term: Term::BIRTH,
    };
    alone.replicas.create(replica, false, &mut out);
    take(&mut alone, out);
    settle(&mut alone, NOW);
    alone
}

const NEXT_GROUP: LogId = LogId(8);

#[test]
fn a_follower_with_a_stalled_disk_bounds_its_memory_and_pauses_the_leader() {
    let mut alone = with_two_logs();
    let append = |index: u64| {
        let mut append = message(MessageType::MsgAppend, 3);
        (append.index, append.log_term) = (index - 1, if index == 2 { 1 } else { 3 });
        let mut entry = Entry::default();
        (entry.index, entry.term) = (index, 3);
        entry.data = encode_private(PrivateKind::Command, Offset(0), Term(3), &vec![7; PEER_APPEND_BYTES_MAX - 100]);
        append.entries = vec![entry].into();
        append
    };
    let hear = |alone: &mut Alone, log_id: LogId, message: &Message| {
        let mut frame = FrameBuilder::default();
        frame.raft(log_id, &mut message.clone());
        alone.replicas.peer_frame(NOW, OTHER, Bytes::from(frame.finish().concat()));
        visit(alone, NOW);
    };
    // Whether the answer to a heartbeat says that the follower has room.
    let has_room = |alone: &mut Alone, log_id: LogId| {
        alone.sent.clear();
        hear(alone, log_id, &message(MessageType::MsgHeartbeat, 3));
        alone.sent.iter().find(|message| message.get_msg_type() == MessageType::MsgHeartbeatResponse).map(|answer| !answer.reject)
    };
    hear(&mut alone, NEXT_GROUP, &message(MessageType::MsgHeartbeat, 3));
    settle(&mut alone, NOW);
    let fitting = (APPENDS_UNSYNCED_BYTES_MAX / PEER_APPEND_BYTES_MAX) as u64;
    for index in 2..2 + fitting {
        assert_eq!(alone.replicas.dropped().refused, 0, "entry {index}");
        hear(&mut alone, GROUP, &append(index));
    }
    // The other group has no write on its way to the disk, but its leader must wait too.
    hear(&mut alone, NEXT_GROUP, &append(2));
    assert_eq!(alone.replicas.dropped().refused, 1);
    assert_eq!(has_room(&mut alone, NEXT_GROUP), Some(false));
    let last = |alone: &Alone, log_id: LogId| alone.replicas.group(log_id).expect("it was created").log().last_index();
    assert_eq!((last(&alone, GROUP), last(&alone, NEXT_GROUP)), (Index(1 + fitting), Index(1)));
    settle(&mut alone, NOW);
    assert_eq!(has_room(&mut alone, NEXT_GROUP), Some(true));
    hear(&mut alone, NEXT_GROUP, &append(2));
    assert_eq!((last(&alone, NEXT_GROUP), alone.replicas.dropped().refused), (Index(2), 1));
    settle(&mut alone, NOW);
    for index in 2 + fitting..2 + 2 * fitting {
        hear(&mut alone, GROUP, &append(index));
    }
    assert_eq!(has_room(&mut alone, NEXT_GROUP), Some(false));
    alone.replicas.remove(GROUP, &mut Outputs::default());
    assert_eq!(has_room(&mut alone, NEXT_GROUP), Some(true), "a removed replica needs no memory");
}

#[test]
fn a_leader_sends_nothing_to_a_follower_without_room() {
    let mut alone = Alone::leader();
    let write = |alone: &mut Alone| {
        alone.replicas.propose(GROUP, vec![command(10)]).expect("it leads");
        settle(alone, NOW);
    };
    let appends = |alone: &mut Alone| {
        let sent = core::mem::take(&mut alone.sent);
        let to_peer = sent.iter().filter(|message| message.to == PEER.peer() && message.get_msg_type() == MessageType::MsgAppend);
        to_peer.flat_map(|message| message.entries.iter().map(|entry| entry.index)).collect::<Vec<_>>()
    };
    write(&mut alone);
    assert_eq!(appends(&mut alone), [3]);
    let mut without_room = answer(MessageType::MsgHeartbeatResponse, 0);
    without_room.reject = true;
    alone.hear(PEER, &without_room);
    write(&mut alone);
    alone.hear(PEER, &without_room);
    settle(&mut alone, NOW);
    assert_eq!(appends(&mut alone), []);
    alone.hear(PEER, &answer(MessageType::MsgHeartbeatResponse, 0));
    settle(&mut alone, NOW);
    assert_eq!(appends(&mut alone), [3, 4]);
}

#[test]
fn a_leader_far_ahead_of_its_disk_reports_durable_entries_as_written() {
    let mut alone = Alone::leader();
    // Entries 3 to 6. Any two of them exceed the limit.
    let appends = [(); 4].map(|()| {
        alone.replicas.propose(GROUP, vec![command(LEADER_UNSYNCED_BYTES_MAX / 2)]).expect("it leads");
        alone.round();
        let is_entry = |action: &DiskAction| matches!(action, DiskAction::Append { file: FileName::Segment { .. }, .. });
        alone.disk.iter().rfind(|op| is_entry(&op.action)).expect("it appends").id
    });
    let written_after = |alone: &mut Alone, id, stage| {
        alone.replicas.disk_done(NOW, DiskDone { id, stage }, &mut Outputs::default());
        alone.round();
        alone.replicas.group(GROUP).expect("it was created").written()
    };
    for id in appends {
        assert_eq!(written_after(&mut alone, id, DiskStage::Written), Index(2));
    }
    assert_eq!(written_after(&mut alone, appends[0], DiskStage::Durable), Index(3), "no follower is needed");
    assert_eq!(written_after(&mut alone, appends[1], DiskStage::Durable), Index(4));
    assert_eq!(written_after(&mut alone, appends[2], DiskStage::Durable), Index(6), "the rest is within the limit");
}

#[test]
fn a_commit_by_followers_does_not_count_as_the_leaders_write() {
    let mut alone = Alone::leader();
    alone.replicas.propose(GROUP, vec![command(LEADER_UNSYNCED_BYTES_MAX)]).expect("it leads");
    alone.round();
    for follower in [PEER, OTHER] {
        alone.hear(follower, &answer(MessageType::MsgAppendResponse, 3));
    }
    alone.round();
    let group = alone.replicas.group(GROUP).expect("it was created");
    assert_eq!((group.view().commit, group.written()), (Index(3), Index(2)));
}
