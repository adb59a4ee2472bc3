//! The nemesis (Jepsen's word for the fault injector) injects each fault of a test at its time. It also finds out whether the
//! fault had a visible effect, such as dropped packets.
//!
//! Each fault has a thread, which begins the fault, waits, and ends it. No fault lasts beyond the test's `heal` time, at which
//! the cluster must begin to recover. This module does not know the clients.

use crate::Result;
use crate::broker::{Broker, Down, Ending, HTTP_PORT};
use crate::cluster::{Cluster, RESERVE_BYTES};
use crate::disk::Volume;
use crate::figures::Outcome;
use crate::network::{End, address};
use crate::racks::{self, Loss};
use crate::strike::{Strike, name_of};
use crate::tool::{Doing, locked, retry};
use ottla_history::{History, Op};
use ottla_plan::{FaultKind, Plan, Statement};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// How often the nemesis looks for brokers that have ended.
const WATCH: Duration = Duration::from_millis(100);
/// A supervisor such as systemd starts such a broker again after this time.
const RESTART_US: u64 = 500_000;
/// A broker has seen a jump of its clock after this time.
const CLOCK_US: u64 = 2_100_000;

/// The faults of one round, as they happened.
#[derive(Default)]
pub struct Struck {
    /// The name and the outcome of each fault.
    pub outcomes: Vec<(String, Outcome)>,
    /// Their beginnings and ends.
    pub history: History,
    /// The volumes that filled up while they had a journal.
    pub full_journals: u64,
}

/// Strikes until the plan's `heal`. Time 0 of the plan is now. An error is a failure of this program, not of a broker.
pub fn strike(cluster: &Cluster<'_>, plan: &Plan) -> Result<Struck> {
    let nemesis =
        Nemesis { cluster, plan, began: Instant::now(), has_lost_disk: AtomicBool::new(false), struck: Mutex::default() };
    let nemesis = &nemesis;
    let distances: Vec<_> =
        racks::distances(plan).into_iter().map(|(link, effect)| cluster.lab.network.apply(vec![link], effect)).collect();
    std::thread::scope(|scope| {
        let mut threads = Vec::new();
        for (at, fault) in plan.faults.iter().map(|fault| (fault.at, Some(&fault.kind))).chain([(plan.heal_at, None)]) {
            while let Some(rest) = Duration::from_micros(at).checked_sub(nemesis.began.elapsed()) {
                for down in cluster.brokers.iter().filter_map(Broker::reap) {
                    threads.push(scope.spawn(|| nemesis.start_after(down, RESTART_US)));
                }
                std::thread::sleep(rest.min(WATCH));
            }
            threads.extend(fault.map(|kind| scope.spawn(|| nemesis.inject(kind))));
        }
        threads.into_iter().try_for_each(|thread| thread.join().expect("a fault returns its errors"))
    })?;
    let mut struck = std::mem::take(&mut *locked(&nemesis.struck));
    if !distances.is_empty() {
        struck.outcomes.push(("distant racks".to_string(), Outcome::of(distances.iter().any(|rule| rule.hits() > 0))));
    }
    Ok(struck)
}

struct Nemesis<'a> {
    cluster: &'a Cluster<'a>,
    plan: &'a Plan,
    began: Instant,
    has_lost_disk: AtomicBool,
    struck: Mutex<Struck>,
}

impl<'a> Nemesis<'a> {
    fn inject(&self, kind: &FaultKind) -> Result<()> {
        let named = kind.clone().with_broker(self.plan.brokers(), |dice| self.leader(dice), || self.controller());
        let outcome = match Strike::of(&named, self.plan) {
            Err(reason) => Outcome::Skipped(reason.to_string()),
            Ok((strike, us)) => match strike.obstacle(self.cluster.lab) {
                Some(reason) => Outcome::Skipped(reason.clone()),
                None => {
                    let (word, text) = (kind.row().name, named.describe(1));
                    self.note(word, &text);
                    let outcome = self.strike(strike, us).doing(format_args!("inject `{}`", kind.write(self.plan.first_id())))?;
                    self.note(&format!("{word}-ends"), &format!("{outcome}: {text}"));
                    outcome
                }
            },
        };
        locked(&self.struck).outcomes.push((name_of(kind), outcome));
        Ok(())
    }

