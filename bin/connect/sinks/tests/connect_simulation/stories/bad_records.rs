//! The three strategies for bad records, and outages.

use super::probe::{TARGET, target};
use super::{LETTERS, SINK, Story, TOPIC, tell};
use ottla_connect_runtime::limits::RECALLED_LETTERS_MAX;
use ottla_connect_runtime::{Access, Result};
use serde_json::json;

impl Story {
    async fn replay(&mut self) -> Result<u64> {
        let (connector, io) = self.stop().await;
        let count = connector.order_replay(&io).await;
        self.start().await;
        count
    }
}

#[test]
fn a_sink_stops_right_before_a_bad_record_or_skips_and_counts_it() {
    tell(&[SINK], async |story| {
        story.produce("a b c d e f! g h! i").await;
        story.start().await;
        story.assert_fails("the record at offset 5 of partition 0 of topic lines is bad (TASK_PUT): too loud");
        assert_eq!((target(), &story.offset().await["kafka_offset"]), ("a b c d e".into(), &5.into()));
        story.start_with("errors.tolerance=all").await;
        let status = story.status();
        assert_eq!((target(), status.counters.written, status.counters.skipped), ("a b c d e g i".into(), 2, 2));
        assert!(status.warnings[0].contains("offset 5") && status.topics.contains(TOPIC));
        let of_group = story.cluster.client().committed_async("connect-it", None).await.unwrap();
        assert_eq!(Vec::from_iter(of_group.values().map(|committed| committed.offset)), [9]);
        assert!(story.replay().await.unwrap_err().to_string().contains("keeps no dead letters"));
    });
}

#[test]
fn a_replay_delivers_each_dead_letter_once() {
    tell(&[SINK, LETTERS], async |story| {
        story.produce("a b! c d!").await;
        story.start().await;
        assert_eq!(story.status().counters.dead_letters, 2);
        story.produce_to("letters", 0, "foreign").await;
        TARGET.with_borrow_mut(|target| target.mended.push("b!"));
        assert_eq!((story.replay().await, target()), (Ok(2), "a c b!".into()));
        assert_eq!(story.words("letters").await, "b! d! foreign d!");
        let headers = story.cluster.read("letters").await.remove(3).headers;
        let context =
            ["topic", "offset", "connector.name", "exception.message"].map(|it| &headers[&format!("__connect.errors.{it}")]);
        assert_eq!(context, [TOPIC, "3", "it", "too loud"]);
        TARGET.with_borrow_mut(|target| target.mended.push("d!"));
        assert_eq!((story.replay().await, story.status().counters.replayed), (Ok(1), 1));
        assert_eq!((story.replay().await, target()), (Ok(0), "a c b! d!".into()));
    });
}

#[test]
fn a_restored_topic_of_dead_letters_repeats_no_replay() {
    tell(&[SINK, LETTERS], async |story| {
        story.produce("a! b!").await;
        story.start().await;
        TARGET.with_borrow_mut(|target| target.mended.push("a!"));
        assert_eq!(story.replay().await, Ok(2));
        story.start().await;
        story.stop().await;
        story.cluster.back_up().await.unwrap();
        story.cluster.client().delete_topic_async("letters").await.unwrap();
        story.cluster.command("backup restore --from backups --topic letters").await.unwrap();
        TARGET.with_borrow_mut(|target| target.mended.push("b!"));
        assert_eq!((story.replay().await, target()), (Ok(1), "a! b!".into()));
    });
}

#[test]
fn dead_letters_that_have_expired_fail_the_next_replay() {
    tell(&[SINK, LETTERS], async |story| {
        story.produce("a!").await;
        story.start().await;
        story.produce("b!").await;
        story.cluster.client().delete_records_async("letters", 0, 2).await.unwrap();
        TARGET.with_borrow_mut(|target| target.mended.push("b!"));
        assert!(story.replay().await.unwrap_err().to_string().contains("has lost 1 of the dead letters"));
        story.assert_warns("that no replay has had");
        assert_eq!(target(), "b!");
        // Replayed letters and those of other connectors may expire.
        story.produce_to("letters", 0, "of other connectors").await;
        story.cluster.client().delete_records_async("letters", 0, 7).await.unwrap();
        assert_eq!(story.replay().await, Ok(0));
    });
}

#[test]
fn an_update_of_an_outbox_is_counted_and_gets_a_warning() {
    let router = "transforms=out transforms.out.type=io.debezium.transforms.outbox.EventRouter";
    tell(&[SINK, router, "value.converter=JsonConverter"], async |story| {
        let fields = json!([{"field": "op", "type": "string"}, {"field": "after", "type": "struct", "fields": []}]);
        let schema = json!({"type": "struct", "name": "outbox.Envelope", "fields": fields});
        story.start().await;
        for (op, filtered, warnings) in [("d", 1, 0), ("u", 2, 1), ("u", 3, 1)] {
            story.produce(&json!({"schema": schema, "payload": {"op": op, "after": {}}}).to_string()).await;
            assert_eq!((story.status().counters.filtered, story.status().warnings.len()), (filtered, warnings));
        }
        story.assert_warns("a row of the outbox lines was updated");
    });
}

