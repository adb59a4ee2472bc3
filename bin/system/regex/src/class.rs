//! Reads the parts of a Java pattern that match one character: literals, escapes such as `\w` and `\p{L}`, and classes in brackets.
//!
//! Unicode's categories come from `unicode-properties`. The tables of `regex-syntax` must stay off: Cargo would turn them on for
//! the whole program, which changes what `\d` means in a record filter.

use super::limits::REGEX_DEPTH_MAX;
use super::unsupported;
use regex_syntax::hir::{ClassUnicode, ClassUnicodeRange};
use std::sync::LazyLock;
use unicode_properties::{GeneralCategory, UnicodeGeneralCategory};

/// The characters that end a line in Java.
pub const LINE_ENDS: [char; 5] = ['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}'];

/// The POSIX names. Each pair of characters is a range.
const POSIX: [(&str, &str); 13] = [
    ("Lower", "az"),
    ("Upper", "AZ"),
    ("ASCII", "\0\x7f"),
    ("Alpha", "azAZ"),
    ("Digit", "09"),
    ("Alnum", "azAZ09"),
    ("Punct", "!/:@[`{~"),
    ("Graph", "!~"),
    ("Print", " ~"),
    ("Blank", "  \t\t"),
    ("Cntrl", "\0\x1f\x7f\x7f"),
    ("XDigit", "09afAF"),
    ("Space", "  \t\r"),
];

const CATEGORIES: [(&str, GeneralCategory); 29] = {
    use GeneralCategory::*;
    [
        ("Lu", UppercaseLetter),
        ("Ll", LowercaseLetter),
        ("Lt", TitlecaseLetter),
        ("Lm", ModifierLetter),
        ("Lo", OtherLetter),
        ("Mn", NonspacingMark),
        ("Mc", SpacingMark),
        ("Me", EnclosingMark),
        ("Nd", DecimalNumber),
        ("Nl", LetterNumber),
        ("No", OtherNumber),
        ("Pc", ConnectorPunctuation),
        ("Pd", DashPunctuation),
        ("Ps", OpenPunctuation),
        ("Pe", ClosePunctuation),
        ("Pi", InitialPunctuation),
        ("Pf", FinalPunctuation),
        ("Po", OtherPunctuation),
        ("Sm", MathSymbol),
        ("Sc", CurrencySymbol),
        ("Sk", ModifierSymbol),
        ("So", OtherSymbol),
        ("Zs", SpaceSeparator),
        ("Zl", LineSeparator),
        ("Zp", ParagraphSeparator),
        ("Cc", Control),
        ("Cf", Format),
        ("Co", PrivateUse),
        ("Cn", Unassigned),
    ]
};

/// Each category with a first and a last character. One pattern can name thousands of categories, and there are a million characters.
static CATEGORY_RUNS: LazyLock<Vec<(GeneralCategory, char, char)>> = LazyLock::new(|| {
    let mut runs = Vec::new();
    for letter in '\0'..=char::MAX {
        match (letter.general_category(), runs.last_mut()) {
            (category, Some((previous, _, last))) if category == *previous => *last = letter,
            (category, _) => runs.push((category, letter, letter)),
        }
    }
    runs
});

/// The part of a pattern that is not read yet.
pub struct Cursor<'a>(pub &'a str);

enum Member {
    One(char),
    Many(ClassUnicode),
}

impl<'a> Cursor<'a> {
    /// Skips `start`, if that comes next.
    pub fn eat(&mut self, start: &str) -> bool {
        self.0.strip_prefix(start).map(|rest| self.0 = rest).is_some()
    }

    /// Takes a character.
    pub fn letter(&mut self) -> Option<char> {
        self.0.chars().next().inspect(|letter| self.0 = &self.0[letter.len_utf8()..])
    }

