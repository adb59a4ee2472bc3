//! [`Rig`]: runs a coordinator of any kind in tests, with a fake clock, log, topics and clients.
//!
//! The test rig passes requests and timers to a coordinator through the real [`Runtime`], and commits every batch at once. After
//! each batch, the rig checks that a new coordinator would load the same state, both from the whole log and from a compacted one.
//! A coordinator that loads the log gets one batch at a time. The rig also checks that each request gets one answer.

use super::{Caller, Context, Coordinator, CoordinatorChange, CoordinatorRecord, Effect, Producer, Runtime};
use crate::config::BrokerSettings;
use crate::controller::testing::state_of;
use crate::controller::{ClusterState, Command, ConfigResource, NewPartition, RequestId};
use crate::ids::{BrokerId, LeaderEpoch, LogId, Offset, TopicId};
use crate::mutant::Mutant;
use crate::protocol::{Bytes, ErrorCode};
use crate::random::keyed;
use crate::record::{BatchBuilder, EndMarker, patch_offset_and_epoch};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now, WallTime};
use ottla_base::asker::AppendEnd;

/// The log of the partition.
const LOG: LogId = LogId(7);

/// Wall time at the start, ms.
pub const START_MS: i64 = 1_700_000_000_000;

/// A coordinator, and everything around it.
pub struct Rig<C: Coordinator> {
    runtime: Runtime<C>,
    /// Time, settings, topics, and whether the log takes records.
    pub world: World,
    log: Vec<Logged>,
    /// Whether the log has records of other programs. Compaction may then change what they add up to.
    is_foreign: bool,
    /// Entries of the log that [`Rig::written_bytes`] has returned.
    seen: usize,
    /// Requests without an answer.
    open: SortedSet<u64>,
    answers: SortedMap<u64, Result<C::Answer, ErrorCode>>,
    requests: u64,
    /// Answers that are for the broker itself, and not for a client.
    pub for_broker: Vec<C::Answer>,
    /// Changes for the operator's log.
    pub changes: Vec<CoordinatorChange>,
}

/// An entry of the log: a record, or the marker of a transaction.
#[derive(Clone, Debug)]
enum Logged {
    Record(CoordinatorRecord, Option<Producer>),
    Marker(EndMarker),
}

impl Logged {
    /// Whether the next offset belongs to the same batch.
    fn continues(&self, next: &Logged) -> bool {
        matches!((self, next), (Logged::Record(_, before), Logged::Record(_, after)) if before == after)
    }

    fn replay(&self, state: &mut impl Coordinator) {
        match self {
            Logged::Record(record, None) => state.replay(record),
            Logged::Record(record, Some(producer)) => state.replay_in_transaction(record, producer.id),
            Logged::Marker(marker) => state.replay_marker(marker),
        }
    }
}

/// The surroundings of the coordinator.
pub struct World {
    /// The clocks.
    pub now: Now,
    /// An error when the log takes no records.
    pub room: Result<(), ErrorCode>,
    /// A deliberate bug in the decisions of the coordinator.
    pub mutant: Mutant,
    settings: BrokerSettings,
    commands: Vec<Command>,
    cluster: ClusterState,
    decisions: u64,
}

impl World {
    /// One broker that has these settings, and no topics.
    pub fn new(settings: &[(&str, &str)]) -> World {
        let commands = vec![Command::RegisterBroker(crate::controller::testing::registration(1))];
        let mut world = World {
            now: Now { monotonic: Instant(1_000_000), wall: WallTime(START_MS) },
            room: Ok(()),
            mutant: Mutant::None,
            settings: BrokerSettings::parse(&[]).expect("the defaults are legal"),
            cluster: state_of(&commands),
            commands,
            decisions: 0,
        };
        world.configure(settings);
        world
    }

