//! A cluster in memory, for tests of the replication. Disks lose what was not fsynced, messages get lost and overtake each other,
//! and brokers crash at any time.
//!
//! After every step, the test cluster checks three things: each term of a Raft group has one leader, replicas with the same
//! commit index have the same log, and acknowledged entries are never truncated.

use super::mem_disk::MemDisk;
use crate::disk::{DiskAction, DiskDone, DiskOp, FileName, FolderOrder};
use crate::ids::{BrokerId, Index, LogId, Offset, Term};
use crate::log::{EntryKind, ProducedBatch, ProducerEntry, ProducerRules, ProducerTable, Promises, test_batch};
use crate::mutant::Mutant;
use crate::output::{Output, Outputs, PeerClass};
use crate::raft::RecoveryStep;
use crate::raft::{
    LogEvent, LogView, NewReplica, Proposal, RaftGroup, RaftSettings, Replicas, ReplicasConfig, ReplicasRecovery, Role,
};
use crate::random::{Random, keyed};
use crate::record::{BatchHeader, CheckedBatch, RecordFacts};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now, WallTime};
use bytes::Bytes;

/// Hashes an output with all its bytes. Printing the bytes instead would take most of a run's time.
fn digest_of(output: &Output) -> u64 {
    let of = |text: &str, data: &[Bytes]| {
        let mut digest = crc_fast::Digest::new(crc_fast::CrcAlgorithm::Crc32Iscsi);
        digest.update(text.as_bytes());
        data.iter().for_each(|part| digest.update(part));
        digest.finalize()
    };
    if let Output::Peer { to, class, frame } = output {
        return of(&format!("{to} {class:?}"), frame);
    }
    if let Output::Disk(DiskOp { id, action: DiskAction::Append { file, position, data, .. } }) = output {
        return of(&format!("{id} {file:?} {position}"), data);
    }
    of(&format!("{output:?}"), &[])
}

/// The group that the tests write to.
pub(super) const GROUP: LogId = LogId(7);

pub(super) struct Node {
    pub replicas: Replicas,
    /// Index and term of entries that were proposed here and are not committed yet.
    asked: Vec<(Index, Term)>,
    pub found: Vec<LogEvent>,
    /// The last commit index that the group reported.
    committed: Index,
    /// The group's state, and the number of acknowledged entries, when these entries were last compared with its log.
    compared: Option<(LogView, usize)>,
}

/// A made-up producer state as of `index`: one producer that wrote this entry.
fn known_by(index: Index) -> ProducerTable {
    let mut table = ProducerTable::new(RULES);
    let batch = ProducedBatch { index, ..ProducedBatch::default() };
    table.apply(&ProducerEntry { producer_id: 1, epoch: 0, batch, kind: EntryKind::Plain });
    table
}

/// The producer state as of `last`, read from all segments of a log that never lost an entry.
fn known_on(disk: &MemDisk, last: Index) -> ProducerTable {
    let mut table = ProducerTable::new(RULES);
    let mut index = Index::BIRTH;
    for (file, content) in &disk.files {
        let FileName::Segment { log_id: GROUP, .. } = file else { continue };
        let mut rest = &content.data[..];
        while let Ok(batch) = crate::log::Batch::parse_whole(rest) {
            index.0 += 1;
            if let Some(entry) = ProducerEntry::read(index, &rest[..batch.length]).filter(|_| index <= last) {
                table.apply(&entry);
            }
            rest = &rest[batch.length..];
        }
    }
    table
}

const RULES: ProducerRules = ProducerRules { expiration_ms: 86_400_000, producers_max: 100, mutant: Mutant::None };

