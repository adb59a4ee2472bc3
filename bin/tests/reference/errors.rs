//! Checks the book's page `errors.md`: it must have a row for each Kafka error code that the broker's source code uses.
//!
//! The test generates the table of error codes in the book's page `errors.md`, except for the column "meaning". The source code
//! has no text for that column, so write it by hand for each new error code.

use super::{core_sources, expect, read, section, sources, with_generated};
use ottla_core::protocol::ErrorCode;
use std::collections::BTreeSet;

#[test]
fn the_book_explains_every_error_of_the_broker() {
    let (page, code) = (read("errors.md"), [core_sources(), sources("net/src")].concat());
    let uses = code.iter().flat_map(|(_, text)| text.split("ErrorCode::").skip(1));
    let named: BTreeSet<&str> = uses.filter_map(|rest| rest.split(|letter: char| !letter.is_alphanumeric()).next()).collect();
    let mut errors: Vec<ErrorCode> =
        ErrorCode::all().filter(|error| *error != ErrorCode::None && named.contains(format!("{error:?}").as_str())).collect();
    errors.sort_by_key(|error| error.name());
    let meaning = |error: ErrorCode| {
        let row = page.lines().find(|line| line.starts_with(&format!("| {error} |")));
        row.and_then(|row| row.rsplit('|').nth(1)).unwrap_or_default().trim().to_owned()
    };
    let rows = errors.iter().map(|error| {
        let retry = if error.is_retriable() { "yes" } else { "no" };
        vec![error.to_string(), error.code().to_string(), retry.to_owned(), meaning(*error)]
    });
    expect("errors.md", &with_generated("errors.md", &section("All errors", &["error", "code", "retriable", "meaning"], rows)));
    errors.retain(|error| meaning(*error).is_empty());
    assert!(errors.is_empty(), "write the meaning of {errors:?} into errors.md");
}
