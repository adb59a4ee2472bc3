//! Reads the log for a share partition, by the same path as Fetch, and gives the records to the fetches that have waited longest.
//!
//! A read belongs to the share partition and not to a request. So many waiting members cause one read, and no lock runs while a
//! slow disk works.

use super::Key;
use super::partitions::NOT_LEADER;
use super::steps::{Event, ShareReport};
use crate::api::list_offsets::{ListOffsetsJob, LookupStep};
use crate::broker::Broker;
use crate::broker::shards::Report;
use crate::broker::told::Told;
use crate::disk::ReadBytes;
use crate::ids::{LogId, Offset};
use crate::limits::SHARE_READS_KEPT_MAX;
use crate::log::{ReadPlan, RecordRun, Stretch};
use crate::mutant::Mutant;
use crate::output::{Output, Outputs};
use crate::partition::Asker;
use crate::protocol::ErrorCode;
use crate::protocol::messages::list_offsets::{ListOffsetsRequest, request};
use crate::remote::Unread;
use crate::share::read_ahead::ReadAhead;
use crate::share::share_partition::Letters;
use crate::sorted::SortedSet;
use crate::time::Now;
use core::ops::Range;

/// Bytes of one read. A fetch starts no further read while it has as many under way.
const READ_BYTES: u32 = 1024 * 1024;
const LIST_OFFSETS_VERSION: i16 = 7;

/// A read or a search under way.
#[derive(Debug)]
pub(super) enum Read {
    Records {
        offsets: Range<i64>,
        stretch: Stretch,
        length: u32,
        reader: Reader,
    },
    /// For the first record of a group that starts by duration.
    Start(Box<ListOffsetsJob>),
}

/// The cause of a read.
#[derive(Clone, Copy, Debug)]
pub(super) enum Reader {
    Fetch { request: u64, reads_committed: bool },
    Letters,
}

impl Reader {
    fn skips_aborted(self, mutant: Mutant) -> bool {
        matches!(self, Reader::Fetch { reads_committed: true, .. }) && !mutant.is(Mutant::AbortedRecordsShared)
    }
}

impl Broker {
    /// Gives records to the waiting fetches, until there are no more of either, or the disk must read.
    pub(super) fn feed_fetches(&mut self, now: Now, key: &Key, out: &mut Outputs) {
        while let Some((offsets, reader)) = self.feed_from_memory(key) {
            let Some(read) = self.read_for_share(now, key, offsets, reader, out) else { return };
            self.keep_read(key, read);
        }
    }

    /// Returns the read that the first fetch in the queue needs next.
    fn feed_from_memory(&mut self, key: &Key) -> Option<(Range<i64>, Reader)> {
        let raft = self.local.replicas.group(key.log_id).filter(|raft| raft.is_serving())?;
        let partition = self.local.partitions.get_mut(key.log_id)?;
        let (place, log_start, stable) = (partition.place(), partition.log_start(raft), partition.last_stable_offset(raft));
        let share = &mut **partition.shares.get_mut(&key.group)?;
        share.first_end.get_or_insert(raft.high_watermark().0);
        share.window.as_mut()?.skip_to(log_start.0);
        let reads_committed = share.settings.reads_committed;
        let end = if reads_committed { stable } else { raft.high_watermark() }.0;
        loop {
            let mut turn_of = |request: u64| self.parking.share_job(request).and_then(|job| job.turn());
            let request = share.queue.iter().copied().find(|request| turn_of(*request).is_none_or(|turn| turn == key.log_id))?;
            let window = share.window.as_mut()?;
            let job = self.parking.share_job(request).expect("a request leaves its queues when it ends");
            if job.demand.is_met() {
                share.queue.remove(&request);
                continue;
            }
            let from = window.offer(&share.settings).map(|offer| offer.offsets.start).filter(|from| *from < end)?;
            if !share.read.serves(from..end.min(from.saturating_add(job.demand.records))) {
                let is_busy = job.read_bytes >= READ_BYTES.into();
                job.has_postponed_reads |= is_busy;
                return (!share.is_reading && !is_busy).then_some((from..end, Reader::Fetch { request, reads_committed }));
            }
            let part = job.parts.entry(place).or_default();
            part.log_id = Some(key.log_id);
            let (ranges, is_first) = (part.delivery.ranges.len(), job.demand.bytes == 0);
            part.delivery.fill(&mut job.demand, window, &mut share.read, &share.settings);
            self.sharing.advanced.insert(request);
            if part.delivery.ranges.len() > ranges {
                let revision = if self.config.mutant.is(Mutant::DeliveredBeforeStored) { 0 } else { window.revision() };
                // A partition that only fills the rest of a fetch keeps its turn.
                if is_first || !job.demand.is_met() {
                    if self.local.replicas.shard().is_first() {
                        self.sharing.turns.take(&key.group, key.log_id);
                    } else {
                        self.ties.reports.push(Report::Share(ShareReport(Event::Turn(key.clone()))));
                    }
                }
                job.await_revision(request, key.log_id, share, revision);
                if job.demand.has_enough() {
                    share.queue.remove(&request);
                }
            }
        }
    }

