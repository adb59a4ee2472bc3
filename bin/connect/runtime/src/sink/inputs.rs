//! [`Inputs`]: reads the committed records of a sink's topics.

use super::checkpoint::{Checkpoint, key_of};
use super::compaction::{Gap, Pace};
use super::resume::{deleted, misfit};
use crate::limits::{BATCH_BYTES_MAX, BATCH_RECORDS_MAX, SILENCE_MAX};
use crate::options::SinkJob;
use crate::partitions::{Topics, all_of, bound, describe, silence};
use crate::pipeline::RawRecord;
use crate::{Access, Error, Io, Result};
use ottla_base::protocol::Text;
use ottla_client_core::fetch::{Fetched, Options};
use ottla_client_core::offsets::{Committed, EARLIEST, LATEST};
use ottla_client_core::{Exchange, Failure, Flow, OutOfRange, Reader, TopicPartition};
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

const FETCH: Options = Options { is_committed: true, wait_ms: 500, bytes: 4 << 20, partition_bytes: 2 << 20 };
/// A read returns after this time, even if no broker has answered.
const READ_TIME: Duration = Duration::from_secs(1);
/// A deposed leader names an old end of its partition for less than this time.
pub(super) const DEPOSITION_TIME: Duration = Duration::from_secs(15);
/// An idle sink commits so often that it is not behind.
const STAMP_INTERVAL_MS: u64 = 60_000;

/// One offset that a sink passes.
pub(super) struct Item {
    /// The key of its place in the checkpoint.
    pub(super) key: Rc<str>,
    pub(super) offset: i64,
    /// `None` for the last of some offsets without a record, such as markers.
    pub(super) original: Option<Original>,
}

/// A record with the place at which the sink has first read it.
pub(super) struct Original {
    pub(super) at: TopicPartition,
    pub(super) offset: i64,
    pub(super) raw: RawRecord,
}

/// The items of one round.
#[derive(Default)]
pub(super) struct Round {
    pub(super) items: Vec<Item>,
    /// The first one of each partition.
    pub(super) gaps: Vec<Gap>,
    bytes: usize,
}

impl Round {
    pub(super) fn add(&mut self, key: &Rc<str>, offset: i64, original: Option<Original>) -> Flow {
        self.bytes += original.as_ref().map_or(0, |original| original.raw.bytes());
        self.items.push(Item { key: key.clone(), offset, original });
        if self.is_full() { Flow::Enough } else { Flow::More }
    }

    fn is_full(&self) -> bool {
        self.bytes >= BATCH_BYTES_MAX || self.items.len() >= BATCH_RECORDS_MAX
    }
}

/// The topics of the settings that exist. Those in `known` must still exist.
pub(super) async fn find_topics(io: &Io, job: &SinkJob, known: &Topics) -> Result<Topics> {
    for topic in &job.topics {
        io.check_right(topic, Access::Read).await?;
    }
    let mut names = Vec::from_iter(known.keys().cloned());
    if job.pattern.is_some() || known.len() < job.topics.len() {
        for name in io.topic_names().await? {
            names.extend(job.reads(&name)?.then(|| Text::from(name)));
        }
    }
    describe(io, names).await
}

struct Partition {
    /// The end of its decided transactions.
    end: Option<i64>,
    /// [`Inputs::waited`] at its last answer.
    answered: Duration,
    pace: Pace,
}

pub(super) struct Inputs {
    reader: Reader,
    partitions: BTreeMap<TopicPartition, Partition>,
    /// The reader asks for more only when these are used up.
    fetched: VecDeque<Fetched>,
    /// The time in which the task has waited for brokers, and not for its target.
    waited: Duration,
}

impl Inputs {
    pub(super) fn new(topics: &Topics, position: &Checkpoint, now_ms: i64) -> Inputs {
        let mut reader = Reader::new(OutOfRange::Fail);
        reader.fetch = FETCH;
        reader.topic_ids = topics.iter().map(|(name, topic)| (name.clone(), topic.id)).collect();
        reader.assign(all_of(topics).iter().filter_map(|at| Some((at.clone(), Committed::at(position.offset(at)?)))).collect());
        let pace = |at| Pace::new(&position.places[&key_of(at)], now_ms);
        let partition = |at| Partition { end: None, answered: Duration::ZERO, pace: pace(at) };
        let partitions = reader.positions().keys().map(|at| (at.clone(), partition(at))).collect();
        Inputs { reader, partitions, fetched: VecDeque::new(), waited: Duration::ZERO }
    }

    /// The offsets that are not read yet. `None` until each partition has answered.
    pub(super) fn lag(&self) -> Option<u64> {
        let lag = |(at, it): (_, &Partition)| Some(lag_between(self.reader.positions()[at].offset, it.end?));
        self.partitions.iter().map(lag).try_fold(0u64, |sum, lag| Some(sum.saturating_add(lag?)))
    }

