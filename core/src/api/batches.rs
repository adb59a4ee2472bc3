//! Takes the record batches out of a Produce request and checks them, before the request reaches the broker's main loop.
//!
//! The task of the client's connection checks the batches of a Produce request. CRCs and decompression take long for a large
//! request, and would delay other clients if they ran in the broker's main loop.

use super::Ask;
use super::conditional::{CONDITIONAL_CLIENT_ID, take_condition};
use super::import::{self, IMPORT_CLIENT_ID};
use crate::limits::{DECOMPRESSED_BYTES_MAX, DECOMPRESSED_BYTES_PER_REQUEST_MAX, PINNED_BATCH_BYTES_MIN, PINNED_FRAME_BYTES_MAX};
use crate::protocol::messages::produce::ProduceRequest;
use crate::protocol::{DecodeError, Reader, RequestHeader};
use crate::record::{BatchFault, BatchHeader, CheckLimits, CheckedBatch, Codec, check};
use bytes::{Buf, Bytes, BytesMut};
use core::ops::Range;

/// Reads a Produce request from `reader`, which is behind the header in `frame`.
pub(super) fn decode(header: &RequestHeader, frame: Bytes, mut reader: Reader) -> Result<Ask, DecodeError> {
    let request = ProduceRequest::decode(&mut reader, header.api_version)?;
    drop(reader);
    if header.client_id.as_deref() == Some(IMPORT_CLIENT_ID.as_bytes()) {
        return Ok(import::split(request));
    }
    Ok(split(frame, request, header, DECOMPRESSED_BYTES_PER_REQUEST_MAX))
}

/// Takes the record batches out of a produce frame, each as the only owner of its bytes, and checks them. Together they may take
/// `allowance` bytes when decompressed.
fn split(frame: Bytes, mut request: ProduceRequest, header: &RequestHeader, mut allowance: usize) -> Ask {
    let (version, is_conditional) = (header.api_version, header.client_id.as_deref() == Some(CONDITIONAL_CLIENT_ID.as_bytes()));
    let start = frame.as_ptr().addr();
    let mut ranges: Vec<Option<Range<usize>>> = Vec::new();
    for topic in &mut request.topic_data {
        for partition in &mut topic.partition_data {
            ranges.push(partition.records.take().map(|records| {
                let records = records.into_bytes();
                let from = if records.is_empty() { 0 } else { records.as_ptr().addr() - start };
                from..from + records.len()
            }));
        }
    }
    let is_pinning = frame.len() > PINNED_FRAME_BYTES_MAX;
    // No slice points into the frame any more, so this only changes its type. A frame that the shell still shares is copied once.
    let mut rest = frame.try_into_mut().unwrap_or_else(|shared| BytesMut::from(shared.as_ref()));
    let mut taken = 0;
    let batches = ranges
        .into_iter()
        .map(|range| {
            // Kafka's handler breaks on null records and never answers. This broker refuses them like empty records.
            let range = range.ok_or(BatchFault::NoBatch)?;
            let limits =
                CheckLimits { decompressed_bytes_max: DECOMPRESSED_BYTES_MAX.min(allowance), is_zstd_known: version >= 7 };
            if range.is_empty() {
                return check(BytesMut::new(), &limits);
            }
            rest.advance(range.start - taken);
            taken = range.end;
            let mut batch = rest.split_to(range.len());
            let condition = if is_conditional { take_condition(&mut batch) } else { None };
            let is_small = batch.len() < PINNED_BATCH_BYTES_MIN;
            let is_compressed = BatchHeader::parse(&batch).is_ok_and(|header| header.codec() != Ok(Codec::None));
            let mut checked = check(if is_pinning && is_small { BytesMut::from(batch.as_ref()) } else { batch }, &limits);
            if let Ok(batch) = &mut checked {
                batch.log_end_expected = condition;
            }
            if is_compressed {
                allowance -= decompressed(&checked, &limits);
            }
            checked
        })
        .collect();
    Ask::Produce { request, batches }
}

