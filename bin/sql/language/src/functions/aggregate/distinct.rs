//! `COUNT_DISTINCT`: exact for few values, then HyperLogLog (Flajolet and others, 2007).
//!
//! A value's hash is XXH3 of its text. The state is a sorted `ARRAY<BIGINT>` of hashes, or `BYTES` with one byte for each register.
//! The high 12 bits of a hash choose the register. It holds the latest place of a first one among the other bits, from 1.

use std::sync::Arc;

use twox_hash::XxHash3_64;

use super::{Accumulator, elements};
use crate::limits::DISTINCT_EXACT_MAX;
use crate::value::sorted;
use crate::{Failure, Value};

const INDEX_BITS: u32 = 12;
const REGISTERS: usize = 1 << INDEX_BITS;

#[derive(Debug)]
pub(super) struct CountDistinct;

impl Accumulator for CountDistinct {
    fn initial(&self) -> Value {
        Value::array([])
    }

    fn add(&self, state: &mut Value, input: &Value, _: i64) -> Result<(), Failure> {
        if !input.is_null() {
            insert(state, hash(input) as i64);
        }
        Ok(())
    }

    fn merge(&self, state: &mut Value, later: &Value) -> Result<(), Failure> {
        match later.as_bytes() {
            Some(others) => *state = Value::Bytes(registers(state).iter().zip(others).map(|(a, b)| *a.max(b)).collect()),
            None => elements(later).iter().filter_map(Value::as_i64).for_each(|hash| insert(state, hash)),
        }
        Ok(())
    }

    fn result(&self, state: &Value) -> Value {
        let Some(registers) = state.as_bytes() else { return Value::Bigint(elements(state).len() as i64) };
        let (m, empty) = (REGISTERS as f64, memchr::memchr_iter(0, registers).count() as f64);
        let harmonic: u128 = registers.iter().map(|place| u128::from((1u64 << 63) >> (place & 63))).sum();
        let raw = 0.7213 / (1.0 + 1.079 / m) * m * m * (1u64 << 63) as f64 / harmonic as f64;
        let estimate = if raw <= 2.5 * m && empty > 0.0 { m * (m / empty).ln() } else { raw };
        Value::Bigint((estimate.round() as i64).max(DISTINCT_EXACT_MAX as i64 + 1))
    }
}

/// The parts of a compound value are hashed apart, so that `['a, b']` differs from `['a', 'b']`.
fn hash(value: &Value) -> u64 {
    let parts = match value {
        Value::Null => return 0,
        Value::String(text) => return XxHash3_64::oneshot(text.as_bytes()),
        Value::Array(parts) | Value::Struct(parts) => Vec::from_iter(parts.iter()),
        Value::Map(entries) => sorted(entries).into_iter().flat_map(|(key, value)| [key, value]).collect(),
        _ => return XxHash3_64::oneshot(value.to_string().as_bytes()),
    };
    XxHash3_64::oneshot(&Vec::from_iter(parts.into_iter().flat_map(|part| hash(part).to_be_bytes())))
}

fn insert(state: &mut Value, hash: i64) {
    if let Value::Bytes(registers) = state {
        mark(Arc::make_mut(registers), hash);
    } else if let Err(place) = elements(state).binary_search(&hash.into()) {
        let (before, after) = elements(state).split_at(place);
        *state = Value::array([before, &[hash.into()], after].concat());
        if elements(state).len() > DISTINCT_EXACT_MAX {
            *state = registers(state).into();
        }
    }
}

fn registers(state: &Value) -> Vec<u8> {
    let mut registers = state.as_bytes().unwrap_or(&[0; REGISTERS]).to_vec();
    elements(state).iter().filter_map(Value::as_i64).for_each(|hash| mark(&mut registers, hash));
    registers
}

fn mark(registers: &mut [u8], hash: i64) {
    if let Some(register) = registers.get_mut((hash as u64 >> (64 - INDEX_BITS)) as usize) {
        *register = (*register).max((hash << INDEX_BITS).leading_zeros().min(64 - INDEX_BITS) as u8 + 1);
    }
}
