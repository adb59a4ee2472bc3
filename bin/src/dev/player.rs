//! [`Player`] reads a plan (a text file that lists faults and their times) for the local cluster of `ottla dev`. It injects each
//! fault into the brokers at its time, and prints it.
//!
//! A plan file lists faults, and may also list clients and their operations for Ottla's simulator. `ottla dev` injects only the
//! faults, because the user's own applications are its clients. It does not check whether these applications get correct
//! results.

use super::effects::{self, Effect};
use super::{Running, describe, say};
use crate::client::{Client, Security};
use crate::signals::Signal;
use crate::text_file;
use crate::trouble::Trouble;
use ottla_core::protocol::messages::create_topics::request;
use ottla_plan::{Fault, Plan, Statement};
use rustix::process::Signal as Kill;
use std::path::Path;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};
use std::{fs, thread};

/// A plan's file has at most so many bytes.
const FILE_BYTES_MAX: u64 = 64 << 20;
/// Time between two looks at the plan and the brokers.
const LOOK_EVERY: Duration = Duration::from_millis(5);
/// Time for a broker to say which brokers lead.
const ANSWER_MAX: Duration = Duration::from_millis(300);
/// The cluster has no faults for this time before the plan begins again.
const REST: Duration = Duration::from_secs(5);

/// A plan may come from a stranger. It can't change settings with these parts in their names.
const OWN_SETTINGS: [&str; 13] = [
    "ottla.",
    ".dir",
    "listener",
    "ssl.",
    "sasl.",
    "security.",
    "authorizer",
    "super.users",
    "allow.everyone",
    "quorum",
    "node.id",
    "broker.id",
    "token",
];

/// Reads a plan. The error is a sentence.
pub fn read(file: &Path) -> Result<Plan, String> {
    let name = file.display();
    let read =
        fs::File::open(file).map_err(|error| error.to_string()).and_then(|file| text_file::read_from(file, FILE_BYTES_MAX));
    let text = text_file::with_line_feeds(&read.map_err(|error| format!("The plan {name} can't be read: {error}."))?);
    let plan = Plan::parse(&text).map_err(|error| format!("{name}: {error}"))?;
    match plan.configs.keys().find(|setting| OWN_SETTINGS.iter().any(|part| setting.contains(part))) {
        Some(setting) => Err(format!("{name}: a plan can't set {setting}. ottla dev decides folders, ports and security.")),
        None => Ok(plan),
    }
}

/// The faults of one broker that last.
#[derive(Debug, Default)]
struct Plight {
    /// Its process ends or has ended, and starts again at this time.
    back_at: Option<Instant>,
    /// It stops at its next fsync, and starts again so much later.
    down_after_fsync: Option<Duration>,
    paused_until: Option<Instant>,
    clock_ms: i64,
    /// A new process gets these, too.
    troubles: Vec<(Trouble, Instant)>,
}

/// A plan on a running cluster.
pub struct Player<'a> {
    plan: &'a Plan,
    brokers: &'a mut [Running],
    security: &'a Security,
    plights: Vec<Plight>,
}

