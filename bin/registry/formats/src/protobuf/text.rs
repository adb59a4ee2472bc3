//! Parses `.proto` text into a descriptor whose names are not resolved yet.
//!
//! The crate `protox` parses. It limits the nesting of messages but not its work, so a scan first measures the text, charges the
//! budget and removes what the crate handles badly. This module knows nothing of imports. Source:
//! <https://protobuf.dev/reference/protobuf/proto3-spec/>.

use crate::excerpt::clipped;
use crate::{Budget, Invalid};
use protox::prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};

/// Levels of brackets in a text. The deepest messages with the deepest options fit.
const BRACKETS_MAX: usize = 100;

/// Bytes of one name or number.
pub const WORD_BYTES_MAX: usize = 1024;

/// The refusal of a file with `edition = "2023"` or later.
pub fn editions() -> Invalid {
    Invalid::new("the registry does not support Protobuf editions: use syntax = \"proto3\" or \"proto2\"")
}

/// Parses one file. The entry messages of `map` fields come after the declared messages, as in Confluent's descriptors.
pub fn parse(text: &str, budget: &mut Budget) -> Result<FileDescriptorProto, Invalid> {
    budget.spend(32 + text.len() / 32)?;
    let scanned = scan(text.trim_start_matches('\u{feff}'), budget)?;
    let parsed = protox::file::File::from_source("", &scanned).map_err(|error| {
        let reason = format!("{error:?}");
        Invalid::new(format!("the text is not valid Protobuf: line {}", clipped(reason.trim_start_matches(':'))))
    })?;
    let mut file = FileDescriptorProto::from(parsed);
    file.source_code_info = None;
    file.message_type.iter_mut().for_each(put_entries_last);
    Ok(file)
}

fn put_entries_last(message: &mut DescriptorProto) {
    message.nested_type.sort_by_key(|nested| nested.options.as_ref().is_some_and(|options| options.map_entry()));
    message.nested_type.iter_mut().for_each(put_entries_last);
}

