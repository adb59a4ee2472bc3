//! [`Copier`]: one thread's share of the adopted partitions. It imports one response while it fetches the next.
//!
//! A log can be truncated only when its leader changes or restarts. Each Fetch names the leader's epoch, so that is an error. After
//! any error, the copier forgets its place in that partition, and compares the copy's end with the source before it continues.

use super::compare::Position;
use super::standby::Gate;
use super::survey::{Clusters, REMEDY, Survey};
use crate::cluster::{Cluster, Leader, passing};
use crate::error::{Error, Result};
use crate::fetch::{Batch, Fetched};
use crate::host::{self, say};
use crate::limits::FETCH_BYTES_MAX;
use crate::mutant::Mutant;
use crate::parallel::{both, locked};
use crate::progress::warn;
use ottla_client::{LATEST, TopicPartition};
use ottla_core::ids::Offset;
use ottla_core::protocol::ErrorCode;
use ottla_core::record::ImportRun;
use ottla_core::security::SCHEMAS_TOPIC;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

const RETRY_PAUSE: Duration = Duration::from_millis(250);
const UNKNOWN_OUTCOME: &str = "so the outcome of the open transactions is unknown; delete the topic in Ottla to copy it again. If it \
    stops there again, leave it out with --exclude-topic, and move it with `ottla backup restore --skip-damage`";
const BUSY_TURNS: usize = 32;
/// The copier is silent about errors that pass within this time, such as those of an election.
const QUIET_FAILURES: Duration = Duration::from_secs(5);

/// The partitions of one copier.
pub(super) type Share = BTreeMap<TopicPartition, Job>;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Job {
    /// The ids of the original and of the copy.
    ids: (String, String),
    is_tiered: bool,
    is_compacted: bool,
}

/// Splits the partitions of a survey. A partition stays in its share when others come and go.
pub(super) fn shares(survey: &Survey, count: usize) -> Vec<Share> {
    let mut shares = vec![Share::new(); count];
    for (pair, at) in survey.partitions() {
        let number = at.topic.bytes().map(usize::from).sum::<usize>() + usize::try_from(at.partition).unwrap_or(0);
        let (ids, original) = ((pair.original.id.clone(), pair.copy.id.clone()), &pair.original);
        shares[number % count].insert(at, Job { ids, is_tiered: original.is_tiered(), is_compacted: original.is_compacted() });
    }
    shares
}

#[derive(Debug)]
struct Cursor {
    leader: Leader,
    /// The first offsets of the original and of the copy.
    start: i64,
    copy_start: i64,
    /// The copy's end after the batches that are on their way.
    end: Offset,
    /// Whether it waits for a standby's next checkpoint.
    is_held: bool,
}

#[derive(Debug)]
pub(super) struct Copier {
    /// Only in a standby.
    pub gate: Option<Arc<Mutex<Gate>>>,
    /// Whether no record may come before its schema.
    pub awaits_schemas: bool,
    pub clusters: Clusters,
    share: Share,
    cursors: BTreeMap<TopicPartition, Cursor>,
    /// Since when a partition fails.
    failing: BTreeMap<TopicPartition, Duration>,
    pub stopped: BTreeSet<TopicPartition>,
    /// The batches of the last response.
    runs: BTreeMap<TopicPartition, ImportRun>,
    retry_at: Duration,
    rounds: usize,
}

impl Copier {
    pub(super) fn new(clusters: Clusters) -> Copier {
        let (share, cursors, failing, stopped, runs) = Default::default();
        Copier {
            gate: None,
            awaits_schemas: false,
            clusters,
            share,
            cursors,
            failing,
            stopped,
            runs,
            retry_at: host::now(),
            rounds: 0,
        }
    }

    pub(super) fn assign(&mut self, share: &Share) {
        if self.share != *share {
            let is_same = |at: &TopicPartition| self.share.get(at) == share.get(at);
            self.cursors.retain(|at, _| is_same(at));
            self.failing.retain(|at, _| is_same(at));
            self.runs.retain(|at, _| is_same(at));
            self.stopped.retain(is_same);
            self.share.clone_from(share);
            self.clusters.target.copy_ids = share.iter().map(|(at, job)| (at.topic.to_string(), job.ids.1.clone())).collect();
        }
    }

    /// Fetches from each of the source's brokers. Returns the bytes that it got.
    pub(super) async fn round(&mut self) -> u64 {
        self.find_places().await;
        self.pass_gate();
        let brokers: BTreeSet<i32> =
            self.cursors.values().filter(|cursor| !cursor.is_held).map(|cursor| cursor.leader.broker).collect();
        if brokers.is_empty() {
            host::sleep(RETRY_PAUSE / 5).await;
        }
        self.rounds += 1;
        let mut total = 0;
        for broker in brokers {
            // An idle broker makes a Fetch wait, so a busy one gets several turns.
            for _ in 0..BUSY_TURNS {
                let bytes = self.step(broker).await;
                total += bytes;
                if bytes < u64::from(FETCH_BYTES_MAX.unsigned_abs() / 8) {
                    break;
                }
            }
        }
        total
    }

