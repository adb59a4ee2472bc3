//! A sink whose target or topics have changed behind its back.

use super::probe::{TARGET, target};
use super::{LETTERS, SINK, TOPIC, tell};
use crate::agenda::{MS, SECOND};
use crate::cluster::OFFSETS_TOPIC;
use ottla_client_core::TopicPartition;
use ottla_client_core::offsets::{Committed, Committer};
use ottla_connect_runtime::limits::{CLAIMS_MAX, WRITERS_BYTES_MAX};
use serde_json::json;

#[test]
fn a_target_that_falls_back_is_filled_up_and_one_without_offsets_is_an_error() {
    tell(&[SINK], async |story| {
        story.produce("a").await;
        story.start().await;
        let earlier = TARGET.with_borrow(Clone::clone);
        story.produce("b").await;
        TARGET.set(earlier);
        story.wait().await;
        assert_eq!(target(), "a b");
        for (checkpoint, error) in [(None, "has lost the connector's offsets"), (Some("{".to_owned()), "are damaged")] {
            let generation = TARGET.take().generation;
            TARGET.with_borrow_mut(|target| target.checkpoint = checkpoint);
            story.wait().await;
            story.assert_fails(error);
            story.reset().await;
            assert_eq!((target(), TARGET.with_borrow(|target| target.generation)), ("a b".into(), generation + 1));
        }
    });
}

#[test]
fn a_checkpoint_that_is_stored_before_its_records_does_not_pass_them() {
    tell(&[SINK, "versions=true"], async |story| {
        story.produce("a b").await;
        for (is_full, words) in [(true, ""), (false, "a b"), (false, "a b")] {
            TARGET.with_borrow_mut(|target| target.is_full = is_full);
            story.start().await;
            assert_eq!(target(), words);
        }
    });
}

#[test]
fn compaction_is_no_gap_also_after_a_restore() {
    tell(&[SINK], async |story| {
        story.cluster.create_compacted(TOPIC).await;
        story.produce("a1").await;
        for _ in 0..5 {
            story.start().await;
        }
        story.stop().await;
        for words in ["a2 ".repeat(100) + "a3", "b1 ".repeat(100) + "b2", "c".into()] {
            story.produce(&words).await;
        }
        story.cluster.back_up().await.unwrap();
        story.restore().await;
        let kept = story.words(TOPIC).await;
        assert!(kept.starts_with("a3") && story.cluster.read(OFFSETS_TOPIC).await[0].place.1 > 0, "{kept}");
        story.start().await;
        assert_eq!(target(), format!("a1 {kept}"));
    });
}

#[test]
fn a_sink_that_retention_has_passed_fails_until_a_user_moves_it() {
    tell(&[SINK], async |story| {
        story.produce("a").await;
        story.start().await;
        let (connector, io) = story.stop().await;
        story.produce("b c d e").await;
        connector.measure(&io).await.unwrap();
        io.status(|status| assert_eq!(status.lag, Some(4)));
        story.cluster.client().delete_records_async(TOPIC, 0, 3).await.unwrap();
        story.start().await;
        story.assert_fails("offsets 1 to 2 of partition 0 of topic lines were deleted");
        let alter = async |partition: i32, offset: &str| {
            story.alter(json!({"kafka_topic": TOPIC, "kafka_partition": partition}), json!({"kafka_offset": offset})).await
        };
        for (partition, offset, error) in
            [(0, "2", "from 3 to 5"), (0, "6", "from 3 to 5"), (1, "4", "not read"), (0, "x", "form")]
        {
            assert!(alter(partition, offset).await.unwrap_err().to_string().contains(error));
        }
        alter(0, "4").await.unwrap();
        assert_eq!(story.offset().await["kafka_offset"], 4);
        story.start().await;
        story.start().await;
        assert_eq!(target(), "a e");
    });
}

