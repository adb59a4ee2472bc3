//! [`produce_lines`]: gives the lines of standard input to a producer, and flushes when the input pauses.

use super::super::Failed;
use crate::client::producer::Producer;
use crate::signals::Stop;
use std::io::BufRead;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// The producer sends incomplete batches when the input pauses for this long, so that typed lines arrive at once.
const LINGER: Duration = Duration::from_millis(5);
/// How often the tool looks for a signal while the input pauses.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Lines of standard input that may wait in memory.
const LINES_AHEAD_MAX: usize = 10_000;

/// Calls `each` for every line, without its line end. All records are acknowledged at the end, also those before a failure of
/// `each`. Fails if `stop` gets a signal.
pub fn produce_lines(
    producer: &mut Producer,
    stop: &Stop,
    mut each: impl FnMut(&mut Producer, &[u8]) -> Result<(), Failed>,
) -> Result<(), Failed> {
    let lines = lines();
    let mut pause = LINGER;
    loop {
        if stop.signal().is_some() {
            return Err(Failed("stopped before the end of the input".to_owned()));
        }
        let line = match lines.recv_timeout(pause) {
            Ok(line) => line,
            Err(RecvTimeoutError::Timeout) => {
                producer.flush()?;
                pause = LOOK_EVERY;
                continue;
            }
            Err(RecvTimeoutError::Disconnected) => break,
        };
        pause = LINGER;
        let line = line.map_err(|error| Failed(format!("standard input can't be read: {error}")))?;
        let outcome = each(producer, line.strip_suffix(b"\r").unwrap_or(&line));
        if outcome.is_err() {
            producer.flush()?;
            return outcome;
        }
    }
    Ok(producer.flush()?)
}

/// Reads standard input in a thread of its own, which ends with the process. Lines come without their line feeds.
fn lines() -> mpsc::Receiver<std::io::Result<Vec<u8>>> {
    let (sender, receiver) = mpsc::sync_channel(LINES_AHEAD_MAX);
    std::thread::spawn(move || {
        for line in std::io::stdin().lock().split(b'\n') {
            if sender.send(line).is_err() {
                return;
            }
        }
    });
    receiver
}