    /// Reads from the first of these offsets on. `None`: the disk answers later, or an object from tiered storage will wake the
    /// partition.
    pub(super) fn read_for_share(
        &mut self,
        now: Now,
        key: &Key,
        offsets: Range<i64>,
        reader: Reader,
        out: &mut Outputs,
    ) -> Option<Result<ReadAhead, ErrorCode>> {
        let (partition, raft) = self.local.partitions.get(key.log_id).zip(self.local.replicas.group(key.log_id))?;
        let (log, from, end) = (raft.log(), Offset(offsets.start), Offset(offsets.end));
        let gap = |end: Offset| Some(Ok(ReadAhead::new(from.0..end.0, RecordRun::default(), |_| Vec::new())));
        if from < log.log_start() {
            let skips_aborted = reader.skips_aborted(self.config.mutant);
            return match self.local.partitions.remote().read(now.monotonic, partition.remote(), from, READ_BYTES) {
                Ok(found) => {
                    Some(Ok(ReadAhead::new(offsets, found.run, |_| if skips_aborted { found.aborted } else { Vec::new() })))
                }
                Err(Unread::Loading) => None,
                Err(Unread::Failed(error)) => Some(Err(error)),
                Err(Unread::Passed) => gap(log.log_start()),
            };
        }
        if let Some(hole) = log.hole_at(from) {
            return Some(Err(if hole.is_lost { ErrorCode::CorruptMessage } else { ErrorCode::KafkaStorageError }));
        }
        match log.plan_read(from, end, READ_BYTES) {
            ReadPlan::Empty if log.is_compacted_before(end) || from >= raft.high_watermark() => gap(end),
            ReadPlan::Empty => Some(Err(ErrorCode::KafkaStorageError)),
            ReadPlan::Ready(run) => Some(Ok(self.local_batches(key.log_id, offsets, run, reader))),
            ReadPlan::Disk { file, position, length, stretch } => {
                if let Reader::Fetch { request, .. } = reader {
                    self.parking.share_job(request)?.read_bytes += u64::from(length);
                    self.local.share_mut(key)?.is_reading = true;
                } else {
                    self.local.share_mut(key)?.letters = Letters::Busy;
                }
                let asker = self.share_asker(key, Read::Records { offsets, stretch, length, reader })?;
                self.read(asker, file, position, length, out);
                None
            }
        }
    }

    fn local_batches(&self, log_id: LogId, offsets: Range<i64>, run: RecordRun, reader: Reader) -> ReadAhead {
        let (from, producers) =
            (Offset(offsets.start), self.producers(log_id).filter(|_| reader.skips_aborted(self.config.mutant)));
        ReadAhead::new(offsets, run, |end| {
            producers.into_iter().flat_map(|table| table.aborted_within(from, end)).copied().collect()
        })
    }

    fn share_asker(&mut self, key: &Key, read: Read) -> Option<Asker> {
        let number = self.sharing.next_number();
        self.sharing.reads.insert(number, (key.clone(), self.local.share(key)?.life, read));
        Some(Asker::Share { number })
    }

    /// Keeps the batches of a read for the fetches, or gives them its error.
    fn keep_read(&mut self, key: &Key, read: Result<ReadAhead, ErrorCode>) {
        let Some(partition) = self.local.partitions.get(key.log_id) else { return };
        let (place, Some(share)) = (partition.place(), self.local.share_mut(key)) else { return };
        match read {
            Ok(read) => share.read = read,
            // The fetches wait on, so that their clients don't ask again at once.
            Err(error) => {
                for number in core::mem::take(&mut share.queue) {
                    let part = self.parking.share_job(number).map(|job| job.part(place, key.log_id));
                    part.into_iter()
                        .filter(|part| part.delivery.ranges.is_empty())
                        .for_each(|part| part.error = Some((error, "")));
                }
            }
        }
        let readers = &mut self.sharing.readers;
        readers.retain(|other| other != key);
        readers.push_back(key.clone());
        if readers.len() > self.local.replicas.shard().part_of(SHARE_READS_KEPT_MAX)
            && let Some(oldest) = readers.pop_front().and_then(|oldest| self.local.share_mut(&oldest))
        {
            oldest.read = ReadAhead::default();
        }
    }

