//! The loops of source and sink connectors, as async functions over a [`Host`].
//!
//! This crate has no clock, socket, file or thread. The Connect worker and the simulation are its hosts.
//!
//! | module | content |
//! |---|---|
//! | `host`, `io`, `status`, `error` | what passes between a task and its host |
//! | `connector`, `options` | a connector's settings, and all that a worker can do with it |
//! | `offset_store`, `partitions` | fence earlier tasks, read the position, and commit the next one |
//! | `source`, `sink` | the traits of connectors, and the two loops |
//! | `pipeline`, `bad_record`, `outage` | converters and transforms, and what follows a failure |
//! | `file` | the two file connectors |
//!
//! After any failure, a task drops all that it has in memory, and begins again at its stored position.

#![doc(hidden)]
#![forbid(unsafe_code)]
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod bad_record;
mod connector;
mod error;
mod file;
mod host;
mod io;
pub mod limits;
mod mutant;
mod offset_store;
mod options;
mod outage;
mod partitions;
mod pipeline;
mod sink;
mod source;
mod status;

pub use connector::{Build, Class, Connector, Findings, Offset};
pub use error::{Error, Result};
pub use file::{FILE_SINK, FILE_SOURCE};
pub use host::{Access, FilePart, Host, HttpRequest, HttpResponse, Level, Link, Tls, TopicShape, Verify, Work};
pub use io::{Io, Names};
pub use mutant::Mutant;
pub use offset_store::OFFSETS_CONFIGS;
pub use sink::{Destination, Effect, Keeping, Outcome, Sink, SinkConnector, SinkRecord, Swap};
pub use source::{Batch, Source, SourceConnector};
pub use status::{Counters, Outage, Status};
