//! At startup, a broker rebuilds the Raft state of all its logs from a local file, the *meta log*. For each log, that state has
//! the replica set, term, vote, *durable mark* and unfinished truncations.
//!
//! A *truncation* removes entries that the leader does not have (Raft section 5.3). The broker first writes the record
//! `TruncationOpened` to the meta log, and changes no segment until that is durable. A second record (`TruncationClosed`) follows
//! when the files are truncated. Until that is durable, the replica acknowledges nothing that it appended after the truncation.
//! So after a crash between the two records, the broker can safely truncate again: that drops only unacknowledged entries. After
//! `TruncationClosed`, it must never repeat the truncation.
//!
//! An *install* replaces a log by a copy from another broker. The broker writes one record to its file of Raft state (the meta
//! log) when an install begins, and one when it ends. The first record lists the copied files, which are already durable under
//! temporary names. So after a crash between the two records, startup can repeat the install. Each install has a number, from the
//! counter that also numbers the log's truncations.

use super::Members;
use super::archive_list::ArchiveList;
use super::log_start::LogStart;
use super::manifest::{FILES_MAX, FileRange};
use super::promises::{Position, Promises};
use crate::ids::{BrokerId, ClusterBirth, Index, LogId, Term};
use crate::sorted::{SortedMap, SortedSet};
use bytes::{Buf, BufMut, Bytes, BytesMut};

/// A record of the meta log. Little-endian: kind u8, then the fields in the order of their declaration. Ids are u64 or i32;
/// strings and lists begin with a u16 count. Kinds from 23 on are free.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum MetaRecord {
    /// Kind 1: this broker got a replica. Kind 9, with `is_asking`: the replica may have existed before the broker lost its disk.
    /// That is one record and not two, because a crash may keep only half of a round. Kind 14: the same in a later term than
    /// [`Term::BIRTH`], with the term (u64) and a u8 for `is_asking` before the label. These three list the voters. Kind 17 is kind
    /// 14 for members that have changed (see `members`).
    Created { log_id: LogId, label: String, members: Members, is_asking: bool, term: Term },
    /// Kind 2: the replica is in `term` and voted for `vote` (-1: for none).
    Vote { log_id: LogId, term: Term, vote: Option<BrokerId> },
    /// Kind 3: entries up to `durable` are fsynced, and those up to `commit` are committed. Written lazily.
    Mark { log_id: LogId, durable: Index, commit: Index },
    /// Kind 4: the replica was removed, for good.
    Removed { log_id: LogId },
    /// Kind 5: truncation `number` is about to drop the entry `from` and all later ones.
    TruncationOpened { log_id: LogId, number: u64, from: Index },
    /// Kind 6: truncation or install `number` is complete and must not be repeated.
    TruncationClosed { log_id: LogId, number: u64 },
    /// Kind 7: the log starts here, and earlier segments may be deleted. Entries up to `commit` are committed and fsynced,
    /// including the log start entry. `producers` names the file with the producer state (0: none). Kind 15: the same for a log
    /// with an archive, which follows (see `archive_list`). Earlier archived files may be deleted.
    Started { log_id: LogId, start: LogStart, commit: Index, producers: Option<Index>, archive: ArchiveList },
    /// Kind 8: a copied log is about to replace this one. Kind 16: the same with an archive, which follows.
    InstallOpened { log_id: LogId, install: Install },
    /// Kind 10: which of its promises the replica knows: u8 (0 = known, 1 = unknown, 2 = bounded), then term u64 and index u64 of
    /// the bound.
    Promises { log_id: LogId, promises: Promises },
    /// Kind 11: the replica is new and has made no promises. `with` lists the voters that knew nothing either, with the ids of
    /// their data folders (u16 count; broker i32, folder u64).
    Born { log_id: LogId, with: Vec<(BrokerId, u64)> },
    /// Kind 12: the id of this data folder.
    Folder { id: u64 },
    /// Kind 13: the broker forgets these removed logs, because no command can create them again. u64 count, then their ids.
    Forgotten { logs: Vec<LogId> },
    /// Kind 20: the birth number of the cluster that this data folder belongs to.
    Cluster { birth: ClusterBirth },
    /// Kind 18: the log has other members.
    Members { log_id: LogId, members: Members },
    /// Kind 19: the replica that began in the epoch `since` was removed, but its partition goes on.
    Left { log_id: LogId, since: u64 },
    /// Kind 21: the cluster has finalized this level (u64), so that earlier versions refuse the folder.
    Level { level: u16 },
    /// Kind 22: the replica has lost its files, and so does not know what it has acknowledged. Members, term and vote stay.
    Emptied { log_id: LogId },
}

