//! Decodes Avro's binary encoding to JSON that a person can read.
//!
//! The result is not Avro's JSON encoding: a union's value has no wrapper, and logical types appear as text. Bytes appear as in
//! that encoding, one character from U+0000 to U+00FF for each byte. The decoder uses only the writer's schema. Source: "Binary
//! Encoding" in the Avro specification.

use super::logical::Logical;
use super::schema::{Body, Named, Primitive, Schema, Type};
use crate::json::quoted;
use crate::{Budget, DECODED_BYTES_MAX, Invalid};
use std::fmt::Debug;

/// The steps for showing one value of a logical type as text.
const LOGICAL_STEPS: usize = 4;

/// Decodes one whole key or value.
pub fn decode(schema: &Schema, payload: &[u8], budget: &mut Budget) -> Result<String, Invalid> {
    let mut decoder = Decoder { schema, length: payload.len(), rest: payload, out: String::new() };
    if let Type::Primitive(Primitive::Bytes, properties) = &schema.root {
        // Confluent's serializer writes the value of such a schema without a length.
        decoder.bytes(payload.len(), properties.logical, budget)?;
    } else {
        decoder.value(&schema.root, budget)?;
    }
    if !decoder.rest.is_empty() {
        return Err(decoder.mismatch(&format!("the value ends, but {} more bytes follow", decoder.rest.len())));
    }
    Ok(decoder.out)
}

struct Decoder<'a> {
    schema: &'a Schema,
    /// Bytes in the whole payload.
    length: usize,
    rest: &'a [u8],
    out: String,
}

impl<'a> Decoder<'a> {
    fn value(&mut self, of: &Type, budget: &mut Budget) -> Result<(), Invalid> {
        let schema = self.schema;
        match of {
            Type::Primitive(primitive, properties) => self.primitive(*primitive, properties.logical, budget),
            Type::Array(items, _) => budget.nested(|budget| self.blocks(items, false, budget)),
            Type::Map(values, _) => budget.nested(|budget| self.blocks(values, true, budget)),
            Type::Named(index) => budget.nested(|budget| self.named(&schema.named[*index], budget)),
            // No branch is a union, so this call goes at most one level deeper without the budget.
            Type::Union(branches) => {
                let branch = self.choice(branches, "branch of a union")?;
                self.value(branch, budget)
            }
        }
    }

    fn named(&mut self, named: &Named, budget: &mut Budget) -> Result<(), Invalid> {
        match &named.body {
            Body::Record(record) => {
                self.push("{")?;
                for (index, field) in record.fields.iter().enumerate() {
                    self.push(if index == 0 { "" } else { "," })?;
                    self.plain(&field.name, budget)?;
                    self.push(":")?;
                    self.value(&field.of, budget)?;
                }
                self.push("}")
            }
            Body::Enum(content) => {
                let symbol = self.choice(&content.symbols, "symbol of an enum")?;
                self.plain(symbol, budget)
            }
            Body::Fixed(size) => self.bytes(*size, named.properties.logical, budget),
        }
    }

    /// Decodes an array or a map. A count reserves no memory, and each item costs a step even if it has no bytes.
    fn blocks(&mut self, of: &Type, is_map: bool, budget: &mut Budget) -> Result<(), Invalid> {
        self.push(if is_map { "{" } else { "[" })?;
        let mut separator = "";
        loop {
            let count = self.long()?;
            if count == 0 {
                return self.push(if is_map { "}" } else { "]" });
            }
            if count < 0 {
                // The block's size in bytes follows. Only a reader that skips the block needs it.
                self.length()?;
            }
            for _ in 0..count.unsigned_abs() {
                self.push(std::mem::replace(&mut separator, ","))?;
                if is_map {
                    self.primitive(Primitive::String, None, budget)?;
                    self.push(":")?;
                }
                self.value(of, budget)?;
            }
        }
    }

