//! Sources: what a class implements, and the loop that commits its records with its position.

mod batch;
pub(crate) mod offsets;
mod outputs;
pub(crate) mod task;

pub use batch::Batch;

use crate::{Findings, Io, Result, Work};
use serde_json::Value as Json;

/// A source with its settings.
pub trait SourceConnector {
    /// Connects, and notes all that would keep it from running. It creates and changes nothing.
    fn check<'a>(&'a self, io: &'a Io, findings: &'a mut Findings) -> Work<'a, ()>;

    /// Connects, and goes on after the last committed [`Source::position`]. Earlier tasks can no longer commit.
    ///
    /// After a restore of the cluster, the position is an old one. If the changes after it are gone, that is fatal.
    fn open<'a>(&'a self, io: &'a Io, position: Option<Json>) -> Work<'a, Box<dyn Source>>;

    /// Connects, and puts the bytes that the database holds for this connector into the status. It changes nothing.
    fn measure<'a>(&'a self, _io: &'a Io) -> Work<'a, ()> {
        Box::pin(async { Ok(()) })
    }

    /// Connect's source partition, such as `{"server": "shop"}`. Each has its own position, which the REST API shows as its offset.
    fn partition(&self) -> Json;

    /// Checks an offset that a user has sent, and makes a position of it.
    fn alter(&self, stored: Option<&Json>, offset: &Json) -> Result<Json, String>;

    /// What a user must know after resetting the offsets.
    fn reset_notice(&self) -> Option<String> {
        None
    }

    /// What a user must know after deleting the connector, such as the statement that drops its slot.
    fn deletion_notice(&self) -> Option<String> {
        None
    }
}

/// An open source. The loop calls `read`, commits the batch with `position`, and calls `confirm`. After an error, it drops both.
pub trait Source {
    /// Adds records until the batch is full, or until no more are at hand. Without any, it returns after about half a second.
    ///
    /// No transaction is open in Ottla meanwhile. To store a position before a further step, just return.
    fn read<'a>(&'a mut self, batch: &'a mut Batch<'_>) -> Work<'a, ()>;

    /// The position after all that `read` has added. A changed one is committed even without records. `Null` is none yet.
    fn position(&self) -> Json;

    /// The present position is committed. Follows each `read`, also one that has changed nothing.
    fn confirm(&mut self) -> Work<'_, ()>;
}
