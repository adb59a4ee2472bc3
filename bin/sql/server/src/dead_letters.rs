//! Sends a query's dead letters again, each to the partition from which it came.
//!
//! One transaction has the records and an entry of the command topic with the offsets behind them. So the server sends each dead
//! letter once, also after a crash. A group's offsets would not do, because they expire.
//!
//! A user often repairs a query by creating it again. So a query also gets the dead letters that terminated queries have left in
//! its dead-letter topic.

use crate::commands::{CommandWriter, Entry};
use crate::error::{ApiError, Code};
use crate::queries::Deployed;
use crate::service::Service;
use crate::threads::lock;
use crate::topics;
use crate::user::{PATIENCE, User};
use ottla_client::{Committed, Draft, EARLIEST, Flow, Found, LATEST, OutOfRange, Reader, TopicPartition};
use ottla_core::security::Operation;
use ottla_sql_runtime::dead_letter::{PARTITION, PREFIX, QUERY, REPLAY_FOR, TIMESTAMP, TOPIC};
use slog::info;
use std::collections::BTreeSet;
use std::time::Instant;

/// Records of one transaction.
const BATCH_RECORDS_MAX: usize = 10_000;

/// Returns how many records it has sent.
pub fn replay(service: &Service, user: &User, query_id: &str) -> Result<usize, ApiError> {
    let metastore = service.metastore();
    let deployed = metastore.query(query_id).or_else(|| metastore.query(&query_id.to_uppercase()));
    let deployed =
        deployed.ok_or_else(|| Code::BadRequest.error(format!("There is no query {query_id:?}. SHOW QUERIES lists them.")))?;
    let none =
        || Code::BadRequest.error(format!("The query {query_id} has no dead-letter topic. See the property ottla.bad.records."));
    let name = deployed.deployment.dead_letter_topic.as_ref().ok_or_else(none)?;
    user.require(Operation::Read, [name])?;
    user.require(Operation::Write, deployed.inputs())?;
    let inputs = user.topics(Some(&Vec::from_iter(deployed.inputs().map(String::as_str))))?;
    let replay = Replay {
        service,
        deployed: &deployed,
        topic_id: user.topic(name)?.ok_or_else(none)?.id.to_string(),
        inputs: inputs.into_iter().flat_map(|topic| topic.partitions).map(|partition| partition.at).collect(),
        others: metastore
            .queries()
            .map(|other| other.deployment.name.clone())
            .filter(|name| *name != deployed.deployment.name)
            .collect(),
    };
    let _replaying = lock(&service.replaying);
    let count = replay.run(user, name, &*service.writer()?)?;
    info!(service.log, "dead letters were sent again"; "query" => &deployed.query.id, "records" => count, "user" => &user.name);
    Ok(count)
}

struct Replay<'a> {
    service: &'a Service,
    deployed: &'a Deployed,
    topic_id: String,
    /// Headers may name any topic, but the server writes only to these partitions.
    inputs: BTreeSet<TopicPartition>,
    /// The other queries that exist. Their dead letters stay for them.
    others: BTreeSet<String>,
}

/// A record as it was in its own topic.
struct Letter {
    /// The key and the value for [`Entry::Replayed`].
    mark: (String, i64),
    at: TopicPartition,
    timestamp: i64,
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl Replay<'_> {
    /// Stops at the present end of the topic: a record that is still bad comes back behind it.
    fn run(&self, user: &User, topic: &str, writer: &CommandWriter) -> Result<usize, ApiError> {
        let ends = topics::offsets(user, topic, LATEST)?;
        let is_before_end = |at: &TopicPartition, offset: i64| ends.get(at).is_some_and(|end| offset < *end);
        let (mut client, mut reader) = (user.client(), Reader::new(OutOfRange::ContinueAt(EARLIEST)).committed_only());
        reader.assign(ends.keys().map(|at| (at.clone(), Committed::at(EARLIEST))).collect());
        let (mut count, mut last_record) = (0, Instant::now());
        while reader.positions().iter().any(|(at, position)| is_before_end(at, position.offset)) {
            if last_record.elapsed() > PATIENCE {
                return Err(
                    Code::Unavailable.error(format!("An open transaction blocks {topic} after {count} records. Try again."))
                );
            }
            let mut letters = Vec::new();
            reader.poll(&mut client, &mut |found| {
                if is_before_end(found.at, found.offset) {
                    last_record = Instant::now();
                    letters.extend(self.open(found));
                }
                if letters.len() < BATCH_RECORDS_MAX { Flow::More } else { Flow::Enough }
            })?;
            self.send(writer, &letters)?;
            count += letters.len();
        }
        Ok(count)
    }

    /// `None` if the record is not for this query, or was sent before.
    fn open(&self, found: &Found<'_>) -> Option<Letter> {
        let headers = || found.record.headers.clone();
        let header = |name: &str| str::from_utf8(headers().filter(|(key, _)| *key == name.as_bytes()).last()?.1?).ok();
        let query = header(QUERY).filter(|query| !self.others.contains(*query))?;
        // One mark for each input, because the successor of a join may read only one of its topics.
        let mark = format!("{query}/{}/{}/{}", self.topic_id, found.at.partition, header(TOPIC)?);
        if self.service.metastore().replayed.get(&mark).is_some_and(|next| found.offset < *next) {
            return None;
        }
        let own = headers().filter(|(key, _)| !key.starts_with(PREFIX.as_bytes()));
        let addressee = (REPLAY_FOR.as_bytes(), Some(self.deployed.deployment.name.as_bytes()));
        Some(Letter {
            mark: (mark, found.offset.saturating_add(1)),
            at: self
                .inputs
                .get(&TopicPartition { topic: header(TOPIC)?.into(), partition: header(PARTITION)?.parse().ok()? })?
                .clone(),
            timestamp: header(TIMESTAMP)?.parse().ok().filter(|time| *time >= 0).unwrap_or(found.timestamp),
            key: found.record.key.map(<[u8]>::to_vec),
            value: found.record.value.map(<[u8]>::to_vec),
            headers: own.chain([addressee]).map(|(key, value)| (key.to_vec(), value.map(<[u8]>::to_vec))).collect(),
        })
    }

    fn send(&self, writer: &CommandWriter, letters: &[Letter]) -> Result<(), ApiError> {
        if letters.is_empty() {
            return Ok(());
        }
        let headers: Vec<Vec<_>> = letters
            .iter()
            .map(|letter| letter.headers.iter().map(|(key, value)| (&key[..], value.as_deref())).collect())
            .collect();
        let records = letters.iter().zip(&headers).map(|(letter, headers)| {
            (
                &letter.at,
                Draft { timestamp: letter.timestamp, key: letter.key.as_deref(), value: letter.value.as_deref(), headers },
            )
        });
        let entry = Entry::Replayed { offsets: letters.iter().map(|letter| letter.mark.clone()).collect() };
        self.service.await_entry(writer, writer.write(&entry, &Vec::from_iter(records))?)
    }
}
