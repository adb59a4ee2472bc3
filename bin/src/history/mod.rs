//! The recent past of this broker, for the console: its events in files of bounded size, and its metrics of the last hour in
//! memory.
//!
//! The broker does not store its events and metrics in a topic, because they matter most when no topic can be written. The
//! broker's main loop never waits until they are stored. This module knows nothing of other brokers or ACLs: `console/` merges
//! and filters the data.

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
