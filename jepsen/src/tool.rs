//! Helpers for tests with real brokers: run another program and return its output, retry an attempt, and add the failed action to
//! an error message.

use crate::Result;
use std::fmt::Display;
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Says which action an error belongs to.
pub trait Doing<T> {
    /// The error becomes "can't `action`: reason".
    fn doing(self, action: impl Display) -> Result<T>;
}

impl<T, E: Display> Doing<T> for std::result::Result<T, E> {
    fn doing(self, action: impl Display) -> Result<T> {
        self.map_err(|error| format!("can't {action}: {error}"))
    }
}

/// Runs a program and returns its standard output. If it fails, the error has the command and all that it printed.
pub fn output(command: &mut Command) -> Result<String> {
    let words = std::iter::once(command.get_program()).chain(command.get_args()).map(|word| word.to_string_lossy());
    let shown = words.collect::<Vec<_>>().join(" ");
    let done = command.stdin(Stdio::null()).output().doing(format_args!("run `{shown}`"))?;
    let (out, complaint) = (String::from_utf8_lossy(&done.stdout), String::from_utf8_lossy(&done.stderr));
    if done.status.success() {
        Ok(out.into_owned())
    } else {
        Err(format!("`{shown}` failed: {} {}", complaint.trim(), out.trim()))
    }
}

/// A tool of the administrator, which a user's PATH may lack.
pub fn admin(name: &str) -> Command {
    let mut command = Command::new(name);
    command.env("PATH", format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap_or_default()));
    command
}

/// Repeats an attempt until it succeeds. After `patience`, returns its last error.
pub fn retry<T>(patience: Duration, mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    let began = Instant::now();
    loop {
        match attempt() {
            Err(_) if began.elapsed() < patience => std::thread::sleep(Duration::from_millis(200)),
            outcome => return outcome,
        }
    }
}

/// Locks a mutex. A panic of another thread ends the run anyway.
pub fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
