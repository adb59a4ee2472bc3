//! Lets a test be the host of clients that have many requests in flight, and that decode their own responses.

use super::{NoAnswer, Ticket, World};
use bytes::Bytes;

impl World {
    /// Lets time pass until any request has its result, at most until `until_us`. Takes all results, as frames without their size.
    pub fn next_frames(&mut self, until_us: u64) -> Vec<(Ticket, Result<Bytes, NoAnswer>)> {
        self.run_until(until_us, |world| world.waiting.values().any(|waiting| waiting.answer.is_some()));
        let frames: Vec<_> =
            self.waiting.iter().filter_map(|(ticket, waiting)| Some((Ticket(*ticket), waiting.answer.clone()?))).collect();
        self.waiting.retain(|_, waiting| waiting.answer.is_none());
        if frames.is_empty() {
            self.cluster.now = self.cluster.now.max(until_us);
        }
        frames
    }

    /// Drops the result of a request, whose client has closed its connection.
    #[doc(hidden)]
    pub fn forget(&mut self, ticket: Ticket) {
        self.waiting.remove(&ticket.0);
    }

    /// Lets any topic take imports. Their sequence numbers may have gaps, and their markers may follow each other.
    #[doc(hidden)]
    pub fn allow_imports(&mut self) {
        self.cluster.watch.has_imports = true;
    }

    /// Moves all wall clocks, so that a new cluster has the time of an older one.
    #[doc(hidden)]
    pub fn step_wall_clocks(&mut self, ms: i64) {
        (0..self.cluster.shape.brokers).for_each(|node| self.cluster.step_wall(node, ms));
    }

    /// The time of the wall clock that is furthest behind, in milliseconds since 1970.
    #[doc(hidden)]
    #[must_use]
    pub fn wall_ms(&self) -> i64 {
        self.cluster.earliest_wall_ms()
    }

    /// The hash of all events so far.
    #[doc(hidden)]
    #[must_use]
    pub fn trace_hash(&self) -> u64 {
        self.cluster.trace.hash()
    }
}
