//! `ottla produce`: writes lines of standard input to a topic, one record per line.
//!
//! With `--transactional-id`, `ottla produce` writes all lines in one transaction, so consumers with `read_committed` see all or
//! none. With `--transaction-records N`, it commits after every N records instead, which suits long input.

mod lines;

use super::names::TopicName;
use super::output::{Cell, Format, Report, Section};
use super::{Failed, Print, Reach, chosen_partitions};
use crate::client::producer::{self, Producer, Settings, Transactional};
use crate::signals::Stop;
pub use lines::produce_lines;
use ottla_core::record::Draft;
use std::process::ExitCode;
use std::time::Duration;

/// Ctrl-C also ends the program that writes the input. So the end of the input may come shortly before the signal.
const SIGNAL_DELAY: Duration = Duration::from_millis(50);

pub(super) const EXAMPLES: &str = "\
Examples:
  echo 'hello' | ottla produce orders
  echo 'alice:paid' | ottla produce orders --key-separator :
  echo 'alice:NULL' | ottla produce orders --key-separator : --null-marker NULL   # deletes the key from a compacted topic
  echo 'all or nothing' | ottla produce orders --transactional-id import
  seq 1000 | ottla produce --bootstrap-server 127.0.0.1:9092 --topic orders";

/// The command line of `ottla produce`.
#[derive(Debug, clap::Args)]
pub struct Produce {
    #[command(flatten)]
    topic: TopicName,
    /// Write to this partition only.
    #[arg(long, value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// Split each input line into key and value at the first occurrence of this text. A line without the text becomes a record
    /// without a key.
    #[arg(long, value_name = "TEXT")]
    key_separator: Option<String>,
    /// If a key or value in the input equals this text, send null instead. In a compacted topic, a null value is a tombstone.
    #[arg(long, value_name = "TEXT")]
    null_marker: Option<String>,
    /// The producer's acks setting: which replicas must have a record before the leader acknowledges it.
    #[arg(long, value_enum, default_value_t = Acks::All, allow_negative_numbers = true)]
    acks: Acks,
    /// Maximum number of records in a batch.
    #[arg(long, value_name = "RECORDS", default_value_t = 500, value_parser = clap::value_parser!(u32).range(1..))]
    batch: u32,
    /// Write all records in one transaction, with this transactional.id. The command commits when the input ends, and aborts if
    /// you press Ctrl-C. If an earlier run with the same id left a transaction open, the broker aborts that transaction.
    #[arg(long, value_name = "ID", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    transactional_id: Option<String>,
    /// Commit the transaction after this many records, and begin a new one. Requires --transactional-id.
    #[arg(long, value_name = "RECORDS", requires = "transactional_id", value_parser = clap::value_parser!(u64).range(1..))]
    transaction_records: Option<u64>,
    /// The broker aborts a transaction that takes longer than this many milliseconds.
    #[arg(long, value_name = "MS", requires = "transactional_id", default_value_t = 60_000, value_parser = clap::value_parser!(i32).range(1..))]
    transaction_timeout_ms: i32,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    print: Print,
}

/// Which replicas must have a record before the leader acknowledges it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, clap::ValueEnum)]
enum Acks {
    /// The producer does not wait for an acknowledgement.
    #[value(name = "0")]
    None,
    /// The leader acknowledges a record without waiting for the followers.
    #[value(name = "1")]
    Leader,
    /// The leader acknowledges a record after a majority of the partition's voting replicas has fsynced it.
    #[value(name = "all", alias = "-1")]
    All,
}

impl Produce {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        let acks = match self.acks {
            Acks::None => producer::Acks::None,
            Acks::Leader => producer::Acks::Leader,
            Acks::All => producer::Acks::All,
        };
        let transactional =
            self.transactional_id.as_ref().map(|id| Transactional { id: id.into(), timeout_ms: self.transaction_timeout_ms });
        let (topic, settings) =
            (self.topic.as_str(), Settings { acks, batch_records: self.batch, transactional, ..Settings::default() });
        if self.transactional_id.is_some() && self.acks != Acks::All {
            return Err(Failed("a transaction needs --acks all".to_owned()));
        }
        let mut client = self.reach.client();
        if self.partition.is_some() {
            chosen_partitions(&mut client, topic, self.partition)?;
        }
        let mut producer = Producer::start(client, settings, &[topic])?;
        // Without a transaction, a signal ends the program at once.
        let stop = if self.transactional_id.is_some() { Stop::on_signals().map_err(Failed)? } else { Stop::default() };
        let mut records = 0;
        let outcome = produce_lines(&mut producer, &stop, |producer, line| {
            let (key, value) = match &self.key_separator {
                Some(separator) => split(line, separator.as_bytes()),
                None => (None, line),
            };
            let known = |part: &&[u8]| self.null_marker.as_ref().is_none_or(|null| null.as_bytes() != *part);
            let record = Draft { key: key.filter(known), value: Some(value).filter(known), ..Draft::default() };
            producer.add_now(topic, self.partition, &record)?;
            records += 1;
            if self.transaction_records.is_some_and(|every| records % every == 0) {
                producer.commit()?;
            }
            Ok(())
        });
        let outcome = outcome.and_then(|()| {
            if self.transactional_id.is_some() {
                std::thread::sleep(SIGNAL_DELAY);
            }
            if stop.signal().is_some() {
                Err(Failed("stopped at the end of the input".to_owned()))
            } else {
                Ok(producer.commit()?)
            }
        });
        if let Err(failure) = outcome {
            // If the abort fails, the timeout ends the transaction.
            let is_aborted = producer.abort().is_ok();
            let Some(signal) = stop.signal() else { return Err(failure) };
            let end = if is_aborted { "is aborted" } else { "ends after --transaction-timeout-ms" };
            eprintln!("Stopped before the end of the input. The transaction {end}.");
            return Ok(ExitCode::from(signal.exit_code()));
        }
        if producer.written().is_empty() && self.print.output == Format::Table {
            eprintln!("No records: standard input is empty.");
            return Ok(ExitCode::SUCCESS);
        }
        self.print.report(&report(&producer))?;
        Ok(ExitCode::SUCCESS)
    }
}

fn report(producer: &Producer) -> Report {
    let mut section = Section::new("written", &["partition", "records", "first offset", "last offset"]);
    let known = |offset: Option<i64>| offset.map_or(Cell::None, Cell::from);
    for (at, written) in producer.written() {
        section.row(vec![at.partition.into(), written.records.into(), known(written.offset_first), known(written.offset_last)]);
    }
    let mut report = Report::default();
    report.add(section);
    report
}

/// Key and value around the first separator.
fn split<'a>(line: &'a [u8], separator: &[u8]) -> (Option<&'a [u8]>, &'a [u8]) {
    let at = (0..line.len()).find(|at| !separator.is_empty() && line[*at..].starts_with(separator));
    at.map_or((None, line), |at| (Some(&line[..at]), &line[at + separator.len()..]))
}

#[cfg(test)]
mod tests {
    use super::split;

    #[test]
    fn lines_are_split_at_the_first_separator() {
        assert_eq!(split(b"k:v:w", b":"), (Some(&b"k"[..]), &b"v:w"[..]));
        assert_eq!(split(b":v", b":"), (Some(&b""[..]), &b"v"[..]));
        assert_eq!(split(b"value", b":"), (None, &b"value"[..]));
        assert_eq!(split(b"value", b""), (None, &b"value"[..]));
    }
}
