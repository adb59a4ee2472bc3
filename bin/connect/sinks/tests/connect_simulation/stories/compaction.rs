//! A sink that deletes by key, behind a topic whose tombstones expire.

use super::probe::target;
use super::{SINK, Story, TOPIC, tell};
use crate::agenda::SECOND;
use crate::machines::Machines;
use crate::sites::SOURCE;
use ottla_base::record::Draft;
use ottla_client::Resource;
use ottla_client_core::{Producer, Settings, TopicPartition, Transactional};
use serde_json::json;

const KEYED: &str = "versions=true";

impl Story {
    async fn keep_tombstones(&self, ms: &str) {
        self.cluster.create_compacted(TOPIC).await;
        self.cluster.client().alter_configs_async(&Resource::topic(TOPIC), &[("delete.retention.ms", Some(ms))]).await.unwrap();
    }

    async fn make_gaps(&self) {
        for words in ["x1 ".repeat(100) + "x2", "y1 ".repeat(100) + "y2", "z".into()] {
            self.produce(&words).await;
        }
        self.wait().await;
        assert!(!self.words(TOPIC).await.contains("x1"));
    }
}

#[test]
fn a_tombstone_that_has_expired_unread_stops_a_sink_that_deletes() {
    for settings in [KEYED, "versions=false"] {
        tell(&[SINK, settings], async |story| {
            story.keep_tombstones("20000").await;
            story.produce("a").await;
            story.start().await;
            story.stop().await;
            let tombstone = Draft { timestamp: story.cluster.it.agenda.unix_ms(), key: Some(b"a"), value: None, headers: &[] };
            story.send(Settings::default(), TOPIC, 0, &[tombstone]).await;
            story.make_gaps().await;
            story.cluster.it.sleep(45 * SECOND).await;
            assert!(story.cluster.read(TOPIC).await.iter().all(|record| record.key != "a"));
            if settings == KEYED {
                for ms in ["86400000", "20000"] {
                    story.start().await;
                    story.assert_fails("removed offset 1 of partition 0 of topic lines");
                    assert_eq!(target(), "a");
                    story.keep_tombstones(ms).await;
                }
                story.alter(json!({"kafka_topic": TOPIC, "kafka_partition": 0}), json!({"kafka_offset": 1})).await.unwrap();
            }
            story.start().await;
            story.reset().await;
            assert_eq!(target(), format!("a {0} {0}", story.words(TOPIC).await));
        });
    }
}

#[test]
fn the_time_in_which_a_topic_was_idle_is_no_lag() {
    tell(&[SINK, KEYED], async |story| {
        story.keep_tombstones("100000").await;
        story.produce("a").await;
        story.start().await;
        story.cluster.it.sleep(120 * SECOND).await;
        story.stop().await;
        story.make_gaps().await;
        story.start().await;
        assert!(target().starts_with("a x2") && target().ends_with('z'));
    });
}

#[test]
fn the_marker_of_a_transaction_is_no_gap() {
    tell(&[SINK, KEYED], async |story| {
        story.keep_tombstones("1000").await;
        story.produce("a").await;
        story.start().await;
        story.stop().await;
        let transactional = Some(Transactional { id: "writer".into(), timeout_ms: 60_000 });
        let mut producer = Producer::new(Settings { transactional, ..Settings::default() });
        let timestamp = story.cluster.it.agenda.unix_ms();
        let record = Draft { timestamp, key: Some(b"b"), value: Some(b"b"), headers: &[(b"own", None)] };
        producer.add(TopicPartition::new(&TOPIC.into(), 0), &record).unwrap();
        Machines::new(&story.cluster.it, SOURCE).run(|exchange| producer.poll_commit(exchange)).await.unwrap();
        story.produce("c").await;
        story.start().await;
        assert_eq!((target(), &story.offset().await["kafka_offset"]), ("a b c".into(), &4.into()));
    });
}
