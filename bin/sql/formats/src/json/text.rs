//! The text of a JSON record. As in ksqlDB, the first bytes tell UTF-8 from UTF-16 and UTF-32 (RFC 4627, section 3).

use crate::Error;
use serde::de::IgnoredAny;
use std::borrow::Cow;

/// Whether a record of the format `JSON` begins with a zero byte and a schema id, as one of `JSON_SR` does. Big-endian text
/// begins with a zero byte too.
#[inline]
pub fn has_schema_id(bytes: &[u8]) -> bool {
    match bytes {
        // In UTF-32, the sixth byte is the plane of a character. No JSON begins with a byte below the tab.
        [0, 0, _, _, _, sixth, ..] => *sixth >= b'\t',
        [0, _, _, _, _, json @ ..] => serde_json::from_slice::<IgnoredAny>(json).is_ok(),
        _ => false,
    }
}

/// The text without a byte order mark. It ends before the first bytes that are no character, which may follow the value.
#[inline]
pub fn text_of(bytes: &[u8]) -> Result<Cow<'_, str>, Error> {
    let text = match bytes {
        // Four bytes alone are rather an `INT` in the format `KAFKA`, of which 53 must not pass as the digit 5.
        [0, 0, 0xfe, 0xff, ..] | [0, 0, 0, _, _, ..] => utf32(bytes, u32::from_be_bytes),
        [0xff, 0xfe, 0, 0, ..] | [_, 0, 0, 0, ..] => utf32(bytes, u32::from_le_bytes),
        [0xfe, 0xff, ..] | [0, _, ..] => utf16(bytes, u16::from_be_bytes),
        [0xff, 0xfe, ..] | [_, 0, ..] => utf16(bytes, u16::from_le_bytes),
        _ => return utf8(bytes).map(|text| text.strip_prefix('\u{feff}').unwrap_or(text).into()),
    };
    Ok(text.strip_prefix('\u{feff}').map(str::to_owned).unwrap_or(text).into())
}

#[inline]
fn utf8(bytes: &[u8]) -> Result<&str, Error> {
    str::from_utf8(bytes).or_else(|error| {
        let valid = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
        // Bytes that are no text don't end a number.
        let value = ottla_sql_language::json_text::first_value(valid.trim_start_matches('\u{feff}'));
        let value = value.filter(|value| !value.ends_with(|last: char| last.is_ascii_digit()) || !valid.ends_with(value));
        value.ok_or_else(|| Error::Invalid(format!("The record is not JSON in UTF-8: {error}.")))
    })
}

#[cold]
fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> String {
    char::decode_utf16(bytes.as_chunks().0.iter().copied().map(unit)).map_while(Result::ok).collect()
}

#[cold]
fn utf32(bytes: &[u8], unit: fn([u8; 4]) -> u32) -> String {
    bytes.as_chunks().0.iter().copied().map(unit).map_while(char::from_u32).collect()
}
