//! The functions of strings. Those that also take bytes count characters in a string, and bytes otherwise.

use memchr::memmem;
use smol_str::StrExt;

use super::{Call, Function, Outcome, lenient, strict};
use crate::value::{bounded_array, check_bytes, collect_bounded};
use crate::{SqlType, Value};

const CHANGED: &str = "text STRING -> STRING";
const PADDED: &str = "text TEXT, length INT, padding TEXT -> TEXT";

pub(super) const FUNCTIONS: &[Function] = &[
    strict("CHR", "code INT -> STRING; escape STRING -> STRING", r"The character of a code point, or of '\u00e9'.", character),
    lenient("CONCAT", "texts TEXT... -> TEXT", "Joins the arguments that are not null.", |call| join(call, 0, b"")),
    lenient("CONCAT_WS", "separator TEXT, texts TEXT... -> TEXT", "Like CONCAT, with a separator.", |call| {
        if call.value(0).is_null() { Ok(Value::Null) } else { join(call, 1, call.bytes(0)) }
    }),
    strict("INITCAP", CHANGED, "Each word in lower case, with a capital first letter.", capitalize),
    lenient(
        "INSTR",
        "text STRING, part STRING, start INT?, occurrence INT? -> INT",
        "The position of the part, from 1, or 0. A negative start searches backward from the end.",
        |call| Ok(position(call).map_or(0, |index| index as i32 + 1).into()),
    ),
    strict("LCASE", CHANGED, "The text in lower case.", |call| {
        let text = call.text(0);
        Ok(if text.is_ascii() { Value::String(text.to_ascii_lowercase_smolstr()) } else { text.to_lowercase().into() })
    }),
    strict("LEN", "text TEXT -> INT", "The number of characters or bytes.", |call| Ok((length(call, 0) as i32).into())),
    strict("LPAD", PADDED, "Fills the text at its start, or shortens it, to this length.", |call| {
        pad(call, |text, fill| [fill, text].concat())
    }),
    strict("REPLACE", "text STRING, old STRING, new STRING -> STRING", "Replaces each occurrence.", |call| {
        let (text, old, new) = (call.text(0), call.text(1), call.text(2));
        check_bytes(text.matches(old).count().saturating_mul(new.len()))?;
        Ok(text.replace(old, new).into())
    }),
    strict("RPAD", PADDED, "Fills the text at its end, or shortens it, to this length.", |call| {
        pad(call, |text, fill| [text, fill].concat())
    }),
    strict("SPLIT", "text TEXT, separator TEXT -> ARRAY<TEXT>", "The parts. An empty separator gives the characters.", split),
    strict(
        "SPLIT_TO_MAP",
        "text STRING, entry_separator STRING, key_separator STRING -> MAP<STRING, STRING>",
        "Reads entries such as 'a=1;b=2'. The last of equal keys wins.",
        split_to_map,
    ),
    strict(
        "SUBSTRING",
        "text TEXT, start INT, length INT? -> TEXT",
        "The part from a position, from 1. A negative start counts from the end.",
        substring,
    ),
    strict("TRIM", CHANGED, "Removes spaces and control characters at both ends.", |call| {
        Ok(call.text(0).trim_matches(|letter| letter <= ' ').into())
    }),
    strict("UCASE", CHANGED, "The text in upper case.", |call| Ok(Value::String(call.text(0).to_uppercase_smolstr()))),
];

fn length(call: &Call, index: usize) -> usize {
    call.value(index).as_bytes().map_or_else(|| call.text(index).chars().count(), <[u8]>::len)
}

/// The first `count` characters or bytes of an argument.
fn prefix<'a>(call: &Call<'a>, index: usize, count: usize) -> &'a [u8] {
    let end = match call.value(index) {
        Value::String(text) => text.char_indices().nth(count).map_or(text.len(), |(offset, _)| offset),
        _ => count.min(call.bytes(index).len()),
    };
    &call.bytes(index)[..end]
}

/// A value of the type of the first argument.
fn like_first(call: &Call, content: &[u8]) -> Value {
    if matches!(call.arguments[0].sql_type, SqlType::Bytes) { content.into() } else { str::from_utf8(content).ok().into() }
}

