//! Stores this broker's recent history, which the console shows. Events, such as elections, go to files of limited size. The
//! metrics of the last hour stay in memory.
//!
//! The broker does not store its events and metrics in a topic, because they matter most when no topic can be written. The
//! broker's main loop never waits until they are stored. This module knows nothing of other brokers or ACLs: `console/` merges
//! and filters the data.

mod figures;
mod journal;
mod ring;
mod series;
mod shard_load;

pub use figures::{Combine, FIGURES, Figure};
pub use journal::Journal;
pub use series::{SECONDS_MAX, Series};

/// Both parts; cheap to clone.
#[derive(Clone, Debug)]
pub struct History {
    /// The events.
    pub journal: Journal,
    /// The figures.
    pub series: Series,
}
