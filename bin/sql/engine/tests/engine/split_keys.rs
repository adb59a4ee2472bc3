//! Windows over the stream's own key, when producers put one key into several partitions.

use std::collections::BTreeSet;

use ottla_sql_engine::{Context, MemoryState, State, StateError, StateRead};

use crate::windows::counting;
use crate::world::{Results, World};

const DAY_MS: u64 = 86_400_000;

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

/// The number of traces and of their timers.
fn traces(world: &mut World) -> [usize; 2] {
    [13, 14].map(|store| {
        let mut count = 0;
        let mut visit = |_: &[u8], _: &[u8]| {
            count += 1;
            true
        };
        world.state.scan(&[1, store], &[1, store + 1], &mut visit).unwrap();
        count
    })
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
    for (window, emit) in WINDOWS.into_iter().flat_map(|window| ["EMIT CHANGES", "EMIT FINAL"].map(|emit| (window, emit))) {
        for lag_ms in [90_000, 3 * DAY_MS, 4000 * DAY_MS] {
            let [ahead, follows] = [0, 1].map(|partition| format!("{partition} z @{lag_ms}"));
            let mut worlds = both(window, emit);
            for world in &mut worlds {
                let records = ["0 a @1", &ahead, &ahead, &ahead, "2 z @90000", "1 a @2"];
                assert_eq!(counts(world, &records), (vec!["1".into()], 1), "{window} {emit}, {lag_ms}");
            }
            assert_eq!(worlds[0].pull("SELECT n FROM o WHERE bike = 'a'"), "", "{window} {emit}, {lag_ms}");
            for world in &mut worlds {
                assert_eq!(counts(world, &[&follows]), (Vec::new(), 0), "{window} {emit}, {lag_ms}");
            }
        }
    }
}

#[test]
fn a_slower_partition_opens_the_windows_that_no_other_has_had() {
    for mut world in WINDOWS.into_iter().flat_map(|window| both(window, "EMIT FINAL")) {
        let (finals, _) = counts(&mut world, &["0 a @10000", "0 a @30000", "0 z @900000000"]);
        let records = ["1 a @5000", "1 a @20000", "1 a @40000", "1 z @90000"];
        assert_eq!(counts(&mut world, &records), (vec!["1".into(); finals.len() / 2 * 3], 0));
    }
}

#[test]
fn a_window_that_has_moved_stays_open_when_its_former_partition_passes_it() {
    for mut world in WINDOWS.into_iter().flat_map(|window| both(window, "EMIT FINAL")) {
        let records = ["0 a @1", "1 a @2", "0 z @9000", "2 a @3", "1 z @9000", "2 z @9000"];
        assert_eq!(counts(&mut world, &records), (vec!["3".into()], 0));
    }
}

#[test]
fn a_closed_session_makes_rows_late_up_to_a_gap_from_both_its_bounds() {
    for (time, late) in [(8999, 0), (9000, 1), (13_000, 1), (13_001, 0)] {
        let [mut world, _] = both(WINDOWS[2], "EMIT FINAL");
        let records = ["0 a @10000", "0 a @11000", "0 a @12000", "0 z @90000", &format!("1 a @{time}")];
        assert_eq!(counts(&mut world, &records), (vec!["3".into()], late), "{time}");
    }
}

#[test]
fn the_trace_of_a_session_stays_for_a_gap_after_all_partitions_have_passed_it() {
    let [mut world, _] = both(WINDOWS[2], "EMIT FINAL");
    let records = ["0 a @10000", "0 z @90000", "1 z @12000", "2 z @12000", "2 z @12000", "2 z @12000", "1 a @11000"];
    assert_eq!(counts(&mut world, &records), (vec!["1".into()], 1));
}

#[test]
fn a_full_trace_gives_up_its_oldest_pauses_and_none_of_its_windows() {
    for window in WINDOWS {
        let [mut world, _] = both(window, "EMIT FINAL");
        let mut late = |partition: u32, time: u64| counts(&mut world, &[&format!("{partition} a @{time}")]).1;
        assert!((1..=10).all(|at| late(0, at * 10_000) == 0));
        world.send("rides/0 z x,1 @900000000");
        let mut late = |partition: u32, time: u64| counts(&mut world, &[&format!("{partition} a @{time}")]).1;
        assert!((1..=10).all(|at| late(1, at * 10_000) == 1), "{window}");
        assert_eq!(Vec::from_iter((1..10).map(|at| late(2, at * 10_000 + 5000))), [1, 1, 0, 0, 0, 0, 0, 0, 0], "{window}");
    }
}

