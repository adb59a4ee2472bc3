//! Orders the disk operations of one replica, such as appends, truncations and segment deletions.
//!
//! A replica issues its appends to the disk at once and in order, with these rules for other operations:
//! - A truncation waits for all earlier appends and reads, and until the broker has durably recorded that the truncation begins.
//!   All later operations wait for the truncation.
//! - The installation of a snapshot, which replaces the log's files by copies from another broker, is ordered like a truncation.
//! - The deletion of segments before the log start offset waits only for earlier reads.
//! - The first append waits until the log's folder exists, or until startup has repaired the log's files after a restart.
//!
//! Invariants: a replica's writes count as complete in their order, whatever order the disk reports. An entry never counts as
//! durable before it counts as written.

use super::disk_queue::{DiskQueue, Owner};
use super::on_demand::{Empty, OnDemand};
use crate::disk::{DiskAction, FileName};
use crate::ids::{DiskId, Index, LogId};
use crate::log::{ReplicaLog, Truncation, Write};
use crate::output::Outputs;
use crate::sorted::SortedSet;
use bytes::Bytes;
use std::collections::VecDeque;

#[derive(Debug)]
enum Work {
    Append {
        write: Write,
        is_awaited: bool,
        is_cold: bool,
    },
    Truncation {
        number: u64,
        round: u64,
        truncation: Truncation,
    },
    /// Gives copies their final names and deletes other files.
    Install {
        number: u64,
        round: u64,
        rename: Vec<(FileName, FileName)>,
        remove: Vec<FileName>,
    },
}

#[derive(Debug)]
struct Flight {
    id: DiskId,
    bytes: usize,
    file: FileName,
    end: u64,
    last_index: Index,
    is_written: bool,
    is_durable: bool,
}

/// Operations that must be complete before the next work.
#[derive(Debug)]
struct Barrier {
    operations: usize,
    /// Round of the meta log.
    round: u64,
    truncation: Option<u64>,
}

/// The operations that wait or run.
#[derive(Debug, Default)]
struct Open {
    queue: VecDeque<Work>,
    flights: VecDeque<Flight>,
    reads: SortedSet<DiskId>,
    /// Files to delete when no read that began before this operation is open.
    removals: VecDeque<(DiskId, Vec<FileName>)>,
    /// Open deletions. An install may reuse the names of these files, so it waits for them.
    removing: SortedSet<DiskId>,
}

impl Empty for Open {
    const EMPTY: &Open = &Open {
        queue: VecDeque::new(),
        flights: VecDeque::new(),
        reads: SortedSet::new(),
        removals: VecDeque::new(),
        removing: SortedSet::new(),
    };

    fn is_empty(&self) -> bool {
        let Open { queue, flights, reads, removals, removing } = self;
        queue.is_empty() && flights.is_empty() && reads.is_empty() && removals.is_empty() && removing.is_empty()
    }
}

/// The disk operations of one group.
#[derive(Debug)]
pub(crate) struct Pipeline {
    log_id: LogId,
    open: OnDemand<Open>,
    /// How many appends, from the front, the log knows as written.
    counted: usize,
    barrier: Option<Box<Barrier>>,
    writes: u64,
    writes_durable: u64,
    /// Bytes of appends that are not fsynced.
    unsynced: usize,
    written: Index,
    durable: Index,
}

impl Pipeline {
    /// Begins with a barrier: all other work waits for `operations` that are already issued and for `round` of the meta log.
    /// Entries up to `durable` are on disk.
    pub(crate) fn new(log_id: LogId, operations: usize, round: u64, durable: Index) -> Pipeline {
        Pipeline {
            log_id,
            open: OnDemand::default(),
            counted: 0,
            barrier: Some(Box::new(Barrier { operations, round, truncation: None })),
            writes: 0,
            writes_durable: 0,
            unsynced: 0,
            written: durable,
            durable,
        }
    }

    /// Adds appends. They are durable when [`Pipeline::writes_durable`] reaches the present [`Pipeline::writes`].
    pub(crate) fn append(&mut self, writes: Vec<Write>, is_awaited: bool, is_cold: bool) {
        self.writes += writes.len() as u64;
        self.unsynced += writes.iter().map(bytes_of).sum::<usize>();
        self.open.queue.extend(writes.into_iter().map(|write| Work::Append { write, is_awaited, is_cold }));
    }

    /// How many appends were added so far.
    pub(crate) fn writes(&self) -> u64 {
        self.writes
    }

