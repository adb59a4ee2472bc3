//! [`Slices`]: the byte buffers that still have to be written to a socket. One vectored write may send only a part of them.

use bytes::{Buf, Bytes};
use ottla_net::limits::WRITE_SLICES;
use std::collections::VecDeque;
use std::io::{self, IoSlice};

/// The slices in their order. None of them is empty.
pub struct Slices(VecDeque<Bytes>);

impl From<Vec<Bytes>> for Slices {
    fn from(mut slices: Vec<Bytes>) -> Slices {
        slices.retain(|slice| !slice.is_empty());
        Slices(slices.into())
    }
}

impl Slices {
    /// Whether all is written.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// As many slices as one system call takes.
    pub fn views(&self) -> Vec<IoSlice<'_>> {
        self.0.iter().take(WRITE_SLICES).map(|slice| IoSlice::new(slice)).collect()
    }

    /// Drops the bytes that a write has taken. A write that takes none is an error.
    pub fn advance(&mut self, mut written: usize) -> io::Result<()> {
        if written == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
        while let Some(first) = self.0.front_mut() {
            if written < first.len() {
                first.advance(written);
                break;
            }
            written -= first.len();
            self.0.pop_front();
        }
        Ok(())
    }
}
