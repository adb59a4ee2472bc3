//! Compares the operators with plain loops over all records, for records out of order in several partitions.

use std::collections::BTreeMap;

use crate::world::World;

/// Keys and times. No record is more than three seconds behind.
fn events(seed: u64) -> Vec<(u64, u64)> {
    let mut state = seed;
    let mut below = |end: u64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % end
    };
    // Odd seeds have pauses that are far longer than a window.
    let mut pauses = 0;
    let event = |at: u64| {
        if seed % 2 == 1 && below(4) == 0 {
            pauses += below(1500);
        }
        (below(5), (pauses + at * 3 + below(30)) * 100)
    };
    (0..150).map(event).collect()
}

/// Sends the records, then moves the time of each task far ahead. Returns the sorted results without those of that step.
fn results(statement: &str, records: impl Iterator<Item = String>) -> Vec<String> {
    let ends = (0..20).map(|at| format!("rides/{} end{at} end{at},0 @900000000", at % 3));
    let mut lines = World::with_partitions(3, statement).send_all(records.chain(ends)).unwrap().lines;
    lines.retain(|line| !line.starts_with("end"));
    lines.sort();
    lines
}

#[test]
fn final_sessions_are_the_runs_of_sorted_times() {
    let statement = "SELECT dock, WINDOWSTART, WINDOWEND, COUNT(*) FROM rides
                     WINDOW SESSION (1 SECOND, GRACE PERIOD 3 SECONDS) GROUP BY dock EMIT FINAL";
    for (mut events, column) in (0..10).flat_map(|seed| ["dock", "bike"].map(|column| (events(seed), column))) {
        let records = events.iter().map(|(key, time)| format!("rides/{} {key} {key},1 @{time}", time % 3));
        let actual = results(&statement.replace("dock", column), records);
        events.sort_unstable();
        let runs = events.chunk_by(|a, b| a.0 == b.0 && b.1 - a.1 <= 1000);
        let mut expected: Vec<_> =
            runs.map(|run| format!("{},{},{},{}", run[0].0, run[0].1, run[run.len() - 1].1, run.len())).collect();
        expected.sort();
        assert_eq!(actual, expected);
    }
}

#[test]
fn final_windows_count_each_record_of_a_key_from_any_partition() {
    for (window, size, advance) in
        [("TUMBLING (SIZE 1 SECOND", 1000, 1000), ("HOPPING (SIZE 5 SECONDS, ADVANCE BY 2 SECONDS", 5000, 2000)]
    {
        let statement = format!(
            "CREATE TABLE o AS SELECT dock, COUNT(*) FROM rides WINDOW {window}, GRACE PERIOD 3 SECONDS) GROUP BY dock EMIT FINAL"
        );
        for (events, column) in (0..10).flat_map(|seed| ["dock", "bike"].map(|column| (events(seed), column))) {
            let mut groups = BTreeMap::new();
            for &(key, time) in &events {
                for start in (0..=time / advance).rev().map(|hop| hop * advance).take_while(|start| time < start + size) {
                    let (count, newest) = groups.entry((key, start)).or_insert((0, 0));
                    (*count, *newest) = (*count + 1, time.max(*newest));
                }
            }
            let line = |((key, start), (count, newest))| format!("{key}[{start}..{}] {count} @{newest}", start + size);
            let mut expected: Vec<_> = groups.into_iter().map(line).collect();
            expected.sort();
            let records = events.iter().map(|(key, time)| format!("rides/{} {key} {key},1 @{time}", time % 3));
            assert_eq!(results(&statement.replace("dock", column), records), expected);
        }
    }
}

#[test]
fn a_full_join_gives_each_pair_and_each_lonely_row_once() {
    let statement = "SELECT ROWKEY, km, cents FROM rides r FULL JOIN fares f WITHIN (1 SECOND, 2 SECONDS) GRACE PERIOD 3 SECONDS
                     ON r.bike = f.bike EMIT CHANGES";
    for events in (0..10).map(events) {
        let records = events.iter().enumerate().map(|(at, (key, time))| match at % 2 {
            0 => format!("rides/{} {key} x,{at} @{time}", time % 3),
            _ => format!("fares/{} {key} {at} @{time}", time % 3),
        });
        let matches =
            |l: usize, r: usize| events[l].0 == events[r].0 && (events[l].1..=events[l].1 + 3000).contains(&(events[r].1 + 1000));
        let side = |first| (first..events.len()).step_by(2);
        let mut expected = Vec::new();
        for l in side(0) {
            expected.extend(side(1).filter(|r| matches(l, *r)).map(|r| format!("{},{l},{r}", events[l].0)));
        }
        expected.extend(side(0).filter(|l| !side(1).any(|r| matches(*l, r))).map(|l| format!("{},{l},null", events[l].0)));
        expected.extend(side(1).filter(|r| !side(0).any(|l| matches(l, *r))).map(|r| format!("{},null,{r}", events[r].0)));
        expected.sort();
        assert_eq!(results(statement, records), expected);
    }
}

#[test]
fn an_aggregate_over_a_foreign_key_join_equals_that_of_the_last_rows() {
    let statement =
        "CREATE TABLE o AS SELECT city, COUNT(*) FROM bikes JOIN docks ON home = id GROUP BY city HAVING COUNT(*) > 0";
    let mut world = World::with_partitions(3, statement);
    let (mut bikes, mut docks) = (BTreeMap::new(), BTreeMap::new());
    for (at, (key, time)) in events(1).into_iter().enumerate() {
        let (table, topic, rest) = if at % 3 == 0 { (&mut docks, "docks", "") } else { (&mut bikes, "bikes", ",1") };
        let value = Some(time / 100 % 6).filter(|value| *value < 5);
        table.insert(key, value);
        world.send(&format!("{topic}/{} {key} {} @{time}", key % 3, value.map_or("-".into(), |value| format!("{value}{rest}"))));
        let mut cities: Vec<_> = bikes.values().flatten().filter_map(|home| *docks.get(home)?).collect();
        cities.sort_unstable();
        let expected: Vec<_> = cities.chunk_by(u64::eq).map(|run| format!("{},{}", run[0], run.len())).collect();
        assert_eq!(world.pull("SELECT * FROM o"), expected.join("; "));
    }
}
