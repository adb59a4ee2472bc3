//! The applications of the source: writers with transactions, a group without lag, and a share group. [`Traffic`] sets their pace.

use crate::agenda::MS;
use crate::ledger::{CLICKS, COPIER, Fact, KEYS, ORDERS, PAY, READER, Record, WORKERS, Write};
use crate::machines::Machines;
use crate::simulation::Simulation;
use crate::sites::SOURCE;
use futures_channel::oneshot::{Sender, channel};
use ottla_base::protocol::messages::{share_acknowledge, share_fetch, share_group_heartbeat};
use ottla_base::protocol::{Text, Uuid};
use ottla_client::{Client, Committed, Committer, Draft, Failure, Target, TopicPartition};
use ottla_client_core::{Producer, Settings, Transactional};
use std::cell::{Cell, RefCell};
use std::rc::Rc;

#[derive(Default)]
pub struct Traffic {
    until_us: Cell<u64>,
    pause_us: Cell<u64>,
    /// Whether only the clicks go on.
    is_light: Cell<bool>,
    sleepers: RefCell<Vec<Sender<()>>>,
    working: Cell<usize>,
}

/// An application is at work while it has this.
struct Turn<'a>(&'a Traffic);

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.0.working.update(|count| count - 1);
    }
}

impl Simulation {
    /// Each application takes about so many turns in this time.
    pub fn start_traffic(&self, us: u64, turns: u64, is_light: bool) {
        self.traffic.until_us.set(self.now_us() + us);
        self.traffic.pause_us.set(us / turns);
        self.traffic.is_light.set(is_light);
        self.traffic.sleepers.take();
    }

    /// Whether the traffic has ended a while ago.
    pub fn is_idle(&self) -> bool {
        self.now_us() > self.traffic.until_us.get() + 500 * MS
    }

    pub async fn stop_traffic(&self) {
        self.traffic.until_us.set(0);
        while self.traffic.working.get() > 0 {
            self.sleep(50 * MS).await;
        }
    }

    async fn turn(&self, is_light: bool) -> Turn<'_> {
        let traffic = &self.traffic;
        loop {
            self.sleep(self.below(2 * traffic.pause_us.get() + 1)).await;
            if self.now_us() < traffic.until_us.get() && (is_light || !traffic.is_light.get()) {
                traffic.working.update(|count| count + 1);
                return Turn(traffic);
            }
            let (sender, dropped) = channel();
            traffic.sleepers.borrow_mut().push(sender);
            let _ = dropped.await;
        }
    }

    /// Repeats a request until it succeeds, and gives the facts their new values.
    pub async fn change(&self, facts: &[(Fact, Option<i64>)], mut request: impl AsyncFnMut() -> Result<(), Failure>) {
        facts.iter().for_each(|(fact, value)| self.ledger.borrow_mut().begin(*fact, *value, self.now_us()));
        while let Err(failure) = request().await {
            self.note(format_args!("{facts:?} has to wait: {failure}"));
            self.sleep(200 * MS).await;
        }
        facts.iter().for_each(|(fact, _)| self.ledger.borrow_mut().confirm(*fact, self.now_us()));
    }

    pub async fn commit(&self, client: &mut Client, group: &'static str, topic: &'static str, offset: i64) {
        let offsets = [(first_of(topic), Committed::at(offset))].into();
        let facts = [(Fact::Offset(group, topic), Some(offset))];
        self.change(&facts, async || client.commit_async(group, Committer::OUTSIDE, &offsets).await).await;
    }

    /// One to three records for one batch.
    pub fn draw_records(&self, topic: &'static str, partition: i32, key: &str) -> Vec<Record> {
        let record = |_| {
            let value = Some(self.ledger.borrow_mut().next_value());
            Record { topic, edition: None, partition, offset: None, key: key.to_owned(), value }
        };
        (0..=self.below(3)).map(record).collect()
    }

    pub fn draw_orders(&self) -> Vec<Record> {
        let key = self.pick(&['a', 'b', 'c', 'd']);
        self.draw_records(ORDERS, crate::statements::partition(ORDERS, key).partition, &key.to_string())
    }
}

pub fn first_of(topic: &str) -> TopicPartition {
    TopicPartition::new(&topic.into(), 0)
}

pub struct Writer {
    machines: Machines,
    producer: Producer,
}

