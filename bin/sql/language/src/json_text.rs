//! JSON texts as Jackson, the library of ksqlDB, reads them and writes them again. The functions and the formats share this.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::ops::Range;

use serde_json::value::RawValue;

use crate::limits::DEPTH_MAX;

/// Zeros that a number without an exponent may get. With more, it keeps its exponent.
const PLAIN_ZEROS_MAX: u64 = 40;

/// How a number with a fraction or an exponent is written.
#[derive(Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Numbers {
    /// As `BigDecimal.toString`: `1E+3` and `1E-7`.
    Scientific,
    /// `1000` and `0.0000001`.
    Plain,
}

/// The value that `text` begins with. What follows does not count, but a number needs white space after it, and a word its end.
#[must_use]
pub fn first_value(text: &str) -> Option<&str> {
    let start = text.trim_start_matches([' ', '\t', '\r', '\n']);
    let end = match start.bytes().next()? {
        b'{' | b'[' | b'"' => None,
        b'-' | b'0'..=b'9' => start.find([' ', '\t', '\r', '\n']).or(Some(start.len())),
        _ => start.find(|letter: char| !letter.is_alphanumeric() && letter != '_').or(Some(start.len())),
    };
    let value: &RawValue = match end {
        Some(end) => serde_json::from_str(&start[..end]).ok()?,
        None => serde_json::Deserializer::from_str(start).into_iter().next()?.ok()?,
    };
    Some(value.get())
}

/// Writes valid JSON without white space, and with few escapes. Of two equal members, the first gives the place and the last
/// the value, in the outer [`DEPTH_MAX`] levels.
#[must_use]
pub fn rewrite(json: &str, numbers: Numbers) -> String {
    let (mut out, mut rest) = (String::with_capacity(json.len()), json);
    // The places of the names in all open objects, and how many of them there were before each object.
    let (mut names, mut objects): (Vec<Range<usize>>, Vec<usize>) = (Vec::new(), Vec::new());
    let mut last_string = 0..0;
    while let Some(first) = rest.chars().next() {
        let length = match first {
            '"' => string_length(rest),
            '-' | '0'..='9' => rest.bytes().take_while(|byte| byte.is_ascii_digit() || b"+-.eE".contains(byte)).count(),
            _ => first.len_utf8(),
        };
        let (token, after) = rest.split_at(length);
        rest = after;
        match first {
            '"' => {
                let start = out.len();
                write_string(token, &mut out);
                last_string = start..out.len();
            }
            '-' | '0'..='9' => write_number(token, numbers, &mut out),
            ' ' | '\t' | '\r' | '\n' => {}
            _ => {
                match first {
                    '{' => objects.push(names.len()),
                    ':' => names.push(last_string.clone()),
                    '}' => {
                        let outer = objects.pop().unwrap_or_default();
                        if objects.len() < DEPTH_MAX {
                            merge_equal_members(&names[outer..], &mut out);
                        }
                        names.truncate(outer);
                    }
                    _ => {}
                }
                out.push(first);
            }
        }
    }
    out
}

/// The bytes of the string that `json` begins with, with its quotes.
fn string_length(json: &str) -> usize {
    let mut is_escaped = false;
    let end = json.bytes().skip(1).position(|byte| {
        let is_end = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    });
    end.map_or(json.len(), |end| end + 2)
}

/// `out` ends with the members of an object, whose names are at `names`.
fn merge_equal_members(names: &[Range<usize>], out: &mut String) {
    let [first, _, ..] = names else { return };
    let mut sorted = Vec::from_iter(names.iter().map(|name| &out[name.clone()]));
    sorted.sort_unstable();
    if sorted.windows(2).all(|pair| pair[0] != pair[1]) {
        return;
    }
    let (mut members, mut places) = (Vec::new(), BTreeMap::new());
    for (index, name) in names.iter().enumerate() {
        let member = &out[name.start..names.get(index + 1).map_or(out.len(), |next| next.start - 1)];
        let place = *places.entry(&out[name.clone()]).or_insert(members.len());
        if place == members.len() {
            members.push(member);
        } else {
            members[place] = member;
        }
    }
    let merged = members.join(",");
    out.replace_range(first.start.., &merged);
}

fn write_string(token: &str, out: &mut String) {
    // Half of a surrogate pair is no text, and keeps its escape.
    match token.contains('\\').then(|| serde_json::from_str::<String>(token).ok()).flatten() {
        Some(text) => quote(&text, out),
        None => out.push_str(token),
    }
}

/// Appends a text as a JSON string.
pub(crate) fn quote(text: &str, out: &mut String) {
    out.push('"');
    for letter in text.chars() {
        match "\"\\\u{8}\u{c}\n\r\t".find(letter) {
            Some(at) => out.extend(['\\', char::from(b"\"\\bfnrt"[at])]),
            None if letter < ' ' => _ = write!(out, "\\u{:04X}", u32::from(letter)),
            None => out.push(letter),
        }
    }
    out.push('"');
}

fn write_number(token: &str, numbers: Numbers, out: &mut String) {
    let (mantissa, exponent) = token.split_once(['e', 'E']).unwrap_or((token, "0"));
    let is_usual = mantissa == token && !token.starts_with("-0") && !token.starts_with("0.000000");
    let Some(exponent) = exponent.parse::<i32>().ok().filter(|_| !is_usual) else { return out.push_str(token) };
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let all = format!("{}{fraction}", whole.trim_start_matches('-'));
    let digits = Some(all.trim_start_matches('0')).filter(|digits| !digits.is_empty()).unwrap_or("0");
    out.extend((token.starts_with('-') && digits != "0").then_some('-'));
    let scale = fraction.len() as i64 - i64::from(exponent);
    let before_point = digits.len() as i64 - scale;
    let is_plain = match numbers {
        Numbers::Scientific => scale >= 0 && before_point > -6,
        Numbers::Plain => scale.min(before_point).min(0).unsigned_abs() <= PLAIN_ZEROS_MAX,
    };
    let zeros = |count: i64| "0".repeat(count.unsigned_abs() as usize);
    out.push_str(&match before_point {
        _ if !is_plain => {
            let point = if digits.len() > 1 { "." } else { "" };
            format!("{}{point}{}E{:+}", &digits[..1], &digits[1..], before_point - 1)
        }
        _ if scale <= 0 && digits == "0" => digits.to_owned(),
        _ if scale <= 0 => digits.to_owned() + &zeros(scale),
        ..=0 => format!("0.{}{digits}", zeros(before_point)),
        _ => format!("{}.{}", &digits[..before_point as usize], &digits[before_point as usize..]),
    });
}
