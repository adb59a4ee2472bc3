//! The functions that hide the characters of a string.

use std::ops::Range;

use super::{Call, Function, Outcome, lenient};
use crate::{Failure, Value};

const PARTLY: &str = "text STRING, count INT, upper STRING?, lower STRING?, digit STRING?, other STRING? -> STRING";

pub(super) const FUNCTIONS: &[Function] = &[
    lenient(
        "MASK",
        "text STRING, upper STRING?, lower STRING?, digit STRING?, other STRING? -> STRING",
        "Replaces each character by the mask of its kind: X, x, n or - by default. A null mask keeps that kind.",
        |call| mask(call, 1, 0..usize::MAX),
    ),
    lenient("MASK_KEEP_LEFT", PARTLY, "Masks all but the first characters.", |call| mask(call, 2, count(call)?..usize::MAX)),
    lenient("MASK_KEEP_RIGHT", PARTLY, "Masks all but the last characters.", |call| mask(call, 2, 0..from_end(call)?)),
    lenient("MASK_LEFT", PARTLY, "Masks the first characters.", |call| mask(call, 2, 0..count(call)?)),
    lenient("MASK_RIGHT", PARTLY, "Masks the last characters.", |call| mask(call, 2, from_end(call)?..usize::MAX)),
];

fn count(call: &Call) -> Result<usize, Failure> {
    call.whole_or(1, -1).try_into().map_err(|_| Failure::new("The count of a mask is null or negative."))
}

fn from_end(call: &Call) -> Result<usize, Failure> {
    Ok(call.text(0).chars().count().saturating_sub(count(call)?))
}

fn mask(call: &Call, first_mask: usize, hidden: Range<usize>) -> Outcome {
    if call.values[first_mask..].iter().any(|mask| mask.as_str() == Some("")) {
        return Err(Failure::new("A mask is empty."));
    }
    let Some(text) = call.value(0).as_str() else { return Ok(Value::Null) };
    let masked = text.chars().enumerate().map(|(index, letter)| {
        let kind = [char::is_uppercase, char::is_lowercase, char::is_numeric].iter().position(|test| test(letter)).unwrap_or(3);
        let mask = call.text_or(first_mask + kind, ["X", "x", "n", "-"][kind]).chars().next();
        mask.filter(|_| hidden.contains(&index)).unwrap_or(letter)
    });
    Ok(String::from_iter(masked).into())
}
