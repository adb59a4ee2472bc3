//! The tests in the folder `cases` pass, and each change to what they expect makes one fail.

use crate::limits::{LEVELS_MAX, LOG_BYTES_MAX};
use crate::node::{Fractions, Node};
use crate::running::Stored;
use crate::sandbox::Cluster;
use crate::{Arguments, run};
use clap::{Args, Command, FromArgMatches};
use std::fs;

const SCRIPTS: &str = include_str!("../cases/assertions.sql");
const CASES: &str = include_str!("../cases/formats.json");

/// Runs the command over these files. `@` stands for their folder.
fn command(words: &str, files: &[(&str, &[u8])]) -> Result<(bool, String), String> {
    let folder = std::env::temp_dir().join(format!("ottla-sql-test-{}-{:?}", std::process::id(), std::thread::current().id()));
    fs::create_dir_all(&folder).unwrap();
    files.iter().for_each(|(name, bytes)| fs::write(folder.join(name), bytes).unwrap());
    let words = words.split(' ').map(|word| word.replace('@', &format!("{}/", folder.display())));
    let matches = Arguments::augment_args(Command::new("test").no_binary_name(true)).try_get_matches_from(words).unwrap();
    let mut out = Vec::new();
    let result = run(&Arguments::from_arg_matches(&matches).unwrap(), &mut out);
    fs::remove_dir_all(folder).unwrap();
    result.map(|has_passed| (has_passed, String::from_utf8(out).unwrap()))
}

/// Each change replaces the last occurrence of a text, and gives a part of the message.
fn each_fails(words: &str, text: &str, changes: &[(&str, &str, &str)]) {
    for (old, new, message) in changes {
        let (before, after) = text.rsplit_once(old).expect(old);
        let (has_passed, out) =
            command(words, &[("a", [before, new, after].concat().as_bytes())]).unwrap_or_else(|error| (false, error));
        assert!(!has_passed && out.contains(message), "{new} gives: {out}");
    }
}

#[test]
fn the_cases_pass_with_and_without_restarts() {
    for words in ["--cases @a", "--rebuild-state --cases @a"] {
        let (has_passed, out) = command(words, &[("a", CASES.as_bytes())]).unwrap();
        assert!(has_passed && out.ends_with("2 of 2        2 of 2\n"), "{out}");
    }
    assert!(command("--filter typo --cases @a", &[("a", CASES.as_bytes())]).unwrap_err().contains("No test has"));
}

