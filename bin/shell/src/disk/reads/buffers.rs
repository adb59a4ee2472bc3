//! [`Buffers`]: reuses the memory of large reads, because clearing a new buffer takes as long as the read.

use super::SMALL_BYTES_MAX;
use super::blocks::{BLOCK_BYTES_MAX, BLOCKS_MAX};
use bytes::{Bytes, BytesMut};
use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Enough for all blocks and a few responses.
const BUFFERS_MAX: usize = BLOCKS_MAX + 4;

/// The buffers of the last reads, the newest first. Each is free again when its block is dropped and its responses are written.
#[derive(Debug, Default)]
pub(super) struct Buffers(Mutex<VecDeque<Bytes>>);

impl Buffers {
    /// Lets `read` fill up to `length` bytes of a buffer that has at most a quarter more. `read` returns their number.
    pub fn fill(&self, length: usize, read: impl FnOnce(&mut [u8]) -> usize) -> Bytes {
        let mut buffer = self.take(length).unwrap_or_else(|| BytesMut::zeroed(length + length / 8));
        let count = read(&mut buffer[..length]);
        let buffer = buffer.freeze();
        if (SMALL_BYTES_MAX.into()..=BLOCK_BYTES_MAX).contains(&(length as u64)) {
            let mut buffers = self.lock();
            buffers.push_front(buffer.clone());
            buffers.truncate(BUFFERS_MAX);
        }
        buffer.slice(..count)
    }

    pub fn free(&self) {
        self.lock().clear();
    }

    fn take(&self, length: usize) -> Option<BytesMut> {
        let mut buffers = self.lock();
        let at =
            buffers.iter().position(|buffer| buffer.is_unique() && (length..=length + length / 4).contains(&buffer.len()))?;
        buffers.remove(at)?.try_into_mut().ok()
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<Bytes>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_free_buffer_is_used_again_and_few_are_kept() {
        let buffers = Buffers::default();
        let read = |number: usize| buffers.fill(200_000 + number, |buffer| buffer.len());
        (0..50).map(read).for_each(drop);
        assert_eq!(buffers.lock().len(), 1);
        let _responses: Vec<Bytes> = (0..50).map(read).collect();
        assert_eq!(buffers.lock().len(), BUFFERS_MAX);
    }
}
