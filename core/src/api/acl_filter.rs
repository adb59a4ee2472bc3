//! Reads the filters of DescribeAcls and DeleteAcls.

use super::{ANY, MATCH};
use crate::controller::Refusal;
use crate::protocol::{ErrorCode, Text};
use crate::security::{AclFilter, Operation, PatternType, Permission, ResourceType};

/// The filter with this resource type, pattern type, operation and permission, and with this name, principal and host.
pub(super) fn read(codes: [i8; 4], texts: [&Option<Text>; 3]) -> Result<AclFilter, Refusal> {
    fn coded<T>(code: i8, of_code: fn(i8) -> Option<T>, what: &str) -> Result<Option<T>, Refusal> {
        let unknown = || Refusal::new(ErrorCode::InvalidRequest, format!("Unknown {what} {code} in the filter."));
        if code == ANY { Ok(None) } else { of_code(code).map(Some).ok_or_else(unknown) }
    }
    let [resource_type, pattern, operation, permission] = codes;
    let [name, principal, host] = texts.map(|text| text.as_deref().map(str::to_owned));
    Ok(AclFilter {
        resource_type: coded(resource_type, ResourceType::of_code, "resource type")?,
        pattern: if pattern == MATCH { None } else { coded(pattern, PatternType::of_code, "pattern type")? },
        is_match: pattern == MATCH,
        operation: coded(operation, Operation::of_code, "operation")?,
        permission: coded(permission, Permission::of_code, "permission type")?,
        name,
        principal,
        host,
    })
}

/// The refusal of CreateAcls and DeleteAcls on a broker that checks no ACLs.
pub(super) fn no_authorizer() -> Refusal {
    Refusal::new(ErrorCode::SecurityDisabled, "No Authorizer is configured.")
}
