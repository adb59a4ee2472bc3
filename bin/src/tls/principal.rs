//! [`PrincipalRules`]: turns the name in a client's certificate into the name of a user, by `ssl.principal.mapping.rules`.
//!
//! `ssl.principal.mapping.rules` is a comma-separated list of rules, each `DEFAULT` or `RULE:pattern/replacement/[LU]` (`L` for
//! lower case, `U` for upper case). The broker applies the first rule whose pattern matches the certificate's whole
//! distinguished name.
//!
//! Source: Kafka `SslPrincipalMapper` (KIP-371). Difference: patterns have no look-around and no back-references, so matching takes linear
//! time.

use regex::bytes::{Captures, Regex, RegexBuilder};

/// The rules in their order.
#[derive(Debug)]
pub struct PrincipalRules(Vec<Rule>);

#[derive(Debug)]
enum Rule {
    Default,
    Replace { whole: Regex, pattern: Regex, replacement: String, case: Option<char> },
}

impl PrincipalRules {
    /// The error says what is wrong, without a full stop.
    pub fn parse(text: &str) -> Result<PrincipalRules, String> {
        let (mut rules, mut rest) = (Vec::new(), text);
        loop {
            rest = rest.trim_start_matches(|letter: char| letter == ',' || letter.is_whitespace());
            if rest.is_empty() {
                return Ok(PrincipalRules(rules));
            }
            let wrong =
                || format!("{rest:?} is neither DEFAULT nor RULE:pattern/replacement/, with L or U or nothing at the end");
            let parts =
                rest.strip_prefix("RULE:").and_then(to_slash).and_then(|(pattern, rest)| Some((pattern, to_slash(rest)?)));
            let tail = parts.map_or(rest, |(_, (_, tail))| tail);
            let (word, after) = tail.split_once(',').unwrap_or((tail, ""));
            rules.push(match (parts, word.trim()) {
                (None, "DEFAULT") => Rule::Default,
                (Some((pattern, (replacement, _))), case @ ("" | "L" | "U")) => Rule::Replace {
                    pattern: compile(pattern)?,
                    whole: compile(&format!("^(?:{pattern})$"))?,
                    replacement: replacement.to_string(),
                    case: case.chars().next(),
                },
                _ => return Err(wrong()),
            });
            rest = after;
        }
    }

    /// The user of a certificate's name; `None` if no rule applies.
    pub fn user(&self, name: &str) -> Option<String> {
        let applies = |rule: &&Rule| match rule {
            Rule::Default => true,
            Rule::Replace { whole, .. } => whole.is_match(name.as_bytes()),
        };
        let Rule::Replace { pattern, replacement, case, .. } = self.0.iter().find(applies)? else {
            return Some(name.to_string());
        };
        let user = pattern.replace_all(name.as_bytes(), |groups: &Captures<'_>| expand(replacement.as_bytes(), groups));
        let user = str::from_utf8(&user).ok()?;
        Some(match case {
            Some('L') => user.to_lowercase(),
            Some(_) => user.to_uppercase(),
            None => user.to_string(),
        })
    }
}

/// Splits at the first slash that no backslash protects.
fn to_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    let slash = text.bytes().position(|byte| {
        let was_escaped = is_escaped;
        is_escaped = !was_escaped && byte == b'\\';
        !was_escaped && byte == b'/'
    })?;
    Some((&text[..slash], &text[slash + 1..]))
}

/// As in Java, `\w` and `(?i)` know ASCII only.
fn compile(pattern: &str) -> Result<Regex, String> {
    RegexBuilder::new(pattern).unicode(false).build().map_err(|error| {
        let error = error.to_string();
        format!("the pattern {pattern} is refused: {}", error.lines().last().unwrap_or_default().trim_start_matches("error: "))
    })
}

/// Java's replacements: `$1`, `${name}`, and a backslash before a literal. A reference to no group stays as it is.
fn expand(mut replacement: &[u8], groups: &Captures<'_>) -> Vec<u8> {
    let mut expanded = Vec::new();
    loop {
        let (part, length): (&[u8], usize) = match replacement {
            [] => return expanded,
            [b'\\', _, ..] => (&replacement[1..2], 2),
            [b'$', rest @ ..] => reference(rest, groups).map_or((b"$", 1), |(group, length)| (group, 1 + length)),
            _ => (&replacement[..1], 1),
        };
        expanded.extend_from_slice(part);
        replacement = &replacement[length..];
    }
}

/// The group that the text after a `$` names, and the length of that name. A number is as long as it still names a group.
fn reference<'a>(text: &[u8], groups: &Captures<'a>) -> Option<(&'a [u8], usize)> {
    if let [b'{', rest @ ..] = text {
        let name = str::from_utf8(&rest[..rest.iter().position(|byte| *byte == b'}')?]).ok()?;
        return Some((groups.name(name)?.as_bytes(), name.len() + 2));
    }
    let digits = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
    (1..=digits).rev().find_map(|length| {
        let number = str::from_utf8(&text[..length]).ok()?.parse().ok().filter(|number| *number < groups.len())?;
        Some((groups.get(number).map_or(&[][..], |group| group.as_bytes()), length))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_rule_that_matches_the_whole_name_makes_the_user() {
        let rules =
            r"RULE:^CN=(.*?),OU=Services.*$/$1/L, RULE:^CN=([^,]+),OU=(\w+)$/$1@$2$3/U,RULE:CN=a\/(?<x>.)/${x}\/$12/ ,DEFAULT";
        let rules = PrincipalRules::parse(rules).expect("well-formed");
        for (name, user) in [
            ("CN=Jörg,OU=Services,O=x", "jörg"),
            ("CN=duke,OU=sme", "DUKE@SME$3"),
            ("CN=a/b", "b/b2"),
            ("O=x,CN=a/b", "O=x,CN=a/b"),
        ] {
            assert_eq!(rules.user(name).as_deref(), Some(user));
        }
        assert_eq!(PrincipalRules::parse("RULE:CN=a/b/").expect("well-formed").user("CN=ab"), None);
    }

    #[test]
    fn a_wrong_rule_is_refused() {
        for text in ["default", "DEFAULT/L", "RULE:a/b", "RULE:a/b/X", "RULE:(/b/", "RULE:a)(b/c/", "RULE:(?=a)/b/", "RULE:a\\"] {
            assert!(PrincipalRules::parse(text).is_err(), "{text}");
        }
    }
}
