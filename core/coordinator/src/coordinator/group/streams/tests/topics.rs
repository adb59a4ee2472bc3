//! The checks of a topology, and the sizes and the creation of its internal topics.

use super::*;
use crate::limits::{PARTITIONS_PER_REQUEST_MAX, STREAMS_TASKS_MAX, TOPOLOGY_BYTES_MAX, TOPOLOGY_TOPICS_MAX};
use crate::protocol::{ErrorCode, Text};
use request::{CopartitionGroups, RepartitionSourceTopics, Subtopologies};

/// A subtopology that joins all its inputs.
fn step(id: &str, sources: &[&str], repartitioned: &[(&str, usize)], sinks: &[&str]) -> Subtopologies {
    let topic = |(name, size): &(&str, usize)| RepartitionSourceTopics {
        name: (*name).into(),
        partitions: i32::try_from(*size).expect("few"),
        ..Default::default()
    };
    Subtopologies {
        subtopology_id: id.into(),
        source_topics: sources.iter().copied().map(Text::from).collect(),
        repartition_source_topics: repartitioned.iter().map(topic).collect(),
        repartition_sink_topics: sinks.iter().copied().map(Text::from).collect(),
        copartition_groups: vec![CopartitionGroups {
            source_topics: (0..).take(sources.len()).collect(),
            repartition_source_topics: (0..).take(repartitioned.len()).collect(),
            ..Default::default()
        }],
        ..Default::default()
    }
}

/// The codes of the statuses, and the topics to create. `t` has 2 partitions, and `u` has 5.
#[track_caller]
fn check(subtopologies: &[Subtopologies], expected: &str) {
    let rig = &mut rig(2);
    rig.world.create_topic("u", 5);
    let answer = send(rig, join_with("a", subtopologies.to_vec()));
    let statuses = answer.response.status.iter().flatten().map(|status| status.status_code.to_string());
    let topics = answer.missing_topics.iter().map(|topic| format!("{}={}", topic.name, topic.partitions));
    assert_eq!(statuses.chain(topics).collect::<Vec<_>>().join(" "), expected);
}

#[test]
fn repartition_topics_follow_their_writers_and_the_topics_that_they_are_joined_with() {
    check(&[step("0", &[], &[("y", 0)], &[]), step("1", &[], &[("x", 0)], &["y"]), step("2", &["u"], &[], &["x"])], "3 x=5 y=5");
    check(
        &[step("0", &["t"], &[], &["x"]), step("1", &["u"], &[], &["y"]), step("2", &[], &[("x", 0), ("y", 0)], &[])],
        "3 x=5 y=5",
    );
    check(&[step("0", &["u"], &[], &["x", "y"]), step("1", &[], &[("x", 3), ("y", 0)], &[])], "3 x=3 y=3");
    check(
        &[step("0", &["t"], &[("response", 0)], &["ask"]), step("1", &["u"], &[("ask", 0)], &["response"])],
        "3 ask=5 response=2",
    );
    check(&[step("0", &["t"], &[("x", 3)], &[])], "2");
}

#[test]
fn tasks_and_new_partitions_have_limits() {
    check(&[step("0", &[], &[("x", STREAMS_TASKS_MAX + 1)], &[])], "2");
    check(&[step("0", &[], &[("x", PARTITIONS_PER_REQUEST_MAX), ("y", PARTITIONS_PER_REQUEST_MAX)], &[])], "3 x=10000");
}

#[test]
fn a_topology_that_is_too_large_or_ambiguous_is_refused() {
    let mut large = counter();
    let setting = request::TopicConfigs { key: "k".repeat(1024).into(), value: Text::default() };
    large.state_changelog_topics[0].topic_configs = vec![setting; TOPOLOGY_BYTES_MAX / 1024];
    for (subtopologies, words) in [
        (vec![large], "bytes"),
        (vec![step("0", &["t"], &[], &vec!["x"; TOPOLOGY_TOPICS_MAX])], "names more than"),
        (vec![counter(), step("0", &["u"], &[], &[])], "Two subtopologies"),
        (vec![counter(), step("1", &["t"], &[], &[])], "twice"),
    ] {
        let answer = send(&mut rig(1), join_with("a", subtopologies)).response;
        assert_eq!(answer.error_code, ErrorCode::StreamsInvalidTopology.code());
        assert!(answer.error_message.is_some_and(|text| text.contains(words)), "{words}");
    }
}

#[test]
fn a_bad_copartition_index_is_refused_with_a_message() {
    for (source_topics, repartition_source_topics) in [(vec![1], vec![]), (vec![-1], vec![]), (vec![0], vec![0])] {
        let copartition_groups = vec![CopartitionGroups { source_topics, repartition_source_topics, ..Default::default() }];
        let answer = send(&mut rig(1), join_with("a", vec![Subtopologies { copartition_groups, ..counter() }])).response;
        assert_eq!(answer.error_code, ErrorCode::StreamsInvalidTopology.code());
        assert!(answer.error_message.is_some_and(|text| text.contains("copartition group")));
    }
}

#[test]
fn a_group_asks_for_its_topics_only_now_and_then() {
    let rig = &mut rig(1);
    rig.world.delete_topic(rig.world.topic_id("c"));
    assert_eq!([join("a"), beat("a", 2)].map(|request| send(rig, request).missing_topics.len()), [1, 0]);
    rig.pass(5_000);
    assert_eq!(send(rig, beat("a", 2)).missing_topics.len(), 1);
}
