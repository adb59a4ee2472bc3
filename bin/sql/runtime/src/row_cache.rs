//! [`RowCache`]: holds the updates of a push query over a table for a moment, and gives the client only the last one of each key.
//!
//! Source: the record cache of Kafka Streams, which `cache.max.bytes.buffering` turns on.

use crate::pending::ENTRY_BYTES;
use crate::sort_key::SortKey;
use ottla_client_core::Exchange;
use ottla_sql_engine::incident::Incident;
use ottla_sql_engine::{Operator, Output, Plan, ResultRow, WindowKind};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A query that is still reading old records holds its rows at least so long. It is ksqlDB's commit interval.
const CATCH_UP_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) struct RowCache {
    bytes_max: usize,
    interval: Duration,
    /// The last update of each key, with its place among all updates.
    held: BTreeMap<SortKey, (u64, ResultRow)>,
    held_bytes: usize,
    sequence: u64,
    held_since: Option<Duration>,
    has_caught_up: bool,
    /// The rows that the client has, if the query itself deletes rows and there is room to know them. No other needs a tombstone.
    shown: Option<BTreeSet<SortKey>>,
    shown_bytes: usize,
    rows_left: Option<u64>,
}

/// The cache and the client as the engine sees them.
pub(crate) struct Cached<'a> {
    pub(crate) cache: Option<&'a mut RowCache>,
    pub(crate) client: &'a mut dyn Output,
}

impl RowCache {
    /// The cache that a plan asks for. It applies the plan's `LIMIT`.
    pub(crate) fn of(plan: &Plan) -> Option<RowCache> {
        let (bytes_max, interval) = plan.cache()?;
        let has_sessions = plan.result().window.is_some_and(|window| window.kind == WindowKind::Session);
        let has_filter = plan.steps.iter().any(|step| matches!(step.operator, Operator::Filter { .. }));
        let is_aggregate = plan.steps.iter().any(|step| matches!(step.operator, Operator::Aggregate(_)));
        Some(RowCache {
            bytes_max,
            interval,
            held: BTreeMap::new(),
            held_bytes: 0,
            sequence: 0,
            held_since: None,
            has_caught_up: false,
            shown: (has_filter || (has_sessions && is_aggregate)).then(BTreeSet::new),
            shown_bytes: 0,
            rows_left: plan.limit,
        })
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.rows_left == Some(0)
    }

    /// Releases the rows if the cache is full, or if it has more than the `room` that the query's state leaves.
    pub(crate) fn fit(&mut self, room: usize, client: &mut dyn Output) {
        if self.held_bytes > self.bytes_max || self.held_bytes + self.shown_bytes > room {
            self.release(client);
        }
        if self.shown_bytes > room / 2 {
            (self.shown, self.shown_bytes) = (None, 0);
        }
    }

    /// Releases the rows when the first of them has waited for the interval.
    pub(crate) fn poll(&mut self, exchange: &mut Exchange, is_at_end: bool, client: &mut dyn Output) {
        self.has_caught_up |= is_at_end;
        if self.held.is_empty() {
            return;
        }
        let interval = if self.has_caught_up { self.interval } else { self.interval.max(CATCH_UP_INTERVAL) };
        let since = *self.held_since.get_or_insert(exchange.now());
        if exchange.has_reached(since + interval) {
            self.release(client);
        }
    }

    /// Gives the client the rows in the order of their last updates.
    pub(crate) fn release(&mut self, client: &mut dyn Output) {
        let mut rows = Vec::from_iter(std::mem::take(&mut self.held));
        rows.sort_unstable_by_key(|(_, (sequence, _))| *sequence);
        (self.held_bytes, self.held_since) = (0, None);
        for (key, (_, row)) in rows {
            if !self.is_complete() && self.note(key, row.is_tombstone) {
                self.rows_left = self.rows_left.map(|rows| rows - 1);
                client.row(row);
            }
        }
    }

    /// Notes a row that is about to go out. Returns false for the tombstone of a row that the client has never seen.
    fn note(&mut self, key: SortKey, is_tombstone: bool) -> bool {
        let Some(shown) = &mut self.shown else { return true };
        let bytes = key.bytes().len() + ENTRY_BYTES;
        if !is_tombstone {
            self.shown_bytes += if shown.insert(key) { bytes } else { 0 };
            return true;
        }
        let was_shown = shown.remove(&key);
        self.shown_bytes -= if was_shown { bytes } else { 0 };
        was_shown
    }

    fn hold(&mut self, key: &[u8], row: ResultRow) {
        let bytes = |row: &ResultRow| {
            key.len() + 2 * ENTRY_BYTES + row.values.iter().map(|value| size_of_val(value) + value.size_bytes()).sum::<usize>()
        };
        self.sequence += 1;
        self.held_bytes += bytes(&row);
        self.held_bytes -= self.held.insert(SortKey::new(key), (self.sequence, row)).map_or(0, |(_, old)| bytes(&old));
    }
}

impl Output for Cached<'_> {
    fn row(&mut self, row: ResultRow) {
        self.client.row(row);
    }

    fn update(&mut self, key: &[u8], row: ResultRow) {
        match &mut self.cache {
            Some(cache) => cache.hold(key, row),
            None => self.client.row(row),
        }
    }

    fn warning(&mut self, message: &str) {
        self.client.warning(message);
    }

    fn incident(&mut self, incident: Incident, record: Option<&[u8]>) {
        self.client.incident(incident, record);
    }
}
