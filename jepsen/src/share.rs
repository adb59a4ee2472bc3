//! `jepsen share`: real share consumers work off a queue under all faults of `jepsen run`.
//!
//! Each round has a new cluster. `clients` runs the producer and the workers, and `check` judges their events.

mod check;
mod clients;

use crate::broker::Broker;
use crate::cluster::{Cluster, PATIENCE};
use crate::dice::Dice;
use crate::draw::{self, Draw, Family};
use crate::figures::Figures;
use crate::lab::Lab;
use crate::run::Setup;
use crate::tool::{Doing, output, retry};
use crate::{Result, nemesis};
use check::{DELIVERY_LIMIT, History};
use clap::Args;
use clients::{Clients, GROUP, TOPIC};
use ottla_plan::Plan;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::SystemTime;

const DEAD_TOPIC: &str = "dead-jobs";
/// A lock expires before a worker's sleep ends.
const SETTINGS: [(&str, &str); 7] = [
    ("default.replication.factor", "3"),
    ("group.share.min.record.lock.duration.ms", "2000"),
    ("group.share.record.lock.duration.ms", "2000"),
    ("group.share.min.heartbeat.interval.ms", "500"),
    ("group.share.heartbeat.interval.ms", "500"),
    ("group.share.min.session.timeout.ms", "6000"),
    ("group.share.session.timeout.ms", "6000"),
];

/// The command line of `jepsen share`.
#[derive(Args)]
pub struct Share {
    /// Draw the jobs and the faults from this number. The default is a new one.
    #[arg(long)]
    seed: Option<u64>,
    /// Minutes of faults. The checks after each round take some seconds more.
    #[arg(long, default_value_t = 1.0, value_parser = crate::minutes)]
    minutes: f64,
    /// Draw only these faults, with commas between them. The default is all.
    #[arg(long, value_delimiter = ',')]
    faults: Vec<Family>,
    /// Run brokers with this deliberate bug, to see the test fail.
    #[arg(long, value_name = "NUMBER")]
    bug: Option<u32>,
    /// Keep the events and the logs, also if the test passes.
    #[arg(long)]
    keep: bool,
}

impl Share {
    pub fn run(&self) -> Result<ExitCode> {
        Setup { brokers: draw::BROKERS_MAX, bug: self.bug, keep: self.keep, install: clients::install }
            .run(|lab| self.rounds(lab))
    }

    fn rounds(&self, lab: &Lab) -> Result<ExitCode> {
        let (seed, mut figures) = (self.seed.unwrap_or_else(crate::fresh_seed), Figures::default());
        println!("seed {seed} (repeat the faults with --seed {seed})");
        let mut evidence = 0;
        let rounds = self.minutes.round().max(1.0);
        let plans = Draw::new(seed, (self.minutes * 60.0 / rounds).round() as u64, &crate::or_all(&self.faults), &[]);
        for (number, mut plan) in (1..=rounds as u32).zip(plans) {
            println!("round {number}: {} brokers, {} faults", plan.brokers(), plan.faults.len());
            plan.configs.extend(SETTINGS.map(|(name, value)| (name.into(), value.into())));
            let findings = round(lab, &plan, &lab.folder.join(format!("round-{number}")), &mut figures, &mut evidence)?;
            if !findings.is_empty() {
                findings.iter().for_each(|finding| println!("FINDING: {finding}"));
                println!("FAILED");
                return Ok(ExitCode::FAILURE);
            }
        }
        println!("\n{figures}");
        if let Some(reason) =
            figures.emptiness().or_else(|| (evidence == 0).then(|| "no job came again during the faults".into()))
        {
            return Err(format!("the run proves nothing, because {reason}"));
        }
        println!("PASSED");
        Ok(ExitCode::SUCCESS)
    }
}

/// Returns the broken promises. `evidence` counts the confirmed redeliveries during the faults.
fn round(lab: &Lab, plan: &Plan, folder: &Path, figures: &mut Figures, evidence: &mut usize) -> Result<Vec<String>> {
    std::fs::create_dir_all(folder).doing("create the folder of a round")?;
    let cluster = Cluster::of(lab, plan)?;
    let played = play(&cluster, plan, folder, figures, evidence);
    cluster.kill()?;
    for broker in &cluster.brokers {
        figures.replays.add(&String::from_utf8_lossy(&std::fs::read(&broker.log).unwrap_or_default()));
    }
    cluster.move_logs(folder);
    let mut findings = played.unwrap_or_else(|reason| vec![reason]);
    findings.extend(cluster.brokers.iter().flat_map(Broker::take_findings));
    if !findings.is_empty() {
        cluster.copy_data(folder);
    }
    Ok(findings)
}

