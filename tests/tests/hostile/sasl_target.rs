//! Passes damaged SASL messages through a real connection. The tests in this folder and the fuzz target `sasl` both call this
//! module.

use super::script::messages;
use bytes::Bytes;
use ottla_core::ids::ListenerId;
use ottla_core::protocol::messages::api_versions::ApiVersionsRequest;
use ottla_core::protocol::messages::metadata::MetadataRequest;
use ottla_core::protocol::messages::sasl_authenticate::SaslAuthenticateRequest;
use ottla_core::protocol::messages::sasl_handshake::SaslHandshakeRequest;
use ottla_core::protocol::{ApiKey, Request, encode_request};
use ottla_core::security::sasl::{BearerValidator, BearerVerdict, Method, Offer, PlainUsers, Policy};
use ottla_core::security::{Identity, Logins, ScramCredential, ScramMechanism, TokenKey};
use ottla_core::time::{Instant, Now, WallTime};
use ottla_net::{Connection, Reception, ReceptionSettings};
use slog::{Discard, Logger, o};
use std::sync::Arc;

const MECHANISMS: [&str; 4] = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"];
/// Messages of the mechanisms, none with a right proof. NONCE stands for that of the broker's last answer.
const MESSAGES: [&str; 6] = [
    "alice\0alice\0guess",
    "n,a=alice,n=alice,r=abc,a=b",
    "n,,n=a=3Db=2C,r=abc,tokenauth=true",
    "c=biws,r=NONCE,p=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=",
    "n,a=alice,\x01auth=Bearer a.b.c\x01a=b\x01\x01",
    "\x01",
];

#[derive(Debug)]
struct NoTokens;

impl BearerValidator for NoTokens {
    fn validate(&self, token: &str, _: WallTime) -> BearerVerdict {
        if token.len() == 6 { BearerVerdict::Pending } else { BearerVerdict::Invalid("forged") }
    }
}

fn reception() -> Arc<Reception> {
    let [sha_256, sha_512] = ScramMechanism::ALL.map(Method::Scram);
    let methods =
        [Method::Plain(PlainUsers::new([("alice", "correct horse")])), sha_256, sha_512, Method::OAuthBearer(Arc::new(NoTokens))];
    let offers = methods.map(|method| Offer { method, session_ms_max: Some(3000) }).into();
    let policy = Arc::new(Policy { listener: "A".into(), offers, frame_bytes_max: usize::MAX, failure_delay_ms: 100 });
    let settings =
        ReceptionSettings { policies: [(ListenerId(0), policy)].into(), token_key: TokenKey::new("key"), ..Default::default() };
    let nowhere = || Logger::root(Discard, o!());
    let reception = Reception::new(settings, [1; 4], nowhere(), nowhere());
    let credential = ScramCredential { salt: vec![1; 16], iterations: 4096, stored_key: vec![2; 32], server_key: vec![3; 32] };
    let users = [("alice".to_string(), [(ScramMechanism::Sha256, credential)].into())].into();
    reception.learn_logins(Arc::new(Logins { users, ..Logins::default() }));
    Arc::new(reception)
}

fn frame<R: Request>(request: &R, version: i16) -> Vec<u8> {
    encode_request(request, version, 1, "fuzz").concat()
}

fn authenticate(message: Vec<u8>) -> Vec<u8> {
    frame(&SaslAuthenticateRequest { auth_bytes: message.into() }, 2)
}

/// Runs one connection. The first byte says how it begins: with a login as alice or not, and with which handshake.
///
/// # Panics
/// A request reached the core without a login, or under another name.
pub fn converse(input: &[u8]) {
    let Some((start, script)) = input.split_first() else { return };
    let (is_member, is_bare, has_handshake) = (start & 0b1100 == 0, start & 0b11_0000 == 0, start & 0b1100_0000 != 0);
    let handshake = |mechanism: &str, version| frame(&SaslHandshakeRequest { mechanism: mechanism.into() }, version);
    let mut good: Vec<Vec<u8>> = MESSAGES.map(Vec::from).into();
    good.extend([handshake("PLAIN", 1), frame(&ApiVersionsRequest::default(), 3), frame(&MetadataRequest::default(), 12)]);
    good.push(authenticate(MESSAGES[0].into()));
    let login = [handshake("PLAIN", 1), authenticate("\0alice\0correct horse".into())].into_iter().filter(|_| is_member);
    let opening = login.chain(has_handshake.then(|| handshake(MECHANISMS[usize::from(start & 0b11)], i16::from(!is_bare))));
    let mut connection = Connection::default();
    connection.require_login(&reception(), Instant(0));
    let mut nonce = String::new();
    for (step, (which, mut message)) in (0..).zip(opening.map(|frame| (usize::MAX, frame)).chain(messages(script, &good))) {
        if let Some(at) = message.windows(5).position(|word| word == b"NONCE") {
            message.splice(at..at + 5, nonce.bytes());
        }
        let frame = if which < MESSAGES.len() && !is_bare { authenticate(message) } else { message };
        connection.space().extend_from_slice(&[&(frame.len() as u32).to_be_bytes()[..], &frame].concat());
        connection.tell_time(Now { monotonic: Instant(0).plus_ms(600 * step), wall: WallTime(0) });
        while let Ok(Some((number, request))) = connection.next_request() {
            let principal = Identity::principal_of(request.identity.as_deref());
            assert!(if is_member { principal == "User:alice" } else { request.header.api_key == ApiKey::ApiVersions });
            connection.reply(number, Some(vec![Bytes::new()]));
        }
        assert_eq!(connection.is_stranger(), !is_member || step == 0);
        let _ = connection.wait();
        let written = String::from_utf8_lossy(&connection.take_writes().concat()).into_owned();
        nonce = written.split_once("r=").and_then(|(_, rest)| rest.split(',').next()).unwrap_or(&nonce).to_string();
    }
}
