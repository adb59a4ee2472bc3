//! [`LoginModule`]: the value of `sasl.jaas.config`, in the syntax of Java's login configuration.
//!
//! ```text
//! org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" user_alice="secret";
//! ```
//!
//! The value of `sasl.jaas.config` contains passwords, so no error message or `Debug` output shows any part of it.
//!
//! Source: Kafka's `JaasConfig`, which parses with Java's `StreamTokenizer`. Ottla accepts more: a word without quotes may begin
//! with a digit, and may contain any character except blanks, quotes, `=` and `;`.

use std::collections::BTreeMap;
use std::fmt;

/// One login module with its options.
#[derive(Clone)]
pub struct LoginModule {
    /// The Java class, with its package.
    pub class: String,
    /// The options by name. If a name occurs twice, the last value applies.
    pub options: BTreeMap<String, String>,
}

enum Token {
    Text(String),
    Equals,
    End,
}

impl LoginModule {
    /// Reads a line with exactly one module.
    ///
    /// # Errors
    /// The end of a sentence that begins with the name of the setting, without a full stop.
    pub fn parse(line: &str) -> Result<LoginModule, &'static str> {
        let mut tokens = tokens(line)?.into_iter();
        let Some(Token::Text(class)) = tokens.next() else { return Err("does not begin with the class of a login module") };
        let flags = ["required", "requisite", "sufficient", "optional"];
        if !matches!(tokens.next(), Some(Token::Text(flag)) if flags.contains(&flag.to_ascii_lowercase().as_str())) {
            return Err("lacks the word required after the class of the login module");
        }
        let mut options = BTreeMap::new();
        loop {
            match (tokens.next(), tokens.next(), tokens.next()) {
                (Some(Token::Text(name)), Some(Token::Equals), Some(Token::Text(value))) => _ = options.insert(name, value),
                (Some(Token::End), None, _) => return Ok(LoginModule { class, options }),
                (Some(Token::End), Some(_), _) => return Err("goes on after its semicolon; it must have one login module"),
                (None, _, _) => return Err("does not end with a semicolon"),
                (Some(_), _, _) => return Err("has an option that is not of the form name=\"value\""),
            }
        }
    }

    /// The class without its package: `PlainLoginModule`.
    #[must_use]
    pub fn simple_name(&self) -> &str {
        self.class.rsplit('.').next().unwrap_or_default()
    }
}

impl fmt::Debug for LoginModule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LoginModule")
    }
}

fn tokens(line: &str) -> Result<Vec<Token>, &'static str> {
    let (mut tokens, mut rest) = (Vec::new(), line.trim_start());
    while let Some(first) = rest.chars().next() {
        let after = &rest[first.len_utf8()..];
        let (token, left) = match first {
            '/' if after.starts_with('/') => (None, after.split_once('\n').map_or("", |(_, left)| left)),
            '/' if after.starts_with('*') => (None, after[1..].split_once("*/").ok_or("has a comment without an end")?.1),
            '=' => (Some(Token::Equals), after),
            ';' => (Some(Token::End), after),
            '"' | '\'' => quoted(after, first).map(|(text, left)| (Some(Token::Text(text)), left))?,
            _ => {
                let (word, left) =
                    rest.split_at(rest.find(|c: char| c.is_whitespace() || "=;\"'".contains(c)).unwrap_or(rest.len()));
                (Some(Token::Text(word.to_string())), left)
            }
        };
        tokens.extend(token);
        rest = left.trim_start();
    }
    Ok(tokens)
}

/// The text up to the closing quote, with Java's escapes, and the rest of the line.
fn quoted(mut rest: &str, quote: char) -> Result<(String, &str), &'static str> {
    const OPEN: &str = "has a quote that is not closed";
    let mut text = String::new();
    loop {
        let (plain, marked) = rest.split_at(rest.find([quote, '\\']).ok_or(OPEN)?);
        text.push_str(plain);
        rest = &marked[1..];
        if marked.starts_with(quote) {
            return Ok((text, rest));
        }
        let next = rest.chars().next().ok_or(OPEN)?;
        let digits = rest.bytes().take(if next <= '3' { 3 } else { 2 }).take_while(|byte| (b'0'..=b'7').contains(byte)).count();
        let named = "abfnrtv".find(next).map(|place| char::from(b"\x07\x08\x0c\n\r\t\x0b"[place]));
        text.push(u8::from_str_radix(&rest[..digits], 8).ok().map(char::from).or(named).unwrap_or(next));
        rest = &rest[digits.max(next.len_utf8())..];
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_may_have_quotes_escapes_and_comments() {
        let line = r#" a.b.PlainLoginModule REQUIRED /* one */ user_a="x; y=\"z\"\\" user_b = 'ü\t\101' // two
            "user_c@d"=word-1 empty="" ; "#;
        let module = LoginModule::parse(line).expect("legal");
        assert_eq!(module.simple_name(), "PlainLoginModule");
        let options: Vec<_> = module.options.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        assert_eq!(options, [("empty", ""), ("user_a", "x; y=\"z\"\\"), ("user_b", "ü\tA"), ("user_c@d", "word-1")]);
        assert!(LoginModule::parse("M required;").expect("legal").options.is_empty());
    }

    #[test]
    fn an_error_names_the_mistake() {
        for (line, why) in [
            ("", "class"),
            ("M a=\"b\";", "required"),
            ("M required a=\"b\"", "semicolon"),
            ("M required a;", "name="),
            ("M required a=\"b;", "quote"),
            ("M required a=\"b\\", "quote"),
            ("M required /* a=b;", "comment"),
            ("M required; N required;", "one login module"),
        ] {
            assert!(LoginModule::parse(line).is_err_and(|error| error.contains(why)), "{line}");
        }
    }
}
