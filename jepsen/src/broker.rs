//! Controls one real broker under test: its process, its disk volume and its clock. Does not know the schedule of faults, or
//! other brokers.
//!
//! Before an injected fault kills or stops a broker, it takes ownership of the broker's process, and later it restarts the
//! broker. Other faults skip the broker in the meantime. If a broker exits by itself, the test fails, unless an injected disk
//! fault explains the exit.

use crate::Result;
use crate::clock::Clock;
use crate::disk::{Health, VOLUME_BYTES, Volume};
use crate::lab::Lab;
use crate::network::{self, CLIENTS, Effect};
use crate::tool::{Doing, locked, retry};
use rustix::process::{Pid, Signal, kill_process};
use std::fs::File;
use std::io::Write;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The port for clients. Each broker has its own network, so all use the same ports.
pub const CLIENT_PORT: u16 = 9092;
/// The port for other brokers.
pub const PEER_PORT: u16 = 9093;
/// The port of /health and /metrics.
pub const HTTP_PORT: u16 = 9404;
/// A graceful stop that takes longer is a finding.
const STOP_PATIENCE: Duration = Duration::from_secs(120);
const FINDINGS_MAX: usize = 5;

/// The way in which a process ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Ending {
    /// SIGKILL. The page cache survives.
    Kill,
    /// SIGTERM.
    Stop,
    /// The machine sends no further packet, and loses all that was not fsynced.
    PowerCut,
    /// A power cut, after which the data folder is gone.
    Wipe,
}

/// A broker.
pub struct Broker<'a> {
    /// Its `node.id`.
    pub id: u32,
    /// Its `log.dirs`.
    pub data: PathBuf,
    /// The file with its output.
    pub log: PathBuf,
    /// None if this machine can't break disks.
    pub volume: Option<Volume>,
    /// None if this machine can't move clocks.
    pub clock: Option<Clock>,
    lab: &'a Lab,
    config: PathBuf,
    life: Mutex<Life>,
    findings: Mutex<Vec<String>>,
    halts: AtomicU64,
}

#[derive(Default)]
struct Life {
    process: Option<Child>,
    /// Counts the starts.
    number: u64,
    /// Pauses can overlap.
    pauses: u32,
}

/// A broker that a fault has ended. Start it again with [`Down::start`].
pub struct Down<'a> {
    broker: &'a Broker<'a>,
    unplugged: Option<network::Applied<'a>>,
}

impl Down<'_> {
    pub fn start(self) -> Result<()> {
        drop(self.unplugged);
        self.broker.start()
    }
}

