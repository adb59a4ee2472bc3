//! `ottla bench consume`: measures consumer throughput.

use super::super::{Failed, Print, Reach};
use super::Measure;
use super::figures::Figures;
use crate::client::Link;
use ottla_core::protocol::messages::fetch::{FetchRequest, FetchResponse, request};
use ottla_core::protocol::{Bytes, Text, decode_response, encode_request};
use ottla_core::record::BatchHeader;
use std::io::{Read, Write};
use std::process::ExitCode;
use std::time::Instant;

/// The newest version that names topics.
pub(super) const VERSION: i16 = 12;

/// Measures reading.
#[derive(Debug, clap::Args)]
pub struct Consume {
    #[command(flatten)]
    reach: Reach,
    /// The topic to read. The benchmark opens one connection per partition and consumer.
    #[arg(long, default_value = "bench")]
    topic: String,
    /// Maximum size of a fetch response in bytes, like a consumer's fetch.max.bytes.
    #[arg(long, default_value_t = 1 << 20, value_parser = clap::value_parser!(i32).range(1..))]
    fetch_bytes: i32,
    /// Number of consumers that read the same records at the same time. The result is the sum of all consumers.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1024))]
    consumers: u32,
    /// Stop at the end of the topic instead of reading it again. Add `--warm-up 0` to measure from the first record.
    #[arg(long)]
    once: bool,
    #[command(flatten)]
    measure: Measure,
    #[command(flatten)]
    print: Print,
}

/// One partition that is read.
struct Reader {
    link: Link,
    topic: Text,
    partition: i32,
    fetch_bytes: i32,
    offset: i64,
    stops_at_end: bool,
    /// The buffer of the last answer. The next answer reuses it.
    buffer: Bytes,
}

impl Consume {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        let mut client = self.reach.client();
        let partitions = client.persist(|client| client.partitions(&self.topic))?;
        let mut readers = Vec::new();
        for partition in (0..self.consumers).flat_map(|_| partitions.iter()) {
            let address = client.address(partition.leader_id)?;
            let link = Link::connect(&address, client.security(), client.patience())?;
            let topic = Text::from(self.topic.as_str());
            let reader = Reader {
                link,
                topic,
                partition: partition.partition_index,
                fetch_bytes: self.fetch_bytes,
                offset: 0,
                stops_at_end: self.once,
                buffer: Bytes::new(),
            };
            readers.push(reader);
        }
        let load = format!("consume, {} conn, {} B at once", readers.len(), self.fetch_bytes);
        let (from, until) = self.measure.span(Instant::now());
        let threads = readers.into_iter().map(|mut reader| std::thread::spawn(move || reader.run(from, until))).collect();
        self.measure.report(&load, None, from, threads, &self.print)
    }
}

impl Reader {
    fn run(&mut self, from: Instant, until: Instant) -> Result<Figures, String> {
        let mut figures = Figures::default();
        loop {
            let sent = Instant::now();
            if sent >= until {
                return Ok(figures);
            }
            let records = self.fetch()?;
            let mut rest: &[u8] = &records;
            let (mut count, mut bytes) = (0, 0);
            // The last batch may be incomplete: the next fetch starts with it.
            while let Ok(header) = BatchHeader::parse(rest) {
                let Some(after) = rest.get(header.total_len()..) else { break };
                count += u64::try_from(header.record_count).unwrap_or(0);
                bytes += header.total_len() as u64;
                self.offset = header.base_offset.0 + i64::from(header.last_offset_delta) + 1;
                rest = after;
            }
            if count == 0 {
                if self.offset == 0 {
                    return Err(format!(
                        "partition {} is empty: produce something first; a null server needs --mode page-cache",
                        self.partition
                    ));
                }
                if self.stops_at_end {
                    return Ok(figures);
                }
                self.offset = 0;
                continue;
            }
            if sent >= from {
                figures.count(count, bytes, sent.elapsed());
            }
        }
    }

    fn fetch(&mut self) -> Result<Bytes, String> {
        self.link.renew_login().map_err(|failure| failure.to_string())?;
        let asked = request::Partitions {
            partition: self.partition,
            fetch_offset: self.offset,
            partition_max_bytes: self.fetch_bytes,
            ..Default::default()
        };
        let topic = request::Topics { topic: self.topic.clone(), partitions: vec![asked], ..Default::default() };
        let request =
            FetchRequest { max_wait_ms: 0, min_bytes: 0, max_bytes: self.fetch_bytes, topics: vec![topic], ..Default::default() };
        let body = encode_request(&request, VERSION, 0, "ottla-bench").concat();
        let size = u32::try_from(body.len()).expect("a small request");
        let broken = |error: std::io::Error| format!("the connection broke: {error}");
        self.link.stream().write_all(&[&size.to_be_bytes(), body.as_slice()].concat()).map_err(broken)?;
        let mut size = [0; 4];
        self.link.stream().read_exact(&mut size).map_err(broken)?;
        let size = usize::try_from(i32::from_be_bytes(size)).map_err(|_| "an answer of negative size".to_owned())?;
        let mut buffer = std::mem::take(&mut self.buffer).try_into_mut().unwrap_or_default();
        if buffer.len() < size {
            buffer.resize(size, 0);
        }
        self.link.stream().read_exact(&mut buffer[..size]).map_err(broken)?;
        self.buffer = buffer.freeze();
        let (_, response) = decode_response::<FetchResponse>(self.buffer.slice(..size), VERSION)
            .map_err(|error| format!("an answer can't be read: {error:?}"))?;
        let partition = response.responses.into_iter().flat_map(|topic| topic.partitions).next();
        let partition = partition.ok_or("an answer without the partition")?;
        if partition.error_code != 0 {
            return Err(format!("the broker answers error {}", partition.error_code));
        }
        Ok(partition.records.unwrap_or_default().into_bytes())
    }
}
