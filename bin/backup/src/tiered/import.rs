//! Imports the objects of one partition into a recovered topic.
//!
//! Each run reads all objects, and compares those that the partition has. So it reports the gaps of earlier runs too.

use super::segments::Segments;
use super::walk::{Step, Walk, offsets_text};
use crate::cluster::Cluster;
use crate::error::Result;
use crate::fetch::Batch;
use crate::host::Store;
use crate::import::push_abort;
use crate::parallel::read_ahead;
use crate::progress::{Progress, warn};
use ottla_client::TopicPartition;
use ottla_core::ids::Offset;
use ottla_core::record::ImportRun;
use std::collections::BTreeMap;
use std::ops::Range;

pub(super) struct Import<'a> {
    pub store: &'a Store,
    pub segments: &'a Segments,
    pub at: TopicPartition,
    pub skips_damage: bool,
    /// Whether an earlier run has opened the topic. This one then only compares.
    pub is_open: bool,
}

#[derive(Debug, Default)]
pub(super) struct Imported {
    /// The offset after the last object.
    pub end: i64,
    pub gaps: Vec<Range<i64>>,
    /// The number of transactions that lack their marker, and that no index calls aborted.
    pub cut: usize,
}

/// Adds a gap, and joins it with its neighbour.
pub(super) fn add_gap(gaps: &mut Vec<Range<i64>>, gap: Range<i64>) {
    match gaps.last_mut() {
        Some(last) if last.end == gap.start => last.end = gap.end,
        Some(_) | None => gaps.push(gap),
    }
}

impl Cluster {
    /// Whether a partition with this extent has the first and the last of these batches that has records. Retries.
    pub(super) async fn has_batches(&mut self, at: &TopicPartition, extent: &Range<i64>, batches: &[Batch]) -> Result<bool> {
        let mut headers = batches.iter().map(|batch| &batch.header).filter(|header| header.record_count > 0);
        for header in [headers.next(), headers.next_back()].into_iter().flatten() {
            let offset = header.offset_last().0;
            if !extent.contains(&offset) {
                return Ok(false);
            }
            let own = self.retry(async |cluster| cluster.batch_at(at, offset).await).await?.header;
            if (own.base_offset, own.crc) != (header.base_offset, header.crc) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl Import<'_> {
    /// Without `skips_damage`, the import stays open after the first gap.
    pub(super) async fn run(&self, cluster: &mut Cluster, progress: &Progress) -> Result<Imported> {
        let (at, start) = (&self.at, self.segments.offsets().start);
        let extent = cluster.retry(async |cluster| cluster.extent(at).await).await?;
        let (mut end, mut open, mut done) = (Offset(extent.end), BTreeMap::new(), Imported { end: start, ..Imported::default() });
        let is_stopped = |done: &Imported| !self.skips_damage && !done.gaps.is_empty();
        let mut walk = Walk::new(self.segments, Some(self.store));
        let outcome = read_ahead(
            async || walk.next().await,
            async |step| {
                match step {
                    Step::Fault(_, fault) => warn(format!("{at}: {fault}")),
                    Step::LeftOut(offsets, why) => {
                        warn(format!("{at}: objects with the {} are left out: {why}", offsets_text(&offsets)))
                    }
                    Step::Gap(gap) => {
                        done.cut += if self.skips_damage { self.cut(&mut open, gap.start) } else { 0 };
                        done.end = gap.end;
                        add_gap(&mut done.gaps, gap.clone());
                        if self.skips_damage && !self.is_open {
                            end = self.skip(cluster, end, &gap).await?;
                        }
                    }
                    Step::Batches(batches, after) => {
                        let bytes = batches.iter().map(|batch| batch.bytes.len() as u64).sum();
                        progress.advance(bytes, bytes);
                        batches.iter().for_each(|batch| follow(&mut open, batch));
                        let old = batches.partition_point(|batch| self.is_open || batch.header.base_offset.0 < extent.end);
                        let offsets = std::mem::replace(&mut done.end, after)..after;
                        if !cluster.has_batches(at, &extent, &batches[..old]).await? {
                            warn(format!("{at} lacks records that the objects have; delete the topic to recover it again"));
                            add_gap(&mut done.gaps, offsets);
                        }
                        if !self.is_open && !is_stopped(&done) {
                            let mut run = ImportRun::new(end);
                            let pushed = batches.into_iter().skip(old).try_for_each(|batch| run.push(&batch.header, batch.bytes));
                            pushed.map_err(|why| format!("{at}: {why}"))?;
                            end = cluster.import(at, run).await?;
                        }
                    }
                }
                if is_stopped(&done) { Err("the import stops at a gap".into()) } else { Ok(()) }
            },
        )
        .await;
        if is_stopped(&done) {
            return Ok(done);
        }
        outcome?;
        done.cut += self.cut(&mut open, done.end);
        if !self.is_open {
            let mut run = ImportRun::new(end);
            run.skip_to(Offset(done.end))?;
            let end = cluster.import(at, run).await?;
            if start > 0 {
                cluster.delete_before(at, start).await?;
            }
            cluster.abort_and_end_import(at, end).await?;
        }
        Ok(done)
    }

    /// Forgets the open transactions at a gap or the end. Counts and reports those that may have committed.
    fn cut(&self, open: &mut BTreeMap<i64, i64>, offset: i64) -> usize {
        let mut open = std::mem::take(open);
        for producer in self.segments.aborted_at(offset).unwrap_or_default() {
            open.remove(&producer);
        }
        if let Some(first) = open.values().min() {
            warn(format!(
                "{}: {} transaction(s) from offset {first} on count as aborted, because their records from offset {offset} on are \
                 lost; only consumers with read_uncommitted get the earlier ones",
                self.at,
                open.len()
            ));
        }
        open.len()
    }

    /// Moves the end over a gap, and aborts the open transactions in it: their markers may have been there. If the gap has too few
    /// offsets, the index tells which of them must not share the outcome of their producers' next ones.
    async fn skip(&self, cluster: &mut Cluster, end: Offset, gap: &Range<i64>) -> Result<Offset> {
        if gap.end <= end.0 {
            return Ok(end);
        }
        let (at, room) = (&self.at, usize::try_from(gap.end - end.0).unwrap_or(usize::MAX));
        let (mut open, mut run) = (cluster.client.producers_async(at, None).await?, ImportRun::new(end));
        open.retain(|producer| producer.current_txn_start_offset >= 0);
        if open.len() > room {
            let unknown = || format!("{at}: no index tells which transactions were aborted at the {}", offsets_text(gap));
            let aborted = self.segments.aborted_at(gap.start).ok_or_else(unknown)?;
            open.sort_by_key(|producer| aborted.iter().position(|id| *id == producer.producer_id).unwrap_or(usize::MAX));
        }
        for producer in open.iter().take(room) {
            push_abort(&mut run, producer)?;
        }
        run.skip_to(Offset(gap.end))?;
        cluster.import(at, run).await
    }
}

/// Keeps the first offset of each producer's open transaction.
fn follow(open: &mut BTreeMap<i64, i64>, Batch { header, .. }: &Batch) {
    if header.is_control() {
        open.remove(&header.producer_id);
    } else if header.is_transactional() && header.record_count > 0 {
        open.entry(header.producer_id).or_insert(header.base_offset.0);
    }
}
