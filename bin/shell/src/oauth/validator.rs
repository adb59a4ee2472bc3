//! [`Validator`]: checks the OAuth tokens of one listener against the OAuth server's public keys. A background thread keeps
//! these keys up to date.
//!
//! A background thread fetches the OAuth server's public keys regularly. It also fetches them when a client logs in with a
//! token that names an unknown key; that login waits for the result. The thread pauses at least [`JWKS_PAUSE_MS_MIN`] between
//! two fetches, unless `sasl.oauthbearer.jwks.endpoint.refresh.ms` is shorter. If a fetch fails, the broker keeps the old keys.
//!
//! Source: Kafka `RefreshingHttpsJwks`. Unlike Kafka, Ottla starts even if the OAuth server is down. And after the OAuth server
//! rotates its keys, Ottla does not reject the first login with a new key: it fetches that key first.

use super::KeySource;
use super::keys::Keys;
use super::limits::JWKS_PAUSE_MS_MIN;
use super::source::web_client;
use super::token::{ClaimRules, UNKNOWN_KEY, signed_claims};
use crate::configuration::ListenerSettings;
use ottla_core::security::sasl::{BearerValidator, BearerVerdict};
use ottla_core::security::{Identity, Proof};
use ottla_core::time::WallTime;
use slog::{Logger, info, warn};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Milliseconds between two regular fetches at least, whatever the setting says.
const REFRESH_MS_MIN: u64 = 100;

/// The OAuth settings of a listener.
#[derive(Clone, Debug)]
pub struct OAuthSettings {
    /// The place of the keys.
    pub source: KeySource,
    /// `sasl.oauthbearer.jwks.endpoint.refresh.ms`.
    pub refresh_ms: u64,
    /// The demands on a token.
    pub rules: ClaimRules,
}

/// The state that connections share with the fetching thread.
#[derive(Debug)]
pub(super) struct Validator {
    rules: ClaimRules,
    pause: Duration,
    state: Mutex<State>,
    demand: Condvar,
}

#[derive(Debug)]
struct State {
    keys: Arc<Keys>,
    /// The end of the last fetch; `None` while a fetch is due or under way.
    fetched: Option<Instant>,
}

/// Starts the validator of a listener. The listener's trust store and the system's authorities vouch for an `https:` server.
///
/// # Errors
/// A sentence: the file has no keys, or the trust store is unreadable.
pub fn start(oauth: OAuthSettings, listener: &ListenerSettings, log: &Logger) -> Result<Arc<dyn BearerValidator>, String> {
    if oauth.source.is_exposed() {
        warn!(
            log,
            "the OAuth keys come from {} without TLS, so an attacker on the network can log in as any user; use https",
            oauth.source
        );
    }
    let is_https = matches!(&oauth.source, KeySource::Web(url) if url.has_tls);
    let tls = is_https.then(|| web_client(listener)).transpose().map_err(|reason| format!("{reason}."))?;
    Ok(Validator::start(oauth, tls, Duration::from_millis(JWKS_PAUSE_MS_MIN), log.clone())?)
}

impl OAuthSettings {
    /// The sentence with which a broker would refuse the file of keys.
    pub fn file_fault(&self) -> Option<String> {
        keys_of_file(&self.source).err()
    }
}

/// `None` if the keys come from a server.
fn keys_of_file(source: &KeySource) -> Result<Option<Keys>, String> {
    let usable = |keys: Keys| if keys.len() > 0 { Ok(keys) } else { Err("it has no RSA or EC key for signatures".to_string()) };
    let keys = matches!(source, KeySource::File(_)).then(|| source.load(None).and_then(usable)).transpose();
    keys.map_err(|why| format!("sasl.oauthbearer.jwks.endpoint.url: the broker can't use {source}: {why}."))
}

impl Validator {
    pub(super) fn start(
        oauth: OAuthSettings,
        tls: Option<Arc<rustls::ClientConfig>>,
        pause: Duration,
        log: Logger,
    ) -> Result<Arc<Validator>, String> {
        let OAuthSettings { source, refresh_ms, rules } = oauth;
        let mut state = State { keys: Arc::default(), fetched: None };
        if let Some(keys) = keys_of_file(&source)? {
            state = State { keys: Arc::new(keys), fetched: Some(Instant::now()) };
        }
        let validator = Arc::new(Validator { rules, pause, state: Mutex::new(state), demand: Condvar::new() });
        let (shared, refresh) = (validator.clone(), Duration::from_millis(refresh_ms.max(REFRESH_MS_MIN)));
        let keep_fresh = move || {
            let (mut wait, mut is_announced) = (refresh, false);
            // The thread ends after the listener.
            while Arc::strong_count(&shared) > 1 {
                let waited = shared.demand.wait_timeout_while(shared.state(), wait, |state| state.fetched.is_some());
                waited.unwrap_or_else(PoisonError::into_inner).0.fetched = None;
                let loaded = source.load(tls.as_ref());
                match &loaded {
                    Ok(keys) if keys.len() == 0 => {
                        warn!(log, "OAuth logins fail: {} has no RSA or EC key for signatures", source)
                    }
                    Ok(keys) if !is_announced => info!(log, "the broker has loaded {} OAuth keys from {}", keys.len(), source),
                    Ok(_) => {}
                    Err(why) => {
                        warn!(log, "the broker can't load the OAuth keys from {}, and keeps those it has: {}", source, why)
                    }
                }
                (wait, is_announced) = if loaded.is_ok() { (refresh, true) } else { (pause.min(refresh), false) };
                let mut state = shared.state();
                state.fetched = Some(Instant::now());
                loaded.into_iter().for_each(|keys| state.keys = Arc::new(keys));
            }
        };
        let thread = std::thread::Builder::new().name("oauth-keys".to_string()).spawn(keep_fresh);
        thread.map(|_| validator).map_err(|error| format!("The thread for OAuth keys can't start: {error}."))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ClaimRules {
    /// The identity that a token proves, and the end of its session. The error is for the broker's logs.
    pub(super) fn check(&self, token: &str, keys: &Keys, now: WallTime) -> Result<(Identity, WallTime), &'static str> {
        let login = self.login(&signed_claims(token, keys)?, now.0)?;
        Ok((Identity { groups: login.groups, ..Identity::user(&login.user, Proof::Sasl) }, WallTime(login.until_ms)))
    }
}

impl BearerValidator for Validator {
    fn validate(&self, token: &str, now: WallTime) -> BearerVerdict {
        let keys = self.state().keys.clone();
        match self.rules.check(token, &keys, now) {
            Ok((identity, expiry)) => BearerVerdict::Valid(identity, expiry),
            Err(UNKNOWN_KEY) => {
                let mut state = self.state();
                if !Arc::ptr_eq(&keys, &state.keys) {
                    return BearerVerdict::Pending;
                }
                if state.fetched.is_some_and(|fetched| fetched.elapsed() < self.pause) {
                    return BearerVerdict::Invalid(if keys.len() == 0 { "the broker has no OAuth keys" } else { UNKNOWN_KEY });
                }
                state.fetched = None;
                self.demand.notify_one();
                BearerVerdict::Pending
            }
            Err(reason) => BearerVerdict::Invalid(reason),
        }
    }
}
