//! [`Status`]: the phase, the lag and the counters of a query, for `SHOW QUERIES` and for metrics.

use crate::limits::{MESSAGE_BYTES_MAX, WARNINGS_MAX};
use ottla_sql_engine::incident::Incidents;
use std::ops::AddAssign;

/// The present work of a runner.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum Phase {
    /// It looks for its topics, or fences its predecessor.
    #[default]
    Starting,
    /// It copies the changelog to its store.
    Restoring,
    /// It processes records.
    Running,
    /// It has reached the end of the changelog, and follows it.
    Standby,
}

/// How a runner is doing.
#[derive(Clone, Default, Debug)]
pub struct Status {
    /// Its present work.
    pub phase: Phase,
    /// The failure from which it is recovering.
    pub problem: Option<String>,
    /// The offsets between its last commit and the ends of its inputs.
    pub lag: u64,
    /// The offsets of the changelog that its store lacks.
    pub restore_lag: u64,
    /// Its committed work. A commit whose answer was lost is not counted.
    pub counters: Counters,
}

/// Counts the work of a runner.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Counters {
    /// Input records, with the bad ones.
    pub records_in: u64,
    /// Records in the sink.
    pub records_out: u64,
    /// Records that could not be decoded.
    pub bad_records: u64,
    /// Bad records in the dead-letter topic.
    pub dead_letters: u64,
    /// Offsets that the brokers deleted before the query read them.
    pub expired_offsets: u64,
    /// Rows that came after their window had closed.
    pub late_rows: u64,
    /// Rows that were dropped for their null key.
    pub null_keys: u64,
    /// Keys in another partition than a join expects.
    pub misplaced_keys: u64,
    /// Expressions that gave null because they failed.
    pub failed_expressions: u64,
    /// Transactions.
    pub commits: u64,
    /// New starts after a failure.
    pub recoveries: u64,
    /// Records that were read from the changelog.
    pub restored_records: u64,
}

impl AddAssign for Counters {
    fn add_assign(&mut self, other: Counters) {
        self.records_in += other.records_in;
        self.records_out += other.records_out;
        self.bad_records += other.bad_records;
        self.dead_letters += other.dead_letters;
        self.expired_offsets = self.expired_offsets.saturating_add(other.expired_offsets);
        self.late_rows += other.late_rows;
        self.null_keys += other.null_keys;
        self.misplaced_keys += other.misplaced_keys;
        self.failed_expressions += other.failed_expressions;
        self.commits += other.commits;
        self.recoveries += other.recoveries;
        self.restored_records += other.restored_records;
    }
}

/// Lines for the host's log, and rows for its processing log.
#[derive(Default, Debug)]
pub(crate) struct Warnings {
    lines: Vec<String>,
    /// The incidents of committed transactions, and the ones that stopped the query.
    pub(crate) incidents: Incidents,
    pub(crate) quotes_records: bool,
}

impl Warnings {
    pub(crate) fn add(&mut self, message: &str) {
        if self.lines.len() < WARNINGS_MAX {
            self.lines.push(truncated(message).to_owned());
        }
    }

    pub(crate) fn take(&mut self) -> Vec<String> {
        std::mem::take(&mut self.lines)
    }
}

pub(crate) fn truncated(message: &str) -> &str {
    &message[..message.floor_char_boundary(MESSAGE_BYTES_MAX)]
}

/// The number of offsets from `first` up to `end`.
pub(crate) fn distance(first: i64, end: i64) -> u64 {
    u64::try_from(end.saturating_sub(first)).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_are_bounded_in_number_and_length() {
        let mut warnings = Warnings::default();
        (0..=WARNINGS_MAX).for_each(|_| warnings.add(&"€".repeat(MESSAGE_BYTES_MAX)));
        assert_eq!(warnings.take(), vec!["€".repeat(MESSAGE_BYTES_MAX / 3); WARNINGS_MAX]);
        assert!(warnings.take().is_empty());
    }
}
