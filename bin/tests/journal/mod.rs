//! Tests the journal of a real broker. This file has a topic whose partitions all get the same records, one in each request.

mod crashes;
mod failures;
mod usage;

use crate::broker::{Broker, ottla};
use crate::client::{Client, PATIENCE};
use crate::tls::eventually;
use ottla_core::protocol::messages::produce::{ProduceRequest, request};
use ottla_core::record::BatchBuilder;
use serde_json::Value;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

const TOPIC: &str = "spread";
const JOURNAL: &str = "ottla-journal";

struct Spread {
    broker: Broker,
    /// The data folder that has the partitions.
    data: PathBuf,
    partitions: i32,
    /// The acknowledged records of each partition.
    records: usize,
    /// The size of each key.
    padding: usize,
}

impl Spread {
    fn on(broker: Broker, partitions: i32) -> Spread {
        broker.print(&["topic", "create", TOPIC, "--partitions", &partitions.to_string()]);
        let spread = Spread { data: broker.folder.join("data"), broker, partitions, records: 0, padding: 0 };
        spread.broker.wait_for_leaders();
        spread
    }

    /// With all partitions in the second of two data folders.
    fn in_second_folder(name: &str) -> Spread {
        let mut broker = Broker::start(name);
        let [first, second] = ["data", "second"].map(|name| broker.folder.join(name));
        let both = format!("{},{}", first.display(), second.display());
        broker.restart_after(|start| _ = start.env("KAFKA_LOG_DIRS", both).env("KAFKA_CORDONED_LOG_DIRS", first));
        Spread { data: second, ..Spread::on(broker, 8) }
    }

    /// The next record for each partition.
    fn request(&self) -> ProduceRequest {
        let now = i64::try_from(SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis()).unwrap();
        let part = |index| {
            let mut batch = BatchBuilder::new();
            batch.push(now, Some(&vec![b'k'; self.padding]), Some(value(self.records, index).as_bytes()));
            request::PartitionData { index, records: Some(batch.build().freeze().into()) }
        };
        let partition_data = (0..self.partitions).map(part).collect();
        let topic_data = vec![request::TopicData { name: TOPIC.into(), partition_data, ..Default::default() }];
        ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() }
    }

    #[track_caller]
    fn produce(&mut self, requests: usize) {
        let mut client = Client::connect(&self.broker);
        for _ in 0..requests {
            for answer in &client.ask(&self.request(), 9).responses[0].partition_responses {
                assert_eq!((answer.error_code, usize::try_from(answer.base_offset)), (0, Ok(self.records)), "{answer:?}");
            }
            self.records += 1;
        }
    }

    /// The journal's file with the last request, and a place in it.
    fn find_in_journal(&self) -> Option<(PathBuf, usize)> {
        let wanted = regex::bytes::Regex::new(&format!("record {} of", self.records - 1)).unwrap();
        let find = |path: PathBuf| Some((path.clone(), wanted.find(&fs::read(path).ok()?)?.start()));
        ["0", "1"].into_iter().find_map(|file| find(self.data.join(JOURNAL).join(file)))
    }

    fn produce_until_journalled(&mut self) {
        let is_journalled = || {
            self.produce(1);
            self.find_in_journal().is_some()
        };
        eventually(|| "no record reaches the journal".into(), is_journalled);
    }

    fn has_journal(&self) -> bool {
        self.data.join(JOURNAL).exists()
    }

    fn end(&mut self, signal: &str) {
        self.broker.signal(signal);
        assert_eq!(self.broker.exit_within(PATIENCE), (signal == "TERM").then_some(0), "{}", self.broker.log());
    }

    /// Kills the broker, and takes its last request out of the segments, as a power cut can.
    fn crash(&mut self) {
        self.produce_until_journalled();
        let inside = |folder: &Path| fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
        let logs = inside(&self.data).filter(|log| log.file_name().unwrap().to_string_lossy().starts_with(TOPIC));
        let segments = logs.flat_map(|log| inside(&log)).filter(|file| file.extension().is_some_and(|end| end == "log"));
        let lengths: Vec<_> = segments.map(|file| (fs::metadata(&file).unwrap().len(), file)).collect();
        self.produce(1);
        self.end("KILL");
        for (length, file) in lengths {
            File::options().write(true).open(file).unwrap().set_len(length).unwrap();
        }
    }

    /// A consumer must get each acknowledged record at its offset.
    #[track_caller]
    fn expect_records(&self) {
        self.broker.wait_for_leaders();
        let ends = self.broker.print(&["kafka-get-offsets", "--topic", TOPIC]);
        let ends: Vec<usize> = ends.lines().map(|line| line.rsplit(':').next().unwrap().parse().unwrap()).collect();
        assert!(i32::try_from(ends.len()) == Ok(self.partitions) && ends.iter().all(|end| *end >= self.records), "{ends:?}");
        let count: usize = ends.iter().sum();
        let words = format!("consume {TOPIC} --max-messages {count} --timeout-ms 60000 --output json");
        let read = self.broker.print(&words.split(' ').collect::<Vec<_>>());
        assert_eq!(read.lines().count(), count);
        for record in read.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()) {
            assert_eq!(record["value"], value(&record["offset"], &record["partition"]));
        }
    }
}

fn value(offset: impl std::fmt::Display, partition: impl std::fmt::Display) -> String {
    format!("record {offset} of partition {partition}")
}

/// Both outputs of `ottla log` for a folder. The tool must exit with this code.
#[track_caller]
fn log_tool(words: &str, folder: &Path, code: i32) -> String {
    let done = ottla().arg("log").args(words.split(' ')).arg(folder).output().unwrap();
    let text = String::from_utf8([done.stdout, done.stderr].concat()).unwrap();
    assert_eq!(done.status.code(), Some(code), "{text}");
    text
}
