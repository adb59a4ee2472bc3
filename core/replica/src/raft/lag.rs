//! Decides which followers are in sync, by Kafka's rule (`Partition.scala`, `isFollowerInSync`). For each follower, the leader
//! tracks the latest moment whose log end the follower has reached: the time when it was last *caught up*. A follower falls out
//! of sync when that moment is too long ago, and is in sync again only after it has caught up.
//!
//! Under load, a follower never has the leader's newest record, even if it keeps up. So the leader notes its log end and the
//! current time (the *mark*). When the follower reaches that log end, it counts as caught up as of the noted time, and the leader
//! sets a new mark.
//!
//! After an election or a new connection, the leader does not know what a follower has. A follower that was in sync is then *on
//! trial*: it stays in sync for a short time, in which it must reach the log end of that moment. So a healthy election leaves the
//! ISR as it is, and outdated knowledge does not last.
//!
//! This file does not use the Raft library. The leader's replica passes it the responses of the followers.

use crate::ids::{BrokerId, Index};
use crate::log::Members;
use crate::time::Instant;

/// A follower that fell out of sync, or was away for longer than this, is in sync again when it lags by at most this time.
const REJOIN_US: u64 = 500_000;

#[derive(Debug, Clone, Copy)]
struct Follower {
    broker: BrokerId,
    heard_at: Instant,
    /// An end of the leader's log that the follower has not reached yet, and the time when the leader noted it.
    mark: Option<(Index, Instant)>,
    caught_up_at: Instant,
    /// The follower lost records or missed new ones while it was away, and has not caught up since.
    is_behind: bool,
    /// From this time on, the follower is out of sync until it has reached its mark.
    trial_ends_at: Option<Instant>,
}

/// All followers of a group that this broker leads.
#[derive(Debug, Default)]
pub(crate) struct Lag {
    followers: Vec<Follower>,
    /// The group sleeps, so its followers do not fall behind.
    is_suspended: bool,
}

impl Lag {
    /// Starts a leadership. Every follower counts as caught up, until the broker names those that were not.
    pub(crate) fn begin(&mut self, followers: impl Iterator<Item = BrokerId>, last: Index, now: Instant) {
        self.followers.clear();
        self.followers.extend(followers.map(|broker| Follower {
            broker,
            heard_at: now,
            mark: Some((last, now)),
            caught_up_at: now,
            is_behind: false,
            trial_ends_at: None,
        }));
    }

    /// The log has other members. New learners have to catch up first.
    pub(crate) fn members_changed(&mut self, me: BrokerId, before: &Members, after: &Members, now: Instant) {
        let is_demoted = |broker| before.is_voter(broker) && !after.is_voter(broker);
        self.followers.retain(|Follower { broker, .. }| before.since(*broker) == after.since(*broker) && !is_demoted(*broker));
        for broker in after.brokers().filter(|broker| *broker != me) {
            if self.follower(broker).is_none() {
                self.followers.push(Follower {
                    broker,
                    heard_at: now,
                    mark: None,
                    caught_up_at: now,
                    is_behind: true,
                    trial_ends_at: None,
                });
            }
        }
    }

    /// The group goes to sleep with all followers caught up.
    pub(crate) fn suspend(&mut self) {
        self.is_suspended = true;
    }

    /// The group wakes. Its followers were caught up until now.
    pub(crate) fn resume(&mut self, now: Instant) {
        self.is_suspended = false;
        self.followers.iter_mut().for_each(|follower| (follower.heard_at, follower.caught_up_at) = (now, now));
    }

    fn follower(&mut self, broker: BrokerId) -> Option<&mut Follower> {
        self.followers.iter_mut().find(|follower| follower.broker == broker)
    }

    /// Handles an answer. The follower has entries up to `held`, if it has said so since it connected. The leader's log ends at
    /// `last`.
    pub(crate) fn heard(&mut self, broker: BrokerId, held: Option<Index>, last: Index, now: Instant) {
        let Some(follower) = self.follower(broker) else { return };
        follower.heard_at = now;
        let Some(held) = held else { return };
        if held >= last {
            follower.caught_up_at = now;
            follower.is_behind = false;
            (follower.mark, follower.trial_ends_at) = (None, None);
            return;
        }
        if let Some((_, marked_at)) = follower.mark.filter(|(mark, _)| held >= *mark) {
            follower.caught_up_at = follower.caught_up_at.max(marked_at);
            follower.is_behind &= now.since_us(marked_at) > REJOIN_US;
            (follower.mark, follower.trial_ends_at) = (None, None);
        }
        follower.mark.get_or_insert((last, now));
    }

    /// A follower lost records that it had acknowledged, or was out of sync under the previous leader.
    pub(crate) fn forget(&mut self, broker: BrokerId) {
        if let Some(follower) = self.follower(broker) {
            follower.is_behind = true;
            follower.mark = None;
        }
    }

    /// Puts a follower on trial, unless it is already. The leader's log ends at `last`.
    pub(crate) fn begin_trial(&mut self, broker: BrokerId, last: Index, now: Instant, trial_ms: u64) {
        if let Some(follower) = self.follower(broker) {
            follower.mark.get_or_insert((last, now));
            follower.trial_ends_at.get_or_insert(now.plus_ms(trial_ms));
        }
    }