pub(super) struct Cluster {
    /// Whether the tests answer with the real producer state instead of a made-up one.
    pub is_folding: bool,
    pub random: Random,
    pub now_us: u64,
    pub nodes: Vec<Option<Node>>,
    pub disks: Vec<MemDisk>,
    pub messages: Vec<(BrokerId, BrokerId, PeerClass, Bytes)>,
    pub cut_links: SortedSet<(i32, i32)>,
    /// Whether the network loses one frame in fifty.
    pub loses_frames: bool,
    pub trace: u64,
    voters: Vec<BrokerId>,
    pub settings: RaftSettings,
    pub segment_bytes_max: u64,
    lives: u64,
    seed: u64,
    pub mutant: Mutant,
    leaders: SortedMap<(LogId, Term), BrokerId>,
    pub chains: SortedMap<(LogId, Index), u64>,
    pub acked: SortedMap<Index, Term>,
    pub commands: Vec<Vec<Bytes>>,
    /// The highest log start that each broker ever reported.
    pub starts: Vec<Offset>,
    /// How often a log was truncated.
    pub truncations: usize,
    /// How many snapshots were installed.
    pub snapshots: usize,
    /// Brokers whose disk was lost once.
    pub wiped: Vec<bool>,
}

impl Cluster {
    pub(super) fn new(seed: u64, brokers: i32, mutant: Mutant) -> Cluster {
        let voters: Vec<BrokerId> = (0..brokers).map(BrokerId).collect();
        let mut cluster = Cluster {
            is_folding: false,
            random: Random::stream(seed, 77),
            now_us: 1_000_000,
            nodes: Vec::new(),
            disks: Vec::new(),
            messages: Vec::new(),
            cut_links: SortedSet::new(),
            loses_frames: true,
            trace: 0,
            settings: RaftSettings {
                tail_bytes_max: 2000,
                message_bytes_max: 4000,
                meta_bytes_max: 4000,
                ..RaftSettings::default()
            },
            segment_bytes_max: 6000,
            lives: 0,
            seed,
            mutant,
            leaders: SortedMap::new(),
            chains: SortedMap::new(),
            acked: SortedMap::new(),
            commands: vec![Vec::new(); voters.len()],
            starts: vec![Offset(0); voters.len()],
            truncations: 0,
            snapshots: 0,
            wiped: vec![false; voters.len()],
            voters,
        };
        for number in 0..cluster.voters.len() {
            cluster.disks.push(MemDisk::default());
            cluster.nodes.push(None);
            cluster.start(number).expect("an empty disk is fine");
            cluster.create(number);
        }
        cluster
    }

    pub(super) fn create(&mut self, number: usize) {
        self.create_log(number, GROUP);
    }

    pub(super) fn create_log(&mut self, number: usize, log_id: LogId) {
        let mut out = Outputs::default();
        let replica = NewReplica {
            log_id,
            label: "orders-0".to_owned(),
            members: crate::log::Members::first(&self.voters),
            term: Term::BIRTH,
        };
        let node = self.nodes[number].as_mut().expect("it runs");
        if self.wiped[number] {
            node.replicas.create_forgotten(replica, &mut out);
        } else {
            node.replicas.create(replica, number == 0, &mut out);
        }
        self.perform(number, out);
    }

    pub(super) fn now(&self) -> Now {
        Now { monotonic: Instant(self.now_us), wall: WallTime(0) }
    }

    /// Starts a broker from its disk. The error says why it refuses.
    pub(super) fn start(&mut self, number: usize) -> Result<(), String> {
        self.lives += 1;
        let config = ReplicasConfig {
            broker: self.voters[number],
            voters: self.voters.clone(),
            seed: keyed(self.seed, &[self.lives]),
            raft: self.settings,
            segment_bytes_max: self.segment_bytes_max,
            producers: RULES,
            is_cluster_state: |_| true,
            mutant: self.mutant,
        };
        let has_failed = self.disks[number].has_failed;
        for mem in self.disks[number].files.values_mut().filter(|_| !has_failed) {
            // The host fsyncs all files before startup.
            mem.durable = mem.data.clone();
        }
        let mut recovery = ReplicasRecovery::new(config, self.disks[number].inventory());
        loop {
            match recovery.poll() {
                RecoveryStep::Done => break,
                RecoveryStep::Halt(fatal) => return Err(fatal.to_string()),
                RecoveryStep::Read { file, position, length, is_from_disk } => {
                    let mem = &self.disks[number].files[&file];
                    let data = if is_from_disk { mem.on_disk() } else { mem.data.clone() };
                    let from = usize::try_from(position).expect("small");
                    recovery.read_done(Bytes::copy_from_slice(&data[from..from + usize::try_from(length).expect("small")]));
                }
            }
        }
        let mut out = Outputs::default();
        let mut replicas = recovery.finish(self.now(), &mut out);
        if self.voters.len() > 1 {
            replicas.lost_term_known(self.now(), Term::BIRTH);
        }
        self.nodes[number] =
            Some(Node { replicas, asked: Vec::new(), found: Vec::new(), committed: Index::BIRTH, compared: None });
        self.commands[number].clear();
        self.perform(number, out);
        self.end_round(number);
        Ok(())
    }

