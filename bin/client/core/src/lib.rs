//! The logic of `ottla-client`: a [`Producer`] with transactions and a [`Reader`], as state machines.
//!
//! This crate has no clock, socket, thread or source of entropy, and it prints nothing. A machine takes the time and its
//! responses from an [`Exchange`], and puts its requests there. A *host* carries them: `ottla_client::Driver` over sockets, and
//! the simulator over its faulty network.
//!
//! A method whose name begins with `poll` never waits. If it returns `Pending`, call it again with the same arguments after the
//! next response, or at the time of [`Exchange::wake_time`]. Several machines can share one exchange.
//!
//! | module | what |
//! |---|---|
//! | `producer`, `transaction`, `partitioner` | batches, sequence numbers, commits and aborts |
//! | `reader` | positions, and one Fetch in flight to each leader |
//! | [`produce`], [`fetch`], [`offsets`] | build one kind of request and read its response; `fetch` checks CRCs |
//! | `leaders`, `topic_lookup`, [`call`], `backoff` | find the right broker, and retry |
//! | `exchange`, `notice`, `failure` | what passes between a machine and its host |

#![forbid(unsafe_code)]
#![deny(clippy::print_stdout, clippy::print_stderr)]

mod backoff;
pub mod call;
mod exchange;
mod failure;
pub mod fetch;
mod leaders;
#[cfg(test)]
mod machine_tests;
mod notice;
pub mod offsets;
mod partitioner;
mod printable;
pub mod produce;
mod producer;
#[doc(hidden)]
pub mod query_keys;
mod reader;
#[doc(hidden)]
pub mod restarts;
mod topic_lookup;
mod topic_partition;
mod transaction;
#[cfg(test)]
mod transaction_tests;

pub use backoff::Backoff;
pub use exchange::{Exchange, Outgoing, Outputs, RequestId, Response, Target, versions};
pub use failure::{Failure, Mistake};
pub use notice::Notice;
pub use partitioner::partition_of;
pub use printable::{printable, printable_lines};
pub use producer::{BUFFER_BYTES_MAX, Producer, Settings, Written};
pub use reader::{Flow, Found, OutOfRange, Reader};
pub use topic_lookup::{TopicInfo, TopicLookup};
pub use topic_partition::{Assignment, TopicPartition};
pub use transaction::Transactional;
