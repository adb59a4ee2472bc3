//! The handlers of the console's API, one file for each resource. The page is in `bin/console/`.
//!
//! A handler does not know the broker's state machine. It is a Kafka client with the caller's principal, so ACLs, quotas and the audit
//! log exist once.

mod routes;

pub use routes::ROUTES;
