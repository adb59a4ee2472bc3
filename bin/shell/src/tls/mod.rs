//! TLS for the broker's listeners and for its connections to other brokers, with `rustls` and Kafka's `ssl.*` settings.
//!
//! The module `stores` reads keys and certificates, and `context` turns them into a listener's TLS configuration. `reload`
//! replaces that configuration when a key store or trust store changes. `stream` encrypts a socket's traffic on the thread that
//! owns the socket. `pump` lets another thread read and write such a socket.

pub mod pump;
mod reload;
pub mod stream;

pub use ottla_system::tls::{context, stores, system, trust};
pub use reload::{Credentials, DynamicStores, ListenerCredentials};
