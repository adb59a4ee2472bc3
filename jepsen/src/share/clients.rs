//! The producer and the workers of `jepsen share`. `tests/lanes/clients/share/README.md` describes the jobs and the events.

use crate::Result;
use crate::binary::{root, target};
use crate::cluster::{Cluster, PATIENCE};
use crate::dice::Dice;
use crate::tool::{Doing, output};
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

pub const TOPIC: &str = "jobs";
pub const GROUP: &str = "workers";
/// The library of each worker. The last worker is killed and replaced again and again.
const LIBRARIES: [&str; 4] = ["java", "librdkafka", "librdkafka", "librdkafka"];
const JOB_PAUSE: Duration = Duration::from_millis(25);
const JOBS_PER_KILL: u64 = 400;

/// Installs the workers, in the process that can still reach package registries.
pub fn install() -> Result<()> {
    let commands = output(Command::new("python3").arg("-B").arg(root().join("tests/lanes/share_workers.py")).args(LIBRARIES))?;
    std::fs::write(commands_file(), commands).doing("write the commands of the workers")
}

fn commands_file() -> PathBuf {
    target().join("ci/jepsen-share-workers")
}

/// A process that is killed when it is dropped.
struct Process(Child);

impl Process {
    fn has_ended(&mut self) -> bool {
        !matches!(self.0.try_wait(), Ok(None))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = (self.0.kill(), self.0.wait());
    }
}

/// The running clients of a round.
pub struct Clients<'a> {
    cluster: &'a Cluster<'a>,
    folder: &'a Path,
    dice: Dice,
    commands: Vec<String>,
    producer: Option<Process>,
    workers: Vec<Process>,
    /// The files with the events of all workers, also of the killed ones.
    events: Vec<PathBuf>,
    jobs: u64,
}

impl<'a> Clients<'a> {
    pub fn start(cluster: &'a Cluster<'a>, folder: &'a Path, dice: Dice) -> Result<Clients<'a>> {
        let commands = std::fs::read_to_string(commands_file()).doing("read the commands of the workers")?;
        let commands = commands.lines().map(String::from).collect();
        let mut clients =
            Clients { cluster, folder, dice, commands, producer: None, workers: Vec::new(), events: Vec::new(), jobs: 0 };
        clients.workers = (0..LIBRARIES.len()).map(|place| clients.start_worker(place)).collect::<Result<_>>()?;
        Ok(clients)
    }

    /// Writes jobs until each worker has finished one.
    pub fn wait_for_work(&mut self) -> Result<()> {
        let began = Instant::now();
        while !self.read_events()?.iter().all(|events| events.contains("confirmed")) {
            if began.elapsed() > PATIENCE {
                return Err("even without faults, a worker finishes no job".to_string());
            }
            self.write_job()?;
        }
        Ok(())
    }

    /// Writes jobs, and kills workers.
    pub fn work_until(&mut self, is_over: impl Fn() -> bool) -> Result<()> {
        while !is_over() {
            self.write_job()?;
            if self.jobs.is_multiple_of(JOBS_PER_KILL) {
                let last = LIBRARIES.len() - 1;
                self.workers[last] = self.start_worker(last)?;
            }
        }
        Ok(())
    }

    /// Waits until the producer has written or given up its last jobs.
    pub fn end_input(&mut self) -> Result<()> {
        self.producer.take().map_or(Ok(()), |mut producer| producer.0.wait().map(drop).doing("wait for the producer"))
    }

    /// Kills the workers, and returns the events of each.
    pub fn finish(mut self) -> Result<Vec<String>> {
        if let Some(place) = self.workers.iter_mut().position(Process::has_ended) {
            return Err(format!("a worker with {} has ended by itself; see clients.log", LIBRARIES[place]));
        }
        self.workers.clear();
        self.read_events()
    }

    fn read_events(&self) -> Result<Vec<String>> {
        self.events.iter().map(|path| std::fs::read_to_string(path).doing("read the events of a worker")).collect()
    }

    fn write_job(&mut self) -> Result<()> {
        std::thread::sleep(JOB_PAUSE);
        let steps = match self.dice.below(400) {
            0 => "sa",
            1 => "srrra",
            2..=3 => "r",
            4..=15 => "x",
            16..=35 => "rra",
            36..=80 => "ra",
            _ => "a",
        };
        self.jobs += 1;
        let line = format!("{0}:{0} {steps}\n", self.jobs);
        let input = self.producer.as_mut().and_then(|producer| producer.0.stdin.as_mut());
        // A producer gives up at a full disk. The check counts only the jobs that the topic has.
        if input.is_none_or(|input| input.write_all(line.as_bytes()).is_err()) {
            let mut command = self.cluster.tool(&["produce", TOPIC, "--key-separator", ":"], &self.cluster.bootstrap(), PATIENCE);
            self.producer = Some(self.spawn(command.stdout(Stdio::null()))?);
        }
        Ok(())
    }

    fn start_worker(&mut self, place: usize) -> Result<Process> {
        let path = self.folder.join(format!("worker-{}.events", self.events.len()));
        let events = File::create(&path).doing("create the file of a worker")?;
        self.events.push(path);
        let words: Vec<&str> = self.commands[place].split('\t').collect();
        self.spawn(Command::new(words[0]).args(&words[1..]).args([&self.cluster.bootstrap(), GROUP, TOPIC]).stdout(events))
    }

    fn spawn(&self, command: &mut Command) -> Result<Process> {
        let log =
            File::options().create(true).append(true).open(self.folder.join("clients.log")).doing("open the clients' log")?;
        command.stdin(Stdio::piped()).stderr(log).spawn().map(Process).doing("start a client")
    }
}
