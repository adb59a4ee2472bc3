//! [`Process`]: runs one command line, and is its host. It may be killed, or stall, at any of its requests.

use crate::agenda::micros;
use crate::bucket::Bucket;
use crate::simulation::Simulation;
use crate::sites::{Deeds, Hold, Route, site_at};
use clap::Parser;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use ottla_backup::host::{Host, Objects, Opening, Outcome, Task, Wait};
use ottla_backup::{Adopt, BackupCommand, Mutant, TieredCommand};
use ottla_client::Client;
use ottla_store::Place;
use std::cell::RefCell;
use std::future::poll_fn;
use std::ops::Range;
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::Duration;

#[derive(Parser)]
enum Ottla {
    #[command(subcommand)]
    Backup(Box<BackupCommand>),
    Adopt(Box<Adopt>),
    #[command(subcommand)]
    Tiered(Box<TieredCommand>),
}

/// The circumstances of a command.
#[derive(Clone, Copy, Default)]
pub struct Fate {
    pub latency_us: u64,
    pub machine: u64,
    /// Whether its store gives up after one attempt, as a folder does.
    pub is_impatient: bool,
    pub killed_at_step: Option<u64>,
    pub stalls_at_step: Option<u64>,
    pub stall_us: u64,
    pub hold: Option<Hold>,
}

/// A command that has ended.
#[derive(Clone, Debug)]
pub struct Ran {
    pub line: String,
    pub time_us: Range<u64>,
    /// `None` if it was killed.
    pub result: Option<Outcome<()>>,
    /// All its lines, with the error.
    pub said: String,
    pub deeds: Deeds,
}

impl Ran {
    pub fn is_ok(&self) -> bool {
        self.result == Some(Ok(()))
    }

    /// The value of an option.
    pub fn option(&self, name: &str) -> Option<&str> {
        self.line.split(' ').skip_while(|word| *word != name).nth(1)
    }

    /// Names the command in a broken promise.
    pub fn blame(&self, why: impl std::fmt::Display) -> String {
        let end = self
            .result
            .clone()
            .map_or("is killed".to_owned(), |it| it.map_or_else(|why| format!("fails ({why})"), |()| "exits 0".into()));
        format!("`{}` {end} at {} us, but {why}", self.line, self.time_us.end)
    }
}

struct Process {
    simulation: Rc<Simulation>,
    id: u32,
    fate: Fate,
    deeds: Arc<Mutex<Deeds>>,
    said: RefCell<String>,
}

impl Drop for Process {
    fn drop(&mut self) {
        self.simulation.processes.borrow_mut().0.remove(&self.id);
    }
}

pub async fn run(simulation: &Rc<Simulation>, line: &str, mut fate: Fate) -> Ran {
    let id = {
        let (running, last) = &mut *simulation.processes.borrow_mut();
        *last += 1;
        running.insert(*last);
        *last
    };
    let deeds = Arc::new(Mutex::new(Deeds { hold: fate.hold, ..Deeds::default() }));
    let process = Rc::new(Process { simulation: simulation.clone(), id, fate, deeds, said: RefCell::default() });
    simulation.note(format_args!("[{id}] $ ottla {line}"));
    let mut machine = match Ottla::try_parse_from(["ottla"].into_iter().chain(line.split_whitespace())).unwrap() {
        Ottla::Backup(command) => command.machine(process.clone()),
        Ottla::Tiered(command) => command.machine(process.clone()),
        Ottla::Adopt(command) => command.machine(process.clone()),
    };
    let (began_us, has_reached) = (simulation.now_us(), |step: u64| process.deeds.lock().unwrap().steps >= step);
    let result = loop {
        let step = fate.killed_at_step.into_iter().chain(fate.stalls_at_step).min();
        let polled = poll_fn(|context| match machine.poll_unpin(context) {
            Poll::Pending if step.is_some_and(has_reached) => Poll::Ready(None),
            Poll::Pending => Poll::Pending,
            Poll::Ready(result) => Poll::Ready(Some(result)),
        });
        let result = polled.await;
        if result.is_some() || step == fate.killed_at_step {
            break result;
        }
        simulation.count("stalled commands");
        fate.stalls_at_step = None;
        simulation.sleep(fate.stall_us).await;
    };
    drop(machine);
    if let Some(Err(why)) = &result {
        process.say(&format!("error: {why}"));
    }
    let name = Vec::from_iter(line.split(' ').take_while(|word| !word.starts_with('-'))).join(" ");
    simulation.note(format_args!("[{id}] ends"));
    simulation.count(&format!("{name} {}", result.as_ref().map_or("killed", |it| if it.is_ok() { "done" } else { "failed" })));
    let deeds = process.deeds.lock().unwrap().clone();
    Ran { line: line.to_owned(), time_us: began_us..simulation.now_us(), result, said: process.said.take(), deeds }
}

impl Host for Process {
    fn now(&self) -> Duration {
        self.simulation.agenda.now()
    }

    fn unix_ms(&self) -> i64 {
        self.simulation.agenda.unix_ms()
    }

    fn random(&self) -> Outcome<u128> {
        Ok(self.simulation.id())
    }

    fn sleep(&self, time: Duration) -> Wait<'static, ()> {
        self.simulation.sleep(micros(time))
    }

    fn together<'a>(&self, tasks: Vec<Task<'a>>) -> Wait<'a, ()> {
        Box::pin(FuturesUnordered::from_iter(tasks.into_iter().map(|task| task())).collect())
    }

    fn say(&self, line: &str) {
        self.simulation.note(format_args!("[{}] {line}", self.id));
        self.said.borrow_mut().extend([line, "\n"]);
    }

    fn warn(&self, line: &str) {
        if !self.said.borrow().contains(line) {
            self.say(line);
        }
    }

    fn print(&self, text: &str) -> Outcome<()> {
        self.say(text);
        Ok(())
    }

    fn connect(&self, client: Client) -> Client {
        let route = self.simulation.route(site_at(&client.bootstrap()[0]));
        let route =
            Route { latency_us: self.fate.latency_us, deeds: self.deeds.clone(), traps: self.simulation.traps.clone(), ..route };
        client.on_notice(|_| {}).carried_by(Arc::new(route))
    }

    fn open(&self, opening: &Opening<'_>) -> Outcome<Arc<dyn Objects>> {
        let (agenda, store) = (self.simulation.agenda.clone(), self.simulation.store.clone());
        let patience_us = if self.fate.is_impatient { 0 } else { micros(opening.patience) };
        Ok(Arc::new(Bucket { agenda, store, place: Place::parse(opening.place)?, patience_us, deeds: self.deeds.clone() }))
    }

    fn process(&self) -> Option<(String, u32)> {
        Some((format!("machine {}", self.fate.machine), self.id))
    }

    fn is_running(&self, process: u32) -> bool {
        self.simulation.processes.borrow().0.contains(&process)
    }

    fn mutant(&self) -> Option<Mutant> {
        self.simulation.options.mutant
    }
}
