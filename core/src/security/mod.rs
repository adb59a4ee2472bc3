//! Clients' identities, their credentials, ACLs and quotas, as plain values and pure functions.
//!
//! This module knows neither requests nor sockets. The controller replicates its values (`controller/state/access.rs`), a
//! connection authenticates with them, and the request handlers ask them what a client may do (`api/gate.rs`).

mod access;
mod acl;
mod acls;
mod audit;
mod identity;
mod meters;
mod news;
mod quota;
mod requester;
pub mod sasl;
mod scram;
mod settings;
#[cfg(test)]
pub(crate) mod testing;
mod token;

pub use access::{Access, AccessEdit, AccessPart, token_bytes};
pub use acl::{Acl, AclFilter, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD};
pub use acls::Acls;
pub use audit::{AuditEvent, AuditEvents, AuditQueue, Audited};
pub use identity::{Identity, Proof};
pub use meters::{Meters, Share};
pub use news::{ConnectionRates, Logins, SecurityNews};
pub use quota::{Allowance, QuotaEntity, QuotaKind, QuotaName, QuotaValue, Quotas};
pub use requester::{Decision, ROLE, Requester};
pub use scram::{ScramCredential, ScramMechanism};
pub use settings::SecuritySettings;
pub use token::{DelegationToken, TokenKey};
