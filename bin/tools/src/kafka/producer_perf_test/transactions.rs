//! Runs `kafka-producer-perf-test` with a transactional producer. The tool sends one batch at a time, and commits whenever the
//! transaction has lasted for the configured duration.
//!
//! As in Kafka's tool, the reported latencies cover only the sending of batches, not the commits of transactions. The time for
//! commits does lower the reported throughput.

use super::{Load, Part, ProducerPerfTest};
use crate::cli::Failed;
use crate::client::Client;
use crate::client::producer::{Acks, Producer, Settings, Transactional};
use ottla_core::record::Draft;
use std::time::{Duration, Instant};

/// The broker aborts a transaction that takes longer than its commit interval and this.
const PATIENCE_MS: u64 = 60_000;

/// A producer that commits from time to time.
pub struct Transactions {
    producer: Producer,
    duration: Duration,
    began: Instant,
}

impl Transactions {
    /// Finds the coordinator and starts the producer.
    pub fn start(client: Client, load: &Load, id: &str, duration: Duration) -> Result<Transactions, Failed> {
        let timeout_ms = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX).saturating_add(PATIENCE_MS);
        let timeout_ms = i32::try_from(timeout_ms).unwrap_or(i32::MAX);
        let settings = Settings {
            acks: Acks::All,
            batch_records: u32::try_from(load.batch_records_max).unwrap_or(u32::MAX),
            codec: load.codec,
            transactional: Some(Transactional { id: id.into(), timeout_ms }),
        };
        let producer = Producer::start(client, settings, &[&load.topic])?;
        Ok(Transactions { producer, duration, began: Instant::now() })
    }

    /// Writes so many records, and prints the rates from time to time.
    pub fn measure(&mut self, test: &ProducerPerfTest, load: &Load, records: u64) -> Result<Part, Failed> {
        let (mut total, mut part) = (Part::default(), Part::default());
        let (start, interval) = (Instant::now(), Duration::from_millis(test.reporting_interval));
        let mut part_start = start;
        let mut payloads = load.payloads.iter().cycle();
        let mut written = 0;
        while written < records {
            if let Some(rate) = load.rate {
                let due = start + Duration::from_secs_f64(as_f64(written) / as_f64(rate));
                std::thread::sleep(due.saturating_duration_since(Instant::now()));
            }
            // As in Kafka's producer, the records that became due during the last request go together.
            let due = load.rate.map_or(0, |rate| start.elapsed().as_micros() * u128::from(rate) / 1_000_000);
            let due = u64::try_from(due).unwrap_or(u64::MAX).saturating_sub(written);
            let count = due.clamp(load.batch_records, load.batch_records_max).min(records - written);
            let (sent, mut bytes) = (Instant::now(), 0);
            for payload in payloads.by_ref().take(usize::try_from(count).unwrap_or(usize::MAX)) {
                self.producer.add_now(&load.topic, None, &Draft { value: Some(payload), ..Draft::default() })?;
                bytes += payload.len() as u64;
            }
            self.producer.flush()?;
            part.figures.count(count, bytes, sent.elapsed());
            written += count;
            if self.began.elapsed() >= self.duration || written == records {
                self.producer.commit()?;
                self.began = Instant::now();
            }
            if part_start.elapsed() >= interval || written == records {
                part.time = part_start.elapsed();
                if written < records {
                    part.print_interval()?;
                }
                total.add(&part);
                (part, part_start) = (Part::default(), Instant::now());
            }
        }
        Ok(total)
    }
}

#[expect(clippy::cast_precision_loss, reason = "rates are small")]
fn as_f64(records: u64) -> f64 {
    records as f64
}