fn character(call: &mut Call) -> Outcome {
    let text = match call.value(0) {
        Value::String(escapes) => escapes.strip_prefix(r"\u").and_then(|escapes| {
            let units: Option<Vec<u16>> =
                escapes.split(r"\u").map(|unit| u16::from_str_radix(unit, 16).ok().filter(|_| unit.len() == 4)).collect();
            String::from_utf16(&units?).ok()
        }),
        _ => u32::try_from(call.whole(0)).ok().and_then(char::from_u32).map(String::from),
    };
    Ok(text.into())
}

fn join(call: &Call, first: usize, separator: &[u8]) -> Outcome {
    check_bytes(separator.len().saturating_mul(call.values.len() - first - 1))?;
    let parts = (first..call.values.len()).filter(|index| !call.value(*index).is_null()).map(|index| call.bytes(index));
    Ok(like_first(call, &Vec::from_iter(parts).join(separator)))
}

fn capitalize(call: &mut Call) -> Outcome {
    let lower = call.text(0).to_lowercase();
    let words = lower.split_inclusive(char::is_whitespace);
    Ok(String::from_iter(words.flat_map(|word| word.chars().take(1).flat_map(char::to_uppercase).chain(word.chars().skip(1))))
        .into())
}

fn position(call: &Call) -> Option<usize> {
    let (text, part) = (call.value(0).as_str()?, call.value(1).as_str()?);
    let (start, skipped) = (call.whole_or(2, 1), usize::try_from(call.whole_or(3, 1) - 1).ok()?);
    let margin = (start.unsigned_abs() as usize).checked_sub(1)?;
    let offset = if start > 0 {
        let from = prefix(call, 0, margin).len();
        from + text[from..].match_indices(part).nth(skipped)?.0
    } else {
        text[..prefix(call, 0, length(call, 0).checked_sub(margin)?).len()].rmatch_indices(part).nth(skipped)?.0
    };
    Some(text[..offset].chars().count())
}

fn pad(call: &Call, arrange: fn(&[u8], &[u8]) -> Vec<u8>) -> Outcome {
    let (Ok(wanted), unit @ 1..) = (usize::try_from(call.whole(1)), length(call, 2)) else { return Ok(Value::Null) };
    check_bytes(wanted)?;
    let missing = wanted.saturating_sub(length(call, 0));
    let mut fill = call.bytes(2).repeat(missing / unit);
    fill.extend(prefix(call, 2, missing % unit));
    Ok(like_first(call, &arrange(prefix(call, 0, wanted), &fill)))
}

pub(super) fn split(call: &mut Call) -> Outcome {
    let (content, separator) = (call.bytes(0), call.bytes(1));
    match (call.value(0), separator) {
        (empty, _) if content.is_empty() => Ok(Value::array([empty.clone()])),
        (Value::String(text), []) => bounded_array(text.split_inclusive(|_| true).map(Value::from)),
        (Value::String(text), [byte]) => bounded_array(text.split(char::from(*byte)).map(Value::from)),
        (_, []) => bounded_array(content.chunks(1).map(Value::from)),
        _ => {
            let (ends, mut start) = (memmem::find_iter(content, separator).chain([content.len()]), 0);
            bounded_array(ends.map(|end| like_first(call, &content[std::mem::replace(&mut start, end + separator.len())..end])))
        }
    }
}

fn split_to_map(call: &mut Call) -> Outcome {
    let (between, within) = (call.text(1), call.text(2));
    if between.is_empty() || within.is_empty() || between == within {
        return Ok(Value::Null);
    }
    let parts = call.text(0).split(between).filter(|entry| entry.contains(within)).flat_map(|entry| entry.split(within).take(2));
    let mut parts = collect_bounded(&mut parts.map(|part| Ok(part.into())))?.into_iter();
    Ok(Value::map(std::iter::from_fn(|| parts.next().zip(parts.next()))))
}

fn substring(call: &mut Call) -> Outcome {
    let start = if call.whole(1) < 0 { length(call, 0) as i64 + call.whole(1) } else { call.whole(1) - 1 }.max(0);
    let end = start + call.whole_or(2, i32::MAX.into()).max(0);
    Ok(like_first(call, &prefix(call, 0, end as usize)[prefix(call, 0, start as usize).len()..]))
}
