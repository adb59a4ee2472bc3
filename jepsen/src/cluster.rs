//! Controls a cluster of real brokers under test. Uses the `ottla` command line tools to find leaders, wait for recovery, and
//! compare the logs of replicas.

use crate::Result;
use crate::broker::{Broker, CLIENT_PORT, Down, Ending, PEER_PORT};
use crate::lab::Lab;
use crate::network::address;
use crate::racks::rack_of;
use crate::tool::{Doing, output, retry};
use ottla_plan::Plan;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

/// The time that a cluster without faults has for anything. It is generous, because the machine may be busy.
pub const PATIENCE: Duration = Duration::from_secs(120);
/// The brokers refuse records when their volume has less room.
pub const RESERVE_BYTES: u64 = 16 << 20;

/// The settings of every broker, unless the plan has others. The timeouts are short, so that they run out during a fault.
const SETTINGS: [(&str, &str); 21] = [
    ("cluster.id", "b3R0bGEtamVwc2VuLXJ1bg"),
    ("controller.listener.names", "CONTROLLER"),
    ("ottla.cluster.secret", "only inside the namespaces of jepsen"),
    ("ottla.console.listener", "off"),
    ("ottla.registry.listener", "off"),
    ("ottla.scrub.pause.ms", "5000"),
    // A checkpoint begins every few seconds.
    ("ottla.journal.bytes", "2097152"),
    ("auto.create.topics.enable", "false"),
    ("log.segment.bytes", "1048576"),
    ("replica.lag.time.max.ms", "5000"),
    ("offsets.topic.num.partitions", "3"),
    ("offsets.topic.segment.bytes", "1048576"),
    ("transaction.state.log.num.partitions", "3"),
    ("transaction.state.log.segment.bytes", "1048576"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("group.min.session.timeout.ms", "1000"),
    ("group.consumer.min.session.timeout.ms", "1000"),
    ("group.consumer.session.timeout.ms", "6000"),
    ("group.consumer.min.heartbeat.interval.ms", "100"),
    ("group.consumer.heartbeat.interval.ms", "500"),
    ("num.network.threads", "1"),
];

/// The cluster. Dropping it kills the brokers and deletes their disks.
pub struct Cluster<'a> {
    /// Broker `n` is at `n - 1`.
    pub brokers: Vec<Broker<'a>>,
    /// The surroundings.
    pub lab: &'a Lab,
    folder: PathBuf,
}

