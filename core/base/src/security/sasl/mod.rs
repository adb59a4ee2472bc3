//! SASL logins as pure state machines: PLAIN, SCRAM with users or delegation tokens, and OAUTHBEARER.
//!
//! Each connection of a SASL listener runs its login ([`Session`]) on the thread that serves it, so the broker's state machine
//! never sees a login. The caller passes in the current time, secret random bytes, the credentials ([`Keyring`]) and the
//! listener's SASL settings ([`Policy`]).
//!
//! Reading order: `session`, `exchange`, then one of `plain`, `scram_server` and `bearer`.

mod bearer;
mod decoy;
mod exchange;
mod keyring;
mod plain;
mod policy;
mod scram_client;
mod scram_server;
mod scram_text;
mod session;
#[cfg(test)]
mod session_tests;

pub use bearer::{BearerValidator, BearerVerdict};
pub use keyring::Keyring;
pub use plain::PlainUsers;
pub use policy::{Mechanism, Method, Offer, Policy};
pub use scram_client::{ScramClient, ScramSignature};
pub use session::{Attempt, Session, Step};
