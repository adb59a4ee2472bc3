//! [`Worker`]: one life of a process with its tasks. A drop is `kill -9`.
//!
//! The election of workers is not simulated. The scenario makes any worker active at any time, so safety can't depend on it.

use crate::agenda::MS;
use crate::cluster::{Cluster, OFFSETS_TOPIC};
use crate::host::TaskHost;
use crate::link::Shared;
use crate::simulation::{Simulation, Spawned};
use ottla_connect_data::{Config, Report};
use ottla_connect_runtime::{Class, Connector, Error, FILE_SINK, FILE_SOURCE, Io, Names, Status};
use ottla_connect_sinks::{POSTGRES, REDIS, SEARCH};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

const CLASSES: &[Class] = &[
    ottla_connect_postgres::POSTGRES_SOURCE,
    POSTGRES,
    REDIS,
    SEARCH,
    FILE_SOURCE,
    FILE_SINK,
    crate::stories::PROBE,
    crate::stories::RELAPSE,
];

/// A connector as a user has created it.
#[derive(Clone)]
pub struct Definition {
    pub name: &'static str,
    pub config: Config,
    pub server: Option<Rc<dyn Shared>>,
}

impl Definition {
    pub fn new(name: &'static str, server: Option<Rc<dyn Shared>>) -> Definition {
        let settings = server.iter().flat_map(|it| it.server().settings());
        Definition { name, config: settings.map(|(name, value)| (name.to_owned(), value)).collect(), server }
    }

    /// Adds settings in the form `a=1 b=2`.
    pub fn with(mut self, settings: &str) -> Definition {
        let pairs = settings.split_whitespace().map(|pair| pair.split_once('=').unwrap());
        self.config.extend(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
        self
    }

    pub fn read(&self) -> (Option<Connector>, Report) {
        Connector::read(CLASSES, &self.config)
    }

    /// For a request of a user.
    pub fn open(&self, cluster: &Rc<Cluster>) -> (Connector, Io) {
        self.open_on(cluster, TaskHost::new(cluster, &Rc::default(), self))
    }

    fn open_on(&self, cluster: &Cluster, host: Rc<TaskHost>) -> (Connector, Io) {
        let (connector, report) = self.read();
        let [group, name, offsets_topic] = ["workers", self.name, OFFSETS_TOPIC].map(str::to_owned);
        let names = Names { group, transactional_id: name.clone(), connector: name, offsets_topic };
        (connector.unwrap_or_else(|| panic!("{:?}", report.problems)), Io::new(host, names).with_mutant(cluster.mutant))
    }
}

/// What the tasks of a worker share.
#[derive(Default)]
pub struct Pulse {
    pub number: u64,
    pub clock_behind_ms: i64,
    /// Otherwise a task finishes its commit or fetch before it freezes.
    pub freezes_in_requests: bool,
    pub is_deposed: Cell<bool>,
    /// After so many beats, the worker freezes for so long.
    trap: Cell<Option<(u64, u64)>>,
    thaw_us: Cell<u64>,
}

impl Pulse {
    /// Comes before each effect of a task.
    pub async fn beat(&self, it: &Simulation) {
        match self.trap.take() {
            Some((0, us)) => self.thaw_us.set(it.now_us() + us),
            trap => self.trap.set(trap.map(|(beats, us)| (beats - 1, us))),
        }
        if it.now_us() < self.thaw_us.get() {
            it.sleep(self.thaw_us.get() - it.now_us()).await;
        }
    }

    pub fn thaw_time(&self) -> Duration {
        Duration::from_micros(self.thaw_us.get())
    }
}

pub struct Worker {
    pub pulse: Rc<Pulse>,
    cluster: Rc<Cluster>,
    tasks: BTreeMap<&'static str, (Rc<TaskHost>, Spawned)>,
}

impl Worker {
    pub fn start(cluster: &Rc<Cluster>, definitions: &[Definition]) -> Worker {
        let it = &cluster.it;
        let (number, clock_behind_ms, freezes_in_requests) = (it.now_us() / MS, it.pick(&[0, 0, 60_000]), it.chance(1, 3));
        let pulse = Rc::new(Pulse { number, clock_behind_ms, freezes_in_requests, ..Pulse::default() });
        let mut worker = Worker { pulse, cluster: cluster.clone(), tasks: BTreeMap::new() };
        definitions.iter().for_each(|definition| worker.run(definition));
        worker
    }

    /// Starts a task, and kills the earlier one of its name.
    pub fn run(&mut self, definition: &Definition) {
        let host = TaskHost::new(&self.cluster, &self.pulse, definition);
        let (connector, io) = definition.open_on(&self.cluster, host.clone());
        let (own, pulse, it) = (host.clone(), self.pulse.clone(), self.cluster.it.clone());
        let task = async move {
            loop {
                let end = connector.run(&io).await;
                io.info(&format!("ends: {end}"));
                if end == Error::Fenced {
                    it.count("fenced tasks");
                }
                if end != Error::Fenced || pulse.is_deposed.get() {
                    return drop(own.end.replace(Some(end)));
                }
                it.sleep(100 * MS).await;
            }
        };
        self.tasks.insert(definition.name, (host, self.cluster.it.spawn(task)));
    }

    /// Waits until the task has ended.
    pub async fn stop(&self, name: &str) {
        self.tasks[name].0.is_stopping.set(true);
        while self.tasks[name].0.end.borrow().is_none() {
            self.cluster.it.sleep(50 * MS).await;
        }
    }

    /// Freezes it right before one of its next effects, and returns then. An idle worker may freeze later.
    pub async fn freeze(&self, us: u64) {
        self.pulse.trap.set(Some((self.cluster.it.below(24), us)));
        for _ in 0..100 {
            if self.pulse.trap.get().is_some() {
                self.cluster.it.sleep(3 * MS).await;
            }
        }
    }

    pub fn status(&self, name: &str) -> Status {
        self.tasks[name].0.status.borrow().clone()
    }

    /// The error of a task that is `FAILED`.
    pub fn failure(&self, name: &str) -> Option<String> {
        if let Some(Error::Fatal(why)) = &*self.tasks[name].0.end.borrow() { Some(why.clone()) } else { None }
    }
}
