//! [`translated`]: rewrites a pattern from RE2's syntax to that of the crate `regex`.
//!
//! The two look alike, but differ in many details. In RE2, `\Q…\E` quotes, and `\<`, the brace in `a{b` and the dash in `[\w-.]`
//! are literal. So are `[`, `&&`, `--` and `~~` inside a class. RE2 has no `a*+`, and no flags but `i`, `m`, `s` and `U`. The
//! translation therefore writes every literal as the code of a byte.

/// The largest count in `{…}` that RE2 accepts.
const RE2_COUNT: u32 = 1000;

/// `byte` gives the byte that stands for a character. Some mistakes are left for `regex` to name.
pub(super) fn translated(pattern: &str, byte: &mut dyn FnMut(char) -> u8) -> Result<String, String> {
    let mut translator = Translator { rest: pattern, result: String::new(), byte };
    let mut is_repeated = false;
    while !translator.rest.is_empty() {
        match repetition_bytes(translator.rest)? {
            Some(_) if is_repeated => return Err("invalid nested repetition operator".to_owned()),
            Some(bytes) => {
                translator.copy(bytes + usize::from(translator.rest[bytes..].starts_with('?')));
                is_repeated = true;
            }
            None => {
                translator.atom()?;
                is_repeated = false;
            }
        }
    }
    Ok(translator.result)
}

/// The length of the `*`, `+`, `?` or `{…}` at the start, if there is one.
fn repetition_bytes(text: &str) -> Result<Option<usize>, String> {
    let Some(rest) = text.strip_prefix('{') else { return Ok(text.starts_with(['*', '+', '?']).then_some(1)) };
    let (inner, after) = rest.split_at(rest.bytes().take_while(|byte| matches!(byte, b'0'..=b'9' | b',')).count());
    let (least, most) = inner.split_once(',').unwrap_or((inner, ""));
    let counts = [least, if most.is_empty() { least } else { most }];
    let is_count = |count: &str| count == "0" || !count.is_empty() && !count.starts_with('0') && !count.contains(',');
    if !after.starts_with('}') || !counts.into_iter().all(is_count) {
        return Ok(None);
    }
    let is_small = counts.iter().all(|count| count.parse().is_ok_and(|count: u32| count <= RE2_COUNT));
    if is_small { Ok(Some(inner.len() + 2)) } else { Err(format!("a repeat count is above {RE2_COUNT}")) }
}

struct Translator<'a> {
    rest: &'a str,
    result: String,
    byte: &'a mut dyn FnMut(char) -> u8,
}

impl Translator<'_> {
    fn atom(&mut self) -> Result<(), String> {
        match self.rest.as_bytes() {
            [b'(', b'?', flags @ ..] => {
                let count = flags.iter().take_while(|flag| b"imsU-".contains(flag)).count();
                match &flags[count..] {
                    [b':' | b')' | b'=' | b'!', ..] => self.copy(count + 3),
                    [b'<', b'=' | b'!', ..] => self.copy(count + 4),
                    [b'<', ..] | [b'P', b'<', ..] => self.copy(self.rest.find('>').ok_or("unclosed capture group name")? + 1),
                    _ => return Err("unrecognized flag".to_owned()),
                }
            }
            [b'(' | b')' | b'|' | b'.' | b'^' | b'$', ..] => self.copy(1),
            [b'\\', b'A' | b'z' | b'b' | b'B', ..] => self.copy(2),
            [b'\\', b'Q', ..] => {
                let (quoted, after) = self.rest[2..].split_once("\\E").unwrap_or((&self.rest[2..], ""));
                quoted.chars().for_each(|letter| self.literal(letter));
                self.rest = after;
            }
            [b'[', ..] => self.class()?,
            _ if self.set() => {}
            _ => self.character()?,
        }
        Ok(())
    }

    fn class(&mut self) -> Result<(), String> {
        self.copy(if self.rest.starts_with("[^") { 2 } else { 1 });
        loop {
            if let Some((name, _)) = self.rest.strip_prefix("[:").and_then(|rest| rest.split_once(":]")) {
                let mut names = "alnum alpha ascii blank cntrl digit graph lower print punct space upper word xdigit".split(' ');
                if !names.any(|known| known == name.strip_prefix('^').unwrap_or(name)) {
                    return Err("unrecognized name in [:name:]".to_owned());
                }
                self.copy(name.len() + 4);
            } else if !self.set() {
                self.character()?;
                if self.rest.starts_with('-') && !self.rest.starts_with("-]") {
                    self.copy(1);
                    self.character()?;
                }
            }
            if self.rest.starts_with(']') {
                self.copy(1);
                return Ok(());
            }
        }
    }

    /// Translates an escape such as `\d`, if one comes next.
    fn set(&mut self) -> bool {
        self.result += match self.rest.get(..2) {
            Some(same @ (r"\d" | r"\D" | r"\w" | r"\W")) => same,
            Some(r"\s") => r"[\t\n\f\r ]",
            Some(r"\S") => r"[^\t\n\f\r ]",
            _ => return false,
        };
        self.rest = &self.rest[2..];
        true
    }

    fn character(&mut self) -> Result<(), String> {
        let letter = self.take().ok_or("unclosed character class")?;
        let letter = if letter == '\\' { self.escaped()? } else { letter };
        self.literal(letter);
        Ok(())
    }

    fn escaped(&mut self) -> Result<char, String> {
        let letter = if let [b'0', ..] | [b'1'..=b'7', b'0'..=b'7', ..] = self.rest.as_bytes() {
            self.code(8, 1, 3)
        } else {
            match self.take() {
                Some('1'..='9') => return Err("backreferences are not supported".to_owned()),
                Some('p' | 'P') => return Err(r"Unicode classes such as \p{L} are not supported".to_owned()),
                Some('x') if self.rest.starts_with('{') => {
                    self.take();
                    self.code(16, 1, usize::MAX).filter(|_| self.take() == Some('}'))
                }
                Some('x') => self.code(16, 2, 2),
                Some('a') => Some('\x07'),
                Some('t') => Some('\t'),
                Some('n') => Some('\n'),
                Some('v') => Some('\x0b'),
                Some('f') => Some('\x0c'),
                Some('r') => Some('\r'),
                other => other.filter(|letter| !letter.is_ascii_alphabetic()),
            }
        };
        letter.ok_or_else(|| "unrecognized escape sequence".to_owned())
    }

    /// Takes the code of a character, with `least` to `most` digits.
    fn code(&mut self, radix: u32, least: usize, most: usize) -> Option<char> {
        let (digits, rest) = self.rest.split_at(self.rest.chars().take(most).take_while(|digit| digit.is_digit(radix)).count());
        self.rest = rest;
        u32::from_str_radix(digits, radix).ok().filter(|_| digits.len() >= least).and_then(char::from_u32)
    }

    fn take(&mut self) -> Option<char> {
        self.rest.chars().next().inspect(|letter| self.rest = &self.rest[letter.len_utf8()..])
    }

    fn literal(&mut self, letter: char) {
        self.result += &format!("\\x{:02x}", (self.byte)(letter));
    }

    fn copy(&mut self, bytes: usize) {
        let (first, rest) = self.rest.split_at(bytes);
        self.result += first;
        self.rest = rest;
    }
}