impl<'a> Cluster<'a> {
    /// Prepares `count` brokers with empty disks and these further settings. All of them are controllers.
    pub fn new(lab: &'a Lab, count: u32, config: &BTreeMap<String, String>) -> Result<Cluster<'a>> {
        let folder = lab.folder.join("cluster");
        std::fs::create_dir_all(&folder).doing("create the cluster's folder")?;
        let voters: Vec<String> = (1..=count).map(|id| format!("{id}@{}:{PEER_PORT}", address(id))).collect();
        let (voters, reserve, replicas) = (voters.join(","), RESERVE_BYTES.to_string(), count.min(2).to_string());
        let mut settings = BTreeMap::from(SETTINGS);
        settings.extend([("controller.quorum.voters", voters.as_str()), ("ottla.disk.reserve.bytes", &reserve)]);
        settings.insert("transaction.state.log.min.isr", &replicas);
        settings.extend(config.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        let settings: String = settings.iter().map(|(name, value)| format!("{name}={value}\n")).collect();
        let brokers = (1..=count).map(|id| Broker::new(lab, id, &folder, &settings)).collect::<Result<_>>()?;
        Ok(Cluster { brokers, lab, folder })
    }

    /// Prepares the brokers of a plan, with its settings and racks.
    pub fn of(lab: &'a Lab, plan: &Plan) -> Result<Cluster<'a>> {
        let cluster = Cluster::new(lab, plan.brokers() as u32, &plan.configs)?;
        for broker in &cluster.brokers {
            rack_of(plan, broker.id).map_or(Ok(()), |rack| broker.set(&format!("broker.rack={rack}")))?;
        }
        Ok(cluster)
    }

    /// The broker with this id.
    pub fn broker(&self, id: u32) -> Option<&Broker<'a>> {
        self.brokers.iter().find(|broker| broker.id == id)
    }

    /// The addresses for clients.
    pub fn bootstrap(&self) -> String {
        bootstrap_of(self.brokers.iter())
    }

    /// A tool of `ottla` that talks to these brokers and retries for this long.
    pub fn tool(&self, words: &[&str], bootstrap: &str, patience: Duration) -> Command {
        let mut command = Command::new(&self.lab.binary);
        command.args(words).args(["--bootstrap-server", bootstrap, "--patience-ms", &patience.as_millis().to_string()]);
        command
    }

    /// Ends the faults that have no end of their own, and starts the brokers that are down.
    pub fn heal(&self) -> Result<()> {
        for broker in &self.brokers {
            drop(broker.reap());
            if broker.has_failed_disk() {
                broker.crash(Ending::PowerCut)?;
            }
            broker.clock.iter().try_for_each(crate::clock::Clock::reset)?;
            broker.volume.iter().for_each(crate::disk::Volume::make_room);
            broker.start()?;
        }
        Ok(())
    }

    /// Waits until each broker says that all brokers are online, all partitions have leaders and all replicas are in sync.
    pub fn wait_whole(&self) -> Result<()> {
        let (began, count) = (Instant::now(), self.brokers.len().to_string());
        for broker in &self.brokers {
            let mut wait =
                self.tool(&["cluster", "wait", "--brokers", &count], &bootstrap_of([broker].into_iter()), Duration::from_secs(3));
            while let Err(reason) = output(&mut wait) {
                // A broker may have met a full disk just before the healing.
                self.brokers.iter().filter_map(Broker::reap).try_for_each(Down::start)?;
                if began.elapsed() > PATIENCE || self.brokers.iter().any(Broker::has_findings) {
                    return Err(format!("the cluster is not whole after {} s: {reason}", began.elapsed().as_secs()));
                }
                std::thread::sleep(Duration::from_millis(200));
            }
        }
        Ok(())
    }

    /// The leader of each partition that has one. Empty if no broker answers soon.
    pub fn leaders(&self) -> Vec<u32> {
        let answer = self.ask(&["topic", "describe"]).unwrap_or_default();
        answer["partitions"].as_array().into_iter().flatten().filter_map(|partition| id_in(&partition["leader"])).collect()
    }

    /// The active controller, if a broker names it soon.
    pub fn controller(&self) -> Option<u32> {
        let answer = self.ask(&["cluster", "status"]).ok()?;
        id_in(&answer["cluster"][0]["controller"])
    }

    /// The forecast for the loss of these brokers. Null if the cluster gives none soon.
    pub fn what_if(&self, lost: &[u32]) -> Value {
        let ids = lost.iter().map(u32::to_string).collect::<Vec<_>>().join(",");
        self.ask(&["cluster", "what-if", "--lose", &format!("broker={ids}")]).unwrap_or_default()
    }

    /// The output of a tool, whatever its exit status: `cluster status` fails while a broker is down.
    fn ask(&self, words: &[&str]) -> Result<Value> {
        let awake = bootstrap_of(self.brokers.iter().filter(|broker| broker.is_awake()));
        let done = self.tool(words, &awake, Duration::from_secs(1)).args(["--output", "json"]).output().doing("run ottla")?;
        serde_json::from_slice(&done.stdout).doing("read the output of ottla")
    }

    /// Has the brokers find and repair the damage that their scrubbers have not reached yet.
    pub fn scrub(&self) -> Result<()> {
        output(&mut self.tool(&["damage", "scrub"], &self.bootstrap(), PATIENCE)).map(drop)
    }

    /// Deletes all topics but the internal ones.
    pub fn delete_topics(&self) -> Result<()> {
        retry(PATIENCE, || {
            let listed = self.ask(&["topic", "describe"])?;
            let topics = listed["topics"].as_array().ok_or("`ottla topic describe` names no topics")?;
            let mut names = topics.iter().filter_map(|topic| topic["topic"].as_str()).filter(|name| !name.starts_with("__"));
            names.try_for_each(|name| output(&mut self.tool(&["topic", "delete", name], &self.bootstrap(), PATIENCE)).map(drop))
        })
    }

    /// Kills all brokers at once. Survivors would elect leaders, and their logs would then differ from the others.
    pub fn kill(&self) -> Result<()> {
        let taken: Vec<_> = self.brokers.iter().filter_map(|broker| Some((broker, broker.take()?))).collect();
        for (broker, process) in &taken {
            drop(broker.strike(process, Ending::Kill));
        }
        taken.into_iter().try_for_each(|(broker, process)| broker.end(process, Ending::Kill))
    }

    /// Replays the journals, checks all segments and compares the replicas byte for byte. The brokers must be down.
    pub fn verify(&self) -> Result<String> {
        let run = |verb| {
            output(Command::new(&self.lab.binary).args(["log", verb]).args(self.brokers.iter().map(|broker| &broker.data)))
        };
        run("replay").and_then(|_| run("verify"))
    }

    /// Moves the brokers' output so far into a folder.
    pub fn move_logs(&self, folder: &Path) {
        for broker in &self.brokers {
            let _ = std::fs::rename(&broker.log, folder.join(format!("broker-{}.log", broker.id)));
        }
    }

    /// Copies the data folders, which would go with their volumes. The brokers must be down.
    pub fn copy_data(&self, folder: &Path) {
        for broker in &self.brokers {
            let _ = output(Command::new("cp").arg("-r").arg(&broker.data).arg(folder.join(format!("data-{}", broker.id))));
        }
    }
}

impl Drop for Cluster<'_> {
    fn drop(&mut self) {
        self.brokers.clear();
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

fn bootstrap_of<'a, 'b: 'a>(brokers: impl Iterator<Item = &'a Broker<'b>>) -> String {
    brokers.map(|broker| format!("{}:{CLIENT_PORT}", address(broker.id))).collect::<Vec<_>>().join(",")
}

fn id_in(value: &Value) -> Option<u32> {
    u32::try_from(value.as_u64()?).ok()
}
