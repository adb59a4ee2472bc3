//! Tests that a client can change the key store and the trust store of a listener while the broker runs.

use crate::broker::{Broker, Process, folder, free_port, ottla};
use crate::client::{Client, framed};
use crate::tls::{eventually, member, stores};
use crate::tls_client::{TlsClient, certificate, fixture};
use ottla_core::protocol::messages::describe_configs as describe;
use ottla_core::protocol::messages::incremental_alter_configs::Request;
use ottla_core::protocol::messages::incremental_alter_configs::request::{Configs, Resources};
use std::io::Write;
use std::net::TcpStream;
use std::process::Stdio;

const BROKER: i8 = 4;
const KEYS: &str = "listener.name.ssl.ssl.keystore.location";
const PASSWORD: &str = "listener.name.ssl.ssl.keystore.password";
const TRUST: &str = "listener.name.ssl.ssl.truststore.location";

/// A broker, and the port of its listener SSL.
fn start(name: &str, settings: &str) -> (Broker, u16) {
    let (plain, secure, peers) = (free_port(), free_port(), format!("127.0.0.1:{}", free_port()));
    let text = format!(
        "node.id=1\nlisteners=PLAINTEXT://127.0.0.1:{plain},SSL://127.0.0.1:{secure},CONTROLLER://{peers}\n\
         listener.security.protocol.map=CONTROLLER:SSL\n{}{settings}",
        stores("broker.pem")
    );
    (Broker::start_with(name, plain, ("broker.properties", &text), &[("WORD", "store-secret")]), secure)
}

/// An empty value deletes its setting.
fn request(edits: &[(&str, &str)]) -> Request {
    let edit = |(name, value): &(&str, &str)| Configs {
        name: (*name).into(),
        config_operation: value.is_empty().into(),
        value: Some((*value).into()),
    };
    let resource = Resources { resource_type: BROKER, resource_name: "1".into(), configs: edits.iter().map(edit).collect() };
    Request { resources: vec![resource], validate_only: false }
}

/// The error code and the message.
fn send(broker: &Broker, request: &Request) -> (i16, String) {
    let answer = Client::to(&broker.address).ask(request, 1).responses.remove(0);
    (answer.error_code, answer.error_message.unwrap_or_default().to_string())
}

#[track_caller]
fn alter(broker: &Broker, edits: &[(&str, &str)]) {
    assert_eq!(send(broker, &request(edits)), (0, String::new()));
}

#[test]
fn a_new_key_store_serves_new_connections_and_survives_a_restart() {
    let (mut broker, port) = start("stores-keys", "");
    let shows = |name| TlsClient::to(port, None).presented() == certificate(name);
    let mut open = TlsClient::to(port, None);
    assert!(open.is_served());
    let renewed = fixture("renewed.pem");
    assert_eq!(send(&broker, &Request { validate_only: true, ..request(&[(KEYS, &renewed)]) }).0, 0);
    assert!(shows("broker.pem"));
    alter(&broker, &[(KEYS, &renewed), ("listener.name.ssl.ssl.keystore.type", "PEM")]);
    assert!(shows("renewed.pem") && open.is_served());
    broker.restart();
    assert!(shows("renewed.pem"));
    alter(&broker, &[(KEYS, "")]);
    assert!(shows("broker.pem"));

    let file = broker.folder.join("key.pem");
    for name in ["renewed.pem", "broker.pem"] {
        std::fs::copy(fixture(name), &file).expect("writable");
        alter(&broker, &[(KEYS, file.to_str().expect("text"))]);
        assert!(shows(name), "the same path is read again");
    }
    std::fs::copy(renewed, &file).expect("writable");
    eventually(|| broker.log(), || shows("renewed.pem"));
}

#[test]
fn an_unusable_store_is_refused_and_no_password_shows() {
    let providers = "config.providers=env,file\nconfig.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n\
         config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider";
    let (broker, port) = start("stores-refused", providers);
    for (name, value, part) in [
        (KEYS, fixture("missing.pem"), "is no file"),
        (KEYS, folder("stores-refused").display().to_string(), "is no file"),
        (KEYS, fixture("openssl.p12"), "needs a password"),
        (KEYS, fixture("expired.pem"), "expired"),
        (KEYS, fixture("elsewhere.pem"), "ssl.allow.san.changes"),
        (KEYS, "${env:WORD}".into(), "is no file"),
        ("listener.name.ssl.ssl.keystore.key", "-----BEGIN PRIVATE KEY-----${env:WORD}".into(), "one placeholder"),
        ("listener.name.ssl.ssl.keystore.key", "-----BEGIN ENCRYPTED PRIVATE KEY-----".repeat(2), "several encrypted keys"),
        (PASSWORD, "${file:/dev/null:key}".into(), "no regular file"),
        (PASSWORD, "${env:NO_SUCH_WORD}".into(), "NO_SUCH_WORD"),
        ("listener.name.controller.ssl.keystore.location", fixture("renewed.pem"), "ssl.allow.dn.changes"),
        ("listener.name.controller.ssl.truststore.location", fixture("java/trust.jks"), "will refuse"),
        ("listener.name.ssl.ssl.client.auth", "none".into(), "Cannot update"),
    ] {
        let (code, message) = send(&broker, &request(&[(name, &value)]));
        assert!(code == 42 && message.contains(part) && !message.contains("store-secret"), "{value}: {message}");
    }
    let described = || {
        let resource =
            describe::request::Resources { resource_type: BROKER, resource_name: "1".into(), configuration_keys: None };
        let request = describe::Request { resources: vec![resource], include_synonyms: true, include_documentation: false };
        let all = Client::to(&broker.address).ask(&request, 4).results.remove(0).configs;
        Vec::from_iter(all.into_iter().filter(|one| one.name.starts_with("listener.name.")))
    };
    assert!(described().is_empty());
    let store = fixture("openssl.p12");
    for password in ["${env:WORD}", "store-secret"] {
        alter(&broker, &[(KEYS, &store), (PASSWORD, password)]);
    }
    let all = described();
    let shown = Vec::from_iter(all.iter().map(|one| (one.name.as_str(), one.value.as_deref(), one.is_sensitive)));
    assert_eq!(shown, [(KEYS, Some(store.as_str()), false), (PASSWORD, None, true)]);
    assert!(TlsClient::to(port, None).is_served() && !format!("{all:?}{}", broker.log()).contains("store-secret"));
}

