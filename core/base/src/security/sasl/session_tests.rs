//! Tests that a SASL login succeeds only if the client proves who it is, and that the broker answers as Kafka does.

use super::scram_text::{to_base64, xor};
use super::*;
use crate::limits::{
    SASL_API_VERSIONS_MAX, SASL_FRAME_BYTES_MAX, SASL_LOGGED_CHARS_MAX, SASL_LOGIN_INTERVAL_MS_MIN, SASL_LOGIN_MS_MAX,
    SCRAM_MESSAGE_BYTES_MAX,
};
use crate::protocol::messages::api_versions::ApiVersionsRequest;
use crate::protocol::messages::metadata::MetadataRequest;
use crate::protocol::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use crate::protocol::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use crate::protocol::{Bytes, Request, decode_response, encode_request};
use crate::security::{DelegationToken, Identity, Logins, Proof, ScramCredential, ScramMechanism, TokenKey};
use crate::sorted::SortedMap;
use crate::time::{Instant, Now, WallTime};
use proptest::prelude::*;
use std::sync::Arc;

const SHA_256: ScramMechanism = ScramMechanism::Sha256;
const SCRAM: &str = "SCRAM-SHA-256";
const GENERAL: &str = "Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256";
/// Stands for alice's salted password, which takes long to compute.
const SALTED: &[u8] = b"salted";
const TOKEN_EXPIRY_MS: i64 = 50_000;

/// Accepts the token `good`.
#[derive(Debug)]
struct Issuer;

impl BearerValidator for Issuer {
    fn validate(&self, token: &str, _: WallTime) -> BearerVerdict {
        match token {
            "good" => BearerVerdict::Valid(Identity::user("alice", Proof::Sasl), WallTime(TOKEN_EXPIRY_MS)),
            "new" => BearerVerdict::Pending,
            _ => BearerVerdict::Invalid("forged"),
        }
    }
}

fn logins() -> Logins {
    let credential = ScramCredential::new(SHA_256, SALTED, &[7; 32], 8192);
    let token = DelegationToken {
        id: "job".into(),
        owner: "User:bob".into(),
        requester: "User:admin".into(),
        renewers: Vec::new(),
        issued_ms: 0,
        expiry_ms: TOKEN_EXPIRY_MS,
        max_ms: i64::MAX,
    };
    let users = ["alice", "a=b,c"].map(|name| (name.to_string(), SortedMap::from([(SHA_256, credential.clone())])));
    Logins { users: users.into(), tokens: SortedMap::from([("job".to_string(), token)]), decoy_key: None }
}

fn keyring(logins: Logins, before: Option<&Keyring>) -> Option<Keyring> {
    Some(Keyring::new(Arc::new(logins), TokenKey::new("key"), [1; 32], before))
}

fn frame<R: Request>(request: &R, version: i16) -> Bytes {
    encode_request(request, version, 7, "test").concat().into()
}

fn handshake(mechanism: &str, version: i16) -> Bytes {
    frame(&SaslHandshakeRequest { mechanism: mechanism.into() }, version)
}

fn authenticate(message: impl AsRef<[u8]>) -> Bytes {
    frame(&SaslAuthenticateRequest { auth_bytes: message.as_ref().to_vec().into() }, 2)
}

/// SCRAM's last message with this nonce, after the client's `first` one and the broker's challenge.
fn last_message(first: &str, challenge: &str, nonce: &str, salted: &[u8]) -> String {
    let (key, last) = (SHA_256.hmac(salted, b"Client Key"), format!("c=biws,r={nonce}"));
    let signature = SHA_256.hmac(&SHA_256.hash(&key), format!("{first},{challenge},{last}").as_bytes());
    format!("{last},p={}", to_base64(&xor(&key, &signature)))
}

fn nonce_of(challenge: &str) -> &str {
    challenge.split(',').next().and_then(|nonce| nonce.strip_prefix("r=")).unwrap_or_default()
}

struct Rig {
    session: Session,
    keyring: Option<Keyring>,
    ms: u64,
}

impl Rig {
    fn new(session_ms_max: Option<u64>, random: u8) -> Rig {
        let plain = Method::Plain(PlainUsers::new([("alice", "secret"), ("bob", "other")]));
        let offers =
            [plain, Method::Scram(SHA_256), Method::OAuthBearer(Arc::new(Issuer))].map(|method| Offer { method, session_ms_max });
        let policy = Policy { listener: "A".into(), offers: offers.into(), frame_bytes_max: usize::MAX, failure_delay_ms: 100 };
        Rig { session: Session::new(Arc::new(policy), [random; 32], Instant(0)), keyring: keyring(logins(), None), ms: 0 }
    }

    fn with(mechanism: &str) -> Rig {
        let mut rig = Rig::new(None, 0);
        rig.shake(mechanism);
        rig
    }

