//! [`Literal`]: the value of an option as a `.proto` file writes it.
//!
//! A literal knows nothing of the option's type. Source: <https://protobuf.dev/reference/protobuf/textformat-spec/>.

use super::text::{is_word, token_length};
use crate::excerpt::clipped;
use crate::{Budget, Invalid};
use protox::prost_reflect::prost_types::UninterpretedOption;
use std::fmt::Write;

/// Levels of messages and lists in one value.
pub const LEVELS_MAX: usize = 32;

/// The value of an option.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Literal {
    /// A number, `true`, `false` or the name of an enum value.
    Word(String),
    /// A string, without its quotes and escapes.
    Text(Vec<u8>),
    /// Fields by name. An extension's name is in square brackets.
    Message(Vec<(String, Literal)>),
    /// The values of a repeated field.
    List(Vec<Literal>),
}

/// The refusal of a value with more than [`LEVELS_MAX`] levels.
pub fn too_deep() -> Invalid {
    Invalid::new(format!("the value of an option is nested more than {} messages deep", LEVELS_MAX / 2))
}

impl Literal {
    /// The value of an option that `protox` has parsed.
    pub fn of(option: &UninterpretedOption, budget: &mut Budget) -> Result<Literal, Invalid> {
        if let Some(text) = &option.aggregate_value {
            budget.spend(text.len() / 2)?;
            return Tokens { rest: text }.message("", 1);
        }
        let word = (option.identifier_value.clone())
            .or(option.positive_int_value.map(|number| number.to_string()))
            .or(option.negative_int_value.map(|number| number.to_string()))
            .or(option.double_value.map(float_word));
        Ok(word.map_or_else(|| Literal::Text(option.string_value().to_vec()), Literal::Word))
    }

    /// Appends the value. Its later lines are indented by `level` steps or more.
    pub fn print(&self, level: usize, out: &mut String) {
        match self {
            Literal::Word(word) => out.push_str(word),
            Literal::Text(bytes) => out.push_str(&quote(bytes)),
            Literal::Message(fields) => print_lines(['{', '}'], fields, level, out, |(name, value), out| {
                out.extend([name, ": "]);
                value.print(level + 1, out);
            }),
            Literal::List(values) => print_lines(['[', ']'], values, level, out, |value, out| value.print(level + 1, out)),
        }
    }

    /// Sorts the fields of all messages by name.
    pub fn sort(&mut self) {
        match self {
            Literal::Word(_) | Literal::Text(_) => {}
            Literal::Message(fields) => {
                fields.sort_by(|one, other| one.0.cmp(&other.0));
                fields.iter_mut().for_each(|(_, value)| value.sort());
            }
            Literal::List(values) => values.iter_mut().for_each(Literal::sort),
        }
    }
}

/// Appends `items` between two brackets, one on each line.
pub fn print_lines<T>(brackets: [char; 2], items: &[T], level: usize, out: &mut String, print: impl Fn(&T, &mut String)) {
    out.push(brackets[0]);
    for (index, item) in items.iter().enumerate() {
        out.push_str(if index == 0 { "\n" } else { ",\n" });
        out.extend(std::iter::repeat_n("  ", level + 1));
        print(item, out);
    }
    out.push('\n');
    out.extend(std::iter::repeat_n("  ", level));
    out.push(brackets[1]);
}

/// The shortest text of an `f32` or an `f64`.
pub fn float_word(number: impl std::fmt::Debug) -> String {
    let word = format!("{number:?}").to_ascii_lowercase();
    word.strip_suffix(".0").filter(|whole| *whole != "-0").unwrap_or(&word).to_owned()
}

/// Appends the octal escape of a byte.
pub fn octal(byte: u8, out: &mut String) {
    let _ = write!(out, "\\{byte:03o}");
}

const ESCAPES: [(u8, u8); 10] = [
    (b'a', 7),
    (b'b', 8),
    (b't', 9),
    (b'n', 10),
    (b'v', 11),
    (b'f', 12),
    (b'r', 13),
    (b'"', b'"'),
    (b'\'', b'\''),
    (b'\\', b'\\'),
];

/// `bytes` as a string of a `.proto` file, with its quotes.
pub fn quote(bytes: &[u8]) -> String {
    let mut out = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            match ESCAPES.iter().find(|(_, byte)| char::from(*byte) == letter) {
                Some((name, _)) => out.extend(['\\', char::from(*name)]),
                None if letter.is_ascii_control() => octal(letter as u8, &mut out),
                None => out.push(letter),
            }
        }
        chunk.invalid().iter().for_each(|byte| octal(*byte, &mut out));
    }
    out + "\""
}

