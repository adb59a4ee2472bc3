//! Tests that `sim shrink` reduces a failing simulation to a small one that fails the same check, whatever the number of threads.

use ottla_core::mutant::Mutant;
use ottla_plan::Plan;
use ottla_sim::campaign::Campaign;
use ottla_sim::corpus::{Entry, hunting};
use ottla_sim::shrink::{explain, is_small, save_path, shrink};
use ottla_sim::{draw_plan, workers};
use std::time::Duration;

const BUG: Mutant = Mutant::AckBeforeFsync;

fn failing_plan() -> Plan {
    (0..100).map(draw_plan).find(|plan| hunting(BUG).judge(plan).failure.is_some()).expect("the bug dies soon")
}

#[test]
fn the_smallest_plan_breaks_the_same_promise_and_only_with_the_bug() {
    let plan = failing_plan();
    let [one, three] = [1, 3].map(|workers| shrink(&plan, &Campaign { workers, ..hunting(BUG) }, Duration::MAX).unwrap());
    assert_eq!((&one.plan, one.tries, one.is_complete), (&three.plan, three.tries, true));
    assert!(is_small(one.plan.fault_count(), one.plan.operations.len()), "{}", one.plan);
    let text = Plan::parse(&one.plan.to_string()).unwrap();
    assert_eq!((text.bug, text.breaks.clone()), (Some(3), hunting(BUG).judge(&plan).failure.map(|failure| failure.check)));
    assert_eq!(hunting(BUG).judge(&text), one.report);
    assert_eq!(hunting(Mutant::None).judge(&text).failure, None);
}

#[test]
fn a_red_test_shows_the_smallest_plan_its_page_and_the_command_that_continues() {
    let plan = Plan::parse("ottla-plan 1\ntopic t partitions=1 replicas=3\nat 0.1s pause broker=1 for=1ms\nheal 1s").unwrap();
    let message = explain(crate::SIM, "example", &plan, &hunting(BUG).judge(&plan), &hunting(BUG));
    for part in ["Check I7 failed.", "\nottla-plan 1\nbug 3\nbreaks I7\n", "example.small.html\n", "/sim shrink "] {
        assert!(message.contains(part), "{message}");
    }
    let replay = message.lines().find_map(|line| line.strip_prefix("replay:")).unwrap();
    assert_eq!(std::process::Command::new("sh").args(["-c", replay]).output().unwrap().status.code(), Some(2), "{replay}");
    let saved = Entry::read(save_path("example")).unwrap();
    assert!(saved.kill(BUG, 0).is_some() && saved.path.with_extension("html").is_file());
}

#[test]
fn a_failure_names_its_partition() {
    let bug = Mutant::StableOffsetInclusive;
    let report = hunting(bug).judge(&Entry::read(ottla_sim::corpus::path_of(bug)).unwrap().plan).to_string();
    assert!(report.contains("-0. No producer") && !report.contains("<life"), "{report}");
}

#[test]
fn without_time_the_shrinker_returns_the_plan_and_says_so() {
    let plan = failing_plan();
    let shrunk = shrink(&plan, &hunting(BUG), Duration::ZERO).unwrap();
    assert_eq!((shrunk.plan.faults, shrunk.tries, shrunk.is_complete), (plan.faults, 0, false));
}

#[test]
fn a_plan_that_passes_has_nothing_to_shrink() {
    let plan = Plan::parse("ottla-plan 1\nheal 1s").unwrap();
    assert!(shrink(&plan, &hunting(Mutant::None), Duration::MAX).unwrap_err().contains("nothing to shrink"));
}

#[test]
fn the_shrinker_does_not_blame_a_deliberate_bug_for_another_failure() {
    // No replica can move at this rate.
    let moves = "at 2s client=1 throttle rate=1\nat 3s client=1 move topic=t to=1,2,3";
    let writes = "at 1s client=0 produce topic=t batches=20";
    let text = format!("ottla-plan 1\ntopic t partitions=1 replicas=1\nclient 0 plain\nclient 1 admin\n{writes}\n{moves}");
    let refusal = shrink(&Plan::parse(&text).unwrap(), &hunting(Mutant::StableOffsetInclusive), Duration::ZERO).unwrap_err();
    assert!(refusal.contains("--mutant 0"), "{refusal}");
}

#[test]
fn workers_return_the_results_up_to_the_first_last_one() {
    for threads in [1, 4] {
        assert_eq!(workers::until(100, threads, &|n| n, &|n| n % 4 == 3), [0, 1, 2, 3]);
    }
}
