//! Reads the rows of a table from the state of the query that writes it.

use std::sync::Arc;

use ottla_sql_language::Context;

use super::lookup::Lookup;
use crate::failure::Failure;
use crate::limits::PAGE_ENTRIES_MAX;
use crate::plan::{Aggregate, Plan};
use crate::run::{Bounds, Clock, Group, Projection, Row, TimestampReader};
use crate::source::WindowKind;
use crate::state::StateRead;
use crate::state::codec::Cursor;
use crate::state::key::{Key, QUERY, Store};
use crate::state::page::{Page, Ranges};

#[derive(Debug)]
pub struct Scan {
    writer: Arc<Plan>,
    operator: u8,
    projection: Projection,
    timestamp: Option<TimestampReader>,
    lookup: Lookup,
    ranges: Ranges,
    /// The place from which to look for the next tumbling or hopping window. The scan looks up its keys in each of them.
    next_window: Option<Key>,
}

impl Scan {
    pub fn new(writer: Arc<Plan>, lookup: Lookup) -> Result<Self, Failure> {
        let operator = writer.aggregate().map_or(QUERY, |(step, _)| writer.operator_number(step));
        let stores: &[Store] = match writer.aggregate().map(|(_, it)| (it.window.map(|window| window.kind), it.emit_final)) {
            None => &[Store::Result],
            Some((None, _)) => &[Store::Groups],
            Some((Some(WindowKind::Session), true)) => &[Store::ClosedSessions],
            Some((Some(WindowKind::Session), false)) => &[Store::ClosedSessions, Store::OpenSessions],
            Some((Some(WindowKind::Tumbling | WindowKind::Hopping), _)) => &[],
        };
        let next_window = stores.is_empty().then(|| Key::new(operator, Store::Windows));
        let timestamp = writer.sink.as_deref().map_or(Ok(None), |sink| TimestampReader::of(sink, writer.rules))?;
        let mut scan = Self {
            projection: Projection::new(&writer),
            writer,
            operator,
            timestamp,
            lookup,
            ranges: Ranges::new(),
            next_window,
        };
        stores.iter().for_each(|store| scan.add_ranges(Key::new(operator, *store)));
        Ok(scan)
    }

    /// The next rows as the state has them.
    pub fn next_page(&mut self, state: &mut dyn StateRead) -> Result<Option<Vec<Row>>, Failure> {
        if self.ranges.is_empty() && self.next_window.is_none() {
            return Ok(None);
        }
        for _ in 0..PAGE_ENTRIES_MAX {
            let Some(from) = self.next_window.take_if(|_| self.ranges.len() < PAGE_ENTRIES_MAX) else { break };
            self.next_window = self.find_window(from, state)?;
        }
        let mut rows = Vec::new();
        for (key, value) in Page::read(state, &mut self.ranges, PAGE_ENTRIES_MAX)?.entries() {
            match self.writer.aggregate() {
                Some((_, aggregate)) => rows.extend(self.group_row(aggregate, key, Cursor(value))?),
                None => rows.push(self.stored_row(Key::fields(key), Cursor(value))?),
            }
        }
        rows.sort_by(|a, b| (&a.key, a.window.start).cmp(&(&b.key, b.window.start)));
        Ok(Some(rows))
    }

    /// Gives a row of a page the table's value columns and time. A row without a valid time is not in the table.
    pub fn complete(&mut self, mut row: Row, context: &mut Context) -> Option<Row> {
        if self.writer.aggregate().is_some() {
            self.projection.apply(&mut row.values, context);
            row.timestamp = self.timestamp.as_ref().map_or(Ok(row.timestamp), |reader| reader.read(&row)).ok()?;
        }
        Some(row)
    }

    fn add_ranges(&mut self, prefix: Key) {
        match &self.lookup.keys {
            Some(keys) => self.ranges.extend(keys.iter().map(|key| prefix.clone().columns(key).extensions())),
            None => self.ranges.push_back(prefix.extensions()),
        }
    }

    /// Adds the ranges for the first window at or after `from`, if the query needs it. Returns the place to go on from.
    fn find_window(&mut self, from: Key, state: &mut dyn StateRead) -> Result<Option<Key>, Failure> {
        let store = Key::new(self.operator, Store::Windows);
        let page = Page::read(state, &mut [from..store.clone().extensions().end].into(), 1)?;
        let Some(mut fields) = page.entries().next().map(|(key, _)| Key::fields(key)) else { return Ok(None) };
        let (task, start): (u32, i64) = (fields.narrow()?, fields.number()?);
        let prefix = store.number(task);
        if start < *self.lookup.starts.start() {
            return Ok(Some(prefix.number(*self.lookup.starts.start())));
        }
        let awaits_final_row = match self.writer.aggregate().and_then(|(_, it)| it.window.filter(|_| it.emit_final)) {
            Some(window) => start >= window.first_open(Clock::load(state, self.operator, task)?.time()),
            None => false,
        };
        if awaits_final_row || start > *self.lookup.starts.end() {
            return Ok(Some(prefix.extensions().end));
        }
        let window = prefix.number(start);
        self.add_ranges(window.clone());
        Ok(Some(window.extensions().end))
    }

    fn stored_row(&self, mut fields: Cursor<'_>, mut value: Cursor<'_>) -> Result<Row, Failure> {
        let result = self.writer.result();
        let key = fields.key(&result.key)?;
        let window = match result.window.map(|window| window.size_ms) {
            None => Bounds::default(),
            Some(Some(size_ms)) => Bounds::of_size(fields.number()?, size_ms),
            Some(None) => Bounds { start: fields.number()?, end: fields.number()? },
        };
        Ok(Row { key, window, timestamp: value.number()?, values: value.list()?, ..Row::default() })
    }

    fn group_row(&self, aggregate: &Aggregate, key: &[u8], value: Cursor<'_>) -> Result<Option<Row>, Failure> {
        let group = Group::read(value, aggregate)?;
        if !group.is_visible {
            return Ok(None);
        }
        let (mut fields, columns) = (Key::fields(key), &self.writer.result().key);
        let (key, window) = match aggregate.window {
            None => (fields.key(columns)?, Bounds::default()),
            Some(window) if window.kind == WindowKind::Session => {
                let (key, _task, start) = (fields.key(columns)?, fields.number()?, fields.number()?.saturating_abs());
                (key, Bounds { start, end: group.timestamp })
            }
            Some(window) => {
                let (_task, start, key) = (fields.number()?, fields.number()?, fields.key(columns)?);
                (key, Bounds::of_size(start, window.size_ms))
            }
        };
        Ok(Some(group.result(aggregate, Row { key, window, ..Row::default() })))
    }
}
