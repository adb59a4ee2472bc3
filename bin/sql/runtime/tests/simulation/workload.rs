//! [`Workload`]: the queries, their random input, and a model of their results that shares no code with the engine.

use ottla_base::random::Random;
use ottla_client_core::{TopicPartition, partition_of};
use ottla_sql_engine::{Catalog, Facts, Plan, Planned, Properties, TopicFacts};
use ottla_sql_formats::{NoRegistry, Registry};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub const PARTITIONS: i32 = 2;
pub const ORDERS: &str = "orders";
pub const PRICES: &str = "prices";
pub const SINK: &str = "RESULTS";
const SOURCES: &str = "
    CREATE STREAM orders (k STRING KEY, id BIGINT) WITH (kafka_topic='orders', value_format='DELIMITED');
    CREATE STREAM offers (k STRING KEY, id BIGINT) WITH (kafka_topic='prices', value_format='DELIMITED');
    CREATE STREAM words (k STRING KEY, id STRING) WITH (kafka_topic='orders', value_format='DELIMITED');
    CREATE TABLE labels (k STRING PRIMARY KEY, id STRING) WITH (kafka_topic='prices', value_format='DELIMITED');
    CREATE TABLE prices (k STRING PRIMARY KEY, id BIGINT) WITH (kafka_topic='prices', value_format='DELIMITED');";
/// The only key that is in several partitions.
const SPLIT_KEY: char = 's';
const WINDOW_MS: i64 = 1000;

/// One input record. A value that is no number makes it a bad one.
#[derive(Clone)]
pub struct Event {
    pub key: char,
    pub time: i64,
    pub value: String,
}

