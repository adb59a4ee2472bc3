//! Clients' identities, their credentials, ACLs and quotas, as plain values and pure functions.
//!
//! This module knows neither requests nor sockets. The controller replicates its values (`controller/state/access.rs`), a
//! connection authenticates with them, and the request handlers ask them what a client may do (`api/gate.rs`).

mod identity;
mod news;
pub mod sasl;
mod scram;
mod settings;
mod token;

pub use identity::{Identity, Proof};
pub use news::{ConnectionRates, Logins, SecurityNews};
pub use scram::{ScramCredential, ScramMechanism};
pub use settings::SecuritySettings;
pub use token::{DelegationToken, TokenKey};