#[test]
fn a_replay_delivers_no_letter_of_another_topic_or_from_before_a_reset() {
    tell(&[SINK, LETTERS], async |story| {
        story.produce("a!").await;
        story.start().await;
        TARGET.with_borrow_mut(|target| target.mended.push("a!"));
        story.start_with("topics=other").await;
        assert_eq!((story.replay().await, target(), story.words("letters").await), (Ok(1), String::new(), "a! a!".into()));
        story.start_with("topics=lines").await;
        story.reset().await;
        assert_eq!((story.replay().await, target()), (Ok(0), "a!".into()));
    });
}

#[test]
fn a_record_that_a_converter_refuses_arrives_after_a_change_of_the_settings() {
    tell(&[SINK, LETTERS, "value.converter=JsonConverter"], async |story| {
        story.produce("{").await;
        story.start().await;
        assert_eq!(story.cluster.read("letters").await[0].headers["__connect.errors.stage"], "VALUE_CONVERTER");
        story.start_with("value.converter=StringConverter").await;
        assert_eq!((story.replay().await, target()), (Ok(1), "{".into()));
    });
}

#[test]
fn an_outage_keeps_its_age_and_makes_no_dead_letter() {
    tell(&[SINK, LETTERS], async |story| {
        TARGET.with_borrow_mut(|target| target.is_full = true);
        story.produce("a! b").await;
        story.start().await;
        story.assert_waits("is full");
        let outage = story.status().outage;
        story.produce("c").await;
        assert_eq!((story.status().outage, story.status().lag), (outage, Some(3)));
        TARGET.with_borrow_mut(|target| target.is_full = false);
        story.wait().await;
        assert_eq!((target(), story.words("letters").await, story.status().outage), ("b c".into(), "a!".into(), None));
    });
}

#[test]
fn an_absent_registry_makes_no_dead_letter() {
    tell(&[SINK, LETTERS, "value.converter=AvroConverter value.converter.schema.registry.url=http://127.0.0.1"], async |story| {
        story.produce("\0\0\0\0\x01\x02a").await;
        story.start().await;
        story.assert_waits("the schema registry");
        assert_eq!(story.words("letters").await, "");
    });
}

#[test]
fn a_sink_waits_while_its_owner_lacks_a_right() {
    tell(&[SINK, LETTERS], async |story| {
        story.produce("a").await;
        story.start().await;
        for (right, words) in [((TOPIC, Access::Read), "b"), (("letters", Access::Write), "c! d")] {
            let before = target();
            story.deny(&[right]);
            story.produce(words).await;
            story.assert_waits("no right");
            assert_eq!((target(), story.words("letters").await), (before, String::new()));
            story.deny(&[]);
            story.wait().await;
        }
        story.deny(&[("letters", Access::Read)]);
        assert_eq!((story.replay().await.is_err(), target()), (true, "a b d".into()));
    });
}

#[test]
fn a_target_that_falls_back_makes_no_second_letter() {
    for is_replayed in [false, true] {
        tell(&[SINK, LETTERS], async |story| {
            story.produce("a").await;
            story.start().await;
            let earlier = TARGET.with_borrow(Clone::clone);
            story.produce("b! c").await;
            if is_replayed {
                story.replay().await.unwrap();
            }
            TARGET.set(earlier);
            story.wait().await;
            TARGET.with_borrow_mut(|target| target.mended.push("b!"));
            assert_eq!((story.replay().await, target()), (Ok(1), "a c b!".into()));
        });
    }
}

#[test]
fn a_repeated_replay_keeps_the_order_of_a_key() {
    for is_interrupted in [false, true] {
        tell(&[SINK, LETTERS], async |story| {
            story.produce("a").await;
            story.start().await;
            let mut earlier = TARGET.with_borrow(Clone::clone);
            for (words, bad) in [("k=1 k=2!", "k=2!"), ("k=3 k=4!", "k=4!")] {
                story.produce(words).await;
                TARGET.with_borrow_mut(|target| target.mended.push(bad));
                assert_eq!(story.replay().await, Ok(1));
            }
            earlier.mended.push("k=2!");
            if is_interrupted {
                TARGET.set(earlier.clone());
                TARGET.with_borrow_mut(|target| target.is_full = true);
                story.wait().await;
                story.stop().await;
            }
            TARGET.set(earlier);
            story.start().await;
            assert_eq!((target(), story.status().is_replaying), ("a k=1 k=2! k=3".into(), false));
            TARGET.with_borrow_mut(|target| target.mended.push("k=4!"));
            assert_eq!((story.replay().await, target()), (Ok(1), "a k=1 k=2! k=3 k=4!".into()));
        });
    }
}

#[test]
fn a_target_that_falls_back_by_too_many_letters_is_an_error() {
    tell(&[SINK, LETTERS, "value.converter=JsonConverter"], async |story| {
        story.produce("x").await;
        story.start().await;
        let earlier = TARGET.with_borrow(Clone::clone);
        story.produce(&("x ".repeat(RECALLED_LETTERS_MAX) + "x")).await;
        TARGET.set(earlier);
        story.wait().await;
        story.assert_fails("has fallen back by more than");
    });
}
