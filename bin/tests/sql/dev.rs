//! The SQL server of `ottla dev`.

use super::{Api, eventually};
use crate::broker::{Process, folder, is_free_for_dev, ottla};
use serde_json::json;
use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::process::Stdio;

#[test]
fn dev_counts_in_windows_although_the_port_is_busy_and_its_server_ends_with_it() {
    let port = (4_000..4_100).find(|port| is_free_for_dev(*port)).expect("loopback has free ports");
    let (folder, busy) = (folder("sql-dev"), TcpListener::bind("127.0.0.1:0").expect("a free port"));
    let mut command = ottla();
    command
        .args(["dev", "--nodes", "1", "--port", &port.to_string(), "--sql-port"])
        .arg(busy.local_addr().expect("bound").port().to_string());
    let mut dev = Process::start(command.current_dir(&folder).stdout(Stdio::piped()).stderr(Stdio::null()));
    let mut lines = BufReader::new(dev.0.stdout.take().expect("piped")).lines().map_while(Result::ok);
    let api =
        Api::at(&lines.find_map(|line| Some(line.split_once(" sql --server ")?.1.to_owned())).expect("the shell's command"));

    api.run(
        "CREATE STREAM taps (gate STRING KEY, fare INT) WITH (KAFKA_TOPIC='taps', VALUE_FORMAT='AVRO', PARTITIONS=2);
         CREATE STREAM inferred (gate STRING KEY) WITH (KAFKA_TOPIC='taps', VALUE_FORMAT='AVRO');
         CREATE TABLE busy AS SELECT gate, COUNT(fare) AS taps FROM inferred WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY gate;",
    );
    let minute = ottla_system::datetime::now_ms() / 60_000 * 60_000 - 60_000;
    for time in [minute, minute + 59_999, minute + 60_000] {
        api.run(&format!("INSERT INTO taps (ROWTIME, gate, fare) VALUES ({time}, 'north', 2);"));
    }
    assert_eq!(
        api.rows("SELECT WINDOWSTART, taps FROM busy EMIT CHANGES LIMIT 3;"),
        json!([[minute, 1], [minute, 2], [minute + 60_000, 1]])
    );
    api.await_rows("SELECT taps FROM busy WHERE gate = 'north';", json!([[2], [1]]));
    api.run("ASSERT SCHEMA SUBJECT 'BUSY-value'; DROP TABLE busy DELETE TOPIC; ASSERT NOT EXISTS SCHEMA SUBJECT 'BUSY-value';");
    api.run("CREATE STREAM fares (fare INT) WITH (KAFKA_TOPIC='fares', VALUE_FORMAT='AVRO', PARTITIONS=2);");
    let other = "CREATE STREAM words WITH (KAFKA_TOPIC='fares') AS SELECT gate, 'x' AS fare FROM inferred;";
    super::refused(&api.ksql(other), 40001, "not compatible");

    drop(dev);
    eventually(true, || is_free_for_dev(port) && TcpListener::bind(&api.0.address).is_ok());
    let _ = std::fs::remove_dir_all(folder);
}

#[test]
fn dev_names_finalize_only_for_the_data_of_an_earlier_release() {
    let port = (3_400..3_500).find(|port| is_free_for_dev(*port)).expect("loopback has free ports");
    let folder = folder("sql-dev-old");
    let old = folder.join("old/broker-1");
    std::fs::create_dir_all(&old).expect("the temporary folder is writable");
    let archive = format!("{}/../tests/golden/folders/level-4.tar.gz", env!("CARGO_MANIFEST_DIR"));
    assert!(std::process::Command::new("tar").args(["xzf", &archive, "-C"]).arg(&old).status().is_ok_and(|end| end.success()));
    for (data, waits) in [("old", true), ("new", false)] {
        let mut command = ottla();
        command.args(["dev", "--nodes", "1", "--no-sql", "--data", data, "--port", &port.to_string()]);
        let mut dev = Process::start(command.current_dir(&folder).stdout(Stdio::piped()).stderr(Stdio::null()));
        let lines = BufReader::new(dev.0.stdout.take().expect("piped")).lines().map_while(Result::ok);
        let text = Vec::from_iter(lines.take_while(|line| !line.contains("Ctrl-C"))).join("\n");
        assert!(text.contains("The cluster is ready") && text.contains(" cluster finalize") == waits, "{text}");
        drop(dev);
        eventually(true, || is_free_for_dev(port));
    }
    let _ = std::fs::remove_dir_all(folder);
}
