//! Tests that simulated clients perform the operations of a plan (the description of a test run). A run must still pass when
//! random operations are removed, because `sim shrink` removes them to minimize a failure.

use ottla_core::random::keyed_below;
use ottla_plan::{OperationKind, Plan, Statement};
use ottla_sim::{Options, Report, check_plan, draw_around, draw_plan, run_plan, run_plan_on_madsim, why};
use std::collections::BTreeSet;

const TOPICS: &str = "topic a partitions=2 replicas=3\ntopic b partitions=1 replicas=3\n";

/// Every kind of client that talks to brokers over the network, with few options.
const EVERY_CLIENT: &str = "
client 0 plain
client 1 idempotent
client 2 member group=g topics=a
client 7 transactional id=tx
client 9 read-committed
at 0s client=0 produce topic=a records=3
at 0s client=1 produce topic=a partition=1 batches=7
at 0s client=1 resend topic=a partition=1
at 0s client=1 new-epoch topic=a partition=1
at 0s client=7 transaction topic=a others=1 end=abort
at 0s client=7 transaction topic=a offset
at 0s client=9 consume topic=a
at 2s client=2 join
at 2s client=2 poll
at 2s client=2 commit
at 3s client=0 delete-records topic=a percent=50
at 3s client=0 recreate-topic topic=b
heal 5s";

fn parsed(lines: &str) -> Plan {
    Plan::parse(&format!("ottla-plan 1\n{TOPICS}{lines}")).unwrap()
}

fn passed(plan: &Plan) -> Report {
    let report = run_plan(plan, &Options::default()).unwrap();
    assert_eq!(report.failure, None, "{plan}");
    report
}

