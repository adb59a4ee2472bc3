//! Reads the term, vote and voters of each log from one broker's file of Raft state (the *meta log*), as far as they are durable.
//!
//! `core/replica/src/log/meta_log.rs` describes the format of the meta log, a broker's file of Raft state. After a 32-byte header, the
//! file is a sequence of checksummed records. Each record has a type number, and the simulator reads only these types: 1, 9 and
//! 14 (voters), 2 (term and vote), 3 (durable index and commit index), 4 (log removed), 5 and 6 (truncations), 7 and 15 (log
//! start), 8 and 16 (installation of a snapshot), 10 and 11 (whether the broker may have forgotten votes with a lost disk), 17
//! and 18 (replica set), 19 (replica moved away), 22 (replica emptied).

use crate::batch::crc32c;
use ottla_core::disk::FileName;
use ottla_core::ids::{BrokerId, Index, LogId, Offset, Term};
use ottla_core::log::Members;
use ottla_core::random::keyed;
use ottla_core::sorted::SortedMap;

/// The durable promises for one log.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Promised {
    /// Term.
    pub(crate) term: Term,
    /// Vote in this term.
    pub(crate) vote: Option<BrokerId>,
    /// All voters.
    pub(crate) voters: Vec<BrokerId>,
    /// The number of the other members.
    pub(crate) learners: usize,
    /// The epoch of the members.
    pub(crate) epoch: u64,
    /// The last recorded mark: entries up to here were durable, so damage there is not a torn tail.
    pub(crate) mark: Index,
    /// The commit index in the same record.
    pub(crate) commit: Index,
    /// Index of the first kept entry; 0 if the broker never deleted any.
    pub(crate) start: Index,
    /// First offset that consumers can read.
    pub(crate) start_offset: Offset,
    /// Whether the replica lost its promises with a disk, and has not recovered them yet.
    pub(crate) is_forgetful: bool,
    /// Whether it does not even know a bound of them.
    pub(crate) is_asking: bool,
    /// An unfinished install of a snapshot: its number, and the base offset and base index of each of its segments.
    pub(crate) install: Option<(u64, Vec<(Offset, Index)>)>,
    /// Truncations that the running broker has opened and not closed: the number and the first index of each.
    pub(crate) truncations: Vec<(u64, Index)>,
}

/// The progress in reading a file.
#[derive(Clone, Copy, Debug)]
struct Parsed {
    /// Position of the next frame.
    at: usize,
    /// Number of frames before it.
    frames: u64,
}

/// The durable meta log of one broker.
#[derive(Clone, Debug, Default)]
pub(crate) struct MetaMirror {
    /// Files with a complete durable checkpoint. Other files do not count.
    parsed: SortedMap<u32, Parsed>,
    logs: SortedMap<LogId, Promised>,
    /// Logs with a new start since the last call of `take_started`.
    started: Vec<LogId>,
    /// Logs with an installed snapshot since the last call of `take_installed`.
    installed: Vec<LogId>,
    /// Logs with a new mark since the last call of `take_marked`.
    marked: Vec<LogId>,
}

const HEADER: usize = 32;
const FRAME: usize = 24;

impl Promised {
    /// The replica has no entries, and does not know what it has acknowledged.
    fn empty(&mut self) {
        let Promised { term, vote, voters, learners, epoch, .. } = std::mem::take(self);
        *self = Promised { term, vote, voters, learners, epoch, is_forgetful: true, ..Promised::default() };
    }

    fn take(&mut self, mut bytes: &[u8]) -> Option<()> {
        let members = Members::decode(&mut bytes).filter(|members| members.epoch >= self.epoch)?;
        (self.epoch, self.voters) = (members.epoch, members.voters().collect());
        self.learners = members.learners().count();
        if members.term > self.term {
            (self.term, self.vote) = (members.term, None);
        }
        Some(())
    }
}

impl MetaMirror {
    /// The durable promises for one log.
    pub(crate) fn log(&self, log_id: LogId) -> Option<&Promised> {
        self.logs.get(&log_id)
    }

    /// Logs whose start became durable since the last call, with the start.
    pub(crate) fn take_started(&mut self) -> Vec<(LogId, Index)> {
        let logs = std::mem::take(&mut self.started);
        logs.into_iter().filter_map(|log_id| Some((log_id, self.logs.get(&log_id)?.start))).collect()
    }

    /// Logs whose snapshot install became durable since the last call, with the base indexes of its segments.
    pub(crate) fn take_installed(&mut self) -> Vec<(LogId, Vec<u64>)> {
        let bases = |log_id: &LogId| {
            self.logs.get(log_id)?.install.as_ref().map(|(_, bases)| bases.iter().map(|base| base.1.0).collect())
        };
        std::mem::take(&mut self.installed).into_iter().filter_map(|log_id| Some((log_id, bases(&log_id)?))).collect()
    }

