//! Tests TLS listeners: which clients they accept, what the broker logs about rejected clients, and the reloading of
//! certificates.

use crate::broker::{Broker, Process, folder, free_port, ottla};
use crate::client::{Client, PATIENCE, framed};
use crate::metrics::{get, value};
use crate::tls_client::{TlsClient, certificate, fixture};
use ottla_core::protocol::messages::api_versions::ApiVersionsRequest;
use ottla_core::protocol::messages::describe_quorum::DescribeQuorumRequest;
use ottla_net::limits::TLS_CHUNK_BYTES;
use rustls::CipherSuite;
use rustls::version::TLS12;
use std::io::{Read, Write};
use std::time::{Duration, Instant};

/// Waits until something holds.
pub fn eventually(what: impl Fn() -> String, holds: impl FnMut() -> bool) {
    within(PATIENCE, what, holds);
}

/// The same, for at most this time.
pub fn within(patience: Duration, what: impl Fn() -> String, mut holds: impl FnMut() -> bool) {
    let start = Instant::now();
    while !holds() {
        assert!(start.elapsed() < patience, "{}", what());
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Waits for this text in the log, which another thread of the broker writes.
pub fn logs(broker: &Broker, part: &str) {
    eventually(|| format!("no {part:?} in {}", broker.log()), || broker.log().contains(part));
}

pub fn stores(key: &str) -> String {
    format!("ssl.keystore.location={}\nssl.truststore.location={}\n", fixture(key), fixture("ca.pem"))
}

/// A broker with a plain listener and the TLS listeners A and B, and the ports of these two.
fn start(name: &str, settings: &str) -> (Broker, u16, u16) {
    let (plain, a, b) = (free_port(), free_port(), free_port());
    let text = format!(
        "node.id=1\nlisteners=PLAINTEXT://127.0.0.1:{plain},A://127.0.0.1:{a},B://127.0.0.1:{b}\n\
         listener.security.protocol.map=A:SSL,B:SSL\n{}{settings}",
        stores("broker.pem")
    );
    (Broker::start_with(name, plain, ("broker.properties", &text), &[]), a, b)
}

#[test]
fn both_versions_are_served_and_a_wrong_port_is_named() {
    let at = format!("127.0.0.1:{}", free_port());
    let only = "listener.name.b.ssl.cipher.suites=TLS_RSA_WITH_NULL_MD5,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384";
    let (broker, a, b) = start("tls-versions", &format!("ottla.metrics.listener={at}\n{only}"));
    assert!(TlsClient::to(a, None).is_served() && TlsClient::speaking(&TLS12, a, None).is_served());
    let mut old = TlsClient::speaking(&TLS12, b, None);
    assert!(old.is_served() && !TlsClient::to(b, None).is_served());
    let suite = old.0.conn.negotiated_cipher_suite().map(|suite| suite.suite());
    assert_eq!(suite, Some(CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384));
    logs(&broker, "no TLS version, cipher suite or signature scheme in common");

    drop(Client::to(&format!("127.0.0.1:{a}")));
    let mut plain = Client::to(&format!("127.0.0.1:{a}"));
    plain.write(&framed(&ApiVersionsRequest::default(), 0, 1));
    let mut alert = [0; 3];
    plain.0.read_exact(&mut alert).expect("an answer");
    assert_eq!(alert, [0x15, 3, 3], "clients recognise TLS by its alert");
    logs(&broker, "it speaks plaintext, but this listener has TLS");
    let port = broker.address.rsplit_once(':').and_then(|(_, port)| port.parse().ok()).expect("a port");
    assert!(!TlsClient::to(port, None).is_served());
    logs(&broker, "it speaks TLS, but this listener has none");

    let page = get(&at, "/metrics").1;
    assert_eq!(value(&page, "ottla_tls_handshakes_failed_total{port=\"clients\"}"), 2.0, "a silent visitor is no failure");
    assert!(value(&page, "ottla_tls_certificate_expiry_timestamp_seconds{listener=\"A\"}") > 4e9);
    assert!(value(&page, "ottla_thread_cpu_seconds_total{thread=\"network-0\"}") >= 0.0);
}

#[test]
fn requests_of_any_size_pass_in_their_order() {
    let (_broker, a, _) = start("tls-sizes", "");
    let mut client = TlsClient::to(a, None);
    // The broker ignores the bytes after a request.
    let request = |bytes| crate::client::sized(&[&framed(&ApiVersionsRequest::default(), 0, 1)[4..], &vec![0; bytes]].concat());
    let sizes = [0, 1, 16_384, 0, 9_000, 9_000, TLS_CHUNK_BYTES, 0, 3 * TLS_CHUNK_BYTES + 1].repeat(8);
    client.0.write_all(&sizes.iter().flat_map(|bytes| request(*bytes)).collect::<Vec<u8>>()).expect("the broker reads");
    client.0.conn.refresh_traffic_keys().expect("TLS 1.3 renews its keys");
    sizes.iter().for_each(|_| assert_eq!(client.read::<ApiVersionsRequest>(0).expect("an answer").error_code, 0));
    assert!(client.is_served());
}

#[test]
fn a_client_gets_in_with_a_trusted_certificate_that_a_rule_matches() {
    let settings = "ssl.client.auth=required\nlistener.name.b.ssl.client.auth=requested\n\
                    ssl.principal.mapping.rules=RULE:^CN=([^,]*),OU=Sales.*$/$1/L";
    let (broker, required, requested) = start("tls-mutual", settings);
    assert!(TlsClient::to(required, Some("alice.pem")).is_served() && TlsClient::to(requested, None).is_served());
    assert!(TlsClient::speaking(&TLS12, required, Some("alice.pem")).is_served());
    for (port, own, reason) in [
        (required, None, "it has no certificate"),
        (required, Some("expired.pem"), "its certificate has expired"),
        (requested, Some("stranger.pem"), "its certificate is "),
        (requested, Some("broker.pem"), "no rule in ssl.principal.mapping.rules matches"),
    ] {
        let before = broker.log().len();
        assert!(!TlsClient::to(port, own).is_served(), "{own:?}");
        eventually(|| broker.log(), || broker.log()[before..].contains(reason));
    }
}

#[test]
fn a_certificate_is_worthless_without_its_key() {
    let settings = format!("ssl.client.auth=required\nlistener.name.b.ssl.truststore.location={}", fixture("java/ca.pem"));
    let (_broker, a, b) = start("tls-stolen", &settings);
    for version in [&TLS12, &rustls::version::TLS13] {
        let is_served = |key| TlsClient::signing(version, a, Some(("alice.pem", key))).is_served();
        assert!(is_served("alice.pem") && !is_served("stranger.pem"), "{version:?}");
        let is_served = |key| TlsClient::signing(version, b, Some(("java/v1.pem", key))).is_served();
        assert!(is_served("java/v1.pem") && !is_served("stranger.pem"), "{version:?}");
    }
}

#[test]
fn a_sasl_listener_asks_for_certificates_only_by_its_own_setting() {
    let settings = "listener.security.protocol.map=A:SASL_SSL,B:SASL_SSL\nssl.client.auth=required\n\
                    listener.name.a.ssl.client.auth=required";
    let (broker, a, b) = start("tls-sasl", settings);
    assert!(TlsClient::to(a, Some("alice.pem")).is_served() && TlsClient::to(b, None).is_served());
    assert!(!TlsClient::to(a, None).is_served());
    logs(&broker, "ssl.client.auth has no effect on the SASL_SSL listener B");
    assert!(!broker.log().contains("no effect on the SASL_SSL listener A"));
}

const AUTHORIZER: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n";

#[test]
fn the_authorizer_sees_the_user_of_a_certificate_on_both_kinds_of_port() {
    let (plain, clients, peers) = (free_port(), free_port(), free_port());
    let text = format!(
        "{}listeners=PLAINTEXT://127.0.0.1:{plain},SSL://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\n{AUTHORIZER}\
         super.users=User:ANONYMOUS;User:alice\nssl.principal.mapping.rules=RULE:^CN=([^,]*),OU=Sales.*$/$1/L,DEFAULT\n",
        member(1, (plain, peers), peers, "broker.pem")
    );
    let _broker = Broker::start_with("tls-users", plain, ("broker.properties", &text), &[]);
    for port in [clients, peers] {
        let code = |own| {
            let mut client = TlsClient::to(port, Some(own));
            assert!(client.is_served());
            client.ask(&DescribeQuorumRequest::default(), 0).expect("an answer").error_code
        };
        // CLUSTER_AUTHORIZATION_FAILED
        assert_eq!((code("alice.pem") == 31, code("odd.pem") == 31), (false, true), "port {port}");
    }
}

#[test]
fn a_new_certificate_serves_new_connections_and_a_bad_one_changes_nothing() {
    let file = folder("tls-reload").join("key.pem");
    let text = |name: &str| std::fs::read_to_string(fixture(name)).expect("a fixture");
    std::fs::write(&file, text("broker.pem")).expect("writable");
    let (broker, a, _) = start("tls-reload", &format!("listener.name.a.ssl.keystore.location={}", file.display()));
    let mut open = TlsClient::to(a, None);
    assert_eq!(open.presented(), certificate("broker.pem"));
    let (old, new) = (text("broker.pem"), text("renewed.pem"));
    let middle = |text: &str| text.find("-----BEGIN CERTIFICATE").expect("it has one");
    let mismatch = format!("{}{}", &old[..middle(&old)], &new[middle(&new)..]);
    for (bad, reason) in [(mismatch, "matches none of its certificates"), (text("expired.pem"), "the new certificate expired")] {
        std::fs::write(&file, bad).expect("writable");
        logs(&broker, reason);
        assert_eq!(TlsClient::to(a, None).presented(), certificate("broker.pem"));
    }
    std::fs::write(&file, new).expect("writable");
    eventually(|| broker.log(), || TlsClient::to(a, None).presented() == certificate("renewed.pem"));
    assert!(open.is_served());
    assert_eq!(broker.log().matches("keeps its previous certificates").count(), 2, "{}", broker.log());
}

#[test]
fn connections_in_their_handshake_count_and_make_room() {
    let (_broker, a, _) = start("tls-silent", "max.connections=4");
    let mut silent: Vec<Client> = (0..20).map(|_| Client::to(&format!("127.0.0.1:{a}"))).collect();
    assert!(silent[0].is_closed());
    eventually(|| "no room".to_string(), || TlsClient::to(a, None).is_served());
}

#[test]
fn a_store_that_cannot_be_used_stops_the_start_and_fails_the_check() {
    let folder = folder("tls-refused");
    let file = folder.join("broker.properties");
    let head = format!("node.id=1\nlog.dirs={}\nlisteners=SSL://127.0.0.1:{}\n", folder.join("data").display(), free_port());
    for (settings, part) in [
        (String::new(), "Listener SSL: TLS needs a key and a certificate; set ssl.keystore.location."),
        (
            format!("listeners=A://h:1,CONTROLLER://h:2\ncontroller.quorum.voters=1@h:2,2@h:3\n{AUTHORIZER}"),
            "without a cluster secret a program could pose as a broker",
        ),
        (stores("java/trust.jceks"), "keytool -importkeystore"),
        (stores("broker.pem") + "ssl.client.auth=yes", "is not none, requested or required"),
        (stores("broker.pem") + "ssl.enabled.protocols=TLSv1.1", "must name TLSv1.2 or TLSv1.3"),
    ] {
        std::fs::write(&file, format!("{head}{settings}")).expect("writable");
        for command in [["serve", "--config"], ["config", "check"]] {
            let output = ottla().args(command).arg(&file).output().expect("the program was built for this test");
            assert!(output.status.code() == Some(1) && String::from_utf8_lossy(&output.stderr).contains(part), "{output:?}");
        }
    }
    std::fs::remove_dir_all(folder).expect("it is ours");
}

/// The settings of a broker whose CONTROLLER listener has mutual TLS, and which finds its cluster at `first`.
pub fn member(id: u8, (clients, peers): (u16, u16), first: u16, key: &str) -> String {
    format!(
        "node.id={id}\nlisteners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\nssl.client.auth=required\n\
         listener.security.protocol.map=CONTROLLER:SSL\ncontroller.quorum.bootstrap.servers=127.0.0.1:{first}\n\
         ottla.cluster.secret=the secret of this test\nottla.metrics.listener=off\n{}",
        stores(key)
    )
}

/// Starts a broker that can't join, and waits for the reason in its log.
fn is_kept_out(first: &Broker, name: &str, settings: &str, reason: &str) {
    let (file, log) = (first.folder.join(format!("{name}.properties")), first.folder.join(format!("{name}.log")));
    std::fs::write(&file, format!("{settings}\nlog.dirs={}", first.folder.join(name).display())).expect("writable");
    let stderr = std::fs::File::create(&log).expect("writable");
    let _process = Process::start(ottla().args(["serve", "--config"]).arg(&file).stderr(stderr));
    let text = || std::fs::read_to_string(&log).expect("it was made here");
    eventually(text, || text().contains(reason));
}

#[test]
fn brokers_replicate_inside_tls_and_admins_use_their_port() {
    let (one, two) = ((free_port(), free_port()), (free_port(), free_port()));
    let properties = member(1, one, one.1, "broker.pem") + "default.replication.factor=2\n";
    let first = Broker::start_with("tls-first", one.0, ("broker.properties", &properties), &[]);
    let refused = first.sentence(&["topic", "create", "t", "--replication-factor", "3"], 1);
    assert!(refused.contains("INVALID_REPLICATION_FACTOR") && !refused.contains("retrying"), "{refused}");
    // With the default factor, the command waits for the second broker.
    let second = std::thread::scope(|scope| {
        scope.spawn(|| first.print(&["topic", "create", "t", "--partitions", "1"]));
        std::thread::sleep(std::time::Duration::from_millis(200));
        Broker::start_with("tls-second", two.0, ("broker.properties", &member(2, two, one.1, "renewed.pem")), &[])
    });
    let records = ("x".repeat(TLS_CHUNK_BYTES) + "\n").repeat(8);
    first.feed(&["produce", "t"], &records);
    assert!(second.print(&["consume", "t", "--max-messages", "8"]) == records);
    assert!(TlsClient::to(one.1, Some("alice.pem")).is_served() && !TlsClient::to(one.1, None).is_served());

    let third = |key: &str| member(3, (free_port(), free_port()), one.1, key);
    let distrustful = format!("{}ssl.truststore.location={}", third("broker.pem"), fixture("stranger.pem"));
    is_kept_out(&first, "distrustful", &distrustful, "its certificate is signed by no authority in this broker's trust store");
    is_kept_out(&first, "expired", &third("expired.pem"), "with the alert CertificateExpired");
    is_kept_out(&first, "plain", &third("broker.pem").replace("CONTROLLER:SSL", "CONTROLLER:PLAINTEXT"), "can't reach");
}

#[test]
fn a_broker_must_have_a_certificate_for_its_host_unless_the_check_is_off() {
    let (one, two) = ((free_port(), free_port()), (free_port(), free_port()));
    let first = Broker::start_with("tls-host", one.0, ("broker.properties", &member(1, one, one.1, "elsewhere.pem")), &[]);
    let settings = member(2, two, one.1, "broker.pem");
    is_kept_out(&first, "strict", &settings, "not valid for name");
    let settings = settings + "listener.name.controller.ssl.endpoint.identification.algorithm=";
    logs(&Broker::start_with("tls-any-host", two.0, ("broker.properties", &settings), &[]), "connected to broker 1");
}

#[test]
fn the_stores_of_kafkas_manual_work_between_brokers_and_in_tools() {
    let java = |key: &str| {
        let (key, trust) = (fixture(&format!("java/{key}")), fixture("java/trust.jks"));
        format!("ssl.keystore.location={key}\nssl.keystore.password=store-secret\nssl.truststore.location={trust}\n")
    };
    let (one, two, secure) = ((free_port(), free_port()), (free_port(), free_port()), free_port());
    let by_name = |id, ports| member(id, ports, one.1, "broker.pem").replace("127.0.0.1", "localhost");
    let manual = java("manual.jks") + "ssl.key.password=schl\\u00fcssel\n";
    let settings = by_name(1, one).replace(",CONTROLLER:", &format!(",SSL://localhost:{secure},CONTROLLER:")) + &manual;
    let first = Broker::start_with("tls-jks", one.0, ("broker.properties", &settings), &[]);
    first.print(&["topic", "create", "orders", "--partitions", "1", "--replication-factor", "1"]);
    let file = first.folder.join("client.properties");
    for client in [manual, java("several.jks") + "ssl.enabled.protocols=TLSv1.2"] {
        std::fs::write(&file, format!("security.protocol=SSL\n{client}")).expect("writable");
        let list = ["topic", "list", "--bootstrap-server", &format!("localhost:{secure}"), "--command-config"];
        let output = ottla().args(list).arg(&file).output().expect("the program was built for this test");
        assert!(String::from_utf8_lossy(&output.stdout).contains("orders"), "{output:?}");
    }
    let settings = by_name(2, two) + &java("bouncy.p12");
    logs(&Broker::start_with("tls-bouncy", two.0, ("broker.properties", &settings), &[]), "connected to broker 1");
}

#[test]
fn the_check_names_a_certificate_that_other_brokers_would_refuse() {
    let folder = folder("tls-doubt");
    let file = folder.join("broker.properties");
    for (key, cause) in [
        ("java/v1.pem", None),
        ("java/sha1.pem", Some("UnsupportedSignatureAlgorithm")),
        ("java/server-only.pem", Some("client authentication")),
        ("broker.pem", Some("UnknownIssuer")),
    ] {
        let settings = member(1, (1, 2), 2, key).replace("/ca.pem", "/java/ca.pem");
        std::fs::write(&file, format!("{settings}log.dirs={}", folder.join("data").display())).expect("writable");
        let output = ottla().args(["config", "check"]).arg(&file).output().expect("the program was built for this test");
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(
            cause.map_or(!said.contains("will refuse"), |cause| said.contains(cause)) && output.status.success(),
            "{output:?}"
        );
    }
    std::fs::remove_dir_all(folder).expect("it is ours");
}
