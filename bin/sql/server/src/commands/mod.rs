//! The entries of the command topic: the one record of a service's streams, tables and queries. `ottla-service` reads and writes
//! the topic, and chooses the active server.

mod entry;
mod lineage;
mod metastore;

pub use entry::{Deployment, Entry};
pub use metastore::Metastore;
pub use ottla_service::commands::{CommandWriter, follow};