    fn step(&mut self, frame: &Bytes) -> Step {
        let now = Now { monotonic: Instant(0).plus_ms(self.ms), wall: WallTime(self.ms.cast_signed()) };
        self.session.step(frame, now, self.keyring.as_ref())
    }

    fn shake(&mut self, mechanism: &str) {
        assert!(matches!(self.step(&handshake(mechanism, 1)), Step::Answer(_)));
    }

    /// The broker's message and the session's lifetime, or its error message.
    fn say(&mut self, message: impl AsRef<[u8]>) -> Result<(String, i64), String> {
        let step = self.step(&authenticate(message));
        let (Step::Answer(answer) | Step::Refuse(Some(answer))) = &step else { panic!("{step:?}") };
        let (_, answer): (_, SaslAuthenticateResponse) = decode_response(answer.concat().into(), 2).expect("an answer");
        assert_eq!(answer.error_code, if matches!(step, Step::Answer(_)) { 0 } else { 58 });
        let said = (String::from_utf8_lossy(&answer.auth_bytes).into_owned(), answer.session_lifetime_ms);
        if answer.error_code == 0 { Ok(said) } else { Err(answer.error_message.expect("a message").to_string()) }
    }

    fn challenge(&mut self, first: &str) -> String {
        self.say(format!("n,,{first}")).expect("a challenge").0
    }

    fn passes(&mut self) -> bool {
        self.step(&frame(&MetadataRequest::default(), 12)) == Step::Pass
    }

    fn principal(&self) -> Option<&str> {
        self.session.identity().map(|identity| identity.principal.as_str())
    }
}

#[test]
fn plain_fails_with_kafkas_messages() {
    for (message, error) in [
        ("\0alice\0wrong", "Authentication failed: Invalid username or password"),
        ("\0eve\0secret", "Authentication failed: Invalid username or password"),
        ("bob\0alice\0secret", "Authentication failed: Client requested an authorization id that is different from username"),
        ("\0\0secret", "Authentication failed: username not specified"),
        ("\0alice\0", "Authentication failed: password not specified"),
        ("\0alice\0secret\0\0", "Invalid SASL/PLAIN response: expected 3 tokens, got 4"),
    ] {
        let mut rig = Rig::with("PLAIN");
        assert_eq!((rig.say(message), rig.passes()), (Err(error.to_string()), false));
    }
    let mut rig = Rig::with("PLAIN");
    assert_eq!((rig.say("alice\0alice\0secret"), rig.passes()), (Ok((String::new(), 0)), true));
    assert_eq!((rig.step(&handshake("PLAIN", 1)), rig.principal()), (Step::Pass, Some("User:alice")), "the session has no end");
}

#[test]
fn version_0_of_the_handshake_has_bare_messages() {
    for (message, step) in [("\0alice\0secret", Step::Answer(vec![Bytes::new()])), ("\0alice\0wrong", Step::Refuse(None))] {
        let mut rig = Rig::new(None, 0);
        rig.step(&handshake("PLAIN", 0));
        assert_eq!(rig.step(&message.into()), step);
    }
}

#[test]
fn an_unknown_mechanism_gets_the_list_and_a_short_line_in_the_log() {
    let mut rig = Rig::new(None, 0);
    let Step::Refuse(Some(answer)) = rig.step(&handshake(&"\n".repeat(1000), 1)) else { panic!("no refusal") };
    let (_, answer): (_, SaslHandshakeResponse) = decode_response(answer.concat().into(), 1).expect("an answer");
    assert!(answer.error_code == 33 && answer.mechanisms == ["PLAIN", SCRAM, "OAUTHBEARER"]);
    assert_eq!(rig.session.take_attempt().expect("logged").mechanism, "?".repeat(SASL_LOGGED_CHARS_MAX));
}

#[test]
fn a_client_without_a_login_has_few_and_small_requests_and_little_time() {
    let passed = |versions: &[i16]| {
        let mut rig = Rig::new(None, 0);
        versions.iter().filter(|version| rig.step(&frame(&ApiVersionsRequest::default(), **version)) == Step::Pass).count()
    };
    assert_eq!((passed(&[3, 3, 0]), passed(&[4, 3, 2, 1, 0])), (1, SASL_API_VERSIONS_MAX));
    assert!(matches!(Rig::with("PLAIN").step(&authenticate(vec![0; SASL_FRAME_BYTES_MAX])), Step::Close(_)));
    assert!(Rig::with(SCRAM).say(format!("n,,n=alice,r={}", "x".repeat(SCRAM_MESSAGE_BYTES_MAX))).is_err());
    let mut rig = Rig::with("PLAIN");
    let is_overdue = |rig: &Rig, ms| rig.session.is_overdue(Instant(0).plus_ms(ms));
    assert!(!is_overdue(&rig, SASL_LOGIN_MS_MAX) && is_overdue(&rig, SASL_LOGIN_MS_MAX + 1));
    assert!(rig.say("\0alice\0secret").is_ok() && !is_overdue(&rig, SASL_LOGIN_MS_MAX + 1));
}

