//! Checks that all replicas of a compacted log have the same records at the same offsets (the simulator's invariant I15).
//!
//! From level 3 on, their archived files must also have the same names and bytes, unless the log start has moved. And they must
//! have no tombstone or marker whose time is over.

use super::Run;
use crate::check::compactions::{archive_of, batches, leftover};
use crate::disk::SimDisk;
use ottla_core::controller::HEALING_LEVEL;
use ottla_core::disk::FileName;
use ottla_core::ids::{Index, LogId};
use ottla_core::record::each_record;
use ottla_core::sorted::{SortedMap, SortedSet};

/// Key and value of each record, by offset. A tombstone also has the time from which a compaction removes it.
type Records = SortedMap<i64, (Option<Vec<u8>>, Option<Vec<u8>>, Option<i64>)>;

fn compacted_logs(disks: &[&SimDisk]) -> SortedSet<LogId> {
    let archived = |file: FileName| if let FileName::Archive { log_id, .. } = file { Some(log_id) } else { None };
    disks.iter().flat_map(|disk| disk.files().filter_map(archived)).collect()
}

impl Run {
    /// The highest log start offset among the replicas.
    fn log_start(&self, log_id: LogId) -> i64 {
        let replicas = (0..self.cluster.shape.brokers).filter_map(|node| self.cluster.watch.promised(node, log_id));
        replicas.map(|promised| promised.start_offset.0).max().unwrap_or(0)
    }

    /// Describes an archive that is not yet as a cluster of level 3 leaves it.
    pub(super) fn unfinished_archive(&self) -> Option<String> {
        self.cluster.broker(0).filter(|broker| broker.cluster().level() >= HEALING_LEVEL)?;
        let disks: Vec<&SimDisk> = (0..self.cluster.shape.brokers).map(|node| self.cluster.disk(node)).collect();
        compacted_logs(&disks).into_iter().filter(|log_id| self.log_start(*log_id) == 0).find_map(|log_id| {
            let mut replicas = disks.iter().enumerate().filter(|(_, disk)| disk.label(log_id).is_some());
            let (node, first) = replicas.next()?;
            if let Some((other, _)) = replicas.find(|(_, disk)| archive_of(disk, log_id).ne(archive_of(first, log_id))) {
                return Some(format!("brokers {node} and {other} have different compacted files for log {log_id}"));
            }
            leftover(first, log_id, self.cluster.earliest_wall_ms()).map(|what| format!("compaction has left {what}"))
        })
    }

    /// Describes the first difference between replicas of a log that one of them has compacted.
    pub(super) fn archive_difference(&self, disks: &[&SimDisk]) -> Option<String> {
        for log_id in compacted_logs(disks) {
            let start = self.log_start(log_id);
            let mut first: Option<(usize, Records)> = None;
            for (node, disk) in disks.iter().enumerate().filter(|(_, disk)| disk.label(log_id).is_some()) {
                let records = match records(disk, log_id) {
                    Ok(records) => records,
                    Err(what) => return Some(format!("broker {node} still compacts log {log_id}: {what}")),
                };
                let Some((other, theirs)) = &first else {
                    first = Some((node, records));
                    continue;
                };
                let differs = |offset: &&i64| **offset >= start && records.get(offset) != theirs.get(offset);
                if let Some(offset) = records.keys().chain(theirs.keys()).find(differs) {
                    return Some(format!(
                        "compacted log {log_id} has {:?} at offset {offset} on broker {node} and {:?} on broker {other}",
                        records.get(offset),
                        theirs.get(offset)
                    ));
                }
            }
        }
        None
    }
}

/// All records of a replica. An error while it has the files of two archives.
fn records(disk: &SimDisk, log_id: LogId) -> Result<Records, String> {
    let (mut made, mut records) = (SortedSet::<Index>::new(), Records::new());
    for file in disk.files().filter(|file| file.log_id() == Some(log_id)) {
        match file {
            FileName::Archive { pass: 0, made_by, .. } => _ = made.insert(made_by),
            FileName::Archive { .. } => return Err(format!("it has {file:?}")),
            FileName::Segment { .. } => {}
            FileName::Meta(_) | FileName::Producers { .. } | FileName::Index { .. } | FileName::Copy { .. } => continue,
        }
        let Some((data, _)) = disk.content(file) else { continue };
        for (header, batch) in batches(data) {
            if !header.is_control() {
                each_record(batch, &header, |offset, record| {
                    let horizon = header.delete_horizon().filter(|_| record.value.is_none());
                    records.insert(offset.0, (record.key.map(<[u8]>::to_vec), record.value.map(<[u8]>::to_vec), horizon));
                    true
                });
            }
        }
    }
    if made.len() > 1 { Err(format!("it has the archives {made:?}")) } else { Ok(records) }
}
