//! Uploads the complete segments of the partitions that this broker leads, and commits each one to its partition's log.
//!
//! The partitions take turns, one segment each. An upload repeats a failed write for as long as its broker leads. An upload that
//! is abandoned leaves objects that no entry names, and the sweep deletes them.

use super::{Broker, Purpose};
use crate::disk::ReadBytes;
use crate::ids::{Index, LogId, Offset};
use crate::limits::{REMOTE_OBJECT_BYTES_TARGET, REMOTE_UPLOADS_MAX, REMOTE_WRITES_MAX};
use crate::log::{RemoteCommand, SegmentId};
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::raft::Proposal;
use crate::random::keyed;
use crate::remote::{ObjectKey, StoreAction, StoreResult, Upload, UploadStep};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now};
use std::collections::VecDeque;

/// Milliseconds before an upload repeats its failed writes.
const RETRY_MS: u64 = 1_000;

/// The uploads of a broker.
#[derive(Debug, Default)]
pub(super) struct Copies {
    running: SortedMap<LogId, Attempt>,
    /// Segments whose entries wait for their commit. They take no turn, because a partition may lack its followers for long.
    proposed: SortedMap<LogId, (SegmentId, Index)>,
    /// Partitions that may have a segment to upload.
    waiting: VecDeque<(LogId, Reach)>,
}

/// The segments that an upload may take.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Reach {
    Complete,
    /// Also the active one, if local retention would delete it. That happens once in an interval, or remote segments would be tiny.
    Expired,
}

#[derive(Debug)]
struct Attempt {
    upload: Upload,
    folder: String,
    is_archived: bool,
    /// Whether it waits for the store to show that it has the earlier segments.
    is_probing: bool,
    /// The token of its read of the disk.
    read: Option<u64>,
    /// Objects that the store has not confirmed, the failed ones included.
    unconfirmed: usize,
    failed: Vec<(String, StoreAction)>,
    /// Set from a failed write until the next successful one.
    retry_at: Option<Instant>,
}

impl Copies {
    pub(super) fn plan(&mut self, led: &[LogId]) {
        let known: SortedSet<LogId> = self.waiting.iter().map(|(log_id, _)| *log_id).collect();
        self.waiting.extend(led.iter().filter(|log_id| !known.contains(log_id)).map(|log_id| (*log_id, Reach::Expired)));
    }

    pub(super) fn has_work(&self) -> bool {
        !(self.running.is_empty() && self.proposed.is_empty() && self.waiting.is_empty())
    }

    /// The partition's segment that is not in its list, but may still get there.
    pub(super) fn pending(&self, log_id: LogId) -> Option<SegmentId> {
        let running = self.running.get(&log_id).map(|attempt| attempt.upload.segment.id);
        running.or_else(|| self.proposed.get(&log_id).map(|(id, _)| *id))
    }

    pub(super) fn abandon(&mut self, log_id: LogId) {
        self.running.remove(&log_id);
    }

    fn attempt(&mut self, log_id: LogId, id: SegmentId) -> Option<&mut Attempt> {
        self.running.get_mut(&log_id).filter(|attempt| attempt.upload.segment.id == id)
    }

    pub(super) fn is_failing(&self) -> bool {
        self.running.values().any(|attempt| attempt.retry_at.is_some())
    }
}

impl Broker {
    pub(super) fn copy_segments(&mut self, now: Now, out: &mut Outputs) {
        self.end_proposed(now);
        while self.tiering.copies.running.len() < self.place().large_part_of(REMOTE_UPLOADS_MAX)
            && self.tiering.count_open(|purpose| matches!(purpose, Purpose::Probe(..)))
                < self.place().large_part_of(REMOTE_UPLOADS_MAX)
            && let Some((log_id, reach)) = self.tiering.copies.waiting.pop_front()
        {
            self.tiering.number += 1;
            if let Some(mut attempt) = self.begin_upload(now, log_id, reach)
                && self.prepare_upload(now, log_id, &mut attempt, out).is_some()
            {
                self.tiering.copies.running.insert(log_id, attempt);
            }
        }
        let mut running: Vec<_> = core::mem::take(&mut self.tiering.copies.running).into_iter().collect();
        // The upload with the fewest open writes gets the next one.
        running.sort_by_key(|(_, attempt)| attempt.unconfirmed);
        for (log_id, mut attempt) in running {
            if self.continue_upload(now, log_id, &mut attempt, out).is_some() {
                self.tiering.copies.running.insert(log_id, attempt);
            }
        }
    }

