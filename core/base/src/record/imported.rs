//! The batches of an import: how an importer lines them up ([`ImportRun`]), and which of them a broker takes.
//!
//! An imported batch keeps all its bytes but the leader epoch. It may be a marker, or may have lost records in a compaction. A log
//! has no gaps, so the importer adds a *gap batch* for the offsets that the source no longer has. Two private commands without an
//! offset enclose the imported batches ([`ImportBorder`]).
//!
//! ```text
//! gap batch    | header: no producer, no timestamp, record count 0, up to 2^31 - 1 offsets |
//! import begin | private batch of the kind command | payload: "import-begin" | version: u8 = 1 |
//! import end   | private batch of the kind command | payload: "import-end" | version: u8 = 1 |
//! ```

use super::batch::{BatchHeader, Codec};
use super::check::{BatchFault, CheckedBatch, RecordFacts};
use super::compression::decompress_body;
use super::{EndMarker, PrivateKind, Records, decode_private, emptied, encode_private, filler, verify_batch};
use crate::ids::{LeaderEpoch, Offset};
use crate::limits::{DECOMPRESSED_BYTES_MAX, IMPORT_BATCHES_MAX, IMPORT_OFFSET_MAX};
use bytes::{Bytes, BytesMut};
use std::collections::VecDeque;

/// An entry between imported batches and others.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub enum ImportBorder {
    /// The leader writes it before the first imported batch, and before one that follows an end.
    Begin,
    /// Each replica forgets the imported producers here.
    End,
}

impl ImportBorder {
    /// The border that a batch is, if any.
    #[cold]
    #[doc(hidden)]
    pub fn of(batch: &[u8]) -> Option<ImportBorder> {
        // The count of the record's headers follows the payload.
        let (_, rest) = batch.split_last()?;
        let border = [ImportBorder::Begin, ImportBorder::End].into_iter().find(|border| rest.ends_with(border.payload()))?;
        let (kind, payload) = decode_private(batch).ok()?;
        (kind == PrivateKind::Command && batch[payload] == *border.payload()).then_some(border)
    }

    /// The entry for a log with this end.
    #[doc(hidden)]
    pub fn to_batch(self, log_end: Offset) -> CheckedBatch {
        let bytes = encode_private(PrivateKind::Command, self.payload(), log_end, LeaderEpoch::NONE);
        let header = BatchHeader::parse(&bytes).expect("it was just built");
        let facts = RecordFacts { timestamp_highest: -1, timestamp_lowest: None, null_key_first: None, decompressed_bytes: 0 };
        CheckedBatch::new(header, BytesMut::from(&bytes[..]), facts)
    }

    fn payload(self) -> &'static [u8] {
        match self {
            ImportBorder::Begin => b"import-begin\x01",
            ImportBorder::End => b"import-end\x01",
        }
    }
}

/// The entry that ends the import of a log with this end.
#[must_use]
pub fn import_end(log_end: Offset) -> Bytes {
    ImportBorder::End.to_batch(log_end).bytes.freeze()
}

/// Batches without gaps between them, on their way into a partition.
#[derive(Clone, Debug)]
pub struct ImportRun {
    /// Each batch with the offset after it.
    batches: VecDeque<(Offset, Bytes)>,
    end: Offset,
}

impl ImportRun {
    /// An empty run for a log with this end.
    #[must_use]
    pub fn new(log_end: Offset) -> ImportRun {
        ImportRun { batches: VecDeque::new(), end: log_end }
    }

    /// The end of the log after this run.
    #[must_use]
    pub fn end(&self) -> Offset {
        self.end
    }

    /// Whether no batch is left to send.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }

