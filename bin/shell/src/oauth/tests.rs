//! Tests that the broker accepts only tokens that its OAuth server has signed for it, and that a faulty OAuth server can't block
//! the broker.

use super::http::{Url, get};
use super::keys::Keys;
use super::limits::*;
use super::validator::Validator;
use super::*;
use crate::configuration::ListenerSettings;
use crate::scratch::Scratch;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ottla_core::random::Random;
use ottla_core::security::sasl::{BearerValidator, BearerVerdict};
use ottla_core::time::WallTime;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use serde_json::{Value, json};
use slog::{Discard, Logger, o};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

const NOW: WallTime = WallTime(1_000_000);

fn encoded(bytes: impl AsRef<[u8]>) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

struct Issuer(EcdsaKeyPair);

impl Issuer {
    fn new() -> Issuer {
        let (scheme, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
        let key = EcdsaKeyPair::generate_pkcs8(scheme, &random).expect("a key");
        Issuer(EcdsaKeyPair::from_pkcs8(scheme, key.as_ref(), &random).expect("a key"))
    }

    fn jwk(&self, id: &str) -> Value {
        let point = self.0.public_key().as_ref();
        json!({"kty": "EC", "crv": "P-256", "kid": id, "x": encoded(&point[1..33]), "y": encoded(&point[33..])})
    }

    /// A good token with these changes; null removes a field.
    fn token(&self, header: Value, claims: Value) -> String {
        let changed = |mut all: Value, changes: Value| {
            let fields = all.as_object_mut().expect("an object");
            fields.extend(changes.as_object().cloned().unwrap_or_default());
            fields.retain(|_, value| !value.is_null());
            encoded(all.to_string())
        };
        let good = json!({"sub": "alice", "iss": "idp", "aud": ["web", "kafka"], "exp": 2000, "groups": ["sales"]});
        let signed = format!("{}.{}", changed(json!({"alg": "ES256", "kid": "one"}), header), changed(good, claims));
        format!("{signed}.{}", encoded(self.0.sign(&SystemRandom::new(), signed.as_bytes()).expect("a signature")))
    }
}

fn rules() -> ClaimRules {
    let (user_claim, groups_claim) = ("sub".to_string(), "groups".to_string());
    ClaimRules { audiences: vec!["kafka".into()], issuer: Some("idp".into()), skew_ms: 30_000, user_claim, groups_claim }
}

fn jwks(keys: &[Value]) -> String {
    json!({ "keys": keys }).to_string()
}

fn keys(keys: &[Value]) -> Keys {
    Keys::parse(jwks(keys).as_bytes()).expect("a JWKS")
}

fn started(url: &str, pause_ms: u64) -> Result<Arc<Validator>, String> {
    let settings = OAuthSettings { source: KeySource::parse(url).expect("a URL"), refresh_ms: 3_600_000, rules: rules() };
    Validator::start(settings, None, Duration::from_millis(pause_ms), Logger::root(Discard, o!()))
}

/// Asks again as a connection does.
fn verdict(validator: &Validator, token: &str) -> BearerVerdict {
    let asked = || (validator.validate(token, NOW), std::thread::sleep(Duration::from_millis(2))).0;
    std::iter::repeat_with(asked).take(10_000).find(|verdict| *verdict != BearerVerdict::Pending).expect("a verdict")
}

/// A server that gives these answers to one connection each, and keeps the connections open while the sender lives.
fn server(tls: Option<Arc<rustls::ServerConfig>>) -> (u16, mpsc::Sender<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let (port, (sender, answers)) = (listener.local_addr().expect("bound").port(), mpsc::channel::<String>());
    std::thread::spawn(move || {
        let mut open = Vec::new();
        for (answer, mut socket) in answers.iter().zip(listener.incoming().flatten()) {
            let _ = match tls.clone().and_then(|tls| rustls::ServerConnection::new(tls).ok()) {
                Some(mut session) => rustls::Stream::new(&mut session, &mut socket).write_all(answer.as_bytes()),
                None => socket.read(&mut [0; 1000]).and_then(|_| socket.write_all(answer.as_bytes())),
            };
            open.push(socket);
        }
    });
    (port, sender)
}

fn answer(body: &str) -> String {
    format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len())
}