fn play(cluster: &Cluster<'_>, plan: &Plan, folder: &Path, figures: &mut Figures, evidence: &mut usize) -> Result<Vec<String>> {
    cluster.heal().and_then(|()| cluster.wait_whole()).and_then(|()| create_queue(cluster))?;
    let mut clients = Clients::start(cluster, folder, Dice::new(plan.seed))?;
    clients.wait_for_work()?;
    let first_fault = now_us() + plan.faults.first().map_or(0, |fault| fault.at);
    let struck = std::thread::scope(|scope| {
        let faults = scope.spawn(|| nemesis::strike(cluster, plan));
        let worked = clients.work_until(|| faults.is_finished());
        worked.and(faults.join().map_err(|_| "the thread of the faults has panicked")?)
    })?;
    let times = first_fault..now_us();
    std::fs::write(folder.join("faults.edn"), struck.history.to_string()).doing("write the faults")?;
    struck.outcomes.into_iter().for_each(|(name, outcome)| figures.add_fault(name, outcome));
    figures.full_journals += struck.full_journals;

    cluster.heal().and_then(|()| cluster.wait_whole())?;
    clients.end_input()?;
    let drained = retry(PATIENCE, || is_drained(cluster));
    let events = clients.finish()?;
    let history = History::parse(&events, read_jobs(cluster, TOPIC)?.into_keys().collect(), read_jobs(cluster, DEAD_TOPIC)?)?;
    let repeated = history.repeated_within(&times);
    *evidence += repeated;
    println!("  {history}; {repeated} confirmed redeliveries during the faults");
    Ok(drained.err().into_iter().chain(history.findings()).collect())
}

fn ottla(cluster: &Cluster<'_>, words: &str) -> Result<String> {
    output(Command::new(&cluster.lab.binary).args(words.split(' ')).args(["--bootstrap-server", &cluster.bootstrap()]))
}

fn create_queue(cluster: &Cluster<'_>) -> Result<()> {
    ottla(cluster, &format!("topic create {TOPIC} --partitions 3"))?;
    ottla(cluster, &format!("topic create {DEAD_TOPIC} --partitions 2 --config errors.deadletterqueue.group.enable=true"))?;
    let settings = format!(
        "share.auto.offset.reset=earliest,share.delivery.count.limit={DELIVERY_LIMIT},\
         errors.deadletterqueue.topic.name={DEAD_TOPIC},errors.deadletterqueue.copy.record.enable=true"
    );
    ottla(cluster, &format!("kafka-configs --alter --entity-type groups --entity-name {GROUP} --add-config {settings}")).map(drop)
}

fn is_drained(cluster: &Cluster<'_>) -> Result<()> {
    let text = ottla(cluster, &format!("group describe {GROUP} --output json"))?;
    let partitions = &serde_json::from_str::<Value>(&text).doing("read the output of ottla")?["partitions"];
    let is_done = partitions.as_array().is_some_and(|all| !all.is_empty() && all.iter().all(|partition| partition["lag"] == 0));
    if is_done { Ok(()) } else { Err(format!("the group does not finish its jobs after the faults: {partitions}")) }
}

/// The numbers of all jobs in a topic, each with the delivery count of its dead letter, or 0.
fn read_jobs(cluster: &Cluster<'_>, topic: &str) -> Result<BTreeMap<u64, u64>> {
    const OPTIONS: &str = "--timeout-ms 10000 --formatter-property print.headers=true";
    retry(PATIENCE, || {
        let ends = ottla(cluster, &format!("kafka-get-offsets --topic {topic}"))?;
        let count: usize = ends.lines().filter_map(|line| line.rsplit(':').next()?.parse::<usize>().ok()).sum();
        let jobs =
            ottla(cluster, &format!("kafka-console-consumer --topic {topic} --from-beginning --max-messages {count} {OPTIONS}"))?;
        if jobs.lines().count() != count {
            return Err(format!("topic {topic} has {count} offsets, but a consumer gets {} records", jobs.lines().count()));
        }
        jobs.lines().map(|line| parse_job(line).ok_or_else(|| format!("topic {topic} has the invalid job {line:?}"))).collect()
    })
}

fn parse_job(line: &str) -> Option<(u64, u64)> {
    let (headers, value) = line.split_once('\t')?;
    let count = headers.split(',').find_map(|header| header.strip_prefix("__dlq.errors.delivery.count:")).unwrap_or("0");
    value.split(' ').next()?.parse().ok().zip(count.parse().ok())
}

/// The clock of the workers' events.
fn now_us() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_micros() as u64)
}
