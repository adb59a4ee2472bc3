//! [`Session`]: the logins of one connection. It reads the connection's frames until the client has proved who it is.
//!
//! ```text
//! ApiVersions, optional ─► SaslHandshake ─► messages of the mechanism ─► logged in ─► SaslHandshake again (KIP-368)
//! ```
//!
//! With SaslHandshake version 1, the client sends each SASL message in a SaslAuthenticate request. With version 0, it sends the
//! messages without a Kafka header.
//! - Before the first login, the broker serves only ApiVersions, at most [`SASL_API_VERSIONS_MAX`] times. Apart from the SASL
//!   requests, it decodes no other request body.
//! - The broker serves no request during a re-authentication, after a failed login, or after the session has expired.
//! - A re-authentication must use the mechanism and the principal of the first login.
//!
//! Source: KIP-43, KIP-152, KIP-368; Kafka `SaslServerAuthenticator`. Kafka answers any request in the middle of a login with
//! ILLEGAL_SASL_STATE before it closes. Ottla does so only for SaslHandshake and ApiVersions.

use super::exchange::{Denial, Exchange, Turn, loggable};
use super::{Keyring, Policy};
use crate::limits::{SASL_API_VERSIONS_MAX, SASL_FRAME_BYTES_MAX, SASL_LOGIN_INTERVAL_MS_MIN, SASL_LOGIN_MS_MAX};
use crate::protocol::messages::api_versions::ApiVersionsResponse;
use crate::protocol::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use crate::protocol::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use crate::protocol::{ApiKey, Bytes, ErrorCode, Message, Reader, RequestHeader, encode_response};
use crate::security::{Identity, ScramMechanism};
use crate::time::{Instant, Now};
use core::fmt;
use std::sync::Arc;

const NOT_LOGGED_IN: &str = "it sent a request without a SASL login; check its security.protocol";
const MALFORMED: &str = "malformed SASL request";

/// The state of one connection.
pub struct Session {
    policy: Arc<Policy>,
    /// Secret, and different for each login.
    random: Vec<u8>,
    stage: Stage,
    /// When the present or last login began.
    began: Instant,
    /// The outcome of the last successful login.
    grant: Option<Grant>,
    attempt: Option<Attempt>,
}

enum Stage {
    /// With the number of ApiVersions requests, and the version of the last one.
    BeforeHandshake(usize, i16),
    /// With a place in the policy's offers.
    Exchanging {
        offer: usize,
        is_bare: bool,
        exchange: Exchange,
    },
    LoggedIn,
    Failed,
}

struct Grant {
    identity: Arc<Identity>,
    offer: usize,
    expiry: Option<Instant>,
    is_renewed: bool,
}

/// The fate of a frame.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step {
    /// The frame is a request for the broker.
    Pass,
    /// The credentials have not arrived. Offer the same frame again later.
    Wait,
    /// Send this frame, without its size field.
    Answer(Vec<Bytes>),
    /// The login has failed. After [`Policy::failure_delay_ms`], send this frame, if there is one, and close.
    Refuse(Option<Vec<Bytes>>),
    /// Close the connection for this reason.
    Close(&'static str),
}

/// A finished login, for the logs. Its texts are short and have no control characters.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Attempt {
    /// The user or token id that the client named; may be empty.
    pub user: String,
    /// The mechanism that it asked for.
    pub mechanism: String,
    /// Its identity, or why the login failed.
    pub outcome: Result<Arc<Identity>, &'static str>,
}

impl Session {
    /// The session of a new connection. Nobody must be able to guess `random`, and no other session may have it.
    #[must_use]
    pub fn new(policy: Arc<Policy>, random: [u8; 32], now: Instant) -> Session {
        Session { policy, random: random.to_vec(), stage: Stage::BeforeHandshake(0, 0), began: now, grant: None, attempt: None }
    }

    /// The listener's settings.
    #[must_use]
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// The client's identity; `None` before its first login.
    #[must_use]
    pub fn identity(&self) -> Option<&Arc<Identity>> {
        self.grant.as_ref().map(|grant| &grant.identity)
    }

    /// Bytes of a frame during a login.
    #[must_use]
    pub fn frame_bytes_max(&self) -> usize {
        self.policy.frame_bytes_max.min(SASL_FRAME_BYTES_MAX)
    }