/// A copied log that replaces another one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Install {
    /// Its number, in the same sequence as truncations.
    pub number: u64,
    /// The log start.
    pub start: LogStart,
    /// The last entry.
    pub last: Index,
    /// The last entry that the file with the producer state includes.
    pub producers: Option<Index>,
    /// All segments.
    pub files: Vec<FileRange>,
    /// The archive before them.
    pub archive: ArchiveList,
}

/// The broker's memory of one log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LogMeta {
    pub label: String,
    pub members: Members,
    pub term: Term,
    pub vote: Option<BrokerId>,
    pub durable: Index,
    pub commit: Index,
    /// The log start.
    pub start: LogStart,
    /// The archive before the live part.
    pub archive: ArchiveList,
    /// The last entry that the file with the producer state includes. Older entries may be deleted.
    pub producers: Option<Index>,
    /// An open install.
    pub install: Option<Box<Install>>,
    /// Open truncations, with their numbers and first dropped entries.
    pub truncations: Vec<(u64, Index)>,
    /// Which of its promises the replica knows.
    pub promises: Promises,
    /// Voters that knew nothing either when this replica was born.
    pub born_with: Vec<(BrokerId, u64)>,
}

impl LogMeta {
    /// A log without entries and without a vote.
    fn empty(label: String, members: Members, term: Term, promises: Promises) -> LogMeta {
        LogMeta {
            label,
            members,
            term,
            vote: None,
            durable: Index::BIRTH,
            commit: Index::BIRTH,
            start: LogStart::BIRTH,
            archive: ArchiveList::default(),
            producers: None,
            install: None,
            truncations: Vec::new(),
            promises,
            born_with: Vec::new(),
        }
    }
}

/// The result of all records.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct MetaState {
    pub logs: SortedMap<LogId, Box<LogMeta>>,
    /// Removed logs. Startup may apply the command that created such a log again, and must not create it. The broker forgets them
    /// when a snapshot of the cluster's state includes the removal (see `Replicas::forget_removed`), so their number is bounded.
    pub removed: SortedSet<LogId>,
    /// Partitions whose replica has left this broker, with the epoch in which it had begun. Startup must not create that replica
    /// again either. An entry ends with its topic, or when the broker gets a new replica.
    pub left: SortedMap<LogId, u64>,
    /// The level that the cluster has finalized.
    pub level: u16,
    /// The random id of this data folder. 0 if the folder is older than such ids.
    pub folder: u64,
    /// The birth number of the cluster. 0 until the controller's log has told it.
    pub cluster: ClusterBirth,
}

impl MetaState {
    /// Whether the broker had a replica of this log and has removed it.
    pub(crate) fn is_removed(&self, log_id: LogId) -> bool {
        self.removed.contains(&log_id) || self.left.contains_key(&log_id)
    }

