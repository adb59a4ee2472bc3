//! SASL logins as pure state machines.

mod scram_client;
mod scram_text;

pub use scram_client::{ScramClient, ScramSignature};