#[test]
fn without_a_cluster_secret_only_a_super_user_changes_whom_a_listener_trusts() {
    let settings = "ssl.client.auth=required\nsuper.users=User:CN=broker";
    let (mut broker, port) = start("stores-trust", settings);
    let admitted = || ["alice.pem", "java/v1.pem"].map(|own| TlsClient::to(port, Some(own)).is_served());
    let change = request(&[(TRUST, &fixture("java/trust.jks"))]);
    assert!(send(&broker, &change).1.contains("super.users"));
    alter(&broker, &[(TRUST, &fixture("ca.pem"))]);
    assert_eq!(admitted(), [true, false]);
    assert_eq!(TlsClient::to(port, Some("broker.pem")).ask(&change, 1).expect("an answer").responses[0].error_code, 0);
    assert_eq!(admitted(), [false, true]);
    broker.restart();
    assert_eq!(admitted(), [false, true]);
}

#[test]
fn a_trust_store_that_is_missing_at_a_start_does_not_bring_back_the_old_one() {
    let (mut broker, port) = start("stores-missing", "ssl.client.auth=required");
    let admitted = || ["alice.pem", "java/v1.pem"].map(|own| TlsClient::to(port, Some(own)).is_served());
    let file = broker.folder.join("trust.jks");
    std::fs::copy(fixture("java/trust.jks"), &file).expect("writable");
    alter(&broker, &[(TRUST, file.to_str().expect("text"))]);
    broker.restart_after(|_| std::fs::remove_file(&file).expect("it is ours"));
    assert_eq!(admitted(), [false, false]);
    std::fs::copy(fixture("java/trust.jks"), &file).expect("writable");
    eventually(|| broker.log(), || admitted() == [false, true]);
}

#[test]
fn a_client_without_the_acl_learns_nothing_about_files() {
    let settings = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:ANONYMOUS\n\
                    ssl.client.auth=required\nottla.cluster.secret=the secret of this test";
    let (_broker, port) = start("stores-acl", settings);
    let answer = TlsClient::to(port, Some("alice.pem")).ask(&request(&[(KEYS, &fixture("missing.pem"))]), 1);
    // CLUSTER_AUTHORIZATION_FAILED
    assert_eq!(answer.expect("an answer").responses[0].error_code, 31);
}

#[test]
fn a_restart_does_not_let_in_those_whom_only_the_file_trusts() {
    let (one, two, port) = ((free_port(), free_port()), (free_port(), free_port()), free_port());
    let controller = Broker::start_with("stores-first", two.0, ("broker.properties", &member(2, two, two.1, "broker.pem")), &[]);
    let settings = member(1, one, two.1, "broker.pem").replace(",CONTROLLER:", &format!(",SSL://127.0.0.1:{port},CONTROLLER:"));
    let mut broker = Broker::start_with("stores-second", one.0, ("broker.properties", &settings), &[]);
    alter(&broker, &[(TRUST, &fixture("java/trust.jks"))]);
    controller.signal("STOP");
    let (file, data) = (broker.folder.join("broker.properties"), broker.folder.join("data"));
    broker.restart_after(|_| {
        let _early = Process::start(
            ottla().args(["serve", "--config"]).arg(file).env("KAFKA_LOG_DIRS", data).stdout(Stdio::null()).stderr(Stdio::null()),
        );
        eventually(|| "it does not listen".to_owned(), || TcpStream::connect(("127.0.0.1", port)).is_ok());
        let [mut idle, mut asking] = [(); 2].map(|()| TlsClient::to(port, Some("alice.pem")));
        assert!(idle.is_served() && asking.is_served());
        asking.0.write_all(&framed(&describe::Request::default(), 4, 1)).expect("the broker reads");
        controller.signal("CONT");
        assert!(asking.read::<describe::Request>(4).is_err() && !idle.is_served());
    });
}
