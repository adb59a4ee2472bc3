//! Tests the text of plans (the files that describe test runs). Old versions stay readable, writing and reading change nothing,
//! and an error names its line.

use ottla_plan::{Argument, ClientKind, CrashKind, Fault, FaultKind, OperationKind, Plan, Setting, Statement, time};

/// Every kind of line of version 1. Add lines to it, but never change one.
const VERSION_1: &str = include_str!("version-1.plan");

fn names<S: Statement>(lines: impl IntoIterator<Item = S>) -> std::collections::BTreeSet<&'static str> {
    lines.into_iter().map(|line| line.row().name).collect()
}

#[test]
fn a_plan_of_version_1_is_read_and_written_as_it_is() {
    let plan = Plan::parse(VERSION_1).unwrap();
    assert_eq!(plan.to_string(), VERSION_1);
    let crash = Fault { at: 1_000_000, kind: FaultKind::Crash { node: 1, kind: CrashKind::PowerCut, down_us: 300_000 } };
    assert_eq!(plan.faults[0], crash);
    assert_eq!(crash.kind.describe(1), "crash of broker 2 (power-cut, back after 300ms)");
}

#[test]
fn the_plan_of_version_1_has_every_kind_of_line() {
    let plan = Plan::parse(VERSION_1).unwrap();
    assert_eq!(names(plan.faults.iter().map(|it| it.kind.clone())), names(FaultKind::blanks()));
    assert_eq!(names(plan.clients.iter().map(|it| it.kind.clone())), names(ClientKind::blanks()));
    assert_eq!(names(plan.operations.iter().map(|it| it.kind.clone())), names(OperationKind::blanks()));
}

#[test]
fn the_defaults_of_version_1_stay() {
    let plan = Plan::parse(VERSION_1).unwrap();
    for &setting in Setting::ALL.iter().filter(|setting| **setting != Setting::Brokers) {
        assert_eq!(plan.settings.get(&setting), Some(&setting.row().default), "{setting:?}");
    }
}

#[test]
fn every_sentence_names_only_values_of_its_line() {
    let faults = FaultKind::blanks().into_iter().map(|it| it.describe(1));
    let clients = ClientKind::blanks().into_iter().map(|it| it.describe(1));
    for sentence in faults.chain(clients).chain(OperationKind::blanks().into_iter().map(|it| it.describe(1))) {
        assert!(!sentence.contains('{'), "{sentence}");
    }
}

#[test]
fn the_order_of_lines_does_not_matter() {
    let mut lines: Vec<&str> = VERSION_1.lines().collect();
    lines[2..].reverse();
    assert_eq!(Plan::parse(&lines.join("\r\n")), Plan::parse(VERSION_1));
}

#[test]
fn operations_of_equal_time_keep_the_order_of_their_lines() {
    let text = "ottla-plan 1\nclient 0 admin\nclient 1 admin\nat 1s client=1 finalize\nat 1s client=0 finalize";
    let clients: Vec<_> = Plan::parse(text).unwrap().operations.iter().map(|operation| operation.client).collect();
    assert_eq!(clients, [1, 0]);
}

#[test]
fn each_shape_of_a_partition_cuts_its_links() {
    let cuts = |kind: FaultKind, brokers| kind.cuts(brokers).expect("a cut").0;
    assert_eq!(cuts(FaultKind::CutOneWay { from: 2, to: 0, us: 1 }, 3), [(2, 0)]);
    assert_eq!(cuts(FaultKind::CutLink { a: 2, b: 0, us: 1 }, 3), [(0, 2), (2, 0)]);
    assert_eq!(cuts(FaultKind::Isolate { node: 1, us: 1 }, 3), [(0, 1), (1, 0), (1, 2), (2, 1)]);
    assert_eq!(cuts(FaultKind::Bridge { node: 1, side: vec![0], us: 1 }, 3), [(0, 2), (2, 0)]);
    assert_eq!(cuts(FaultKind::Ring { order: vec![0, 2, 1, 3], us: 1 }, 4), [(0, 1), (1, 0), (2, 3), (3, 2)]);
    let pair = FaultKind::PairLeader { pick: 0, us: 1 }.with_broker(3, |_| 2, || 0);
    assert_eq!(cuts(pair, 3), [(0, 1), (1, 0), (1, 2), (2, 1)]);
    assert_eq!(FaultKind::Pause { node: 0, us: 1 }.cuts(3), None);
}

#[test]
fn a_fault_of_a_leader_or_of_the_controller_hits_that_broker() {
    let hit = |kind: FaultKind| kind.with_broker(3, |_| 2, || 1);
    assert_eq!(hit(FaultKind::IsolateLeader { pick: 0, us: 1 }), FaultKind::Isolate { node: 2, us: 1 });
    assert_eq!(hit(FaultKind::IsolateController { us: 1 }), FaultKind::Isolate { node: 1, us: 1 });
}

#[test]
fn a_short_plan_has_calm_defaults() {
    let plan = Plan::parse("# Mine.\nottla-plan 1\n\nat 2s pause broker=3 for=1s  # long\n").unwrap();
    assert_eq!((plan.brokers(), plan.fault_count(), plan.heal_at, plan.faults[0].kind.node()), (3, 1, 7_000_000, Some(2)));
    let plan = Plan::parse("ottla-plan 1\nat 2s pause broker=0 for=1s\nset first_broker_id 0\nset net.loss_ppm 1").unwrap();
    assert_eq!((plan.fault_count(), plan.faults[0].kind.node()), (2, Some(0)));
}