    /// Applies a record. A record of an unknown log belongs to a removed one.
    pub(crate) fn apply(&mut self, record: &MetaRecord) {
        match record {
            MetaRecord::Created { log_id, label, members, is_asking, term } => {
                let promises = if *is_asking { Promises::Unknown } else { Promises::Known };
                self.logs
                    .entry(*log_id)
                    .or_insert_with(|| Box::new(LogMeta::empty(label.clone(), members.clone(), *term, promises)));
                self.left.remove(log_id);
            }
            MetaRecord::Emptied { log_id } => {
                if let Some(meta) = self.logs.get_mut(log_id) {
                    let empty = LogMeta::empty(meta.label.clone(), meta.members.clone(), meta.term, Promises::Unknown);
                    **meta = LogMeta { vote: meta.vote, ..empty };
                }
            }
            MetaRecord::Members { log_id, members } => {
                if let Some(meta) = self.logs.get_mut(log_id) {
                    meta.members.clone_from(members);
                    if members.term > meta.term {
                        (meta.term, meta.vote) = (members.term, None);
                    }
                }
            }
            MetaRecord::Left { log_id, since } => {
                self.logs.remove(log_id);
                self.left.insert(*log_id, *since);
            }
            MetaRecord::Removed { log_id } => {
                self.logs.remove(log_id);
                self.left.remove(log_id);
                self.removed.insert(*log_id);
            }
            MetaRecord::Vote { log_id, term, vote } => {
                if let Some(meta) = self.logs.get_mut(log_id) {
                    assert!(*term >= meta.term, "terms never go back: {log_id} was in {} and gets {term}", meta.term);
                    meta.term = *term;
                    meta.vote = *vote;
                }
            }
            MetaRecord::Mark { log_id, durable, commit } => {
                if let Some(meta) = self.logs.get_mut(log_id) {
                    meta.durable = *durable;
                    meta.commit = *commit;
                }
            }
            MetaRecord::TruncationOpened { log_id, number, from } => {
                if let Some(meta) = self.logs.get_mut(log_id) {
                    meta.truncations.push((*number, *from));
                    // The start need not find entries that the truncation drops.
                    meta.durable = meta.durable.min(Index(from.0 - 1));
                }
            }
            MetaRecord::TruncationClosed { log_id, number } => {
                if let Some(meta) = self.logs.get_mut(log_id) {
                    meta.truncations.retain(|(open, _)| open != number);
                    meta.install = meta.install.take().filter(|install| install.number != *number);
                }
            }
            MetaRecord::Started { log_id, start, commit, producers, archive } => {
                if let Some(meta) = self.logs.get_mut(log_id) {
                    assert!(start.offset >= meta.start.offset, "a log start never goes back: {log_id}, {start:?}");
                    meta.start = *start;
                    meta.archive.clone_from(archive);
                    meta.producers = *producers;
                    meta.durable = meta.durable.max(*commit);
                    meta.commit = meta.commit.max(*commit);
                }
            }
            MetaRecord::InstallOpened { log_id, install } => {
                if let Some(meta) = self.logs.get_mut(log_id) {
                    assert!(install.start.offset >= meta.start.offset, "a log start never goes back: {log_id}, {install:?}");
                    meta.start = install.start;
                    meta.archive.clone_from(&install.archive);
                    meta.durable = install.last;
                    meta.commit = install.last;
                    meta.producers = install.producers;
                    // The install replaces the entries that these truncations would drop.
                    meta.truncations.clear();
                    meta.install = Some(Box::new(install.clone()));
                }
            }
            MetaRecord::Promises { log_id, promises } => {
                if let Some(meta) = self.logs.get_mut(log_id) {
                    meta.promises = *promises;
                }
            }
            MetaRecord::Born { log_id, with } => {
                if let Some(meta) = self.logs.get_mut(log_id) {
                    meta.promises = Promises::Known;
                    meta.born_with.clone_from(with);
                }
            }
            MetaRecord::Folder { id } => self.folder = *id,
            MetaRecord::Forgotten { logs } => {
                for log_id in logs {
                    self.removed.remove(log_id);
                }
            }
            MetaRecord::Cluster { birth } => self.cluster = *birth,
            MetaRecord::Level { level } => self.level = *level,
        }
    }