/// The length of the first token of `text`, which may be white space or a comment. `None` means that it has no end.
pub fn token_length(text: &str) -> Option<usize> {
    let bytes = text.as_bytes();
    let run = |belongs: fn(&u8) -> bool| bytes.iter().take_while(|byte| belongs(byte)).count();
    match *bytes {
        [] => None,
        [b'/', b'/', ..] => Some(text.find('\n').unwrap_or(text.len())),
        [b'/', b'*', ..] => text[2..].find("*/").map(|end| end + 4),
        [quote @ (b'"' | b'\''), ..] => {
            let mut end = 1;
            while *bytes.get(end).filter(|byte| **byte != b'\n')? != quote {
                end += if bytes[end] == b'\\' { 2 } else { 1 };
            }
            Some(end + 1)
        }
        [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => {
            let continues = |pair: &&[u8]| matches!(pair, [b'e' | b'E', b'+' | b'-'] | [_, b'.']) || is_word(&pair[1]);
            Some(1 + bytes.windows(2).take_while(continues).count())
        }
        [first, ..] if is_word(&first) => Some(run(is_word)),
        [first, ..] if is_space(&first) => Some(run(is_space)),
        _ => text.chars().next().map(char::len_utf8),
    }
}

/// Whether a name may contain this byte.
pub fn is_word(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || *byte == b'_'
}

fn is_space(byte: &u8) -> bool {
    byte.is_ascii_whitespace() || *byte == 0x0b
}

/// Returns the same declarations on the same lines, in ASCII and without comments.
fn scan(text: &str, budget: &mut Budget) -> Result<String, Invalid> {
    let (mut rest, mut out) = (text, String::with_capacity(text.len()));
    let (mut open, mut earlier, mut previous) = (Vec::new(), "", "");
    // `protox` copies the options of an `extensions` statement for each of its ranges. This holds the depth and the copies.
    let mut ranges: Option<(usize, usize)> = None;
    // It also copies the name after `extend` for each field of the block. These hold where that name begins, and the bytes of the
    // name by the depth of each open block.
    let (mut extendee, mut extendees) = (None, Vec::new());
    while !rest.is_empty() {
        let refuse = |reason: &str| {
            let line = text[..text.len() - rest.len()].matches('\n').count() + 1;
            Invalid::new(format!("the text is not valid Protobuf: line {line}: {reason}"))
        };
        let length = token_length(rest).ok_or_else(|| refuse("a string or a comment has no end"))?;
        let (token, after) = rest.split_at(length);
        let first = token.as_bytes()[0];
        if is_space(&first) || (first == b'/' && length > 1) {
            let lines = token.matches('\n').count();
            budget.spend(lines / 4)?;
            out.extend(std::iter::repeat_n('\n', lines));
            if first != b'/' {
                out.push_str(token.rsplit('\n').next().unwrap_or_default());
            } else {
                out.push(' ');
            }
            rest = after;
            continue;
        }
        let before = out.len();
        let ends_ranges = token == "[" && ranges.is_some_and(|(depth, _)| depth == open.len());
        if ends_ranges && matches!(earlier, "extensions" | ",") && previous.starts_with(|first: char| first.is_ascii_digit()) {
            // `protox` takes options after a range, but not after a single number.
            out.extend([" to ", previous]);
        }
        extendees.retain(|(depth, _)| *depth <= open.len());
        match token {
            "extend" if matches!(previous, "" | ";" | "{" | "}") => extendee = Some(before),
            "{" => extendees.extend(extendee.take().map(|start| (open.len() + 1, before - start))),
            ";" => extendee = None,
            "=" => budget.spend(extendees.last().map_or(0, |(_, bytes)| bytes / 8))?,
            _ => {}
        }
        match token {
            "edition" if previous.is_empty() => return Err(editions()),
            "extensions" if ranges.is_none() && matches!(previous, ";" | "{" | "}") => ranges = Some((open.len(), 1)),
            "," => ranges = ranges.map(|(depth, copies)| (depth, copies + usize::from(depth == open.len()))),
            ";" => ranges = ranges.filter(|(depth, _)| *depth < open.len()),
            "{" | "[" | "<" | "(" if open.len() == BRACKETS_MAX => {
                return Err(refuse(&format!("the brackets are nested more than {BRACKETS_MAX} levels deep")));
            }
            "{" | "[" | "<" | "(" => open.push(token),
            "}" | "]" | ">" | ")"
                if !matches!((open.pop(), token), (Some("{"), "}") | (Some("["), "]") | (Some("<"), ">") | (Some("("), ")")) =>
            {
                return Err(refuse(&format!("'{token}' closes no bracket of its kind")));
            }
            _ => {}
        }
        if matches!(first, b'"' | b'\'') {
            if token.contains("\\\n") || token.contains('\0') {
                return Err(refuse("a string contains a line break or a zero byte"));
            }
            super::literal::unescape(&token[1..length - 1]).ok_or_else(|| refuse("a string has an invalid escape"))?;
            token
                .bytes()
                .for_each(|byte| if byte.is_ascii() { out.push(byte.into()) } else { super::literal::octal(byte, &mut out) });
            budget.spend((out.len() - before) / 8)?;
        } else if length > WORD_BYTES_MAX {
            return Err(refuse(&format!("a name or a number is longer than {WORD_BYTES_MAX} bytes")));
        } else if !first.is_ascii_graphic() || matches!(first, b'#' | b'\\') {
            return Err(refuse(&format!("the character {token:?} is not allowed here")));
        } else if (previous, token) == ("-", "inf") {
            // `protox` refuses `-inf` in an option, but takes a number that overflows.
            out.push_str("1e999");
        } else {
            // `protox` writes a number such as 1e300 out in full.
            budget.spend(if matches!(first, b'0'..=b'9' | b'.') {
                16 * token.matches(['e', 'E']).count() + length / 8
            } else {
                0
            })?;
            out.push_str(token);
        }
        ranges = ranges.filter(|(depth, _)| *depth <= open.len());
        let copies = ranges.filter(|(depth, _)| *depth < open.len()).map_or(1, |(_, copies)| copies);
        budget.spend(copies.saturating_mul(2 + open.len() / 2 + (out.len() - before) / 64))?;
        (earlier, previous, rest) = (previous, token, after);
    }
    Ok(out)
}