#[test]
fn an_unknown_scram_user_looks_like_a_wrong_password() {
    let tried = |user: &str| {
        let (mut rig, first) = (Rig::with(SCRAM), format!("n={user},r=abc"));
        let challenge = rig.challenge(&first);
        let outcome = rig.say(last_message(&first, &challenge, nonce_of(&challenge), b"guess"));
        ((challenge.len(), challenge.ends_with(",i=8192"), outcome), rig.session.take_attempt().expect("logged").outcome)
    };
    let ((known, why), (unknown, why_not)) = (tried("alice"), tried("eve"));
    assert_eq!((&known, &known.2), (&unknown, &Err(GENERAL.to_string())));
    assert_eq!((why, why_not), (Err("the password is wrong"), Err("the user is unknown")));
}

/// CVE-2024-56128.
#[test]
fn the_last_scram_message_must_have_the_nonce_of_this_login() {
    const FIRST: &str = "n=a=3Db=2Cc,r=abc";
    let is_in = |nonce: fn(&str) -> String| {
        let mut rig = Rig::with(SCRAM);
        let challenge = rig.challenge(FIRST);
        rig.say(last_message(FIRST, &challenge, &nonce(nonce_of(&challenge)), SALTED)).is_ok()
            && rig.principal() == Some("User:a=b,c")
    };
    assert!(is_in(str::to_string) && is_in(|nonce| format!("abc{nonce}")), "the second one is that of old librdkafka");
    assert!(!is_in(|nonce| format!("x{nonce}")) && !is_in(|nonce| format!("{nonce}x")) && !is_in(|_| "abc".to_string()));
    // A recorded login is worthless on another connection, and later on the same one.
    let (mut rig, mut other) = (Rig::new(Some(10), 0), Rig::new(None, 1));
    rig.shake(SCRAM);
    let challenge = rig.challenge(FIRST);
    let recorded = last_message(FIRST, &challenge, nonce_of(&challenge), SALTED);
    assert!(rig.say(&recorded).is_ok());
    for rig in [&mut rig, &mut other] {
        rig.shake(SCRAM);
        assert!(rig.challenge(FIRST) != challenge && rig.say(&recorded).is_err());
    }
}

#[test]
fn scram_waits_for_the_credentials_and_checks_the_newest_ones() {
    let mut rig = Rig { keyring: None, ..Rig::with(SCRAM) };
    assert_eq!(rig.step(&authenticate("n,,n=alice,r=abc")), Step::Wait);
    rig.keyring = keyring(logins(), None);
    let challenge = rig.challenge("n=alice,r=abc");
    rig.keyring = keyring(Logins::default(), None);
    assert!(rig.say(last_message("n=alice,r=abc", &challenge, nonce_of(&challenge), SALTED)).is_err());
}

#[test]
fn a_delegation_token_logs_in_as_its_owner_until_it_expires() {
    let client = ScramClient::with_token(SHA_256, "job", &[3; 24]);
    let mut rig = Rig { ms: 1000, ..Rig::with(SCRAM) };
    let (challenge, _) = rig.say(client.first_message()).expect("a challenge");
    let password = to_base64(&TokenKey::new("key").expect("a key").hmac("job"));
    let (last, signature) = client.final_message(&password, challenge.as_bytes()).expect("acceptable");
    let (answer, lifetime_ms) = rig.say(&last).expect("a login");
    assert_eq!((signature.check(answer.as_bytes()), lifetime_ms), (Ok(()), TOKEN_EXPIRY_MS - 1000));
    assert_eq!(rig.session.identity().map(|identity| &**identity), Some(&Identity::user("bob", Proof::DelegationToken)));
    // These sessions have the same randomness, so the same messages fit.
    let expiry_ms = TOKEN_EXPIRY_MS.cast_unsigned();
    for (ms, logins, is_in) in [(expiry_ms - 1, logins(), true), (expiry_ms, logins(), false), (0, Logins::default(), false)] {
        let mut later = Rig { ms, keyring: keyring(logins, rig.keyring.as_ref()), ..Rig::with(SCRAM) };
        assert_eq!((later.say(client.first_message()), later.say(&last).is_ok()), (Ok((challenge.clone(), 0)), is_in));
    }
    rig.ms = expiry_ms;
    assert!(!rig.passes());
}

