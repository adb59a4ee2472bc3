//! Splits the text of an expression into tokens.

use super::Mistake;
use super::tree::Literal;

/// Longer signs stand before their beginnings.
const SIGNS: [&str; 24] = [
    "&&", "||", "==", "!=", "<=", ">=", "<", ">", "!", "+", "-", "*", "/", "%", "?", ":", ".", ",", "(", ")", "[", "]", "{", "}",
];

/// A piece of an expression.
#[derive(Clone, PartialEq, Debug)]
pub enum Token<'a> {
    /// A constant.
    Literal(Literal),
    /// A variable, field or function, or a word of the language.
    Name(&'a str),
    /// An operator or bracket.
    Sign(&'static str),
    /// The end of the text.
    End,
}

/// The tokens, each with its first byte. The last one is [`Token::End`].
pub fn tokens(text: &str) -> Result<Vec<(usize, Token<'_>)>, Mistake> {
    let (mut tokens, mut rest) = (Vec::new(), text);
    loop {
        rest = rest.trim_start();
        let at = text.len() - rest.len();
        if rest.is_empty() {
            tokens.push((at, Token::End));
            return Ok(tokens);
        }
        if rest.starts_with("//") {
            rest = rest.split_once('\n').map_or("", |(_, after)| after);
            continue;
        }
        tokens.push((at, token(&mut rest).map_err(|why| (at, why.to_owned()))?));
    }
}

fn token<'a>(rest: &mut &'a str) -> Result<Token<'a>, &'static str> {
    if rest.strip_prefix('.').unwrap_or(rest).starts_with(|letter: char| letter.is_ascii_digit()) {
        return number(rest).map(Token::Literal).ok_or("this number is malformed or too large");
    }
    let word = take(rest, |letter| letter.is_ascii_alphanumeric() || letter == '_');
    if rest.starts_with(['"', '\'']) && ["", "r", "b", "br", "rb"].iter().any(|prefix| word.eq_ignore_ascii_case(prefix)) {
        return string(rest, word).map(Token::Literal);
    }
    if !word.is_empty() {
        return Ok(Token::Name(word));
    }
    let Some(sign) = SIGNS.into_iter().find(|sign| rest.starts_with(sign)) else {
        return Err(match rest.chars().next() {
            Some('=') => "write == to compare",
            Some('&') => "write && for \"and\"",
            Some('|') => "write || for \"or\"",
            _ => "this character is not allowed outside quotes",
        });
    };
    *rest = &rest[sign.len()..];
    Ok(Token::Sign(sign))
}

fn number(rest: &mut &str) -> Option<Literal> {
    let (text, digits) = (*rest, |rest: &mut &str| take(rest, |letter| letter.is_ascii_digit()).len());
    let whole = if let Some(hex) = text.strip_prefix("0x") {
        *rest = hex;
        i128::from_str_radix(take(rest, |letter| letter.is_ascii_hexdigit()), 16).ok()?
    } else {
        let length = digits(rest);
        if let Some(fraction) = rest.strip_prefix('.').filter(|after| after.starts_with(|letter: char| letter.is_ascii_digit())) {
            *rest = fraction;
            digits(rest);
        }
        if let Some(exponent) = rest.strip_prefix(['e', 'E']) {
            *rest = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
            digits(rest);
        }
        let number = &text[..text.len() - rest.len()];
        if number.len() > length {
            return number.parse().ok().map(Literal::Double);
        }
        number.parse().ok()?
    };
    *rest = rest.strip_prefix(['u', 'U']).unwrap_or(rest);
    Some(Literal::Int(whole))
}

fn string(rest: &mut &str, prefix: &str) -> Result<Literal, &'static str> {
    const OPEN: &str = "this string has no closing quote";
    let (is_raw, is_bytes) = (prefix.contains(['r', 'R']), prefix.contains(['b', 'B']));
    let quote = ["\"\"\"", "'''", "\"", "'"].into_iter().find(|quote| rest.starts_with(quote)).ok_or(OPEN)?;
    let (mut letters, mut bytes) = (rest[quote.len()..].chars(), Vec::new());
    while !letters.as_str().starts_with(quote) {
        let mut letter = letters.next().ok_or(OPEN)?;
        if letter == '\\' && !is_raw {
            let is_byte = is_bytes && !letters.as_str().starts_with(['u', 'U']);
            letter = escape(&mut letters).ok_or("this string has an unknown escape; write \\\\ for a backslash, or r\"...\"")?;
            if let Some(byte) = u8::try_from(letter).ok().filter(|_| is_byte) {
                bytes.push(byte);
                continue;
            }
        }
        bytes.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
    }
    *rest = &letters.as_str()[quote.len()..];
    Ok(if is_bytes { Literal::Bytes(bytes) } else { Literal::Text(bytes) })
}

fn escape(letters: &mut std::str::Chars<'_>) -> Option<char> {
    let (first, count, radix) = match letters.next()? {
        same @ ('\\' | '"' | '\'' | '`' | '?') => return Some(same),
        'x' | 'X' => (0, 2, 16),
        'u' => (0, 4, 16),
        'U' => (0, 8, 16),
        octal @ '0'..='3' => (octal.to_digit(8)?, 2, 8),
        // These letters stand for the characters 7 to 13.
        other => return char::from_u32(7 + u32::try_from("abtnvfr".find(other)?).ok()?),
    };
    char::from_u32(
        (0..count).try_fold(first, |code: u32, _| code.checked_mul(radix)?.checked_add(letters.next()?.to_digit(radix)?))?,
    )
}

fn take<'a>(rest: &mut &'a str, fits: impl Fn(char) -> bool) -> &'a str {
    let taken;
    (taken, *rest) = rest.split_at(rest.find(|letter| !fits(letter)).unwrap_or(rest.len()));
    taken
}
