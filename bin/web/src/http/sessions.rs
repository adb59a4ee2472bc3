//! [`Sessions`]: authenticates the user of an HTTP request, by a session cookie, by HTTP Basic, or by a client certificate.
//!
//! ```text
//! cookie: ottla_session=END.USER.SEAL      END in seconds since 1970; USER and SEAL in base64url
//! ```
//!
//! The session cookie is signed, and the signature covers the user's stored credential. So every broker accepts the cookie, and
//! it becomes invalid when the password changes or the user is deleted. No broker stores sessions. A logout only deletes the
//! cookie in the browser.
//!
//! The web console's login is no weaker than that of the broker's Kafka listeners. The console accepts a password without a
//! client certificate only if some Kafka listener does. The same holds for a client certificate without a password.

use super::limits::{CREDENTIAL_BYTES_MAX, LOGINS_MAX, QUEUE_MAX, SESSION_MAX};
use super::pool::Pool;
use super::{Caller, Refusal};
use crate::configuration::{Anonymous, HTTP_TLS, NodeConfiguration, plain_passwords};
use crate::host::TokioHost;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use hyper::header::{AUTHORIZATION, COOKIE, HeaderValue};
use hyper::http::request::Parts;
use ottla_core::protocol::ErrorCode;
use ottla_core::security::{Identity, Proof};
use ottla_net::{Host, Passwords};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use subtle::ConstantTimeEq;
use tokio::time::{sleep, timeout};

const COOKIE_NAME: &str = "ottla_session";

/// The logins of one address wait here for each other.
type Turn = tokio::sync::Mutex<()>;

/// A login with a password, in a form that [`Sessions::holds`] can check without that password.
pub(super) struct Login {
    user: String,
    /// In seconds since 1970.
    end: u64,
    token: String,
}

/// The logins of the console.
pub struct Sessions {
    passwords: Arc<Passwords>,
    /// The names and passwords in the settings of PLAIN.
    plain: Vec<(String, String)>,
    host: TokioHost,
    /// The rights of a visitor without a login; `None` if the console needs one.
    anonymous: Option<Anonymous>,
    admits_password_alone: bool,
    admits_certificate_alone: bool,
    has_tls: bool,
    checks: Pool,
    /// The addresses that have a check or its pause under way.
    turns: Mutex<BTreeMap<IpAddr, Weak<Turn>>>,
}

impl Sessions {
    /// The logins of this broker.
    pub fn new(node: &NodeConfiguration, passwords: Passwords, host: &TokioHost) -> Sessions {
        Sessions {
            passwords: Arc::new(passwords),
            plain: plain_passwords(node),
            host: host.clone(),
            anonymous: node.console.anonymous.or((!node.checks_clients()).then_some(Anonymous::Write)),
            admits_password_alone: node.admits_password_alone(),
            admits_certificate_alone: node.admits_certificate_alone(),
            has_tls: node.http.tls.is_some(),
            checks: Pool::new(LOGINS_MAX),
            turns: Mutex::default(),
        }
    }

    pub(super) fn needs_login(&self) -> bool {
        self.anonymous.is_none()
    }

    /// Whether the caller may only read, because it has not logged in.
    pub fn is_read_only(&self, caller: &Caller) -> bool {
        caller.proof == Proof::None && self.anonymous != Some(Anonymous::Write)
    }

    /// The sender of a request; `None` if it must log in first.
    pub async fn caller(&self, head: &Parts, address: IpAddr) -> Result<Option<Caller>, Refusal> {
        let mut identity = None;
        // Without passwords, these headers belong to a proxy or to another cluster on the same host.
        if self.passwords.exist() && self.takes_password(head) {
            identity = match head.headers.get(AUTHORIZATION).and_then(basic) {
                Some((user, password)) => Some(self.check(user, password, address).await?),
                None => self.by_cookie(head)?,
            };
        }
        let identity = identity.or_else(|| certified(head).filter(|_| self.admits_certificate_alone).cloned());
        Ok(identity.map(|identity| Caller::new(identity, address)).or(self.anonymous.map(|_| Caller::anonymous(address))))
    }

    /// The login that a request claims. Call it before [`Sessions::caller`], so that it is void if the password changes in between.
    pub(super) fn login(&self, head: &Parts) -> Option<Login> {
        if let Some((user, _)) = head.headers.get(AUTHORIZATION).and_then(basic) {
            return Some(Login { token: self.token(&user, u64::MAX)?, user, end: u64::MAX });
        }
        let token = token_in(head)?;
        claim(token, 0).map(|(user, end)| Login { user, end, token: token.to_owned() })
    }

    /// Whether the user still has the same password, and the session has not ended.
    pub(super) fn holds(&self, Login { user, end, token }: &Login) -> bool {
        self.seconds_now() < *end && self.token(user, *end).is_some_and(|now| now.as_bytes().ct_eq(token.as_bytes()).into())
    }

    /// Checks a password, and returns the user with the value of Set-Cookie.
    pub(super) async fn log_in(
        &self,
        head: &Parts,
        user: &str,
        password: &str,
        address: IpAddr,
    ) -> Result<(Caller, HeaderValue), Refusal> {
        if !self.passwords.exist() {
            let message = "This broker has no users with passwords: no listener has SCRAM or PLAIN.";
            return Err(Refusal::new(401, ErrorCode::UnsupportedSaslMechanism.name(), message));
        }
        if !self.takes_password(head) {
            let message = format!(
                "All listeners with SASL need a client certificate, so the console needs one, too. It asks for it with {HTTP_TLS}=true \
                 and listener.name.http.ssl.client.auth=requested."
            );
            return Err(Refusal::new(401, "CERTIFICATE_REQUIRED", message));
        }
        // The seal comes first: if the password changes during the check, the cookie is of the old password and is void.
        let token = self.token(user, self.seconds_now().saturating_add(SESSION_MAX.as_secs()));
        let identity = self.check(user.to_owned(), password.to_owned(), address).await?;
        Ok((Caller::new(identity, address), self.cookie(&token.ok_or_else(wrong_login)?, SESSION_MAX)))
    }

