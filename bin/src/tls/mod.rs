//! TLS for the broker's listeners and for its connections to other brokers, with `rustls` and Kafka's `ssl.*` settings.
//!
//! `stores` reads keys and certificates, `context` turns them into the configuration of a listener, and `reload` replaces that
//! when a file changes. `stream` encrypts a socket on the thread that owns it. `pump` lets another thread read and write such a
//! socket.

mod certificate;
pub mod context;
mod der;
mod password;
mod pkcs12;
mod principal;
pub mod pump;
mod reload;
pub mod stores;
pub mod stream;
pub mod system;
pub mod trust;

pub use reload::{Credentials, ListenerCredentials};
