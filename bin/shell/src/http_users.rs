//! [`HttpUsers`]: the names and passwords that an HTTP listener accepts, and the check of a request's login.
//!
//! To check an HTTP Basic login, the broker compares hashes of equal length, and does so for every known user. So an attacker
//! can't learn a user name or part of a password from the response time.
//!
//! Source: RFC 7617 (HTTP Basic).

use crate::configuration::{HTTP_USERS_FILE, HttpSettings, read_text};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::digest::{Digest, SHA256, digest};
use subtle::{Choice, ConstantTimeEq};

/// The hashes of `NAME:PASSWORD`.
pub struct HttpUsers(Vec<Digest>);

impl HttpUsers {
    /// Reads the file of users, if the settings name one. The error is a sentence.
    pub fn load(settings: &HttpSettings) -> Result<Option<HttpUsers>, String> {
        let read = |path: &String| {
            let text = read_text(path.as_ref()).map_err(|why| format!("{HTTP_USERS_FILE}={why}."))?;
            HttpUsers::parse(&text).map_err(|why| format!("{HTTP_USERS_FILE}={path} {why}."))
        };
        settings.users_file.as_ref().map(read).transpose()
    }

    /// Reads lines `NAME=PASSWORD`; a line that begins with `#` is a comment. The error ends a sentence about the file.
    pub fn parse(text: &str) -> Result<HttpUsers, String> {
        let lines = (1..)
            .zip(crate::text_file::lines(text).map(str::trim))
            .filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
        let user =
            |(number, line): (usize, &str)| match line.split_once('=').map(|(name, password)| (name.trim(), password.trim())) {
                Some((name, password)) if !name.is_empty() && !name.contains(':') && !password.is_empty() => {
                    Ok(digest(&SHA256, format!("{name}:{password}").as_bytes()))
                }
                Some(_) | None => Err(format!("has a line {number} that is not of the form NAME=PASSWORD")),
            };
        let users: Vec<Digest> = lines.map(user).collect::<Result<_, _>>()?;
        if users.is_empty() { Err("has no line NAME=PASSWORD".to_owned()) } else { Ok(HttpUsers(users)) }
    }

    /// Whether the value of an Authorization header has a user's name and password.
    pub fn admits(&self, authorization: &str) -> bool {
        let encoded = authorization.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("Basic"));
        let Some(login) = encoded.and_then(|(_, encoded)| STANDARD.decode(encoded.trim()).ok()) else { return false };
        let given = digest(&SHA256, &login);
        self.0.iter().fold(Choice::from(0), |found, user| found | user.as_ref().ct_eq(given.as_ref())).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_users_own_password_is_admitted() {
        let users = HttpUsers::parse("# scrapers\rann=a:b=c\r\n\n bob = two \n").expect("valid");
        let admits = |login: &str| users.admits(&format!("basic {}", STANDARD.encode(login)));
        assert!(admits("ann:a:b=c") && admits("bob:two"));
        assert!(!["ann:two", "bob:tw", "bob:", "bob", ":", "", "eve:two"].into_iter().any(admits));
        assert!(!users.admits("Basic ?") && !users.admits("Bearer Ym9iOnR3bw==") && !users.admits(""));
    }

    #[test]
    fn a_file_without_a_usable_login_is_an_error_that_shows_no_password() {
        for text in ["", "# none", "ann=", "=hunter2", "ann:hunter2", "a:b=hunter2"] {
            assert!(HttpUsers::parse(text).is_err_and(|why| !why.contains("hunter2")), "{text}");
        }
    }
}
