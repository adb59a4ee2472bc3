//! [`FIGURES`]: the metrics that a broker samples every second for the console's charts. The table says how to compute each one
//! from two successive readings.

use crate::disk::{Flushes, volume_of};
use crate::platform::{self, TICKS_PER_SECOND};
use ottla_core::protocol::ApiKey;
use ottla_net::{Glance, Timing};
use std::path::PathBuf;
use std::sync::PoisonError;
use std::time::Instant;

/// How several values become one: those of several seconds, or of several brokers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Combine {
    /// The mean over time, and the sum over brokers.
    Sum,
    /// The highest over time, so that a short peak stays visible, and the sum over brokers.
    Peak,
    /// The highest of all.
    Worst,
}

/// One figure.
#[derive(Debug)]
pub struct Figure {
    /// Its name in the API.
    pub name: &'static str,
    /// The unit of its values.
    pub unit: &'static str,
    /// How the values of several brokers become one.
    pub combine: Combine,
    how: How,
}

#[derive(Debug)]
enum How {
    /// The value itself.
    Level(fn(&Reading) -> Option<u64>),
    /// The growth of a counter per second.
    Rate(fn(&Reading) -> Option<u64>),
    /// The 99th percentile of the times between the two readings.
    P99(fn(&Reading) -> Option<&Timing>),
}

/// The counters of a broker at one moment.
#[derive(Debug)]
pub struct Reading {
    at: Instant,
    node: Glance,
    flushes: Timing,
    cpu_ticks: Option<u64>,
    resident_bytes: Option<u64>,
    free_bytes: Option<u64>,
}

const fn rate(name: &'static str, unit: &'static str, counter: fn(&Reading) -> Option<u64>) -> Figure {
    Figure { name, unit, combine: Combine::Sum, how: How::Rate(counter) }
}

const fn level(name: &'static str, unit: &'static str, combine: Combine, value: fn(&Reading) -> Option<u64>) -> Figure {
    Figure { name, unit, combine, how: How::Level(value) }
}

const fn p99(name: &'static str, times: fn(&Reading) -> Option<&Timing>) -> Figure {
    Figure { name, unit: "ms", combine: Combine::Worst, how: How::P99(times) }
}

/// All figures.
pub const FIGURES: [Figure; 22] = [
    rate("bytes_in", "bytes/s", |r| Some(r.node.traffic.bytes_in)),
    rate("bytes_out", "bytes/s", |r| Some(r.node.traffic.bytes_out)),
    rate("records_in", "1/s", |r| Some(r.node.traffic.records_in)),
    rate("requests", "1/s", |r| Some(r.node.clients.requests.values().sum())),
    rate("produce_requests", "1/s", |r| Some(r.requests(ApiKey::Produce))),
    rate("fetch_requests", "1/s", |r| Some(r.requests(ApiKey::Fetch))),
    p99("produce_p99_ms", |r| r.node.clients.times.get(&ApiKey::Produce)),
    p99("fsync_p99_ms", |r| Some(&r.flushes)),
    rate("fsyncs", "1/s", |r| Some(r.flushes.count())),
    level("connections", "count", Combine::Sum, |r| Some(r.node.clients.connections)),
    level("leaders", "count", Combine::Sum, |r| Some(r.node.replicas.leaders)),
    level("replicas", "count", Combine::Sum, |r| Some(r.node.replicas.replicas)),
    level("under_replicated", "count", Combine::Peak, |r| Some(r.node.replicas.under_replicated)),
    level("without_leader", "count", Combine::Worst, |r| Some(r.node.replicas.without_leader)),
    rate("elections", "1/s", |r| Some(r.node.elections_won)),
    rate("replication_bytes_in", "bytes/s", |r| Some(r.node.peers.bytes_in)),
    rate("replication_bytes_out", "bytes/s", |r| Some(r.node.peers.bytes_out)),
    level("log_bytes", "bytes", Combine::Sum, |r| Some(r.node.replicas.bytes)),
    level("disk_free_bytes", "bytes", Combine::Sum, |r| r.free_bytes),
    level("disk_queue", "count", Combine::Peak, |r| Some(r.node.disk_open)),
    rate("cpu_percent", "%", |r| Some(r.cpu_ticks? * 100 / u64::from(TICKS_PER_SECOND))),
    level("memory_bytes", "bytes", Combine::Sum, |r| r.resident_bytes),
];

impl Figure {
    /// Its value between two readings; `None` if it is unknown, or if nothing was timed.
    pub fn between(&self, before: &Reading, now: &Reading) -> Option<f64> {
        match self.how {
            How::Level(value) => Some(value(now)? as f64),
            How::Rate(counter) => {
                let seconds = now.at.duration_since(before.at).as_secs_f64().max(0.001);
                Some(counter(now)?.saturating_sub(counter(before)?) as f64 / seconds)
            }
            How::P99(times) => Some(times(now)?.since_us(times(before).unwrap_or(&Timing::default()), 990)? as f64 / 1000.0),
        }
    }
}

impl Reading {
    /// Adds the process and the fullest of the data folders to the node's sums.
    pub fn new(node: Glance, flushes: &Flushes, folders: &[PathBuf]) -> Reading {
        let usage = platform::usage();
        let flushes = flushes.lock().unwrap_or_else(PoisonError::into_inner).clone();
        Reading {
            at: Instant::now(),
            node,
            flushes,
            cpu_ticks: usage.cpu_ticks,
            resident_bytes: usage.resident_bytes,
            free_bytes: folders.iter().filter_map(|folder| Some(volume_of(folder)?.usable_bytes)).min(),
        }
    }

    fn requests(&self, api: ApiKey) -> u64 {
        self.node.clients.requests.iter().filter(|((key, _), _)| *key == api).map(|(_, count)| count).sum()
    }
}