    pub(super) fn crash(&mut self, number: usize, power_cut: bool) {
        self.nodes[number] = None;
        self.disks[number].crash(&mut self.random, power_cut);
    }

    /// The other brokers notice that their connections to a broker broke.
    pub(super) fn disconnect(&mut self, number: usize) {
        let (now, peer) = (self.now(), self.voters[number]);
        self.messages.retain(|(from, to, ..)| *from != peer && *to != peer);
        for node in self.nodes.iter_mut().flatten() {
            node.replicas.peer_down(now, peer);
        }
    }

    /// The other brokers connect to a broker again.
    pub(super) fn connect(&mut self, number: usize) {
        let (now, peer) = (self.now(), self.voters[number]);
        for (other, node) in self.nodes.iter_mut().enumerate() {
            if let Some(node) = node.as_mut().filter(|_| other != number) {
                node.replicas.peer_up(now, peer);
            }
        }
    }

    /// A broker stops after a failed fsync. Its page cache shows bytes that are not on the disk.
    pub(super) fn fail_fsync(&mut self, number: usize) {
        self.crash(number, false);
        self.disks[number].has_failed = true;
    }

    /// A broker loses its disk, and stays down.
    pub(super) fn wipe(&mut self, number: usize) {
        self.crash(number, true);
        self.disks[number] = MemDisk::default();
        self.wiped[number] = true;
        self.starts[number] = Offset(0);
    }

    /// Starts a broker that is down and creates its replica if it lost its disk.
    pub(super) fn come_back(&mut self, number: usize) {
        self.start(number).unwrap_or_else(|what| panic!("broker {number} does not start: {what}"));
        self.create(number);
    }

    /// Which of its promises a running broker's replica knows.
    pub(super) fn promises(&self, number: usize) -> Promises {
        self.group(number).promises()
    }

    fn perform(&mut self, number: usize, mut out: Outputs) {
        for output in out.drain() {
            self.trace = keyed(self.trace, &[number as u64, self.now_us, digest_of(&output)]);
            match output {
                Output::Disk(op) => self.disks[number].pending.push(op),
                Output::Peer { to, class, frame } => {
                    self.messages.push((self.voters[number], to, class, Bytes::from(frame.concat())));
                }
                Output::Halt(fatal) => panic!("broker {number} halts: {fatal}"),
                Output::Folders(FolderOrder::Level(_)) => {}
                Output::Reply { .. }
                | Output::Close { .. }
                | Output::Search { .. }
                | Output::Compact(_)
                | Output::Intakes(_)
                | Output::Security(_)
                | Output::ClusterBegun(_)
                | Output::Peers(_)
                | Output::Folders(_)
                | Output::Store(_)
                | Output::Stopped => {
                    unreachable!("the engine does not answer clients")
                }
            }
        }
    }

    pub(super) fn end_round(&mut self, number: usize) {
        let now = self.now();
        loop {
            let mut out = Outputs::default();
            let Some(node) = self.nodes[number].as_mut() else { return };
            let events = node.replicas.end_round(now, &mut out);
            let is_over = events.is_empty() && !node.replicas.has_work();
            for (log_id, event) in events {
                self.note(number, log_id, event);
            }
            self.perform(number, out);
            if is_over {
                break;
            }
        }
        self.check(number);
    }