impl Writer {
    pub fn new(simulation: &Simulation, site: usize, transactional_id: Option<&str>) -> Writer {
        let transactional = transactional_id.map(|id| Transactional { id: id.into(), timeout_ms: 60_000 });
        Writer {
            machines: Machines::new(simulation, site),
            producer: Producer::new(Settings { transactional, ..Settings::default() }),
        }
    }

    /// Aborts the open transaction of its id.
    pub async fn start(&mut self) {
        self.machines.run(|exchange| self.producer.poll_start(exchange)).await.unwrap();
    }

    /// Ends its transaction.
    pub async fn end(&mut self, is_commit: bool) -> Result<(), Failure> {
        let Writer { machines, producer } = self;
        machines.run(|exchange| if is_commit { producer.poll_commit(exchange) } else { producer.poll_abort(exchange) }).await
    }

    /// Gives the records their offsets.
    pub async fn flush(&mut self, simulation: &Simulation, records: &mut [Record]) -> Result<(), Failure> {
        let at = |record: &Record| TopicPartition::new(&record.topic.into(), record.partition);
        for record in &*records {
            let (key, value) = (Some(record.key.as_bytes()), record.value.map(|value| value.to_string()));
            let draft =
                Draft { timestamp: simulation.agenda.unix_ms(), key, value: value.as_deref().map(str::as_bytes), headers: &[] };
            self.producer.add(at(record), &draft)?;
        }
        self.machines.run(|exchange| self.producer.poll_flush(exchange)).await?;
        for batch in records.chunk_by_mut(|one, other| at(one) == at(other)) {
            let last = self.producer.written()[&at(&batch[0])].offset_last;
            batch.iter_mut().rev().zip(0..).for_each(|(record, back)| record.offset = last.map(|last| last - back));
        }
        Ok(())
    }

    /// Writes one batch without a transaction. Returns the offset after it, unless the outcome is unknown.
    pub async fn write(&mut self, simulation: &Simulation, mut records: Vec<Record>) -> Option<i64> {
        let copy = |it: &Record| Record { key: it.key.clone(), ..*it };
        let number = simulation.ledger.borrow().writes.len();
        let write = Write { records: records.iter().map(copy).collect(), offset: None, time_us: simulation.now_us()..u64::MAX };
        simulation.ledger.borrow_mut().writes.push(write);
        if self.flush(simulation, &mut records).await.is_err() {
            *self = Writer::new(simulation, SOURCE, None);
            return None;
        }
        let write = &mut simulation.ledger.borrow_mut().writes[number];
        (write.records, write.time_us.end) = (records, simulation.now_us());
        write.records.last()?.offset.map(|last| last + 1)
    }

    async fn transact(&mut self, it: &Simulation, name: &str, has_group: bool) -> Result<(), Failure> {
        let mut records = it.draw_orders();
        let partitions =
            it.ledger.borrow().possible(Fact::Partitions(PAY), &(it.now_us()..it.now_us())).first().unwrap().unwrap();
        records.extend(it.draw_records(PAY, it.below(partitions.unsigned_abs()).try_into().unwrap(), name));
        records.extend(it.draw_records(KEYS, 0, &format!("{name}{}", it.below(3))));
        records.last_mut().unwrap().value.take_if(|_| it.chance(1, 3));
        self.flush(it, &mut records).await?;
        let offset = has_group.then(|| it.ledger.borrow().end(ORDERS));
        if let Some(offset) = offset {
            self.producer.add_offsets(COPIER, Committer::OUTSIDE, &[(first_of(ORDERS), Committed::at(offset))].into())?;
        }
        it.sleep(it.below(it.traffic.pause_us.get() * it.pick(&[0, 1, 1, 8]) + 1)).await;
        if it.chance(1, 4) {
            it.count("aborted transactions");
            return self.end(false).await;
        }
        let number = it.ledger.borrow().writes.len();
        it.ledger.borrow_mut().writes.push(Write { records, offset, time_us: it.now_us()..u64::MAX });
        self.end(true).await?;
        it.ledger.borrow_mut().writes[number].time_us.end = it.now_us();
        it.count("committed transactions");
        Ok(())
    }
}

