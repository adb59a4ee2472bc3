//! Encodes the conditional Produce request of a simulated schema registry, and decodes the records that it fetches.
//!
//! The other simulated clients write numbers, and read them with [`crate::batch`]. A registry needs keys and values as bytes, so
//! it uses the broker's own code for batches, as the real registry does.

use super::decoded;
use crate::batch::{crc_of, crc32c};
use crate::check::breach::{Breach, breach};
use bytes::Bytes;
use ottla_core::api::conditional::{CONDITIONAL_CLIENT_ID, expect_log_end};
use ottla_core::ids::Offset;
use ottla_core::protocol::encode_request;
use ottla_core::protocol::messages::fetch::FetchRequest;
use ottla_core::protocol::messages::produce::ProduceRequest;
use ottla_core::protocol::messages::produce::request::{PartitionData, TopicData};
use ottla_core::record::{BatchBuilder, BatchHeader, each_record};
use ottla_core::security::SCHEMAS_TOPIC;
use ottla_registry::{Record, Write};

/// The wall clocks of a simulation begin near this time.
const TIMESTAMP_MS: i64 = 1_767_225_600_000;
/// The CRC of a batch covers the bytes from here on.
const CHECKED_FROM: usize = 21;

/// The answer to a Fetch of `_schemas`.
#[derive(Debug, Default)]
pub(crate) struct Fetched {
    pub(crate) error: i16,
    /// The records with their offsets.
    pub(crate) records: Vec<(i64, Record)>,
    /// Offset after the last whole batch, 0 for none.
    pub(crate) end: i64,
}

/// The batch of a write, with its condition.
pub(crate) fn batch(write: &Write) -> Bytes {
    let mut builder = BatchBuilder::new();
    write.records.iter().for_each(|record| builder.push(TIMESTAMP_MS, Some(&record.key), record.value.as_deref()));
    let mut batch = builder.build();
    expect_log_end(&mut batch, Offset(write.offset));
    batch.freeze()
}

/// A Produce request with acks=all, in a version that names its topic.
pub(crate) fn produce(batch: Bytes, version: i16, correlation: i32) -> Bytes {
    let partition_data = vec![PartitionData { index: 0, records: Some(batch.into()) }];
    let topic_data = vec![TopicData { name: SCHEMAS_TOPIC.into(), partition_data, ..Default::default() }];
    let request = ProduceRequest { transactional_id: None, acks: -1, timeout_ms: 2_000, topic_data };
    crate::cluster::contiguous(encode_request(&request, version, correlation, CONDITIONAL_CLIENT_ID))
}

/// Reads the whole batches of the only partition in an answer.
pub(crate) fn fetched(frame: Bytes, version: i16) -> Result<Fetched, Breach> {
    let response = decoded::<FetchRequest>(frame, version)?;
    let Some(partition) = response.responses.into_iter().flat_map(|topic| topic.partitions).next() else {
        return Ok(Fetched { error: response.error_code, ..Fetched::default() });
    };
    let mut fetched = Fetched { error: partition.error_code, ..Fetched::default() };
    let bytes = partition.records.unwrap_or_default().into_bytes();
    let mut rest = &bytes[..];
    while let Ok(header) = BatchHeader::parse(rest)
        && let Some((batch, after)) = rest.split_at_checked(header.total_len())
    {
        let is_whole = crc32c(&batch[CHECKED_FROM..]) == crc_of(batch)
            && each_record(batch, &header, |offset, record| {
                let (key, value) = (record.key.unwrap_or_default().to_vec(), record.value.map(<[u8]>::to_vec));
                fetched.records.push((offset.0, Record { key, value }));
                true
            });
        if !is_whole {
            let offset = header.base_offset;
            return breach("codec", format!("A consumer can read every batch it gets, but not offset {offset} of _schemas."));
        }
        (rest, fetched.end) = (after, header.offset_end().0);
    }
    Ok(fetched)
}
