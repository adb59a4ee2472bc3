//! The *scrubber* has all files checked at a low rate, so that damage is found while another replica still has the bytes.
//!
//! A pass begins with a random log, so that a broker that restarts often reaches all of them. It does not read the meta log: it
//! has a new one written from memory. After the files of a log, it has the log compared with the other replicas.

use super::comparing::Reason;
use super::{Check, Replicas};
use crate::ids::{Index, LogId, Offset};
use crate::mutant::Mutant;
use crate::raft::damage::{HealingNews, ScrubPass, ScrubRules};
use crate::random::keyed_below;
use crate::sorted::SortedSet;
use crate::time::{Instant, Now};
use std::collections::VecDeque;

/// A read counts as at least so many bytes: a small one costs the disk as much.
const READ_COST_BYTES: u64 = 32 * 1024;
/// The scrubber makes up for at most so many microseconds in which it did not run.
const CREDIT_US: u64 = 100_000;

#[derive(Debug, Default)]
pub(super) struct Scrubber {
    rules: ScrubRules,
    /// When the broker started, or the last pass ended. `None` before the first tick.
    rests_since: Option<Instant>,
    has_passed: bool,
    is_alarmed: bool,
    /// How often the other shards have found damage.
    found_elsewhere: u64,
    pass: Option<Pass>,
}

#[derive(Debug)]
struct Pass {
    logs: VecDeque<LogId>,
    /// The files of the current log.
    checks: VecDeque<Check>,
    /// That log, until its comparison begins.
    current: Option<LogId>,
    /// The files whose last row is not written yet. The pass does not end without them.
    put_off: VecDeque<Check>,
    retried: SortedSet<LogId>,
    /// When the next read may begin. `None` if the operator waits for the pass.
    read_at: Option<Instant>,
}

impl Scrubber {
    /// Begins a pass, unless one is running.
    pub(super) fn alarm(&mut self) {
        self.is_alarmed |= self.pass.is_none();
    }

    pub(super) fn is_due(&mut self, now: Instant) -> bool {
        let ScrubRules { bytes_per_second, first_ms, pause_ms } = self.rules;
        let rested_ms = (now.0 - self.rests_since.get_or_insert(now).0.min(now.0)) / 1000;
        match &self.pass {
            Some(pass) => pass.read_at.is_none_or(|at| at <= now && bytes_per_second > 0),
            None => bytes_per_second > 0 && (self.is_alarmed || rested_ms >= if self.has_passed { pause_ms } else { first_ms }),
        }
    }

    /// Whether the rate allows a read.
    pub(super) fn may_read(&self, now: Instant) -> bool {
        self.pass.as_ref().and_then(|pass| pass.read_at).is_none_or(|at| at <= now)
    }

    pub(super) fn put_off(&mut self, check: Check) {
        if let Some(pass) = &mut self.pass {
            pass.put_off.push_back(check);
        }
    }

    pub(super) fn go_on_with(&mut self, check: Check) {
        if let Some(pass) = &mut self.pass {
            pass.checks.push_front(check);
        }
    }
}

impl Replicas {
    /// Sets the pace of the scrubber.
    pub fn set_scrub_rules(&mut self, rules: ScrubRules) {
        self.healing.scrubber.rules = ScrubRules { bytes_per_second: self.shard.part_of(rules.bytes_per_second), ..rules };
    }

    /// The other shards use the same disks, so their new damage begins a pass here too.
    pub(crate) fn note_damage_elsewhere(&mut self, found: u64) {
        if core::mem::replace(&mut self.healing.scrubber.found_elsewhere, found) < found {
            self.healing.scrubber.alarm();
        }
    }

    /// Whether a pass of [`Replicas::scrub_now`] runs.
    #[doc(hidden)]
    pub fn is_scrub_awaited(&self) -> bool {
        self.healing.scrubber.pass.as_ref().is_some_and(|pass| pass.read_at.is_none())
    }

    /// Begins a pass that reads as fast as it can, in place of a running one. Returns its number.
    pub fn scrub_now(&mut self) -> u64 {
        self.healing.has_work = true;
        self.healing.comparing.hurry_ties();
        self.begin_pass(None)
    }