    /// Adds a truncation that drops the entries from `from` on. Its record is in `round` of the meta log.
    pub(crate) fn truncate(&mut self, number: u64, round: u64, from: Index, truncation: Truncation) {
        let last = Index(from.0 - 1);
        // An open append of a dropped entry must not count for the entry that replaces it.
        let clamp = |file: FileName, end: &mut u64, last_index: &mut Index| {
            *last_index = (*last_index).min(last);
            if truncation.remove.contains(&file) {
                *end = 0;
            }
            if let Some((truncated_file, length)) = truncation.truncate
                && truncated_file == file
            {
                *end = (*end).min(length);
            }
        };
        for flight in &mut self.open.flights {
            clamp(flight.file, &mut flight.end, &mut flight.last_index);
        }
        for work in &mut self.open.queue {
            if let Work::Append { write, .. } = work {
                clamp(write.file, &mut write.end, &mut write.last_index);
            }
        }
        self.written = self.written.min(last);
        self.durable = self.durable.min(last);
        self.open.queue.push_back(Work::Truncation { number, round, truncation });
    }

    /// Adds an install of copies whose last entry is `last`. Its record is in `round` of the meta log.
    pub(crate) fn install(
        &mut self,
        number: u64,
        round: u64,
        last: Index,
        rename: Vec<(FileName, FileName)>,
        remove: Vec<FileName>,
    ) {
        // Open appends belong to the log that is being replaced.
        for flight in &mut self.open.flights {
            flight.end = 0;
            flight.last_index = Index(0);
        }
        for work in &mut self.open.queue {
            if let Work::Append { write, .. } = work {
                write.end = 0;
                write.last_index = Index(0);
            }
        }
        self.written = last;
        self.durable = last;
        self.open.queue.push_back(Work::Install { number, round, rename, remove });
    }

    /// Adds files to delete. Later reads and writes do not touch them.
    pub(crate) fn remove(&mut self, files: Vec<FileName>, disk: &DiskQueue) {
        if !files.is_empty() {
            self.open.removals.push_back((disk.next_id(), files));
        }
    }

    /// Whether a deletion is not complete.
    pub(crate) fn has_removals(&self) -> bool {
        !self.open.removals.is_empty() || !self.open.removing.is_empty()
    }

    /// Whether a read is open that began before the operation `mark`.
    pub(crate) fn has_reads_before(&self, mark: DiskId) -> bool {
        self.open.reads.first().is_some_and(|read| *read < mark)
    }

    /// Issues all operations that can go now. Adds the numbers of completed truncations to `made`.
    pub(crate) fn pump(&mut self, round_durable: u64, disk: &mut DiskQueue, out: &mut Outputs, made: &mut Vec<u64>) {
        while self.open.removals.front().is_some_and(|(mark, _)| self.open.reads.first().is_none_or(|read| read >= mark)) {
            let (_, files) = self.open.removals.pop_front().expect("looked at above");
            self.open.removing.insert(disk.issue(Owner::Removal(self.log_id), DiskAction::Remove { files }, out));
        }
        loop {
            if let Some(barrier) = &self.barrier {
                if barrier.operations > 0 || round_durable < barrier.round {
                    return;
                }
                made.extend(barrier.truncation);
                self.barrier = None;
            }
            match self.open.queue.front() {
                None => return,
                Some(Work::Truncation { round, .. } | Work::Install { round, .. })
                    if !self.open.flights.is_empty() || !self.open.reads.is_empty() || round_durable < *round =>
                {
                    return;
                }
                Some(Work::Install { .. }) if !self.open.removing.is_empty() => return,
                Some(Work::Append { .. } | Work::Truncation { .. } | Work::Install { .. }) => {}
            }
            let owner = Owner::Group(self.log_id);
            match self.open.queue.pop_front().expect("looked at above") {
                Work::Append { write, is_awaited, is_cold } => {
                    let bytes = bytes_of(&write);
                    let action =
                        DiskAction::Append { file: write.file, position: write.position, data: write.data, is_awaited, is_cold };
                    let id = disk.issue(Owner::Append(self.log_id), action, out);
                    self.open.flights.push_back(Flight {
                        id,
                        bytes,
                        file: write.file,
                        end: write.end,
                        last_index: write.last_index,
                        is_written: false,
                        is_durable: false,
                    });
                }
                Work::Truncation { number, truncation, .. } => {
                    let mut operations = 0;
                    if let Some((file, length)) = truncation.truncate {
                        disk.issue(owner, DiskAction::Truncate { file, length }, out);
                        operations += 1;
                    }
                    if !truncation.remove.is_empty() {
                        disk.issue(owner, DiskAction::Remove { files: truncation.remove }, out);
                        operations += 1;
                    }
                    self.barrier = Some(Box::new(Barrier { operations, round: 0, truncation: Some(number) }));
                }
                Work::Install { number, rename, remove, .. } => {
                    let mut operations = 1;
                    disk.issue(owner, DiskAction::Rename { files: rename }, out);
                    if !remove.is_empty() {
                        disk.issue(owner, DiskAction::Remove { files: remove }, out);
                        operations += 1;
                    }
                    self.barrier = Some(Box::new(Barrier { operations, round: 0, truncation: Some(number) }));
                }
            }
        }
    }

