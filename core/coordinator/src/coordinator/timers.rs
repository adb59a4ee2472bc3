//! [`Timers`]: deadlines by key, in memory only. Setting, moving and cancelling one costs O(log n); nothing is scanned.
//!
//! Each heartbeat postpones a session timeout, so that must be cheap. A postponed timer keeps its old place in the queue. Only
//! when that place is due does it move to its new deadline.
//!
//! Invariant: each timer is in the time-ordered queue exactly once. Its place there may be earlier than its deadline, because a
//! postponed timer moves only when its old place is due.

use crate::sorted::{SortedMap, SortedSet};
use crate::time::Instant;

/// Deadlines by key.
#[derive(Debug)]
pub struct Timers<Key> {
    timers: SortedMap<Key, Timer>,
    places: SortedSet<(Instant, Key)>,
}

#[derive(Clone, Copy, Debug)]
struct Timer {
    at: Instant,
    place: Instant,
}

impl<Key> Default for Timers<Key> {
    fn default() -> Self {
        Timers { timers: SortedMap::new(), places: SortedSet::new() }
    }
}

impl<Key: Ord + Clone> Timers<Key> {
    /// Sets the only deadline of this key.
    pub fn set(&mut self, key: Key, at: Instant) {
        if let Some(timer) = self.timers.get_mut(&key) {
            timer.at = at;
            if at >= timer.place {
                return;
            }
            self.places.remove(&(timer.place, key.clone()));
            timer.place = at;
        } else {
            self.timers.insert(key.clone(), Timer { at, place: at });
        }
        self.places.insert((at, key));
    }

    /// Cancels the timer of this key, if there is one.
    pub fn cancel(&mut self, key: &Key) {
        if let Some(timer) = self.timers.remove(key) {
            self.places.remove(&(timer.place, key.clone()));
        }
    }

    /// The deadline of this key.
    #[must_use]
    pub fn get(&self, key: &Key) -> Option<Instant> {
        self.timers.get(key).map(|timer| timer.at)
    }

    /// No timer is due before this time.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.places.first().map(|(place, _)| *place)
    }

    /// Takes out the first timer that is due.
    pub fn pop_due(&mut self, now: Instant) -> Option<Key> {
        loop {
            if self.next_deadline().is_none_or(|at| at > now) {
                return None;
            }
            let (_, key) = self.places.pop_first()?;
            let timer = self.timers.get_mut(&key).expect("each place belongs to a timer");
            if timer.at <= now {
                self.timers.remove(&key);
                return Some(key);
            }
            timer.place = timer.at;
            self.places.insert((timer.at, key));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_expire_in_order_and_at_their_last_deadline() {
        let mut timers = Timers::default();
        for (key, at) in [("a", 10), ("b", 20), ("c", 30), ("a", 40), ("c", 5), ("b", 25)] {
            timers.set(key, Instant(at));
        }
        timers.set("d", Instant(7));
        timers.cancel(&"d");
        assert_eq!(timers.next_deadline(), Some(Instant(5)));
        assert_eq!(timers.get(&"b"), Some(Instant(25)));
        assert_eq!(timers.pop_due(Instant(4)), None);
        assert_eq!(timers.pop_due(Instant(24)), Some("c"));
        assert_eq!(timers.pop_due(Instant(24)), None);
        assert_eq!([timers.pop_due(Instant(99)), timers.pop_due(Instant(99))], [Some("b"), Some("a")]);
        assert_eq!((timers.pop_due(Instant(99)), timers.next_deadline()), (None, None));
    }
}
