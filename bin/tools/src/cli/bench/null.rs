//! `ottla bench null`: a dummy broker that acknowledges Produce requests without keeping a partition log. It shows the highest
//! throughput that this machine allows. With `--mode page-cache` or `--mode durable`, it writes the batches to a file and also
//! answers Fetch requests (`null_fetch.rs`).
//!
//! The server of `ottla bench null` does not defend itself against bad requests, and starts a thread for each connection. So it
//! listens on loopback only.

use super::super::output::{Format, Report, Section};
use super::super::{Failed, Print, print};
use super::consume;
use super::null_fetch::NullFetch;
use crate::disk::PlainFile;
use bytes::Bytes;
use ottla_core::protocol::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse, response as spoken};
use ottla_core::protocol::messages::metadata::{MetadataRequest, MetadataResponse, response as metadata};
use ottla_core::protocol::messages::produce::{ProduceRequest, ProduceResponse, response as produce};
use ottla_core::protocol::{ApiKey, Reader, RequestHeader, encode_response};
use std::fs::File;
use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};

/// The file grows like a log, because new pages cost the kernel time. At this size the server truncates it and starts again.
const FILE_BYTES_MAX: u64 = 8 << 30;
/// Bytes read at once.
const READ_BYTES: usize = 1 << 18;

/// The work that the server does for a produce request before it answers.
#[derive(Clone, Copy, PartialEq, Eq, Debug, clap::ValueEnum)]
enum Mode {
    /// The dummy broker discards each produce request and acknowledges it.
    Discard,
    /// The dummy broker writes each batch to the file named by --file, and acknowledges it without an fsync.
    PageCache,
    /// The dummy broker writes each batch to the file named by --file, and acknowledges it after an fsync. One fsync
    /// can cover requests from several connections.
    Durable,
}

/// Runs the server.
#[derive(Debug, clap::Args)]
pub struct Null {
    /// Choose what the dummy broker does with produced batches before it acknowledges them: discard them, write them, or write
    /// and fsync them.
    #[arg(long, value_enum, default_value = "discard")]
    mode: Mode,
    /// Listen on this port of localhost; 0 picks a free port.
    #[arg(long, default_value_t = 0)]
    port: u16,
    /// The dummy broker writes the record batches that it receives to this file, and overwrites any existing content. Required
    /// with `--mode page-cache` and `--mode durable`.
    #[arg(long, value_name = "FILE", required_if_eq_any([("mode", "page-cache"), ("mode", "durable")]))]
    file: Option<PathBuf>,
    #[command(flatten)]
    print: Print,
}

/// The cluster id of a null server is this text and its mode, so that `ottla bench produce` recognises it.
const CLUSTER: &str = "ottla-bench-null-";

impl Mode {
    /// When it fsyncs.
    fn fsync(self) -> &'static str {
        match self {
            Mode::Discard | Mode::PageCache => "none",
            Mode::Durable => "before the answer",
        }
    }

    fn name(self) -> &'static str {
        match self {
            Mode::Discard => "discard",
            Mode::PageCache => "page-cache",
            Mode::Durable => "durable",
        }
    }
}

/// When the null server that calls its cluster so fsyncs; `None`: it is no null server.
pub(super) fn fsync_of(cluster: &str) -> Option<&'static str> {
    let mode = cluster.strip_prefix(CLUSTER)?;
    [Mode::Discard, Mode::PageCache, Mode::Durable].into_iter().find(|known| known.name() == mode).map(Mode::fsync)
}

struct Server {
    port: u16,
    mode: Mode,
    file: Option<File>,
    position: AtomicU64,
    /// Where the first batch lies in the file. After a truncation, a gap precedes it.
    first: AtomicU64,
    /// Fsyncs the file, in the durable mode.
    durable: Option<PlainFile>,
}

