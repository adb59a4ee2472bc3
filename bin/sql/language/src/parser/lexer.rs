//! [`Lexer`]: cuts text into tokens, and skips spaces and comments. It never fails: a mistake is a token too.

use crate::{Error, Position};

const PAIRS: [&str; 8] = ["<>", "!=", "<=", ">=", "->", "=>", ":=", "||"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Word,
    QuotedName,
    String,
    Number,
    Symbol,
    /// `${name}`
    Variable,
    /// A string, name or comment that lasts to the end of the text.
    Unclosed,
    Stray,
    End,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Token<'a> {
    pub kind: Kind,
    /// The text, with its quotes.
    pub text: &'a str,
    pub offset: usize,
    pub position: Position,
}

impl Token<'_> {
    /// Whether it is this keyword or symbol.
    pub fn is(&self, word: &str) -> bool {
        self.text.eq_ignore_ascii_case(word)
    }

    pub fn offset_end(&self) -> usize {
        self.offset + self.text.len()
    }

    /// The text without quotes.
    pub fn content(&self) -> String {
        if !matches!(self.kind, Kind::String | Kind::QuotedName) {
            return self.text.to_owned();
        }
        let quote = &self.text[..1];
        self.text[1..self.text.len() - 1].replace(&quote.repeat(2), quote)
    }

    /// The error for a token that no statement can have.
    pub fn mistake(&self) -> Option<Error> {
        let first = self.text.chars().next()?;
        let (message, hint) = match (self.kind, first) {
            (Kind::Unclosed, '/') => ("The comment has no end.".to_owned(), "Close it with */."),
            (Kind::Unclosed, _) => (format!("The quote {first} is never closed."), "Close it. Write a quote inside it twice."),
            (Kind::Variable, _) => (format!("The variable {} is not defined.", self.text), "Write DEFINE name = 'value'; first."),
            (Kind::Stray, _) => {
                (format!("The character {first:?} (U+{:04X}) can't stand here.", u32::from(first)), remedy(first))
            }
            _ => return None,
        };
        Some(Error::at(self.position, message).with_hint(hint))
    }
}

fn remedy(stray: char) -> &'static str {
    match stray {
        '‘' | '’' | '‚' | '“' | '”' | '„' | '´' => "Replace typographic quotes: ' encloses a string, and ` a name.",
        '–' | '—' | '−' => "Replace the dash with -, or with -- before a comment.",
        '\0' | '\u{fffd}' => "Save the text as UTF-8.",
        '#' => "Begin a comment with --.",
        _ => "Remove it, or put the name in `backticks`.",
    }
}

pub(super) struct Lexer<'a> {
    text: &'a str,
    offset: usize,
    position: Position,
}

impl<'a> Lexer<'a> {
    /// `position` is that of the first character.
    pub fn new(text: &'a str, position: Position) -> Self {
        Self { text, offset: 0, position }
    }

    /// Takes the next `bytes`.
    pub fn token(&mut self, kind: Kind, bytes: usize) -> Token<'a> {
        let rest = &self.text[self.offset..];
        let token = Token { kind, text: &rest[..bytes], offset: self.offset, position: self.position };
        for (index, letter) in token.text.char_indices() {
            if letter == '\n' || letter == '\r' && !rest[index..].starts_with("\r\n") {
                self.position = Position { line: self.position.line.saturating_add(1), column: 1 };
            } else if letter != '\u{feff}' {
                self.position.column = self.position.column.saturating_add(1);
            }
        }
        self.offset += bytes;
        token
    }
}

impl<'a> Iterator for Lexer<'a> {
    type Item = Token<'a>;

    fn next(&mut self) -> Option<Token<'a>> {
        while let bytes @ 1.. = blank(&self.text[self.offset..]) {
            self.token(Kind::End, bytes);
        }
        let rest = &self.text[self.offset..];
        let (kind, bytes) = match rest.chars().next()? {
            '/' if rest.starts_with("/*") => (Kind::Unclosed, rest.len()),
            '\'' => quoted(rest, Kind::String),
            '`' | '"' => quoted(rest, Kind::QuotedName),
            '0'..='9' | '.' => number(rest),
            'a'..='z' | 'A'..='Z' | '_' => (Kind::Word, word_bytes(rest)),
            '$' => variable_bytes(rest).map_or((Kind::Stray, 1), |bytes| (Kind::Variable, bytes)),
            _ if PAIRS.iter().any(|pair| rest.starts_with(pair)) => (Kind::Symbol, 2),
            first if "()[],;+-*/%=<>".contains(first) => (Kind::Symbol, 1),
            first => (Kind::Stray, first.len_utf8()),
        };
        Some(self.token(kind, bytes))
    }
}

/// The bytes of the comment or the spaces at the start.
fn blank(rest: &str) -> usize {
    if rest.starts_with("--") {
        rest.find(['\n', '\r']).unwrap_or(rest.len())
    } else if let Some(comment) = rest.strip_prefix("/*") {
        comment.find("*/").map_or(0, |end| end + "/**/".len())
    } else {
        rest.find(|letter: char| !letter.is_whitespace() && letter != '\u{feff}').unwrap_or(rest.len())
    }
}

fn quoted(rest: &str, kind: Kind) -> (Kind, usize) {
    let (quote, mut end) = (&rest[..1], 0);
    while rest[end..].starts_with(quote) {
        let Some(inside) = rest[end + 1..].find(quote) else { return (Kind::Unclosed, rest.len()) };
        end += inside + 2;
    }
    (kind, end)
}

/// A name may begin with digits, so the longer reading wins: `1E3` is a number, and `1ST` a name.
fn number(rest: &str) -> (Kind, usize) {
    let digits = |from: usize| rest[from..].bytes().take_while(u8::is_ascii_digit).count();
    let mut end = digits(0);
    if rest[end..].starts_with('.') {
        end += 1 + digits(end + 1);
    }
    if &rest[..end] == "." {
        return (Kind::Symbol, 1);
    }
    if rest[end..].starts_with(['e', 'E']) {
        let exponent = end + 1 + usize::from(rest[end + 1..].starts_with(['+', '-']));
        if digits(exponent) > 0 {
            end = exponent + digits(exponent);
        }
    }
    if word_bytes(rest) > end { (Kind::Word, word_bytes(rest)) } else { (Kind::Number, end) }
}

fn word_bytes(rest: &str) -> usize {
    rest.bytes().take_while(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'@')).count()
}

/// The bytes of the `${name}` at the start.
pub(super) fn variable_bytes(rest: &str) -> Option<usize> {
    let inside = rest.strip_prefix("${")?;
    inside[word_bytes(inside)..].starts_with('}').then(|| word_bytes(inside) + "${}".len())
}