    fn strike(&self, strike: Strike, us: u64) -> Result<Outcome> {
        match strike {
            Strike::Crash(id, ending) => self.crash(&[self.broker(id)], ending, us),
            Strike::CrashAll(ending) => self.crash(&self.cluster.brokers.iter().collect::<Vec<_>>(), ending, us),
            Strike::LoseRack(ids) => self.lose_rack(&ids, us),
            Strike::Pause(id) => Ok(self.pause(self.broker(id), us)),
            Strike::Jump(id, ms) => {
                let clock = self.broker(id).clock.as_ref().ok_or("the broker has the machine's clock")?;
                clock.jump(ms)?;
                // An earlier question would leave the old time in the HTTP server's cache, where it outlasts a jump back.
                self.wait(CLOCK_US);
                let port = format!("{}:{HTTP_PORT}", address(id)).parse().expect("an address and a port");
                let is_shown = || if clock.is_shown_at(port) { Ok(()) } else { Err(String::new()) };
                Ok(Outcome::of(retry(self.rest().min(Duration::from_secs(10)), is_shown).is_ok()))
            }
            Strike::Links(links, effect) => {
                let rule = self.cluster.lab.network.apply(links, effect);
                self.wait(us);
                Ok(Outcome::of(rule.hits() > 0))
            }
            Strike::Disk(id, health) => {
                let before = self.volume(id)?.begin(health)?;
                self.wait(us);
                Ok(Outcome::of(self.volume(id)?.end(health)? > before))
            }
            Strike::Rot(id, seed) => {
                let _mounted = self.broker(id).volume.as_ref().map(Volume::keep_mounted);
                Ok(Outcome::of(crate::damage::rot(&self.broker(id).data, seed) > 0))
            }
            Strike::FailDisk(id) => self.fail_disk(id, us),
            Strike::FillDisk(id, left_bytes) => {
                // The broker meets its reserve first, and then maybe the end of the volume.
                let volume = self.volume(id)?;
                let has_journal = self.broker(id).data.join("ottla-journal").exists();
                locked(&self.struck).full_journals += u64::from(has_journal);
                volume.fill(RESERVE_BYTES / 2)?;
                self.wait(us / 2);
                let free = volume.fill(left_bytes)?;
                self.wait(us / 2);
                volume.make_room();
                Ok(Outcome::of(free < RESERVE_BYTES))
            }
        }
    }

    /// The fault bit if the process stood still at any time. Another fault may end the process before the pause is over.
    fn pause(&self, broker: &Broker<'_>, us: u64) -> Outcome {
        let Some(life) = broker.pause() else { return Outcome::Missed };
        let (end, mut has_stopped) = (Instant::now() + self.rest().min(Duration::from_micros(us)), false);
        while let Some(rest) = end.checked_duration_since(Instant::now()) {
            std::thread::sleep(rest.min(WATCH));
            has_stopped = has_stopped || broker.is_stopped(life);
        }
        broker.resume(life);
        Outcome::of(has_stopped)
    }

