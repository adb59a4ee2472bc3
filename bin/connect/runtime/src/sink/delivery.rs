//! [`Delivery`]: takes the records of a round to the target, and the bad ones elsewhere.
//!
//! Before a write, the cluster has committed the number of the round and the dead letters of all records that the write passes.

use super::checkpoint::{Checkpoint, REPLAY_KEY, State, partition_of};
use super::inputs::{Item, Original, Round};
use super::{Destination, Keeping, Outcome, Sink, SinkRecord, Swap, dead_letter, placement, writers};
use crate::bad_record::Fault;
use crate::limits::EXPANDED_BYTES_MAX;
use crate::offset_store::OffsetStore;
use crate::options::{DEAD_LETTER_TOPIC, SinkJob};
use crate::partitions::Topics;
use crate::pipeline::Pipeline;
use crate::{Access, Counters, Error, Io, Mutant, Result};
use ottla_base::protocol::Text;
use ottla_connect_data::Record;
use ottla_connect_data::envelope::Omissions;
use std::collections::BTreeSet;

const PUT: &str = "TASK_PUT";

enum Fate {
    Pending(SinkRecord),
    Bad(Fault),
    Written,
    Filtered,
    Skipped,
    NoRecord,
}

struct Entry {
    item: Item,
    fate: Fate,
}

impl Entry {
    fn pending(&self) -> Option<&SinkRecord> {
        if let Fate::Pending(record) = &self.fate { Some(record) } else { None }
    }
}

pub(super) struct Delivery<'a> {
    pub(super) io: &'a Io,
    pub(super) job: &'a SinkJob,
    pub(super) topics: &'a Topics,
    pub(super) store: &'a mut OffsetStore,
    pub(super) sink: Box<dyn Sink>,
    pub(super) pipeline: Pipeline,
    pub(super) state: State,
    /// The target has all records before it.
    pub(super) position: Checkpoint,
    /// The text of the target's checkpoint.
    pub(super) in_target: Option<String>,
    /// Where the task may write which topic.
    pub(super) claims: BTreeSet<(Destination, Text)>,
}