    fn end_proposed(&mut self, now: Now) {
        let is_over = |log_id: LogId, (id, index): (SegmentId, Index)| {
            self.served(log_id).is_none_or(|(partition, raft)| raft.term() != id.term || partition.remote().log.applied >= index)
        };
        let over = self.tiering.copies.proposed.iter().filter(|(log_id, entry)| is_over(**log_id, **entry));
        for log_id in over.map(|(log_id, _)| *log_id).collect::<Vec<_>>() {
            self.tiering.copies.proposed.remove(&log_id);
            self.tiering.copies.waiting.push_back((log_id, Reach::Complete));
            self.expire_tiered(now, log_id);
        }
    }

    /// Objects are smaller in the simulator, so that its small segments have several.
    pub(super) fn object_bytes(&self) -> u32 {
        u32::try_from(self.config.raft.segment_bytes_cap / 2).unwrap_or(u32::MAX).min(REMOTE_OBJECT_BYTES_TARGET)
    }

    fn begin_upload(&self, now: Now, log_id: LogId, reach: Reach) -> Option<Attempt> {
        let (partition, raft) =
            self.served(log_id).filter(|_| self.tiering.copies.pending(log_id).is_none() && !self.is_forgetting(log_id))?;
        let (log, remote, mutant) = (raft.log(), partition.remote().log, self.config.mutant);
        let settings = self.tier_settings(partition).filter(|settings| settings.is_copied() && !remote.is_full())?;
        // The index must know the outcome of each transaction in the segment.
        let stable =
            if mutant.is(Mutant::UploadPassesStable) { raft.high_watermark() } else { partition.last_stable_offset(raft) };
        let base = remote.end().max(raft.proposed_start());
        let expired = || {
            log.expired_locally(partition.imported_end(), now.wall.0, (settings.local_ms, settings.local_bytes), stable, mutant)
        };
        let end = log.ends_after(base).next().or_else(|| expired().filter(|_| reach == Reach::Expired));
        let end = end.filter(|end| base < *end && *end <= stable)?;
        // Compacted files have no aborted records.
        let is_archived = base < log.live_offset();
        let aborted = partition.producers().committed().aborted_within(base, end).filter(|_| !is_archived);
        let aborted = aborted.filter(|aborted| aborted.marker < end || !mutant.is(Mutant::LaterAbortsNotUploaded));
        let id = SegmentId { base, term: raft.term(), nonce: keyed(self.config.seed, &[log_id.0, self.tiering.number]) };
        let upload = Upload::new(id, end, aborted.copied().collect(), self.object_bytes());
        let folder = self.remote_folder(log_id)?;
        Some(Attempt {
            upload,
            folder,
            is_archived,
            is_probing: false,
            read: None,
            unconfirmed: 0,
            failed: Vec::new(),
            retry_at: None,
        })
    }

    /// Checks that the upload can end, and asks the store for an earlier segment. A broker with another place, or without its
    /// volume, would otherwise commit objects that no other broker finds.
    fn prepare_upload(&mut self, now: Now, log_id: LogId, attempt: &mut Attempt, out: &mut Outputs) -> Option<()> {
        let ((partition, raft), segment) = (self.served(log_id)?, attempt.upload.segment);
        if raft.log().holes().iter().any(|hole| hole.first.offset < segment.end && hole.end.offset > segment.id.base) {
            let line = format!("the upload of {} waits for damaged records: see `ottla damage list`", partition.label);
            self.tiering.health.note_stall(now, line, &mut self.notices);
            return None;
        }
        // The segments take turns, so that one lost index stops no partition.
        let remote = partition.remote().log;
        let earlier = remote.segments.iter().rev().filter(|earlier| !remote.is_given_up(&earlier.offsets()));
        if let Some(earlier) = earlier.cycle().nth(segment.id.nonce.to_le_bytes()[0].into()) {
            let key = ObjectKey::of_index(log_id, earlier);
            let name = format!("{}/{}", attempt.folder, key.name());
            self.tiering.issue(now, Purpose::Probe(segment.id, key), name, StoreAction::Get(key.length), out);
            attempt.is_probing = true;
        }
        Some(())
    }

    pub(super) fn place_probed(&mut self, now: Now, id: SegmentId, key: ObjectKey, result: &StoreResult) {
        let is_listed = self.served(key.log_id).is_some_and(|(partition, _)| partition.remote().log.has(key.segment));
        let Some(attempt) = self.tiering.copies.attempt(key.log_id, id) else { return };
        attempt.is_probing = false;
        if *result == StoreResult::Missing && is_listed {
            let line = format!(
                "the remote store lacks {}/{}, so the broker uploads nothing beside it: all brokers need the same ottla.remote.storage",
                attempt.folder,
                key.name()
            );
            self.tiering.health.note_stall(now, line, &mut self.notices);
        }
        if !matches!(result, StoreResult::Object(..)) {
            self.tiering.copies.running.remove(&key.log_id);
        }
    }

