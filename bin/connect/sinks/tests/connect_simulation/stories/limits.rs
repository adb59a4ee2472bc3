//! What happens at the limits of a task.

use super::files::SOURCE;
use super::probe::{TARGET, target};
use super::{LETTERS, NAME, SINK, TOPIC, tell};
use crate::agenda::{MS, micros};
use crate::cluster::{Cluster, OFFSETS_TOPIC};
use crate::link::Shared;
use crate::model::{Rows, Server};
use crate::sites;
use crate::worker::Worker;
use ottla_base::protocol::messages::create_topics::request;
use ottla_base::random::Random;
use ottla_base::record::Draft;
use ottla_client_core::{Settings, Transactional};
use ottla_connect_runtime::{HttpResponse, limits};
use serde_json::{Value as Json, json};
use std::cell::{RefCell, RefMut};
use std::rc::Rc;

const EMPTY: Draft<'_> = Draft { timestamp: 0, key: Some(b""), value: Some(b""), headers: &[] };

#[test]
fn a_full_batch_is_committed() {
    // JSON needs six bytes for this character.
    let large = ("\x01".repeat(limits::BATCH_BYTES_MAX / 6 / 100) + "\n", 100);
    for (line, lines) in [large, ("\n".to_owned(), limits::BATCH_RECORDS_MAX)] {
        tell(&[SOURCE, "batch.size=99999 value.converter=JsonConverter"], async |story| {
            // The first line has a batch of its own, because it waits for its topic.
            story.append("in", line.repeat(1 + lines + 1).as_bytes()).await;
            story.start().await;
            assert_eq!((story.status().counters.batches, story.status().lag_bytes), (3, Some(0)));
        });
    }
}

#[test]
fn a_connector_with_too_many_topics_or_partitions_fails() {
    tell(&[SOURCE], async |story| {
        let ids = Json::from_iter((0..limits::TOPICS_MAX).map(|number| (number.to_string(), "")));
        let [key, value] =
            [json!([NAME, {"filename": "in"}]), json!({"version": 1, "state": {"topic_ids": ids}})].map(|it| it.to_string());
        let state = Draft { key: Some(key.as_bytes()), value: Some(value.as_bytes()), ..EMPTY };
        story.send(Settings::default(), OFFSETS_TOPIC, 0, &[state]).await;
        story.append("in", b"a\n").await;
        story.start().await;
        story.assert_fails("at most 10000 topics");
    });
    tell(&[SINK], async |story| {
        let places =
            Json::from_iter((0..limits::PARTITIONS_MAX).map(|it| (format!("old:{it}"), json!({"topic_id": "", "offset": 0}))));
        let checkpoint = json!({
            "version": 1, "round": 0, "step": 1, "generation": 0, "letters": 0, "passed_letters": 0,
            "grown": [], "incarnations": {}, "places": places
        });
        TARGET.with_borrow_mut(|target| target.checkpoint = Some(checkpoint.to_string()));
        story.produce("a").await;
        story.start().await;
        story.assert_fails("at most 2000 partitions");
    });
}

#[test]
fn a_long_reason_is_cut_and_old_warnings_go() {
    tell(&[SINK, LETTERS], async |story| {
        story.produce(&"!".repeat(limits::REASON_BYTES_MAX)).await;
        story.start().await;
        assert_eq!(
            story.cluster.read("letters").await[0].headers["__connect.errors.exception.message"].len(),
            limits::REASON_BYTES_MAX
        );
        let (_, io) = story.stop().await;
        (0..=limits::WARNINGS_MAX).for_each(|number| io.warn(&number.to_string()));
        io.status(|status| assert_eq!((status.warnings.len(), status.warnings[0].as_str()), (limits::WARNINGS_MAX, "1")));
    });
}

#[test]
fn the_pause_between_attempts_stops_growing() {
    tell(&[SOURCE], async |story| {
        story.start().await;
        let before = story.status().counters.retries;
        story.cluster.it.sleep(10 * micros(limits::PAUSE_MAX)).await;
        assert_eq!(story.status().counters.retries - before, 10);
    });
}

