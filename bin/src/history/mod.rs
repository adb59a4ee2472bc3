//! The recent past of this broker, for the console: its events in a ring file, and its figures of the last hour in memory.
//!
//! Neither uses a topic: the interesting moments are those in which no topic can be written. The broker's loop never waits for
//! either. Nothing here knows other brokers or ACLs; `console/` merges and filters.

mod figures;
mod journal;
mod ring;
mod series;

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
