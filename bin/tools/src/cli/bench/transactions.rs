//! `ottla bench transactions`: measures how many transactions per second producers can commit.

use super::super::{Failed, Print, Reach};
use super::Measure;
use super::figures::Figures;
use super::topic::NewTopic;
use crate::client::producer::{Producer, Settings, Transactional};
use ottla_core::record::Draft;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// The broker aborts a transaction that takes longer.
const TIMEOUT_MS: i32 = 60_000;

/// Measures transactions.
#[derive(Debug, clap::Args)]
pub struct Transactions {
    #[command(flatten)]
    reach: Reach,
    /// The topic to write to. The benchmark creates it if it does not exist.
    #[arg(long, default_value = "bench-transactions")]
    topic: String,
    /// Number of partitions, used only if the benchmark creates the topic.
    #[arg(long, default_value_t = 1)]
    partitions: i32,
    /// Replication factor, used only if the benchmark creates the topic; -1 means the broker's default.replication.factor.
    #[arg(long, default_value_t = -1, allow_hyphen_values = true)]
    replication_factor: i16,
    /// Number of producers, each with its own transactional id and thread.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1024))]
    producers: u32,
    /// Number of records per transaction, spread over all partitions.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    records: u32,
    /// Size of a record's value in bytes.
    #[arg(long, default_value_t = 100)]
    record_bytes: usize,
    #[command(flatten)]
    measure: Measure,
    #[command(flatten)]
    print: Print,
}

impl Transactions {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        let wanted = NewTopic { name: &self.topic, partitions: self.partitions, replication_factor: self.replication_factor };
        wanted.leaders(&mut self.reach.client())?;
        let mut producers = Vec::new();
        for number in 0..self.producers {
            let id = format!("{}-{number}", self.topic);
            let transactional = Some(Transactional { id: id.into(), timeout_ms: TIMEOUT_MS });
            let settings = Settings { batch_records: self.records, transactional, ..Settings::default() };
            producers.push(Producer::start(self.reach.client(), settings, &[&self.topic])?);
        }
        let start = Instant::now() + Duration::from_millis(50);
        let (from, until) = self.measure.span(start);
        let value = vec![b'x'; self.record_bytes];
        let (records, bytes) = (u64::from(self.records), u64::from(self.records) * value.len() as u64);
        let mut threads = Vec::new();
        for mut producer in producers {
            let (topic, value) = (self.topic.clone(), value.clone());
            threads.push(std::thread::spawn(move || {
                let mut figures = Figures::default();
                loop {
                    let begun = Instant::now();
                    if begun >= until {
                        return Ok(figures);
                    }
                    transact(&mut producer, &topic, records, &value).map_err(|Failed(why)| why)?;
                    let now = Instant::now();
                    if now >= from && now < until {
                        figures.count(records, bytes, now - begun);
                    }
                }
            }));
        }
        let load = format!("{records} x {} B in a transaction, {} producers", self.record_bytes, self.producers);
        self.measure.report(&load, None, from, threads, &self.print)
    }
}

fn transact(producer: &mut Producer, topic: &str, records: u64, value: &[u8]) -> Result<(), Failed> {
    for number in 0..records {
        let key = number.to_le_bytes();
        // A single record goes to one partition after the other.
        let key = (records > 1).then_some(&key[..]);
        producer.add_now(topic, None, &Draft { key, value: Some(value), ..Draft::default() })?;
    }
    Ok(producer.commit()?)
}
