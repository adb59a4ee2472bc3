//! [`Interrupt`]: lets Ctrl-C end the wait for a request. The HTTP client blocks, so each request runs on a thread of its own.

use crate::failure::Failure;
use crate::limits::QUEUED_ROWS_MAX;
use ottla_system::signals::{self, Signal};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, channel, sync_channel};
use std::time::{Duration, Instant};
use std::{process, thread};

/// Time between two looks for Ctrl-C.
const POLL: Duration = Duration::from_millis(50);

/// The presses of Ctrl-C. By default there are none, and Ctrl-C ends the process.
#[derive(Default)]
pub struct Interrupt(Option<Receiver<()>>);

/// The results of a thread.
pub struct Background<'a, T> {
    results: Receiver<T>,
    interrupt: &'a Interrupt,
}

impl Interrupt {
    /// Catches Ctrl-C. SIGTERM still ends the process.
    pub fn watch() -> Result<Interrupt, String> {
        let (signals, (sender, presses)) = (signals::watch()?, channel());
        thread::spawn(move || {
            signals.iter().try_for_each(|signal| match signal {
                Signal::Interrupt => sender.send(()),
                Signal::Terminate => process::exit(signal.exit_code().into()),
            })
        });
        Ok(Interrupt(Some(presses)))
    }

    /// Whether the process survives Ctrl-C.
    pub fn is_watched(&self) -> bool {
        self.0.is_some()
    }

    /// Whether the user has pressed Ctrl-C since the last call.
    pub fn take(&self) -> bool {
        self.0.as_ref().is_some_and(|presses| presses.try_iter().count() > 0)
    }

    /// Starts a thread that sends results.
    pub fn spawn<T: Send + 'static>(&self, work: impl FnOnce(SyncSender<T>) + Send + 'static) -> Background<'_, T> {
        let (sender, results) = sync_channel(QUEUED_ROWS_MAX);
        thread::spawn(move || work(sender));
        Background { results, interrupt: self }
    }
}

impl<T> Background<'_, T> {
    /// The next result; `None` after the last one, and after the deadline.
    pub fn next(&self, deadline: Option<Instant>) -> Result<Option<T>, Failure> {
        while deadline.is_none_or(|deadline| Instant::now() < deadline) {
            if self.interrupt.take() {
                return Err(Failure::Interrupted);
            }
            match self.results.recv_timeout(POLL) {
                Ok(result) => return Ok(Some(result)),
                Err(RecvTimeoutError::Disconnected) => break,
                Err(RecvTimeoutError::Timeout) => {}
            }
        }
        Ok(None)
    }
}
