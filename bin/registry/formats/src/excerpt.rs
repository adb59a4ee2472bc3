//! Shortens a user's text for a message. An excerpt has a bounded length, however long the text is.

use crate::json::quoted;

/// Characters of one name or value in a message.
const CHARACTERS_MAX: usize = 80;

/// The start of `text`.
pub fn clipped(text: &str) -> String {
    match text.char_indices().nth(CHARACTERS_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

/// The start of `text`, in quotes.
pub fn shown(text: &str) -> String {
    quoted(&clipped(text))
}
