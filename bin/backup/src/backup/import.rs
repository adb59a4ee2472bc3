//! Imports the objects of one partition, and goes on after its gaps if the user allows that.

use super::manifest::{SavedLog, SavedObject, gap_text};
use super::repository::Repository;
use crate::cluster::Cluster;
use crate::error::Result;
use crate::parallel::read_ahead;
use crate::progress::{Progress, warn};
use ottla_client::TopicPartition;
use ottla_core::ids::Offset;
use ottla_core::record::ImportRun;
use ottla_store::{SegmentObject, StoreError};
use std::ops::Range;

/// A partition of a backup, and its place in the cluster.
pub(super) struct Import<'a> {
    pub repository: &'a Repository,
    pub folder: String,
    pub at: TopicPartition,
    pub log: &'a SavedLog,
    pub skips_damage: bool,
    pub is_tiered: bool,
}

impl Import<'_> {
    /// Returns a sentence for each gap. Without `skips_damage`, the import stays open after the first one.
    pub(super) async fn run(&self, cluster: &mut Cluster, progress: &Progress) -> Result<Vec<String>> {
        let (at, log) = (&self.at, self.log);
        let mut end = Offset(cluster.retry(async |cluster| cluster.extent(at).await).await?.end);
        let (done, rest) = log.objects.split_at(log.objects.partition_point(|object| object.get().end_offset <= end.0));
        let mut gaps = Vec::new();
        for object in done.iter().map(SavedObject::get) {
            gaps.extend(self.earlier_gap(cluster, &object).await?);
            progress.advance(object.length, 0);
        }
        let (mut known, mut is_stopped) = (log.gaps.iter().peekable(), !gaps.is_empty() && !self.skips_damage);
        let mut objects = rest.iter().map(SavedObject::get);
        let read = async || {
            let Some(object) = objects.next() else { return Ok(None) };
            match self.repository.batches(&self.folder, &object).await {
                Err(error @ StoreError::Failed(_)) => Err(error.into()),
                batches => Ok(Some((object, batches))),
            }
        };
        let outcome = read_ahead(read, async |(object, batches)| {
            while let Some(gap) = known.next_if(|gap| gap.end <= object.base_offset) {
                end = self.skip(cluster, end, gap).await?;
            }
            progress.advance(object.length, object.length);
            let offsets = object.base_offset..object.end_offset;
            gaps.extend(batches.as_ref().err().map(|error| format!("{}: {error}", gap_text(at, &offsets))));
            is_stopped |= batches.is_err() && !self.skips_damage;
            end = match batches {
                _ if is_stopped => return Err("the import stops at a gap".into()),
                Err(_) => self.skip(cluster, end, &offsets).await?,
                Ok(batches) => {
                    let mut run = ImportRun::new(end);
                    for batch in batches {
                        let lost = batch.header.base_offset.0..batch.header.offset_end().0;
                        if self.is_tiered && batch.is_stand_in() && run.end().0 < lost.end {
                            end = cluster.import(at, run).await?;
                            if !cluster.abort_markers(at, end).await?.is_empty() {
                                let why = "the cluster had given them up, so the outcome of the open transactions is unknown";
                                gaps.push(format!("{}: {why}", gap_text(at, &lost)));
                                is_stopped |= !self.skips_damage;
                                if is_stopped {
                                    return Err("the import stops at a gap".into());
                                }
                                end = self.skip(cluster, end, &lost).await?;
                            }
                            run = ImportRun::new(end);
                        }
                        run.push(&batch.header, batch.bytes).map_err(|why| format!("{at}: {why}"))?;
                    }
                    cluster.import(at, run).await?
                }
            };
            Ok(())
        })
        .await;
        if is_stopped {
            return Ok(gaps);
        }
        outcome?;
        let mut run = ImportRun::new(end);
        run.skip_to(Offset(log.end))?;
        let end = cluster.import(at, run).await?;
        if log.start > 0 {
            cluster.delete_before(at, log.start).await?;
        }
        cluster.abort_and_end_import(at, end).await?;
        Ok(gaps)
    }

    /// Moves the end over a gap. The markers of open transactions may have been in it, so it aborts these: their records would
    /// otherwise count as those of their producers' next transactions.
    async fn skip(&self, cluster: &mut Cluster, end: Offset, gap: &Range<i64>) -> Result<Offset> {
        if gap.end <= end.0 {
            return Ok(end);
        }
        let (mut run, place) = (cluster.abort_markers(&self.at, end).await?, gap_text(&self.at, gap));
        if run.end().0 > gap.end {
            warn(format!("the transactions that are open at {place} may share the outcome of their producers' next ones"));
            run = ImportRun::new(end);
        } else if !run.is_empty() {
            warn(format!("the restore aborts the transactions that are open at {place}"));
        }
        run.skip_to(Offset(gap.end))?;
        cluster.import(&self.at, run).await
    }

    /// The gap that an earlier run has left in the place of this object, if it has.
    async fn earlier_gap(&self, cluster: &mut Cluster, object: &SegmentObject) -> Result<Option<String>> {
        let own = cluster.retry(async |cluster| cluster.batch_at(&self.at, object.end_offset - 1).await).await?.header;
        if own.record_count > 0 && !own.is_control() {
            return Ok(None);
        }
        let is_whole = match self.repository.batches(&self.folder, object).await {
            Err(error @ StoreError::Failed(_)) => return Err(error.into()),
            Err(_) => false,
            Ok(batches) => batches.last().is_none_or(|last| last.header.record_count == 0 || last.header.crc == own.crc),
        };
        let place = gap_text(&self.at, &(object.base_offset..object.end_offset));
        Ok((!is_whole).then(|| format!("{place}: an earlier run has skipped them; delete the topic to try them again")))
    }
}
