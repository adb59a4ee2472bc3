//! Slow links, and links with little bandwidth: messages wait in a queue, and a full queue drops them.
//!
//! A simulated link with little bandwidth has one queue for each direction, which all kinds of messages share. Only the size of a
//! message matters to the queue, not its content.

use super::End;
use ottla_core::sorted::SortedMap;

/// How narrow.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Narrow {
    /// Bandwidth in bytes per second, above 0.
    pub(crate) bytes_per_s: u64,
    /// Capacity of the queue in bytes. An empty queue accepts any message, however large.
    pub(crate) queue_bytes: u64,
}

#[derive(Clone, Copy, Debug)]
struct Queue {
    narrow: Narrow,
    until: u64,
    /// When all that waits has left.
    free_at: u64,
}

/// All narrow links.
#[derive(Debug, Default)]
pub(crate) struct Queues {
    links: SortedMap<(End, End), Queue>,
    /// Slow links: end time and further microseconds of each message.
    slow: SortedMap<(End, End), (u64, u64)>,
    /// Messages that waited, or took their time, for the vacuity counters.
    pub(crate) slowed: u64,
    /// And those that were dropped.
    pub(crate) overflowed: u64,
}

impl Queues {
    /// Gives one direction little bandwidth until a time. Messages in its queue stay there.
    pub(crate) fn narrow(&mut self, from: End, to: End, narrow: Narrow, until: u64) {
        let queue = self.links.entry((from, to)).or_insert(Queue { narrow, until, free_at: 0 });
        (queue.narrow, queue.until) = (narrow, until);
    }

    /// Makes one direction slow until a time.
    pub(crate) fn slow_down(&mut self, from: End, to: End, extra_us: u64, until: u64) {
        self.slow.insert((from, to), (until, extra_us));
    }

    /// Gives all links full bandwidth and speed again.
    pub(crate) fn widen(&mut self) {
        self.slow.clear();
        self.links.clear();
    }

    /// Time at which a message leaves the queue. `None` if the queue is full.
    pub(super) fn pass(&mut self, now: u64, from: End, to: End, bytes: u64) -> Option<u64> {
        // When the link is fast again, the delayed messages arrive at once.
        let slow = self.slow.get(&(from, to)).map_or(0, |(until, extra_us)| until.saturating_sub(now).min(*extra_us));
        self.slowed += u64::from(slow > 0);
        Some(self.wait(now, from, to, bytes)?.max(slow))
    }

    fn wait(&mut self, now: u64, from: End, to: End, bytes: u64) -> Option<u64> {
        if self.links.is_empty() {
            return Some(0);
        }
        let Some(queue) = self.links.get_mut(&(from, to)).filter(|queue| now < queue.until) else { return Some(0) };
        let waiting = queue.free_at.saturating_sub(now).saturating_mul(queue.narrow.bytes_per_s) / 1_000_000;
        if waiting > 0 && waiting + bytes > queue.narrow.queue_bytes {
            self.overflowed += 1;
            return None;
        }
        self.slowed += 1;
        // When the link has full bandwidth again, the rest of the queue leaves at once.
        let free_at = queue.free_at.max(now) + bytes * 1_000_000 / queue.narrow.bytes_per_s;
        queue.free_at = free_at.min(queue.until);
        Some(queue.free_at - now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_drops_messages_and_delays_the_others() {
        let (a, b) = (End::Broker(0), End::Client(1));
        let mut queues = Queues::default();
        queues.narrow(a, b, Narrow { bytes_per_s: 1_000, queue_bytes: 500 }, 10_000_000);
        assert_eq!(queues.pass(0, a, b, 900), Some(900_000), "alone it passes");
        assert_eq!(queues.pass(500_000, a, b, 200), None, "400 wait");
        assert_eq!(queues.pass(500_000, a, b, 100), Some(500_000));
        assert_eq!(queues.pass(500_000, b, a, 900), Some(0), "one direction");
        assert_eq!((queues.slowed, queues.overflowed), (2, 1));
        assert_eq!(queues.pass(5_000_000, a, b, 9_000), Some(5_000_000), "the link has full bandwidth again");
        assert_eq!(queues.pass(10_000_000, a, b, 900), Some(0), "it ends");
        queues.narrow(a, b, Narrow { bytes_per_s: 1, queue_bytes: 1 }, 20_000_000);
        queues.widen();
        assert_eq!(queues.pass(11_000_000, a, b, 900), Some(0));
    }
}
