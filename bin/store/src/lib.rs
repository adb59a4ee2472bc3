//! Keeps objects in a folder or an S3 bucket, for backups and tiered storage. This crate knows neither brokers nor records.
//!
//! | file | what |
//! |---|---|
//! | `place` | a folder, or `s3://bucket/prefix` |
//! | `settings` | the endpoint and the keys, from settings or AWS's variables |
//! | `key_file` | keys that another program renews |
//! | `store`, `bucket` | writes, reads, lists and deletes objects |
//! | `download` | collects the bytes of an object, with their checksum |
//! | `folders` | makes new folders and deletions durable |
//! | `layout` | the names and checksums that backups and tiered storage share |

#![forbid(unsafe_code)]

mod bucket;
mod download;
mod error;
mod folders;
mod key_file;
mod layout;
mod place;
mod settings;
mod store;
#[cfg(test)]
mod tests;

pub use error::StoreError;
pub use layout::{BACKUPS, SEGMENT_OBJECT_BYTES, SegmentObject, checksum};
pub use place::Place;
pub use settings::{KEYS, StoreSettings};
pub use store::{Listed, Store};
