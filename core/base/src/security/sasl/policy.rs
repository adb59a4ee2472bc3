//! [`Policy`]: the SASL settings of one listener.

use super::{BearerValidator, PlainUsers};
use crate::security::ScramMechanism;
use std::sync::Arc;

/// A SASL mechanism that Ottla has.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mechanism {
    /// A name and a password.
    Plain,
    /// A proof that the client knows a password.
    Scram(ScramMechanism),
    /// A token of an OAuth server.
    OAuthBearer,
}

/// A mechanism with the means to check a login.
#[derive(Clone, Debug)]
pub enum Method {
    /// The users come from the broker's configuration.
    Plain(PlainUsers),
    /// The users come from the controller's log.
    Scram(ScramMechanism),
    /// The host checks the tokens.
    OAuthBearer(Arc<dyn BearerValidator>),
}

/// One entry of `sasl.enabled.mechanisms`.
#[derive(Clone, Debug)]
pub struct Offer {
    /// The mechanism.
    pub method: Method,
    /// `connections.max.reauth.ms`; `None` if a session lasts as long as its credential.
    pub session_ms_max: Option<u64>,
}

/// How the clients of a listener log in.
#[derive(Clone, Debug)]
pub struct Policy {
    /// The listener's name, for the logs.
    pub listener: String,
    /// The mechanisms, in the order in which a handshake lists them.
    pub offers: Vec<Offer>,
    /// `sasl.server.max.receive.size`. [`crate::limits::SASL_FRAME_BYTES_MAX`] applies if that is smaller.
    pub frame_bytes_max: usize,
    /// `connection.failed.authentication.delay.ms`.
    pub failure_delay_ms: u64,
}

impl Mechanism {
    /// All of them.
    pub const ALL: [Mechanism; 4] = [
        Mechanism::Plain,
        Mechanism::Scram(ScramMechanism::Sha256),
        Mechanism::Scram(ScramMechanism::Sha512),
        Mechanism::OAuthBearer,
    ];

    /// The mechanism with exactly this name.
    #[must_use]
    pub fn of_name(name: &str) -> Option<Mechanism> {
        Self::ALL.into_iter().find(|mechanism| mechanism.name() == name)
    }

    /// Its name in SASL.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Mechanism::Plain => "PLAIN",
            Mechanism::Scram(scram) => scram.name(),
            Mechanism::OAuthBearer => "OAUTHBEARER",
        }
    }
}

impl Offer {
    /// The name of its mechanism.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self.method {
            Method::Plain(_) => Mechanism::Plain.name(),
            Method::Scram(scram) => scram.name(),
            Method::OAuthBearer(_) => Mechanism::OAuthBearer.name(),
        }
    }
}