#[test]
fn a_bad_oauth_token_gets_an_error_that_the_client_confirms() {
    let message = |acts_as: &str, token: &str| format!("n,{acts_as},\x01auth=Bearer {token}\x01a=b\x01\x01");
    let error = r#"{"status":"invalid_token"}"#.to_string();
    let mut rig = Rig::with("OAUTHBEARER");
    assert_eq!(rig.step(&authenticate(message("", "new"))), Step::Wait);
    assert_eq!(rig.say(message("", "bad")), Ok((error.clone(), 0)));
    assert_eq!(rig.session.take_attempt().expect("logged").outcome, Err("forged"));
    assert_eq!((rig.say("\x01"), rig.session.take_attempt()), (Err(error), None));
    assert_eq!(Rig::with("OAUTHBEARER").say(message("a=alice", "good")), Ok((String::new(), TOKEN_EXPIRY_MS)));
    assert!(Rig::with("OAUTHBEARER").say(message("a=bob", "good")).is_err());
}

#[test]
fn a_session_is_renewed_only_with_the_same_principal_and_mechanism() {
    let again = |mechanism: &str| {
        let mut rig = Rig::new(Some(5000), 0);
        rig.shake("PLAIN");
        assert_eq!(rig.say("\0alice\0secret"), Ok((String::new(), 5000)));
        rig.ms = 6000;
        rig.shake(mechanism);
        rig
    };
    let other_principal = "Cannot change principals during re-authentication from User.alice: User.bob";
    assert_eq!(again("PLAIN").say("\0bob\0other"), Err(other_principal.to_string()));
    assert!(again("OAUTHBEARER").say("n,,\x01auth=Bearer good\x01\x01").is_err() && !again("PLAIN").passes());
    let mut rig = again("PLAIN");
    assert!(rig.say("\0alice\0secret").is_ok());
    rig.ms += SASL_LOGIN_INTERVAL_MS_MIN - 1;
    assert_eq!(rig.step(&handshake("PLAIN", 1)), Step::Pass, "the broker refuses a handshake that comes so soon");
    rig.ms = 10_999;
    assert!(rig.passes());
    rig.ms = 11_000;
    assert!(!rig.passes());
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 600, failure_persistence: None, ..ProptestConfig::default() })]

    /// CVE-2017-12610. The client goes on after every refusal, and has the proofs of alice only.
    #[test]
    fn no_order_of_messages_logs_in_without_the_proof(
        start in 0..6usize,
        later in proptest::collection::vec(prop_oneof![1 => 0..9usize, 3 => 9..19usize], 1..8),
        is_bare: bool,
    ) {
        let mut rig = Rig::new(Some(5000), 0);
        // The mechanism of the open login, the last challenge with the first message before it, and whether a proof was due and came.
        let (mut mechanism, mut first, mut challenge, mut has_proved) = (None, "", String::new(), false);
        for message in [start].into_iter().chain(later) {
            let say = |text: &str| if is_bare { Bytes::from(text.to_string()) } else { authenticate(text) };
            let last = |salted| say(&last_message(first, &challenge, nonce_of(&challenge), salted));
            let sent = match message {
                0..6 => handshake(["PLAIN", SCRAM, "OAUTHBEARER"][message % 3], i16::from(!is_bare)),
                6 => frame(&ApiVersionsRequest::default(), 3),
                7 | 8 => frame(&MetadataRequest::default(), 12),
                9 => say("\0alice\0secret"),
                10 => say("bob\0alice\0secret"),
                11 | 12 => say("n,,n=alice,r=abc"),
                13 => say("n,,n=bob,r=abc"),
                14 | 15 => last(SALTED),
                16 => last(b"guess"),
                17 => say("n,,\x01auth=Bearer good\x01\x01"),
                _ => say("n,,\x01auth=Bearer bad\x01\x01"),
            };
            let step = rig.step(&sent);
            let is_proof = matches!((mechanism, message), (Some(0), 9) | (Some(2), 17)) || mechanism == Some(1) && matches!(message, 14 | 15) && first.starts_with("n=alice");
            if let Some(Attempt { outcome: Ok(identity), .. }) = rig.session.take_attempt() {
                prop_assert!(is_proof && identity.principal == "User:alice");
                (has_proved, mechanism, first) = (true, None, "");
            }
            match (&step, message) {
                (Step::Answer(_), 0..6) => (mechanism, first, has_proved) = (Some(message % 3), "", false),
                (Step::Answer(answer), 11..14) => {
                    let text = String::from_utf8_lossy(&answer.concat()).into_owned();
                    challenge = text.find("r=abc").zip(text.find(",i=")).map(|(from, to)| text[from..to + 7].to_string()).unwrap_or_default();
                    first = if message == 13 { "n=bob,r=abc" } else { "n=alice,r=abc" };
                }
                (Step::Pass, _) => prop_assert!(has_proved || message == 6 && rig.principal().is_none()),
                _ => {}
            }
        }
    }
}
