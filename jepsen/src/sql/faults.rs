//! The faults of `jepsen sql`. They come in rounds; each round has every kind, in a random order.

use super::server::Server;
use crate::Result;
use crate::broker::{Down, Ending};
use crate::cluster::{Cluster, PATIENCE};
use crate::dice::Dice;
use crate::tool::retry;
use rustix::process::Signal;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Fault {
    KillBroker,
    KillAllBrokers,
    KillServer,
    KillServerAndBroker,
    /// Both servers are killed, and lose their state folders.
    LoseStores,
    /// The active server wakes up after the standby has taken over.
    PauseServer,
}

/// The targets of the faults.
pub struct Faults<'a> {
    pub cluster: &'a Cluster<'a>,
    pub servers: &'a mut [Server; 2],
    pub dice: Dice,
}

impl Faults<'_> {
    /// Runs at least one round. Afterwards, all processes run.
    pub fn run_until(&mut self, end: Instant) -> Result<()> {
        use Fault::{KillAllBrokers, KillBroker, KillServer, KillServerAndBroker, LoseStores, PauseServer};
        let mut round = [KillBroker, KillAllBrokers, KillServer, KillServerAndBroker, LoseStores, PauseServer];
        let mut counts: BTreeMap<Fault, u64> = BTreeMap::new();
        loop {
            self.dice.shuffle(&mut round);
            for fault in round {
                if counts.len() == round.len() && Instant::now() >= end {
                    println!("faults: {counts:?}");
                    return Ok(());
                }
                self.strike(fault)?;
                *counts.entry(fault).or_default() += 1;
            }
        }
    }

    fn strike(&mut self, fault: Fault) -> Result<()> {
        let active = retry(PATIENCE, || self.servers.iter().position(Server::is_active).ok_or("no SQL server is active".into()))?;
        self.sleep(4_000);
        let broker = self.dice.below(self.cluster.brokers.len() as u64) as usize;
        let (brokers, servers) = match fault {
            Fault::KillBroker => (broker..broker + 1, 0..0),
            Fault::KillAllBrokers => (0..self.cluster.brokers.len(), 0..0),
            Fault::KillServer => (0..0, active..active + 1),
            Fault::KillServerAndBroker => (broker..broker + 1, active..active + 1),
            Fault::LoseStores => (0..0, 0..self.servers.len()),
            Fault::PauseServer => return self.pause(active),
        };
        let down = self.cluster.brokers[brokers].iter().map(|broker| broker.crash(Ending::Kill)).collect::<Result<Vec<_>>>()?;
        self.servers[servers.clone()].iter_mut().try_for_each(Server::kill)?;
        if fault == Fault::LoseStores {
            self.servers.iter().try_for_each(Server::lose_state)?;
        }
        self.sleep(2_000);
        self.servers[servers].iter_mut().try_for_each(Server::restart)?;
        down.into_iter().flatten().try_for_each(Down::start)
    }

    fn pause(&mut self, active: usize) -> Result<()> {
        self.servers[active].signal(Signal::STOP)?;
        retry(PATIENCE, || self.servers[1 - active].is_active().then_some(()).ok_or("the standby does not take over".into()))?;
        self.sleep(2_000);
        self.servers[active].signal(Signal::CONT)
    }

    fn sleep(&mut self, ms_max: u64) {
        std::thread::sleep(Duration::from_millis(self.dice.between(ms_max / 8, ms_max)));
    }
}
