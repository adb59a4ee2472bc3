//! Runs one broker on an in-memory disk without delays, for tests of the responses that clients receive.
//!
//! The tests send encoded requests, as real clients do. After every pass of the broker's main loop, the rig checks the broker's
//! invariants.

use super::{Broker, BrokerConfig, Recovery, RecoveryStep};
use crate::api;
use crate::controller::{ControllerRequest, ListenerEndpoint, NewTopic};
use crate::coordinator::tally;
use crate::disk::{DiskAction, DiskDone, DiskOp, DiskStage, FileName, Inventory};
use crate::ids::{BrokerId, ConnectionId, Index, LogId, RequestNumber, TopicId};
use crate::input::Input;
use crate::invariants::check_invariants;
use crate::log::TimeSearch;
use crate::mutant::Mutant;
use crate::output::{Output, Outputs};
use crate::partition::Asker;
use crate::protocol::{Request, decode_response, encode_request};
use crate::raft::RaftSettings;
use crate::record::{EndMarker, Intakes};
use crate::remote::StoreOp;
use crate::security::{SecurityNews, SecuritySettings};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now, WallTime};
use bytes::{Bytes, BytesMut};
use std::collections::VecDeque;

/// Wall time at the start, ms: a week after 2023-11-14T22:13:20Z.
pub(crate) const START_MS: i64 = 1_700_600_000_000;

/// A broker, its disk, its one client.
pub(crate) struct Rig {
    pub(crate) broker: Broker,
    /// The settings with which the broker starts next time.
    pub(crate) raft: RaftSettings,
    /// For the next start.
    pub(crate) shards: usize,
    /// The rig keeps the work of this shard back.
    pub(crate) hung: (u8, Vec<super::ToShard>),
    pub(crate) now: Now,
    files: SortedMap<FileName, Vec<u8>>,
    logs: SortedSet<LogId>,
    /// While set, appends stay without their `Durable`.
    pub(crate) fsync_stalls: bool,
    /// The same, except for the controller's log: topics can be created, and get no leader.
    pub(crate) partitions_stall: bool,
    /// The same for segments of partitions only: they get leaders that can't commit.
    pub(crate) commits_stall: bool,
    /// While set, folders of removed logs stay.
    pub(crate) removals_stall: bool,
    /// While set, searches are asked for and not done.
    pub(crate) searches_stall: bool,
    /// The next read of at least so many bytes completes only with the stalled fsyncs.
    pub(crate) read_stalls_from: Option<u32>,
    searches: VecDeque<(u64, TimeSearch)>,
    /// Bytes of each read so far.
    pub(crate) reads: Vec<u32>,
    /// Of each append to a partition's log: whether somebody waits for it to be durable.
    pub(crate) awaited: Vec<bool>,
    stalled: Vec<DiskDone>,
    /// How many transactions ended. Each end has a later time.
    markers: i64,
    number: u64,
    /// Answers by request number; `None` for "no answer".
    answers: SortedMap<u64, Option<Bytes>>,
    /// Whether the broker said that it may be stopped.
    pub(crate) is_stopped: bool,
    /// The connection of the next requests.
    pub(crate) connection: ConnectionId,
    /// Requests whose connection was closed.
    pub(crate) closed: SortedSet<u64>,
    /// What the broker told of topics that want a codec of their own.
    pub(crate) intakes: Intakes,
    /// The news about credentials and quotas so far.
    pub(crate) security: Vec<SecurityNews>,
    /// The operations of the remote store that the test has not answered.
    pub(crate) store: Vec<StoreOp>,
}

impl Rig {
    pub(crate) fn new() -> Rig {
        Rig::with_settings(&[])
    }

    pub(crate) fn with_settings(settings: &[(&str, &str)]) -> Rig {
        Rig::with_raft(settings, RaftSettings::default())
    }

    /// The raft settings stay at a restart.
    pub(crate) fn with_raft(settings: &[(&str, &str)], raft: RaftSettings) -> Rig {
        Rig::start(config(settings, raft))
    }

    pub(crate) fn with_security(settings: &[(&str, &str)], security: SecuritySettings) -> Rig {
        Rig::start(BrokerConfig { security, ..config(settings, RaftSettings::default()) })
    }

    /// A cluster that has finalized only this format level.
    pub(crate) fn at_level(settings: &[(&str, &str)], level: u16) -> Rig {
        Rig::guarded_at(settings, SecuritySettings::default(), level)
    }

