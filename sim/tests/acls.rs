//! Tests ACLs under faults. Each broker must enforce exactly the ACLs that result from the acknowledged changes (CVE-2024-27309).

use ottla_core::protocol::messages::{create_acls, delete_acls, metadata};
use ottla_core::random::keyed;
use ottla_sim::{Shape, story::World};
use std::collections::BTreeMap;

const BROKERS: usize = 3;

/// Adds or removes the DENY of a topic. Returns whether the broker has acknowledged that.
fn set_denied(world: &mut World, broker: usize, topic: &str, is_denied: bool) -> bool {
    if is_denied {
        let creations = vec![create_acls::request::Creations {
            resource_type: 2,
            resource_name: topic.into(),
            resource_pattern_type: 3,
            principal: "User:*".into(),
            host: "*".into(),
            operation: 2,
            permission_type: 2,
        }];
        return world
            .request(0, broker, 3, &create_acls::Request { creations })
            .is_ok_and(|answer| answer.results[0].error_code == 0);
    }
    let filters = vec![delete_acls::request::Filters {
        resource_type_filter: 2,
        resource_name_filter: Some(topic.into()),
        pattern_type_filter: 1,
        principal_filter: None,
        host_filter: None,
        operation: 1,
        permission_type: 1,
    }];
    world.request(0, broker, 3, &delete_acls::Request { filters }).is_ok_and(|answer| answer.filter_results[0].error_code == 0)
}

fn is_denied(world: &mut World, broker: usize, topic: &str) -> Option<bool> {
    let topics = Some(vec![metadata::request::Topics { name: Some(topic.into()), ..Default::default() }]);
    let request = metadata::Request { topics, allow_auto_topic_creation: false, ..Default::default() };
    Some(world.request(0, broker, 12, &request).ok()?.topics[0].error_code == 29)
}

#[test]
fn no_crash_lost_disk_or_snapshot_loses_or_revives_a_deny() {
    let mut checks = 0;
    for seed in 0..4 {
        let mut shape = Shape::calm(BROKERS, 1);
        (shape.security.has_authorizer, shape.security.allows_without_acl, shape.raft.segment_bytes_cap) = (true, true, 1024);
        let mut world = World::with_shape(seed, shape);
        world.settle();
        let mut expected = BTreeMap::new();
        for step in 0..8 {
            let draw = |what: u64, bound: usize| usize::try_from(keyed(seed, &[step, what]) % bound as u64).expect("small");
            let victim = draw(0, BROKERS);
            if draw(1, 3) == 0 {
                world.wipe(victim)
            } else {
                world.crash(victim)
            }
            for change in 0..8 {
                let (topic, is_wanted) = (format!("topic-{}", draw(10 + change, 6)), draw(20 + change, 2) == 0);
                let broker = (victim + 1 + draw(30 + change, 2)) % BROKERS;
                assert!(set_denied(&mut world, broker, &topic, is_wanted), "seed {seed}: a majority runs");
                assert_eq!(is_denied(&mut world, broker, &topic), Some(is_wanted), "seed {seed}: the acknowledging broker knows");
                expected.insert(topic, is_wanted);
            }
            world.restart(victim);
            // A restarted broker never answers by the ACLs of its earlier life.
            for broker in [victim, (victim + 1) % BROKERS, (victim + 2) % BROKERS] {
                for (topic, is_wanted) in &expected {
                    let answer = is_denied(&mut world, broker, topic);
                    assert!(
                        answer.is_none_or(|answer| answer == *is_wanted),
                        "seed {seed}, step {step}: {topic} on broker {broker}"
                    );
                    checks += usize::from(answer.is_some());
                }
                world.settle();
            }
        }
        assert!(world.counters().state_sent > 0, "seed {seed}: no broker got the ACLs in a snapshot");
    }
    assert!(checks > 400, "{checks}");
}