    /// Takes the text before `end`, and skips `end`.
    pub fn until(&mut self, end: char) -> Result<&'a str, String> {
        let (text, rest) = self.0.split_once(end).ok_or_else(|| format!("a {end} is missing"))?;
        self.0 = rest;
        Ok(text)
    }

    /// Takes the number of a group. As in Java, a further digit belongs to it only while there is such a group.
    pub fn group_number(&mut self, groups: usize) -> Option<usize> {
        let mut number = None;
        while let Some(digit) = self.0.bytes().next().filter(u8::is_ascii_digit) {
            let longer = number.unwrap_or(0) * 10 + usize::from(digit - b'0');
            if number.is_some() && longer > groups {
                break;
            }
            (number, self.0) = (Some(longer), &self.0[1..]);
        }
        number
    }

    /// Takes something that matches one character.
    pub fn class(&mut self, ignores_case: bool) -> Result<ClassUnicode, String> {
        if self.eat("[") {
            return self.brackets(ignores_case, 1);
        }
        Ok(match self.member(ignores_case)? {
            Member::One(letter) => folded(range(letter, letter), ignores_case),
            Member::Many(class) => class,
        })
    }

    fn brackets(&mut self, ignores_case: bool, depth: usize) -> Result<ClassUnicode, String> {
        if depth > REGEX_DEPTH_MAX {
            return Err(unsupported(&format!("more than {REGEX_DEPTH_MAX} levels of classes")));
        }
        let is_negated = self.eat("^");
        let (mut common, mut operand) = (range('\0', char::MAX), None::<ClassUnicode>);
        let mut is_intersection = false;
        loop {
            let is_end = (operand.is_some() || is_intersection) && self.eat("]");
            if is_end || self.eat("&&") {
                common.intersect(&operand.take().ok_or_else(|| unsupported("&& with an empty side"))?);
                if is_end {
                    return Ok(negated(common, is_negated));
                }
                is_intersection = true;
            } else if is_intersection && self.0.starts_with('&') {
                return Err(unsupported("a single & after &&"));
            } else {
                let part = if self.eat("[") { self.brackets(ignores_case, depth + 1)? } else { self.span(ignores_case)? };
                // Java applies a further && to only a part of such a side.
                if is_intersection && operand.is_some() && self.0.starts_with("&&") {
                    return Err(unsupported("several members between && and && without brackets around them"));
                }
                operand.get_or_insert_with(ClassUnicode::empty).union(&part);
            }
        }
    }

    /// A member of a class, or a range. A dash after a set, as in `[\w-.]`, is the next member.
    fn span(&mut self, ignores_case: bool) -> Result<ClassUnicode, String> {
        if self.0.starts_with(r"\v-") {
            return Err(unsupported(r"\v before a dash"));
        }
        let first = match self.member(ignores_case)? {
            Member::One(first) => first,
            Member::Many(class) => return Ok(class),
        };
        let is_range = !self.0.starts_with("-]") && !self.0.starts_with("-[") && self.eat("-");
        match if is_range { self.member(ignores_case)? } else { Member::One(first) } {
            Member::One(last) if first <= last => Ok(folded(range(first, last), ignores_case)),
            Member::One(_) | Member::Many(_) => Err(format!("the range from {first:?} has no valid end")),
        }
    }

    fn member(&mut self, ignores_case: bool) -> Result<Member, String> {
        if !self.eat("\\") {
            return Ok(Member::One(self.letter().ok_or("a ] is missing")?));
        }
        let letter = self.letter().ok_or("the pattern ends with a backslash")?;
        let class = match letter.to_ascii_lowercase() {
            'd' => ranges("09"),
            'w' => ranges("azAZ09__"),
            's' => ranges("  \t\r"),
            'v' => ranges("\n\r\u{85}\u{85}\u{2028}\u{2029}"),
            'h' => {
                let mut spaces = any_of(" \t\u{a0}\u{1680}\u{180e}\u{202f}\u{205f}\u{3000}".chars());
                spaces.union(&range('\u{2000}', '\u{200a}'));
                spaces
            }
            'p' if self.eat("{") => property(self.until('}')?, ignores_case)?,
            'p' => property(&String::from_iter(self.letter()), ignores_case)?,
            _ => return self.escaped(letter).map(Member::One),
        };
        Ok(Member::Many(negated(class, letter.is_ascii_uppercase())))
    }

    fn escaped(&mut self, letter: char) -> Result<char, String> {
        let code = match letter {
            'a' => Some(0x07),
            't' => Some(0x09),
            'n' => Some(0x0a),
            'f' => Some(0x0c),
            'r' => Some(0x0d),
            'e' => Some(0x1b),
            'c' => self.letter().map(|letter| u32::from(letter) ^ 0x40),
            '0' => self.number(8, 1, if self.0.starts_with(['0', '1', '2', '3']) { 3 } else { 2 }),
            'x' if self.eat("{") => self.number(16, 1, usize::MAX).filter(|_| self.eat("}")),
            'x' => self.number(16, 2, 2),
            'u' => self.number(16, 4, 4),
            _ if letter.is_ascii_alphanumeric() => return Err(unsupported(&format!("\\{letter} here"))),
            _ => return Ok(letter),
        };
        code.and_then(char::from_u32).ok_or_else(|| format!("\\{letter} needs the code of a whole character"))
    }

    /// Takes a number with `least` to `most` digits.
    pub fn number(&mut self, radix: u32, least: usize, most: usize) -> Option<u32> {
        let (digits, rest) = self.0.split_at(self.0.chars().take(most).take_while(|digit| digit.is_digit(radix)).count());
        let number = u32::from_str_radix(digits, radix).ok().filter(|_| digits.len() >= least)?;
        self.0 = rest;
        Some(number)
    }
}