    fn crash(&self, brokers: &[&'a Broker<'a>], ending: Ending, us: u64) -> Result<Outcome> {
        if ending == Ending::Wipe && self.has_lost_disk.swap(true, Ordering::SeqCst) {
            return Ok(Outcome::Skipped(
                "brokers promise to survive one lost disk at a time, so a plan loses only one".to_string(),
            ));
        }
        let taken: Vec<_> = brokers.iter().filter_map(|broker| Some((*broker, broker.take()?))).collect();
        let struck: Vec<_> =
            taken.into_iter().map(|(broker, process)| (broker.strike(&process, ending), broker, process)).collect();
        let count = struck.len() as u64;
        std::thread::scope(|scope| {
            let end = |(place, (down, broker, process)): (u64, (Down<'a>, &'a Broker<'a>, _))| {
                scope.spawn(move || broker.end(process, ending).and_then(|()| self.start_after(down, us / count * place)))
            };
            let threads: Vec<_> = (1..).zip(struck).map(end).collect();
            threads.into_iter().try_for_each(|thread| thread.join().expect("a crash returns its errors"))
        })?;
        Ok(if count == 0 { Outcome::Missed } else { Outcome::Bit })
    }

    /// The fault bit only if the disks are gone.
    fn lose_rack(&self, ids: &[End], us: u64) -> Result<Outcome> {
        let brokers: Vec<_> = ids.iter().map(|id| self.broker(*id)).collect();
        let answer = self.cluster.what_if(ids);
        self.note("what-if", &answer.to_string());
        let loss = Loss::foretold(self.plan, &answer);
        if loss == Loss::Power || self.has_lost_disk.load(Ordering::SeqCst) {
            self.crash(&brokers, Ending::PowerCut, us)?;
            return Ok(Outcome::Skipped("the rack has only lost power, because the loss of its disks was not safe".to_string()));
        }
        if loss == Loss::Site {
            brokers.iter().try_for_each(|broker| broker.set("ottla.rebuild.lost.site=true"))?;
        }
        self.crash(&brokers, Ending::Wipe, us)
    }

    fn start_after(&self, down: Down<'_>, us: u64) -> Result<()> {
        self.wait(us);
        down.start()
    }

    /// The fault bit if the broker stopped because of it. Otherwise the broker has not written, and a power cut ends the fault.
    fn fail_disk(&self, id: End, us: u64) -> Result<Outcome> {
        let broker = self.broker(id);
        let halts = broker.halts();
        if !broker.fail_disk()? {
            return Ok(Outcome::Missed);
        }
        let has_ended = || if broker.has_failed_disk() && broker.is_running() { Err(String::new()) } else { Ok(()) };
        if retry(self.rest().min(Duration::from_micros(us)), has_ended).is_err() {
            self.crash(&[broker], Ending::PowerCut, RESTART_US)?;
        }
        Ok(Outcome::of(broker.halts() > halts))
    }

    /// The place of the leader of the partition that the dice choose.
    fn leader(&self, dice: u64) -> usize {
        let leaders = self.cluster.leaders();
        self.place(dice.checked_rem(leaders.len() as u64).map(|partition| leaders[partition as usize]), dice)
    }

    fn controller(&self) -> usize {
        self.place(self.cluster.controller(), 0)
    }

    /// If the cluster has named no broker in time, the dice choose any.
    fn place(&self, named: Option<End>, dice: u64) -> usize {
        self.cluster.brokers.iter().position(|broker| Some(broker.id) == named).unwrap_or_else(|| {
            self.note("unaimed", "no broker names a leader, so the next fault hits any broker");
            (dice % self.cluster.brokers.len() as u64) as usize
        })
    }

    fn broker(&self, id: End) -> &'a Broker<'a> {
        self.cluster.broker(id).expect("a checked plan names only its own brokers")
    }

    fn volume(&self, id: End) -> Result<&'a Volume> {
        self.broker(id).volume.as_ref().ok_or_else(|| "the broker has no volume of its own".to_string())
    }

    /// The time until the healing.
    fn rest(&self) -> Duration {
        Duration::from_micros(self.plan.heal_at).saturating_sub(self.began.elapsed())
    }

    fn wait(&self, us: u64) {
        std::thread::sleep(self.rest().min(Duration::from_micros(us)));
    }

    fn note(&self, name: &str, text: &str) {
        let mut struck = locked(&self.struck);
        struck.history.ops.push(Op::nemesis(self.began.elapsed().as_nanos() as u64, name, text));
    }
}
