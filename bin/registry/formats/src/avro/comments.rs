//! Removes `//` and `/* */` comments from a schema's text.
//!
//! JSON has no comments, but Avro's Java parser accepts them, and many `.avsc` files start with one. This file does not validate
//! JSON.

use std::borrow::Cow;

/// `text` with spaces in place of its comments. Lines and columns stay the same, so the JSON parser's errors point to the right
/// place.
pub fn without_comments(text: &str) -> Cow<'_, str> {
    let mut out = String::new();
    let (mut at, mut is_in_string) = (0, false);
    while let Some(rest) = text.as_bytes().get(at..).filter(|rest| !rest.is_empty()) {
        let comment = match rest {
            [b'/', b'/', ..] if !is_in_string => rest.iter().position(|byte| b"\n\r".contains(byte)).unwrap_or(rest.len()),
            [b'/', b'*', body @ ..] if !is_in_string => match body.windows(2).position(|pair| pair == b"*/") {
                Some(length) => length + 4,
                None => break,
            },
            _ => {
                is_in_string ^= rest[0] == b'"';
                at += if is_in_string && rest[0] == b'\\' { 2 } else { 1 };
                continue;
            }
        };
        // A comment starts at an ASCII character and ends at one, so both ends are character boundaries.
        out.push_str(&text[out.len()..at]);
        out.extend(rest[..comment].iter().map(|byte| if *byte == b'\n' { '\n' } else { ' ' }));
        at += comment;
    }
    if out.is_empty() {
        return Cow::Borrowed(text);
    }
    out.push_str(&text[out.len()..]);
    Cow::Owned(out)
}
