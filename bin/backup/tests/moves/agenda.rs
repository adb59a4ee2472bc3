//! [`Agenda`]: the simulated time, its timers, and the requests that wait for their cluster.

use bytes::Bytes;
use futures_channel::oneshot::{Sender, channel};
use ottla_client::carrier::Wait;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

pub const MS: u64 = 1_000;
pub const SECOND: u64 = 1_000_000;
/// The wall clock at the simulated time 0.
const EPOCH_MS: i64 = 1_800_000_000_000;

/// A request on its way to a broker. Without an answer, its sender is dropped.
pub struct Request {
    pub site: usize,
    pub broker: usize,
    pub frame: Vec<u8>,
    pub deadline_us: u64,
    pub answer: Sender<Bytes>,
}

/// Clones share their content. Only one thread uses it, but the commands demand `Send`.
#[derive(Clone, Default)]
pub struct Agenda(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    now_us: u64,
    count: u64,
    events: BTreeMap<(u64, u64), Box<dyn FnOnce() + Send>>,
    requests: Vec<Request>,
}

/// Cancels its event when it is dropped.
struct Timer(Agenda, (u64, u64));

impl Drop for Timer {
    fn drop(&mut self) {
        self.0.state().events.remove(&self.1);
    }
}

pub fn micros(time: Duration) -> u64 {
    time.as_micros().try_into().unwrap()
}

impl Agenda {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }

    pub fn now_us(&self) -> u64 {
        self.state().now_us
    }

    pub fn now(&self) -> Duration {
        Duration::from_micros(self.now_us())
    }

    pub fn unix_ms(&self) -> i64 {
        EPOCH_MS + (self.now_us() / MS).cast_signed()
    }

    /// The event happens even if its process is killed meanwhile.
    pub fn after(&self, us: u64, event: impl FnOnce() + Send + 'static) -> (u64, u64) {
        let mut state = self.state();
        state.count += 1;
        let key = (state.now_us + us, state.count);
        state.events.insert(key, Box::new(event));
        key
    }

    pub fn sleep(&self, us: u64) -> Wait<'static, ()> {
        let (sender, receiver) = channel();
        let timer = Timer(self.clone(), self.after(us, || _ = sender.send(())));
        Box::pin(async move {
            receiver.await.unwrap();
            drop(timer);
        })
    }

    pub fn post(&self, request: Request) {
        self.state().requests.push(request);
    }

    pub fn take_requests(&self) -> Vec<Request> {
        std::mem::take(&mut self.state().requests)
    }

    pub fn next_us(&self) -> Option<u64> {
        self.state().events.first_key_value().map(|((at_us, _), _)| *at_us)
    }

    /// Sets the time, and performs the events that are due.
    pub fn advance(&self, now_us: u64) {
        self.state().now_us = now_us;
        while self.next_us().is_some_and(|at_us| at_us <= now_us) {
            let (_, event) = self.state().events.pop_first().unwrap();
            event();
        }
    }

    /// Drops the events, which may hold clones of the agenda.
    pub fn clear(&self) {
        let events = std::mem::take(&mut self.state().events);
        drop(events);
    }
}

impl std::fmt::Debug for Agenda {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.now().fmt(out)
    }
}