    fn note(&mut self, number: usize, log_id: LogId, event: LogEvent) {
        let node = self.nodes[number].as_mut().expect("it runs");
        match event {
            LogEvent::Command { index: _, payload } if log_id == GROUP => self.commands[number].push(payload),
            LogEvent::Committed { index, .. } if log_id == GROUP => {
                let (done, rest) = node.asked.iter().partition(|(asked, _)| *asked <= index);
                node.asked = rest;
                node.committed = index;
                let done: Vec<(Index, Term)> = done;
                self.acked.extend(done);
            }
            LogEvent::Truncated(from) if log_id == GROUP => {
                self.truncations += 1;
                node.asked.retain(|(asked, _)| *asked < from);
            }
            LogEvent::Replicated(_) | LogEvent::Producers(_) if log_id == GROUP => node.found.push(event),
            LogEvent::Restored { last, producers, .. } if log_id == GROUP => {
                assert_eq!(producers.as_deref(), Some(&known_by(last)), "the producer state as of {last}");
                self.snapshots += 1;
                self.commands[number].clear();
            }
            LogEvent::ProducersWanted => {
                let last = node.committed;
                let known = if self.is_folding { known_on(&self.disks[number], last) } else { known_by(last) };
                let known = (log_id == GROUP).then_some(known);
                node.replicas.producers_known(log_id, known.as_ref());
            }
            LogEvent::Command { .. }
            | LogEvent::LogStart(_)
            | LogEvent::WithoutAborted(_)
            | LogEvent::Compacted { .. }
            | LogEvent::CompactionWithoutRoom { .. }
            | LogEvent::Committed { .. }
            | LogEvent::Truncated(_)
            | LogEvent::Replicated(_)
            | LogEvent::Producers(_)
            | LogEvent::Restored { .. }
            | LogEvent::Leadership { .. }
            | LogEvent::Serving
            | LogEvent::Written(_) => {}
        }
    }

    fn check(&mut self, number: usize) {
        let node = self.nodes[number].as_mut().expect("it runs");
        for view in node.replicas.views() {
            if view.role == Role::Leader {
                let leader = *self.leaders.entry((view.log_id, view.term)).or_insert(self.voters[number]);
                assert_eq!(leader, self.voters[number], "two leaders of {} in {}", view.log_id, view.term);
            }
            let chain = *self.chains.entry((view.log_id, view.commit)).or_insert(view.commit_chain);
            assert_eq!(chain, view.commit_chain, "two histories of {} up to {}", view.log_id, view.commit);
        }
        if let Some(group) = node.replicas.group(GROUP).filter(|group| !group.is_hollow()) {
            let view = group.view();
            assert!(view.log_start <= view.high_watermark, "{view:?}");
            if group.is_open() && !group.is_installing() {
                assert!(view.log_start >= self.starts[number], "the log start of broker {number} went back: {view:?}");
                self.starts[number] = view.log_start;
            }
            let state = (view, self.acked.len());
            if node.compared.replace(state) == Some(state) {
                return;
            }
            for (index, term) in self.acked.range(..=view.commit) {
                if *index < group.log().first_index() {
                    continue;
                }
                assert_eq!(group.log().term(*index), *term, "acknowledged entry {index} was replaced on broker {number}");
            }
        }
    }

    /// One random step: a disk operation, a message or some time.
    pub(super) fn step(&mut self) {
        let choice = self.random.below(10);
        let number = usize::try_from(self.random.below(self.nodes.len() as u64)).expect("small");
        if choice < 5 {
            if let Some(done) = self.disks[number].perform(&mut self.random)
                && self.nodes[number].is_some()
            {
                self.disk_done(number, done);
            }
        } else if choice < 9 && !self.messages.is_empty() {
            let at = usize::try_from(self.random.below(self.messages.len() as u64)).expect("small");
            let (from, to, class, _) = &self.messages[at];
            let key = (*from, *to, *class);
            // Takes the oldest message of its lane. Lanes do not wait for each other.
            let at = self.messages.iter().position(|(from, to, class, _)| (*from, *to, *class) == key).expect("it is there");
            let (from, to, _, frame) = self.messages.remove(at);
            self.deliver(from, to, frame);
        } else {
            self.now_us += self.random.between(1, 20) * 1000;
            self.tick(number);
        }
    }

