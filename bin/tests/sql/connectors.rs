//! Connectors in SQL and in the console. The lane `connect_sql` adds PostgreSQL and Apache's worker.

use super::security::{log_in, start_secured};
use super::{TAPS, eventually, refused, start};
use crate::broker::{Broker, Process, free_port, ottla};
use crate::secured::Secured;
use serde_json::json;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

const SINK: &str = "CREATE SINK CONNECTOR copy WITH ('connector.class' = 'FileStreamSink', 'topics' = 'taps', 'file' = 'hush');";

fn start_worker(broker: &Broker, url: &str, options: &[&str]) -> Process {
    let mut command = ottla();
    command.env_clear().args(["connect", "serve", "--listen", url, "--allow-path"]).arg(&*broker.folder).args(options);
    command.env("CONNECT_OTTLA_PASSWORD_SECRET", "the-secret-of-the-workers-of-all-tests");
    let mut worker = Process::start(command.stdout(Stdio::piped()).stderr(Stdio::null()));
    BufReader::new(worker.0.stdout.take().expect("piped")).lines().next().expect("it listens").expect("UTF-8");
    worker
}

#[test]
fn no_error_repeats_the_value_of_a_setting() {
    let (_broker, server) = start("sql-connector-errors", &["--set", "ksql.connect.url=no-scheme"]);
    for (right, wrong, part) in [
        ("", "", "ksql.connect.url"),
        ("'hush'", "hush", "has a mistake"),
        ("'hush'", "\"hush\"", "has a mistake"),
        ("= 'hush'", "'hush'", "has a mistake"),
        ("'hush'", "'it's hush'", "never closed"),
        ("Sink'", "Sink", "never closed"),
        ("'hush'", "'é' /* hush */", "ksql.connect.url"),
        ("CONNECTOR", "CONECTOR", "Did you mean SINK CONNECTOR"),
        ("CREATE", "EXPLAIN CREATE", "no query"),
    ] {
        let statement = SINK.replacen(right, wrong, 1);
        let answer = server.api.ksql(&statement);
        refused(&answer, 40001, part);
        let shell = ottla().args(["sql", &server.url, "-e", &statement]).output().expect("it runs");
        let all = answer.text() + &server.api.select(&statement).text() + &String::from_utf8_lossy(&shell.stderr);
        assert!(!all.contains("hush"), "{all}");
    }
}

#[test]
fn statements_reach_the_worker_with_the_rights_of_their_user() {
    const PASSWORD: &str = "a-long-password-of-bob";
    let (secured, url) = (Secured::start("sql-connectors", ""), format!("http://127.0.0.1:{}", free_port()));
    let (broker, server) = (&secured.broker, start_secured(&secured, "first", &format!("ksql.connect.url={url}"), &[]));
    broker.feed(&["user", "create", "bob", "--password-file", "-"], PASSWORD);
    let (admin, bob) = (log_in(&server, "admin", &secured.password()), log_in(&server, "bob", PASSWORD));
    refused(&admin.ksql(SINK), 50300, "No Connect worker answers");

    let open = start_worker(broker, &url, &["-b", &broker.address]);
    eventually(403, || bob.ksql(SINK).status);
    refused(&bob.ksql(SINK), 40300, "has no logins");
    drop(open);

    let file = secured.client("SASL_SSL", "authentication.method=BASIC").display().to_string();
    let _worker = start_worker(broker, &url, &[&file, "-b", &secured.address("SASL_SSL")]);
    // A wrong statement creates nothing, wherever it stands.
    refused(&admin.ksql(&format!("{TAPS}{}", SINK.replace("'file'", "'flie'"))), 40001, "flie");
    refused(&admin.ksql(&format!("{SINK}{SINK}")), 40001, "exists already");
    admin.run(TAPS);
    let denied = bob.ksql(SINK);
    assert!(denied.status >= 400 && denied.text().contains("ACL"), "{}", denied.text());
    let created = admin.run(SINK);
    assert!(created["info"]["name"] == "COPY" && !created.to_string().contains("hush"), "{created}");
    refused(&admin.ksql("DESCRIBE CONNECTOR `copy`;"), 40001, "Upper and lower case differ");

    assert_eq!(bob.run("SHOW CONNECTORS;")["connectors"], json!([]));
    broker.print(&["acl", "allow", "bob", "--operation", "describe", "--topic", "taps"]);
    assert_eq!(bob.run("DESCRIBE CONNECTOR copy;")["status"]["type"], "sink");
    refused(&bob.ksql("DROP CONNECTOR copy;"), 40300, "Read on topic taps");
    assert_eq!(admin.run(&format!("DROP CONNECTOR copy; {SINK} SHOW SINK CONNECTORS;"))["connectors"][0]["name"], "COPY");
}

#[test]
fn a_console_with_acls_refuses_a_worker_that_would_lend_its_rights() {
    let url = format!("http://127.0.0.1:{}", free_port());
    let settings = format!(
        "ottla.console.connect.url={url}\nottla.console.anonymous=write\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nallow.everyone.if.no.acl.found=true"
    );
    let (broker, console) = Broker::with_console("connect-console-acls", &settings);
    assert_eq!(console.get("/api/connectors").refusal(), (503, "CONNECT_WORKER_NOT_AVAILABLE".to_owned()));
    let _worker = start_worker(&broker, &url, &["-b", &broker.address]);
    let refusal = (409, "CONNECT_WORKER_WITHOUT_LOGIN".to_owned());
    eventually(refusal.clone(), || console.get("/api/connectors").refusal());
    assert_eq!(console.post("/api/connectors/any/pause", &json!({})).refusal(), refusal);
}

#[test]
fn a_workers_message_loses_the_secrets_of_the_settings() {
    let config = json!({ "db.password": "hush", "api.key": "shé", "uri": "redis://u:p@h", "host": "h", "redis.key": "at", "token": "${env:T}" });
    let shown = ottla_client::connect::without_secrets("h refuses hushé at redis://u:p@h for ${env:T}", &config);
    assert_eq!(shown, "h refuses ***** at ************* for ${env:T}");
}
