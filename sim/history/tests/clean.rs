//! Tests that the checker reports no anomaly in correct histories (recorded calls and results of clients).

use ottla_history::{Action, Anomaly, Details, History, Op, Type, check, generate};
use std::collections::BTreeSet;

#[test]
fn ten_thousand_clean_histories_are_valid() {
    let (mut allowed, mut totals) = (BTreeSet::new(), [0; 6]);
    for seed in 0..10_000 {
        let verdict = check(&generate(seed, 20 + seed % 100));
        assert!(verdict.is_valid(), "seed {seed}: {verdict}");
        allowed.extend(verdict.findings.iter().map(|finding| finding.anomaly));
        let c = verdict.compared;
        for (total, count) in
            totals.iter_mut().zip([c.unknown, c.aborted, c.committed, c.rebalances, c.offsets_fetched, c.topics_deleted])
        {
            *total += count;
        }
    }
    assert!(totals.iter().all(|total| *total > 1000), "the model is too calm: {totals:?}");
    for anomaly in
        [Anomaly::G0, Anomaly::G1c, Anomaly::IntSendSkip, Anomaly::PollSkip, Anomaly::NonmonotonicPoll, Anomaly::DeletedRead]
    {
        assert!(allowed.contains(&anomaly), "no history has an allowed {}", anomaly.name());
    }
}

#[test]
fn a_long_clean_history_is_valid() {
    let verdict = check(&generate(1, 30_000));
    assert!(verdict.is_valid(), "{verdict}");
}

#[test]
fn an_empty_history_is_not_valid() {
    let verdict = check(&History::default());
    assert!(!verdict.is_valid() && verdict.to_string().starts_with("UNKNOWN"), "{verdict}");
}

#[test]
fn a_history_without_polled_records_is_not_valid() {
    let text =
        "{:type :ok, :process 0, :f :send, :value [[:send 0 [0 1]]]} {:type :ok, :process 0, :f :delete-topic, :value [0]}";
    let verdict = check(&History::parse(text).expect("EDN"));
    assert!(!verdict.is_valid() && verdict.to_string().starts_with("UNKNOWN"), "{verdict}");
}

/// A search through all commits of the offset for each fetch would take minutes.
#[test]
fn a_group_may_commit_one_offset_very_often() {
    let (mut history, details) = (History::default(), Details { group: "idle".into(), ..Details::default() });
    for action in [Action::Commit(vec![(0, 7)]), Action::Committed(vec![(0, 7)])].iter().cycle().take(100_000) {
        history.ops.extend([Type::Invoke, Type::Ok].map(|kind| Op::new(0, 0, kind, action.clone()).with(details.clone())));
    }
    assert_eq!(check(&history).findings, []);
}
