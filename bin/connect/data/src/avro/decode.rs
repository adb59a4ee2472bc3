//! Reads Avro's binary encoding.

use super::import::{Layout, Node};
use crate::limits::Allowance;
use crate::{DataError, Type, Value};

/// Reads a whole key or value.
pub fn decode(node: &Node, payload: &[u8]) -> Result<Value, DataError> {
    if matches!((&node.layout, node.schema.kind()), (Layout::Scalar, Type::Bytes)) {
        return Ok(Value::bytes(payload));
    }
    let mut reader = Reader { rest: payload, allowance: Allowance::default() };
    let value = reader.value(node)?;
    if reader.rest.is_empty() { Ok(value) } else { Err(misfit()) }
}

fn misfit() -> DataError {
    DataError::new("the bytes do not fit their Avro schema; check that the converter has the registry of the topic's writers")
}

struct Reader<'a> {
    rest: &'a [u8],
    allowance: Allowance,
}

impl<'a> Reader<'a> {
    fn value(&mut self, node: &Node) -> Result<Value, DataError> {
        self.allowance.take(1)?;
        Ok(match &node.layout {
            Layout::Null => Value::Null,
            Layout::Scalar => self.scalar(node.schema.kind()).ok_or_else(misfit)?,
            Layout::Fixed(size) => Value::bytes(self.take(*size).ok_or_else(misfit)?),
            Layout::Enum(symbols) => symbols.items()[self.index(symbols.items().len())?].clone(),
            Layout::Array(items) => Value::Array(self.blocks(std::slice::from_ref(items))?.into()),
            Layout::Map(pair) => {
                Value::Map(self.blocks(pair)?.chunks(2).map(|pair| (pair[0].clone(), pair[1].clone())).collect())
            }
            Layout::Record(fields) => {
                Value::structure(&node.schema, fields.iter().map(|field| self.value(field)).collect::<Result<Vec<_>, _>>()?)
            }
            Layout::Optional(branches) => {
                let chosen = self.index(branches.len())?;
                self.value(&branches[chosen])?
            }
            Layout::Union(branches) => self.union(node, branches)?,
        })
    }

    fn union(&mut self, node: &Node, branches: &[Node]) -> Result<Value, DataError> {
        self.allowance.take(branches.len())?;
        let chosen = self.index(branches.len())?;
        let value = self.value(&branches[chosen])?;
        let fields = (0..branches.len()).filter(|index| !matches!(branches[*index].layout, Layout::Null));
        let values: Vec<_> = fields.map(|index| if index == chosen { value.clone() } else { Value::Null }).collect();
        Ok(if value.is_null() { value } else { Value::structure(&node.schema, values) })
    }

    /// The items of an array, or the keys and values of a map in turn.
    fn blocks(&mut self, nodes: &[Node]) -> Result<Vec<Value>, DataError> {
        let mut values = Vec::new();
        loop {
            let count = self.long().ok_or_else(misfit)?;
            if count == 0 {
                return Ok(values);
            }
            if count < 0 {
                // The block's size in bytes.
                self.long().ok_or_else(misfit)?;
            }
            for node in (0..count.unsigned_abs()).flat_map(|_| nodes) {
                values.push(self.value(node)?);
            }
        }
    }

    fn scalar(&mut self, kind: &Type) -> Option<Value> {
        Some(match kind {
            Type::Boolean => Value::Boolean(*[false, true].get(usize::from(self.take(1)?[0]))?),
            Type::Int8 => Value::Int8(self.long()?.try_into().ok()?),
            Type::Int16 => Value::Int16(self.long()?.try_into().ok()?),
            Type::Int32 => Value::Int32(self.long()?.try_into().ok()?),
            Type::Int64 => Value::Int64(self.long()?),
            Type::Float32 => Value::Float32(f32::from_le_bytes(self.take(4)?.try_into().ok()?)),
            Type::Float64 => Value::Float64(f64::from_le_bytes(self.take(8)?.try_into().ok()?)),
            Type::String => Value::string(str::from_utf8(self.sized()?).ok()?),
            _ => Value::bytes(self.sized()?),
        })
    }

    fn index(&mut self, count: usize) -> Result<usize, DataError> {
        self.long().and_then(|index| index.try_into().ok()).filter(|index| *index < count).ok_or_else(misfit)
    }

    fn sized(&mut self) -> Option<&'a [u8]> {
        let size = self.long()?.try_into().ok()?;
        self.take(size)
    }

    fn take(&mut self, size: usize) -> Option<&'a [u8]> {
        self.rest.split_off(..size)
    }

    fn long(&mut self) -> Option<i64> {
        let mut bits = 0;
        for shift in (0..64).step_by(7) {
            let byte = *self.rest.split_off_first()?;
            bits |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some((bits >> 1).cast_signed() ^ -(bits & 1).cast_signed());
            }
        }
        None
    }
}
