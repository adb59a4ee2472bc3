//! Reads JSON as values without a schema. `serde_json` reads only the escapes: it would round long numbers.

use crate::limits::{Allowance, DEPTH_MAX};
use crate::{DataError, Text, Value};
use std::collections::BTreeMap;

/// Reads one JSON value. Objects become maps, whole numbers `Int64`, and others `Float64` if that keeps their digits.
pub fn parse(bytes: &[u8]) -> Result<Value, DataError> {
    let mut parser = Parser::new(bytes)?;
    let value = parser.value(0)?;
    parser.end().map(|()| value)
}

pub struct Parser<'a> {
    text: &'a str,
    at: usize,
    allowance: Allowance,
}

impl<'a> Parser<'a> {
    pub fn new(bytes: &'a [u8]) -> Result<Parser<'a>, DataError> {
        if bytes.len() >= 5 && bytes[0] == 0 {
            return Err(DataError::new(
                "it is not JSON, but starts like a record with a registered schema; try the AvroConverter",
            ));
        }
        let text = str::from_utf8(bytes).map_err(|_| DataError::new("it is not JSON, because it is not UTF-8"))?;
        Ok(Parser { text: text.strip_prefix('\u{feff}').unwrap_or(text), at: 0, allowance: Allowance::default() })
    }

    pub fn rest(&self) -> &'a [u8] {
        &self.text.as_bytes()[self.at..]
    }

    pub fn skip(&mut self, bytes: usize) {
        self.at += bytes;
    }

    fn peek(&mut self) -> Option<u8> {
        loop {
            match *self.text.as_bytes().get(self.at)? {
                b' ' | b'\t' | b'\n' | b'\r' => self.at += 1,
                byte => return Some(byte),
            }
        }
    }

    pub fn eat(&mut self, sign: u8) -> bool {
        let is_next = self.peek() == Some(sign);
        self.at += usize::from(is_next);
        is_next
    }

    pub fn end(&mut self) -> Result<(), DataError> {
        self.peek().map_or(Ok(()), |_| Err(self.expected("the end")))
    }

    fn expected(&self, what: &str) -> DataError {
        DataError(format!("it is not JSON: expected {what} at byte {}", self.at))
    }

    pub fn value(&mut self, depth: usize) -> Result<Value, DataError> {
        self.allowance.take(1)?;
        match self.peek() {
            Some(b'{' | b'[') if depth == DEPTH_MAX => Err(DataError(format!("it has more than {DEPTH_MAX} levels"))),
            Some(b'{') => self.object(depth + 1),
            Some(b'[') => self.array(depth + 1),
            Some(b'"') => self.string().map(Value::String),
            Some(b'-' | b'0'..=b'9') => self.number(),
            Some(b't') => self.word(b"true", Value::Boolean(true)),
            Some(b'f') => self.word(b"false", Value::Boolean(false)),
            _ => self.word(b"null", Value::Null),
        }
    }

    fn word(&mut self, word: &[u8], value: Value) -> Result<Value, DataError> {
        if !self.rest().starts_with(word) {
            return Err(self.expected("a value"));
        }
        self.skip(word.len());
        Ok(value)
    }

    fn has_more(&mut self, is_first: bool, closer: u8) -> Result<bool, DataError> {
        if self.eat(closer) {
            return Ok(false);
        }
        if is_first || self.eat(b',') { Ok(true) } else { Err(self.expected("a comma or a closing bracket")) }
    }

    fn array(&mut self, depth: usize) -> Result<Value, DataError> {
        self.skip(1);
        let mut items = Vec::new();
        while self.has_more(items.is_empty(), b']')? {
            items.push(self.value(depth)?);
        }
        Ok(Value::Array(items.into()))
    }

    /// Of two members with one name, the later value takes the earlier place.
    fn object(&mut self, depth: usize) -> Result<Value, DataError> {
        const SEARCHED: usize = 24;
        self.skip(1);
        let (mut members, mut later_places) = (Vec::<(Value, Value)>::with_capacity(16), BTreeMap::new());
        while self.has_more(members.is_empty(), b'}')? {
            let (name, value) = (self.name()?, self.value(depth)?);
            let place = match members.iter().take(SEARCHED).position(|(known, _)| known.as_str() == Some(&name)) {
                Some(place) => place,
                None if members.len() < SEARCHED => members.len(),
                None => *later_places.entry(name.clone()).or_insert(members.len()),
            };
            match members.get_mut(place) {
                Some(member) => member.1 = value,
                None => members.push((Value::String(name), value)),
            }
        }
        Ok(Value::Map(members.into()))
    }

    /// A member's name with its colon.
    pub fn name(&mut self) -> Result<Text, DataError> {
        if self.peek() != Some(b'"') {
            return Err(self.expected("a name in double quotes"));
        }
        let name = self.string()?;
        if self.eat(b':') { Ok(name) } else { Err(self.expected("a colon")) }
    }

    fn string(&mut self) -> Result<Text, DataError> {
        let (bytes, mut end, mut has_escapes) = (self.text.as_bytes(), self.at + 1, false);
        loop {
            match bytes.get(end) {
                Some(b'"') => break,
                Some(b'\\') => (end, has_escapes) = (end + 2, true),
                Some(b' '..) => end += 1,
                _ => return Err(self.expected("a whole string without control characters")),
            }
        }
        let text = if has_escapes {
            let unescaped = serde_json::from_str::<String>(&self.text[self.at..=end]);
            Text::new(unescaped.map_err(|_| self.expected("a string with valid escapes"))?)
        } else {
            Text::new(&self.text[self.at + 1..end])
        };
        self.at = end + 1;
        Ok(text)
    }

    fn number(&mut self) -> Result<Value, DataError> {
        let length = self.rest().iter().take_while(|byte| matches!(byte, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E')).count();
        let value = number(&self.text[self.at..self.at + length]).ok_or_else(|| self.expected("a number"))?;
        self.skip(length);
        Ok(value)
    }
}

fn number(text: &str) -> Option<Value> {
    if matches!(text.strip_prefix('-').unwrap_or(text).as_bytes(), [b'0', b'0'..=b'9', ..] | [b'.', ..]) {
        return None;
    }
    if let Ok(whole) = text.parse() {
        return Some(Value::Int64(whole));
    }
    let float: f64 = text.parse().ok().filter(|_| !mantissa(text).ends_with('.'))?;
    let digits = |text: &str| mantissa(text).replace(['-', '.'], "").trim_matches('0').to_owned();
    let is_kept = text.len() <= 16 && float.is_normal() || digits(text) == digits(&format!("{float:e}"));
    Some(if is_kept && text.contains(['.', 'e', 'E']) { Value::Float64(float) } else { Value::Number(text.into()) })
}

fn mantissa(number: &str) -> &str {
    number.split(['e', 'E']).next().unwrap_or(number)
}
