//! The text that a `STRING` column gets for a JSON value.
//!
//! As in ksqlDB, an object stays JSON without white space, and an array becomes `[a, b]` with the text of each item.

use crate::Error;
use crate::limits::LEVELS_MAX;
use ottla_sql_language::json_text::{Numbers, rewrite};
use serde::de::{Deserializer, Visitor};
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::fmt;

/// The text of a valid JSON value that has no white space around it.
#[inline]
pub fn text(json: &str, is_version_1: bool) -> Result<Cow<'_, str>, Error> {
    at_level(json, 0, is_version_1)
}

#[inline]
fn at_level(json: &str, level: usize, is_version_1: bool) -> Result<Cow<'_, str>, Error> {
    match json.as_bytes() {
        // Without an early exit, the compiler tests many bytes at once.
        [b'"', content @ .., b'"'] if content.iter().fold(true, |is_plain, byte| is_plain & (*byte != b'\\')) => {
            Ok(json[1..=content.len()].into())
        }
        _ => rewritten(json, level, is_version_1),
    }
}

fn rewritten(json: &str, level: usize, is_version_1: bool) -> Result<Cow<'_, str>, Error> {
    Ok(match json.as_bytes() {
        [b'"', ..] => serde_json::Deserializer::from_str(json).deserialize_bytes(Unescaped).map_err(Error::invalid)?.into(),
        [b'{', ..] if is_version_1 => ottla_formats::json::compact(json).into(),
        [b'{' | b'-' | b'0'..=b'9', ..] if !is_version_1 => rewrite(json, Numbers::Scientific).into(),
        [b'[', ..] if level == LEVELS_MAX => return Err(Error::Invalid(format!("The array has more than {LEVELS_MAX} levels."))),
        [b'[', ..] => {
            let mut text = String::from("[");
            for (index, item) in serde_json::from_str::<Vec<&RawValue>>(json).map_err(Error::invalid)?.iter().enumerate() {
                text.extend([if index == 0 { "" } else { ", " }, &at_level(item.get(), level + 1, is_version_1)?]);
            }
            (text + "]").into()
        }
        _ => json.into(),
    })
}

/// Reads a string as bytes, which lets half of a surrogate pair pass. JavaScript writes those when it shortens a text.
struct Unescaped;

impl Visitor<'_> for Unescaped {
    type Value = String;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a string")
    }

    fn visit_bytes<E>(self, bytes: &[u8]) -> Result<String, E> {
        Ok(String::from_utf8_lossy(bytes).into_owned())
    }
}
