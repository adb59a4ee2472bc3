//! Carries out the commands of a story (a test script in `tests/scenarios`) and returns the answers that a Kafka user sees.
//!
//! In a story, a client asks the reachable broker with the lowest id for the leader, and sends its request there, unless `at=`
//! names a broker. Time is simulated.

mod admin;
mod faults;
mod fetching;
mod groups;
mod imports;
mod queues;
mod streams;
mod time;
mod transactions;

use super::command::Command;
use super::consumer::Consumer;
use super::producer::Producer;
use ottla_core::protocol::messages::{create_topics, delete_topics, list_offsets, metadata, offset_for_leader_epoch, produce};
use ottla_core::protocol::{ErrorCode, Request, Text, Uuid};
use ottla_core::record::BatchBuilder;
use ottla_core::sorted::{SortedMap, SortedSet};
use ottla_sim::Shape;
use ottla_sim::story::{NoAnswer, Ticket, World};

/// A client waits this long for an answer. An election takes two seconds at most.
const PATIENCE_MS: u64 = 10_000;

/// Kafka's default is 50 partitions. Each of them has its replicas, and costs time whenever time passes.
const COORDINATED_PARTITIONS: [&str; 2] = ["offsets.topic.num.partitions", "transaction.state.log.num.partitions"];

/// The client that waits for its answers, and the first of the clients that do not; each has its own connections.
const ASKING: usize = 0;
const FIRST_SENDING: usize = 1;
const CLIENTS: usize = 16;

/// The cluster of a story and its clients.
#[derive(Default)]
pub struct Actor {
    world: Option<World>,
    brokers: i32,
    down: SortedSet<i32>,
    isolated: SortedSet<i32>,
    topics: Vec<String>,
    ids: Vec<Uuid>,
    open: SortedMap<String, (i32, Ticket)>,
    sending: usize,
    consumers: Vec<Consumer>,
    /// Transactional producers, by name.
    producers: SortedMap<String, Producer>,
    /// Requests to end a transaction that are stuck in the network, by name.
    stuck: SortedMap<String, transactions::StuckEnd>,
    /// Members of share groups, by name.
    workers: SortedMap<String, queues::Worker>,
    /// The partitions that consumers got or gave up during the present command.
    news: Vec<String>,
}

type Lines = Result<Vec<String>, String>;

impl Actor {
    /// Carries out one command and returns its answer.
    ///
    /// # Errors
    /// An unknown command, or one that is impossible at this point.
    pub fn act(&mut self, command: &Command) -> Lines {
        let mut lines = match command.verb.as_str() {
            "kill" | "restart" | "pause" | "resume" | "leave" if self.is_consumer(command) => self.hit_consumer(command),
            "kill" if self.is_worker(command) => self.kill_worker(command),
            "stop" | "restart" if command.objects == ["store"] => self.hit_store(command),
            "join" => self.join(command),
            "consume" => self.consume(command),
            "commit" => self.commit(command),
            "committed" => self.committed(command),
            "describe-group" => self.describe_group(command),
            "delete-group" => self.delete_group(command),
            "init-transactions" => self.init_transactions(command),
            "send-offsets" => self.send_offsets(command),
            "commit-transaction" | "abort-transaction" => self.end_transaction(command),
            "describe-transaction" => self.describe_transaction(command),
            "arrive" => self.arrive(command),
            "describe-tasks" => self.describe_tasks(command),
            "find-coordinator" => self.find_coordinator(command),
            "start-workers" => self.start_workers(command),
            "take" => self.take(command),
            "accept" | "release" | "reject" => self.acknowledge(command),
            "import" => self.import(command),
            "end-import" => self.end_import(command),
            "cluster" => self.cluster(command),
            "create-topic" => self.create_topic(command),
            "delete-topic" => self.delete_topic(command),
            "alter-config" | "alter-group" => self.alter_config(command),
            "add-partitions" => self.add_partitions(command),
            "elect" => self.elect(command),
            "order" => self.order(command),
            "describe" => self.describe(command),
            "produce" => self.produce(command),
            "answer" => self.answer(command),
            "fetch" => self.fetch(command),
            "offset" => self.offset(command),
            "epoch-end" => self.epoch_end(command),
            "kill" | "power-cut" | "wipe" | "restart" | "isolate" | "fail-fsync" | "bounce" | "stop" => self.hit(command),
            "heal" => self.heal(),
            "wait" => self.wait(command),
            "settle" => self.settle(),
            other => Err(format!("there is no command {other}")),
        }?;
        command.check_all_used()?;
        lines.append(&mut self.news);
        Ok(lines)
    }

