//! [`Export`]: streams the results of a record search as a file of JSON lines or CSV. It shortens no record, and does not collect
//! the file in memory.
//!
//! An export in JSON lines keeps every byte, so a `POST` request can produce the records again. CSV has the decoded text, for
//! spreadsheets. If an export fails, the server has already sent the HTTP status. So the last line of the file says that it is
//! incomplete.

use super::decoding::Decoding;
use super::hit::Hit;
use super::output::{End, Output, Progress, TOO_OLD};
use crate::decode::{Decoded, Format};
use crate::http::limits::PIECE_BYTES_MAX;
use crate::http::{Gone, Refusal, Sink};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use std::io::{self, BufWriter, Write};

/// The format of an export.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Table {
    JsonLines,
    Csv,
}

impl Table {
    /// The format with this extension; `None` for events.
    pub fn chosen(name: Option<&str>) -> Result<Option<Table>, Refusal> {
        let Some(name) = name else { return Ok(None) };
        let table = [Table::JsonLines, Table::Csv].into_iter().find(|table| table.extension() == name);
        table.map(Some).ok_or_else(|| Refusal::invalid(format!("The parameter format is \"{name}\". It must be jsonl or csv.")))
    }

    /// The end of the file's name.
    pub fn extension(self) -> &'static str {
        match self {
            Table::JsonLines => "jsonl",
            Table::Csv => "csv",
        }
    }

    /// The media type.
    pub fn content_type(self) -> &'static str {
        match self {
            Table::JsonLines => "application/x-ndjson",
            Table::Csv => "text/csv; charset=utf-8",
        }
    }
}

struct Stream<'a>(&'a mut Sink);

impl Write for Stream<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.send(bytes).map(|()| bytes.len()).map_err(|Gone| io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The file of one search.
pub struct Export<'a> {
    file: BufWriter<Stream<'a>>,
    table: Table,
}

