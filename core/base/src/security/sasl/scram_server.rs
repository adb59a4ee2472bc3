//! [`Challenged`]: the broker's side of a SCRAM login.
//!
//! ```text
//! client: n,[a=USER],n=USER,r=CLIENT_NONCE[,tokenauth=true]
//! broker: r=NONCE,s=SALT,i=ITERATIONS          NONCE is CLIENT_NONCE and the broker's random text
//! client: c=biws,r=NONCE,p=PROOF
//! broker: v=SIGNATURE
//! ```
//!
//! An unknown user gets an invented salt and iteration count. The login then fails at the client's proof, as it does with a wrong
//! password.
//!
//! Source: RFC 5802; KIP-48 for `tokenauth`. In its last SCRAM message, a client must repeat the nonce that the broker sent.
//! librdkafka before 2.6.1 wrongly puts its own nonce in front of that. Kafka 4 refuses such a message, and Kafka 3.9 accepts any
//! prefix. Ottla accepts only this one prefix, which is safe: the client's proof still covers the broker's nonce.

use super::Keyring;
use super::exchange::{OTHER_USER, Turn, loggable};
use super::keyring::{Claim, Entry};
use super::scram_text::{extension, from_base64, is_nonce, split_header, to_base64, unescape, xor};
use crate::limits::SCRAM_MESSAGE_BYTES_MAX;
use crate::security::ScramMechanism;
use crate::time::WallTime;
use subtle::ConstantTimeEq;

const MALFORMED: &str = "the message is malformed";

/// A login that waits for the client's proof.
#[derive(Debug)]
pub(super) struct Challenged {
    claim: Claim,
    /// The header of the client's first message, in base64.
    binding: String,
    client_nonce: String,
    nonce: String,
    /// Both first messages, as the proof covers them.
    transcript: String,
}

/// The client's first message.
struct First<'a> {
    acts_as: Option<String>,
    header: &'a str,
    bare: &'a str,
    name: String,
    nonce: &'a str,
    is_token: bool,
}

impl Challenged {
    /// Takes the client's first message, and returns the broker's.
    pub(super) fn begin(
        mechanism: ScramMechanism,
        message: &[u8],
        keyring: &Keyring,
        random: &[u8],
        now: WallTime,
        claimed: &mut String,
    ) -> Result<(Challenged, Vec<u8>), Turn> {
        let first = text_of(message).and_then(parse_first).ok_or(Turn::refuse(MALFORMED))?;
        *claimed = loggable(&first.name);
        if first.acts_as.is_some_and(|acts_as| acts_as != first.name) {
            return Err(Turn::refuse_with("it asks to act as another user", OTHER_USER));
        }
        let claim = if first.is_token { Claim::Token(first.name) } else { Claim::User(first.name) };
        let credential = keyring.find(mechanism, &claim, now).credential;
        let own: String = random.iter().take(16).map(|byte| format!("{byte:02x}")).collect();
        let nonce = format!("{}{own}", first.nonce);
        let challenge = format!("r={nonce},s={},i={}", to_base64(&credential.salt), credential.iterations);
        let (binding, transcript) = (to_base64(first.header.as_bytes()), [first.bare, &challenge].join(","));
        Ok((Challenged { claim, binding, client_nonce: first.nonce.to_string(), nonce, transcript }, challenge.into_bytes()))
    }

    /// Checks the client's last message against the present credential, so that a user who was deleted meanwhile stays out.
    pub(super) fn check(&self, mechanism: ScramMechanism, message: &[u8], keyring: &Keyring, now: WallTime) -> Turn {
        let Some((last, binding, nonce, proof)) = text_of(message).and_then(parse_last) else { return Turn::refuse(MALFORMED) };
        // Some clients send the usual header here, even if their first message had an authorization id.
        if binding != self.binding && binding != "biws" {
            return Turn::refuse("its last message has another header than its first one");
        }
        if nonce != self.nonce && nonce.strip_prefix(&self.client_nonce) != Some(&self.nonce) {
            return Turn::refuse("the nonce is not that of this login");
        }
        let Entry { credential, holder } = keyring.find(mechanism, &self.claim, now);
        let signed = [&self.transcript, last].join(",");
        let signature = mechanism.hmac(&credential.stored_key, signed.as_bytes());
        let stored_key = mechanism.hash(&xor(&proof, &signature));
        let is_right = bool::from(stored_key.ct_eq(&credential.stored_key)) && proof.len() == signature.len();
        match holder {
            Ok((identity, expiry)) if is_right => {
                let answer = format!("v={}", to_base64(&mechanism.hmac(&credential.server_key, signed.as_bytes())));
                Turn::Admit { answer: answer.into_bytes(), identity, expiry }
            }
            Ok(_) => Turn::refuse("the password is wrong"),
            Err(reason) => Turn::refuse(reason),
        }
    }

    /// Bytes of memory that the client's message takes.
    pub(super) fn held_bytes(&self) -> usize {
        let (Claim::User(name) | Claim::Token(name)) = &self.claim;
        [name, &self.binding, &self.client_nonce, &self.nonce, &self.transcript].iter().map(|text| text.capacity()).sum()
    }
}

fn text_of(message: &[u8]) -> Option<&str> {
    str::from_utf8(message).ok().filter(|text| text.len() <= SCRAM_MESSAGE_BYTES_MAX)
}

fn parse_first(message: &str) -> Option<First<'_>> {
    let (acts_as, bare) = split_header(message)?;
    let mut parts = bare.split(',');
    let name = unescape(parts.next()?.strip_prefix("n=")?)?;
    let nonce = parts.next()?.strip_prefix("r=").filter(|nonce| is_nonce(nonce))?;
    let mut is_token = false;
    for part in parts {
        let (name, value) = extension(part)?;
        is_token |= name == "tokenauth" && value.eq_ignore_ascii_case("true");
    }
    Some(First { acts_as, header: message.strip_suffix(bare)?, bare, name, nonce, is_token })
}

/// The message without its proof, the header in base64, the nonce, and the proof.
fn parse_last(message: &str) -> Option<(&str, &str, &str, Vec<u8>)> {
    let (last, proof) = message.rsplit_once(",p=")?;
    let mut parts = last.split(',');
    let (binding, nonce) = (parts.next()?.strip_prefix("c=")?, parts.next()?.strip_prefix("r=")?);
    parts.all(|part| extension(part).is_some()).then_some((last, binding, nonce, from_base64(proof)?))
}
