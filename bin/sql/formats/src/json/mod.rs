//! The formats `JSON` and `JSON_SR`. Both read by the declared columns alone, and build no tree.

mod generate;
mod object;
mod raw;
mod reading;
mod shape;
mod text;
mod write;

pub use generate::{generate, generate_bare};
pub use object::Object;
pub use shape::Shape;
pub use text::{has_schema_id, text_of};
pub use write::{Template, Times, encode, write_list};

use crate::Error;
use serde::de::DeserializeSeed;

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
