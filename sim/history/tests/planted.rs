//! Tests that the checker finds each kind of anomaly in a history (recorded calls and results of clients). The tests write a
//! small history with the anomaly, insert the anomaly into a correct history, or damage a correct history.

use ottla_history::{Action, Anomaly, History, Op, Process, Step, Type, Verdict, check, generate};

/// The histories of `planted.edn`, each with its title and the names before the colon.
fn planted() -> Vec<(&'static str, Vec<&'static str>, History)> {
    let case = |text: &'static str| {
        let (title, ops) = text.split_once('\n').expect("a title");
        let mut names: Vec<_> = title.split(':').next().expect("names").split(' ').filter(|name| *name != "clean").collect();
        names.sort_unstable();
        (title, names, History::parse(ops).expect("EDN"))
    };
    include_str!("planted.edn").split("\n;; ").skip(1).map(case).collect()
}

fn names(verdict: &Verdict) -> Vec<String> {
    let name =
        |anomaly: Anomaly, is_allowed| if is_allowed { format!("({})", anomaly.name()) } else { anomaly.name().to_string() };
    let mut names: Vec<_> = verdict.findings.iter().map(|finding| name(finding.anomaly, finding.allowed.is_some())).collect();
    names.sort_unstable();
    names
}

#[test]
fn each_planted_history_has_exactly_its_anomalies() {
    for (title, expected, history) in planted() {
        let verdict = check(&history);
        assert_eq!(names(&verdict), expected, "{title}\n{verdict}");
    }
}

#[test]
fn every_anomaly_is_planted() {
    let all: Vec<_> = planted().into_iter().flat_map(|(_, names, _)| names).map(|name| name.trim_matches(['(', ')'])).collect();
    for anomaly in Anomaly::ALL {
        assert!(all.contains(&anomaly.name()), "planted.edn lacks {}", anomaly.name());
    }
}

#[test]
fn an_example_tells_the_cycle() {
    let (.., history) = planted().into_iter().find(|(_, names, _)| names == &["G1c-realtime"]).expect("planted");
    let example = "Operation 3 wrote a record that is in a poll of operation 1, which ended before the start of operation 3.";
    assert_eq!(check(&history).findings[0].example, example);
}

/// Gives an operation keys and a process that no clean history has.
fn set_apart(mut op: Op) -> Op {
    const APART: u64 = 1 << 40;
    if let Process::Client(process) = &mut op.process {
        *process += APART;
    }
    match &mut op.action {
        Action::Send(steps) | Action::Poll(steps) | Action::Txn(steps) => steps.iter_mut().for_each(|step| match step {
            Step::Send { key, .. } => *key += APART,
            Step::Poll(polled) => polled.iter_mut().for_each(|(key, _)| *key += APART),
        }),
        Action::Assign(keys)
        | Action::Subscribe(keys)
        | Action::CreateTopic(keys)
        | Action::DeleteTopic(keys)
        | Action::ReadToEnd(keys) => {
            keys.iter_mut().for_each(|key| *key += APART);
        }
        Action::Commit(offsets) | Action::Committed(offsets) | Action::DeleteRecords(offsets) => {
            offsets.iter_mut().for_each(|(key, _)| *key += APART);
        }
        Action::Other { .. } => {}
    }
    if let Some(details) = &mut op.details {
        details.rebalanced.iter_mut().chain(details.offsets.iter_mut().map(|(key, _)| key)).for_each(|key| *key += APART);
    }
    op
}

fn scatter(seed: u64) -> usize {
    (seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 40) as usize
}

#[test]
fn anomalies_are_found_at_random_places_of_clean_histories() {
    for (title, expected, history) in planted() {
        for seed in 0..20 {
            let mut mixed = generate(seed, 60);
            let mut place = 0;
            for (n, op) in (0..).zip(&history.ops) {
                place += scatter(seed * 100 + n) % (1 + (mixed.ops.len() - place) / 3);
                mixed.ops.insert(place, set_apart(op.clone()));
                place += 1;
            }
            // A read from the future also puts the reads of other clients on a cycle through real time.
            let counts = |name: &str| !name.starts_with('(') && (name != "G1c-realtime" || !expected.contains(&"G1c-process"));
            let broken: Vec<_> = names(&check(&mixed)).into_iter().filter(|name| counts(name)).collect();
            let expected: Vec<_> = expected.iter().copied().filter(|name| counts(name)).collect();
            assert_eq!(broken, expected, "seed {seed}, {title}");
        }
    }
}

/// Applies `damage` to a random acknowledged record of key 0: it gets the history, the index of the writer, and the offset.
fn check_damage(expected: Anomaly, damage: &dyn Fn(&mut History, usize, i64)) {
    let mut damaged = 0;
    for seed in 0..200 {
        let mut history = generate(seed, 80);
        let mut sends = Vec::new();
        for (index, op) in history.ops.iter().enumerate().filter(|(_, op)| op.kind == Type::Ok) {
            let (Action::Send(steps) | Action::Txn(steps)) = &op.action else { continue };
            sends.extend(
                steps.iter().filter_map(|step| {
                    if let Step::Send { key: 0, offset, .. } = step { Some((index, (*offset)?)) } else { None }
                }),
            );
        }
        // The final write stays, so that consumers read past the damage.
        if sends.len() > 1 {
            let (index, offset) = sends[scatter(seed) % (sends.len() - 1)];
            damage(&mut history, index, offset);
            let verdict = check(&history);
            assert!(verdict.broken().any(|finding| finding.anomaly == expected), "seed {seed}, offset {offset}: {verdict}");
            damaged += 1;
        }
    }
    assert!(damaged > 150, "only {damaged} histories had a record");
}

type Polled = Vec<(i64, u64)>;

fn change_polls(history: &mut History, change: &dyn Fn(&mut Polled)) {
    for op in &mut history.ops {
        let (Action::Poll(steps) | Action::Txn(steps)) = &mut op.action else { continue };
        for step in steps {
            let Step::Poll(polled) = step else { continue };
            polled.iter_mut().filter(|(key, _)| *key == 0).for_each(|(_, records)| change(records));
        }
    }
}

#[test]
fn damage_to_a_random_record_is_found() {
    check_damage(Anomaly::LostWrite, &|history, _, offset| {
        change_polls(history, &|records| records.retain(|(at, _)| *at != offset))
    });
    check_damage(Anomaly::Unseen, &|history, _, offset| change_polls(history, &|records| records.retain(|(at, _)| *at < offset)));
    check_damage(Anomaly::G1a, &|history, index, _| history.ops[index].kind = Type::Fail);
    let replace = |history: &mut History, offset, with: &dyn Fn(u64) -> (i64, u64)| {
        change_polls(history, &|records| {
            records.iter_mut().filter(|(at, _)| *at == offset).for_each(|record| *record = with(record.1))
        });
    };
    check_damage(Anomaly::Duplicate, &|history, _, offset| replace(history, offset, &|value| (offset + 1000, value)));
    check_damage(Anomaly::InconsistentOffsets, &|history, _, offset| replace(history, offset, &|value| (offset, value + 1)));
    check_damage(Anomaly::GhostRead, &|history, _, offset| replace(history, offset, &|_| (offset, 1 << 50)));
}
