//! The SQL server: a Kafka client with ksqlDB's REST API.
//!
//! | module | job |
//! |---|---|
//! | `settings` | the properties file, `KSQL_*` variables, and the properties of queries |
//! | `http` | connections, routes, and forwarding to the active server |
//! | `logins`, `user` | passwords and ACLs, both of which the brokers check |
//! | `memory` | the budget that all requests and answers share |
//! | `statements` | `/ksql`: checks a whole request, then runs it |
//! | `streams` | push and pull queries, `PRINT`, `/inserts-stream` |
//! | `commands` | the command topic, and the choice of the active server |
//! | `queries` | runs the persistent queries, here or on Flink |
//! | `processing_log` | the stream of skipped and failed rows |
//! | `store` | the local copy of the queries' state |
//!
//! One thread serves all HTTP connections and never blocks. Each statement and each query blocks on a thread of its own.

mod commands;
mod dead_letters;
mod error;
mod http;
pub mod limits;
mod logins;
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
mod threads;
mod topics;
mod user;

#[doc(hidden)]
pub use memory::{allocating, freed};
pub use server::Server;
pub use settings::Sources;
