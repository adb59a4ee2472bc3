//! Parses the JSON files of tests. An error quotes the place, so that a comment or a curly quote is easy to see.

use crate::record::Record;
use serde::Deserialize;
use serde_json::value::RawValue;

/// Characters of a line in a message.
const EXCERPT_CHARACTERS_MAX: usize = 20;

#[derive(Deserialize)]
#[serde(expecting = "an object with \"inputs\"")]
struct Inputs {
    inputs: Vec<Record>,
}

#[derive(Deserialize)]
#[serde(expecting = "an object with \"outputs\"")]
struct Outputs {
    outputs: Vec<Record>,
}

/// The records of an input file.
pub fn inputs(text: &str) -> Result<Vec<Record>, String> {
    parse(text).map(|file: Inputs| file.inputs)
}

/// The records of an output file.
pub fn outputs(text: &str) -> Result<Vec<Record>, String> {
    parse(text).map(|file: Outputs| file.outputs)
}

/// The cases of a file: one after the other, or in an array.
pub fn cases(text: &str) -> Result<Vec<&RawValue>, String> {
    if text.trim_start().starts_with('[') {
        return parse(text);
    }
    serde_json::Deserializer::from_str(text).into_iter().collect::<Result<_, _>>().map_err(|error| explain(&error, text))
}

/// Parses a whole text.
pub fn parse<'a, T: Deserialize<'a>>(text: &'a str) -> Result<T, String> {
    serde_json::from_str(text).map_err(|error| explain(&error, text))
}

fn explain(error: &serde_json::Error, text: &str) -> String {
    if error.is_data() {
        return error.to_string().replace("expected i64", "expected a whole number without quotes or a point");
    }
    if error.is_eof() {
        return "the file is empty, or its JSON ends too early".to_owned();
    }
    let line = text.lines().nth(error.line().saturating_sub(1)).unwrap_or_default();
    let rest = &line[line.floor_char_boundary(error.column().saturating_sub(1))..];
    format!("the text {:?} is not valid JSON: {error}", rest.chars().take(EXCERPT_CHARACTERS_MAX).collect::<String>())
}
