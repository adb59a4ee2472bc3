//! [`Trap`]: stops a chosen request of a command, so that a story can act at exactly that point.

use crate::agenda::{Agenda, MS, SECOND};
use crate::simulation::Simulation;
use ottla_base::protocol::ApiKey;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};

const POLL_US: u64 = 10 * MS;

/// It works until it is dropped.
#[derive(Debug)]
pub struct Trap {
    agenda: Agenda,
    /// The site, the type of the request, and a word in it.
    prey: (usize, ApiKey, &'static str),
    is_refusing: bool,
    has_sprung: AtomicBool,
}

/// Clones share their content.
#[derive(Clone, Default, Debug)]
pub struct Traps(Arc<Mutex<Vec<Weak<Trap>>>>);

impl Simulation {
    /// The next such request waits.
    pub fn stall(&self, site: usize, key: ApiKey, word: &'static str) -> Arc<Trap> {
        self.set_trap((site, key, word), false)
    }

    /// All such requests fail.
    pub fn refuse(&self, site: usize, key: ApiKey, word: &'static str) -> Arc<Trap> {
        self.set_trap((site, key, word), true)
    }

    fn set_trap(&self, prey: (usize, ApiKey, &'static str), is_refusing: bool) -> Arc<Trap> {
        let trap = Arc::new(Trap { agenda: self.agenda.clone(), prey, is_refusing, has_sprung: false.into() });
        self.traps.0.lock().unwrap().push(Arc::downgrade(&trap));
        trap
    }
}

impl Trap {
    fn has_sprung(&self) -> bool {
        self.has_sprung.load(Ordering::Relaxed)
    }

    /// Waits for its first request.
    pub async fn sprung(self: Arc<Trap>) -> Arc<Trap> {
        let deadline_us = self.agenda.now_us() + 30 * SECOND;
        while !self.has_sprung() {
            assert!(self.agenda.now_us() < deadline_us, "no command sends {:?}", self.prey);
            self.agenda.sleep(POLL_US).await;
        }
        self
    }

    /// Lets its request go, and waits for that of the next trap.
    pub async fn until(self: Arc<Trap>, next: Arc<Trap>) -> Arc<Trap> {
        drop(self);
        next.sprung().await
    }
}

impl Traps {
    /// If a trap takes this request, the future tells whether it may go on.
    pub fn catch(&self, to: usize, frame: &[u8]) -> Option<impl Future<Output = bool> + use<>> {
        let trap = self.0.lock().unwrap().iter().filter_map(Weak::upgrade).find(|trap| {
            let (site, key, word) = trap.prey;
            let is_prey = site == to && frame[..2] == (key as i16).to_be_bytes() && String::from_utf8_lossy(frame).contains(word);
            is_prey && (trap.is_refusing || !trap.has_sprung())
        })?;
        trap.has_sprung.store(true, Ordering::Relaxed);
        let (agenda, is_refusing, trap) = (trap.agenda.clone(), trap.is_refusing, Arc::downgrade(&trap));
        Some(async move {
            while !is_refusing && trap.strong_count() > 0 {
                agenda.sleep(POLL_US).await;
            }
            !is_refusing
        })
    }
}