    /// Whether only a checkpoint may continue this copy. That outlasts its cursor.
    fn is_held(&self, at: &TopicPartition) -> bool {
        let forgets = Mutant::FailureFreesCopier.is_on() || Mutant::SchemasHoldNoCopier.is_on();
        !forgets && self.gate.as_deref().is_some_and(|gate| locked(gate).held.contains(at))
    }

    /// If the schemas wait for a checkpoint, that has to bring the batches of these partitions too.
    fn hold_with_schemas(&mut self, partitions: Vec<TopicPartition>) {
        let gate = self.gate.as_deref().map(locked);
        let Some(mut gate) = gate.filter(|gate| gate.held.iter().any(|at| at.topic == SCHEMAS_TOPIC)) else { return };
        for at in partitions {
            // Without a cursor, an import has failed, and may still arrive.
            if let Some(cursor) = self.cursors.get_mut(&at) {
                cursor.is_held = !Mutant::SchemasHoldNoCopier.is_on();
                gate.held.insert(at);
            }
        }
    }

    /// Goes on after the batches that a checkpoint has imported.
    fn pass_gate(&mut self) {
        let Some(mut gate) = self.gate.as_deref().map(locked) else { return };
        gate.stopped.extend(self.stopped.iter().cloned());
        for (at, cursor) in self.cursors.iter_mut().filter(|(at, cursor)| cursor.is_held && !gate.held.contains(at)) {
            (cursor.is_held, cursor.end) =
                (false, gate.extents.get(at).map_or(cursor.end, |extent| cursor.end.max(Offset(extent.end))));
        }
    }

    /// Whether the copy has all schemas that the source has now. After a promotion, another schema would get the id of a missing one.
    async fn has_schemas(&mut self) -> bool {
        let schemas = [TopicPartition::new(&SCHEMAS_TOPIC.into(), 0)];
        let has = match self.clusters.source.offsets(&schemas, LATEST).await {
            Ok(wanted) => self.clusters.target.offsets(&schemas, LATEST).await.is_ok_and(|copied| copied >= wanted),
            Err(error) => error.is(ErrorCode::UnknownTopicOrPartition),
        };
        if !has {
            self.clusters.forget_leaders();
            host::sleep(RETRY_PAUSE / 5).await;
        }
        has
    }

    async fn find_places(&mut self) {
        if self.cursors.len() + self.stopped.len() == self.share.len() || host::now() < self.retry_at {
            return;
        }
        self.clusters.forget_leaders();
        let lost = self.share.keys().filter(|at| !self.cursors.contains_key(at) && !self.stopped.contains(at));
        for at in lost.filter(|at| !self.is_held(at)).cloned().collect::<Vec<_>>() {
            if let Err(error) = self.find_place(&at).await {
                self.fail(&at, &error);
            }
        }
        self.retry_at = host::now() + RETRY_PAUSE;
    }

    async fn find_place(&mut self, at: &TopicPartition) -> Result<()> {
        let leader = self.clusters.source.leader(at).await?;
        if (leader.topic_id.to_string(), self.clusters.target.leader(at).await?.topic_id.to_string()) != self.share[at].ids {
            // The next survey reports the new topic.
            return Err(passing(at));
        }
        let Position { original, copy, divergence } = self.clusters.position(at).await?;
        if let Some(why) = divergence {
            // A former leader may report an old end, but it refuses a Fetch in the present epoch.
            self.clusters.source.fetch_one(at, original.end, 1).await?;
            say!("error: {at} has stopped: {why}; {REMEDY}");
            self.stopped.insert(at.clone());
            return Ok(());
        }
        let mut end = Offset(copy.end);
        if original.start > copy.end {
            self.gate.iter().for_each(|gate| locked(gate).gaps.extend([at.clone()]));
            // The start may lie inside a batch, which comes whole.
            let first = if original.is_empty() {
                original.start
            } else {
                self.clusters.source.batch_at(at, original.start).await?.header.base_offset.0
            };
            end = skip_deleted(&mut self.clusters.target, at, end, Offset(first.min(original.start))).await?;
        }
        self.cursors.insert(at.clone(), Cursor { leader, start: original.start, copy_start: copy.start, end, is_held: false });
        Ok(())
    }

    async fn step(&mut self, broker: i32) -> u64 {
        let led = self.cursors.iter().filter(|(_, cursor)| cursor.leader.broker == broker && !cursor.is_held);
        let mut asked: Vec<_> = led.map(|(at, cursor)| (at.clone(), cursor.end.0.max(cursor.start), cursor.leader)).collect();
        // A broker fills its response from the first partition on.
        let first = self.rounds.checked_rem(asked.len()).unwrap_or(0);
        asked.rotate_left(first);
        let (Clusters { source, target }, mut runs) = (&mut self.clusters, std::mem::take(&mut self.runs));
        let (failures, answers) =
            both(async || target.import_all(&mut runs).await, async || fetch_originals(source, &asked).await).await;
        self.failing.retain(|at, _| failures.contains_key(at) || !runs.contains_key(at));
        failures.iter().for_each(|(at, error)| self.fail(at, error));
        let mut answers = answers.unwrap_or_else(|error| asked.into_iter().map(|(at, ..)| (at, Err(error.clone()))).collect());
        let has_batches = answers.values().flatten().any(|fetched| !fetched.batches.is_empty());
        if self.awaits_schemas && has_batches && !self.has_schemas().await {
            let waiting = answers.extract_if(.., |at, answer| at.topic != SCHEMAS_TOPIC && answer.is_ok());
            self.hold_with_schemas(waiting.map(|(at, _)| at).collect());
        }
        let mut bytes = 0;
        for (at, answer) in answers {
            match self.take(&at, answer).await {
                Ok(taken) => bytes += taken,
                Err(error) => self.fail(&at, &error),
            }
        }
        bytes
    }

