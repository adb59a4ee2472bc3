//! The functions that run a lambda for each element of an array or entry of a map.

use super::{Call, Function, Outcome, lenient, strict};
use crate::value::collect_bounded;
use crate::value_text::in_java_order;
use crate::{Failure, Value};

pub(super) const FUNCTIONS: &[Function] = &[
    strict(
        "FILTER",
        "array ARRAY<T>, test T => BOOLEAN -> ARRAY<T>; map MAP<K, V>, test (K, V) => BOOLEAN -> MAP<K, V>",
        "The elements or entries that pass the test.",
        filter,
    ),
    lenient(
        "REDUCE",
        "array ARRAY<T>, start S, next (S, T) => S -> S; map MAP<K, V>, start S, next (S, K, V) => S -> S",
        "Folds all elements or entries into one value. A null array or map gives the start.",
        reduce,
    ),
    strict(
        "TRANSFORM",
        "array ARRAY<T>, element T => U -> ARRAY<U>; map MAP<K, V>, key (K, V) => T, value (K, V) => U -> MAP<T, U>",
        "Replaces each element or entry. The new keys must differ.",
        transform,
    ),
];

/// The results of the lambda at `index` for all items of the first argument.
fn each(call: &mut Call, index: usize) -> Result<Vec<Value>, Failure> {
    match call.value(0) {
        Value::Map(entries) => collect_bounded(&mut entries.iter().map(|(key, value)| call.apply(index, &[key, value]))),
        _ => collect_bounded(&mut call.array(0).iter().map(|element| call.apply(index, &[element]))),
    }
}

fn filter(call: &mut Call) -> Outcome {
    let mut results = each(call, 1)?.into_iter();
    let mut passes = || results.next() == Some(Value::Boolean(true));
    Ok(match call.value(0) {
        Value::Map(entries) => Value::Map(entries.iter().filter(|_| passes()).cloned().collect()),
        _ => Value::array(call.array(0).iter().filter(|_| passes()).cloned()),
    })
}

fn reduce(call: &mut Call) -> Outcome {
    match (call.value(0), call.value(1).clone()) {
        (_, Value::Null) => Ok(Value::Null),
        (Value::Map(entries), start) => {
            in_java_order(entries).into_iter().try_fold(start, |state, (key, value)| step(call, &[&state, key, value]))
        }
        (_, start) => call.array(0).iter().try_fold(start, |state, element| step(call, &[&state, element])),
    }
}

/// The new state of `REDUCE`. It replaces the first of the inputs.
fn step(call: &mut Call, inputs: &[&Value]) -> Outcome {
    call.apply(2, inputs).inspect(|_| call.context.release(inputs[0]))
}

fn transform(call: &mut Call) -> Outcome {
    let Value::Map(entries) = call.value(0) else { return each(call, 1).map(Value::array) };
    let map = Value::map(each(call, 1)?.into_iter().zip(each(call, 2)?));
    let is_whole = map.as_map().is_some_and(|new| new.len() == entries.len());
    if is_whole { Ok(map) } else { Err(Failure::new("TRANSFORM gives two entries the same key.")) }
}
