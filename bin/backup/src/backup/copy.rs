//! Copies partitions into objects, in passes. Each pass continues where the last one, or the last backup, has ended.
//!
//! A compacted topic does not continue an earlier backup, because tombstones and markers may have come and gone since then. The
//! command reads it again. Objects are named by their content, so it still writes only those that have changed.
//!
//! Offsets that the cluster can't read become a gap. The next backup does not continue such a partition, so it tries them again.

use super::deletion::Doomed;
use super::manifest::{Manifest, SavedLog, SavedObject, SavedTopic, folder};
use super::owner::Owner;
use super::repository::{Listing, Repository};
use crate::cluster::Cluster;
use crate::error::{Error, Result};
use crate::fetch::{Batch, Batches, Slices};
use crate::foreign::{ALL_DOUBTED, doubted_in};
use crate::host;
use crate::limits::GAPS_MAX;
use crate::mutant::Mutant;
use crate::parallel::{locked, pipeline};
use crate::progress::{Progress, warn};
use crate::topics::Topic;
use bytes::Bytes;
use ottla_client::TopicPartition;
use ottla_core::api::backup::read_again_setting;
use ottla_core::protocol::ErrorCode;
use ottla_store::{SEGMENT_OBJECT_BYTES, SegmentObject};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The draft is written at most so often, and takes at most a twentieth of one thread's time.
const DRAFT_INTERVAL: Duration = Duration::from_secs(5);
const DRAFT_REST: u32 = 20;
/// The leader epoch of a batch lies here.
const EPOCH_AT: Range<usize> = 12..16;

/// The state of one run, which its threads share.
pub(super) struct Copier<'a> {
    repository: &'a Repository,
    /// The objects that need no second write.
    trusted: Option<Listing>,
    /// The names that no object may get: see `deletion`.
    doomed: Doomed,
    /// The folders whose logs this run has compared with their partitions.
    seen: Mutex<BTreeSet<String>>,
    /// By their folders.
    logs: Mutex<BTreeMap<String, SavedLog>>,
    /// When the last pass over each compacted partition began.
    read_at: Mutex<BTreeMap<String, Duration>>,
    /// `None` while a task writes the draft.
    draft_due: Mutex<Option<Duration>>,
    progress: Progress,
    written: AtomicU64,
}

/// Batches for one object.
struct Chunk {
    object: SegmentObject,
    parts: Vec<Bytes>,
    last_crc: u32,
    records: i64,
}

/// The topics of an earlier backup, with an empty log for each one whose records may be wrong.
fn without_doubted_logs(Manifest { mut topics, lacks, .. }: Manifest) -> Vec<SavedTopic> {
    let doubted: BTreeSet<(&str, i32)> = lacks.iter().filter_map(|it| doubted_in(it)).collect();
    let are_all = lacks.iter().any(|it| it.starts_with(ALL_DOUBTED));
    for SavedTopic { topic, logs } in &mut topics {
        let wrong = (0..).zip(logs).filter(|(number, _)| are_all || doubted.contains(&(topic.name.as_str(), *number)));
        wrong.for_each(|(_, log)| *log = SavedLog::default());
    }
    topics
}

