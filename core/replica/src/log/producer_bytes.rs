//! The binary form of the producer state, in snapshots and in the file beside the segments.
//!
//! The encoded producer state is little-endian. It has the version (u32, 2), a CRC-32C of the rest (u32), and the greatest
//! timestamp of the log (i64). Two lists follow: the producers and the aborted transactions. Each list begins with its length in
//! bytes (u32), and each item begins with its own length (u16). The decoder skips unknown bytes after the fields that it knows,
//! so a later release can add fields.
//!
//! ```text
//! producers: id i64, epoch i16, time of its last entry i64, first offset of its open transaction i64 (-1: none),
//!            number of batches u8, and each batch, oldest first:
//!                index u64, base offset i64, first sequence i32, last sequence i32, timestamp i64
//!            whether a marker is known u8, and if so:
//!                index u64, offset i64, timestamp i64, epoch i16, coordinator epoch i32
//! aborted:   producer i64, first offset i64, offset of the marker i64, last stable offset i64
//! ```
//!
//! From level 5 on, sections may follow: a tag (u8), a length (u32), and so many bytes. `remote_log` has the section `R`, and
//! `import_stage` has `I`.
//!
//! Earlier releases drop a state without producers, and with it the aborted transactions. So if only those are left, the list of
//! producers has a placeholder without batches or a marker. The decoder leaves it out.
//!
//! Version 1 of the encoded producer state had no transactions and no length fields. The producers directly followed the log's
//! greatest timestamp. Each had its id, its epoch, the time of its last entry, the number of its batches, and the batches.

use super::import_stage::{self, ImportStage};
use super::producer_table::{AbortedTransaction, ProducerRules, ProducerTable};
use super::producer_window::{ProducedBatch, ProducerStatus, ProducerWindow, TransactionEnd};
use super::remote_log::{self, RemoteLog};
use crate::ids::{Index, Offset};
use crate::limits::{BATCHES_PER_PRODUCER, PRODUCERS_PER_PARTITION_MAX};
use crate::sorted::SortedMap;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use crc_fast::crc32_iscsi as crc32c;
use std::collections::VecDeque;

const VERSION: u32 = 2;
const WITHOUT_TRANSACTIONS: u32 = 1;
const HEADER_BYTES: usize = 8;
/// The controller never gives out this producer id.
const PLACEHOLDER_ID: i64 = i64::MAX;

fn placeholder() -> ProducerWindow {
    ProducerWindow::new(ProducerStatus::new(0), 0)
}

/// Encodes the table.
#[doc(hidden)]
pub fn encode_producers(table: &ProducerTable) -> Bytes {
    let mut out = BytesMut::new();
    out.put_u32_le(VERSION);
    out.put_u32_le(0);
    out.put_i64_le(table.time_ms());
    let placeholder = (table.iter().next().is_none() && !table.is_empty()).then(placeholder);
    let producers = table.iter().chain(placeholder.iter().map(|window| (PLACEHOLDER_ID, window)));
    put_list(&mut out, producers, |out, (id, window)| put_producer(out, id, window));
    put_list(&mut out, table.aborted(), |out, aborted| {
        out.put_i64_le(aborted.producer_id);
        for offset in [aborted.first, aborted.marker, aborted.stable] {
            out.put_i64_le(offset.0);
        }
    });
    if let Some(section) = table.remote.as_deref().map(RemoteLog::encode) {
        put_section(&mut out, remote_log::TAG, &section);
    }
    if let Some(section) = table.import_stage.encode() {
        put_section(&mut out, import_stage::TAG, &section);
    }
    let crc = crc32c(&out[HEADER_BYTES..]);
    out[4..8].copy_from_slice(&crc.to_le_bytes());
    out.freeze()
}

fn put_section(out: &mut BytesMut, tag: u8, section: &[u8]) {
    out.put_u8(tag);
    out.put_u32_le(u32::try_from(section.len()).expect("each section is bounded"));
    out.put_slice(section);
}

fn put_list<T>(out: &mut BytesMut, items: impl Iterator<Item = T>, put: impl Fn(&mut BytesMut, T)) {
    let list = out.len();
    out.put_u32_le(0);
    for item in items {
        let begin = out.len();
        out.put_u16_le(0);
        put(out, item);
        let length = u16::try_from(out.len() - begin - 2).expect("an item has a few hundred bytes");
        out[begin..begin + 2].copy_from_slice(&length.to_le_bytes());
    }
    let length = u32::try_from(out.len() - list - 4).expect("the number of items is bounded");
    out[list..list + 4].copy_from_slice(&length.to_le_bytes());
}

