//! [`LoginModule`]: the value of `sasl.jaas.config`, or a part of a JAAS file, in the syntax of Java's login configuration.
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

const STRAY: &str = "has a comma, a backslash or # outside of quotes; put blanks between options, and begin comments with //";

/// One login module with its options.
#[derive(Clone)]
pub struct LoginModule {
    /// The Java class, with its package.
    pub class: String,
    /// The options by name. If a name occurs twice, the last value applies.
    pub options: BTreeMap<String, String>,
}

/// A section of a JAAS file: `KafkaServer { ... };`.
#[derive(Clone, Debug)]
pub struct Section {
    /// The line of its name; the first is 1.
    pub line: usize,
    /// Its modules, in order.
    pub modules: Vec<LoginModule>,
}

#[derive(PartialEq)]
enum Token {
    Text(String),
    Sign(char),
    End,
}

/// Splits a text into tokens.
struct Tokens<'a> {
    rest: &'a str,
    /// The line of the last token.
    line: usize,
    is_file: bool,
    /// For Java, even one slash begins a comment. In a setting of one line that would hide the semicolon, so there it is text.
    has_lines: bool,
}

/// The sections of a JAAS file, by name.
///
/// # Errors
/// The number of a line, and the end of a sentence about the file, without a full stop.
pub fn parse_file(text: &str) -> Result<BTreeMap<String, Section>, (usize, &'static str)> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut tokens = Tokens { rest: text.trim_end(), line: 1, is_file: true, has_lines: true };
    tokens.sections().map_err(|why| (tokens.line, why))
}

/// Replaces each `${name}` of a value in a JAAS file by that system property. `${/}` is a slash, and `${{text}}` stays.
///
/// # Errors
/// The name of a property that is not set.
pub fn expand<'a, 'b>(mut rest: &'a str, property: impl Fn(&str) -> Option<&'b str>) -> Result<String, &'a str> {
    let mut text = String::new();
    while let Some((before, after)) = rest.split_once("${")
        && let Some((name, after)) = after.split_once(if after.starts_with('{') { "}}" } else { "}" })
    {
        match name {
            "/" => text.extend([before, "/"]),
            _ if name.starts_with('{') => text.extend([before, "${", name, "}}"]),
            _ => text.extend([before, property(name).ok_or(name)?]),
        }
        rest = after;
    }
    Ok(text + rest)
}

