//! `ottla consume`: prints the records of a topic, with or without a consumer group.
//!
//! Without a consumer group, `ottla consume` starts where `--from` says and commits no offsets. With `--group`, the group assigns
//! it partitions, and it continues at the committed offsets.

mod decoding;
mod session;
mod subscription;

use super::names::TopicName;
use super::output::{Cell, Format, object};
use super::schema::{RegistrySearch, RegistryUrls};
use super::{Failed, Print, Reach};
use crate::client::{Client, Committed, EARLIEST, Found, LATEST, OutOfRange, Reader, TopicPartition};
use crate::decode::Decoded;
use crate::signals::Stop;
use decoding::Decoding;
use ottla_core::protocol::Text;
pub use session::{End, Limits, Session};
use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::time::Duration;
pub use subscription::{Subscription, Topics};

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla consume orders --max-messages 3
  ottla consume --bootstrap-server 127.0.0.1:9092 --topic orders --from-beginning --max-messages 3
  ottla consume orders --partition 0 --offset 1 --timeout-ms 1000 --output json
  ottla consume orders --decode --max-messages 3          # shows Avro and Protobuf as JSON, and other binary values as hex
  ottla consume orders --isolation read_committed --timeout-ms 1000
  ottla consume orders --group billing --max-messages 1   # the next call continues after this record";

/// The fields of a record in JSON. The last four need `--decode`.
const COLUMNS: [&str; 9] =
    ["partition", "offset", "timestamp", "key", "value", "key_format", "key_note", "value_format", "value_note"];

/// The offset at which to start.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum From {
    /// The first record of each partition.
    Earliest,
    /// The end of each partition: new records only.
    Latest,
    /// This offset, in each partition.
    Offset(i64),
}

impl std::str::FromStr for From {
    type Err = String;
    fn from_str(text: &str) -> Result<From, String> {
        match text {
            "earliest" => Ok(From::Earliest),
            "latest" => Ok(From::Latest),
            number => match number.parse() {
                Ok(offset) if offset >= 0 => Ok(From::Offset(offset)),
                Ok(_) | Err(_) => Err("expected earliest, latest or an offset from 0".to_owned()),
            },
        }
    }
}

/// The command line of `ottla consume`.
#[derive(Debug, clap::Args)]
pub struct Consume {
    #[command(flatten)]
    topic: TopicName,
    /// Consume as a member of this consumer group. The command starts at the group's committed offsets, and commits the offsets
    /// of the records that it prints.
    #[arg(long, value_name = "GROUP", conflicts_with = "partition")]
    group: Option<String>,
    /// Read this partition only.
    #[arg(long, value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// Where to start reading: `earliest`, `latest` or an offset number. With --group, you can't give a number, and the option
    /// applies only to partitions without a committed offset.
    #[arg(long, visible_alias = "offset", default_value = "earliest")]
    from: From,
    /// Start at the earliest offset. This is already the default; the flag exists for compatibility with kafka-console-consumer.
    #[arg(long, conflicts_with = "from")]
    from_beginning: bool,
    /// The consumer's isolation.level. With `read_committed`, the command prints records of a transaction only after it commits.
    /// With `read_uncommitted`, it also prints records of open and aborted transactions.
    #[arg(long, visible_alias = "isolation-level", value_name = "LEVEL", default_value = "read_uncommitted", value_parser = ["read_committed", "read_uncommitted"])]
    isolation: String,
    /// Stop after this many records.
    #[arg(long, value_name = "RECORDS")]
    max_messages: Option<u64>,
    /// Stop when no record arrives for this many milliseconds. Without this option, wait for new records until Ctrl-C.
    #[arg(long, value_name = "MS")]
    timeout_ms: Option<u64>,
    /// Print each record's key, then this text, then its value. A missing key appears as `null`.
    #[arg(long, value_name = "TEXT")]
    key_separator: Option<String>,
    /// Decode keys and values as the web console does: records with a schema id and records of internal topics appear as JSON,
    /// and other binary data as hex. The schemas come from --registry. To force one format for all values, use --decode=json,
    /// --decode=text or --decode=hex. With --output json, each record also names the formats of its key and value.
    #[arg(long, value_name = "FORMAT", num_args = 0..=1, require_equals = true, default_missing_value = "auto", value_parser = ["auto", "json", "text", "hex"])]
    decode: Option<String>,
    #[command(flatten)]
    registry: RegistryUrls,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    print: Print,
}

