//! [`OffsetStore`]: a connector's state in the offsets topic, and the producer whose transactions change it.
//!
//! ```text
//! key                                  value
//! ["NAME", SOURCE_PARTITION or null]   {"version": 1, "state": the State of a source or a sink, or null}
//! barrier                              empty
//! ```
//!
//! The order of a start matters. Before the fence, an earlier task can still commit. And a deposed leader names an old end of the
//! topic. So a task commits a barrier, and reads up to its offset.
//!
//! The state has no producer id, so it holds in a restored cluster.

use crate::limits::TRANSACTION_MS_MAX;
use crate::partitions::{bound, describe, scan};
use crate::{Error, Io, Result};
use ottla_base::protocol::ErrorCode;
use ottla_base::record::{Codec, Draft};
use ottla_client_core::offsets::LATEST;
use ottla_client_core::{Exchange, Flow, Producer, Settings, TopicPartition, Transactional};
use serde::Deserialize;
use serde_json::{Value as Json, json};
use std::task::Poll;

/// The settings of the offsets topic.
pub const OFFSETS_CONFIGS: &[(&str, &str)] =
    &[("cleanup.policy", "compact"), ("max.message.bytes", "8388608"), ("segment.bytes", "16777216")];
const VERSION: u32 = 1;
const BARRIER_KEY: &[u8] = b"barrier";
/// The search for the state goes backwards. It begins with so many offsets, and each further step has so many times more.
const WINDOW: i64 = 16;

#[derive(Deserialize)]
struct Stored {
    version: u32,
    state: Json,
}

pub(crate) struct OffsetStore {
    /// It sends its records only in [`OffsetStore::commit`], so no transaction is open while a task waits for its database.
    pub(crate) producer: Producer,
    io: Io,
    at: TopicPartition,
    key: Vec<u8>,
}

impl OffsetStore {
    pub(crate) fn new(io: &Io, partition: &Json, codec: Codec) -> OffsetStore {
        let names = io.names();
        let transactional = Some(Transactional { id: names.transactional_id.as_str().into(), timeout_ms: TRANSACTION_MS_MAX });
        OffsetStore {
            // The loops limit their batches. The state must fit in after the largest record.
            producer: Producer::new(Settings { transactional, codec, ..Settings::default() }).with_buffer_bytes(usize::MAX),
            io: io.clone(),
            at: TopicPartition::new(&names.offsets_topic.as_str().into(), 0),
            key: json!([names.connector, partition]).to_string().into_bytes(),
        }
    }

    /// Drops all requests of the task, and ends the open transaction. Only the first call can fence a later task.
    pub(crate) async fn fence(&mut self) -> Result<()> {
        self.producer.restart();
        let mut forget = |exchange: &mut Exchange| {
            exchange.forget_all();
            Poll::Ready(())
        };
        self.io.drive(&mut forget).await?;
        self.io.poll(|exchange| self.producer.poll_start(exchange)).await?.map_err(|failure| {
            let is_fenced = failure.is(ErrorCode::InvalidProducerEpoch) || failure.is(ErrorCode::InvalidProducerIdMapping);
            if is_fenced { Error::Fenced } else { failure.into() }
        })
    }

    /// Fences all earlier tasks, and returns the last state that one has committed.
    pub(crate) async fn take_over(&mut self) -> Result<Option<Json>> {
        self.fence().await?;
        self.commit_barrier().await?;
        let state = self.read_before(self.written_end()?).await?;
        if state.is_none() {
            // If this task has stalled, compaction may have dropped the state for that of a successor.
            self.commit_barrier().await?;
        }
        Ok(state)
    }

    /// It changes if the topic is restored alone, but not with its cluster.
    pub(crate) async fn topic_id(&self) -> Result<Option<String>> {
        Ok(describe(&self.io, vec![self.at.topic.clone()]).await?.get(&self.at.topic).map(|topic| topic.id.to_string()))
    }

    /// The state as a bystander sees it.
    pub(crate) async fn peek(&self) -> Result<Option<Json>> {
        self.read_before(bound(&self.io, &self.at, LATEST).await?).await
    }

    /// Commits the state with all that the producer holds.
    pub(crate) async fn commit(&mut self, state: &Json) -> Result<()> {
        self.commit_record(&self.key.clone(), format!(r#"{{"version":{VERSION},"state":{state}}}"#).as_bytes()).await
    }

    /// The same, and waits until bystanders see it.
    pub(crate) async fn publish(&mut self, state: &Json) -> Result<()> {
        self.commit(state).await?;
        self.read_before(self.written_end()?).await.map(drop)
    }

    async fn commit_barrier(&mut self) -> Result<()> {
        self.commit_record(BARRIER_KEY, &[]).await
    }

    async fn commit_record(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        let record = Draft { timestamp: self.io.now_ms(), key: Some(key), value: Some(value), headers: &[] };
        self.producer.add(self.at.clone(), &record)?;
        self.io.ask(|exchange| self.producer.poll_commit(exchange)).await
    }

    fn written_end(&self) -> Result<i64> {
        let last = self.producer.written().get(&self.at).and_then(|written| written.offset_last);
        let unknown = || Error::Outage(format!("{}: the broker did not name the offset of a record", self.at));
        last.map(|last| last.saturating_add(1)).ok_or_else(unknown)
    }

    async fn read_before(&self, mut end: i64) -> Result<Option<Json>> {
        let (mut window, mut last) = (WINDOW, None);
        while last.is_none() && end > 0 {
            let start = (end - window).max(0);
            scan(&self.io, &self.at, start..end, &mut |found| {
                if found.record.key == Some(&self.key) {
                    last = Some(found.record.value.map(Vec::from));
                }
                Flow::More
            })
            .await?;
            (end, window) = (start, window.saturating_mul(WINDOW));
        }
        let Some(value) = last.flatten() else { return Ok(None) };
        let stored = serde_json::from_slice(&value).ok().filter(|stored: &Stored| stored.version == VERSION);
        Ok(Some(stored.ok_or_else(unreadable)?.state).filter(|state| !state.is_null()))
    }
}

pub(crate) fn unreadable() -> Error {
    Error::Fatal("the connector's stored position has an unknown format; run the release of Ottla that has written it".to_owned())
}
