//! Tests that the timeline of a simulated run shows its events, and that recording it does not change the run.

use ottla_core::mutant::Mutant;
use ottla_sim::{Options, draw_plan, run_heap, run_with_timeline};

#[test]
fn a_run_with_a_timeline_is_the_same_run_and_shows_faults_and_elections() {
    let mut all = String::new();
    for seed in 0..4 {
        let (report, text) = run_with_timeline(&draw_plan(seed), &Options::default()).unwrap();
        assert_eq!(report.hash, run_heap(seed, &Options::default()).hash, "seed {seed}");
        assert!(text.starts_with(&format!("{{\"timeline\":1,\"seed\":\"{seed}\"")), "{text}");
        all += &text;
    }
    for kind in ["broker_started", "broker_ready", "topic_created", "leader_changed", "fault", "broker_crashed", "broker_gone"] {
        assert!(all.contains(&format!("\"kind\":\"{kind}\"")), "no {kind}");
    }
    assert!(!all.contains("promise_broken"));
}

#[test]
fn the_broken_promise_is_the_last_event() {
    let options = Options { mutant: Mutant::CommitWakesNobody, ..Options::default() };
    let failed = (0..50)
        .map(|seed| run_with_timeline(&draw_plan(seed), &options).unwrap())
        .find_map(|(report, text)| Some((report.failure?, text)));
    let (failure, text) = failed.expect("the checks catch this bug");
    let last = text.lines().last().expect("events");
    assert!(last.contains("\"kind\":\"promise_broken\"") && last.contains(&format!("\"check\":\"{}\"", failure.check)), "{last}");
}
