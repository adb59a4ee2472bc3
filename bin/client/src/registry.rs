//! [`RegistryClient`]: sends requests to a schema registry with Confluent's REST API, over HTTP or HTTPS.
//!
//! The client tries the registry's addresses in turn, and repeats a request while the registry is busy. It logs in with the user
//! in the URL, else with `basic.auth.user.info`. The SASL password of the client's file goes only to the cluster's own registry,
//! and never over a network without TLS.
//!
//! Source: the settings of Confluent's clients, RFC 7617 (HTTP Basic).

use super::encryption::Encryption;
use super::listener::Listener;
use super::login::Login;
use super::{ClientFile, Notice};
use crate::http_client::{Exchange, Url};
use crate::url::{decode, encode};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_registry::Request;
use serde_json::Value;
use std::cell::Cell;
use std::collections::VecDeque;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Once};
use std::time::{Duration, Instant};

/// Bytes of an answer.
const ANSWER_BYTES_MAX: usize = 32 << 20;
/// Characters of a registry's error message.
const MESSAGE_CHARS_MAX: usize = 20_000;
/// The pause before the client repeats a request.
const PAUSE: Duration = Duration::from_millis(200);
/// After this time, the client reports the address that it waits for.
const SILENT_MAX: Duration = Duration::from_secs(3);
/// After this time, a `GET` tries the next address. A change waits longer, because the slow address may still make it.
const FIRST_TRY_MAX: Duration = Duration::from_secs(4);
/// Java's clients put this before the settings that are for the registry.
const PREFIX: &str = "schema.registry.";

/// A client of one registry.
pub struct RegistryClient {
    /// There is at least one.
    addresses: Vec<Address>,
    /// The address that has answered last.
    current: Cell<usize>,
    encryption: Option<Encryption>,
    patience: Duration,
    /// The option or argument that names the registry, for error messages.
    option: &'static str,
    listener: Listener,
}

struct Address {
    url: Url,
    /// `NAME:PASSWORD`.
    user: Option<String>,
    /// The client reports only once that this address is slow.
    report: Once,
}

/// The reason why a request has failed.
#[derive(Clone, Debug)]
pub struct RegistryFailure {
    /// The HTTP status; `None` if no registry has answered.
    pub status: Option<u16>,
    /// The field `error_code`, or 0.
    pub code: u64,
    /// Sentences without control characters.
    pub message: String,
}

impl RegistryFailure {
    /// The failure for an answer that lacks what the API promises.
    pub fn nonsense(message: String) -> RegistryFailure {
        RegistryFailure { status: Some(200), code: 0, message }
    }

    /// Whether other requests would fail too.
    pub fn is_general(&self) -> bool {
        matches!(self.status, None | Some(401))
    }

    /// Whether the registry lacks the thing, or the whole path.
    pub fn is_missing(&self) -> bool {
        matches!(self.status, Some(404 | 405))
    }
}

impl RegistryClient {
    /// A client of the registry at these URLs, separated by commas. The error is a sentence without a full stop or a password.
    pub fn new(urls: &str, option: &'static str, file: &ClientFile, patience: Duration) -> Result<RegistryClient, String> {
        const USER: &str = "basic.auth.user.info";
        let user = file.get(&format!("{PREFIX}{USER}")).or_else(|| file.get(USER)).filter(|user| !user.is_empty());
        let addresses: Option<Vec<Address>> = urls.split(',').map(|url| Address::parse(url.trim(), user)).collect();
        let addresses = addresses.ok_or_else(|| {
            format!("the registry's address ({option}) is not of the form http[s]://[NAME:PASSWORD@]HOST[:PORT]")
        })?;
        let prefix = if file.has_prefix(&format!("{PREFIX}ssl.")) { PREFIX } else { "" };
        let setting = |name: &str| file.get(&format!("{prefix}{name}")).map(str::to_owned);
        let encryption = addresses.iter().any(|address| address.url.has_tls).then(|| Encryption::read(&setting)).transpose()?;
        Ok(RegistryClient { addresses, current: Cell::new(0), encryption, patience, option, listener: Listener::default() })
    }

    /// The same client, which gives its notices to this function.
    pub fn on_notice(self, listener: impl Fn(&Notice) + Send + Sync + 'static) -> RegistryClient {
        RegistryClient { listener: Listener(Arc::new(listener)), ..self }
    }

