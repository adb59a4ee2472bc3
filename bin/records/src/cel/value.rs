//! [`Value`]: a value that a filter computes. [`Budget`]: limits how much work the filter may do with such values.
//!
//! A filter avoids copying data: a `Value` points into the record or the filter's expression where possible, and cloning it
//! takes constant time. The filter does not parse a JSON object or array until it needs one of its fields or elements.

use super::{Fault, STEPS_MAX};
use crate::decode::json::{self, Parts};
use ottla_core::record::Headers;
use std::rc::Rc;

/// Levels of lists and maps that an expression may build. Dropping a value recurses.
const BUILT_LEVELS_MAX: usize = 32;

/// The result of an operation.
pub type Outcome<T> = Result<T, Fault>;

/// A fault whose place the caller adds.
pub const fn fault(why: &'static str) -> Fault {
    Fault::Failed { at: None, why }
}

const NOT_JSON: Fault = fault("the JSON is malformed or too deep");

/// The steps that are left for a record.
#[derive(Debug)]
pub struct Budget(usize);

impl Budget {
    /// All steps.
    pub fn full() -> Budget {
        Budget(STEPS_MAX)
    }

    /// The steps that are used up.
    pub fn spent(&self) -> usize {
        STEPS_MAX - self.0
    }

    /// Pays for operations.
    pub fn spend(&mut self, steps: usize) -> Outcome<()> {
        let left = self.0.checked_sub(steps);
        self.0 = left.unwrap_or(0);
        left.map(drop).ok_or(Fault::Budget)
    }

    /// Pays for one pass over bytes.
    pub fn read(&mut self, bytes: usize) -> Outcome<()> {
        self.spend(1 + bytes / 64)
    }

    /// Pays for memory. It gets nothing back when the memory is freed.
    pub fn allocate(&mut self, bytes: usize) -> Outcome<()> {
        self.spend(8 + bytes / 4)
    }
}

/// The content of a string or of bytes.
#[derive(Clone, Debug)]
pub enum Chars<'a> {
    Borrowed(&'a [u8]),
    Shared(Rc<[u8]>),
}

impl std::ops::Deref for Chars<'_> {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Chars::Borrowed(bytes) => bytes,
            Chars::Shared(bytes) => bytes,
        }
    }
}

/// The content of a list, or the keys and values of a map in turn.
#[derive(Default, Debug)]
pub struct Built<'a> {
    values: Vec<Value<'a>>,
    /// Levels of lists and maps below this one.
    below: usize,
}

