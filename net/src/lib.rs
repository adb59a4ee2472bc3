//! The broker's network layer: connections to clients and other brokers, and the main loop that runs the broker's state machine
//! (the core).
//!
//! The network layer decides nothing about records, leadership or offsets. It knows neither an async runtime nor the simulator:
//! the [`Host`] trait is its only access to network, clock and disk. So the same [`Node`] runs in the binary (tokio) and in the
//! simulator. One thread runs the broker's state machine. Client connections run on that thread, or on network threads that each
//! serve a [`Shard`]. Other threads (disk completions, signals) send through [`Inbox`].
//!
//! Reading order: [`host`], [`frame`], [`connection`], `client`, [`peer`], [`node`].

#![forbid(unsafe_code)]

mod arrivals;
mod audit;
mod bell;
mod chronicle;
mod client;
mod client_counters;
mod client_limits;
mod complaints;
pub mod connection;
mod coordinator_chronicle;
mod event;
mod event_line;
pub mod frame;
mod handshake;
mod hello;
pub mod host;
pub mod inbox;
pub mod limits;
mod metrics;
pub mod node;
mod outbox;
pub mod peer;
mod reception;
mod schema_check;
mod secret;
mod strangers;
mod timing;
mod topology;
mod visit;
mod voter_addresses;

pub use chronicle::Chronicle;
pub use client::{Shard, ShardStarter};
pub use client_limits::ClientLimits;
pub use connection::{Connection, ConnectionFault};
pub use event::{EVENT_KINDS, Event, EventKind, Field, Place};
pub use event_line::Recorded;
pub use handshake::next_frame;
pub use hello::{decode_frame, encode_frame};
pub use host::{Disk, Host, Reader, Writer};
pub use inbox::{Inbox, InboxReceiver, Lookout};
pub use metrics::{ClientMetrics, DiskMetrics, Glance, NodeMetrics, PeerMetrics};
#[doc(hidden)]
pub use node::OpenControllers;
pub use node::{Ended, Machine, Node, NodeSettings, RemoteStore, ShardRunner, ShardTimes, Stores};
pub use peer::{Gateway, GatewaySettings, PeerBook, Peers, Question, Ticket, identity_at};
pub use reception::{Passwords, Reception, ReceptionSettings};
pub use schema_check::{SCHEMA_PREFIX_BYTES, SchemaDirectory, SchemaUse, Subjects, schema_id};
pub use secret::Secret;
pub use timing::Timing;
pub use topology::{InterBroker, PeerAuth, Topology, Unproven};
pub use visit::{Errand, Visit};
