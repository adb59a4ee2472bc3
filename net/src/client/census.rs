//! [`Census`]: counts the client connections of all threads against the broker's bounds.
//!
//! All network threads share the counts of client connections and queued request bytes, behind one lock. A thread takes it when a
//! connection opens, sends its first request, or closes. Other requests need the lock only if `queued.max.request.bytes` is set.
//!
//! A closed connection counts against the broker's connection limits until the main loop has processed the close
//! (`Input::Closed`). Until then, the connection's requests may still wait in the loop's queue.

use crate::client_limits::ClientLimits;
use crate::limits::{CLOSED_BYTES_MAX, CONNECTIONS_MAX};
use core::sync::atomic::{AtomicUsize, Ordering};
use ottla_core::ids::ConnectionId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The connections of all threads.
pub(crate) struct Census {
    threads: u64,
    seats: Mutex<Seats>,
    queued_bytes: AtomicUsize,
}

#[derive(Default)]
struct Seats {
    entered: u64,
    /// The address of each open connection.
    taken: BTreeMap<ConnectionId, String>,
    /// Open connections by address.
    addresses: BTreeMap<String, usize>,
    /// Connections that have not sent a request, oldest first.
    strangers: BTreeSet<ConnectionId>,
    /// Closed connections whose end the node has not taken yet.
    closed: BTreeMap<ConnectionId, Remains>,
    /// The sum of their bytes.
    closed_bytes: usize,
}

/// The requests that a closed connection may have left in the inbox.
#[derive(Clone, Copy, Default)]
pub(super) struct Remains {
    pub(super) bytes: usize,
    /// The part of them that counts as queued bytes.
    pub(super) queued_bytes: usize,
}

/// The bound that keeps a connection out.
pub(super) enum Full {
    Address,
    Broker,
}

impl Census {
    pub(super) fn new(threads: usize) -> Census {
        Census { threads: threads as u64, seats: Mutex::default(), queued_bytes: AtomicUsize::new(0) }
    }

    /// The thread that serves a connection. Its id says so.
    pub(super) fn thread_of(&self, connection: ConnectionId) -> usize {
        if self.threads == 1 { 0 } else { usize::try_from(connection.0 % self.threads).unwrap_or_default() }
    }

    /// Seats a new connection of a thread. Returns its id, and the stranger that lost its seat to it.
    pub(super) fn enter(
        &self,
        thread: usize,
        address: &str,
        limits: &ClientLimits,
    ) -> Result<(ConnectionId, Option<ConnectionId>), Full> {
        let mut seats = self.seats();
        if seats.addresses.get(address).is_some_and(|count| *count >= limits.connections_per_address_max) {
            return Err(Full::Address);
        }
        if seats.is_behind() {
            return Err(Full::Broker);
        }
        let evicted = if seats.taken.len() >= limits.connections_max { Some(seats.evict().ok_or(Full::Broker)?) } else { None };
        let id = ConnectionId(seats.entered * self.threads + thread as u64);
        seats.entered += 1;
        *seats.addresses.entry(address.to_string()).or_default() += 1;
        seats.taken.insert(id, address.to_string());
        seats.strangers.insert(id);
        Ok((id, evicted))
    }

    /// Takes the seat of the oldest stranger. The caller has its connection closed.
    pub(super) fn evict(&self) -> Option<ConnectionId> {
        self.seats().evict()
    }

    /// From now on, the connection keeps its seat.
    pub(super) fn recognise(&self, connection: ConnectionId) {
        self.seats().strangers.remove(&connection);
    }

    /// Notes that a connection is closed. It keeps its seat until [`Census::release`].
    pub(super) fn leave(&self, connection: ConnectionId, remains: Remains) {
        let mut seats = self.seats();
        seats.closed_bytes += remains.bytes;
        seats.closed.insert(connection, remains);
    }

    /// Frees the seat of a closed connection, if it still has one. The caller frees its queued bytes.
    pub(super) fn release(&self, connection: ConnectionId) -> Remains {
        let mut seats = self.seats();
        let remains = seats.closed.remove(&connection).unwrap_or_default();
        seats.closed_bytes -= remains.bytes;
        seats.free(connection);
        remains
    }

    /// Whether closed connections have left so much in the inbox that new ones must wait.
    pub(super) fn is_behind(&self) -> bool {
        self.seats().is_behind()
    }

    /// The bytes of the requests of all connections.
    pub(super) fn queued_bytes(&self) -> usize {
        self.queued_bytes.load(Ordering::SeqCst)
    }

    /// Replaces one connection's part of the queued bytes. Returns whether the sum fell below `max` by that.
    pub(super) fn requeue(&self, before: usize, after: usize, max: usize) -> bool {
        if after >= before {
            self.queued_bytes.fetch_add(after - before, Ordering::SeqCst);
            return false;
        }
        let sum = self.queued_bytes.fetch_sub(before - after, Ordering::SeqCst);
        sum >= max && sum - (before - after) < max
    }

    fn seats(&self) -> MutexGuard<'_, Seats> {
        self.seats.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Seats {
    fn is_behind(&self) -> bool {
        self.closed_bytes >= CLOSED_BYTES_MAX || self.closed.len() >= CONNECTIONS_MAX
    }

    fn evict(&mut self) -> Option<ConnectionId> {
        let oldest = *self.strangers.first()?;
        self.free(oldest);
        Some(oldest)
    }

    fn free(&mut self, connection: ConnectionId) {
        let Some(address) = self.taken.remove(&connection) else { return };
        self.strangers.remove(&connection);
        match self.addresses.get_mut(&address) {
            Some(count) if *count > 1 => *count -= 1,
            Some(_) | None => _ = self.addresses.remove(&address),
        }
    }
}