    /// Bytes of memory that the client's earlier messages take.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        if let Stage::Exchanging { exchange, .. } = &self.stage { exchange.held_bytes() } else { 0 }
    }

    /// Whether a login has taken longer than [`SASL_LOGIN_MS_MAX`].
    #[must_use]
    pub fn is_overdue(&self, now: Instant) -> bool {
        !matches!(self.stage, Stage::LoggedIn) && now > self.began.plus_ms(SASL_LOGIN_MS_MAX)
    }

    /// Whether the frame is an ordinary request of a client that is logged in. It needs no [`Session::step`].
    #[must_use]
    pub fn lets_pass(&self, frame: &[u8], now: Instant) -> bool {
        let is_live = |grant: &Grant| grant.expiry.is_none_or(|expiry| now < expiry);
        matches!(self.stage, Stage::LoggedIn) && self.grant.as_ref().is_some_and(is_live) && !self.begins_again(frame, now)
    }

    /// Takes the connection's next frame. `keyring` is `None` while the broker starts.
    pub fn step(&mut self, frame: &Bytes, now: Now, keyring: Option<&Keyring>) -> Step {
        if self.lets_pass(frame, now.monotonic) {
            return Step::Pass;
        }
        let step = match (&self.stage, key_of(frame)) {
            (Stage::Failed, _) => Step::Close("its login has failed"),
            (Stage::LoggedIn, _) if !self.begins_again(frame, now.monotonic) => Step::Close("its SASL session has expired"),
            _ if frame.len() > self.frame_bytes_max() => Step::Close("its SASL request is too large"),
            (Stage::LoggedIn, _) => {
                self.began = now.monotonic;
                self.handshake(frame)
            }
            (Stage::BeforeHandshake(count, last), Some((ApiKey::ApiVersions, version))) => {
                // A client asks again only after an error, with a lower version.
                if *count == 0 || *count < SASL_API_VERSIONS_MAX && version < *last {
                    self.stage = Stage::BeforeHandshake(count + 1, version);
                    Step::Pass
                } else {
                    Step::Close("it repeats ApiVersions before its SASL login")
                }
            }
            (Stage::BeforeHandshake(..), Some((ApiKey::SaslHandshake, _))) => self.handshake(frame),
            (Stage::Exchanging { is_bare: true, .. }, _) => self.exchange(frame, None, now, keyring),
            (Stage::Exchanging { .. }, Some((ApiKey::SaslAuthenticate, _))) => match decode::<SaslAuthenticateRequest>(frame) {
                Some((header, request)) => self.exchange(&request.auth_bytes, Some(&header), now, keyring),
                None => Step::Close(MALFORMED),
            },
            (Stage::Exchanging { .. }, Some((ApiKey::SaslHandshake | ApiKey::ApiVersions, _))) => out_of_turn(frame),
            (Stage::BeforeHandshake(..) | Stage::Exchanging { .. }, _) => Step::Close(NOT_LOGGED_IN),
        };
        if matches!(step, Step::Refuse(_) | Step::Close(_)) {
            self.stage = Stage::Failed;
        }
        step
    }

    /// The login that the last step has finished.
    pub fn take_attempt(&mut self) -> Option<Attempt> {
        self.attempt.take()
    }

    /// Whether a frame after a login begins another one. The broker answers other handshakes with ILLEGAL_SASL_STATE.
    fn begins_again(&self, frame: &[u8], now: Instant) -> bool {
        let is_due = |grant: &Grant| !grant.is_renewed || now >= self.began.plus_ms(SASL_LOGIN_INTERVAL_MS_MIN);
        self.grant.as_ref().is_some_and(|grant| grant.expiry.is_some() && is_due(grant))
            && matches!(key_of(frame), Some((ApiKey::SaslHandshake, _)))
    }

    fn handshake(&mut self, frame: &Bytes) -> Step {
        let Some((header, request)) = decode::<SaslHandshakeRequest>(frame) else { return Step::Close(MALFORMED) };
        let mechanisms = self.policy.offers.iter().map(|offer| offer.name().into()).collect();
        let Some(offer) = self.policy.offers.iter().position(|offer| request.mechanism == offer.name()) else {
            let outcome = Err("the mechanism is not in sasl.enabled.mechanisms");
            self.attempt = Some(Attempt { user: String::new(), mechanism: loggable(&request.mechanism), outcome });
            let error_code = ErrorCode::UnsupportedSaslMechanism.code();
            return Step::Refuse(Some(answer(&header, &SaslHandshakeResponse { error_code, mechanisms })));
        };
        self.random = ScramMechanism::Sha256.hmac(&self.random, b"next login");
        self.stage = Stage::Exchanging { offer, is_bare: header.api_version == 0, exchange: Exchange::default() };
        Step::Answer(answer(&header, &SaslHandshakeResponse { error_code: 0, mechanisms }))
    }

    /// Takes a message of the mechanism; `header` is `None` for a bare one.
    fn exchange(&mut self, message: &[u8], header: Option<&RequestHeader>, now: Now, keyring: Option<&Keyring>) -> Step {
        let Stage::Exchanging { offer: place, exchange, .. } = &mut self.stage else { return Step::Close(NOT_LOGGED_IN) };
        let (place, offer) = (*place, &self.policy.offers[*place]);
        let turn = match &self.grant {
            Some(grant) if grant.offer != place => other_mechanism(offer.name(), self.policy.offers[grant.offer].name()),
            grant => {
                let random = ScramMechanism::Sha256.hmac(&self.random, b"nonce");
                same_principal(grant.as_ref(), exchange.turn(&offer.method, message, keyring, &random, now.wall))
            }
        };
        let attempt = |outcome| Attempt { user: exchange.user.clone(), mechanism: offer.name().to_string(), outcome };
        match turn {
            Turn::Wait => Step::Wait,
            Turn::Challenge(challenge) => go_on(header, challenge, 0),
            Turn::LastChallenge(challenge, reason) => {
                self.attempt = Some(attempt(Err(reason)));
                go_on(header, challenge, 0)
            }
            Turn::Admit { answer, identity, expiry } => {
                // A lifetime of 0 would tell the client that the session never ends.
                let left_ms = expiry.map(|expiry| u64::try_from(expiry.0.saturating_sub(now.wall.0)).unwrap_or(0).max(1));
                let lifetime_ms = left_ms.into_iter().chain(offer.session_ms_max).min();
                let (identity, expiry) = (Arc::new(identity), lifetime_ms.map(|ms| now.monotonic.plus_ms(ms)));
                self.attempt = Some(attempt(Ok(identity.clone())));
                self.grant = Some(Grant { identity, offer: place, expiry, is_renewed: self.grant.is_some() });
                self.stage = Stage::LoggedIn;
                go_on(header, answer, lifetime_ms.unwrap_or(0))
            }
            Turn::Refuse(Denial { reason, message }) => {
                self.attempt = reason.map(|reason| attempt(Err(reason)));
                let during = if self.grant.is_some() { "re-authentication" } else { "authentication" };
                let message = message.unwrap_or_else(|| {
                    format!(
                        "Authentication failed during {during} due to invalid credentials with SASL mechanism {}",
                        offer.name()
                    )
                });
                let (error_code, error_message) = (ErrorCode::SaslAuthenticationFailed.code(), Some(message.into()));
                let response = SaslAuthenticateResponse { error_code, error_message, ..SaslAuthenticateResponse::default() };
                Step::Refuse(header.map(|header| answer(header, &response)))
            }
        }
    }
}