impl<'a> Built<'a> {
    /// Appends a value.
    pub fn push(&mut self, value: Value<'a>, budget: &mut Budget) -> Outcome<()> {
        // A vector that grows takes up to twice its size.
        budget.allocate(2 * size_of::<Value<'_>>())?;
        if let Value::List(inner) | Value::Map(inner) = &value {
            self.below = self.below.max(inner.below + 1);
        }
        self.values.push(value);
        if self.below < BUILT_LEVELS_MAX { Ok(()) } else { Err(fault("the lists and maps have too many levels")) }
    }
}

/// A value.
#[derive(Clone, Debug)]
pub enum Value<'a> {
    Null,
    Bool(bool),
    /// CEL's `int` and `uint` in one.
    Int(i128),
    Double(f64),
    Text(Chars<'a>),
    Bytes(Chars<'a>),
    /// Milliseconds since 1970.
    Time(i64),
    /// A duration in milliseconds.
    Span(i64),
    List(Rc<Built<'a>>),
    Map(Rc<Built<'a>>),
    /// A JSON object or array, from its bracket on.
    Json(&'a [u8]),
    Headers(Headers<'a>),
}

impl<'a> Value<'a> {
    /// A string that borrows its bytes, or null.
    pub fn text(bytes: Option<&'a [u8]>) -> Value<'a> {
        bytes.map_or(Value::Null, |bytes| Value::Text(Chars::Borrowed(bytes)))
    }

    /// One JSON value whose grammar is checked.
    fn of_json(raw: &'a [u8], budget: &mut Budget) -> Outcome<Value<'a>> {
        Ok(match raw {
            [b'{' | b'[', ..] => Value::Json(raw),
            [b'"', inner @ .., b'"'] if !inner.contains(&b'\\') => Value::text(Some(inner)),
            [b'"', ..] => {
                budget.allocate(raw.len())?;
                Value::Text(Chars::Shared(serde_json::from_slice::<String>(raw).map_err(|_| NOT_JSON)?.as_bytes().into()))
            }
            b"null" => Value::Null,
            b"true" | b"false" => Value::Bool(raw == b"true"),
            _ => {
                let number = str::from_utf8(raw).map_err(|_| NOT_JSON)?;
                number.parse().map(Value::Int).or_else(|_| number.parse().map(Value::Double)).map_err(|_| NOT_JSON)?
            }
        })
    }

    /// The content of a string or of bytes.
    pub fn chars(&self) -> Option<&Chars<'a>> {
        if let Value::Text(chars) | Value::Bytes(chars) = self { Some(chars) } else { None }
    }

    /// Whether it is a list or a JSON array.
    pub fn is_list(&self) -> bool {
        matches!(self, Value::List(_) | Value::Json([b'[', ..]))
    }

    /// Whether it is a map, a JSON object or the headers.
    pub fn is_map(&self) -> bool {
        matches!(self, Value::Map(_) | Value::Json([b'{', ..]) | Value::Headers(_))
    }

    /// Starts a walk through a list or map.
    pub fn walk(&self, budget: &mut Budget) -> Outcome<Walk<'a>> {
        if let Value::Json(raw) = self {
            budget.read(raw.len())?;
            Ok(Walk::Json(Parts::of(raw)))
        } else if let Value::Headers(headers) = self {
            Ok(Walk::Headers(headers.clone()))
        } else if let Value::List(built) | Value::Map(built) = self {
            Ok(Walk::Built { built: built.clone(), next: 0, width: 1 + usize::from(self.is_map()) })
        } else {
            Err(fault("this needs a list or a map"))
        }
    }

    /// The field of a map. Of several headers with this name, the last one counts, as in Kafka's `lastHeader`.
    pub fn field(&self, name: &[u8], budget: &mut Budget) -> Outcome<Option<Value<'a>>> {
        if !self.is_map() {
            return Err(fault("only a JSON object or a map has fields"));
        }
        let mut walk = self.walk(budget)?;
        if let Walk::Json(parts) = walk {
            // Most filters spend their time here, so it converts no other member.
            for part in parts {
                budget.spend(1)?;
                let (quoted, raw) = part.map_err(|_: json::Fault| NOT_JSON)?;
                if quoted.len() >= name.len() + 2 && Value::of_json(quoted, budget)?.chars().is_some_and(|known| **known == *name)
                {
                    return Value::of_json(raw, budget).map(Some);
                }
            }
            return Ok(None);
        }
        let mut found = None;
        while let Some((key, value)) = walk.next(budget)? {
            budget.read(name.len())?;
            if key.chars().is_some_and(|key| **key == *name) {
                found = Some(value);
            }
        }
        Ok(found)
    }
}

/// A walk through a list or map.
#[derive(Debug)]
pub enum Walk<'a> {
    Built { built: Rc<Built<'a>>, next: usize, width: usize },
    Json(Parts<'a>),
    Headers(Headers<'a>),
}

impl<'a> Walk<'a> {
    /// The next key and value of a map, or the next item of a list twice.
    pub fn next(&mut self, budget: &mut Budget) -> Outcome<Option<(Value<'a>, Value<'a>)>> {
        budget.spend(1)?;
        Ok(match self {
            Walk::Built { built, next, width } => {
                *next += *width;
                built.values.get(*next - *width).cloned().zip(built.values.get(*next - 1).cloned())
            }
            Walk::Json(parts) => {
                let Some((name, raw)) = parts.next().transpose().map_err(|_| NOT_JSON)? else { return Ok(None) };
                let value = Value::of_json(raw, budget)?;
                Some((if name.is_empty() { value.clone() } else { Value::of_json(name, budget)? }, value))
            }
            Walk::Headers(headers) => headers.next().map(|(key, value)| (Value::text(Some(key)), Value::text(value))),
        })
    }
}
