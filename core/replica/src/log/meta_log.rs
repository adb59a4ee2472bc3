//! The *meta log* is one small local file in which a broker records the Raft terms, votes, replica sets and truncations of all
//! its logs. It is not the cluster's metadata log.
//!
//! The broker writes all records of one pass of its main loop to the meta log with one append. Each file of the meta log begins
//! with a checkpoint of the whole state. When a file is full, the broker begins the next one, and deletes the old file once the
//! new checkpoint is durable. This module only stores the records, and does not run Raft.
//!
//! The diagram shows a file of the meta log with its byte positions. All numbers are little-endian:
//!
//! ```text
//!  0        8         12       16       24          28       32
//!  | magic  | version | number | salt   | records   | CRC    | frames…
//!  |OTTLMETA| u32 = 1 | u32    | u64    | u32       | 0..28  |
//!
//!  a frame:
//!  0        4        8          16        24
//!  | length | CRC    | sequence | durable | record…
//!  | u32    | u32    | u64      | u64     | `length` bytes
//! ```
//!
//! Each record of the meta log is in one *frame*. The fields mean:
//! - `records`: the number of frames in the checkpoint. The broker ignores a file that lacks any of them.
//! - `salt`: a random number that is part of every frame's CRC, so that a frame of another file never fits.
//! - `sequence`: the number of the frame in the file, from 0, without gaps.
//! - `durable`: how many frames were known to be durable when this one was written. If a damaged frame was among them, the damage
//!   is real, and not just a write that a crash interrupted.
//! - A frame's CRC field is the upper half of a hash of the salt, and of the CRC-32C and the length of the rest of the frame.
//!
//! Invariant: the appends to the meta log become durable in their order, also across files.

mod relay;

pub use relay::MetaRound;
use relay::Relay;

use super::meta_state::{MetaRecord, MetaState};
use crate::disk::FileName;
use crate::ids::{DiskId, LogId};
use crate::random::keyed;
use bytes::{BufMut, Bytes, BytesMut};
use crc_fast::crc32_iscsi as crc32c;
use std::collections::VecDeque;

const MAGIC: &[u8; 8] = b"OTTLMETA";
const VERSION: u32 = 1;
const HEADER_BYTES: usize = 32;
const FRAME_BYTES: usize = 24;
/// Bound for one record. The longest label and list of voters stay far below.
const RECORD_BYTES_MAX: usize = 1 << 20;
/// Logs in one `Forgotten` record, so that it stays below the bound.
const FORGOTTEN_MAX: usize = 10_000;

/// An append for the host to perform.
#[derive(Debug)]
pub(crate) struct MetaAppend {
    pub file: FileName,
    pub position: u64,
    pub data: Bytes,
}

#[derive(Debug)]
struct Flight {
    id: DiskId,
    round: u64,
    /// Number of the file, and of its frames after this append.
    file: u32,
    sequence: u64,
    is_durable: bool,
}

/// Writes the meta log.
#[derive(Debug)]
pub(crate) struct MetaLog {
    state: MetaState,
    seed: u64,
    bytes_max: u64,
    file: u32,
    salt: u64,
    position: u64,
    sequence: u64,
    sequence_durable: u64,
    buffer: BytesMut,
    /// Whether a group waits for the records in the buffer.
    is_urgent: bool,
    must_start_file: bool,
    /// Number of the round whose records are being collected.
    round: u64,
    round_durable: u64,
    flights: VecDeque<Flight>,
    /// Files to delete when this round is durable.
    old: Vec<(u64, FileName)>,
    /// The round that has the format level, until the host knows of it.
    level_round: Option<u64>,
    /// Only in a shard other than the first, which writes no file.
    relay: Option<Relay>,
    /// Only in shard 0: the logs of the other shards.
    others: MetaState,
    /// Rounds of this log, each with a shard and its round that is durable then.
    relayed: VecDeque<(u64, u8, u64)>,
}

impl MetaLog {
    /// Continues from `state`. The first flush starts file `number`, and the `old` files are deleted when that is durable.
    pub(crate) fn new(state: MetaState, number: u32, old: Vec<FileName>, seed: u64, bytes_max: u64) -> MetaLog {
        let round = 1;
        MetaLog {
            state,
            seed,
            bytes_max,
            file: number,
            salt: 0,
            position: 0,
            sequence: 0,
            sequence_durable: 0,
            buffer: BytesMut::new(),
            is_urgent: true,
            must_start_file: true,
            round,
            round_durable: 0,
            flights: VecDeque::new(),
            old: old.into_iter().map(|file| (round, file)).collect(),
            level_round: Some(round),
            relay: None,
            others: MetaState::default(),
            relayed: VecDeque::new(),
        }
    }

    pub(crate) fn state(&self) -> &MetaState {
        &self.state
    }

