//! Tiered storage (KIP-405): keeps the older records of a partition as objects in a store, such as an S3 bucket.
//!
//! This module does no I/O and knows no leaders. `log/remote_log.rs` has the replicated list of remote segments, and
//! `broker/tiering.rs` decides when to upload and to delete.
//!
//! | file | what |
//! |---|---|
//! | `store` | the operations that the broker asks of its host, and their results |
//! | `layout`, `index` | the names of objects; the index of a remote segment |
//! | `upload` | cuts a range of a log into objects |
//! | `check` | finds out whether a store has the objects of a segment |
//! | `cache`, `reader` | keeps checked objects in memory; finds records in them |

mod cache;
mod check;
mod index;
mod layout;
mod reader;
mod store;
#[cfg(test)]
mod tests;
mod upload;

#[doc(hidden)]
pub use cache::ObjectKey;
#[doc(hidden)]
pub use check::{CheckRead, Finding, Scope, SegmentCheck};
#[doc(hidden)]
pub use index::{ObjectRow, RemoteIndex};
#[doc(hidden)]
pub use layout::{Sign, log_of_folder, segment_of_folder, signs_folder};
pub use layout::{cluster_folder, partition_folder, segment_folders};
#[doc(hidden)]
pub use reader::{RemoteReader, RemoteRecords, Tier, Unread};
pub use store::{StoreAction, StoreDone, StoreOp, StoreResult};
#[doc(hidden)]
pub use upload::{Upload, UploadStep};
