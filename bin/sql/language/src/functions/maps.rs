//! The functions of maps.

use super::{Function, lenient, strict};
use crate::Value;
use crate::value::sorted;
use crate::value_text::in_java_order;

pub(super) const FUNCTIONS: &[Function] = &[
    strict("AS_MAP", "keys ARRAY<K>, values ARRAY<V> -> MAP<K, V>", "Pairs keys with values, while both last.", |call| {
        Ok(Value::map(call.array(0).iter().cloned().zip(call.array(1).iter().cloned())))
    }),
    strict("ENTRIES", "map MAP<K, V>, sorted BOOLEAN -> ARRAY<STRUCT<K K, V V>>", "The entries, by key if sorted.", |call| {
        let entries = if call.value(1).as_bool() == Some(true) { sorted(call.map(0)) } else { in_java_order(call.map(0)) };
        Ok(Value::array(entries.into_iter().map(|(key, value)| Value::structure([key.clone(), value.clone()]))))
    }),
    strict("MAP_KEYS", "map MAP<K, V> -> ARRAY<K>", "The keys.", |call| {
        Ok(Value::array(in_java_order(call.map(0)).into_iter().map(|(key, _)| key.clone())))
    }),
    lenient(
        "MAP_UNION",
        "first MAP<K, V>, second MAP<K, V> -> MAP<K, V>",
        "The entries of both. The second map wins. One null map counts as empty.",
        |call| {
            let entries = call.map(0).iter().chain(call.map(1)).cloned();
            Ok(if call.values.iter().all(Value::is_null) { Value::Null } else { Value::map(entries) })
        },
    ),
    strict("MAP_VALUES", "map MAP<K, V> -> ARRAY<V>", "The values, in the order of MAP_KEYS.", |call| {
        Ok(Value::array(in_java_order(call.map(0)).into_iter().map(|(_, value)| value.clone())))
    }),
];