    fn world(&mut self) -> Result<&mut World, String> {
        self.world.as_mut().ok_or("the story has no cluster yet".to_string())
    }

    /// Asks a broker and waits for the answer.
    fn call<R: Request>(&mut self, at: i32, request: &R, version: i16, ms: u64) -> Result<R::Response, NoAnswer> {
        let Some(world) = self.world.as_mut() else { return Err(NoAnswer::Disconnected) };
        let ticket = world.send(ASKING, index(at), version, request);
        let answer = self.receive::<R>(ticket, ms);
        if let (Err(_), Some(world)) = (&answer, self.world.as_mut()) {
            world.disconnect(ASKING, index(at));
        }
        answer
    }

    fn cluster(&mut self, command: &Command) -> Lines {
        self.brokers = command.number("brokers", 3)?;
        let mut shape = Shape::calm(usize::try_from(self.brokers).map_err(|_| "brokers must be 1 or more")?, CLIENTS);
        shape.settings = command.settings();
        for partitions in COORDINATED_PARTITIONS {
            if !shape.settings.iter().any(|(name, _)| name == partitions) {
                shape.settings.push((partitions.into(), "3".into()));
            }
        }
        shape.racks = command.option("racks").map(list).unwrap_or_default().into_iter().map(str::to_string).collect();
        if let Some(ms) = command.option("sync-ms") {
            let ms: u64 = ms.parse().map_err(|_| format!("sync-ms={ms} is not a number"))?;
            (shape.disk.sync_us_min, shape.disk.sync_us_max) = (ms * 1000, ms * 1000);
        }
        let mut world = World::with_shape(command.number("seed", 1)?, shape);
        for late in command.option("late").map(list).unwrap_or_default() {
            let broker = late.parse().ok().filter(|b| (0..self.brokers).contains(b)).ok_or("no such broker")?;
            world.kill(index(broker));
            self.down.insert(broker);
        }
        world.advance(5_000);
        self.world = Some(world);
        Ok(vec![format!("running brokers: {}", join(&self.reachable()))])
    }

    fn create_topic(&mut self, command: &Command) -> Lines {
        use create_topics::request::{Assignments, Configs, Topics};
        let name = command.object()?.to_string();
        let assigned = command.option("leaders").map(list).unwrap_or_default();
        let mut assignments = Vec::new();
        for (index, leader) in (0_i32..).zip(assigned) {
            let leader: i32 = leader.parse().map_err(|_| format!("{leader} is no broker"))?;
            let others = (0..self.brokers).filter(|b| *b != leader);
            assignments.push(Assignments { partition_index: index, broker_ids: std::iter::once(leader).chain(others).collect() });
        }
        if command.option("remote.storage.enable") == Some("true") {
            self.world()?.check_tiers_of(&name);
        }
        let is_assigned = !assignments.is_empty();
        let configs =
            command.settings().into_iter().map(|(name, value)| Configs { name: name.into(), value: Some(value.into()) });
        let topic = Topics {
            name: name.as_str().into(),
            num_partitions: if is_assigned { -1 } else { command.number("partitions", 1)? },
            replication_factor: if is_assigned {
                -1
            } else {
                command.number("replicas", i16::try_from(self.brokers).unwrap_or(3))?
            },
            assignments,
            configs: configs.collect(),
        };
        let request = create_topics::CreateTopicsRequest { topics: vec![topic], timeout_ms: 5_000, validate_only: false };
        let at = self.at(command)?;
        let answer = self.call(at, &request, 7, PATIENCE_MS);
        let line = match answer {
            Err(silence) => silent(at, silence),
            Ok(response) => match response.topics.first() {
                Some(topic) if topic.error_code == 0 => {
                    self.topics.retain(|t| *t != name);
                    self.topics.push(name.clone());
                    let id = self.id_name(topic.topic_id);
                    self.settle()?;
                    format!("topic {name} created, {id}")
                }
                Some(topic) => format!("topic {name} refused: {}", error_name(topic.error_code)),
                None => format!("broker {at} leaves the topic out of its answer"),
            },
        };
        Ok(vec![line])
    }

