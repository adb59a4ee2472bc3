//! Joins a stream with a table by a temporal join, and two streams by an interval join.

use super::{Rows, Steps};
use crate::refusal::{Result, refuse};
use crate::syntax::{TRUE, interval, when};
use ottla_sql_engine::{Join, JoinKind, JoinMethod, Step, Within};
use ottla_sql_language::SqlType;

/// One input of a join. All fields of its rows are columns of `view`, so they are null in an outer join.
struct Side {
    view: String,
    key: String,
    time_attribute: String,
    rows: Rows,
}

impl Steps<'_> {
    pub(super) fn join(&mut self, left: &Step, right: &Step, join: &Join) -> Result<Rows> {
        if join.left_key.sql_type.is_compound() || join.left_key.sql_type == SqlType::Double {
            return refuse(format!("a join on a key of the type {}", join.left_key.sql_type));
        }
        match join.method {
            JoinMethod::StreamTable => self.join_table(left, right, join.kind),
            // ksqlDB then emits an unmatched row at once, and its match later too.
            JoinMethod::StreamStream(within) if join.kind != JoinKind::Inner && !within.has_grace => {
                refuse("an outer join of two streams without GRACE PERIOD")
            }
            JoinMethod::StreamStream(within) => self.join_streams(left, right, join.kind, within),
            JoinMethod::TableTable => refuse("a join of two tables"),
            JoinMethod::ForeignKey => refuse("a join on a foreign key"),
        }
    }

    /// A tombstone is a version of its row, so it joins too, and the result then drops its columns.
    fn join_table(&mut self, stream: &Step, table: &Step, kind: JoinKind) -> Result<Rows> {
        let stream = self.stream_side(stream)?;
        let table = self.rows(table).and_then(|rows| self.side(rows))?;
        let mut kept =
            [&table.rows.columns[..], &[table.key.clone(), table.time_attribute.clone(), table.rows.has_value.clone()]].concat();
        kept.sort();
        kept.dedup();
        let age = format!("ROW_NUMBER() OVER (PARTITION BY {} ORDER BY {} DESC) AS age", table.key, table.time_attribute);
        self.views.push(&format!("SELECT {} FROM (SELECT *, {age} FROM {}) WHERE age = 1", kept.join(", "), table.view));
        let versions = format!("{} FOR SYSTEM_TIME AS OF {}.{}", self.views.flush(), stream.view, stream.time_attribute);
        self.views.push(&format!("SELECT * FROM {} LEFT JOIN {versions} ON {} = {}", stream.view, stream.key, table.key));
        if kind == JoinKind::Inner {
            self.views.filter(&table.rows.has_value);
        }
        let found = table.rows.columns.iter().map(|column| self.views.column(&when(&table.rows.has_value, column)));
        let columns = stream.rows.columns.into_iter().chain(found).chain([stream.key]).collect();
        // After an idle time, a watermark can overtake these rows. A second join would then hold the last of them back.
        Ok(Rows { columns, time_attribute: None, partition: None, ..stream.rows })
    }

    fn join_streams(&mut self, left: &Step, right: &Step, kind: JoinKind, within: Within) -> Result<Rows> {
        let (left, right) = (self.stream_side(left)?, self.stream_side(right)?);
        let kind = match kind {
            JoinKind::Inner => "INNER",
            JoinKind::Left => "LEFT",
            JoinKind::Right => "RIGHT",
            JoinKind::Full => "FULL",
        };
        let span =
            format!("{0} - {1} AND {0} + {2}", left.time_attribute, interval(within.before_ms)?, interval(within.after_ms)?);
        let on = format!("{} = {} AND {} BETWEEN {span}", left.key, right.key, right.time_attribute);
        self.views.push(&format!("SELECT * FROM {} {kind} JOIN {} ON {on}", left.view, right.view));
        let right_is_later = format!("{0} IS NULL OR {0} <= {1}", left.rows.time_ms, right.rows.time_ms);
        let mut later =
            |left: &str, right: &str| self.views.column(&format!("CASE WHEN {right_is_later} THEN {right} ELSE {left} END"));
        let key = later(&left.key, &right.key);
        Ok(Rows {
            time_ms: later(&left.rows.time_ms, &right.rows.time_ms),
            headers: later(&left.rows.headers, &right.rows.headers),
            columns: [left.rows.columns, right.rows.columns, vec![key.clone()]].concat(),
            key: vec![key],
            has_key: TRUE.to_owned(),
            time_attribute: None,
            partition: None,
            ..left.rows
        })
    }

    fn stream_side(&mut self, step: &Step) -> Result<Side> {
        let rows = self.rows(step)?;
        let rows = self.with_values(rows);
        self.side(rows)
    }

    fn side(&mut self, rows: Rows) -> Result<Side> {
        let Some(time_attribute) = rows.time_attribute.clone() else { return refuse("more than one join") };
        let key = self.views.column(&rows.key.concat());
        Ok(Side { view: self.views.flush(), key, time_attribute, rows })
    }
}
