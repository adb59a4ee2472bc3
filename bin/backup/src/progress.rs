//! Tells the user on standard error how far a command is, and warns.

use crate::host::{self, say};
use crate::parallel::locked;
use ottla_client::printable;
use std::sync::Mutex;
use std::time::Duration;

const LINE_INTERVAL: Duration = Duration::from_secs(2);

/// The progress of a task that several threads share. The caller chooses the unit of its steps.
#[derive(Debug)]
pub(crate) struct Progress {
    verb: &'static str,
    began: Duration,
    counts: Mutex<Counts>,
}

#[derive(Debug, Default)]
struct Counts {
    steps: u128,
    steps_expected: u128,
    bytes: u64,
    shown_at: Duration,
}

impl Progress {
    pub(crate) fn new(verb: &'static str) -> Progress {
        Progress { verb, began: host::now(), counts: Mutex::default() }
    }

    pub(crate) fn expect(&self, steps: u64) {
        locked(&self.counts).steps_expected += u128::from(steps);
    }

    pub(crate) fn advance(&self, steps: u64, bytes: u64) {
        let (mut counts, elapsed) = (locked(&self.counts), host::since(self.began));
        counts.steps += u128::from(steps);
        counts.bytes += bytes;
        if elapsed >= counts.shown_at + LINE_INTERVAL {
            counts.shown_at = elapsed;
            let percent = (100 * counts.steps / counts.steps_expected.max(1)).min(100);
            let rate = u64::try_from(u128::from(counts.bytes) * 1_000 / elapsed.as_millis()).unwrap_or(u64::MAX);
            say!("{percent}%: {} {}, {}/s", self.verb, size(counts.bytes), size(rate));
        }
    }
}

/// A number of bytes with its unit.
pub(crate) fn size(bytes: u64) -> String {
    match [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")].into_iter().find(|(bits, _)| bytes >> bits > 0) {
        Some((bits, unit)) => format!("{}.{} {unit}", bytes >> bits, ((bytes % (1 << bits)) * 10) >> bits),
        None => format!("{bytes} bytes"),
    }
}

/// Prints a warning once, however often a loop meets its cause.
pub(crate) fn warn(sentence: String) {
    host::warn(&format!("warning: {}", printable(&sentence)));
}
