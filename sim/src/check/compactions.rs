//! Checks what compaction costs, and that it completes its work. The checks read only disks and disk operations.
//!
//! - `compaction-room`: from level 3 on, a replica writes only a few segments before it records them in the place of old files.
//! - `compaction-work`: for one Compact entry, it writes about its log at most. An interruption costs only a few segments more.
//! - `copies`: without faults, a new replica copies a compacted log only a few times.
//! - While no client writes, tombstones and markers go after their delete horizon ([`leftover`]).

use super::breach::{Breach, breach};
use super::watch::Watch;
use crate::disk::SimDisk;
use ottla_core::disk::{DiskAction, FileName};
use ottla_core::ids::{Index, LogId, Term};
use ottla_core::log::CompactEntry;
use ottla_core::record::{BatchHeader, decode_private, each_record};
use ottla_core::sorted::{SortedMap, SortedSet};

/// A piece has two segments, and delete horizons make records longer.
const ROOM_SEGMENTS: u64 = 3;
/// Snapshots for a new replica under one leader: one, and more for compactions that were under way.
const COPIES_MAX: u64 = 3;

/// The bytes of one replica's compaction.
#[derive(Debug)]
struct Work {
    entry: Index,
    unrecorded: u64,
    unrecorded_max: u64,
    written: u64,
    written_max: u64,
}

/// The compactions and copies of all replicas.
#[derive(Debug, Default)]
pub(crate) struct Compactions {
    /// Whether the plan has no faults.
    pub(crate) is_calm: bool,
    work: SortedMap<(usize, LogId), Work>,
    /// Snapshots by broker, log, term, and epoch of the members.
    copies: SortedMap<(usize, LogId, Term, u64), u64>,
}

impl Compactions {
    /// A broker asks its disk for an operation. No segment is to be larger than `segment_bytes`.
    pub(crate) fn issued(&mut self, node: usize, disk: &SimDisk, action: &DiskAction, segment_bytes: u64) -> Result<(), Breach> {
        let DiskAction::Append { file: FileName::Archive { log_id, made_by, pass: 0, .. }, data, .. } = action else {
            self.look_for_interruption(node, action);
            return Ok(());
        };
        if self.work.get(&(node, *log_id)).is_none_or(|work| work.entry != *made_by) {
            let lengths = || records_of(disk, *log_id).map(|(_, data)| data.len() as u64);
            let few = lengths().fold(segment_bytes, u64::max).saturating_mul(ROOM_SEGMENTS);
            let all = lengths().sum::<u64>() * 3 / 2;
            let unrecorded_max = if is_in_pieces(disk, *log_id, *made_by) { few.min(all) } else { all };
            self.work
                .insert((node, *log_id), Work { entry: *made_by, unrecorded: 0, unrecorded_max, written: 0, written_max: all });
        }
        let work = self.work.get_mut(&(node, *log_id)).expect("inserted above");
        let bytes: u64 = data.iter().map(|part| part.len() as u64).sum();
        work.unrecorded += bytes;
        work.written += bytes;
        let (check, promise, bytes, bound) = if work.unrecorded > work.unrecorded_max {
            ("compaction-room", "needs room for a few segments", work.unrecorded, work.unrecorded_max)
        } else if work.written > work.written_max {
            ("compaction-work", "writes its log once", work.written, work.written_max)
        } else {
            return Ok(());
        };
        breach(
            check,
            format!("A compaction {promise}, but broker {node} wrote {bytes} bytes for log {log_id}, more than {bound}."),
        )
    }

    fn look_for_interruption(&mut self, node: usize, action: &DiskAction) {
        let Some(log_id) = action.log_id() else { return };
        let Some(work) = self.work.get_mut(&(node, log_id)) else { return };
        let is_new = |file: &FileName| matches!(file, FileName::Archive { made_by, .. } if *made_by == work.entry);
        match action {
            DiskAction::Truncate { file, .. } if is_new(file) => work.interrupt(),
            DiskAction::Remove { files } if files.iter().any(is_new) => work.interrupt(),
            // Another log takes the place of this one.
            DiskAction::CreateLog { .. } | DiskAction::RemoveLog { .. } | DiskAction::Rename { .. } => {
                self.work.remove(&(node, log_id));
            }
            DiskAction::Truncate { .. }
            | DiskAction::Remove { .. }
            | DiskAction::Append { .. }
            | DiskAction::Read { .. }
            | DiskAction::Inspect { .. }
            | DiskAction::Overwrite { .. } => {}
        }
    }

