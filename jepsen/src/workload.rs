//! The client side of a test round: generates random operations, performs them with real Kafka clients, and records each call and
//! its result (the *history*).
//!
//! Each client of the test has a thread here (`client`), which sends commands to a worker process (`library`). The threads make
//! all decisions and record all results; the workers in `jepsen/clients/` only call their Kafka library. A client with an even
//! number uses Kafka's Java client, one with an odd number librdkafka.
//!
//! Read the submodules in this order: `draw` (random operations), `client` with `producing`, `consuming` and `operating`, then
//! `ending` (the final reads).

mod client;
mod consuming;
mod draw;
mod ending;
mod library;
mod metadata;
mod operating;
mod producing;
mod scene;
mod settings;
mod successes;
mod topics;

pub use draw::draw;
pub use library::prepare;
pub use successes::Successes;

use crate::Result;
use crate::tool::{Doing, locked};
use clap::ValueEnum;
use client::Client;
use ottla_history::History;
use ottla_plan::Plan;
use scene::Scene;
use std::path::Path;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// After the healing, clients that are behind their plan get so long to catch up.
const GRACE: Duration = Duration::from_secs(3);

/// A kind of work for the clients.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum Kind {
    /// Producers append records, and consumers read them.
    Append,
    /// Consumer groups read records and commit offsets.
    Groups,
    /// Programs read and write in transactions.
    Transactions,
    /// Topics are deleted and created again.
    Topics,
}

/// The running clients of one plan. Dropping them ends their processes.
pub struct Workloads {
    scene: Arc<Scene>,
    threads: Vec<JoinHandle<()>>,
}

impl Workloads {
    /// Creates the topics and starts the clients. Time 0 of the plan and of the history is the moment when this returns.
    pub fn start(plan: &Plan, bootstrap: &str, folder: &Path) -> Result<Workloads> {
        let mut workloads = Workloads { scene: Arc::new(Scene::new(plan, bootstrap, folder)?), threads: Vec::new() };
        ending::create_topics(&workloads.scene)?;
        workloads.scene.start_clock();
        for line in &plan.clients {
            let (scene, line) = (Arc::clone(&workloads.scene), line.clone());
            let thread = std::thread::Builder::new().spawn(move || Client::new(&scene, &line).run());
            workloads.threads.push(thread.doing("start the thread of a client")?);
        }
        Ok(workloads)
    }

    /// The attempts and successes of the clients so far.
    pub fn take_successes(&self) -> Successes {
        std::mem::take(&mut locked(&self.scene.successes))
    }

    /// After the healing: the last writes and reads. An error is a finding; the folder then has the history so far.
    pub fn finish(mut self) -> Result<History> {
        let healed = Instant::now();
        while healed.elapsed() < GRACE && !self.threads.iter().all(JoinHandle::is_finished) {
            std::thread::sleep(Duration::from_millis(50));
        }
        self.scene.stop();
        for thread in self.threads.drain(..) {
            thread.join().map_err(|_| "the thread of a client has panicked")?;
        }
        let skipped: Vec<_> = std::mem::take(&mut *locked(&self.scene.skipped)).into_iter().collect();
        for same in skipped.chunk_by(|((one, _), _), ((other, _), _)| one == other) {
            let counts: Vec<String> = same.iter().map(|((_, name), count)| format!("{count} {name}")).collect();
            println!("  skipped {}: {}", counts.join(", "), same[0].0.0);
        }
        let ended = ending::end(&self.scene);
        let history = self.scene.take_history();
        if ended.is_err() {
            std::fs::write(self.scene.folder.join("unfinished.edn"), history.to_string()).doing("write the history")?;
        }
        ended.map(|()| history)
    }
}

impl Drop for Workloads {
    fn drop(&mut self) {
        self.scene.stop();
    }
}