/// CVE-2026-33557, CVE-2026-110985.
#[test]
fn only_a_signed_token_for_this_broker_is_valid() {
    let (issuer, none) = (Issuer::new(), || Value::Null);
    let keys = keys(&[issuer.jwk("one"), json!({"kty": "oct", "kid": "shared", "k": "AAAA"})]);
    let (header, claims) = (|header| issuer.token(header, none()), |claims| issuer.token(none(), claims));
    let unsigned = |token: String| token[..=token.rfind('.').expect("three parts")].to_string();
    let forger = Issuer::new();
    for (token, why) in [
        (unsigned(header(json!({"alg": "none"}))), "alg"),
        (header(json!({"alg": "HS256", "kid": "shared"})), "alg"),
        (header(json!({"alg": null})), "alg"),
        (header(json!({"alg": "RS256"})), "signature"),
        (header(json!({"alg": "ES384"})), "signature"),
        (unsigned(header(none())), "signature"),
        (forger.token(json!({"jwk": forger.jwk("one")}), none()), "signature"),
        (header(json!({"kid": "two"})), "kid"),
        (header(json!({"crit": ["b64"]})), "crit"),
        (claims(json!({"aud": "web"})), "aud"),
        (claims(json!({"aud": null})), "aud"),
        (claims(json!({"iss": "other"})), "iss"),
        (claims(json!({"iss": null})), "iss"),
        (claims(json!({"exp": null})), "no exp"),
        (claims(json!({"exp": "2000"})), "no exp"),
        (claims(json!({"exp": 970})), "expired"),
        (claims(json!({"nbf": 1031})), "not valid yet"),
        (claims(json!({"sub": " "})), "name"),
        (claims(json!({"sub": "x".repeat(NAME_BYTES_MAX + 1)})), "name"),
        (claims(json!({"groups": [1]})), "group"),
        (claims(json!({"groups": vec!["g"; GROUPS_MAX + 1]})), "too many groups"),
        ("a.b".to_string(), "no signed JWT"),
    ] {
        let verdict = rules().check(&token, &keys, NOW);
        assert!(verdict.as_ref().is_err_and(|reason| reason.contains(why)), "{why}: {verdict:?}");
    }
    let (identity, expiry) = rules().check(&header(json!({"kid": null})), &keys, NOW).expect("valid");
    assert_eq!(
        (identity.principal.as_str(), identity.groups, expiry.0),
        ("User:alice", vec!["Group:sales".to_string()], 2_000_000)
    );
    let nested = ClaimRules { groups_claim: "realm.roles".into(), user_claim: "name".into(), ..rules() };
    let token = claims(json!({"exp": 971, "nbf": 1030, "aud": "kafka", "name": "bob", "realm": {"roles": "ops"}}));
    let (identity, expiry) = nested.check(&token, &keys, NOW).expect("valid within the skew");
    assert_eq!((identity.principal.as_str(), identity.groups, expiry.0), ("User:bob", vec!["Group:ops".to_string()], 1_001_000));
    let for_nobody = ClaimRules { audiences: Vec::new(), ..rules() };
    assert!(
        for_nobody.check(&header(none()), &keys, NOW).is_err()
            && for_nobody.check(&claims(json!({"aud": null})), &keys, NOW).is_ok()
    );
}

/// OpenSSL made these keys and signatures.
#[test]
fn every_algorithm_accepts_its_token_and_no_changed_one() {
    let (set, tokens) = include_str!("tokens.txt").split_once('\n').expect("a JWKS and tokens");
    let (keys, mut random) = (Keys::parse(set.as_bytes()).expect("a JWKS"), Random::stream(1, 1));
    assert_eq!(tokens.lines().count(), 7);
    for token in tokens.lines() {
        assert!(rules().check(token, &keys, NOW).is_ok(), "{token}");
        for _ in 0..20 {
            let mut changed = token.as_bytes().to_vec();
            changed[random.below(token.len() as u64) as usize] ^= 1 << random.below(7);
            assert!(rules().check(&String::from_utf8_lossy(&changed), &keys, NOW).is_err());
        }
    }
}