    /// A broker went down, or starts.
    pub(super) fn interrupted(&mut self, node: usize) {
        self.work.iter_mut().filter(|((other, _), _)| *other == node).for_each(|(_, work)| work.interrupt());
    }

    /// A broker has durably recorded the files of a log.
    pub(super) fn recorded(&mut self, node: usize, log_id: LogId) {
        if let Some(work) = self.work.get_mut(&(node, log_id)) {
            work.unrecorded = 0;
        }
    }
}

impl Work {
    fn interrupt(&mut self) {
        self.unrecorded = 0;
        self.written_max += self.unrecorded_max;
    }
}

impl Watch {
    /// A broker has installed a snapshot.
    pub(super) fn count_copy(&mut self, node: usize, log_id: LogId) -> Result<(), Breach> {
        let is_judged = self.compactions.is_calm && self.fronts.is_only_compacted(log_id);
        let Some(promised) = self.promised(node, log_id).filter(|_| is_judged) else { return Ok(()) };
        if promised.voters.contains(&crate::cluster::broker_id(node)) {
            return Ok(());
        }
        let key = (node, log_id, promised.term, promised.epoch);
        let copies = self.compactions.copies.entry(key).or_default();
        *copies += 1;
        if *copies <= COPIES_MAX {
            return Ok(());
        }
        breach(
            "copies",
            format!("Compaction lets a new replica catch up, but broker {node} has copied log {log_id} {copies} times."),
        )
    }
}

/// The segments and archived files of a log.
fn records_of(disk: &SimDisk, log_id: LogId) -> impl Iterator<Item = (FileName, &[u8])> {
    let files = disk.files().filter(|file| matches!(file, FileName::Segment { .. } | FileName::Archive { pass: 0, .. }));
    files.filter(move |file| file.log_id() == Some(log_id)).filter_map(|file| Some((file, disk.content(file)?.0)))
}

/// The archived files of a log.
pub(crate) fn archive_of(disk: &SimDisk, log_id: LogId) -> impl Iterator<Item = (FileName, &[u8])> {
    records_of(disk, log_id).filter(|(file, _)| matches!(file, FileName::Archive { .. }))
}

/// The whole batches with which `data` begins.
pub(crate) fn batches(mut data: &[u8]) -> impl Iterator<Item = (BatchHeader, &[u8])> {
    std::iter::from_fn(move || {
        let header = BatchHeader::parse(data).ok()?;
        Some((header, data.split_off(..header.total_len())?))
    })
}

/// Whether the Compact entry at `index` is one of level 3.
fn is_in_pieces(disk: &SimDisk, log_id: LogId, index: Index) -> bool {
    let is_its = |file: &FileName| matches!(file, FileName::Segment { base_index, .. } if *base_index == index);
    let first = records_of(disk, log_id).find(|(file, _)| is_its(file)).and_then(|(_, data)| batches(data).next());
    first.and_then(|(_, batch)| CompactEntry::parse(&batch[decode_private(batch).ok()?.1])?.pieces).is_some()
}

/// Describes a tombstone or a marker without records that should be gone at `now_ms`, or that would stay for ever.
pub(crate) fn leftover(disk: &SimDisk, log_id: LogId, now_ms: i64) -> Option<String> {
    let mut with_records = SortedSet::new();
    for (header, batch) in archive_of(disk, log_id).flat_map(|(_, data)| batches(data)) {
        let mut has_to_go = header.is_control() && !with_records.remove(&header.producer_id);
        if !header.is_control() {
            with_records.extend(header.is_transactional().then_some(header.producer_id));
            each_record(batch, &header, |_, record| {
                has_to_go = record.value.is_none();
                !has_to_go
            });
        }
        let horizon = header.delete_horizon();
        if has_to_go && horizon.is_none_or(|horizon_ms| horizon_ms < now_ms) {
            let what = if header.is_control() { "a marker without records" } else { "a tombstone" };
            return Some(format!("{what} at offset {} of log {log_id}, with the delete horizon {horizon:?}", header.base_offset));
        }
    }
    None
}
