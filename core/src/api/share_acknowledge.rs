//! ShareAcknowledge: a member of a share group acknowledges records, or closes its session (KIP-932). This file reads the request
//! and writes the response. `broker::sharing` does the work.

use super::View;
use super::share_job::{ShareJob, ShareRequest, error_fields, member, named_partitions, share_response};
use crate::protocol::messages::share_acknowledge::{Request, Response, response};
use crate::share::Fault;
use crate::share::sessions::{OPEN, WRONG_EPOCH};

/// Checks a request as a whole.
pub(crate) fn read(view: &View<'_>, request: Request) -> Result<ShareRequest, Fault> {
    let member = member(view, request.group_id, request.member_id)?;
    let epoch = Some(request.share_session_epoch).filter(|epoch| *epoch != OPEN).ok_or(WRONG_EPOCH)?;
    let named = named_partitions!(request.topics)?;
    Ok(ShareRequest { member, epoch, has_renewals: request.is_renew_ack, named, ..ShareRequest::default() })
}

/// Answers the client.
pub(crate) fn respond(view: &View<'_>, outcome: Result<ShareJob, Fault>) -> Response {
    share_response!(share_acknowledge, view, outcome, |partition_index, (leader_id, leader_epoch), part| {
        let (error_code, error_message) = error_fields(part.acknowledged.and_then(Result::err));
        let current_leader = response::CurrentLeader { leader_id, leader_epoch };
        response::Partitions { partition_index, error_code, error_message, current_leader }
    })
}
