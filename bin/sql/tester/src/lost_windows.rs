//! Recognizes the final rows that Ottla writes and ksqlDB loses. A case that was recorded with ksqlDB lacks them.
//!
//! With a grace period, Kafka Streams drops a tumbling or hopping window from its store before it looks for closed ones. Its store
//! keeps the windows that start at most the retention before the newest one.

use ottla_sql_engine::{Operator, Plan, Window, WindowKind};
use ottla_sql_formats::window::split_time;

/// The window of a query that can lose final rows in ksqlDB. Without a join, the record that closes a window has the stream time.
pub fn window_at_risk(plan: &Plan) -> Option<Window> {
    let mut operators = plan.steps.iter().map(|step| &step.operator);
    let aggregate = operators.find_map(|operator| if let Operator::Aggregate(it) = operator { Some(it) } else { None })?;
    let is_final = aggregate.emit_final && plan.sources().count() == 1;
    aggregate.window.filter(|window| is_final && window.kind != WindowKind::Session && window.grace_ms > 0)
}

/// Whether the window in a result's key has expired at the stream time that closed it.
pub fn is_lost(window: Window, stream_time: i64, key: &[u8]) -> bool {
    let newest_start = stream_time - stream_time % window.advance_ms;
    split_time(key).is_ok_and(|(_, start)| start < newest_start - window.retention_ms)
}

#[cfg(test)]
mod tests {
    use crate::case::Case;
    use crate::running::Options;

    /// The last record closes the windows from 0 and from 2000. It also expires the first one, unless the retention is longer.
    fn passes(retention: &str, expected_starts: &[i64], sets_aside: bool) -> bool {
        let inputs = [1, 2001, 2002, 4500];
        let inputs = inputs.map(|time| serde_json::json!({ "topic": "s", "key": "a", "value": {}, "timestamp": time }));
        let output = |start: &i64| {
            let (count, window) = (1 + start / 2000, serde_json::json!({ "start": start, "end": start + 1000, "type": "time" }));
            serde_json::json!({ "topic": "O", "key": "a", "value": { "N": count }, "window": window })
        };
        let statements = [
            "CREATE STREAM s (k STRING KEY, v INT) WITH (KAFKA_TOPIC='s', VALUE_FORMAT='JSON');".to_owned(),
            format!(
                "CREATE TABLE o AS SELECT k, COUNT(*) AS n FROM s
                 WINDOW TUMBLING (SIZE 1 SECOND, {retention} GRACE PERIOD 1500 MILLISECONDS) GROUP BY k EMIT FINAL;"
            ),
        ];
        let outputs = Vec::from_iter(expected_starts.iter().map(output));
        let json = serde_json::json!({ "statements": statements, "inputs": inputs, "outputs": outputs }).to_string();
        let case = Case { sets_aside_lost_windows: sets_aside, ..serde_json::from_str(&json).unwrap() };
        case.judge(Options { now_ms: 0, rebuilds_state: false }).is_ok()
    }

    #[test]
    fn a_case_may_lack_only_the_rows_that_ksqldb_loses() {
        assert!(passes("", &[0, 2000], false) && passes("", &[2000], true));
        assert!(!passes("", &[2000], false) && !passes("", &[0], true));
        assert!(!passes("RETENTION 4 SECONDS,", &[2000], true));
    }
}
