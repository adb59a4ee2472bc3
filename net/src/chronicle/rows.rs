//! [`Rows`]: writes events, such as leader changes, to the broker's log output. It also keeps them for the web console's timeline
//! until the main loop takes them. Above a rate limit, the timeline gets only the number of further events.
//!
//! The web console's timeline of events gets at most [`EVENT_ROWS_MAX`] events per second from each category ([`Sort`]), such as
//! elections. Each category has its own limit, so that ten thousand elections can't hide that a client deleted a topic.

use crate::event::{Event, Field, Place};
use crate::event_line::Recorded;
use crate::limits::EVENT_ROWS_MAX;
use ottla_core::time::{Instant, Now, WallTime};
use slog::Logger;
use std::collections::BTreeMap;

/// Events that can come in floods.
#[derive(Clone, Copy, Debug)]
pub(super) enum Sort {
    /// Elections that this broker has won.
    Won,
    /// Elections that another broker has won. That broker counts them.
    Witnessed,
    /// Changes of replicas and ISRs.
    Replicas,
    /// Changes by clients.
    Changes,
    /// Warnings and connections.
    Other,
}

/// The events that wait for the node, and the counts that wait for more.
#[derive(Debug)]
pub(super) struct Rows {
    log: Logger,
    pub(super) now: Now,
    pub(super) ready: Vec<Recorded>,
    /// Rows of each sort until `renew_at`.
    spent: [u32; 5],
    renew_at: Instant,
    /// By kind and peer.
    counted: BTreeMap<(&'static str, Option<i32>), u64>,
}

impl Rows {
    pub(super) fn new(log: Logger) -> Rows {
        Rows { log, now: Now::default(), ready: Vec::new(), spent: [0; 5], renew_at: Instant(0), counted: BTreeMap::new() }
    }

    /// An event that is rare by its nature.
    pub(super) fn tell(&mut self, event: Event) {
        self.tell_at(self.now.wall, event);
    }

    pub(super) fn tell_at(&mut self, time: WallTime, event: Event) {
        event.log(&self.log);
        if event.kind().place != Place::Log {
            self.ready.push(Recorded { time, event });
        }
    }

    /// Takes one row from the budget of a sort, if there is one left.
    pub(super) fn spend(&mut self, sort: Sort) -> bool {
        if self.now.monotonic >= self.renew_at {
            (self.spent, self.renew_at) = ([0; 5], self.now.monotonic.plus_ms(1_000));
        }
        let spent = &mut self.spent[sort as usize];
        *spent = spent.saturating_add(1);
        *spent <= EVENT_ROWS_MAX
    }

    /// An event that may be one of a flood. The log's own events always get their line.
    pub(super) fn tell_or_count(&mut self, sort: Sort, event: Event) {
        if self.spend(sort) {
            return self.tell(event);
        }
        if event.kind().place == Place::Both {
            event.log(&self.log);
        }
        let peer = event.fields().into_iter().find_map(|field| match field {
            ("peer", Field::Number(peer)) => i32::try_from(peer).ok(),
            _ => None,
        });
        self.count(event.kind().name, peer, 1);
    }

    pub(super) fn count(&mut self, kind: &'static str, peer: Option<i32>, count: u64) {
        *self.counted.entry((kind, peer)).or_default() += count;
    }

    /// Turns the counts into events.
    pub(super) fn tell_counts(&mut self) {
        for ((of, peer), count) in core::mem::take(&mut self.counted) {
            self.tell(Event::More { count, of, peer });
        }
    }
}