    /// Delivers all frames and completes all operations of disks that are not stalled. No time passes.
    pub(super) fn drain(&mut self) {
        let is_busy = |disk: &MemDisk| !disk.is_stalled && disk.pending.len() + disk.syncs.len() > 0;
        loop {
            if !self.messages.is_empty() {
                let (from, to, _, frame) = self.messages.remove(0);
                self.deliver(from, to, frame);
                continue;
            }
            let Some(number) = self.disks.iter().position(is_busy) else { return };
            if let Some(done) = self.disks[number].perform(&mut self.random).filter(|_| self.nodes[number].is_some()) {
                self.disk_done(number, done);
            }
        }
    }

    /// Lets time pass in which network and disks do nothing.
    pub(super) fn wait(&mut self, ms: u64) {
        self.now_us += ms * 1000;
        (0..self.nodes.len()).for_each(|number| self.tick(number));
    }

    fn disk_done(&mut self, number: usize, done: DiskDone) {
        let now = self.now();
        let mut out = Outputs::default();
        let node = self.nodes[number].as_mut().expect("it runs");
        assert_eq!(node.replicas.disk_done(now, done, &mut out), None);
        self.perform(number, out);
        self.end_round(number);
    }

    pub(super) fn deliver(&mut self, from: BrokerId, to: BrokerId, frame: Bytes) {
        if self.cut_links.contains(&(from.0, to.0)) || self.loses_frames && self.random.chance(1, 50) {
            return;
        }
        let number = self.voters.iter().position(|voter| *voter == to).expect("a known broker");
        let now = self.now();
        if let Some(node) = self.nodes[number].as_mut() {
            let dropped = node.replicas.dropped().frames;
            node.replicas.peer_frame(now, from, frame);
            assert_eq!(node.replicas.dropped().frames, dropped, "a broker sends only valid frames");
            self.end_round(number);
        }
    }

    fn tick(&mut self, number: usize) {
        let now = self.now();
        if let Some(node) = self.nodes[number].as_mut()
            && node.replicas.next_deadline().is_some_and(|at| at <= now.monotonic)
        {
            node.replicas.tick(now);
            self.end_round(number);
        }
    }

    /// Runs a round of a running broker.
    pub(super) fn round(&mut self, number: usize) {
        self.end_round(number);
    }

    /// The group on a running broker.
    pub(super) fn group(&self, number: usize) -> &RaftGroup {
        self.nodes[number].as_ref().and_then(|node| node.replicas.group(GROUP)).expect("it runs and has a replica")
    }

    /// The group's segments on a broker's disk.
    pub(super) fn segments(&self, number: usize) -> Vec<FileName> {
        self.disks[number].files.keys().copied().filter(|file| matches!(file, FileName::Segment { log_id: GROUP, .. })).collect()
    }

    pub(super) fn run(&mut self, steps: usize) {
        for _ in 0..steps {
            self.step();
        }
    }

    pub(super) fn leader(&self) -> Option<usize> {
        let led = |node: &Node| node.replicas.group(GROUP).filter(|group| group.is_serving()).map(|group| group.term());
        let numbers = 0..self.nodes.len();
        let leaders = numbers.filter_map(|number| Some((led(self.nodes[number].as_ref()?)?, number)));
        leaders.max().map(|(_, number)| number)
    }

    /// Runs until a leader serves clients. Panics after 200,000 steps.
    pub(super) fn elect(&mut self) -> usize {
        for _ in 0..200_000 {
            if let Some(leader) = self.leader() {
                return leader;
            }
            self.step();
        }
        panic!(
            "there is no leader: {:?}",
            self.nodes.iter().flatten().flat_map(|node| node.replicas.views()).collect::<Vec<_>>()
        );
    }