#[test]
fn any_lag_gives_a_window_one_final_row_and_leaves_other_keys_alone() {
    for (seed, window) in (0..12_u64).flat_map(|seed| WINDOWS.map(|window| (seed, window))) {
        let (mut times, mut records) = ([0; 3], Vec::new());
        for at in 0..150 {
            let dice = (seed * 150 + at + 1).pow(2).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 24;
            // The partitions take turns in bursts, and leap over the same days.
            let partition = usize::try_from(if dice % 4 == 0 { dice / 4 } else { seed + at / 25 } % 3).unwrap();
            let time = &mut times[partition];
            *time = if dice / 12 % 12 == 0 { (*time / DAY_MS + 1) * DAY_MS } else { *time + dice / 144 % 900 };
            let key = if dice / 200_000 % 3 == 0 { format!("own{partition}") } else { format!("a{}", dice / 600_000 % 2) };
            records.push(format!("rides/{partition} {key} x,1 @{}", time.saturating_sub(dice / 2_000_000 % 1500)));
        }
        records.extend((0..3).map(|partition| format!("rides/{partition} z x,1 @{}", 1000 * DAY_MS)));
        let ([mut world, _], mut apart) = (both(window, "EMIT FINAL"), World::with_partitions(3, ""));
        apart.run_version_1(&counting(&format!("{window}, GRACE PERIOD 0 SECONDS)"), "EMIT FINAL"));
        let [united, apart] = [&mut world, &mut apart].map(|world| world.send_all(&records).unwrap());
        let windows = BTreeSet::from_iter(united.lines.iter().map(|line| line.split(' ').next()));
        assert_eq!(windows.len(), united.lines.len(), "{window}, seed {seed}: {:?}", united.lines);
        let own = |results: &Results| Vec::from_iter(results.lines.iter().filter(|line| line.starts_with("own")).cloned());
        assert!(!own(&united).is_empty() && own(&united) == own(&apart), "{window}, seed {seed}");
        let counted: u64 = united.lines.iter().map(|line| line.split(' ').nth(1).unwrap().parse::<u64>().unwrap()).sum();
        assert!(window == WINDOWS[1] || counted + united.counters.late_rows == 150, "{window}, seed {seed}");
    }
}

#[test]
fn a_window_that_a_slower_partition_has_not_passed_still_expires_for_pull_queries() {
    for window in WINDOWS {
        let [mut world, _] = both(window, "EMIT CHANGES");
        counts(&mut world, &["0 a @1", "0 z @90000"]);
        assert_eq!(world.pull("SELECT n FROM o WHERE bike = 'a'"), "", "{window}");
    }
}

#[test]
fn the_state_stays_bounded_while_all_partitions_get_rows() {
    for mut world in WINDOWS.into_iter().flat_map(|window| both(window, "EMIT FINAL")) {
        world.send_all((0..600).map(|at| format!("rides/{} b{} x,1 @{}", at % 3, at / 2, at * 1000))).unwrap();
        assert!(world.state.len() <= 30, "{} entries", world.state.len());
    }
}

#[test]
fn an_idle_partition_holds_one_small_trace_for_a_key_until_it_catches_up() {
    for window in WINDOWS {
        let [mut world, _] = both(window, "EMIT FINAL");
        world.send_all((0..3600).map(|at| format!("rides/{} b{} x,1 @{}", at % 2, at % 300, at * 1000))).unwrap();
        assert_eq!(traces(&mut world), [300, 300]);
        assert!(world.state.len() < 620 && world.state.bytes() < 300 * 120, "{} bytes", world.state.bytes());
        // Only the open windows of these three keys stay. A session leaves its trace when it closes.
        world.send_all((0..9).map(|at| format!("rides/{0} z{0} x,1 @{1}", at % 3, DAY_MS * (1 + at / 3).min(2)))).unwrap();
        assert_eq!(traces(&mut world), [if window == WINDOWS[2] { 0 } else { 3 }; 2], "{window}");
    }
}

#[test]
fn a_plan_that_unites_no_partitions_leaves_no_trace() {
    for window in WINDOWS {
        let statement = counting(&format!("{window})"), "EMIT FINAL");
        let mut stored = World::with_partitions(3, "");
        stored.run_version_1(&statement);
        for mut world in [stored, World::new(&statement), World::with_partitions(3, &statement.replace("bike", "dock"))] {
            assert!(!world.send_all(["rides a x,1 @1", "rides a x,1 @9000"]).unwrap().lines.is_empty());
            assert_eq!(traces(&mut world), [0, 0], "{window}");
        }
    }
}

/// Counts the reads of a state.
#[derive(Default)]
struct Counted(MemoryState, usize);

impl StateRead for Counted {
    fn get(&mut self, key: &[u8], value: &mut Vec<u8>) -> Result<bool, StateError> {
        self.1 += 1;
        self.0.get(key, value)
    }

    fn scan(&mut self, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> bool) -> Result<(), StateError> {
        self.1 += 1;
        self.0.scan(from, to, visit)
    }
}

impl State for Counted {
    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), StateError> {
        self.0.put(key, value)
    }

    fn delete(&mut self, key: &[u8]) -> Result<(), StateError> {
        self.0.delete(key)
    }
}

#[test]
fn the_reads_for_a_row_do_not_grow_with_the_partitions() {
    for window in WINDOWS {
        let [few, many] = [2, 100].map(|partitions| {
            let mut world = World::with_partitions(partitions, &counting(&format!("{window})"), "EMIT FINAL"));
            let (mut query, mut state, mut output) = (world.open(), Counted::default(), Results::default());
            for at in 0..1000 {
                let line = format!("rides/{} b{} x,1 @{}", at % partitions, at % 100, at * 30);
                query.process(&world.record(&line), &mut Context { state: &mut state, output: &mut output, now_ms: 0 }).unwrap();
            }
            state.1
        });
        assert!(many < few * 3 / 2, "{window}: {few} reads with 2 partitions, {many} with 100");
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
