//! Compares strings, numbers, `enum` and `const`, and the minimums and maximums of every type.
//!
//! Each keyword is compared with itself only, as in Confluent: a new `"minLength": 0` is a fault, although it forbids nothing.

use super::change::Change;
use super::compare::Findings;
use super::excerpt::Step;
use super::shape::{Bound, Limits, Shape};
use crate::json::Number;
use crate::{Budget, Invalid};
use std::collections::BTreeSet;

const fn bound(keyword: &'static str, is_upper: bool, added: &'static str, tightened: &'static str) -> Bound {
    Bound { keyword, is_upper, added, tightened }
}

/// Every keyword that sets a minimum or a maximum.
pub static BOUNDS: [Bound; 12] = [
    bound("minLength", false, "MIN_LENGTH_ADDED", "MIN_LENGTH_INCREASED"),
    bound("maxLength", true, "MAX_LENGTH_ADDED", "MAX_LENGTH_DECREASED"),
    bound("minimum", false, "MINIMUM_ADDED", "MINIMUM_INCREASED"),
    bound("maximum", true, "MAXIMUM_ADDED", "MAXIMUM_DECREASED"),
    bound("exclusiveMinimum", false, "EXCLUSIVE_MINIMUM_ADDED", "EXCLUSIVE_MINIMUM_INCREASED"),
    bound("exclusiveMaximum", true, "EXCLUSIVE_MAXIMUM_ADDED", "EXCLUSIVE_MAXIMUM_DECREASED"),
    bound("minItems", false, "MIN_ITEMS_ADDED", "MIN_ITEMS_INCREASED"),
    bound("maxItems", true, "MAX_ITEMS_ADDED", "MAX_ITEMS_DECREASED"),
    bound("minContains", false, "MIN_CONTAINS_ADDED", "MIN_CONTAINS_INCREASED"),
    bound("maxContains", true, "MAX_CONTAINS_ADDED", "MAX_CONTAINS_DECREASED"),
    bound("minProperties", false, "MIN_PROPERTIES_ADDED", "MIN_PROPERTIES_INCREASED"),
    bound("maxProperties", true, "MAX_PROPERTIES_ADDED", "MAX_PROPERTIES_DECREASED"),
];

/// Compares two shapes of the same kind that have no subschemas.
pub fn compare<'a>(writer: &'a Shape, reader: &'a Shape, found: &mut Findings<'a>, budget: &mut Budget) -> Result<(), Invalid> {
    match (writer, reader) {
        (Shape::String(written_limits, written), Shape::String(read_limits, read)) => {
            limits(written_limits, read_limits, found);
            budget.spend(read.as_ref().map_or(0, String::len) / 64)?;
            if let Some(pattern) = read.as_ref().filter(|_| read != written) {
                found.add(Step::Key("pattern"), Change::Pattern(written.as_deref(), pattern));
            }
        }
        (Shape::Number(written), Shape::Number(read)) => {
            limits(&written.limits, &read.limits, found);
            if let Some(factor) = &read.multiple_of {
                budget.spend(8)?;
                if !written.multiple_of.as_ref().is_some_and(|written| is_multiple(written, factor)) {
                    let is_expanded = written.multiple_of.as_ref().is_some_and(|written| is_multiple(factor, written));
                    let change = Change::MultipleOf { written: written.multiple_of.as_ref(), read: factor, is_expanded };
                    found.add(Step::Key("multipleOf"), change);
                }
            }
            if read.is_integer && !written.is_integer {
                found.add(Step::Here, Change::IntegerOnly);
            }
        }
        (Shape::Enum(written), Shape::Enum(read)) => {
            if let Some(value) = first_missing(written, read, budget)? {
                let has_others = first_missing(read, written, budget)?.is_some();
                found.add(Step::Key("enum"), Change::Enum { value, has_others });
            }
        }
        (Shape::Const(written), Shape::Const(read)) => {
            budget.spend(read.len() / 64)?;
            if written != read {
                found.add(Step::Key("const"), Change::Const(written, read));
            }
        }
        _ => {}
    }
    Ok(())
}

/// Notes each limit of the reader that the writer lacks, or that allows less than the writer's.
pub fn limits<'a>(writer: &'a Limits, reader: &'a Limits, found: &mut Findings<'a>) {
    for (bound, read) in reader {
        let written = writer.iter().find(|other| other.0.keyword == bound.keyword).map(|other| &other.1);
        if written.is_none_or(|written| if bound.is_upper { is_less(read, written) } else { is_less(written, read) }) {
            found.add(Step::Key(bound.keyword), Change::Limit(bound, written, read));
        }
    }
}

/// The first of `texts` that is not among `others`.
pub fn first_missing<'a>(
    texts: &'a BTreeSet<String>,
    others: &BTreeSet<String>,
    budget: &mut Budget,
) -> Result<Option<&'a str>, Invalid> {
    for text in texts {
        budget.spend(1 + text.len() / 32)?;
        if !others.contains(text) {
            return Ok(Some(text));
        }
    }
    Ok(None)
}

fn is_less(one: &Number, other: &Number) -> bool {
    match (one.as_i128(), other.as_i128()) {
        (Some(one), Some(other)) => one < other,
        _ => one.as_f64() < other.as_f64(),
    }
}

/// Whether `number` is a whole multiple of `factor`. Both are positive. The digits count, so 0.3 is a multiple of 0.1.
fn is_multiple(number: &Number, factor: &Number) -> bool {
    let (Some((digits, exponent)), Some((mut divisor, factor_exponent))) = (decimal(number), decimal(factor)) else {
        return false;
    };
    // The digits end in no zero, so a factor with a higher exponent can't divide them.
    let Ok(zeros) = usize::try_from(exponent - factor_exponent) else { return false };
    for prime in [2, 5] {
        for _ in 0..zeros {
            if !divisor.is_multiple_of(prime) {
                break;
            }
            divisor /= prime;
        }
    }
    digits.is_multiple_of(divisor)
}

/// A positive number as digits without trailing zeros, and a power of ten.
fn decimal(number: &Number) -> Option<(u64, i32)> {
    let text = number.as_u64().map(|whole| format!("{whole:e}")).or_else(|| Some(format!("{:e}", number.as_f64()?)))?;
    let (digits, exponent) = text.split_once('e')?;
    let decimals = digits.split_once('.').map_or(0, |parts| parts.1.len());
    Some((digits.replace('.', "").parse().ok()?, exponent.parse::<i32>().ok()? - i32::try_from(decimals).ok()?))
}