impl<'a> Broker<'a> {
    /// Prepares a broker in `folder`. `settings` are lines of a properties file.
    pub fn new(lab: &'a Lab, id: u32, folder: &Path, settings: &str) -> Result<Broker<'a>> {
        let named = |ending: &str| folder.join(format!("broker-{id}.{ending}"));
        let (host, mount_point) = (network::address(id), folder.join(format!("disk-{id}")));
        let (data, config) = (mount_point.join("data"), named("properties"));
        let own = format!(
            "node.id={id}\nlisteners=PLAINTEXT://{host}:{CLIENT_PORT},CONTROLLER://{host}:{PEER_PORT}\n\
             advertised.listeners=PLAINTEXT://{host}:{CLIENT_PORT}\nottla.metrics.listener={host}:{HTTP_PORT}\nlog.dirs={}\n",
            data.display()
        );
        std::fs::write(&config, own + settings).doing("write a broker's settings")?;
        let volume = lab.disks.is_ok().then(|| Volume::new(&mount_point, VOLUME_BYTES, &lab.outside)).transpose()?;
        let clock = lab.faketime.as_ref().ok().map(|library| Clock::new(library, named("clock"))).transpose()?;
        Ok(Broker {
            id,
            data,
            log: named("log"),
            volume,
            clock,
            lab,
            config,
            life: Mutex::default(),
            findings: Mutex::default(),
            halts: AtomicU64::new(0),
        })
    }

    /// Adds a setting for all later starts.
    pub fn set(&self, line: &str) -> Result<()> {
        File::options().append(true).open(&self.config).and_then(|mut file| writeln!(file, "{line}")).doing("add a setting")
    }

    /// Starts the process, unless it runs. Replaces a failed disk's mount first, as a reboot would.
    pub fn start(&self) -> Result<()> {
        if self.is_running() {
            return Ok(());
        }
        if let Some(volume) = self.volume.as_ref().filter(|volume| volume.is_failing()) {
            volume.lose_power(|| ())?;
        }
        let log = File::options().append(true).create(true).open(&self.log).doing("open a broker's log")?;
        let mut command = Command::new(&self.lab.binary);
        command.arg("serve").arg("--config").arg(&self.config).stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        command.envs(self.lab.bug.map(|bug| ("OTTLA_DELIBERATE_BUG", bug.to_string())));
        self.lab.network.namespace(self.id).hold(&mut command);
        if let Some(clock) = &self.clock {
            clock.hold(&mut command);
        }
        let process = command.spawn().doing(format_args!("start {}", self.lab.binary.display()))?;
        let mut life = locked(&self.life);
        *life = Life { process: Some(process), number: life.number + 1, pauses: 0 };
        Ok(())
    }

    /// Whether the broker has a process, paused or not.
    pub fn is_running(&self) -> bool {
        locked(&self.life).process.is_some()
    }

    /// Whether the broker is neither down nor paused.
    pub fn is_awake(&self) -> bool {
        let life = locked(&self.life);
        life.process.is_some() && life.pauses == 0
    }

    /// Takes the process for [`Broker::end`]. None if the broker is down.
    pub fn take(&self) -> Option<Child> {
        locked(&self.life).process.take()
    }

    /// Sends the signal of an ending. For a crash of all brokers, each gets it before the first [`Broker::end`].
    pub fn strike(&self, process: &Child, ending: Ending) -> Down<'_> {
        let all = || (CLIENTS..=self.lab.brokers_max).flat_map(|other| [(self.id, other), (other, self.id)]).collect();
        let unplugged = matches!(ending, Ending::PowerCut | Ending::Wipe).then(|| self.lab.network.apply(all(), Effect::Cut));
        signal(process, if ending == Ending::Stop { Signal::TERM } else { Signal::KILL });
        signal(process, Signal::CONT);
        Down { broker: self, unplugged }
    }

    /// Waits for a process after [`Broker::strike`], and does to the volume what the ending says.
    pub fn end(&self, mut process: Child, ending: Ending) -> Result<()> {
        let has_failed = self.has_failed_disk();
        if ending == Ending::Stop && retry(STOP_PATIENCE, || process.try_wait().ok().flatten().ok_or_else(String::new)).is_err() {
            self.find(format!("broker {} still runs {} s after SIGTERM", self.id, STOP_PATIENCE.as_secs()));
            signal(&process, Signal::KILL);
        }
        if let (Ending::PowerCut | Ending::Wipe, Some(volume)) = (ending, &self.volume) {
            volume.lose_power(|| drop(process.wait()))?;
        }
        let status = process.wait().doing("wait for a broker")?;
        // A broker that has only just started has no handler for SIGTERM yet.
        let is_ours = [Signal::KILL, Signal::TERM].iter().any(|sent| status.signal() == Some(sent.as_raw()));
        if !(is_ours || ending == Ending::Stop && status.success()) {
            self.judge_exit(status, has_failed);
        }
        match (ending, &self.volume) {
            (Ending::Wipe, Some(volume)) => volume.erase(&self.data),
            (Ending::Wipe, None) if self.data.exists() => std::fs::remove_dir_all(&self.data).doing("delete a data folder"),
            (Ending::Wipe | Ending::Kill | Ending::Stop | Ending::PowerCut, _) => Ok(()),
        }
    }

