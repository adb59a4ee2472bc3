//! `ottla bench`: measures the throughput and latency of brokers.
//!
//! `ottla bench` encodes each batch once and pipelines its requests, so that it measures the broker and not a client library.
//! For comparison, `ottla bench null` runs a dummy broker without a log, which shows the highest throughput that this machine
//! allows. With `--rate` (open loop), the benchmark measures latency from the time at which it should have sent each request.
//! So a stall raises the latency of every request that it delays. Without `--rate` (closed loop), every connection keeps its
//! pipeline full.

mod consume;
mod cpu;
mod end_to_end;
mod figures;
mod load;
mod null;
mod null_fetch;
mod outage;
mod pipeline;
mod produce;
mod spread;
mod topic;
mod transactions;

use super::output::Report;
use super::{Failed, Print};
pub use figures::Figures;
pub use load::{Acks, frame, judge};
pub use pipeline::{Pipeline, Schedule};
use std::process::ExitCode;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla bench produce --seconds 5
  ottla bench consume --seconds 5";

/// How often a measurement looks whether its load has ended early.
const LOOK: Duration = Duration::from_millis(20);

/// A verb of `ottla bench`.
#[derive(Debug, clap::Subcommand)]
pub enum BenchCommand {
    /// Measure producer throughput and latency.
    ///
    /// The benchmark creates its topic if the topic does not exist. If you give a broker's process id with --pid, the benchmark
    /// also reports the broker's CPU time per request.
    #[command(
        after_help = "Examples:\n  ottla bench produce --acks all --in-flight 16 --seconds 5\n  ottla bench produce --rate 500 --record-bytes 100 --batch-bytes 100 --connections 4 --seconds 5"
    )]
    Produce(produce::Produce),
    /// Measure consumer throughput by reading a topic from beginning to end, repeatedly.
    #[command(after_help = "Example:\n  ottla bench consume --topic bench --fetch-bytes 65536 --seconds 5")]
    Consume(consume::Consume),
    /// Measure the time from sending a record until a waiting consumer receives it.
    #[command(after_help = "Example:\n  ottla bench end-to-end --rate 1000 --acks all --seconds 5")]
    EndToEnd(end_to_end::EndToEnd),
    /// Measure the longest time that a producer goes without an acknowledgement, for example during a leader failover.
    ///
    /// The command sends one record at a time, and retries immediately if a request fails. To measure failover time, kill or
    /// restart a broker while the command runs.
    #[command(after_help = "Examples:\n  ottla bench outage --seconds 5\n  ottla bench outage --until-acknowledged")]
    Outage(outage::Outage),
    /// Measure transactions per second.
    ///
    /// Each producer of the benchmark runs one transaction at a time: it writes records, commits, and begins the next
    /// transaction.
    #[command(after_help = "Example:\n  ottla bench transactions --producers 16 --records 1000 --partitions 10 --seconds 5")]
    Transactions(transactions::Transactions),
    /// Run a dummy broker that only stores and returns record batches. Its throughput is an upper bound for a real broker on
    /// this machine.
    ///
    /// This command starts a dummy broker and prints its address. To measure it, pass that address to
    /// `ottla bench produce --bootstrap-server`. With `--mode page-cache` or `--mode durable`, the dummy broker stores the
    /// produced batches, so `ottla bench consume` can read them. Press Ctrl-C to stop the dummy broker.
    #[command(after_help = "Example:\n  ottla bench null --port 9999 --mode durable --file null.dat")]
    Null(null::Null),
}

impl BenchCommand {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        match self {
            BenchCommand::Produce(produce) => produce.run(),
            BenchCommand::Consume(consume) => consume.run(),
            BenchCommand::EndToEnd(end_to_end) => end_to_end.run(),
            BenchCommand::Outage(outage) => outage.run(),
            BenchCommand::Transactions(transactions) => transactions.run(),
            BenchCommand::Null(null) => null.run(),
        }
    }
}

/// Options of every measurement.
#[derive(Debug, clap::Args)]
pub struct Measure {
    /// Duration of the measurement, in seconds.
    #[arg(long, value_name = "S", default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    seconds: u64,
    /// Run the benchmark for this many seconds before the measurement starts.
    #[arg(long, value_name = "S", default_value_t = 1, value_parser = clap::value_parser!(u64).range(0..=3_600))]
    warm_up: u64,
    /// Process ids of brokers on this machine, separated by commas. The benchmark reports the CPU time that these processes use.
    #[arg(long, value_name = "PID", value_delimiter = ',')]
    pid: Vec<u32>,
}

impl Measure {
    /// Start and end of the measurement, for a load that starts at `start`.
    fn span(&self, start: Instant) -> (Instant, Instant) {
        let from = start + Duration::from_secs(self.warm_up);
        (from, from + Duration::from_secs(self.seconds))
    }

    /// Measures the brokers' CPU time from `from` to the end, joins the threads of the load and prints their figures. `fsync` says when the
    /// server fsyncs the records.
    fn report(
        &self,
        load: &str,
        fsync: Option<&str>,
        from: Instant,
        threads: Vec<JoinHandle<Result<Figures, String>>>,
        print: &Print,
    ) -> Result<ExitCode, Failed> {
        std::thread::sleep(from.saturating_duration_since(Instant::now()));
        let is_over = self.warm_up > 0 && threads.iter().all(JoinHandle::is_finished);
        let before = cpu::seconds(&self.pid)?;
        let until = from + Duration::from_secs(self.seconds);
        while Instant::now() < until && !threads.iter().all(JoinHandle::is_finished) {
            std::thread::sleep(LOOK.min(until.saturating_duration_since(Instant::now())));
        }
        let seconds = from.elapsed();
        let used = cpu::seconds(&self.pid)? - before;
        let mut figures = Figures::default();
        for thread in threads {
            let one = thread.join().map_err(|_| Failed("a connection's thread panicked".to_owned()))?;
            figures.add(&one.map_err(Failed)?);
        }
        if is_over && figures.requests == 0 {
            return Err(Failed("the load ended during the warm-up, so nothing was measured; add --warm-up 0".to_owned()));
        }
        let mut report = Report::default();
        report.add(figures.section(load, fsync, seconds, (!self.pid.is_empty()).then_some(used)));
        print.report(&report)?;
        Ok(ExitCode::SUCCESS)
    }
}