#[test]
fn each_difference_fails_a_case() {
    let deep = format!("{}{}", "[".repeat(LEVELS_MAX + 1), "]".repeat(LEVELS_MAX + 1));
    let sessions = [
        ("4.50", "4.5", "Record 1 of the topic 'SHIFTS' differs"),
        (r#""earned": 4.50, "#, "", "differs"),
        (r#""earned": 4.50"#, r#""rides": [1.25]"#, "differs"),
        ("[1.25, 6.0]", "[6.0, 1.25]", "Record 3"),
        ("[1.25, 6.0]", "[1.25, 6]", "With JSON: Record 3"),
        ("[1.25, 6.0]", &deep, "levels"),
        (r#""key": 3"#, r#""key": "3""#, "differs"),
        (r#""key": 3,"#, "", "differs"),
        (r#""timestamp": 90"#, r#""timestamp": 0"#, "differs"),
        (r#""end": 90"#, r#""end": 91"#, "differs"),
        (r#", "headers": [{"KEY": "app", "VALUE": "djI="}]"#, "", "header app=\"v2\""),
        (r#""SHIFTS", "key""#, r#""fares", "key""#, "is not expected"),
        (r#""fare": "8""#, r#""fare": "eight""#, "The record was skipped"),
        (r#""table""#, r#""stream""#, "The kind"),
        ("CAB INT KEY", "CAB INT", "list of columns"),
        (r#", "windowType": "SESSION""#, "", "window type"),
        ("{FORMAT}", "JSON", "With JSON_SR: The value format"),
        (r#""sources""#, r#""source""#, "unknown field `source`"),
    ];
    each_fails("--filter session --cases @a", CASES, &sessions);
    let schemas = [
        ("31.5000001", "31.50001", "differs"),
        ("31.5000001", "“3”", "the text \"“3”"),
        ("ANGRY;", "ANGRY\u{301};", "ANGRY\\u{301}"),
        (r#""MESSAGES", "value""#, r#""LINES", "value""#, "is missing"),
        (r#""LINES""#, r#""lines\u001b""#, "No stream or table has the topic 'lines\\"),
        (r#""partitions": 2"#, r#""partitions": 1"#, "count of partitions"),
        ("double KILOS", "float KILOS", "The schema of MESSAGES-value"),
        (r#""stop""#, r#""skip""#, "none did"),
        (r#""running""#, r#""statement""#, "all were accepted"),
        ("DROP STREAM", "DROP CONNECTOR", "1 of 2\n"),
        (r#"nowhere;"], "fails": "statement""#, r#"IF EXISTS nowhere;"]"#, "checks nothing"),
    ];
    each_fails("--cases @a", CASES, &schemas);
}

#[test]
fn the_scale_of_a_number_and_the_name_of_a_null_count() {
    let node = |json| Node::parse(json, Fractions::Decimals).unwrap();
    for (expected, same, other) in
        [("8.0", "0.80E1", "8"), ("20000000", "20000000", "2.0E7"), (r#"{"a":null}"#, r#"{"A":null}"#, r#"{"B":null}"#)]
    {
        assert!(node(expected).matches(&node(same)) && !node(expected).matches(&node(other)), "{expected}");
    }
}

#[test]
fn the_scripts_pass_however_they_are_saved() {
    let wide: Vec<u8> = format!("\u{feff}{}", SCRIPTS.replace('\n', "\r\n")).encode_utf16().flat_map(u16::to_le_bytes).collect();
    let old = SCRIPTS.replace('\n', "\r");
    let files = [("a.sql", SCRIPTS.as_bytes()), ("b.SQL", &wide), ("c.sql", old.as_bytes()), ("notes.txt", b"no SQL")];
    for words in ["-td @ -tf @", "--rebuild-state @"] {
        let (has_passed, out) = command(words, &files).unwrap();
        assert!(has_passed && out.ends_with("12 of 12 tests passed.\n"), "{out}");
    }
}

#[test]
fn each_difference_fails_a_script() {
    let changes = [
        ("(40, 7, 2.5)", "(41, 7, 2.5)", "line 7: Record 1 of LOW differs"),
        ("(40, 7, 2.5)", "(40, 7, NULL)", "LITRES=null"),
        ("(loud) VALUES (true)", "(loud) VALUES (false)", "expected: LOUD=false\n"),
        ("NULL VALUES low (id) KEY", "VALUES low (id) VALUES", "a tombstone"),
        ("'LOW'", "'low'", "KAFKA_TOPIC"),
        ("RESUME ALL;", "", "Record 2 of COUNTS is missing"),
        ("VALUES paces", "VALUES x", "no stream or table X"),
        ("120000", "120001", "differs"),
        ("120000);", "120000)", "Add a semicolon"),
        ("NOWHERE", "ELSEWHERE", "another message"),
        ("CREATE STREAM lost AS SELECT * FROM", "DROP STREAM IF EXISTS", "all its statements succeeded"),
        ("expected.error", "expect.error", "line 35: The directive"),
        ("--@test: a table", "-- a table", "line 2: No test has begun"),
    ];
    each_fails("@a", SCRIPTS, &changes);
}

#[test]
fn inserts_can_replace_the_input_file() {
    let sql = "CREATE STREAM a (n INT) WITH (KAFKA_TOPIC='a', VALUE_FORMAT='KAFKA'); CREATE STREAM b AS SELECT n + 1 FROM a;";
    let inserting = format!("{sql} INSERT INTO a VALUES (1);");
    let (inputs, outputs) =
        (br#"{"inputs":[{"topic":"a","value":1}]}"#, br#"{"outputs":[{"topic":"B","value":2,"timestamp":0}]}"#);
    let files = [("s", sql.as_bytes()), ("t", inserting.as_bytes()), ("i", inputs), ("o", outputs)];
    let passed = ["-s @s -i @i -o @o", "-s @t -o @o", "-s @s -o @o"].map(|words| command(words, &files).unwrap().0);
    assert_eq!(passed, [true, true, false]);
    assert!(command("-s @s -i @o -o @i", &files).unwrap_err().contains("missing field `outputs`"));
}

#[test]
fn the_records_of_a_test_have_a_limit() {
    let (mut cluster, half) = (Cluster::default(), || Stored { value: Some(vec![0; LOG_BYTES_MAX / 2]), ..Stored::default() });
    cluster.append(half()).unwrap();
    assert!(cluster.append(half()).unwrap_err().to_string().contains("256 MiB"));
}