    /// A follower that lacks records has connected again.
    pub(crate) fn returned(&mut self, broker: BrokerId, now: Instant) {
        if let Some(follower) = self.follower(broker)
            && now.since_us(follower.caught_up_at) > REJOIN_US
        {
            follower.is_behind = true;
            follower.mark = None;
        }
    }

    /// When the follower answered last, and when it was caught up last.
    pub(crate) fn times(&self, broker: BrokerId) -> Option<(Instant, Instant)> {
        let follower = self.followers.iter().find(|follower| follower.broker == broker)?;
        Some((follower.heard_at, follower.caught_up_at))
    }

    /// Followers that were caught up within the last `lag_ms_max`.
    pub(crate) fn in_sync(&self, now: Instant, lag_ms_max: u64) -> impl Iterator<Item = BrokerId> {
        let lag_us_max = if self.is_suspended { u64::MAX } else { lag_ms_max.saturating_mul(1000) };
        self.followers
            .iter()
            .filter(move |follower| !follower.is_behind && now.since_us(follower.caught_up_at) <= lag_us_max)
            .filter(move |follower| follower.trial_ends_at.is_none_or(|end| now < end))
            .map(|follower| follower.broker)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FOLLOWER: BrokerId = BrokerId(1);
    const LAG_MS_MAX: u64 = 30_000;

    fn at(ms: u64) -> Instant {
        Instant(ms * 1000)
    }

    fn led() -> Lag {
        let mut lag = Lag::default();
        lag.begin([FOLLOWER].into_iter(), Index(2), at(0));
        lag
    }

    fn is_in_sync(lag: &Lag, ms: u64) -> bool {
        lag.in_sync(at(ms), LAG_MS_MAX).count() == 1
    }

    #[test]
    fn a_follower_that_is_always_ten_appends_behind_stays_in_sync() {
        let mut lag = led();
        for ms in 10..2 * LAG_MS_MAX {
            lag.heard(FOLLOWER, Some(Index(ms - 10)), Index(ms), at(ms));
            assert!(is_in_sync(&lag, ms), "after {ms} ms");
        }
    }

    #[test]
    fn a_follower_that_falls_back_for_too_long_is_out_of_sync() {
        let mut lag = led();
        for ms in 10..LAG_MS_MAX + 100 {
            lag.heard(FOLLOWER, Some(Index(3)), Index(ms), at(ms));
        }
        assert!(!is_in_sync(&lag, LAG_MS_MAX + 100));
    }

    #[test]
    fn a_follower_that_lost_records_is_out_of_sync_until_it_has_caught_up() {
        let mut lag = led();
        lag.heard(FOLLOWER, Some(Index(100)), Index(100), at(10));
        lag.forget(FOLLOWER);
        assert!(!is_in_sync(&lag, 10));
        // The follower copies faster than the leader writes.
        let mut rejoined_at = None;
        for ms in 11..20_000 {
            let (held, last) = ((10 * ms).min(10_000 + ms - 2), 10_000 + ms);
            lag.heard(FOLLOWER, Some(Index(held)), Index(last), at(ms));
            if is_in_sync(&lag, ms) {
                rejoined_at = Some((ms, last - held));
                break;
            }
        }
        // The leader writes one record per millisecond.
        let (ms, lacks) = rejoined_at.expect("it catches up");
        assert!(lacks <= REJOIN_US / 1000, "after {ms} ms it still lacked {lacks} records");
    }

    #[test]
    fn a_follower_on_trial_stays_in_sync_only_if_it_reaches_the_log_end_of_that_moment() {
        let mut lag = led();
        lag.begin_trial(FOLLOWER, Index(2), at(0), 900);
        lag.heard(FOLLOWER, Some(Index(1)), Index(5), at(500));
        lag.begin_trial(FOLLOWER, Index(5), at(800), 900);
        assert_eq!([899, 900].map(|ms| is_in_sync(&lag, ms)), [true, false], "a second trial gives no more time");
        lag.heard(FOLLOWER, Some(Index(2)), Index(9), at(2_000));
        assert_eq!([2_000, LAG_MS_MAX + 1].map(|ms| is_in_sync(&lag, ms)), [true, false]);
    }

    #[test]
    fn a_follower_that_comes_back_after_a_while_is_out_of_sync_until_it_has_caught_up() {
        let mut lag = led();
        lag.heard(FOLLOWER, Some(Index(5)), Index(5), at(10));
        lag.returned(FOLLOWER, at(20));
        assert!(is_in_sync(&lag, 20), "a short break is no reason");
        lag.returned(FOLLOWER, at(5_000));
        assert!(!is_in_sync(&lag, 5_000));
        lag.heard(FOLLOWER, None, Index(9), at(5_001));
        assert!(!is_in_sync(&lag, 5_001), "an answered heartbeat says nothing about records");
        lag.heard(FOLLOWER, Some(Index(9)), Index(9), at(5_002));
        assert!(is_in_sync(&lag, 5_002));
    }
}