/// Each transaction writes to three topics. No two writers share a key of the compacted one.
pub async fn transact(it: Rc<Simulation>, name: &str, has_group: bool) {
    let mut writer = Writer::new(&it, SOURCE, Some(name));
    loop {
        let _turn = it.turn(false).await;
        let mut outcome = writer.transact(&it, name, has_group).await;
        while outcome.is_err() {
            writer = Writer::new(&it, SOURCE, Some(name));
            outcome = writer.machines.run(|exchange| writer.producer.poll_start(exchange)).await;
        }
    }
}

pub async fn click(it: Rc<Simulation>) {
    let (mut writer, mut client) = (Writer::new(&it, SOURCE, None), it.client(SOURCE));
    loop {
        let _turn = it.turn(true).await;
        // Long keys fill the segments, so that some move to the remote tier.
        if let Some(end) = writer.write(&it, it.draw_records(CLICKS, 0, &"click".repeat(20))).await {
            it.commit(&mut client, READER, CLICKS, end).await;
        }
    }
}

/// In some turns, a worker joins the share group, accepts a few clicks, and leaves.
pub async fn work(it: Rc<Simulation>) {
    let mut client = it.client(SOURCE);
    loop {
        let _turn = it.turn(false).await;
        if it.chance(1, 3) {
            let member = Text::from(Uuid(it.id()).to_string());
            heartbeat(&it, &mut client, &member, 0).await;
            if accept_jobs(&it, &mut client, &member).await.unwrap_or(false) {
                it.count("accepted jobs");
            }
            heartbeat(&it, &mut client, &member, -1).await;
        }
    }
}

async fn heartbeat(it: &Simulation, client: &mut Client, member: &Text, member_epoch: i32) {
    let (group_id, subscribed_topic_names) = (WORKERS.into(), Some(vec![CLICKS.into()]));
    let request = share_group_heartbeat::Request {
        group_id,
        member_id: member.clone(),
        member_epoch,
        rack_id: None,
        subscribed_topic_names,
    };
    let judge = |answer: share_group_heartbeat::Response| Failure::check(answer.error_code, None, String::new);
    while client.ask_coordinator_async(WORKERS, &request, judge).await.is_err_and(|failure| failure.may_pass()) {
        it.sleep(200 * MS).await;
    }
}

/// Returns whether the leader has confirmed any.
async fn accept_jobs(it: &Simulation, client: &mut Client, member: &Text) -> Result<bool, Failure> {
    use share_acknowledge::request::{AcknowledgementBatches, Partitions, Topics};
    let (leader, topic_id) = (Target::Broker(client.leader_async(CLICKS, 0).await?), Uuid(it.ledger.borrow().ids[CLICKS]));
    let (group_id, member_id) = (Some(Text::from(WORKERS)), Some(member.clone()));
    let fetch = share_fetch::Request {
        group_id: group_id.clone(),
        member_id: member_id.clone(),
        topics: vec![share_fetch::request::Topics { topic_id, partitions: vec![Default::default()] }],
        max_wait_ms: 10,
        min_bytes: 1,
        max_bytes: 1 << 20,
        max_records: 3,
        batch_size: 3,
        ..Default::default()
    };
    let partitions = client.ask_async(leader, &fetch).await?.responses.into_iter().flat_map(|topic| topic.partitions);
    let acquired = Vec::from_iter(partitions.flat_map(|partition| partition.acquired_records));
    let first = it.ledger.borrow().jobs.len();
    let offsets = acquired.iter().flat_map(|range| range.first_offset..=range.last_offset);
    it.ledger.borrow_mut().jobs.extend(offsets.map(|offset| (offset, it.now_us()..u64::MAX)));
    let accepted = acquired.iter().map(|range| AcknowledgementBatches {
        first_offset: range.first_offset,
        last_offset: range.last_offset,
        acknowledge_types: vec![ottla_client::Acknowledgement::Accept as i8],
    });
    let topics = vec![Topics {
        topic_id,
        partitions: vec![Partitions { partition_index: 0, acknowledgement_batches: accepted.collect() }],
    }];
    let close = share_acknowledge::Request { group_id, member_id, share_session_epoch: -1, is_renew_ack: false, topics };
    let answer = client.ask_async(leader, &close).await?;
    let is_confirmed = answer.responses.iter().flat_map(|topic| &topic.partitions).any(|partition| partition.error_code == 0);
    if is_confirmed {
        it.ledger.borrow_mut().jobs[first..].iter_mut().for_each(|(_, time_us)| time_us.end = it.now_us());
    }
    Ok(is_confirmed && !acquired.is_empty())
}