/// The records of one write.
#[derive(Clone)]
pub struct Chunk {
    pub at: TopicPartition,
    pub events: Vec<Event>,
    pub is_aborted: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Workload {
    WindowedCount,
    /// Rows of all partitions meet under a new key.
    RegroupedCount,
    TableJoin,
    StreamJoin,
    /// These three have `EMIT FINAL`, and their input has pauses.
    FinalTumbling,
    FinalHopping,
    FinalSessions,
}

/// The rows of a key in one window.
struct Window {
    key: char,
    start: i64,
    end: i64,
    ids: Vec<i64>,
}

impl Workload {
    pub fn statement(self) -> &'static str {
        match self {
            Workload::WindowedCount => {
                "CREATE TABLE results AS SELECT k, WINDOWSTART AS first_ms, COUNT(*) AS n, SUM(id) AS total FROM orders
                 WINDOW TUMBLING (SIZE 1 SECOND, RETENTION 2 SECONDS, GRACE PERIOD 1 SECOND) GROUP BY k;"
            }
            Workload::RegroupedCount => {
                "CREATE TABLE results AS SELECT CAST(id % 3 AS STRING) AS k, COUNT(*) AS n FROM orders
                 GROUP BY CAST(id % 3 AS STRING);"
            }
            Workload::TableJoin => "CREATE STREAM results AS SELECT o.k, o.id, p.id FROM orders o JOIN prices p ON o.k = p.k;",
            Workload::StreamJoin => {
                "CREATE STREAM results AS SELECT o.k, o.id, p.id FROM orders o
                 JOIN offers p WITHIN 1 SECOND GRACE PERIOD 1 HOUR ON o.k = p.k;"
            }
            Workload::FinalTumbling => {
                "CREATE TABLE results AS SELECT k, WINDOWSTART AS a, WINDOWEND AS b, COUNT(*) AS n, SUM(id) AS total FROM orders
                 WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 1 SECOND) GROUP BY k EMIT FINAL;"
            }
            Workload::FinalHopping => {
                "CREATE TABLE results AS SELECT k, WINDOWSTART AS a, WINDOWEND AS b, COUNT(*) AS n, SUM(id) AS total FROM orders
                 WINDOW HOPPING (SIZE 1 SECOND, ADVANCE BY 400 MILLISECONDS, RETENTION 5 SECONDS, GRACE PERIOD 1 SECOND)
                 GROUP BY k EMIT FINAL;"
            }
            Workload::FinalSessions => {
                "CREATE TABLE results AS SELECT k, WINDOWSTART AS a, WINDOWEND AS b, COUNT(*) AS n, SUM(id) AS total FROM orders
                 WINDOW SESSION (1 SECOND, GRACE PERIOD 1 SECOND) GROUP BY k EMIT FINAL;"
            }
        }
    }

    /// Whether the results depend on the order among topics. A transaction's markers and a deposed leader don't keep that order.
    pub fn needs_order(self) -> bool {
        self == Workload::TableJoin
    }

    pub fn is_final(self) -> bool {
        matches!(self, Workload::FinalTumbling | Workload::FinalHopping | Workload::FinalSessions)
    }

    pub fn draw(self, random: &mut Random, chunks: usize) -> Vec<Chunk> {
        let mut pauses = 0;
        let (mut id, is_join) = (0, matches!(self, Workload::TableJoin | Workload::StreamJoin));
        let chunk = |_| {
            let key = char::from(b'a' + u8::try_from(random.below(5)).unwrap());
            let topic = if is_join && random.below(2) == 0 { PRICES } else { ORDERS };
            let is_aborted = !self.needs_order() && random.below(8) == 0;
            let events = (0..=random.below(5)).map(|_| {
                id += 1;
                if self.is_final() && random.below(4) == 0 {
                    pauses += 100 * random.below(60).cast_signed();
                }
                let delay = if self.needs_order() || random.below(3) > 0 { 0 } else { random.below(5000).cast_signed() };
                let value = if random.below(10) == 0 { format!("bad{id}") } else { id.to_string() };
                Event { key, time: 10_000 + 100 * id + pauses - delay, value }
            });
            Chunk { at: partition(topic, key), events: events.collect(), is_aborted }
        };
        (0..chunks).map(chunk).collect()
    }

    /// As [`Workload::draw`], but one key is in both partitions. The second one repeats the times of the first, which has leapt ahead.
    pub fn draw_split(self, random: &mut Random, chunks: usize) -> Vec<Chunk> {
        let first = self.draw(random, chunks / 2);
        let leap_ms = 1 << random.between(18, 36);
        let half = |(number, key): (i32, char)| {
            let at = TopicPartition::new(&ORDERS.into(), number);
            let mut chunks = first.clone();
            for chunk in &mut chunks {
                chunk.at = at.clone();
                for event in &mut chunk.events {
                    event.key = if random.below(3) == 0 { key } else { SPLIT_KEY };
                }
            }
            let last = chunks.last_mut().expect("a chunk");
            last.is_aborted = false;
            last.events.push(Event { key, time: leap_ms, value: "0".into() });
            chunks
        };
        (0..PARTITIONS).zip('a'..).flat_map(half).collect()
    }

    /// Judges the final rows of the key that is in both partitions, and removes them from both lists.
    ///
    /// Faults decide the order among the partitions, and so which rows are late. In any order, a window has at most one row.
    pub fn check_split_key(self, found: &mut Vec<String>, expected: &mut Vec<String>) -> Result<(), String> {
        let [found, apart] = [found, expected].map(|lines| {
            let window = |line: String| Vec::from_iter(line[2..].split(',').take(2).map(|time| time.parse::<i64>().unwrap()));
            Vec::from_iter(lines.extract_if(.., |line| self.is_final() && line.starts_with(SPLIT_KEY)).map(window))
        });
        let windows = BTreeSet::from_iter(&found);
        let is_known = self == Workload::FinalSessions || found.iter().all(|window| apart.contains(window));
        if windows.len() < found.len() || !is_known || found.is_empty() != apart.is_empty() {
            return Err(format!("topic {SINK} has the windows {found:?} of a key whose partitions have {apart:?}"));
        }
        Ok(())
    }

    /// Each result as `key:value`. It counts each partition apart.
    pub fn results(self, chunks: &[Chunk]) -> Vec<String> {
        let rows: Vec<_> =
            committed(chunks).filter_map(|(at, event)| Some((at, event, event.value.parse::<i64>().ok()?))).collect();
        if self.is_final() {
            let of = |number| rows.iter().filter(move |(at, ..)| at.partition == number).map(|&(_, event, id)| (event, id));
            return (0..PARTITIONS).flat_map(|number| self.final_rows(of(number))).collect();
        }
        let (mut results, mut stream_times, mut groups) = (Vec::new(), BTreeMap::new(), BTreeMap::new());
        for &(at, &Event { key, time, .. }, id) in rows.iter().filter(|(at, ..)| at.topic == ORDERS) {
            let mut prices = rows.iter().filter(|(at, price, _)| at.topic == PRICES && price.key == key);
            let pair = |(_, _, price): &(_, _, i64)| format!("{key}:{id},{price}");
            let mut add = |group| *groups.entry(group).and_modify(|(n, sum)| (*n, *sum) = (*n + 1, *sum + id)).or_insert((1, id));
            match self {
                Workload::WindowedCount => {
                    let (start, stream_time) = (time - time % WINDOW_MS, stream_times.entry(at).or_insert(time));
                    *stream_time = time.max(*stream_time);
                    if *stream_time < start + 2 * WINDOW_MS {
                        let (count, sum) = add((key, start));
                        results.push(format!("{key}:{start},{count},{sum}"));
                    }
                }
                Workload::RegroupedCount => results.push(format!("{}:{}", id % 3, add(('*', id % 3)).0)),
                Workload::TableJoin => results.extend(prices.rfind(|(_, price, _)| price.time < time).map(pair)),
                Workload::StreamJoin => {
                    results.extend(prices.filter(|(_, price, _)| (price.time - time).abs() <= WINDOW_MS).map(pair));
                }
                Workload::FinalTumbling | Workload::FinalHopping | Workload::FinalSessions => unreachable!("see above"),
            }
        }
        results
    }

    /// The closed windows of one partition. The size, the gap and the grace period are all [`WINDOW_MS`].
    fn final_rows<'a>(self, rows: impl Iterator<Item = (&'a Event, i64)>) -> Vec<String> {
        let (mut open, mut results, mut now) = (Vec::<Window>::new(), Vec::new(), 0);
        let is_session = self == Workload::FinalSessions;
        for (&Event { key, time, .. }, id) in rows {
            now = time.max(now);
            let is_closed = |it: &Window| if is_session { now > it.end + 2 * WINDOW_MS } else { now >= it.end + WINDOW_MS };
            let bounds = if is_session {
                vec![(time, time)]
            } else {
                let advance = if self == Workload::FinalHopping { 400 } else { WINDOW_MS };
                (time - WINDOW_MS + 1..=time).filter(|start| start % advance == 0).map(|at| (at, at + WINDOW_MS)).collect()
            };
            for (start, end) in bounds {
                let is_near = |old: &Window| (old.start - WINDOW_MS..=old.end + WINDOW_MS).contains(&time);
                let joins = |old: &mut Window| old.key == key && if is_session { is_near(old) } else { old.start == start };
                let mut new = Window { key, start, end, ids: vec![id] };
                for old in open.extract_if(.., joins) {
                    (new.start, new.end) = (new.start.min(old.start), new.end.max(old.end));
                    new.ids.extend(old.ids);
                }
                if !is_closed(&new) {
                    open.push(new);
                }
            }
            for Window { key, start, end, ids } in open.extract_if(.., |window| is_closed(window)) {
                results.push(format!("{key}:{start},{end},{},{}", ids.len(), ids.iter().sum::<i64>()));
            }
        }
        results
    }
}