#[test]
fn a_token_without_a_key_id_costs_few_signature_checks() {
    let issuer = Issuer::new();
    let is_valid_behind = |others| {
        let keys = keys(&[vec![Issuer::new().jwk("other"); others], vec![issuer.jwk("one")]].concat());
        rules().check(&issuer.token(json!({"kid": null}), Value::Null), &keys, NOW).is_ok()
    };
    assert!(is_valid_behind(KEYS_TRIED_MAX - 1) && !is_valid_behind(KEYS_TRIED_MAX));
}

#[test]
fn a_new_key_is_fetched_for_the_login_that_needs_it_but_not_too_often() {
    let (old, new, folder) = (Issuer::new(), Issuer::new(), Scratch::new());
    let (file, token) = (folder.path().join("jwks.json"), new.token(json!({"kid": "two"}), Value::Null));
    let url = format!("file://{}", file.display());
    for useless in [jwks(&[]), "{".to_string(), jwks(&[old.jwk("one")]) + &" ".repeat(JWKS_BYTES_MAX)] {
        std::fs::write(&file, useless).expect("written");
        assert!(started(&url, 0).is_err(), "the broker does not start without keys");
    }
    std::fs::write(&file, jwks(&[old.jwk("one")])).expect("written");
    let (patient, eager) = (started(&url, JWKS_PAUSE_MS_MIN).expect("keys"), started(&url, 200).expect("keys"));
    std::fs::write(&file, jwks(&[new.jwk("two")])).expect("written");
    std::thread::sleep(Duration::from_millis(200));
    assert!(matches!(patient.validate(&token, NOW), BearerVerdict::Invalid(_)));
    assert!(matches!(verdict(&eager, &token), BearerVerdict::Valid(..)));
    std::fs::remove_file(&file).expect("removed");
    std::thread::sleep(Duration::from_millis(200));
    let withdrawn = verdict(&eager, &old.token(Value::Null, Value::Null));
    assert!(matches!((withdrawn, verdict(&eager, &token)), (BearerVerdict::Invalid(_), BearerVerdict::Valid(..))));
}

#[test]
fn a_login_waits_for_the_first_keys_of_a_server() {
    let (issuer, (port, answers)) = (Issuer::new(), server(None));
    let (validator, token) =
        (started(&format!("http://127.0.0.1:{port}/keys"), 1000).expect("started"), issuer.token(Value::Null, Value::Null));
    assert_eq!(validator.validate(&token, NOW), BearerVerdict::Pending);
    let set = jwks(&[issuer.jwk("one")]);
    let chunks = format!("5\r\n{}\r\n{:x};x\r\n{}\r\n0\r\n\r\n", &set[..5], set.len() - 5, &set[5..]);
    answers.send(format!("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n{chunks}")).expect("the server runs");
    assert!(matches!(verdict(&validator, &token), BearerVerdict::Valid(..)));
}

#[test]
fn a_fetch_has_bounded_size_and_time() {
    let (port, answers) = server(None);
    let url = Url::parse(false, &format!("//127.0.0.1:{port}?secret")).expect("a URL");
    assert_eq!(url.to_string(), format!("http://127.0.0.1:{port}/"));
    for (answer, patience_ms, why) in [
        (answer(&" ".repeat(JWKS_BYTES_MAX + 1)), JWKS_FETCH_MS_MAX, "more than"),
        ("HTTP/1.1 302 Found\r\nLocation: file:///\r\n\r\n".to_string(), JWKS_FETCH_MS_MAX, "status 302"),
        ("HTTP/1.1 200 OK\r\n\r\n{".to_string(), 50, "did not answer within"),
    ] {
        answers.send(answer).expect("the server runs");
        let began = Instant::now();
        let error = get(&url, None, Duration::from_millis(patience_ms)).expect_err("no keys");
        assert!(error.contains(why) && began.elapsed().as_millis() < JWKS_FETCH_MS_MAX.into(), "{error}");
    }
}

