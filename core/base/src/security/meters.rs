//! [`Meters`]: measure how much of their quotas clients have used, and how long they must wait.
//!
//! A *meter* measures the use of one quota, and stores only a point in time. Each use moves that time forward: 3 MB at a quota of
//! 1 MB/s move it by three seconds. As in Kafka, a client that was idle may use the quota of a whole time window at once. After
//! that, the client waits until its average rate is back at the quota.
//!
//! The broker tracks quota use separately for each user or client id, with at most [`QUOTA_METERS_MAX`] counters (*meters*) to
//! bound its memory. All further clients share one meter for each kind of quota.

use super::QuotaKind;
use crate::limits::QUOTA_METERS_MAX;
use crate::sorted::SortedMap;
use crate::time::Instant;

/// One quota of the clients that share it.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Share {
    /// The rate that it limits.
    pub kind: QuotaKind,
    /// A hash of the user and client id that share it.
    pub owner: u64,
    /// Units per second.
    pub rate: f64,
    /// Microseconds of unused rate that the clients can save up.
    pub window_us: u64,
}

/// The meters of a broker.
#[derive(Debug, Default)]
pub struct Meters {
    /// When each meter is back at no use at all.
    empty_at: SortedMap<(QuotaKind, u64), Instant>,
    sweep_at: Instant,
}

impl Meters {
    /// Counts some units.
    #[expect(clippy::cast_possible_truncation, reason = "the cast saturates")]
    pub fn charge(&mut self, now: Instant, share: Share, units: u64) {
        if now >= self.sweep_at {
            self.empty_at.retain(|_, at| *at > now);
            self.sweep_at = now.plus_ms(1_000);
        }
        let at = self.empty_at.entry(self.key(share)).or_insert(now);
        at.0 = at.0.max(now.0).saturating_add((units as f64 * 1e6 / share.rate).ceil() as u64);
    }

    /// Milliseconds until the clients are within their quota again.
    #[must_use]
    pub fn wait_ms(&self, now: Instant, share: Share) -> i32 {
        let used_us = self.empty_at.get(&self.key(share)).map_or(0, |at| at.0.saturating_sub(now.0));
        i32::try_from(used_us.saturating_sub(share.window_us) / 1000).unwrap_or(i32::MAX)
    }

    /// At the limit, all further clients share one meter.
    fn key(&self, share: Share) -> (QuotaKind, u64) {
        let own = (share.kind, share.owner);
        if self.empty_at.len() < QUOTA_METERS_MAX || self.empty_at.contains_key(&own) { own } else { (share.kind, 0) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARE: Share = Share { kind: QuotaKind::Produce, owner: 1, rate: 1000.0, window_us: 10_000_000 };

    #[test]
    fn a_client_waits_for_the_use_beyond_its_window() {
        let (mut meters, start) = (Meters::default(), Instant(5));
        meters.charge(start, SHARE, 10_000);
        assert_eq!(meters.wait_ms(start, SHARE), 0);
        meters.charge(start, SHARE, 2_500);
        assert_eq!((meters.wait_ms(start, SHARE), meters.wait_ms(start.plus_ms(2_000), SHARE)), (2_500, 500));
        assert_eq!(meters.wait_ms(start, Share { owner: 2, ..SHARE }), 0);
        meters.charge(start.plus_ms(1_000_000), SHARE, 11_000);
        assert_eq!(meters.wait_ms(start.plus_ms(1_000_000), SHARE), 1_000, "a long rest saves up one window");
        meters.charge(start.plus_ms(1_000_000), Share { rate: f64::MIN_POSITIVE, ..SHARE }, u64::MAX);
        assert_eq!(meters.wait_ms(start, SHARE), i32::MAX);
    }

    #[test]
    fn at_the_limit_further_clients_share_one_meter() {
        let (mut meters, now) = (Meters::default(), Instant(5));
        (1..=QUOTA_METERS_MAX as u64 + 11).for_each(|owner| meters.charge(now, Share { owner, ..SHARE }, 1_000));
        assert_eq!(meters.empty_at.len(), QUOTA_METERS_MAX + 1);
        assert_eq!((meters.wait_ms(now, SHARE), meters.wait_ms(now, Share { owner: u64::MAX, ..SHARE })), (0, 1_000));
        meters.charge(now.plus_ms(60_000), SHARE, 1);
        assert_eq!(meters.empty_at.len(), 1);
    }
}
