//! [`PrincipalRules`]: turns the name in a client's certificate into the name of a user, by `ssl.principal.mapping.rules`.
//!
//! `ssl.principal.mapping.rules` is a comma-separated list of rules, each `DEFAULT` or `RULE:pattern/replacement/[LU]` (`L` for
//! lower case, `U` for upper case). The broker applies the first rule whose pattern matches the certificate's whole
//! distinguished name.
//!
//! Source: Kafka `SslPrincipalMapper` (KIP-371).

use crate::java_regex::Replacement;

/// The rules in their order.
#[derive(Debug)]
pub struct PrincipalRules(Vec<Rule>);

#[derive(Debug)]
enum Rule {
    Default,
    Replace { replacement: Box<Replacement>, case: Option<char> },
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
                    replacement: Replacement::new(pattern, replacement)
                        .map(Box::new)
                        .map_err(|reason| format!("the pattern {pattern} is refused: {reason}"))?,
                    case: case.chars().next(),
                },
                _ => return Err(wrong()),
            });
            rest = after;
        }
    }

    /// The user of a certificate's name. `None` if no rule applies, or if a pattern gives up: a later rule could name another user.
    pub fn user(&self, name: &str) -> Option<String> {
        for rule in &self.0 {
            let Rule::Replace { replacement, case } = rule else { return Some(name.to_string()) };
            let Some(user) = replacement.apply(name).ok()? else { continue };
            return Some(match case {
                Some('L') => user.to_lowercase(),
                Some(_) => user.to_uppercase(),
                None => user,
            });
        }
        None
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
        for text in ["default", "DEFAULT/L", "RULE:a/b", "RULE:a/b/X", "RULE:(/b/", "RULE:a)(b/c/", "RULE:a/$1/", "RULE:a\\"] {
            assert!(PrincipalRules::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn patterns_are_javas() {
        let rules = r"RULE:^CN=(?!admin)([\w-.]+)$/$1/,RULE:^\QO=a.b,\ECN=([a-zü]\p{L}\p{Alnum})$/$1/U,DEFAULT";
        let rules = PrincipalRules::parse(rules).expect("well-formed");
        for (name, user) in [("CN=a-b.c", "a-b.c"), ("CN=admin", "CN=admin"), ("O=a.b,CN=üé1", "ÜÉ1")] {
            assert_eq!(rules.user(name).as_deref(), Some(user));
        }
        assert_eq!(rules.user("CN=a\n"), None, "a pattern without an answer does not lead to DEFAULT");
    }
}
