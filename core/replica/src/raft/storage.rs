//! Implements [`raft::Storage`], through which the Raft library reads a log, on top of a [`ReplicaLog`].
//!
//! The Raft library sometimes asks for committed entries at a moment when it can't wait for a disk read. It then gets *stubs*:
//! entries with an index and a term, but without their record batch. The library needs no more: it looks only at an entry's size
//! and kind, and no entry changes the voters (`group/membership.rs`). The replica does not need the batch either: it processed
//! the batch when it appended the entry.
//!
//! If a follower needs entries that are no longer in memory, the leader reads them from the disk. The Raft library's first
//! request for them gets the answer "temporarily unavailable", and the field `wanted` records what to read. The library asks
//! again when the read is complete. The leader reads a snapshot for a follower in the same way (`group/lending.rs`).
//!
//! A new Raft log begins with a dummy entry (index 1, term 1), so that all replicas agree on the entry before the first real one.

use crate::ids::{BrokerId, Index, Term};
use crate::log::{Members, ReplicaLog};
use crate::sorted::SortedSet;
use bytes::Bytes;
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{Error, GetEntriesContext, RaftState, Result, Storage, StorageError};
use std::cell::RefCell;

/// Requests that have to wait for the disk.
#[derive(Debug, Default)]
pub(crate) struct Catchup {
    /// First indexes of requested ranges that are not in memory.
    pub wanted: SortedSet<Index>,
    /// Entries that were just read, from this index on. Present only while raft takes them.
    pub ready: Option<(Index, Vec<Bytes>)>,
    /// Peers that need a snapshot.
    pub snapshot_wanted: SortedSet<u64>,
    /// The snapshot. Present only while raft takes it.
    pub snapshot: Option<Box<Snapshot>>,
}

impl Catchup {
    /// Whether raft waits for neither entries nor a snapshot.
    pub(crate) fn is_empty(&self) -> bool {
        self.wanted.is_empty() && self.snapshot_wanted.is_empty()
    }
}

/// The members in raft's form.
pub(crate) fn conf_state_of(members: &Members) -> ConfState {
    ConfState::from((members.voters().map(BrokerId::peer), members.learners().map(BrokerId::peer)))
}

/// The storage of one group.
#[derive(Debug)]
pub(crate) struct Store {
    pub log: ReplicaLog,
    pub catchup: RefCell<Catchup>,
    hard_state: HardState,
    conf_state: ConfState,
}

impl Store {
    pub(crate) fn new(log: ReplicaLog, term: Term, vote: u64, commit: Index, conf_state: ConfState) -> Store {
        let mut hard_state = HardState::default();
        hard_state.term = term.0;
        hard_state.vote = vote;
        hard_state.commit = commit.0;
        Store { log, catchup: RefCell::default(), hard_state, conf_state }
    }

    pub(crate) fn set_members(&mut self, members: &Members) {
        self.conf_state = conf_state_of(members);
    }

    /// The commit index with which raft begins.
    pub(crate) fn first_commit(&self) -> Index {
        Index(self.hard_state.commit)
    }

    /// The members, in the form that raft's snapshots need.
    pub(crate) fn conf_state(&self) -> ConfState {
        self.conf_state.clone()
    }

    fn entry(&self, index: u64, data: Bytes) -> Entry {
        let mut entry = Entry::default();
        entry.index = index;
        entry.term = self.log.term(Index(index)).0;
        entry.data = data;
        entry
    }
}

impl Storage for Store {
    fn initial_state(&self) -> Result<RaftState> {
        Ok(RaftState::new(self.hard_state.clone(), self.conf_state.clone()))
    }

    fn entries(&self, low: u64, high: u64, max_size: impl Into<Option<u64>>, context: GetEntriesContext) -> Result<Vec<Entry>> {
        assert!(high <= self.log.last_index().0 + 1, "raft asks for entries {low}..{high} beyond {}", self.log.last_index());
        if !context.can_async() {
            return Ok((low..high).map(|index| self.entry(index, Bytes::new())).collect());
        }
        let max_size = max_size.into().unwrap_or(u64::MAX);
        if self.log.has_in_tail(Index(low)) {
            let entries = self.log.entries(Index(low), Index(high), max_size);
            return Ok(entries.zip(low..).map(|(data, index)| self.entry(index, data)).collect());
        }
        let mut catchup = self.catchup.borrow_mut();
        match &catchup.ready {
            Some((first, read)) if *first == Index(low) => {
                let mut bytes = 0;
                let fitting = read.iter().take_while(|data| {
                    bytes += data.len() as u64;
                    bytes <= max_size || bytes == data.len() as u64
                });
                Ok(fitting.zip(low..high).map(|(data, index)| self.entry(index, data.clone())).collect())
            }
            _ => {
                catchup.wanted.insert(Index(low));
                Err(Error::Store(StorageError::LogTemporarilyUnavailable))
            }
        }
    }

    fn term(&self, index: u64) -> Result<u64> {
        if index + 1 < self.log.first_index().0 {
            return Err(Error::Store(StorageError::Compacted));
        }
        if index > self.log.last_index().0 {
            return Err(Error::Store(StorageError::Unavailable));
        }
        Ok(self.log.term(Index(index)).0)
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.log.first_index().0)
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.log.last_index().0)
    }

    fn snapshot(&self, request_index: u64, to: u64) -> Result<Snapshot> {
        let mut catchup = self.catchup.borrow_mut();
        match &catchup.snapshot {
            Some(snapshot) if snapshot.get_metadata().index >= request_index => Ok(Snapshot::clone(snapshot)),
            Some(_) | None => {
                // Raft asks again when the follower answers.
                catchup.snapshot_wanted.extend((self.log.settled().0 >= request_index).then_some(to));
                Err(Error::Store(StorageError::SnapshotTemporarilyUnavailable))
            }
        }
    }
}
