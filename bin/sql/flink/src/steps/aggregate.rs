//! `GROUP BY` and `WINDOW`.
//!
//! With `EMIT CHANGES`, aggregates with `OVER` give one update for each row. With `EMIT FINAL`, Flink's own windows give one row.

use super::aggregate_call::Accumulators;
use super::{Rows, Steps};
use crate::refusal::{Result, refuse};
use crate::syntax::{TRUE, epoch_ms, interval, not_null};
use ottla_sql_engine::{Aggregate, SourceKind, Step, Window, WindowKind};

impl Steps<'_> {
    pub(super) fn aggregate(&mut self, input: &Step, aggregate: &Aggregate) -> Result<Rows> {
        if input.kind == SourceKind::Table {
            return refuse("GROUP BY over a table");
        }
        let rows = self.rows(input)?;
        let mut rows = self.with_values(rows);
        rows.key = self.values(&aggregate.group_by, &rows)?.iter().map(|part| self.views.column(part)).collect();
        self.views.filter(&not_null(&rows.key));

        let is_in_order = rows.partition.is_some() && (aggregate.keeps_key || input.partitions == 1) && !aggregate.emit_final;
        let (mut accumulators, mut results) = (Accumulators { is_in_order, calls: Vec::new() }, Vec::new());
        for call in &aggregate.calls {
            let arguments = self.values(&call.arguments, &rows)?;
            results.push(accumulators.result(call, &arguments, &mut self.views)?);
        }
        let time_ms = accumulators.add(format!("MAX({})", rows.time_ms), &mut self.views);
        let start = match aggregate.window {
            Some(window) if aggregate.emit_final => Some(self.final_windows(&mut rows, window, accumulators)?),
            window => {
                let start = window.map(|window| self.open_windows(&rows, window)).transpose()?;
                self.views.running(&[&rows.key, start.as_slice()].concat(), &accumulators.calls);
                start
            }
        };
        let mut columns: Vec<_> = rows.key.iter().chain(&results).map(|value| self.views.share(value)).collect();
        if let Some((window, start)) = aggregate.window.zip(start) {
            let is_session = window.kind == WindowKind::Session;
            let end = if is_session { time_ms.clone() } else { self.views.share(&format!("{start} + {}", window.size_ms)) };
            rows.window = if is_session { vec![end.clone(), start.clone()] } else { vec![start.clone()] };
            columns.extend([start, end]);
        }
        Ok(Rows { columns, time_ms, has_key: TRUE.to_owned(), time_attribute: None, partition: None, ..rows })
    }

    /// Repeats each row for each of its windows that is still open. Returns the window's start.
    fn open_windows(&mut self, rows: &Rows, window: Window) -> Result<String> {
        let (Window { size_ms, advance_ms, grace_ms, .. }, time) = (window, &rows.time_ms);
        if window.kind == WindowKind::Session {
            return refuse("a session window without EMIT FINAL");
        }
        let hops = (size_ms - 1) / advance_ms + 1;
        let mut stream_time = time.clone();
        if let Some(partition) = &rows.partition {
            stream_time = self.views.fresh_name();
            self.views.running(std::slice::from_ref(partition), &[(format!("MAX({time})"), stream_time.clone())]);
        }
        let number = if hops == 1 { "1".to_owned() } else { self.views.repeat(&hops.to_string()) };
        let start = self.views.column(&format!("({time} / {advance_ms} + 1 - {number}) * {advance_ms}"));
        self.views.filter(&format!(
            "{start} >= 0 AND {time} - {start} < {size_ms} AND {stream_time} - {start} < {}",
            size_ms + grace_ms
        ));
        Ok(start)
    }

    /// Gives one row for each closed window. Returns the window's start.
    fn final_windows(&mut self, rows: &mut Rows, window: Window, accumulators: Accumulators) -> Result<String> {
        let Some(time) = &rows.time_attribute else { return refuse("EMIT FINAL after a join") };
        let (size, key) = (interval(window.size_ms)?, rows.key.join(", "));
        let (function, arguments) = match window.kind {
            WindowKind::Tumbling => ("TUMBLE", format!("{time}, {size}")),
            WindowKind::Hopping => ("HOP", format!("{time}, {}, {size}", interval(window.advance_ms)?)),
            WindowKind::Session => ("SESSION", format!("{time}, {size}")),
        };
        let (input, start) = (self.views.flush(), self.views.fresh_name());
        let calls: Vec<_> = accumulators.calls.iter().map(|(call, name)| format!("{call} AS {name}")).collect();
        let select = format!("{key}, {}, {function}_START({arguments}) AS {start}", calls.join(", "));
        self.views.push(&format!("SELECT {select} FROM {input} GROUP BY {key}, {function}({arguments})"));
        let start = self.views.column(&epoch_ms(&start));
        self.views.filter(&format!("{start} >= 0"));
        rows.headers = "CAST(NULL AS MAP<STRING, BYTES>)".to_owned();
        Ok(start)
    }
}
