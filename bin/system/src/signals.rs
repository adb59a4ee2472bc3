//! Catches Ctrl-C and SIGTERM, so that the program can shut down cleanly. The program receives each signal on a channel, or
//! polls a flag during long waits.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// Time for a tool to end in order after a signal. Then the process ends anyway.
const END_MAX: Duration = Duration::from_secs(5);

/// A signal that asks the program to end.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Signal {
    /// Ctrl-C.
    Interrupt = 2,
    /// SIGTERM.
    Terminate = 15,
}

impl Signal {
    /// The exit code that shells give to a program which this signal ended.
    pub fn exit_code(self) -> u8 {
        128 + self as u8
    }
}

/// Receives a message for each signal. They no longer end the program.
pub fn watch() -> Result<Receiver<Signal>, String> {
    let (sender, receiver) = channel();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let failed = |error: std::io::Error| format!("Signals can't be watched: {error}.");
    let runtime = runtime.map_err(failed)?;
    // Before this function returns: the caller may announce that it is ready, and get a signal at once.
    let (mut interrupt, mut terminate) = {
        let _context = runtime.enter();
        (signal(SignalKind::interrupt()).map_err(failed)?, signal(SignalKind::terminate()).map_err(failed)?)
    };
    let watch = move || {
        runtime.block_on(async {
            loop {
                let received = tokio::select! {
                    biased;
                    _ = interrupt.recv() => Signal::Interrupt,
                    _ = terminate.recv() => Signal::Terminate,
                };
                if sender.send(received).is_err() {
                    return;
                }
            }
        });
    };
    thread::Builder::new().name("signals".to_string()).spawn(watch).map_err(failed)?;
    Ok(receiver)
}

/// Whether a signal asked the program to end. Clones see the same signal.
#[derive(Clone, Default, Debug)]
pub struct Stop(Arc<AtomicU8>);

impl Stop {
    /// Notes the first signal. A second one ends the process at once, and so does a program that does not end in time: it may wait for the
    /// reader of its output.
    pub fn on_signals() -> Result<Stop, String> {
        let stop = Stop::default();
        let (flag, signals) = (Arc::clone(&stop.0), watch()?);
        let wait = move || {
            let Ok(first) = signals.recv() else { return };
            flag.store(first as u8, Ordering::Relaxed);
            let last = signals.recv_timeout(END_MAX).unwrap_or(first);
            std::process::exit(last.exit_code().into());
        };
        thread::Builder::new()
            .name("stop".to_string())
            .spawn(wait)
            .map_err(|error| format!("Signals can't be watched: {error}."))?;
        Ok(stop)
    }

    /// The signal, if there was one.
    pub fn signal(&self) -> Option<Signal> {
        match self.0.load(Ordering::Relaxed) {
            0 => None,
            15 => Some(Signal::Terminate),
            _ => Some(Signal::Interrupt),
        }
    }
}
