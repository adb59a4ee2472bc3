//! [`Reception`]: the state that all network threads share to accept and authenticate clients. It has the SASL settings, the
//! credentials, the quotas of new connections, and the loggers for logins. A thread uses this state only while a connection opens
//! or logs in, or asks the schema registry.

mod passwords;

pub use passwords::Passwords;

use crate::arrivals::Arrivals;
use crate::complaints::Complaints;
use crate::limits::{AUDITED_FAILURES_MAX, LOGIN_POOL_BYTES_MAX};
use crate::schema_check::{SchemaDirectory, SchemaUse};
use crate::secret::{Purpose, Secret};
use core::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use ottla_core::ids::ListenerId;
use ottla_core::security::sasl::{Attempt, Keyring, Policy, Session};
use ottla_core::security::{Logins, TokenKey};
use ottla_core::time::Instant;
use slog::{Logger, info, warn};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

/// Milliseconds for which [`AUDITED_FAILURES_MAX`] holds.
const AUDIT_PERIOD_MS: u64 = 60_000;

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
    /// The credentials in that keyring.
    credentials: Mutex<Option<Arc<Logins>>>,
    /// Bytes that connections without a login hold beyond their own share.
    pool_bytes: AtomicUsize,
    arrivals: Mutex<Arrivals>,
    complaints: Mutex<Complaints>,
    /// The time of the first failed login of this period, and the number of failed logins since.
    recent_failures: Mutex<Option<(Instant, u64)>>,
    logins: AtomicU64,
    failures: AtomicU64,
    log: Logger,
    audit: Logger,
    /// The schema registry, once the host has started it.
    pub(crate) schemas: OnceLock<Box<dyn SchemaDirectory>>,
}

impl Reception {
    /// The caller passes a secret, random `seed`.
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
            credentials: Mutex::default(),
            pool_bytes: AtomicUsize::new(0),
            complaints: Mutex::default(),
            recent_failures: Mutex::default(),
            logins: AtomicU64::new(0),
            failures: AtomicU64::new(0),
            log,
            audit,
            schemas: OnceLock::new(),
        }
    }

    /// Takes over the core's credentials.
    pub fn learn_logins(&self, logins: Arc<Logins>) {
        if !self.settings.policies.is_empty() {
            *locked(&self.credentials) = Some(logins.clone());
            let keyring = Keyring::new(logins, self.settings.token_key.clone(), self.decoy_key, self.keyring().as_deref());
            *locked(&self.keyring) = Some(Arc::new(keyring));
        }
    }

    /// Whether the schemas are registered; `None` if the registry can't tell.
    pub(crate) async fn look_up_schemas(&self, uses: Vec<SchemaUse>) -> Option<Vec<bool>> {
        if uses.is_empty() {
            return Some(Vec::new());
        }
        let (answer, answered) = futures_channel::oneshot::channel();
        self.schemas.get()?.look_up(uses, answer);
        answered.await.ok()
    }

    /// The session of a new connection; `None` on a listener without SASL.
    pub(crate) fn session(&self, listener: ListenerId, now: Instant) -> Option<Session> {
        let policy = self.settings.policies.get(&listener)?.clone();
        Some(Session::new(policy, self.nonce(), now))
    }

    fn nonce(&self) -> [u8; 32] {
        let number = self.sessions.fetch_add(1, Ordering::Relaxed);
        self.random.proof(Purpose::Login, &[&number.to_le_bytes()])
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
                if self.count_failure(now) <= AUDITED_FAILURES_MAX {
                    info!(self.audit, "failed login"; "reason" => reason, "listener" => listener, "address" => address,
                        "mechanism" => mechanism, "user" => user);
                }
                if let Some(left_out) = locked(&self.complaints).next(now, &format!("{user} {address} {reason}")) {
                    let more = if left_out > 0 { format!(" ({left_out} more before)") } else { String::new() };
                    warn!(self.log, "a client failed to log in: {}{}", reason, more;
                        "listener" => listener, "address" => address, "mechanism" => mechanism, "user" => user);
                }
            }
        }
    }

    /// Returns the number of this failed login in its period.
    fn count_failure(&self, now: Instant) -> u64 {
        self.sum_up_failures(now);
        let mut recent = locked(&self.recent_failures);
        let (_, count) = recent.get_or_insert((now, 0));
        *count += 1;
        *count
    }

    /// Ends the period if it is over, and tells the audit log how many failed logins it has left out.
    pub(crate) fn sum_up_failures(&self, now: Instant) {
        let ended = locked(&self.recent_failures).take_if(|(since, _)| now >= since.plus_ms(AUDIT_PERIOD_MS));
        if let Some((_, count)) = ended.filter(|(_, count)| *count > AUDITED_FAILURES_MAX) {
            warn!(self.audit, "the audit log left out failed logins, because one minute had too many"; "dropped" => count - AUDITED_FAILURES_MAX);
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

#[cfg(test)]
mod tests {
    use super::*;
    use slog::{Discard, Drain, KV, Key, OwnedKVList, Record, Serializer, o};

    /// Keeps the values of each line.
    struct Lines(Arc<Mutex<Vec<String>>>);
    struct Line(String);

    impl Serializer for Line {
        fn emit_arguments(&mut self, key: Key, value: &core::fmt::Arguments<'_>) -> slog::Result {
            self.0 += &format!("{key}={value};");
            Ok(())
        }
    }

    impl Drain for Lines {
        type Ok = ();
        type Err = slog::Never;

        fn log(&self, record: &Record<'_>, _: &OwnedKVList) -> Result<(), slog::Never> {
            let mut line = Line(String::new());
            record.kv().serialize(record, &mut line).expect("a string has room");
            locked(&self.0).push(line.0);
            Ok(())
        }
    }

    #[test]
    fn the_audit_log_gets_few_failed_logins_and_the_number_of_the_others() {
        let lines = Arc::new(Mutex::default());
        let (log, audit) = (Logger::root(Discard, o!()), Logger::root(Lines(Arc::clone(&lines)), o!()));
        let reception = Reception::new(ReceptionSettings::default(), [0; 4], log, audit);
        let attempt = Attempt { user: "eve".into(), mechanism: "PLAIN".into(), outcome: Err("the password is wrong") };
        let fail = |ms| reception.record(&attempt, "A", "10.0.0.1", Instant(0).plus_ms(ms));
        (0..AUDITED_FAILURES_MAX + 7).for_each(fail);
        reception.sum_up_failures(Instant(0).plus_ms(AUDIT_PERIOD_MS - 1));
        assert_eq!(locked(&lines).drain(..).count() as u64, AUDITED_FAILURES_MAX);
        fail(AUDIT_PERIOD_MS);
        let lines = locked(&lines);
        assert!(lines.len() == 2 && lines[0] == "dropped=7;" && lines[1].contains("user=eve"), "{lines:?}");
    }
}
