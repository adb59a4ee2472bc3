//! [`AuditEvent`]: one line of the audit log.

use super::{Operation, ResourceType};
use crate::protocol::ApiKey;
use core::net::IpAddr;

/// A client has asked for something, and the broker has decided.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AuditEvent {
    /// The client's user.
    pub principal: String,
    /// The client's address.
    pub address: Option<IpAddr>,
    /// The API of its request.
    pub api: ApiKey,
    /// The decision, or the change.
    pub what: Audited,
}

/// The content of an [`AuditEvent`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Audited {
    /// The authorizer has decided.
    Decision {
        /// The operation.
        operation: Operation,
        /// The type of the resource.
        resource_type: ResourceType,
        /// Its name.
        resource: String,
        /// Whether the client may do it.
        is_allowed: bool,
        /// The rule that decides, in words.
        rule: String,
    },
    /// The client asks the controller for this change of ACLs, users, tokens or quotas.
    Change(String),
}