    pub(crate) fn guarded_at(settings: &[(&str, &str)], security: SecuritySettings, level: u16) -> Rig {
        let mut config = BrokerConfig { security, ..config(settings, RaftSettings::default()) };
        config.profile.level_max = level;
        Rig::start(config)
    }

    fn start(config: BrokerConfig) -> Rig {
        Rig::in_shards(config, 1)
    }

    pub(crate) fn in_shards(config: BrokerConfig, shards: usize) -> Rig {
        let (now, raft) = (Now { monotonic: Instant(1_000_000), wall: WallTime(START_MS) }, config.raft);
        let mut out = Outputs::default();
        let mut recovery = Recovery::new(config, Inventory::default()).with_shards(shards);
        assert_eq!(recovery.poll(), RecoveryStep::Done, "an empty disk needs no reads");
        let broker = recovery.finish(now, &mut out);
        let mut rig = Rig {
            broker,
            raft,
            now,
            shards,
            hung: (0, Vec::new()),
            files: SortedMap::new(),
            logs: SortedSet::new(),
            fsync_stalls: false,
            partitions_stall: false,
            commits_stall: false,
            removals_stall: false,
            searches_stall: false,
            read_stalls_from: None,
            searches: VecDeque::new(),
            reads: Vec::new(),
            awaited: Vec::new(),
            stalled: Vec::new(),
            markers: 0,
            number: 0,
            answers: SortedMap::new(),
            connection: ConnectionId(1),
            closed: SortedSet::new(),
            intakes: Intakes::default(),
            security: Vec::new(),
            store: Vec::new(),
            is_stopped: false,
        };
        rig.perform(out);
        for _ in 0..200 {
            rig.advance(50);
            if rig.broker.local.controller.is_registered() {
                break;
            }
        }
        rig
    }

    /// Starts the broker anew on the same disk and lets it lead again.
    pub(crate) fn restart(self) -> Rig {
        let mut rig = self.restart_without_waiting();
        for _ in 0..60 {
            rig.advance(50);
        }
        rig
    }

    /// Starts the broker anew on the same disk.
    pub(crate) fn restart_without_waiting(self) -> Rig {
        let mut rig = self;
        let inventory = Inventory {
            logs: rig.logs.iter().copied().collect(),
            files: rig.files.iter().map(|(name, data)| (*name, data.len() as u64)).collect(),
            ..Inventory::default()
        };
        let mut recovery = Recovery::new(config(&[], rig.raft), inventory).with_shards(rig.shards);
        loop {
            match recovery.poll() {
                RecoveryStep::Read { file, position, length, is_from_disk: _ } => {
                    let position = usize::try_from(position).expect("small files");
                    let data = rig.files[&file][position..position + length as usize].to_vec();
                    recovery.read_done(Bytes::from(data));
                }
                RecoveryStep::Done => break,
                RecoveryStep::Halt(why) => panic!("recovery refuses: {why}"),
            }
        }
        let mut out = Outputs::default();
        rig.intakes = Intakes::default();
        rig.searches.clear();
        rig.broker = recovery.finish(rig.now, &mut out);
        rig.perform(out);
        rig
    }

    /// Makes a topic with one replica per partition and waits until it is led.
    pub(crate) fn topic(&mut self, name: &str, partitions: i32, configs: &[(&str, &str)]) -> TopicId {
        let topic = NewTopic {
            name: name.to_owned(),
            partitions,
            replication_factor: 1,
            assignments: Vec::new(),
            configs: configs.iter().map(|(k, v)| ((*k).to_owned(), Some((*v).to_owned()))).collect(),
        };
        let request = ControllerRequest::CreateTopics { topics: vec![topic], validate_only: false, timeout_ms: 1000 };
        self.broker.local.controller.submit(self.now, request, None);
        for _ in 0..100 {
            self.advance(20);
            let view = self.broker.local.view(self.now);
            if let Some(topic) = view.cluster.topic(name)
                && topic
                    .partitions
                    .iter()
                    .all(|p| self.broker.holder(p.log_id).local.replicas.group(p.log_id).is_some_and(|raft| raft.is_serving()))
            {
                return topic.id;
            }
        }
        panic!("topic {name} did not get a leader");
    }

    /// Sends a request and returns its number; its answer may come later.
    pub(crate) fn send<R: Request>(&mut self, request: &R, version: i16) -> u64 {
        self.send_with(request, version, |_| ())
    }

