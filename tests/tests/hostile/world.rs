//! One broker with a disk in memory, and many malicious clients, each of which opens a connection for a single request.

use bytes::{BufMut, Bytes};
use ottla_core::api::{Ask, ClientRequest};
use ottla_core::disk::{DiskAction, DiskDone, DiskOp, DiskStage, FileName, Inventory};
use ottla_core::ids::{BrokerId, ConnectionId};
use ottla_core::input::Input;
use ottla_core::invariants::check_invariants;
use ottla_core::output::{Output, Outputs};
use ottla_core::protocol::messages::create_topics::{CreateTopicsRequest, request};
use ottla_core::protocol::{ApiKey, Reader, ResponseBody, ResponseHeader, Text, encode_request};
use ottla_core::record::Intakes;
use ottla_core::time::{Instant, Now, WallTime};
use ottla_core::{Broker, Recovery, RecoveryStep};
use ottla_net::Connection;
use ottla_tests::bare;
use std::collections::BTreeMap;

/// The broker answers within so many milliseconds, unless the request allows more.
const PATIENCE_MS: u64 = 60_000;

/// The outcome of a frame.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The connection closed because of invalid bytes.
    Refused,
    /// The broker closed the connection, after a failed request with acks=0.
    Closed,
    /// The broker answered.
    Answered,
    /// The request has no answer (acks=0).
    Silent,
    /// The request waits, as it asked to.
    Waits,
}

/// A client with a request in the broker.
struct Pending {
    connection: Connection,
    key: ApiKey,
    version: i16,
    correlation_id: i32,
    due: Option<Instant>,
}

/// The broker and its clients.
pub struct World {
    broker: Broker,
    now: Now,
    files: BTreeMap<FileName, Vec<u8>>,
    pending: BTreeMap<ConnectionId, Pending>,
    ended: BTreeMap<ConnectionId, Outcome>,
    next: u64,
    intakes: Intakes,
}

impl World {
    /// A ready broker with one topic of three partitions.
    pub fn new(topic: &str) -> World {
        let now = Now { monotonic: Instant(1_000_000), wall: WallTime(1_700_000_000_000) };
        let mut out = Outputs::default();
        let mut recovery = Recovery::new(bare::config(BrokerId(1), &[BrokerId(1)]), Inventory::default());
        assert_eq!(recovery.poll(), RecoveryStep::Done, "an empty disk has nothing to read");
        let broker = recovery.finish(now, &mut out);
        let mut world = World {
            broker,
            now,
            files: BTreeMap::new(),
            pending: BTreeMap::new(),
            ended: BTreeMap::new(),
            next: 1,
            intakes: Intakes::default(),
        };
        world.perform(out);
        world.pass(5_000);
        let topic = request::Topics { name: Text::from(topic), num_partitions: 3, replication_factor: 1, ..Default::default() };
        let create = CreateTopicsRequest { topics: vec![topic], timeout_ms: 1000, ..Default::default() };
        world.feed(&encode_request(&create, 7, 7, "world").concat());
        world.pass(5_000);
        assert_eq!(world.groups(), 4, "the controller's and three partitions");
        world
    }

    /// Number of the broker's logs, including the controller's.
    pub fn groups(&self) -> usize {
        self.broker.inspect().logs.len()
    }

    /// Checks the invariants of the broker.
    pub fn check(&self) {
        check_invariants(&self.broker);
    }

    /// A new client connects and sends one frame. Returns the immediate outcome.
    pub fn feed(&mut self, frame: &[u8]) -> Outcome {
        let id = ConnectionId(self.next);
        self.next += 1;
        self.now.monotonic = self.now.monotonic.plus_ms(1);
        self.now.wall.0 += 1;
        self.step(Input::Opened { connection: id });
        let mut connection = Connection::default();
        let size = u32::try_from(frame.len()).expect("frames are small");
        let mut rest = &[&size.to_be_bytes()[..], frame].concat()[..];
        let taken = loop {
            let space = connection.space();
            let count = rest.len().min(space.capacity() - space.len());
            space.put_slice(&rest[..count]);
            rest = &rest[count..];
            match connection.next_request() {
                Ok(None) => assert!(!rest.is_empty(), "a whole frame is a request or a fault"),
                Ok(Some(taken)) => break Some(taken),
                Err(_) => break None,
            }
        };
        let Some((number, mut request)) = taken else {
            assert!(connection.finished().is_some() && !connection.wants_bytes(), "a fault ends the connection");
            self.step(Input::Closed { connection: id });
            return Outcome::Refused;
        };
        if let Some(plan) = request.recode_plan(&self.intakes) {
            request.recode(&plan);
        }
        let header = &request.header;
        let due = patience_ms(&request).map(|ms| self.now.monotonic.plus_ms(ms));
        let (key, version, correlation_id) = (header.api_key, header.api_version, header.correlation_id);
        self.pending.insert(id, Pending { connection, key, version, correlation_id, due });
        self.step(Input::Request { connection: id, number, request });
        self.ended.remove(&id).unwrap_or(Outcome::Waits)
    }

    /// Lets time pass until the broker has answered all requests that do not wait longer. The other clients disconnect.
    pub fn end(mut self) {
        self.pass(PATIENCE_MS + 1_000);
        let now = self.now.monotonic;
        let late = self.pending.values().filter(|pending| pending.due.is_some_and(|due| due < now)).map(|pending| pending.key);
        assert_eq!(late.collect::<Vec<_>>(), [], "requests without an answer");
        for id in std::mem::take(&mut self.pending).into_keys() {
            self.step(Input::Closed { connection: id });
        }
        let view = self.broker.inspect();
        assert_eq!((view.parked, view.held, view.reads), (0, 0, 0), "requests of clients that disconnected");
        self.check();
    }