    fn delete_topic(&mut self, command: &Command) -> Lines {
        let name = command.object()?.to_string();
        let topic = delete_topics::request::Topics { name: Some(name.as_str().into()), topic_id: Uuid::default() };
        let request = delete_topics::DeleteTopicsRequest { topics: vec![topic], timeout_ms: 5_000, ..Default::default() };
        let at = self.at(command)?;
        let line = match self.call(at, &request, 6, PATIENCE_MS) {
            Err(silence) => silent(at, silence),
            Ok(response) => match response.responses.first().map_or(-1, |topic| topic.error_code) {
                0 => {
                    self.topics.retain(|t| *t != name);
                    self.advance(1_000)?;
                    format!("topic {name} deleted")
                }
                code => format!("topic {name} not deleted: {}", error_name(code)),
            },
        };
        Ok(vec![line])
    }

    fn describe(&mut self, command: &Command) -> Lines {
        let name = command.object()?.to_string();
        let at = self.at(command)?;
        let topic = match self.metadata(at, &name) {
            Err(silence) => return Ok(vec![silent(at, silence)]),
            Ok(topic) => topic,
        };
        if topic.error_code != 0 {
            return Ok(vec![format!("topic {name}: {}", error_name(topic.error_code))]);
        }
        let mut lines = vec![format!("topic {name}, {}", self.id_name(topic.topic_id))];
        for p in sorted(topic.partitions) {
            lines.push(format!(
                "partition {}: leader {}, epoch {}, replicas {}, in sync {}",
                p.partition_index,
                p.leader_id,
                p.leader_epoch,
                join(&p.replica_nodes),
                join(&sorted(p.isr_nodes.clone()))
            ));
        }
        Ok(lines)
    }

    fn produce(&mut self, command: &Command) -> Lines {
        let (topic, partition) = command.place()?;
        let records = list(command.option("records").ok_or("produce needs records=")?);
        let keys = command.option("keys").map(list).unwrap_or_default();
        let times = command.option("times").map(list).unwrap_or_default();
        let wall = wall_ms(self.world()?);
        let transactional = command.option("transaction").map(str::to_string);
        let mut batch = match &transactional {
            Some(name) => match self.next_batch(name, (&topic, partition), records.len())? {
                Ok(batch) => batch,
                Err(refused) => return Ok(vec![refused]),
            },
            None => numbered(command)?,
        };
        for (n, record) in records.iter().enumerate() {
            let time = times.get(n).map_or(Ok(wall), |t| t.parse().map_err(|_| format!("{t} is no time")))?;
            let key = keys.get(n).map(|key| key.as_bytes());
            batch.push(time, key, (*record != "null").then_some(record.as_bytes()));
        }
        let acks = match command.option("acks").unwrap_or("all") {
            "all" => -1,
            other => other.parse().map_err(|_| format!("acks={other}"))?,
        };
        let data = produce::request::PartitionData { index: partition, records: Some(batch.build().freeze().into()) };
        let data = produce::request::TopicData { name: topic.as_str().into(), partition_data: vec![data], ..Default::default() };
        let timeout_ms = command.number("timeout", 5_000)?;
        let producer = transactional.and_then(|name| self.producers.get(&name));
        let transactional_id = producer.map(|producer| Text::from(&producer.transactional_id));
        let version = producer.map_or(PRODUCE, |producer| producer.protocol.produce_version());
        let request = produce::ProduceRequest { transactional_id, acks, timeout_ms, topic_data: vec![data] };
        let at = self.leader_or_at(command, &topic, partition)?;
        let is_later = command.option("later").is_some() || acks == 0;
        let client = if is_later { self.next_sending()? } else { ASKING };
        let sent = self.world()?.send(client, index(at), version, &request);
        if acks == 0 {
            self.advance(500)?;
            return Ok(vec![format!("sent to broker {at}")]);
        }
        if let Some(name) = command.option("later") {
            self.open.insert(name.to_string(), (at, sent));
            self.advance(500)?;
            return Ok(vec![format!("sent to broker {at}")]);
        }
        self.outcome(at, sent, PATIENCE_MS)
    }