    /// Forgets removed logs that no command can create again.
    pub(crate) fn forget_removed(&mut self, is_gone: impl Fn(&LogId) -> bool) {
        let gone: Vec<LogId> = self.state.removed.iter().copied().filter(is_gone).collect();
        for logs in gone.chunks(FORGOTTEN_MAX) {
            self.record_lazily(&MetaRecord::Forgotten { logs: logs.to_vec() });
        }
    }

    /// Adds a record that a group waits for. It is durable when the returned round is.
    pub(crate) fn record(&mut self, record: &MetaRecord) -> u64 {
        self.is_urgent = true;
        self.add(record);
        self.round
    }

    /// Adds a record that no group waits for. It is written with the next urgent one, or after [`MetaLog::hurry`].
    pub(crate) fn record_lazily(&mut self, record: &MetaRecord) {
        self.add(record);
    }

    fn add(&mut self, record: &MetaRecord) {
        self.state.apply(record);
        match &mut self.relay {
            Some(relay) => relay.records.push(record.clone()),
            None => self.put(record),
        }
    }

    fn put(&mut self, record: &MetaRecord) {
        if !self.must_start_file {
            put_frame(&mut self.buffer, self.salt, self.sequence, self.sequence_durable, record);
            self.sequence += 1;
        }
    }

    /// Whether the buffer has records.
    pub(crate) fn has_lazy(&self) -> bool {
        !self.buffer.is_empty() || self.relay.as_ref().is_some_and(|relay| !relay.records.is_empty())
    }

    /// Continues in a new file with the next flush, so that damage in the present one does no harm.
    pub(crate) fn renew(&mut self) {
        if self.relay.is_none() && !core::mem::replace(&mut self.must_start_file, true) {
            self.old.push((self.round, FileName::Meta(self.file)));
            self.file += 1;
        }
        self.is_urgent = true;
    }

    /// Makes the records in the buffer urgent.
    pub(crate) fn hurry(&mut self) {
        self.is_urgent = true;
    }

    /// Whether [`MetaLog::flush`] would return an append.
    pub(crate) fn wants_flush(&self) -> bool {
        self.is_urgent && (self.must_start_file || self.has_lazy())
    }

    /// The append of this round. The host reports its completion under `id`.
    pub(crate) fn flush(&mut self, id: DiskId) -> Option<MetaAppend> {
        if !self.wants_flush() || self.relay_round() {
            return None;
        }
        if !self.must_start_file && self.position + self.buffer.len() as u64 > self.bytes_max {
            self.renew();
        }
        if self.must_start_file {
            self.start_file();
        }
        // A buffer that stayed would keep the size of the largest checkpoint.
        let data = core::mem::take(&mut self.buffer).freeze();
        let append = MetaAppend { file: FileName::Meta(self.file), position: self.position, data };
        self.position += append.data.len() as u64;
        let flight = Flight { id, round: self.round, file: self.file, sequence: self.sequence, is_durable: false };
        self.flights.push_back(flight);
        self.round += 1;
        self.is_urgent = false;
        Some(append)
    }

    /// Replaces the buffer by a header and a checkpoint. The state already includes the records of the buffer.
    fn start_file(&mut self) {
        let mut records = self.state.checkpoint();
        records.extend(self.others.checkpoint());
        self.salt = keyed(self.seed, &[0x4d45_5441, u64::from(self.file), self.round]);
        self.position = 0;
        self.sequence = 0;
        self.sequence_durable = 0;
        self.buffer.clear();
        self.buffer.put_slice(MAGIC);
        self.buffer.put_u32_le(VERSION);
        self.buffer.put_u32_le(self.file);
        self.buffer.put_u64_le(self.salt);
        self.buffer.put_u32_le(u32::try_from(records.len()).expect("a broker has fewer logs than that"));
        let crc = crc32c(&self.buffer[..]);
        self.buffer.put_u32_le(crc);
        for record in &records {
            put_frame(&mut self.buffer, self.salt, self.sequence, 0, record);
            self.sequence += 1;
        }
        self.must_start_file = false;
        // Else a checkpoint that fills a file would start a new file in each round.
        self.bytes_max = self.bytes_max.max(2 * self.buffer.len() as u64);
    }

    /// An append of the meta log is durable. Returns whether a further round is durable.
    pub(crate) fn durable(&mut self, id: DiskId) -> bool {
        let before = self.round_durable;
        for flight in &mut self.flights {
            flight.is_durable |= flight.id == id;
        }
        while self.flights.front().is_some_and(|flight| flight.is_durable) {
            let flight = self.flights.pop_front().expect("looked at above");
            self.round_durable = flight.round;
            if flight.file == self.file {
                self.sequence_durable = flight.sequence;
            }
        }
        self.round_durable > before
    }

    /// The last round that has a record for which a group waits.
    pub(crate) fn round_awaited(&self) -> u64 {
        self.round - u64::from(!self.wants_flush())
    }

    /// The last round whose records are all durable.
    pub(crate) fn round_durable(&self) -> u64 {
        self.round_durable
    }