impl<'a> Player<'a> {
    /// `brokers` are as many as the plan has.
    pub(super) fn new(plan: &'a Plan, brokers: &'a mut [Running], security: &'a Security) -> Player<'a> {
        Player { plan, plights: brokers.iter().map(|_| Plight::default()).collect(), brokers, security }
    }

    /// Creates the plan's topics that the cluster lacks.
    pub(super) fn create_topics(&self) -> Result<(), String> {
        let mut client = self.client(&self.brokers[0], super::READY_MAX);
        let known = client.persist(|client| client.metadata(None)).map_err(|failure| failure.to_string())?.topics;
        let is_known = |name: &str| known.iter().any(|topic| topic.name.as_deref() == Some(name));
        for topic in self.plan.topics.iter().filter(|topic| !is_known(&topic.name)) {
            let config = |(name, value): &(String, String)| request::Configs {
                name: name.as_str().into(),
                value: Some(value.as_str().into()),
            };
            let created = client.create_topic(request::Topics {
                name: topic.name.as_str().into(),
                num_partitions: topic.partitions.try_into().unwrap_or(i32::MAX),
                replication_factor: topic.replicas.try_into().unwrap_or(i16::MAX),
                assignments: Vec::new(),
                configs: topic.configs.iter().map(config).collect(),
            });
            created.map_err(|failure| format!("The plan's topic {} can't be created. {failure}", topic.name))?;
        }
        Ok(())
    }

    /// Runs the plan, once or until Ctrl-C. Returns false after Ctrl-C.
    pub(super) fn play(&mut self, repeats: bool, stops: &Receiver<Signal>) -> Result<bool, String> {
        say(&format!("\nThe plan begins. Your applications are its clients. It has {} faults.", self.plan.faults.len()));
        for (name, value) in &self.plan.configs {
            say(&format!("The plan sets {name}={value} on all brokers."));
        }
        if self.plan.first_id() != 1 {
            say(&format!("The plan's broker {} is broker 1 here, and so on.", self.plan.first_id()));
        }
        if self.plan.fault_count() > self.plan.faults.len() {
            say("The plan's rates of faults, such as net.loss_ppm, apply only in the simulator.");
        }
        let played = self.rounds(repeats, stops);
        // A broker can't stop while it is paused or its disk hangs.
        for broker in self.brokers.iter_mut() {
            broker.signal(Kill::CONT);
            broker.tell(&Trouble::Healed.write(Duration::ZERO));
        }
        played
    }

    fn rounds(&mut self, repeats: bool, stops: &Receiver<Signal>) -> Result<bool, String> {
        loop {
            let start = Instant::now();
            let heal = start + Duration::from_micros(self.plan.heal_at);
            let mut faults = self.plan.faults.iter().peekable();
            while faults.peek().is_some() || Instant::now() < heal || self.plights.iter().any(|plight| plight.back_at.is_some()) {
                while let Some(fault) = faults.next_if(|fault| Duration::from_micros(fault.at) <= start.elapsed()) {
                    self.inject(fault, heal)?;
                    self.look()?;
                }
                self.look()?;
                if stops.recv_timeout(LOOK_EVERY) != Err(RecvTimeoutError::Timeout) {
                    return Ok(false);
                }
            }
            self.look()?;
            for (broker, plight) in self.brokers.iter_mut().zip(&mut self.plights) {
                *plight = Plight::default();
                broker.tell(&Trouble::Healed.write(Duration::ZERO));
            }
            say(&format!("{:>9}  all faults end", seconds(self.plan.heal_at)));
            if !repeats {
                say("The plan is over, and the cluster keeps running.");
                return Ok(true);
            }
            if stops.recv_timeout(REST) != Err(RecvTimeoutError::Timeout) {
                return Ok(false);
            }
            say("\nThe plan begins again.");
        }
    }

    fn inject(&mut self, fault: &Fault, heal: Instant) -> Result<(), String> {
        let kind = fault.kind.clone().with_broker(self.brokers.len(), |pick| self.leader(Some(pick)), || self.leader(None));
        let ports: Vec<u16> = self.brokers.iter().map(|broker| broker.port + super::PEER_PORTS).collect();
        let line = format!("{:>9}  {}", seconds(fault.at), kind.describe(1));
        match effects::of(&kind, &ports) {
            Ok(hits) => {
                say(&line);
                for (node, effect, us) in hits {
                    self.hit(node, effect, Duration::from_micros(us), heal)?;
                }
            }
            Err(reason) => say(&format!("{line}: SKIPPED, because {reason}")),
        }
        Ok(())
    }

    fn hit(&mut self, node: usize, effect: Effect, time: Duration, heal: Instant) -> Result<(), String> {
        let (broker, plight) = (&mut self.brokers[node], &mut self.plights[node]);
        let end = heal.min(Instant::now() + time);
        match effect {
            Effect::Kill | Effect::LoseDisk | Effect::Stop => {
                broker.signal(if effect == Effect::Stop { Kill::TERM } else { Kill::KILL });
                plight.back_at = plight.back_at.max(Some(end));
                if effect == Effect::LoseDisk {
                    while broker.poll().is_none() && broker.ended.is_none() {
                        thread::sleep(LOOK_EVERY);
                    }
                    set_aside(&broker.config.with_extension(""))?;
                }
            }
            Effect::Pause => {
                broker.signal(Kill::STOP);
                plight.paused_until = plight.paused_until.max(Some(end));
            }
            Effect::StepClock(ms) => {
                plight.clock_ms = plight.clock_ms.saturating_add(ms);
                broker.tell(&Trouble::Clock(plight.clock_ms).write(Duration::ZERO));
            }
            Effect::Inside(trouble) => {
                broker.tell(&trouble.write(end.saturating_duration_since(Instant::now())));
                if trouble == Trouble::FailedFsync {
                    plight.down_after_fsync = Some(time);
                } else {
                    plight.troubles.push((trouble, end));
                }
            }
        }
        Ok(())
    }

    /// Ends pauses, and starts the brokers whose time has come.
    fn look(&mut self) -> Result<(), String> {
        let now = Instant::now();
        for (broker, plight) in self.brokers.iter_mut().zip(&mut self.plights) {
            plight.troubles.retain(|(_, end)| *end > now);
            if plight.paused_until.take_if(|end| *end <= now).is_some() {
                broker.signal(Kill::CONT);
            }
            if let Some(status) = broker.poll().filter(|_| plight.back_at.is_none()) {
                say(&format!("{:>9}  broker {} {}; see {}", "", broker.id, describe(status), broker.log.display()));
                plight.back_at = plight.down_after_fsync.map(|time| now + time);
            }
            if broker.ended.is_some() && plight.back_at.take_if(|at| *at <= now).is_some() {
                (plight.paused_until, plight.down_after_fsync) = (None, None);
                broker.restart()?;
                broker.tell(&Trouble::Clock(plight.clock_ms).write(Duration::ZERO));
                plight.troubles.iter().for_each(|(trouble, end)| broker.tell(&trouble.write(*end - now)));
                say(&format!("{:>9}  broker {} starts again, with pid {}", "", broker.id, broker.child.id()));
            }
        }
        Ok(())
    }

    /// The place of the leader of the partition that the dice choose, or without dice that of the active controller. If no broker
    /// can tell, it is the first one.
    fn leader(&self, pick: Option<u64>) -> usize {
        let is_well = |plight: &Plight| plight.back_at.is_none() && plight.paused_until.is_none() && plight.troubles.is_empty();
        let mut brokers: Vec<(&Running, &Plight)> = self.brokers.iter().zip(&self.plights).collect();
        brokers.sort_by_key(|(_, plight)| !is_well(plight));
        let id = brokers.into_iter().find_map(|(broker, _)| {
            let mut client = self.client(broker, ANSWER_MAX);
            let topics = client.metadata(None).ok()?.topics;
            let partitions = topics.iter().filter(|topic| !topic.is_internal).flat_map(|topic| &topic.partitions);
            let leaders: Vec<i32> = partitions.map(|partition| partition.leader_id).filter(|id| *id > 0).collect();
            let chosen = pick.and_then(|pick| leaders.get(usize::try_from(pick.checked_rem(leaders.len() as u64)?).ok()?));
            chosen.copied().or_else(|| client.controllers().ok().map(|quorum| quorum.leader_id))
        });
        self.brokers.iter().position(|broker| Some(i32::from(broker.id)) == id).unwrap_or(0)
    }

    fn client(&self, broker: &Running, patience: Duration) -> Client {
        Client::new(vec![format!("127.0.0.1:{}", broker.port)], self.security.clone(), patience)
            .on_notice(crate::cli::print_notice)
    }
}

/// Renames a data folder, so that a plan never deletes the only copy of a user's records at once. The first lost folder stays, and the last one.
fn set_aside(folder: &Path) -> Result<(), String> {
    let lost = folder.with_extension(if folder.with_extension("lost").exists() { "lost-again" } else { "lost" });
    if folder.exists() {
        let _ = fs::remove_dir_all(&lost);
        fs::rename(folder, &lost).map_err(|error| format!("{} can't be renamed: {error}.", folder.display()))?;
        say(&format!("{:>9}  its data is now in {}", "", lost.display()));
    }
    Ok(())
}

fn seconds(us: u64) -> String {
    format!("{}.{:03} s", us / 1_000_000, us / 1_000 % 1_000)
}