#[test]
fn drawn_plans_have_every_kind_of_operation() {
    let mut missing: BTreeSet<&str> = OperationKind::blanks().iter().map(|kind| kind.row().name).collect();
    for operation in (0..100).flat_map(|seed| draw_plan(seed).operations) {
        missing.remove(operation.kind.row().name);
    }
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn both_hosts_perform_the_operations_of_a_short_plan() {
    let plan = parsed(EVERY_CLIENT);
    for report in [passed(&plan), run_plan_on_madsim(&plan, &Options::default()).unwrap()] {
        let counted = report.counters;
        assert_eq!(report.failure, None);
        // The final checks commit one more transaction.
        assert_eq!((counted.transactions_aborted, counted.transactions_committed), (1, 2));
        assert_eq!((counted.fenced, counted.records_deleted, counted.deleted), (1, 1, 1));
        assert!(counted.dedup_hits >= 5 && counted.commits_acked > 2, "{counted:?}");
    }
}

#[test]
fn the_operator_moves_replicas_and_replaces_a_broker() {
    let lines =
        "set brokers 4\nclient 0 admin\nat 2s client=0 move topic=b to=4\nat 3s client=0 replace-broker broker=2\nheal 9s";
    let counted = passed(&parsed(lines)).counters;
    assert!(counted.replicas_moved > 0 && counted.brokers_replaced == 1, "{counted:?}");
}

#[test]
fn fetches_follow_the_resets_and_the_deletion_of_a_share_group() {
    let lines = "
client 0 plain
client 1 resetter topic=b
at 2s client=0 produce topic=b batches=10
at 3s client=1 reset-offsets
at 6s client=1 reset-offsets percent=50
at 7s client=1 acquire
at 8s client=1 reset-offsets percent=20
at 8s client=1 acquire
at 8s client=1 acquire
at 9s client=1 delete-offsets
at 9s client=1 acquire
heal 10s";
    let counted = passed(&parsed(lines)).counters;
    assert!(counted.share_resets_checked >= 2 && counted.share_deletions_checked == 1, "{counted:?}");
}

#[test]
fn a_topic_in_use_gets_tiered_storage_and_other_limits() {
    let lines = "
config remote.log.storage.system.enable true
config remote.log.manager.task.interval.ms 100
client 0 plain
at 2s client=0 produce topic=b batches=10
at 4s client=0 tier topic=b
at 6s client=0 tier topic=b paused
at 6s client=0 produce topic=b batches=10
at 7s client=0 tier topic=b local=100 by-age
heal 8s";
    let counted = passed(&parsed(lines)).counters;
    assert_eq!((counted.tier_limits_changed, counted.tiers_paused), (2, 1));
    assert!(counted.remote_segments > 0 && counted.remote_reads > 0, "{counted:?}");
    let error = check_plan(&parsed(&format!("{lines}\nat 3s client=0 delete-records topic=b"))).unwrap_err();
    assert!(error.message.contains("from the start"), "{error}");
}

#[test]
fn the_final_checks_run_without_clients_and_without_topics() {
    passed(&Plan::parse("ottla-plan 1\nheal 0s").unwrap());
    assert_eq!(passed(&parsed("heal 0s")).counters.acked, 3);
}

#[test]
fn a_commit_without_a_join_does_nothing() {
    let member = "client 0 member group=g topics=a\nheal 3s\n";
    let idle = passed(&parsed(&format!("{member}at 2s client=0 poll\nat 2s client=0 commit\nat 2s client=0 leave")));
    let counts = |report: Report| (report.counters.commits_acked, report.counters.rebalances_eager, report.counters.reads);
    assert_eq!(counts(idle), counts(passed(&parsed(member))));
}

#[test]
fn the_value_of_a_record_depends_on_the_dice_of_its_line_alone() {
    let sent = |lines: &str| {
        let (_, text) = why(&parsed(&format!("client 0 plain\n{lines}\nheal 4s")), &Options::default(), "b-0", 0).unwrap();
        text.split(|c: char| !c.is_ascii_digit()).find(|number| number.len() == 8).unwrap().to_string()
    };
    let alone = sent("at 2s client=0 produce topic=b dice=7f3a");
    assert_eq!(sent("at 1s client=0 produce topic=a records=9 dice=1\nat 3s client=0 produce topic=b dice=7f3a"), alone);
    assert_ne!(sent("at 2s client=0 produce topic=b dice=7f3b"), alone);
}

#[test]
fn seeds_around_a_plan_draw_every_kind_of_producer_for_its_topics() {
    let plans: Vec<Plan> = (0..10).map(|seed| draw_around(&parsed("heal 4s"), seed)).collect();
    let kinds: BTreeSet<&str> = plans.iter().flat_map(|plan| &plan.clients).map(|client| client.kind.row().name).collect();
    assert!(["plain", "idempotent", "member", "transactional"].iter().all(|kind| kinds.contains(kind)), "{kinds:?}");
    assert!(plans.iter().all(|plan| check_plan(plan).is_ok()));
}

#[test]
fn clients_that_the_checks_could_not_judge_are_refused() {
    for (lines, why) in [
        ("client 40 plain", "the numbers 0 to 39"),
        ("client 0 plain timeout=7s", "timeouts of at most 6s"),
        ("client 0 transactional id=x old-protocol\nset net.late_ppm 1\nset crash.in_round_ppm 1", "a late request"),
        ("client 0 member group=x topics=a\nclient 1 transactional id=x", "different names"),
        ("client 0 plain\nat 1s client=0 recreate-topic topic=a\nat 2s client=0 delete-records topic=a", "either life"),
        (
            "topic c partitions=1 replicas=1 cleanup.policy=compact\nclient 0 idempotent\nat 1s client=0 produce topic=c",
            "no keys",
        ),
    ] {
        let error = check_plan(&parsed(lines)).unwrap_err();
        assert!(error.message.contains(why), "{lines}: {error}");
    }
}

/// The plan of a seed without a random share of its lines, and without the lines that name a removed client or topic.
fn subset(seed: u64) -> Plan {
    let text = draw_plan(seed).to_string();
    let mut lines: Vec<&str> = text.lines().collect();
    let mut number = 0;
    lines.retain(|line| {
        number += 1;
        let word = line.split(' ').next().unwrap();
        let percent = [0, 10, 50, 90][usize::try_from(keyed_below(seed, &[word.bytes().map(u64::from).sum()], 4)).unwrap()];
        let percent = if ["topic", "client"].contains(&word) { percent / 3 } else { percent };
        ["ottla-plan", "heal"].contains(&word)
            || line.starts_with("set brokers")
            || line.starts_with("set first_broker_id")
            // The simulator refuses tiered topics without these.
            || line.starts_with("config remote.log.")
            || keyed_below(seed, &[0, number], 100) >= percent
    });
    let mut declared: Vec<String> = Vec::new();
    lines.retain(|line| {
        let words: Vec<&str> = line.split(' ').collect();
        let topics = words.iter().filter_map(|word| word.strip_prefix("topic=").or(word.strip_prefix("topics=")));
        let client = words.get(2).and_then(|word| word.strip_prefix("client="));
        let stays = topics.flat_map(|names| names.split(',')).chain(client).all(|name| declared.iter().any(|it| it == name));
        declared.extend((stays && ["topic", "client"].contains(&words[0])).then(|| words[1].to_string()));
        stays
    });
    // Two settings may contradict each other once one of them has its default.
    loop {
        match Plan::parse(&lines.join("\n")) {
            Ok(plan) => return plan,
            Err(error) => assert!(lines.remove(error.line - 1).starts_with("set "), "seed {seed}: {error}"),
        }
    }
}

fn subsets_pass(seeds: std::ops::Range<u64>) {
    let (mut refused, mut failed) = (0, Vec::new());
    for seed in seeds.clone() {
        let plan = subset(seed);
        match run_plan(&plan, &Options::default()) {
            Ok(report) => failed.extend(report.failure.map(|failure| format!("seed {seed}: {}\n{plan}", failure.what))),
            // A lost disk needs some settings.
            Err(error) if plan.faults.iter().any(|fault| error.message.contains(&fault.write(0))) => refused += 1,
            Err(error) => panic!("seed {seed}: {error}"),
        }
    }
    assert!(failed.is_empty(), "{}", failed.join("\n"));
    assert!(refused * 3 < seeds.count(), "{refused} plans are refused");
}

#[test]
fn a_plan_passes_without_any_share_of_its_lines() {
    subsets_pass(0..20);
}

#[test]
fn many_plans_pass_without_any_share_of_their_lines() {
    subsets_pass(20..600);
}
