//! Tests the part of streams groups that needs a whole broker: the creation of their internal topics.

use crate::broker::rig::Rig;
use crate::protocol::messages::find_coordinator::FindCoordinatorRequest;
use crate::protocol::messages::streams_group_heartbeat::{Request, request};

/// The first heartbeat of a member that reads `t`, and has the changelog `c`.
fn join(replication_factor: i16) -> Request {
    let counter = request::Subtopologies {
        subtopology_id: "0".into(),
        source_topics: vec!["t".into()],
        state_changelog_topics: vec![request::StateChangelogTopics {
            name: "c".into(),
            replication_factor,
            ..Default::default()
        }],
        ..Default::default()
    };
    Request {
        group_id: "g".into(),
        member_id: "a".into(),
        topology: Some(request::Topology { epoch: 0, subtopologies: vec![counter] }),
        rebalance_timeout_ms: 10_000,
        process_id: Some("a".into()),
        active_tasks: Some(vec![]),
        standby_tasks: Some(vec![]),
        warmup_tasks: Some(vec![]),
        ..Request::default()
    }
}

#[test]
fn the_broker_creates_an_internal_topic_or_says_why_not() {
    for replication_factor in [1, 3] {
        let mut rig = Rig::with_settings(&[("offsets.topic.num.partitions", "1")]);
        rig.topic("t", 2, &[]);
        rig.ask(&FindCoordinatorRequest { coordinator_keys: vec!["g".into()], ..Default::default() }, 6);
        rig.advance(3_000);
        let answer = rig.ask(&join(replication_factor), 0);
        rig.advance(1_000);
        assert_eq!(rig.broker.metrics(rig.now).group_counts, [(("streams", Some("NotReady")), 1)].into());
        let is_explained = answer.status.iter().flatten().any(|status| status.status_detail.contains("can't create c: "));
        let partitions = rig.view().cluster.topic("c").map(|topic| topic.partitions.len());
        assert_eq!(
            (is_explained, partitions),
            if replication_factor == 1 { (false, Some(2)) } else { (true, None) },
            "{answer:?}"
        );
    }
}