impl<'a> Copier<'a> {
    /// A copier that writes everything again. It continues only an interrupted run of this kind.
    pub(super) async fn full(repository: &'a Repository) -> Result<Copier<'a>> {
        let draft = repository.draft().await?.filter(|draft| draft.is_full);
        Ok(Copier { trusted: None, ..Copier::after(repository, draft.into_iter()).await? })
    }

    /// A copier that builds on the objects of the place.
    pub(super) async fn incremental(repository: &'a Repository) -> Result<Copier<'a>> {
        match repository.draft().await? {
            Some(draft) if draft.is_full => Copier::full(repository).await,
            draft => Copier::after(repository, repository.predecessors().await?.into_iter().chain(draft)).await,
        }
    }

    async fn after(repository: &'a Repository, predecessors: impl Iterator<Item = Manifest>) -> Result<Copier<'a>> {
        let doomed = repository.doomed().await?;
        let (listing, mut logs) = (repository.objects().await?.without(&doomed), BTreeMap::new());
        for SavedTopic { topic, logs: saved } in predecessors.flat_map(without_doubted_logs) {
            let saved = (0..).map(|number| folder(&topic, number)).zip(saved).filter(|_| !topic.is_compacted());
            let saved =
                saved.filter(|(_, log)| log.gaps.is_empty()).map(|(folder, log)| (folder, SavedLog { is_cut_off: false, ..log }));
            logs.extend(saved.filter(|(folder, log)| log.objects.iter().all(|object| listing.has(folder, &object.get()))));
        }
        Ok(Copier {
            repository,
            trusted: Some(listing),
            doomed,
            seen: Mutex::default(),
            logs: Mutex::new(logs),
            read_at: Mutex::default(),
            draft_due: Mutex::new(Some(host::now())),
            progress: Progress::new("read"),
            written: AtomicU64::new(0),
        })
    }

    /// Forgets the earlier copies of the partitions in which a broker has found a batch of another one.
    pub(super) fn distrust(&self, misread: &BTreeSet<TopicPartition>, topics: &[Topic]) {
        for (topic, at) in topics.iter().flat_map(|topic| topic.partitions().map(move |at| (topic, at))) {
            let name = read_again_setting(&topic.name, at.partition);
            if misread.contains(&at) && locked(&self.logs).remove(&folder(topic, at.partition)).is_some() {
                warn(format!(
                    "earlier backups may have a batch of another partition in {at}, so this one reads it again; when \
                     `ottla damage scrub` has passed, and each place has a later backup with all of this topic, \
                     run `ottla config delete --all-brokers {name}`"
                ));
            }
        }
    }

    /// Bytes of the objects that this run has written.
    pub(super) fn written(&self) -> u64 {
        self.written.load(Ordering::Relaxed)
    }

    /// The topics as far as they are copied.
    pub(super) fn saved(&self, topics: &[Topic]) -> Vec<SavedTopic> {
        let logs = locked(&self.logs);
        let log = |topic, number| logs.get(&folder(topic, number)).cloned().unwrap_or_default();
        topics
            .iter()
            .map(|topic| SavedTopic {
                topic: topic.clone(),
                logs: (0..topic.partitions).map(|number| log(topic, number)).collect(),
            })
            .collect()
    }

    /// The topics of the finished backup. A partition that is away gets the records of this run, or those of an earlier backup of
    /// `owner` if they reach further and are not `misread`.
    pub(super) async fn finished(
        &self,
        topics: &[Topic],
        away: &BTreeSet<TopicPartition>,
        misread: &BTreeSet<TopicPartition>,
        owner: &Owner,
    ) -> Result<Vec<SavedTopic>> {
        let (mut all, mut earlier) = (self.saved(topics), BTreeMap::new());
        if away.is_empty() {
            return Ok(all);
        }
        let listing = self.repository.objects().await?.without(&self.doomed);
        let predecessors = self.repository.predecessors().await?.into_iter().filter(|it| Owner::of(it).continues_as(owner));
        for SavedTopic { topic, logs } in predecessors.flat_map(without_doubted_logs) {
            let logs = (0..).map(|number| folder(&topic, number)).zip(logs);
            earlier.extend(logs.filter(|(folder, log)| log.objects.iter().all(|object| listing.has(folder, &object.get()))));
        }
        for SavedTopic { topic, logs } in &mut all {
            for (at, log) in topic.partitions().zip(logs).filter(|(at, _)| away.contains(at)) {
                let folder = folder(topic, at.partition);
                // A compaction may have removed markers during a pass that has not come to its check.
                let is_checked = !topic.is_compacted() || locked(&self.read_at).contains_key(&folder);
                let own = Some(std::mem::take(log)).filter(|_| is_checked && locked(&self.seen).contains(&folder));
                let best = earlier
                    .remove(&folder)
                    .filter(|_| !misread.contains(&at))
                    .into_iter()
                    .chain(own)
                    .max_by_key(|log| (!log.objects.is_empty(), log.end));
                *log = SavedLog { is_cut_off: true, ..best.unwrap_or_default() };
            }
        }
        Ok(all)
    }

    /// Writes the draft, if that is due and no other thread does it.
    pub(super) async fn write_draft(&self, topics: &[Topic]) -> Result<()> {
        let began = host::now();
        if locked(&self.draft_due).take_if(|due| *due <= began).is_none() {
            return Ok(());
        }
        let draft = Manifest { topics: self.saved(topics), is_full: self.trusted.is_none(), ..Manifest::default() };
        let outcome = self.repository.write_draft(&draft).await;
        let rest = if outcome.is_ok() { DRAFT_INTERVAL.max(host::since(began) * DRAFT_REST) } else { Duration::ZERO };
        *locked(&self.draft_due) = Some(host::now() + rest);
        outcome
    }

    /// Adds the offsets that a partition lacks to the work of the progress lines.
    pub(super) fn expect(&self, topic: &Topic, at: &TopicPartition, extent: &Range<i64>) {
        let end = self.with_log(&folder(topic, at.partition), |log| log.end);
        self.progress.expect(extent.end.abs_diff(end.clamp(extent.start, extent.end)));
    }

    /// Copies a partition up to the end of `extent`. Returns whether each new offset still had its record. If not, a record after that
    /// end may have replaced it, or its consumer may have deleted it. All records after that end are younger than `began`.
    pub(super) async fn copy(
        &self,
        cluster: &mut Cluster,
        all: &[Topic],
        topic: &Topic,
        at: &TopicPartition,
        extent: Range<i64>,
        began: Duration,
    ) -> Result<bool> {
        let folder = folder(topic, at.partition);
        let began = if Mutant::PassIsDatedLate.is_on() { host::now() } else { began };
        // After a pass that fails, the next one begins a compacted partition again.
        let read_at = locked(&self.read_at).remove(&folder);
        if Mutant::FailedPassKeepsItsDate.is_on() {
            locked(&self.read_at).insert(folder.clone(), began);
        }
        let (start, end) = self.with_log(&folder, |log| (log.start, log.end));
        // After the restore of an older backup, the partition may begin with records that the newest backup lacks.
        let continues = (start..end).contains(&extent.start)
            && end <= extent.end
            && if topic.is_compacted() { read_at.is_some() } else { self.has_last_batch(cluster, &folder, at).await? };
        let from = if continues { end } else { extent.start };
        self.with_log(&folder, |log| {
            log.objects.retain(|object| continues && object.get().end_offset > extent.start);
            log.gaps.retain(|gap| continues && gap.end > extent.start);
            (log.start, log.end) = (extent.start, from);
        });
        locked(&self.seen).insert(folder.clone());
        let is_whole = match self.write_around_gaps(cluster, all, &folder, at, from..extent.end).await {
            Err(error) if error.is(ErrorCode::OffsetOutOfRange) => false,
            is_whole => is_whole?,
        };
        let horizon = Duration::from_millis(topic.setting("delete.retention.ms").and_then(|ms| ms.parse().ok()).unwrap_or(0));
        // After this time, a gap may have had the tombstone or the marker of a record that the copy has.
        let is_doubtful =
            !is_whole && topic.is_compacted() && host::since(read_at.filter(|_| continues).unwrap_or(began)) >= horizon;
        if is_doubtful && (continues || !self.reads_the_same(cluster, &folder, at, extent).await) {
            self.with_log(&folder, |log| *log = SavedLog::default());
        }
        locked(&self.read_at).extend(topic.is_compacted().then_some((folder, began)));
        Ok(is_whole)
    }

    /// Whether the partition still has the last batch of its copy. After an unclean election, other records may have these offsets.
    async fn has_last_batch(&self, cluster: &mut Cluster, folder: &str, at: &TopicPartition) -> Result<bool> {
        let (end, crc) = self.with_log(folder, |log| {
            let after_gap = log.objects.last().map(|object| object.get().end_offset).filter(|_| !log.gaps.is_empty());
            (after_gap.unwrap_or(log.end), log.last_crc)
        });
        match cluster.retry(async |cluster| cluster.batch_at(at, end - 1).await).await {
            Err(error) if error.is(ErrorCode::OffsetOutOfRange) || is_unreadable(&error) => Ok(false),
            // A stand-in begins at the offset that was asked for, so its CRC varies.
            batch => batch.map(|batch| {
                batch.header.offset_end().0 == end
                    && (batch.header.crc == crc || (batch.is_stand_in() && locked(&self.seen).contains(folder)))
            }),
        }
    }

    async fn write_around_gaps(
        &self,
        cluster: &mut Cluster,
        all: &[Topic],
        folder: &str,
        at: &TopicPartition,
        mut offsets: Range<i64>,
    ) -> Result<bool> {
        let mut is_whole = true;
        while !offsets.is_empty() {
            let (has_all, unreadable) = self.write_objects(cluster, all, folder, at, offsets.clone()).await?;
            is_whole &= has_all;
            let Some(start) = unreadable else { break };
            let is_last = self.with_log(folder, |log| log.gaps.len() + 1 >= GAPS_MAX);
            offsets.start = if is_last { offsets.end } else { next_readable(cluster, at, start..offsets.end).await? };
            self.with_log(folder, |log| {
                let start = log.gaps.pop_if(|last| last.end == start).map_or(start, |last| last.start);
                log.gaps.push(start..offsets.start);
                log.end = offsets.start;
            });
        }
        Ok(is_whole)
    }

    /// Returns whether each offset had its record, and the offset at which an unreadable batch has ended the work.
    async fn write_objects(
        &self,
        cluster: &mut Cluster,
        all: &[Topic],
        folder: &str,
        at: &TopicPartition,
        offsets: Range<i64>,
    ) -> Result<(bool, Option<i64>)> {
        let (mut end, mut is_whole, mut is_cut_off) = (offsets.start, true, false);
        let mut batches = cluster.batches(at, offsets.clone());
        let read = async || self.next_chunk(folder, &mut batches, &mut is_cut_off).await;
        // A write begins while the one before it waits for the store. The log gets only durable objects, in their order.
        let note = async |Chunk { object, last_crc, records, .. }| {
            is_whole &= object.base_offset <= end && object.end_offset.saturating_sub(object.base_offset) == records;
            self.progress.advance(object.end_offset.abs_diff(end), object.length);
            end = object.end_offset;
            self.with_log(folder, |log| {
                log.objects.push(SavedObject::new(object));
                (log.end, log.last_crc) = (end, last_crc);
            });
            self.write_draft(all).await
        };
        pipeline(read, async |chunk| self.write_object(folder, chunk).await, note).await?;
        if is_cut_off {
            return Ok((is_whole, Some(end)));
        }
        self.with_log(folder, |log| log.end = log.end.max(offsets.end));
        Ok((is_whole && end == offsets.end, None))
    }

    /// Writes a chunk unless the place has it, and returns it without its bytes.
    async fn write_object(&self, folder: &str, mut chunk: Chunk) -> Result<Chunk> {
        let parts = std::mem::take(&mut chunk.parts);
        if !self.trusted.as_ref().is_some_and(|trusted| trusted.has(folder, &chunk.object)) {
            self.repository.store.put(&chunk.object.name(folder), parts).await?;
            self.written.fetch_add(chunk.object.length, Ordering::Relaxed);
        }
        Ok(chunk)
    }

    /// Whether a second reading makes the same objects, so that no compaction has overtaken the first.
    async fn reads_the_same(&self, cluster: &mut Cluster, folder: &str, at: &TopicPartition, extent: Range<i64>) -> bool {
        let (objects, mut batches) = (self.with_log(folder, |log| log.objects.clone()), cluster.batches(at, extent));
        for saved in objects {
            if !matches!(self.next_chunk(folder, &mut batches, &mut false).await, Ok(Some(chunk)) if chunk.object == saved.get())
            {
                return false;
            }
        }
        true
    }

    /// The next chunk, with a name that is not doomed. Another leader epoch in its first batch gives it another checksum. The CRC of
    /// the batch does not cover that field, and a restore replaces it.
    async fn next_chunk(&self, folder: &str, batches: &mut Batches<'_>, is_cut_off: &mut bool) -> Result<Option<Chunk>> {
        let (Some(mut chunk), mut epoch) = (next_chunk(batches, is_cut_off).await?, 0_i32) else { return Ok(None) };
        while self.doomed.has(&chunk.object.name(folder)) {
            let mut first = chunk.parts[0].to_vec();
            first[EPOCH_AT].copy_from_slice(&epoch.to_be_bytes());
            chunk.parts[0] = first.into();
            chunk.object = SegmentObject::of(chunk.object.base_offset, chunk.object.end_offset, &chunk.parts);
            epoch += 1;
        }
        Ok(Some(chunk))
    }

    fn with_log<T>(&self, folder: &str, work: impl FnOnce(&mut SavedLog) -> T) -> T {
        work(locked(&self.logs).entry(folder.to_owned()).or_default())
    }
}

/// Whether the leader answers, but has a damaged batch or lacks a tiered object.
fn is_unreadable(error: &Error) -> bool {
    error.is(ErrorCode::CorruptMessage) || error.is(ErrorCode::KafkaStorageError)
}

/// The next offset that the leader can read after the first of these, or else their end. The steps double, and then halve.
async fn next_readable(cluster: &mut Cluster, at: &TopicPartition, offsets: Range<i64>) -> Result<i64> {
    let (mut bad, mut good, mut step) = (offsets.start, offsets.end, 1_i64);
    while good - bad > 1 {
        let probe = bad + step.min((good - bad) / 2);
        let is_readable = cluster
            .retry(async |cluster| match cluster.batch_at(at, probe).await {
                Err(error) if is_unreadable(&error) => Ok(false),
                batch => batch.map(|_| true),
            })
            .await?;
        (bad, good, step) = if is_readable { (bad, probe, step) } else { (probe, good, step.saturating_mul(2)) };
    }
    Ok(good)
}

/// The borders depend only on the batches, and not on the responses, so a second run makes the same objects. An unreadable batch
/// ends the chunk, and sets `is_cut_off`.
async fn next_chunk(batches: &mut Batches<'_>, is_cut_off: &mut bool) -> Result<Option<Chunk>> {
    let (mut slices, mut length, mut records, mut first, mut last) = (Slices::default(), 0, 0, None::<i64>, None::<(i64, u32)>);
    while length < SEGMENT_OBJECT_BYTES {
        let next = batches.next().await;
        *is_cut_off |= next.as_ref().is_err_and(is_unreadable);
        let Some(Batch { header, bytes }) = (if *is_cut_off { None } else { next? }) else { break };
        slices.push(&bytes, batches.response());
        length += bytes.len();
        records += i64::from(header.record_count);
        first = first.or(Some(header.base_offset.0));
        last = Some((header.offset_end().0, header.crc));
    }
    let Some((base_offset, (end_offset, last_crc))) = first.zip(last) else { return Ok(None) };
    let parts = slices.into_parts();
    Ok(Some(Chunk { object: SegmentObject::of(base_offset, end_offset, &parts), parts, last_crc, records }))
}
