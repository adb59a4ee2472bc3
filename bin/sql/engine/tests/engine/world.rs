//! A catalog with one running query. The query restarts from its state after each call, so every test also tests restarts.
//!
//! A record is `topic[/partition] key value @time`, and `-` is null. A result is `key[start..end] value @time`.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_sql_engine::*;
use ottla_sql_formats::{MemoryRegistry, Registry, window};
use ottla_sql_language::{Error, Value, parse, parse_statement};

const SOURCES: &str = "
    CREATE STREAM rides (bike STRING KEY, dock STRING, km INT) WITH (KAFKA_TOPIC='rides', PARTITIONS=#);
    CREATE STREAM fares (bike STRING KEY, cents INT) WITH (KAFKA_TOPIC='fares', PARTITIONS=#);
    CREATE TABLE bikes (bike STRING PRIMARY KEY, home STRING, gears INT) WITH (KAFKA_TOPIC='bikes', PARTITIONS=#);
    CREATE TABLE locks (bike STRING PRIMARY KEY, code INT) WITH (KAFKA_TOPIC='locks', PARTITIONS=#);
    CREATE TABLE docks (id STRING PRIMARY KEY, city STRING) WITH (KAFKA_TOPIC='docks', PARTITIONS=#);";

pub struct Cluster {
    pub topics: BTreeMap<String, TopicFacts>,
    pub registry: Arc<dyn Registry>,
    pub is_finalized: bool,
}

impl Facts for Cluster {
    fn topic(&mut self, name: &str) -> Result<Option<TopicFacts>, String> {
        Ok(self.topics.get(name).copied())
    }

    fn registry(&self) -> &dyn Registry {
        &*self.registry
    }

    fn allows_version_2(&mut self) -> Result<bool, String> {
        Ok(self.is_finalized)
    }
}

#[derive(Default)]
pub struct Results {
    window: Option<KeyWindow>,
    pub lines: Vec<String>,
    pub partitions: Vec<u32>,
    pub headers: usize,
    pub warnings: Vec<String>,
    pub counters: Counters,
    /// The most results of one call.
    pub burst: usize,
}

impl Output for Results {
    fn record(&mut self, record: OutputRecord<'_>) {
        let key = record.key.unwrap_or(b"-");
        let (key, window) = match self.window.map(|window| window.size_ms) {
            None => (key, String::new()),
            Some(Some(size)) => {
                window::split_time(key).map(|(key, at)| (key, format!("[{at}..{}]", at.saturating_add(size)))).unwrap()
            }
            Some(None) => window::split_session(key).map(|(key, start, end)| (key, format!("[{start}..{end}]"))).unwrap(),
        };
        let [key, value] = [key, record.value.unwrap_or(b"-")].map(String::from_utf8_lossy);
        self.lines.push(format!("{key}{window} {value} @{}", record.timestamp));
        self.partitions.push(record.partition);
        self.headers += record.headers.len();
    }

    fn row(&mut self, row: ResultRow) {
        self.lines.push(format!("{}{}", if row.is_tombstone { "deleted " } else { "" }, text(&row.values)));
    }

    fn warning(&mut self, message: &str) {
        self.warnings.push(message.into());
    }
}

pub struct World {
    pub catalog: Catalog,
    pub cluster: Cluster,
    pub properties: Properties,
    pub changes: Vec<Change>,
    pub state: MemoryState,
    pub running: Option<Arc<Plan>>,
    pub headers: Vec<Header<'static>>,
}

impl World {
    pub fn new(script: &str) -> Self {
        Self::with_partitions(1, script)
    }

    pub fn with_partitions(partitions: u32, script: &str) -> Self {
        let cluster = Cluster { topics: BTreeMap::new(), registry: Arc::new(MemoryRegistry::default()), is_finalized: true };
        let properties =
            ["key", "value"].map(|part| (format!("ksql.persistence.default.format.{part}"), "DELIMITED".into())).into();
        let (catalog, changes, state, running, headers) = Default::default();
        let mut world = Self { catalog, cluster, properties, changes, state, running, headers };
        world.run(&(SOURCES.replace('#', &partitions.to_string()) + script));
        world
    }

    pub fn run(&mut self, script: &str) {
        for statement in parse(script).unwrap() {
            let planned = self.plan(&statement.text).unwrap_or_else(|error| panic!("{}: {error}", statement.text));
            if let Planned::Change(change) = planned {
                self.apply(*change);
            } else if let Planned::Push(plan) = planned {
                self.running = Some(plan);
            }
        }
    }

    /// Applies a statement as a build of version 1 has stored it.
    pub fn run_version_1(&mut self, statement: &str) -> &mut Self {
        let Planned::Change(mut change) = self.plan(statement).unwrap() else { panic!("{statement} changes nothing") };
        change.command.version = 1;
        self.apply(*change);
        self
    }

    /// The version of the last command.
    pub fn version(&self) -> u32 {
        self.changes.last().unwrap().command.version
    }

    pub fn plan(&mut self, statement: &str) -> Result<Planned, Error> {
        self.catalog.plan(&parse_statement(statement).unwrap(), &self.properties, &mut self.cluster)
    }

    #[track_caller]
    pub fn refuses(&mut self, statement: &str, words: &str) -> Error {
        let Err(error) = self.plan(statement) else { panic!("{statement} passed") };
        assert!(error.to_string().contains(words), "{statement}: {error}");
        assert!(error.hint.as_ref().is_some_and(|hint| !hint.contains("book")), "{statement} has no hint of its own");
        error
    }

    pub fn open(&mut self) -> Query {
        Query::open(self.running.clone().unwrap(), 1, &self.cluster.registry, &mut self.state).unwrap()
    }

    pub fn record<'a>(&self, line: &'a str) -> InputRecord<'a> {
        let [place, key, value, time] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let (topic, partition) = place.split_once('/').unwrap_or((place, "0"));
        let input = self.running.as_ref().unwrap().inputs.iter().position(|input| input.topic == topic).unwrap();
        let [key, value] = [key, value].map(|part| (part != "-").then_some(part.as_bytes()));
        InputRecord {
            input,
            partition: partition.parse().unwrap(),
            offset: 7,
            timestamp: time[1..].parse().unwrap(),
            key,
            value,
            headers: &[],
        }
    }

    /// Sends records to one instance of the query, which restarts whenever it is busy.
    pub fn send_all(&mut self, lines: impl IntoIterator<Item = impl AsRef<str>>) -> Result<Results, Failure> {
        let mut results = Results { window: self.running.as_ref().unwrap().result().window, ..Results::default() };
        let mut query = self.open();
        for line in lines {
            let record = InputRecord { headers: &self.headers, ..self.record(line.as_ref()) };
            let mut before = results.lines.len();
            query.process(&record, &mut Context { state: &mut self.state, output: &mut results, now_ms: 0 })?;
            loop {
                results.burst = results.burst.max(results.lines.len() - before);
                if !query.is_busy() {
                    break;
                }
                query.flush(&mut self.state)?;
                (query, before) = (self.open(), results.lines.len());
                query.resume(&mut Context { state: &mut self.state, output: &mut results, now_ms: 0 })?;
            }
        }
        query.flush(&mut self.state)?;
        Ok(Results { counters: query.take_counters(), ..results })
    }

    pub fn send(&mut self, line: &str) -> Results {
        self.send_all([line]).unwrap()
    }

    /// Each line is a record, then `=>` and its results with `; ` between them.
    #[track_caller]
    pub fn check(&mut self, story: &str) -> &mut Self {
        for line in story.lines().map(str::trim).filter(|line| !line.is_empty()) {
            let (record, expected) = line.split_once(" => ").unwrap_or((line, ""));
            assert_eq!(self.send(record).lines.join("; "), expected, "after {record}");
        }
        self
    }

    pub fn pages(&mut self, statement: &str) -> Vec<Vec<Vec<Value>>> {
        let Planned::Pull(mut pull) = self.plan(statement).unwrap() else { panic!("{statement} is no pull query") };
        std::iter::from_fn(|| pull.next_page(&mut self.state, 0).unwrap()).collect()
    }

    pub fn pull(&mut self, statement: &str) -> String {
        self.pages(statement).concat().iter().map(|row| text(row)).collect::<Vec<_>>().join("; ")
    }

    fn apply(&mut self, change: Change) {
        for topic in &change.create_topics {
            let facts = TopicFacts { partitions: topic.partitions, replicas: topic.replicas.unwrap_or(3) };
            self.cluster.topics.insert(topic.name.clone(), facts);
        }
        for schema in &change.register_schemas {
            self.cluster.registry.register(&schema.subject, &schema.schema).unwrap();
        }
        if let Some(query) = self.catalog.apply(&change.command).unwrap().started {
            self.running = Some(query.plan.clone());
        }
        self.changes.push(change);
    }
}

fn text(values: &[Value]) -> String {
    values.iter().map(Value::to_string).collect::<Vec<_>>().join(",")
}
