//! Short excerpts of a schema for messages, and the paths that locate them.
//!
//! An excerpt has a bounded length, however long the user's text is. Paths are JSON pointers (RFC 6901).

use crate::excerpt::clipped;
use crate::json::Json;

/// A path grows no further after so many bytes.
const PATH_BYTES_MAX: usize = 500;

/// The start of `value` as JSON.
pub fn value(value: &Json) -> String {
    clipped(&value.to_string())
}

/// The way from a schema to one of its parts.
#[derive(Clone, Copy, Debug)]
pub enum Step<'a> {
    /// The schema itself.
    Here,
    /// A keyword.
    Key(&'a str),
    /// A member of a keyword's object.
    Named(&'a str, &'a str),
    /// An item of a keyword's array.
    Numbered(&'a str, usize),
}

impl Step<'_> {
    /// Appends this step to a pointer.
    pub fn append_to(self, path: &mut String) {
        if path.len() > PATH_BYTES_MAX {
            if !path.ends_with("/...") {
                path.push_str("/...");
            }
            return;
        }
        path.push_str(&match self {
            Step::Here => String::new(),
            Step::Key(keyword) => format!("/{keyword}"),
            Step::Named(keyword, name) => format!("/{keyword}/{}", clipped(name).replace('~', "~0").replace('/', "~1")),
            Step::Numbered(keyword, number) => format!("/{keyword}/{number}"),
        });
    }
}
