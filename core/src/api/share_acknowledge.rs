//! ShareAcknowledge: a member of a share group acknowledges records, or closes its session (KIP-932). This file reads the request
//! and writes the response. `broker::sharing` does the work.

use super::View;
use super::share_job::{Named, ShareJob, ShareRequest, error_fields, member, name};
use crate::protocol::messages::share_acknowledge::{Request, Response, response};
use crate::share::Fault;
use crate::share::sessions::{OPEN, WRONG_EPOCH};

/// Checks a request as a whole.
pub(crate) fn read(view: &View<'_>, request: Request) -> Result<ShareRequest, Fault> {
    let (member, mut named) = (member(view, request.group_id, request.member_id)?, Named::new());
    let epoch = Some(request.share_session_epoch).filter(|epoch| *epoch != OPEN).ok_or(WRONG_EPOCH)?;
    for topic in request.topics {
        for one in topic.partitions {
            let batches =
                one.acknowledgement_batches.into_iter().map(|it| (it.first_offset, it.last_offset, it.acknowledge_types));
            name(&mut named, topic.topic_id, one.partition_index, batches)?;
        }
    }
    Ok(ShareRequest { member, epoch, has_renewals: request.is_renew_ack, named, ..ShareRequest::default() })
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, outcome: Result<ShareJob, Fault>) -> Response {
    let (error_code, error_message) = error_fields(outcome.as_ref().err().copied());
    let job = outcome.unwrap_or_default();
    let acquisition_lock_timeout_ms = job.lock_ms.try_into().unwrap_or(i32::MAX);
    let (topics, leaders) = job.entries(view, |partition_index, (leader_id, leader_epoch), part| {
        let (error_code, error_message) = error_fields(part.acknowledged.and_then(Result::err));
        let current_leader = response::CurrentLeader { leader_id, leader_epoch };
        response::Partitions { partition_index, error_code, error_message, current_leader }
    });
    let responses = topics.into_iter().map(|(topic_id, partitions)| response::Responses { topic_id, partitions }).collect();
    let leaders = leaders.into_iter().map(|at| response::NodeEndpoints {
        node_id: at.broker.0,
        host: at.host.into(),
        port: at.port.into(),
        rack: at.rack.map(Into::into),
    });
    Response {
        throttle_time_ms: 0,
        error_code,
        error_message,
        acquisition_lock_timeout_ms,
        responses,
        node_endpoints: leaders.collect(),
    }
}
