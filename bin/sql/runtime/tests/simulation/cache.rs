//! A push query with a cache sends only the last update of each key.

use crate::cluster::Cluster;
use crate::stories::{COPY, cluster};
use crate::workload::{Chunk, Event, ORDERS, partition, plan_with};
use crate::writer::Writer;
use ottla_base::record::Codec;
use ottla_sim::RECOVERY_US;
use ottla_sql_engine::{Output, ResultRow};
use ottla_sql_formats::NoRegistry;
use ottla_sql_runtime::PushQuery;
use std::sync::Arc;

const LARGE: &str = "10000000";

struct Client(PushQuery);

#[derive(Default)]
struct Rows(Vec<String>);

impl Output for Rows {
    fn row(&mut self, row: ResultRow) {
        let values = Vec::from_iter(row.values.iter().map(ToString::to_string)).join(",");
        self.0.push(if row.is_tombstone { format!("deleted {values}") } else { values });
    }
}

impl Client {
    fn new(statement: &str, cache_bytes: &str) -> Client {
        let plan = plan_with(statement, &[("cache.max.bytes.buffering".to_owned(), cache_bytes.to_owned())].into());
        Client(PushQuery::new(plan, true, 0, Arc::new(NoRegistry)))
    }

    /// The rows of the next second.
    fn read(&mut self, cluster: &mut Cluster) -> String {
        let mut rows = Rows::default();
        let end = cluster.run_for(1_000_000, |exchange, _| self.0.poll(exchange, 0, &mut rows));
        assert_eq!(end, self.0.is_limit_reached().then_some(Ok(())));
        rows.0.join("; ")
    }
}

/// Writes a record for each key, a millisecond apart, in one batch.
fn write(cluster: &mut Cluster, keys: &str, first_ms: i64) {
    let events = keys.chars().zip(first_ms..).map(|(key, time)| Event { key, time, value: "1".to_owned() }).collect();
    let mut writer = Writer::new(None, Codec::None);
    writer.chunks.push_back(Chunk { at: partition(ORDERS, 'a'), events, is_aborted: false });
    cluster.run_for(RECOVERY_US, |exchange, _| writer.poll(exchange)).unwrap();
}

#[test]
fn the_limit_counts_the_rows_that_leave_the_cache() {
    const COUNT: &str = "SELECT k, COUNT(*) FROM orders GROUP BY k EMIT CHANGES LIMIT 2;";
    for (statement, cache_bytes, expected) in [
        (COUNT, LARGE, "a,3; b,2"),
        (COUNT, "0", "a,1; a,2"),
        (COUNT, "1", "a,1; a,2"),
        ("SELECT COUNT(*) FROM orders GROUP BY k EMIT CHANGES LIMIT 1;", LARGE, "3"),
        ("SELECT COUNT(*) FROM orders EMIT CHANGES LIMIT 1;", LARGE, "5"),
        ("SELECT k FROM orders EMIT CHANGES LIMIT 2;", LARGE, "a; a"),
        ("SELECT k, COUNT(*) FROM orders WINDOW SESSION (1 SECOND) GROUP BY k EMIT CHANGES LIMIT 2;", LARGE, "a,3; b,2"),
        (
            "SELECT k, COUNT(*) FROM orders WINDOW TUMBLING (SIZE 2 MILLISECONDS) GROUP BY k EMIT CHANGES LIMIT 3;",
            LARGE,
            "a,2; a,1; b,1",
        ),
    ] {
        let (mut cluster, mut client) = (cluster(COPY), Client::new(statement, cache_bytes));
        write(&mut cluster, "aaabb", 0);
        assert_eq!(client.read(&mut cluster), expected, "{statement}");
        assert!(client.0.is_limit_reached());
    }
}

#[test]
fn later_updates_follow_and_only_a_row_that_the_client_has_gets_a_tombstone() {
    let mut cluster = cluster(COPY);
    let mut client = Client::new("SELECT k, COUNT(*) FROM orders GROUP BY k HAVING COUNT(*) < 3 EMIT CHANGES;", LARGE);
    write(&mut cluster, "baaacb", 0);
    assert_eq!(client.read(&mut cluster), "c,1; b,2");
    write(&mut cluster, "bdd", 10);
    assert_eq!(client.read(&mut cluster), "deleted b,null; d,2");
}
