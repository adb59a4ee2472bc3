//! Keeps requests that wait for the disk, a commit, data or the controller, and their deadlines.
//!
//! The broker keeps waiting (*parked*) requests in one list, which does not check whether they can complete. The code that
//! completes a request removes it from the list. Requests get numbers in the order of their arrival. If several have the same
//! deadline, the one with the lowest number expires first.
//!
//! Invariants: every deadline belongs to a waiting request, and every waiting request to one connection. The network layer limits
//! the number of waiting requests: it passes on at most [`crate::limits::REQUESTS_IN_FLIGHT_MAX`] requests of a connection at a
//! time.
//!
//! Source: Kafka's `DelayedOperationPurgatory`. Kafka finds the requests to wake through watcher lists. In Ottla, each partition
//! lists the Fetch requests that wait for its records.

use crate::api::ReplyTo;
use crate::ids::ConnectionId;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Instant;

/// A parked request.
#[derive(Debug)]
pub struct Parked<Work> {
    /// Where the answer goes.
    pub reply: ReplyTo,
    /// When it is answered at the latest.
    pub deadline: Option<Instant>,
    /// What it waits for.
    pub work: Work,
}

/// All parked requests.
#[derive(Debug)]
pub struct Parking<Work> {
    next: u64,
    /// Boxed, because most requests leave from the front, and the map then moves the others.
    slots: SortedMap<u64, Box<Parked<Work>>>,
    deadlines: SortedSet<(Instant, u64)>,
    connections: SortedMap<ConnectionId, SortedSet<u64>>,
}

impl<Work> Default for Parking<Work> {
    fn default() -> Self {
        Parking { next: 0, slots: SortedMap::new(), deadlines: SortedSet::new(), connections: SortedMap::new() }
    }
}

impl<Work> Parking<Work> {
    /// Parks a request and returns its number.
    pub fn park(&mut self, parked: Parked<Work>) -> u64 {
        self.next += 1;
        let number = self.next;
        if let Some(deadline) = parked.deadline {
            self.deadlines.insert((deadline, number));
        }
        self.connections.entry(parked.reply.connection).or_default().insert(number);
        self.slots.insert(number, Box::new(parked));
        number
    }

    /// The greatest number of parked requests that one connection has.
    #[must_use]
    pub fn most_of_a_connection(&self) -> usize {
        self.connections.values().map(SortedSet::len).max().unwrap_or(0)
    }

    /// The request, while it waits.
    pub fn get_mut(&mut self, number: u64) -> Option<&mut Parked<Work>> {
        self.slots.get_mut(&number).map(Box::as_mut)
    }

    /// The request, while it waits.
    #[must_use]
    pub fn get(&self, number: u64) -> Option<&Parked<Work>> {
        self.slots.get(&number).map(Box::as_ref)
    }

    /// Takes a request out to be answered.
    pub fn take(&mut self, number: u64) -> Option<Parked<Work>> {
        let parked = self.slots.remove(&number)?;
        if let Some(deadline) = parked.deadline {
            self.deadlines.remove(&(deadline, number));
        }
        if let Some(numbers) = self.connections.get_mut(&parked.reply.connection) {
            numbers.remove(&number);
            if numbers.is_empty() {
                self.connections.remove(&parked.reply.connection);
            }
        }
        Some(*parked)
    }

    /// Removes the deadline of a request whose last reads are under way.
    pub fn clear_deadline(&mut self, number: u64) {
        if let Some(parked) = self.slots.get_mut(&number)
            && let Some(deadline) = parked.deadline.take()
        {
            self.deadlines.remove(&(deadline, number));
        }
    }

    /// Gives a request a new deadline.
    pub fn set_deadline(&mut self, number: u64, deadline: Instant) {
        self.clear_deadline(number);
        if let Some(parked) = self.slots.get_mut(&number) {
            parked.deadline = Some(deadline);
            self.deadlines.insert((deadline, number));
        }
    }

    /// The first request whose deadline is over at `now`.
    #[must_use]
    pub fn expired(&self, now: Instant) -> Option<u64> {
        self.deadlines.first().filter(|(at, _)| *at <= now).map(|(_, number)| *number)
    }

    /// The first deadline.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(at, _)| *at)
    }

    /// Removes and returns the requests of a closed connection.
    pub fn drop_connection(&mut self, connection: ConnectionId) -> Vec<(u64, Parked<Work>)> {
        let numbers = self.connections.get(&connection).cloned().unwrap_or_default();
        numbers.into_iter().filter_map(|number| Some((number, self.take(number)?))).collect()
    }

    /// How many wait.
    #[must_use]
    pub fn len(&self) -> usize {
        self.slots.len()
    }

    /// All that wait, by number.
    pub fn iter(&self) -> impl Iterator<Item = (u64, &Parked<Work>)> {
        self.slots.iter().map(|(number, parked)| (*number, &**parked))
    }

    /// The relations between the three tables.
    ///
    /// # Panics
    /// When one is broken.
    pub fn check_invariants(&self) {
        let timed = self.slots.values().filter(|p| p.deadline.is_some()).count();
        assert_eq!(timed, self.deadlines.len(), "deadlines and parked requests disagree");
        for (at, number) in &self.deadlines {
            let parked = self.slots.get(number).expect("a deadline names a parked request");
            assert_eq!(parked.deadline, Some(*at), "the deadline of request {number} is another");
        }
        let listed: usize = self.connections.values().map(SortedSet::len).sum();
        assert_eq!(listed, self.slots.len(), "connections and parked requests disagree");
    }
}
