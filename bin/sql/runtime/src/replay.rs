//! [`Replay`]: dead letters that the host has handed to a query, and the rule for which of them count.
//!
//! The query processes them between its input records, so no input topic gets a copy. The transaction with a letter's results also
//! notes the record in the changelog. So the host may hand over any letter any number of times.

use crate::dead_letter::Letter;
use crate::interruption::Interruption;
use crate::origin::Origin;
use ottla_sql_engine::{Input, StateRead};
use std::sync::Arc;

/// The value of [`Origin::replayed`] for a record that has counted.
pub(crate) const COUNTED: i64 = i64::MAX;

/// The progress of a query in the letters of [`Runner::replay`](crate::Runner::replay).
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Replayed {
    /// The query has finished so many, from the first one on.
    pub finished: usize,
    /// It has skipped so many of those, because it has had their record, or because that may not be a table's newest row.
    pub skipped: usize,
}

/// `committed.finished <= processed.finished <= letters.len()`.
#[derive(Default)]
pub(crate) struct Replay {
    pub(crate) letters: Arc<[Letter]>,
    pub(crate) processed: Replayed,
    pub(crate) committed: Replayed,
}

/// Whether the query with this name and state lacks the letter's record.
pub(crate) fn is_missing(
    letter: &Letter,
    origin: &Origin<'_>,
    input: &Input,
    name: &str,
    state: &mut dyn StateRead,
) -> Result<bool, Interruption> {
    if origin.replayed(letter.offset).read(state)?.is_some_and(|last| [COUNTED, letter.letter_offset].contains(&last)) {
        return Ok(false);
    }
    if input.is_table && origin.bad_row(letter.key.as_deref()).read(state)? != Some(letter.offset) {
        return Ok(false);
    }
    Ok(letter.query == name || origin.start().read(state)?.is_none_or(|start| letter.offset < start))
}