#[test]
fn retention_in_an_added_partition_is_a_gap_and_a_reset_warns_of_it() {
    tell(&[SINK], async |story| {
        story.produce("a").await;
        story.start().await;
        story.stop().await;
        story.cluster.client().create_partitions_async(TOPIC, 2, None).await.unwrap();
        story.produce_to(TOPIC, 1, "b c d").await;
        story.cluster.client().delete_records_async(TOPIC, 1, 2).await.unwrap();
        story.start().await;
        story.assert_fails("offsets 0 to 1 of partition 1 of topic lines were deleted");
        story.reset().await;
        story.assert_warns("no longer has its first records");
        assert!(target().contains('d'));
    });
}

#[test]
fn a_sink_finds_new_topics_and_partitions_unless_offsets_are_versions() {
    tell(&["connector.class=Probe topics.regex=line."], async |story| {
        story.start().await;
        assert!(story.status().activity.unwrap().contains("waits for a topic"));
        story.produce("a").await;
        story.produce_to("linen", 0, "b").await;
        story.produce_to("lineage", 0, "other").await;
        story.cluster.client().create_partitions_async(TOPIC, 2, None).await.unwrap();
        story.produce_to(TOPIC, 1, "c").await;
        story.assert_warns("no longer order");
        story.cluster.client().delete_topic_async("linen").await.unwrap();
        story.produce("d").await;
        story.wait().await;
        story.assert_warns("topic linen is deleted");
        story.start_with("versions=true").await;
        story.cluster.client().create_partitions_async(TOPIC, 3, None).await.unwrap();
        story.produce_to(TOPIC, 2, "e").await;
        story.assert_fails("has got more partitions");
        assert_eq!(target(), "a b c d");
    });
}

#[test]
fn a_restored_topic_goes_on_and_one_that_was_created_again_is_an_error() {
    tell(&[SINK], async |story| {
        story.produce("a b").await;
        story.start().await;
        story.cluster.back_up().await.unwrap();
        story.stop().await;
        story.cluster.client().delete_topic_async(TOPIC).await.unwrap();
        story.start().await;
        story.assert_waits("topic lines no longer exists");
        story.stop().await;
        story.cluster.command("backup restore --from backups --topic lines").await.unwrap();
        story.start().await;
        story.produce("c").await;
        story.cluster.client().delete_topic_async(TOPIC).await.unwrap();
        story.produce("a b c d").await;
        story.assert_fails("deleted and created again");
        assert_eq!(target(), "a b c");
    });
}

#[test]
fn after_a_restore_a_sink_goes_on_only_if_the_backup_has_all_that_it_has_passed() {
    // The sink reads the first words after the backup, which lacks the second ones.
    let cases = [("b", "", None), ("b", "lost", Some("restored from an older backup")), ("b!", "", Some("passed dead letters"))];
    for (saved, lost, error) in cases {
        tell(&[SINK, LETTERS], async |story| {
            story.produce("a").await;
            story.start().await;
            story.stop().await;
            story.produce(saved).await;
            story.cluster.back_up().await.unwrap();
            story.start().await;
            if !lost.is_empty() {
                story.produce(lost).await;
            }
            let before = target();
            story.restore().await;
            // The topic grows beyond the target's position before the sink starts.
            story.produce("x y z").await;
            for _ in 0..2 {
                story.start().await;
                error.inspect(|error| story.assert_fails(error));
                assert_eq!(target(), if error.is_some() { &before } else { "a b x y z" });
            }
        });
    }
}

#[test]
fn a_new_sink_begins_at_the_offsets_of_its_group_or_where_its_settings_say() {
    tell(&[SINK, "topics=lines,other consumer.override.auto.offset.reset=latest"], async |story| {
        story.produce("a b").await;
        story.produce_to("other", 0, "old").await;
        let offsets = [(TopicPartition::new(&TOPIC.into(), 0), Committed::at(1))].into();
        story.cluster.client().commit_async("connect-it", Committer::OUTSIDE, &offsets).await.unwrap();
        story.start().await;
        story.stop().await;
        story.produce_to("other", 0, "new").await;
        story.start().await;
        assert_eq!(target(), "b new");
    });
}