impl Consume {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        if self.max_messages == Some(0) {
            return Ok(ExitCode::SUCCESS);
        }
        let mut decoding = self.decode.as_deref().map(|format| self.decoding(format)).transpose()?;
        let mut session = match &self.group {
            Some(group) => self.join(group)?,
            None => self.read_alone()?,
        };
        let limits = Limits { records: self.max_messages, idle: self.timeout_ms.map(Duration::from_millis) };
        let end = session.run(&limits, |found, output| {
            self.write(output, found, decoding.as_mut());
            Ok(())
        })?;
        if let End::Stopped(signal) = end {
            return Ok(ExitCode::from(signal.exit_code()));
        }
        if session.count == 0 {
            eprintln!("No records.");
        }
        Ok(ExitCode::SUCCESS)
    }

    fn decoding(&self, format: &str) -> Result<Decoding, Failed> {
        let patience = self.reach.patience().min(decoding::PATIENCE_MAX);
        let (file, servers) = (self.reach.config.file(), self.reach.servers());
        let named = self.registry.client(&file, &servers, patience)?;
        Ok(Decoding::new(self.topic.as_str(), format, named, RegistrySearch { file, servers, patience }))
    }

    fn join(&self, group: &str) -> Result<Session, Failed> {
        let start = match self.start() {
            From::Earliest => EARLIEST,
            From::Latest => LATEST,
            From::Offset(offset) => {
                return Err(Failed(format!(
                    "a group continues at its committed offsets, not at --from {offset}; `ottla group reset` changes them"
                )));
            }
        };
        let mut client = self.reach.client();
        client.persist(|client| client.partitions(self.topic.as_str()))?;
        // Up to here, a signal ends the program at once: there is no group to leave.
        let stop = Stop::on_signals().map_err(Failed)?;
        let client = client.until(stop.clone());
        let topics = Topics::Named(BTreeSet::from([Text::from(self.topic.as_str())]));
        let subscription = Subscription::new(group, topics, start);
        Ok(Session::new(client, self.reader(OutOfRange::ContinueAt(start)), Some(subscription), stop))
    }

    fn read_alone(&self) -> Result<Session, Failed> {
        let mut client = self.reach.client();
        let mut reader = self.reader(OutOfRange::Fail);
        reader.assign(self.find_positions(&mut client)?);
        Ok(Session::new(client, reader, None, Stop::default()))
    }

    fn reader(&self, out_of_range: OutOfRange) -> Reader {
        let reader = Reader::new(out_of_range);
        if self.isolation == "read_committed" { reader.committed_only() } else { reader }
    }

    fn find_positions(&self, client: &mut Client) -> Result<BTreeMap<TopicPartition, Committed>, Failed> {
        let topic = Text::from(self.topic.as_str());
        let chosen = super::chosen_partitions(client, &topic, self.partition)?.into_iter();
        let chosen: BTreeSet<TopicPartition> = chosen.map(|number| TopicPartition::new(&topic, number)).collect();
        let at = |offset| Committed { offset, leader_epoch: -1 };
        let time = match self.start() {
            From::Offset(offset) => return Ok(chosen.into_iter().map(|partition| (partition, at(offset))).collect()),
            From::Earliest => EARLIEST,
            From::Latest => LATEST,
        };
        let offsets = client.log_offsets(&chosen, time)?;
        offsets.into_iter().map(|(partition, offset)| Ok((partition, at(offset?)))).collect()
    }

    fn start(&self) -> From {
        if self.from_beginning { From::Earliest } else { self.from }
    }

    fn write(&self, output: &mut Vec<u8>, found: &Found<'_>, decoding: Option<&mut Decoding>) {
        let (key, value) = (found.record.key, found.record.value);
        let shows_key = self.key_separator.is_some() || self.print.output == Format::Json;
        let decoded = decoding.map(|decoding| decoding.decode(found, shows_key));
        let texts = decoded.as_ref().map(|parts| parts.each_ref().map(|part| part.as_ref().map(|part| part.text(usize::MAX))));
        let [key, value] =
            texts.as_ref().map_or([key, value], |texts| texts.each_ref().map(|text| text.as_deref().map(str::as_bytes)));
        match self.print.output {
            Format::Json => {
                let text = |bytes: Option<&[u8]>| {
                    bytes.map_or(Cell::None, |bytes| Cell::Text(String::from_utf8_lossy(bytes).into_owned()))
                };
                let mut row =
                    vec![found.at.partition.into(), found.offset.into(), found.timestamp.into(), text(key), text(value)];
                row.extend(decoded.iter().flatten().flat_map(|part| remarks(part.as_ref())));
                output.extend_from_slice(object(&COLUMNS[..row.len()], &row).as_bytes());
            }
            Format::Table => {
                if let Some(separator) = &self.key_separator {
                    output.extend_from_slice(key.unwrap_or(b"null"));
                    output.extend_from_slice(separator.as_bytes());
                }
                output.extend_from_slice(value.unwrap_or(b"null"));
            }
        }
        output.push(b'\n');
    }
}

/// The format of a key or value, and the decoder's note.
fn remarks(part: Option<&Decoded<'_>>) -> [Cell; 2] {
    let texts = [part.map(|part| part.format.name().to_owned()), part.and_then(|part| part.note.clone())];
    texts.map(|text| text.map_or(Cell::None, Cell::Text))
}

#[cfg(test)]
mod tests {
    use super::From;

    #[test]
    fn from_takes_earliest_latest_or_an_offset() {
        assert_eq!("earliest".parse(), Ok(From::Earliest));
        assert_eq!("latest".parse(), Ok(From::Latest));
        assert_eq!("17".parse(), Ok(From::Offset(17)));
        assert!("-1".parse::<From>().is_err());
        assert!("first".parse::<From>().is_err());
    }
}