    /// A request without an answer must not block the next ones on its connection.
    fn next_sending(&mut self) -> Result<usize, String> {
        self.sending += 1;
        if self.sending < CLIENTS {
            Ok(FIRST_SENDING + self.sending - 1)
        } else {
            Err(format!("a story may have {} consumers and requests with `later` or acks=0", CLIENTS - FIRST_SENDING))
        }
    }

    fn answer(&mut self, command: &Command) -> Lines {
        let name = command.object()?;
        let (at, sent) = *self.open.get(name).ok_or(format!("nothing was sent with later={name}"))?;
        let lines = self.outcome(at, sent, 1)?;
        if !lines[0].ends_with("does not answer") {
            self.open.remove(name);
        }
        Ok(lines)
    }

    fn outcome(&mut self, at: i32, sent: Ticket, ms: u64) -> Lines {
        let line = match self.receive::<produce::ProduceRequest>(sent, ms) {
            Err(silence) => silent(at, silence),
            Ok(response) => {
                let partition = response.responses.first().and_then(|t| t.partition_responses.first());
                let partition = partition.ok_or("an answer without the partition")?;
                let hint = hint(partition.current_leader.leader_id, partition.current_leader.leader_epoch);
                match partition.error_code {
                    0 => format!("broker {at} answers: offset {}", partition.base_offset),
                    code => format!("broker {at} answers: {}{hint}", error_name(code)),
                }
            }
        };
        Ok(vec![line])
    }

    fn offset(&mut self, command: &Command) -> Lines {
        let (topic, partition) = command.place()?;
        let timestamp = match command.option("at-time").ok_or("offset needs at-time=")? {
            "latest" => -1,
            "earliest" => -2,
            "greatest" => -3,
            "earliest-local" => -4,
            other => other.parse().map_err(|_| format!("at-time={other}"))?,
        };
        let at = self.leader_or_at(command, &topic, partition)?;
        let partition = list_offsets::request::Partitions { partition_index: partition, current_leader_epoch: -1, timestamp };
        let topic = list_offsets::request::Topics { name: topic.into(), partitions: vec![partition] };
        let request = list_offsets::ListOffsetsRequest { replica_id: -1, topics: vec![topic], ..Default::default() };
        let line = match self.call(at, &request, 8, PATIENCE_MS) {
            Err(silence) => silent(at, silence),
            Ok(response) => {
                let found =
                    response.topics.first().and_then(|t| t.partitions.first()).ok_or("an answer without the partition")?;
                match (found.error_code, found.offset, found.timestamp) {
                    (0, -1, _) => "no such record".to_string(),
                    (0, offset, -1) => format!("offset {offset}"),
                    (0, offset, time) => format!("offset {offset}, time {time}"),
                    (code, _, _) => format!("broker {at} answers: {}", error_name(code)),
                }
            }
        };
        Ok(vec![line])
    }

