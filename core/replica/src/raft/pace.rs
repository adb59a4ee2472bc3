//! [`Pace`]: keeps a broker that lacks CPU time from making more work for itself.
//!
//! - Only so many replicas begin an election in one phase of a tick. The others wait for their turn.
//! - A broker with many replicas whose ticks come late is *strained*, and says so in its pulses. Then all brokers *stretch* their ticks,
//!   so heartbeats cost less, and late ones depose no leader. A broker that has not heard of the strain still gets heartbeats in time.
//!
//! Both change only the timing of Raft. Source: `core/decisions/2026-12-31-a-strained-cluster-ticks-slowly.md`.

use super::RaftSettings;
use crate::ids::LogId;
use crate::time::Instant;

/// So many replicas are many. As many elections may begin at once.
const CROWD: usize = 512;
/// The budget of elections fills in so many phases.
const REFILL_PHASES: usize = 8;
const STRETCH_MAX: usize = 3;
/// A broker is strained if it has lost half of so many ticks.
const WINDOW_TICKS: u64 = 10;
/// A strain lasts for so many ordinary ticks after its last sign.
const STRAIN_TICKS: u64 = 50;

/// The speed of a broker's ticks, and its budget of elections.
#[derive(Debug)]
pub(crate) struct Pace {
    /// The length of a tick without strain.
    tick_ms: u64,
    stretch: u64,
    crowd: usize,
    /// The start of the window, and the microseconds by which its ticks have come late.
    lost: (Instant, u64),
    strained_until: Instant,
    /// The same for the other brokers.
    others_strained_until: Instant,
    elections_left: usize,
    /// For so many phases more, the preferred leaders of new logs count as waiting.
    founders_wait: u64,
    phases: u64,
    /// For each phase, the first replica that has had to wait. It comes first the next time.
    pub(super) turns: Vec<LogId>,
    /// The number of all ticks and visits of replicas.
    pub(super) effort: u64,
}

impl Pace {
    pub(super) fn new(now: Instant, raft: &RaftSettings) -> Pace {
        Pace {
            tick_ms: raft.tick_ms,
            stretch: (2 * raft.election_ticks / (3 * raft.heartbeat_ticks).max(1)).clamp(1, STRETCH_MAX) as u64,
            crowd: CROWD,
            lost: (now, 0),
            strained_until: now,
            others_strained_until: now,
            elections_left: CROWD,
            founders_wait: 0,
            phases: raft.tick_phases,
            turns: (0..raft.tick_phases).map(|_| LogId(0)).collect(),
            effort: 0,
        }
    }

    pub(super) fn set_crowd(&mut self, crowd: usize) {
        (self.crowd, self.elections_left) = (crowd, crowd);
    }

    /// Notes a tick that was due earlier. Returns whether that begins a strain.
    pub(super) fn note_tick(&mut self, now: Instant, due: Instant, replicas: usize) -> bool {
        let (window_us, was_strained) = (1_000 * WINDOW_TICKS * self.tick_ms, self.is_strained(now));
        if now.since_us(self.lost.0) > window_us {
            self.lost = (now, 0);
        }
        self.lost.1 += now.since_us(due);
        if 2 * self.lost.1 > window_us && replicas >= self.crowd {
            self.strained_until = now.plus_ms(STRAIN_TICKS * self.tick_ms);
        }
        !was_strained && self.is_strained(now)
    }

    pub(super) fn is_strained(&self, now: Instant) -> bool {
        now < self.strained_until
    }

    pub(super) fn note_strained_peer(&mut self, now: Instant) {
        self.others_strained_until = now.plus_ms(STRAIN_TICKS * self.tick_ms);
    }

    /// The factor by which ticks and periodic looks at all replicas take longer now.
    pub(super) fn stretch(&self, now: Instant) -> u64 {
        if now < self.strained_until.max(self.others_strained_until) { self.stretch } else { 1 }
    }

    pub(super) fn tick_ms(&self, now: Instant) -> u64 {
        self.tick_ms * self.stretch(now)
    }

    pub(super) fn begin_phase(&mut self) {
        self.elections_left = self.crowd.min(self.elections_left + self.crowd.div_ceil(REFILL_PHASES));
        self.founders_wait = self.founders_wait.saturating_sub(1);
    }

    /// Takes one election from the budget. A *founder* is the preferred leader of a new log.
    pub(crate) fn allows_election(&mut self, is_founder: bool) -> bool {
        let is_allowed = self.elections_left > 0;
        self.elections_left -= usize::from(is_allowed);
        if is_founder && !is_allowed {
            self.founders_wait = 2 * self.phases;
        }
        is_allowed
    }

    /// Whether founders wait on this broker, and so probably on the others too.
    pub(crate) fn holds_founders(&self) -> bool {
        self.founders_wait > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Instant {
        Instant(1_000 * ms)
    }

    #[test]
    fn only_a_crowded_broker_that_loses_half_its_time_is_strained() {
        let after = |late_ms: u64, replicas| {
            let mut pace = Pace::new(at(0), &RaftSettings::default());
            (1..=30).for_each(|tick| _ = pace.note_tick(at(100 * tick), at(100 * tick - late_ms), replicas));
            [3_000, 9_000].map(|ms| pace.tick_ms(at(ms)))
        };
        assert_eq!([after(80, CROWD), after(30, CROWD), after(80, CROWD - 1)], [[300, 100], [100, 100], [100, 100]]);
    }

    #[test]
    fn the_strain_of_a_peer_is_shared_but_not_passed_on() {
        let mut pace = Pace::new(at(0), &RaftSettings::default());
        pace.note_strained_peer(at(0));
        assert_eq!((pace.tick_ms(at(1)), pace.is_strained(at(1)), pace.tick_ms(at(5_000))), (300, false, 100));
    }

    #[test]
    fn elections_have_a_budget_in_each_phase() {
        let mut pace = Pace::new(at(0), &RaftSettings::default());
        let allowed = [(); 3].map(|()| {
            pace.begin_phase();
            (0..10_000).filter(|_| pace.allows_election(true)).count()
        });
        assert_eq!((allowed, pace.holds_founders()), ([512, 64, 64], true));
    }
}