    /// Follows the original's start, and makes the next run. The copy has all earlier runs.
    async fn take(&mut self, at: &TopicPartition, answer: Result<Fetched>) -> Result<u64> {
        let mut fetched = answer?;
        let Some(cursor) = self.cursors.get_mut(at) else { return Ok(0) };
        cursor.start = cursor.start.max(fetched.log_start);
        let mut start = cursor.start;
        if let Some(mut gate) = self.gate.as_deref().map(locked) {
            (start, cursor.is_held) = (start.min(gate.start_max(at)), gate.holds(at, cursor.end.0, &mut fetched.batches));
        }
        if cursor.copy_start < start && start <= cursor.end.0 {
            cursor.copy_start = self.clusters.target.delete_before(at, start).await?;
        }
        if let Some(number) = fetched.batches.iter().position(Batch::is_stand_in).filter(|_| self.share[at].is_tiered) {
            // The copy shows its open transactions only when it has all batches before the stand-in.
            fetched.batches.truncate(number.max(1));
            if number == 0 && !self.clusters.target.abort_markers(at, cursor.end).await?.is_empty() {
                let why = format!("the source has given up the records from offset {} on, {UNKNOWN_OUTCOME}", cursor.end);
                return Ok(self.stop(at, &why));
            }
        }
        let (mut run, bytes) = (ImportRun::new(cursor.end), fetched.batches.iter().map(|batch| batch.bytes.len() as u64).sum());
        if !self.share[at].is_compacted {
            fetched.batches.into_iter().try_for_each(|batch| run.push(&batch.header, batch.bytes))?;
        } else if let Some(with_aborts) = self.clusters.compacted_run(at, cursor.end, fetched.batches, None).await? {
            run = with_aborts;
        } else {
            return Ok(self.stop(at, &format!("the copy may have missed the end of a transaction; {REMEDY}")));
        }
        cursor.end = run.end();
        self.runs.insert(at.clone(), run);
        Ok(bytes)
    }

    /// Returns the bytes that it has taken.
    fn stop(&mut self, at: &TopicPartition, why: &str) -> u64 {
        say!("error: {at} has stopped: {why}");
        self.cursors.remove(at);
        self.stopped.insert(at.clone());
        0
    }

    fn fail(&mut self, at: &TopicPartition, error: &Error) {
        self.cursors.remove(at);
        let may_pass = matches!(error, Error::Cluster(failure) if failure.may_pass()) || error.is(ErrorCode::OffsetOutOfRange);
        if host::since(*self.failing.entry(at.clone()).or_insert_with(host::now)) >= QUIET_FAILURES || !may_pass {
            warn(format!("{at} waits: {error}"));
        }
    }
}

/// Fetches, and then makes sure that the names still stand for the same topics.
pub(super) async fn fetch_originals(
    source: &mut Cluster,
    asked: &[(TopicPartition, i64, Leader)],
) -> Result<BTreeMap<TopicPartition, Result<Fetched>>> {
    let mut answers = source.fetch(asked, FETCH_BYTES_MAX).await?;
    let has_batches = |at: &TopicPartition| matches!(answers.get(at), Some(Ok(fetched)) if !fetched.batches.is_empty());
    let read: Vec<_> = asked.iter().filter(|(at, ..)| has_batches(at)).collect();
    if !read.is_empty() {
        let names: BTreeSet<&str> = read.iter().map(|(at, ..)| at.topic.as_str()).collect();
        let leaders = source.load_leaders(Some(&Vec::from_iter(names))).await?;
        let changed = read.iter().filter(|(at, _, leader)| leaders.get(at).is_none_or(|now| now.topic_id != leader.topic_id));
        answers.extend(changed.map(|(at, ..)| (at.clone(), Err(passing(at)))));
    }
    Ok(answers)
}

/// Moves a copy's end over records that the source has deleted. The markers of its open transactions may have been among them,
/// so it aborts these. That hides only records before the new start. If the markers don't fit, `finish` reports a transaction that stays open.
pub(super) async fn skip_deleted(target: &mut Cluster, at: &TopicPartition, end: Offset, next: Offset) -> Result<Offset> {
    let mut run =
        Some(target.abort_markers(at, end).await?).filter(|run| run.end() <= next).unwrap_or_else(|| ImportRun::new(end));
    run.skip_to(next)?;
    target.import(at, run).await
}
