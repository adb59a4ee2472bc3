//! [`Translation`]: a Java pattern, rewritten for `fancy-regex`. This file reads groups, repetitions, flags and anchors.

use super::class::{Cursor, LINE_ENDS, any_of, negated, written};
use super::limits::{REGEX_DEPTH_MAX, TRANSLATED_REGEX_BYTES_MAX};
use super::{too_large, unsupported};

const WORD: &str = "[0-9A-Za-z_]";
/// Matches the empty text. The crate merges repetitions that touch, as in `a{2}(b)*?a+`, and then prefers another match than Java.
const APART: &str = "x{0}";
const EMPTY_ROUND: &str = "a repeated part that can match the empty text, as in (a*)+";
const KEPT_GROUP: &str = "a capturing group inside a repeated, atomic or look-around group that the match can skip";

/// A pattern in the syntax of `fancy-regex`, with the same numbers for its groups.
#[derive(Debug, Default)]
pub struct Translation {
    /// The pattern.
    pub text: String,
    /// The name of each capturing group, from number 1.
    pub groups: Vec<Option<String>>,
    /// Whether `$` or `\Z` became "the very end of the text".
    pub has_dollar: bool,
    /// Whether a match can have no characters.
    pub can_be_empty: bool,
    /// A construct with which Java matches the same texts, but can divide them among the groups in another way.
    pub ambiguity: Option<&'static str>,
}

#[derive(Clone, Copy, Default)]
struct Flags {
    ignores_case: bool,
    dot_matches_all: bool,
    is_multiline: bool,
}

/// A translated part of the pattern.
#[derive(Default)]
struct Piece {
    text: String,
    /// The fewest characters that it matches.
    shortest: u32,
    /// Whether it can match more than those.
    varies: bool,
    /// Whether it has a group whose text Java keeps when it backtracks.
    has_kept_group: bool,
}

struct Parser<'a> {
    rest: Cursor<'a>,
    flags: Flags,
    /// The groups around this place, with their numbers if they capture.
    open: Vec<Option<usize>>,
    /// Whether a back reference or an atomic part makes the result depend on how the text is divided.
    needs_division: bool,
    result: Translation,
}

impl Translation {
    /// Translates a pattern, or says why not.
    pub fn of(pattern: &str) -> Result<Translation, String> {
        let pattern = unquoted(pattern);
        let (rest, flags, result) = (Cursor(&pattern), Flags::default(), Translation::default());
        let mut parser = Parser { rest, flags, open: Vec::new(), needs_division: false, result };
        let alternatives = parser.alternatives()?;
        let Piece { text, shortest, .. } = parser.either(alternatives);
        match parser.result.ambiguity {
            _ if !parser.rest.0.is_empty() => Err("a ) has no (".to_owned()),
            Some(construct) if parser.needs_division => Err(unsupported(construct)),
            _ => Ok(Translation { text, can_be_empty: shortest == 0, ..parser.result }),
        }
    }

    /// The number of the group with this name.
    pub fn group(&self, name: &str) -> Result<usize, String> {
        let index = self.groups.iter().position(|known| known.as_deref() == Some(name));
        index.map(|index| index + 1).ok_or_else(|| format!("there is no group {name:?}"))
    }
}

/// Writes each character in `\Q…\E` as an escape. Java also does this before it parses.
fn unquoted(pattern: &str) -> String {
    let (mut rest, mut result, mut is_quoted) = (Cursor(pattern), String::new(), false);
    while let Some(letter) = rest.letter() {
        if letter == '\\' && rest.eat(if is_quoted { "E" } else { "Q" }) {
            is_quoted = !is_quoted;
        } else if is_quoted && !letter.is_ascii_alphabetic() {
            result += &written(&any_of([letter]));
        } else {
            result.push(letter);
            result.extend(if letter == '\\' { rest.letter() } else { None });
        }
    }
    result
}

