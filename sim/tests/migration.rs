//! Tests in both worlds that a group changes its protocol and back, while its members subscribe by a regular expression. Also runs
//! the same members as a streams group.

use ottla_plan::{ClientKind, Plan, Setting, Sharing};
use ottla_sim::{Counters, Options, World};

/// Three members restart in turn, and a broker crashes. The seed chooses their protocols.
fn rolling_restarts(seed: u64) -> Plan {
    let protocol = if seed.is_multiple_of(2) { "eager" } else { "cooperative" };
    let mut text = format!(
        "ottla-plan 1\nseed {seed}\nset brokers 3\nset members.migrate yes\nset members.regex yes\n\
         topic t partitions=3 replicas=3\ntopic t2 partitions=1 replicas=3\nclient 3 plain\n\
         at 6s crash broker=1 how=power-cut for=500ms\nheal 12s\n"
    );
    for (client, is_static) in ["yes", "no", "no"].iter().enumerate() {
        text += &format!("client {client} member group=g topics=t protocol={protocol} static={is_static} session=1s\n");
    }
    for turn in 0..12 {
        let (ms, client, dice) = (2_000 + 800 * turn, turn % 3, 100 * seed + turn + 1);
        text += &format!("at {ms}ms client=3 produce topic=t partition={client} dice={dice}\n");
        for (ms, operation) in (ms..).zip(["poll", "commit", "leave", "join", "commit-stale"]) {
            text += &format!("at {ms}ms client={client} {operation} dice={dice}\n");
        }
    }
    Plan::parse(&text).unwrap()
}

#[test]
fn a_group_changes_its_protocol_in_both_directions_and_loses_no_offset() {
    for world in [World::Heap, World::Madsim] {
        let mut all = Counters::default();
        for seed in 0..8 {
            let report = world.run_plan(&rolling_restarts(seed), &Options::default()).unwrap();
            assert_eq!(report.failure, None, "{world:?}, seed {seed}");
            all.add(&report.counters);
        }
        let counts = [all.groups_upgraded, all.groups_downgraded, all.regex_assignments, all.commits_acked];
        assert!(!counts.contains(&0), "{world:?}: {counts:?}");
    }
}

#[test]
fn the_threads_of_a_streams_group_restart_in_turn_and_lose_no_offset() {
    for (seed, world) in (0..8).zip([World::Heap, World::Madsim].into_iter().cycle()) {
        let mut plan = rolling_restarts(seed);
        plan.set(Setting::MembersRunStreams, 1);
        for client in &mut plan.clients {
            if let ClientKind::Member { sharing, .. } = &mut client.kind {
                *sharing = Sharing::Assigned;
            }
        }
        let report = world.run_plan(&plan, &Options::default()).unwrap();
        assert_eq!(report.failure, None, "{world:?}, seed {seed}");
        assert!(report.counters.standby_assignments > 0, "{world:?}, seed {seed}");
    }
}
