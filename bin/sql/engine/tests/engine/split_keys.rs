//! Windows over the stream's own key, when producers put one key into several partitions.

use crate::windows::counting;
use crate::world::World;

const WINDOWS: [&str; 3] = ["TUMBLING (SIZE 1 SECOND", "HOPPING (SIZE 2 SECONDS, ADVANCE BY 1 SECOND", "SESSION (1 SECOND"];

/// The persistent query, and the same as a push query.
fn both(window: &str, emit: &str) -> [World; 2] {
    let persistent = counting(&format!("{window}, GRACE PERIOD 0 SECONDS)"), emit);
    [persistent.as_str(), persistent.trim_start_matches("CREATE TABLE o AS ")].map(|it| World::with_partitions(3, it))
}

/// The counts in the results of key `a`, and the number of late rows.
fn counts(world: &mut World, records: &[&str]) -> (Vec<String>, u64) {
    let (mut counts, mut late) = (Vec::new(), 0);
    for record in records {
        let results = world.send(&format!("rides/{}", record.replace('@', "x,1 @")));
        let of_a = results.lines.iter().filter(|line| line.starts_with('a'));
        counts.extend(of_a.map(|line| line.split([' ', ',']).nth(1).unwrap().to_owned()).filter(|count| count != "-"));
        late += results.counters.late_rows;
    }
    (counts, late)
}

#[test]
fn a_key_in_two_partitions_has_one_row_for_a_window() {
    for window in WINDOWS {
        let mut worlds = both(window, "EMIT CHANGES");
        for world in &mut worlds {
            assert_eq!(counts(world, &["0 a @1", "1 a @2"]).0, ["1", "2"], "{window}");
        }
        assert_eq!(["", "WHERE bike = 'a'"].map(|filter| worlds[0].pull(&format!("SELECT n FROM o {filter}"))), ["2", "2"]);
        for mut world in both(window, "EMIT FINAL") {
            assert_eq!(counts(&mut world, &["0 a @1", "2 a @2", "1 a @3", "0 z @9000", "1 z @9000", "2 z @9000"]).0, ["3"]);
        }
    }
}

#[test]
fn a_window_closes_although_its_key_has_left_an_idle_partition() {
    for mut world in WINDOWS.into_iter().flat_map(|window| both(window, "EMIT FINAL")) {
        assert_eq!(counts(&mut world, &["1 a @1", "0 a @2", "0 z @9000"]).0, ["2"]);
    }
}

#[test]
fn a_row_that_is_late_in_another_partition_still_closes_the_windows_of_its_own() {
    for mut world in WINDOWS.into_iter().flat_map(|window| both(window, "EMIT FINAL")) {
        let records = ["1 a @1", "0 k @9000", "0 z @20000", "1 k @9000", "1 z @90000"];
        assert_eq!(counts(&mut world, &records), (vec!["1".into()], 1));
    }
}

#[test]
fn each_row_of_a_split_key_is_in_one_final_row_or_late() {
    const ROWS: u64 = 120;
    for (seed, window) in (0..8_u64).flat_map(|seed| [(seed, WINDOWS[0]), (seed, WINDOWS[2])]) {
        let row = |at: u64| {
            let dice = (seed * ROWS + at + 1).pow(2).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
            format!("{} a{} @{}", dice % 3, dice / 3 % 4, at * 400 + dice / 12 % 4000)
        };
        let records = Vec::from_iter((0..ROWS).map(row).chain((0..3).map(|partition| format!("{partition} z @90000"))));
        let [mut world, _] = both(window, "EMIT FINAL");
        let (finals, late) = counts(&mut world, &Vec::from_iter(records.iter().map(String::as_str)));
        let counted: u64 = finals.iter().map(|count| count.parse::<u64>().unwrap()).sum();
        assert!(counted + late == ROWS && counted > 0 && late > 0, "{window}, seed {seed}: {counted} counted, {late} late");
    }
}

#[test]
fn a_faster_partition_makes_no_other_key_late() {
    for mut world in WINDOWS.into_iter().flat_map(|window| both(window, "EMIT FINAL")) {
        let records = ["0 z @1", "0 a @2", "1 z @900000000", "0 a @3", "0 z @9000"];
        assert_eq!(counts(&mut world, &records), (vec!["2".into()], 0));
    }
}

#[test]
fn a_slower_partition_does_not_open_a_closed_window_again() {
    for mut world in WINDOWS.into_iter().flat_map(|window| both(window, "EMIT FINAL")) {
        assert_eq!(counts(&mut world, &["0 a @1", "0 z @90000", "1 a @2", "1 z @90000"]), (vec!["1".into()], 1));
    }
}

#[test]
fn a_window_that_waits_for_a_slower_partition_still_expires_for_pull_queries() {
    for window in WINDOWS {
        let [mut world, _] = both(window, "EMIT CHANGES");
        counts(&mut world, &["0 a @1", "0 z @90000"]);
        assert_eq!(world.pull("SELECT n FROM o WHERE bike = 'a'"), "", "{window}");
    }
}

#[test]
fn the_state_stays_bounded_with_and_without_an_idle_partition() {
    for (busy, entries_max) in [(3, 20), (2, 250)] {
        for mut world in WINDOWS.into_iter().flat_map(|window| both(window, "EMIT FINAL")) {
            world.send_all((0..600).map(|at| format!("rides/{} b{at} x,1 @{}", at % busy, at * 1000))).unwrap();
            assert!(world.state.len() <= entries_max, "{} entries", world.state.len());
        }
    }
}

#[test]
fn a_row_merges_the_sessions_of_other_partitions_in_the_order_of_arrival() {
    World::with_partitions(3, &counting("SESSION (1 SECOND)", "").replace("COUNT(*)", "LATEST_BY_OFFSET(km)")).check(
        "rides/0 a x,1 @5000 => a[5000..5000] 1 @5000
         rides/0 a x,2 @5000 => a[5000..5000] 2 @5000
         rides/1 a x,3 @3000 => a[3000..3000] 3 @3000
         rides/2 a x,4 @4000 => a[3000..3000] - @3000; a[5000..5000] - @5000; a[3000..5000] 4 @5000",
    );
}

#[test]
fn a_stored_query_counts_each_partition_apart_and_a_replacement_keeps_the_rules_of_its_state() {
    for window in WINDOWS {
        let statement = counting(&format!("{window})"), "");
        let replacement = statement.replace("CREATE", "CREATE OR REPLACE").replace("GROUP BY", "WHERE bike <> 'z' GROUP BY");
        let (mut old, mut new) = (World::with_partitions(2, ""), World::with_partitions(2, &statement));
        old.run_version_1(&statement);
        assert_eq!((new.version(), old.version()), (2, 1));
        for (world, expected) in [(&mut old, ["1", "1", "2"]), (&mut new, ["1", "2", "3"])] {
            let mut found = counts(world, &["0 a @1", "1 a @2"]).0;
            world.run(&replacement);
            found.extend(counts(world, &["1 a @3"]).0);
            assert_eq!(found, expected, "{window}");
        }
    }
}
