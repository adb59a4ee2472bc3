//! Tests that `ottla config check` finds in one run all that would stop a start.

use crate::broker::{folder, free_port, ottla};
use crate::tls_client::fixture;

#[test]
fn one_run_finds_wrong_settings_stores_files_and_folders_and_changes_nothing() {
    let (folder, port) = (folder("check-all"), free_port());
    let _taken = std::net::TcpListener::bind(("127.0.0.1", port)).unwrap();
    std::fs::create_dir(folder.join("kafka")).unwrap();
    std::fs::write(folder.join("kafka/meta.properties"), "version=1").unwrap();
    let listeners = format!("listeners=A://127.0.0.1:{port},B://127.0.0.1:0,C://127.0.0.1:0");
    let store = format!("listener.name.b.ssl.keystore.location={}", fixture("openssl.p12"));
    let console = format!("ottla.console.listener=127.0.0.1:{port}");
    let lines = [
        ("node.id=1", ""),
        (&listeners, ",CONTROLLER://:9093"),
        ("listener.security.protocol.map=A:SSL,B:SSL,C:SASL_PLAINTEXT", ""),
        ("controller.quorum.voters=1@127.0.0.1:9093,2@127.0.0.1:9094", ""),
        ("advertised.listeners=D://localhost:1", ",D://:1"),
        ("log.dirs=kafka", "write: log.dirs=FOLDER"),
        ("num.partitions=many", "write: num.partitions=NUMBER"),
        ("log.retention.mss=5", "write: log.retention.ms=5"),
        ("ssl.key.pasword=hunter2", "write: ssl.key.password=..."),
        ("ssl.keystore.location=missing.p12", "write: ssl.keystore.location="),
        (&store, "password=PASSWORD"),
        ("ssl.truststore.location=missing.jks", "write: ssl.truststore.location="),
        ("ssl.principal.mapping.rules=RULE:(/x/", "write: ssl.principal.mapping.rules="),
        (&console, "write: ottla.console.listener=127.0.0.1:8080"),
        ("sasl.enabled.mechanisms=OAUTHBEARER", ""),
        ("sasl.oauthbearer.jwks.endpoint.url=file:missing.json", "write: sasl.oauthbearer.jwks.endpoint.url=URL"),
        ("ottla.cluster.secret=hunter2", "write: ottla.cluster.secret=SECRET"),
        ("ottla.http.users.file=missing.users", "write: ottla.http.users.file=FILE"),
        ("ottla.audit.log.file=missing/audit.log", "write ottla.audit.log.file=FILE"),
    ];
    std::fs::write(folder.join("f"), lines.map(|(line, _)| line).join("\n")).unwrap();
    let output = ottla().args(["config", "check", "f"]).current_dir(&folder).output().unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.code() == Some(1) && !said.contains("hunter2"), "{said}");
    for (number, (line, advice)) in (1..).zip(lines) {
        let error = said.split("error: ").find(|error| error.starts_with(&format!("f:{number}: ")));
        assert_eq!(error.map(|error| error.contains(advice)), (!advice.is_empty()).then_some(true), "{line}\n{said}");
    }
    assert!(said.contains(&format!("can't listen on 127.0.0.1:{port}")), "{said}");
    assert_eq!([&folder, &folder.join("kafka")].map(|it| it.read_dir().unwrap().count()), [2, 1]);
    std::fs::remove_dir_all(folder).unwrap();
}