    /// Ends the process. None if the broker is down already.
    pub fn crash(&self, ending: Ending) -> Result<Option<Down<'_>>> {
        let Some(process) = self.take() else { return Ok(None) };
        let down = self.strike(&process, ending);
        self.end(process, ending).map(|()| Some(down))
    }

    /// Sends SIGSTOP. Returns the number of the life for [`Broker::resume`], or None if the broker is down.
    pub fn pause(&self) -> Option<u64> {
        let mut life = locked(&self.life);
        signal(life.process.as_ref()?, Signal::STOP);
        life.pauses += 1;
        Some(life.number)
    }

    /// Whether the kernel shows the process of this life as stopped.
    pub fn is_stopped(&self, number: u64) -> bool {
        let life = locked(&self.life);
        let Some(process) = life.process.as_ref().filter(|_| life.number == number) else { return false };
        std::fs::read_to_string(format!("/proc/{}/status", process.id())).is_ok_and(|status| status.contains("T (stopped)"))
    }

    /// Ends one pause, unless another fault has ended that life.
    pub fn resume(&self, number: u64) {
        let life = &mut *locked(&self.life);
        let Some(process) = life.process.as_ref().filter(|_| life.number == number) else { return };
        life.pauses -= 1;
        if life.pauses == 0 {
            signal(process, Signal::CONT);
        }
    }

    /// Lets all writes and flushes of the disk fail until the next start. False if the broker is down.
    pub fn fail_disk(&self) -> Result<bool> {
        let life = locked(&self.life);
        let (Some(_), Some(volume)) = (&life.process, &self.volume) else { return Ok(false) };
        volume.begin(Health::Failing).map(|_| true)
    }

    /// Whether the disk has failed since the last start.
    pub fn has_failed_disk(&self) -> bool {
        self.volume.as_ref().is_some_and(Volume::is_failing)
    }

    /// How often the broker has stopped because its disk failed.
    pub fn halts(&self) -> u64 {
        self.halts.load(Ordering::SeqCst)
    }

    /// Notices a process that has ended by itself. The caller then owns the broker.
    pub fn reap(&self) -> Option<Down<'_>> {
        let mut life = locked(&self.life);
        let status = life.process.as_mut()?.try_wait().ok()??;
        life.process = None;
        self.judge_exit(status, self.has_failed_disk());
        Some(Down { broker: self, unplugged: None })
    }

    /// A broker must stop with status 1 when its disk has failed. It may refuse to start on a full disk. A panic ends it with SIGABRT.
    fn judge_exit(&self, status: ExitStatus, has_failed_disk: bool) {
        let log = String::from_utf8_lossy(&std::fs::read(&self.log).unwrap_or_default()).into_owned();
        let lines: Vec<&str> = log.lines().collect();
        let is_refusal =
            |line: &&str| line.contains("No space left on device") && !line.starts_with(&format!("Broker {} stops", self.id));
        if status.code() == Some(1) && has_failed_disk {
            self.halts.fetch_add(1, Ordering::SeqCst);
        } else if !(status.code() == Some(1) && lines.last().is_some_and(is_refusal)) {
            let last = lines[lines.len().saturating_sub(4)..].join("\n    ");
            self.find(format!("broker {} ended by itself ({status}); its last lines:\n    {last}", self.id));
        }
    }

    fn find(&self, finding: String) {
        let mut findings = locked(&self.findings);
        if findings.len() < FINDINGS_MAX {
            findings.push(finding);
        }
    }

    /// Whether [`Broker::take_findings`] has any.
    pub fn has_findings(&self) -> bool {
        !locked(&self.findings).is_empty()
    }

    /// The exits that no fault explains.
    pub fn take_findings(&self) -> Vec<String> {
        std::mem::take(&mut locked(&self.findings))
    }
}

impl Drop for Broker<'_> {
    fn drop(&mut self) {
        let _ = self.crash(Ending::Kill);
    }
}

/// In the run's own PID namespace, no other process takes over the id so soon.
fn signal(process: &Child, signal: Signal) {
    let _ = kill_process(Pid::from_child(process), signal);
}