impl Null {
    /// Runs it; it never ends by itself.
    pub fn run(self) -> Result<ExitCode, Failed> {
        let fail = |error: std::io::Error| Failed(format!("the null server can't start: {error}"));
        let listener = TcpListener::bind(("127.0.0.1", self.port)).map_err(fail)?;
        let port = listener.local_addr().map_err(fail)?.port();
        let create = |path: &PathBuf| File::options().read(true).write(true).create(true).truncate(true).open(path);
        let named =
            |path: &PathBuf| create(path).map_err(|error| Failed(format!("{} can't be created: {error}", path.display())));
        let file = self.file.as_ref().map(named).transpose()?;
        let durable = file.as_ref().filter(|_| self.mode == Mode::Durable).map(|file| PlainFile::start(file.try_clone()?));
        let server = Arc::new(Server {
            port,
            mode: self.mode,
            file: file.filter(|_| self.mode != Mode::Discard),
            position: AtomicU64::new(0),
            first: AtomicU64::new(0),
            durable: durable.transpose().map_err(fail)?,
        });
        self.tell_ready(port)?;
        for stream in listener.incoming() {
            let (stream, server) = (stream.map_err(fail)?, server.clone());
            std::thread::spawn(move || {
                // A closed connection is no error.
                let _ = server.serve(stream);
            });
        }
        Ok(ExitCode::SUCCESS)
    }

    fn tell_ready(&self, port: u16) -> Result<(), Failed> {
        let (mode, fsync, address) = (self.mode.name(), self.mode.fsync(), format!("127.0.0.1:{port}"));
        if self.print.output == Format::Table {
            return print(&format!("Null server is ready, mode {mode}, fsync {fsync}: clients {address}\n"));
        }
        let mut ready = Section::new("ready", &["address", "mode", "fsync"]);
        ready.row(vec![address.as_str().into(), mode.into(), fsync.into()]);
        let mut report = Report::default();
        report.add(ready);
        self.print.report(&report)
    }
}

impl Server {
    fn serve(&self, mut stream: TcpStream) -> std::io::Result<()> {
        stream.set_nodelay(true)?;
        let writer = Arc::new(stream.try_clone()?);
        let mut buffer = vec![0; READ_BYTES];
        let mut filled = 0;
        // The answer to the produce request of this connection; only the correlation id differs.
        let mut answer: Vec<u8> = Vec::new();
        // Where the batch lies in a produce request of this size. The requests of a benchmark all have one size.
        let (mut batch, mut request_bytes) = (0..0, 0);
        let mut fetch = NullFetch::default();
        loop {
            let read = stream.read(&mut buffer[filled..])?;
            if read == 0 {
                return Ok(());
            }
            filled += read;
            let mut out = Vec::new();
            let mut at = 0;
            while let Some(size) = buffer[at..filled].first_chunk() {
                let size = u32::from_be_bytes(*size) as usize;
                if 4 + size > buffer.len() {
                    buffer.resize(4 + size, 0);
                }
                let Some(frame) = buffer[at..filled].get(4..4 + size) else { break };
                if frame.starts_with(&ApiKey::Produce.code().to_be_bytes()) {
                    if answer.is_empty() {
                        answer = self.answer(frame)?;
                    }
                    if self.file.is_some() && size != request_bytes {
                        (batch, request_bytes) = (batch_in(frame).unwrap_or(0..size), size);
                    }
                    self.write(&frame[batch.clone()])?;
                    answer[4..8].copy_from_slice(&frame[4..8]);
                    out.extend_from_slice(&answer);
                } else if frame.starts_with(&ApiKey::Fetch.code().to_be_bytes()) {
                    // Answers keep the order of their requests.
                    let (done, sent) = mpsc::channel::<()>();
                    self.send(&writer, std::mem::take(&mut out), done)?;
                    sent.recv().ok();
                    let stored = self.first.load(Ordering::Relaxed)..self.position.load(Ordering::Relaxed) % FILE_BYTES_MAX;
                    fetch.answer(frame, self.file.as_ref(), stored, &mut stream)?;
                } else {
                    out.extend_from_slice(&self.answer(frame)?);
                }
                at += 4 + size;
            }
            buffer.copy_within(at..filled, 0);
            filled -= at;
            if filled == buffer.len() {
                buffer.resize(buffer.len() * 2, 0);
            }
            if !out.is_empty() {
                self.send(&writer, out, ())?;
            }
        }
    }

    fn write(&self, batch: &[u8]) -> std::io::Result<()> {
        let Some(file) = &self.file else { return Ok(()) };
        let position = self.position.fetch_add(batch.len() as u64, Ordering::Relaxed);
        if position % FILE_BYTES_MAX < batch.len() as u64 && position > batch.len() as u64 {
            file.set_len(0)?;
            self.first.store(position % FILE_BYTES_MAX, Ordering::Relaxed);
        }
        file.write_all_at(batch, position % FILE_BYTES_MAX)
    }

