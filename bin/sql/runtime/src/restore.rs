//! [`Restore`]: copies the committed records of a changelog to the store, from the store's checkpoint on.
//!
//! It empties a store that belongs to another topic, is ahead of the changelog, or is older than the changelog's tombstones.

use crate::changelog::{BARRIER_KEY, Checkpoint, Position};
use crate::interruption::Interruption;
use crate::pending::Pending;
use crate::queue::Queue;
use crate::status::{Phase, distance};
use crate::store::{Host, Progress};
use ottla_base::protocol::Uuid;
use ottla_client_core::fetch::Fetched;
use ottla_client_core::offsets::{Committed, EARLIEST};
use ottla_client_core::{Failure, OutOfRange, Reader, TopicPartition};
use std::task::{Poll, ready};

/// The reader of a changelog.
#[derive(Debug)]
pub(crate) struct Restore {
    at: TopicPartition,
    reader: Reader,
    /// The offset of the runner's own barrier. A standby has none, and reads up to the last stable offset.
    barrier: Option<i64>,
    /// That of the store and `pending` together.
    checkpoint: Checkpoint,
    pending: Pending,
    progress: Progress,
}

impl Restore {
    pub(crate) fn new(
        host: &mut Host<'_>,
        at: TopicPartition,
        topic_id: Uuid,
        barrier: Option<i64>,
    ) -> Result<Restore, Interruption> {
        let mut reader = Reader::new(OutOfRange::Fail);
        (reader.fetch.is_committed, reader.fetch.wait_ms) = (true, 0);
        reader.topic_ids.insert(at.topic.clone(), topic_id);
        let checkpoint = Checkpoint { position: Position { topic_id, offset: EARLIEST }, time_ms: host.now_ms };
        let mut restore = Restore { at, reader, barrier, checkpoint, pending: Pending::default(), progress: Progress::Behind };
        host.status.phase = Phase::Restoring;
        match Checkpoint::read(host.store)? {
            None => restore.rebuild(host, None)?,
            Some(stored) if stored.position.topic_id != topic_id || barrier.is_some_and(|end| stored.position.offset > end) => {
                restore.rebuild(host, Some("belongs to another changelog"))?;
            }
            Some(stored) => restore.continue_at(stored),
        }
        Ok(restore)
    }

    /// Ready after each response with which the store is current.
    pub(crate) fn poll(&mut self, host: &mut Host<'_>) -> Poll<Result<(), Interruption>> {
        loop {
            self.reader.fetch.partition_bytes = i32::try_from(host.store.buffer_bytes() / 8).unwrap_or(i32::MAX);
            let is_current = match ready!(self.reader.poll_fetched(host.exchange)).pop() {
                None => false,
                Some(Err(Failure::OutOfRange { .. })) => {
                    self.rebuild(host, Some("does not fit the changelog")).map(|()| false)?
                }
                Some(fetched) => self.receive(host, fetched?)?,
            };
            if is_current {
                return Poll::Ready(Ok(()));
            }
        }
    }

    fn receive(&mut self, host: &mut Host<'_>, fetched: Fetched) -> Result<bool, Interruption> {
        let stable_end = fetched.last_stable_offset;
        let mut queue = Queue::new(self.at.clone(), fetched.offset);
        queue.push(fetched, i64::MAX, 0)?;
        while let Some(head) = queue.head()? {
            if self.barrier.is_some_and(|barrier| head.offset > barrier) {
                return Err(Interruption::Fenced);
            }
            if let Some(key) = head.record.key.filter(|key| *key != BARRIER_KEY) {
                if self.checkpoint.is_expired(host.now_ms) {
                    return self.rebuild(host, Some("is older than the tombstones of the changelog")).map(|()| false);
                }
                self.pending.set(key, head.record.value.unwrap_or_default());
                host.status.counters.restored_records += 1;
            }
            queue.pop(head.offset)?;
            self.checkpoint.position.offset = queue.position;
            if self.pending.bytes() >= host.store.buffer_bytes() / 2 {
                self.save(host, Progress::Behind)?;
            }
        }
        self.checkpoint.position.offset = queue.position;
        self.reader.seek(&self.at, Committed::at(queue.position));
        self.reader.fetch.wait_ms = 500;
        host.status.restore_lag = distance(queue.position, self.barrier.unwrap_or(stable_end));
        if host.status.restore_lag > 0 {
            return Ok(false);
        }
        self.checkpoint.time_ms = host.now_ms;
        if self.progress == Progress::Behind || !self.pending.is_empty() {
            self.save(host, Progress::Current)?;
        }
        Ok(true)
    }

    fn save(&mut self, host: &mut Host<'_>, progress: Progress) -> Result<(), Interruption> {
        self.progress = progress;
        Ok(self.pending.save(host.store, self.checkpoint, progress)?)
    }

    fn rebuild(&mut self, host: &mut Host<'_>, flaw: Option<&str>) -> Result<(), Interruption> {
        if let Some(flaw) = flaw {
            host.warnings.add(&format!("the store {flaw}, so the query rebuilds it from topic {}", self.at.topic));
        }
        host.store.clear()?;
        (self.pending, self.progress, host.status.phase) = (Pending::default(), Progress::Behind, Phase::Restoring);
        self.continue_at(Checkpoint {
            position: Position { offset: EARLIEST, ..self.checkpoint.position },
            time_ms: host.now_ms,
        });
        Ok(())
    }

    fn continue_at(&mut self, checkpoint: Checkpoint) {
        self.checkpoint = checkpoint;
        self.reader.assign([(self.at.clone(), Committed::at(checkpoint.position.offset))].into());
    }
}