    /// Logs with a mark that became durable since the last call.
    pub(crate) fn take_marked(&mut self) -> Vec<LogId> {
        std::mem::take(&mut self.marked)
    }

    /// The marks and truncations so far are those of an earlier process.
    pub(crate) fn begin_life(&mut self) {
        self.marked.clear();
        self.logs.values_mut().for_each(|promised| promised.truncations.clear());
    }

    /// All logs.
    pub(crate) fn logs(&self) -> impl Iterator<Item = (LogId, &Promised)> {
        self.logs.iter().map(|(log_id, promised)| (*log_id, promised))
    }

    /// The durable part of a file grew to `data`.
    pub(crate) fn synced(&mut self, file: u32, data: &[u8]) {
        if data.len() < HEADER {
            return;
        }
        let salt = u64::from_le_bytes(data[16..24].try_into().expect("eight bytes"));
        let checkpoint = u64::from(u32::from_le_bytes(data[24..28].try_into().expect("four bytes")));
        let start = self.parsed.get(&file).copied().unwrap_or(Parsed { at: HEADER, frames: 0 });
        let mut next = start;
        let mut records = Vec::new();
        while let Some(record) = frame_at(salt, data, next) {
            records.push(record);
            next = Parsed { at: next.at + FRAME + record.len(), frames: next.frames + 1 };
        }
        // An incomplete checkpoint (after a full disk or a power cut) promises nothing: a broker starts from the file before.
        if next.frames < checkpoint {
            return;
        }
        let is_newest = self.parsed.last_key_value().is_none_or(|(newest, _)| *newest <= file);
        // A checkpoint repeats the installs that are still open, and thereby ends the others. A torn file has no frames.
        let has_checkpoint = is_newest && start.frames == 0 && next.frames > 0;
        let mut ended: Vec<LogId> = self.logs.keys().copied().filter(|_| has_checkpoint).collect();
        for record in records {
            if matches!(record[0], 8 | 16) {
                ended.retain(|log_id| record.get(1..9) != Some(&log_id.0.to_le_bytes()));
            }
            self.fold(record, is_newest);
        }
        for log_id in ended {
            self.logs.entry(log_id).and_modify(|promised| promised.install = None);
        }
        self.parsed.insert(file, next);
    }