fn put_producer(out: &mut BytesMut, id: i64, window: &ProducerWindow) {
    let ProducerStatus { epoch, open_from, ended } = *window.status();
    out.put_i64_le(id);
    out.put_i16_le(epoch);
    out.put_i64_le(window.heard_ms());
    out.put_i64_le(open_from.unwrap_or(Offset::NONE).0);
    let batches: Vec<&ProducedBatch> = window.newest_first().collect();
    out.put_u8(u8::try_from(batches.len()).expect("a handful is remembered"));
    for batch in batches.into_iter().rev() {
        out.put_u64_le(batch.index.0);
        out.put_i64_le(batch.base_offset.0);
        out.put_i32_le(batch.sequence_first);
        out.put_i32_le(batch.sequence_last);
        out.put_i64_le(batch.timestamp_ms);
    }
    out.put_u8(ended.is_some().into());
    if let Some(TransactionEnd { marker, epoch, coordinator_epoch }) = ended {
        out.put_u64_le(marker.index.0);
        out.put_i64_le(marker.base_offset.0);
        out.put_i64_le(marker.timestamp_ms);
        out.put_i16_le(epoch);
        out.put_i32_le(coordinator_epoch);
    }
}

/// Decodes a table. `None` if the bytes are damaged.
#[doc(hidden)]
pub fn decode_producers(mut bytes: Bytes, rules: ProducerRules) -> Option<ProducerTable> {
    let input = &mut bytes;
    let version = input.try_get_u32_le().ok()?;
    if input.try_get_u32_le().ok()? != crc32c(input) {
        return None;
    }
    let time_ms = input.try_get_i64_le().ok()?;
    let mut producers = SortedMap::new();
    let mut aborted = VecDeque::new();
    match version {
        WITHOUT_TRANSACTIONS => {
            while !input.is_empty() {
                let (id, window) = take_producer(input, version)?;
                producers.insert(id, window);
            }
        }
        VERSION => {
            let mut list = take_part(input, |input| input.try_get_u32_le().ok())?;
            while !list.is_empty() {
                let mut item = take_part(&mut list, |list| list.try_get_u16_le().ok().map(u32::from))?;
                let (id, window) = take_producer(&mut item, version)?;
                if id != PLACEHOLDER_ID || window != placeholder() {
                    producers.insert(id, window);
                }
            }
            let mut list = take_part(input, |input| input.try_get_u32_le().ok())?;
            while !list.is_empty() {
                let mut item = take_part(&mut list, |list| list.try_get_u16_le().ok().map(u32::from))?;
                let producer_id = item.try_get_i64_le().ok()?;
                let mut offset = || item.try_get_i64_le().ok().map(Offset);
                aborted.push_back(AbortedTransaction { producer_id, first: offset()?, marker: offset()?, stable: offset()? });
            }
        }
        _ => return None,
    }
    let mut table =
        (producers.len() <= PRODUCERS_PER_PARTITION_MAX).then(|| ProducerTable::found(producers, aborted, time_ms, rules))?;
    while let Some((tag, section)) = input.try_get_u8().ok().zip(take_part(input, |input| input.try_get_u32_le().ok())) {
        if tag == remote_log::TAG {
            table.remote = Some(Box::new(RemoteLog::decode(&section)?));
        } else if tag == import_stage::TAG {
            table.import_stage = ImportStage::decode(&section)?;
        }
    }
    Some(table)
}

/// Takes a length and so many bytes.
fn take_part(input: &mut Bytes, length: impl Fn(&mut Bytes) -> Option<u32>) -> Option<Bytes> {
    let length = usize::try_from(length(input)?).ok()?;
    (length <= input.len()).then(|| input.split_to(length))
}

fn take_producer(input: &mut Bytes, version: u32) -> Option<(i64, ProducerWindow)> {
    let id = input.try_get_i64_le().ok()?;
    let epoch = input.try_get_i16_le().ok()?;
    // Another broker may have sent the bytes.
    let heard_ms = input.try_get_i64_le().ok().filter(|heard_ms| *heard_ms >= 0)?;
    let open_from = if version == WITHOUT_TRANSACTIONS { -1 } else { input.try_get_i64_le().ok()? };
    let count = usize::from(input.try_get_u8().ok()?);
    if count > BATCHES_PER_PRODUCER {
        return None;
    }
    let mut batches = Vec::with_capacity(count);
    for _ in 0..count {
        batches.push(ProducedBatch {
            index: Index(input.try_get_u64_le().ok()?),
            base_offset: Offset(input.try_get_i64_le().ok()?),
            sequence_first: input.try_get_i32_le().ok()?,
            sequence_last: input.try_get_i32_le().ok()?,
            timestamp_ms: input.try_get_i64_le().ok()?,
        });
    }
    let has_marker = version != WITHOUT_TRANSACTIONS && input.try_get_u8().ok()? != 0;
    let ended = if has_marker { Some(take_end(input)?) } else { None };
    let status = ProducerStatus { epoch, open_from: (open_from >= 0).then_some(Offset(open_from)), ended };
    let mut window = ProducerWindow::new(status, heard_ms);
    batches.into_iter().for_each(|batch| window.push(batch));
    Some((id, window))
}

