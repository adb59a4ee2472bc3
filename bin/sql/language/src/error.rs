//! [`Error`] refuses a statement. [`Failure`] concerns one expression in one row.

use std::borrow::Cow;
use std::fmt;

/// Characters of a user's text that a message repeats.
const EXCERPT_CHARS: usize = 60;

/// A place in a script.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The line, from 1.
    pub line: u32,
    /// The character in the line, from 1.
    pub column: u32,
}

impl Default for Position {
    fn default() -> Self {
        Self { line: 1, column: 1 }
    }
}

/// The reason why a statement is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The mistake, as a sentence.
    pub message: String,
    /// The place of the mistake.
    pub position: Option<Position>,
    /// The remedy, as a sentence.
    pub hint: Option<String>,
    /// Whether ksqlDB would accept the statement.
    pub is_unsupported: bool,
}

impl Error {
    /// An error without a place.
    pub fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), position: None, hint: None, is_unsupported: false }
    }

    /// An error at a place.
    pub fn at(position: Position, message: impl Into<String>) -> Self {
        Self::new(message).or_at(position)
    }

    /// Sets the place, unless the error has one.
    pub fn or_at(self, position: Position) -> Self {
        Self { position: self.position.or(Some(position)), ..self }
    }

    /// Sets the hint.
    pub fn with_hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into()), ..self }
    }

    /// Sets the hint, unless the error has one.
    pub fn or_hint(self, hint: impl Into<String>) -> Self {
        if self.hint.is_some() { self } else { self.with_hint(hint) }
    }

    /// Sets the hint "Did you mean …?" if `wrong` looks like a mistyped name of `known`. Of equally near names, the first wins.
    pub fn suggest(self, wrong: &str, known: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let near = known.into_iter().filter_map(|name| Some((typing_mistakes(wrong, name.as_ref())?, name)));
        match near.min_by_key(|(mistakes, _)| *mistakes) {
            Some((0, name)) => self.with_hint(format!("Did you mean `{}`? Upper and lower case differ.", name.as_ref())),
            Some((_, name)) => self.with_hint(format!("Did you mean {}?", name.as_ref())),
            None => self,
        }
    }

    /// Marks a feature that ksqlDB has and Ottla lacks.
    pub fn unsupported(self) -> Self {
        Self { is_unsupported: true, ..self }
    }

    /// The error for a terminal: the message, the line of `script` with a mark below it, and the hint.
    pub fn render(&self, script: &str) -> String {
        let mut lines = vec![Self { hint: None, ..self.clone() }.to_string()];
        let script = script.trim_start_matches('\u{feff}').replace("\r\n", "\n");
        if let Some(Position { line, column }) = self.position
            && let Some(text) = script.split(['\n', '\r']).nth(line.saturating_sub(1) as usize)
        {
            let before = column.saturating_sub(1) as usize;
            let skipped = before.saturating_sub(EXCERPT_CHARS);
            let margin = if skipped > 0 { " …" } else { "  " };
            lines.push(margin.chars().chain(text.chars().skip(skipped).take(2 * EXCERPT_CHARS)).collect());
            lines.push(format!("  {}^", " ".repeat(before - skipped)));
        }
        lines.extend(self.hint.clone());
        Vec::from_iter(lines.iter().map(|line| line.replace(char::is_control, " "))).join("\n")
    }
}

fn typing_mistakes(wrong: &str, right: &str) -> Option<usize> {
    let allowed = (wrong.len().max(right.len()) / 3).min(3);
    let is_candidate = wrong != right && wrong.len() <= 2 * EXCERPT_CHARS && wrong.len().abs_diff(right.len()) <= allowed;
    is_candidate.then(|| strsim::osa_distance(&wrong.to_uppercase(), &right.to_uppercase())).filter(|found| *found <= allowed)
}

/// The start of a text, for a message.
pub(crate) fn excerpt(text: &str) -> String {
    text.char_indices().nth(EXCERPT_CHARS).map_or_else(|| text.to_owned(), |(end, _)| format!("{}…", &text[..end]))
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(Position { line, column }) = self.position {
            write!(f, "line {line}:{column}: ")?;
        }
        f.write_str(&self.message)?;
        self.hint.iter().try_for_each(|hint| write!(f, " {hint}"))
    }
}

impl std::error::Error for Error {}

/// The reason why an expression has no value for a row, as a sentence.
// The box keeps a `Result<Value, Failure>` as small as a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure(Box<Reason>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Reason {
    message: Cow<'static, str>,
    is_fatal: bool,
}

impl Failure {
    /// A failure with this reason.
    #[cold]
    pub fn new(message: impl Into<String>) -> Self {
        Self(Box::new(Reason { message: Cow::Owned(message.into()), is_fatal: false }))
    }

    /// Whether the query must stop, because an aggregate has no correct result.
    pub fn is_fatal(&self) -> bool {
        self.0.is_fatal
    }

    pub(crate) fn fatal(message: String) -> Self {
        Self(Box::new(Reason { message: message.into(), is_fatal: true }))
    }

    #[cold]
    pub(crate) fn null_operand() -> Self {
        Self(Box::new(Reason { message: Cow::Borrowed("An operand is null."), is_fatal: false }))
    }

    /// `expected` has its article, as in "a date".
    pub(crate) fn is_not(text: &str, expected: &str) -> Self {
        Self::new(format!("'{}' is not {expected}.", excerpt(text)))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.message)
    }
}

impl std::error::Error for Failure {}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        Self::new(failure.0.message)
    }
}
