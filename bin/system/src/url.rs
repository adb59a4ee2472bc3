//! Encodes and decodes the path and the query of a URL.
//!
//! Source: RFC 3986 for percent-encoding, such as `%20`; WHATWG's URL standard for `+` as a space in a query.

/// Replaces each `%XX` by its byte. Another percent sign stays, and bytes that are no UTF-8 become U+FFFD.
pub fn decode(text: &str) -> String {
    let digit = |byte: &u8| char::from(*byte).to_digit(16).and_then(|digit| u8::try_from(digit).ok());
    let (mut rest, mut bytes) = (text.as_bytes(), Vec::with_capacity(text.len()));
    while let [first, more @ ..] = rest {
        if let (b'%', [high, low, after @ ..]) = (first, more)
            && let Some((high, low)) = digit(high).zip(digit(low))
        {
            bytes.push(high * 16 + low);
            rest = after;
        } else {
            bytes.push(*first);
            rest = more;
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Percent-encodes a segment of a path, or a word of a query.
pub fn encode(text: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    text.bytes().map(|byte| if is_plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") }).collect()
}

/// The names and values of a query, in order.
pub fn pairs(query: &str) -> Vec<(String, String)> {
    let word = |text: &str| decode(&text.replace('+', " "));
    let pairs = query.split('&').filter(|pair| !pair.is_empty()).map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    pairs.map(|(name, value)| (word(name), word(value))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broken_escapes_stay_as_they_are() {
        assert_eq!(decode("a%2Fb+%C3%A9%zz%4%"), "a/b+é%zz%4%");
        assert_eq!(decode("%ff"), "\u{fffd}");
        assert_eq!(pairs("q=a+b%2B&&live"), [("q".into(), "a b+".into()), ("live".into(), String::new())]);
    }
}