    /// Records that result in this state.
    pub(crate) fn checkpoint(&self) -> Vec<MetaRecord> {
        let mut records = Vec::with_capacity(1 + self.removed.len() + 3 * self.logs.len());
        if self.folder != 0 {
            records.push(MetaRecord::Folder { id: self.folder });
        }
        if self.cluster != ClusterBirth(0) {
            records.push(MetaRecord::Cluster { birth: self.cluster });
        }
        if self.level > 0 {
            records.push(MetaRecord::Level { level: self.level });
        }
        records.extend(self.left.iter().map(|(log_id, since)| MetaRecord::Left { log_id: *log_id, since: *since }));
        records.extend(self.removed.iter().map(|log_id| MetaRecord::Removed { log_id: *log_id }));
        for (log_id, meta) in &self.logs {
            let log_id = *log_id;
            let is_asking = meta.promises == Promises::Unknown;
            let (label, members) = (meta.label.clone(), meta.members.clone());
            records.push(MetaRecord::Created { log_id, label, members, is_asking, term: Term::BIRTH });
            if !meta.born_with.is_empty() {
                records.push(MetaRecord::Born { log_id, with: meta.born_with.clone() });
            }
            // A bound comes after the birth, because a birth makes the promises known.
            if let Promises::Bounded(_) = meta.promises {
                records.push(MetaRecord::Promises { log_id, promises: meta.promises });
            }
            records.push(MetaRecord::Vote { log_id, term: meta.term, vote: meta.vote });
            records.extend(
                meta.install.iter().map(|install| MetaRecord::InstallOpened { log_id, install: Install::clone(install) }),
            );
            // Truncations come before the mark, because opening one lowers it.
            records.extend(meta.truncations.iter().map(|(number, from)| MetaRecord::TruncationOpened {
                log_id,
                number: *number,
                from: *from,
            }));
            records.push(MetaRecord::Mark { log_id, durable: meta.durable, commit: meta.commit });
            if meta.start != LogStart::BIRTH || meta.producers.is_some() {
                let (start, commit, producers) = (meta.start, meta.commit, meta.producers);
                records.push(MetaRecord::Started { log_id, start, commit, producers, archive: meta.archive.clone() });
            }
        }
        records
    }
}

fn put_len(out: &mut BytesMut, length: usize) {
    out.put_u16_le(u16::try_from(length).expect("labels and voter lists are short"));
}

fn put_archive(out: &mut BytesMut, archive: &ArchiveList) {
    if !archive.is_empty() {
        archive.encode(out);
    }
}

/// The archive at the end of a record, if its kind has one.
fn archive(input: &mut Bytes, is_there: bool, start: &LogStart) -> Option<ArchiveList> {
    let archive = if is_there { ArchiveList::decode(input)? } else { ArchiveList::default() };
    archive.fits(start).then_some(archive)
}

fn file_index(value: u64) -> Option<Index> {
    (value > 0).then_some(Index(value))
}

fn broker(value: i32) -> Option<BrokerId> {
    (value >= 0).then_some(BrokerId(value))
}

fn first_members(input: &mut Bytes) -> Option<Members> {
    let mut voters = Vec::new();
    for _ in 0..input.try_get_u16_le().ok()? {
        voters.push(broker(input.try_get_i32_le().ok()?)?);
    }
    Some(Members::first(&voters))
}

