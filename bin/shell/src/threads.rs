//! [`NetworkThreads`]: the threads that read and write sockets, while one other thread runs the broker's logic. Each has a
//! single-threaded runtime of its own.
//!
//! The network threads run until the process ends.

use futures_channel::mpsc;
use ottla_net::limits::NETWORK_THREADS_MAX;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::task::{LocalSet, spawn_local};

/// How many network threads a broker has, and what they serve.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Plan {
    /// The number of network threads.
    pub threads: usize,
    /// Whether they serve connections without TLS, too. Otherwise the deciding thread does: with few cores, waking another thread costs more
    /// than it saves.
    pub serves_plain: bool,
}

impl Plan {
    /// The plan for a machine. `given` is `num.network.threads`, if it is set.
    pub fn of(cores: usize, given: Option<usize>, has_tls: bool) -> Plan {
        match given.unwrap_or(if cores <= 2 { 0 } else { cores - 1 }) {
            0 => Plan { threads: usize::from(has_tls), serves_plain: false },
            threads => Plan { threads: threads.min(NETWORK_THREADS_MAX), serves_plain: true },
        }
    }
}

type Job = Box<dyn FnOnce() + Send>;

/// The threads; cheap to clone.
#[derive(Clone, Debug)]
pub struct NetworkThreads {
    jobs: Arc<[mpsc::UnboundedSender<Job>]>,
    turn: Arc<AtomicUsize>,
}

impl NetworkThreads {
    /// Starts the threads `network-0`, `network-1` and so on.
    pub fn start(count: usize) -> io::Result<NetworkThreads> {
        let start = |number| {
            let (sender, mut jobs) = mpsc::unbounded::<Job>();
            let runtime = runtime()?;
            let run = async move {
                while let Ok(job) = jobs.recv().await {
                    job();
                }
                std::future::pending::<()>().await;
            };
            std::thread::Builder::new()
                .name(format!("network-{number}"))
                .spawn(move || LocalSet::new().block_on(&runtime, run))?;
            Ok(sender)
        };
        Ok(NetworkThreads { jobs: (0..count).map(start).collect::<io::Result<_>>()?, turn: Arc::default() })
    }

    /// How many there are.
    pub fn count(&self) -> usize {
        self.jobs.len()
    }

    /// The thread whose turn it is to take a connection. There must be one.
    pub fn next(&self) -> usize {
        self.turn.fetch_add(1, Ordering::Relaxed) % self.jobs.len()
    }

    /// Makes a task on a thread, and runs it there.
    pub fn spawn(&self, thread: usize, task: impl AsyncFnOnce() + Send + 'static) {
        let _ = self.jobs[thread].unbounded_send(Box::new(move || drop(spawn_local(async move { task().await }))));
    }
}

/// The runtime of one thread of a broker. Its threads for heavy work are named `worker`.
pub fn runtime() -> io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().thread_name("worker").build()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_clients_leave_the_deciding_thread_only_with_cores_to_spare_or_on_request() {
        let plan = |cores, given, has_tls| {
            let plan = Plan::of(cores, given, has_tls);
            (plan.threads, plan.serves_plain)
        };
        assert_eq!([plan(1, None, false), plan(2, None, false), plan(2, None, true)], [(0, false), (0, false), (1, false)]);
        assert_eq!([plan(3, None, false), plan(2, Some(3), false), plan(8, Some(0), true)], [(2, true), (3, true), (1, false)]);
        assert_eq!(plan(1000, None, true), (NETWORK_THREADS_MAX, true));
    }
}