fn take_end(input: &mut Bytes) -> Option<TransactionEnd> {
    let marker = ProducedBatch {
        index: Index(input.try_get_u64_le().ok()?),
        base_offset: Offset(input.try_get_i64_le().ok()?),
        sequence_first: -1,
        sequence_last: -1,
        timestamp_ms: input.try_get_i64_le().ok()?,
    };
    Some(TransactionEnd { marker, epoch: input.try_get_i16_le().ok()?, coordinator_epoch: input.try_get_i32_le().ok()? })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::{EntryKind, ProducerEntry};
    use crate::mutant::Mutant;

    const RULES: ProducerRules = ProducerRules { expiration_ms: 1000, producers_max: 100, mutant: Mutant::None };

    fn entry(producer_id: i64, n: i32, kind: EntryKind) -> ProducerEntry {
        let batch = ProducedBatch {
            index: Index(2 + u64::from(n.unsigned_abs())),
            base_offset: Offset(i64::from(n) * 3),
            sequence_first: n,
            sequence_last: n,
            timestamp_ms: i64::from(n) * 10,
        };
        ProducerEntry { producer_id, epoch: 4, batch, kind }
    }

    #[test]
    fn a_table_survives_encoding_and_damage_is_detected() {
        let mut table = ProducerTable::new(RULES);
        for n in 0..7 {
            table.apply(&entry(i64::from(n % 2), n, EntryKind::Plain));
        }
        table.apply(&entry(5, 7, EntryKind::Transactional));
        table.apply(&entry(6, 8, EntryKind::Transactional));
        table.apply(&entry(6, 9, EntryKind::End { coordinator_epoch: 2, is_commit: false }));
        assert_eq!((table.open_from(), table.aborted().len()), (Some(Offset(21)), 1));
        let bytes = encode_producers(&table);
        assert_eq!(decode_producers(bytes.clone(), RULES), Some(table));
        for at in 0..bytes.len() {
            let mut bad = BytesMut::from(&bytes[..]);
            bad[at] ^= 1;
            assert_eq!(decode_producers(bad.freeze(), RULES), None, "flipped byte {at}");
            assert_eq!(decode_producers(bytes.slice(..at), RULES), None, "cut to {at}");
        }
    }

    #[test]
    fn aborted_transactions_are_never_stored_without_a_producer() {
        for is_commit in [false, true] {
            let mut table = ProducerTable::new(RULES);
            table.apply(&entry(6, 0, EntryKind::Transactional));
            table.apply(&entry(6, 1, EntryKind::End { coordinator_epoch: 2, is_commit }));
            table.expire(|_, _| true);
            let bytes = encode_producers(&table);
            let has_no_producer = bytes[16..20] == [0; 4];
            assert_eq!((table.is_empty(), has_no_producer), (is_commit, is_commit));
            assert_eq!(decode_producers(bytes, RULES), Some(table));
        }
    }

    /// The sum of such a time and another one would be out of range.
    #[test]
    fn a_table_of_another_broker_with_an_impossible_time_is_refused() {
        let mut table = ProducerTable::new(RULES);
        table.apply(&entry(6, 1, EntryKind::Plain));
        let mut bytes = BytesMut::from(&encode_producers(&table)[..]);
        bytes[32..40].copy_from_slice(&i64::MIN.to_le_bytes());
        let crc = crc32c(&bytes[HEADER_BYTES..]);
        bytes[4..8].copy_from_slice(&crc.to_le_bytes());
        assert_eq!(decode_producers(bytes.freeze(), RULES), None);
    }

    /// What the first version wrote: two producers with one batch each.
    #[test]
    fn a_file_of_version_1_is_read() {
        let mut table = ProducerTable::new(RULES);
        let mut rest = BytesMut::new();
        rest.put_i64_le(10);
        for n in 0..2 {
            table.apply(&entry(i64::from(n), n, EntryKind::Plain));
            rest.put_i64_le(n.into());
            rest.put_i16_le(4);
            rest.put_i64_le(i64::from(n) * 10);
            rest.put_u8(1);
            rest.put_u64_le(2 + u64::from(n.unsigned_abs()));
            rest.put_i64_le(i64::from(n) * 3);
            rest.put_i32_le(n);
            rest.put_i32_le(n);
            rest.put_i64_le(i64::from(n) * 10);
        }
        let mut file = BytesMut::new();
        file.put_u32_le(1);
        file.put_u32_le(crc32c(&rest));
        file.put_slice(&rest);
        assert_eq!(decode_producers(file.freeze(), RULES), Some(table));
    }

    #[test]
    fn fields_of_a_later_version_are_skipped() {
        let mut table = ProducerTable::new(RULES);
        table.apply(&entry(6, 1, EntryKind::End { coordinator_epoch: 2, is_commit: true }));
        let known = encode_producers(&table);
        let mut later = BytesMut::from(&known[..16]);
        let item = known.len() - 4 - 22;
        later.put_u32_le(u32::try_from(item + 2 + 3).expect("small"));
        later.put_u16_le(u16::try_from(item + 3).expect("small"));
        later.put_slice(&known[22..22 + item]);
        later.put_slice(&[9; 3]);
        later.put_u32_le(0);
        later.put_slice(b"and another list");
        let crc = crc32c(&later[HEADER_BYTES..]);
        later[4..8].copy_from_slice(&crc.to_le_bytes());
        assert_eq!(decode_producers(later.freeze(), RULES), Some(table));
    }
}