/// The class `\p{name}`.
fn property(name: &str, ignores_case: bool) -> Result<ClassUnicode, String> {
    if let Some((_, pairs)) = POSIX.iter().find(|(known, _)| *known == name) {
        return Ok(folded(ranges(pairs), ignores_case));
    }
    let short = ["Is", "gc=", "general_category="].iter().find_map(|start| name.strip_prefix(start)).unwrap_or(name);
    let has_case = |name: &str| matches!(name, "Lu" | "Ll" | "Lt");
    let is_meant = |known: &str| known == short || known[..1] == *short || ignores_case && has_case(short) && has_case(known);
    let meant: Vec<_> = CATEGORIES.iter().filter(|(known, _)| is_meant(known)).map(|(_, category)| *category).collect();
    if meant.is_empty() {
        return Err(unsupported(&format!("\\p{{{name}}}")));
    }
    let runs = CATEGORY_RUNS.iter().filter(|(category, ..)| meant.contains(category));
    Ok(ClassUnicode::new(runs.map(|(_, first, last)| ClassUnicodeRange::new(*first, *last))))
}

/// The class of these characters.
pub fn any_of(letters: impl IntoIterator<Item = char>) -> ClassUnicode {
    ClassUnicode::new(letters.into_iter().map(|letter| ClassUnicodeRange::new(letter, letter)))
}

fn range(first: char, last: char) -> ClassUnicode {
    ClassUnicode::new([ClassUnicodeRange::new(first, last)])
}

fn ranges(pairs: &str) -> ClassUnicode {
    ClassUnicode::new(
        pairs.chars().zip(pairs.chars().skip(1)).step_by(2).map(|(first, last)| ClassUnicodeRange::new(first, last)),
    )
}

/// All other characters, if `is_negated`.
pub fn negated(class: ClassUnicode, is_negated: bool) -> ClassUnicode {
    if !is_negated {
        return class;
    }
    let mut others = range('\0', char::MAX);
    others.difference(&class);
    others
}

/// Adds the other case of ASCII letters, which is all that Java's `(?i)` does.
fn folded(mut class: ClassUnicode, ignores_case: bool) -> ClassUnicode {
    if ignores_case {
        let ascii = class.iter().flat_map(|range| range.start()..=range.end().min('z'));
        let both = any_of(ascii.flat_map(|letter| [letter.to_ascii_lowercase(), letter.to_ascii_uppercase()]));
        class.union(&both);
    }
    class
}

/// The class in the syntax of `fancy-regex`.
pub fn written(class: &ClassUnicode) -> String {
    let code = |letter: char| format!("\\x{{{:x}}}", u32::from(letter));
    match class.ranges() {
        [] => r"[^\x{0}-\x{10ffff}]".to_owned(),
        [only] if only.start() == only.end() => code(only.start()),
        ranges => format!("[{}]", ranges.iter().map(|range| code(range.start()) + "-" + &code(range.end())).collect::<String>()),
    }
}