    fn pass(&mut self, ms: u64) {
        let end = self.now.monotonic.plus_ms(ms);
        while let Some(at) = self.broker.next_deadline().map(|deadline| deadline.at).filter(|at| *at <= end) {
            let later = at.max(Instant(self.now.monotonic.0 + 1));
            self.now.wall.0 += i64::try_from(later.since_us(self.now.monotonic) / 1000).expect("small");
            self.now.monotonic = later;
            self.step(Input::Tick);
        }
        self.now.monotonic = end;
    }

    fn step(&mut self, input: Input) {
        let mut out = Outputs::default();
        self.broker.step(self.now, input, &mut out);
        self.perform(out);
    }

    fn perform(&mut self, mut out: Outputs) {
        loop {
            self.broker.end_round(self.now, &mut out);
            let (mut done, mut searched) = (Vec::new(), Vec::new());
            for output in out.drain() {
                match output {
                    Output::Reply { connection, frame, number } => {
                        let mut pending = self.pending.remove(&connection).expect("every answer has a waiting client");
                        let outcome = if frame.is_some() { Outcome::Answered } else { Outcome::Silent };
                        pending.connection.reply(number, frame);
                        if outcome == Outcome::Answered {
                            pending.check_answer();
                        }
                        self.ended.insert(connection, outcome);
                    }
                    Output::Close { connection, .. } => {
                        self.pending.remove(&connection).expect("the broker closes only connections with a failed request");
                        self.ended.insert(connection, Outcome::Closed);
                    }
                    Output::Disk(op) => self.disk(op, &mut done),
                    Output::Search { token, search } => searched.push(Input::Searched { token, found: search.search() }),
                    Output::Compact(mut compaction) => {
                        compaction.work();
                        searched.push(Input::Computed(compaction));
                    }
                    Output::Security(_) => {}
                    Output::Intakes(news) => self.intakes.learn(news),
                    Output::ClusterBegun(_) | Output::Peers(_) | Output::Folders(_) | Output::Store(_) => {}
                    Output::Peer { .. } => panic!("there are no peers"),
                    Output::Halt(why) => panic!("a client halts the broker: {why}"),
                    Output::Stopped => panic!("a client stops the broker"),
                }
            }
            if done.is_empty() && searched.is_empty() {
                break;
            }
            for input in done.into_iter().map(Input::Disk).chain(searched) {
                self.broker.step(self.now, input, &mut out);
            }
        }
        // No client needs the older ones.
        self.ended.retain(|id, _| id.0 + 1 == self.next);
    }

    fn disk(&mut self, op: DiskOp, done: &mut Vec<DiskDone>) {
        let mut stage = DiskStage::Durable;
        match op.action {
            DiskAction::Append { file, position, data, .. } => {
                let content = self.files.entry(file).or_default();
                assert_eq!(content.len() as u64, position, "an append is at the end of its file");
                content.extend(data.concat());
                done.push(DiskDone { id: op.id, stage: DiskStage::Written });
            }
            DiskAction::Overwrite { file, .. } => panic!("a client makes {file:?} look damaged"),
            DiskAction::Read { file, position, length, .. } | DiskAction::Inspect { file, position, length } => {
                let from = usize::try_from(position).expect("small files");
                stage = DiskStage::Read(Bytes::copy_from_slice(&self.files[&file][from..from + length as usize]).into());
            }
            DiskAction::Truncate { file, length } => {
                self.files.get_mut(&file).expect("it exists").truncate(usize::try_from(length).expect("small files"));
            }
            DiskAction::Remove { files } => self.files.retain(|name, _| !files.contains(name)),
            DiskAction::RemoveLog { log_id } => {
                self.files.retain(|name, _| name.log_id() != Some(log_id));
            }
            DiskAction::Rename { files } => {
                for (from, to) in files {
                    if let Some(content) = self.files.remove(&from) {
                        self.files.insert(to, content);
                    }
                }
            }
            DiskAction::CreateLog { .. } => {}
        }
        done.push(DiskDone { id: op.id, stage });
    }
}

impl Pending {
    /// Checks that the client got a complete answer to its request, in the right version.
    fn check_answer(&mut self) {
        let bytes = Bytes::from(self.connection.take_writes().concat());
        if self.connection.has_writes() {
            // A large answer comes in pieces. It is enough that the broker can write it.
            return;
        }
        let size = i32::from_be_bytes(*bytes.first_chunk().expect("a size"));
        assert_eq!(usize::try_from(size), Ok(bytes.len() - 4), "the size is that of the answer");
        let answers = ottla_core::api::served(self.key).is_some_and(|served| served.answers(self.version));
        let version = if answers { self.version } else { 0 };
        let mut reader = Reader::new(bytes.slice(4..));
        let header = ResponseHeader::decode(self.key, version, &mut reader).expect("a header");
        assert_eq!(header.correlation_id, self.correlation_id);
        ResponseBody::decode(self.key, &mut reader, version).unwrap_or_else(|error| panic!("{} v{version}: {error}", self.key));
        assert_eq!(reader.remaining(), 0, "{} v{version} ends where it should", self.key);
    }
}

/// Milliseconds until the broker must answer the request. `None` if it may wait longer than the test.
fn patience_ms(request: &ClientRequest) -> Option<u64> {
    if matches!(&request.ask, Ask::ShareFetch(fetch) if u64::try_from(fetch.max_wait_ms).is_ok_and(|ms| ms > PATIENCE_MS)) {
        return None;
    }
    let Ask::Fetch(fetch) = &request.ask else { return Some(PATIENCE_MS) };
    let ms = u64::try_from(fetch.max_wait_ms).unwrap_or(0);
    (ms <= PATIENCE_MS).then_some(ms)
}
