//! `ottla sql replay`: reads a dead-letter topic with the user's login, and hands the letters to the running query.
//!
//! The query's own state makes sure that it counts no record twice. After its commit, the command topic gets a *mark*: the offset
//! behind the finished letters. Marks keep those letters from later queries. A group's offsets would not do, because they expire.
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
use ottla_client::{Committed, EARLIEST, Flow, Found, LATEST, OutOfRange, Reader, TopicPartition};
use ottla_core::security::Operation;
use ottla_sql_runtime::Replayed;
use ottla_sql_runtime::dead_letter::Letter;
use slog::info;
use std::collections::BTreeSet;
use std::time::Instant;

/// The query gets letters in batches of about this size.
const BATCH_BYTES: usize = 1024 * 1024;

/// The key and the value for [`Entry::Replayed`].
type Mark = (String, i64);

/// Returns when the query has committed all letters.
pub fn replay(service: &Service, user: &User, query_id: &str) -> Result<Replayed, ApiError> {
    let metastore = service.metastore();
    let deployed = metastore.query(query_id).or_else(|| metastore.query(&query_id.to_uppercase()));
    let deployed =
        deployed.ok_or_else(|| Code::BadRequest.error(format!("There is no query {query_id:?}. SHOW QUERIES lists them.")))?;
    let none =
        || Code::BadRequest.error(format!("The query {query_id} has no dead-letter topic. See the property ottla.bad.records."));
    let name = deployed.deployment.dead_letter_topic.as_ref().ok_or_else(none)?;
    authorize(user, &deployed)?;
    let inputs = user.topics(Some(&Vec::from_iter(deployed.inputs().map(String::as_str))))?;
    let replay = Replay {
        service,
        deployed: &deployed,
        topic_id: user.topic(name)?.ok_or_else(none)?.id.to_string(),
        inputs: inputs.into_iter().flat_map(|topic| topic.partitions).map(|partition| partition.at).collect(),
        writers: metastore.retired.iter().map(|name| &**name).chain([deployed.deployment.name.as_str()]).collect(),
    };
    let _replaying = lock(&service.replaying);
    let replayed = replay.run(user, name, &*service.writer()?)?;
    info!(service.log, "dead letters were sent again"; "query" => &deployed.query.id, "records" => replayed.finished, "user" => &user.name);
    Ok(replayed)
}

fn authorize(user: &User, deployed: &Deployed) -> Result<(), ApiError> {
    user.require(Operation::Read, deployed.inputs().chain(&deployed.deployment.dead_letter_topic))?;
    // Letters change the result. The result of a source table is the table over its input.
    Ok(user.require(Operation::Write, deployed.topics().last())?)
}

struct Replay<'a> {
    service: &'a Service,
    deployed: &'a Deployed,
    topic_id: String,
    inputs: BTreeSet<TopicPartition>,
    /// The query and this service's terminated ones. If one joined during the replay, its mark would hide its earlier letters.
    writers: BTreeSet<&'a str>,
}

impl Replay<'_> {
    /// Stops at the present end of the topic: a record that is still bad comes back behind it.
    fn run(&self, user: &User, topic: &str, writer: &CommandWriter) -> Result<Replayed, ApiError> {
        let ends = topics::offsets(user, topic, LATEST)?;
        let is_before_end = |at: &TopicPartition, offset: i64| ends.get(at).is_some_and(|end| offset < *end);
        let (mut client, mut reader) = (user.client(), Reader::new(OutOfRange::ContinueAt(EARLIEST)).committed_only());
        reader.assign(ends.keys().map(|at| (at.clone(), Committed::at(EARLIEST))).collect());
        let (mut total, mut last_move) = (Replayed::default(), Instant::now());
        while reader.positions().iter().any(|(at, position)| is_before_end(at, position.offset)) {
            let (before, mut batch, mut bytes) = (reader.positions().clone(), Vec::new(), 0);
            reader.poll(&mut client, &mut |found| {
                let opened = self.open(found).filter(|_| is_before_end(found.at, found.offset));
                batch.extend(opened.inspect(|(_, letter)| bytes += letter.bytes()));
                if bytes < BATCH_BYTES { Flow::More } else { Flow::Enough }
            })?;
            if !batch.is_empty() {
                authorize(user, self.deployed)?;
                self.send(writer, batch, &mut total)?;
            }
            if before.iter().any(|(at, old)| is_before_end(at, old.offset) && reader.positions()[at].offset != old.offset) {
                last_move = Instant::now();
            } else if last_move.elapsed() > PATIENCE {
                return Err(Code::Unavailable.error(format!("An open transaction blocks {topic}. Try again.")));
            }
        }
        Ok(total)
    }

    /// `None` if the record is not for this query, or is behind a mark.
    fn open(&self, found: &Found<'_>) -> Option<(Mark, Letter)> {
        let letter =
            Letter::read(found).filter(|letter| self.inputs.contains(&letter.at) && self.writers.contains(&*letter.query))?;
        // One mark for each input, because the successor of a join may read only one of its topics.
        let key = format!("{}/{}/{}/{}", letter.query, self.topic_id, found.at.partition, letter.at.topic);
        let is_new = self.service.metastore().replayed.get(&key).is_none_or(|next| found.offset >= *next);
        is_new.then(|| ((key, found.offset.saturating_add(1)), letter))
    }

    fn send(&self, writer: &CommandWriter, batch: Vec<(Mark, Letter)>, total: &mut Replayed) -> Result<(), ApiError> {
        let (marks, letters): (Vec<_>, Vec<_>) = batch.into_iter().unzip();
        let Replayed { finished, skipped } = self.service.queries.replay(self.deployed, letters);
        if finished > 0 {
            self.service.commit(writer, &Entry::Replayed { offsets: marks[..finished].iter().cloned().collect() })?;
        }
        *total = Replayed { finished: total.finished + finished, skipped: total.skipped + skipped };
        if finished < marks.len() {
            let (id, count) = (&self.deployed.query.id, total.finished);
            return Err(Code::Unavailable.error(format!(
                "The query has taken only {count} of the dead letters, because it is paused, fails or lags. \
                 See EXPLAIN {id}, and try again."
            )));
        }
        Ok(())
    }
}
