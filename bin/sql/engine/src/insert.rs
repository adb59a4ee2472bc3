//! `INSERT … VALUES`: one row for a stream or table.

use std::sync::Arc;

use ottla_sql_formats::Registry;
use ottla_sql_language::ast::{Name, RowValues, SourceKind};
use ottla_sql_language::{Context, Error, Expr, Position, Scope, SqlType, Value, bind_as};

use crate::catalog::Catalog;
use crate::record::OwnedRecord;
use crate::run::{Encoder, Row};
use crate::source::{ROWTIME, Source, listed, noun};

/// A row that fits its stream or table.
#[derive(Clone, Debug)]
pub struct Insert {
    /// The stream or table.
    pub source: Arc<Source>,
    /// The expressions for the key columns, the value columns and `ROWTIME`.
    slots: Vec<Option<Expr>>,
}

impl Insert {
    /// A row from named values, which have the types of their columns. The other columns are null.
    pub fn of_values(source: &Arc<Source>, values: Vec<(String, Value)>) -> Result<Self, String> {
        let mut insert = Self::empty(source).map_err(|error| error.to_string())?;
        for (name, value) in values {
            let (slot, sql_type) = insert.free_slot(&name).map_err(|error| error.to_string())?;
            *slot = Some(Expr::literal(value, sql_type));
        }
        Ok(insert)
    }

    pub(crate) fn plan(catalog: &Catalog, row: &RowValues) -> Result<Self, Error> {
        let source = catalog.find_source(&row.target)?;
        let mut insert = Self::empty(source).map_err(|error| error.or_at(row.target.position))?;
        let all: Vec<_> = source.columns().map(|column| Name::new(column.name.clone(), row.target.position)).collect();
        let names = if row.columns.is_empty() { &all } else { &row.columns };
        if names.len() != row.values.len() {
            let message = format!("The statement has {} values for {} columns.", row.values.len(), names.len());
            return Err(row.target.error(message).with_hint(format!("Give a value for each of {}.", listed(names))));
        }
        for (name, value) in names.iter().zip(&row.values) {
            let (slot, sql_type) = insert.free_slot(name).map_err(|error| error.or_at(name.position))?;
            let bound = bind_as(value, &sql_type, &mut Constants(catalog))?;
            if let Err(failure) = bound.evaluate(&[], &mut Context::new(0, 0)) {
                return Err(value.error(failure.to_string()).with_hint(format!("Give {name} a value of the type {sql_type}.")));
            }
            *slot = Some(bound);
        }
        insert.row(&mut Context::new(0, 0)).map_err(|error| error.or_at(row.target.position))?;
        Ok(insert)
    }

    /// The record, with `now_ms` as the seed of [`Insert::seeded_record`].
    pub fn record(&self, now_ms: i64, registry: &Arc<dyn Registry>) -> Result<OwnedRecord, String> {
        self.seeded_record(now_ms, now_ms.cast_unsigned(), registry)
    }

    /// The record. `now_ms` is the default of `ROWTIME`, and `seed` decides `UUID()` and `RANDOM()`.
    pub fn seeded_record(&self, now_ms: i64, seed: u64, registry: &Arc<dyn Registry>) -> Result<OwnedRecord, String> {
        let row = self.row(&mut Context::new(now_ms, seed)).map_err(|error| error.to_string())?;
        let mut encoder = Encoder::new(&self.source, registry).map_err(|failure| failure.to_string())?;
        let record = encoder.encode(&row, &[]).map_err(|failure| failure.to_string())?;
        let (key, value) = (record.key.map(<[u8]>::to_vec), record.value.map(<[u8]>::to_vec));
        Ok(OwnedRecord { partition: record.partition, timestamp: record.timestamp, key, value })
    }

    fn empty(source: &Arc<Source>) -> Result<Self, Error> {
        check_writable(source)?;
        if source.window.is_some() {
            let message = format!("The keys of {} have windows, which INSERT can't write.", source.name);
            return Err(Error::new(message).with_hint("Insert into the stream from which the windows come."));
        }
        Ok(Self { source: source.clone(), slots: vec![None; source.columns().count() + 1] })
    }

    fn free_slot(&mut self, name: &str) -> Result<(&mut Option<Expr>, SqlType), Error> {
        let names = || self.source.columns().map(|column| column.name.as_str()).chain([ROWTIME]);
        let Some(at) = names().position(|known| known == name) else {
            let error = Error::new(format!("{} has no column {name} that INSERT can write.", self.source.name));
            return Err(error.with_hint(format!("Use {}.", listed(names()))).suggest(name, names()));
        };
        if self.slots[at].is_some() {
            return Err(Error::new(format!("The column {name} has two values.")).with_hint("Name each column once."));
        }
        Ok((&mut self.slots[at], self.source.columns().nth(at).map_or(SqlType::Bigint, |column| column.sql_type.clone())))
    }

    fn row(&self, context: &mut Context) -> Result<Row, Error> {
        let all = self.slots.iter().map(|slot| slot.as_ref().map_or(Ok(Value::Null), |value| value.evaluate(&[], context)));
        let mut key = all.collect::<Result<Vec<_>, _>>()?;
        let timestamp = key.pop().and_then(|time| time.as_i64()).unwrap_or(context.now_ms);
        if timestamp < 0 {
            return Err(Error::new(format!("ROWTIME is {timestamp}.")).with_hint("Give the milliseconds since 1970."));
        }
        let values = key.split_off(self.source.key.len());
        if let Some(at) = key.iter().position(Value::is_null).filter(|_| self.source.kind == SourceKind::Table) {
            let hint = format!("Give {} a value.", self.source.key[at].name);
            return Err(Error::new("A row of a table needs its primary key.").with_hint(hint));
        }
        Ok(Row { key, timestamp, values, ..Row::default() })
    }
}

/// Refuses a stream or table of `CREATE SOURCE`.
pub(crate) fn check_writable(source: &Source) -> Result<(), Error> {
    if source.is_read_only {
        let message = format!("The source {} {} is read-only.", noun(source.kind), source.name);
        return Err(Error::new(message).with_hint("Drop it, and create it without the word SOURCE."));
    }
    Ok(())
}

/// The scope of `VALUES`, which has types and no columns.
struct Constants<'a>(&'a Catalog);

impl Scope for Constants<'_> {
    fn column(&mut self, _: Option<&str>, name: &str, position: Position) -> Result<Expr, Error> {
        Err(Error::at(position, format!("VALUES can't read the column {name}.")).with_hint("Put a string in single quotes."))
    }

    fn custom_type(&self, name: &str) -> Option<SqlType> {
        self.0.custom_type(name)
    }
}