    fn begin_pass(&mut self, read_at: Option<Instant>) -> u64 {
        let totals = self.healing.totals;
        let number = totals.scrubbing.or(totals.scrubbed).map_or(1, |before| before.number + 1);
        let mut logs: VecDeque<LogId> = self.groups.keys().copied().collect();
        let first = keyed_below(self.recalls.life(), &[number], logs.len() as u64 + 1);
        logs.rotate_left(usize::try_from(first).expect("at most the length"));
        let bytes_total = self.groups().map(|group| group.log().bytes()).sum();
        self.healing.totals.scrubbing = Some(ScrubPass { number, bytes_total, ..ScrubPass::default() });
        self.healing.scrubber.pass = Some(Pass {
            logs,
            checks: VecDeque::new(),
            current: None,
            put_off: VecDeque::new(),
            retried: SortedSet::new(),
            read_at,
        });
        self.healing.scrubber.is_alarmed = false;
        self.healing.tell(HealingNews::ScrubBegun(bytes_total));
        self.meta.renew();
        number
    }

    /// Has a log scrubbed that the running pass may not know.
    pub(super) fn scrub_soon(&mut self, log_id: LogId) {
        self.healing.scrubber.alarm();
        self.healing.scrubber.pass.iter_mut().for_each(|pass| pass.logs.push_front(log_id));
    }

    /// The next file to read, if it is time.
    pub(super) fn next_scrub(&mut self, now: Now) -> Option<Check> {
        if !self.healing.scrubber.is_due(now.monotonic) {
            return None;
        }
        if self.healing.scrubber.pass.is_none() {
            self.begin_pass(Some(now.monotonic));
        }
        let pass = self.healing.scrubber.pass.as_mut()?;
        if let Some(log_id) = pass.current.take_if(|_| pass.checks.is_empty())
            && !self.config.mutant.is(Mutant::ReplicasNotCompared)
        {
            self.compare(log_id, Reason::Scrub, Some(Offset(0)), Index(0)..Index(u64::MAX));
        }
        let pass = self.healing.scrubber.pass.as_mut().filter(|_| !self.healing.comparing.is_busy())?;
        while pass.checks.is_empty()
            && let Some(log_id) = pass.logs.pop_front()
        {
            let group =
                self.groups.get(&log_id).filter(|it| it.is_leader() || !self.config.mutant.is(Mutant::FollowersNotScrubbed));
            pass.current = group.map(|_| log_id);
            pass.checks.extend(group.into_iter().flat_map(|group| group.files()).map(|file| Check::scrub(log_id, file)));
        }
        if pass.checks.is_empty()
            && let Some(check) = pass.put_off.pop_front()
        {
            if pass.read_at.is_some() && !pass.retried.insert(check.log_id) {
                // Nobody waits for this pass. It does not count, and must not keep the next one from the other logs.
                let healing = &mut self.healing;
                (healing.scrubber.pass, healing.scrubber.rests_since, healing.totals.scrubbing) =
                    (None, Some(now.monotonic), None);
                return None;
            }
            // The comparison has left the row out too.
            pass.current = Some(check.log_id);
            pass.checks.push_back(check);
        }
        if let Some(log_id) = pass.checks.front().map(|check| check.log_id) {
            return if self.delays_checks(log_id) { None } else { self.healing.scrubber.pass.as_mut()?.checks.pop_front() };
        }
        let healing = &mut self.healing;
        (healing.scrubber.pass, healing.scrubber.has_passed, healing.scrubber.rests_since) = (None, true, Some(now.monotonic));
        let pass = ScrubPass { ended_ms: Some(now.wall.0), ..healing.totals.scrubbing.take()? };
        healing.totals.scrubbed = Some(pass);
        healing.tell(HealingNews::ScrubEnded(pass));
        None
    }

    /// The scrubber begins a read.
    pub(super) fn count_scrub(&mut self, now: Now, bytes: u64, has_batches: bool) {
        let (scrubber, totals) = (&mut self.healing.scrubber, &mut self.healing.totals);
        totals.bytes_scrubbed += bytes;
        totals.scrubbing.iter_mut().filter(|_| has_batches).for_each(|pass| pass.bytes_read += bytes);
        if let Some(at) = scrubber.pass.as_mut().and_then(|pass| pass.read_at.as_mut()) {
            let cost_us = bytes.max(READ_COST_BYTES) * 1_000_000 / scrubber.rules.bytes_per_second.max(1);
            at.0 = at.0.max(now.monotonic.0.saturating_sub(CREDIT_US)) + cost_us;
        }
    }
}
