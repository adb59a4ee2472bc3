//! [`Rest`]: the address, TLS and login of an HTTP server that checks its users at the brokers: a SQL server or a Connect worker.

use crate::configuration::Address;
use crate::encryption::Encryption;
use crate::http_client::{Exchange, Url};
use crate::login::Login;
use crate::sql::ANSWER_BYTES_MAX;
use crate::{ClientFile, Security};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use std::io::Read;
use std::time::Duration;

#[derive(Clone)]
pub(crate) struct Rest {
    url: Url,
    media_type: &'static str,
    encryption: Option<Encryption>,
    authorization: Option<String>,
}

impl Rest {
    pub(crate) fn new(url: Url, media_type: &'static str, setting: &dyn Fn(&str) -> Option<String>) -> Result<Rest, String> {
        let encryption = url.has_tls.then(|| Encryption::read(setting)).transpose()?;
        Ok(Rest { url, media_type, encryption, authorization: None })
    }

    pub(crate) fn with_authorization(self, value: String) -> Rest {
        Rest { authorization: Some(value), ..self }
    }

    pub(crate) fn with_login(self, user: &str, password: &str) -> Rest {
        self.with_authorization(format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))))
    }

    pub(crate) fn with_login_of(self, security: &Security) -> Rest {
        if let Some(Login::Plain { user, password } | Login::Scram { user, password, is_token: false, .. }) =
            security.login.as_deref()
        {
            return self.with_login(user, password);
        }
        self
    }

    pub(crate) fn with_sasl_user(self, file: &ClientFile) -> Rest {
        let mut brokers = file.get("bootstrap.servers").unwrap_or_default().split(',');
        let is_trusted = (self.url.has_tls || self.url.is_loopback())
            && brokers.any(|broker| Address::parse(broker.trim()).is_ok_and(|broker| self.url.has_host(&broker.host)));
        if is_trusted { self.with_login_of(&file.security) } else { self }
    }

    pub(crate) fn url(&self) -> String {
        self.url.to_string().trim_end_matches('/').to_owned()
    }

    /// The status and the body of the answer, or the reason why there is none.
    pub(crate) fn open(
        &self,
        method: &str,
        path: &str,
        body: &str,
        patience: Duration,
    ) -> Result<(u16, impl Read + Send + use<>), String> {
        let mut headers = vec![("Accept", self.media_type), ("Content-Type", self.media_type)];
        headers.extend(self.authorization.as_deref().map(|value| ("Authorization", value)));
        let (headers, body) = (headers.as_slice(), body.as_bytes());
        let exchange = Exchange { method, headers, body, answer_bytes_max: ANSWER_BYTES_MAX, reads_errors: true, patience };
        let tls = self.encryption.as_ref().map(|encryption| &encryption.config);
        exchange.open(&self.url.join(path), tls).map_err(|reason| {
            // The TLS library says this about an answer in plain HTTP.
            if reason.contains("InvalidContentType") { "the port has no TLS, so begin with http://".to_owned() } else { reason }
        })
    }
}
