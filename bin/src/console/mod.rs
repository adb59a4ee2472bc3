//! The handlers of the console's API, one file for each resource. The page is in `bin/console/`.
//!
//! A handler does not know the broker's state machine. It is a Kafka client with the caller's principal, so ACLs, quotas and the audit
//! log exist once.

mod acls;
mod cluster;
mod event_merge;
mod event_sight;
mod events;
mod groups;
mod health;
mod input;
mod listing;
mod nodes;
mod outlook;
mod partitions;
mod records;
mod reset;
mod roles;
mod round;
mod routes;
mod series;
mod settings;
mod sizes;
mod standings;
mod survey;
mod topics;
mod users;

pub use routes::ROUTES;