/// Bytes that the check of a compressed batch has decompressed. If the check failed after that, the number is unknown, and the
/// largest possible one counts.
fn decompressed(checked: &Result<CheckedBatch, BatchFault>, limits: &CheckLimits) -> usize {
    match checked {
        Ok(batch) => batch.facts.decompressed_bytes,
        Err(fault) if fault.follows_decompression() => limits.decompressed_bytes_max,
        Err(_) => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api;
    use crate::protocol::encode_request;
    use crate::protocol::messages::produce::request::{PartitionData, TopicData};
    use crate::record::BatchBuilder;

    /// The faults of batches of one record each, sent in one request.
    fn judged(codecs: &[Codec], allowance: usize) -> Vec<Option<BatchFault>> {
        let batch = |codec: &Codec| {
            let mut builder = BatchBuilder::new().codec(*codec);
            builder.push(1_700_000_000_000, None, Some(&[0; 1000]));
            PartitionData { index: 0, records: Some(builder.build().freeze().into()) }
        };
        let topic = TopicData { partition_data: codecs.iter().map(batch).collect(), ..TopicData::default() };
        let request = ProduceRequest { topic_data: vec![topic], ..ProduceRequest::default() };
        let frame = Bytes::from(encode_request(&request, 9, 1, "test").concat());
        let mut reader = Reader::new(frame.clone());
        let header = RequestHeader::decode(&mut reader).expect("a header");
        let request = ProduceRequest::decode(&mut reader, 9).expect("a body");
        let Ask::Produce { batches, .. } = split(frame, request, &header, allowance) else { panic!("it is a produce request") };
        batches.into_iter().map(Result::err).collect()
    }

    #[test]
    fn the_batches_of_a_request_share_what_they_may_take_when_decompressed() {
        let codecs = [Codec::Gzip, Codec::None, Codec::Lz4, Codec::Zstd, Codec::None];
        assert_eq!(judged(&codecs, 4_000), [None, None, None, None, None]);
        let too_large = Some(BatchFault::DecompressedTooLarge);
        assert_eq!(judged(&codecs, 2_500), [None, None, None, too_large.clone(), None]);
        assert_eq!(judged(&codecs, 100), [too_large.clone(), None, too_large.clone(), too_large, None]);
    }

    /// Splits a produce request of uncompressed batches with values of these sizes. Returns where its frame was, and the batches.
    fn taken(values: &[usize]) -> (Range<usize>, Vec<CheckedBatch>) {
        let batch = |bytes: &usize| {
            let mut builder = BatchBuilder::new();
            builder.push(1_700_000_000_000, None, Some(&vec![0; *bytes]));
            PartitionData { index: 0, records: Some(builder.build().freeze().into()) }
        };
        let topic = TopicData { partition_data: values.iter().map(batch).collect(), ..TopicData::default() };
        let request = ProduceRequest { topic_data: vec![topic], ..ProduceRequest::default() };
        let frame = BytesMut::from(&encode_request(&request, 9, 1, "test").concat()[..]);
        let start = frame.as_ptr().addr();
        let range = start..start + frame.len();
        let Ask::Produce { batches, .. } = api::decode(frame).expect("it is served").ask else {
            panic!("it is a produce request")
        };
        (range, batches.into_iter().map(|batch| batch.expect("legal")).collect())
    }

    #[test]
    fn a_small_batch_does_not_keep_a_large_frame() {
        let is_inside = |(range, batches): &(Range<usize>, Vec<CheckedBatch>)| -> Vec<bool> {
            batches.iter().map(|batch| range.contains(&batch.bytes.as_ptr().addr())).collect()
        };
        let large = taken(&[100, PINNED_FRAME_BYTES_MAX, PINNED_BATCH_BYTES_MIN - 200, PINNED_BATCH_BYTES_MIN]);
        assert_eq!(is_inside(&large), [false, true, false, true]);
        assert_eq!(is_inside(&taken(&[100, PINNED_BATCH_BYTES_MIN])), [true, true]);
    }
}
