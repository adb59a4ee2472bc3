//! Takes the batches that the copiers must not import from the source into the journal, and from there into the copies.

use super::journal::{Checkpoint, Entry, Journal, entry_of, place};
use super::{Standby, is_dense};
use crate::adopt::copier::{fetch_originals, skip_deleted};
use crate::adopt::survey::{Clusters, Survey};
use crate::cluster::{Cluster, Extents, passing};
use crate::error::Result;
use crate::fetch::{Batch, take_batches};
use crate::host;
use crate::mutant::Mutant;
use crate::parallel::locked;
use crate::topics::{Pair, Topic};
use ottla_client::{LATEST, TopicPartition};
use ottla_core::ids::Offset;
use ottla_core::protocol::messages::describe_producers::response::ActiveProducers;
use ottla_core::record::ImportRun;
use ottla_tools::cli::Reach;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

const COPIERS_POLL: Duration = Duration::from_millis(25);
/// A turn gives up after so long without progress, because the survey may be out of date.
const STALL_MAX: Duration = Duration::from_secs(3);

/// A copy as it will be after the import of its staged batches.
pub(super) struct Staged {
    end: i64,
    /// Its open transactions, if it is compacted.
    open: Vec<ActiveProducers>,
}

impl Staged {
    /// Continues a compacted copy up to `end`. Returns the batches, with aborts for the markers that the source has removed.
    async fn add_compacted(
        &mut self,
        clusters: &mut Clusters,
        at: &TopicPartition,
        end: i64,
        mut batches: Vec<Batch>,
    ) -> Result<Vec<Batch>> {
        let parts = |run: ImportRun| take_batches(&mut run.records().concat().into());
        let from = batches.first().map_or(Offset(self.end), |first| first.header.base_offset.min(Offset(self.end)));
        let mut rest = ImportRun::new(batches.last().map_or(from, |last| last.header.offset_end()));
        rest.skip_to(Offset(end))?;
        batches.extend(parts(rest)?);
        let run = clusters.compacted_run(at, from, batches, Some(self.open.clone())).await?;
        let batches =
            parts(run.ok_or_else(|| format!("{at} may have missed the end of a transaction; delete the topic in the standby"))?)?;
        for Batch { header, .. } in &batches {
            self.end = header.offset_end().0;
            if header.is_control() {
                self.open.retain(|it| it.producer_id != header.producer_id);
            } else if header.is_transactional() && self.open.iter().all(|it| it.producer_id != header.producer_id) {
                self.open.push(ActiveProducers {
                    producer_id: header.producer_id,
                    producer_epoch: header.producer_epoch.into(),
                    last_timestamp: header.max_timestamp,
                    current_txn_start_offset: header.base_offset.0,
                    ..Default::default()
                });
            }
        }
        Ok(batches)
    }
}

