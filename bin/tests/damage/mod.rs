//! Tests real brokers whose files are damaged. This file has their cluster.

mod comparison;
mod loss;
mod repair;
mod sectors;

use crate::broker::http::Http;
use crate::broker::{Broker, free_port, ottla};
use ottla_core::record::BatchHeader;
use std::fs::{self, File};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(120);
/// Then only the test's own steps find damage.
const NO_SCRUBBER: &str = "ottla.scrub.bytes.per.second=0";
/// So many records fill two segments and begin a third.
const RECORDS: usize = 2_400;

/// Brokers that are all controllers. Broker 1 is at place 0.
struct Cluster {
    brokers: Vec<Broker>,
    metrics: Vec<Http>,
}

impl Cluster {
    fn start(name: &str, count: usize, settings: &str) -> Cluster {
        let ports: Vec<[u16; 3]> = (0..count).map(|_| [(); 3].map(|()| free_port())).collect();
        let voters: Vec<String> = (1..).zip(&ports).map(|(id, [_, peers, _])| format!("{id}@127.0.0.1:{peers}")).collect();
        let launch = |(id, [clients, peers, metrics]): (i32, &[u16; 3])| {
            let text = format!(
                "node.id={id}\nlisteners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\n\
                 controller.quorum.voters={}\nottla.metrics.listener=127.0.0.1:{metrics}\nottla.console.listener=off\n\
                 ottla.registry.listener=off\nmin.insync.replicas={}\nlog.segment.bytes=1048576\nlog.cleaner.backoff.ms=500\n\
                 offsets.topic.num.partitions=1\ngroup.initial.rebalance.delay.ms=0\n{settings}\n",
                voters.join(","),
                count.min(2)
            );
            Broker::launch(&format!("damage-{name}-{id}"), *clients, ("broker.properties", &text), &[])
        };
        let metrics = ports.iter().map(|[.., port]| Http::at(&format!("127.0.0.1:{port}"))).collect();
        let cluster = Cluster { brokers: (1..).zip(&ports).map(launch).collect(), metrics };
        cluster.wait_in_sync();
        cluster
    }

    fn wait_in_sync(&self) {
        self.print(&format!("cluster wait --brokers {} --patience-ms {}", self.brokers.len(), PATIENCE.as_millis()));
    }

    /// The output of a tool that must succeed.
    fn print(&self, words: &str) -> String {
        self.brokers[0].print(&words.split(' ').collect::<Vec<_>>())
    }