impl<'a> Export<'a> {
    /// Begins the file.
    pub fn new(sink: &'a mut Sink, table: Table) -> Export<'a> {
        if table == Table::Csv {
            let _ = sink.send("partition,offset,timestamp,key,value,headers,key_format,value_format\r\n");
        }
        Export { file: BufWriter::with_capacity(PIECE_BYTES_MAX, Stream(sink)), table }
    }

    fn line(&mut self, hit: &Hit, decoding: &mut Decoding) -> io::Result<()> {
        let (file, record) = (&mut self.file, hit.record());
        write!(file, r#"{{"partition":{},"offset":"{}","timestamp":{},"#, hit.partition, hit.offset, hit.timestamp)?;
        pair(file, record.key, record.value)?;
        file.write_all(br#","headers":["#)?;
        for (number, (key, value)) in record.headers.enumerate() {
            file.write_all(if number == 0 { b"{" } else { b",{" })?;
            pair(file, Some(key), value)?;
            file.write_all(b"}")?;
        }
        file.write_all(b"]")?;
        if let Some(json) = decoding.decoder.layout.and_then(|layout| layout.unpack(record.key, record.value)) {
            write!(file, r#","decoded":{{"key":{},"value":{}}}"#, json.key, json.value.as_deref().unwrap_or("null"))?;
        }
        by_schema(file, decoding.by_schema(record.key, record.value))?;
        file.write_all(b"}\n")
    }

    fn row(&mut self, hit: &Hit, decoding: &mut Decoding) -> io::Result<()> {
        let (file, record) = (&mut self.file, hit.record());
        write!(file, "{},{},{},", hit.partition, hit.offset, hit.timestamp)?;
        let mut parts = decoding.shown(record.key, record.value);
        // A row has no place for a note.
        for (part, bytes) in parts.iter_mut().zip([record.key, record.value]) {
            if part.as_ref().is_some_and(|part| part.is_doubtful) {
                *part = bytes.map(|bytes| Decoded::of(bytes, Some(Format::Hex)));
            }
        }
        for part in &parts {
            if let Some(part) = part {
                cell(file, &part.text(usize::MAX))?;
            }
            file.write_all(b",")?;
        }
        let mut headers = String::new();
        for (key, value) in record.headers {
            headers += if headers.is_empty() { "" } else { "\n" };
            headers +=
                &format!("{}={}", String::from_utf8_lossy(key), Decoded::of(value.unwrap_or_default(), None).text(usize::MAX));
        }
        cell(file, &headers)?;
        let [key, value] = parts.map(|part| part.map_or("null", |part| part.format.name()));
        write!(file, ",{key},{value}\r\n")
    }
}

impl Output for Export<'_> {
    fn hit(&mut self, hit: Hit, decoding: &mut Decoding) -> Result<(), Gone> {
        match (hit.marker, self.table) {
            (Some(_), _) => Ok(()),
            (None, Table::JsonLines) => self.line(&hit, decoding).map_err(|_| Gone),
            (None, Table::Csv) => self.row(&hit, decoding).map_err(|_| Gone),
        }
    }

    fn progress(&mut self, _: &Progress) -> Result<(), Gone> {
        self.file.flush().map_err(|_| Gone)
    }

    fn end(&mut self, end: End, progress: &Progress, _: Option<String>) {
        let mut sentences = progress.gaps.clone();
        match end.or_lost_login(self.file.get_ref().0) {
            End::Limit | End::RangeRead => {}
            End::Cancelled => sentences.push(TOO_OLD.to_owned()),
            End::Budget(sentence) | End::Failed(Refusal { message: sentence, .. }) => sentences.push(sentence),
        }
        let (file, message) = (&mut self.file, sentences.join(" "));
        let written = match self.table {
            Table::JsonLines | Table::Csv if sentences.is_empty() => Ok(()),
            Table::JsonLines => writeln!(file, "{}", json!({"error": "INCOMPLETE", "message": message})),
            Table::Csv => {
                write!(file, "INCOMPLETE,,,,").and_then(|()| cell(file, &message)).and_then(|()| write!(file, ",,,\r\n"))
            }
        };
        let _ = written.and_then(|()| file.flush());
    }

    fn is_gone(&self) -> bool {
        self.file.get_ref().0.is_gone()
    }
}

/// The members `key` and `value`: a string, `{"base64": "…"}` for other bytes, or null.
fn pair(file: &mut impl Write, key: Option<&[u8]>, value: Option<&[u8]>) -> io::Result<()> {
    for (name, bytes) in [(r#""key":"#, key), (r#","value":"#, value)] {
        file.write_all(name.as_bytes())?;
        match bytes.map(|bytes| str::from_utf8(bytes).map_err(|_| bytes)).transpose() {
            Ok(text) => serde_json::to_writer(&mut *file, &text)?,
            Err(bytes) => write!(file, r#"{{"base64":"{}"}}"#, STANDARD.encode(bytes))?,
        }
    }
    Ok(())
}

/// The member `decoded`, with the parts that a schema has decoded, if there are any.
fn by_schema(file: &mut impl Write, parts: [Option<Decoded<'_>>; 2]) -> io::Result<()> {
    let mut is_first = true;
    for (name, part) in ["key", "value"].into_iter().zip(parts) {
        let Some(part) = part.filter(|part| part.fault.is_none() && !part.is_doubtful) else { continue };
        write!(file, r#"{}"{name}":"#, if is_first { r#","decoded":{"# } else { "," })?;
        is_first = false;
        if part.format == Format::Json {
            file.write_all(part.content())?;
        } else {
            serde_json::to_writer(&mut *file, &part.text(usize::MAX))?;
        }
    }
    file.write_all(if is_first { b"" } else { b"}" })
}

/// Quotes a text, and puts an apostrophe wherever a spreadsheet could see the start of a formula. One that splits at semicolons or
/// tabs ignores our quotes, so its cells also start after those, and after line breaks. Source: OWASP, "CSV Injection".
fn cell(file: &mut impl Write, text: &str) -> io::Result<()> {
    file.write_all(if text.starts_with(['\t', '\r', '\n']) { b"\"'" } else { b"\"" })?;
    for piece in text.split_inclusive([';', '\t', '\r', '\n']) {
        let start = piece.trim_start_matches(|letter: char| letter.is_whitespace() || letter == '"');
        if start.starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']) {
            file.write_all(b"'")?;
        }
        quoted(file, piece)?;
    }
    file.write_all(b"\"")
}

fn quoted(file: &mut impl Write, text: &str) -> io::Result<()> {
    for piece in text.split_inclusive('"') {
        file.write_all(piece.as_bytes())?;
        file.write_all(if piece.ends_with('"') { b"\"" } else { b"" })?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::Body;

    #[test]
    fn every_beginning_of_a_formula_is_guarded() {
        for text in ["=1", "+1", "-1", "@A", " =1", "\t1", "\r1", "＝1"] {
            assert_eq!(written(text), format!("\"'{text}\""));
        }
    }

    #[test]
    fn an_export_that_the_broker_ends_says_so() {
        let (mut sink, Body::Pieces(mut pieces)) = Sink::new() else { panic!("a sink sends pieces") };
        Export::new(&mut sink, Table::JsonLines).end(End::Cancelled, &Progress::default(), None);
        assert!(pieces.try_recv().is_ok_and(|line| line.starts_with(br#"{"error":"INCOMPLETE""#)));
    }

    #[test]
    fn a_formula_after_another_separator_is_guarded() {
        assert_eq!(written("a;=1+1;b\n=2+2;\t @A;\"-1"), "\"a;'=1+1;b\n'=2+2;\t' @A;'\"\"-1\"");
        assert_eq!(written("a=1;b,-2"), "\"a=1;b,-2\"");
    }

    fn written(text: &str) -> String {
        let mut file = Vec::new();
        cell(&mut file, text).expect("in memory");
        String::from_utf8(file).expect("UTF-8")
    }
}