    fn epoch_end(&mut self, command: &Command) -> Lines {
        let (topic, partition) = command.place()?;
        let leader_epoch = command.number("epoch", 0)?;
        let at = self.leader_or_at(command, &topic, partition)?;
        let partition = offset_for_leader_epoch::request::Partitions { partition, current_leader_epoch: -1, leader_epoch };
        let topic = offset_for_leader_epoch::request::Topics { topic: topic.into(), partitions: vec![partition] };
        let request = offset_for_leader_epoch::OffsetForLeaderEpochRequest { replica_id: -1, topics: vec![topic] };
        let line = match self.call(at, &request, 4, PATIENCE_MS) {
            Err(silence) => silent(at, silence),
            Ok(response) => {
                let found =
                    response.topics.first().and_then(|t| t.partitions.first()).ok_or("an answer without the partition")?;
                match found.error_code {
                    0 => format!("epoch {} ends at offset {}", found.leader_epoch, found.end_offset),
                    code => format!("broker {at} answers: {}", error_name(code)),
                }
            }
        };
        Ok(vec![line])
    }

    /// Lets time pass until all reachable brokers name the same running leaders, the leaders answer, and every running replica is
    /// in sync.
    fn settle(&mut self) -> Lines {
        let deadline = 300;
        for _ in 0..deadline {
            self.advance(100)?;
            if let Some(lines) = self.settled()? {
                return Ok(lines);
            }
        }
        Err("after 30 s, the brokers still do not agree on leaders or a replica is not in sync".to_string())
    }

    fn settled(&mut self) -> Result<Option<Vec<String>>, String> {
        let mut lines = Vec::new();
        let reachable = self.reachable();
        for topic in self.topics.clone() {
            let mut views = Vec::new();
            for broker in &reachable {
                match self.metadata(*broker, &topic) {
                    Ok(seen) if seen.error_code == 0 => views.push(sorted(seen.partitions)),
                    Ok(_) | Err(_) => return Ok(None),
                }
            }
            if views.windows(2).any(|pair| pair[0] != pair[1]) {
                return Ok(None);
            }
            for p in views.pop().unwrap_or_default() {
                let in_sync = p.replica_nodes.iter().filter(|b| reachable.contains(b)).all(|b| p.isr_nodes.contains(b));
                let high_watermark = self.latest(p.leader_id, &topic, p.partition_index)?;
                let (true, Some(offset)) = (in_sync && reachable.contains(&p.leader_id), high_watermark) else { return Ok(None) };
                lines.push(format!(
                    "broker {} leads {topic}/{}, epoch {}, high watermark {offset}",
                    p.leader_id, p.partition_index, p.leader_epoch
                ));
            }
        }
        Ok(Some(lines))
    }

    fn latest(&mut self, at: i32, topic: &str, partition: i32) -> Result<Option<i64>, String> {
        if !(0..self.brokers).contains(&at) || self.down.contains(&at) {
            return Ok(None);
        }
        let partition = list_offsets::request::Partitions { partition_index: partition, current_leader_epoch: -1, timestamp: -1 };
        let topic = list_offsets::request::Topics { name: topic.into(), partitions: vec![partition] };
        let request = list_offsets::ListOffsetsRequest { replica_id: -1, topics: vec![topic], ..Default::default() };
        let response = self.call(at, &request, 7, 1_000);
        let found = response.ok().and_then(|r| r.topics.first().and_then(|t| t.partitions.first().cloned()));
        Ok(found.filter(|p| p.error_code == 0).map(|p| p.offset))
    }

    fn metadata(&mut self, at: i32, topic: &str) -> Result<metadata::response::Topics, NoAnswer> {
        let topic = metadata::request::Topics { topic_id: Uuid::default(), name: Some(Text::from(topic)) };
        let request =
            metadata::MetadataRequest { topics: Some(vec![topic]), allow_auto_topic_creation: false, ..Default::default() };
        let mut response = self.call(at, &request, 12, 2_000)?;
        if response.topics.is_empty() { Err(NoAnswer::TimedOut) } else { Ok(response.topics.swap_remove(0)) }
    }