    /// The surroundings of the next decision.
    pub fn context(&mut self) -> Context<'_> {
        self.decisions += 1;
        let random = keyed(7, &[self.decisions]);
        let (cluster, settings) = (&self.cluster, &self.settings);
        Context {
            now: self.now,
            random,
            broker: BrokerId(1),
            cluster,
            settings,
            room: self.room,
            first_producer_epoch: 0,
            mutant: self.mutant,
        }
    }

    fn command(&mut self, command: Command) {
        self.commands.push(command);
        self.cluster = state_of(&self.commands);
    }

    /// Both clocks go on until the monotonic one shows this time.
    pub fn move_clock(&mut self, to: Instant) {
        let now = &mut self.now;
        let to = to.max(now.monotonic);
        now.wall.0 += i64::try_from(to.since_us(Instant(0)) / 1000 - now.monotonic.0 / 1000).expect("a short test");
        now.monotonic = to;
    }

    /// The cluster uses the newest formats from now on.
    pub fn finalize(&mut self) {
        self.command(Command::Finalize { level: crate::controller::LEVEL_MAX, voters: vec![BrokerId(1)] });
    }

    /// Creates a topic.
    pub fn create_topic(&mut self, name: &str, partitions: i32) -> TopicId {
        let next = self.cluster.next_log().0;
        let id = TopicId(u128::from(next));
        let logs = (next..).take(usize::try_from(partitions).expect("a positive number"));
        self.command(Command::CreateTopic {
            name: name.to_owned(),
            id,
            configs: Vec::new(),
            partitions: logs.map(|log| NewPartition { log_id: LogId(log), replicas: vec![BrokerId(1)] }).collect(),
            origin: RequestId { incarnation: 1, number: next },
        });
        id
    }

    /// Gives a topic one more partition.
    pub fn add_partition(&mut self, id: TopicId) {
        let log_id = self.cluster.next_log();
        let partitions = vec![NewPartition { log_id, replicas: vec![BrokerId(1)] }];
        self.command(Command::AddPartitions { id, partitions, origin: RequestId { incarnation: 1, number: log_id.0 } });
    }

    /// The id of a topic.
    pub fn topic_id(&self, name: &str) -> TopicId {
        self.cluster.topic(name).expect("the test created it").id
    }

    /// Deletes a topic.
    pub fn delete_topic(&mut self, id: TopicId) {
        self.command(Command::DeleteTopic { id, origin: RequestId { incarnation: 1, number: u64::MAX } });
    }

    /// The broker has not applied the last change of the cluster. It catches up with the next change.
    pub fn fall_behind(&mut self) {
        self.cluster = state_of(&self.commands[..self.commands.len() - 1]);
    }

    /// Sets a setting of a group, such as `consumer.session.timeout.ms`.
    pub fn set(&mut self, group: &str, name: &str, value: &str) {
        let resource = ConfigResource::Group(group.to_owned());
        self.command(Command::EditConfigs { resource, edits: vec![(name.to_owned(), Some(value.to_owned()))] });
    }

    /// Restarts the broker with other settings.
    pub fn configure(&mut self, settings: &[(&str, &str)]) {
        let settings: Vec<_> = settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        self.settings = BrokerSettings::parse(&settings).expect("legal settings");
    }
}

impl<C: Coordinator + PartialEq> Rig<C> {
    /// An empty log. The broker has these settings.
    pub fn new(settings: &[(&str, &str)]) -> Rig<C> {
        let mut rig = Rig {
            runtime: Runtime::new(Mutant::None),
            world: World::new(settings),
            log: Vec::new(),
            is_foreign: false,
            seen: 0,
            open: SortedSet::new(),
            answers: SortedMap::new(),
            requests: 0,
            for_broker: Vec::new(),
            changes: Vec::new(),
        };
        rig.lead();
        rig
    }

    /// A client asks. Returns the number of its request.
    pub fn send(&mut self, ask: C::Ask) -> u64 {
        self.requests += 1;
        let request = self.requests;
        self.open.insert(request);
        let effects = self.runtime.ask(&self.world.context(), LOG, Caller { request, part: 0 }, ask);
        self.perform(effects);
        request
    }

    /// The answer to a request, unless it waits. The next call for the same request returns nothing.
    pub fn answer(&mut self, request: u64) -> Option<Result<C::Answer, ErrorCode>> {
        self.answers.remove(&request)
    }

    /// Number of requests that wait.
    pub fn waiting(&self) -> usize {
        self.open.len()
    }

    /// The client of a waiting request disconnects.
    pub fn disconnect(&mut self, request: u64) {
        assert!(self.open.remove(&request), "request {request} waits");
        self.runtime.forget(LOG, Caller { request, part: 0 });
    }

    /// Time passes, and timers run when they are due.
    pub fn pass(&mut self, ms: u64) {
        let end = self.world.now.monotonic.plus_ms(ms);
        while let Some(at) = self.runtime.next_deadline().filter(|at| *at <= end) {
            self.world.move_clock(at);
            let effects = self.runtime.expire(&self.world.context(), LOG);
            self.perform(effects);
        }
        self.world.move_clock(end);
    }

    /// Another broker becomes the coordinator. All waiting requests get an error.
    pub fn change_coordinator(&mut self) {
        let effects = self.runtime.resign(LOG);
        self.perform(effects);
        assert!(self.open.is_empty(), "requests {:?} have no answer", self.open);
        self.lead();
    }

    /// Another program writes records, and a new coordinator loads them.
    pub fn load_foreign(&mut self, records: Vec<CoordinatorRecord>) {
        self.is_foreign = true;
        self.log.extend(records.into_iter().map(|record| Logged::Record(record, None)));
        self.change_coordinator();
    }

    /// Records since the last call.
    pub fn written_bytes(&mut self) -> Vec<CoordinatorRecord> {
        let before = core::mem::replace(&mut self.seen, self.log.len());
        let record = |logged: &Logged| match logged {
            Logged::Record(record, _) => Some(record.clone()),
            Logged::Marker(_) => None,
        };
        self.log[before..].iter().filter_map(record).collect()
    }

    /// The transaction of a producer ends.
    pub fn end_transaction(&mut self, producer_id: i64, is_commit: bool) {
        let marker = EndMarker { producer_id, producer_epoch: 0, coordinator_epoch: 0, is_commit };
        let number = self.runtime.append_marker(LOG, &marker).expect("it is active");
        self.log.push(Logged::Marker(marker));
        let effects = self.runtime.appended(LOG, number, AppendEnd::Done { base_offset: Offset(0), repeated_ms: None });
        self.perform(effects);
        self.check_log();
    }