/// The bytes of a string, given without its quotes. `None` means an invalid escape.
pub fn unescape(text: &str) -> Option<Vec<u8>> {
    fn digits(rest: &mut &[u8], radix: u32, least: usize, most: usize) -> Option<u32> {
        let count = rest.iter().take(most).take_while(|byte| char::from(**byte).is_digit(radix)).count();
        let digits = rest.split_off(..count).filter(|_| count >= least)?;
        u32::from_str_radix(str::from_utf8(digits).ok()?, radix).ok()
    }
    let (mut rest, mut out) = (text.as_bytes(), Vec::new());
    while let Some(&byte) = rest.split_off_first() {
        if byte != b'\\' {
            out.push(byte);
        } else if rest.first()?.is_ascii_digit() {
            out.push(u8::try_from(digits(&mut rest, 8, 1, 3)?).ok()?);
        } else {
            match *rest.split_off_first()? {
                b'x' | b'X' => out.push(digits(&mut rest, 16, 1, 2)? as u8),
                name @ (b'u' | b'U') => {
                    let count = if name == b'u' { 4 } else { 8 };
                    out.extend(char::from_u32(digits(&mut rest, 16, count, count)?)?.encode_utf8(&mut [0; 4]).bytes());
                }
                b'?' => out.push(b'?'),
                name => out.push(ESCAPES.iter().find(|escape| escape.0 == name)?.1),
            }
        }
    }
    Some(out)
}

/// The text of a message value, in which `protox` has already written all integers as decimals.
struct Tokens<'a> {
    rest: &'a str,
}

impl<'a> Tokens<'a> {
    fn peek(&mut self) -> &'a str {
        self.rest = self.rest.trim_start();
        &self.rest[..token_length(self.rest).unwrap_or(self.rest.len())]
    }

    fn next(&mut self) -> &'a str {
        let token = self.peek();
        self.rest = &self.rest[token.len()..];
        token
    }

    fn skip(&mut self, token: &str) -> bool {
        self.peek() == token && self.next() == token
    }

    fn unexpected(token: &str) -> Invalid {
        Invalid::new(format!("the value of an option is not valid at '{}'", clipped(token)))
    }

    fn name(&mut self) -> Result<&'a str, Invalid> {
        let token = self.next();
        let is_name = token.bytes().next().is_some_and(|first| is_word(&first) && !first.is_ascii_digit());
        if is_name { Ok(token) } else { Err(Self::unexpected(token)) }
    }

    fn message(&mut self, end: &str, level: usize) -> Result<Literal, Invalid> {
        let mut fields = Vec::new();
        while !self.skip(end) {
            let mut name = String::new();
            if self.skip("[") {
                name.extend(["[", self.name()?]);
                while matches!(self.peek(), "." | "/") {
                    name.extend([self.next(), self.name()?]);
                }
                if !self.skip("]") {
                    return Err(Self::unexpected(self.peek()));
                }
                name.push(']');
            } else {
                name.push_str(self.name()?);
            }
            self.skip(":");
            fields.push((name, self.value(level + 1)?));
            let _ = self.skip(",") || self.skip(";");
        }
        Ok(Literal::Message(fields))
    }

    fn value(&mut self, level: usize) -> Result<Literal, Invalid> {
        if level > LEVELS_MAX + 1 {
            return Err(too_deep());
        }
        if self.peek().starts_with(['"', '\'']) {
            let mut bytes = Vec::new();
            while self.peek().starts_with(['"', '\'']) {
                let token = self.next();
                bytes.extend(token.get(1..token.len() - 1).and_then(unescape).ok_or_else(|| Self::unexpected(token))?);
            }
            return Ok(Literal::Text(bytes));
        }
        let sign = if self.skip("-") { "-" } else { "" };
        match (sign, self.next()) {
            ("", "{") => self.message("}", level),
            ("", "<") => self.message(">", level),
            ("", "[") => {
                let mut values = Vec::new();
                while !self.skip("]") {
                    values.push(self.value(level + 1)?);
                    self.skip(",");
                }
                Ok(Literal::List(values))
            }
            (_, token) if token.starts_with(|first: char| first.is_ascii_digit()) && token.parse::<u64>().is_err() => {
                let number = token.parse::<f64>().map_err(|_| Self::unexpected(token))?;
                Ok(Literal::Word(format!("{sign}{}", float_word(number))))
            }
            (_, token) if token.bytes().next().is_some_and(|first| is_word(&first)) => {
                Ok(Literal::Word(format!("{sign}{token}")))
            }
            (_, token) => Err(Self::unexpected(token)),
        }
    }
}
