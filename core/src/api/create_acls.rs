//! CreateAcls: adds ACLs. An ACL that exists already is no error.
//!
//! Differs from Kafka: the host must be `*` or an IP address. Kafka stores any text, and such an ACL never applies: a DENY with a
//! host name would protect nothing.
//!
//! The behaviour follows KIP-140, KIP-290. Tests compare with the recorded answers of a real Kafka: the cases `acls-*` in
//! `tests/golden`.

use super::alter_configs::tell;
use super::{Plan, View, acl_filter};
use crate::controller::{ControllerResponse, Refusal};
use crate::limits::ACCESS_NAME_BYTES_MAX;
use crate::protocol::ErrorCode;
use crate::protocol::messages::create_acls::request::Creations;
use crate::protocol::messages::create_acls::response::Results;
use crate::protocol::messages::create_acls::{CreateAclsRequest, CreateAclsResponse};
use crate::security::{AccessEdit, Acl, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD};
use core::net::IpAddr;

/// Translates the request for the controller.
#[must_use]
pub fn plan(view: &View<'_>, request: &CreateAclsRequest) -> Plan<CreateAclsResponse> {
    Plan::edit_access(request.creations.iter().map(|creation| {
        if view.has_authorizer() {
            read(creation).map(|acl| vec![AccessEdit::AddAcl(acl)])
        } else {
            Err(acl_filter::no_authorizer())
        }
    }))
}

/// The answer, from what the controller decided.
#[must_use]
pub fn respond(view: &View<'_>, request: &CreateAclsRequest, response: ControllerResponse) -> CreateAclsResponse {
    let failure = response.access_edited().err();
    let results = (0..request.creations.len()).map(|place| {
        let (error_code, error_message) = tell(view.refused(place).or(failure.as_ref()).cloned());
        Results { error_code, error_message: error_message.or(Some("".into())) }
    });
    CreateAclsResponse { throttle_time_ms: 0, results: results.collect() }
}

fn read(asked: &Creations) -> Result<Acl, Refusal> {
    let invalid = |message: String| Refusal::new(ErrorCode::InvalidRequest, message);
    let unknown = |what: &str, code: i8| invalid(format!("Invalid {what} {code}"));
    let acl = Acl {
        resource_type: ResourceType::of_code(asked.resource_type).ok_or_else(|| unknown("resourceType", asked.resource_type))?,
        pattern: PatternType::of_code(asked.resource_pattern_type)
            .ok_or_else(|| unknown("patternType", asked.resource_pattern_type))?,
        operation: Operation::of_code(asked.operation).ok_or_else(|| unknown("operation", asked.operation))?,
        permission: Permission::of_code(asked.permission_type).ok_or_else(|| unknown("permissionType", asked.permission_type))?,
        name: asked.resource_name.to_string(),
        principal: asked.principal.to_string(),
        host: asked.host.to_string(),
    };
    if acl.name.len().max(acl.principal.len()).max(acl.host.len()) > ACCESS_NAME_BYTES_MAX {
        Err(invalid(format!("A name in an ACL has at most {ACCESS_NAME_BYTES_MAX} bytes.")))
    } else if acl.resource_type == ResourceType::Cluster && acl.name != CLUSTER_NAME {
        Err(invalid(format!("The only valid name for the CLUSTER resource is {CLUSTER_NAME}")))
    } else if acl.name.is_empty() {
        Err(invalid("Invalid empty resource name".into()))
    } else if !acl.principal.contains(':') {
        Err(invalid(format!(
            "Could not parse principal from `{}` (no colon is present separating the principal type from the principal name)",
            acl.principal
        )))
    } else if acl.host != WILDCARD && acl.host.parse::<IpAddr>().is_err() {
        Err(invalid(format!("The host of an ACL is an IP address or *, not `{}`.", acl.host)))
    } else {
        Ok(acl)
    }
}
