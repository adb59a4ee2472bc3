//! [`Cluster`]: the brokers of one run, the test's own client of them, and what all workers share.

use crate::agenda::{MS, SECOND};
use crate::machines::Machines;
use crate::process::{self, Fate};
use crate::simulation::{Simulation, Verdict};
use crate::sites::SOURCE;
use ottla_base::protocol::ErrorCode;
use ottla_base::protocol::messages::create_topics::request;
use ottla_client::{Client, Failure};
use ottla_client_core::offsets::{Committed, EARLIEST};
use ottla_client_core::{Flow, Found, OutOfRange, Reader, TopicPartition};
use ottla_connect_runtime::{Access, Mutant, OFFSETS_CONFIGS, TopicShape};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

pub const OFFSETS_TOPIC: &str = "offsets";
/// Without faults, all that must happen does so within this time.
const PROGRESS_US: u64 = 150 * SECOND;

pub struct Cluster {
    pub it: Rc<Simulation>,
    pub mutant: Option<Mutant>,
    /// Out of a hundred writes to a database, so many break their connection, before or after they take effect.
    pub break_percent: Cell<u64>,
    /// Tasks retry no request to a broker, as at the end of a long outage. So they don't learn the outcome of a commit.
    pub is_impatient: Cell<bool>,
    pub files: RefCell<BTreeMap<String, Vec<u8>>>,
    pub denied: RefCell<BTreeSet<(String, Access)>>,
    pub links: Cell<u64>,
}

/// A committed record.
#[derive(Clone, Debug)]
pub struct Stored {
    pub place: (i32, i64),
    pub key: String,
    /// Empty for a tombstone.
    pub value: String,
    pub headers: BTreeMap<String, String>,
}

impl Cluster {
    pub async fn start(it: &Rc<Simulation>, brokers: usize, mutant: Option<Mutant>) -> Rc<Cluster> {
        it.sites.borrow_mut().start(SOURCE, brokers, false);
        let (break_percent, is_impatient, files, denied, links) = Default::default();
        let cluster = Cluster { it: it.clone(), mutant, break_percent, is_impatient, files, denied, links };
        cluster.create_compacted(OFFSETS_TOPIC).await;
        Rc::new(cluster)
    }

    pub async fn create_compacted(&self, name: &str) {
        let eager = [("min.compaction.lag.ms", "0"), ("min.cleanable.dirty.ratio", "0.01")];
        let configs = OFFSETS_CONFIGS.iter().chain(&eager).map(|&(name, value)| (name.into(), value.into())).collect();
        self.create(name, &TopicShape { configs, ..TopicShape::default() }).await.unwrap();
    }

    pub fn client(&self) -> Client {
        self.it.client(SOURCE).on_notice(|_| {})
    }

    pub async fn create(&self, name: &str, shape: &TopicShape) -> Result<(), Failure> {
        let configs = shape.configs.iter().map(|(name, value)| request::Configs { name: name.into(), value: Some(value.into()) });
        let topic = request::Topics {
            name: name.into(),
            num_partitions: shape.partitions.unwrap_or(1),
            replication_factor: self.it.site(SOURCE).brokers.try_into().unwrap(),
            configs: configs.collect(),
            assignments: Vec::new(),
        };
        match self.client().create_topic_async(topic).await {
            Err(failure) if !failure.is(ErrorCode::TopicAlreadyExists) => Err(failure),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// All committed records in the order of their places. A missing topic has none.
    pub async fn read(&self, topic: &str) -> Vec<Stored> {
        let partitions = self.client().persist_async(async |client| client.metadata_async(Some(&[topic])).await).await.unwrap();
        let partitions = partitions.topics[0].partitions.iter().map(|it| TopicPartition::new(&topic.into(), it.partition_index));
        let (mut reader, mut machines, mut all) = (Reader::new(OutOfRange::Fail), Machines::new(&self.it, SOURCE), Vec::new());
        (reader.fetch.is_committed, reader.fetch.wait_ms) = (true, 20);
        reader.assign(partitions.map(|at| (at, Committed::at(EARLIEST))).collect());
        let text = |bytes: Option<&[u8]>| String::from_utf8_lossy(bytes.unwrap_or_default()).into_owned();
        let mut take = |Found { at, offset, record, .. }: &Found<'_>| {
            let headers = record.headers.clone().map(|(name, value)| (text(Some(name)), text(value))).collect();
            all.push(Stored { place: (at.partition, *offset), key: text(record.key), value: text(record.value), headers });
            Flow::More
        };
        while !reader.is_at_end() {
            machines.run(|exchange| reader.poll(exchange, &mut take)).await.unwrap();
        }
        all.sort_by_key(|stored| stored.place);
        all
    }

    /// Repeats a check until it passes.
    pub async fn eventually(&self, mut check: impl AsyncFnMut() -> Verdict) -> Verdict {
        let began = self.it.now_us();
        loop {
            let (verdict, waited) = (check().await, self.it.now_us() - began);
            if verdict.is_ok() || waited > PROGRESS_US {
                return verdict;
            }
            self.it.sleep(100 * MS + waited / 4).await;
        }
    }

    pub async fn back_up(&self) -> Verdict {
        self.command("backup create --to backups").await
    }

    /// Replaces the cluster with an empty one, and restores the backup.
    pub async fn restore(&self) -> Verdict {
        self.it.wipe(SOURCE);
        self.command("backup restore --from backups").await
    }

    pub async fn command(&self, line: &str) -> Verdict {
        let ran =
            process::run(&self.it, &format!("{line} --bootstrap-server {}", self.it.address(SOURCE)), Fate::default()).await;
        if ran.is_ok() { Ok(()) } else { Err(ran.blame("no fault explains that")) }
    }
}
