//! Checks that a text is valid JSON, and iterates over the fields of an object or the elements of an array. It returns them as
//! slices of the original text, without copying.
//!
//! The JSON reader builds no tree and converts no number, so integers of any length keep all their digits. It does not recurse
//! and allocates nothing. For any input, it returns a value or an error ([`Fault`]) in time that is linear in the input's
//! length.
//!
//! Source: RFC 8259.

/// Levels of objects and arrays inside each other. One bit of a `u64` stands for each.
pub const DEPTH_MAX: u32 = u64::BITS;

/// Why bytes are not read as JSON.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    /// They break the grammar.
    Malformed,
    /// They have more than [`DEPTH_MAX`] levels.
    TooDeep,
}

/// Checks that the bytes are one JSON value.
pub fn check(bytes: &[u8]) -> Result<(), Fault> {
    let end = value(bytes, 0)?;
    if space(bytes, end) == bytes.len() && str::from_utf8(bytes).is_ok() { Ok(()) } else { Err(Fault::Malformed) }
}

/// Whether the bytes begin like an object or an array.
pub fn opens(bytes: &[u8]) -> bool {
    matches!(bytes.get(space(bytes, 0)), Some(b'{' | b'['))
}

/// The first name that comes twice in one object, at any level. Most parsers drop one of the two values without a word.
/// The members named in `skipped` are left out. All names have their quotes.
pub fn repeated_name<'a>(bytes: &'a [u8], skipped: &[&[u8]]) -> Option<&'a [u8]> {
    let mut names = std::collections::BTreeSet::new();
    let mut parts = opens(bytes).then(|| Parts::of(bytes))?.flatten().filter(|(name, _)| !skipped.contains(name));
    parts.find_map(|(name, value)| if name.is_empty() || names.insert(name) { repeated_name(value, &[]) } else { Some(name) })
}

/// The members of an object, or the items of an array. It reads only as far as the caller does.
#[derive(Clone, Debug)]
pub struct Parts<'a> {
    bytes: &'a [u8],
    /// The place of the bracket or comma before the next part; `None` after a fault.
    at: Option<usize>,
    is_object: bool,
}

/// A member's name with its quotes, which is empty in an array, and its value.
pub type Part<'a> = (&'a [u8], &'a [u8]);

impl<'a> Parts<'a> {
    /// The parts of bytes for which [`opens`] holds.
    pub fn of(bytes: &'a [u8]) -> Parts<'a> {
        let at = space(bytes, 0);
        Parts { bytes, at: Some(at), is_object: bytes.get(at) == Some(&b'{') }
    }

    fn step(&mut self, before: usize) -> Result<Option<Part<'a>>, Fault> {
        let (bytes, close) = (self.bytes, if self.is_object { b'}' } else { b']' });
        let start = space(bytes, before + 1);
        match bytes.get(before) {
            Some(b',') => {}
            Some(b'{' | b'[') if bytes.get(start) != Some(&close) => {}
            Some(_) => return Ok(None),
            None => return Err(Fault::Malformed),
        }
        let (name_end, from) = if self.is_object { name(bytes, start)? } else { (start, start) };
        let end = value(bytes, from)?;
        let after = space(bytes, end);
        if !bytes.get(after).is_some_and(|byte| *byte == b',' || *byte == close) {
            return Err(Fault::Malformed);
        }
        self.at = Some(after);
        Ok(Some((&bytes[start..name_end], &bytes[from..end])))
    }
}

impl<'a> Iterator for Parts<'a> {
    type Item = Result<Part<'a>, Fault>;

    fn next(&mut self) -> Option<Self::Item> {
        let before = self.at.take()?;
        self.step(before).transpose()
    }
}

/// The end of the value that begins at `at`.
fn value(bytes: &[u8], mut at: usize) -> Result<usize, Fault> {
    // The lowest bit says whether the innermost open bracket is that of an object.
    let (mut objects, mut depth) = (0u64, 0);
    loop {
        at = space(bytes, at);
        match *bytes.get(at).ok_or(Fault::Malformed)? {
            b'{' | b'[' if depth == DEPTH_MAX => return Err(Fault::TooDeep),
            open @ (b'{' | b'[') => {
                let is_object = open == b'{';
                at = space(bytes, at + 1);
                if bytes.get(at) != Some(if is_object { &b'}' } else { &b']' }) {
                    (objects, depth) = (objects << 1 | u64::from(is_object), depth + 1);
                    at = if is_object { name(bytes, at)?.1 } else { at };
                    continue;
                }
                at += 1;
            }
            b'"' => at = string(bytes, at)?,
            b'-' | b'0'..=b'9' => at = number(bytes, at)?,
            _ => {
                let word = ["true", "false", "null"].into_iter().find(|word| bytes[at..].starts_with(word.as_bytes()));
                at += word.ok_or(Fault::Malformed)?.len();
            }
        }
        loop {
            if depth == 0 {
                return Ok(at);
            }
            at = space(bytes, at) + 1;
            match (bytes.get(at - 1), objects & 1 == 1) {
                (Some(b','), true) => break at = name(bytes, space(bytes, at))?.1,
                (Some(b','), false) => break,
                (Some(b'}'), true) | (Some(b']'), false) => (objects, depth) = (objects >> 1, depth - 1),
                _ => return Err(Fault::Malformed),
            }
        }
    }
}