    /// The same, with what the shell adds to a request.
    pub(crate) fn send_with<R: Request>(&mut self, request: &R, version: i16, add: impl FnOnce(&mut api::ClientRequest)) -> u64 {
        let mut frame = BytesMut::new();
        for slice in encode_request(request, version, 7, "rig") {
            frame.extend_from_slice(&slice);
        }
        let mut request = api::decode(frame).unwrap_or_else(|refusal| panic!("{} v{version}: {refusal:?}", R::KEY));
        if let Some(plan) = request.recode_plan(&self.intakes) {
            request.recode(&plan);
        }
        add(&mut request);
        let number = self.number;
        self.number += 1;
        self.step(Input::Request { connection: self.connection, number: RequestNumber(number), request: Box::new(request) });
        number
    }

    /// A coordinator ends a transaction in a partition.
    pub(crate) fn end_transaction(&mut self, topic: &str, partition: usize, marker: EndMarker) {
        let log_id = self.view().cluster.topic(topic).expect("made").partitions[partition].log_id;
        let mut out = Outputs::default();
        let EndMarker { producer_id, producer_epoch, .. } = marker;
        let asker = Asker::Marker { from: BrokerId(1), producer_id, producer_epoch, time_ms: self.now.wall.0 + self.markers };
        self.markers += 1;
        match self.broker.held_owner(log_id) {
            Some(shard) => shard.write_marker(self.now, log_id, marker, asker, &mut out),
            None => self.broker.write_marker(self.now, log_id, marker, asker, &mut out),
        }
        self.perform(out);
    }

    /// The answer of a request, if it is there: what a client would decode.
    pub(crate) fn answer<R: Request>(&mut self, number: u64, version: i16) -> Option<R::Response> {
        let frame = self.answers.remove(&number)?.expect("an answer with a frame");
        Some(decode_response(frame, version).expect("our own answers decode").1)
    }

    /// Sends a request that is answered at once.
    pub(crate) fn ask<R: Request>(&mut self, request: &R, version: i16) -> R::Response {
        let number = self.send(request, version);
        self.answer::<R>(number, version).unwrap_or_else(|| panic!("{} v{version} was not answered", R::KEY))
    }

    /// Asks the tally and returns the request's number.
    pub(crate) fn send_tally(&mut self, ask: tally::Ask) -> u64 {
        let number = self.number;
        self.number += 1;
        let mut out = Outputs::default();
        self.broker.ask_tally(self.now, self.connection, RequestNumber(number), ask, &mut out);
        self.perform(out);
        number
    }

    /// Error code and count, if the tally has answered.
    pub(crate) fn tally_answer(&mut self, number: u64) -> Option<(i16, u64)> {
        Some(tally::decode_answer(&self.answers.remove(&number)??).expect("a tally's answer"))
    }

