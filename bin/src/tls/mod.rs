//! TLS for the broker's listeners and for its connections to other brokers, with `rustls` and Kafka's `ssl.*` settings.
//!
//! The module `stores` reads keys and certificates, and `context` turns them into a listener's TLS configuration. `reload`
//! replaces that configuration when a key store or trust store changes. `stream` encrypts a socket's traffic on the thread that
//! owns the socket. `pump` lets another thread read and write such a socket.

mod ber;
mod certificate;
mod choice;
pub mod context;
mod der;
#[cfg(test)]
mod invariants;
mod jks;
mod limits;
#[cfg(test)]
mod parser_tests;
mod password;
mod pkcs12;
mod principal;
mod private_key;
pub mod pump;
mod reload;
pub mod stores;
pub mod stream;
pub mod system;
pub mod trust;
mod version_1;

pub use reload::{Credentials, DynamicStores, ListenerCredentials};
