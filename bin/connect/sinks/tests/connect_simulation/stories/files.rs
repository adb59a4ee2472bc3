//! The file connectors, and the source loop.

use super::{Story, TOPIC, tell};
use crate::agenda::{MS, SECOND};
use crate::cluster::OFFSETS_TOPIC;
use crate::worker::{Definition, Worker};
use ottla_connect_runtime::Access;
use ottla_connect_runtime::limits::LINE_BYTES_MAX;
use serde_json::json;
use std::collections::BTreeSet;

pub const SOURCE: &str = "connector.class=FileStreamSource file=in topic=lines";
const SINK: &str = "connector.class=FileStreamSink file=out topics=lines";

impl Story {
    pub async fn append(&self, path: &str, bytes: &[u8]) {
        self.cluster.files.borrow_mut().entry(path.to_owned()).or_default().extend(bytes);
        self.wait().await;
    }

    fn output(&self) -> String {
        String::from_utf8(self.cluster.files.borrow()["out"].clone()).unwrap()
    }
}

#[test]
fn the_source_reads_files_as_people_save_them() {
    tell(&[SOURCE], async |story| {
        story.start().await;
        story.assert_waits("file in does not exist");
        story.append("in", b"\xEF\xBB\xBFa\r\nb\rc\n\nd\r").await;
        story.start().await;
        story.append("in", b"\n\xC3").await;
        assert!(story.status().activity.unwrap().contains("last line"));
        story.append("in", b"\xA4\n\xE4\n").await;
        story.assert_fails("the line at byte 17 of file in is bad");
        story.append("in", &[&vec![b'x'; LINE_BYTES_MAX + 9][..], b"\ne\n"].concat()).await;
        story.start_with("errors.tolerance=all").await;
        assert_eq!((story.words(TOPIC).await, story.status().counters.skipped), ("a b c  d ä e".into(), 2));
        story.append("wide", b"\xFF\xFEa\0\n\0").await;
        story.start_with("file=wide").await;
        story.assert_fails("is in UTF-16");
    });
}

#[test]
fn a_file_that_was_cut_or_replaced_is_an_error() {
    tell(&[SOURCE], async |story| {
        story.append("in", b"a\nb\n").await;
        story.start().await;
        for content in ["c\n", "d\ne\n"] {
            story.cluster.files.take();
            story.append("in", content.as_bytes()).await;
            story.assert_fails("`ottla connect reset it`");
            story.reset().await;
        }
        assert!(story.alter(json!({"filename": "other"}), json!({"position": 2})).await.is_err());
        assert!(story.alter(json!({"filename": "in"}), json!({"position": -1})).await.is_err());
        story.alter(json!({"filename": "in"}), json!({"position": 2})).await.unwrap();
        story.start().await;
        assert_eq!((story.words(TOPIC).await, &story.offset().await["position"]), ("a b c d e e".into(), &4.into()));
    });
}

#[test]
fn after_a_restore_the_source_writes_the_lines_that_the_backup_lacks() {
    tell(&[SOURCE], async |story| {
        story.append("in", b"a\n").await;
        story.start().await;
        story.cluster.back_up().await.unwrap();
        story.append("in", b"b\n").await;
        story.restore().await;
        assert_eq!(story.words(TOPIC).await, "a");
        story.start().await;
        assert_eq!(story.words(TOPIC).await, "a b");
    });
}

#[test]
fn a_source_does_not_go_on_in_a_topic_that_lacks_its_records() {
    tell(&[SOURCE], async |story| {
        story.append("in", b"a\n").await;
        story.start().await;
        story.cluster.back_up().await.unwrap();
        story.append("in", b"lost\n").await;
        story.cluster.client().delete_topic_async(TOPIC).await.unwrap();
        story.append("in", b"c\n").await;
        story.assert_waits("topic lines no longer exists");
        story.cluster.command("backup restore --from backups --topic lines").await.unwrap();
        story.wait().await;
        story.assert_fails("restored alone");
        story.alter(json!({"filename": "in"}), story.offset().await).await.unwrap();
        story.start().await;
        assert_eq!(story.words(TOPIC).await, "a c");
    });
}

#[test]
fn a_source_needs_the_right_on_the_topic_after_its_transforms() {
    let router = "transforms=r transforms.r.type=RegexRouter transforms.r.regex=.* transforms.r.replacement=secret";
    tell(&[SOURCE, router, "errors.tolerance=all"], async |story| {
        let (connector, io) = story.definition.open(&story.cluster);
        assert_eq!(connector.rights(&connector.check(&io).await), [("secret".to_owned(), Access::Write)]);
        story.start().await;
        for before in ["", "a"] {
            story.deny(&[("secret", Access::Write)]);
            story.append("in", b"a\n").await;
            story.assert_waits("no right");
            assert_eq!(story.words("secret").await, before);
            story.deny(&[]);
            story.wait().await;
        }
        story.start_with("transforms.r.replacement=a/b errors.tolerance=none").await;
        story.append("in", b"b\n").await;
        story.assert_fails("the name of its topic");
    });
}

#[test]
fn a_record_that_its_topic_refuses_is_never_skipped() {
    tell(&[SOURCE, "errors.tolerance=all topic.creation.default.max.message.bytes=100"], async |story| {
        story.append("in", &[&[b'x'; 200][..], b"\n"].concat()).await;
        story.start().await;
        story.assert_fails("raise the topic's max.message.bytes");
    });
}

#[test]
fn the_sink_ends_a_torn_line_and_repeats_nothing_after_a_stop() {
    tell(&[SINK, "value.converter=JsonConverter value.converter.schemas.enable=false"], async |story| {
        story.append("out", b"to").await;
        story.produce(r#""torn" {"a":1} null"#).await;
        story.start().await;
        story.stop().await;
        story.start().await;
        assert_eq!(story.output(), "to\ntorn\n{\"a\":1}\nnull\n");
    });
}

#[test]
fn killed_workers_write_each_line_once_to_the_topic_and_at_least_once_to_the_file() {
    tell(&[SOURCE, "batch.size=2"], async |story| {
        let lines = Vec::from_iter((0..120).map(|number| number.to_string()));
        story.append("in", (lines.join("\n") + "\n").as_bytes()).await;
        let both = [story.definition.clone(), Definition::new("out", None).with(super::STRINGS).with(SINK)];
        for _ in 0..25 {
            story.worker = Worker::start(&story.cluster, &both);
            story.cluster.it.sleep(story.cluster.it.below(100 * MS)).await;
            story.worker.freeze(SECOND).await;
        }
        story.wait().await;
        assert_eq!(story.words(TOPIC).await, lines.join(" "));
        assert_eq!(BTreeSet::from_iter(story.output().lines()), lines.iter().map(String::as_str).collect());
    });
}

#[test]
fn a_source_does_not_go_on_from_a_position_that_was_restored_alone() {
    tell(&[SOURCE], async |story| {
        story.append("in", b"a\n").await;
        story.start().await;
        story.cluster.back_up().await.unwrap();
        story.append("in", b"b\n").await;
        story.stop().await;
        story.cluster.client().delete_topic_async(OFFSETS_TOPIC).await.unwrap();
        story.cluster.command(&format!("backup restore --from backups --topic {OFFSETS_TOPIC}")).await.unwrap();
        story.start().await;
        story.assert_fails("would come twice");
        story.alter(json!({"filename": "in"}), json!({"position": 4})).await.unwrap();
        story.append("in", b"c\n").await;
        story.start().await;
        assert_eq!(story.words(TOPIC).await, "a b c");
    });
}
