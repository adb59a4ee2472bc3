//! `FileStreamSource`: follows a file of UTF-8. A line ends with LF, CRLF or CR.
//!
//! The position has a checksum of the bytes before it, so the source notices a file that was cut or replaced.

use super::FILE;
use crate::limits::LINE_BYTES_MAX;
use crate::offset_store::unreadable;
use crate::options::{TOPIC_RULE, is_topic_name};
use crate::{Access, Batch, Error, FilePart, Findings, Io, Result, Source, SourceConnector, Work};
use ottla_connect_data::{Data, Record, Settings, Text};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::time::Duration;

/// The checksum covers up to so many bytes.
const CHECKED_BYTES: usize = 1024;
const IDLE_TIME: Duration = Duration::from_millis(250);
const BYTE_ORDER_MARK: &[u8] = b"\xEF\xBB\xBF";

pub(super) fn build(settings: &mut Settings) -> Box<dyn SourceConnector> {
    let (path, topic) = (settings.required(FILE, "the path of the file to read"), settings.required("topic", "a topic's name"));
    if !topic.is_empty() && !is_topic_name(&topic) {
        settings.problem("topic", format!("Name one topic, with {TOPIC_RULE}."));
    }
    let batch_lines = settings.integer("batch.size", 2000, 1..=i32::MAX.into());
    Box::new(FileSource { path, topic: topic.into(), batch_lines })
}

#[derive(Clone)]
struct FileSource {
    path: String,
    topic: Text,
    batch_lines: i64,
}

#[derive(Default, Serialize, Deserialize)]
struct Position {
    position: u64,
    /// `None` if a user has set the position.
    #[serde(skip_serializing_if = "Option::is_none")]
    checksum: Option<u32>,
    /// Whether it is within a line that was too long.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_skipping: bool,
}

impl FileSource {
    async fn read(&self, io: &Io, offset: u64, bytes_max: usize) -> Result<Option<FilePart>> {
        let part = io.read_file(&self.path, offset, bytes_max).await?;
        if offset == 0 && part.as_ref().is_some_and(|part| matches!(part.bytes[..], [0xFF, 0xFE, ..] | [0xFE, 0xFF, ..])) {
            return Err(Error::Fatal(format!("file {} is in UTF-16; save it as UTF-8", self.path)));
        }
        Ok(part)
    }
}

impl SourceConnector for FileSource {
    fn check<'a>(&'a self, io: &'a Io, findings: &'a mut Findings) -> Work<'a, ()> {
        Box::pin(async move {
            findings.topics.insert(self.topic.to_string());
            match self.read(io, 0, 2).await {
                Ok(Some(_)) => {}
                Ok(None) => {
                    let path = io.full_path(&self.path);
                    findings.warn(FILE, format!("The file {path} does not exist on the worker. The connector waits for it."));
                }
                Err(error) => findings.problem(FILE, error.to_string()),
            }
            Ok(())
        })
    }

    fn open<'a>(&'a self, io: &'a Io, position: Option<Json>) -> Work<'a, Box<dyn Source>> {
        Box::pin(async move {
            io.check_file(&self.path, Access::Read)?;
            let at = position.map_or(Ok(Position::default()), serde_json::from_value).map_err(|_| unreadable())?;
            Ok(Box::new(Follower { io: io.clone(), file: self.clone(), at }) as Box<dyn Source>)
        })
    }

    fn partition(&self) -> Json {
        json!({"filename": self.path})
    }

    fn alter(&self, _: Option<&Json>, offset: &Json) -> Result<Json, String> {
        let position = offset["position"].as_i64().filter(|position| *position >= 0);
        Ok(json!({"position": position.ok_or(r#"send the offset as {"position": NUMBER_OF_BYTES}"#)?}))
    }
}

struct Follower {
    io: Io,
    file: FileSource,
    at: Position,
}

fn checksum(before: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(&before[before.len().saturating_sub(CHECKED_BYTES)..])
}

impl Follower {
    /// The bytes around the position, and the number of those before it.
    async fn read_part(&self) -> Result<(FilePart, usize)> {
        let (path, position) = (&self.file.path, self.at.position);
        let known = usize::try_from(position).map_or(CHECKED_BYTES, |position| position.min(CHECKED_BYTES));
        let part = self.file.read(&self.io, position - known as u64, known + LINE_BYTES_MAX + 1).await?;
        let part = part.ok_or_else(|| Error::Outage(format!("file {} does not exist", self.io.full_path(path))))?;
        if part.bytes.get(..known).is_none_or(|before| self.at.checksum.is_some_and(|stored| stored != checksum(before))) {
            return Err(Error::Fatal(format!(
                "file {path} was cut or replaced after the connector had read {position} bytes, so lines may be missing; \
                 `ottla connect reset {}` reads it from its start",
                self.io.names().connector
            )));
        }
        Ok((part, known))
    }

    /// Returns the number of bytes that it has used, which is 0 at a line without its end.
    fn take_line(&mut self, before: &[u8], rest: &[u8], batch: &mut Batch<'_>) -> Result<usize> {
        if before.is_empty() && rest.starts_with(BYTE_ORDER_MARK) {
            return Ok(BYTE_ORDER_MARK.len());
        }
        if before.ends_with(b"\r") && rest.starts_with(b"\n") {
            return Ok(1);
        }
        let end = rest.iter().position(|byte| matches!(byte, b'\n' | b'\r'));
        let what = || format!("the line at byte {} of file {}", self.at.position, self.file.path);
        match end.map(|end| str::from_utf8(&rest[..end])) {
            _ if self.at.is_skipping => {}
            None if rest.len() <= LINE_BYTES_MAX => return Ok(0),
            None => batch.bad(&what(), &format!("it has more than {LINE_BYTES_MAX} bytes"))?,
            Some(Err(_)) => batch.bad(&what(), "it is not UTF-8, so save the file as UTF-8")?,
            Some(Ok(line)) => batch.push(Record::new(self.file.topic.clone(), Data::default(), Data::string(line)))?,
        }
        self.at.is_skipping = end.is_none();
        Ok(end.map_or(rest.len(), |end| end + if rest[end..].starts_with(b"\r\n") { 2 } else { 1 }))
    }
}

impl Source for Follower {
    fn read<'a>(&'a mut self, batch: &'a mut Batch<'_>) -> Work<'a, ()> {
        Box::pin(async move {
            let (part, known) = self.read_part().await?;
            let mut used = known;
            for _ in 0..self.file.batch_lines {
                let (before, rest) = part.bytes.split_at(used);
                let count = self.take_line(before, rest, batch)?;
                used += count;
                self.at.position += count as u64;
                if count == 0 || batch.is_full() {
                    break;
                }
            }
            self.at.checksum = Some(checksum(&part.bytes[..used]));
            let (is_idle, lag_bytes) = (used == known, part.file_bytes.saturating_sub(self.at.position));
            self.io.status(|status| {
                status.lag_bytes = Some(lag_bytes);
                status.activity = (is_idle && lag_bytes > 0).then(|| "waits for the end of the file's last line".to_owned());
            });
            if is_idle { self.io.sleep(IDLE_TIME).await } else { Ok(()) }
        })
    }

    fn position(&self) -> Json {
        json!(self.at)
    }

    fn confirm(&mut self) -> Work<'_, ()> {
        Box::pin(async { Ok(()) })
    }
}
