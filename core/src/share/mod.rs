//! The records of share groups (KIP-932): which member holds which record, and how often each was delivered.
//!
//! A *share partition* is the state of one group in one partition. The partition's leader decides about it, and the group's
//! coordinator stores it. This module knows neither: `broker::sharing` connects it to requests, logs and other brokers.
//!
//! | file | what |
//! |---|---|
//! | `window` | the unfinished records with their locks |
//! | `acknowledgement` | checks the acknowledgements of a request |
//! | `read_ahead` | batches that the leader has read for the next fetches |
//! | `delivery` | chooses the records for a fetch |
//! | `share_partition` | a window, and the requests that wait for it |
//! | `turns` | the order in which fetches ask the partitions |
//! | `backlog` | the start offset and the lag |
//! | `sessions` | share sessions |
//! | `dead_letters` | builds the records for a dead-letter topic |
//!
//! `core/decisions/2026-12-29-share-groups-store-before-they-deliver.md` has the reasons.

pub(crate) mod acknowledgement;
pub(crate) mod backlog;
pub(crate) mod dead_letters;
pub(crate) mod delivery;
pub(crate) mod read_ahead;
pub(crate) mod sessions;
pub(crate) mod share_partition;
pub(crate) mod turns;
pub(crate) mod window;

pub use ottla_base::share_progress::{Cause, Progress, ProgressRecord, Standing, Unfinished};

/// An error for a client, with its message. An empty message is null.
pub(crate) type Fault = (crate::protocol::ErrorCode, &'static str);
