//! [`Pace`]: keeps a broker that lacks CPU time from making more work for itself.
//!
//! - Only so many replicas without a leader begin an election in one phase of a tick. The others wait for their turn.
//! - A broker with many replicas whose ticks come late is *strained*, and says so in its pulses. Then all brokers *stretch* their ticks,
//!   so heartbeats cost less, and late ones depose no leader. None does so beside an earlier release, whose timeouts stay short.
//!
//! Both change only the timing of Raft. Source: `core/decisions/2026-12-31-a-strained-cluster-ticks-slowly.md`.

use super::RaftSettings;
use crate::ids::LogId;
use crate::time::Instant;

/// So many replicas are many. As many elections may begin at once.
pub(super) const CROWD: usize = 512;
/// The budget of elections fills in so many phases.
const REFILL_PHASES: usize = 8;
const STRETCH_MAX: usize = 3;
/// A broker is strained if it has been late for so many ticks longer than it has been on time.
const LOST_TICKS: u64 = 5;
/// One pause counts as at most so many ticks, so it alone is no strain.
const PAUSE_TICKS_MAX: u64 = 2;
/// A strain lasts for so many ordinary ticks after its last sign.
const STRAIN_TICKS: u64 = 50;

/// The speed of a broker's ticks, and its budget of elections.
#[derive(Debug)]
pub(crate) struct Pace {
    /// The length of a tick without strain.
    tick_ms: u64,
    stretch: u64,
    crowd: usize,
    /// The last tick, and the microseconds for which the broker has been late more than on time.
    lost: (Instant, u64),
    strained_until: Instant,
    /// The same for the other brokers.
    others_strained_until: Instant,
    /// Until then, a broker of an earlier release counts as present.
    rigid_until: Instant,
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
            rigid_until: now,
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
        let (tick_us, was_strained) = (1_000 * self.tick_ms, self.is_strained(now));
        let lost_us = (self.lost.1 + now.since_us(due).min(PAUSE_TICKS_MAX * tick_us)).saturating_sub(due.since_us(self.lost.0));
        self.lost = (now, lost_us.min(LOST_TICKS * tick_us));
        if lost_us > LOST_TICKS * tick_us && replicas >= self.crowd {
            self.strain(now);
        }
        !was_strained && self.is_strained(now)
    }

    pub(super) fn strain(&mut self, now: Instant) {
        self.strained_until = now.plus_ms(STRAIN_TICKS * self.tick_ms);
    }

    pub(super) fn is_strained(&self, now: Instant) -> bool {
        now < self.strained_until
    }

    /// A pulse of an earlier release does not say whether its broker is strained.
    pub(super) fn note_pulse(&mut self, now: Instant, is_strained: Option<bool>) {
        let until = now.plus_ms(STRAIN_TICKS * self.tick_ms);
        match is_strained {
            Some(true) => self.others_strained_until = until,
            Some(false) => {}
            None => self.rigid_until = until,
        }
    }

    /// The factor by which ticks and periodic looks at all replicas take longer now.
    pub(super) fn stretch(&self, now: Instant) -> u64 {
        if (self.rigid_until..self.strained_until.max(self.others_strained_until)).contains(&now) { self.stretch } else { 1 }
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
        pace.note_pulse(at(0), Some(true));
        assert_eq!((pace.tick_ms(at(1)), pace.is_strained(at(1)), pace.tick_ms(at(5_000))), (300, false, 100));
        pace.note_pulse(at(1), None);
        assert_eq!(pace.tick_ms(at(2)), 100, "an earlier release would take slow heartbeats for none");
    }

    #[test]
    fn one_long_pause_is_no_strain() {
        let mut pace = Pace::new(at(0), &RaftSettings::default());
        assert_eq!([1, 2, 3].map(|tick| pace.note_tick(at(2_000 * tick), at(2_000 * tick - 1_980), CROWD)), [false, false, true]);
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