impl fmt::Debug for Session {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Session").field("identity", &self.identity()).finish_non_exhaustive()
    }
}

fn other_mechanism(asked: &str, first: &str) -> Turn {
    let message =
        format!("SASL mechanism '{asked}' requested by client is not supported for re-authentication of mechanism '{first}'");
    Turn::refuse_with("it logs in again with another mechanism", message)
}

/// Turns a successful login into a failed one if the connection had another principal before.
fn same_principal(grant: Option<&Grant>, turn: Turn) -> Turn {
    match (grant, &turn) {
        (Some(grant), Turn::Admit { identity, .. }) if identity.principal != grant.identity.principal => {
            let [before, after] =
                [&grant.identity.principal, &identity.principal].map(|name| loggable(name).replacen(':', ".", 1));
            let message = format!("Cannot change principals during re-authentication from {before}: {after}");
            Turn::refuse_with("it logs in again as another principal", message)
        }
        _ => turn,
    }
}

/// Sends a message of the mechanism.
fn go_on(header: Option<&RequestHeader>, message: Vec<u8>, lifetime_ms: u64) -> Step {
    let Some(header) = header else { return Step::Answer(vec![message.into()]) };
    let session_lifetime_ms = i64::try_from(lifetime_ms).unwrap_or(i64::MAX);
    let (error_message, auth_bytes) = (Some("".into()), message.into());
    Step::Answer(answer(header, &SaslAuthenticateResponse { error_code: 0, error_message, auth_bytes, session_lifetime_ms }))
}

/// Refuses a SaslHandshake or ApiVersions request in the middle of a login.
fn out_of_turn(frame: &Bytes) -> Step {
    let Some(header) = read_header(&mut Reader::new(frame.clone())) else { return Step::Close(MALFORMED) };
    let error_code = ErrorCode::IllegalSaslState.code();
    Step::Refuse(Some(if header.api_key == ApiKey::ApiVersions {
        answer(&header, &ApiVersionsResponse { error_code, ..ApiVersionsResponse::default() })
    } else {
        answer(&header, &SaslHandshakeResponse { error_code, mechanisms: Vec::new() })
    }))
}

/// The API and version of a request, from its first bytes.
fn key_of(frame: &[u8]) -> Option<(ApiKey, i16)> {
    let [a, b, c, d] = *frame.first_chunk()?;
    Some((ApiKey::from_code(i16::from_be_bytes([a, b]))?, i16::from_be_bytes([c, d])))
}

/// The header of a request whose version the codec knows.
fn read_header(reader: &mut Reader) -> Option<RequestHeader> {
    let header = RequestHeader::decode(reader).ok()?;
    let (first, last) = header.api_key.versions();
    (first..=last).contains(&header.api_version).then_some(header)
}

fn decode<M: Message>(frame: &Bytes) -> Option<(RequestHeader, M)> {
    let mut reader = Reader::new(frame.clone());
    let header = read_header(&mut reader)?;
    let body = M::decode(&mut reader, header.api_version).ok()?;
    Some((header, body))
}

fn answer<M: Message>(header: &RequestHeader, response: &M) -> Vec<Bytes> {
    encode_response(response, header.api_version, header.correlation_id)
}
