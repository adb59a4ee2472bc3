//! [`Reception`]: the things that all threads with client connections share to let clients in: SASL settings, credentials, quotas of
//! new connections, and the logs of logins.
//!
//! A thread comes here only while a connection opens or logs in. Requests never do.

use crate::arrivals::Arrivals;
use crate::complaints::Complaints;
use crate::limits::LOGIN_POOL_BYTES_MAX;
use crate::secret::{Purpose, Secret};
use core::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use ottla_core::ids::ListenerId;
use ottla_core::security::sasl::{Attempt, Keyring, Policy, Session};
use ottla_core::security::{Logins, TokenKey};
use ottla_core::time::Instant;
use slog::{Logger, info, warn};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The settings of logins and new connections.
#[derive(Clone, Debug, Default)]
pub struct ReceptionSettings {
    /// The listeners with SASL. The controllers' listener has the id after those for clients.
    pub policies: BTreeMap<ListenerId, Arc<Policy>>,
    /// `delegation.token.secret.key`.
    pub token_key: Option<TokenKey>,
    /// `max.connection.creation.rate`: new connections per second on all listeners for clients.
    pub rate: Option<u32>,
    /// The same for single listeners.
    pub listener_rates: BTreeMap<ListenerId, u32>,
}

/// The shared state of a broker's logins.
pub struct Reception {
    settings: ReceptionSettings,
    /// The source of nonces.
    random: Secret,
    sessions: AtomicU64,
    decoy_key: [u8; 32],
    /// `None` until the core has sent the first credentials.
    keyring: Mutex<Option<Arc<Keyring>>>,
    /// Bytes that connections without a login hold beyond their own share.
    pool_bytes: AtomicUsize,
    arrivals: Mutex<Arrivals>,
    complaints: Mutex<Complaints>,
    logins: AtomicU64,
    failures: AtomicU64,
    log: Logger,
    audit: Logger,
}

impl Reception {
    /// Nobody must be able to guess `seed`.
    #[must_use]
    pub fn new(settings: ReceptionSettings, seed: [u64; 4], log: Logger, audit: Logger) -> Reception {
        let random = Secret::of_seed(seed);
        Reception {
            decoy_key: random.proof(Purpose::Decoy, &[]),
            arrivals: Mutex::new(Arrivals::new(settings.rate, &settings.listener_rates)),
            settings,
            random,
            sessions: AtomicU64::new(0),
            keyring: Mutex::default(),
            pool_bytes: AtomicUsize::new(0),
            complaints: Mutex::default(),
            logins: AtomicU64::new(0),
            failures: AtomicU64::new(0),
            log,
            audit,
        }
    }

    /// Takes over the core's credentials.
    pub fn learn_logins(&self, logins: Arc<Logins>) {
        if !self.settings.policies.is_empty() {
            let keyring = Keyring::new(logins, self.settings.token_key.clone(), self.decoy_key, self.keyring().as_deref());
            *locked(&self.keyring) = Some(Arc::new(keyring));
        }
    }

    /// The session of a new connection; `None` on a listener without SASL.
    pub(crate) fn session(&self, listener: ListenerId, now: Instant) -> Option<Session> {
        let policy = self.settings.policies.get(&listener)?.clone();
        let number = self.sessions.fetch_add(1, Ordering::Relaxed);
        Some(Session::new(policy, self.random.proof(Purpose::Login, &[&number.to_le_bytes()]), now))
    }

    pub(crate) fn keyring(&self) -> Option<Arc<Keyring>> {
        locked(&self.keyring).clone()
    }

    pub(crate) fn arrivals(&self) -> MutexGuard<'_, Arrivals> {
        locked(&self.arrivals)
    }

    /// Replaces one connection's part of the pool. Returns whether that is allowed; if not, its part is 0 from now on.
    pub(crate) fn share_pool(&self, before: usize, after: usize) -> bool {
        let replace = |sum: usize| Some(sum - before + after).filter(|sum| after <= before || *sum <= LOGIN_POOL_BYTES_MAX);
        let fits = before == after || self.pool_bytes.fetch_update(Ordering::Relaxed, Ordering::Relaxed, replace).is_ok();
        if !fits {
            self.pool_bytes.fetch_sub(before, Ordering::Relaxed);
        }
        fits
    }

    /// Counts and logs a login.
    pub(crate) fn record(&self, attempt: &Attempt, listener: &str, address: &str, now: Instant) {
        let Attempt { user, mechanism, outcome } = attempt;
        match outcome {
            Ok(identity) => {
                self.logins.fetch_add(1, Ordering::Relaxed);
                info!(self.audit, "login"; "listener" => listener, "address" => address, "mechanism" => mechanism,
                    "principal" => &identity.principal, "user" => user);
            }
            Err(reason) => {
                self.failures.fetch_add(1, Ordering::Relaxed);
                info!(self.audit, "failed login"; "reason" => reason, "listener" => listener, "address" => address,
                    "mechanism" => mechanism, "user" => user);
                if let Some(left_out) = locked(&self.complaints).next(now, &format!("{user} {address} {reason}")) {
                    let more = if left_out > 0 { format!(" ({left_out} more before)") } else { String::new() };
                    warn!(self.log, "a client failed to log in: {}{}", reason, more;
                        "listener" => listener, "address" => address, "mechanism" => mechanism, "user" => user);
                }
            }
        }
    }

    /// The numbers of successful and of failed logins.
    pub(crate) fn counts(&self) -> (u64, u64) {
        (self.logins.load(Ordering::Relaxed), self.failures.load(Ordering::Relaxed))
    }
}

impl Default for Reception {
    /// For listeners without SASL and quotas.
    fn default() -> Reception {
        let nowhere = || Logger::root(slog::Discard, slog::o!());
        Reception::new(ReceptionSettings::default(), [0; 4], nowhere(), nowhere())
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
