//! Plans `GROUP BY`, `WINDOW` and `HAVING`. Without `GROUP BY`, all rows are one group, whose key has no columns.

use ottla_sql_language::ast::{self, Emit, Expression, Located, Query, SourceKind};
use ottla_sql_language::functions::FunctionKind;
use ottla_sql_language::{Aggregate as AggregateCall, Column, Error, Position, bind, duration_to_text};

use super::builder::{Builder, Rows};
use super::clauses::calls;
use super::items::Item;
use crate::limits::WINDOWS_PER_RECORD_MAX;
use crate::plan::{Aggregate, Operator, Window};
use crate::source::{KeyWindow, WINDOW_BOUNDS, WindowKind, listed, window_columns};

/// Without `GRACE PERIOD`, windows and joins keep their rows for a day.
pub const RETENTION_MS_DEFAULT: i64 = 86_400_000;

impl Builder<'_> {
    pub fn aggregate(&mut self, rows: &mut Rows, query: &Query, items: &[Item]) -> Result<(), Error> {
        let (group_by, key) = self.bind_key(rows, &query.group_by)?;
        let written = calls(items.iter().map(|item| &item.expression).chain(&query.having), FunctionKind::Aggregate)?;
        if written.is_empty() {
            // A misspelled function is the more useful error.
            items.iter().try_for_each(|item| bind(&item.expression, &mut self.scope(rows)).map(drop))?;
            return Err(query.group_by[0]
                .error("GROUP BY needs an aggregate function.")
                .with_hint("Select one, such as COUNT(*)."));
        }
        let calls = written.iter().map(|call| self.bind_call(rows, call)).collect::<Result<Vec<_>, _>>()?;
        let emit = query.emit.as_ref().map_or(Emit::Changes, |emit| emit.node);
        let window = query.window.as_ref().map(|clause| window(clause, emit)).transpose()?;

        let mut columns = key.clone();
        columns.extend(written.iter().zip(&calls).map(|(text, call)| Column::new(text.to_string(), call.sql_type.clone())));
        let mut detail = listed(&written);
        if !group_by.is_empty() {
            detail += &format!(" GROUP BY {}", listed(&query.group_by));
        }
        rows.meanings = query.group_by.iter().cloned().chain(written).map(Some).collect();
        if let Some(window) = &window {
            columns.extend(window_columns());
            rows.meanings.extend(WINDOW_BOUNDS.map(|name| Some(Expression::column(None, name, Position::default()))));
            detail += &window_text(window, emit);
        }
        let keeps_key = !group_by.is_empty() && rows.has_key(&query.group_by) && !self.names.is_join();
        let aggregate = Aggregate { group_by, calls, window, emit_final: emit == Emit::Final, keeps_key };
        let step = self.append(rows, Operator::Aggregate(aggregate), detail);
        (step.kind, step.key, step.columns) = (SourceKind::Table, key, columns);
        step.window = window
            .map(|Window { kind, size_ms, .. }| KeyWindow { kind, size_ms: (kind != WindowKind::Session).then_some(size_ms) });
        rows.set_key(&query.group_by);
        query.having.as_ref().map_or(Ok(()), |having| self.filter(rows, having))
    }

    fn bind_call(&self, rows: &Rows, written: &Expression) -> Result<AggregateCall, Error> {
        let call = AggregateCall::bind(written, &mut self.scope(rows))?;
        if self.steps[rows.step].kind == SourceKind::Table && !call.can_undo() {
            let error = written.error(format!("{} can't aggregate a table, because it can't take an old row out.", call.name));
            return Err(error.with_hint("Aggregate a stream, or use a function such as COUNT, SUM or COLLECT_LIST."));
        }
        Ok(call)
    }
}

fn window(clause: &Located<ast::Window>, emit: Emit) -> Result<Window, Error> {
    let (kind, size_ms, advance_ms) = match clause.kind {
        ast::WindowKind::Tumbling { size_ms } => (WindowKind::Tumbling, size_ms, size_ms),
        ast::WindowKind::Hopping { size_ms, advance_ms } => (WindowKind::Hopping, size_ms, advance_ms),
        ast::WindowKind::Session { gap_ms } => (WindowKind::Session, gap_ms, gap_ms),
    };
    if (size_ms - 1) / advance_ms >= WINDOWS_PER_RECORD_MAX {
        let error = clause.error(format!("Each record would update more than {WINDOWS_PER_RECORD_MAX} windows."));
        return Err(error.with_hint("Raise ADVANCE BY, or lower SIZE."));
    }
    let retention_ms =
        clause.retention_ms.unwrap_or(clause.grace_ms.map_or(RETENTION_MS_DEFAULT.max(size_ms), |grace| size_ms + grace));
    let grace_ms = clause.grace_ms.unwrap_or(match emit {
        Emit::Changes => (RETENTION_MS_DEFAULT.min(retention_ms) - size_ms).max(0),
        Emit::Final => 0,
    });
    if retention_ms < size_ms + grace_ms {
        let hint = format!("Use a RETENTION of at least {}.", duration_to_text(size_ms + grace_ms));
        return Err(clause.error("The retention is shorter than the window and its grace period.").with_hint(hint));
    }
    Ok(Window { kind, size_ms, advance_ms, grace_ms, retention_ms })
}

/// The clause with its defaults.
fn window_text(window: &Window, emit: Emit) -> String {
    let [size, advance, retention, grace] =
        [window.size_ms, window.advance_ms, window.retention_ms, window.grace_ms].map(duration_to_text);
    let shape = match window.kind {
        WindowKind::Tumbling => format!("TUMBLING (SIZE {size}"),
        WindowKind::Hopping => format!("HOPPING (SIZE {size}, ADVANCE BY {advance}"),
        WindowKind::Session => format!("SESSION ({size}"),
    };
    let emit = if emit == Emit::Final { " EMIT FINAL" } else { "" };
    format!(" WINDOW {shape}, RETENTION {retention}, GRACE PERIOD {grace}){emit}")
}
