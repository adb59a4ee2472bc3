//! The functions of arrays.

use std::collections::BTreeSet;

use super::{Call, Function, Outcome, lenient, strict};
use crate::value::{bounded_array, check_bytes};
use crate::{Failure, SqlType, Value};

const COMBINED: &str = "first ARRAY<T>, second ARRAY<T> -> ARRAY<T>";
const CHOSEN: &str = "array ARRAY<SIMPLE> -> SIMPLE";

pub(super) const FUNCTIONS: &[Function] = &[
    lenient("ARRAY_CONCAT", COMBINED, "The elements of both. One null array counts as empty.", |call| {
        Ok(if call.values.iter().all(Value::is_null) { Value::Null } else { Value::array(both(call).cloned()) })
    }),
    lenient(
        "ARRAY_CONTAINS",
        "array ARRAY<T>, value T -> BOOLEAN",
        "Whether the value is an element. False for a null array.",
        |call| Ok(call.array(0).contains(call.value(1)).into()),
    ),
    strict("ARRAY_DISTINCT", "array ARRAY<T> -> ARRAY<T>", "Each element once, at its first place.", |call| {
        unseen(both(call), &[])
    }),
    strict("ARRAY_EXCEPT", COMBINED, "The elements of only the first array, each once.", |call| {
        unseen(call.array(0).iter(), call.array(1))
    }),
    strict("ARRAY_INTERSECT", COMBINED, "The elements that both arrays have, each once.", |call| {
        let mut second = BTreeSet::from_iter(call.array(1));
        Ok(Value::array(call.array(0).iter().filter(|element| second.remove(element)).cloned()))
    }),
    lenient(
        "ARRAY_JOIN",
        "array ARRAY<SIMPLE>, separator STRING? -> STRING",
        "The elements as text, with commas by default.",
        |call| {
            let separator = call.text_or(1, ",");
            check_bytes(separator.len().saturating_mul(call.array(0).len()))?;
            Ok(call.value(0).as_array().map(|array| Vec::from_iter(array.iter().map(Value::to_string)).join(separator)).into())
        },
    ),
    strict("ARRAY_LENGTH", "array ARRAY<T> -> INT", "The number of elements.", |call| Ok((call.array(0).len() as i32).into())),
    strict("ARRAY_MAX", CHOSEN, "The greatest element that is not null.", |call| Ok(call.array(0).iter().max().cloned().into())),
    strict("ARRAY_MIN", CHOSEN, "The least element that is not null.", |call| {
        Ok(call.array(0).iter().filter(|element| !element.is_null()).min().cloned().into())
    }),
    lenient(
        "ARRAY_REMOVE",
        "array ARRAY<T>, value T -> ARRAY<T>",
        "The elements other than the value, which may be null.",
        |call| {
            let others = call.array(0).iter().filter(|element| *element != call.value(1)).cloned();
            Ok(if call.value(0).is_null() { Value::Null } else { Value::array(others) })
        },
    ),
    strict(
        "ARRAY_SORT",
        "array ARRAY<SIMPLE>, direction STRING? -> ARRAY<SIMPLE>",
        "Sorts 'ASC' or 'DESC', with nulls last.",
        sort,
    ),
    strict("ARRAY_UNION", COMBINED, "The elements of both, each once.", |call| unseen(both(call), &[])),
    strict(
        "GENERATE_SERIES",
        "first INT, last INT, step INT? -> ARRAY<INT>; first BIGINT, last BIGINT, step INT? -> ARRAY<BIGINT>",
        "The numbers from the first to the last. The default step is 1 or -1.",
        series,
    ),
    lenient(
        "SLICE",
        "array ARRAY<T>, first INT, last INT -> ARRAY<T>",
        "The elements from the first index to the last. A null index is the array's own end.",
        |call| Ok(slice(call).into()),
    ),
];

fn both<'a>(call: &Call<'a>) -> impl Iterator<Item = &'a Value> {
    call.array(0).iter().chain(call.array(1))
}

fn unseen<'a>(elements: impl Iterator<Item = &'a Value>, seen: &'a [Value]) -> Outcome {
    let mut seen = BTreeSet::from_iter(seen);
    Ok(Value::array(elements.filter(|element| seen.insert(*element)).cloned()))
}

fn sort(call: &mut Call) -> Outcome {
    let mut elements = call.array(0).to_vec();
    elements.sort();
    let nulls = elements.partition_point(Value::is_null);
    match call.text_or(1, "ASC").to_uppercase().as_str() {
        "ASC" | "ASCENDING" => elements.rotate_left(nulls),
        "DESC" | "DESCENDING" => elements.reverse(),
        other => return Err(Failure::is_not(other, "ASC or DESC")),
    }
    Ok(Value::array(elements))
}

fn series(call: &mut Call) -> Outcome {
    let (first, last) = (call.whole(0), call.whole(1));
    let step = call.whole_or(2, if last < first { -1 } else { 1 });
    if step == 0 || first != last && (last < first) != (step < 0) {
        return Err(Failure::new(format!("Steps of {step} do not lead from {first} to {last}.")));
    }
    check_bytes(((first.abs_diff(last) / step.unsigned_abs()) as usize).saturating_mul(size_of::<Value>()))?;
    let range = first.min(last)..=first.max(last);
    let numbers = std::iter::successors(Some(first), |number| number.checked_add(step).filter(|next| range.contains(next)));
    let is_narrow = call.arguments[0].sql_type == SqlType::Integer;
    bounded_array(numbers.map(|number| if is_narrow { (number as i32).into() } else { number.into() }))
}

fn slice(call: &Call) -> Option<Value> {
    let array = call.value(0).as_array()?;
    let range = usize::try_from(call.whole_or(1, 1) - 1).ok()?..usize::try_from(call.whole_or(2, array.len() as i64)).ok()?;
    Some(Value::Array(array.get(range)?.into()))
}