#[test]
fn added_partitions_stop_a_sink_with_keys_also_after_a_reset() {
    tell(&[SINK, "versions=true"], async |story| {
        story.produce("a1").await;
        story.start().await;
        story.cluster.client().create_partitions_async(TOPIC, 2, None).await.unwrap();
        story.produce_to(TOPIC, 1, "a2").await;
        story.assert_fails("has got more partitions");
        story.alter(json!({"kafka_topic": TOPIC, "kafka_partition": 1}), json!({"kafka_offset": 0})).await.unwrap();
        story.start().await;
        story.reset().await;
        story.assert_fails("has got more partitions");
        story.cluster.client().delete_topic_async(TOPIC).await.unwrap();
        story.produce("a3").await;
        story.reset().await;
        assert_eq!(target(), "a1 a2 a3");
    });
}

#[test]
fn only_a_topic_that_is_created_again_gets_another_incarnation() {
    tell(&[SINK], async |story| {
        story.produce("a").await;
        story.start().await;
        for (is_new, incarnation) in [(false, 0), (true, 2), (false, 2)] {
            if is_new {
                story.cluster.client().delete_topic_async(TOPIC).await.unwrap();
                story.produce("b").await;
            }
            story.reset().await;
            assert_eq!(TARGET.with_borrow(|target| target.incarnation), incarnation);
        }
        assert_eq!(target(), "a a b b");
    });
}

#[test]
fn a_reset_of_the_group_stops_a_sink() {
    for (is_stopped, is_busy) in [(false, false), (false, true), (true, false)] {
        tell(&[SINK], async |story| {
            story.produce("a").await;
            story.start().await;
            if is_stopped {
                story.stop().await;
            }
            let offsets = [(TopicPartition::new(&TOPIC.into(), 0), Committed::at(0))].into();
            story.cluster.client().commit_async("connect-it", Committer::OUTSIDE, &offsets).await.unwrap();
            if is_stopped {
                story.start().await;
            } else if is_busy {
                story.produce("b").await;
            }
            story.cluster.it.sleep(25 * SECOND).await;
            story.assert_fails("`ottla connect reset it`");
            assert_eq!(story.cluster.client().committed_async("connect-it", None).await.unwrap(), offsets);
            story.reset().await;
            assert_eq!(target(), if is_busy { "a b a b" } else { "a a" });
        });
    }
}

#[test]
fn a_new_sink_with_keys_writes_no_key_from_two_partitions() {
    tell(&[SINK, "versions=true"], async |story| {
        story.produce("a1").await;
        story.cluster.client().create_partitions_async(TOPIC, 2, None).await.unwrap();
        story.produce_to(TOPIC, 1, "a2").await;
        for _ in 0..2 {
            story.start().await;
            story.assert_fails("may also be in another partition");
            assert!(!target().contains(' '));
        }
        story.start_with("ottla.custom.partitioner=true").await;
        assert!(target().contains("a1") && target().contains("a2"));
    });
}

#[test]
fn no_moment_of_a_copy_overwrites_a_reset_of_the_group() {
    tell(&[SINK], async |story| {
        story.produce("a").await;
        story.start().await;
        let (mut client, it) = (story.cluster.client(), story.cluster.it.clone());
        let [reset, own] = [0, 1].map(|offset| [(TopicPartition::new(&TOPIC.into(), 0), Committed::at(offset))].into());
        // Each start makes a copy.
        for delay_us in (0..20 * MS).step_by(250) {
            story.worker.run(&story.definition);
            it.sleep(delay_us).await;
            client.commit_async("connect-it", Committer::OUTSIDE, &reset).await.unwrap();
            it.sleep(SECOND).await;
            assert_eq!(client.committed_async("connect-it", None).await.unwrap(), reset, "after {delay_us} µs");
            client.commit_async("connect-it", Committer::OUTSIDE, &own).await.unwrap();
        }
    });
}

#[test]
fn a_sink_forgets_old_claims_and_writes_no_huge_list() {
    tell(&[SINK], async |story| {
        let others = String::from_iter((0..CLAIMS_MAX).map(|name| format!("{name}@0 ")));
        story.produce(&format!("a@0 a@0 {others}a@0")).await;
        story.start().await;
        assert_eq!(TARGET.with_borrow(|target| target.lists_read), CLAIMS_MAX + 2);
        story.produce(&format!("b@{WRITERS_BYTES_MAX}")).await;
        story.assert_fails("is too long");
    });
}