    fn primitive(&mut self, primitive: Primitive, logical: Option<Logical>, budget: &mut Budget) -> Result<(), Invalid> {
        budget.spend(1)?;
        match primitive {
            Primitive::Null => self.push("null"),
            Primitive::Boolean => match self.array()? {
                [0] => self.push("false"),
                [1] => self.push("true"),
                [other] => Err(self.mismatch(&format!("a boolean is {other}, not 0 or 1"))),
            },
            Primitive::Int | Primitive::Long => {
                let value = self.long()?;
                if primitive == Primitive::Int && i32::try_from(value).is_err() {
                    return Err(self.mismatch(&format!("an int is {value}, which needs more than 32 bits")));
                }
                let Some(text) = logical.and_then(|logical| logical.show_number(value)) else {
                    return self.push(&value.to_string());
                };
                budget.spend(LOGICAL_STEPS)?;
                self.plain(&text, budget)
            }
            Primitive::Float => self.array().and_then(|bytes| self.float(f32::from_le_bytes(bytes))),
            Primitive::Double => self.array().and_then(|bytes| self.float(f64::from_le_bytes(bytes))),
            Primitive::Bytes => self.length().and_then(|length| self.bytes(length, logical, budget)),
            Primitive::String => {
                let bytes = self.length().and_then(|length| self.take(length))?;
                self.check_room(bytes.len())?;
                budget.spend(bytes.len() / 8)?;
                // Java's reader also replaces bytes that are not UTF-8.
                self.push(&quoted(&String::from_utf8_lossy(bytes)))
            }
        }
    }

    fn float(&mut self, value: impl Copy + Debug + Into<f64>) -> Result<(), Invalid> {
        match value.into() {
            f64::INFINITY => self.push("\"Infinity\""),
            f64::NEG_INFINITY => self.push("\"-Infinity\""),
            wide if wide.is_nan() => self.push("\"NaN\""),
            // `Debug` gives the shortest digits, with an exponent where that is shorter.
            _ => self.push(&format!("{value:?}")),
        }
    }

    fn bytes(&mut self, length: usize, logical: Option<Logical>, budget: &mut Budget) -> Result<(), Invalid> {
        let bytes = self.take(length)?;
        if let Some(text) = logical.and_then(|logical| logical.show_bytes(bytes)) {
            budget.spend(LOGICAL_STEPS + length)?;
            return self.plain(&text, budget);
        }
        self.check_room(length)?;
        budget.spend(length / 8)?;
        self.push(&quoted(&bytes.iter().copied().map(char::from).collect::<String>()))
    }

    /// Reads an index and gives the item that it selects.
    fn choice<'i, T>(&mut self, items: &'i [T], role: &str) -> Result<&'i T, Invalid> {
        let index = self.long()?;
        let item = usize::try_from(index).ok().and_then(|index| items.get(index));
        item.ok_or_else(|| self.mismatch(&format!("the {role} has the index {index}, but there are only {}", items.len())))
    }

    fn length(&mut self) -> Result<usize, Invalid> {
        let length = self.long()?;
        usize::try_from(length).map_err(|_| self.mismatch(&format!("a length is {length}")))
    }

    /// Reads a zig-zag integer of variable length.
    fn long(&mut self) -> Result<i64, Invalid> {
        let mut bits = 0_u64;
        for shift in (0..64).step_by(7) {
            let [byte] = self.array()?;
            if shift == 63 && byte > 1 {
                break;
            }
            bits |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok((bits >> 1) as i64 ^ -((bits & 1) as i64));
            }
        }
        Err(self.mismatch("an integer has more than 64 bits"))
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Invalid> {
        let (bytes, rest) = self.rest.split_first_chunk().ok_or_else(|| self.too_short(N))?;
        self.rest = rest;
        Ok(*bytes)
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8], Invalid> {
        let (bytes, rest) = self.rest.split_at_checked(length).ok_or_else(|| self.too_short(length))?;
        self.rest = rest;
        Ok(bytes)
    }

    /// Writes a string that needs no escapes.
    fn plain(&mut self, text: &str, budget: &mut Budget) -> Result<(), Invalid> {
        budget.spend(text.len() / 64)?;
        ["\"", text, "\""].into_iter().try_for_each(|part| self.push(part))
    }

    fn push(&mut self, text: &str) -> Result<(), Invalid> {
        self.check_room(text.len())?;
        self.out.push_str(text);
        Ok(())
    }

    fn check_room(&self, length: usize) -> Result<(), Invalid> {
        if length > DECODED_BYTES_MAX - self.out.len() {
            return Err(Invalid(format!("the record has more than {DECODED_BYTES_MAX} bytes as JSON")));
        }
        Ok(())
    }

    fn too_short(&self, length: usize) -> Invalid {
        self.mismatch(&format!("a value needs {length} more bytes, but only {} follow", self.rest.len()))
    }

    fn mismatch(&self, reason: &str) -> Invalid {
        Invalid(format!("the record does not fit its schema after {} bytes: {reason}", self.length - self.rest.len()))
    }
}
