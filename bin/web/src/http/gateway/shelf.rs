//! [`Shelf`]: caches the broker connections of the console's recent users, so that a page that polls does not connect again each
//! time.
//!
//! The console caches the idle broker connections of at most [`IDLE_CALLERS_MAX`] users, and closes the oldest first. A timer
//! closes connections that have been idle for [`IDLE_MAX`], at the latest after twice that time. The timer runs only while the
//! cache has connections.

use crate::http::Caller;
use crate::http::limits::{IDLE_CALLERS_MAX, IDLE_MAX};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;
use tokio::runtime::Handle;

/// The shelf.
pub(super) struct Shelf<T> {
    state: Arc<Mutex<State<T>>>,
    runtime: Handle,
}

struct State<T> {
    /// The oldest first.
    items: VecDeque<(Caller, Instant, T)>,
    has_timer: bool,
}

impl<T: Send + 'static> Shelf<T> {
    pub(super) fn new(runtime: Handle) -> Shelf<T> {
        Shelf { state: Arc::new(Mutex::new(State { items: VecDeque::new(), has_timer: false })), runtime }
    }

    /// The newest item of exactly this caller.
    pub(super) fn take(&self, caller: &Caller) -> Option<T> {
        let items = &mut locked(&self.state).items;
        let place = items.iter().rposition(|(owner, ..)| owner == caller)?;
        items.remove(place).map(|(.., item)| item)
    }

    pub(super) fn put(&self, caller: Caller, item: T) {
        let mut state = locked(&self.state);
        if state.items.len() >= IDLE_CALLERS_MAX {
            state.items.pop_front();
        }
        state.items.push_back((caller, Instant::now(), item));
        if !std::mem::replace(&mut state.has_timer, true) {
            self.runtime.spawn(expire(self.state.clone()));
        }
    }
}

async fn expire<T>(state: Arc<Mutex<State<T>>>) {
    loop {
        tokio::time::sleep(IDLE_MAX).await;
        let mut state = locked(&state);
        state.items.retain(|(_, since, _)| since.elapsed() < IDLE_MAX);
        if state.items.is_empty() {
            state.has_timer = false;
            return;
        }
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_caller_gets_only_its_own_connections_and_the_oldest_go_first() {
        let (shelf, caller) = (Shelf::new(Handle::current()), |last| Caller::anonymous([10, 0, 0, last].into()));
        shelf.put(caller(1), 0);
        assert_eq!(shelf.take(&Caller { principal: "User:ann".into(), ..caller(1) }), None);
        (1..=IDLE_CALLERS_MAX).for_each(|item| shelf.put(caller(2), item));
        assert_eq!((shelf.take(&caller(1)), shelf.take(&caller(2))), (None, Some(IDLE_CALLERS_MAX)));
    }
}
