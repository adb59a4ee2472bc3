//! Clients' identities, their credentials, ACLs and quotas, as plain values and pure functions.
//!
//! The security module knows neither requests nor sockets. The controller replicates the ACLs, credentials and quotas
//! (`controller/state/access.rs`). Connections authenticate clients with the credentials, and request handlers authorize them
//! with the ACLs (`api/gate.rs`).

mod access;
mod acl;
mod acls;
mod audit;
mod identity;
mod meters;
mod news;
mod quota;
mod registry;
mod requester;
pub mod sasl;
mod scram;
mod settings;
#[cfg(any(test, feature = "mutants"))]
#[doc(hidden)]
pub mod testing;
mod token;

pub use access::{Access, AccessEdit, AccessPart, token_bytes};
pub use acl::{Acl, AclFilter, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD};
pub use acls::Acls;
pub use audit::{AuditEvent, AuditEvents, AuditQueue, Audited};
pub use identity::{Identity, Proof};
pub use meters::{Meters, Share};
pub use news::{ConnectionRates, Logins, SecurityNews};
pub use quota::{Allowance, QuotaEntity, QuotaKind, QuotaName, QuotaValue, Quotas};
pub use registry::{Authorizer, REGISTRY_PRINCIPAL, SCHEMAS_TOPIC};
pub use requester::{Decision, ROLE, Requester};
pub use scram::{ScramCredential, ScramMechanism};
pub use settings::SecuritySettings;
pub use token::{DelegationToken, TokenKey};

/// The checkpoints of a standby. It has records of all topics, so only super users may use it, whatever the ACLs say.
pub const STANDBY_TOPIC: &str = "_ottla-standby";
