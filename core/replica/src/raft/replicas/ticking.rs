//! Runs the timers of the replication engine, at the speed that `raft/pace.rs` allows.
//!
//! Each Raft group gets a timer tick every `tick_ms`. The ticks of different groups are spread over that interval, so that 10,000
//! groups make no burst. After a pause of the process, a group gets one tick and not many, because messages that arrived during
//! the pause are still unread.

use super::{LAZY_MS_MAX, Replicas};
use crate::ids::LogId;
use crate::time::{Instant, Now};

impl Replicas {
    /// Gives each group whose phase is due its tick.
    pub fn tick(&mut self, now: Now) {
        if self.next_tick <= now.monotonic && self.pace.note_tick(now.monotonic, self.next_tick, self.groups.keys().len()) {
            self.sleepers.send_pulses(&self.config, true, &mut self.outbox);
        }
        // All times that follow from the tick grow with it.
        self.config.raft.tick_ms = self.pace.tick_ms(now.monotonic);
        let phases = self.config.raft.tick_phases;
        let step_us = (self.config.raft.tick_ms * 1000 / phases).max(1);
        for _ in 0..phases {
            if self.next_tick > now.monotonic {
                break;
            }
            self.next_tick = Instant(self.next_tick.0 + step_us);
            let phase = self.phase;
            self.phase = (phase + 1) % phases;
            if phase == 0 {
                self.tails.adjust();
                self.tick_sleepers(now);
            }
            self.tick_phase(now, phase);
        }
        if self.next_tick <= now.monotonic {
            self.next_tick = Instant(now.monotonic.0 + step_us);
        }
        if let Some(log_id) = self.cleaner.take_due(now.monotonic) {
            self.touch(log_id);
        }
        while let Some((_, log_id)) = self.alarms.first().copied().filter(|(at, _)| *at <= now.monotonic) {
            self.alarms.pop_first();
            self.touch(log_id);
        }
        self.release_throttled(now);
        self.tick_recalls(now);
        self.tick_healing(now);
        if self.next_lazy <= now.monotonic {
            self.next_lazy = now.monotonic.plus_ms(LAZY_MS_MAX);
            if self.meta.has_lazy() {
                self.meta.hurry();
            }
        }
    }

    fn tick_phase(&mut self, now: Now, phase: u64) {
        let (mut sleepy, mut first_waiting): (Vec<LogId>, Option<LogId>) = (Vec::new(), None);
        let place = usize::try_from(phase).expect("few phases");
        let (awake, first) = (&self.sleepers.awake, self.pace.turns[place]);
        self.pace.begin_phase();
        for id in awake.range(first..).chain(awake.range(..first)).filter(|id| id.0 % self.config.raft.tick_phases == phase) {
            let group = self.groups.get_mut(id).expect("only groups are awake");
            if !group.has_turn(&mut self.pace) {
                first_waiting.get_or_insert(*id);
                continue;
            }
            self.pace.effort += 1;
            if group.is_sleepy(&self.config, now.monotonic) && self.sleepers.hears(&self.config, group) {
                sleepy.push(*id);
                continue;
            }
            if group.is_drowsy(&self.config) {
                self.sleepers.drowsy.insert(*id, None);
            }
            if group.tick(&self.config, now.monotonic) && !group.is_dirty {
                group.is_dirty = true;
                self.dirty.push(*id);
            }
            group.mark(&mut self.meta, self.config.mutant);
            self.tails.count(group.limit_tail(self.tails.share()));
        }
        self.pace.turns[place] = first_waiting.unwrap_or_default();
        sleepy.into_iter().for_each(|log_id| self.put_to_sleep(log_id));
    }

    /// The factor by which a periodic look at all replicas should take longer now.
    #[doc(hidden)]
    #[must_use]
    pub fn stretch(&self, now: Now) -> u64 {
        self.pace.stretch(now.monotonic)
    }

    /// The number of all ticks and visits of replicas. The simulator charges time for them.
    #[doc(hidden)]
    #[must_use]
    pub fn effort(&self) -> u64 {
        self.pace.effort
    }

    /// Lets so few replicas count as many, for the simulator.
    #[doc(hidden)]
    pub fn set_crowd(&mut self, replicas: usize) {
        self.pace.set_crowd(self.shard.part_of(replicas));
    }
}
