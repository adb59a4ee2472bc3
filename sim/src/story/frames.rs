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
}
