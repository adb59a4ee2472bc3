//! The SQL server: a Kafka client with ksqlDB's REST API.
//!
//! | module | job |
//! |---|---|
//! | `settings` | the properties file, `KSQL_*` variables, and the properties of queries |
//! | `http` | the routes and their answers |
//! | `memory` | the budget that all requests and answers share |
//! | `statements` | `/ksql`: checks a whole request, then runs it |
//! | `streams` | push and pull queries, `PRINT`, `/inserts-stream` |
//! | `commands` | the entries of the command topic |
//! | `queries` | runs the persistent queries, here or on Flink |
//! | `processing_log` | the stream of skipped and failed rows |
//! | `store` | the local copy of the queries' state |
//!
//! `ottla-service` has the listener, the logins, and the choice of the active server.
//! One thread serves all HTTP connections and never blocks. Each statement and each query blocks on a thread of its own.

mod commands;
mod dead_letters;
mod error;
mod http;
pub mod limits;
mod memory;
mod metrics;
mod processing_log;
mod queries;
mod registry;
mod server;
mod service;
mod settings;
mod statements;
pub mod store;
mod streams;
mod topics;

use ottla_service::{threads, user};

#[doc(hidden)]
pub use memory::{allocating, freed};
pub use server::Server;
#[doc(inline)]
pub use settings::Sources;