    /// Applies one record. Ignores a record that is too short. `is_newest` is false if a later file is durable already.
    fn fold(&mut self, record: &[u8], is_newest: bool) -> Option<()> {
        let long = |from: usize| record.get(from..from + 8).map(|b| u64::from_le_bytes(b.try_into().expect("eight bytes")));
        let log_id = LogId(long(1)?);
        match record[0] {
            1 | 9 | 14 | 17 => {
                let (term, is_forgetful, rest) = match record[0] {
                    14 | 17 => (Term(long(9)?), *record.get(17)? != 0, record.get(18..)?),
                    kind => (Term::BIRTH, kind == 9, record.get(9..)?),
                };
                let label = usize::from(u16::from_le_bytes(rest.get(..2)?.try_into().ok()?));
                let voters = rest.get(2 + label + 2..)?;
                let promised = self.logs.entry(log_id).or_default();
                promised.term = promised.term.max(term);
                promised.is_forgetful = is_forgetful;
                // A checkpoint repeats those that are still open.
                promised.truncations.clear();
                if is_forgetful {
                    // A checkpoint may take the place of record 22.
                    promised.empty();
                }
                promised.is_asking = is_forgetful && is_newest;
                if record[0] == 17 {
                    return promised.take(rest.get(2 + label..)?);
                }
                promised.voters =
                    voters.chunks_exact(4).map(|b| BrokerId(i32::from_le_bytes(b.try_into().expect("four bytes")))).collect();
            }
            2 => {
                let term = Term(long(9)?);
                let vote = i32::from_le_bytes(record.get(17..21)?.try_into().ok()?);
                let promised = self.logs.entry(log_id).or_default();
                // Files become durable out of order, so an older record of this term, without the vote, may come after the newer
                // one.
                if term > promised.term || (term == promised.term && vote >= 0) {
                    promised.term = term;
                    promised.vote = (vote >= 0).then_some(BrokerId(vote));
                }
            }
            3 => {
                let (mark, commit) = (Index(long(9)?), Index(long(17)?));
                let promised = self.logs.entry(log_id).or_default();
                (promised.mark, promised.commit) = (mark, commit);
                self.marked.push(log_id);
            }
            18 => self.logs.entry(log_id).or_default().take(record.get(9..)?)?,
            4 | 19 => {
                self.logs.remove(&log_id);
            }
            5 => {
                let (number, from) = (long(9)?, Index(long(17)?));
                let promised = self.logs.entry(log_id).or_default();
                promised.mark = promised.mark.min(Index(from.0.saturating_sub(1)));
                promised.truncations.extend(is_newest.then_some((number, from)));
            }
            6 => {
                let closed = long(9)?;
                let promised = self.logs.entry(log_id).or_default();
                promised.install = promised.install.take().filter(|(number, _)| *number != closed);
                promised.truncations.retain(|(number, _)| *number != closed);
            }
            7 | 8 | 15 | 16 => {
                let offset = i64::from_le_bytes(record.get(9..17)?.try_into().ok()?);
                let (index, commit) = (Index(long(17)?), Index(long(49)?));
                let promised = self.logs.entry(log_id).or_default();
                // A snapshot has the leader's segments, whose first one may begin before this replica's did.
                promised.start = if is_newest && matches!(record[0], 8 | 16) { index } else { promised.start.max(index) };
                promised.start_offset = promised.start_offset.max(Offset(offset));
                promised.mark = promised.mark.max(commit);
                promised.commit = promised.commit.max(commit);
                self.started.push(log_id);
                if matches!(record[0], 8 | 16) {
                    let count = usize::try_from(u32::from_le_bytes(record.get(73..77)?.try_into().ok()?)).ok()?;
                    let bases = record
                        .get(77..77 + 32 * count)?
                        .chunks_exact(32)
                        .map(|range| [&range[..8], &range[8..16]].map(|field| field.try_into().expect("eight bytes")))
                        .map(|[offset, index]| (Offset(i64::from_le_bytes(offset)), Index(u64::from_le_bytes(index))));
                    let number = long(65)?;
                    // The snapshot replaces the entries that earlier truncations would drop.
                    promised.truncations.retain(|(open, _)| *open > number);
                    // A checkpoint repeats the record.
                    let is_news = promised.install.as_ref().is_none_or(|(open, _)| *open != number);
                    promised.install = Some((number, bases.collect()));
                    if is_news {
                        self.installed.push(log_id);
                    }
                }
            }
            10 | 11 => {
                let promised = self.logs.entry(log_id).or_default();
                (promised.is_forgetful, promised.is_asking) = (record[0] == 10 && *record.get(9)? != 0, false);
            }
            22 => {
                let promised = self.logs.get_mut(&log_id)?;
                promised.empty();
                promised.is_asking = is_newest;
            }
            _ => {}
        }
        Some(())
    }
}

/// The name that a start will give to a file: an installed copy becomes a segment, a segment of the replaced log gets no name.
/// Read the meta files first.
pub(super) fn name_to_be(promised: Option<&Promised>, file: FileName, files: &[(FileName, &[u8], u64)]) -> Option<FileName> {
    let Some((_, bases)) = promised.and_then(|promised| promised.install.as_ref()) else { return Some(file) };
    match file {
        FileName::Segment { log_id, base_offset, base_index } => {
            let is_copy = |other: &FileName| *other == FileName::Copy { log_id, base_offset, base_index };
            let is_replaced = !bases.contains(&(base_offset, base_index)) || files.iter().any(|(other, ..)| is_copy(other));
            (!is_replaced).then_some(file)
        }
        FileName::Copy { log_id, base_offset, base_index } if bases.contains(&(base_offset, base_index)) => {
            Some(FileName::Segment { log_id, base_offset, base_index })
        }
        FileName::Copy { .. }
        | FileName::Archive { .. }
        | FileName::Producers { .. }
        | FileName::Index { .. }
        | FileName::Meta(_) => Some(file),
    }
}

