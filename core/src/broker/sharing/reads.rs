//! Reads the log for a share partition, by the same path as Fetch, and gives the records to the fetches that have waited longest.
//!
//! A read belongs to the share partition and not to a request. So many waiting members cause one read, and no lock runs while a
//! slow disk works.

use super::Key;
use super::partitions::NOT_LEADER;
use crate::api::list_offsets::{ListOffsetsJob, LookupStep};
use crate::broker::Broker;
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
use crate::share::read_ahead::ReadAhead;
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

impl Broker {
    /// Gives records to the waiting fetches, until there are no more of either, or the disk must read.
    pub(super) fn feed_fetches(&mut self, key: &Key, out: &mut Outputs) {
        while let Some((offsets, reader)) = self.feed_from_memory(key) {
            let Some(run) = self.read_for_share(key, offsets.clone(), reader, out) else { return };
            self.keep_read(key, offsets, run);
        }
    }

    /// Returns the read that the first fetch in the queue needs next.
    fn feed_from_memory(&mut self, key: &Key) -> Option<(Range<i64>, Reader)> {
        let raft = self.local.replicas.group(key.log_id).filter(|raft| raft.is_serving())?;
        let partition = self.local.partitions.get_mut(key.log_id)?;
        let (place, stable) = (partition.place(), partition.last_stable_offset(raft));
        let share = &mut **partition.shares.get_mut(&key.group)?;
        share.first_end.get_or_insert(raft.high_watermark().0);
        share.window.as_mut()?.skip_to(raft.log().log_start().0);
        let reads_committed = share.settings.reads_committed;
        let end = if reads_committed { stable } else { raft.high_watermark() }.0;
        loop {
            let (request, window) = (*share.queue.first()?, share.window.as_mut()?);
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
            let ranges = part.delivery.ranges.len();
            part.delivery.fill(&mut job.demand, window, &mut share.read, &share.settings);
            self.sharing.advanced.insert(request);
            if part.delivery.ranges.len() > ranges {
                let revision = if self.config.mutant.is(Mutant::DeliveredBeforeStored) { 0 } else { window.revision() };
                job.await_revision(request, key.log_id, share, revision);
                if job.demand.has_enough() {
                    share.queue.remove(&request);
                }
            }
        }
    }

    /// Reads from the first of these offsets on. `None`: the result comes later.
    pub(super) fn read_for_share(
        &mut self,
        key: &Key,
        offsets: Range<i64>,
        reader: Reader,
        out: &mut Outputs,
    ) -> Option<Result<RecordRun, ErrorCode>> {
        let log = self.local.replicas.group(key.log_id)?.log();
        if let Some(hole) = log.hole_at(Offset(offsets.start)) {
            return Some(Err(if hole.is_lost { ErrorCode::CorruptMessage } else { ErrorCode::KafkaStorageError }));
        }
        match log.plan_read(Offset(offsets.start), Offset(offsets.end), READ_BYTES) {
            ReadPlan::Empty => Some(Ok(RecordRun::default())),
            ReadPlan::Ready(run) => Some(Ok(run)),
            ReadPlan::Disk { file, position, length, stretch } => {
                if let Reader::Fetch { request, .. } = reader {
                    self.parking.share_job(request)?.read_bytes += u64::from(length);
                    self.local.share_mut(key)?.is_reading = true;
                }
                let asker = self.share_asker(key, Read::Records { offsets, stretch, length, reader })?;
                self.read(asker, file, position, length, out);
                None
            }
        }
    }

    fn share_asker(&mut self, key: &Key, read: Read) -> Option<Asker> {
        let number = self.sharing.next_number();
        self.sharing.reads.insert(number, (key.clone(), self.local.share(key)?.life, read));
        Some(Asker::Share { number })
    }

    /// Keeps the batches of a read for the fetches, or gives them its error.
    fn keep_read(&mut self, key: &Key, offsets: Range<i64>, run: Result<RecordRun, ErrorCode>) {
        let Some((partition, share)) = self.local.partitions.get(key.log_id).zip(self.local.share(key)) else { return };
        let skips_aborted = share.settings.reads_committed && !self.config.mutant.is(Mutant::AbortedRecordsShared);
        let read = run.map(|run| ReadAhead::new(offsets, run, skips_aborted.then(|| partition.producers().committed())));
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
        if readers.len() > SHARE_READS_KEPT_MAX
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
                let Reader::Fetch { request, reads_committed } = reader else {
                    return self.send_letters(now, &key, offsets, run);
                };
                let Some(share) = self.local.share_mut(&key) else { return };
                share.is_reading = false;
                if share.settings.reads_committed == reads_committed && run != Err(ErrorCode::OffsetOutOfRange) {
                    self.keep_read(&key, offsets, run);
                }
                self.go_on_reading(&key, request, length, out);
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
            Ok(run) if run.bytes == 0 && log.is_damaged() => {}
            Ok(run) => return Ok(run),
            Err(damage) => self.read_is_damaged((log_id, from), data.data().len(), damage, out),
        }
        Err(ErrorCode::KafkaStorageError)
    }

    /// A read for this fetch has ended. Hands out its records before another read can displace them.
    fn go_on_reading(&mut self, key: &Key, request: u64, length: u32, out: &mut Outputs) {
        if let Some(job) = self.parking.share_job(request) {
            job.read_bytes -= u64::from(length);
            if core::mem::take(&mut job.has_postponed_reads) {
                job.queues.iter().for_each(|log_id| self.sharing.wake(*log_id, &key.group));
            }
        }
        self.feed_fetches(key, out);
    }

    /// Looks for the first record at or after a time, as ListOffsets does.
    pub(super) fn look_up_start(&mut self, now: Now, key: &Key, timestamp: i64, out: &mut Outputs) {
        let Some((topic, partition_index)) = self.named_partition(key.log_id) else { return self.drop_share(key, NOT_LEADER) };
        let partitions = vec![request::Partitions { partition_index, current_leader_epoch: -1, timestamp }];
        let topics = vec![request::Topics { name: topic.into(), partitions }];
        let (view, request) = (self.local.view(now), ListOffsetsRequest { replica_id: -1, topics, ..Default::default() });
        let mut job = Box::new(ListOffsetsJob::new(&view, LIST_OFFSETS_VERSION, request, &SortedSet::new()));
        let step = job.advance(&view);
        self.go_on_to_start(key, job, step, out);
    }

    fn go_on_to_start(&mut self, key: &Key, job: Box<ListOffsetsJob>, step: Option<LookupStep>, out: &mut Outputs) {
        let Some(step) = step else {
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