    /// Records a higher format level.
    pub(crate) fn record_level(&mut self, level: u16) {
        if self.relay.is_some() {
            // Shard 0 has recorded it before this shard heard of it.
            return self.state.level = level;
        }
        self.level_round = Some(self.record(&MetaRecord::Level { level }));
    }

    /// The format level, once after it has become durable.
    pub(crate) fn take_level(&mut self) -> Option<u16> {
        self.level_round.take_if(|round| *round <= self.round_durable).map(|_| self.state.level).filter(|level| *level > 0)
    }

    /// Takes out the old files that can be deleted.
    pub(crate) fn take_old_files(&mut self) -> Vec<FileName> {
        let durable = self.round_durable;
        let mut files = Vec::new();
        self.old.retain(|(round, file)| {
            let is_needed = *round > durable;
            if !is_needed {
                files.push(*file);
            }
            is_needed
        });
        files
    }
}

fn put_frame(out: &mut BytesMut, salt: u64, sequence: u64, durable: u64, record: &MetaRecord) {
    let start = out.len();
    out.put_bytes(0, 8);
    out.put_u64_le(sequence);
    out.put_u64_le(durable);
    record.encode(out);
    let length = out.len() - start - FRAME_BYTES;
    assert!(length <= RECORD_BYTES_MAX, "a record of {length} bytes");
    let crc = frame_crc(salt, &out[start + 8..]);
    out[start..start + 4].copy_from_slice(&u32::try_from(length).expect("bounded above").to_le_bytes());
    out[start + 4..start + 8].copy_from_slice(&crc.to_le_bytes());
}

fn frame_crc(salt: u64, bytes: &[u8]) -> u32 {
    let folded = keyed(salt, &[u64::from(crc32c(bytes)), bytes.len() as u64]);
    u32::try_from(folded >> 32).expect("half of 64 bits")
}

/// Why the file can't be used.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum MetaFault {
    /// The checkpoint is incomplete. The broker uses the file before this one.
    Unfinished,
    /// Durable records are damaged. Describes the damage in one sentence.
    Corrupt(String),
}

/// Decodes a file of the meta log and returns the resulting state. Ignores a torn tail.
pub(crate) fn read_meta_file(number: u32, bytes: &Bytes) -> Result<MetaState, MetaFault> {
    if bytes.len() < HEADER_BYTES || &bytes[..8] != MAGIC {
        return Err(MetaFault::Unfinished);
    }
    let word = |at: usize| u32::from_le_bytes(bytes[at..at + 4].try_into().expect("four bytes"));
    if crc32c(&bytes[..28]) != word(28) {
        return Err(MetaFault::Unfinished);
    }
    if word(8) != VERSION || word(12) != number {
        return Err(MetaFault::Corrupt(format!("meta file {number} has version {} and calls itself {}", word(8), word(12))));
    }
    let salt = u64::from_le_bytes(bytes[16..24].try_into().expect("eight bytes"));
    let checkpoint = u64::from(word(24));
    let mut state = MetaState::default();
    let (mut at, mut sequence) = (HEADER_BYTES, 0);
    while let Some(frame) = frame_at(salt, bytes, at).filter(|frame| frame.sequence == sequence) {
        let Some(record) = MetaRecord::decode(frame.record) else {
            return Err(MetaFault::Corrupt(format!("meta file {number} position {at}: a record of an unknown form")));
        };
        state.apply(&record);
        at = frame.end;
        sequence += 1;
    }
    // If a later frame says that the unreadable one was durable, this is no torn tail.
    let behind = (at + 1..bytes.len()).filter_map(|at| frame_at(salt, bytes, at));
    if let Some(frame) = behind.into_iter().find(|frame| frame.durable > sequence) {
        return Err(MetaFault::Corrupt(format!(
            "meta file {number} position {at}: record {sequence} is not readable, but record {} says that it was durable",
            frame.sequence
        )));
    }
    if sequence < checkpoint { Err(MetaFault::Unfinished) } else { Ok(state) }
}

struct Frame {
    sequence: u64,
    durable: u64,
    record: Bytes,
    end: usize,
}

fn frame_at(salt: u64, bytes: &Bytes, at: usize) -> Option<Frame> {
    let header = bytes.get(at..at + FRAME_BYTES)?;
    let length = usize::try_from(u32::from_le_bytes(header[0..4].try_into().expect("four bytes"))).ok()?;
    if length == 0 || length > RECORD_BYTES_MAX {
        return None;
    }
    let end = at + FRAME_BYTES + length;
    let covered = bytes.get(at + 8..end)?;
    let crc = u32::from_le_bytes(header[4..8].try_into().expect("four bytes"));
    if frame_crc(salt, covered) != crc {
        return None;
    }
    let sequence = u64::from_le_bytes(header[8..16].try_into().expect("eight bytes"));
    let durable = u64::from_le_bytes(header[16..24].try_into().expect("eight bytes"));
    Some(Frame { sequence, durable, record: bytes.slice(at + FRAME_BYTES..end), end })
}
