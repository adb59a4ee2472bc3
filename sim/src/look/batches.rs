//! Reads the record batches in requests, frames and files, to describe them and to recognise a record again.
//!
//! The simulator's reader of record batches accepts any bytes, because injected faults damage them. It stops at the first batch
//! that it can't parse.

use super::names::{offsets, plural};
use crate::batch::crc32c;
use ottla_core::ids::Term;
use ottla_core::record::{BatchHeader, EndMarker, PrivateKind, decode_private, decompress_body, each_record};

/// A decompressed batch of a simulated client is far smaller.
const BODY_BYTES_MAX: usize = 16 << 20;
/// Characters of a value in a sentence.
const VALUE_CHARS_MAX: usize = 24;

/// One whole batch.
#[derive(Clone, Copy)]
pub(crate) struct Batch<'a> {
    pub(crate) header: BatchHeader,
    bytes: &'a [u8],
}

/// The whole batches at the start of `data`.
pub(crate) fn batches(data: &[u8]) -> Vec<Batch<'_>> {
    let (mut rest, mut found) = (data, Vec::new());
    while let Ok(header) = BatchHeader::parse(rest)
        && let Some((bytes, after)) = rest.split_at_checked(header.total_len())
    {
        found.push(Batch { header, bytes });
        rest = after;
    }
    found
}

impl Batch<'_> {
    /// The term of the leader that appended it.
    pub(crate) fn term(&self) -> Term {
        self.header.partition_leader_epoch.term()
    }

    pub(crate) fn records(&self) -> usize {
        usize::try_from(self.header.record_count).unwrap_or(0)
    }

    /// A checksum of its records. Unlike the CRC, it stays the same when a broker recompresses the batch or sets its time.
    pub(crate) fn fingerprint(&self) -> u32 {
        let body = self.bytes.get(BatchHeader::SIZE..).unwrap_or_default();
        let plain = self.header.codec().ok().and_then(|codec| decompress_body(codec, body, BODY_BYTES_MAX).ok());
        crc32c(plain.as_deref().unwrap_or(body))
    }

    /// Describes its record at this offset, if it has one.
    pub(crate) fn record_at(&self, offset: i64) -> Option<String> {
        if !(self.header.base_offset.0..self.header.offset_end().0).contains(&offset) {
            return None;
        }
        if let Some(marker) = self.marker() {
            return Some(marker);
        }
        let mut found = None;
        each_record(self.bytes, &self.header, |at, record| {
            if at.0 == offset {
                found = Some(record.value.map_or("a tombstone".into(), value));
            }
            found.is_none()
        });
        found
    }

    fn marker(&self) -> Option<String> {
        let marker = EndMarker::parse(self.bytes).filter(|_| self.header.is_control())?;
        Some(format!("the {} marker of producer {}", if marker.is_commit { "commit" } else { "abort" }, marker.producer_id))
    }
}

/// Simulated clients send numbers, padded with zeros. Coordinators write binary values.
fn value(bytes: &[u8]) -> String {
    match std::str::from_utf8(bytes).ok().filter(|text| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())) {
        Some(digits) => {
            let short: String = digits.trim_start_matches('0').chars().take(VALUE_CHARS_MAX).collect();
            format!("the value {}", if short.is_empty() { "0" } else { &short })
        }
        None => format!("a value of {}", plural(bytes.len(), "byte")),
    }
}

/// Describes the entries of a log: `offsets 4-6`, `a command`.
pub(crate) fn describe(data: &[u8]) -> String {
    let all = batches(data);
    let (private, public): (Vec<Batch<'_>>, Vec<Batch<'_>>) = all.iter().partition(|batch| batch.header.is_private());
    match (public.as_slice(), private.as_slice()) {
        ([], []) => plural(data.len(), "byte"),
        ([], [one]) => match decode_private(one.bytes).map(|(kind, _)| kind) {
            Ok(PrivateKind::Noop) => "a new leader's first entry".into(),
            Ok(PrivateKind::Command) => "a command".into(),
            Ok(PrivateKind::LogStart) => "a new log start".into(),
            Ok(PrivateKind::Compact) => "an order to compact".into(),
            Ok(PrivateKind::ConfChange) | Err(_) => "an entry without records".into(),
        },
        ([], several) => format!("{} entries without records", several.len()),
        ([first, rest @ ..], _) => {
            let range = offsets(first.header.base_offset.0, rest.last().unwrap_or(first).header.offset_end().0);
            first.marker().filter(|_| rest.is_empty()).map_or(range.clone(), |marker| format!("{range} ({marker})"))
        }
    }
}
