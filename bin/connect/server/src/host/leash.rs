//! [`Leash`]: ends the waits of a task that must stop, and those of a request whose time is up.

use crate::limits::{WORKER_GRACE_MAX, WORKER_JOB_MAX};
use crate::settings::CONNECT;
use ottla_connect_runtime::{Error, Result};
use ottla_service::threads::Flag;
use std::cell::OnceCell;
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

/// A blocked thread looks at its leash so often.
pub const LOOK_EVERY: Duration = Duration::from_millis(250);

pub struct Leash {
    stop: Flag,
    /// A task gets it when it first sees that it must stop.
    deadline: OnceCell<Instant>,
}

impl Leash {
    pub fn until(stop: &Flag) -> Leash {
        Leash { stop: stop.clone(), deadline: OnceCell::new() }
    }

    pub fn for_request() -> Leash {
        Leash { stop: Flag::default(), deadline: OnceCell::from(Instant::now() + WORKER_JOB_MAX) }
    }

    pub fn is_stopping(&self) -> bool {
        self.stop.is_set()
    }

    /// Fails if the wait for this peer must end.
    pub fn check(&self, peer: &str) -> Result<()> {
        if self.is_stopping() {
            self.deadline.get_or_init(|| Instant::now() + WORKER_GRACE_MAX);
        }
        match self.deadline.get().filter(|deadline| Instant::now() >= **deadline) {
            None => Ok(()),
            Some(_) if self.is_stopping() => Err(Error::Stopped),
            Some(_) => Err(late(peer, WORKER_JOB_MAX)),
        }
    }

    pub fn sleep(&self, time: Duration) -> Result<()> {
        if self.stop.wait(time) { Err(Error::Stopped) } else { self.check("a server") }
    }

    /// Runs a call that nothing can interrupt on another thread, and leaves it behind if the wait must end.
    pub fn aside<T: Send + 'static>(
        &self,
        peer: &str,
        patience: Duration,
        call: impl FnOnce() -> Result<T, String> + Send + 'static,
    ) -> Result<T> {
        self.check(peer)?;
        let (start, (answer, answered)) = (Instant::now(), channel());
        // After a panic of the call, a closed channel would make this loop spin.
        let _keep_open = answer.clone();
        let started = CONNECT.spawn("call", move || drop(answer.send(call())));
        started.map_err(|error| Error::Outage(format!("a thread can't start: {error}")))?;
        while start.elapsed() < patience {
            if let Ok(result) = answered.recv_timeout(LOOK_EVERY) {
                return result.map_err(|why| Error::Outage(format!("{peer} can't be reached: {why}")));
            }
            self.check(peer)?;
        }
        Err(late(peer, patience))
    }
}

pub fn late(peer: &str, patience: Duration) -> Error {
    Error::Outage(format!("{peer} did not answer within {patience:.0?}"))
}
