//! The parts that the SQL server and the Connect worker share. Each is a Kafka client with a REST API, and has one active server.
//!
//! | module | job |
//! |---|---|
//! | `settings` | the properties file, variables and flags, and the settings that each server has |
//! | `http` | connections, TLS, the guard against web pages, and forwarding to the active server |
//! | `logins`, `user` | passwords and ACLs, both of which the brokers check |
//! | `rights` | whether the author of a query or connector still has its rights |
//! | `commands` | the command topic, and the choice of the active server |
//! | `node` | one server's knowledge of its service |
//!
//! Only Ottla's own packages use this one.

#![doc(hidden)]
#![forbid(unsafe_code)]

pub mod commands;
pub mod error;
pub mod http;
pub mod limits;
mod logins;
pub mod node;
mod product;
pub mod registry;
pub mod rights;
pub mod settings;
pub mod stop;
pub mod threads;
pub mod topics;
pub mod user;

pub use product::Product;