    /// A read, a search, or the append of dead letters has ended.
    pub(in crate::broker) fn share_told(&mut self, now: Now, number: u64, what: Told, out: &mut Outputs) {
        if let Told::Append(_, end) = what {
            return self.letters_appended(number, end);
        }
        let Some((key, life, read)) = self.sharing.reads.remove(&number) else { return };
        let is_alive = self.local.share(&key).is_some_and(|share| share.life == life);
        self.sharing.woken.insert(key.clone());
        match (read, what) {
            // The end of a share partition has ended the waiting of its fetches.
            _ if !is_alive => {}
            (Read::Records { offsets, stretch, length, reader }, Told::Read(data)) => {
                let run = self.finish_share_read(key.log_id, &offsets, stretch, &data, out);
                let read = run.map(|run| self.local_batches(key.log_id, offsets, run, reader));
                let Reader::Fetch { request, reads_committed } = reader else {
                    return self.send_letters(now, &key, read);
                };
                let Some(share) = self.local.share_mut(&key) else { return };
                share.is_reading = false;
                if share.settings.reads_committed == reads_committed && !matches!(read, Err(ErrorCode::OffsetOutOfRange)) {
                    self.keep_read(&key, read);
                }
                self.go_on_reading(now, &key, request, length, out);
            }
            (Read::Start(mut job), Told::Read(data)) => match job.read_done(&self.local.view(now), &data) {
                Ok(step) => self.go_on_to_start(&key, job, step, out),
                Err(damage) => {
                    if let Some(place) = job.fail_read() {
                        self.read_is_damaged(place, data.data().len(), damage, out);
                    }
                    self.drop_share(&key, (ErrorCode::KafkaStorageError, ""));
                }
            },
            (Read::Start(mut job), Told::Searched(found)) => {
                let step = job.searched(&self.local.view(now), found);
                self.go_on_to_start(&key, job, step, out);
            }
            (read, what) => unreachable!("{read:?} did not ask for {what:?}"),
        }
    }

    fn finish_share_read(
        &mut self,
        log_id: LogId,
        offsets: &Range<i64>,
        stretch: Stretch,
        data: &ReadBytes,
        out: &mut Outputs,
    ) -> Result<RecordRun, ErrorCode> {
        let log = self.local.replicas.group(log_id).filter(|raft| raft.is_serving()).ok_or(NOT_LEADER.0)?.log();
        let from = Offset(offsets.start);
        // The broker has forgotten the aborted transactions before the new start.
        if from < log.log_start() {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        match log.finish_read(from, Offset(offsets.end), READ_BYTES, stretch, data, self.config.mutant) {
            // A read stops before damage, so its empty result does not prove a gap.
            Ok(run) if run.bytes == 0 && (log.is_damaged() || !log.is_compacted_before(Offset(offsets.end))) => {}
            Ok(run) => return Ok(run),
            Err(damage) => self.read_is_damaged((log_id, from), data.data().len(), damage, out),
        }
        Err(ErrorCode::KafkaStorageError)
    }

    /// A read for this fetch has ended. Hands out its records before another read can displace them.
    fn go_on_reading(&mut self, now: Now, key: &Key, request: u64, length: u32, out: &mut Outputs) {
        if let Some(job) = self.parking.share_job(request) {
            job.read_bytes -= u64::from(length);
            if core::mem::take(&mut job.has_postponed_reads) {
                job.queues.iter().for_each(|log_id| self.sharing.wake(*log_id, &key.group));
            }
        }
        self.feed_fetches(now, key, out);
    }

    /// Looks for the first record at or after a time, as ListOffsets does.
    pub(super) fn look_up_start(&mut self, now: Now, key: &Key, timestamp: i64, out: &mut Outputs) {
        let Some((topic, partition_index)) = self.named_partition(key.log_id) else { return self.drop_share(key, NOT_LEADER) };
        let partitions = vec![request::Partitions { partition_index, current_leader_epoch: -1, timestamp }];
        let topics = vec![request::Topics { name: topic.into(), partitions }];
        let (view, request) = (self.local.view(now), ListOffsetsRequest { replica_id: -1, topics, ..Default::default() });
        let job = ListOffsetsJob::new(&view, LIST_OFFSETS_VERSION, request, &SortedSet::new());
        self.sharing.lookups.insert(key.clone(), job);
        self.resume_lookup(now, key, out);
    }

    /// Continues a look-up that waits for no read and no search.
    pub(super) fn resume_lookup(&mut self, now: Now, key: &Key, out: &mut Outputs) {
        let Some(mut job) = self.sharing.lookups.remove(key).map(Box::new) else { return };
        let step = job.advance(&self.local.view(now));
        self.go_on_to_start(key, job, step, out);
    }

    fn go_on_to_start(&mut self, key: &Key, job: Box<ListOffsetsJob>, step: Option<LookupStep>, out: &mut Outputs) {
        let Some(step) = step else {
            if job.awaits_object() {
                self.sharing.lookups.insert(key.clone(), *job);
                return;
            }
            return match job.respond().topics.iter().flat_map(|topic| &topic.partitions).find(|found| found.error_code == 0) {
                Some(found) => self.begin_share(key, Some(found.offset).filter(|offset| *offset >= 0)),
                None => self.drop_share(key, NOT_LEADER),
            };
        };
        let Some(asker) = self.share_asker(key, Read::Start(job)) else { return };
        match step {
            LookupStep::Read { file, position, length } => self.read(asker, file, position, length, out),
            LookupStep::Search(search) => out.push(Output::Search { token: self.read_token(asker), search }),
        }
    }

    /// The topic and the number of a log's partition.
    pub(super) fn named_partition(&self, log_id: LogId) -> Option<(&str, i32)> {
        let (topic, partition) = self.cluster().partition_of(log_id)?;
        Some((&self.cluster().topic_by_id(topic)?.name, partition))
    }
}
