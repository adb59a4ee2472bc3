//! Tests that a simulation depends only on the text of its plan (the list of its settings, faults and client operations).
//! Removing one line of the plan changes nothing before that line's time.

use ottla_plan::{End, Fault, FaultKind, Field, Plan, Statement};
use ottla_sim::{Options, check_plan, draw_around, draw_plan, run_heap, run_plan, run_plan_until};
use std::collections::BTreeSet;

fn parsed(lines: &str) -> Plan {
    Plan::parse(&format!("ottla-plan 1\n{lines}")).unwrap()
}

#[test]
fn drawn_plans_are_accepted_survive_their_text_and_have_every_kind_of_fault() {
    let mut missing: BTreeSet<&str> = FaultKind::blanks().iter().map(|kind| kind.row().name).collect();
    for seed in 0..300 {
        let plan = draw_plan(seed);
        assert_eq!(check_plan(&plan), Ok(()), "seed {seed}");
        assert!(seed >= 30 || Plan::parse(&plan.to_string()).as_ref() == Ok(&plan), "seed {seed}");
        missing.retain(|name| plan.faults.iter().all(|fault| fault.kind.row().name != *name));
    }
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn the_text_of_a_plan_runs_as_its_seed_does() {
    for seed in 0..3 {
        let plan = Plan::parse(&draw_plan(seed).to_string()).unwrap();
        assert_eq!(run_plan(&plan, &Options::default()), Ok(run_heap(seed, &Options::default())));
    }
}

#[test]
fn a_plan_without_one_line_runs_the_same_until_its_time() {
    let hash = |plan: &Plan, until_us| run_plan_until(plan, &Options::default(), until_us).unwrap().hash;
    let mut changed = 0;
    for seed in 0..3 {
        let plan = draw_plan(seed);
        let (mut fewer_faults, mut fewer_operations) = (plan.clone(), plan.clone());
        let fault_at = fewer_faults.faults.remove(plan.faults.len() / 3).at;
        let operation_at =
            (!plan.operations.is_empty()).then(|| fewer_operations.operations.remove(plan.operations.len() / 3).at);
        for (fewer, at) in [(fewer_faults, fault_at), (fewer_operations, operation_at.unwrap_or(0))] {
            assert_eq!(hash(&fewer, at), hash(&plan, at), "seed {seed}");
            changed += u32::from(hash(&fewer, plan.heal_at) != hash(&plan, plan.heal_at));
        }
    }
    assert!(changed > 0, "no line mattered");
}

#[test]
fn a_line_without_effect_changes_no_draw_of_the_others() {
    for seed in 0..3 {
        let plan = draw_plan(seed);
        // This line moves every other fault to another place in the list.
        let mut more = plan.clone();
        more.faults.extend(parsed("at 0s slow-disk broker=1 for=0s by=0s").faults);
        more.sort();
        assert_eq!(run_plan(&more, &Options::default()).unwrap().hash, run_plan(&plan, &Options::default()).unwrap().hash);
    }
}

#[test]
fn a_leader_whose_first_segments_are_not_written_yet_causes_no_false_alarm() {
    let plan = parsed("seed 1000238\nset log.controller_bytes_min 200\nset disk.stall_ppm 60000\nheal 600ms");
    assert_eq!(run_plan(&plan, &Options::default()).unwrap().failure, None);
}

#[test]
fn seeds_around_a_plan_keep_its_lines_and_add_no_fault() {
    let given = parsed("set brokers 4\nset raft.election_ticks 2\nconfig num.partitions 7\nat 3s lose-disk broker=4 for=1s");
    let plans: Vec<Plan> = (0..40).map(|seed| draw_around(&given, seed)).collect();
    for plan in &plans {
        assert_eq!((&plan.faults, plan.fault_count(), plan.heal_at), (&given.faults, 1, given.heal_at));
        assert!(given.settings.iter().all(|(setting, value)| plan.get(*setting) == *value));
        assert_eq!((plan.configs["num.partitions"].as_str(), check_plan(plan)), ("7", Ok(())));
    }
    assert!(plans[0].settings != plans[1].settings && plans[0].topics != plans[1].topics);
}

#[test]
fn the_healing_ends_every_fault_however_long_it_is() {
    for mut kind in FaultKind::blanks() {
        for argument in &mut kind.arguments() {
            argument.reset();
            if let Field::Time(us) = &mut argument.field {
                **us = if argument.key == "by" { 5_000_000 } else { 1_000_000_000 };
            } else if let Field::Count(count) = &mut argument.field {
                **count = 1;
            } else if let (Field::Broker(node), "to" | "other") = (&mut argument.field, argument.key) {
                **node = 1;
            } else if let (Field::End(end), "to") = (&mut argument.field, argument.key) {
                **end = End::Broker(1);
            }
        }
        let mut plan = parsed("config min.insync.replicas 2\ntopic t partitions=1 replicas=3\nheal 2s");
        plan.faults = [300_000, 1_999_999, 2_000_000].map(|at| Fault { at, kind: kind.clone() }).into();
        assert_eq!(run_plan(&plan, &Options::default()).map(|report| report.failure), Ok(None), "{plan}");
    }
}

#[test]
fn a_plan_that_brokers_need_not_survive_is_refused() {
    for (lines, why) in [
        ("set brokers 2\nat 2s lose-disk broker=2 for=1s", "begins with three brokers"),
        ("at 2s lose-disk broker=2 for=1s", "Add `config min.insync.replicas 2`"),
        ("set shrinks_isr no\nset net.replay_ppm 1\nat 2s lose-disk broker=2 for=1s", "Remove `set net.replay_ppm`"),
        ("set raft.tick_ms 1000", "an election timeout of 40 to 4000 ms"),
        ("at 1s slow-disk broker=1 for=1s by=6s", "Use `hang-disk`"),
        ("set brokers 10", "at most 9 brokers"),
        ("heal 4000s", "at the latest"),
        ("config log.cleanup.policy compact", "don't allow for log.cleanup.policy"),
        ("topic t partitions=1 replicas=1 message.timestamp.type=LogAppendTime", "don't allow for message.timestamp.type"),
        ("topic t partitions=1 replicas=1 compression.type=gzip", "only `producer` and `uncompressed`"),
        ("topic a.b partitions=1 replicas=1\ntopic a_b partitions=1 replicas=1", "beside `a.b`"),
        ("topic __consumer_offsets partitions=1 replicas=1", "internal topics"),
        ("topic t partitions=1 replicas=1\nclient 0 plain\nat 1s client=0 produce topic=t batches=999 bytes=400000", "in memory"),
        ("config min.insync.replica 2", "no such setting"),
        ("config min.insync.replicas two", "`config min.insync.replicas two`"),
        ("topic t partitions=1 replicas=1 cleanup.policy=keep", "cleanup.policy=keep`"),
    ] {
        let error = run_plan(&parsed(lines), &Options::default()).unwrap_err();
        assert!(error.message.contains(why), "{lines}: {error}");
    }
}

#[test]
fn the_simulator_says_that_it_left_out_the_loss_of_a_last_copy() {
    let losses: String = (1..=3).map(|broker| format!("at 2.{broker}s lose-disk broker={broker} for=3s\n")).collect();
    let path = ottla_sim::shrink::save_path("losses");
    ottla_sim::files::write(&path, &format!("ottla-plan 1\nconfig min.insync.replicas 2\n{losses}")).unwrap();
    for arguments in [&["replay"][..], &["run", "--seeds", "1", "--plan"]] {
        let said = std::process::Command::new(crate::SIM).args(arguments).arg(&path).output().unwrap().stdout;
        assert!(String::from_utf8_lossy(&said).contains("WARNING: The simulator left out 2 of the losses"), "{arguments:?}");
    }
}