    /// Copies the times of [`Pace`] to a position that has passed all rounds. That costs a commit, unless one `is_due` anyway.
    pub(super) fn stamp(&self, position: &mut Checkpoint, is_due: bool) {
        let times = || self.partitions.iter().map(|(at, partition)| (key_of(at), partition.pace.current_ms));
        let is_old =
            |(key, ms): (String, i64)| position.places[&key].current_ms.is_none_or(|old| old.abs_diff(ms) >= STAMP_INTERVAL_MS);
        if is_due || times().any(is_old) {
            for (key, ms) in times() {
                position.places.entry(key).and_modify(|place| place.current_ms = Some(ms));
            }
        }
    }

    /// The cause, if a partition stands still while the others go on.
    pub(super) fn outage(&self) -> Option<String> {
        self.partitions.iter().find(|(_, partition)| self.waited >= partition.answered + SILENCE_MAX).map(|(at, _)| silence(at))
    }

    pub(super) async fn read(&mut self, io: &Io) -> Result<Round> {
        if self.partitions.is_empty() {
            io.sleep(READ_TIME).await?;
        } else if self.fetched.is_empty() {
            self.fetch(io).await?;
        }
        let mut round = Round::default();
        while !round.is_full()
            && let Some(fetched) = self.fetched.pop_front()
        {
            self.unpack(fetched, &mut round)?;
        }
        Ok(round)
    }

    async fn fetch(&mut self, io: &Io) -> Result<()> {
        let (began, mut limit) = (io.now(), None);
        let step = |exchange: &mut Exchange| {
            let (limit, polled) = (*limit.get_or_insert(exchange.now() + READ_TIME), self.reader.poll_fetched(exchange));
            if polled.is_pending() && exchange.has_reached(limit) { Poll::Ready(Vec::new()) } else { polled }
        };
        let results = io.poll(step).await?;
        self.waited += io.now().saturating_sub(began).min(READ_TIME);
        for result in results {
            if let Err(Failure::OutOfRange { at, offset }) = &result {
                return explain_range(io, at, *offset).await;
            }
            let fetched = result?;
            if let Some(partition) = self.partitions.get_mut(&fetched.at) {
                (partition.end, partition.answered) = (Some(fetched.last_stable_offset), self.waited);
                partition.pace.note_end(fetched.last_stable_offset, io.now_ms());
            }
            self.fetched.push_back(fetched);
        }
        Ok(())
    }

    /// If the round gets full, the rest of this partition is fetched again.
    fn unpack(&mut self, mut fetched: Fetched, round: &mut Round) -> Result<()> {
        let (at, key) = (fetched.at.clone(), Rc::from(key_of(&fetched.at)));
        let (mut next, mut covered) = (fetched.offset, fetched.offset);
        // Each offset before this one has a record, also an aborted one, or a marker.
        let mut whole = fetched.offset;
        while !round.is_full()
            && let Some(batch) = fetched.next_batch()?
        {
            if batch.is_hidden && batch.header.is_transactional() && batch.header.base_offset.0 <= whole {
                whole = whole.max(batch.header.offset_end().0);
            }
            batch.walk(&at, self.reader.decompressed_bytes_max, &mut next, &mut |found| {
                covered = found.offset.saturating_add(1);
                if found.offset == whole {
                    whole = covered;
                }
                round.add(&key, found.offset, Some(Original { at: at.clone(), offset: found.offset, raw: RawRecord::of(found) }))
            })?;
        }
        if next > covered {
            round.add(&key, next - 1, None);
        }
        if let Some(Partition { pace, .. }) = self.partitions.get_mut(&at) {
            round.gaps.extend((whole < next).then(|| Gap { at: at.clone(), offset: whole, current_ms: pace.current_ms }));
            pace.note_position(next);
        }
        self.reader.seek(&at, Committed::at(next));
        Ok(())
    }
}

pub(super) fn lag_between(offset: i64, end: i64) -> u64 {
    end.saturating_sub(offset).try_into().unwrap_or(0)
}

/// Always fails, but only with an outage if a deposed leader has lacked the offset.
async fn explain_range(io: &Io, at: &TopicPartition, offset: i64) -> Result<()> {
    let start = bound(io, at, EARLIEST).await?;
    if start > offset {
        return Err(deleted(io, at, offset..start));
    }
    let deadline = io.now() + DEPOSITION_TIME;
    while io.now() < deadline {
        if bound(io, at, LATEST).await? >= offset {
            return Err(Error::Outage(format!("a broker has lacked offset {offset} of {at}")));
        }
        io.sleep(READ_TIME).await?;
    }
    Err(misfit(io, &format!("the target has read {at} up to offset {offset}, but the partition ends before that")))
}