impl MetaRecord {
    pub(crate) fn encode(&self, out: &mut BytesMut) {
        match self {
            MetaRecord::Created { log_id, label, members, is_asking, term } => {
                out.put_u8(match (*term > Term::BIRTH, *is_asking) {
                    _ if members.epoch > 0 => 17,
                    (true, _) => 14,
                    (false, true) => 9,
                    (false, false) => 1,
                });
                out.put_u64_le(log_id.0);
                if *term > Term::BIRTH || members.epoch > 0 {
                    out.put_u64_le(term.0);
                    out.put_u8(u8::from(*is_asking));
                }
                put_len(out, label.len());
                out.put_slice(label.as_bytes());
                if members.epoch > 0 {
                    return members.encode(out);
                }
                put_len(out, members.list.len());
                for voter in members.brokers() {
                    out.put_i32_le(voter.0);
                }
            }
            MetaRecord::Vote { log_id, term, vote } => {
                out.put_u8(2);
                out.put_u64_le(log_id.0);
                out.put_u64_le(term.0);
                out.put_i32_le(vote.map_or(-1, |vote| vote.0));
            }
            MetaRecord::Mark { log_id, durable, commit } => {
                out.put_u8(3);
                out.put_u64_le(log_id.0);
                out.put_u64_le(durable.0);
                out.put_u64_le(commit.0);
            }
            MetaRecord::Removed { log_id } => {
                out.put_u8(4);
                out.put_u64_le(log_id.0);
            }
            MetaRecord::TruncationOpened { log_id, number, from } => {
                out.put_u8(5);
                out.put_u64_le(log_id.0);
                out.put_u64_le(*number);
                out.put_u64_le(from.0);
            }
            MetaRecord::TruncationClosed { log_id, number } => {
                out.put_u8(6);
                out.put_u64_le(log_id.0);
                out.put_u64_le(*number);
            }
            MetaRecord::Started { log_id, start, commit, producers, archive } => {
                out.put_u8(if archive.is_empty() { 7 } else { 15 });
                out.put_u64_le(log_id.0);
                start.encode(out);
                out.put_u64_le(commit.0);
                out.put_u64_le(producers.map_or(0, |index| index.0));
                put_archive(out, archive);
            }
            MetaRecord::InstallOpened { log_id, install } => {
                out.put_u8(if install.archive.is_empty() { 8 } else { 16 });
                out.put_u64_le(log_id.0);
                install.start.encode(out);
                out.put_u64_le(install.last.0);
                out.put_u64_le(install.producers.map_or(0, |index| index.0));
                out.put_u64_le(install.number);
                FileRange::encode_all(&install.files, out);
                put_archive(out, &install.archive);
            }
            MetaRecord::Promises { log_id, promises } => {
                out.put_u8(10);
                out.put_u64_le(log_id.0);
                let (state, term, index) = match promises {
                    Promises::Known => (0, 0, 0),
                    Promises::Unknown => (1, 0, 0),
                    Promises::Bounded(floor) => (2, floor.term.0, floor.index.0),
                };
                out.put_u8(state);
                out.put_u64_le(term);
                out.put_u64_le(index);
            }
            MetaRecord::Born { log_id, with } => {
                out.put_u8(11);
                out.put_u64_le(log_id.0);
                put_len(out, with.len());
                for (broker, folder) in with {
                    out.put_i32_le(broker.0);
                    out.put_u64_le(*folder);
                }
            }
            MetaRecord::Folder { id } => {
                out.put_u8(12);
                out.put_u64_le(*id);
            }
            MetaRecord::Forgotten { logs } => {
                out.put_u8(13);
                out.put_u64_le(logs.len() as u64);
                for log_id in logs {
                    out.put_u64_le(log_id.0);
                }
            }
            MetaRecord::Members { log_id, members } => {
                out.put_u8(18);
                out.put_u64_le(log_id.0);
                members.encode(out);
            }
            MetaRecord::Left { log_id, since } => {
                out.put_u8(19);
                out.put_u64_le(log_id.0);
                out.put_u64_le(*since);
            }
            MetaRecord::Emptied { log_id } => {
                out.put_u8(22);
                out.put_u64_le(log_id.0);
            }
            MetaRecord::Level { level } => {
                out.put_u8(21);
                out.put_u64_le(u64::from(*level));
            }
            MetaRecord::Cluster { birth } => {
                out.put_u8(20);
                out.put_u64_le(birth.0);
            }
        }
    }

