//! [`Running`]: a persistent query in a test, with its state and its place in the log. All records are in partition 0.

use crate::limits::LOG_BYTES_MAX;
use crate::lost_windows::{is_lost, window_at_risk};
use ottla_sql_engine::{
    Context, Failure, Header, InputRecord, MemoryState, Output, OutputRecord, PersistentQuery, Query, State, StateError,
    StateRead,
};
use ottla_sql_formats::Registry;
use std::sync::Arc;

/// The facts that all tests of a run share.
#[derive(Clone, Copy)]
pub struct Options {
    /// The time, which stands still.
    pub now_ms: i64,
    /// After each record, a query starts again with only its changelog.
    pub rebuilds_state: bool,
}

/// A record in a topic.
#[derive(Clone, Default)]
pub struct Stored {
    pub topic: String,
    pub offset: i64,
    pub timestamp: i64,
    pub key: Option<Vec<u8>>,
    pub value: Option<Vec<u8>>,
    pub headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    /// The record is a final row that ksqlDB would not have written.
    pub is_lost_by_ksqldb: bool,
}

impl Stored {
    /// About its size in memory.
    pub fn bytes(&self) -> usize {
        let parts = self.headers.iter().flat_map(|(name, value)| value.iter().chain([name])).chain(&self.key).chain(&self.value);
        size_of::<Stored>() + self.topic.len() + parts.map(|part| size_of_val(part) + part.len()).sum::<usize>()
    }
}

/// The results of one input record.
#[derive(Default)]
pub struct Results {
    /// The records for the sink, without their topic.
    pub records: Vec<Stored>,
    /// The expressions that failed.
    pub warnings: Vec<String>,
    bytes: usize,
}

impl Output for Results {
    fn record(&mut self, record: OutputRecord<'_>) {
        let own = |bytes: Option<&[u8]>| bytes.map(<[u8]>::to_vec);
        let headers = record.headers.iter().map(|(name, value)| (name.to_vec(), own(*value))).collect();
        let stored =
            Stored { timestamp: record.timestamp, key: own(record.key), value: own(record.value), headers, ..Stored::default() };
        self.bytes += stored.bytes();
        self.records.push(stored);
    }

    fn warning(&mut self, message: &str) {
        self.warnings.push(message.to_owned());
    }
}

/// A persistent query.
pub struct Running {
    /// Its id and its plan.
    pub definition: Arc<PersistentQuery>,
    /// The place in the log before which it reads only the inputs that need all their records.
    pub start: usize,
    /// The place of its next record in the log.
    pub next: usize,
    query: Query,
    state: LoggedState,
    registry: Arc<dyn Registry>,
    now_ms: i64,
    seed: u64,
}

impl Running {
    /// Starts a query without state.
    pub fn start(
        definition: Arc<PersistentQuery>,
        start: usize,
        registry: Arc<dyn Registry>,
        options: Options,
    ) -> Result<Running, Failure> {
        let mut state = LoggedState { store: MemoryState::default(), changelog: options.rebuilds_state.then(Vec::new) };
        let seed = definition.number << 32;
        let query = Query::open(definition.plan.clone(), seed, &registry, &mut state)?.with_one_task();
        Ok(Running { definition, start, next: 0, query, state, registry, now_ms: options.now_ms, seed })
    }

    /// Goes on with the current definition, as a server does after a commit and a restart.
    pub fn restart(&mut self) -> Result<(), Failure> {
        self.query.flush(&mut self.state)?;
        self.state.rebuild().map_err(Failure::State)?;
        self.seed += 1;
        self.query = Query::open(self.definition.plan.clone(), self.seed, &self.registry, &mut self.state)?.with_one_task();
        Ok(())
    }

    /// Processes the next record of the log, if it belongs to an input.
    pub fn process(&mut self, stored: &Stored) -> Result<Results, Failure> {
        let (mut results, has_started) = (Results::default(), self.next >= self.start);
        self.next += 1;
        let mut inputs = self.definition.plan.inputs.iter();
        let Some(input) = inputs.position(|input| input.topic == stored.topic && (has_started || input.from_start)) else {
            return Ok(results);
        };
        let headers: Vec<Header<'_>> = stored.headers.iter().map(|(name, value)| (&name[..], value.as_deref())).collect();
        let (key, value, now_ms) = (stored.key.as_deref(), stored.value.as_deref(), self.now_ms);
        let record = InputRecord {
            input,
            partition: 0,
            offset: stored.offset,
            timestamp: stored.timestamp,
            key,
            value,
            headers: &headers,
        };
        let at_risk = window_at_risk(&self.definition.plan).map(|window| (window, self.query.event_time(&record)));
        self.query.process(&record, &mut Context { state: &mut self.state, output: &mut results, now_ms })?;
        loop {
            if self.state.changelog.is_some() {
                self.restart()?;
            }
            if !self.query.is_busy() || results.bytes > LOG_BYTES_MAX {
                for result in &mut results.records {
                    let key = result.key.as_deref().unwrap_or_default();
                    result.is_lost_by_ksqldb = at_risk.is_some_and(|(window, time)| is_lost(window, time, key));
                }
                return Ok(results);
            }
            self.query.resume(&mut Context { state: &mut self.state, output: &mut results, now_ms })?;
        }
    }
}

/// A key, and its new value or a tombstone.
type Change = (Vec<u8>, Option<Vec<u8>>);

struct LoggedState {
    store: MemoryState,
    changelog: Option<Vec<Change>>,
}

impl LoggedState {
    fn rebuild(&mut self) -> Result<(), StateError> {
        let Some(changelog) = &self.changelog else { return Ok(()) };
        self.store = MemoryState::default();
        changelog.iter().try_for_each(|(key, value)| match value {
            Some(value) => self.store.put(key, value),
            None => self.store.delete(key),
        })
    }

    fn log(&mut self, key: &[u8], value: Option<&[u8]>) {
        if let Some(changelog) = &mut self.changelog {
            changelog.push((key.to_vec(), value.map(<[u8]>::to_vec)));
        }
    }
}

impl StateRead for LoggedState {
    fn get(&mut self, key: &[u8], value: &mut Vec<u8>) -> Result<bool, StateError> {
        self.store.get(key, value)
    }

    fn scan(&mut self, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> bool) -> Result<(), StateError> {
        self.store.scan(from, to, visit)
    }
}

impl State for LoggedState {
    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), StateError> {
        self.log(key, Some(value));
        self.store.put(key, value)
    }

    fn delete(&mut self, key: &[u8]) -> Result<(), StateError> {
        self.log(key, None);
        self.store.delete(key)
    }
}
