//! Tests that the broker reads key stores as OpenSSL and `keytool` write them, and explains what is wrong with each invalid one.
//! `tests/fixtures/tls/make.sh` made these stores.

use super::*;
use crate::tls::choice::Choice;
use crate::tls::context::provider;
use crate::tls::trust::Trust;
use rustls::client::ResolvesClientCert;
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::{ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use std::time::Duration;

fn path(name: &str) -> String {
    format!("{}/../tests/fixtures/tls/{name}", env!("CARGO_MANIFEST_DIR"))
}

fn key(file: &str, more: &[(&str, &str)]) -> Result<CertifiedKey, String> {
    let path = path(file);
    let settings = ListenerSettings::of("", more.iter().copied().chain([(KEY_STORE, path.as_str())]));
    key_store(&settings).map(|mut keys| keys.remove(0))
}

fn names(chain: &[CertificateDer<'_>]) -> Vec<String> {
    chain.iter().map(|der| Certificate::parse(der).and_then(|parsed| parsed.name()).expect("well-formed")).collect()
}

const STORE_SECRET: (&str, &str) = (KEY_STORE_PASSWORD, "store-secret");
const KEY_SECRET: (&str, &str) = (KEY_PASSWORD, "schlüssel");

#[test]
fn stores_are_recognised_by_their_content() {
    for (file, password, chain) in [
        ("broker.pem", STORE_SECRET, &["CN=broker"][..]),
        ("encrypted.pem", (KEY_PASSWORD, "key-secret"), &["CN=broker"]),
        ("openssl.p12", STORE_SECRET, &["CN=broker", "CN=Test CA"]),
        ("legacy.p12", STORE_SECRET, &["CN=broker", "CN=Test CA"]),
        ("keytool.jks", STORE_SECRET, &["CN=localhost"]),
        ("java/manual.jks", KEY_SECRET, &["CN=localhost", "CN=Java CA"]),
        ("java/p256.p12", STORE_SECRET, &["CN=p256"]),
        ("java/p384.p12", STORE_SECRET, &["CN=p384"]),
        ("java/p256.pem", STORE_SECRET, &["CN=p256"]),
        ("java/sec1.pem", STORE_SECRET, &["CN=p256"]),
        ("java/bouncy.p12", STORE_SECRET, &["CN=localhost", "CN=Java CA"]),
        ("java/bouncy-aes.p12", STORE_SECRET, &["CN=localhost", "CN=Java CA"]),
        ("java/bouncy-open.p12", (KEY_STORE_PASSWORD, ""), &["CN=localhost", "CN=Java CA"]),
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
    assert_eq!(load(&key.repeat(STORE_KEYS_MAX), &chain), Ok(()));
    assert!(load(&key.repeat(STORE_KEYS_MAX + 1), &chain).is_err_and(|why| why.ends_with("private keys")));
    assert!(load(&key, &other).is_err_and(|why| why.ends_with("has a key that matches none of its certificates")));
    assert!(load(&halves("java/sec1.pem").0, &other).is_err_and(|why| why.ends_with("matches none of its certificates")));
    assert!(load(&key, &chain[..chain.len() / 2]).is_err_and(|why| why.ends_with("is incomplete")));
}

#[test]
fn a_wrong_store_gets_a_sentence_without_the_password() {
    let wrong = (KEY_STORE_PASSWORD, "hunter2");
    for (file, settings, part) in [
        (
            "java/trust.jceks",
            &[wrong][..],
            "JCEKS, which Ottla does not read; convert it with `keytool -importkeystore -srckeystore ",
        ),
        ("java/bouncy.bcfks", &[wrong], "has the format BCFKS"),
        ("java/bouncy.p12", &[wrong], "does not open with the password in ssl.keystore.password"),
        ("java/manual.jks", &[wrong, KEY_SECRET], "does not open with the password in ssl.keystore.password"),
        ("java/manual.jks", &[STORE_SECRET], "if its key has a password of its own, set ssl.key.password"),
        ("java/p521.p12", &[STORE_SECRET], "a key of another kind"),
        ("real.jks", &[STORE_SECRET], "has no private key"),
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

fn trusted(file: &str) -> Vec<CertificateDer<'static>> {
    trust_store(&ListenerSettings::flat([(TRUST_STORE, path(file).as_str())])).expect(file).expect("it is named")
}

#[test]
fn a_jks_trust_store_needs_no_password_and_does_not_trust_the_signers_of_its_keys() {
    assert_eq!(names(&trusted("real.jks")), ["CN=Test CA"]);
    assert_eq!(names(&trusted("java/manual.jks")), ["CN=localhost", "CN=Java CA"]);
    let mut of_keys = names(&trusted("java/several.jks"));
    of_keys.sort();
    assert_eq!(of_keys, ["CN=expired", "CN=localhost", "CN=locked", "CN=other"]);
}

#[test]
fn of_several_keys_a_client_presents_a_valid_one_that_the_server_trusts() {
    let keys =
        key_store(&ListenerSettings::flat([(KEY_STORE, path("java/several.jks").as_str()), STORE_SECRET])).expect("readable");
    assert_eq!((keys.len(), names(&keys[2].cert)), (3, vec!["CN=expired".to_string()]));
    let choice = Choice(keys.iter().cloned().map(Into::into).collect());
    for key in &keys[..2] {
        let server = Trust::new(key.cert.last().into_iter().cloned().collect(), &provider().into());
        let hints: Vec<&[u8]> = ClientCertVerifier::root_hint_subjects(&server).iter().map(AsRef::as_ref).collect();
        assert_eq!(choice.resolve(&hints, &[]).expect("a key").cert, key.cert);
    }
}

#[test]
fn a_store_is_never_cut_off() {
    let folder = crate::scratch::Scratch::new();
    let file = folder.path().join("large.pem");
    std::fs::copy(path("ca.pem"), &file).expect("copied");
    std::fs::File::options().write(true).open(&file).and_then(|file| file.set_len(STORE_BYTES_MAX + 1)).expect("grown");
    let read = trust_store(&ListenerSettings::flat([(TRUST_STORE, file.to_str().expect("text"))]));
    assert!(read.is_err_and(|why| why.contains("has more than")));
}

#[test]
fn a_certificate_of_version_1_gets_all_checks() {
    let trust = Trust::new(trusted("java/trust.jks"), &provider().into());
    let passes = |chain: &[CertificateDer<'_>], host: &str| {
        let (host, now) = (ServerName::try_from(host).expect("a name"), UnixTime::now());
        let as_client = trust.verify_client_cert(&chain[0], &chain[1..], now);
        (as_client.is_ok(), trust.verify_server_cert(&chain[0], &chain[1..], &host, &[], now).is_ok())
    };
    for (file, host, expected) in [
        ("v1", "localhost", (true, true)),
        ("v1", "other", (true, false)),
        ("v1", "127.0.0.1", (true, false)),
        ("v1-deep", "a.example.org", (true, true)),
        ("v1-deep", "a.b.example.org", (true, false)),
        ("v1-deep", "example.org", (true, false)),
        ("v1-expired", "localhost", (false, false)),
        ("v1-forged", "localhost", (false, false)),
        ("v1-of-v1", "admin", (false, false)),
        ("sha1", "localhost", (false, false)),
    ] {
        assert_eq!(passes(&trusted(&format!("java/{file}.pem")), host), expected, "{file} for {host}");
    }
    let [signed, own] = &trusted("java/v1-of-v1.pem")[..] else { panic!("a chain of two") };
    let copy = crate::tls::version_1::as_version_3(own).expect("it is of version 1");
    assert_eq!(passes(&[signed.clone(), copy.clone()], "admin"), (false, false), "the copy is no authority");
    assert_eq!(passes(&[copy], "localhost"), (false, false), "nobody has signed the copy");
    for place in 0..own.len() {
        let mut changed = own.to_vec();
        changed[place] ^= 1;
        assert_eq!(passes(&[changed.into()], "localhost"), (false, false), "byte {place}");
    }
}
