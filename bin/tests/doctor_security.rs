//! Tests that `ottla doctor connect` explains why a client with wrong TLS or SASL settings can't connect.

use crate::broker::folder;
use crate::secured::{Secured, init, provider, run, succeed};
use rcgen::{CertificateParams, KeyPair, date_time_ymd};
use rustls::pki_types::PrivateKeyDer;
use serde_json::Value;
use std::net::TcpListener;
use std::path::Path;
use std::sync::Arc;

/// The doctor finds one problem, which has these words, and a remedy with those.
#[track_caller]
fn expect(address: &str, config: &Path, wrong: &str, remedy: &str) {
    let (is_success, printed) = run(config, &format!("doctor connect {address} --output json"));
    let json: Value = serde_json::from_str(&printed).unwrap_or_else(|error| panic!("{error}: {printed}"));
    assert!(!is_success && json["troubles"].as_array().is_some_and(|troubles| troubles.len() == 1), "{json}");
    let has = |name: &str, words: &str| json["troubles"][0][name].as_str().is_some_and(|text| text.contains(words));
    assert!(has("what_is_wrong", wrong) && has("what_to_do", remedy), "{json}");
}

#[track_caller]
fn expect_at(secured: &Secured, listener: &str, lines: &str, wrong: &str, remedy: &str) {
    expect(&secured.address(listener), &secured.client(listener, lines), wrong, remedy);
}

/// Examines a TLS server whose certificate has these names and years. The client trusts that certificate.
#[track_caller]
fn expect_of_certificate(names: &[&str], years: (i32, i32), wrong: &str, remedy: &str) {
    use base64::Engine;
    let mut parameters = CertificateParams::new(names.iter().map(ToString::to_string).collect::<Vec<_>>()).expect("names");
    (parameters.not_before, parameters.not_after) = (date_time_ymd(years.0, 1, 1), date_time_ymd(years.1, 1, 1));
    let key = KeyPair::generate().expect("a key");
    let certificate = parameters.self_signed(&key).expect("a certificate").der().clone();
    let encoded = base64::engine::general_purpose::STANDARD.encode(&certificate);
    let key = PrivateKeyDer::try_from(key.serialize_der()).expect("PKCS#8");
    let config =
        rustls::ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions().expect("it has them");
    let config = config.with_no_client_auth().with_single_cert(vec![certificate], key).expect("they match");
    let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has free ports");
    let (address, config) = (listener.local_addr().expect("bound"), Arc::new(config));
    std::thread::spawn(move || {
        for mut socket in listener.incoming().map_while(Result::ok) {
            let _ = rustls::ServerConnection::new(config.clone()).expect("a session").complete_io(&mut socket);
        }
    });
    let home = folder(&format!("doctor-certificate-{}", address.port()));
    let trusted = format!("-----BEGIN CERTIFICATE-----\\n{encoded}\\n-----END CERTIFICATE-----");
    let text = format!("security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.certificates={trusted}");
    std::fs::write(home.join("client.properties"), text).expect("writable");
    expect(&address.to_string(), &home.join("client.properties"), wrong, remedy);
    let _ = std::fs::remove_dir_all(home);
}

#[test]
fn a_wrong_host_name_is_shown_beside_the_certificates_names() {
    let wrong = "is not for the host 127.0.0.1: it names a.example.com, 10.0.0.1.";
    expect_of_certificate(&["a.example.com", "10.0.0.1"], (2020, 2999), wrong, "advertised.listeners");
}

#[test]
fn an_expired_certificate_is_shown_with_its_date() {
    expect_of_certificate(&["127.0.0.1"], (2020, 2021), "expired on 2021-01-01 00:00:00 UTC", "--renew");
}

#[test]
fn a_certificate_from_the_future_points_to_the_clock() {
    expect_of_certificate(&["127.0.0.1"], (2998, 2999), "is not valid before 2998-01-01 00:00:00 UTC", "Set the clock");
}

#[test]
fn a_client_with_the_right_settings_has_no_troubles() {
    let secured = Secured::start("doctor-secure", "");
    succeed(&secured.client("SASL_SSL", ""), &format!("doctor connect {}", secured.address("SASL_SSL")));
}

#[test]
fn an_unknown_ca_and_a_missing_or_rejected_client_certificate_are_told_apart() {
    let secured = Secured::start("doctor-trust", "");
    let other = secured.broker.folder.join("other");
    assert!(init(&other, &["--broker", "localhost"]).status.success());
    let trust = format!("ssl.truststore.location={}/ca.pem", other.display());
    expect_at(
        &secured,
        "SASL_SSL",
        &trust,
        &format!("not trust; it has tried the CAs in {}/ca.pem", other.display()),
        "ssl.truststore.location",
    );
    for version in ["TLSv1.2", "TLSv1.3"] {
        let lines = format!("security.protocol=SSL\nssl.enabled.protocols={version}");
        expect_at(&secured, "MUTUAL", &lines, "requires a client certificate", "ssl.keystore.location");
        let lines = format!("{lines}\nssl.keystore.location={}/broker-1/broker.pem", other.display());
        expect_at(&secured, "MUTUAL", &lines, "rejects this client's certificate", "the broker's ssl.truststore.location");
    }
}

#[test]
fn tls_on_one_side_only_is_a_wrong_port() {
    let secured = Secured::start("doctor-tls-port", "");
    expect_at(&secured, "SSL", "security.protocol=PLAINTEXT", "speaks TLS, but this client does not", "security.protocol=SSL");
    expect_at(&secured, "SASL_SSL", "security.protocol=SASL_PLAINTEXT", "speaks TLS", "security.protocol=SASL_SSL in");
    expect_at(&secured, "PLAINTEXT", "security.protocol=SSL", "does not speak TLS", "security.protocol=PLAINTEXT");
    let (_, printed) = run(&secured.client("SSL", "security.protocol=PLAINTEXT"), "topic list --patience-ms 3000");
    assert!(printed.contains("speaks TLS"), "other tools say the same: {printed}");
}

#[test]
fn sasl_on_one_side_only_is_a_wrong_port() {
    let secured = Secured::start("doctor-sasl-port", "");
    expect_at(&secured, "SASL_SSL", "security.protocol=SSL", "requires a SASL login (SCRAM-SHA-", "security.protocol=SASL_SSL");
    expect_at(&secured, "SASL_PLAINTEXT", "security.protocol=PLAINTEXT", "requires a SASL login", "=SASL_PLAINTEXT");
    expect_at(&secured, "SSL", "", "does not use SASL", "security.protocol=SSL");
}

#[test]
fn a_wrong_mechanism_is_shown_beside_the_enabled_ones() {
    let secured = Secured::start("doctor-mechanism", "sasl.enabled.mechanisms=SCRAM-SHA-512");
    expect_at(&secured, "SASL_SSL", "sasl.mechanism=PLAIN", "mechanism PLAIN; it has enabled SCRAM-SHA-512.", "sasl.mechanism");
}

#[test]
fn a_wrong_password_is_named() {
    let secured = Secured::start("doctor-password", "");
    let lines = "sasl.jaas.config=ScramLoginModule required username=\"admin\" password=\"wrong\";";
    expect_at(&secured, "SASL_SSL", lines, "rejects the user admin: the password is wrong", "sasl.jaas.config");
}
