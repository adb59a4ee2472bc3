//! `ottla sql` with `-e`, `-f` and standard input. The lane `sql` uses the shell on a terminal.

use super::security::start_secured;
use super::{TAPS, TOTALS, start};
use crate::broker::{free_port, ottla};
use crate::secured::Secured;
use std::io::Write;
use std::process::Stdio;

/// The exit code, and standard output followed by standard error.
fn sql(url: &str, options: &[&str], input: &str) -> (i32, String) {
    let mut command = ottla();
    command.env_clear().args(["sql", url]).args(options).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("the program was built for this test");
    child.stdin.take().expect("piped").write_all(input.as_bytes()).expect("it reads its input");
    let output = child.wait_with_output().expect("it ends");
    (output.status.code().expect("no signal"), String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8"))
}

#[track_caller]
fn check((code, text): (i32, String), expected: i32, part: &str) {
    assert!(code == expected && text.contains(part), "exit code {code}:\n{text}");
}

#[test]
fn a_script_keeps_its_settings_and_stops_at_its_first_mistake() {
    let (broker, server) = start("sql-scripts", &[]);
    let file = |name: &str, bytes: &[u8]| {
        std::fs::write(broker.folder.join(name), bytes).expect("writable");
        broker.folder.join(name).display().to_string()
    };
    let run = |text: &str| sql(&server.url, &["-f", &file("main.sql", text.as_bytes()), "-d", "fare=7", "--output", "JSON"], "");
    check(run(&format!("{TAPS}\nSHOW TAPS;")), 1, "main.sql, line 2:6: ");
    check(run("\n"), 1, "main.sql is empty.");
    check(run(TAPS.trim_end_matches(';')), 1, "The file ends inside this statement.");
    check(sql(&server.url, &[], "SHOW STREAMS;\nexit\n"), 0, "There are no streams.");

    let saved = format!("\u{feff}-- Größe\r\n{TAPS}\r\nDEFINE gate = 'süd';\r\nSET 'auto.offset.reset' = 'earliest';\r\n");
    let inner = file("inner.sql", &Vec::from_iter(saved.encode_utf16().flat_map(u16::to_le_bytes)));
    let rest = "INSERT INTO taps VALUES ('${gate}', ${fare}); SELECT gate, fare * 1.50 AS due FROM taps EMIT CHANGES LIMIT 1;";
    check(run(&format!("RUN SCRIPT '{inner}'; {rest}")), 0, "\n{\"GATE\":\"süd\",\"DUE\":10.50}\n");

    let marked = "\n  SHOW TYPES; SELECT fair FROM taps;\n                     ^\n";
    check(run(&format!("\nSHOW TYPES; SELECT fair FROM taps;\n{TOTALS}")), 1, marked);
    check(sql(&server.url, &["-e", "SHOW TABLES"], ""), 0, "There are no tables.");
    let copy = file("copy.txt", b"older");
    let query = "SELECT gate FROM taps;";
    let styled = format!("OUTPUT TABULAR\nSET CLI COLUMN-WIDTH 2\nSPOOL '{copy}'\n{query}\nSPOOL OFF\nSET CLI WRAP OFF\n{query}");
    check(run(&styled), 0, "| süd |");
    let table = "+----+\n| GA |\n| TE |\n+----+\n| sü |\n| d  |\n+----+\n1 row\n";
    assert_eq!(std::fs::read_to_string(copy).expect("it was written"), format!("sql> {query}\n{table}"));
    check(sql(&server.url, &[], &format!("{TOTALS} PAUSE ALL; DESCRIBE taps EXTENDED;")), 0, " (PAUSED)");
    check(run("SET 'auto.offset.reset' = 'soon';"), 1, "soon");
    check(run(&format!("RUN SCRIPT '{}';", file("main.sql", b""))), 1, "nests more than 8 files");
    check(run(&" ".repeat((4 << 20) + 1)), 1, "more than 4194304 bytes");
}

#[test]
fn rows_arrive_whole_and_send_no_escape_code() {
    let (broker, server) = start("sql-escapes", &[]);
    server.api.run(TAPS);
    server.api.run("CREATE TABLE gates (gate STRING PRIMARY KEY, fare INT) WITH (KAFKA_TOPIC='taps', VALUE_FORMAT='JSON');");
    let produce = |lines: &str| broker.feed(&["produce", "taps", "--key-separator", "|"], lines);
    produce("\x1b[2J\u{9b}|{\"fare\":1}\n\x1b[2J\u{9b}|null\n");
    let queries = "SET 'auto.offset.reset' = 'earliest'; SELECT * FROM gates EMIT CHANGES; PRINT taps FROM BEGINNING;
        EXPLAIN SELECT '\x1b[2J' FROM taps EMIT CHANGES; DESCRIBE `\x1b[2J`;";
    let deleted = [("tabular", "| <TOMBSTONE> "), ("json", r#"{"GATE":"\u001B[2J\u009b","FARE":null,"@tombstone":true}"#)];
    for (format, row) in deleted {
        let (code, text) = sql(&server.url, &["--output", format, "--query-row-limit", "2"], queries);
        assert!(!text.contains(['\x1b', '\u{9b}']) && text.contains("DESCRIBE"), "{text:?}");
        check((code, text), 1, row);
    }
    assert_eq!(sql(&server.url, &["--query-timeout", "1"], "SELECT * FROM taps EMIT CHANGES;").0, 0);

    // These are more bytes than the shell holds back for the widths of its columns.
    produce(&format!("{}|{{\"fare\":2}}\n", "x".repeat(3000)).repeat(100));
    let (_, text) = sql(&server.url, &[], "SELECT * FROM taps WHERE fare = 2;");
    assert_eq!((text.matches('x').count(), text.lines().last()), (300_000, Some("100 rows")));
}

#[test]
fn the_shell_logs_in_over_tls_or_says_why_it_cannot() {
    let secured = Secured::start("sql-shell-login", "");
    let of_broker = std::fs::read_to_string(secured.keys.join("broker-1/server.properties")).expect("it was written");
    let keys = Vec::from_iter(of_broker.lines().filter(|line| line.starts_with("ssl.key"))).join("\n");
    let server = start_secured(&secured, "first", &keys, &["--listen", "https://127.0.0.1:0"]);
    let list = |brokers: &str, login: &[&str]| {
        let file = secured.client("SASL_SSL", &format!("bootstrap.servers={brokers}")).display().to_string();
        sql(&server.url, &[&["-e", "SHOW STREAMS;", "--config-file", &file], login].concat(), "")
    };
    check(list("localhost:1", &[]), 0, "There are no streams.");
    // The password of another cluster stays in its file. The shell never connects to a broker.
    check(list("other.invalid:1", &[]), 1, "Log in with --user");
    check(list("other.invalid:1", &["-u", "admin", "-p", &secured.password()]), 0, "There are no streams.");
    check(list("localhost:1", &["-u", "admin", "-p", "wrong"]), 1, "password is wrong");
    check(list("localhost:1", &["-u", "admin"]), 2, "OTTLA_SQL_PASSWORD");
    check(sql(&server.url, &[], "SHOW STREAMS;"), 1, "ssl.truststore.location");
    check(sql(&format!("http://127.0.0.1:{}", free_port()), &[], "SHOW STREAMS;"), 1, "ottla sql serve");
    check(sql("SHOW STREAMS;", &[], ""), 2, "Give statements with -e");
}