/// The record of the frame at this position.
fn frame_at(salt: u64, data: &[u8], from: Parsed) -> Option<&[u8]> {
    let at = from.at;
    let header = data.get(at..at + FRAME)?;
    let length = usize::try_from(u32::from_le_bytes(header[0..4].try_into().ok()?)).ok()?;
    let end = at + FRAME + length;
    let covered = data.get(at + 8..end)?;
    let crc = u32::from_le_bytes(header[4..8].try_into().ok()?);
    let sequence = u64::from_le_bytes(header[8..16].try_into().ok()?);
    let folded = keyed(salt, &[u64::from(crc32c(covered)), u64::try_from(covered.len()).ok()?]);
    let is_frame = length > 0 && sequence == from.frames && u32::try_from(folded >> 32).ok()? == crc;
    is_frame.then(|| &data[at + FRAME..end])
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A mirror that knows the voters of one log.
    pub(crate) fn with_voters(log_id: u64, voters: &[i32]) -> MetaMirror {
        let voters = voters.iter().map(|v| BrokerId(*v)).collect();
        let promised = Promised { term: Term(1), voters, ..Promised::default() };
        MetaMirror { logs: SortedMap::from([(LogId(log_id), promised)]), ..MetaMirror::default() }
    }

    fn frame(salt: u64, sequence: u64, record: &[u8]) -> Vec<u8> {
        let mut covered = sequence.to_le_bytes().to_vec();
        covered.extend([0_u8; 8]);
        covered.extend(record);
        let folded = keyed(salt, &[u64::from(crc32c(&covered)), u64::try_from(covered.len()).expect("small")]);
        let mut out = u32::try_from(record.len()).expect("small").to_le_bytes().to_vec();
        out.extend(u32::try_from(folded >> 32).expect("half").to_le_bytes());
        out.extend(covered);
        out
    }

    fn vote(log_id: u64, term: u64, vote: i32) -> Vec<u8> {
        let mut record = vec![2];
        record.extend(log_id.to_le_bytes());
        record.extend(term.to_le_bytes());
        record.extend(vote.to_le_bytes());
        record
    }

    /// A meta file with the record that a copy with this base index replaces a log.
    pub(crate) fn installing(log_id: u64, base_index: u64) -> Vec<u8> {
        let mut record = vec![8];
        // Log, start (offset, index, base offset, term, chain), last entry, producers' file, number.
        for field in [log_id, 0, base_index, 0, 1, 0, base_index, 0, 1] {
            record.extend(field.to_le_bytes());
        }
        record.extend(1_u32.to_le_bytes());
        for field in [0, base_index, 61, 0] {
            record.extend(field.to_le_bytes());
        }
        let mut data = vec![0_u8; HEADER];
        data.extend(frame(0, 0, &record));
        data
    }

    #[test]
    fn durable_votes_are_read_and_torn_ones_are_not() {
        let mut data = vec![0_u8; HEADER];
        data[16] = 9;
        data.extend(frame(9, 0, &vote(3, 5, 1)));
        let one = data.len();
        data.extend(frame(9, 1, &vote(3, 6, -1)));
        let mut mirror = MetaMirror::default();
        mirror.synced(0, &data[..one + 5]);
        assert_eq!(mirror.log(LogId(3)).map(|p| (p.term, p.vote)), Some((Term(5), Some(BrokerId(1)))));
        mirror.synced(0, &data);
        assert_eq!(mirror.log(LogId(3)).map(|p| (p.term, p.vote)), Some((Term(6), None)));
        let last = data.len() - 1;
        data.extend(frame(9, 2, &vote(3, 7, 2)));
        data[last + 20] ^= 1;
        mirror.synced(0, &data);
        assert_eq!(mirror.log(LogId(3)).map(|p| p.term), Some(Term(6)));
    }
    #[test]
    fn a_start_never_goes_back() {
        let start = |offset: i64, index: u64| {
            let mut record = vec![7];
            record.extend(3_u64.to_le_bytes());
            record.extend(offset.to_le_bytes());
            record.extend(index.to_le_bytes());
            record.extend([0; 24]);
            record.extend(9_u64.to_le_bytes());
            record
        };
        let mut data = vec![0_u8; HEADER];
        data.extend(frame(0, 0, &start(5, 4)));
        data.extend(frame(0, 1, &start(4, 3)));
        let mut mirror = MetaMirror::default();
        mirror.synced(0, &data);
        let seen = mirror.log(LogId(3)).map(|p| (p.start, p.start_offset, p.mark));
        assert_eq!(seen, Some((Index(4), Offset(5), Index(9))));
    }

    #[test]
    fn a_checkpoint_ends_the_installs_that_it_does_not_repeat() {
        let mut mirror = MetaMirror::default();
        let is_open = |mirror: &MetaMirror| mirror.log(LogId(3)).is_some_and(|promised| promised.install.is_some());
        mirror.synced(0, &installing(3, 5));
        mirror.synced(1, &installing(3, 5));
        mirror.synced(2, &[0; 100]);
        assert!(is_open(&mirror));
        mirror.synced(3, &[vec![0_u8; HEADER], frame(0, 0, &vote(3, 5, 1))].concat());
        assert!(!is_open(&mirror));
    }

    #[test]
    fn an_incomplete_checkpoint_promises_nothing() {
        let mut data = vec![0_u8; HEADER];
        data[16] = 9;
        data[24] = 2; // frames of the checkpoint
        data.extend(frame(9, 0, &vote(3, 5, 1)));
        let mut mirror = MetaMirror::default();
        mirror.synced(4, &data);
        assert_eq!(mirror.log(LogId(3)), None);
        data.extend(frame(9, 1, &vote(4, 6, 2)));
        mirror.synced(4, &data);
        assert_eq!(mirror.log(LogId(3)).map(|p| p.term), Some(Term(5)));
        assert_eq!(mirror.log(LogId(4)).map(|p| p.term), Some(Term(6)));
    }
}