    /// The state that the records add up to.
    pub fn state(&self) -> &C {
        self.runtime.state(LOG).expect("it is active")
    }

    fn lead(&mut self) {
        let end = Offset(i64::try_from(self.log.len()).expect("few records"));
        let effects = self.runtime.lead(&self.world.context(), LOG, Offset(0), end);
        self.perform(effects);
    }

    fn perform(&mut self, effects: Vec<Effect<C::Answer>>) {
        // The state has all records of these effects already.
        let has_records = effects.iter().any(|effect| matches!(effect, Effect::Append { .. }));
        for effect in effects {
            match effect {
                Effect::Append { number, records, producer } => {
                    self.log.extend(records.into_iter().map(|record| Logged::Record(record, producer)));
                    let end = AppendEnd::Done { base_offset: Offset(0), repeated_ms: None };
                    let effects = self.runtime.appended(LOG, number, end);
                    self.perform(effects);
                }
                Effect::Read { number, from, .. } => {
                    let batch = self.batch_at(from);
                    let effects = self.runtime.loaded(&self.world.context(), LOG, number, &[batch]);
                    self.perform(effects.expect("a good log"));
                }
                // An error tells the broker that it has nothing to do.
                Effect::Answer { caller, answer } if caller == Caller::BROKER => self.for_broker.extend(answer),
                Effect::Answer { caller, answer } => {
                    assert!(self.open.remove(&caller.request), "request {} has an answer already: {answer:?}", caller.request);
                    self.answers.insert(caller.request, answer);
                }
                Effect::Report(change) => self.changes.push(change),
            }
        }
        if has_records {
            self.check_log();
        }
    }

    /// The batch that begins at an offset.
    fn batch_at(&self, from: Offset) -> Bytes {
        let rest = &self.log[usize::try_from(from.0).expect("a short log")..];
        let batch = rest.chunk_by(Logged::continues).next().expect("the log does not end here");
        let mut built = match &batch[0] {
            Logged::Marker(marker) => marker.to_batch(0).bytes,
            Logged::Record(_, producer) => {
                let mut built = BatchBuilder::new();
                if let Some(Producer { id, epoch }) = producer {
                    built = built.in_transaction(*id, *epoch, 0);
                }
                for logged in batch {
                    let Logged::Record(record, _) = logged else { unreachable!("a marker is a batch of its own") };
                    built.push(0, Some(&record.key), record.value.as_deref());
                }
                built.build()
            }
        };
        patch_offset_and_epoch(&mut built, from, LeaderEpoch(0));
        built.freeze()
    }

    /// The log after a compaction: the last record of each key, and nothing of aborted transactions. `None` while a
    /// transaction is open: then Kafka compacts only what is before it. A coordinator has `read` entries before the compaction.
    fn compacted(&self, read: usize) -> Option<Vec<&Logged>> {
        let (mut left, mut open) = (SortedMap::new(), SortedMap::<i64, Vec<_>>::new());
        for (at, logged) in self.log.iter().enumerate() {
            match logged {
                Logged::Record(record, None) => _ = left.insert(&record.key, at),
                Logged::Record(record, Some(producer)) => open.entry(producer.id).or_default().push((&record.key, at)),
                Logged::Marker(marker) => {
                    for (key, at) in open.remove(&marker.producer_id).into_iter().flatten().filter(|_| marker.is_commit) {
                        let last = left.entry(key).or_insert(at);
                        *last = at.max(*last);
                    }
                }
            }
        }
        let places: SortedSet<usize> = left.into_values().collect();
        let stays = |(at, logged): &(usize, &Logged)| *at < read || matches!(logged, Logged::Marker(_)) || places.contains(at);
        open.is_empty().then(|| self.log.iter().enumerate().filter(stays).map(|(_, logged)| logged).collect())
    }

    /// A new coordinator comes to the same state, also when only the last record of each key is left.
    fn check_log(&self) {
        let replayed = |log: &mut dyn Iterator<Item = &Logged>| {
            let mut state = C::default();
            log.for_each(|logged| logged.replay(&mut state));
            state
        };
        assert_eq!(&replayed(&mut self.log.iter()), self.state(), "a new coordinator loads another state");
        let Some(compacted) = self.compacted(0).filter(|_| !self.is_foreign) else { return };
        let loaded = replayed(&mut compacted.iter().copied());
        assert_eq!(&loaded, self.state(), "a new coordinator loads another state from a compacted log");
        let is_tombstone = |logged: &Logged| matches!(logged, Logged::Record(record, _) if record.value.is_none());
        let loaded = replayed(&mut compacted.into_iter().filter(|logged| !is_tombstone(logged)));
        assert_eq!(&loaded, self.state(), "a new coordinator loads another state when the tombstones are gone");
        let loaded = replayed(&mut self.compacted(self.log.len() / 2).into_iter().flatten());
        assert_eq!(&loaded, self.state(), "a new coordinator loads another state when the log is compacted meanwhile");
    }
}