    /// What a handler sees.
    pub(crate) fn view(&self) -> api::View<'_> {
        self.broker.local.view(self.now)
    }

    /// The present leader epoch of partition 0.
    pub(crate) fn epoch(&self, topic: &str) -> i32 {
        let view = self.broker.local.view(self.now);
        let log_id = view.cluster.topic(topic).expect("it was made").partitions[0].log_id;
        self.broker.holder(log_id).local.replicas.group(log_id).expect("it has a replica").term().leader_epoch().0
    }

    /// The client goes away.
    pub(crate) fn close(&mut self) {
        self.step(Input::Closed { connection: self.connection });
    }

    /// Whether a request ended without an answer and without closing.
    pub(crate) fn is_silent(&mut self, number: u64) -> bool {
        self.answers.remove(&number) == Some(None)
    }

    /// Lets time pass, with the ticks the broker asks for.
    pub(crate) fn advance(&mut self, ms: u64) {
        let until = self.now.monotonic.plus_ms(ms);
        loop {
            let next = self.broker.next_deadline().map_or(until, |deadline| deadline.at).clamp(self.now.monotonic, until);
            self.at(next);
            let mut out = Outputs::default();
            self.broker.step(self.now, Input::Tick, &mut out);
            if next >= until {
                return self.perform(out);
            }
            // Most ticks do nothing, and the check of the invariants costs several times as much.
            self.end_rounds(&mut out);
            if !out.is_empty() {
                self.perform(out);
            }
        }
    }

    /// Segments of a partition on the disk: their base indexes, ascending.
    pub(crate) fn segments_of(&self, topic: &str, partition: usize) -> Vec<Index> {
        let log_id = self.broker.local.view(self.now).cluster.topic(topic).expect("made").partitions[partition].log_id;
        let index = |file: &FileName| match *file {
            FileName::Segment { log_id: owner, base_index, .. } if owner == log_id => Some(base_index),
            FileName::Segment { .. }
            | FileName::Producers { .. }
            | FileName::Index { .. }
            | FileName::Archive { .. }
            | FileName::Copy { .. }
            | FileName::Meta(_) => None,
        };
        self.files.keys().filter_map(index).collect()
    }

    /// Archived files on the disk, complete or not.
    pub(crate) fn archived_files(&self) -> usize {
        self.files.keys().filter(|file| matches!(file, FileName::Archive { .. })).count()
    }

    /// Bytes of the controller's log and of its snapshots on the disk.
    pub(crate) fn controller_bytes(&self) -> usize {
        let files = self.files.iter().filter(|(file, _)| file.log_id() == Some(LogId::CONTROLLER));
        files.map(|(_, content)| content.len()).sum()
    }

    /// Snapshots of the cluster's state on the disk.
    pub(crate) fn controller_snapshots(&self) -> usize {
        self.files.keys().filter(|file| matches!(file, FileName::Producers { log_id: LogId::CONTROLLER, .. })).count()
    }

    /// Logs that have a folder.
    pub(crate) fn folders(&self) -> Vec<LogId> {
        self.logs.iter().copied().collect()
    }

    /// Writes to the end of a partition's last segment, behind the broker's back: to be seen after a restart.
    pub(crate) fn append_to_segment(&mut self, topic: &str, data: &[u8]) {
        let log_id = self.broker.local.view(self.now).cluster.topic(topic).expect("made").partitions[0].log_id;
        let is_of_log = |file: &FileName| matches!(file, FileName::Segment { log_id: owner, .. } if *owner == log_id);
        let last = self.files.keys().rfind(|file| is_of_log(file)).copied().expect("a partition has a segment");
        self.files.entry(last).or_default().extend_from_slice(data);
    }

    /// Lets stalled fsyncs complete.
    pub(crate) fn release_fsyncs(&mut self) {
        self.fsync_stalls = false;
        self.partitions_stall = false;
        self.commits_stall = false;
        for done in std::mem::take(&mut self.stalled) {
            self.step(Input::Disk(done));
        }
    }

    /// How many searches are not done.
    pub(crate) fn searches(&self) -> usize {
        self.searches.len()
    }

    /// Does the searches that stall.
    pub(crate) fn release_searches(&mut self) {
        self.searches_stall = false;
        self.step(Input::Tick);
    }

    /// One input and all it causes.
    pub(crate) fn step(&mut self, input: Input) {
        let mut out = Outputs::default();
        self.broker.step(self.now, input, &mut out);
        self.perform(out);
    }

    /// Runs rounds of all shards until they have nothing to tell each other.
    fn end_rounds(&mut self, out: &mut Outputs) {
        loop {
            self.broker.end_round(self.now, out);
            let (hung, waiting) = &mut self.hung;
            waiting.extend(self.broker.take_for_shards());
            for work in waiting.extract_if(.., |work| work.shard != *hung) {
                self.broker.shards_mut()[usize::from(work.shard) - 1].step(self.now, work);
            }
            let running = self.broker.shards_mut().iter_mut().filter(|shard| shard.number() != *hung);
            let results: Vec<_> = running.filter_map(|shard| shard.end_round(self.now)).collect();
            if results.is_empty() {
                return;
            }
            results.into_iter().for_each(|results| self.broker.take_from_shard(self.now, results, out));
        }
    }

    fn at(&mut self, monotonic: Instant) {
        let passed_us = monotonic.since_us(self.now.monotonic);
        self.now.monotonic = monotonic;
        self.now.wall.0 += i64::try_from(passed_us / 1000).expect("short tests");
    }

    /// Does all that these outputs ask for.
    pub(crate) fn perform(&mut self, mut out: Outputs) {
        loop {
            self.end_rounds(&mut out);
            check_invariants(&self.broker);
            let mut dones: VecDeque<DiskDone> = VecDeque::new();
            let mut computed = Vec::new();
            for output in out.drain() {
                match output {
                    Output::Reply { number, frame, .. } => {
                        let frame = frame.map(|slices| Bytes::from(slices.concat()));
                        assert!(self.answers.insert(number.0, frame).is_none(), "{number:?} was answered twice");
                    }
                    Output::Close { number, .. } => {
                        self.closed.insert(number.0);
                    }
                    Output::Disk(op) => self.disk(op, &mut dones),
                    Output::Search { token, search } => self.searches.push_back((token, search)),
                    Output::Compact(mut compaction) => {
                        compaction.work();
                        computed.push(compaction);
                    }
                    Output::Security(news) => self.security.push(news),
                    Output::Intakes(news) => self.intakes.learn(news),
                    Output::ClusterBegun(_) | Output::Peers(_) | Output::Folders(_) => {}
                    Output::Peer { .. } => panic!("there are no peers"),
                    Output::Halt(why) => panic!("halted: {why}"),
                    Output::Stopped => self.is_stopped = true,
                    Output::Store(operation) => self.store.push(*operation),
                }
            }
            let search = if self.searches_stall { None } else { self.searches.pop_front() };
            if dones.is_empty() && search.is_none() && computed.is_empty() {
                return;
            }
            for done in dones {
                self.broker.step(self.now, Input::Disk(done), &mut out);
            }
            for compaction in computed {
                self.broker.step(self.now, Input::Computed(compaction), &mut out);
            }
            if let Some((token, search)) = search {
                self.broker.step(self.now, Input::Searched { token, found: search.search() }, &mut out);
            }
        }
    }

    /// Flips a bit in the middle of each partition's log, below the running broker.
    pub(crate) fn rot_middles(&mut self) {
        for (name, content) in &mut self.files {
            let middle = content.len() / 2;
            if let (FileName::Segment { log_id, .. }, Some(byte)) = (name, content.get_mut(middle))
                && *log_id != LogId::CONTROLLER
            {
                *byte ^= 1;
            }
        }
    }

    fn disk(&mut self, op: DiskOp, dones: &mut VecDeque<DiskDone>) {
        let mut stage = DiskStage::Durable;
        match op.action {
            DiskAction::CreateLog { log_id, .. } => {
                self.logs.insert(log_id);
            }
            DiskAction::RemoveLog { .. } if self.removals_stall => return,
            DiskAction::RemoveLog { log_id } => {
                self.logs.remove(&log_id);
                self.files.retain(|name, _| name.log_id() != Some(log_id));
            }
            DiskAction::Append { file, position, data, is_awaited, .. } => {
                if matches!(file, FileName::Segment { log_id, .. } if log_id != LogId::CONTROLLER) {
                    self.awaited.push(is_awaited);
                }
                let content = self.files.entry(file).or_default();
                assert_eq!(content.len() as u64, position, "an append to {file:?} is not at its end");
                content.extend(data.concat());
                dones.push_back(DiskDone { id: op.id, stage: DiskStage::Written });
                let is_controller = matches!(file, FileName::Segment { log_id: LogId::CONTROLLER, .. });
                let is_commit = self.commits_stall && matches!(file, FileName::Segment { .. });
                if self.fsync_stalls || ((self.partitions_stall || is_commit) && !is_controller) {
                    self.stalled.push(DiskDone { id: op.id, stage: DiskStage::Durable });
                    return;
                }
            }
            DiskAction::Overwrite { file, position, data } => {
                let content = self.files.get_mut(&file).expect("it exists");
                content[usize::try_from(position).expect("small files")..][..data.len()].copy_from_slice(&data);
            }
            DiskAction::Inspect { file, position, length } => {
                let data = &self.files[&file][usize::try_from(position).expect("small files")..][..length as usize];
                stage = DiskStage::Read(Bytes::copy_from_slice(data).into());
            }
            DiskAction::Read { file, position, length, .. } => {
                self.reads.push(length);
                let position = usize::try_from(position).expect("small files");
                let data = &self.files[&file][position..position + length as usize];
                stage = DiskStage::Read(Bytes::copy_from_slice(data).into());
                if self.read_stalls_from.take_if(|bytes| length >= *bytes).is_some() {
                    return self.stalled.push(DiskDone { id: op.id, stage });
                }
            }
            DiskAction::Truncate { file, length } => {
                let length = usize::try_from(length).expect("small files");
                self.files.get_mut(&file).expect("it exists").truncate(length);
            }
            DiskAction::Remove { files } => {
                for file in files {
                    self.files.remove(&file);
                }
            }
            DiskAction::Rename { files } => {
                for (from, to) in files {
                    if let Some(content) = self.files.remove(&from) {
                        self.files.insert(to, content);
                    }
                }
            }
        }
        dones.push_back(DiskDone { id: op.id, stage });
    }
}

pub(crate) fn config(settings: &[(&str, &str)], raft: RaftSettings) -> BrokerConfig {
    BrokerConfig {
        cluster_id: "rigrigrigrigrigrigrigr".to_owned(),
        broker: BrokerId(1),
        voters: vec![BrokerId(1)],
        listeners: ListenerEndpoint::alone("localhost", 9092),
        rack: None,
        profile: Default::default(),
        upkeep: Default::default(),
        security: Default::default(),
        seed: 7,
        raft,
        settings: settings.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect(),
        first_producer_epoch: 0,
        mutant: Mutant::None,
    }
}
