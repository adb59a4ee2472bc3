//! DeleteAcls: removes the ACLs that some filters select, and lists them. The active controller evaluates the filters.
//!
//! The behaviour follows KIP-140, KIP-290. Tests compare with the recorded answers of a real Kafka: the cases `acls-*` in
//! `tests/golden`.

use super::alter_configs::tell;
use super::{Notes, Plan, View, acl_filter};
use crate::controller::{AccessChange, ControllerRequest, ControllerResponse};
use crate::protocol::messages::delete_acls::response::{FilterResults, MatchingAcls};
use crate::protocol::messages::delete_acls::{DeleteAclsRequest, DeleteAclsResponse};
use crate::security::{AccessEdit, Acl, Audited};

/// Translates the request for the controller.
#[must_use]
pub fn plan(view: &View<'_>, request: &DeleteAclsRequest) -> Plan<DeleteAclsResponse> {
    let (filters, notes) = Notes::sort_out(request.filters.iter().map(|asked| {
        let codes = [asked.resource_type_filter, asked.pattern_type_filter, asked.operation, asked.permission_type];
        let texts = [&asked.resource_name_filter, &asked.principal_filter, &asked.host_filter];
        if view.has_authorizer() { acl_filter::read(codes, texts) } else { Err(acl_filter::no_authorizer()) }
    }));
    Plan::for_rest(filters, notes, |filters| ControllerRequest::EditAccess(AccessChange { filters, ..AccessChange::default() }))
}

/// The answer, from what the controller decided.
#[must_use]
pub fn respond(view: &View<'_>, request: &DeleteAclsRequest, response: ControllerResponse) -> DeleteAclsResponse {
    let mut removed = response.access_edited().map(Vec::into_iter);
    let results = (0..request.filters.len()).map(|place| {
        let (refusal, acls) = match (view.refused(place), &mut removed) {
            (Some(refusal), _) => (Some(refusal.clone()), Vec::new()),
            (None, Err(failure)) => (Some(failure.clone()), Vec::new()),
            (None, Ok(removed)) => (None, removed.next().unwrap_or_default()),
        };
        acls.iter().for_each(|acl| _ = view.audit(|| Audited::Change(AccessEdit::RemoveAcl(acl.clone()).to_string())));
        let (error_code, error_message) = tell(refusal);
        FilterResults { error_code, error_message, matching_acls: acls.into_iter().map(entry).collect() }
    });
    DeleteAclsResponse { throttle_time_ms: 0, filter_results: results.collect() }
}

fn entry(acl: Acl) -> MatchingAcls {
    MatchingAcls {
        error_code: 0,
        error_message: None,
        resource_type: acl.resource_type as i8,
        resource_name: acl.name.into(),
        pattern_type: acl.pattern as i8,
        principal: acl.principal.into(),
        host: acl.host.into(),
        operation: acl.operation as i8,
        permission_type: acl.permission as i8,
    }
}
