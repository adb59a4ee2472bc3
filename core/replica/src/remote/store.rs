//! Describes the work of the store as plain data.
//!
//! The host answers each operation once, in any order and after any time. An object appears whole or not at all. A write or a
//! deletion that has failed may still take effect, also much later. A listing may lack objects, and a read may return wrong bytes.
//! The host keeps the credentials: no value here contains one.

use bytes::Bytes;

/// An operation for the store.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoreOp {
    /// Identifies the operation in its answer.
    pub id: u64,
    /// The object or the folder, with `/` between its parts.
    pub name: String,
    /// The work to do.
    pub action: StoreAction,
}

/// The work to do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StoreAction {
    /// Writes an object durably.
    Put(Vec<Bytes>),
    /// Reads a whole object, which should have so many bytes.
    Get(u32),
    /// Lists the folders directly in a folder.
    List,
    /// Deletes a folder with all its objects.
    Delete,
}

/// The answer to an operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoreDone {
    /// The operation.
    pub id: u64,
    /// Its result.
    pub result: StoreResult,
}

/// The result of an operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StoreResult {
    /// The write or the deletion is complete.
    Done,
    /// The bytes of the object, unchecked, and the CRC-64/NVME that the host has computed from them. The host may leave out
    /// the bytes of an object that is too long.
    Object(Bytes, u64),
    /// The store has no such object.
    Missing,
    /// The last parts of the folders' names.
    Folders(Vec<String>),
    /// The store is away or refuses, as one line for the broker's log.
    Failed(String),
}

impl StoreResult {
    /// The result of a read that has returned these bytes.
    #[must_use]
    pub fn object(bytes: Bytes) -> StoreResult {
        let checksum = super::layout::checksum(core::slice::from_ref(&bytes));
        StoreResult::Object(bytes, checksum)
    }
}