#[test]
fn times_keep_every_digit() {
    for (us, text) in
        [(0, "0s"), (999, "999us"), (1_000, "1ms"), (1_050, "1.05ms"), (1_000_001, "1.000001s"), (90_000_000, "90s")]
    {
        assert_eq!((time::write(us).as_str(), time::read(text)), (text, Ok(us)));
    }
}

#[test]
fn a_mistake_names_its_line() {
    let error = |text: &str| Plan::parse(text).unwrap_err().to_string();
    assert_eq!(error(""), "line 1: A plan begins with the line `ottla-plan 1`.");
    assert_eq!(error("ottla-plan 2\nnew"), "line 1: The plan has version 2, but this program reads only versions up to 1.");
    for (line, message) in [
        ("crash", "`crash` begins no statement."),
        ("seed", "Write `seed NUMBER`."),
        ("heal 3s", "The plan has `heal` twice."),
        ("set net.los 1", "`net.los` is no setting."),
        ("set brokers 0", "`0` is no number from 1 to 64."),
        ("set net.delay_min 1ms", "net.delay_min (1ms) must be at most net.delay_max (300us)."),
        ("set disk.stall_max 11s", "disk.stall_max goes from 1us to 10s."),
        ("topic t partitions=1 replicas=4", "The topic has 4 replicas, but the plan has 3 brokers."),
        ("at 1 fail-fsync broker=1", "`1` is no time."),
        ("at 0.5us fail-fsync broker=1", "`0.5us` is finer than a microsecond."),
        ("at 99999999999999999999s fail-fsync broker=1", "`99999999999999999999s` is longer than 30 days."),
        ("at 10s fail-fsync broker=1", "The line comes after `heal 9s`."),
        ("at 1s burn", "`burn` is no fault."),
        ("at 1s pause broker=1", "`pause` needs `for=TIME`."),
        ("at 1s pause node=1 for=1s", "`pause` has no `node`. It takes broker, for."),
        ("at 1s pause broker=0 for=1s", "broker: `0` is no broker."),
        ("at 1s pause broker=4 for=1s", "The plan has no broker 4."),
        ("at 1s aim after=wrote do=cut for=1s", "after: `wrote` is no step of a broker."),
        ("at 1s aim before=sync do=cut for=1s", "`before` must name an output of the broker."),
        ("at 1s split brokers=1,1 for=1s", "`brokers` has broker 1 twice."),
        ("at 1s client=0 produce topic=t", "The plan has no client 0."),
    ] {
        let error = error(&format!("ottla-plan 1\nheal 9s\n{line}"));
        assert!(error.starts_with(&format!("line 3: {message}")), "{error}");
    }
}

#[test]
fn a_mistake_of_a_client_or_an_operation_names_its_line() {
    let head = "ottla-plan 1\ntopic t partitions=1 replicas=1\nclient 0 plain\nclient 1 member group=g topics=t";
    for (line, message) in [
        ("at 1s client=0 commit", "Client 0 is `plain`, but `commit` needs a client that is `member`."),
        ("at 1s client=0 produce topic=t bytes=7", "`bytes` is 7, but goes from 8 to 500000 here."),
        ("at 1s client=0 produce topic=t records=1000 bytes=501", "`bytes` is 501, but goes from 8 to 500 here."),
        ("at 1s client=0 fetch topic=t partition=1", "The topic `t` has the partitions 0 to 0."),
        ("client 2 member group=g topics=t protocol=consumer", "The members of a group have the same topics and protocol"),
        ("client 2 member group=h topics=", "A member needs at least one topic"),
        ("client 2 member group=h topics=t session=5s", "`rebalance` is 4s, but must be at least 5s."),
        ("client 1 admin", "The plan has client 1 twice."),
        ("client 2 transactional id=", "`id` needs a name"),
    ] {
        let error = Plan::parse(&format!("{head}\n{line}")).unwrap_err().to_string();
        assert!(error.starts_with(&format!("line 5: {message}")), "{error}");
    }
}

#[test]
fn the_book_has_every_client_and_operation_with_its_options_and_defaults() {
    fn find<S: Statement>(page: &str) {
        for mut kind in S::blanks() {
            let name = kind.row().name;
            let rows: String = page.lines().filter(|row| row.starts_with('|') && row.contains(&format!("`{name}`"))).collect();
            let rows = rows.replace("PLACE", "`topic=NAME` `partition=0`");
            assert!(!rows.is_empty(), "{name}");
            for Argument { key, default, .. } in kind.arguments() {
                let option = if default == Some("no") { format!("`{key}`") } else { format!("`{key}={}", default.unwrap_or("")) };
                assert!(rows.contains(&option), "{name}: {option}");
            }
        }
    }
    let page = include_str!("../../../bin/book/src/plan-clients.md");
    find::<ClientKind>(page);
    find::<OperationKind>(page);
    Plan::parse(page.split("```").nth(1).unwrap().strip_prefix("plan").unwrap()).unwrap();
}

#[test]
fn no_damaged_line_makes_the_reader_panic() {
    for line in VERSION_1.lines().skip(2) {
        for (place, _) in line.char_indices() {
            for damage in ["", "é", "=", "-", "99999999999999999999"] {
                let text = format!("ottla-plan 1\nset brokers 5\n{}{damage}{}", &line[..place], &line[place + 1..]);
                if let Ok(plan) = Plan::parse(&text) {
                    assert_eq!(Plan::parse(&plan.to_string()), Ok(plan), "{text}");
                }
            }
        }
    }
}