impl Parser<'_> {
    fn alternatives(&mut self) -> Result<Vec<Piece>, String> {
        let (mut alternatives, mut sequence, mut bytes) = (Vec::new(), Piece::default(), 0);
        while !self.rest.0.is_empty() && !self.rest.0.starts_with(')') {
            if self.rest.eat("|") {
                alternatives.push(std::mem::take(&mut sequence));
                continue;
            }
            let captures = self.rest.0.starts_with('(') && (!self.rest.0.starts_with("(?") || self.rest.0.starts_with("(?<"));
            let groups = self.result.groups.len();
            let Some(atom) = self.atom()? else { continue };
            let groups = self.result.groups.len() - groups;
            let piece = self.repetition(atom, groups > 0, groups > usize::from(captures))?;
            bytes += piece.text.len();
            if bytes > TRANSLATED_REGEX_BYTES_MAX {
                return Err(too_large());
            }
            sequence.text += &piece.text;
            sequence.shortest = sequence.shortest.saturating_add(piece.shortest);
            sequence.varies |= piece.varies;
            sequence.has_kept_group |= piece.has_kept_group;
        }
        alternatives.push(sequence);
        Ok(alternatives)
    }

    fn either(&mut self, alternatives: Vec<Piece>) -> Piece {
        let shortest = alternatives.iter().map(|piece| piece.shortest).min().unwrap_or(0);
        let varies = alternatives.iter().any(|piece| piece.varies || piece.shortest > shortest);
        let has_kept_group = alternatives.iter().any(|piece| piece.has_kept_group);
        if has_kept_group && alternatives.len() > 1 {
            self.result.ambiguity = Some(KEPT_GROUP);
        }
        // The crate would match the common start of `.*a|.*b` only once, which changes the order of the tries. A further
        // alternative, which never matches, prevents that.
        let never = (alternatives.len() > 1 && alternatives.iter().any(|piece| piece.varies)).then(|| written(&any_of([])));
        let text = Vec::from_iter(alternatives.into_iter().map(|piece| piece.text).chain(never)).join("|");
        Piece { text, shortest, varies, has_kept_group }
    }

    /// `None` for flags such as `(?i)`, which match nothing.
    fn atom(&mut self) -> Result<Option<Piece>, String> {
        if self.rest.eat("(") {
            return self.group();
        }
        if let Some(text) = self.anchor()? {
            return Ok(Some(Piece { text, ..Piece::default() }));
        }
        let class = match self.rest.0.as_bytes() {
            [sign @ (b'*' | b'+' | b'?' | b'{'), ..] => return Err(format!("a {} has nothing to repeat", char::from(*sign))),
            [b'\\', b'1'..=b'9', ..] | [b'\\', b'k', b'<', ..] => return self.back_reference().map(Some),
            _ if self.rest.eat(".") => negated(any_of(LINE_ENDS.into_iter().filter(|_| !self.flags.dot_matches_all)), true),
            _ => self.rest.class(self.flags.ignores_case)?,
        };
        Ok(Some(Piece { text: written(&class), shortest: 1, ..Piece::default() }))
    }

    /// A word for `\b` consists of `\w`, as it does since Java 19.
    fn anchor(&mut self) -> Result<Option<String>, String> {
        let anchor = ["^", r"\A", "$", r"\Z", r"\z", r"\b{g}", r"\b", r"\B"].into_iter().find(|anchor| self.rest.eat(anchor));
        if self.flags.is_multiline && matches!(anchor, Some("^" | "$")) {
            // No line begins at the end of the text, and none begins or ends inside CRLF.
            let inside = written(&negated(any_of(LINE_ENDS), true));
            let edge = if anchor == Some("^") { format!(r"(?<!{inside})(?!\z)") } else { format!("(?!{inside})") };
            return Ok(Some(format!(r"(?:{edge}(?!(?<=\r)\n))")));
        }
        self.result.has_dollar |= matches!(anchor, Some("$" | r"\Z"));
        Ok(Some(match anchor {
            Some("^" | r"\A") => r"\A".to_owned(),
            // `Finder` recognises a dollar by its brackets.
            Some("$" | r"\Z") => r"(?:\z)".to_owned(),
            Some(r"\z") => r"\z".to_owned(),
            Some(r"\b") => format!("(?:(?<={WORD})(?!{WORD})|(?<!{WORD})(?={WORD}))"),
            Some(r"\B") => format!("(?:(?<={WORD})(?={WORD})|(?<!{WORD})(?!{WORD}))"),
            Some(other) => return Err(unsupported(other)),
            None => return Ok(None),
        }))
    }

    fn back_reference(&mut self) -> Result<Piece, String> {
        self.rest.eat("\\");
        let groups = self.result.groups.len();
        let number =
            if self.rest.eat("k<") { Some(self.result.group(self.rest.until('>')?)?) } else { self.rest.group_number(groups) };
        let number = number.filter(|number| *number <= groups && !self.open.contains(&Some(*number)));
        let number = number.ok_or_else(|| unsupported("a back reference before the end of its group"))?;
        if self.flags.ignores_case {
            return Err(unsupported("a back reference with (?i)"));
        }
        self.needs_division = true;
        Ok(Piece { text: format!("\\{number}"), varies: true, ..Piece::default() })
    }

    fn group(&mut self) -> Result<Option<Piece>, String> {
        let (outer_flags, groups) = (self.flags, self.result.groups.len());
        let Some(kind) = self.group_start()? else { return Ok(None) };
        if self.open.len() == REGEX_DEPTH_MAX {
            return Err(unsupported(&format!("more than {REGEX_DEPTH_MAX} levels of groups")));
        }
        self.open.push(kind.is_empty().then_some(groups + 1));
        let alternatives = self.alternatives()?;
        if !self.rest.eat(")") {
            return Err("a ) is missing".to_owned());
        }
        self.open.pop();
        self.flags = outer_flags;
        if kind.starts_with("?<") && alternatives.iter().any(|piece| piece.varies) {
            return Err(unsupported("a look-behind whose length varies"));
        }
        let mut piece = self.either(alternatives);
        piece.text = format!("({kind}{})", piece.text);
        piece.has_kept_group |= !matches!(kind, "" | "?:") && self.result.groups.len() > groups;
        if piece.has_kept_group && (kind.ends_with('!') || kind == "?<=" && piece.varies) {
            self.result.ambiguity = Some(KEPT_GROUP);
        }
        if kind.ends_with(['=', '!']) {
            (piece.shortest, piece.varies) = (0, false);
        }
        self.needs_division |= kind == "?>";
        Ok(Some(piece))
    }

    /// Reads what follows a `(`. The kind of a capturing group is empty.
    fn group_start(&mut self) -> Result<Option<&'static str>, String> {
        if let Some(kind) = ["?=", "?!", "?<=", "?<!", "?>"].into_iter().find(|kind| self.rest.eat(kind)) {
            return Ok(Some(kind));
        }
        let name = if self.rest.eat("?<") { Some(self.rest.until('>')?) } else { None };
        if let Some(name) = name {
            let is_valid = name.starts_with(char::is_alphabetic) && name.bytes().all(|byte| byte.is_ascii_alphanumeric());
            if !is_valid || self.result.group(name).is_ok() {
                return Err(format!("the group {name:?} needs a name of its own: a letter, then letters and digits"));
            }
        } else if self.rest.eat("?") {
            return self.flags();
        }
        self.result.groups.push(name.map(str::to_owned));
        Ok(Some(""))
    }

    fn flags(&mut self) -> Result<Option<&'static str>, String> {
        let mut is_on = true;
        loop {
            match self.rest.letter().ok_or("a ) is missing")? {
                ')' => return Ok(None),
                ':' => return Ok(Some("?:")),
                '-' if is_on => is_on = false,
                'i' => self.flags.ignores_case = is_on,
                'm' => self.flags.is_multiline = is_on,
                's' => self.flags.dot_matches_all = is_on,
                other => return Err(unsupported(&format!("the flag (?{other})"))),
            }
        }
    }

    /// Applies the `*`, `+`, `?` or `{…}` that follows `atom`, if there is one.
    fn repetition(&mut self, atom: Piece, has_group: bool, has_inner_group: bool) -> Result<Piece, String> {
        let (least, most) = match ["*", "+", "?", "{"].into_iter().find(|sign| self.rest.eat(sign)) {
            None => return Ok(atom),
            Some("*") => (0, None),
            Some("+") => (1, None),
            Some("?") => (0, Some(1)),
            Some(_) => self.counts().ok_or("a { must start a repetition such as {2}, {2,} or {2,5}")?,
        };
        if atom.shortest == 0 && !atom.varies {
            return Err(unsupported("a repeated anchor, look-around or empty group"));
        }
        if most == Some(0) && has_group {
            return Err(unsupported("{0} after a capturing group"));
        }
        // Java stops repeating after an empty round, even below the least count.
        if atom.shortest == 0 && most != Some(1) {
            self.result.ambiguity = Some(EMPTY_ROUND);
            self.needs_division |= least > 1;
        }
        let is_lazy = self.rest.eat("?");
        let is_possessive = !is_lazy && self.rest.eat("+");
        let is_loop = (least, most) != (0, Some(1));
        let has_kept_group = atom.has_kept_group || has_inner_group && is_loop && !atom.varies;
        if has_kept_group {
            self.result.ambiguity = Some(KEPT_GROUP);
        }
        self.needs_division |= is_possessive;
        let counts =
            format!("{{{least},{}}}{}", most.map(|most| most.to_string()).unwrap_or_default(), if is_lazy { "?" } else { "" });
        Ok(Piece {
            text: if is_possessive { format!("(?>(?>{}){counts})", atom.text) } else { atom.text + &counts + APART },
            shortest: atom.shortest.saturating_mul(least),
            varies: atom.varies || most != Some(least),
            has_kept_group: has_kept_group || has_group && (is_possessive || is_loop && !atom.varies),
        })
    }

    fn counts(&mut self) -> Option<(u32, Option<u32>)> {
        let least = self.rest.number(10, 1, 9)?;
        let most = if self.rest.eat(",") { self.rest.number(10, 1, 9) } else { Some(least) };
        (self.rest.eat("}") && most.is_none_or(|most| least <= most)).then_some((least, most))
    }
}