    /// Decodes a record. `None` if the bytes are none.
    pub(crate) fn decode(mut bytes: Bytes) -> Option<MetaRecord> {
        let input = &mut bytes;
        let kind = input.try_get_u8().ok()?;
        let log_id = LogId(input.try_get_u64_le().ok()?);
        let record = match kind {
            1 | 9 | 14 | 17 => {
                let (term, is_asking) = match kind {
                    14 | 17 => (Term(input.try_get_u64_le().ok()?), input.try_get_u8().ok()? != 0),
                    _ => (Term::BIRTH, kind == 9),
                };
                let length = usize::from(input.try_get_u16_le().ok()?);
                if input.len() < length {
                    return None;
                }
                let label = String::from_utf8(input.split_to(length).to_vec()).ok()?;
                let members = if kind == 17 { Members::decode(input)? } else { first_members(input)? };
                MetaRecord::Created { log_id, label, members, is_asking, term }
            }
            2 => {
                let term = Term(input.try_get_u64_le().ok()?);
                MetaRecord::Vote { log_id, term, vote: broker(input.try_get_i32_le().ok()?) }
            }
            3 => {
                let durable = Index(input.try_get_u64_le().ok()?);
                MetaRecord::Mark { log_id, durable, commit: Index(input.try_get_u64_le().ok()?) }
            }
            4 => MetaRecord::Removed { log_id },
            5 => {
                let number = input.try_get_u64_le().ok()?;
                let from = Index(input.try_get_u64_le().ok()?);
                if from <= Index::BIRTH {
                    return None;
                }
                MetaRecord::TruncationOpened { log_id, number, from }
            }
            6 => MetaRecord::TruncationClosed { log_id, number: input.try_get_u64_le().ok()? },
            7 | 15 => {
                let start = LogStart::decode(input)?;
                let commit = Index(input.try_get_u64_le().ok()?);
                let producers = file_index(input.try_get_u64_le().ok()?);
                let archive = archive(input, kind == 15, &start)?;
                if start.index.0 > commit.0 + 1 {
                    return None;
                }
                MetaRecord::Started { log_id, start, commit, producers, archive }
            }
            8 | 16 => {
                let start = LogStart::decode(input)?;
                let last = Index(input.try_get_u64_le().ok()?);
                let producers = file_index(input.try_get_u64_le().ok()?);
                let number = input.try_get_u64_le().ok()?;
                let files = FileRange::decode_all(input, FILES_MAX)?;
                let archive = archive(input, kind == 16, &start)?;
                if start.index.0 > last.0 + 1 {
                    return None;
                }
                MetaRecord::InstallOpened { log_id, install: Install { number, start, last, producers, files, archive } }
            }
            10 => {
                let state = input.try_get_u8().ok()?;
                let term = Term(input.try_get_u64_le().ok()?);
                let floor = Position { term, index: Index(input.try_get_u64_le().ok()?) };
                let promises = match state {
                    0 => Promises::Known,
                    1 => Promises::Unknown,
                    2 => Promises::Bounded(floor),
                    _ => return None,
                };
                MetaRecord::Promises { log_id, promises }
            }
            11 => {
                let count = usize::from(input.try_get_u16_le().ok()?);
                let mut with = Vec::new();
                for _ in 0..count {
                    let other = broker(input.try_get_i32_le().ok()?)?;
                    with.push((other, input.try_get_u64_le().ok()?));
                }
                MetaRecord::Born { log_id, with }
            }
            12 => MetaRecord::Folder { id: log_id.0 },
            13 => {
                let mut logs = Vec::new();
                for _ in 0..log_id.0 {
                    logs.push(LogId(input.try_get_u64_le().ok()?));
                }
                MetaRecord::Forgotten { logs }
            }
            18 => MetaRecord::Members { log_id, members: Members::decode(input)? },
            19 => MetaRecord::Left { log_id, since: input.try_get_u64_le().ok()? },
            21 => MetaRecord::Level { level: u16::try_from(log_id.0).ok()? },
            22 => MetaRecord::Emptied { log_id },
            20 => MetaRecord::Cluster { birth: ClusterBirth(log_id.0) },
            _ => return None,
        };
        input.is_empty().then_some(record)
    }
}

#[cfg(test)]
#[path = "meta_state_tests.rs"]
mod tests;
