//! `FileStreamSink`: a string is written as it is, and any other value as JSON.

use super::FILE;
use crate::{Access, Findings, Io, Keeping, Outcome, Sink, SinkConnector, SinkRecord, Swap, Work, limits};
use ottla_connect_data::{Data, Settings, json};

pub(super) fn build(settings: &mut Settings) -> Box<dyn SinkConnector> {
    Box::new(FileSink { path: settings.required(FILE, "the path of the file to write") })
}

struct FileSink {
    path: String,
}

impl SinkConnector for FileSink {
    fn check<'a>(&'a self, io: &'a Io, findings: &'a mut Findings) -> Work<'a, ()> {
        if let Err(error) = io.check_file(&self.path, Access::Write) {
            findings.problem(FILE, error.to_string());
        }
        Box::pin(async { Ok(()) })
    }

    fn open<'a>(&'a self, io: &'a Io) -> Work<'a, Box<dyn Sink>> {
        Box::pin(async move {
            let length = io.read_file(&self.path, 0, 0).await?.map_or(0, |part| part.file_bytes);
            let last = io.read_file(&self.path, length.saturating_sub(1), 1).await?.and_then(|part| part.bytes.first().copied());
            // A crash may have cut the last line. Its repetition must get a line of its own.
            io.append_file(&self.path, if last.is_some_and(|byte| byte != b'\n') { b"\n" } else { b"" }).await?;
            Ok(Box::new(Appender { io: io.clone(), path: self.path.clone() }) as Box<dyn Sink>)
        })
    }

    fn keeping(&self) -> Keeping {
        Keeping::Nowhere
    }

    fn batch_records(&self) -> usize {
        limits::BATCH_RECORDS_MAX
    }
}

struct Appender {
    io: Io,
    path: String,
}

impl Sink for Appender {
    fn checkpoint(&mut self) -> Work<'_, Option<String>> {
        Box::pin(async { Ok(None) })
    }

    fn write<'a>(&'a mut self, records: &'a [SinkRecord], _: Swap<'a>) -> Work<'a, Outcome> {
        Box::pin(async move {
            let (mut lines, mut bad) = (Vec::new(), Vec::new());
            for (index, Data { schema, value }) in records.iter().map(|it| &it.record.value).enumerate() {
                if let Some(text) = value.as_str() {
                    lines.extend(text.as_bytes());
                } else if let Err(error) = json::write(&mut lines, schema.as_ref(), value, json::Style::default()) {
                    bad.push((index, error.to_string()));
                }
                lines.push(b'\n');
            }
            if !bad.is_empty() {
                return Ok(Outcome::Bad(bad));
            }
            if !lines.is_empty() {
                self.io.append_file(&self.path, &lines).await?;
            }
            Ok(Outcome::Written)
        })
    }
}
