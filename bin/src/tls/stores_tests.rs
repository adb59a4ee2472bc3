//! Tests that the broker reads key stores as OpenSSL and `keytool` write them, and explains what is wrong with each invalid one.
//! `tests/fixtures/tls/make.sh` made these stores.

use super::*;
use crate::tls::context::provider;
use crate::tls::trust::Trust;
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::{ServerName, UnixTime};
use std::time::Duration;

fn path(name: &str) -> String {
    format!("{}/tests/fixtures/tls/{name}", env!("CARGO_MANIFEST_DIR"))
}

fn key(file: &str, more: &[(&str, &str)]) -> Result<CertifiedKey, String> {
    let path = path(file);
    let settings = ListenerSettings::of("", more.iter().copied().chain([(KEY_STORE, path.as_str())]));
    key_store(&settings).map(|key| key.expect("it is named"))
}

fn names(chain: &[CertificateDer<'_>]) -> Vec<String> {
    chain.iter().map(|der| Certificate::parse(der).and_then(|parsed| parsed.name()).expect("well-formed")).collect()
}

const STORE_SECRET: (&str, &str) = (KEY_STORE_PASSWORD, "store-secret");

#[test]
fn stores_are_recognised_by_their_content() {
    for (file, password, chain) in [
        ("broker.pem", STORE_SECRET, &["CN=broker"][..]),
        ("encrypted.pem", (KEY_PASSWORD, "key-secret"), &["CN=broker"]),
        ("openssl.p12", STORE_SECRET, &["CN=broker", "CN=Test CA"]),
        ("legacy.p12", STORE_SECRET, &["CN=broker", "CN=Test CA"]),
        ("keytool.jks", STORE_SECRET, &["CN=localhost"]),
    ] {
        assert_eq!(names(&key(file, &[password]).expect(file).cert), chain);
    }
    let file = path("trust.p12");
    let settings = ListenerSettings::of("", [(TRUST_STORE, file.as_str()), ("ssl.truststore.password", "store-secret")]);
    assert_eq!(names(&trust_store(&settings).expect("readable").expect("named")), ["CN=Test CA"]);
}

#[test]
fn pem_in_a_setting_needs_no_line_breaks_and_must_match() {
    let halves = |file| {
        let text = std::fs::read_to_string(path(file)).expect("a fixture").replace('\n', " ");
        let (key, chain) = text.split_at(text.find("-----BEGIN CERTIFICATE").expect("it has one"));
        (key.to_string(), chain.to_string())
    };
    let load =
        |key: &str, chain: &str| key_store(&ListenerSettings::of("", [(INLINE_KEY, key), (INLINE_CHAIN, chain)])).map(drop);
    let ((key, chain), (_, other)) = (halves("broker.pem"), halves("alice.pem"));
    assert_eq!(load(&key, &chain), Ok(()));
    assert!(load(&key, &other).is_err_and(|why| why.ends_with("has a key that matches none of its certificates")));
    assert!(load(&key, &chain[..chain.len() / 2]).is_err_and(|why| why.ends_with("is incomplete")));
}

#[test]
fn a_wrong_store_gets_a_sentence_without_the_password() {
    let wrong = (KEY_STORE_PASSWORD, "hunter2");
    for (file, settings, part) in [
        ("real.jks", &[wrong][..], "convert it with `keytool -importkeystore -srckeystore "),
        ("openssl.p12", &[wrong], "does not open with the password in ssl.keystore.password"),
        ("openssl.p12", &[], "needs a password; set ssl.keystore.password"),
        ("openssl.p12", &[STORE_SECRET, (KEY_PASSWORD, "hunter2")], "does not open with the password in ssl.key.password"),
        ("encrypted.pem", &[], "needs a password; set ssl.key.password"),
        ("ca.pem", &[], "has no private key"),
        ("make.sh", &[], "neither PEM nor PKCS#12"),
        ("missing.pem", &[], "can't be read"),
    ] {
        let why = key(file, settings).map(drop).expect_err(file);
        assert!(why.contains(part) && !why.contains("hunter2"), "{why}");
    }
}

#[test]
fn names_and_times_are_those_that_java_prints() {
    let chain = key("odd.pem", &[]).expect("readable").cert;
    let java = r#"CN=\ x\,OU\=admin\\\ ,OU=a+UID=b,O=Jörg \"J\" \<x\>\;\#1,1.2.840.113549.1.9.1=#1603614062,DC=org"#;
    assert_eq!(names(&chain), [java]);
    let (first, last) = Certificate::parse(&chain[0]).expect("well-formed").valid;
    assert_eq!(last - first, 36_500 * 86_400, "the two times have different forms");
}

#[test]
fn no_damaged_certificate_or_store_panics() {
    let certificate = key("odd.pem", &[]).expect("readable").cert[0].to_vec();
    for place in 0..certificate.len() {
        for byte in [0, 0x30, 0x84, 0xff] {
            let mut damaged = certificate.clone();
            damaged[place] = byte;
            let _ = Certificate::parse(&damaged).map(|parsed| (parsed.name(), parsed.common_name()));
        }
    }
    let store = std::fs::read(path("openssl.p12")).expect("a fixture");
    assert!((0..store.len()).all(|end| pkcs12::entries(&store[..end], None) == Err(Locked::Damaged)));
}

#[test]
fn a_certificate_in_the_trust_store_is_trusted_for_its_common_name_while_it_is_valid() {
    let own = key("keytool.jks", &[STORE_SECRET]).expect("readable").cert;
    let trust = Trust::new(own.clone(), &provider().into());
    let (first, last) = Certificate::parse(&own[0]).expect("well-formed").valid;
    let passes = |der, host: &str, second| {
        let (host, now) = (ServerName::try_from(host).expect("a name"), UnixTime::since_unix_epoch(Duration::from_secs(second)));
        trust.verify_server_cert(der, &[], &host, &[], now).is_ok()
    };
    assert!(passes(&own[0], "localhost", first) && !passes(&own[0], "other", first));
    assert!(!passes(&own[0], "localhost", first - 1) && !passes(&own[0], "localhost", last + 1));
    assert!(!passes(&key("broker.pem", &[]).expect("readable").cert[0], "127.0.0.1", first + 60));
}
