//! Counts the replays of journals in the brokers' logs, which show whether the faults have met a journal at all.

/// The replays of a run.
#[derive(Default)]
pub struct Replays {
    /// Starts that found a journal.
    pub all: u64,
    /// The replays that found records which only the journal had.
    pub needed: u64,
}

impl Replays {
    /// Adds the replays in the log of a broker.
    pub fn add(&mut self, log: &str) {
        for line in log.lines().filter(|line| line.contains("has replayed the journal")) {
            self.all += 1;
            self.needed += u64::from(line.split_once("restored_bytes: ").is_some_and(|(_, rest)| !rest.starts_with('0')));
        }
    }
}