#[test]
fn an_https_server_needs_a_trusted_certificate_for_its_name() {
    let made = |name: &str| rcgen::generate_simple_self_signed([name.to_string()]).expect("a certificate");
    let fetched = |own: &rcgen::CertifiedKey<rcgen::KeyPair>, trusted: &rcgen::CertifiedKey<rcgen::KeyPair>| {
        let builder = rustls::ServerConfig::builder_with_provider(Arc::new(crate::tls::context::provider()));
        let key = own.signing_key.serialize_der().try_into().expect("a key");
        let builder = builder.with_safe_default_protocol_versions().expect("versions").with_no_client_auth();
        let (port, answers) = server(Some(Arc::new(builder.with_single_cert(vec![own.cert.der().clone()], key).expect("a key"))));
        answers.send(answer("{}")).expect("the server runs");
        let pem = base64::engine::general_purpose::STANDARD.encode(trusted.cert.der());
        let pem = format!("-----BEGIN CERTIFICATE-----\n{pem}\n-----END CERTIFICATE-----");
        let settings = [("ssl.truststore.certificates", pem.as_str()), ("ssl.endpoint.identification.algorithm", "")];
        let tls = super::source::web_client(&ListenerSettings::flat(settings)).expect("a trust store");
        let url = Url::parse(true, &format!("//localhost:{port}/")).expect("a URL");
        get(&url, Some(&tls), Duration::from_millis(JWKS_FETCH_MS_MAX))
    };
    let (right, other) = (made("localhost"), made("other"));
    assert_eq!(fetched(&right, &right), Ok(b"{}".to_vec()));
    assert!(fetched(&right, &other).is_err() && fetched(&other, &other).is_err());
    let (mut parameters, signing_key) = (rcgen::CertificateParams::default(), rcgen::KeyPair::generate().expect("a key"));
    parameters.distinguished_name.push(rcgen::DnType::CommonName, "localhost");
    let common = rcgen::CertifiedKey { cert: parameters.self_signed(&signing_key).expect("a certificate"), signing_key };
    assert!(fetched(&common, &common).is_err(), "the common name does not count");
}

#[test]
fn keys_from_another_machine_without_tls_are_exposed() {
    let is_exposed = |url| KeySource::parse(url).expect("a URL").is_exposed();
    assert!(["http://idp/keys", "http://10.0.0.1", "http://localhost.example"].into_iter().all(is_exposed));
    assert!(
        !["https://idp/keys", "http://localhost:1", "http://127.0.0.1", "http://[::1]", "file:/k"].into_iter().any(is_exposed)
    );
}

#[test]
fn no_group_is_missed_in_silence() {
    let issuer = Issuer::new();
    let keys = keys(&[issuer.jwk("one")]);
    for (path, claims, expected) in [
        ("groups", json!({"groups": null, "_claim_names": {"groups": "src1"}}), Err("left the user's groups out")),
        ("groups", json!({"groups": null, "hasgroups": true}), Err("groups out")),
        ("groups", json!({"groups": [], "hasgroups": "true"}), Err("groups out")),
        ("groups", json!({"groups": null, "groups:src1": {}}), Err("groups out")),
        ("groups", json!({"_claim_names": {"groups": "src1"}}), Err("groups out")),
        ("roles", json!({"_claim_names": {"groups": "src1"}}), Err("groups out")),
        ("roles", json!({"roles": ["a"], "_claim_names": {"roles": "src1"}}), Err("groups out")),
        ("realm.roles", json!({"_claim_names": {"realm": "src1"}}), Err("groups out")),
        ("realm.roles", json!({"realm": [{"roles": ["a"]}]}), Err("no JSON object")),
        ("groups", json!({"groups": null, "Groups": ["a"]}), Err("letter case")),
        ("groups", json!({"groups": "a,b"}), Err("one text")),
        ("groups", json!({"groups": "[\"a\"]"}), Err("one text")),
        ("$['groups']", json!({}), Err("JSONPath")),
        ("", json!({"hasgroups": true}), Ok("")),
        ("groups", json!({"groups": null, "hasgroups": false, "_claim_names": {"address": "src1"}}), Ok("")),
        ("roles", json!({"roles": ["a"], "hasgroups": true}), Ok("Group:a")),
        ("$.groups", json!({}), Ok("Group:sales")),
        ("groups", json!({"groups": "CN=Sales Team,DC=org"}), Ok("Group:CN=Sales Team,DC=org")),
        ("scope", json!({"scope": "a b"}), Ok("Group:a|Group:b")),
        ("access.my.app.roles", json!({"access": {"my": {}, "my.app": {"roles": ["a,b"]}}}), Ok("Group:a,b")),
        ("kubernetes.io.namespace", json!({"kubernetes.io": {"namespace": "a"}}), Ok("Group:a")),
    ] {
        let rules = ClaimRules { groups_claim: path.into(), ..rules() };
        let got = rules.check(&issuer.token(Value::Null, claims.clone()), &keys, NOW).map(|(who, _)| who.groups.join("|"));
        match expected {
            Ok(groups) => assert_eq!(got.as_deref(), Ok(groups), "{path} in {claims}"),
            Err(part) => assert!(got.as_ref().is_err_and(|why| why.contains(part)), "{path} in {claims}: {got:?}"),
        }
    }
}