    /// Frees the queues if all are empty.
    pub(crate) fn rest(&mut self) {
        self.open.rest();
    }

    /// Whether a barrier is open.
    pub(crate) fn is_waiting(&self) -> bool {
        self.barrier.is_some()
    }

    /// An append is in the page cache. Completions may come in any order.
    pub(crate) fn append_written(&mut self, id: DiskId, log: &mut ReplicaLog) {
        if let Some(flight) = self.open.flights.iter_mut().find(|flight| flight.id == id) {
            flight.is_written = true;
        }
        while let Some(flight) = self.open.flights.get(self.counted).filter(|flight| flight.is_written) {
            self.written = self.written.max(flight.last_index);
            log.written(flight.file, flight.end, flight.last_index);
            self.counted += 1;
        }
    }

    /// An append is fsynced. Completions may come in any order.
    pub(crate) fn append_durable(&mut self, id: DiskId, log: &mut ReplicaLog) {
        self.append_written(id, log);
        if let Some(flight) = self.open.flights.iter_mut().find(|flight| flight.id == id) {
            flight.is_durable = true;
        }
        while self.open.flights.front().is_some_and(|flight| flight.is_durable) {
            let flight = self.open.flights.pop_front().expect("looked at above");
            self.durable = self.durable.max(flight.last_index);
            self.writes_durable += 1;
            self.unsynced -= flight.bytes;
            self.counted -= 1;
        }
        assert!(self.durable <= self.written, "what is durable was written");
    }

    /// An operation of the barrier is complete.
    pub(crate) fn operation_done(&mut self) {
        let barrier = self.barrier.as_mut().expect("only barriers have such operations");
        barrier.operations -= 1;
    }

    /// A deletion is complete.
    pub(crate) fn removal_done(&mut self, id: DiskId) {
        self.open.removing.remove(&id);
    }

    pub(crate) fn read_started(&mut self, id: DiskId) {
        self.open.reads.insert(id);
    }

    pub(crate) fn read_done(&mut self, id: DiskId) {
        self.open.reads.remove(&id);
    }

    /// How many appends, in order, are fsynced.
    pub(crate) fn writes_durable(&self) -> u64 {
        self.writes_durable
    }

    /// Bytes of appends that are not fsynced.
    pub(crate) fn unsynced(&self) -> usize {
        self.unsynced
    }

    /// Entries up to here are in the page cache.
    pub(crate) fn written(&self) -> Index {
        self.written
    }

    /// Entries up to here are fsynced.
    pub(crate) fn durable(&self) -> Index {
        self.durable
    }
}

fn bytes_of(write: &Write) -> usize {
    write.data.iter().map(Bytes::len).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::Offset;
    use crate::output::Output;

    const GROUP: LogId = LogId(7);

    /// The operations that the pipeline issues now, with their ids.
    fn asked(pipeline: &mut Pipeline, disk: &mut DiskQueue) -> Vec<(DiskId, DiskAction)> {
        let mut out = Outputs::default();
        pipeline.pump(9, disk, &mut out, &mut Vec::new());
        let actions =
            out.drain().filter_map(|output| if let Output::Disk(op) = output { Some((op.id, op.action)) } else { None });
        actions.collect()
    }

    #[test]
    fn a_copy_gets_a_segments_name_only_after_the_old_segment_is_deleted() {
        let (base_offset, base_index) = (Offset(5), Index(4));
        let segment = FileName::Segment { log_id: GROUP, base_offset, base_index };
        let copy = FileName::Copy { log_id: GROUP, base_offset, base_index };
        let mut disk = DiskQueue::new();
        let mut pipeline = Pipeline::new(GROUP, 0, 0, Index(9));
        pipeline.remove(vec![segment], &disk);
        pipeline.install(1, 1, Index(20), vec![(copy, segment)], Vec::new());
        let first = asked(&mut pipeline, &mut disk);
        assert!(matches!(first[..], [(_, DiskAction::Remove { .. })]), "{first:?}");
        pipeline.removal_done(first[0].0);
        let second = asked(&mut pipeline, &mut disk);
        assert!(matches!(second[..], [(_, DiskAction::Rename { .. })]), "{second:?}");
    }

    #[test]
    fn a_sleeping_replica_remembers_its_open_reads_and_deletions() {
        let changes: [fn(&mut Open); 3] = [
            |open| _ = open.reads.insert(DiskId(1)),
            |open| _ = open.removing.insert(DiskId(1)),
            |open| open.removals.push_back((DiskId(1), Vec::new())),
        ];
        for change in changes {
            let mut pipeline = Pipeline::new(LogId(5), 0, 0, Index(1));
            change(&mut pipeline.open);
            pipeline.rest();
            assert_eq!(pipeline.open.reads.len() + pipeline.open.removing.len() + pipeline.open.removals.len(), 1);
        }
    }
}