    /// Logs in as the file's SASL user at the addresses that belong to the cluster and have no other user.
    pub fn with_sasl_user(mut self, file: &ClientFile, is_of_cluster: impl Fn(&Url) -> bool) -> RegistryClient {
        if let Some(Login::Plain { user, password } | Login::Scram { user, password, is_token: false, .. }) =
            file.security.login.as_deref()
        {
            let is_safe = |url: &Url| is_of_cluster(url) && (url.has_tls || url.is_loopback());
            for address in self.addresses.iter_mut().filter(|address| is_safe(&address.url)) {
                address.user.get_or_insert_with(|| format!("{user}:{password}"));
            }
        }
        self
    }

    /// Whether the client sends a name and a password.
    pub fn has_login(&self) -> bool {
        self.addresses.iter().any(|address| address.user.is_some())
    }

    /// Whether both clients reach the same context of the same registry. False if a registry does not tell.
    pub fn is_same_as(&self, other: &RegistryClient) -> bool {
        let path = |client: &RegistryClient| {
            let url = client.addresses.first()?.url.to_string();
            url.splitn(4, '/').nth(3).map(|path| path.trim_end_matches('/').to_owned())
        };
        // Another make of registry can have its topic in the same cluster, so the versions must be equal too.
        let agree = |about: &str| {
            let ask = |client: &RegistryClient| client.get(&["v1", "metadata", about], &[]).ok();
            ask(self).is_some_and(|own| Some(own) == ask(other))
        };
        path(self) == path(other) && agree("id") && agree("version")
    }

    /// `GET` with this path and query.
    pub fn get(&self, path: &[&str], query: &[(&str, &str)]) -> Result<Value, RegistryFailure> {
        self.send("GET", path, query, Value::Null)
    }

    /// The same; `None` if the registry lacks the thing or the path.
    pub fn find(&self, path: &[&str], query: &[(&str, &str)]) -> Result<Option<Value>, RegistryFailure> {
        self.get(path, query).map(Some).or_else(|failure| if failure.is_missing() { Ok(None) } else { Err(failure) })
    }

    /// A request with these parts. The body null means none.
    pub fn send(&self, method: &str, path: &[&str], query: &[(&str, &str)], body: Value) -> Result<Value, RegistryFailure> {
        let query = query.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        self.ask(&Request { query, body, ..Request::new(method, path) })
    }

    /// The body of the answer.
    pub fn ask(&self, request: &Request) -> Result<Value, RegistryFailure> {
        let start = Instant::now();
        loop {
            let (mut busy, mut silent) = (None, Vec::new());
            let in_turn = self.addresses.iter().enumerate().cycle().skip(self.current.get()).take(self.addresses.len());
            let mut open: VecDeque<_> = in_turn.map(|(index, address)| (index, address, request.method == "GET")).collect();
            while let Some((index, address, may_hurry)) = open.pop_front() {
                let patience = if may_hurry && !open.is_empty() { self.patience.min(FIRST_TRY_MAX) } else { self.patience };
                let began = Instant::now();
                match address
                    .reporting(&self.listener, || self.exchange(address, request, patience))
                    .map(|(status, body)| self.outcome(address, status, &body))
                {
                    // Confluent's codes for a store that is not ready, a timeout, and an election.
                    Ok(Err(failure))
                        if matches!(failure.status, Some(429 | 502..=504)) || matches!(failure.code, 50001..=50005) =>
                    {
                        busy = Some(failure);
                    }
                    Ok(outcome) => {
                        self.current.set(index);
                        return outcome;
                    }
                    // A slow address gets the whole time if no other one answers.
                    Err(_) if patience < self.patience && began.elapsed() + PAUSE >= patience => {
                        open.extend(busy.is_none().then_some((index, address, false)));
                    }
                    Err(reason) => silent.push(format!("{}: {reason}", address.url.to_string().trim_end_matches('/'))),
                }
            }
            match busy {
                Some(_) if start.elapsed() + PAUSE < self.patience => std::thread::sleep(PAUSE),
                Some(failure) => return Err(RegistryFailure { status: None, ..failure }),
                None => {
                    let message = format!("no schema registry answers at {}. Check {}", silent.join("; "), self.option);
                    return Err(RegistryFailure { status: None, code: 0, message: one_line(&message) });
                }
            }
        }
    }

