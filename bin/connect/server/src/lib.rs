//! The Connect worker: a Kafka client with Kafka Connect's REST API.
//!
//! | module | job |
//! |---|---|
//! | `settings` | the worker's properties file and `CONNECT_*` variables |
//! | `rest`, `metrics` | the routes and their answers |
//! | `validation`, `access`, `ownership` | what must hold before a user creates, changes or sees a connector |
//! | `loaded`, `placeholders`, `sealing`, `secrets` | from a connector's stored settings to those that it runs with |
//! | `metastore`, `signing` | the entries of the command topic |
//! | `tasks`, `task`, `monitor` | one thread for each connector, on the active worker |
//! | `host` | that thread's sockets, files and rights |
//!
//! `ottla-service` has the listener, the logins, and the choice of the active worker. A worker keeps nothing on its disk.

#![doc(hidden)]
#![forbid(unsafe_code)]

mod access;
mod host;
pub mod limits;
mod loaded;
mod metastore;
mod metrics;
mod monitor;
mod ownership;
mod placeholders;
mod rest;
mod sealing;
mod secrets;
mod server;
mod settings;
mod signing;
mod task;
mod tasks;
mod validation;
mod worker;

pub use server::Server;
