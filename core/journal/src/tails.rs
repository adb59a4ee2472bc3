//! [`Tails`]: appends that the journal has taken, and that are not in their segments yet. One write for many small appends costs
//! a fraction of one for each.
//!
//! Invariant: a log has at most one tail, which begins at the end of a segment.

use crate::Host;
use crate::frame::length_of;
use bytes::Bytes;
use ottla_base::disk::FileName;
use ottla_base::ids::LogId;
use ottla_base::log_map::LogMap;

#[derive(Debug)]
struct Tail {
    file: FileName,
    position: u64,
    /// A copy, because a slice would keep its whole request in memory.
    data: Vec<u8>,
}

/// The tails of a data folder.
#[derive(Debug, Default)]
pub(crate) struct Tails {
    logs: LogMap<Tail>,
    bytes: usize,
}

impl Tails {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn logs(&self) -> Vec<LogId> {
        self.logs.keys().copied().collect()
    }

    /// Whether a file lacks bytes before `end`.
    pub fn lacks(&self, log_id: LogId, file: FileName, end: u64) -> bool {
        self.logs.get(&log_id).is_some_and(|tail| tail.file == file && tail.position < end)
    }

    /// Keeps an append. False if the log's tail has to be written first.
    pub fn add(&mut self, log_id: LogId, (file, position): (FileName, u64), data: &[Bytes], piece_bytes: usize) -> bool {
        let tail = self.logs.get_or_insert_with(log_id, || Tail { file, position, data: Vec::new() });
        let length = length_of(data);
        let fits =
            (tail.file, tail.position + tail.data.len() as u64) == (file, position) && tail.data.len() + length <= piece_bytes;
        if fits {
            // Few steps of growth, because each one copies.
            tail.data.reserve((tail.data.len() + length).next_power_of_two() - tail.data.len());
            data.iter().for_each(|part| tail.data.extend_from_slice(part));
            self.bytes += length;
        }
        fits
    }

    /// Writes the tail of a log, if it has one. False if the volume is full.
    pub fn write(&mut self, log_id: LogId, host: &mut dyn Host) -> bool {
        let Some(Tail { file, position, data }) = self.logs.remove(&log_id) else { return true };
        let data = Bytes::from(data);
        let is_written = host.write(file, position, std::slice::from_ref(&data));
        if is_written {
            self.bytes -= data.len();
        } else {
            self.logs.insert(log_id, Tail { file, position, data: data.into() });
        }
        is_written
    }
}
