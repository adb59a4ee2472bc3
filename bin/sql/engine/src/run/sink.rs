//! The last step: projects a row, keeps a table's rows for pull queries, and hands the result to the output.

use std::sync::Arc;

use ottla_sql_formats::Registry;
use ottla_sql_language::Value;
use ottla_sql_language::ast::SourceKind;

use super::encoder::Encoder;
use super::projection::Projection;
use super::result_table::ResultTable;
use super::row::Row;
use super::timestamp::TimestampReader;
use super::turn::Turn;
use crate::failure::Failure;
use crate::incident::{Kind, names};
use crate::plan::Plan;
use crate::record::ResultRow;
use crate::state::key::Key;

pub struct Sink {
    plan: Arc<Plan>,
    encoder: Option<Encoder>,
    timestamp: Option<TimestampReader>,
    projection: Projection,
    table: ResultTable,
    /// The state has the result's rows. An aggregate needs no such copy: pull queries read its groups.
    stores_rows: bool,
    /// `WHERE` makes a tombstone of each row that fails it. Only those for rows of the result go out.
    is_filtered_table: bool,
    rows_left: Option<u64>,
}

impl Sink {
    pub fn new(plan: &Arc<Plan>, registry: &Arc<dyn Registry>) -> Result<Self, Failure> {
        let is_plain_table = plan.result().kind == SourceKind::Table && plan.aggregate().is_none();
        Ok(Self {
            plan: plan.clone(),
            encoder: plan.sink.as_ref().map(|sink| Encoder::new(sink, registry)).transpose()?,
            timestamp: plan.sink.as_deref().map_or(Ok(None), |sink| TimestampReader::of(sink, plan.rules))?,
            projection: Projection::new(plan),
            table: ResultTable::new(plan),
            stores_rows: is_plain_table && plan.is_materialized,
            is_filtered_table: is_plain_table && plan.steps.iter().any(|step| step.operator.predicate().is_some()),
            rows_left: plan.limit,
        })
    }

    pub fn is_complete(&self) -> bool {
        self.rows_left == Some(0)
    }

    pub fn write(&mut self, mut row: Row, turn: &mut Turn<'_>) -> Result<(), Failure> {
        if !row.is_null {
            for (at, failure) in self.projection.apply(&mut row.values, &mut turn.space.context) {
                turn.report(Kind::FailedExpression, names(self.plan.columns().get(at)), failure);
            }
        }
        if let Some(reader) = &self.timestamp {
            match reader.read(&row) {
                Ok(time) => row.timestamp = time,
                Err(why) if self.plan.stops_at_bad_timestamp => return Err(Failure::Fatal(why)),
                Err(why) => {
                    turn.report(Kind::BadResult, Some(reader.name.clone()), why);
                    return Ok(());
                }
            }
        }
        if self.stores_rows || self.is_filtered_table {
            let values = row.present().map(|values| if self.stores_rows { values } else { &[] });
            if !self.table.set(&row, values, turn)? && self.is_filtered_table {
                return Ok(());
            }
        }
        if let Some(encoder) = &mut self.encoder {
            let record = encoder.encode(&row, turn.headers)?;
            let headers = record.headers.iter().flat_map(|(key, value)| [Some(*key), *value]);
            turn.work += headers.chain([record.key, record.value]).flatten().map(<[u8]>::len).sum::<usize>() / 1024;
            turn.output.record(record);
        } else if !self.plan.is_materialized {
            self.push(row, turn);
        }
        Ok(())
    }

    fn push(&mut self, mut row: Row, turn: &mut Turn<'_>) {
        if self.is_complete() || (row.is_null && self.plan.result().kind == SourceKind::Stream) {
            return;
        }
        if row.is_null {
            row.values = self.plan.key_fields.iter().map(|field| field.map_or(Value::Null, |field| row.field(field))).collect();
        }
        self.rows_left = self.rows_left.map(|rows| rows - 1);
        turn.work += row.values.iter().map(Value::size_bytes).sum::<usize>() / 1024;
        let key = self.plan.cache.map(|_| row.state_key(Key(Vec::new()), self.plan.result().window));
        let row = ResultRow { values: row.values, is_tombstone: row.is_null };
        match key {
            Some(key) => turn.output.update(&key, row),
            None => turn.output.row(row),
        }
    }
}
