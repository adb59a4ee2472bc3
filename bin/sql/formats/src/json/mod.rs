//! The formats `JSON` and `JSON_SR`. Both read by the declared columns alone, and build no tree.

mod generate;
mod object;
mod raw;
mod shape;
mod write;

pub use generate::{generate, generate_bare};
pub use object::Object;
pub use shape::Shape;
pub use write::{Template, Times, encode, write_list};

use crate::Error;
use serde::de::DeserializeSeed;

/// The text of a record, without a byte order mark.
#[inline]
pub fn text_of(bytes: &[u8]) -> Result<&str, Error> {
    let text = str::from_utf8(bytes).map_err(|error| Error::Invalid(format!("The record is not JSON in UTF-8: {error}.")))?;
    Ok(text.strip_prefix('\u{feff}').unwrap_or(text))
}

/// Reads a whole text with `seed`.
#[inline]
fn parse<'a, S: DeserializeSeed<'a>>(text: &'a str, seed: S) -> Result<S::Value, Error> {
    let mut input = serde_json::Deserializer::from_str(text);
    seed.deserialize(&mut input).and_then(|value| input.end().map(|()| value)).map_err(|error| {
        if error.is_data() { Error::invalid(error) } else { Error::Invalid(format!("The text is not valid JSON: {error}.")) }
    })
}

/// Passes an error through `serde_json`, which appends the line and the column.
#[cold]
fn pass<E: serde::de::Error>(error: Error) -> E {
    E::custom(error.to_string().trim_end_matches('.'))
}
