//! [`Json`]: a JSON document whose objects keep the order of their members.
//!
//! The order matters, because the registry gives a schema back as it was written. `serde_json` parses the text and refuses more than
//! 128 levels. Its own tree sorts members, unless a feature changes that for the whole binary.
//!
//! Three functions read a text without building a tree: [`values_most`], [`keeps_numbers`] and [`compact`].

use crate::Invalid;
use serde_core::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};
pub use serde_json::Number;
use std::collections::BTreeMap;
use std::fmt;

/// A JSON value. `Display` prints it without white space.
#[derive(Clone, Debug, PartialEq)]
pub enum Json {
    /// `null`.
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// A number.
    Number(Number),
    /// A string.
    String(String),
    /// An array.
    Array(Vec<Json>),
    /// An object. Of two members with one name, the later value takes the earlier place, as in Java's Jackson.
    Object(Vec<(String, Json)>),
}

impl Json {
    /// Parses a whole document.
    ///
    /// # Errors
    /// When the text is not JSON, or has more than 128 levels.
    pub fn parse(text: &str) -> Result<Json, Invalid> {
        serde_json::from_str(text).map_err(|error| Invalid::new(format!("the text is not valid JSON: {error}")))
    }

    /// The member `name` of an object. The search is linear.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Json> {
        self.as_object()?.iter().find(|(key, _)| key == name).map(|(_, value)| value)
    }

    /// The text of a string.
    #[must_use]
    pub fn as_str(&self) -> Option<&str> {
        if let Json::String(text) = self { Some(text) } else { None }
    }

    /// The items of an array.
    #[must_use]
    pub fn as_array(&self) -> Option<&[Json]> {
        if let Json::Array(items) = self { Some(items) } else { None }
    }

    /// The members of an object.
    #[must_use]
    pub fn as_object(&self) -> Option<&[(String, Json)]> {
        if let Json::Object(members) = self { Some(members) } else { None }
    }

    /// A copy in which the members of every object are sorted by name.
    #[must_use]
    pub fn sorted(&self) -> Json {
        match self {
            Json::Array(items) => Json::Array(items.iter().map(Json::sorted).collect()),
            Json::Object(members) => {
                let mut members: Vec<_> = members.iter().map(|(name, value)| (name.clone(), value.sorted())).collect();
                members.sort_by(|one, other| one.0.cmp(&other.0));
                Json::Object(members)
            }
            Json::Null | Json::Bool(_) | Json::Number(_) | Json::String(_) => self.clone(),
        }
    }
}

/// `text` as a JSON string, with its quotes.
#[must_use]
pub fn quoted(text: &str) -> String {
    serde_json::to_string(text).expect("every string can be written as JSON")
}

/// About the number of values in the largest of some JSON texts, without parsing them. A parsed value can take over a hundred times
/// as many bytes as its text.
#[must_use]
pub fn values_most(texts: &[u8]) -> usize {
    let (mut depth, mut values, mut most) = (0_usize, 0, 0);
    for byte in outside_strings(texts) {
        match byte {
            b'{' | b'[' => (depth, values) = (depth + 1, values + 1),
            b',' => values += 1,
            b'}' | b']' if depth <= 1 => (depth, values) = (0, 0),
            b'}' | b']' => depth -= 1,
            _ => {}
        }
        most = most.max(values);
    }
    most
}

/// Whether [`Json`] keeps the value of each number in a valid text. It rounds numbers to 64 bits.
#[must_use]
pub fn keeps_numbers(text: &str) -> bool {
    let digits =
        |number: &str| number.split(['e', 'E']).next().unwrap_or_default().replace(['-', '.'], "").trim_matches('0').to_owned();
    let is_kept = |number: &str| {
        number.len() < 6 || number.parse::<Number>().is_ok_and(|parsed| digits(&parsed.to_string()) == digits(number))
    };
    let bare: String = outside_strings(text.as_bytes()).map(char::from).collect();
    bare.split(|letter| !matches!(letter, '0'..='9' | '-' | '+' | '.' | 'e' | 'E')).all(is_kept)
}

/// A valid text without its white space.
#[must_use]
pub fn compact(text: &str) -> String {
    let kept = marked(text.as_bytes()).filter(|(byte, is_in_string)| *is_in_string || !byte.is_ascii_whitespace());
    String::from_utf8_lossy(&kept.map(|(byte, _)| byte).collect::<Vec<u8>>()).into_owned()
}

fn outside_strings(text: &[u8]) -> impl Iterator<Item = u8> {
    marked(text).filter_map(|(byte, is_in_string)| (!is_in_string).then_some(byte))
}

/// Each byte, and whether a string is open after it.
fn marked(text: &[u8]) -> impl Iterator<Item = (u8, bool)> {
    let (mut is_in_string, mut is_escaped) = (false, false);
    text.iter().map(move |&byte| {
        is_in_string ^= byte == b'"' && !is_escaped;
        is_escaped = is_in_string && byte == b'\\' && !is_escaped;
        (byte, is_in_string)
    })
}

impl fmt::Display for Json {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let comma = |index| if index == 0 { "" } else { "," };
        match self {
            Json::Null => out.write_str("null"),
            Json::Bool(value) => write!(out, "{value}"),
            Json::Number(number) => write!(out, "{number}"),
            Json::String(text) => out.write_str(&quoted(text)),
            Json::Array(items) => {
                out.write_str("[")?;
                items.iter().enumerate().try_for_each(|(index, item)| write!(out, "{}{item}", comma(index)))?;
                out.write_str("]")
            }
            Json::Object(members) => {
                out.write_str("{")?;
                for (index, (name, value)) in members.iter().enumerate() {
                    write!(out, "{}{}:{value}", comma(index), quoted(name))?;
                }
                out.write_str("}")
            }
        }
    }
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Json, D::Error> {
        deserializer.deserialize_any(Builder)
    }
}

struct Builder;

impl<'de> Visitor<'de> for Builder {
    type Value = Json;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Json, E> {
        Ok(Json::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Json, E> {
        Ok(Json::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Json, E> {
        Ok(Json::Number(value.into()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Json, E> {
        Ok(Json::Number(value.into()))
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<Json, E> {
        Number::from_f64(value).map(Json::Number).ok_or_else(|| E::custom("the number is too large"))
    }

    fn visit_str<E>(self, text: &str) -> Result<Json, E> {
        Ok(Json::String(text.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut input: A) -> Result<Json, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = input.next_element()? {
            items.push(item);
        }
        Ok(Json::Array(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut input: A) -> Result<Json, A::Error> {
        let (mut members, mut places) = (Vec::<(String, Json)>::new(), BTreeMap::new());
        while let Some((name, value)) = input.next_entry::<String, Json>()? {
            let place = *places.entry(name.clone()).or_insert(members.len());
            match members.get_mut(place) {
                Some(member) => member.1 = value,
                None => members.push((name, value)),
            }
        }
        Ok(Json::Object(members))
    }
}
