//! Compares two arrays: the schema of all items, the items of tuples, and the rule for further items.
//!
//! Like Confluent, the comparison does not look at `contains`.

use super::change::{Change, Part};
use super::compare::{Findings, Pair, Walk};
use super::excerpt::Step;
use super::scalar;
use super::shape::{Array, Rest};
use crate::{Budget, Invalid};

impl<'a> Walk<'a> {
    /// Notes why the reader's array does not allow every array of the writer.
    pub fn arrays(
        &mut self,
        pair: Pair,
        writer: &'a Array,
        reader: &'a Array,
        found: &mut Findings<'a>,
        budget: &mut Budget,
    ) -> Result<(), Invalid> {
        match (writer.items, reader.items) {
            (Some(written), Some(read)) => self.descend(pair.with(written, read), Step::Key("items"), found, budget)?,
            (None, Some(_)) => found.add(Step::Key("items"), Change::ItemsAdded),
            (_, None) => {}
        }
        for position in 0..writer.tuple.len().max(reader.tuple.len()) {
            budget.spend(1)?;
            let (part, step) = (Part::Item(position), Step::Numbered(reader.tuple_keyword, position));
            match (writer.tuple.get(position), reader.tuple.get(position)) {
                (Some(&written), Some(&read)) => self.descend(pair.with(written, read), step, found, budget)?,
                (Some(&written), None) => {
                    self.removed(pair.with(written, pair.reader), reader.rest, (part, step), found, budget)?
                }
                (None, Some(&read)) => self.added(pair.with(pair.writer, read), writer.rest, (part, step), found, budget)?,
                (None, None) => {}
            }
        }
        let step = Step::Key(reader.rest_keyword);
        match (writer.rest, reader.rest) {
            (Rest::Closed, _) | (_, Rest::Open) => {}
            (Rest::Fitting(written), Rest::Fitting(read)) => self.descend(pair.with(written, read), step, found, budget)?,
            (_, read) => found.add(step, Change::FurtherItems { is_closed: read == Rest::Closed }),
        }
        scalar::limits(&writer.limits, &reader.limits, found);
        if reader.is_unique && !writer.is_unique {
            found.add(Step::Key("uniqueItems"), Change::UniqueItems);
        }
        Ok(())
    }
}