    /// Both outputs of a tool that must fail, with single spaces between their words.
    #[track_caller]
    fn fail(&self, words: &str) -> String {
        let done = self.brokers[0].tool(&words.split(' ').collect::<Vec<_>>());
        let text = String::from_utf8([done.stdout, done.stderr].concat()).unwrap();
        assert_eq!(done.status.code(), Some(1), "{words}: {text}");
        text.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    fn kafka(&self, words: &str) -> bool {
        ottla().args(words.split(' ')).args(["--bootstrap-server", &self.brokers[0].address]).output().unwrap().status.success()
    }

    /// Creates a topic with one partition on all brokers, and writes [`RECORDS`] records.
    fn fill(&self, topic: &str) {
        let replicas = &"1:2:3"[..2 * self.brokers.len() - 1];
        assert!(self.kafka(&format!("kafka-topics --create --topic {topic} --replica-assignment {replicas}")));
        self.brokers[0].feed(&["produce", topic, "--batch", "10", "--key-separator", ":"], &lines(0..RECORDS));
        let is_whole = |place| {
            self.files(place, topic)
                .last()
                .and_then(|file| batches(file).pop())
                .is_some_and(|(_, it)| offsets(&it).end == RECORDS)
        };
        self.until("all replicas have all records", || (0..self.brokers.len()).all(is_whole));
    }

    /// Has the older segments of such a topic compacted.
    fn compact(&self, topic: &str) {
        self.print(&format!("config set --topic {topic} cleanup.policy=compact"));
        let is_done = |place| {
            let (files, is_archive) =
                (self.files(place, topic), |file: &&PathBuf| file.to_string_lossy().ends_with("archive.log"));
            self.metric(place, "ottla_compactions_total") > 0
                && files.iter().filter(is_archive).all(|file| file.with_extension("").with_extension("idx").exists())
                && is_archive(&&files[0])
        };
        self.until("the compaction ends", || (0..self.brokers.len()).all(is_done));
    }

    /// Reads from the first of these offsets on, and must get just their records.
    #[track_caller]
    fn expect(&self, topic: &str, offsets: impl Iterator<Item = usize> + Clone) {
        let (first, count, ms) = (offsets.clone().next().unwrap(), offsets.clone().count(), PATIENCE.as_millis());
        let options = format!("--partition 0 --key-separator : --patience-ms {ms} --timeout-ms {ms}");
        assert!(
            self.print(&format!("consume {topic} --from {first} --max-messages {count} {options}")) == lines(offsets),
            "{topic}"
        );
    }

    /// Ends all brokers with this signal.
    fn end(&mut self, signal: &str) {
        assert!(self.brokers.iter_mut().all(Broker::is_running), "a broker has exited: {}", self.brokers[0].folder.display());
        self.brokers.iter().for_each(|broker| broker.signal(signal));
        self.brokers.iter_mut().for_each(|broker| assert_eq!(broker.exit_within(PATIENCE), (signal == "TERM").then_some(0)));
    }

    fn start_again(&mut self) {
        self.brokers.iter_mut().for_each(Broker::start_again);
    }

    /// After it, the brokers have no records in memory.
    fn restart(&mut self) {
        self.end("TERM");
        self.start_again();
        self.wait_in_sync();
    }

    fn data(&self, place: usize) -> PathBuf {
        self.brokers[place].folder.join("data")
    }

    /// The segments and archives of the logs whose names begin so.
    fn files(&self, place: usize, topic: &str) -> Vec<PathBuf> {
        let logs =
            fs::read_dir(self.data(place)).unwrap().flatten().filter(|it| it.file_name().to_string_lossy().starts_with(topic));
        let files = logs.filter_map(|log| fs::read_dir(log.path()).ok()).flatten().flatten().map(|file| file.path());
        let mut files: Vec<PathBuf> = files.filter(|path| path.extension().is_some_and(|end| end == "log")).collect();
        files.sort();
        files
    }

    /// The file, the bytes and the offsets of the batch that has this offset.
    fn batch(&self, place: usize, topic: &str, offset: usize) -> (PathBuf, Range<usize>, Range<usize>) {
        let find = |file: PathBuf| {
            let (bytes, header) = batches(&file).into_iter().find(|(_, header)| offsets(header).contains(&offset))?;
            Some((file, bytes, offsets(&header)))
        };
        self.files(place, topic).into_iter().find_map(find).unwrap()
    }

    fn metric(&self, place: usize, name: &str) -> u64 {
        let page = self.metrics[place].get("/metrics").text();
        page.lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
            .unwrap_or_else(|| panic!("{name}: {page}"))
    }

    fn sum(&self, name: &str) -> u64 {
        (0..self.brokers.len()).map(|place| self.metric(place, name)).sum()
    }

    #[track_caller]
    fn until(&self, what: &str, mut holds: impl FnMut() -> bool) {
        let start = Instant::now();
        while !holds() {
            assert!(start.elapsed() < PATIENCE, "no end of the wait until {what}: see {}", self.brokers[0].folder.display());
            std::thread::sleep(Duration::from_millis(250));
        }
    }

    #[track_caller]
    fn logs(&self, place: usize, part: &str) {
        self.until(part, || self.brokers[place].log().contains(part));
    }

    /// The output of `ottla log` for the folders of the first brokers, or its complaint.
    fn log_tool(&self, verb: &str, brokers: usize) -> Result<String, String> {
        let done = ottla().args(["log", verb]).args((0..brokers).map(|place| self.data(place))).output().unwrap();
        let [out, error] = [done.stdout, done.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        if done.status.success() { Ok(out) } else { Err(error) }
    }

    /// No broker has exited, and all have the same whole logs.
    fn finish(mut self) -> String {
        self.wait_in_sync();
        self.end("KILL");
        self.log_tool("replay", self.brokers.len()).unwrap();
        self.log_tool("verify", self.brokers.len()).unwrap()
    }
}

/// The records at these offsets. Those from 10 to 99 share a key, so a compaction leaves a gap.
fn lines(offsets: impl Iterator<Item = usize>) -> String {
    offsets.map(|at| format!("{}:{}\n", if (10..100).contains(&at) { 10 } else { at }, format!("{at:05}").repeat(200))).collect()
}

/// The offsets that a compaction keeps.
fn compacted() -> impl Iterator<Item = usize> + Clone {
    (0..10).chain(99..RECORDS)
}

fn offsets(header: &BatchHeader) -> Range<usize> {
    usize::try_from(header.base_offset.0).unwrap()..usize::try_from(header.offset_end().0).unwrap()
}

fn batches(file: &Path) -> Vec<(Range<usize>, BatchHeader)> {
    let (bytes, mut found, mut at) = (fs::read(file).unwrap(), Vec::new(), 0);
    while let Some(header) = BatchHeader::parse(&bytes[at..]).ok().filter(|header| at + header.total_len() <= bytes.len()) {
        found.push((at..at + header.total_len(), header));
        at += header.total_len();
    }
    found
}

/// Changes each of these bytes of a file.
pub fn change(file: &Path, range: Range<usize>, mut new: impl FnMut(u8) -> u8) {
    let (file, mut bytes) = (File::options().read(true).write(true).open(file).unwrap(), vec![0; range.len()]);
    file.read_exact_at(&mut bytes, range.start as u64).unwrap();
    bytes.iter_mut().for_each(|byte| *byte = new(*byte));
    file.write_all_at(&bytes, range.start as u64).unwrap();
}

/// Flips a bit in the records of the batch with these bytes.
fn flip(file: &Path, batch: &Range<usize>) {
    change(file, batch.end - 9..batch.end - 8, |byte| byte ^ 1);
}

#[track_caller]
pub fn has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in {text}");
}