    fn reachable(&self) -> Vec<i32> {
        (0..self.brokers).filter(|b| !self.down.contains(b) && !self.isolated.contains(b)).collect()
    }

    fn at(&self, command: &Command) -> Result<i32, String> {
        let first = self.reachable().first().copied().ok_or("no broker is reachable")?;
        let at = command.number("at", first)?;
        if (0..self.brokers).contains(&at) && !self.down.contains(&at) {
            Ok(at)
        } else {
            Err(format!("broker {at} is not running"))
        }
    }

    fn leader_or_at(&mut self, command: &Command, topic: &str, partition: i32) -> Result<i32, String> {
        let at = self.at(command)?;
        if command.option("at").is_some() {
            return Ok(at);
        }
        let seen = self.metadata(at, topic);
        let leader = seen.ok().and_then(|t| t.partitions.iter().find(|p| p.partition_index == partition).map(|p| p.leader_id));
        Ok(leader.filter(|leader| (0..self.brokers).contains(leader) && !self.down.contains(leader)).unwrap_or(at))
    }

    /// Topic ids are random, so a story numbers them in the order of their appearance.
    fn id_name(&mut self, id: Uuid) -> String {
        let known = self.ids.iter().position(|known| *known == id).unwrap_or_else(|| {
            self.ids.push(id);
            self.ids.len() - 1
        });
        format!("id #{}", known + 1)
    }
}

/// The last version in which topics have names.
const PRODUCE: i16 = 12;

/// Time zero of the simulator's exact wall clock: 2026-01-01.
const START_MS: i64 = 1_767_225_600_000;

fn wall_ms(world: &World) -> i64 {
    START_MS + i64::try_from(world.now_us() / 1000).unwrap_or(0)
}

fn index(broker: i32) -> usize {
    usize::try_from(broker).expect("brokers are checked to be in the cluster")
}

pub(super) fn error_name(code: i16) -> String {
    ErrorCode::from_code(code).map_or_else(|| format!("error {code}"), |code| code.name().to_string())
}

fn silent(at: i32, silence: NoAnswer) -> String {
    match silence {
        NoAnswer::Disconnected => format!("broker {at} closes the connection"),
        NoAnswer::TimedOut => format!("broker {at} does not answer"),
        NoAnswer::Malformed => format!("broker {at} sends an answer that the client can't decode"),
    }
}

fn hint(leader: i32, epoch: i32) -> String {
    if leader < 0 { String::new() } else { format!(", broker {leader} leads with epoch {epoch}") }
}

fn list(text: &str) -> Vec<&str> {
    text.split(',').filter(|word| !word.is_empty()).collect()
}

fn join(numbers: &[i32]) -> String {
    numbers.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

trait ByNumber {
    fn number(&self) -> i32;
}
impl ByNumber for metadata::response::Partitions {
    fn number(&self) -> i32 {
        self.partition_index
    }
}
impl ByNumber for i32 {
    fn number(&self) -> i32 {
        *self
    }
}

/// An empty batch, with the numbers of an idempotent producer if the command has `producer=ID:EPOCH`.
fn numbered(command: &Command) -> Result<BatchBuilder, String> {
    let Some(producer) = command.option("producer") else { return Ok(BatchBuilder::new()) };
    let (id, epoch) = producer.split_once(':').ok_or(format!("producer={producer} is not id:epoch"))?;
    let id = id.parse().map_err(|_| format!("{id} is no producer id"))?;
    let epoch = epoch.parse().map_err(|_| format!("{epoch} is no epoch"))?;
    Ok(BatchBuilder::new().producer(id, epoch, command.number("sequence", 0)?))
}

fn sorted<T: ByNumber>(mut list: Vec<T>) -> Vec<T> {
    list.sort_by_key(ByNumber::number);
    list
}