/// Kubernetes has only the second type.
#[test]
fn keys_come_in_either_media_type_and_with_a_byte_order_mark() {
    for only in ["application/json", "application/jwk-set+json"] {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let source = KeySource::parse(&format!("http://{}/", listener.local_addr().expect("bound"))).expect("a URL");
        std::thread::spawn(move || {
            let (mut socket, _) = listener.accept()?;
            let head = BufReader::new(&socket).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
            let is_accepted = head.filter(|line| line.to_lowercase().starts_with("accept:") && line.contains(only)).count() == 1;
            let keys = answer(&format!("\u{feff}{}", jwks(&[Issuer::new().jwk("one")])));
            socket.write_all(if is_accepted { keys.as_bytes() } else { b"HTTP/1.1 406 Not Acceptable\r\n\r\n" })
        });
        assert_eq!(source.load(None).map(|keys| keys.len()), Ok(1), "{only}");
    }
}

/// Any JSON, with names that mean something in a token.
fn any_json() -> impl Strategy<Value = Value> {
    let plain = prop_oneof![
        any::<f64>().prop_map(Value::from),
        any::<Option<bool>>().prop_map(Value::from),
        "[a-c ,=\n]{0,4}".prop_map(Value::from)
    ];
    plain.prop_recursive(3, 12, 3, |inner| {
        prop_oneof![vec(inner.clone(), 0..3).prop_map(Value::from), vec((select(NAMES), inner), 0..3).prop_map(Value::from_iter)]
    })
}

const NAMES: &[&str] = &["sub", "exp", "nbf", "aud", "groups", "scope", "a", "b", "a.b", "_claim_names", "hasgroups", "keys"];

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn a_signed_token_gives_its_user_and_all_its_groups(user in "x\\PC{0,9}", groups in vec("x\\PC{0,9}", 0..5)) {
        let issuer = Issuer::new();
        let token = issuer.token(Value::Null, json!({"sub": user, "groups": groups}));
        let (identity, _) = rules().check(&token, &keys(&[issuer.jwk("one")]), NOW).expect("valid");
        prop_assert_eq!(identity.principal, format!("User:{user}"));
        prop_assert_eq!(identity.groups, Vec::from_iter(groups.iter().map(|name| format!("Group:{name}"))));
    }

    #[test]
    fn any_claims_keep_the_invariants(more in vec((select(NAMES), any_json()), 0..4)) {
        let claims = Value::from_iter([("sub", json!("alice")), ("exp", json!(1))].into_iter().chain(more));
        invariants::of_jwt(claims.to_string().as_bytes());
    }

    #[test]
    fn edited_tokens_and_keys_keep_the_invariants(line: Index, place: Index, gone in 0..4_usize, new in "[.=A_\" é]{0,3}") {
        let mut text = line.get(&Vec::from_iter(include_str!("tokens.txt").lines())).to_string();
        let start = place.index(text.len() + 1);
        text.replace_range(start..text.len().min(start + gone), &new);
        invariants::of_jwt(text.as_bytes());
    }
}