    /// Writes answers, and then drops `guard`. In the durable mode they wait for an fsync, while the connection reads on.
    fn send(&self, stream: &Arc<TcpStream>, answers: Vec<u8>, guard: impl Send + 'static) -> std::io::Result<()> {
        let Some(durable) = &self.durable else { return stream.as_ref().write_all(&answers) };
        let stream = stream.clone();
        durable.when_durable(move |synced| {
            if synced.and_then(|()| stream.as_ref().write_all(&answers)).is_err() {
                stream.shutdown(Shutdown::Both).ok();
            }
            drop(guard);
        });
        Ok(())
    }

    fn answer(&self, frame: &[u8]) -> std::io::Result<Vec<u8>> {
        let nonsense = |_| std::io::Error::from(ErrorKind::InvalidData);
        let mut reader = Reader::new(Bytes::copy_from_slice(frame));
        let header = RequestHeader::decode(&mut reader).map_err(nonsense)?;
        let (version, id) = (header.api_version, header.correlation_id);
        let slices = if header.api_key == ApiKey::ApiVersions {
            ApiVersionsRequest::decode(&mut reader, version).map_err(nonsense)?;
            encode_response(&versions(), version, id)
        } else if header.api_key == ApiKey::Metadata {
            let request = MetadataRequest::decode(&mut reader, version).map_err(nonsense)?;
            encode_response(&self.metadata(&request), version, id)
        } else if header.api_key == ApiKey::Produce {
            let request = ProduceRequest::decode(&mut reader, version).map_err(nonsense)?;
            encode_response(&taken(&request), version, id)
        } else {
            return Err(ErrorKind::Unsupported.into());
        };
        let body = slices.concat();
        let size = u32::try_from(body.len()).expect("a small answer");
        Ok([&size.to_be_bytes(), body.as_slice()].concat())
    }

    /// Every topic exists and has one partition.
    fn metadata(&self, request: &MetadataRequest) -> MetadataResponse {
        let partition = metadata::Partitions { replica_nodes: vec![0], isr_nodes: vec![0], ..Default::default() };
        let topics = request.topics.iter().flatten().map(|asked| metadata::Topics {
            name: asked.name.clone(),
            partitions: vec![partition.clone()],
            ..Default::default()
        });
        let broker = metadata::Brokers { host: "127.0.0.1".into(), port: i32::from(self.port), ..Default::default() };
        let cluster_id = Some(format!("{CLUSTER}{}", self.mode.name()).into());
        MetadataResponse { brokers: vec![broker], topics: topics.collect(), cluster_id, ..Default::default() }
    }
}

/// Where the records lie in a produce request for one partition. The server stores other requests whole, and can't serve them.
fn batch_in(frame: &[u8]) -> Option<Range<usize>> {
    let mut reader = Reader::new(Bytes::copy_from_slice(frame));
    let header = RequestHeader::decode(&mut reader).ok()?;
    let request = ProduceRequest::decode(&mut reader, header.api_version).ok()?;
    let [topic] = &request.topic_data[..] else { return None };
    let [partition] = &topic.partition_data[..] else { return None };
    // From version 9 on, the empty tags of the partition, the topic and the request follow the records.
    let end = frame.len() - if header.api_version >= 9 { 3 } else { 0 };
    Some(end.checked_sub(partition.records.as_ref()?.len())?..end)
}

fn versions() -> ApiVersionsResponse {
    let speaks = [
        (ApiKey::Produce, 3, 9),
        (ApiKey::Fetch, consume::VERSION, consume::VERSION),
        (ApiKey::Metadata, 0, 12),
        (ApiKey::ApiVersions, 0, 4),
    ];
    let api_keys = speaks.iter().map(|(key, min_version, max_version)| spoken::ApiKeys {
        api_key: key.code(),
        min_version: *min_version,
        max_version: *max_version,
    });
    ApiVersionsResponse { api_keys: api_keys.collect(), ..Default::default() }
}

/// Says that all is well.
fn taken(request: &ProduceRequest) -> ProduceResponse {
    let topics = request.topic_data.iter().map(|topic| {
        let parts =
            topic.partition_data.iter().map(|part| produce::PartitionResponses { index: part.index, ..Default::default() });
        produce::Responses { name: topic.name.clone(), partition_responses: parts.collect(), ..Default::default() }
    });
    ProduceResponse { responses: topics.collect(), ..Default::default() }
}