    fn exchange(&self, address: &Address, request: &Request, patience: Duration) -> Result<(u16, Vec<u8>), String> {
        const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
        let mut rest: String = request.path.iter().map(|segment| format!("/{}", encode(segment))).collect();
        for (index, (name, value)) in request.query.iter().enumerate() {
            rest += &format!("{}{}={}", if index == 0 { '?' } else { '&' }, encode(name), encode(value));
        }
        let login = address.user.as_ref().map(|user| format!("Basic {}", STANDARD.encode(user)));
        let mut headers = vec![("Accept", MEDIA_TYPE), ("Content-Type", MEDIA_TYPE)];
        headers.extend(login.as_deref().map(|login| ("Authorization", login)));
        let body = if request.body.is_null() { String::new() } else { request.body.to_string() };
        let (method, body) = (request.method.as_str(), body.as_bytes());
        let exchange =
            Exchange { method, headers: &headers, body, answer_bytes_max: ANSWER_BYTES_MAX, reads_errors: true, patience };
        let answer = exchange.run(&address.url.join(&rest), self.encryption.as_ref().map(|encryption| &encryption.config));
        // The TLS library says this about an answer in plain HTTP.
        let is_plain = |reason: &str| reason.contains("InvalidContentType");
        answer.map_err(|reason| if is_plain(&reason) { "the port has no TLS, so begin with http://".to_owned() } else { reason })
    }

    fn outcome(&self, address: &Address, status: u16, body: &[u8]) -> Result<Value, RegistryFailure> {
        let (url, option) = (&address.url, self.option);
        let json = match serde_json::from_slice::<Value>(body) {
            Ok(json) if (200..300).contains(&status) => return Ok(json),
            Err(_) if status == 204 => return Ok(Value::Null),
            json => json.unwrap_or_default(),
        };
        let message = match (status, json["message"].as_str()) {
            (401, _) if address.user.is_some() => format!("the schema registry at {url} refuses the user's name or password"),
            (401, _) => format!(
                "the schema registry at {url} needs a login. Set basic.auth.user.info=NAME:PASSWORD in the client's properties \
                 file, or put NAME:PASSWORD@ before the host"
            ),
            (_, Some(message)) => one_line(message),
            (400, None) if !url.has_tls => {
                format!("{url} answers with HTTP status 400. If it needs TLS, begin {option} with https://")
            }
            (_, None) => format!("{url} answers with HTTP status {status}, and not as a schema registry does. Check {option}"),
        };
        Err(RegistryFailure { status: Some(status), code: json["error_code"].as_u64().unwrap_or(0), message })
    }
}

impl Address {
    /// Runs an exchange. If it is slow, a notice names the address meanwhile.
    fn reporting<T>(&self, listener: &Listener, exchange: impl FnOnce() -> T) -> T {
        std::thread::scope(|scope| {
            let (_running, ended) = mpsc::channel::<()>();
            // Without the thread, only the report is missing.
            let _ = std::thread::Builder::new().spawn_scoped(scope, move || {
                if ended.recv_timeout(SILENT_MAX) == Err(RecvTimeoutError::Timeout) {
                    self.report.call_once(|| listener.tell(&Notice::SlowRegistry(self.url.to_string())));
                }
            });
            exchange()
        })
    }

    /// The user in the URL replaces `user`.
    fn parse(text: &str, user: Option<&str>) -> Option<Address> {
        let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
        let has_tls = scheme.eq_ignore_ascii_case("https");
        let (own, rest) = rest.rsplit_once('@').map_or((None, rest), |(own, rest)| (Some(decode(own)), rest));
        let url = Url::parse(has_tls, &format!("//{rest}")).ok().filter(|_| has_tls || scheme.eq_ignore_ascii_case("http"))?;
        Some(Address { url, user: own.or_else(|| user.map(str::to_owned)), report: Once::new() })
    }
}

fn one_line(message: &str) -> String {
    message.chars().take(MESSAGE_CHARS_MAX).map(|letter| if letter.is_control() { ' ' } else { letter }).collect()
}
