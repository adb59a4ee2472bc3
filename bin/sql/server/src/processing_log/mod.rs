//! [`ProcessingLog`]: ksqlDB's stream of the rows that queries have skipped or could not compute.
//!
//! | module | job |
//! |---|---|
//! | `reporter` | counts the rows of one query, and limits its rate |
//! | this one | keeps entries in a bounded queue, and writes them to one topic |
//! | `entry` | the columns, and the JSON of a record |
//! | `seal` | encrypts the records, because an ACL for all topics would open the log's topic too |
//! | `gate` | shows a reader only the entries of topics that the reader may read |
//! | `short` | the form of an entry for a reader who may not see its query |
//!
//! No query ever waits for the log, or fails because of it.

mod entry;
mod gate;
mod reporter;
mod seal;
mod short;

pub use gate::Gated;
pub use reporter::{Reporter, Tally};

use crate::commands::Metastore;
use crate::error::{ApiError, Code};
use crate::limits::SQL_LOG_QUEUE_BYTES_MAX;
use crate::service::Service;
use crate::settings::Settings;
use crate::settings::processing_log::CREATE_TOPIC;
use crate::threads::{Flag, lock, poll_until};
use crate::{memory, topics};
use entry::Entry;
use ottla_client::producer::{self, Producer};
use ottla_client::{Draft, Failure};
use ottla_sql_engine::Catalog;
use seal::Seal;
use slog::warn;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

/// The writer collects entries for so long.
const LINGER: Duration = Duration::from_millis(20);
const LOOK_EVERY: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// A reader, or a server that stops, waits so long for the entries in the queue.
const SETTLE_MAX: Duration = Duration::from_secs(5);

pub struct ProcessingLog {
    pub topic: String,
    /// Has only the log's stream.
    catalog: Catalog,
    pub has_topic: Flag,
    seal: Seal,
    queue: Mutex<Queue>,
    has_entries: Flag,
    /// The counts of the running queries, by id.
    tallies: Mutex<BTreeMap<String, Weak<Mutex<Tally>>>>,
}

#[derive(Default)]
struct Queue {
    entries: Vec<Entry>,
    /// The size of these entries, and of those that the writer has taken and not written.
    bytes: usize,
    added: u64,
    written: u64,
    is_failing: bool,
}

impl ProcessingLog {
    pub fn new(settings: &Settings) -> Result<ProcessingLog, String> {
        let topic = settings.internal_name("processing-log");
        let declare = |name: &String| Catalog::with_built_in(&entry::statement(name, &topic));
        let catalog = settings.processing_log.stream.as_ref().map(declare).transpose();
        let catalog = catalog.map_err(|error| format!("the processing log's stream is invalid: {}", error.message))?;
        let (has_topic, queue, has_entries, tallies) = Default::default();
        Ok(ProcessingLog {
            catalog: catalog.unwrap_or_default(),
            seal: Seal::new(settings)?,
            topic,
            has_topic,
            queue,
            has_entries,
            tallies,
        })
    }

    /// The metastore before the first entry of a command topic.
    pub fn metastore(&self, topic_id: &str) -> Arc<Metastore> {
        let mut metastore = Metastore::new(topic_id.to_owned());
        metastore.catalog = self.catalog.clone();
        Arc::new(metastore)
    }