#[test]
fn an_abandoned_transaction_before_the_position_is_an_outage_until_it_expires() {
    tell(&[SINK], async |story| {
        story.produce("a").await;
        let transactional = Some(Transactional { id: "dead".into(), timeout_ms: limits::TRANSACTION_MS_MAX });
        story.send(Settings { transactional, ..Settings::default() }, OFFSETS_TOPIC, 0, &[EMPTY]).await;
        story.start().await;
        story.cluster.it.sleep(micros(limits::SILENCE_MAX)).await;
        story.assert_waits("topic offsets can't be read");
        story.cluster.it.sleep(u64::try_from(limits::TRANSACTION_MS_MAX).unwrap() * MS).await;
        let (_, own) = story.cluster.client().transaction_async(NAME).await.unwrap();
        assert_eq!((target(), own.transaction_timeout_ms), ("a".into(), limits::TRANSACTION_MS_MAX));
    });
}

#[test]
fn a_silent_partition_is_an_outage_while_the_others_go_on() {
    tell(&[SINK], async |story| {
        story.cluster = Cluster::start(&story.cluster.it, 3, None).await;
        story.worker = Worker::start(&story.cluster, &[]);
        let assignments = [0, 1].map(|it| request::Assignments { partition_index: it, broker_ids: vec![it] }).into();
        let topic =
            request::Topics { name: TOPIC.into(), num_partitions: -1, replication_factor: -1, configs: vec![], assignments };
        story.cluster.client().create_topic_async(topic).await.unwrap();
        story.start().await;
        story.cluster.it.site(sites::SOURCE).world.kill(1);
        story.cluster.it.sleep(micros(limits::SILENCE_MAX)).await;
        story.produce("a").await;
        story.assert_waits("partition 1 of topic lines can't be read");
        assert_eq!(target(), "a");
    });
}

/// Each id is the schema of a string. The answers have so many bytes.
struct Registry(usize);

impl Server for Registry {
    fn settings(&self) -> Vec<(&'static str, String)> {
        Vec::new()
    }

    fn http(&mut self, _: &str, _: &str, _: &[u8]) -> HttpResponse {
        let answer = br#"{"schema": "\"string\""}"#;
        HttpResponse { status: 200, body: [answer, &vec![b' '; self.0 - answer.len()][..]].concat() }
    }

    fn disturb(&mut self, _: &mut Random) -> &'static str {
        "nothing"
    }

    fn rows(&self) -> Rows {
        Rows::new()
    }
}

impl Shared for RefCell<Registry> {
    fn server(&self) -> RefMut<'_, dyn Server> {
        self.borrow_mut()
    }
}

#[test]
fn a_huge_answer_of_the_registry_is_an_outage() {
    tell(&[SINK, "value.converter=AvroConverter value.converter.schema.registry.url=http://127.0.0.1"], async |story| {
        let registry = Rc::new(RefCell::new(Registry(limits::REGISTRY_ANSWER_BYTES_MAX + 1)));
        story.definition.server = Some(registry.clone());
        story.produce("\0\0\0\0\x01\x02a").await;
        story.start().await;
        story.assert_waits("the answer is too long");
        registry.replace(Registry(100));
        story.wait().await;
        assert_eq!(target(), "a");
    });
}

#[test]
fn short_records_that_expand_fill_a_batch_or_are_bad() {
    tell(&[SINK, "key.converter=JsonConverter"], async |story| {
        let keys = [2, 2, 2, 1].map(|share| {
            let length = limits::EXPANDED_BYTES_MAX / share;
            json!({"schema": {"type": "bytes", "name": "io.debezium.data.Bits", "parameters": {"length": length}}, "payload": ""})
        });
        let keys = keys.map(|key| key.to_string());
        let draft =
            Draft { timestamp: story.cluster.it.agenda.unix_ms(), value: Some(b"a"), headers: &[(b"own", None)], ..EMPTY };
        story.send(Settings::default(), TOPIC, 0, &keys.each_ref().map(|key| Draft { key: Some(key.as_bytes()), ..draft })).await;
        story.start().await;
        story.assert_fails("names and scales");
        assert_eq!((target(), story.status().counters.batches), ("a a a".into(), 2));
    });
}
