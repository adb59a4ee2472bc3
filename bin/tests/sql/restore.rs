//! A service whose cluster comes back from a backup, or is adopted.

use super::{QUICK_GROUPS, Server, TAPS, TOTALS};
use crate::backup::{wait_until, words};
use crate::broker::{Broker, Process};
use serde_json::json;

#[test]
fn a_query_goes_on_after_a_restore_and_an_adoption_and_counts_each_record_once() {
    let settings = format!("{QUICK_GROUPS}offsets.topic.num.partitions=2\ntransaction.state.log.num.partitions=2\n");
    let old = Broker::start_set("sql-backup", &settings);
    let (server, place) = (Server::start(&old, "first", &[]), old.folder.join("place").display().to_string());
    server.api.run(TAPS);
    server.api.run(TOTALS);
    server.api.tap("a", 1);
    assert_eq!(server.api.rows("SELECT fares FROM totals EMIT CHANGES LIMIT 1;"), json!([[1]]));
    // The query may commit this record before or after the moment of the backup.
    server.api.tap("a", 10);
    old.print(&["backup", "create", "--to", &place]);
    drop(server);

    let new = Broker::start_set("sql-backup-target", &settings);
    new.print(&["backup", "restore", "--from", &place]);
    let server = Server::start(&new, "first", &[]);
    server.api.await_rows("SELECT fares FROM totals;", json!([[11]]));
    server.api.tap("a", 100);
    assert_eq!(server.api.rows("SELECT fares FROM totals EMIT CHANGES LIMIT 3;"), json!([[1], [11], [111]]));
    server.stop();

    let third = Broker::start_set("sql-backup-adopted", &settings);
    let _following = Process::start(third.command(&["adopt", "--from", &new.address]).stderr(std::process::Stdio::null()));
    wait_until("the finish", || third.tool(&words("adopt finish --quiet-ms 0 --ignore-active-groups")).status.success());
    let server = Server::start(&third, "first", &[]);
    server.api.tap("a", 1_000);
    assert_eq!(server.api.rows("SELECT fares FROM totals EMIT CHANGES LIMIT 4;"), json!([[1], [11], [111], [1111]]));
}
