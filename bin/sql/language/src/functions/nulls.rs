//! The functions that choose among their arguments.

use super::{Call, Function, lenient};
use crate::Value;

pub(super) const FUNCTIONS: &[Function] = &[
    lenient("AS_VALUE", "key T -> T", "Copies a key column into the record's value.", |call| Ok(call.value(0).clone())),
    lenient("COALESCE", "values T... -> T", "The first argument that is not null.", |call| Ok(present(call).next().into())),
    lenient("ELT", "index INT, texts STRING...? -> STRING", "The text at this index, from 1.", |call| {
        Ok(usize::try_from(call.whole(0)).ok().filter(|index| *index > 0).map(|index| call.value(index).clone()).into())
    }),
    lenient("FIELD", "text STRING, texts STRING...? -> INT", "The index of the text among the others, from 1, or 0.", |call| {
        let found = call.values.iter().skip(1).position(|other| !other.is_null() && other == call.value(0));
        Ok(found.map_or(0, |index| index as i32 + 1).into())
    }),
    lenient("GREATEST", "values SIMPLE... -> SIMPLE", "The greatest argument that is not null.", |call| {
        Ok(present(call).max().into())
    }),
    lenient("IFNULL", "value T, other T -> T", "The value, or the other one if it is null.", |call| {
        Ok(present(call).next().into())
    }),
    lenient("LEAST", "values SIMPLE... -> SIMPLE", "The least argument that is not null.", |call| Ok(present(call).min().into())),
    lenient("NULLIF", "value T, other T -> T", "The value, or null if it equals the other one.", |call| {
        Ok(if call.value(0) == call.value(1) { Value::Null } else { call.value(0).clone() })
    }),
];

fn present(call: &Call) -> impl Iterator<Item = Value> {
    call.values.iter().filter(|value| !value.is_null()).cloned()
}