impl LoginModule {
    /// Reads a line with exactly one module.
    ///
    /// # Errors
    /// The end of a sentence that begins with the name of the setting, without a full stop.
    pub fn parse(line: &str) -> Result<LoginModule, &'static str> {
        let mut tokens = Tokens { rest: line.trim_end(), line: 1, is_file: false, has_lines: line.trim().contains(['\n', '\r']) };
        let Token::Text(class) = tokens.take()? else { return Err("does not begin with the class of a login module") };
        let module = tokens.module(class)?;
        tokens.require(&Token::End, "goes on after its semicolon; it must have one login module")?;
        Ok(module)
    }

    /// Whether the class is one of Kafka's modules, with or without its package, or Java's module for Kerberos.
    #[must_use]
    pub fn is_built_in(&self) -> bool {
        let is_of_kafka = self.class.starts_with("org.apache.kafka.") || !self.class.contains('.');
        let is_known = ["PlainLoginModule", "ScramLoginModule", "OAuthBearerLoginModule"].contains(&self.simple_name());
        (is_of_kafka && is_known) || self.simple_name() == "Krb5LoginModule"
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

impl Tokens<'_> {
    fn sections(&mut self) -> Result<BTreeMap<String, Section>, &'static str> {
        const NO_SECTION: &str =
            "has text outside of a section; write KafkaServer { ... }; or KafkaClient { ... }; and begin comments with //";
        let mut sections = BTreeMap::new();
        loop {
            let name = match self.take()? {
                Token::End => return Ok(sections),
                Token::Sign(_) => return Err(NO_SECTION),
                Token::Text(name) if sections.contains_key(&name) => return Err("has this section twice; join the two"),
                Token::Text(name) => name,
            };
            let mut section = Section { line: self.line, modules: Vec::new() };
            self.require(&Token::Sign('{'), NO_SECTION)?;
            loop {
                match self.take()? {
                    Token::Text(class) => section.modules.push(self.module(class)?),
                    Token::Sign('}') => break,
                    Token::Sign(_) | Token::End => return Err("needs a login module here, or }; to end the section"),
                }
            }
            self.require(&Token::Sign(';'), "lacks the semicolon after a section; write };")?;
            sections.insert(name, section);
        }
    }

    /// The rest of a module after its class.
    fn module(&mut self, class: String) -> Result<LoginModule, &'static str> {
        const NO_OPTION: &str = "has an option that is not of the form name=\"value\"";
        let flags = ["required", "requisite", "sufficient", "optional"];
        match self.take()? {
            Token::Text(flag) if flags.contains(&flag.to_ascii_lowercase().as_str()) => {}
            Token::Sign('=') => {
                return Err("has an option outside of a login module; write CLASS required a=\"b\" c=\"d\"; with one semicolon");
            }
            Token::Text(_) | Token::Sign(_) | Token::End => {
                return Err("lacks the word required after the class of the login module");
            }
        }
        let mut options = BTreeMap::new();
        loop {
            let name = match self.take()? {
                Token::Sign(';') => return Ok(LoginModule { class, options }),
                Token::Sign('}') => return Err("lacks the semicolon after the last option of a login module"),
                Token::Sign(_) => return Err(NO_OPTION),
                Token::End => return Err("does not end with a semicolon"),
                Token::Text(name) if name.starts_with(['#', ',', '\\']) => return Err(STRAY),
                Token::Text(name) => name,
            };
            self.require(&Token::Sign('='), NO_OPTION)?;
            let Token::Text(value) = self.take()? else { return Err(NO_OPTION) };
            options.insert(name, value);
        }
    }

    /// Takes this token. The error belongs to the line of the token before it.
    fn require(&mut self, token: &Token, why: &'static str) -> Result<(), &'static str> {
        let line = self.line;
        if self.take()? == *token {
            return Ok(());
        }
        self.line = line;
        Err(why)
    }

    fn take(&mut self) -> Result<Token, &'static str> {
        let signs = if self.is_file { "=;{}" } else { "=;" };
        loop {
            let rest = self.rest;
            let Some(first) = rest.chars().next() else { return Ok(Token::End) };
            let after = &rest[first.len_utf8()..];
            let (token, left) = match first {
                _ if is_blank(first) => (None, after),
                '/' if after.starts_with('*') => (None, after[1..].split_once("*/").ok_or("has a comment without an end")?.1),
                // Java would skip the whole next line.
                '/' if after.starts_with(['\n', '\r']) => return Err("has a slash at the end of a line; put values in quotes"),
                '/' if after.starts_with('/') || self.has_lines => (None, after.trim_start_matches(|c| c != '\n' && c != '\r')),
                '"' | '\'' => quoted(after, first).map(|(text, left)| (Some(Token::Text(text)), left))?,
                _ if signs.contains(first) => (Some(Token::Sign(first)), after),
                _ => {
                    let is_comment = |at: usize| rest[at..].starts_with(if self.has_lines { "/" } else { "/*" });
                    let end = rest
                        .char_indices()
                        .find(|&(at, c)| is_blank(c) || signs.contains(c) || "\"'".contains(c) || is_comment(at));
                    let (word, left) = rest.split_at(end.map_or(rest.len(), |(at, _)| at));
                    if self.is_file && word.contains(['#', ',', '\\']) {
                        return Err(STRAY);
                    }
                    (Some(Token::Text(word.to_string())), left)
                }
            };
            self.line += rest[..rest.len() - left.len()].matches('\n').count();
            self.rest = left;
            if let Some(token) = token {
                return Ok(token);
            }
        }
    }
}

fn is_blank(c: char) -> bool {
    c <= ' ' || c.is_whitespace()
}

/// The text up to the closing quote, with Java's escapes, and the rest of the line.
fn quoted(mut rest: &str, quote: char) -> Result<(String, &str), &'static str> {
    const OPEN: &str = "has a quote that is not closed in its line";
    let mut text = String::new();
    loop {
        let (plain, marked) = rest.split_at(rest.find([quote, '\\']).ok_or(OPEN)?);
        if plain.contains(['\n', '\r']) {
            return Err(OPEN);
        }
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