/// The end of a member's name, and the start of its value.
#[inline]
fn name(bytes: &[u8], at: usize) -> Result<(usize, usize), Fault> {
    if bytes.get(at) != Some(&b'"') {
        return Err(Fault::Malformed);
    }
    let end = string(bytes, at)?;
    let colon = space(bytes, end);
    if bytes.get(colon) == Some(&b':') { Ok((end, space(bytes, colon + 1))) } else { Err(Fault::Malformed) }
}

#[inline]
fn string(bytes: &[u8], quote: usize) -> Result<usize, Fault> {
    let mut at = quote + 1;
    loop {
        at += plain(&bytes[at..]);
        match &bytes[at..] {
            [b'"', ..] => return Ok(at + 1),
            [b'\\', b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't', ..] => at += 2,
            [b'\\', b'u', a, b, c, d, ..] if [a, b, c, d].into_iter().all(u8::is_ascii_hexdigit) => at += 6,
            _ => return Err(Fault::Malformed),
        }
    }
}

/// The number of bytes before the first quote, backslash or control character. Most bytes of a record are in strings, so it
/// looks at eight at a time.
#[inline]
fn plain(bytes: &[u8]) -> usize {
    const ONES: u64 = u64::MAX / 255;
    // Sets the high bit of the first byte that is less than `bound`, and of no byte before it.
    let below = |word: u64, bound: u64| word.wrapping_sub(ONES * bound) & !word & (ONES * 0x80);
    let (words, rest) = bytes.as_chunks::<8>();
    for (number, word) in words.iter().enumerate() {
        let word = u64::from_le_bytes(*word);
        let found = below(word, 0x20) | below(word ^ (ONES * u64::from(b'"')), 1) | below(word ^ (ONES * u64::from(b'\\')), 1);
        if found != 0 {
            return 8 * number + found.trailing_zeros() as usize / 8;
        }
    }
    8 * words.len() + rest.iter().take_while(|byte| !matches!(byte, b'"' | b'\\' | ..0x20)).count()
}

fn number(bytes: &[u8], start: usize) -> Result<usize, Fault> {
    let digits = |at: usize| match bytes[at..].iter().take_while(|byte| byte.is_ascii_digit()).count() {
        0 => Err(Fault::Malformed),
        count => Ok(at + count),
    };
    let first = start + usize::from(bytes[start] == b'-');
    let mut at = if bytes.get(first) == Some(&b'0') { first + 1 } else { digits(first)? };
    if bytes.get(at) == Some(&b'.') {
        at = digits(at + 1)?;
    }
    if matches!(bytes.get(at), Some(b'e' | b'E')) {
        at = digits(at + 1 + usize::from(matches!(bytes.get(at + 1), Some(b'+' | b'-'))))?;
    }
    Ok(at)
}

#[inline]
fn space(bytes: &[u8], mut at: usize) -> usize {
    while matches!(bytes.get(at), Some(b' ' | b'\t' | b'\n' | b'\r')) {
        at += 1;
    }
    at
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_slices_of_the_text() {
        let parts = |text: &'static str| Parts::of(text.as_bytes()).collect::<Vec<_>>();
        let part = |name: &'static str, value: &'static str| Ok((name.as_bytes(), value.as_bytes()));
        assert_eq!(parts(r#" { "a" : [1, {}] , "b":"}" } "#), [part("\"a\"", "[1, {}]"), part("\"b\"", "\"}\"")]);
        assert_eq!(parts("[1,null"), [part("", "1"), Err(Fault::Malformed)]);
        assert_eq!([parts("[ ]"), parts("{}")], [[], []]);
    }

    #[test]
    fn depth_has_a_bound() {
        let nested = |depth: u32| check(("[".repeat(depth as usize) + &"]".repeat(depth as usize)).as_bytes());
        assert_eq!(
            [nested(DEPTH_MAX), nested(DEPTH_MAX + 1), nested(1_000_000)],
            [Ok(()), Err(Fault::TooDeep), Err(Fault::TooDeep)]
        );
    }

    #[test]
    fn any_change_of_one_byte_gets_the_verdict_of_serde_json() {
        let text = r#"{"id":-12.5e+1,"a longer name":["x\"\u00e9é",true,null,0,{}],"o":{"k":[]}}"#.as_bytes();
        for at in 0..text.len() {
            let changes = (0..=255).map(|byte| [&text[..at], &[byte], &text[at + 1..]].concat());
            for changed in changes.chain([text[..at].to_vec(), [&text[..at], &text[at + 1..]].concat()]) {
                let theirs = serde_json::from_slice::<serde_json::Value>(&changed).map_err(|error| error.to_string());
                // The grammar allows numbers that no double holds.
                let is_valid = theirs.as_ref().err().is_none_or(|error| error.contains("out of range"));
                assert_eq!(check(&changed).is_ok(), is_valid, "{}", changed.escape_ascii());
                assert!(Parts::of(&changed).all(|part| part.is_ok()) || !is_valid);
            }
        }
    }
}
