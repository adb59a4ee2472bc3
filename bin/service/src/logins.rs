//! [`Logins`]: checks the name and password of HTTP Basic (RFC 7617) by logging in at a broker with them.

use crate::error::{Code, Error};
use crate::limits::{SERVER_LOGIN_AGE_MAX, SERVER_USERS_MAX};
use crate::settings::ServerSettings;
use crate::threads::lock;
use crate::user::{User, is_wrong_login};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_client::Security;
use ring::hmac;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Instant;

/// The logins that the brokers have accepted lately, oldest first.
pub struct Logins {
    /// The time to compare two signatures with a secret key tells nothing about a password.
    key: hmac::Key,
    accepted: Mutex<VecDeque<(hmac::Tag, Instant, Arc<User>)>>,
}

impl Logins {
    pub fn new() -> Result<Logins, String> {
        let key = hmac::Key::new(hmac::HMAC_SHA256, &ottla_system::entropy::random_bytes::<32>()?);
        Ok(Logins { key, accepted: Mutex::default() })
    }

    /// The user of a header `Authorization` that is known. Does not block.
    pub fn find(&self, header: &str) -> Option<Arc<User>> {
        let tag = hmac::sign(&self.key, header.as_bytes());
        let mut accepted = lock(&self.accepted);
        accepted.retain(|(_, time, _)| time.elapsed() < SERVER_LOGIN_AGE_MAX);
        accepted.iter().find(|(known, ..)| known.as_ref() == tag.as_ref()).map(|(.., user)| user.clone())
    }

    /// Asks the brokers.
    pub fn check(&self, settings: &ServerSettings, header: &str) -> Result<Arc<User>, Error> {
        let (name, password) = credentials(header)
            .ok_or_else(|| Code::Unauthorized.error("This server needs the name and password of a user of the cluster."))?;
        for mechanism in &settings.login_mechanisms {
            let security = security(settings, mechanism, &name, &password).map_err(|why| Code::Internal.error(why))?;
            let user = Arc::new(User::new(Some(name.clone()), settings.product.client_id(), &settings.bootstrap, security));
            match user.ask(|client| client.metadata(Some(&[]))) {
                Ok(_) => return Ok(self.remember(header, user)),
                Err(failure) if is_wrong_login(&failure) => {}
                Err(failure) => return Err(Code::Unavailable.error(format!("The brokers can't check the login: {failure}"))),
            }
        }
        Err(Code::Unauthorized.error("The name or the password is wrong."))
    }

    fn remember(&self, header: &str, user: Arc<User>) -> Arc<User> {
        let mut accepted = lock(&self.accepted);
        if accepted.len() == SERVER_USERS_MAX {
            accepted.pop_front();
        }
        accepted.push_back((hmac::sign(&self.key, header.as_bytes()), Instant::now(), user.clone()));
        user
    }
}

/// PLAIN separates its fields with zero bytes. With an empty name, the client would take the login of the server's JAAS file.
fn credentials(header: &str) -> Option<(String, String)> {
    let (_, encoded) = header.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("basic"))?;
    let text = String::from_utf8(STANDARD.decode(encoded.trim()).ok()?).ok().filter(|text| !text.contains('\0'))?;
    let (name, password) = text.split_once(':').filter(|(name, password)| !name.is_empty() && !password.is_empty())?;
    Some((name.to_owned(), password.to_owned()))
}

/// The server's TLS, with no part of the server's own login.
fn security(settings: &ServerSettings, mechanism: &str, name: &str, password: &str) -> Result<Security, String> {
    Security::read(&|setting| {
        let value = match setting {
            "sasl.mechanism" => Some(mechanism),
            "sasl.username" => Some(name),
            "sasl.password" => Some(password),
            other => settings.client.get(other).filter(|_| !other.starts_with("sasl.")),
        };
        value.map(str::to_owned)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_has_a_name_and_a_password() {
        let read = |text: &str| credentials(&format!("basic {}", STANDARD.encode(text)));
        assert_eq!(read("zoë:a:b"), Some(("zoë".into(), "a:b".into())));
        assert_eq!([":a", "a:", "a", "a\0b:c"].map(read), [None, None, None, None]);
    }

    #[test]
    fn the_server_forgets_the_oldest_login_and_expired_ones() {
        let logins = Logins::new().expect("entropy");
        for number in 0..=SERVER_USERS_MAX {
            logins.remember(&number.to_string(), Arc::new(User::new(None, String::new(), &[], Security::default())));
        }
        lock(&logins.accepted)[0].1 -= SERVER_LOGIN_AGE_MAX;
        assert_eq!(["0", "1", "2"].map(|header| logins.find(header).is_some()), [false, false, true]);
    }
}
