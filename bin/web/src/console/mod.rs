//! The handlers of the web console's HTTP API, one file for each resource. The console's HTML, CSS and JavaScript are in
//! `bin/console/`.
//!
//! A handler has no direct access to the broker's state. It acts as a Kafka client with the principal of the console's user. So
//! the broker applies the same ACLs, quotas and audit log as for any other client.

mod acls;
mod cluster;
mod connectors;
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
mod plan;
mod plan_faults;
mod records;
mod reset;
mod roles;
mod round;
mod routes;
mod schemas;
mod series;
mod settings;
mod sizes;
mod sql;
mod standings;
mod survey;
mod topics;
mod users;

pub use routes::ROUTES;