    /// Adds the source's next batch. Skips one that the log has already.
    ///
    /// # Errors
    /// A sentence, if the log ends inside the batch, or as [`ImportRun::skip_to`].
    pub fn push(&mut self, header: &BatchHeader, batch: Bytes) -> Result<(), String> {
        // Kafka keeps a batch without records only for the state of its producer, which an import does not keep.
        if header.record_count == 0 || header.offset_end() <= self.end {
            return self.skip_to(header.offset_end());
        }
        if header.base_offset < self.end {
            return Err(format!("the copy ends at offset {}, inside the batch at offset {}", self.end, header.base_offset));
        }
        self.skip_to(header.base_offset)?;
        self.end = header.offset_end();
        self.batches.push_back((self.end, batch));
        Ok(())
    }

    /// Fills the offsets before `end` with gap batches.
    ///
    /// # Errors
    /// A sentence, if `end` is above [`IMPORT_OFFSET_MAX`].
    pub fn skip_to(&mut self, end: Offset) -> Result<(), String> {
        if end.0 > IMPORT_OFFSET_MAX || self.end.0 < 0 {
            return Err(format!("an import takes the offsets 0 to {IMPORT_OFFSET_MAX}, not {} to {end}", self.end));
        }
        while self.end < end {
            let next = end.min(Offset(self.end.0 + i64::from(i32::MAX)));
            let header = filler(self.end..next, LeaderEpoch::NONE, BatchHeader::SIZE).and_then(|it| BatchHeader::parse(&it).ok());
            self.batches.push_back((next, emptied(&header.expect("one batch can have so many offsets"))));
            self.end = next;
        }
        Ok(())
    }

    /// The records field of the next request.
    #[must_use]
    pub fn records(&self) -> Vec<Bytes> {
        self.batches.iter().take(IMPORT_BATCHES_MAX).map(|(_, batch)| batch.clone()).collect()
    }

    /// The leader has committed the offsets before `end`.
    pub fn acknowledge(&mut self, end: Offset) {
        while self.batches.pop_front_if(|(after, _)| *after <= end).is_some() {}
    }
}

/// Takes the first batch off `bytes`, and checks it.
#[doc(hidden)]
pub fn check_imported(bytes: &mut BytesMut) -> Result<CheckedBatch, BatchFault> {
    let header = verify_batch(bytes).map_err(|_| BatchFault::Crc)?;
    let batch = bytes.split_to(header.total_len());
    if header.base_offset.0 < 0 || header.offset_end().0 > IMPORT_OFFSET_MAX {
        return Err(BatchFault::BaseOffset(header.base_offset.0));
    }
    let codec = header.codec().map_err(BatchFault::UnknownCodec)?;
    check_kind(&header, codec, &batch)?;
    let body =
        decompress_body(codec, &batch[BatchHeader::SIZE..], DECOMPRESSED_BYTES_MAX).map_err(|_| BatchFault::Undecodable)?;
    Records::new(&body, header.record_count).try_for_each(|record| record.map(drop)).map_err(BatchFault::Records)?;
    let decompressed_bytes = body.len();
    drop(body);
    // No rule of the topic applies to an imported batch, so the other facts have no reader.
    let facts =
        RecordFacts { timestamp_highest: header.max_timestamp, timestamp_lowest: None, null_key_first: None, decompressed_bytes };
    Ok(CheckedBatch::new(header, batch, facts))
}

fn check_kind(header: &BatchHeader, codec: Codec, batch: &[u8]) -> Result<(), BatchFault> {
    let has_producer = header.producer_id >= 0 && header.producer_epoch >= 0;
    let (is_legal, fault) = if header.is_private() {
        (import_end(header.base_offset) == batch, BatchFault::Control)
    } else if header.record_count <= 0 || header.record_count - 1 > header.last_offset_delta {
        (emptied(header) == batch, BatchFault::Count)
    } else if header.is_control() {
        let is_marker = codec == Codec::None && header.last_offset_delta == 0 && EndMarker::parse(batch).is_some();
        (has_producer && is_marker, BatchFault::Control)
    } else {
        let is_anonymous = header.producer_id < 0 && !header.is_transactional();
        (is_anonymous || (has_producer && header.base_sequence >= 0), BatchFault::Sequence)
    };
    if is_legal { Ok(()) } else { Err(fault) }
}
