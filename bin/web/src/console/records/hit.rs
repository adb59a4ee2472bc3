//! [`Hit`]: a record that matches a search in the console, with its partition and offset.
//!
//! A search keeps a copy of the encoded bytes of each matching record (a `Hit`), so that it can free the record's batch. It does
//! not decode the copy, so even a record with a million headers takes only its encoded size in memory.

use ottla_core::record::{Record, Records};

/// A match.
#[derive(Debug)]
pub struct Hit {
    pub partition: i32,
    pub offset: i64,
    /// Milliseconds since 1970.
    pub timestamp: i64,
    /// `commit` or `abort`, if the record ends a transaction.
    pub marker: Option<&'static str>,
    /// Whether the record arrived after the search began.
    pub is_live: bool,
    /// One record, which [`take_record`] has read.
    pub bytes: Vec<u8>,
}

impl Hit {
    /// The key, the value and the headers.
    pub fn record(&self) -> Record<'_> {
        take_record(&mut &self.bytes[..]).expect("the scan has read these bytes").0
    }

    /// The bytes of memory that it takes.
    pub fn weight(&self) -> usize {
        2 * size_of::<Hit>() + self.bytes.len()
    }
}

/// Takes the first record of a batch's body, with its bytes. `None` if it is malformed.
pub fn take_record<'a>(body: &mut &'a [u8]) -> Option<(Record<'a>, &'a [u8])> {
    // The record begins with the length of its rest, as a zigzag varint.
    let digits = 1 + body.iter().take(5).position(|byte| *byte < 0x80)?;
    let zigzag = body[..digits].iter().rev().fold(0u64, |number, byte| number << 7 | u64::from(byte & 0x7f));
    let bytes;
    (bytes, *body) = body.split_at_checked(digits + usize::try_from(zigzag / 2).ok()?)?;
    Some((Records::new(bytes, 1).next()?.ok()?, bytes))
}
