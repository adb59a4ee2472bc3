//! The schema registry of a running broker: it serves Confluent's REST API, and keeps its state in the topic `_schemas`.
//!
//! The package `ottla-registry` makes all decisions. This module does the I/O for it. [`RegistrySite`] takes HTTP requests.
//! [`Service`] checks the user's ACLs, and answers a request from the [`store::Store`], which reads and writes the topic as a Kafka
//! client. [`Directory`] answers the connections that validate the schema ids of produced records.
//!
//! A broker reads `_schemas` only when a request needs it, and creates the topic at the first write. So a registry that nobody uses
//! costs no thread, connection or partition.

mod acls;
mod audit;
mod directory;
mod limits;
mod service;
mod site;
mod store;
mod topic;

pub use directory::Directory;
pub use service::Service;
pub use site::RegistrySite;