    /// The topics on which a reader needs an ACL: all but the log's.
    pub fn others<'a>(&self, topics: impl IntoIterator<Item = &'a String>) -> Vec<&'a String> {
        topics.into_iter().filter(|topic| **topic != self.topic).collect()
    }

    pub fn is_among<'a>(&self, topics: impl IntoIterator<Item = &'a String>) -> bool {
        topics.into_iter().any(|topic| *topic == self.topic)
    }

    /// The counts of a running query.
    pub fn tally(&self, query_id: &str) -> Tally {
        lock(&self.tallies).get(query_id).and_then(Weak::upgrade).map(|tally| *lock(&tally)).unwrap_or_default()
    }

    /// Waits until the topic has the entries that are in the queue now.
    pub fn settle(&self) {
        let added = lock(&self.queue).added;
        let _ = poll_until::<()>(SETTLE_MAX, || {
            let queue = lock(&self.queue);
            Ok(queue.written >= added || queue.is_failing)
        });
    }

    /// Returns false if the queue has these many quarters of its limit already.
    fn add(&self, entry: &Entry, quarters: usize) -> bool {
        let mut queue = lock(&self.queue);
        if queue.bytes + entry.bytes() > SQL_LOG_QUEUE_BYTES_MAX / 4 * quarters {
            return false;
        }
        (queue.bytes, queue.added) = (queue.bytes + entry.bytes(), queue.added + 1);
        memory::unmetered(|| queue.entries.push(entry.clone()));
        if queue.entries.len() == 1 {
            self.has_entries.set();
        }
        true
    }
}

/// Makes the log ready for a reader: its topic exists, and has all entries so far.
pub fn prepare(service: &Service) -> Result<(), ApiError> {
    create_topic(service)?;
    service.processing_log.settle();
    Ok(())
}

fn create_topic(service: &Service) -> Result<(), ApiError> {
    let (name, settings) = (&service.processing_log.topic, &service.settings);
    let failed = |failure| Code::Unavailable.error(format!("The server can't use the topic of its processing log: {failure}"));
    if find_topic(service).map_err(failed)? {
        return Ok(());
    }
    if !settings.processing_log.creates_topic {
        return Err(Code::BadStatement.error(format!("The processing log has no topic {name}, and {CREATE_TOPIC} is false.")));
    }
    topics::create(&service.own, topics::processing_log(settings, name)).map_err(failed)?;
    service.processing_log.has_topic.set();
    Ok(())
}

fn find_topic(service: &Service) -> Result<bool, Failure> {
    let log = &service.processing_log;
    let exists = service.own.topic(&log.topic)?.is_some();
    if exists {
        log.has_topic.set()
    } else {
        log.has_topic.clear()
    }
    Ok(exists)
}

/// Writes the entries of the queue, until the process ends.
pub fn write(service: &Arc<Service>) {
    let (log, mut producer, mut pause) = (&service.processing_log, None, Duration::ZERO);
    loop {
        while !log.has_entries.wait(std::mem::replace(&mut pause, LOOK_EVERY)) {
            // Another server may have created the topic. Only `SHOW STREAMS` depends on the answer.
            let _ = find_topic(service);
        }
        std::thread::sleep(LINGER);
        log.has_entries.clear();
        let entries = std::mem::take(&mut lock(&log.queue).entries);
        while let Err(error) = send(service, &mut producer, &entries) {
            producer = None;
            if !std::mem::replace(&mut lock(&log.queue).is_failing, true) {
                warn!(service.log, "the server can't write its processing log, and will try again"; "reason" => %error);
            }
            std::thread::sleep(RETRY_PAUSE);
        }
        let mut queue = lock(&log.queue);
        queue.bytes -= entries.iter().map(Entry::bytes).sum::<usize>();
        (queue.written, queue.is_failing) = (queue.written + entries.len() as u64, false);
    }
}

fn send(service: &Service, producer: &mut Option<Producer>, entries: &[Entry]) -> Result<(), ApiError> {
    let log = &service.processing_log;
    create_topic(service)?;
    let producer = match producer {
        Some(producer) => producer,
        None => producer.insert(Producer::start(service.own.client(), producer::Settings::default(), &[&log.topic])?),
    };
    for entry in entries {
        let value = log.seal.close(entry.to_json().to_string().into_bytes()).map_err(|_| ApiError::bug())?;
        producer.add(&log.topic, Some(0), &Draft { timestamp: entry.time_ms, key: None, value: Some(&value), headers: &[] })?;
    }
    Ok(producer.flush()?)
}
