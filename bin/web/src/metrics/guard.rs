//! [`Guard`]: protects an HTTP listener with a login and with TLS. Both are off by default.

use crate::configuration::{HTTP_TLS, HTTP_USERS_FILE, HttpSettings};
use crate::http_users::HttpUsers;
use crate::tls::{Credentials, ListenerCredentials};
use hyper::HeaderMap;
use hyper::header::AUTHORIZATION;
use std::net::SocketAddr;

/// The protection of one listener.
#[derive(Default)]
pub struct Guard {
    users: Option<HttpUsers>,
    pub(super) tls: Option<Credentials>,
}

impl Guard {
    /// Reads the file of users. The error is a sentence.
    pub fn load(settings: &HttpSettings, credentials: &ListenerCredentials) -> Result<Guard, String> {
        Ok(Guard { users: HttpUsers::load(settings)?, tls: credentials.http.clone() })
    }

    /// A warning for the log, if a listener at this address is too open.
    pub fn warning(&self, address: SocketAddr) -> Option<String> {
        if address.ip().to_canonical().is_loopback() {
            None
        } else if self.users.is_none() {
            Some(format!("other machines can read the metrics at {address} without a login; set {HTTP_USERS_FILE}"))
        } else {
            self.tls.is_none().then(|| format!("passwords reach {address} without encryption; set {HTTP_TLS}=true"))
        }
    }

    /// Whether a request with these headers may see a protected page.
    pub(super) fn admits(&self, headers: &HeaderMap) -> bool {
        let login = headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok());
        self.users.as_ref().is_none_or(|users| login.is_some_and(|login| users.admits(login)))
    }
}
