//! [`Unpacking`]: the pace at which the main loop unpacks large batches for dead letters, so that it keeps its time for clients.
//!
//! All share partitions of a broker wait in one line. One that is not ready in its turn delays the others only for a moment.

use super::Key;
use crate::limits::DEAD_LETTER_SOURCE_BYTES_MAX;
use crate::time::Instant;

const BYTES_PER_MS: usize = 16 * 1024;
/// Milliseconds by which each place in the line comes before the next one.
const PLACE_MS: u64 = 250;

#[derive(Debug, Default)]
pub(super) struct Unpacking {
    /// When the first in the line may go on.
    free_at: Instant,
    line: Vec<Key>,
}

impl Unpacking {
    /// When this share partition may unpack a large batch.
    pub(super) fn turn_of(&self, key: &Key) -> Instant {
        self.free_at.plus_ms(PLACE_MS * self.line.iter().take_while(|other| *other != key).count() as u64)
    }

    /// Joins the line, and returns the time of the turn.
    pub(super) fn wait(&mut self, key: &Key) -> Instant {
        if !self.line.contains(key) {
            self.line.push(key.clone());
        }
        self.turn_of(key)
    }

    pub(super) fn leave(&mut self, key: &Key) {
        self.line.retain(|other| other != key);
    }

    /// A share partition has unpacked so many bytes.
    pub(super) fn pay(&mut self, now: Instant, bytes: usize) {
        if bytes > DEAD_LETTER_SOURCE_BYTES_MAX {
            self.free_at = self.free_at.max(now.plus_ms((bytes / BYTES_PER_MS) as u64));
        }
    }
}
