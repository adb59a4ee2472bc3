//! [`Passwords`]: checks a name and a password that a user has typed into the console, and signs the session cookies of such
//! users.
//!
//! The console checks a password by playing the client's side of a SASL login against a [`Session`]. So logins to the console and
//! to the Kafka listeners share their code, their metrics and their audit log. The console tries every SASL mechanism with
//! passwords, even for an unknown user. So the time that a login takes does not reveal whether the user exists.

use super::{Reception, locked};
use crate::secret::{Purpose, Secret};
use bytes::Bytes;
use ottla_core::protocol::encode_request;
use ottla_core::protocol::messages::sasl_handshake::SaslHandshakeRequest;
use ottla_core::security::Identity;
use ottla_core::security::sasl::{Attempt, Keyring, Method, Offer, Policy, ScramClient, Session, Step};
use ottla_core::time::Now;
use std::sync::Arc;

/// The listener's name in the logs of logins.
const LISTENER: &str = "console";

/// The password logins of a broker's listeners for clients. Usable from any thread.
pub struct Passwords {
    reception: Arc<Reception>,
    /// One policy for each mechanism of each listener.
    policies: Vec<Arc<Policy>>,
    secret: Secret,
}

impl Passwords {
    /// The first `listeners` listeners are those for clients.
    pub(crate) fn new(reception: Arc<Reception>, listeners: usize, secret: Secret) -> Passwords {
        let mut policies: Vec<Arc<Policy>> = Vec::new();
        for (_, policy) in reception.settings.policies.iter().filter(|(id, _)| usize::from(id.0) < listeners) {
            for offer in &policy.offers {
                let is_new = match offer.method {
                    Method::Plain(_) => true,
                    Method::Scram(_) => !policies.iter().any(|known| known.offers[0].name() == offer.name()),
                    Method::OAuthBearer(_) => false,
                };
                if is_new {
                    policies.push(Arc::new(Policy { offers: vec![offer.clone()], ..Policy::clone(policy) }));
                }
            }
        }
        Passwords { reception, policies, secret }
    }

    /// Whether a listener has a mechanism with passwords.
    #[must_use]
    pub fn exist(&self) -> bool {
        !self.policies.is_empty()
    }

    /// Whether the broker knows the cluster's users. It does not while it starts.
    #[must_use]
    pub fn are_ready(&self) -> bool {
        self.reception.keyring().is_some()
    }

    /// Milliseconds for which the caller holds back the answer to a wrong password.
    #[must_use]
    pub fn failure_delay_ms(&self) -> u64 {
        self.policies.iter().map(|policy| policy.failure_delay_ms).max().unwrap_or_default()
    }

    /// The user with this name and password. Counts and logs the login. Takes milliseconds.
    #[must_use]
    pub fn check(&self, user: &str, password: &str, address: &str, now: Now) -> Option<Arc<Identity>> {
        let keyring = self.reception.keyring()?;
        let attempts: Vec<Attempt> =
            self.policies.iter().filter_map(|policy| self.attempt(policy, &keyring, user, password, now)).collect();
        // Other mechanisms only report that they do not know the user.
        let telling = |attempt: &Attempt| (attempt.outcome.is_err(), attempt.outcome != Err("the password is wrong"));
        let attempt = attempts.into_iter().min_by_key(telling)?;
        self.reception.record(&attempt, LISTENER, address, now.monotonic);
        attempt.outcome.ok()
    }

    /// Signs a text for a user. All brokers give the same seal, until the user's password changes. `plain` has the user's passwords in the
    /// settings of PLAIN. `None` if the user has no password at all.
    #[must_use]
    pub fn seal(&self, user: &str, plain: &[&str], text: &[u8]) -> Option<[u8; 32]> {
        let logins = locked(&self.reception.credentials).clone()?;
        let mut keys: Vec<&[u8]> = plain.iter().map(|password| password.as_bytes()).collect();
        keys.extend(logins.users.get(user).into_iter().flatten().map(|(_, credential)| &credential.server_key[..]));
        // Without a key that the token's reader lacks, it could test guesses of the password against the seal.
        let shared = logins.decoy_key.as_ref().filter(|_| logins.users.contains_key(user));
        let secret = if self.secret.is_none() && shared.is_none() { &self.reception.random } else { &self.secret };
        let parts = [&[user.as_bytes(), text, shared.map_or(&[][..], |key| key)], &keys[..]].concat();
        (!keys.is_empty()).then(|| secret.proof(Purpose::Session, &parts))
    }

    fn attempt(&self, policy: &Arc<Policy>, keyring: &Keyring, user: &str, password: &str, now: Now) -> Option<Attempt> {
        let offer: &Offer = policy.offers.first()?;
        let mut session = Session::new(policy.clone(), self.reception.nonce(), now.monotonic);
        let mut say = |message: Vec<u8>| session.step(&Bytes::from(message), now, Some(keyring));
        // After version 0 of the handshake, the messages of a mechanism have no headers.
        say(encode_request(&SaslHandshakeRequest { mechanism: offer.name().into() }, 0, 0, LISTENER).concat());
        match offer.method {
            Method::Scram(mechanism) => {
                let client = ScramClient::new(mechanism, user, self.reception.nonce().first_chunk()?);
                if let Step::Answer(challenge) = say(client.first_message()) {
                    say(client.final_message(password, &challenge.concat()).ok()?.0);
                }
            }
            // A NUL in the name or the password makes the message malformed.
            Method::Plain(_) => drop(say(format!("\0{user}\0{password}").into_bytes())),
            Method::OAuthBearer(_) => {}
        }
        session.take_attempt()
    }
}
