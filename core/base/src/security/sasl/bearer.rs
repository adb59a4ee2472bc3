//! Parses the messages of an OAUTHBEARER login. The server's OAuth code implements [`BearerValidator`], which decides whether the
//! client's token is valid.
//!
//! ```text
//! | n, | a=authorization id, or nothing | , | 0x01 | auth=Bearer TOKEN | 0x01 | name=value 0x01, any number | 0x01 |
//! ```
//!
//! The broker answers a bad token with an error in JSON. The client confirms that with the byte 0x01, and only then the login fails.
//!
//! Source: RFC 7628; Kafka `OAuthBearerSaslServer`. The broker ignores the SASL extensions (`name=value` pairs) that a client
//! sends with its token, as Kafka's own validator does.

use super::exchange::{Denial, Turn, loggable};
use super::scram_text::{extension, split_header};
use crate::security::Identity;
use crate::time::WallTime;
use core::fmt;

const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;

/// Checks OAuth tokens. It runs on the threads of connections, so it must not block.
pub trait BearerValidator: fmt::Debug + Send + Sync {
    /// Judges a token that anybody may have written.
    fn validate(&self, token: &str, now: WallTime) -> BearerVerdict;
}

/// The judgement of a token.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum BearerVerdict {
    /// The token proves this identity until then.
    Valid(Identity, WallTime),
    /// The reason is for the broker's logs; the client does not learn it.
    Invalid(&'static str),
    /// The validator fetches keys. The connection asks again.
    Pending,
}

/// Checks the client's first message.
pub(super) fn check(validator: &dyn BearerValidator, message: &[u8], now: WallTime, claimed: &mut String) -> Turn {
    let Some((acts_as, token)) = str::from_utf8(message).ok().and_then(parse) else {
        return Turn::refuse("the message is malformed");
    };
    let (identity, expiry) = match validator.validate(token, now) {
        BearerVerdict::Valid(identity, expiry) => (identity, expiry),
        BearerVerdict::Invalid(reason) => return Turn::LastChallenge(INVALID_TOKEN.into(), reason),
        BearerVerdict::Pending => return Turn::Wait,
    };
    let user = identity.principal.strip_prefix("User:").unwrap_or(&identity.principal);
    *claimed = loggable(user);
    if let Some(other) = acts_as.filter(|acts_as| acts_as != user) {
        let message = format!(
            "Authentication failed: Client requested an authorization id ({}) that is different from the token's principal name ({claimed})",
            loggable(&other)
        );
        return Turn::refuse_with("it asks to act as another user", message);
    }
    Turn::Admit { answer: Vec::new(), identity, expiry: Some(expiry) }
}

/// Ends the login after an error. Unlike Kafka, the broker takes no second token instead of the confirmation.
pub(super) fn confirm_refusal(message: &[u8]) -> Turn {
    Turn::Refuse(Denial { reason: None, message: (message == [1]).then(|| INVALID_TOKEN.to_string()) })
}

/// The authorization id and the token.
fn parse(message: &str) -> Option<(Option<String>, &str)> {
    let (acts_as, rest) = split_header(message)?;
    let mut token = None;
    for pair in rest.strip_prefix('\x01')?.strip_suffix("\x01\x01")?.split('\x01') {
        if let ("auth", value) = extension(pair)?
            && token.replace(value).is_some()
        {
            return None;
        }
    }
    let (scheme, token) = token?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| (acts_as, token.trim_start_matches(' ')))
}
