//! [`Upload`]: cuts a range of a log into objects, and ends with their index.
//!
//! The upload reads the log as a consumer does. So it checks each batch, and the objects have none of Raft's own entries. It knows
//! neither the store nor the leader: the caller writes the objects, and commits the segment when the store has them all.

use super::index::{ObjectRow, RemoteIndex};
use super::layout::{INDEX, checksum, segment_folder};
use crate::disk::{FileName, ReadBytes};
use crate::ids::{LeaderEpoch, Offset};
use crate::log::{AbortedTransaction, Batch, ReadPlan, RecordRun, RemoteSegment, ReplicaLog, SegmentId, Stretch};
use crate::mutant::Mutant;
use bytes::Bytes;

/// One attempt to upload a segment.
#[derive(Debug)]
#[doc(hidden)]
pub struct Upload {
    /// Complete after [`UploadStep::Done`].
    pub segment: RemoteSegment,
    /// The first record that is in no object yet.
    pub next: Offset,
    object_bytes: u32,
    index: RemoteIndex,
    stage: Stage,
}

#[derive(Debug)]
enum Stage {
    Idle,
    Reading(Stretch),
    Read(RecordRun),
    Indexed,
}

/// The next step of an upload.
#[derive(Debug)]
#[doc(hidden)]
pub enum UploadStep {
    /// Read this range for [`Upload::read_done`].
    Read { file: FileName, position: u64, length: u32 },
    /// Write an object with this name in the partition's folder.
    Put(String, Vec<Bytes>),
    /// A read is under way.
    Wait,
    /// The log can't give the next record now.
    Unreadable,
    /// There are no further objects.
    Done,
}

impl Upload {
    /// Begins to upload the records from `id.base` to `end`. All their transactions have ended.
    #[doc(hidden)]
    pub fn new(id: SegmentId, end: Offset, aborted: Vec<AbortedTransaction>, object_bytes: u32) -> Upload {
        let (epoch_first, epoch_last) = (LeaderEpoch::NONE, LeaderEpoch::NONE);
        let segment =
            RemoteSegment { id, end, bytes: 0, max_timestamp: -1, epoch_first, epoch_last, index_length: 0, index_checksum: 0 };
        Upload { segment, next: id.base, object_bytes, index: RemoteIndex { objects: Vec::new(), aborted }, stage: Stage::Idle }
    }

    #[doc(hidden)]
    pub fn step(&mut self, log: &ReplicaLog) -> UploadStep {
        match &mut self.stage {
            Stage::Reading(_) => UploadStep::Wait,
            Stage::Indexed => UploadStep::Done,
            Stage::Read(run) => {
                let run = core::mem::take(run);
                self.put_batches(run)
            }
            Stage::Idle if self.next >= self.segment.end => self.put_index(),
            Stage::Idle if log.hole_at(self.next).is_some() || log.archive().is_hidden => UploadStep::Unreadable,
            Stage::Idle => match log.plan_read(self.next, self.segment.end, self.object_bytes) {
                // An earlier compaction has removed the remaining records.
                ReadPlan::Empty if self.segment.end <= log.live_offset() => self.put_index(),
                ReadPlan::Empty => UploadStep::Unreadable,
                ReadPlan::Ready(run) => self.put_batches(run),
                ReadPlan::Disk { file, position, length, stretch } => {
                    self.stage = Stage::Reading(stretch);
                    UploadStep::Read { file, position, length }
                }
            },
        }
    }

    /// Takes the bytes of a read. The error describes damage.
    #[doc(hidden)]
    pub fn read_done(&mut self, log: &ReplicaLog, data: &ReadBytes, mutant: Mutant) -> Result<(), String> {
        let Stage::Reading(stretch) = self.stage else { unreachable!("an upload has one read at a time") };
        self.stage = Stage::Read(log.finish_read(self.next, self.segment.end, self.object_bytes, stretch, data, mutant)?);
        Ok(())
    }

    fn put_batches(&mut self, RecordRun { mut slices, .. }: RecordRun) -> UploadStep {
        self.stage = Stage::Idle;
        let (mut first, mut max_timestamp, mut length) = (None, -1, 0);
        for slice in &mut slices {
            let mut whole = 0;
            for batch in whole_batches(slice) {
                first.get_or_insert(batch);
                (whole, max_timestamp) = (whole + batch.length, batch.max_timestamp.max(max_timestamp));
                (self.next, self.segment.epoch_last) = (batch.end_offset, batch.term.leader_epoch());
            }
            slice.truncate(whole);
            length += u32::try_from(whole).expect("one read has fewer bytes");
        }
        let Some(first) = first else { return UploadStep::Unreadable };
        if self.index.objects.is_empty() {
            self.segment.epoch_first = first.term.leader_epoch();
        }
        self.segment.bytes += u64::from(length);
        self.segment.max_timestamp = self.segment.max_timestamp.max(max_timestamp);
        let row = ObjectRow { base: first.base_offset, end: self.next, max_timestamp, length, checksum: checksum(&slices) };
        self.index.objects.push(row);
        slices.retain(|slice| !slice.is_empty());
        UploadStep::Put(format!("{}/{}", segment_folder(self.segment.id), row.name()), slices)
    }

    fn put_index(&mut self) -> UploadStep {
        let parts = vec![core::mem::take(&mut self.index).encode()];
        self.segment.index_length = u32::try_from(parts[0].len()).expect("an index is smaller than its segment");
        self.segment.index_checksum = checksum(&parts);
        self.stage = Stage::Indexed;
        UploadStep::Put(format!("{}/{INDEX}", segment_folder(self.segment.id)), parts)
    }
}

/// The batches at the beginning of `bytes`, without one that is cut short.
pub(super) fn whole_batches(mut bytes: &[u8]) -> impl Iterator<Item = Batch> {
    core::iter::from_fn(move || {
        let batch = Batch::parse(bytes).ok()?;
        bytes = bytes.get(batch.length..)?;
        Some(batch)
    })
}