impl Delivery<'_> {
    /// Replaces the target's checkpoint, so that no write of an earlier task can take effect any more.
    pub(super) async fn begin(&mut self) -> Result<()> {
        // The round that a restored cluster lacks counts as announced from now on, so the state must keep the checked position.
        if self.position.round > self.state.round {
            self.state.done = Some(self.position.clone());
        }
        self.next_round();
        self.store.commit(&self.state.json()).await?;
        self.write(&[]).await?;
        self.check_group().await?;
        self.state.is_reset = false;
        self.state.edits.clear();
        self.commit_with_copy().await
    }

    /// Commits the state and the queued dead letters.
    pub(super) async fn commit(&mut self) -> Result<()> {
        self.state.lettered.retain(|key, offsets| {
            *offsets = offsets.split_off(&(self.position.places.get(key).map_or(i64::MAX, |place| place.offset), 0));
            !offsets.is_empty()
        });
        self.state.released.retain(|key, offsets| {
            *offsets = offsets.split_off(&self.position.places.get(key).map_or(i64::MAX, |place| place.offset));
            !offsets.is_empty()
        });
        self.state.done = Some(self.position.clone());
        self.store.commit(&self.state.json()).await
    }

    fn next_round(&mut self) {
        self.state.round = self.state.round.max(self.position.round).saturating_add(1).max(self.io.now_ms());
    }

    pub(super) async fn deliver(&mut self, round: Round) -> Result<()> {
        self.pipeline.read_at = self.io.now();
        let mut items = round.items.into_iter();
        while !items.as_slice().is_empty() {
            let entries = self.convert_some(&mut items).await?;
            self.deliver_entries(entries).await?;
        }
        Ok(())
    }

    async fn deliver_entries(&mut self, mut entries: Vec<Entry>) -> Result<()> {
        let size_max = self.job.connector.batch_records().max(1);
        let (mut rest, mut size, mut is_announced) = (&mut entries[..], size_max, false);
        while !rest.is_empty() {
            self.io.check_stop()?;
            let count = self.batch_length(rest, size);
            let batch = &mut rest[..count];
            let letters = self.skip_bad(batch).await?;
            if !is_announced || (letters > 0 && !self.io.has(Mutant::CommitBeforeDeadLetter)) {
                self.next_round();
                self.commit().await?;
                self.io.status(|status| status.counters.dead_letters += letters);
                is_announced = true;
            }
            let records = batch.iter().filter_map(Entry::pending).count();
            match self.write(batch).await? {
                Outcome::Written => {
                    self.count(batch);
                    (rest, size) = (&mut rest[count..], size.saturating_mul(2).min(size_max));
                }
                Outcome::Refused(_) if records > 1 => size = records / 2,
                Outcome::Refused(reason) => self.mark(batch, &[(0, reason)], false)?,
                Outcome::Bad(bad) => self.mark(batch, &bad, false)?,
                Outcome::WrittenExcept(bad) => self.mark(batch, &bad, true)?,
            }
        }
        if self.job.connector.keeping() == Keeping::Nowhere { self.commit().await } else { Ok(()) }
    }

    async fn convert_some(&mut self, items: &mut std::vec::IntoIter<Item>) -> Result<Vec<Entry>> {
        let (mut entries, mut allowed, mut bytes) = (Vec::with_capacity(items.len()), BTreeSet::new(), 0);
        while bytes < EXPANDED_BYTES_MAX
            && let Some(item) = items.next()
        {
            let fate = match &item.original {
                None => Fate::NoRecord,
                Some(original) if self.has_letter(&item, original) => Fate::Skipped,
                // The topic chooses the table or index, and any writer of dead letters can name one.
                Some(original) if *item.key == *REPLAY_KEY && !self.job.reads(&original.at.topic)? => {
                    Fate::Bad(Fault::new(PUT, self.job.class, &"the connector does not read this topic"))
                }
                Some(original)
                    if *item.key == *REPLAY_KEY
                        && self.topics.contains_key(&original.at.topic)
                        && self.state.release(original, &self.position) =>
                {
                    Fate::NoRecord
                }
                Some(original) => {
                    if allowed.insert(original.at.topic.clone()) {
                        self.io.check_right(&original.at.topic, Access::Read).await?;
                        self.io.status(|status| status.add_topic(&original.at.topic));
                    }
                    self.convert(original, &mut bytes).await?
                }
            };
            if let (Fate::Pending(record), Some(original)) = (&fate, &item.original) {
                if *item.key != *REPLAY_KEY {
                    placement::check(self, &item.key, original).await?;
                }
                writers::claim(self, record).await?;
            }
            entries.push(Entry { item, fate });
        }
        Ok(entries)
    }

    fn has_letter(&self, item: &Item, original: &Original) -> bool {
        self.state.has_letter(&item.key, item.offset, &original.raw) && !self.state.is_released(&item.key, item.offset)
    }

    /// Whether a replay still waits for records that come in place of their letters.
    pub(super) fn awaits_originals(&self) -> bool {
        self.state.released.iter().any(|(key, offsets)| {
            partition_of(key)
                .is_some_and(|at| self.topics.contains_key(&at.topic) && self.position.offset(&at) <= offsets.last().copied())
        })
    }

    /// Adds the size of the record to `total`.
    async fn convert(&mut self, Original { at, offset, raw }: &Original, total: &mut usize) -> Result<Fate> {
        let mut decoded = self.pipeline.convert(self.io, |pipeline| pipeline.decode(at, *offset, raw)).await?;
        let bytes = decoded.as_ref().map_or(0, Record::expanded_bytes);
        if bytes > EXPANDED_BYTES_MAX {
            let reason = format!("with the names and scales of its schema, it has more than {EXPANDED_BYTES_MAX} bytes");
            return Ok(Fate::Bad(Fault::new(PUT, self.job.class, &reason)));
        }
        *total += bytes;
        let incarnation = self.position.incarnations.get(at.topic.as_str()).copied().unwrap_or(0);
        let omissions = decoded.as_mut().map_or(Omissions::None, Omissions::take);
        Ok(match decoded.and_then(|record| self.pipeline.transform(self.io, record)) {
            Ok(Some(record)) => Fate::Pending(SinkRecord { record, omissions, at: at.clone(), offset: *offset, incarnation }),
            Ok(None) => Fate::Filtered,
            Err(fault) => Fate::Bad(fault),
        })
    }

    /// A batch has up to `size` records for the target. A task that stops at a bad record writes those before it first.
    fn batch_length(&self, entries: &[Entry], size: usize) -> usize {
        let mut records = 0;
        let fits = |entry: &&Entry| {
            records += usize::from(entry.pending().is_some());
            records <= size && (self.job.tolerance.skips || !matches!(entry.fate, Fate::Bad(_)))
        };
        entries.iter().take_while(fits).count().max(1)
    }

    /// Returns the number of dead letters that it has queued.
    async fn skip_bad(&mut self, batch: &mut [Entry]) -> Result<u64> {
        let before = self.state.letters;
        for Entry { item, fate } in batch {
            let (Fate::Bad(fault), Some(original)) = (&fate, &item.original) else { continue };
            let record = format!("the record at offset {} of {}", original.offset, original.at);
            let remedy =
                format!("remove the cause and restart the connector, or set errors.tolerance=all and {DEAD_LETTER_TOPIC}");
            if let Err(stop) = self.job.tolerance.judge(self.io, fault, &record, &remedy) {
                return self.settle().await.and(Err(stop));
            }
            if let Some(letters) = &self.job.dead_letters {
                self.io.check_right(&letters.topic, Access::Write).await?;
                dead_letter::wrap(self.io, original, fault).add_to(&mut self.store.producer, letters.partition())?;
                self.state.lettered.entry(item.key.to_string()).or_default().insert((item.offset, original.raw.checksum()));
                if let Some(released) = self.state.released.get_mut(&*item.key) {
                    released.remove(&item.offset);
                }
                self.state.letters += 1;
            }
            *fate = Fate::Skipped;
        }
        Ok(self.state.letters - before)
    }

    async fn write(&mut self, batch: &[Entry]) -> Result<Outcome> {
        let records = Vec::from_iter(batch.iter().filter_map(Entry::pending).cloned());
        let (before, after) = self.checkpoints(batch);
        let is_early = self.job.connector.keeping() == Keeping::BeforeRecords && !records.is_empty();
        let next = if is_early { before.text() } else { after.text() };
        let partitions = &Vec::from_iter(after.places.keys().filter_map(|key| partition_of(key)));
        let swap = Swap { expected: self.in_target.as_deref(), next: &next, generation: after.generation, partitions };
        let outcome = self.sink.write(&records, swap).await?;
        match &outcome {
            Outcome::Written => (self.position, self.in_target) = (after, Some(next)),
            Outcome::Refused(reason) if records.is_empty() => return Err(refused_offsets(reason)),
            _ if records.is_empty() => return Err(refused_offsets("it names a bad record")),
            Outcome::WrittenExcept(_) => (self.position, self.in_target) = (before, Some(next)),
            Outcome::Bad(_) | Outcome::Refused(_) => {}
        }
        Ok(outcome)
    }

    /// The checkpoint of a target that may have some of the batch, and that of one that has all of it.
    fn checkpoints(&self, batch: &[Entry]) -> (Checkpoint, Checkpoint) {
        let mut before = self.position.clone();
        before.step = if before.round == self.state.round { before.step.wrapping_add(1) } else { 0 };
        (before.round, before.letters) = (self.state.round, self.state.letters);
        let mut after = before.clone();
        let letters = batch.iter().filter(|Entry { item, .. }| *item.key == *REPLAY_KEY && item.original.is_some());
        after.passed_letters = after.passed_letters.saturating_add(letters.count() as u64);
        for run in batch.chunk_by(|one, other| one.item.key == other.item.key) {
            let last =
                run.iter().rev().find_map(|Entry { item, .. }| Some((item.offset, item.original.as_ref()?.raw.checksum())));
            let end = &run[run.len() - 1].item;
            if let (Some(before), Some(after)) = (before.places.get_mut(&*end.key), after.places.get_mut(&*end.key)) {
                before.last = before.last.max(last);
                (after.offset, after.last) = (end.offset.saturating_add(1), before.last);
            }
        }
        (before, after)
    }

    fn mark(&self, batch: &mut [Entry], bad: &[(usize, String)], has_others: bool) -> Result<()> {
        let mut sent = Vec::from_iter(batch.iter_mut().filter(|entry| entry.pending().is_some()));
        if bad.iter().any(|(index, _)| *index >= sent.len()) || (bad.is_empty() && !has_others) {
            return Err(Error::Outage("the target has refused a record that it did not get".to_owned()));
        }
        if has_others {
            sent.iter_mut().for_each(|entry| entry.fate = Fate::Written);
        }
        for (index, reason) in bad {
            sent[*index].fate = Fate::Bad(Fault::new(PUT, self.job.class, reason));
        }
        Ok(())
    }

    fn count(&self, batch: &[Entry]) {
        let (mut counters, now_ms) = (Counters::default(), self.io.now_ms());
        for Entry { item, fate } in batch {
            match fate {
                Fate::Pending(_) | Fate::Written => {
                    counters.written += 1;
                    counters.replayed += u64::from(*item.key == *REPLAY_KEY || self.state.is_released(&item.key, item.offset));
                }
                Fate::Filtered => counters.filtered += 1,
                Fate::Skipped | Fate::Bad(_) => counters.skipped += 1,
                Fate::NoRecord => {}
            }
        }
        self.io.status(|status| status.count_batch(&counters, now_ms));
    }
}

fn refused_offsets(reason: &str) -> Error {
    Error::Fatal(format!("the target refuses the connector's offsets: {reason}"))
}
