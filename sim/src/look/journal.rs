//! [`Journal`]: the numbered events of one simulation with their causes, the time span of each fault, and every change of a
//! replica's state.
//!
//! The journal (the list of a simulation's events) only stores the description of each event; the module `recorder` writes these
//! descriptions. Invariants: events count from 1, their times never go back, and every cause has a lower number than its effect.
//! If the simulation fails, the failure is the last event.

use super::names::number_of;
use super::replicas::Replica;
use crate::network::End;
use crate::trace::clock;
use ottla_core::ids::LogId;
use std::collections::VecDeque;
use std::io::Write as _;

/// The journal keeps so many events, and forgets older ones. A page with them has about 30 MB.
const EVENTS_MAX: usize = 400_000;

/// The place of an event or a fault.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Lane {
    /// The whole cluster.
    Run,
    Broker(usize),
    Disk(usize),
    /// One direction of a link.
    Link(End, End),
    Client(usize),
}

impl Lane {
    /// Its name in a trace.
    fn short(self) -> String {
        match self {
            Lane::Run => "!".into(),
            Lane::Broker(node) | Lane::Link(End::Broker(node), _) => format!("b{}", number_of(node)),
            Lane::Disk(node) => format!("d{}", number_of(node)),
            Lane::Client(client) | Lane::Link(End::Client(client), _) => format!("c{client}"),
        }
    }
}

/// The sort of an event. The page filters by it, and draws a later sort over an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Kind {
    Heartbeat,
    Timer,
    Connection,
    Message,
    Request,
    Disk,
    /// The log of a replica grows.
    Append,
    /// The high watermark rises.
    Commit,
    /// Any other change of a log: truncation, start, voters.
    Log,
    Vote,
    /// A response with an error.
    Refusal,
    /// The network loses something.
    Lost,
    Leader,
    /// A process starts or ends.
    Life,
    Fault,
    Broken,
}

/// One event.
#[derive(Debug)]
pub(crate) struct Entry {
    /// Simulated microseconds.
    pub(crate) at: u64,
    pub(crate) lane: Lane,
    pub(crate) kind: Kind,
    pub(crate) text: String,
    /// The events that led to it, the closest one first. Empty for a timer and for a line of the plan.
    pub(crate) causes: Vec<usize>,
    /// The logs that it is about.
    pub(crate) logs: Vec<LogId>,
}

/// A fault that lasts.
#[derive(Debug)]
pub(crate) struct Band {
    pub(crate) lane: Lane,
    /// The state of the lane, such as `paused`.
    pub(crate) label: &'static str,
    /// The event that began it.
    pub(crate) event: usize,
    pub(crate) from: u64,
    /// `u64::MAX` until its end is known.
    pub(crate) to: u64,
    /// The event that ended it, unless its time was over. 0 for none.
    pub(crate) ended_by: usize,
}

impl Band {
    /// Whether it is in force just after the event with this number and time.
    pub(crate) fn covers(&self, event: usize, at: u64) -> bool {
        self.event <= event && (at < self.to || event < self.ended_by)
    }
}

/// From an event on, a replica has this state. `None` if its broker is down or has dropped it.
#[derive(Debug)]
pub(crate) struct Change {
    pub(crate) event: usize,
    pub(crate) at: u64,
    pub(crate) node: usize,
    pub(crate) log_id: LogId,
    pub(crate) replica: Option<Replica>,
}

/// All that a run has shown so far.
#[derive(Debug, Default)]
pub(crate) struct Journal {
    entries: VecDeque<Entry>,
    /// Number of the last event.
    last: usize,
    pub(crate) bands: Vec<Band>,
    pub(crate) changes: Vec<Change>,
    pub(crate) is_printing: bool,
    /// The run may end after this event. The journal takes no later one.
    pub(crate) until: Option<usize>,
    /// Whether the run has an event after that one.
    pub(crate) has_more: bool,
    is_closed: bool,
}

impl Journal {
    /// Adds an event and returns its number. A closed journal returns the number of its last event.
    pub(crate) fn add(&mut self, entry: Entry) -> usize {
        self.has_more |= !self.is_closed && self.until == Some(self.last);
        self.is_closed |= self.has_more;
        if self.is_closed {
            return self.last;
        }
        self.last += 1;
        // A reader such as `head` may close the pipe early.
        self.is_printing = self.is_printing && writeln!(std::io::stdout(), "{}", line(self.last, &entry)).is_ok();
        self.is_closed = entry.kind == Kind::Broken;
        if self.entries.len() == EVENTS_MAX {
            self.entries.pop_front();
        }
        self.entries.push_back(entry);
        self.last
    }

    /// Whether it takes no more events.
    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed
    }

    /// Number of the last event; 0 for none.
    pub(crate) fn last(&self) -> usize {
        self.last
    }

    /// Number of the oldest event that it still has.
    pub(crate) fn first(&self) -> usize {
        self.last + 1 - self.entries.len()
    }

    pub(crate) fn get(&self, number: usize) -> Option<&Entry> {
        self.entries.get(number.checked_sub(self.first())?)
    }

    /// The events from [`Journal::first`] on.
    pub(crate) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter()
    }

    /// Begins a band.
    pub(crate) fn band(&mut self, band: Band) {
        if !self.is_closed {
            self.bands.push(band);
        }
    }

    /// The last event ends the bands that `is_meant` picks.
    pub(crate) fn end_bands(&mut self, at: u64, is_meant: &dyn Fn(&Band) -> bool) {
        for band in self.bands.iter_mut().filter(|band| !self.is_closed && band.to > at && is_meant(band)) {
            (band.to, band.ended_by) = (at, self.last);
        }
    }

    /// Notes the state of a replica from the last event on.
    pub(crate) fn change(&mut self, at: u64, node: usize, log_id: LogId, replica: Option<Replica>) {
        if !self.is_closed {
            self.changes.push(Change { event: self.last, at, node, log_id, replica });
        }
    }
}

/// An event as a line of the trace.
pub(crate) fn line(number: usize, entry: &Entry) -> String {
    let who = if entry.kind == Kind::Broken { "X".into() } else { entry.lane.short() };
    let causes: String = entry.causes.iter().map(|cause| format!(" #{cause}")).collect();
    let after = if causes.is_empty() { "" } else { "  <-" };
    format!("{:>7} {} {who:<3} {}{after}{causes}", format!("#{number}"), clock(entry.at), entry.text)
}
