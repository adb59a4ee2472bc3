//! [`Exchange`]: handles the SASL messages of one login, from the client's first message to the broker's decision. It knows
//! neither the Kafka requests that carry these messages nor earlier logins of the connection.

use super::scram_server::Challenged;
use super::{Keyring, Method, bearer};
use crate::limits::SASL_LOGGED_CHARS_MAX;
use crate::security::Identity;
use crate::time::WallTime;

/// Kafka's answer to a client that wants to act as another user.
pub(super) const OTHER_USER: &str = "Authentication failed: Client requested an authorization id that is different from username";

/// A login that is under way.
#[derive(Debug, Default)]
pub(super) struct Exchange {
    /// The user that the client claims to be, for the logs; empty until it has said so.
    pub(super) user: String,
    /// SCRAM waits for the client's proof.
    challenged: Option<Box<Challenged>>,
    /// OAUTHBEARER has refused the token, and waits until the client confirms that.
    is_doomed: bool,
}

/// The broker's reaction to one message.
pub(super) enum Turn {
    /// The credentials or keys have not arrived. Nothing has changed.
    Wait,
    /// The client must answer this.
    Challenge(Vec<u8>),
    /// The same, but the login has failed for this reason already.
    LastChallenge(Vec<u8>, &'static str),
    /// The client has proved who it is.
    Admit { answer: Vec<u8>, identity: Identity, expiry: Option<WallTime> },
    /// The login has failed.
    Refuse(Denial),
}

/// A failed login.
pub(super) struct Denial {
    /// For the broker's logs; `None` if they have it already.
    pub(super) reason: Option<&'static str>,
    /// For the client; `None` for Kafka's general message, which gives nothing away.
    pub(super) message: Option<String>,
}

impl Turn {
    /// Refuses without telling the client why.
    pub(super) fn refuse(reason: &'static str) -> Turn {
        Turn::Refuse(Denial { reason: Some(reason), message: None })
    }

    /// Refuses with a message for the client.
    pub(super) fn refuse_with(reason: &'static str, message: impl Into<String>) -> Turn {
        Turn::Refuse(Denial { reason: Some(reason), message: Some(message.into()) })
    }
}

impl Exchange {
    /// Takes the client's next message. Nobody must be able to guess `random`.
    pub(super) fn turn(
        &mut self,
        method: &Method,
        message: &[u8],
        keyring: Option<&Keyring>,
        random: &[u8],
        now: WallTime,
    ) -> Turn {
        match (method, keyring) {
            (Method::Plain(users), _) => users.check(message, &mut self.user),
            (Method::Scram(_), None) => Turn::Wait,
            (Method::Scram(scram), Some(keyring)) => match self.challenged.take() {
                Some(challenged) => challenged.check(*scram, message, keyring, now),
                None => match Challenged::begin(*scram, message, keyring, random, now, &mut self.user) {
                    Ok((challenged, challenge)) => {
                        self.challenged = Some(Box::new(challenged));
                        Turn::Challenge(challenge)
                    }
                    Err(refusal) => refusal,
                },
            },
            (Method::OAuthBearer(_), _) if self.is_doomed => bearer::confirm_refusal(message),
            (Method::OAuthBearer(validator), _) => {
                let turn = bearer::check(validator.as_ref(), message, now, &mut self.user);
                self.is_doomed = matches!(turn, Turn::LastChallenge(..));
                turn
            }
        }
    }

    /// Bytes of memory that the client's messages take.
    pub(super) fn held_bytes(&self) -> usize {
        self.user.len() + self.challenged.as_ref().map_or(0, |challenged| challenged.held_bytes())
    }
}

/// A client's text for the logs: short, and on one line.
pub(super) fn loggable(text: &str) -> String {
    text.chars().take(SASL_LOGGED_CHARS_MAX).map(|char| if char.is_control() { '?' } else { char }).collect()
}
