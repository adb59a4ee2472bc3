//! ShareFetch: a member of a share group acknowledges records, and acquires further ones (KIP-932). This file reads the request
//! and writes the response. `broker::sharing` does the work.

use super::View;
use super::share_job::{INVALID, ShareJob, ShareRequest, error_fields, member, named_partitions, share_response};
use crate::ids::TopicPartition;
use crate::protocol::ErrorCode;
use crate::protocol::messages::share_fetch::{Request, Response, response};
use crate::share::Fault;
use crate::share::delivery::Demand;
use crate::share::sessions::OPEN;

/// `share.acquire.mode`.
const BATCH_OPTIMIZED: i8 = 0;
const RECORD_LIMIT: i8 = 1;

/// Checks a request as a whole.
pub(crate) fn read(view: &View<'_>, request: Request) -> Result<ShareRequest, Fault> {
    let member = member(view, request.group_id, request.member_id)?;
    let named = named_partitions!(request.topics)?;
    let (epoch, has_renewals) = (request.share_session_epoch, request.is_renew_ack);
    if (epoch == OPEN && named.values().any(|batches| !batches.is_empty()))
        || (has_renewals && [request.max_wait_ms, request.min_bytes, request.max_bytes, request.max_records] != [0; 4])
    {
        return Err(INVALID);
    }
    if ![BATCH_OPTIMIZED, RECORD_LIMIT].contains(&request.share_acquire_mode) {
        return Err((ErrorCode::InvalidRequest, "The acquire mode must be 0 (batch_optimized) or 1 (record_limit)."));
    }
    let forgotten = request.forgotten_topics_data.iter().flat_map(|topic| {
        topic.partitions.iter().map(|partition| TopicPartition { topic: topic.topic_id.into(), partition: *partition })
    });
    let demand = Demand {
        records: request.max_records.into(),
        is_exact: request.share_acquire_mode == RECORD_LIMIT,
        batch_size: request.batch_size.into(),
        bytes_min: request.min_bytes.try_into().unwrap_or(0),
        bytes_max: request.max_bytes.min(view.fetch_bytes_max).try_into().unwrap_or(0),
        bytes: 0,
    };
    let wait_ms = request.max_wait_ms.try_into().unwrap_or(0);
    Ok(ShareRequest { member, epoch, has_renewals, named, forgotten: forgotten.collect(), demand: Some(demand), wait_ms })
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, outcome: Result<ShareJob, Fault>) -> Response {
    share_response!(share_fetch, view, outcome, |partition_index, (leader_id, leader_epoch), part| {
        let (error_code, error_message) = error_fields(part.error);
        let (acknowledge_error_code, acknowledge_error_message) = error_fields(part.acknowledged.and_then(Result::err));
        let acquired = part.delivery.ranges.into_iter().map(|(first_offset, (end, count))| response::AcquiredRecords {
            first_offset,
            last_offset: end - 1,
            delivery_count: count.into(),
        });
        response::Partitions {
            partition_index,
            error_code,
            error_message,
            acknowledge_error_code,
            acknowledge_error_message,
            current_leader: response::CurrentLeader { leader_id, leader_epoch },
            records: part.delivery.batches.into_values().collect::<Vec<_>>().into(),
            acquired_records: acquired.collect(),
        }
    })
}
