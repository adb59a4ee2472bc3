//! Checks that all replicas of a compacted log have the same records at the same offsets (the simulator's invariant I15).
//!
//! The replicas of a compacted log may have different files, because each has its own segments and compacts at its own pace. So
//! the simulator parses the batches and compares records, not bytes.

use crate::disk::SimDisk;
use ottla_core::disk::FileName;
use ottla_core::ids::{Index, LogId};
use ottla_core::record::{BatchHeader, each_record};
use ottla_core::sorted::{SortedMap, SortedSet};

/// Key and value of each record, by offset. A tombstone also has the time from which a compaction removes it.
type Records = SortedMap<i64, (Option<Vec<u8>>, Option<Vec<u8>>, Option<i64>)>;

/// Describes the first difference between replicas of a log that one of them has compacted.
pub(super) fn archive_difference(disks: &[&SimDisk]) -> Option<String> {
    let archived = |file: FileName| if let FileName::Archive { log_id, .. } = file { Some(log_id) } else { None };
    let logs: SortedSet<LogId> = disks.iter().flat_map(|disk| disk.files().filter_map(archived)).collect();
    for log_id in logs {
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
            let differs = |offset: &&i64| records.get(offset) != theirs.get(offset);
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
        let mut rest: &[u8] = data;
        while let Ok(header) = BatchHeader::parse(rest) {
            let Some((batch, after)) = rest.split_at_checked(header.total_len()) else { break };
            if !header.is_control() {
                each_record(batch, &header, |offset, record| {
                    let horizon = header.delete_horizon().filter(|_| record.value.is_none());
                    records.insert(offset.0, (record.key.map(<[u8]>::to_vec), record.value.map(<[u8]>::to_vec), horizon));
                    true
                });
            }
            rest = after;
        }
    }
    if made.len() > 1 { Err(format!("it has the archives {made:?}")) } else { Ok(records) }
}
