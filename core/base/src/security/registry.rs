//! The schema registry as the authorizer sees it: the principal with which a broker reads and writes `_schemas`.
//!
//! The registry checks the ACLs of its own users itself, with a copy of the ACLs ([`Authorizer`]). So they need no right on
//! `_schemas`. No client can get the registry's principal, because every login gives a principal that begins with `User:`.

use super::{Acls, SecuritySettings};
use std::sync::Arc;

/// The topic in which the schema registry stores its schemas.
pub const SCHEMAS_TOPIC: &str = "_schemas";

/// The principal of a broker's schema registry. It may do everything with [`SCHEMAS_TOPIC`].
pub const REGISTRY_PRINCIPAL: &str = "Broker:schema-registry";

/// A copy of everything that decides about a client's rights, for use on another thread.
#[derive(Clone, Debug)]
pub struct Authorizer {
    /// The broker's settings.
    pub settings: Arc<SecuritySettings>,
    /// The cluster's ACLs.
    pub acls: Acls,
    /// Changes with each change of the ACLs.
    pub revision: u64,
}