/// Each bad record as `key:value`.
pub fn dead_letters(chunks: &[Chunk]) -> Vec<String> {
    let bad = committed(chunks).filter(|(_, event)| event.value.starts_with("bad"));
    bad.map(|(_, event)| format!("{}:{}", event.key, event.value)).collect()
}

fn committed(chunks: &[Chunk]) -> impl Iterator<Item = (&TopicPartition, &Event)> {
    chunks.iter().filter(|chunk| !chunk.is_aborted).flat_map(|chunk| chunk.events.iter().map(|event| (&chunk.at, event)))
}

pub fn partition(topic: &str, key: char) -> TopicPartition {
    TopicPartition::new(&topic.into(), partition_of(key.to_string().as_bytes(), PARTITIONS))
}

/// The plan of a persistent query or of a push query.
pub fn plan(statement: &str) -> Arc<Plan> {
    plan_with(statement, &Properties::new())
}

pub fn plan_with(statement: &str, properties: &Properties) -> Arc<Plan> {
    let mut catalog = Catalog::default();
    for statement in ottla_sql_language::parse(&format!("{SOURCES} {statement}")).unwrap() {
        let planned = catalog.plan(&statement, properties, &mut AllTopicsExist).unwrap();
        if let Planned::Push(plan) = planned {
            return plan;
        } else if let Planned::Change(change) = planned {
            catalog.apply(&change.command).unwrap();
        }
    }
    catalog.queries().next().expect("a query").plan.clone()
}

struct AllTopicsExist;

impl Facts for AllTopicsExist {
    fn topic(&mut self, _: &str) -> Result<Option<TopicFacts>, String> {
        Ok(Some(TopicFacts { partitions: PARTITIONS.unsigned_abs(), replicas: 3 }))
    }

    fn registry(&self) -> &dyn Registry {
        &NoRegistry
    }
}