    /// Whether this broker still leads, and has neither deleted nor compacted records of the segment.
    fn may_continue(&self, log_id: LogId, attempt: &Attempt) -> bool {
        let SegmentId { base, term, .. } = attempt.upload.segment.id;
        self.served(log_id).is_some_and(|(_, raft)| {
            raft.term() == term && raft.proposed_start() <= base && attempt.is_archived == (base < raft.log().live_offset())
        })
    }

    /// Takes all steps that need not wait. `None` if the attempt is over.
    fn continue_upload(&mut self, now: Now, log_id: LogId, attempt: &mut Attempt, out: &mut Outputs) -> Option<()> {
        self.may_continue(log_id, attempt).then_some(())?;
        let id = attempt.upload.segment.id;
        while !attempt.is_probing
            && self.tiering.count_open(|purpose| matches!(purpose, Purpose::Copy(..)))
                < self.place().large_part_of(REMOTE_WRITES_MAX)
        {
            let (name, action) = if let Some(retry_at) = attempt.retry_at {
                let Some(failed) = attempt.failed.pop_if(|_| retry_at <= now.monotonic) else { break };
                self.is_copied(log_id).then_some(failed)?
            } else {
                match attempt.upload.step(self.local.replicas.group(log_id)?.log()) {
                    UploadStep::Put(name, parts) => {
                        attempt.unconfirmed += 1;
                        (format!("{}/{name}", attempt.folder), StoreAction::Put(parts))
                    }
                    UploadStep::Read { file, position, length } => {
                        self.read_next += 1;
                        attempt.read = Some(self.read_next);
                        self.local.replicas.read(self.read_next, file, position, length, out);
                        break;
                    }
                    UploadStep::Done if attempt.unconfirmed == 0 || self.config.mutant.is(Mutant::CommitBeforeUpload) => {
                        self.propose_segment(log_id, attempt);
                        return None;
                    }
                    UploadStep::Done | UploadStep::Wait => break,
                    UploadStep::Unreadable => return None,
                }
            };
            self.tiering.issue(now, Purpose::Copy(log_id, id, name.clone(), action.clone()), name, action, out);
        }
        Some(())
    }

    fn is_copied(&self, log_id: LogId) -> bool {
        self.served(log_id).and_then(|(partition, _)| self.tier_settings(partition)).is_some_and(|settings| settings.is_copied())
    }

    fn propose_segment(&mut self, log_id: LogId, attempt: &Attempt) {
        let command = RemoteCommand::Add(attempt.upload.segment, self.local.controller.applied());
        if self.is_copied(log_id)
            && let Ok(place) = self.local.replicas.propose(log_id, vec![Proposal::Command(command.encode())])
        {
            self.tiering.copies.proposed.insert(log_id, (attempt.upload.segment.id, place.index));
        }
    }

    /// The disk has completed a read for an upload, which may have been abandoned since.
    pub(in crate::broker) fn upload_read(&mut self, token: u64, data: &ReadBytes, out: &mut Outputs) -> Option<()> {
        let (&log_id, _) = self.tiering.copies.running.iter().find(|(_, attempt)| attempt.read == Some(token))?;
        let mut attempt = self.tiering.copies.running.remove(&log_id).filter(|attempt| self.may_continue(log_id, attempt))?;
        let from: Offset = attempt.upload.next;
        match attempt.upload.read_done(self.local.replicas.group(log_id)?.log(), data, self.config.mutant) {
            Ok(()) => _ = self.tiering.copies.running.insert(log_id, attempt),
            Err(damage) => self.read_is_damaged((log_id, from), data.data().len(), damage, out),
        }
        Some(())
    }

    pub(super) fn object_written(
        &mut self,
        now: Now,
        (log_id, id): (LogId, SegmentId),
        write: (String, StoreAction),
        result: &StoreResult,
    ) {
        let Some(attempt) = self.tiering.copies.attempt(log_id, id) else {
            return;
        };
        if *result == StoreResult::Done || self.config.mutant.is(Mutant::FailedWriteCounts) {
            attempt.unconfirmed -= 1;
            attempt.retry_at.take_if(|_| attempt.failed.is_empty());
        } else {
            attempt.failed.push(write);
            attempt.retry_at = Some(now.monotonic.plus_ms(RETRY_MS));
        }
    }
}
