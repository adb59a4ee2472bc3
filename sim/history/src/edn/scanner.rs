//! Splits EDN (the text format of Jepsen) into brackets, words, numbers and strings. The scanner builds no tree, and does not
//! know what the text means.

use super::Error;

/// A position in a text.
#[derive(Clone, Copy)]
pub(super) struct Scanner<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Scanner<'a> {
    pub(super) fn new(text: &'a str) -> Scanner<'a> {
        Scanner { text, at: 0 }
    }

    /// The next byte after blanks, commas and comments.
    pub(super) fn peek(&mut self) -> Option<u8> {
        let bytes = self.text.as_bytes();
        loop {
            match *bytes.get(self.at)? {
                b' ' | b',' | b'\n' | b'\r' | b'\t' => self.at += 1,
                b';' => self.at += bytes[self.at..].iter().take_while(|byte| **byte != b'\n').count(),
                byte => return Some(byte),
            }
        }
    }

    /// Takes this bracket if it comes next.
    pub(super) fn take(&mut self, bracket: u8) -> bool {
        let is_next = self.peek() == Some(bracket);
        self.at += usize::from(is_next);
        is_next
    }

    pub(super) fn expect(&mut self, bracket: u8) -> Result<(), Error> {
        if self.take(bracket) { Ok(()) } else { Err(self.unexpected(&format!("`{}`", char::from(bracket)))) }
    }

    /// Opens a vector, a list or a set, and returns its closing bracket.
    pub(super) fn open(&mut self) -> Result<u8, Error> {
        if self.take(b'[') {
            Ok(b']')
        } else if self.take(b'(') {
            Ok(b')')
        } else if self.text[self.at..].starts_with("#{") {
            self.at += 2;
            Ok(b'}')
        } else {
            Err(self.unexpected("`[`"))
        }
    }

    /// A keyword, a symbol, a tag or a number. It is empty before a bracket or a string.
    pub(super) fn word(&mut self) -> &'a str {
        self.peek();
        let rest = &self.text[self.at..];
        let length = rest.bytes().position(ends_word).unwrap_or(rest.len());
        self.at += length;
        &rest[..length]
    }

    /// Takes `nil` if it comes next.
    pub(super) fn take_nil(&mut self) -> bool {
        let mut ahead = *self;
        let is_nil = self.peek() == Some(b'n') && ahead.word() == "nil";
        if is_nil {
            *self = ahead;
        }
        is_nil
    }

    pub(super) fn unsigned(&mut self, meaning: &str) -> Result<u64, Error> {
        if let Some(number) = self.take_digits() {
            return Ok(number);
        }
        let mut before = *self;
        self.word().parse().map_err(|_| before.unexpected(&format!("{meaning} (a whole number, 0 or more)")))
    }

    pub(super) fn signed(&mut self, meaning: &str) -> Result<i64, Error> {
        if let Some(number) = self.take_digits() {
            return Ok(number.cast_signed());
        }
        let mut before = *self;
        self.word().parse().map_err(|_| before.unexpected(&format!("{meaning} (a whole number)")))
    }

    /// Takes a word of up to 18 digits, which fit any number. Most of a history is such words, so this reads them in one pass.
    fn take_digits(&mut self) -> Option<u64> {
        self.peek();
        let mut number = 0_u64;
        for (length, byte) in self.text.as_bytes()[self.at..].iter().take(19).enumerate() {
            if !byte.is_ascii_digit() {
                let is_word = length > 0 && ends_word(*byte);
                self.at += if is_word { length } else { 0 };
                return is_word.then_some(number);
            }
            number = number.wrapping_mul(10).wrapping_add(u64::from(byte & 0xf));
        }
        None
    }

    /// The content of a string, or the EDN of any other element.
    pub(super) fn text(&mut self) -> Result<String, Error> {
        let is_string = self.peek() == Some(b'"');
        let start = self.at;
        self.skip()?;
        if !is_string {
            return Ok(self.text[start..self.at].to_string());
        }
        let mut text = String::new();
        let mut chars = self.text[start + 1..self.at - 1].chars();
        while let Some(c) = chars.next() {
            text.push(match (c == '\\').then(|| chars.next()).flatten() {
                Some('n') => '\n',
                Some('r') => '\r',
                Some('t') => '\t',
                Some(escaped) => escaped,
                None => c,
            });
        }
        Ok(text)
    }

    /// Skips one element. It counts brackets instead of calling itself, so no depth overflows the stack.
    pub(super) fn skip(&mut self) -> Result<(), Error> {
        let mut depth = 0_usize;
        loop {
            match self.peek() {
                Some(b'[' | b'(' | b'{') => (depth, self.at) = (depth + 1, self.at + 1),
                Some(b']' | b')' | b'}') if depth > 0 => (depth, self.at) = (depth - 1, self.at + 1),
                Some(b']' | b')' | b'}') | None => return Err(self.unexpected("a value")),
                Some(b'"') => self.skip_string()?,
                Some(b'\\') => {
                    self.at += 1 + self.text[self.at + 1..].chars().next().map_or(0, char::len_utf8);
                    self.at += self.text[self.at..].bytes().take_while(u8::is_ascii_alphanumeric).count();
                }
                Some(_) => {
                    // A tag belongs to the element after it, but `##Inf` stands alone.
                    let word = self.word();
                    if word.starts_with('#') && !word.starts_with("##") {
                        continue;
                    }
                }
            }
            if depth == 0 {
                return Ok(());
            }
        }
    }

    fn skip_string(&mut self) -> Result<(), Error> {
        let mut at = self.at + 1;
        loop {
            match self.text.as_bytes().get(at) {
                Some(b'"') => break,
                Some(b'\\') => at += 2,
                Some(_) => at += 1,
                None => return Err(self.error("this string has no closing quote".to_string())),
            }
        }
        self.at = at + 1;
        Ok(())
    }

    pub(super) fn unexpected(&mut self, expected: &str) -> Error {
        self.peek();
        let found: String = self.text[self.at..].chars().take_while(|c| *c != '\n').take(24).collect();
        let found = if found.is_empty() { "the end of the file".to_string() } else { format!("`{found}`") };
        self.error(format!("expected {expected}, but found {found}"))
    }

    pub(super) fn error(&self, message: String) -> Error {
        Error { line: 1 + self.text[..self.at].matches('\n').count(), message }
    }
}

fn ends_word(byte: u8) -> bool {
    const TABLE: [bool; 256] = {
        let (mut table, mut byte) = ([false; 256], 0_u8);
        while byte < 128 {
            table[byte as usize] =
                matches!(byte, b' ' | b',' | b'\n' | b'\r' | b'\t' | b'[' | b']' | b'(' | b')' | b'{' | b'}' | b'"' | b';');
            byte += 1;
        }
        table
    };
    TABLE[usize::from(byte)]
}
