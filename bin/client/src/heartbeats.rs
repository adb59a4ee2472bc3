//! [`Heartbeats`]: keeps a member in its group while the tool reads and prints.
//!
//! `ottla consume` may block for a long time while it prints records, for example into a full pipe. So a separate thread with
//! its own connection sends the heartbeats to the group coordinator. The thread ends when [`Heartbeats`] is dropped, or when a
//! heartbeat fails.

use super::{Client, Failure, Link};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

/// Time to connect.
const PATIENCE: Duration = Duration::from_secs(10);

/// The heartbeats of one member.
#[derive(Debug)]
pub struct Heartbeats {
    failure: Receiver<Failure>,
    /// The thread ends when this is dropped.
    _end: Sender<()>,
}

impl Heartbeats {
    /// Starts them. `beat` sends one to the coordinator, and returns the time until the next one.
    pub fn start(
        client: &Client,
        coordinator: String,
        beat: impl FnMut(&mut Link) -> Result<Duration, Failure> + Send + 'static,
    ) -> Heartbeats {
        let (sender, failure) = channel();
        let (end, ended) = channel();
        let (client_id, security) = (client.id().to_owned(), client.security().clone());
        std::thread::spawn(move || {
            let reason =
                Link::connect_as(&client_id, &coordinator, &security, PATIENCE).and_then(|link| repeat(link, beat, &ended));
            // The member may have ended in the meantime.
            let _ = reason.err().map(|failure| sender.send(failure));
        });
        Heartbeats { failure, _end: end }
    }

    /// The reason why they ended.
    pub fn failure(&self) -> Option<Failure> {
        self.failure.try_recv().ok()
    }
}

fn repeat(
    mut link: Link,
    mut beat: impl FnMut(&mut Link) -> Result<Duration, Failure>,
    ended: &Receiver<()>,
) -> Result<(), Failure> {
    let mut pause = beat(&mut link)?;
    while ended.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
        pause = beat(&mut link)?;
    }
    Ok(())
}
