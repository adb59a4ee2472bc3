//! DescribeAcls: the ACLs that a filter selects, by resource.
//!
//! Ottla extends DescribeAcls for the command `ottla acl why`. If the filter has the pattern type [`WHY`], the broker names the
//! ACL that allows or denies an operation. Such a filter holds the resource, the operation and the client's address. Its
//! principal field holds the user and the user's OAuth groups, one on each line. The broker returns its decision in the error
//! message of the response.
//!
//! The behaviour follows KIP-140, KIP-290. Tests compare with the recorded answers of a real Kafka: the cases `acls-*` in
//! `tests/golden`.

use super::{View, acl_filter};
use super::{WHY, WHY_ALLOWED};
use crate::controller::Refusal;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_acls::response::{Acls, Resources};
use crate::protocol::messages::describe_acls::{DescribeAclsRequest, DescribeAclsResponse};
use crate::security::{Acl, Decision, Identity, Operation, Proof, Requester, ResourceType};

/// Answers a request.
#[must_use]
pub fn respond(view: &View<'_>, request: &DescribeAclsRequest) -> DescribeAclsResponse {
    let answer = if !view.has_authorizer() {
        Err(Refusal::new(ErrorCode::SecurityDisabled, "No Authorizer is configured on the broker"))
    } else if request.pattern_type_filter == WHY {
        why(view, request)
            .ok_or_else(|| Refusal::new(ErrorCode::InvalidRequest, "Name a principal, an operation and a resource."))
    } else {
        let codes = [request.resource_type_filter, request.pattern_type_filter, request.operation, request.permission_type];
        let filter = acl_filter::read(codes, [&request.resource_name_filter, &request.principal_filter, &request.host_filter]);
        filter.map(|filter| (view.cluster.access().acls().select(&filter), String::new()))
    };
    let (error, (acls, message)) =
        answer.map_or_else(|refusal| (refusal.code, (Vec::new(), refusal.message)), |found| (ErrorCode::None, found));
    let is_same = |one: &&Acl, other: &&Acl| {
        (one.resource_type, one.pattern, &one.name) == (other.resource_type, other.pattern, &other.name)
    };
    let resources = acls.chunk_by(is_same).map(|acls| Resources {
        resource_type: acls[0].resource_type as i8,
        resource_name: (&acls[0].name).into(),
        pattern_type: acls[0].pattern as i8,
        acls: acls.iter().copied().map(entry).collect(),
    });
    DescribeAclsResponse {
        throttle_time_ms: 0,
        error_code: error.code(),
        error_message: Some(message.into()),
        resources: resources.collect(),
    }
}

fn entry(acl: &Acl) -> Acls {
    Acls {
        principal: (&acl.principal).into(),
        host: (&acl.host).into(),
        operation: acl.operation as i8,
        permission_type: acl.permission as i8,
    }
}

/// The ACL that decides, if one does, and the decision in words.
fn why<'a>(view: &View<'a>, request: &DescribeAclsRequest) -> Option<(Vec<&'a Acl>, String)> {
    let (kind, name) = (ResourceType::of_code(request.resource_type_filter)?, request.resource_name_filter.as_deref()?);
    let mut principals = request.principal_filter.as_deref()?.lines().map(str::to_owned);
    let identity = Identity { principal: principals.next()?, groups: principals.collect(), proof: Proof::None };
    let address = request.host_filter.as_deref().and_then(|host| host.parse().ok());
    let acls = view.cluster.access().acls();
    let requester = Requester::new(view.gate.settings().clone(), acls, Some(&identity), address);
    let decision = requester.decide(acls, Operation::of_code(request.operation)?, kind, name);
    let (user, verdict) = (&identity.principal, if decision.is_allowed() { WHY_ALLOWED } else { "DENIED" });
    let (deciding, reason) = match decision {
        Decision::SuperUser => (None, format!("{user} is in super.users.")),
        Decision::Registry => (None, format!("{decision}.")),
        Decision::Acl(acl) => (Some(acl), format!("this ACL decides: {acl}.")),
        Decision::NoAclAtAll => (None, "the resource has no ACL, and allow.everyone.if.no.acl.found is true.".to_owned()),
        Decision::NoAclAllows => (None, format!("no ACL allows it to {user}.")),
    };
    let roles: Vec<&str> = requester.roles().collect();
    let roles = if roles.is_empty() { String::new() } else { format!(" {user} has {}.", roles.join(", ")) };
    Some((Vec::from_iter(deciding), format!("{verdict}: {reason}{roles}")))
}
