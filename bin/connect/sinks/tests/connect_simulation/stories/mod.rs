//! Single situations of one connector.

mod bad_records;
mod compaction;
mod files;
mod limits;
mod positions;
mod probe;
mod registry;
mod relapse;
mod settings;

pub use probe::PROBE;
pub use relapse::RELAPSE;

use crate::agenda::SECOND;
use crate::cluster::Cluster;
use crate::machines::Machines;
use crate::simulation::{Options, Simulation};
use crate::sites::SOURCE;
use crate::worker::{Definition, Worker};
use ottla_base::record::Draft;
use ottla_client_core::{Producer, Settings, TopicPartition};
use ottla_connect_runtime::{Access, Connector, Io, Offset, Result, Status, TopicShape};
use serde_json::Value as Json;
use std::rc::Rc;

const NAME: &str = "it";
const TOPIC: &str = "lines";
const STRINGS: &str = "key.converter=StringConverter value.converter=StringConverter";
const SINK: &str = "connector.class=Probe topics=lines";
const LETTERS: &str = "errors.tolerance=all errors.deadletterqueue.topic.name=letters";

struct Story {
    cluster: Rc<Cluster>,
    definition: Definition,
    worker: Worker,
}

fn tell(settings: &[&str], story: impl AsyncFnOnce(&mut Story)) {
    probe::TARGET.take();
    let options = Options { host: ottla_sim::World::Heap, seed: 1, mutant: None, is_printing: true };
    let outcome = Simulation::run(options, async |it| {
        let (cluster, definition) = (Cluster::start(it, 1, None).await, Definition::new(NAME, None).with(STRINGS));
        story(&mut Story { worker: Worker::start(&cluster, &[]), cluster, definition: definition.with(&settings.join(" ")) })
            .await;
        Ok(())
    });
    outcome.unwrap();
}

impl Story {
    /// Long enough for the task to notice any change.
    async fn wait(&self) {
        self.cluster.it.sleep(8 * SECOND).await;
    }

    async fn start(&mut self) {
        self.start_with("").await;
    }

    async fn start_with(&mut self, settings: &str) {
        self.definition = self.definition.clone().with(settings);
        self.worker.run(&self.definition);
        self.wait().await;
    }

    async fn stop(&self) -> (Connector, Io) {
        self.worker.stop(NAME).await;
        self.definition.open(&self.cluster)
    }

    async fn reset(&mut self) {
        let (connector, io) = self.stop().await;
        connector.reset_offsets(&io).await.unwrap();
        assert_eq!(connector.offsets(&io).await, Ok(Vec::new()));
        self.start().await;
    }

    async fn alter(&self, partition: Json, offset: Json) -> Result<()> {
        let (connector, io) = self.stop().await;
        connector.alter_offsets(&io, &[Offset { partition, offset }]).await
    }

    async fn offset(&self) -> Json {
        let (connector, io) = self.definition.open(&self.cluster);
        connector.offsets(&io).await.unwrap().remove(0).offset
    }

    async fn restore(&self) {
        self.stop().await;
        self.cluster.restore().await.unwrap();
    }

    /// One record for each word. Its first letter is its key.
    async fn produce(&self, words: &str) {
        self.produce_to(TOPIC, 0, words).await;
    }

    async fn produce_to(&self, topic: &str, partition: i32, words: &str) {
        let draft =
            Draft { timestamp: self.cluster.it.agenda.unix_ms(), key: None, value: None, headers: &[(b"own", Some(b"header"))] };
        let records = words.split(' ').map(str::as_bytes).map(|word| Draft { key: word.get(..1), value: Some(word), ..draft });
        self.send(Settings::default(), topic, partition, &Vec::from_iter(records)).await;
    }

    /// A transaction stays open.
    async fn send(&self, settings: Settings, topic: &str, partition: i32, records: &[Draft<'_>]) {
        self.cluster.create(topic, &TopicShape::default()).await.unwrap();
        let mut producer = Producer::new(settings);
        for record in records {
            producer.add(TopicPartition::new(&topic.into(), partition), record).unwrap();
        }
        Machines::new(&self.cluster.it, SOURCE).run(|exchange| producer.poll_flush(exchange)).await.unwrap();
        self.wait().await;
    }

    async fn words(&self, topic: &str) -> String {
        Vec::from_iter(self.cluster.read(topic).await.into_iter().map(|record| record.value)).join(" ")
    }

    fn deny(&self, rights: &[(&str, Access)]) {
        self.cluster.denied.replace(rights.iter().map(|&(topic, access)| (topic.to_owned(), access)).collect());
    }

    fn status(&self) -> Status {
        self.worker.status(NAME)
    }

    #[track_caller]
    fn assert_fails(&self, part: &str) {
        let failure = self.worker.failure(NAME);
        assert!(failure.as_ref().is_some_and(|why| why.contains(part)), "{failure:?}");
    }

    #[track_caller]
    fn assert_warns(&self, part: &str) {
        assert!(self.status().warnings.iter().any(|warning| warning.contains(part)), "{:?}", self.status());
    }

    #[track_caller]
    fn assert_waits(&self, part: &str) {
        assert!(self.status().outage.is_some_and(|outage| outage.cause.contains(part)), "{:?}", self.status());
    }
}
