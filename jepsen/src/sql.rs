//! `jepsen sql`: kills three brokers and two SQL servers while queries run, and then checks that each input has counted once.
//!
//! `server` controls a SQL server, `faults` strikes, and `queries` has the statements, their input and the model of their results.

mod faults;
mod queries;
mod server;

use crate::Result;
use crate::cluster::{Cluster, PATIENCE};
use crate::dice::Dice;
use crate::lab::Lab;
use crate::run::Setup;
use crate::tool::{Doing, output, retry};
use clap::Args;
use faults::Faults;
use queries::{INPUT, PARTITIONS};
use server::Server;
use std::collections::BTreeMap;
use std::io::Write;
use std::process::{ExitCode, Stdio};
use std::time::{Duration, Instant};

const BROKERS: u32 = 3;
/// The input has a record after each such pause. So nearly each commit interval has a transaction.
const RECORD_PAUSE: Duration = Duration::from_millis(40);

/// The command line of `jepsen sql`.
#[derive(Args)]
pub struct Sql {
    /// Draw the input and the faults from this number. The default is a new one.
    #[arg(long)]
    seed: Option<u64>,
    /// Minutes of faults.
    #[arg(long, default_value_t = 1.0, value_parser = crate::minutes)]
    minutes: f64,
    /// Keep the logs, also if the test passes.
    #[arg(long)]
    keep: bool,
}

impl Sql {
    pub fn run(&self) -> Result<ExitCode> {
        Setup { brokers: BROKERS, bug: None, keep: self.keep, install: || Ok(()) }.run(|lab| self.run_in(lab))
    }

    fn run_in(&self, lab: &Lab) -> Result<ExitCode> {
        let seed = self.seed.unwrap_or_else(crate::fresh_seed);
        println!("seed {seed} (repeat the faults with --seed {seed})");
        // The times of the input are in 1970.
        let settings = [("default.replication.factor", "3"), ("log.retention.ms", "-1")];
        let cluster = Cluster::new(lab, BROKERS, &BTreeMap::from(settings.map(|(name, value)| (name.into(), value.into()))))?;
        cluster.heal().and_then(|()| cluster.wait_whole())?;
        let mut servers = [Server::start(&cluster, 1)?, Server::start(&cluster, 2)?];
        let verdict = self.strike(&cluster, &mut servers, seed).and_then(|records| judge(&cluster, records));
        let exits = servers.iter_mut().filter_map(|server| server.check().err());
        let exits = exits.chain(cluster.brokers.iter().flat_map(|broker| broker.take_findings()));
        let findings: Vec<String> = verdict.err().into_iter().chain(exits).collect();
        cluster.move_logs(&lab.folder);
        findings.iter().for_each(|finding| println!("FINDING: {finding}"));
        println!("{}", if findings.is_empty() { "PASSED" } else { "FAILED" });
        Ok(if findings.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }

    /// Returns the number of input records.
    fn strike(&self, cluster: &Cluster<'_>, servers: &mut [Server; 2], seed: u64) -> Result<usize> {
        // The server would create a compacted topic, but the check needs each update.
        let create = ["topic", "create", "COUNTS", "--partitions", &PARTITIONS.to_string()];
        output(&mut cluster.tool(&create, &cluster.bootstrap(), PATIENCE))?;
        queries::STATEMENTS.iter().try_for_each(|statement| retry(PATIENCE, || servers[0].execute(statement)))?;
        let end = Instant::now() + Duration::from_secs_f64(self.minutes * 60.0);
        let records = std::thread::scope(|scope| {
            let faults = scope.spawn(|| Faults { cluster, servers, dice: Dice::new(seed) }.run_until(end));
            let records = write_input(cluster, Dice::new(!seed), || faults.is_finished());
            faults.join().map_err(|_| "the thread of the faults has panicked")?.and(records)
        })?;
        cluster.heal().and_then(|()| cluster.wait_whole()).map(|()| records)
    }
}

fn write_input(cluster: &Cluster<'_>, mut dice: Dice, is_over: impl Fn() -> bool) -> Result<usize> {
    let mut command = cluster.tool(&["produce", INPUT, "--key-separator", ":"], &cluster.bootstrap(), PATIENCE);
    let mut producer =
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().doing("start a producer")?;
    let (mut pipe, mut records) = (producer.stdin.take().ok_or("the producer has no input")?, 0);
    while !is_over() && pipe.write_all(queries::input_line(records as u64, &mut dice).as_bytes()).is_ok() {
        records += 1;
        std::thread::sleep(RECORD_PAUSE);
    }
    drop(pipe);
    let done = producer.wait_with_output().doing("wait for the producer")?;
    done.status
        .success()
        .then_some(records)
        .ok_or_else(|| format!("the producer fails: {}", String::from_utf8_lossy(&done.stderr)))
}

fn judge(cluster: &Cluster<'_>, records: usize) -> Result<()> {
    let read = |topic: &str, options: &[&str]| {
        output(cluster.tool(&["consume", topic, "--timeout-ms", "1500"], &cluster.bootstrap(), PATIENCE).args(options))
    };
    let input = retry(PATIENCE, || {
        let partitions = (0..PARTITIONS).map(|number| read(INPUT, &["--partition", &number.to_string(), "--key-separator", ","]));
        let input = partitions.collect::<Result<Vec<_>>>()?;
        let found = input.concat().lines().count();
        if found == records { Ok(input) } else { Err(format!("topic {INPUT} has {found} records instead of {records}")) }
    })?;
    println!("{INPUT}: {records} records");
    for (topic, expected) in queries::results(&input) {
        let compare = || queries::compare(topic, &expected, &read(topic, &["--isolation", "read_committed"])?);
        retry(PATIENCE, compare)?;
        let aborted = read(topic, &[])?.lines().count().saturating_sub(expected.len());
        println!("{topic}: each of {} records once, beside {aborted} of aborted transactions", expected.len());
    }
    Ok(())
}