impl Standby<'_> {
    /// A new leader of the source may have truncated its log. A held copier would not notice that.
    pub(super) async fn require_same_logs(&mut self, clusters: &mut Clusters, cut: &Extents) -> Result<()> {
        {
            // A restored source may have the same leaders in the same epochs.
            let mut gate = locked(&self.gate);
            let has_grown =
                |at: &TopicPartition| cut.get(at).is_some_and(|now| gate.extents.get(at).is_none_or(|then| then.end <= now.end));
            self.leaders.retain(|at, _| has_grown(at) && !gate.stopped.contains(at));
            gate.stopped.clear();
        }
        for at in cut.keys() {
            let leader = clusters.source.leader(at).await?;
            if self.leaders.get(at) == Some(&leader) {
                continue;
            }
            if !self.staged.is_empty() {
                self.state = None;
                return Err(passing(at));
            }
            if let Some(why) = clusters.position(at).await?.divergence {
                return Err(
                    format!("{at} has stopped: {why}; promote the standby, or delete the topic in it to copy it again").into()
                );
            }
            self.leaders.insert(at.clone(), leader);
        }
        Ok(())
    }

    /// Returns when each partition is in its copy or in the journal up to the cut.
    pub(super) async fn stage(&mut self, clusters: &mut Clusters, survey: &Survey, cut: &Extents) -> Result<()> {
        let mut behind = BTreeMap::from_iter(survey.partitions().into_iter().map(|(pair, at)| (at, pair)));
        let (mut last, mut moved_at) = (BTreeMap::new(), host::now());
        loop {
            let held = locked(&self.gate).held.clone();
            let mut ends = clusters.target.offsets(&Vec::from_iter(behind.keys().cloned()), LATEST).await?;
            let mut asked = BTreeMap::<i32, Vec<_>>::new();
            for (at, end) in &mut ends {
                *end = self.staged.get(&(behind[at].copy.id.clone(), at.partition)).map_or(*end, |staged| staged.end.max(*end));
                let is_held = held.contains(at);
                let from = if is_held { cut[at].start.max(*end) } else { *end };
                if from >= cut[at].end {
                    behind.remove(at);
                } else if is_held {
                    let leader = clusters.source.leader(at).await?;
                    asked.entry(leader.broker).or_default().push((at.clone(), from, leader));
                }
            }
            let Some(first) = behind.keys().next() else { return Ok(()) };
            if ends != last {
                (last, moved_at) = (ends, host::now());
            } else if host::since(moved_at) > STALL_MAX {
                return Err(format!("{first} does not catch up").into());
            }
            if asked.is_empty() {
                host::sleep(COPIERS_POLL).await;
            }
            for asked in asked.values() {
                let mut answers = fetch_originals(&mut clusters.source, asked).await?;
                for (at, from, leader) in asked {
                    if leader.topic_id.to_string() != behind[at].original.id {
                        return Err(passing(at));
                    } else if let Some(fetched) = answers.remove(at) {
                        self.stage_batches(clusters, behind[at], at, *from..cut[at].end, fetched?.batches).await?;
                    }
                }
            }
        }
    }

    async fn stage_batches(
        &mut self,
        clusters: &mut Clusters,
        pair: &Pair,
        at: &TopicPartition,
        offsets: Range<i64>,
        mut batches: Vec<Batch>,
    ) -> Result<()> {
        let Some(end) = batches.last().map(|last| offsets.end.min(last.header.offset_end().0)) else { return Ok(()) };
        batches.retain(|batch| batch.header.base_offset.0 < end);
        if pair.original.is_tiered() && batches.iter().any(Batch::is_stand_in) {
            return Err(format!("the source has given up records of {at}; leave the topic out with --exclude-topic").into());
        }
        if !is_dense(offsets.start, &batches) || batches.last().is_none_or(|last| last.header.offset_end().0 < end) {
            locked(&self.gate).gaps.insert(at.clone());
        }
        let (key, mut staged) = ((pair.copy.id.clone(), at.partition), Staged { end, open: Vec::new() });
        if pair.original.is_compacted() && !Mutant::StagingAddsNoAborts.is_on() {
            staged.open = match self.staged.get(&key) {
                Some(before) => before.open.clone(),
                None => clusters.target.client.producers_async(at, None).await?,
            };
            staged.open.retain(|it| it.current_txn_start_offset >= 0);
            staged.end = offsets.start;
            batches = staged.add_compacted(clusters, at, end, batches).await?;
        }
        self.add_batches(at, &pair.copy, &Vec::from_iter(batches.into_iter().map(|batch| batch.bytes)).concat()).await?;
        self.staged.insert(key, staged);
        Ok(())
    }
}

impl Journal {
    /// Imports the batches of a checkpoint, as far as their copies still exist, and returns their cut. It may be repeated.
    pub(super) async fn import(&mut self, checkpoint: &Checkpoint, staged: Range<i64>, reach: &Reach) -> Result<Extents> {
        let target = self.importer.get_or_insert_with(|| Cluster::target(reach));
        let mut copies = target.topics_among(checkpoint.topics.keys()).await?;
        copies.retain(|_, copy| checkpoint.has(copy) && copy.import().is_some());
        target.copy_ids = copies.values().map(|copy| (copy.name.clone(), copy.id.clone())).collect();
        let names = BTreeMap::from_iter(copies.values().map(|Topic { id, name, .. }| (id, name)));
        let (journal, mut cut) = (place(), checkpoint.extents());
        cut.retain(|at, _| copies.contains_key(at.topic.as_str()));
        let partitions = Vec::from_iter(cut.keys().cloned());
        let mut ends = target.retry(async |it| it.offsets(&partitions, LATEST).await).await?;
        let mut records = self.cluster.batches(&journal, staged);
        while let Some(record) = records.next().await? {
            let Some((Entry::Batches { copy, partition }, mut bytes)) = entry_of(&record)? else { continue };
            let Some(at) = names.get(&copy).map(|name| TopicPartition::new(&(*name).into(), partition)) else { continue };
            let Some(end) = ends.get_mut(&at) else { continue };
            let batches = take_batches(&mut bytes)?;
            let first = batches.first().map_or(0, |batch| batch.header.base_offset.0).min(cut[&at].start);
            let mut run = ImportRun::new(skip_to(target, &at, *end, first).await?);
            batches.into_iter().try_for_each(|batch| run.push(&batch.header, batch.bytes))?;
            *end = target.import(&at, run).await?.0;
        }
        for (at, end) in ends {
            if skip_to(target, &at, end, cut[&at].start).await?.0 < cut[&at].end {
                return Err(format!("the standby has lost records of {at}; delete the topic in it to copy it again").into());
            }
        }
        Ok(cut)
    }
}

/// Moves a copy's end over the offsets that the source had deleted before it could copy them.
async fn skip_to(target: &mut Cluster, at: &TopicPartition, end: i64, start: i64) -> Result<Offset> {
    if end < start { skip_deleted(target, at, Offset(end), Offset(start)).await } else { Ok(Offset(end)) }
}
