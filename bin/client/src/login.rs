//! [`Login`]: a client's credentials, and its side of Kafka's SASL exchange.
//!
//! The client names its mechanism in SaslHandshake, and sends the mechanism's messages in SaslAuthenticate. Re-authentication on
//! the same connection repeats these steps.
//!
//! Source: KIP-152, KIP-368, RFC 4616 (PLAIN), RFC 7628 (OAUTHBEARER).

use super::security::Lookup;
use super::{Failure, Link, mistake};
use crate::configuration::{LoginModule, client_module};
use crate::entropy::random_bytes;
use ottla_base::protocol::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use ottla_base::protocol::messages::sasl_handshake::SaslHandshakeRequest;
use ottla_base::protocol::{ErrorCode, Text};
use ottla_base::security::ScramMechanism;
use ottla_base::security::sasl::ScramClient;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";
const CHOICES: &str = "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER";

/// A mechanism with its credentials.
pub enum Login {
    /// A name and a password, which the broker sees.
    Plain { user: String, password: String },
    /// A name and a password, or the id and the HMAC of a delegation token.
    Scram { mechanism: ScramMechanism, user: String, password: String, is_token: bool },
    /// The file with an OAuth token, which another program may replace, and the SASL extensions (KIP-342).
    Bearer { file: PathBuf, extensions: Vec<(String, String)> },
}

impl Login {
    /// Reads the `sasl.` settings.
    pub fn read(setting: Lookup<'_>) -> Result<Login, String> {
        let filled = |name: &str| setting(name).filter(|value| !value.is_empty());
        let name = filled("sasl.mechanism").or_else(|| filled("sasl.mechanisms"));
        let name = name.ok_or_else(|| format!("sasl.mechanism is missing: set it to {CHOICES}"))?.to_ascii_uppercase();
        let module = filled("sasl.jaas.config").map(|line| LoginModule::parse(&line));
        let mut module = module.transpose().map_err(|why| format!("sasl.jaas.config {why}"))?;
        if module.is_none() && filled("sasl.username").is_none() {
            module = client_module(&name)?;
        }
        let options = module.map(|module| module.options).unwrap_or_default();
        let credential = |key: &str| {
            let value = options.get(key).cloned().or_else(|| filled(&format!("sasl.{key}")));
            value.ok_or_else(|| format!("{name} needs a {key}: put {key}=\"...\" into sasl.jaas.config or the JAAS file's KafkaClient, or set sasl.{key}"))
        };
        if let Some(mechanism) = ScramMechanism::of_name(&name) {
            let is_token = options.get("tokenauth").is_some_and(|value| value.eq_ignore_ascii_case("true"));
            return Ok(Login::Scram { mechanism, user: credential("username")?, password: credential("password")?, is_token });
        }
        match name.as_str() {
            "PLAIN" => Ok(Login::Plain { user: credential("username")?, password: credential("password")? }),
            "OAUTHBEARER" => {
                let url = filled(TOKEN_URL).unwrap_or_default();
                let file = url.strip_prefix("file://").or_else(|| url.strip_prefix("file:"));
                let file =
                    file.ok_or_else(|| format!("this tool reads an OAuth token only from a file: set {TOKEN_URL}=file:PATH"))?;
                let extension =
                    |(name, value): (&String, &String)| Some((name.strip_prefix("extension_")?.to_owned(), value.clone()));
                Ok(Login::Bearer { file: file.into(), extensions: options.iter().filter_map(extension).collect() })
            }
            _ => Err(format!("sasl.mechanism={name} is not supported: use {CHOICES}")),
        }
    }

    /// The mechanism's name.
    fn name(&self) -> &'static str {
        match self {
            Login::Plain { .. } => "PLAIN",
            Login::Scram { mechanism, .. } => mechanism.name(),
            Login::Bearer { .. } => "OAUTHBEARER",
        }
    }

    /// Logs in, and returns how long the session lasts; `None` if it has no end.
    pub fn perform(&self, link: &mut Link, patience: Duration) -> Result<Option<Duration>, Failure> {
        self.shake_hands(link, patience)?;
        let address = link.address().to_owned();
        let mut say = |message: Vec<u8>| {
            let answer = link.ask(&SaslAuthenticateRequest { auth_bytes: message.into() }, patience)?;
            self.check(&address, &answer).map(|()| answer)
        };
        let last = match self {
            Login::Plain { user, password } => say(format!("\0{user}\0{password}").into_bytes())?,
            Login::Scram { mechanism, user, password, is_token } => {
                let begin = if *is_token { ScramClient::with_token } else { ScramClient::new };
                let client = begin(*mechanism, user, &random_bytes::<24>().map_err(Failure::Nonsense)?);
                let challenge = say(client.first_message())?.auth_bytes;
                let (proof, signature) =
                    client.final_message(password, &challenge).map_err(|why| mistake::server(&address, &why))?;
                let last = say(proof)?;
                signature.check(&last.auth_bytes).map_err(|why| mistake::server(&address, &why))?;
                last
            }
            Login::Bearer { file, extensions } => {
                let token = crate::text_file::read(file);
                let token = token.map_err(|error| mistake::no_token(format!("{} can't be read: {error}.", file.display())))?;
                let extensions: String = extensions.iter().map(|(name, value)| format!("{name}={value}\x01")).collect();
                let answer = say(format!("n,,\x01auth=Bearer {}\x01{extensions}\x01", token.trim()).into_bytes())?;
                // The broker sends its objection as a challenge, and fails the login after the client has confirmed that.
                if !answer.auth_bytes.is_empty() {
                    drop(say(vec![1]));
                    return Err(mistake::token(&address, &String::from_utf8_lossy(&answer.auth_bytes)).into());
                }
                answer
            }
        };
        Ok(u64::try_from(last.session_lifetime_ms).ok().filter(|ms| *ms > 0).map(Duration::from_millis))
    }

    fn shake_hands(&self, link: &mut Link, patience: Duration) -> Result<(), Failure> {
        let unexpected = mistake::sasl_unexpected(link.address(), link.has_tls());
        if link.version::<SaslHandshakeRequest>().is_err() {
            return Err(unexpected.into());
        }
        let answer = link.ask(&SaslHandshakeRequest { mechanism: Text::from(self.name()) }, patience)?;
        if answer.error_code == ErrorCode::IllegalSaslState.code() {
            return Err(unexpected.into());
        }
        if answer.error_code == ErrorCode::UnsupportedSaslMechanism.code() {
            let enabled: Vec<String> = answer.mechanisms.iter().map(ToString::to_string).collect();
            return Err(mistake::mechanism(link.address(), self.name(), &enabled).into());
        }
        Failure::check(answer.error_code, None, || format!("the login at {}", link.address()))
    }

    fn check(&self, address: &str, answer: &SaslAuthenticateResponse) -> Result<(), Failure> {
        if answer.error_code != ErrorCode::SaslAuthenticationFailed.code() {
            return Failure::check(answer.error_code, answer.error_message.as_ref(), || format!("the login at {address}"));
        }
        let says = answer.error_message.as_deref().unwrap_or_default();
        Err(Failure::from(match self {
            Login::Plain { user, .. } | Login::Scram { user, is_token: false, .. } => {
                mistake::password(address, user, self.name(), says)
            }
            Login::Scram { is_token: true, .. } | Login::Bearer { .. } => mistake::token(address, says),
        }))
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
