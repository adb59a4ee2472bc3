//! Computes a 64-bit hash over all inputs and outputs of the brokers in a simulation. On request, it also prints the events as
//! text.
//!
//! The simulator hashes all events of a run to check that it is deterministic: two runs of one seed must end with the same hash.
//! The hash covers each event's number, time, broker, input and outputs, with all their bytes. It is not cryptographic, and its
//! values may differ between versions of the simulator.

use crate::files::say;
use crate::look::Recorder;
use crate::timeline::Timeline;
use ottla_net::Event;
use std::fmt::Write as _;

/// A rolling hash and, if asked, the lines.
#[derive(Debug)]
pub(crate) struct Trace {
    hash: u64,
    /// Events so far.
    pub(crate) events: u64,
    is_printing: bool,
    /// The latest faults, for the report of a failure.
    recent_faults: Vec<String>,
    /// Only for a replay that asks for it. It is no part of the hash.
    pub(crate) timeline: Option<Box<Timeline>>,
    /// Only for a run that a person looks at. It is no part of the hash, either.
    pub(crate) recorder: Option<Box<Recorder>>,
}

impl Trace {
    pub(crate) fn new(is_printing: bool) -> Trace {
        Trace { hash: 0x243f_6a88_85a3_08d3, events: 0, is_printing, recent_faults: Vec::new(), timeline: None, recorder: None }
    }

    /// The hash so far.
    pub(crate) fn hash(&self) -> u64 {
        self.hash
    }

    /// Adds a number to the hash.
    pub(crate) fn number(&mut self, n: u64) {
        self.hash = (self.hash.rotate_left(23) ^ n).wrapping_mul(0x9fb2_1c65_1e98_df25);
        self.hash ^= self.hash >> 32;
    }

    /// Adds bytes to the hash.
    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        for word in words {
            self.number(u64::from_le_bytes(*word));
        }
        let mut last = [0_u8; 8];
        last[..rest.len()].copy_from_slice(rest);
        self.number(u64::from_le_bytes(last) ^ (u64::try_from(bytes.len()).expect("small") << 56));
    }

    /// Begins an event.
    pub(crate) fn event(&mut self, at: u64, node: u64, kind: u64) {
        self.events += 1;
        let events = self.events;
        self.number(events ^ (kind << 48));
        self.number(at ^ (node << 56));
    }

    /// Prints a line with simulated time.
    pub(crate) fn line(&self, at: u64, who: &str, what: &str) {
        if self.is_printing {
            say(format_args!("{} {who:<4} {what}", clock(at)));
        }
    }

    /// Notes a fault for the transcript, the timeline and the report of a failure. `node` is its target, if it has just one.
    pub(crate) fn fault(&mut self, at: u64, node: Option<usize>, what: String) {
        match &mut self.recorder {
            Some(recorder) => recorder.fault(node, &what),
            None => self.line(at, "!", &what),
        }
        if let Some(timeline) = &mut self.timeline {
            timeline.tell(at, node, Event::Fault { fault: what.clone() });
        }
        if self.recent_faults.len() == 6 {
            self.recent_faults.remove(0);
        }
        self.recent_faults.push(format!("{what} at {}", clock(at).trim_start()));
    }

    /// The last faults, oldest first.
    pub(crate) fn recent_faults(&self) -> String {
        if self.recent_faults.is_empty() { "none".to_string() } else { self.recent_faults.join("; ") }
    }
}

/// Simulated time as `12.345678s`.
pub(crate) fn clock(at: u64) -> String {
    let mut text = String::new();
    write!(text, "{:>3}.{:06}s", at / 1_000_000, at % 1_000_000).expect("strings take all");
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_byte_and_the_length_count() {
        let hash = |bytes: &[u8]| {
            let mut trace = Trace::new(false);
            trace.bytes(bytes);
            trace.hash()
        };
        assert_ne!(hash(b"abcdefghi"), hash(b"abcdefghj"));
        assert_ne!(hash(b"abc\0"), hash(b"abc"));
        assert_eq!(hash(b"abc"), hash(b"abc"));
    }
}