    /// Proposes an entry on a broker. Returns whether the broker leads and appended it.
    pub(super) fn propose(&mut self, number: usize) -> bool {
        let records = i32::try_from(self.random.between(1, 5)).expect("small");
        let bytes = usize::try_from(self.random.between(10, 900)).expect("small");
        let producer = i64::try_from(self.random.below(3)).expect("small") - 1;
        let is_command = self.random.chance(1, 8);
        let Some(node) = self.nodes[number].as_mut() else { return false };
        let proposal = if is_command {
            Proposal::Command(Bytes::from(vec![5u8; bytes]))
        } else {
            let bytes = test_batch(records, bytes, producer, 1000);
            let header = BatchHeader::parse(&bytes).expect("a batch");
            let facts =
                RecordFacts { timestamp_highest: 1000, timestamp_lowest: None, null_key_first: None, decompressed_bytes: 0 };
            Proposal::Records { batch: CheckedBatch::new(header, bytes, facts), is_awaited: true }
        };
        let Ok(placed) = node.replicas.propose(GROUP, vec![proposal]) else { return false };
        let term = node.replicas.group(GROUP).expect("it was just proposed to").term();
        node.asked.extend([(placed.index, term)]);
        self.end_round(number);
        true
    }

    /// Proposes a later log start.
    pub(super) fn propose_start(&mut self, number: usize) {
        let Some(group) = self.nodes[number].as_ref().and_then(|node| node.replicas.group(GROUP)) else { return };
        let (start, end) = (group.log().log_start().0, group.high_watermark().0);
        let to = start + i64::try_from(self.random.below(u64::try_from(end - start).expect("checked") + 1)).expect("small");
        let node = self.nodes[number].as_mut().expect("it runs");
        if node.replicas.propose(GROUP, vec![Proposal::LogStart(Offset(to))]).is_ok() {
            self.end_round(number);
        }
    }

    /// Restores all connections, starts all brokers, and runs until all replicas have the same committed log.
    pub(super) fn settle(&mut self) {
        self.cut_links.clear();
        for number in 0..self.nodes.len() {
            self.disks[number].is_stalled = false;
            if self.nodes[number].is_none() {
                self.start(number).unwrap_or_else(|what| panic!("broker {number} does not start: {what}"));
                self.create(number);
            }
        }
        for _ in 0..400_000 {
            self.step();
            if self.leader().is_some() && self.agree() {
                return self.compare();
            }
        }
        panic!(
            "replicas do not agree: {:#?}",
            self.nodes.iter().flatten().flat_map(|node| node.replicas.views()).collect::<Vec<_>>()
        );
    }

    fn agree(&self) -> bool {
        let views: Option<Vec<_>> = self.nodes.iter().map(|node| Some(node.as_ref()?.replicas.group(GROUP)?.view())).collect();
        let Some(views) = views else { return false };
        let first = views[0];
        let is_quiet = self.disks.iter().all(|disk| disk.pending.is_empty() && disk.syncs.is_empty());
        is_quiet && views.iter().all(|view| view.commit == view.last_index && view.commit == first.commit)
    }

    fn compare(&self) {
        let segments = |disk: &MemDisk| -> Vec<u8> {
            let of_log = |file: &FileName| matches!(file, FileName::Segment { log_id, .. } if *log_id == GROUP);
            disk.files.iter().filter(|(file, _)| of_log(file)).flat_map(|(_, mem)| mem.data.clone()).collect()
        };
        let first = segments(&self.disks[0]);
        assert!(!first.is_empty());
        for (number, disk) in self.disks.iter().enumerate() {
            let here = segments(disk);
            // Replicas may have deleted different numbers of segments.
            assert!(here.ends_with(&first) || first.ends_with(&here), "broker {number} has other bytes than broker 0");
        }
        let log = self.nodes[0].as_ref().expect("it runs").replicas.group(GROUP).expect("it was created").log();
        for (index, term) in &self.acked {
            assert!(*index <= log.last_index(), "acknowledged entry {index} is gone");
            assert!(*index < log.first_index() || log.term(*index) == *term, "acknowledged entry {index} was replaced");
        }
        for commands in &self.commands {
            let is_same = commands.ends_with(&self.commands[0]) || self.commands[0].ends_with(commands);
            assert!(is_same, "all replicas report the same commands");
        }
    }
}