    /// The value of Set-Cookie that deletes the cookie.
    pub(super) fn log_out(&self) -> HeaderValue {
        self.cookie("", Duration::ZERO)
    }

    fn takes_password(&self, head: &Parts) -> bool {
        self.admits_password_alone || certified(head).is_some()
    }

    /// A wrong password keeps the turn of its address during the pause, even if the client disconnects. That bounds the guesses per
    /// second, and other addresses need not wait.
    async fn check(&self, user: String, password: String, address: IpAddr) -> Result<Identity, Refusal> {
        self.check_ready()?;
        if user.len().max(password.len()) > CREDENTIAL_BYTES_MAX {
            return Err(wrong_login());
        }
        let busy = |_| Refusal::busy("This address has too many logins at once. Try again.");
        let turn = timeout(QUEUE_MAX, self.turn(address).lock_owned()).await.map_err(busy)?;
        let (passwords, now) = (self.passwords.clone(), self.host.now());
        let checking = self.checks.run(move || {
            passwords.check(&user, &password, &address.to_string(), now).ok_or_else(|| {
                tokio::spawn(async move {
                    sleep(Duration::from_millis(passwords.failure_delay_ms())).await;
                    drop(turn);
                })
            })
        });
        match checking.await? {
            Ok(identity) => Ok(Arc::unwrap_or_clone(identity)),
            Err(pause) => {
                drop(pause.await);
                Err(wrong_login())
            }
        }
    }

    fn turn(&self, address: IpAddr) -> Arc<Turn> {
        let mut turns = self.turns.lock().unwrap_or_else(PoisonError::into_inner);
        turns.retain(|_, turn| turn.strong_count() > 0);
        let turn = turns.get(&address).and_then(Weak::upgrade).unwrap_or_default();
        turns.insert(address, Arc::downgrade(&turn));
        turn
    }

    fn check_ready(&self) -> Result<(), Refusal> {
        let starting = || Refusal::busy("The broker does not know the cluster's users yet: it has not reached a controller.");
        self.passwords.are_ready().then_some(()).ok_or_else(starting)
    }

    fn by_cookie(&self, head: &Parts) -> Result<Option<Identity>, Refusal> {
        let Some(token) = token_in(head) else { return Ok(None) };
        self.check_ready()?;
        Ok(claim(token, self.seconds_now()).and_then(|(user, end)| {
            let is_sealed = self.token(&user, end)?.as_bytes().ct_eq(token.as_bytes());
            bool::from(is_sealed).then(|| Identity::user(&user, Proof::Sasl))
        }))
    }

    fn token(&self, user: &str, end: u64) -> Option<String> {
        let plain: Vec<&str> =
            self.plain.iter().filter(|(name, _)| name == user).map(|(_, password)| password.as_str()).collect();
        let seal = self.passwords.seal(user, &plain, &end.to_le_bytes())?;
        Some(format!("{end}.{}.{}", URL_SAFE_NO_PAD.encode(user), URL_SAFE_NO_PAD.encode(seal)))
    }

    fn cookie(&self, token: &str, age: Duration) -> HeaderValue {
        let secure = if self.has_tls { "; Secure" } else { "" };
        let text = format!("{COOKIE_NAME}={token}; Path=/; Max-Age={}; HttpOnly; SameSite=Strict{secure}", age.as_secs());
        HeaderValue::from_str(&text).expect("a token is plain ASCII")
    }

    fn seconds_now(&self) -> u64 {
        u64::try_from(self.host.now().wall.0 / 1000).unwrap_or_default()
    }
}

/// The identity in the certificate of a request's connection.
fn certified(head: &Parts) -> Option<&Identity> {
    head.extensions.get::<Arc<Identity>>().map(Arc::as_ref)
}

/// The value of the session cookie.
fn token_in(head: &Parts) -> Option<&str> {
    let cookies = head.headers.get_all(COOKIE).iter().flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    let mut pairs = cookies.filter_map(|cookie| str::from_utf8(cookie).ok()?.trim().split_once('='));
    pairs.find(|(name, _)| *name == COOKIE_NAME).map(|(_, token)| token)
}

/// The user and the end that a token claims, unless it has ended.
fn claim(token: &str, seconds_now: u64) -> Option<(String, u64)> {
    let mut parts = token.split('.');
    let end = parts.next()?.parse().ok().filter(|end| seconds_now < *end)?;
    Some((String::from_utf8(URL_SAFE_NO_PAD.decode(parts.next()?).ok()?).ok()?, end))
}

/// The name and the password of HTTP Basic (RFC 7617).
fn basic(authorization: &HeaderValue) -> Option<(String, String)> {
    let (_, encoded) = authorization.to_str().ok()?.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("Basic"))?;
    let login = String::from_utf8(STANDARD.decode(encoded.trim()).ok()?).ok()?;
    login.split_once(':').map(|(user, password)| (user.to_owned(), password.to_owned()))
}

fn wrong_login() -> Refusal {
    Refusal::new(401, ErrorCode::SaslAuthenticationFailed.name(), "The name or the password is wrong.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_ends_at_its_time() {
        assert_eq!(claim("100.YW5u.x", 99), Some(("ann".to_owned(), 100)));
        assert_eq!(claim("100.YW5u.x", 100), None);
    }
}
