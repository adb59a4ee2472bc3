//! Parses and writes Java's `.properties` format: `name=value` lines, comments, escapes and continuation lines.
//!
//! Source: the documentation of Java's `Properties.load`.

/// A line with a setting: its number (the first is 1; of one that goes on over several lines, the first of them), name and value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Line {
    /// Its number.
    pub number: usize,
    /// The name.
    pub name: String,
    /// The value.
    pub value: String,
}

/// The characters that Java skips around names.
const BLANKS: [char; 3] = [' ', '\t', '\x0c'];

const BAD_ESCAPE: &str = "has a \\u that is not the code of a character; write a backslash as \\\\";

/// All settings of a text, in order, and the numbers of the wrong lines, each with the end of a sentence. A name may come more
/// than once. A value keeps the blanks at its end.
#[must_use]
pub fn parse(text: &str) -> (Vec<Line>, Vec<(usize, &'static str)>) {
    let (mut found, mut wrong) = (Vec::new(), Vec::new());
    let mut lines = (1..).zip(lines(text).map(|line| line.trim_start_matches(BLANKS)));
    while let Some((number, mut part)) = lines.next() {
        if part.is_empty() || part == "\\" || part.starts_with(['#', '!']) {
            continue;
        }
        let mut line = String::new();
        // An odd number of backslashes at the end: the next line goes on with it.
        while part.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1 {
            line.push_str(&part[..part.len() - 1]);
            part = lines.next().map_or("", |(_, next)| next);
        }
        match split_pair(&(line + part)) {
            Ok((name, value)) => found.push(Line { number, name, value }),
            Err(why) => wrong.push((number, why)),
        }
    }
    (found, wrong)
}

/// The lines of a text. Each ends with LF, CR, or both.
pub fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().flat_map(|line| line.split('\r'))
}

/// The settings of a text without its wrong lines, for files that Ottla wrote.
#[must_use]
pub fn parse_lines(text: &str) -> Vec<Line> {
    parse(text.trim_start_matches('\u{feff}')).0
}

/// Names and values of such a file, in order and without blanks at their ends; of a name that is set twice the last one counts.
#[must_use]
pub fn parse_pairs(text: &str) -> Vec<(String, String)> {
    let mut pairs: Vec<(String, String)> = Vec::new();
    for line in parse_lines(text) {
        pairs.retain(|(known, _)| *known != line.name);
        pairs.push((line.name, line.value.trim_end_matches(BLANKS).to_owned()));
    }
    pairs
}

/// A line of a properties file. It is ASCII, so that it means the same in UTF-8 and in Java's Latin-1.
#[must_use]
pub fn property(name: &str, value: &str) -> String {
    let mut line = format!("{name}={}", if value.starts_with(' ') { "\\" } else { "" });
    for unit in value.encode_utf16() {
        match u8::try_from(unit) {
            Ok(b'\\') => line.push_str("\\\\"),
            Ok(b'\n') => line.push_str("\\n"),
            Ok(b'\r') => line.push_str("\\r"),
            Ok(plain @ b' '..=b'~') => line.push(char::from(plain)),
            Ok(_) | Err(_) => line.push_str(&format!("\\u{unit:04x}")),
        }
    }
    line + "\n"
}

fn split_pair(line: &str) -> Result<(String, String), &'static str> {
    let mut escaped = false;
    let end = line.find(|c: char| {
        let ends = !escaped && (c == '=' || c == ':' || BLANKS.contains(&c));
        escaped = c == '\\' && !escaped;
        ends
    });
    let (name, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = rest.trim_start_matches(BLANKS);
    let value = rest.strip_prefix(['=', ':']).unwrap_or(rest).trim_start_matches(BLANKS);
    Ok((unescape(name)?, unescape(value)?))
}

/// Replaces the escapes of a name or a value, and joins the lines that go on. The error is the end of a sentence.
pub fn unescape(text: &str) -> Result<String, &'static str> {
    // Two escapes may be the halves of one character.
    let mut units: Vec<u16> = Vec::with_capacity(text.len());
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        let plain = match (c == '\\').then(|| chars.next()) {
            None => c,
            Some(None) => break,
            Some(Some('n')) => '\n',
            Some(Some('t')) => '\t',
            Some(Some('r')) => '\r',
            Some(Some('f')) => '\x0c',
            Some(Some('u')) => {
                let code = (0..4).try_fold(0, |code, _| Some(code * 16 + chars.next()?.to_digit(16)?));
                units.push(code.and_then(|code| u16::try_from(code).ok()).ok_or(BAD_ESCAPE)?);
                continue;
            }
            Some(Some('\r' | '\n')) => {
                while chars.next_if(char::is_ascii_whitespace).is_some() {}
                continue;
            }
            Some(Some(other)) => other,
        };
        units.extend_from_slice(plain.encode_utf16(&mut [0; 2]));
    }
    String::from_utf16(&units).map_err(|_| BAD_ESCAPE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_is_javas() {
        let text = "! comment\n a = b \\\n   c\n\n d:e=f\ng\nkey\\=1=\\u0041\\n\na=last";
        let pairs = [("d", "e=f"), ("g", ""), ("key=1", "A\n"), ("a", "last")];
        assert_eq!(parse_pairs(text), pairs.map(|(name, value)| (name.to_string(), value.to_string())));
    }

    #[test]
    fn a_line_that_goes_on_has_the_number_of_its_beginning() {
        let text = "# one\n\na=\\\n  1,\\\n  2\r\nb 3\n";
        let got: Vec<_> = parse_lines(text).into_iter().map(|line| (line.number, line.name, line.value)).collect();
        assert_eq!(got, [(3, "a".to_string(), "1,2".to_string()), (6, "b".to_string(), "3".to_string())]);
    }
}
